//! The result of a run: its root causes, and the verdict of each check.

use super::{ApplicationOutput, Header, Map, MountedSecrets, Requested, ServiceMap};
use crate::policy::IgnoreReason;
use std::collections::BTreeMap;
use std::time::Duration;
use swarm_facts::{FactGroup, Gap, GapReason};
use swarm_model::conditions::{Cause, Observation};
use swarm_model::vitals::{Component, Vital, Vitals};
use swarm_model::{Finding, Severity, Step, Str, Subject, Wanted};

/// The id under which reports list the nodes that were to be examined and were not.
pub const NOT_EXAMINED: &str = "swarm/node-not-examined";

/// Everything that a report shows.
#[derive(Clone, Debug)]
pub struct Diagnosis {
    /// The node, its engine and the time of the run.
    pub header: Header,
    /// How much the user asked about.
    pub extent: super::Extent,
    /// The swarm, as far as it is known.
    pub map: Map,
    /// The services, if a manager listed them.
    pub services: Option<ServiceMap>,
    /// The services whose tasks are all so new that they may still crash. Commands that wait also wait for these.
    pub just_started: Vec<String>,
    /// The change that a preflight predicts, such as `drain node2`.
    pub change: Option<String>,
    /// What the deployment of a stack file would change.
    pub plan: Option<swarm_facts::plan::Plan>,
    /// What is wrong: causes, worst first, each with what follows from it.
    pub findings: Vec<Cause>,
    /// What facts and probes show about the conditions, and what checks left unknown.
    pub observed: Vec<Observation>,
    /// What users rely on, and whether it was seen to work.
    pub vitals: Vitals,
    /// The verdict of each check, in the order of the checks.
    pub verdicts: Vec<Verdict>,
    /// The looks that the run has not taken, the most promising first.
    pub wanted: Vec<Wanted>,
    /// The findings that the configuration or a baseline ignores.
    pub ignored: Vec<Ignored>,
    /// Remarks on the run itself: what was left out, which ignores have no effect, what is unusual about nodes
    /// that were judged together.
    pub notes: Vec<String>,
    /// Which services may have written a secret into their output.
    pub secrets: MountedSecrets,
    /// What applications have written.
    #[doc(hidden)]
    pub output: ApplicationOutput,
    /// The outcomes of the URLs in the configuration.
    pub requested: Vec<Requested>,
    /// How long each kind of artifact took to collect.
    pub collected: BTreeMap<FactGroup, Duration>,
    /// What to do next, if a preflight found no obstacle.
    pub next: Vec<Step>,
    /// What a fix has left to a person, although its check may pass already.
    pub open_steps: Vec<Step>,
    /// The next step, if a fix has just outdated the remedy of the first cause, or has refused it.
    #[doc(hidden)]
    pub next_after_fix: Option<Step>,
    /// The note that says which checks were selected.
    pub selection: Option<String>,
    /// What happened in the last day, if `run` has the logs of all examined nodes at once.
    pub timeline: Option<crate::timeline::Timeline>,
}

/// A finding that does not count.
#[derive(Clone, Debug)]
pub struct Ignored {
    /// The finding.
    pub finding: Finding,
    /// Why it does not count.
    pub why: IgnoreReason,
}

/// The result of one check.
#[derive(Clone, Debug)]
pub struct Verdict {
    /// The check's id.
    pub check: Str,
    /// The problem that the check detects.
    pub title: Str,
    /// The sentence for a pass. Empty if the check has none.
    pub healthy: Str,
    /// How the check ended.
    pub status: Status,
    /// The subjects that the check could not judge, and why.
    pub unknown: Vec<(Subject, Gap)>,
    /// How long the check ran.
    pub took: Duration,
}

/// How a check ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Status {
    /// The check passed.
    Healthy,
    /// The question does not arise here, or was not asked.
    Skipped,
    /// The check could not see everything that it needs.
    Unknown,
    /// All findings of the check are ignored.
    Ignored,
    /// Its worst finding is worth knowing.
    Info,
    /// Its worst finding is a warning.
    Warning,
    /// Its worst finding is an error.
    Error,
}

impl Status {
    /// The status as a lower-case word.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Healthy => "healthy",
            Self::Skipped => "skipped",
            Self::Unknown => "unknown",
            Self::Ignored => "ignored",
            Self::Info => "info",
            Self::Warning => "warning",
            Self::Error => "error",
        }
    }
}

impl Verdict {
    /// Whether the check is incomplete. A check with findings may be incomplete too.
    pub fn is_open(&self) -> bool {
        self.open().next().is_some()
    }

    /// The subjects that it could not judge, each with the reason.
    pub fn open(&self) -> impl Iterator<Item = &(Subject, Gap)> {
        self.unknown
            .iter()
            .filter(|(_, gap)| gap.why.is_inconclusive())
    }
}

