use super::cause::{describe_gauge, describe_reached_limit, raise_limit};
use std::collections::BTreeSet;
use swarm_facts::connection::{Client, sockets};
use swarm_facts::service::is_meant;
use swarm_facts::usage::{Gauge, Resource};
use swarm_facts::{Gap, Host};
use swarm_model::{
    CausalLinks, CheckContext, CheckResult, Evidence, Findings, Severity, Subject, freshness,
};

check! {
    /// A running task is at its limit of processes, open files or CPU time, or has filled /dev/shm or another tmpfs.
    ///
    /// ## Why it matters
    /// The task keeps running, but it cannot start a worker, accept a connection or write a file. A CPU limit only slows
    /// the task down, which may be intended, so its severity is info. A process killed at the memory limit also has the
    /// severity info, because the kernel does not record when the kill happened. The other limits are an error if the task
    /// repeats an error, if its clients fail, or if a server has no descriptor left.
    ///
    /// ## How to fix it
    /// Raise the limit. If the task reaches the new one too, it has a leak or too much work.
    ///
    /// ## When it is wrong
    /// This finding can be wrong during a short peak, or if a program fills a tmpfs on purpose.
    ///
    /// Source: Linux `Documentation/admin-guide/cgroup-v2.rst` and `scheduler/sched-bwc.rst`; getrlimit(2).
    "service/limit-reached": Warning, "a running task has reached one of its limits";
    healthy "no examined task is at one of its limits";
    needs Connections;
    explains Working;
    it measures;
    for each Host: run
}

/// A client keeps failing if this many failed connections precede the last one in its log.
const MIN_EARLIER_FAILURES: u32 = 2;

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let usages = host.usage.get()?;
    let mut reported_summaries = BTreeSet::new();
    for usage in usages.iter() {
        let name = &usage.service;
        if let Some(why) = usage.unread.clone() {
            out.inconclusive(
                Subject::Service(name.clone()),
                Gap {
                    source: usages.source.clone(),
                    why,
                },
            );
        }

        for gauge in usage
            .gauges
            .iter()
            .filter(|gauge| is_worth_reporting(gauge))
        {
            let summary = format!("{name} {}", describe_reached_limit(gauge));
            // Several tasks of a service may be at the same limit.
            if !reported_summaries.insert(summary.clone()) {
                continue;
            }

            let finding = out.report(
                Subject::Service(name.clone()),
                summary,
                Evidence::value(usages, describe_gauge(gauge)),
            );
            finding
                .on_nodes([host.name.clone()])
                .remedy(raise_limit(name, gauge));
            if matches!(gauge.resource, Resource::Cpu | Resource::Memory) {
                // A CPU limit may be intended and an OOM kill may be old, so neither counts as the cause of another finding.
                finding.severity(Severity::Info);
                finding.links = CausalLinks::NONE;
            } else if usage.is_overloaded || does_damage(name, &gauge.resource, host, ctx) {
                finding.severity(Severity::Error);
            }
        }
    }
    Ok(())
}

/// A gauge is the use of one resource against its limit. For memory a past hit counts too, because it killed a process.
fn is_worth_reporting(gauge: &Gauge) -> bool {
    gauge.is_reached() || (gauge.resource == Resource::Memory && gauge.was_reached())
}

/// Whether the service, or a client of it on this node, is seen to fail.
fn does_damage(name: &str, resource: &Resource, host: &Host, ctx: &CheckContext<'_>) -> bool {
    host.clients.items().iter().any(|client| {
        if client.service == name {
            shows_own_failure(client, resource)
        } else {
            keeps_failing_to_reach(client, name, ctx)
        }
    })
}

fn shows_own_failure(task: &Client, resource: &Resource) -> bool {
    // A server without a free file descriptor cannot accept connections.
    let accepts_nothing = *resource == Resource::Files && sockets(&task.listeners).next().is_some();
    let repeats_error = !task.repeated.is_empty();
    accepts_nothing || repeats_error
}

fn keeps_failing_to_reach(client: &Client, service: &str, ctx: &CheckContext<'_>) -> bool {
    client
        .dependencies
        .iter()
        .filter(|dependency| is_meant(&dependency.host, service))
        .filter_map(|dependency| dependency.failure.as_ref())
        .any(|failure| {
            failure.earlier >= MIN_EARLIER_FAILURES
                && ctx.age_of(failure.at) <= freshness::CONTINUOUS
        })
}
