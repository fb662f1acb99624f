use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use swarm_facts::container::{Connect, Container, Netns};
use swarm_facts::host::ModuleState;
use swarm_facts::link::Outcome;
use swarm_facts::{Host, Sourced};
use swarm_model::phrase::joined;
use swarm_model::remedy::shell_quote;
use swarm_model::{
    CheckContext, CheckResult, Confidence, Evidence, Findings, Remedy, Severity, Target,
};

check! {
    /// The VIP of a service does not answer, while its tasks answer at their own addresses.
    ///
    /// ## Why it matters
    /// A service name resolves to the VIP: clients that connect by name get no answer, although every task runs and
    /// `docker service ls` counts it. The network between the nodes is not the cause, because the tasks answer over it.
    /// The cause is the load balancer of this node: IPVS in the kernel, or the engine's rules and addresses in the
    /// namespace `lb_...` of the network. A load balancer that was created while IP forwarding was off keeps forwarding
    /// off.
    ///
    /// ## How to fix it
    /// Restart the engine of the node: it creates the load balancer again. Until then `endpoint_mode: dnsrr` or
    /// `tasks.NAME` avoid the VIP.
    ///
    /// ## When it is wrong
    /// In the moment in which a service is created. The check reports nothing if the tasks do not answer either.
    ///
    /// Source: moby#25219, moby#28564; libnetwork `service_linux.go`.
    "network/vip-unreachable": Error, "the VIP of a service does not answer, while its tasks do";
    healthy "the VIPs of the services answer";
    needs Containers, TaskNetns, Modules;
    shows Vip;
    it measures;
    for each Host: run
}

/// A service with VIPs that do not answer.
struct Silent<'a> {
    netns: &'a Sourced<Netns>,
    addrs: Vec<IpAddr>,
    attempts: Vec<&'a Connect>,
    confidence: Confidence,
}

fn run(host: &Host, _: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let containers = host.containers.get()?;
    let mut silent = BTreeMap::new();
    for container in &containers.value {
        let found = out
            .known(container, container.netns.get())
            .and_then(|netns| judge(container, netns));
        silent.extend(found.map(|found| (container.service_name.as_str(), found)));
    }
    if silent.is_empty() {
        return Ok(());
    }
    // A kernel without IPVS has a separate finding, and this is its effect.
    let modules = host.modules.get();
    let state = |name: &str| {
        modules
            .as_ref()
            .ok()
            .and_then(|modules| Some(modules.0.get(name)?.state))
    };
    let lacking = state("ip_vs") == Some(ModuleState::Missing);
    let shown = |(name, found): (&&str, &Silent<'_>)| format!("{name} ({})", joined(&found.addrs));
    let names = joined(silent.iter().map(shown));
    let summary = match silent.len() {
        1 => format!(
            "the VIP of the service {names} does not answer from {}, although its tasks do",
            host.name
        ),
        n => format!(
            "from {} the VIPs of {n} services do not answer, while their tasks do: {names}",
            host.name
        ),
    };
    let evidence = silent
        .values()
        .map(|found| Evidence::value(found.netns, found.describe()));
    let Some(finding) = out.report_all(host, summary, evidence) else {
        return Ok(());
    };
    finding.confidence(
        silent
            .values()
            .map(|found| found.confidence)
            .max()
            .unwrap_or(Confidence::Medium),
    );
    if lacking {
        finding.severity(Severity::Warning);
    }
    finding.remedy(remedy(host, silent.keys().copied().collect(), lacking));
    Ok(())
}

fn judge<'a>(container: &Container, netns: &'a Sourced<Netns>) -> Option<Silent<'a>> {
    let service = &container.service_name;
    let addrs = netns.vips_of(service, service);
    let (to_vip, to_tasks): (Vec<_>, Vec<_>) =
        netns.connects.iter().partition(|c| addrs.contains(&c.addr));
    let open = |connect: &&Connect| connect.outcome == Outcome::Open;
    if to_vip.is_empty() || to_vip.iter().any(open) || !to_tasks.iter().any(open) {
        return None;
    }
    // A task may refuse or ignore connections itself; then the VIP is not at fault.
    let refused = |connect: &&Connect| matches!(connect.outcome, Outcome::Refused { .. });
    let explained = if to_vip.iter().any(refused) {
        !to_tasks.iter().all(open)
    } else {
        !to_tasks
            .iter()
            .all(|connect| open(connect) || refused(connect))
    };
    if explained {
        return None;
    }
    let probed: BTreeSet<_> = to_tasks.iter().map(|connect| connect.addr).collect();
    let all_probed = netns
        .addresses_of(&format!("tasks.{service}"))
        .iter()
        .all(|addr| probed.contains(addr));
    let confidence = if all_probed {
        Confidence::High
    } else {
        Confidence::Medium
    };
    Some(Silent {
        netns,
        addrs,
        attempts: [to_vip, to_tasks].concat(),
        confidence,
    })
}

impl Silent<'_> {
    /// Each address once, with its outcome.
    fn describe(&self) -> String {
        let mut shown: Vec<String> = Vec::new();
        for connect in &self.attempts {
            let kind = if self.addrs.contains(&connect.addr) {
                "VIP"
            } else {
                "task"
            };
            let one = format!(
                "{kind} {}:{}/tcp {}",
                connect.addr, connect.port, connect.outcome
            );
            if !shown.contains(&one) {
                shown.push(one);
            }
        }
        shown.join(", ")
    }
}

/// Restarts the engine, unless the kernel has no IPVS.
fn remedy(host: &Host, services: Vec<&str>, lacking: bool) -> Remedy {
    let update = |name: &&str| {
        format!(
            "docker service update --endpoint-mode dnsrr {}",
            shell_quote(name)
        )
    };
    if lacking {
        return remedy!("network/use-dnsrr", Target::AnyManager)
            .running(services.iter().map(update));
    }
    remedy!(
        "network/restore-load-balancers",
        host,
        namespaces = host.namespace_folder()
    )
}
