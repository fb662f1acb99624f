use swarm_facts::Host;
use swarm_facts::app::WEB_SERVER;
use swarm_facts::service::{PublishedPort, Service};
use swarm_model::apps::app_member::{Member, app_members};
use swarm_model::apps::workload::base_name;
use swarm_model::remedies::host_mode::publish_in_host_mode;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Target};

check! {
    /// The nodes of a NiFi cluster that needs a login are published as one service through the routing mesh.
    ///
    /// ## Why it matters
    /// A login is valid on the NiFi node that issued it. The routing mesh sends each connection to the next task, so a
    /// browser also reaches nodes that do not know its login. From time to time, the user interface shows "Unauthorized" or
    /// returns to the login page.
    ///
    /// ## How to fix it
    /// Publish the port in host mode and open one node in the browser, or put a reverse proxy with session affinity in front, such as
    /// Traefik with the label `loadbalancer.sticky.cookie`.
    ///
    /// ## When it is wrong
    /// This finding can be wrong if users log in with client certificates only, or all of them come through a proxy that
    /// does not use the published port.
    ///
    /// Source: NiFi administration guide, "Session Affinity"; NIFI-8648.
    "apps/session-affinity-missing": Warning, "the routing mesh sends the requests of one login to different NiFi nodes";
    healthy "no login depends on the node that the routing mesh selects";
    needs Services, Apps;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    // Without NiFi, gaps in what is known about other programs must not make this check incomplete.
    if !has_nifi(ctx) {
        return Ok(());
    }

    let mut reported = Vec::new();
    for member in &app_members(ctx, out) {
        if !member.needs_session_affinity() {
            continue;
        }
        let Some(spec) = member.spec else { continue };
        let Some(port) = find_web_port_in_mesh(member, spec) else {
            continue;
        };
        // Each member is one NiFi node, but one finding per service is enough.
        if reported.contains(&member.service) {
            continue;
        }
        reported.push(member.service);

        let summary = format!(
            "port {} of {} sends each connection to a different NiFi node, but a login is valid on only one node",
            port.published, member.service
        );
        let services = ctx.snapshot.services.get()?;
        let shown = format!(
            "{}: port {} -> {} in ingress mode, several tasks",
            spec.name, port.published, port.target
        );

        let publish = publish_in_host_mode(
            member.service,
            port,
            port.published,
            port.target,
            &spec.ports,
        );
        let remedy = remedy!(
            "apps/keep-browser-on-node",
            Target::AnyManager,
            service = member.service
        )
        .with_commands(publish);
        out.report(member.subject(), summary, Evidence::value(services, shown))
            .remedy(remedy);
    }
    Ok(())
}

/// Finds the port through which the routing mesh publishes NiFi's web server.
fn find_web_port_in_mesh<'a>(member: &Member<'_>, spec: &'a Service) -> Option<&'a PublishedPort> {
    let endpoints = &member.config.endpoints;
    let web_port = endpoints
        .iter()
        .find(|endpoint| endpoint.what == WEB_SERVER)?
        .port?;
    spec.ports
        .iter()
        .find(|port| port.ingress && port.target == web_port)
}

fn has_nifi(ctx: &CheckContext<'_>) -> bool {
    let has_service = ctx.snapshot.services.get().is_ok_and(|services| {
        services
            .iter()
            .any(|service| base_name(&service.image) == "nifi")
    });
    ctx.snapshot.hosts.iter().any(runs_nifi) || has_service
}

fn runs_nifi(host: &Host) -> bool {
    host.apps
        .get()
        .is_ok_and(|apps| apps.apps.iter().any(|app| app.program == "nifi"))
}