impl Diagnosis {
    /// The checks that could not look at everything.
    pub fn open(&self) -> impl Iterator<Item = &Verdict> {
        self.verdicts.iter().filter(|verdict| verdict.is_open())
    }

    /// The nodes that were to be examined and were not, and why.
    pub fn not_examined(&self) -> impl Iterator<Item = &(Subject, Gap)> {
        let verdicts = self
            .verdicts
            .iter()
            .filter(|verdict| verdict.check == NOT_EXAMINED);
        verdicts.flat_map(Verdict::open)
    }

    /// The looks at which a finding or a doubt points.
    pub fn leads(&self) -> impl Iterator<Item = &Wanted> {
        self.wanted.iter().filter(|wanted| wanted.check.is_some())
    }

    /// How to see the nodes that this run has not examined. `--all-nodes` is no help if that was already tried.
    pub fn hint_for_other_nodes(&self) -> &'static str {
        let has_tried_other_nodes = self
            .verdicts
            .iter()
            .any(|verdict| verdict.check == NOT_EXAMINED);
        if has_tried_other_nodes {
            "run swarm-doctor on the node itself"
        } else {
            swarm_model::Look::AllNodes.advice()
        }
    }

    /// Whether it is too early for a verdict, because a host, an engine or a task is still starting.
    pub fn is_starting(&self) -> bool {
        self.verdicts
            .iter()
            .flat_map(Verdict::open)
            .any(|(_, gap)| matches!(gap.why, GapReason::Starting { .. }))
    }

    /// Whether nothing is starting, and each service has had the time to fail.
    pub fn is_settled(&self) -> bool {
        !self.is_starting() && self.just_started.is_empty()
    }

    /// Why it is too early for a verdict on this subject, if it is.
    pub(crate) fn start_of(&self, subject: &Subject) -> Option<&Gap> {
        let mut open = self.verdicts.iter().flat_map(Verdict::open);
        open.find(|(gap_subject, gap)| {
            gap_subject == subject && matches!(gap.why, GapReason::Starting { .. })
        })
        .map(|(_, gap)| gap)
    }

    /// Why it is too early for a verdict on the nodes or on their links, if it is.
    pub(crate) fn reason_swarm_is_starting(&self) -> Option<&Gap> {
        let mut open = self.verdicts.iter().flat_map(Verdict::open);
        let found = open.find(|(gap_subject, gap)| {
            !matches!(gap_subject, Subject::Service(_))
                && matches!(gap.why, GapReason::Starting { .. })
        });
        found.map(|(_, gap)| gap)
    }

    /// The vitals (measurements of workloads) that a waiting run still waits for, although a single run may pass:
    /// a rolling update, a job, a task that has only just started.
    pub fn awaited(&self) -> impl Iterator<Item = &Vital> {
        // A timeout is reported under this check, so nothing is awaited unless the check is selected.
        let can_report_timeout = self
            .verdicts
            .iter()
            .any(|verdict| verdict.check == swarm_checks::service::UNEXPLAINED_FAILURE.id);
        let workload_vitals = self.vitals.iter().filter(|vital| {
            !matches!(vital.component, Component::Node(_) | Component::Link { .. })
        });
        workload_vitals.filter(move |vital| can_report_timeout && vital.is_awaited())
    }

    /// Makes the run incomplete, because the wait for the [awaited](Self::awaited) vitals has timed out.
    pub fn give_up_waiting(&mut self) {
        // A vital that has a gap of its own already keeps the run from passing.
        let gaps: Vec<(Subject, Gap)> = self
            .awaited()
            .filter(|vital| vital.gap().is_none())
            .map(|vital| (vital.component.subject(), vital.as_gap()))
            .collect();
        let verdict = self
            .verdicts
            .iter_mut()
            .find(|verdict| verdict.check == swarm_checks::service::UNEXPLAINED_FAILURE.id);
        if let Some(verdict) = verdict
            && !gaps.is_empty()
        {
            verdict.unknown.extend(gaps);
            verdict.status = verdict.status.max(Status::Unknown);
        }
    }

    /// Counts the checks with this status.
    pub fn count(&self, status: Status) -> usize {
        self.verdicts
            .iter()
            .filter(|verdict| verdict.status == status)
            .count()
    }

    /// All findings, each cause followed by its consequences.
    pub fn all_findings(&self) -> impl Iterator<Item = &Finding> {
        self.findings.iter().flat_map(Cause::findings)
    }
}

impl From<Severity> for Status {
    fn from(worst: Severity) -> Self {
        match worst {
            Severity::Error => Self::Error,
            Severity::Warning => Self::Warning,
            Severity::Info => Self::Info,
        }
    }
}
