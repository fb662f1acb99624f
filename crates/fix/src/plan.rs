//! Splits the remedy of a finding into the steps that a fix applies on this node, and those that it leaves to others.

use crate::problem::Problem;
use std::collections::BTreeSet;
use swarm_diagnosis::judge::Diagnosis;
use swarm_facts::NodeName;
use swarm_model::remedies::new_cluster::forced_cluster;
use swarm_model::{
    Change, Confidence, Consent, Effect, Evidence, Finding, Remedy, Risk, Step, Target,
};
use swarm_options::Level;

/// The part of a remedy that belongs to this node.
#[derive(Clone, Debug)]
pub struct Plan {
    pub finding: Finding,
    /// The steps that are applied on this node, in order.
    pub here: Vec<Step>,
    /// The steps that are left to other nodes or to the user.
    pub rest: Vec<Step>,
    /// Set if a destructive remedy is left to the user because its evidence is too weak. The text says what is lacking.
    pub too_weak: Option<&'static str>,
    /// Whether the user has agreed to the remedy as a whole, and an earlier part of it is done.
    pub(crate) is_later_part: bool,
}

/// The finding with the remedy that the user gets by typing `value`.
pub(crate) fn with_choice(finding: &Finding, value: &str) -> Option<Finding> {
    let mut choices = finding.remedy.as_ref()?.choices.iter();
    let remedy = choices.find(|choice| choice.value == value)?.remedy.clone();
    let mut chosen = finding.clone();
    chosen.remedy = Some(remedy);
    Some(chosen)
}

/// Adds to a diagnosis the steps that applied plans have left open, and returns how many plans those are. A finding that is still
/// there shows its own steps.
pub(super) fn note_open_steps(applied: &[Plan], diagnosis: &mut Diagnosis) -> usize {
    let mut unfinished = 0;
    for plan in applied {
        let mut open = plan.open_steps();
        // A step that this plan left to another node may have been applied there by another plan.
        open.retain(|step| !applied.iter().any(|other| other.here.contains(step)));
        let is_finding_gone = Problem::of(&plan.finding).find(diagnosis).is_none();
        if !open.is_empty() && is_finding_gone {
            diagnosis.open_steps.extend(open);
            unfinished += 1;
        }
    }
    unfinished
}

impl Plan {
    /// A plan for each root cause, in the order of the diagnosis.
    pub fn all(diagnosis: &Diagnosis, here: &NodeName) -> Vec<Self> {
        diagnosis
            .findings
            .iter()
            .map(|cause| Self::of(&cause.finding, here))
            .collect()
    }

    /// Plans the remedy of a finding for the node `here`. On weak evidence, a destructive remedy is left entirely to the user.
    pub(super) fn of(finding: &Finding, here: &NodeName) -> Self {
        let mut plan = Self::split(finding, here);
        if plan.level() == Level::Destructive
            && !plan.here.is_empty()
            && let Some(why) = plan.why_too_weak()
        {
            return Self {
                here: Vec::new(),
                rest: plan.steps().to_vec(),
                too_weak: Some(why),
                ..plan
            };
        }

        // The remedy's title describes the gentler steps before the forced cluster, so it is replaced.
        if plan.is_forced_cluster()
            && let Some(remedy) = &mut plan.finding.remedy
        {
            let forced = forced_cluster(here);
            remedy.title = forced.title;
            remedy.impact = forced.impact;
        }
        plan
    }

    /// All steps of its remedy, in their order.
    pub(super) fn steps(&self) -> &[Step] {
        self.finding
            .remedy
            .as_ref()
            .map_or(&[], |remedy| &remedy.steps)
    }

    /// The managers that the plan gives up, if it forces a new cluster.
    pub(super) fn lost_managers(&self) -> Option<&[String]> {
        match self.here.as_slice() {
            [
                Step {
                    change: Change::ForceNewCluster { lost, .. },
                    consent: Consent::ByFacts,
                    ..
                },
            ] => Some(lost),
            _ => None,
        }
    }

