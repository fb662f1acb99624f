//! What a fix would do about a finding here, and what it has to leave to others.

use crate::problem::Problem;
use std::collections::BTreeSet;
use swarm_diagnosis::judge::Diagnosis;
use swarm_facts::NodeName;
use swarm_model::remedies::new_cluster::forced_cluster;
use swarm_model::{Confidence, Effect, Evidence, Finding, Remedy, Risk, Step, Target};
use swarm_options::Level;

/// The part of a remedy that belongs to this node.
#[derive(Clone, Debug)]
pub struct Plan {
    /// What it is for.
    pub finding: Finding,
    /// What is done here, in order.
    pub here: Vec<Step>,
    /// What is left to other nodes or to a person.
    pub rest: Vec<Step>,
    /// Why the fix leaves a destructive remedy to a person.
    pub too_weak: Option<&'static str>,
}

/// Adds to a diagnosis the steps that applied plans have left open, and returns how many plans those are. A finding that is still
/// there shows its own steps.
pub(super) fn note_open_steps(applied: &[Plan], diagnosis: &mut Diagnosis) -> usize {
    let mut unfinished = 0;
    for plan in applied {
        let mut open = plan.open_steps();
        // The fix of another node may have done it.
        open.retain(|step| !applied.iter().any(|other| other.here.contains(step)));
        if !open.is_empty() && Problem::of(&plan.finding).find(diagnosis).is_none() {
            diagnosis.open_steps.extend(open);
            unfinished += 1;
        }
    }
    unfinished
}

impl Plan {
    /// What to do about each root cause, the first one first.
    pub fn all(diagnosis: &Diagnosis, here: &NodeName) -> Vec<Self> {
        diagnosis
            .findings
            .iter()
            .map(|cause| Self::of(&cause.finding, here))
            .collect()
    }

