//! Judges whether a fix has worked: its problem is gone, the vitals that the problem broke hold again, and no other vital has broken.
//!
//! A vital is something that has to work, such as a node, a link between two nodes, a service or a published port. Its [`Component`]
//! identifies it from one examination to the next. A `Component::Member` is a member of an application's own cluster, such as NiFi.

use crate::comparison::StateBeforeFix;
use crate::error::{FixError, Result};
use crate::journal::Outcome;
use crate::problem::Problem;
use std::collections::BTreeSet;
use std::time::Duration;
use swarm_diagnosis::judge::{Cause, Diagnosis};
use swarm_facts::{NodeName, Snapshot, TaskState};
use swarm_model::conditions::State;
use swarm_model::tasks::state::MAX_CRASH_LIFETIME;
use swarm_model::tasks::task_slots::{not_replaced, task_lifetime};
use swarm_model::vitals::{Channel, Component, Health, Vital};
use swarm_model::{CheckContext, Severity, Subject};

/// How much longer a fix waits for a swarm that is still starting.
pub(crate) const STARTING_GRACE: Duration = Duration::from_secs(100);
/// How much longer a fix waits for a member of a cluster, such as NiFi, to join.
const JOINING_GRACE: Duration = Duration::from_secs(600);
/// How much longer an outage may last than its cause.
const RECOVERY_GRACE: Duration = Duration::from_secs(45);

/// The verdict of the examination after a fix.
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
    /// Why the problem does not count as fixed.
    pub(crate) fn reason(&self) -> Option<&str> {
        match self {
            Self::Fixed => None,
            Self::Failed(why) | Self::Harmed(why) | Self::NotEnough(why) | Self::Unknown(why) => {
                Some(why)
            }
        }
    }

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

/// A verdict, and whether waiting may improve it.
pub(crate) struct Judgement {
    pub(crate) verification: Verification,
    /// How long to keep checking after the operations' own time limit. `None` if waiting will not help at all.
    pub(crate) grace: Option<Duration>,
}

impl Judgement {
    /// A verdict that waiting will not change.
    fn conclusive(verification: Verification) -> Self {
        Self {
            verification,
            grace: None,
        }
    }

    /// A verdict that may improve until the operations' own time limit, and for `grace` after that.
    fn provisional(verification: Verification, grace: Duration) -> Self {
        Self {
            verification,
            grace: Some(grace),
        }
    }

    /// Makes the verdict final if its subject is a service with a task that swarm does not replace.
    fn unless_ended(self, subject: &Subject, facts: &Snapshot) -> Self {
        let ctx = &CheckContext::new(facts);
        let mut services = ctx.known_services().iter();
        let has_ended = services.any(|service| {
            Subject::workload(&service.name) == *subject
                && !service.job
                && !not_replaced(service, ctx).is_empty()
        });
        if has_ended {
            Self::conclusive(self.verification)
        } else {
            self
        }
    }
}

/// The conditions under which a fix counts as successful.
pub(crate) struct SuccessCriteria {
    pub(crate) problem: Problem,
    /// The broken vitals that the problem explains.
    vitals_to_restore: BTreeSet<Component>,
    /// The services that the fix is about or changes. All their vitals count, because a new task or address gives a vital
    /// a new [`Component`], which `vitals_to_restore` would not have.
    services: BTreeSet<Subject>,
    /// The vitals that held before the fix.
    working_before: BTreeSet<Component>,
    /// The other root causes. What they break is not held against this fix.
    other_causes: BTreeSet<Problem>,
    /// The problems of earlier fixes, which have to stay away.
    pub(crate) resolved: BTreeSet<Problem>,
    /// The swarm before the fix, and the parts of it that the fix can affect.
    pub(crate) comparison: StateBeforeFix,
    /// A clause that names what the fix has unexpectedly lost.
    pub(crate) unexpected_loss: Option<String>,
}

