//! A program that keeps failing to reach a configured server, although no hop of the way is seen to be broken.

use super::super::cause::{Failure, without_time};
use std::collections::BTreeSet;
use swarm_facts::connection::Failure as Logged;
use swarm_model::paths::{RunningWorkload, Trace};
use swarm_model::{CheckContext, Clause, Confidence, Findings, Look, Severity, Subject, Twin};

/// A server that has run for fewer seconds may have opened its port since the last attempt.
const SETTLED_UPTIME: i64 = 120;

pub(super) fn report<'a>(
    workloads: &[RunningWorkload<'a>],
    ctx: &CheckContext<'a>,
    out: &mut Findings<'_>,
) {
    let mut reported = BTreeSet::new();
    for workload in workloads {
        let Some((client, node)) = workload
            .log_source
            .filter(|(client, _)| !client.service.is_empty())
        else {
            continue;
        };
        for dependency in &client.dependencies {
            let Some(Logged { line, .. }) = dependency
                .failure
                .as_ref()
                .filter(|it| dependency.is_configured() && it.goes_on(ctx.snapshot.taken))
            else {
                continue;
            };
            let trace = Trace::of(workload, dependency, ctx);
            let Some(logged) = trace
                .unexplained_failure(ctx)
                .filter(|_| reported.insert(workload.name))
            else {
                continue;
            };
            let name = workload.name;
            let evidence = format!(
                "{}, {} times up to now: {line}",
                client.name,
                logged.earlier + 1
            );
            let finding = out.report(
                Subject::workload(name),
                format!("{name} keeps failing to reach {dependency}"),
                workload.evidence(evidence),
            );
            Failure::of_line(workload, line, None, ctx)
                .explain(finding.confidence(Confidence::Medium), ctx);
            finding.connections.push(trace.ends());

            if finding.twin == Some(Twin::Probe)
                && trace
                    .server_uptime()
                    .is_none_or(|uptime| uptime >= SETTLED_UPTIME)
            {
                finding.severity(Severity::Error);
            } else if finding.twin != Some(Twin::Probe) {
                finding.add_clauses([Clause::Quote {
                    source: "it logs".to_owned(),
                    line: without_time(line).trim().to_owned(),
                }]);
            }
            if let Some(server) = trace.server.as_ref().filter(|server| server.name != name) {
                finding.needs_service(server.name);
            }
            if workload.container.is_none() {
                finding.wanted.push(Look::Node(node.clone()));
            }
        }
    }
}
