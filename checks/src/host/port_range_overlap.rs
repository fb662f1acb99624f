use super::ephemeral_ports::{DEFAULT_START, EphemeralPorts, RANGE, RESERVED};
use std::collections::BTreeMap;
use swarm_facts::Host;
use swarm_facts::swarm::LocalState;
use swarm_model::phrase::joined;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Severity, Step};

check! {
    /// The ephemeral port range of the host was extended into the ports that swarm publishes.
    ///
    /// ## Why it matters
    /// The kernel takes a port from `net.ipv4.ip_local_port_range` for each outgoing connection. If you publish a port
    /// without choosing its number, swarm picks one from 30000 to 32767. The default ephemeral range starts at 32768. When
    /// it starts lower, an outgoing connection can hold a published port, and publishing fails with "address already in
    /// use" from time to time.
    ///
    /// ## How to fix it
    /// Start the range at 32768 again, or add the ports to `net.ipv4.ip_local_reserved_ports`.
    ///
    /// ## When it is wrong
    /// On a host with few outgoing connections a conflict is unlikely. Without a published port in the range nothing is reported.
    ///
    /// Source: swarmkit `manager/allocator/cnmallocator/portallocator.go`; moby#24927.
    "host/port-range-overlap": Warning, "the ephemeral port range overlaps with published ports";
    healthy "the ephemeral port range does not overlap with published ports";
    needs Sysctls, Networks, Info;
    for each Host: run
}

fn run(host: &Host, _: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let sysctls = host.sysctls.get()?;
    let Some(ephemeral) = EphemeralPorts::find(sysctls).filter(|ports| ports.start < DEFAULT_START)
    else {
        return Ok(());
    };
    let EphemeralPorts {
        start,
        end,
        reserved,
    } = ephemeral;
    if host.info.get()?.swarm.state != LocalState::Active {
        return Ok(());
    }

    let networks = host.networks.get()?;
    let mut ports: BTreeMap<u16, &str> = BTreeMap::new();
    for port in networks
        .iter()
        .filter(|network| network.ingress)
        .flat_map(|network| &network.ports)
    {
        // Ports from the default start on are ephemeral on every host, so they are not reported.
        if (start..=end.min(DEFAULT_START - 1)).contains(&port.published)
            && !ephemeral.is_reserved(port.published)
        {
            ports.insert(port.published, &port.service);
        }
    }
    if ports.is_empty() {
        return Ok(());
    }

    let listed = joined(
        ports
            .iter()
            .map(|(port, service)| format!("{port} of {service}")),
    );
    let summary = headline!(
        "an outgoing connection can take published port {listed} because {RANGE} on {} is {start} to {end}",
        host.name
    );
    let numbers: Vec<_> = ports.keys().map(u16::to_string).collect();
    let new_reserved = if reserved.is_empty() {
        numbers.join(",")
    } else {
        format!("{reserved},{}", numbers.join(","))
    };

    out.report(
        host,
        summary,
        Evidence::value(sysctls, format!("{RANGE} = {start} {end}")),
    )
    .with(Evidence::value(networks, format!("published: {listed}")))
    .severity(Severity::Warning)
    .remedy(
        remedy!("host/reserve-published-ports", host).then([Step::set_sysctl(
            host,
            RESERVED,
            new_reserved,
        )]),
    );
    Ok(())
}