impl SuccessCriteria {
    /// The goal of an interrupted fix, whose earlier examination is lost.
    pub(crate) fn without_vitals(problem: Problem) -> Self {
        Self {
            problem,
            vitals_to_restore: BTreeSet::new(),
            services: BTreeSet::new(),
            working_before: BTreeSet::new(),
            other_causes: BTreeSet::new(),
            resolved: BTreeSet::new(),
            comparison: StateBeforeFix::default(),
            unexpected_loss: None,
        }
    }

    /// The goal of a fix for a root cause in `before`. `changed` names the services that the fix changes.
    pub(crate) fn new<'s>(
        cause: &Cause,
        changed: impl IntoIterator<Item = &'s str>,
        before: &Diagnosis,
    ) -> Self {
        let mut goal = Self::without_vitals(Problem::of(&cause.finding));
        for vital in before.vitals.iter() {
            match vital.state() {
                State::Holds => {
                    goal.working_before.insert(vital.component.clone());
                }
                State::Broken
                    if explains(cause, vital)
                        && !leads_to_other_down_node(vital, cause, before) =>
                {
                    goal.vitals_to_restore.insert(vital.component.clone());
                }
                // The fix is not expected to restore a vital that is broken for another reason, or whose state is unknown.
                _ => {}
            }
        }

        goal.services
            .extend(changed.into_iter().map(Subject::workload));
        if let Subject::Service(_) = cause.finding.subject {
            goal.services.insert(cause.finding.subject.clone());
        }

        goal.other_causes.extend(
            before
                .findings
                .iter()
                .map(|other| Problem::of(&other.finding)),
        );
        goal.other_causes.remove(&goal.problem);
        goal
    }

    /// A forced cluster does not bring back the managers that it gives up, nor the links to them.
    pub(crate) fn give_up(&mut self, managers: &[String]) {
        let is_lost = |node: &NodeName| managers.iter().any(|lost| lost == node.as_str());
        self.vitals_to_restore.retain(|part| match part {
            Component::Link { from, to, .. } => !is_lost(from) && !is_lost(to),
            Component::Node(node) => !is_lost(node),
            _ => true,
        });
    }

    /// Takes an examination from just before the fix, so that nothing that broke earlier is held against it.
    pub(crate) fn start_from(&mut self, now: &Diagnosis) {
        let holding = now
            .vitals
            .iter()
            .filter(|vital| vital.state() == State::Holds);
        self.working_before = holding
            .map(|vital| vital.component.clone())
            .filter(|part| !self.vitals_to_restore.contains(part))
            .collect();

        self.other_causes
            .extend(now.findings.iter().map(|cause| Problem::of(&cause.finding)));
        self.other_causes.remove(&self.problem);
    }

    /// Returns the verdict of the first rule that applies:
    ///
    /// 1. The fix has caused an unexpected loss: harmed.
    /// 2. Swarm is still rolling out the change: unknown.
    /// 3. The problem remains, or that of an earlier fix is back: failed.
    /// 4. A relevant vital is broken: harmed if it worked before, and otherwise not enough. If another root cause explains it,
    ///    it counts only if the fix was meant to restore it, and then as not enough.
    /// 5. A relevant vital is still starting, could not be measured, or was not seen to work: unknown.
    /// 6. A new task has not yet outlived those that crashed before the fix: unknown.
    /// 7. Otherwise the problem is fixed.
    pub(crate) fn judge(&self, after: &Diagnosis, facts: &Snapshot) -> Judgement {
        if let Some(loss) = &self.unexpected_loss {
            return Judgement::conclusive(Verification::Harmed(format!("since the fix, {loss}")));
        }
        // Tasks that the update has not replaced yet still have the problem, and swarm may wait minutes between two tasks.
        if let Some(service) = self.comparison.update_under_way(facts) {
            let why = format!(
                "swarm is still updating {service}; `swarm-doctor why {service} --wait 30m` follows that"
            );
            return Judgement::provisional(Verification::Unknown(why), Duration::ZERO);
        }
        if let Some(why) = self.find_remaining_problem(after) {
            return Judgement::provisional(Verification::Failed(why), Duration::ZERO)
                .unless_ended(&self.problem.subject, facts);
        }

        let relevant: Vec<&Vital> = after
            .vitals
            .iter()
            .filter(|vital| self.is_relevant(vital, after, facts))
            .collect();
        self.judge_broken(&relevant, after, facts)
            .or_else(|| self.judge_pending(&relevant, after))
            .or_else(|| self.judge_unproven(&relevant, after))
            .or_else(|| self.judge_young_tasks(facts))
            .unwrap_or(Judgement::conclusive(Verification::Fixed))
    }

    /// Whether the fix should restore this vital, may have broken it, or has to wait for it.
    fn is_relevant(&self, vital: &Vital, after: &Diagnosis, facts: &Snapshot) -> bool {
        self.is_target(vital)
            || (self.working_before.contains(&vital.component)
                && self.comparison.is_to_blame_for(vital, after, facts))
            || (vital.health == Health::Starting && self.is_peer_of_target(vital, after))
    }

    fn judge_broken(
        &self,
        relevant: &[&Vital],
        after: &Diagnosis,
        facts: &Snapshot,
    ) -> Option<Judgement> {
        let (with_other_cause, unexplained): (Vec<&Vital>, Vec<&Vital>) = relevant
            .iter()
            .copied()
            .filter(|vital| vital.state() == State::Broken)
            .partition(|vital| self.has_other_cause(vital, after));

        if let Some(vital) = unexplained
            .iter()
            .find(|vital| self.working_before.contains(&vital.component))
        {
            let why = format!("since the fix, {}", vital.component.failure());
            let harmed = Judgement::provisional(Verification::Harmed(why), RECOVERY_GRACE);
            return Some(harmed.unless_ended(&vital.component.subject(), facts));
        }
        // A probe from the repaired node that is still dropped meets a second fault, which takes no time to recover.
        if let Some(vital) = unexplained
            .iter()
            .find(|vital| self.is_blocked_elsewhere(vital, after))
        {
            return Some(Judgement::provisional(not_enough(vital), Duration::ZERO));
        }
        if let Some(vital) = unexplained.first() {
            let still_broken = Judgement::provisional(not_enough(vital), RECOVERY_GRACE);
            return Some(still_broken.unless_ended(&vital.component.subject(), facts));
        }

        // Another root cause keeps these vitals broken, so waiting will not help.
        let vital = with_other_cause
            .iter()
            .find(|vital| self.vitals_to_restore.contains(&vital.component))?;
        Some(Judgement::conclusive(not_enough(vital)))
    }

    /// The verdict if a vital lacks facts, if a vital that the fix is about is still starting, or if the check of the problem
    /// could not run. Of several such vitals, the one that may take longest decides.
    fn judge_pending(&self, relevant: &[&Vital], after: &Diagnosis) -> Option<Judgement> {
        let pending = relevant.iter().filter(|vital| {
            let lacks_facts = vital.gap().is_some();
            lacks_facts || (self.is_target(vital) && vital.is_awaited())
        });
        if let Some(vital) = pending.max_by_key(|vital| grace_for(vital)) {
            let why = vital.evidence.clone();
            return Some(Judgement::provisional(
                Verification::Unknown(why),
                grace_for(vital),
            ));
        }

        let why = self.problem.why_unchecked(after)?;
        let grace = if after.is_starting() {
            STARTING_GRACE
        } else {
            Duration::ZERO
        };
        Some(Judgement::provisional(Verification::Unknown(why), grace))
    }

    /// The verdict if a vital that the fix is about was not seen to work.
    fn judge_unproven(&self, relevant: &[&Vital], after: &Diagnosis) -> Option<Judgement> {
        let vital = relevant
            .iter()
            .find(|vital| self.is_unproven(vital) && !self.is_closed_on_purpose(vital, after))?;

        let why = format!(
            "nothing shows yet that {}: {}",
            vital.component.success(),
            vital.evidence
        );
        // A failed hop may recover. Without one, the proof is merely out of reach, and waiting will not bring it.
        let may_improve = vital.failed_hops().next().is_some();
        Some(Judgement {
            verification: Verification::Unknown(why),
            grace: may_improve.then_some(Duration::ZERO),
        })
    }

    /// The verdict while the tasks of the problem's service are younger than the earlier ones were when they crashed.
    fn judge_young_tasks(&self, facts: &Snapshot) -> Option<Judgement> {
        let Subject::Service(name) = &self.problem.subject else {
            return None;
        };
        let before = &CheckContext::new(self.comparison.before()?);
        let service = before.service_named(name)?;
        let tasks = before
            .tasks_of(service)
            .filter(|_| before.state_of(service).is_crashing());
        let crashed = tasks.filter(|task| task.state == TaskState::Failed);
        let lifetimes = crashed.map(|task| task_lifetime(task, before));
        let lifetime = lifetimes.filter(|time| *time <= MAX_CRASH_LIFETIME).max()?;

        let now = &CheckContext::new(facts);
        let mut tasks = now.tasks_of(now.service_named(name)?);
        let is_young = tasks
            .any(|task| task.state == TaskState::Running && now.age_of(task.created) <= lifetime);
        let why = format!(
            "the new tasks of {name} have yet to outlive the old ones, which crashed after {} s",
            lifetime.as_secs()
        );
        is_young
            .then(|| Judgement::provisional(Verification::Unknown(why), lifetime.unsigned_abs()))
    }

    /// A clause that names something that was broken and works now. It is about the problem's own subject if possible, and otherwise
    /// the last vital, which is the closest to users.
    pub(crate) fn proof(&self, after: &Diagnosis) -> Option<String> {
        let restored = self
            .vitals_to_restore
            .iter()
            .filter_map(|part| after.vitals.get(part));
        let working = restored.filter(|vital| vital.health == Health::Holds);
        working
            .max_by_key(|vital| vital.component.subject() == self.problem.subject)
            .map(|vital| vital.component.success())
    }

    /// Whether the vital is a cluster member that runs the same program as one that the fix is about.
    fn is_peer_of_target(&self, vital: &Vital, after: &Diagnosis) -> bool {
        let Component::Member {
            program: wanted, ..
        } = vital.component
        else {
            return false;
        };
        after.vitals.iter().any(|other| {
            matches!(other.component, Component::Member { program, .. } if program == wanted)
                && self.is_target(other)
        })
    }

    /// Whether the vital is a port of an unrelated service that a firewall closes on purpose. No probe can show that it works.
    fn is_closed_on_purpose(&self, vital: &Vital, after: &Diagnosis) -> bool {
        let Component::Port { port, .. } = vital.component else {
            return false;
        };
        // A warning about the traffic to this port, rather than an error, is taken as the sign of such a firewall.
        !self.services.contains(&vital.component.subject())
            && after.all_findings().any(|finding| {
                finding.severity == Severity::Warning && finding.flows.contains(&port)
            })
    }

    /// Whether the fix is meant to bring a node back, or a link between two.
    pub(crate) fn reconnects_nodes(&self) -> bool {
        let mut parts = self.vitals_to_restore.iter();
        parts.any(|part| matches!(part, Component::Node(_) | Component::Link { .. }))
    }

    /// Whether only a request to a site can show the effect.
    pub(crate) fn needs_requests(&self) -> bool {
        self.vitals_to_restore
            .iter()
            .any(|part| matches!(part, Component::Site(_)))
            || self.problem.check == swarm_checks::service::REQUEST_FAILED.id
    }

    fn find_remaining_problem(&self, after: &Diagnosis) -> Option<String> {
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

    /// Whether the fix is meant to make this vital work.
    fn is_target(&self, vital: &Vital) -> bool {
        self.vitals_to_restore.contains(&vital.component)
            || self.services.contains(&vital.component.subject())
    }

    fn is_blocked_elsewhere(&self, vital: &Vital, after: &Diagnosis) -> bool {
        let Component::Link {
            from,
            channel: Channel::GossipTcp,
            ..
        } = &vital.component
        else {
            return false;
        };
        self.problem.subject == Subject::Node(from.clone())
            && after.findings.iter().any(|cause| {
                matches!(cause.finding.subject, Subject::Link { .. }) && explains(cause, vital)
            })
    }

    fn has_other_cause(&self, vital: &Vital, after: &Diagnosis) -> bool {
        after.findings.iter().any(|cause| {
            self.other_causes.contains(&Problem::of(&cause.finding)) && explains(cause, vital)
        })
    }

    /// Whether the fix is about a vital that was neither seen to work nor counts as broken.
    fn is_unproven(&self, vital: &Vital) -> bool {
        let is_essential = self.vitals_to_restore.contains(&vital.component)
            || (self.is_target(vital)
                && matches!(
                    vital.component,
                    Component::Service(_) | Component::Member { .. }
                ));
        // A worker cannot read the node list to see that it is Ready. So a node needs no proof as long as none of its hops fails.
        let is_node_without_failure =
            matches!(vital.component, Component::Node(_)) && vital.failed_hops().next().is_none();
        is_essential && vital.state() == State::Unknown && !is_node_without_failure
    }
}

