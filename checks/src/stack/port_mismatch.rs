use super::{file_and_line, image_of, known_members, parsed_compose, quote_stack_line, subject_of};
use swarm_catalogue::programs::PROGRAMS;
use swarm_facts::Sourced;
use swarm_facts::host::Protocol;
use swarm_facts::stack::{Stack, StackService};
use swarm_model::apps::stack_app::Member;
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
    /// Only programs with known settings are checked, and only if none of the published ports leads to a configured
    /// port.
    ///
    /// Source: the manuals of the applications; ddewaele/nifi.cluster.docker.swarm, whose nodes had it.
    "stack/port-mismatch": Error, "a service publishes a port on which its program does not listen";
    healthy "every published port is one on which its program listens";
    needs Stack;
    it predicts;
    for each Cluster: run
}

const DNS_PORT: u16 = 53;

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let stack = ctx.snapshot.stack.get()?;
    let compose = parsed_compose(stack)?;
    for service in &compose.services {
        check_udp_port(stack, service, out);
    }
    for member in known_members(stack, compose, out) {
        check_configured_ports(stack, &member, out);
    }
    Ok(())
}

/// Reports a port that is published only for TCP, although the program listens for UDP.
fn check_udp_port(stack: &Sourced<Stack>, service: &StackService, out: &mut Findings<'_>) {
    let image = base_name(image_of(service));
    let Some((_, udp_port)) = PROGRAMS
        .udp_ports
        .iter()
        .find(|(program, _)| image.contains(*program))
    else {
        return;
    };

    let published_ports: Vec<_> = service
        .ports
        .iter()
        .filter(|port| port.value.target == *udp_port)
        .collect();
    if published_ports
        .iter()
        .any(|port| port.value.protocol == Some(Protocol::Udp))
    {
        return;
    }
    let Some(port) = published_ports.first() else {
        return;
    };

    let name = &service.name.value;
    let published = port.value.published.unwrap_or(*udp_port);
    let dns_hint = if *udp_port == DNS_PORT {
        "; a DNS server needs both protocols"
    } else {
        ""
    };
    let summary =
        format!("{name} publishes {published}/tcp, but its program listens on {udp_port}/udp");
    out.report(
        subject_of(service),
        summary,
        quote_stack_line(stack, port.line),
    )
    .remedy(edit!(
        "stack/publish-udp-port",
        &file_and_line(stack, port.line),
        name,
        published,
        udp = udp_port,
        both = dns_hint
    ));
}

/// Whether the number appears in the value of some setting, which shows that the port is configured and not a default.
fn has_setting_for_port(member: &Member<'_>, port: u16) -> bool {
    let port = port.to_string();
    let mut numbers = member
        .settings
        .entries
        .iter()
        .flat_map(|setting| setting.value.split(|char: char| !char.is_ascii_digit()));
    numbers.any(|number| number == port)
}

/// Reports a known clustered program if none of its published ports leads to a port that it listens on.
fn check_configured_ports(stack: &Sourced<Stack>, member: &Member<'_>, out: &mut Findings<'_>) {
    let service = member.service;
    let configured: Vec<(u16, _)> = member
        .config
        .endpoints
        .iter()
        .filter_map(|endpoint| Some((endpoint.port?, endpoint.what.as_str())))
        .collect();
    // A program may have more ports than we know of, so its default ports alone prove nothing.
    // Only NiFi is also judged by its defaults.
    let are_ports_certain = member.program.name == "nifi"
        || configured
            .iter()
            .any(|(port, _)| has_setting_for_port(member, *port));
    if !are_ports_certain {
        return;
    }

    let targets: Vec<u16> = service.ports.iter().map(|port| port.value.target).collect();
    let (Some((port, endpoint)), Some(first)) = (configured.first(), service.ports.first()) else {
        return;
    };
    if targets
        .iter()
        .any(|target| configured.iter().any(|(port, _)| port == target))
    {
        return;
    }

    let name = member.name();
    let published = joined(targets.iter());
    let summary =
        format!("{name} publishes port {published}, but its {endpoint} listens on {port}");
    let finding = out.report(
        subject_of(service),
        summary,
        quote_stack_line(stack, first.line),
    );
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
