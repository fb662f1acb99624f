use swarm_facts::{Host, Snapshot};
use swarm_model::engine::regression_scope::{Concern, report_concerns};
use swarm_model::engine::regressions::{Condition, REGRESSIONS};
use swarm_model::{CheckContext, CheckResult, Finding, Findings, Subject};

check! {
    /// This version of the engine has a known regression that breaks this swarm.
    ///
    /// ## Why it matters
    /// Some releases broke a function of swarm mode that worked before and works again in a later release. This check reports
    /// those whose effect is certain as soon as the nodes talk to each other. Where another check finds the effect of a
    /// regression, its finding names the version. `posture/known-regression` lists those that have no symptom yet.
    ///
    /// ## How to fix it
    /// Upgrade to the version named, one node at a time and managers last.
    ///
    /// ## When it is wrong
    /// Where a distribution applied the fix to its own build of the version.
    ///
    /// Source: the address in each row of `crates/model/src/engine/regressions.toml`.
    "engine/known-regression": Warning, "this engine or kernel version has a known regression";
    healthy "no known regression of this engine and kernel breaks this swarm";
    needs Version, Info, OsRelease, Networks, Nodes;
    for each Host: run
}

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    report_concerns(Condition::is_certain, host, ctx.snapshot, out)
}

/// The checks for known regressions, if one can explain the findings of this check: naming it needs their facts.
pub fn regressions_behind(check: &str) -> Vec<&'static str> {
    let explains = REGRESSIONS
        .iter()
        .any(|row| row.seen_by.iter().any(|id| id == check));
    if explains {
        vec![CHECK.meta.id.as_ref(), "posture/known-regression"]
    } else {
        Vec::new()
    }
}

/// Names the known regressions in the findings that show their effect, and drops the findings that only announce them.
pub fn name_in_effects(found: &mut Vec<Finding>, snapshot: &Snapshot) {
    for row in REGRESSIONS
        .iter()
        .filter(|row| row.condition != Condition::Panic)
    {
        let is_effect = |finding: &Finding| row.seen_by.iter().any(|id| *id == finding.check);
        if !found.iter().any(is_effect) {
            continue;
        }
        for host in &snapshot.hosts {
            // Without its facts, a regression explains nothing, and the finding stands as it is.
            let Ok(Some(concern)) = Concern::of(row, host, snapshot) else {
                continue;
            };
            let node = Subject::Node(host.name.clone());
            let mut named = false;
            for effect in found
                .iter_mut()
                .filter(|finding| is_effect(finding) && finding.affected_by(&node))
            {
                name(effect, &concern, host);
                named = true;
            }
            if named {
                found.retain(|one| {
                    one.check != CHECK.meta.id
                        || one.subject != node
                        || one.known_error != Some(&row.id)
                });
            }
        }
    }
}

/// Adds the regression to the evidence. Where it is the probable cause, the upgrade comes before the other remedy.
fn name(effect: &mut Finding, concern: &Concern, host: &Host) {
    let evidence = concern.as_explanation();
    if effect.evidence().contains(&evidence) {
        return;
    }
    effect.with(evidence);
    if concern.row.condition.is_narrow() {
        effect.suspect(format!("known regression: {}", concern.row.effect));
        let mut remedy = concern.remedy(host);
        remedy.steps.extend(
            effect
                .remedy
                .take()
                .into_iter()
                .flat_map(|other| other.steps),
        );
        effect.remedy(remedy);
    }
}