    fn is_forced_cluster(&self) -> bool {
        self.lost_managers().is_some()
    }

    fn why_too_weak(&self) -> Option<&'static str> {
        if self.is_forced_cluster() && self.finding.confidence < Confidence::High {
            return Some(
                "the engine has not confirmed yet that there is no leader; try again in a minute",
            );
        }
        why_evidence_is_weak(&self.finding)
    }

    fn split(finding: &Finding, here: &NodeName) -> Self {
        let steps: &[Step] = finding.remedy.as_ref().map_or(&[], |remedy| &remedy.steps);
        let (local, rest) = split_steps(steps, here);
        Self {
            finding: finding.clone(),
            here: local.to_vec(),
            rest: rest.to_vec(),
            too_weak: None,
            is_later_part: false,
        }
    }

    /// The check and the subject of its finding.
    pub fn key(&self) -> (String, String) {
        (
            self.finding.check.to_string(),
            self.finding.subject.to_string(),
        )
    }

    /// Explains why `--fix` on this node has not resolved the finding.
    pub(super) fn why_left(&self, here: &NodeName, is_unattended: bool) -> String {
        if !self.here.is_empty() {
            return "its fix was declined, or needs a higher level; see above".to_owned();
        }
        if let Some(why) = self.too_weak {
            return why.to_owned();
        }

        let automatic_start = self.rest.first().filter(|step| step.is_automatic());
        if let Some(step) = automatic_start
            && !step.on.is(here)
        {
            return format!(
                "its fix is on {}, which this run has not reached; run it there, or over ssh with --all-nodes",
                step.on
            );
        }

        let manual = self
            .rest
            .iter()
            .find(|step| !step.is_automatic() && !step.is_alternative);
        let why = match manual {
            Some(step) if is_unattended => why_step_needs_user(step),
            Some(_) => "its steps are still open; see above",
            // The first step is automatic and has this node's name, and yet it was not planned here.
            None if automatic_start.is_some() => {
                "several nodes have this hostname, so run the fix on the node itself, without --all-nodes"
            }
            None => "no remedy is known",
        };
        why.to_owned()
    }

    /// Whether the user may have to give a token or a key for it.
    pub(crate) fn needs_secret(&self) -> bool {
        let mut changes = self.here.iter().map(|step| &step.change);
        changes.any(|change| matches!(change, Change::Join { .. } | Change::Unlock))
    }

    /// Whether the plan cannot be rolled back.
    pub fn is_final(&self) -> bool {
        self.here.iter().any(|step| {
            matches!(
                step.change,
                Change::RemoveNode { .. } | Change::ForceNewCluster { .. }
            )
        })
    }

    /// Whether the fix is complete only after other nodes have done their steps.
    pub fn is_shared(&self) -> bool {
        self.rest.iter().any(|step| {
            step.is_automatic() && matches!(step.change, Change::Leave { .. } | Change::Join { .. })
        })
    }

    /// The highest risk among the steps here.
    pub fn level(&self) -> Level {
        self.here
            .iter()
            .map(Level::of)
            .fold(self.minimum_level(), Level::max)
    }

    /// Leaves the first step above `level`, and all later ones, to others. The plan stays as it is if no step would remain, or
    /// if its remedy may not even be begun at that level.
    pub fn within(mut self, level: Level) -> Self {
        let count = self
            .here
            .iter()
            .take_while(|step| Level::of(step) <= level)
            .count();
        let may_begin = self.minimum_level() <= level;
        if count > 0 && may_begin {
            let left = self.here.split_off(count);
            self.rest = [left, self.rest].concat();
        }
        self
    }

    /// The level that any part of the plan needs. A destructive remedy is not begun with less consent than it takes to finish it.
    pub(super) fn minimum_level(&self) -> Level {
        match self.finding.remedy.as_ref().map(Remedy::risk) {
            Some(Risk::Destructive) if !self.is_later_part => Level::Destructive,
            _ => Level::Safe,
        }
    }

    /// The changes that someone still has to make after the steps here.
    pub(super) fn open_steps(&self) -> Vec<Step> {
        // A forced cluster takes the place of the other steps.
        if self.is_forced_cluster() {
            return Vec::new();
        }
        self.rest
            .iter()
            .filter(|step| !step.is_alternative && step.effect != Effect::Reads)
            // A step for every other node only guesses that they have the same fault. If they do, their links still fail and
            // show it.
            .filter(|step| step.on != Target::EachOtherNode)
            .cloned()
            .collect()
    }
}

