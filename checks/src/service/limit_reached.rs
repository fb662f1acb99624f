use super::serving::{describe_gauge, raise, state};
use std::collections::BTreeSet;
use swarm_facts::usage::Resource;
use swarm_facts::{Gap, Host};
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Role, Severity, Subject};

check! {
    /// A running task is at its limit of processes, open files or CPU time, or has filled /dev/shm or another tmpfs.
    ///
    /// ## Why it matters
    /// The task keeps running, but it cannot start a worker, accept a connection or write a file. A CPU limit only slows it down, which
    /// may be its purpose, so that is an info. So is a process that was killed at the memory limit, because the kernel does not say when.
    ///
    /// ## How to fix it
    /// Raise the limit. If the task reaches the new one too, it has a leak or too much work.
    ///
    /// ## When it is wrong
    /// During a short peak, or if a program fills a tmpfs on purpose.
    ///
    /// Source: Linux `Documentation/admin-guide/cgroup-v2.rst` and `scheduler/sched-bwc.rst`; getrlimit(2).
    "service/limit-reached": Warning, "a running task has reached one of its limits";
    healthy "no examined task is at one of its limits";
    needs Connections;
    explains Working;
    for each Host: run
}

fn run(host: &Host, _: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let all = host.usage.get()?;
    let mut reported = BTreeSet::new();
    for usage in all.iter() {
        let name = &usage.service;
        if let Some(why) = usage.unread.clone() {
            out.inconclusive(Subject::Service(name.clone()), Gap { source: all.source.clone(), why });
        }
        for gauge in usage
            .gauges
            .iter()
            .filter(|gauge| gauge.is_reached() || gauge.resource == Resource::Memory && gauge.was_reached())
        {
            let summary = format!("{name} {}", state(gauge));
            if !reported.insert(summary.clone()) {
                continue;
            }
            let finding = out.report(
                Subject::Service(name.clone()),
                summary,
                Evidence::value(all, describe_gauge(gauge)),
            );
            finding.on_nodes([host.name.clone()]).remedy(raise(name, gauge));
            if matches!(gauge.resource, Resource::Cpu | Resource::Memory) {
                finding.severity(Severity::Info).role = Role::NONE;
            }
        }
    }
    Ok(())
}
