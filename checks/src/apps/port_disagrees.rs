use std::net::{IpAddr, Ipv4Addr};
use swarm_facts::container::{Container, Netns};
use swarm_facts::host::Protocol;
use swarm_facts::service::PublishedPort;
use swarm_facts::{Gap, Sourced};
use swarm_model::apps::app_member::{Member, members};
use swarm_model::remedies::host_mode::publish_in_host_mode;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, ServiceChange, Step, Target};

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
    /// A plugin opens the port only on demand.
    ///
    /// Source: the `ports:` of a stack against `nifi.web.http.port`.
    "apps/port-disagrees": Error, "a clustered application does not listen on the port that its service publishes";
    healthy "every clustered application listens on the ports that its service publishes";
    needs Services, Apps, Containers, TaskNetns;
    shows Listening;
    it measures;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let mut reported = Vec::new();
    for member in &members(ctx, out) {
        let Some((endpoint, own)) = member
            .config
            .endpoints
            .iter()
            .find_map(|endpoint| Some((endpoint, endpoint.port?)))
        else {
            continue;
        };
        let published = member
            .spec
            .iter()
            .flat_map(|spec| &spec.ports)
            .filter(|it| it.protocol == Some(Protocol::Tcp));
        let Some(netns) = out.known(member.subject(), netns(member, ctx)) else {
            continue;
        };
        let closed: Vec<&PublishedPort> = match netns {
            // A program that is still starting listens on no port yet.
            Some(netns) if listens(netns, own) => {
                published.filter(|it| !listens(netns, it.target)).collect()
            }
            Some(_) => continue,
            None if member.app.is_some() || member.program.name != "nifi" => continue,
            None => {
                let ports: Vec<_> = published.collect();
                if ports.iter().any(|port| port.target == own) {
                    continue;
                } else {
                    ports
                }
            }
        };
        let Some(port) = closed.first() else { continue };
        if reported.contains(&member.service) {
            continue;
        }
        reported.push(member.service);
        let (published, target) = (port.published, port.target);
        let summary = format!(
            "{} forwards published port {published} to port {target}, but the {} of {} in {} listens on {own}",
            member.service,
            endpoint.what,
            member.program.title,
            member.name()
        );
        let first = member.shown(format!(
            "{}: its {} has the port {own}",
            member.name(),
            endpoint.what
        ));
        let finding = out.report(member.subject(), summary, first);
        finding.with_all(netns.iter().flat_map(|netns| sockets(netns)));
        finding.remedy(
            remedy!(
                "apps/publish-own-port",
                Target::AnyManager,
                own,
                service = member.service
            )
            .then([publish(member, port, own)]),
        );
    }
    Ok(())
}

fn publish(member: &Member<'_>, port: &PublishedPort, to: u16) -> Step {
    let (published, all) = (
        port.published,
        member.spec.map_or(&[][..], |spec| &spec.ports),
    );
    let text = format!("publish {published} to port {to}");
    if !member.needs_session_affinity() {
        return Step::update(
            member.service,
            text,
            vec![ServiceChange::retarget(port, to, all)],
        );
    }
    step!("apps/publish-in-host-mode", Target::AnyManager, text).running(publish_in_host_mode(
        member.service,
        port,
        published,
        to,
        all,
    ))
}

/// The network namespace of its container, where that runs on a node that was examined.
fn netns<'a>(
    member: &Member<'_>,
    ctx: &CheckContext<'a>,
) -> Result<Option<&'a Sourced<Netns>>, Gap> {
    let Some(app) = member.app.filter(|app| app.running) else {
        return Ok(None);
    };
    for host in &ctx.snapshot.hosts {
        let containers = host.containers.get()?;
        if let Some(container) = containers
            .value
            .iter()
            .find(|container: &&Container| container.id == app.container)
        {
            return container.netns.get().map(Some);
        }
    }
    Ok(None)
}

fn listens(netns: &Netns, port: u16) -> bool {
    netns
        .listeners
        .iter()
        .any(|listener| listener.protocol == Protocol::Tcp && listener.port == port)
}

/// The listening sockets, without the engine's DNS server.
fn sockets(netns: &Sourced<Netns>) -> impl Iterator<Item = Evidence> {
    let own = |addr: IpAddr| addr != IpAddr::V4(Ipv4Addr::new(127, 0, 0, 11));
    let tcp = netns
        .listeners
        .iter()
        .filter(move |listener| listener.protocol == Protocol::Tcp && own(listener.addr))
        .take(6);
    tcp.map(|it| {
        Evidence::value(
            netns,
            format!("a socket listens at {}:{}/tcp", it.addr, it.port),
        )
    })
}
