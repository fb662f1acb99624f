//! What a run of `--fix` has done so far.

use crate::Plan;
use crate::lasting::Expiry;
use std::collections::BTreeSet;
use std::time::Duration;
use swarm_model::{Finding, Target};

#[derive(Default)]
pub(crate) struct Tally {
    pub(crate) tried: BTreeSet<(String, String)>,
    pub(crate) applied: Vec<Plan>,
    /// The last receipt that can be undone.
    pub(crate) undoable: Option<String>,
    /// The findings, by check and subject, that these fixes resolved.
    pub(crate) resolved: BTreeSet<(String, String)>,
    pub(crate) failed: usize,
    temporary: usize,
    /// The root causes from before the first fix, without those that a fix resolved.
    pub(crate) earlier: Vec<Finding>,
    /// When the wait for the tasks ended, if a fix stopped or started dockerd.
    pub(crate) engine_cycled: Option<Duration>,
}

impl Tally {
    /// Leaves to the user what would make a plan last.
    pub(crate) fn note_expiries(&mut self, plan: &mut Plan, expiries: &[Expiry], node: &Target) {
        self.temporary += usize::from(!expiries.is_empty());
        plan.rest.extend(expiries.iter().map(|expiry| expiry.step(node.clone())));
    }

    pub(crate) fn note_fixed(&mut self, plan: Plan) {
        self.resolved.insert(plan.key());
        self.earlier.retain(|old| old.check != plan.finding.check || old.subject != plan.finding.subject);
        self.applied.push(plan);
    }

    pub(crate) fn summary(&self, left: usize) -> String {
        let mut parts = vec![format!("Fixed {}", self.applied.len())];
        parts.extend((self.temporary > 0).then(|| format!("{} only for now", self.temporary)));
        parts.extend((self.failed > 0).then(|| format!("{} failed", self.failed)));
        format!("{}, {left} left for you.", parts.join(", "))
    }
}
