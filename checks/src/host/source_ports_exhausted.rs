use super::ephemeral_ports::{EphemeralPorts, RANGE, RESERVED};
use swarm_facts::Host;
use swarm_facts::errno::EADDRNOTAVAIL;
use swarm_facts::link::Outcome;
use swarm_facts::swarm::GOSSIP_PORT;
use swarm_model::links::reachability::{Reach, note_untested, probes_by_peer};
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Remedy};

check! {
    /// The kernel has no free source port for a connection to another node.
    ///
    /// ## Why it matters
    /// Each outgoing connection takes a port from `net.ipv4.ip_local_port_range` that is not in
    /// `net.ipv4.ip_local_reserved_ports`. Without a free one, dockerd logs `connect: cannot assign requested address`.
    /// Established connections continue, so the node goes Down only when it has to connect to a manager again. On a node
    /// that joined the swarm, dockerd does not start.
    ///
    /// ## How to fix it
    /// Restore the default range, reserve fewer ports, or restart the program that holds the ports.
    ///
    /// ## When it is wrong
    /// After a burst of short connections the ports are free again within a minute.
    ///
    /// Source: Linux connect(2) and `Documentation/networking/ip-sysctl.rst`.
    "host/source-ports-exhausted": Error, "no source port is free for outgoing connections";
    healthy "source ports are free for connections to the other nodes";
    needs Probes, Sysctls;
    explains Engine, ManagerPort, GossipPort;
    it measures;
    for each Host: run
}

/// With fewer usable ports than this, the settings are the cause and not a program. The default range has 28232.
const FEW_PORTS: usize = 4096;

fn run(host: &Host, _: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let probes = host.probes.get()?;
    let Some(reach) = probes_by_peer(probes).into_iter().find(lacks_port) else {
        // Peers that were not probed are recorded as undecided.
        note_untested(host, probes, |_| Some(GOSSIP_PORT), out);
        return Ok(());
    };

    let sysctls = host.sysctls.get().ok();
    let ports = sysctls.and_then(|sysctls| EphemeralPorts::find(sysctls));
    let (cause, remedy) = explain_shortage(host, ports);

    let summary = headline!(
        "{} cannot get a source port for new connections because {cause}",
        host.name
    );
    let finding = out.report(host, summary, Evidence::value(probes, reach.describe()));
    if let (Some(sysctls), Some(ports)) = (sysctls, ports) {
        finding.with(Evidence::value(sysctls, quote_settings(ports)));
    }
    finding.remedy(remedy);
    Ok(())
}

/// Returns the cause for the summary, and its remedy. `ports` is `None` if the settings are unknown.
fn explain_shortage(host: &Host, ports: Option<EphemeralPorts<'_>>) -> (String, Remedy) {
    match ports {
        Some(ports) if ports.size() < FEW_PORTS => (
            format!("{RANGE} has only {} ports", ports.size()),
            remedy!("host/restore-port-range", host),
        ),
        Some(ports) if ports.usable() < FEW_PORTS => (
            format!(
                "{RESERVED} leaves {} of {} ports",
                ports.usable(),
                ports.size()
            ),
            remedy!("host/release-reserved-ports", host),
        ),
        Some(ports) => (
            format!("all {} ephemeral ports are in use", ports.usable()),
            remedy!("host/find-port-holder", host),
        ),
        None => (
            "the kernel refuses them with EADDRNOTAVAIL".to_owned(),
            remedy!("host/find-port-holder", host),
        ),
    }
}

fn quote_settings(ports: EphemeralPorts<'_>) -> String {
    let EphemeralPorts {
        start,
        end,
        reserved,
    } = ports;
    let reserved = if reserved.is_empty() {
        String::new()
    } else {
        format!(", {RESERVED} = {reserved}")
    };
    format!("{RANGE} = {start} {end}{reserved}")
}

/// Whether a probe of this peer failed for lack of a source port (EADDRNOTAVAIL). With IPv6, that error can also mean that
/// the node has no source address, so it counts only if the peer has answered another probe.
fn lacks_port(reach: &Reach<'_>) -> bool {
    let address_not_available = Outcome::NotSent {
        errno: EADDRNOTAVAIL,
    };
    let was_not_sent = reach
        .outcomes()
        .any(|outcome| *outcome == address_not_available);
    was_not_sent && (reach.peer.addr.is_ipv4() || reach.host_answers())
}
