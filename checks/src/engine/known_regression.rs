use swarm_facts::{Host, Snapshot};
use swarm_model::engine::regression_scope::{RegressionMatch, report_concerns};
use swarm_model::engine::regressions::{REGRESSIONS, Trigger};
use swarm_model::{CheckContext, CheckResult, Finding, Findings, Subject};

check! {
    /// This version of the engine has a known regression that breaks this swarm.
    ///
    /// ## Why it matters
    /// Some releases broke a swarm feature that a later release fixed. This check reports the regressions that are certain
    /// to strike as soon as the nodes talk to each other. If another check finds the effect of a regression, its finding
    /// names the version. `posture/known-regression` lists those that have no symptom yet.
    ///
    /// ## How to fix it
    /// Upgrade to the version named, one node at a time: the managers, with the leader last, and then the workers.
    ///
    /// ## When it is wrong
    /// This finding can be wrong if a distribution applied the fix to its own build of the version.
    ///
    /// Source: the address in each row of `crates/model/src/engine/regressions.toml`.
    "engine/known-regression": Warning, "this engine or kernel version has a known regression";
    healthy "no known regression of this engine and kernel breaks this swarm";
    needs Version, Info, OsRelease, Networks, Nodes;
    for each Host: run
}

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    report_concerns(Trigger::is_certain, host, ctx.snapshot, out)
}

/// Returns the regression checks if a regression can explain the findings of `check`, so that their facts are collected too.
pub fn regressions_behind(check: &str) -> Vec<&'static str> {
    let explains = REGRESSIONS
        .iter()
        .any(|regression| regression.seen_by.iter().any(|id| id == check));
    if explains {
        vec![CHECK.meta.id.as_ref(), "posture/known-regression"]
    } else {
        Vec::new()
    }
}

/// Adds each known regression to the findings of other checks that show its effect (`seen_by` in the table of regressions).
/// This check's own finding about that regression and node is then redundant, and is dropped.
pub fn with_regressions(mut found: Vec<Finding>, snapshot: &Snapshot) -> Vec<Finding> {
    // A regression that causes a panic is recognised by its stack trace instead, in the checks that report crashes.
    for regression in REGRESSIONS
        .iter()
        .filter(|regression| regression.condition != Trigger::Panic)
    {
        let is_effect =
            |finding: &Finding| regression.seen_by.iter().any(|id| *id == finding.check);
        if !found.iter().any(is_effect) {
            continue;
        }

        for host in &snapshot.hosts {
            // A `RegressionMatch` is a regression that applies to a host. Skip hosts to which it does not apply, or whose facts are missing.
            let Ok(Some(concern)) = RegressionMatch::of(regression, host, snapshot) else {
                continue;
            };

            let node = Subject::Node(host.name.clone());
            let mut has_effect = false;
            for effect in found
                .iter_mut()
                .filter(|finding| is_effect(finding) && finding.affected_by(&node))
            {
                add_regression(effect, &concern, host);
                has_effect = true;
            }
            if has_effect {
                found.retain(|finding| !is_announcement(finding, &node, &regression.id));
            }
        }
    }
    found
}

/// Whether this is the finding of `engine/known-regression` itself about this regression and node.
fn is_announcement(finding: &Finding, node: &Subject, regression: &str) -> bool {
    finding.check == CHECK.meta.id
        && finding.subject == *node
        && finding.known_error == Some(regression)
}

/// Adds the regression to the evidence. If it is the probable cause, the upgrade goes before the finding's own remedy.
fn add_regression(effect: &mut Finding, concern: &RegressionMatch, host: &Host) {
    let evidence = concern.as_explanation();
    if effect.evidence().contains(&evidence) {
        return;
    }
    effect.with(evidence);

    // Few swarms meet a narrow condition, such as an encrypted overlay, so meeting it and showing the effect is hardly chance.
    let is_probable_cause = concern.row.condition.is_narrow();
    if is_probable_cause {
        effect.suspect(format!("known regression: {}", concern.row.effect));
        let mut remedy = concern.remedy(host);
        if let Some(previous) = effect.remedy.take() {
            remedy.steps.extend(previous.steps);
        }
        effect.remedy(remedy);
    }
}
