use super::lacks_ipvs;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use swarm_facts::container::{Connect, Container, Netns};
use swarm_facts::link::Outcome;
use swarm_facts::{Host, Sourced};
use swarm_model::UpdateOption;
use swarm_model::networks::balancers::LoadBalancer;
use swarm_model::phrase::joined;
use swarm_model::service_change::update_command;
use swarm_model::{
    CheckContext, CheckResult, Confidence, Evidence, Findings, Headline, Remedy, Severity, Target,
};

check! {
    /// The VIP of a service does not answer, while its tasks answer at their own addresses.
    ///
    /// ## Why it matters
    /// A service name resolves to the VIP: clients that connect by name get no answer, although every task runs and
    /// `docker service ls` counts it. The network between the nodes is not the cause, because the tasks answer over it.
    /// The cause is the load balancer of this node: IPVS in the kernel or the maps of nftables, or the engine's rules and addresses in the
    /// namespace `lb_...` of the network. A load balancer that was created while IP forwarding was off keeps forwarding
    /// off.
    ///
    /// ## How to fix it
    /// Restart the engine of the node: it creates the load balancer again. Until then `endpoint_mode: dnsrr` or
    /// `tasks.NAME` avoid the VIP.
    ///
    /// ## When it is wrong
    /// The service may have only just been created. If the tasks do not answer either, the VIP is listed as not tried.
    ///
    /// Source: moby#25219, moby#28564; libnetwork `service_linux.go`.
    "network/vip-unreachable": Error, "the VIP of a service does not answer, while its tasks do";
    healthy "the VIPs of the services answer";
    needs Containers, TaskNetns, Modules, Sysctls, Networks;
    shows Vip;
    it measures;
    for each Host: run
}

/// A service with VIPs that do not answer.
struct SilentVip {
    addrs: Vec<IpAddr>,
    evidence: Evidence,
    confidence: Confidence,
}

fn run(host: &Host, _: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let containers = host.containers.get()?;
    let mut silent = silent_in_balancers(host);
    for container in &containers.value {
        if let Some(netns) = out.known(container, container.netns.get())
            && let Some(vip) = find_silent_vip(container, netns)
        {
            silent.insert(container.service_name.as_str(), vip);
        }
    }
    if silent.is_empty() {
        return ensure_all_were_tried(host);
    }

    let summary = summarize(host, &silent);
    let evidence = silent.values().map(|vip| vip.evidence.clone());
    let Some(finding) = out.report_all(host, summary, evidence) else {
        return Ok(());
    };
    finding.confidence(
        silent
            .values()
            .map(|vip| vip.confidence)
            .max()
            .unwrap_or(Confidence::Medium),
    );

    if lacks_ipvs(host) {
        // Another check reports the missing IPVS as the cause.
        finding
            .severity(Severity::Warning)
            .remedy(switch_to_dnsrr(silent.keys().copied()));
    } else {
        finding.remedy(remedy!("network/restore-load-balancers", host));
    }
    Ok(())
}

/// An untried VIP does not fail the run, but the check cannot say that all of them answer.
fn ensure_all_were_tried(host: &Host) -> CheckResult {
    let balancers = LoadBalancer::seen_on(host);
    let untried = balancers.iter().flat_map(LoadBalancer::untried_vips);
    let names = BTreeSet::from_iter(untried.map(|server| &server.service));
    if names.is_empty() {
        return Ok(());
    }
    let reason = format!("the VIP of {} could not be tried", joined(names));
    Err(host.sandboxes.get()?.not_applicable(reason))
}

fn summarize(host: &Host, silent: &BTreeMap<&str, SilentVip>) -> Headline {
    let names = joined(
        silent
            .iter()
            .map(|(name, vip)| format!("{name} ({})", joined(&vip.addrs))),
    );
    match silent.len() {
        1 => headline!(
            "the VIP of the service {names} does not answer from {}, although its tasks do",
            host.name
        ),
        count => headline!(
            "from {} the VIPs of {count} services do not answer, while their tasks do: {names}",
            host.name
        ),
    }
}

/// Compares the test connections from a container to its own service's VIP with those to the service's tasks.
fn find_silent_vip(container: &Container, netns: &Sourced<Netns>) -> Option<SilentVip> {
    let service = &container.service_name;
    // The VIPs are the addresses of the DNS name, without those of the service's tasks.
    let dns_name = service;
    let addrs = netns.vips_of(dns_name, service);
    let (to_vip, to_tasks): (Vec<_>, Vec<_>) = netns
        .connects
        .iter()
        .partition(|connect| addrs.contains(&connect.addr));
    let is_open = |connect: &&Connect| connect.outcome == Outcome::Open;
    let vip_fails = !to_vip.is_empty() && !to_vip.iter().any(is_open);
    let some_task_answers = to_tasks.iter().any(is_open);
    if !vip_fails || !some_task_answers {
        return None;
    }

    // If a task fails in the same way as the VIP, the load balancer may only have passed the connection on to that task.
    let is_refused = |connect: &&Connect| matches!(connect.outcome, Outcome::Refused { .. });
    let is_unanswered = |connect: &&Connect| !is_open(connect) && !is_refused(connect);
    let both_refuse = to_vip.iter().any(is_refused) && to_tasks.iter().any(is_refused);
    let is_task_at_fault = both_refuse || to_tasks.iter().any(is_unanswered);
    if is_task_at_fault {
        return None;
    }

    // A task that was not probed could also be the one that fails, which lowers the confidence.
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
    let shown = describe_attempts(&[to_vip, to_tasks].concat(), &addrs);
    Some(SilentVip {
        addrs,
        evidence: Evidence::value(netns, shown),
        confidence,
    })
}

/// The VIPs that stayed silent twice at a port which no program uses, while each task answered there. These include the
/// services that have no task on this node.
fn silent_in_balancers(host: &Host) -> BTreeMap<&str, SilentVip> {
    let mut silent = BTreeMap::new();
    let (Ok(sandboxes), Ok(_)) = (host.sandboxes.get(), host.networks.get()) else {
        return silent;
    };
    for balancer in LoadBalancer::seen_on(host) {
        for server in &balancer.network.servers {
            let mut failed = balancer.sandbox.connects_through.iter();
            if let Some(connect) = failed.find(|connect| connect.addr == server.vip) {
                let addrs = vec![server.vip];
                let attempt = describe_attempts(&[connect], &addrs);
                let shown = format!("{attempt}, while {} answered", joined(&server.tasks));
                let vip = SilentVip {
                    addrs,
                    evidence: Evidence::value(sandboxes, shown),
                    confidence: Confidence::High,
                };
                silent.insert(server.service.as_str(), vip);
            }
        }
    }
    silent
}

/// Each address once, with its outcome.
fn describe_attempts(attempts: &[&Connect], vips: &[IpAddr]) -> String {
    let mut shown: Vec<String> = Vec::new();
    for Connect {
        addr,
        port,
        outcome,
        ..
    } in attempts
    {
        let kind = if vips.contains(addr) { "VIP" } else { "task" };
        let attempt = format!("{kind} {addr}:{port}/tcp {outcome}");
        if !shown.contains(&attempt) {
            shown.push(attempt);
        }
    }
    shown.join(", ")
}

fn switch_to_dnsrr<'a>(services: impl Iterator<Item = &'a str>) -> Remedy {
    let commands =
        services.map(|name| update_command([UpdateOption::EndpointMode.with("dnsrr")], name));
    remedy!("network/use-dnsrr", Target::AnyManager).with_commands(commands)
}
