//! The verdict on a whole run. Every command and every format takes it from here.

use super::{Diagnosis, Status, Verdict};
use crate::policy::{Extent, Topic};
use swarm_facts::{GapReason, Vantage};
use swarm_model::Severity;
use swarm_model::vitals::{Component, Health, Vital};
use swarm_terminal::exit::{ExitCode, FailOn};

/// How a run ends, from the worst to the best.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Outcome {
    /// There is an error.
    Unhealthy,
    /// It is too early to tell.
    Starting,
    /// Something that was asked for could not be seen.
    Incomplete,
    /// The host has no error, and is in no swarm.
    OutsideSwarm,
    /// There are warnings, remarks, ignored findings or steps that a fix has left.
    NoErrors,
    /// Nothing was found in the part that was examined.
    NoFaultFound,
    /// All of a node was examined, and nothing was found.
    Healthy,
}

impl Outcome {
    /// The exit code, before `--fail-on` and `--allow-unknown` are applied.
    pub fn exit_code(self) -> ExitCode {
        match self {
            Self::Unhealthy => ExitCode::Errors,
            Self::Starting | Self::Incomplete => ExitCode::Unknown,
            Self::OutsideSwarm | Self::NoErrors | Self::NoFaultFound | Self::Healthy => {
                ExitCode::Healthy
            }
        }
    }
}

impl Diagnosis {
    /// Returns the worst outcome that applies.
    pub fn outcome(&self) -> Outcome {
        let worst = self.worst_severity();
        let has_incomplete_check = self.open().next().is_some();
        let has_remarks =
            worst.is_some() || !self.ignored.is_empty() || !self.open_steps.is_empty();
        // Being outside a swarm is not the outcome while steps remain, such as the join after a preflight.
        let is_outside =
            self.header.is_outside_swarm && self.next.is_empty() && self.open_steps.is_empty();

        if worst == Some(Severity::Error) {
            Outcome::Unhealthy
        } else if self.is_starting() {
            Outcome::Starting
        } else if has_incomplete_check {
            Outcome::Incomplete
        } else if is_outside {
            Outcome::OutsideSwarm
        } else if has_remarks {
            Outcome::NoErrors
        } else if self.has_seen_everything_work() {
            Outcome::Healthy
        } else {
            Outcome::NoFaultFound
        }
    }

    fn has_seen_everything_work(&self) -> bool {
        let sees_host = matches!(
            self.header.vantage,
            Vantage::Node | Vantage::Ssh | Vantage::Container
        );
        let is_unproven = |vital: &Vital| match vital.component {
            Component::Dependency(_) | Component::Route(_) | Component::Site(_)
                if !vital.is_unused =>
            {
                vital.health != Health::Holds
            }
            _ => vital.health == Health::Broken,
        };
        self.extent == Extent::Whole
            && sees_host
            && !self.header.is_idle_worker
            && self.count(Status::Healthy) > 0
            && !self.vitals.iter().any(is_unproven)
    }

    /// The exit code for this diagnosis.
    pub fn exit_code(&self, fail_on: FailOn, allow_unknown: bool) -> ExitCode {
        let has_warning = self.worst_severity() == Some(Severity::Warning);
        let lacks_required_swarm = self
            .verdicts
            .iter()
            .any(|verdict| verdict.check == super::NO_SWARM);

        // A topic can be asked before a join, but the health of a swarm cannot.
        let code = match self.outcome() {
            Outcome::OutsideSwarm if self.extent == Extent::Whole => ExitCode::Unknown,
            outcome => outcome.exit_code(),
        };

        match (code, fail_on) {
            (_, FailOn::Never) => ExitCode::Healthy,
            (_, FailOn::Warning) if has_warning => ExitCode::Warnings,
            // `--allow-unknown` does not excuse a missing swarm that the user has required.
            (ExitCode::Unknown, _) if allow_unknown && !lacks_required_swarm => ExitCode::Healthy,
            (code, _) => code,
        }
    }

    /// The severity of the worst finding that counts.
    pub fn worst_severity(&self) -> Option<Severity> {
        self.all_findings().map(|finding| finding.severity).max()
    }

    /// Whether the run lacks a permission or a view of the host, which no waiting will bring.
    pub fn lacks_access(&self) -> bool {
        let mut gaps = self.verdicts.iter().flat_map(Verdict::open);
        gaps.any(|(_, gap)| match (&gap.why, self.header.vantage) {
            (GapReason::Denied { .. }, _) => true,
            // From a container or through the API, facts of the host itself stay out of reach.
            (
                GapReason::Unreachable { .. } | GapReason::Undecidable { .. },
                Vantage::Container | Vantage::Api,
            ) => !swarm_facts::FactGroup::OF_API.contains(&gap.source.need),
            _ => false,
        })
    }

    /// The direct measurements that bear on what the user asked.
    pub fn asked_vitals(&self) -> Vec<&Vital> {
        let Extent::Narrowed(words) = &self.extent else {
            return self.vitals.iter().collect();
        };

        let topics: Vec<&Topic> = words
            .iter()
            .filter_map(|word| Topic::named(word))
            .flat_map(Topic::with_included)
            .collect();
        self.vitals
            .iter()
            .filter(|vital| topics.iter().any(|topic| topic.has_vital(vital)))
            .collect()
    }
}