    pub(super) fn of(finding: &Finding, here: &NodeName) -> Self {
        let mut plan = Self::split(finding, here);
        if plan.level() == Level::Destructive
            && !plan.here.is_empty()
            && let Some(why) = plan.weakness()
        {
            return Self {
                here: Vec::new(),
                rest: plan.steps().to_vec(),
                too_weak: Some(why),
                ..plan
            };
        }
        // The remedy is named after the better steps before the last resort.
        if plan.lost_managers().is_some()
            && let Some(remedy) = &mut plan.finding.remedy
        {
            let forced = forced_cluster(here);
            (remedy.title, remedy.impact) = (forced.title, forced.impact);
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

    /// The managers that it gives up, if it forces a new cluster.
    pub(super) fn lost_managers(&self) -> Option<&[String]> {
        match self.here.as_slice() {
            [Step::ForceNewCluster { lost, .. }] => Some(lost),
            _ => None,
        }
    }

    fn weakness(&self) -> Option<&'static str> {
        if self.lost_managers().is_some() && self.finding.confidence < Confidence::High {
            return Some(
                "the engine has not confirmed yet that there is no leader; try again in a minute",
            );
        }
        too_weak(&self.finding)
    }

    fn split(finding: &Finding, here: &NodeName) -> Self {
        let mut steps = finding
            .remedy
            .iter()
            .flat_map(|remedy| remedy.steps.clone())
            .collect::<Vec<_>>();
        let plan = |here, rest| Self {
            finding: finding.clone(),
            here,
            rest,
            too_weak: None,
        };
        // The last resort comes after better steps and is not part of them.
        let last_resort =
            |step: &Step| matches!(step, Step::ForceNewCluster { node, .. } if node.is(here));
        if let Some(at) = steps.iter().position(last_resort) {
            let step = steps.remove(at);
            // The fix prints the later steps when it is done.
            steps.truncate(at);
            return plan(vec![step], steps);
        }
        let automatic = |step: &&Step| step.target().is(here) && !step.is_manual();
        let count = steps.iter().take_while(automatic).count();
        let rest = steps.split_off(count);
        // Half of what belongs together on one node would leave it between two states.
        if rest
            .iter()
            .any(|step| step.target().is(here) && !step.is_alternative())
        {
            plan(Vec::new(), [steps, rest].concat())
        } else {
            plan(steps, rest)
        }
    }

    /// The check and the subject of its finding.
    pub fn key(&self) -> (String, String) {
        (
            self.finding.check.to_string(),
            self.finding.subject.to_string(),
        )
    }

    /// Why `--fix` on this node has not resolved it.
    pub(super) fn why_left(&self, here: &NodeName, is_unattended: bool) -> String {
        let manual = self
            .rest
            .iter()
            .find(|step| step.is_manual() && !step.is_alternative());
        let elsewhere = self
            .rest
            .first()
            .filter(|step| !step.is_manual() && !step.target().is(here));
        match (&self.too_weak, elsewhere, manual) {
            _ if !self.here.is_empty() => {
                "its fix was declined, or needs a higher level; see above".to_owned()
            }
            (Some(why), ..) => why.to_string(),
            (_, Some(step), _) => format!(
                "its fix is on {}, which this run has not reached; run it there, or over ssh with --all-nodes",
                step.target()
            ),
            (.., Some(step)) if !step.repairs().is_empty() && is_unattended => {
                "it needs your decision; --fix without --yes asks for it".to_owned()
            }
            (.., Some(_)) if !is_unattended => "its steps are still open; see above".to_owned(),
            (.., Some(step)) if step.effect() == swarm_model::Effect::GrantsAccess => {
                "the remedy widens access, so it is your decision".to_owned()
            }
            (.., Some(step))
                if step.commands().is_empty() || step.effect() == swarm_model::Effect::Reads =>
            {
                "it needs a value or a decision from you".to_owned()
            }
            (.., Some(_)) => "its commands need your review, and have no automatic undo".to_owned(),
            (.., None) if self.rest.first().is_some_and(|step| !step.is_manual()) => "several nodes have this hostname, so run the fix on the node itself, without --all-nodes".to_owned(), (.., None) => "no remedy is known".to_owned(),
        }
    }

    /// Whether it cannot be rolled back.
    pub fn is_final(&self) -> bool {
        self.here
            .iter()
            .any(|step| matches!(step, Step::RemoveNode { .. } | Step::ForceNewCluster { .. }))
    }

    /// Whether other nodes have a necessary part in it.
    pub fn is_shared(&self) -> bool {
        self.rest
            .iter()
            .any(|step| matches!(step, Step::Leave { .. } | Step::Join { .. }))
    }

    /// How much it may affect.
    pub fn level(&self) -> Level {
        self.here
            .iter()
            .map(Level::of)
            .fold(self.least(), Level::max)
    }

    /// The part of it within a level: what is above, and what follows it, is left to others. Where nothing remains, the plan
    /// stays as it is.
    pub fn within(mut self, level: Level) -> Self {
        let count = self
            .here
            .iter()
            .take_while(|step| Level::of(step) <= level)
            .count();
        if count > 0 && self.least() <= level {
            let left = self.here.split_off(count);
            self.rest = [left, self.rest].concat();
        }
        self
    }

    /// The level that each part of it needs. A destructive remedy is not begun with less consent than it takes to finish it.
    pub(super) fn least(&self) -> Level {
        match self.finding.remedy.as_ref().map(Remedy::risk) {
            Some(Risk::Destructive) => Level::Destructive,
            _ => Level::Safe,
        }
    }

    /// The changes that someone still has to make after the steps here.
    pub(super) fn open_steps(&self) -> Vec<Step> {
        // A forced cluster takes the place of the other steps.
        if self.lost_managers().is_some() {
            return Vec::new();
        }
        self.rest
            .iter()
            .filter(|step| !step.is_alternative() && step.effect() != Effect::Reads)
            // Whether other nodes have the same fault is a guess. If they do, the links to them still fail.
            .filter(|step| *step.target() != Target::EachOtherNode)
            .cloned()
            .collect()
    }
}

/// Why the evidence of a finding does not carry a destructive remedy.
fn too_weak(finding: &Finding) -> Option<&'static str> {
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
