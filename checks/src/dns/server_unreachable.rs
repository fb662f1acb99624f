use std::collections::BTreeSet;
use swarm_facts::Host;
use swarm_model::remedy::shell_quote;
use swarm_model::{
    CheckContext, CheckResult, Evidence, Findings, Headline, Severity, Subject, Target,
};

check! {
    /// A DNS server configured with `dns:` does not answer from inside a container.
    ///
    /// ## Why it matters
    /// The embedded DNS server answers service and task names itself, and forwards all other names to the servers in
    /// `dns:`. It sends these queries from inside the container. If no server answers, external names do not resolve and
    /// each lookup takes seconds. Service names still resolve, which hides the cause.
    ///
    /// ## How to fix it
    /// Configure a server that answers. Or remove `dns:`; the container then uses the servers of its node.
    ///
    /// ## When it is wrong
    /// This finding can be wrong if the server answers only some names, or only over TCP.
    ///
    /// Source: libnetwork `resolver.go`, `forwardExtDNS`.
    "dns/server-unreachable": Error, "a DNS server configured for a service does not answer";
    healthy "DNS servers configured for services answer";
    needs Containers, TaskNetns;
    shows Egress;
    explains Name, Upstream;
    it measures;
    for each Host: run
}

fn run(host: &Host, _: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let containers = host.containers.get()?;
    let mut reported = BTreeSet::new();
    for container in &containers.value {
        let service = &container.service_name;
        let Some(netns) = out.known(container, container.netns.get()) else {
            continue;
        };
        let failed: Vec<_> = netns
            .servers
            .iter()
            .filter_map(|server| Some((server.addr, server.result.as_ref().err()?)))
            .collect();
        let Some((addr, error)) = failed.first() else {
            continue;
        };
        if !reported.insert(service) {
            continue;
        }

        let addrs: Vec<String> = failed.iter().map(|(addr, _)| addr.to_string()).collect();
        let all_failed = failed.len() == netns.servers.len();
        let rest = if all_failed {
            ""
        } else {
            "; another configured server answers"
        };
        let summary = headline!(
            "DNS server {} configured for {service} does not answer from inside container {}{rest}",
            addrs.join(", "),
            Headline::with_ids(&container.name)
        );

        let question = format!("DNS question to {addr}:53/udp from inside the container: {error}");
        let finding = out.report(
            Subject::Service(service.clone()),
            summary,
            Evidence::value(netns, question),
        );
        if !all_failed {
            finding.severity(Severity::Warning);
        }
        finding.on_nodes([host.name.clone()]);

        let remove: String = addrs
            .iter()
            .map(|addr| format!(" --dns-rm {}", shell_quote(addr)))
            .collect();
        finding.remedy(remedy!(
            "dns/replace-server",
            Target::AnyManager,
            addrs = addrs.join(", "),
            service,
            shell_remove = remove
        ));
    }
    Ok(())
}
