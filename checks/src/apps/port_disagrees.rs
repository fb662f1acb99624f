use std::net::{IpAddr, Ipv4Addr};
use swarm_facts::container::Netns;
use swarm_facts::host::Protocol;
use swarm_facts::link::Outcome;
use swarm_facts::service::{PublishedPort, Service};
use swarm_facts::{Gap, Sourced};
use swarm_model::apps::app_member::{Member, app_members};
use swarm_model::remedies::host_mode::publish_in_host_mode;
use swarm_model::remedies::nifi;
use swarm_model::{
    CheckContext, CheckResult, Confidence, Evidence, Findings, Headline, ServiceChange, Severity,
    Step, Target,
};

check! {
    /// A clustered application does not listen on the port that its service publishes.
    ///
    /// ## Why it matters
    /// Connections to the published port are forwarded to a port of the task on which nothing listens, and are refused. The
    /// port in the stack and the port in the application's own file do not agree.
    ///
    /// ## How to fix it
    /// Publish the port on which the application listens, or change the application's port.
    ///
    /// ## When it is wrong
    /// A plugin opens the port only on demand. For a NiFi on another node, the port of its image is only a guess, and gives a warning.
    ///
    /// Source: the `ports:` of a stack against `nifi.web.http.port`.
    "apps/port-disagrees": Error, "a clustered application does not listen on the port that its service publishes";
    healthy "every clustered application listens on the ports that its service publishes";
    needs Services, Apps, Containers, TaskNetns;
    shows Listening;
    it measures;
    for each Cluster: run
}

const EMBEDDED_DNS: IpAddr = IpAddr::V4(Ipv4Addr::new(127, 0, 0, 11));
const MAX_SOCKETS_SHOWN: usize = 6;

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let mut reported = Vec::new();
    for member in &app_members(ctx, out) {
        // A member is one instance of an application. Its first known port counts as the application's port.
        let Some((endpoint, app_port)) = member
            .config
            .endpoints
            .iter()
            .find_map(|endpoint| Some((endpoint, endpoint.port?)))
        else {
            continue;
        };
        // If the namespace is unreadable, `known` records that the result is inconclusive. If the member has no running
        // container on an examined node, `netns` is `None` and the check goes on without sockets.
        let Some(netns) = out.known(member.subject(), find_netns(member, ctx)) else {
            continue;
        };
        let Some(port) = find_closed_port(member, app_port, netns, ctx) else {
            continue;
        };
        if reported.contains(&member.service) {
            continue;
        }
        reported.push(member.service);

        let PublishedPort {
            published, target, ..
        } = port;
        let is_guess = netns.is_none() && !is_configured(app_port, member);
        let listens = if is_guess {
            "listens by default"
        } else {
            "listens"
        };
        let summary = headline!(
            "{} forwards published port {published} to port {target}, but the {} of {} in {} {listens} on {app_port}",
            member.service,
            endpoint.what,
            member.program.title,
            Headline::with_ids(member.name())
        );
        let evidence = member.shown(format!(
            "{}: its {} has the port {app_port}",
            member.name(),
            endpoint.what
        ));

        let finding = out.report(member.subject(), summary, evidence);
        if is_guess {
            finding
                .severity(Severity::Warning)
                .confidence(Confidence::Low);
        }
        finding.with_all(netns.iter().flat_map(|netns| socket_evidence(netns)));
        finding.remedy(
            remedy!(
                "apps/publish-own-port",
                Target::AnyManager,
                own = app_port,
                service = member.service
            )
            .then([retarget_port(member, port, app_port)]),
        );
    }
    Ok(())
}

