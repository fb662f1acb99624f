//! What a fix has to achieve: its problem is gone, the vitals that it had broken hold, and no other has broken.

use crate::comparison::Comparison;
use crate::error::{FixError, Result};
use crate::journal::Outcome;
use crate::problem::Problem;
use std::collections::BTreeSet;
use std::time::Duration;
use swarm_diagnosis::judge::{Cause, Diagnosis};
use swarm_facts::{NodeName, Snapshot};
use swarm_model::conditions::State;
use swarm_model::vitals::{Health, Part, Vital};
use swarm_model::{Severity, Subject};

/// How much longer a fix waits for a swarm that is still starting.
pub(crate) const STARTING_GRACE: Duration = Duration::from_secs(100);
/// The same for a member of a cluster, such as NiFi.
const JOINING_GRACE: Duration = Duration::from_secs(600);
/// How much longer an outage may last than its cause.
const RECOVERY_GRACE: Duration = Duration::from_secs(45);

/// What an examination after a fix shows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verification {
    /// The problem is gone, and what it had broken works.
    Fixed,
    /// The problem is still there.
    Failed(String),
    /// The fix has cost something that its forecast did not name.
    Harmed(String),
    /// The problem is gone, but what it had broken still fails.
    NotEnough(String),
    /// The effect could not be seen.
    Unknown(String),
}

impl Verification {
    /// How the receipts are closed.
    ///
    /// # Errors
    /// If the fix has to be rolled back.
    pub fn outcome(&self) -> Result<Outcome> {
        match self {
            Self::Fixed => Ok(Outcome::Fixed),
            Self::Harmed(_) => Ok(Outcome::NotFixed),
            Self::NotEnough(_) => Ok(Outcome::DoneHere),
            Self::Unknown(_) => Ok(Outcome::Unverified),
            Self::Failed(why) => Err(FixError::Failed(why.clone())),
        }
    }
}

pub(crate) struct Goal {
    pub(crate) problem: Problem,
    /// The broken vitals that the problem explains.
    restores: BTreeSet<Part>,
    /// The services whose vitals all count. A new task or address gives those new names.
    services: BTreeSet<Subject>,
    held: BTreeSet<Part>,
    /// The other root causes. What they break is not held against this fix.
    others: BTreeSet<Problem>,
    /// The problems of earlier fixes, which have to stay away.
    pub(crate) resolved: BTreeSet<Problem>,
    /// What the fix can reach, and what was there before it.
    pub(crate) comparison: Comparison,
    /// What the comparison has found to be gone, as a clause.
    pub(crate) vanished: Option<String>,
}

impl Goal {
    /// For an interrupted fix, of which no earlier examination is left.
    pub(crate) fn without_vitals(problem: Problem) -> Self {
        let (restores, services, held, others, resolved) = Default::default();
        Self {
            problem,
            restores,
            services,
            held,
            others,
            resolved,
            comparison: Comparison::default(),
            vanished: None,
        }
    }