fn not_enough(vital: &Vital) -> Verification {
    Verification::NotEnough(format!(
        "its cause is gone, but {}",
        vital.component.failure()
    ))
}

/// Whether the vital is a link to a node that is down for another reason.
fn leads_to_other_down_node(vital: &Vital, cause: &Cause, before: &Diagnosis) -> bool {
    let Component::Link { to, .. } = &vital.component else {
        return false;
    };
    let Some(node) = before.vitals.get(&Component::Node(to.clone())) else {
        return false;
    };

    let mut other_causes = before
        .findings
        .iter()
        .filter(|other| Problem::of(&other.finding) != Problem::of(&cause.finding));
    node.state() == State::Broken
        && cause.finding.subject != node.component.subject()
        && other_causes.any(|other| explains(other, node))
}

fn explains(cause: &Cause, vital: &Vital) -> bool {
    cause
        .findings()
        .any(|finding| vital.is_explained_by(finding))
}

fn grace_for(vital: &Vital) -> Duration {
    match (vital.health, &vital.component) {
        (Health::Starting, Component::Member { .. }) => JOINING_GRACE,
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
        let (_, diagnosis) = swarm_diagnosis::offline(&[path.into()], &Default::default()).unwrap();
        diagnosis
    }

    #[test]
    fn a_finding_that_goes_away_is_no_fix_while_its_vital_is_broken() {
        let mut diagnosis = broken_nifi();
        let goal = SuccessCriteria::new(&diagnosis.findings[0], [], &diagnosis);
        assert!(matches!(
            goal.judge(&diagnosis, &Snapshot::empty(diagnosis.header.taken))
                .verification,
            Verification::Failed(_)
        ));
        diagnosis.findings.clear();
        assert!(matches!(
            goal.judge(&diagnosis, &Snapshot::empty(diagnosis.header.taken))
                .verification,
            Verification::NotEnough(_)
        ));
    }

    #[test]
    fn a_task_that_has_ended_for_good_ends_the_wait() {
        let is_final = |desired: &str| {
            let lists = [
                "[]".to_owned(),
                r#"[{"ID": "s", "Spec": {"Name": "db", "Mode": {"Replicated": {"Replicas": 1}}}}]"#
                    .to_owned(),
                format!(
                    r#"[{{"ID": "t", "ServiceID": "s", "Slot": 1, "DesiredState": "{desired}", "Status": {{"State": "complete"}}}}]"#
                ),
            ];
            let facts = Snapshot::from_lists(
                "own".into(),
                Default::default(),
                lists.map(String::into_bytes),
            );
            let judgement =
                Judgement::provisional(Verification::Harmed(String::new()), RECOVERY_GRACE);
            judgement
                .unless_ended(&Subject::workload("db"), &facts)
                .grace
                .is_none()
        };
        assert!(is_final("shutdown"));
        assert!(!is_final("running"));
    }

    #[test]
    fn a_finding_about_another_object_of_the_same_name_is_another_problem() {
        let mut diagnosis = broken_nifi();
        let goal = SuccessCriteria::without_vitals(Problem::of(
            diagnosis.findings[0].finding.of_object("first"),
        ));
        diagnosis.findings[0].finding.of_object("second");
        assert_eq!(
            goal.judge(&diagnosis, &Snapshot::empty(diagnosis.header.taken))
                .verification,
            Verification::Fixed
        );
    }
}