pub(crate) fn forces_cluster_on(step: &Step, node: &NodeName) -> bool {
    step.is_automatic() && step.on.is(node) && matches!(step.change, Change::ForceNewCluster { .. })
}

/// Returns the steps to apply on this node, and those that are left to others.
fn split_steps<'a>(steps: &'a [Step], here: &NodeName) -> (&'a [Step], &'a [Step]) {
    // A forced cluster is the last resort, and replaces the steps before it. The fix prints the later ones when it is done.
    let forced = steps.iter().position(|step| forces_cluster_on(step, here));
    if let Some(index) = forced {
        return (&steps[index..=index], &steps[..index]);
    }

    let count = steps
        .iter()
        .take_while(|step| step.on.is(here) && step.is_automatic())
        .count();
    let (local, rest) = steps.split_at(count);

    // Applying only some of this node's steps would leave it between two states.
    let has_more_here = rest
        .iter()
        .any(|step| step.on.is(here) && !step.is_alternative);
    if has_more_here {
        (&[], steps)
    } else {
        (local, rest)
    }
}

fn why_step_needs_user(step: &Step) -> &'static str {
    if !step.repairs().is_empty() {
        "it needs your decision; --fix asks for it at a terminal"
    } else if step.effect == Effect::GrantsAccess {
        "the remedy widens access, so it is your decision"
    } else if step.commands().is_empty() || step.effect == Effect::Reads {
        "it needs a value or a decision from you"
    } else {
        "its commands need your review, and have no automatic undo"
    }
}

/// Why the evidence of a finding does not justify a destructive remedy.
fn why_evidence_is_weak(finding: &Finding) -> Option<&'static str> {
    if finding.confidence < Confidence::High {
        return Some("a destructive fix needs a finding with high confidence");
    }

    let sources: BTreeSet<_> = finding
        .evidence()
        .iter()
        .map(|evidence| match evidence {
            Evidence::Line { source, .. }
            | Evidence::Value { source, .. }
            | Evidence::Absent { source, .. } => (&source.artifact, &source.origin),
        })
        .collect();
    (sources.len() < 2).then_some("a destructive fix needs evidence from two independent sources")
}

#[cfg(test)]
mod tests {
    use super::*;
    use swarm_report::{Format as _, Human, Page};

    #[test]
    fn a_fix_with_an_open_step_is_not_called_healthy() {
        let mut diagnosis = swarm_diagnosis::demo::diagnosis().unwrap();
        let node = NodeName::from("node1");
        let mut plan = Plan::all(&diagnosis, &node).remove(0);
        let by_hand =
            |effect, command: &str| Step::manual(&node, effect, "go on", [command.to_owned()]);
        plan.rest = vec![
            by_hand(Effect::Reads, "uptime"),
            by_hand(Effect::Configures, "ip route replace"),
        ];
        diagnosis.findings.clear();
        assert_eq!(note_open_steps(&[plan], &mut diagnosis), 1);
        let mut shown = Vec::new();
        Human { page: Page::PLAIN }
            .render(&diagnosis, &mut shown)
            .unwrap();
        let shown = String::from_utf8(shown).unwrap();
        assert!(
            shown.contains("Not finished: 1 step left for you")
                && shown.contains("ip route replace"),
            "{shown}"
        );
        assert!(!shown.contains("Healthy"), "{shown}");
    }
}
