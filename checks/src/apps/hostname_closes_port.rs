use swarm_facts::service::PublishedPort;
use swarm_model::apps::app_member::{Member, app_members, first_per_service};
use swarm_model::apps::host_scope::{HostScope, scope_inside};
use swarm_model::remedies::nifi::{web_server, working_identity};
use swarm_model::{CheckContext, CheckResult, Confidence, Findings};

check! {
    /// NiFi publishes its web port, and binds only the address of its hostname.
    ///
    /// ## Why it matters
    /// A task's hostname resolves to its overlay address. But the routing mesh delivers to the task's ingress address, and
    /// a port in host mode delivers to its docker_gwbridge address. NiFi then answers other containers, and refuses every
    /// connection through the published port. The official image binds the hostname unless a variable names another host.
    ///
    /// ## How to fix it
    /// Keep the web host, because NiFi advertises it to its cluster. List the interfaces of the task as
    /// `nifi.web.http.network.interface.*`, or publish only a proxy in front of NiFi.
    ///
    /// ## When it is wrong
    /// The image may already list the interfaces. This check reads the service's settings if its task was not examined. If
    /// the task was examined, `service/target-port-closed` looks at its sockets.
    ///
    /// Source: `JettyServer` of NiFi; libnetwork `service_linux.go`.
    "apps/hostname-closes-port": Warning, "the published port of NiFi does not lead to the hostname that it binds";
    healthy "the settings of NiFi leave its published port open";
    needs Services, Apps;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let members = app_members(ctx, out);
    for (member, port, _) in first_per_service(&members, |member| find_closed_port(member, ctx)) {
        let summary = format!(
            "the published port {} of {} is probably closed, because NiFi listens only at the address of its hostname",
            port.published, member.service
        );
        let shown = format!(
            "{}: port {} leads to {}, and no network interface is listed",
            member.service, port.published, port.target
        );
        let no_wrong_settings = &[];
        out.report(member.subject(), summary, member.shown(shown))
            .confidence(Confidence::Medium)
            .remedy(working_identity(member, no_wrong_settings, ctx));
    }
    Ok(())
}

fn find_closed_port<'a>(member: &Member<'a>, ctx: &CheckContext<'_>) -> Option<&'a PublishedPort> {
    let web = web_server(member)?;
    let spec = member.spec?;

    // `service/target-port-closed` judges an examined container by its sockets.
    let is_container_examined = member.app.is_some();
    // Only on an overlay network does the hostname resolve to another address than the one that the port leads to.
    let is_on_overlay = !spec.networks.is_empty();
    if is_container_examined || !is_on_overlay {
        return None;
    }

    // A command or a mounted file may list the interfaces on which NiFi listens, which would open the port.
    let is_mounted = |path: &&str| {
        spec.mounts
            .iter()
            .any(|mount| path.starts_with(&mount.target))
    };
    let has_unseen_settings = !spec.command.is_empty()
        || !spec.args.is_empty()
        || member.program.files.iter().any(is_mounted);
    if has_unseen_settings {
        return None;
    }

    let binds_hostname = match (&web.bind, &web.advertise) {
        (Some(bound), _) => scope_inside(&bound.host, member, ctx) == HostScope::Own,
        // The official image binds the hostname unless a variable names another host.
        (None, None) => spec.image.contains("apache/nifi"),
        // NiFi is configured with a list of interfaces.
        (None, Some(_)) => false,
    };
    if !binds_hostname {
        return None;
    }
    spec.ports.iter().find(|port| Some(port.target) == web.port)
}