    /// For a root cause of `before`, and a fix that changes these services.
    pub(crate) fn new<'s>(
        cause: &Cause,
        changed: impl IntoIterator<Item = &'s str>,
        before: &Diagnosis,
    ) -> Self {
        let mut goal = Self::without_vitals(Problem::of(&cause.finding));
        for vital in before.vitals.iter() {
            match vital.state() {
                State::Holds => drop(goal.held.insert(vital.part.clone())),
                State::Broken
                    if explains(cause, vital)
                        && !leads_to_other_down_node(vital, cause, before) =>
                {
                    goal.restores.insert(vital.part.clone());
                }
                _ => {}
            }
        }
        goal.services
            .extend(changed.into_iter().map(Subject::workload));
        if let Subject::Service(_) = cause.finding.subject {
            goal.services.insert(cause.finding.subject.clone());
        }
        goal.others.extend(
            before
                .findings
                .iter()
                .map(|other| Problem::of(&other.finding)),
        );
        goal.others.remove(&goal.problem);
        goal
    }

    /// A forced cluster does not bring back the managers that it gives up, nor the links to them.
    pub(crate) fn give_up(&mut self, managers: &[String]) {
        let is_lost = |node: &NodeName| managers.iter().any(|lost| lost == node.as_str());
        self.restores.retain(|part| match part {
            Part::Link { from, to, .. } => !is_lost(from) && !is_lost(to),
            Part::Node(node) => !is_lost(node),
            _ => true,
        });
    }

    /// Takes an examination from just before the fix, so that nothing that broke earlier is held against it.
    pub(crate) fn start_from(&mut self, now: &Diagnosis) {
        let holding = now
            .vitals
            .iter()
            .filter(|vital| vital.state() == State::Holds);
        self.held = holding
            .map(|vital| vital.part.clone())
            .filter(|part| !self.restores.contains(part))
            .collect();
        self.others
            .extend(now.findings.iter().map(|cause| Problem::of(&cause.finding)));
        self.others.remove(&self.problem);
    }

    /// The verdict, with the time beyond that of the operations in which it may still improve. `None` if waiting will not help.
    pub(crate) fn judge(
        &self,
        after: &Diagnosis,
        facts: &Snapshot,
    ) -> (Verification, Option<Duration>) {
        if let Some(what) = &self.vanished {
            return (Verification::Harmed(format!("since the fix, {what}")), None);
        }
        // The old tasks have the problem until it is their turn, and an update's delay can be minutes.
        if let Some(service) = self.comparison.update_under_way(facts) {
            let why = format!(
                "swarm is still updating {service}; `swarm-doctor why {service} --wait 30m` follows that"
            );
            return (Verification::Unknown(why), Some(Duration::ZERO));
        }
        if let Some(why) = self.failure(after) {
            return (Verification::Failed(why), Some(Duration::ZERO));
        }
        let concerned = after.vitals.iter().filter(|vital| {
            self.aims_at(vital)
                || self.held.contains(&vital.part)
                    && self.comparison.is_in_reach(vital, after, facts)
                || vital.health == Health::Starting && self.is_peer(vital, after)
        });
        let (foreign, own): (Vec<&Vital>, _) = concerned
            .clone()
            .filter(|vital| vital.state() == State::Broken)
            .partition(|vital| self.has_other_cause(vital, after));
        let not_enough = |vital: &Vital| {
            Verification::NotEnough(format!("its cause is gone, but {}", vital.part.failure()))
        };
        if let Some(vital) = own.iter().find(|vital| self.held.contains(&vital.part)) {
            return (
                Verification::Harmed(format!("since the fix, {}", vital.part.failure())),
                Some(RECOVERY_GRACE),
            );
        }
        if let Some(vital) = own.first() {
            return (not_enough(vital), Some(RECOVERY_GRACE));
        }
        if let Some(vital) = foreign
            .iter()
            .find(|vital| self.restores.contains(&vital.part))
        {
            return (not_enough(vital), None);
        }

        let awaited = concerned
            .clone()
            .filter(|vital| vital.gap().is_some() || self.aims_at(vital) && vital.is_awaited());
        if let Some(vital) = awaited.max_by_key(|vital| grace_for(vital)) {
            return (
                Verification::Unknown(vital.evidence.clone()),
                Some(grace_for(vital)),
            );
        }
        if let Some(why) = self.problem.why_unseen(after) {
            let grace = if after.is_starting() {
                STARTING_GRACE
            } else {
                Duration::ZERO
            };
            return (Verification::Unknown(why), Some(grace));
        }
        match concerned
            .clone()
            .find(|vital| self.is_unproven(vital) && !self.is_closed_otherwise(vital, after))
        {
            Some(vital) => {
                let why = format!(
                    "nothing shows yet that {}: {}",
                    vital.part.success(),
                    vital.evidence
                );
                (
                    Verification::Unknown(why),
                    vital.failed_hops().next().map(|_| Duration::ZERO),
                )
            }
            None => (Verification::Fixed, None),
        }
    }

    /// What was broken and is seen to work now, as a clause. The last kind of vital is the nearest to the users.
    pub(crate) fn proof(&self, after: &Diagnosis) -> Option<String> {
        let restored = self
            .restores
            .iter()
            .filter_map(|part| after.vitals.get(part));
        restored
            .rev()
            .find(|vital| vital.health == Health::Holds)
            .map(|vital| vital.part.success())
    }

    /// Whether it is a member of the same program as one that the fix is about. One member alone is no cluster.
    fn is_peer(&self, vital: &Vital, after: &Diagnosis) -> bool {
        let Part::Member { program: own, .. } = vital.part else {
            return false;
        };
        after.vitals.iter().any(|other| {
            matches!(other.part, Part::Member { program, .. } if program == own)
                && self.aims_at(other)
        })
    }

    /// Whether it is the port of a bystander that a firewall closes on purpose, so that no probe can show it to work.
    fn is_closed_otherwise(&self, vital: &Vital, after: &Diagnosis) -> bool {
        let Part::Port { port, .. } = vital.part else {
            return false;
        };
        !self.services.contains(&vital.part.subject())
            && after.all_findings().any(|finding| {
                finding.severity == Severity::Warning && finding.flows.contains(&port)
            })
    }

    /// Whether only a request to a site can show the effect.
    pub(crate) fn needs_requests(&self) -> bool {
        self.restores
            .iter()
            .any(|part| matches!(part, Part::Site(_)))
            || self.problem.check == swarm_checks::service::REQUEST_FAILED.id
    }

    fn failure(&self, after: &Diagnosis) -> Option<String> {
        if let Some(finding) = self.problem.find(after) {
            return Some(format!(
                "{} still finds: {}",
                finding.check, finding.summary
            ));
        }
        let returned = self
            .resolved
            .iter()
            .find(|earlier| earlier.find(after).is_some())?;
        Some(format!("it brings back {returned}"))
    }

    fn aims_at(&self, vital: &Vital) -> bool {
        self.restores.contains(&vital.part) || self.services.contains(&vital.part.subject())
    }

    fn has_other_cause(&self, vital: &Vital, after: &Diagnosis) -> bool {
        after.findings.iter().any(|cause| {
            self.others.contains(&Problem::of(&cause.finding)) && explains(cause, vital)
        })
    }

    /// Whether the fix is about a vital that was neither seen to work nor counts as broken.
    fn is_unproven(&self, vital: &Vital) -> bool {
        let is_essential = self.restores.contains(&vital.part)
            || self.aims_at(vital) && matches!(vital.part, Part::Service(_) | Part::Member { .. });
        // A worker cannot ask whether it is Ready, so it goes by its own engine.
        let is_seen_from_inside =
            matches!(vital.part, Part::Node(_)) && vital.failed_hops().next().is_none();
        is_essential && vital.state() == State::Unknown && !is_seen_from_inside
    }
}

