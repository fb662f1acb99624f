use swarm_facts::Host;
use swarm_facts::host::{Owner, Protocol};
use swarm_model::networks::mesh_ports::{PortHolder, has_hanging_request, mesh_ports};
use swarm_model::vitals::Component;
use swarm_model::{CheckContext, CheckResult, Confidence, Evidence, Findings, Severity};

check! {
    /// Connections to a published port ended up at dockerd instead of the routing mesh, as IPv6 connections do.
    ///
    /// ## Why it matters
    /// The routing mesh forwards IPv4 only. dockerd reserves each published port with a socket for IPv4 and IPv6, and never accepts
    /// a connection on it. A client that uses IPv6 connects and then hangs: `curl localhost:8080` gets no answer, while
    /// `curl 127.0.0.1:8080` does. The same happens to clients of a name with an AAAA record.
    /// Engines after 29.7 serve IPv6 with docker-proxy, unless `userland-proxy` is off.
    /// For a minute after such a client has sent a request, the finding is a warning. A manager then leaves the port undecided, and
    /// exits with 3, unless you ignore the finding.
    ///
    /// ## How to fix it
    /// Connect to an IPv4 address, or publish the port with `mode: host`.
    ///
    /// ## When it is wrong
    /// The kernel keeps these connections until dockerd closes the socket, so they may be old or come from a port scan.
    /// IPv4 connections also end up at dockerd while the routing mesh rules are missing. The check counts those only if the
    /// client has reset them.
    ///
    /// Source: libnetwork `service_linux.go`, `plumbProxy`; moby#31818, moby#26817, moby#53091.
    "network/ingress-ipv6": Info, "connections to a published port over IPv6 get no answer";
    healthy "no connection to a published port waits at dockerd";
    needs Networks, Sockets;
    for each Host: run
}

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let mut published = mesh_ports(host, ctx.known_services())?;
    published.retain(|port| port.protocol == Protocol::Tcp);
    if published.is_empty() {
        return Ok(());
    }

    let listeners = host.listeners.get()?;
    let mut ports = Vec::new();
    let mut queues = Vec::new();
    let mut hanging = Vec::new();
    for listener in listeners.iter().filter(|listener| listener.addr.is_ipv6()) {
        // `queued` counts the connections that nobody has accepted, and is absent if there are none.
        if let (Some(queued), Owner::Process { name, .. }) = (listener.queued, &listener.owner)
            && PortHolder::of(listener) == PortHolder::Engine
            && let Some(port) = published
                .iter()
                .find(|port| port.published == listener.port)
        {
            ports.push(format!("{}/tcp of {}", port.published, port.service));
            queues.push(format!(
                "{name} listens on [{}]:{}, Recv-Q {queued}",
                listener.addr, listener.port
            ));
            if has_hanging_request(listener) {
                hanging.push(Component::tcp_port(port.service, port.published));
            }
        }
    }
    if ports.is_empty() {
        return Ok(());
    }

    let summary = headline!(
        "some connections to {} got no answer on {}",
        ports.join(", "),
        host.name
    );
    let finding = out
        .report(host, summary, Evidence::value(listeners, queues.join("; ")))
        .confidence(Confidence::Medium)
        .suspect(
            "they probably used IPv6, as clients of localhost do, and the routing mesh forwards only IPv4"
                .into(),
        )
        .remedy(remedy!("network/connect-over-ipv4", host));
    // A client has just sent a request that hangs, so these ports must not be shown as working.
    if !hanging.is_empty() {
        finding.severity(Severity::Warning);
        finding.doubts = hanging;
    }
    Ok(())
}
