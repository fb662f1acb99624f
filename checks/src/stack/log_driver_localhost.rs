use super::{file_and_line, parsed_compose, quote_stack_line, subject_of};
use swarm_facts::stack::Compose;
use swarm_facts::{Gap, Host};
use swarm_model::{CheckContext, CheckResult, Confidence, Evidence, Findings};

check! {
    /// A log driver sends to a port of the routing mesh at localhost, which resolves to an IPv6 address.
    ///
    /// ## Why it matters
    /// The engine resolves the address with `/etc/hosts` of its node and prefers `::1`. The routing mesh forwards only IPv4.
    /// dockerd holds the published port for IPv6 too and does not read from it, so the messages are lost without an error.
    ///
    /// ## How to fix it
    /// Write `127.0.0.1` instead of `localhost` in the option of the log driver.
    ///
    /// ## When it is wrong
    /// IPv6 is disabled on the nodes, their engines refuse IPv6 connections to published ports, or the tasks run on nodes with
    /// another `/etc/hosts`.
    ///
    /// Source: fluent/fluentd-docker-image#58; moby#31818, #53091.
    "stack/log-driver-localhost": Warning, "a log driver sends to the routing mesh over IPv6";
    healthy "no log driver sends to the routing mesh over IPv6";
    needs Stack, Services, Hosts;
    for each Host: run
}

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let stack = ctx.snapshot.stack.get()?;
    let compose = parsed_compose(stack)?;

    for service in &compose.services {
        let Some(server) = &service.log_server else {
            continue;
        };
        if server.value.host != "localhost" {
            continue;
        }
        let Some(port) = server.value.port else {
            continue;
        };

        let hosts = host.hosts_file.get()?;
        // The engine prefers IPv6, but only if `/etc/hosts` gives localhost such an address.
        let Some(entry) = hosts
            .lines_for("localhost")
            .find(|entry| entry.addr.is_ipv6())
        else {
            continue;
        };
        if !is_ingress_port(port, compose, ctx)? {
            continue;
        }

        let name = &service.name.value;
        let summary = format!(
            "the log driver of {name} sends to localhost:{port}, which is {} on {}, but the routing mesh forwards only IPv4",
            entry.addr, host.name
        );
        out.report(
            subject_of(service),
            summary,
            quote_stack_line(stack, server.line),
        )
        .with(Evidence::line(hosts, entry.number, entry.text.as_str()))
        .confidence(Confidence::Medium)
        .remedy(edit!(
            "stack/log-to-ipv4",
            &file_and_line(stack, server.line),
            name
        ));
    }
    Ok(())
}

/// Whether the routing mesh has the port after the deployment. The file overrides the deployed services.
fn is_ingress_port(number: u16, compose: &Compose, ctx: &CheckContext<'_>) -> Result<bool, Gap> {
    let mut planned = compose.services.iter().flat_map(|service| &service.ports);
    if let Some(port) = planned.find(|port| port.value.published == Some(number)) {
        return Ok(port.value.ingress);
    }

    let services = ctx.snapshot.services.get()?;
    Ok(services
        .iter()
        .flat_map(|service| &service.ports)
        .any(|port| port.ingress && port.published == number))
}