/// Finds the first published TCP port whose target the application does not listen on.
fn find_closed_port<'a>(
    member: &Member<'a>,
    app_port: u16,
    netns: Option<&Sourced<Netns>>,
    ctx: &CheckContext<'_>,
) -> Option<&'a PublishedPort> {
    let mut published = member
        .spec?
        .ports
        .iter()
        .filter(|port| port.protocol == Some(Protocol::Tcp));

    if let Some(netns) = netns {
        // A program that is still starting listens on no port yet.
        if !listens_on(netns, app_port) {
            return None;
        }
        return published.find(|port| !listens_on(netns, port.target));
    }

    // Without sockets to look at, only NiFi is judged, by its settings.
    let is_unexamined_nifi = member.app.is_none() && member.program.name == "nifi";
    let publishes_app_port = published.clone().any(|port| port.target == app_port);
    // Another image may bring a nifi.properties of its own.
    let knows_port = is_configured(app_port, member) || nifi::is_official_image(member.spec?);
    if is_unexamined_nifi && knows_port && !publishes_app_port {
        published.find(|port| !is_seen_open(port, member, ctx))
    } else {
        None
    }
}

/// Whether a variable or a config of the service names this port, which is otherwise only the image's default.
fn is_configured(port: u16, member: &Member<'_>) -> bool {
    let has_config = |spec: &Service| {
        spec.configs
            .iter()
            .any(|config| member.program.reads(&config.path))
    };
    let variables = ["NIFI_WEB_HTTP_PORT", "NIFI_WEB_HTTPS_PORT"].map(|name| member.written(name));
    variables.contains(&Some(port.to_string())) || member.spec.is_some_and(has_config)
}

/// Whether the routing mesh has reached a task at this port.
fn is_seen_open(port: &PublishedPort, member: &Member<'_>, ctx: &CheckContext<'_>) -> bool {
    let hosts = ctx.snapshot.hosts.iter();
    let mut probes = hosts.flat_map(|host| host.port_probes.peek()).flatten();
    probes.any(|probe| {
        (probe.service.as_str(), probe.addr.port()) == (member.service, port.published)
            && probe.outcome == Outcome::Open
    })
}

fn retarget_port(member: &Member<'_>, port: &PublishedPort, to: u16) -> Step {
    let published = port.published;
    let all_ports = member.spec.map_or(&[][..], |spec| &spec.ports);
    let text = format!("publish {published} to port {to}");
    if !member.needs_session_affinity() {
        return Step::update(
            member.service,
            text,
            vec![ServiceChange::retarget(port, to, all_ports)],
        );
    }

    // The routing mesh would spread one login over several tasks, so bypass it.
    step!("apps/publish-in-host-mode", Target::AnyManager, text).with_commands(
        publish_in_host_mode(member.service, port, published, to, all_ports),
    )
}

/// Finds the network namespace of the member's container, if it runs on an examined node.
fn find_netns<'a>(
    member: &Member<'_>,
    ctx: &CheckContext<'a>,
) -> Result<Option<&'a Sourced<Netns>>, Gap> {
    let Some(app) = member.app.filter(|app| app.running) else {
        return Ok(None);
    };

    for host in &ctx.snapshot.hosts {
        let containers = host.containers.get()?;
        if let Some(container) = containers
            .iter()
            .find(|container| container.id == app.container)
        {
            return container.netns.get().map(Some);
        }
    }
    Ok(None)
}

fn listens_on(netns: &Netns, port: u16) -> bool {
    netns
        .listeners
        .iter()
        .any(|listener| listener.protocol == Protocol::Tcp && listener.port == port)
}

/// The listening sockets, without the engine's DNS server.
fn socket_evidence(netns: &Sourced<Netns>) -> impl Iterator<Item = Evidence> {
    let tcp = netns
        .listeners
        .iter()
        .filter(|listener| listener.protocol == Protocol::Tcp && listener.addr != EMBEDDED_DNS)
        .take(MAX_SOCKETS_SHOWN);
    tcp.map(|listener| {
        Evidence::value(
            netns,
            format!(
                "a socket listens at {}:{}/tcp",
                listener.addr, listener.port
            ),
        )
    })
}
