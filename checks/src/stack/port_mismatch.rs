use super::{compose, file_and_line, line, members, subject};
use swarm_catalogue::programs::PROGRAMS;
use swarm_facts::Sourced;
use swarm_facts::host::Protocol;
use swarm_facts::stack::{Stack, StackPort, StackService, WithLine};
use swarm_model::apps::workload::base_name;
use swarm_model::phrase::joined;
use swarm_model::{CheckContext, CheckResult, Findings};

check! {
    /// A service publishes a port on which its program does not listen.
    ///
    /// ## Why it matters
    /// The environment or a mounted file configures one port, and the stack publishes another. Nothing listens there, and
    /// every connection is refused. A port without `/udp` is published for TCP only, and WireGuard or a DNS server gets no packet.
    ///
    /// ## How to fix it
    /// Set the second number of the published port to the port that is configured for the program.
    ///
    /// ## When it is wrong
    /// Only programs with known settings are judged, and only where none of the published ports leads to a configured
    /// port.
    ///
    /// Source: the manuals of the applications; ddewaele/nifi.cluster.docker.swarm, whose nodes had it.
    "stack/port-mismatch": Error, "a service publishes a port on which its program does not listen";
    healthy "every published port is one on which its program listens";
    needs Stack;
    it predicts;
    for each Cluster: run
}

/// A port of a program that listens for UDP, published for TCP alone.
fn without_udp(stack: &Sourced<Stack>, service: &StackService, out: &mut Findings<'_>) {
    let image = service
        .image
        .as_ref()
        .map_or("", |image| base_name(&image.value));
    let Some((_, udp)) = PROGRAMS
        .udp_ports
        .iter()
        .find(|(part, _)| image.contains(*part))
    else {
        return;
    };
    let of_program = || {
        service
            .ports
            .iter()
            .filter(|port| port.value.target == *udp)
    };
    let is_udp = |port: &WithLine<StackPort>| port.value.protocol == Some(Protocol::Udp);
    if of_program().any(is_udp) {
        return;
    }
    let Some(port) = of_program().next() else {
        return;
    };
    let name = &service.name.value;
    let published = port.value.published.unwrap_or(*udp);
    let both = if *udp == 53 {
        "; a DNS server needs both protocols"
    } else {
        ""
    };
    let summary = format!("{name} publishes {published}/tcp, but its program listens on {udp}/udp");
    out.report(subject(service), summary, line(stack, port.line))
        .remedy(edit!(
            "stack/publish-udp-port",
            &file_and_line(stack, port.line),
            name,
            published,
            udp,
            both
        ));
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let stack = ctx.snapshot.stack.get()?;
    for service in &compose(stack)?.services {
        without_udp(stack, service, out);
    }
    for member in members(stack, compose(stack)?, out) {
        let service = member.service;
        // A program may have more ports than those that are known; only one that is configured says otherwise.
        let is_set = |port: u16| {
            let port = port.to_string();
            let names = |value: &str| {
                value
                    .split(|char: char| !char.is_ascii_digit())
                    .any(|number| number == port)
            };
            member.program.name == "nifi"
                || member
                    .settings
                    .entries
                    .iter()
                    .any(|setting| names(&setting.value))
        };
        let configured: Vec<(u16, _)> = member
            .config
            .endpoints
            .iter()
            .filter_map(|endpoint| Some((endpoint.port?, endpoint.what.as_str())))
            .collect();
        if !configured.iter().any(|(port, _)| is_set(*port)) {
            continue;
        }
        let targets: Vec<u16> = service.ports.iter().map(|port| port.value.target).collect();
        let (Some((port, what)), Some(first)) = (configured.first(), service.ports.first()) else {
            continue;
        };
        if targets
            .iter()
            .any(|target| configured.iter().any(|(port, _)| port == target))
        {
            continue;
        }
        let name = member.name();
        let published = joined(targets.iter());
        let summary =
            format!("{name} publishes port {published}, but its {what} listens on {port}");
        let finding = out.report(subject(service), summary, line(stack, first.line));
        for setting in member
            .settings
            .entries
            .iter()
            .filter(|setting| setting.value == port.to_string())
        {
            finding.with(member.evidence(setting));
        }

        finding.remedy(edit!(
            "stack/publish-listening-port",
            &file_and_line(stack, first.line),
            name,
            port
        ));
    }
    Ok(())
}