/// Whether the vital is a link to a node that is down for another reason.
fn leads_to_other_down_node(vital: &Vital, cause: &Cause, before: &Diagnosis) -> bool {
    let Part::Link { to, .. } = &vital.part else {
        return false;
    };
    let Some(node) = before.vitals.get(&Part::Node(to.clone())) else {
        return false;
    };
    let mut others = before
        .findings
        .iter()
        .filter(|other| Problem::of(&other.finding) != Problem::of(&cause.finding));
    node.state() == State::Broken
        && cause.finding.subject != node.part.subject()
        && others.any(|other| explains(other, node))
}

fn explains(cause: &Cause, vital: &Vital) -> bool {
    cause
        .findings()
        .any(|finding| vital.is_explained_by(finding))
}

fn grace_for(vital: &Vital) -> Duration {
    match (vital.health, &vital.part) {
        (Health::Starting, Part::Member { .. }) => JOINING_GRACE,
        (Health::Starting, _) => STARTING_GRACE,
        _ => Duration::ZERO,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn broken_nifi() -> Diagnosis {
        let path = concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/../../fixtures/nifi-not-certified.tar.zst"
        );
        swarm_diagnosis::offline(&[path.into()], &Default::default())
            .unwrap()
            .1
    }

    #[test]
    fn a_finding_that_goes_away_is_no_fix_while_its_vital_is_broken() {
        let mut diagnosis = broken_nifi();
        let goal = Goal::new(&diagnosis.findings[0], [], &diagnosis);
        assert!(matches!(
            goal.judge(&diagnosis, &Snapshot::empty(diagnosis.header.taken))
                .0,
            Verification::Failed(_)
        ));
        diagnosis.findings.clear();
        assert!(matches!(
            goal.judge(&diagnosis, &Snapshot::empty(diagnosis.header.taken))
                .0,
            Verification::NotEnough(_)
        ));
    }

    #[test]
    fn a_finding_about_another_object_of_the_same_name_is_another_problem() {
        let mut diagnosis = broken_nifi();
        let goal = Goal::without_vitals(Problem::of(
            diagnosis.findings[0].finding.of_object("first"),
        ));
        diagnosis.findings[0].finding.of_object("second");
        assert_eq!(
            goal.judge(&diagnosis, &Snapshot::empty(diagnosis.header.taken))
                .0,
            Verification::Fixed
        );
    }
}
