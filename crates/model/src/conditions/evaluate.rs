//! Combines observations and findings into the state of a condition, which is something that has to hold, such as "7946 is open".

use super::observe::Observer;
use super::{Basis, Condition, Layer, Observation, State};
use crate::{CheckContext, Finding, Severity, Subject};
use std::cmp::Reverse;

/// All that one examination knows about the conditions.
#[derive(Clone, Copy)]
pub struct ConditionModel<'m> {
    pub ctx: &'m CheckContext<'m>,
    /// The observations from facts and probes, and the gaps that checks left.
    pub observed: &'m [Observation],
    pub found: &'m [Finding],
}

/// The combined state of a set of conditions.
#[derive(Default)]
pub struct Evaluation<'m> {
    /// The observations that decide. They all have the same state, which is the worst that was seen.
    pub deciding: Vec<Observation>,
    /// The findings that break one of the conditions, the worst first.
    pub findings: Vec<&'m Finding>,
}

impl Evaluation<'_> {
    /// The worst state that was observed, or `Unknown` if nothing was.
    pub fn state(&self) -> State {
        self.deciding
            .first()
            .map_or(State::Unknown, |observation| observation.state)
    }

    /// Takes one more observation into account. A worse one overrules all better ones.
    pub fn add(&mut self, observation: Observation) {
        if observation.state > self.state() {
            self.deciding.clear();
        }
        if self.deciding.is_empty() || observation.state == self.state() {
            self.deciding.push(observation);
        }
    }
}

impl<'m> ConditionModel<'m> {
    /// The state of one condition for one subject.
    pub fn state(self, condition: Condition, subject: &Subject) -> State {
        self.evaluate(&[condition], &|place| place == subject)
            .state()
    }

    /// Evaluates conditions together, at all places that `is_asked` accepts.
    pub fn evaluate(
        self,
        conditions: &[Condition],
        is_asked: &dyn Fn(&Subject) -> bool,
    ) -> Evaluation<'m> {
        let mut evaluation = Evaluation::default();

        let mut problems: Vec<&Finding> = self
            .found
            .iter()
            .filter(|found| found.severity > Severity::Info)
            .collect();
        problems.sort_by_key(|finding| Reverse(finding.severity));
        for finding in problems {
            if let Some(condition) = finding.broken().find(|broken| conditions.contains(broken))
                && let Some(place) = subjects_and_nodes(finding).find(is_asked)
            {
                evaluation.add(self.broken_by(finding, condition, place));
                evaluation.findings.push(finding);
            }
        }

        for observation in self.observed {
            if conditions.contains(&observation.condition)
                && (applies_everywhere(observation) || is_asked(&observation.subject))
            {
                evaluation.add(observation.clone());
            }
        }
        evaluation
    }

    /// Turns a finding into an observation. Only an error counts as broken, because a lesser finding may not matter.
    /// [`Self::evaluate`] is stricter: there a warning breaks its condition, too.
    pub fn reported_by(
        self,
        finding: &Finding,
        condition: Condition,
        subject: Subject,
    ) -> Observation {
        let observation = self.broken_by(finding, condition, subject);
        if finding.severity == Severity::Error {
            observation
        } else {
            observation.in_doubt()
        }
    }

    fn broken_by(self, finding: &Finding, condition: Condition, subject: Subject) -> Observation {
        let Observer { vantage, at } = Observer::of_swarm(self.ctx.snapshot);
        Observation {
            condition,
            subject,
            object: None,
            state: State::Broken,
            basis: Basis::Finding,
            evidence: finding.draft(),
            vantage: finding.vantage.clone().unwrap_or(vantage),
            at: finding.last_logged().unwrap_or(at),
        }
    }
}

pub(super) fn subjects_and_nodes(finding: &Finding) -> impl Iterator<Item = Subject> {
    let nodes = finding.on_nodes.iter().cloned().map(Subject::Node);
    finding.affected_subjects().cloned().chain(nodes)
}

/// Whether an observation counts for every subject. That is so for a check that could not complete, because it might have found a
/// fault anywhere, unless its gap is about the tasks of one service.
fn applies_everywhere(observation: &Observation) -> bool {
    let is_about_tasks = matches!(observation.subject, Subject::Service(_))
        && observation.condition.layer() >= Layer::Task;
    matches!(observation.basis, Basis::Gap { .. }) && !is_about_tasks
}
