//! Runs checks in parallel, and keeps the panic of one from stopping the others.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::{Duration, Instant};
use swarm_facts::{FactGroup, Gap, GapReason, Source, parallel};
use swarm_model::EvidenceKind;
use swarm_model::{Check, CheckContext, Finding, Findings, Subject};

/// The result of a check, and how long it took.
pub(super) type TimedFindings<'c> = (Findings<'c>, Duration);

/// Returns the result of each check, in the order of the checks.
pub(super) fn run_all<'c>(
    checks: &[&'c dyn Check],
    ctx: &CheckContext<'_>,
) -> Vec<TimedFindings<'c>> {
    let mut results: Vec<TimedFindings<'c>> = checks
        .iter()
        .map(|check| (Findings::new(check.meta()), Duration::ZERO))
        .collect();

    let mut jobs: Vec<parallel::Job<'_>> = Vec::new();
    for (check, result) in checks.iter().zip(&mut results) {
        if !check.meta().remaining {
            jobs.push(Box::new(move || *result = run_timed(*check, ctx, &[])));
        }
    }
    parallel::run(jobs);

    // Some checks report only what the others have left unexplained, so they run last.
    let earlier: Vec<Finding> = results
        .iter()
        .flat_map(|(out, _)| &out.found)
        .cloned()
        .collect();
    for (check, result) in checks.iter().zip(&mut results) {
        if check.meta().remaining {
            *result = run_timed(*check, ctx, &earlier);
        }
    }
    results
}

fn run_timed<'c>(
    check: &'c dyn Check,
    ctx: &CheckContext<'_>,
    earlier: &[Finding],
) -> TimedFindings<'c> {
    let began = Instant::now();
    (run_check(check, ctx, earlier), began.elapsed())
}

/// Runs one check. If it panics, its findings are discarded and its verdict is unknown.
pub(super) fn run_check<'c>(
    check: &'c dyn Check,
    ctx: &CheckContext<'_>,
    earlier: &[Finding],
) -> Findings<'c> {
    let mut out = Findings::new(check.meta());
    let result = catch_unwind(AssertUnwindSafe(|| {
        check.judge_after(ctx, earlier, &mut out)
    }));
    if result.is_err() {
        out = Findings::new(check.meta());
        out.inconclusive(Subject::Cluster, gap_after_panic(check));
    }

    // Record whether each finding was observed or inferred, because a measurement may later overrule an inference.
    // `outages` lists the failures that a check predicts without testing them, so any entry makes the finding an inference.
    for finding in &mut out.found {
        finding.grounds = if finding.outages.is_empty() {
            check.grounds()
        } else {
            Some(EvidenceKind::Inferred)
        };
    }
    out
}

/// A gap has to name a group of facts and a line. A panic has neither, so both are placeholders.
fn gap_after_panic(check: &dyn Check) -> Gap {
    let need = check
        .meta()
        .needs
        .first()
        .copied()
        .unwrap_or(FactGroup::Ping);
    let source = Source {
        need,
        artifact: check.meta().id.to_string(),
        origin: "the check itself".into(),
    };
    let what = "the check panicked; this is a bug in swarm-doctor".into();
    Gap {
        source,
        why: GapReason::Malformed { line: 0, what },
    }
}
