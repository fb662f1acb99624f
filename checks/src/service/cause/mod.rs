//! The one search for the cause of a workload's failure, whether its tasks exit, log errors, or fail requests.
//!
//! A check describes what it sees as a [`Failure`]. [`EXPLAINERS`] are asked in their order, and the first [`Cause`] wins.
//! To teach the doctor a new kind of cause, add a function to that list.

mod chain;
mod failure;
mod flood;
mod limits;
mod lines;
pub mod lost_packet;
mod overload;
mod overrides;
mod quoted_setting;
mod relayed;
mod remaining;
mod route;
mod settings;
mod twin;
mod waiting;

pub use chain::{follow_failure, servers_of};
pub(super) use failure::Failure;
pub use limits::{blocking_limit, describe_gauge};
pub(super) use limits::{describe_reached_limit, raise_limit};
pub(super) use lines::{known_cause, remedy_for, without_time};
pub use overload::find_overload;
pub(super) use quoted_setting::port_setting;
pub(super) use relayed::Relayed;
pub use remaining::with_cause;
pub use route::{explain_missing_route, scaled_down};
pub(super) use twin::Setting;
pub use twin::find_leads;

use std::collections::BTreeSet;
use std::sync::LazyLock;
use swarm_model::paths::RunningWorkload;
use swarm_model::program_output::word_ranges;
use swarm_model::{
    CheckContext, Clause, Confidence, Effect, ExplanationDepth, Finding, Remedy, Twin,
};

type Explainer = for<'a> fn(&Failure<'a>, &CheckContext<'a>) -> Option<Cause>;

/// What the kernel has counted comes first, then what the specifications confirm or a twin shows, and last what only the program says.
const EXPLAINERS: &[Explainer] = &[
    limits::explain,
    overload::explain,
    twin::explain_by_task,
    twin::explain_by_edit,
    settings::explain,
    settings::explain_by_server,
    twin::explain,
    overrides::explain,
    overrides::explain_by_command,
    quoted_setting::explain,
    relayed::explain,
    waiting::explain,
];

/// Whether an explainer looks for this word in an error. A bundle has to keep it, or it would give another cause.
pub fn is_telling_word(word: &str) -> bool {
    static WORDS: LazyLock<BTreeSet<&str>> = LazyLock::new(|| {
        let phrases = overrides::phrases().chain(twin::phrases());
        phrases
            .flat_map(|phrase| word_ranges(phrase).into_iter().map(|word| &phrase[word]))
            .collect()
    });
    WORDS.contains(word.to_ascii_lowercase().as_str())
}

/// How requests fail.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Symptom {
    Error,
    /// They are slow, or get no answer.
    Delay,
}

/// What is known about the cause of a failure, and what to do about it.
pub struct Cause {
    pub clauses: Vec<Clause>,
    pub remedy: Remedy,
    /// Whether it is more than a hint.
    pub is_reason: bool,
    /// The twin that has shown it.
    twin: Option<Twin>,
    place: Option<twin::Place>,
}

impl Cause {
    pub(super) fn reason(clauses: impl IntoIterator<Item = Clause>, remedy: Remedy) -> Self {
        Self {
            clauses: clauses.into_iter().collect(),
            remedy,
            is_reason: true,
            twin: None,
            place: None,
        }
    }

    pub(super) fn hint(clauses: impl IntoIterator<Item = Clause>, remedy: Remedy) -> Self {
        Self {
            is_reason: false,
            ..Self::reason(clauses, remedy)
        }
    }

    /// Completes a finding about requests or connections, whose headline is the symptom.
    pub fn complete(self, finding: &mut Finding) {
        // A remedy that only reads, such as showing the log, means that not even the meaning of the error is known.
        let depth_of_hint = if self.remedy.effect() == Effect::Reads {
            ExplanationDepth::Symptom
        } else {
            ExplanationDepth::Meaning
        };
        self.write(finding, depth_of_hint);
        finding.confidence(Confidence::Medium);
    }

    fn write(self, finding: &mut Finding, depth_of_hint: ExplanationDepth) {
        finding.depth = if self.is_reason {
            ExplanationDepth::Setting
        } else {
            depth_of_hint
        };
        finding.twin = self.twin;
        finding.add_clauses(self.clauses).remedy(self.remedy);
    }
}

impl<'a> Failure<'a> {
    /// Without an explainer that fits, the cause is what the error means.
    pub(in crate::service) fn find_cause(&self, ctx: &CheckContext<'a>) -> Cause {
        let explained = EXPLAINERS.iter().find_map(|explain| explain(self, ctx));
        let cause = explained.unwrap_or_else(|| Cause::hint(self.observed(), self.advice.clone()));
        self.beside_predecessor(cause, ctx)
    }

    /// Adds the cause to a finding whose headline is the symptom.
    pub(super) fn explain(&self, finding: &mut Finding, ctx: &CheckContext<'a>) {
        self.add_evidence(finding, ctx);
        self.find_cause(ctx).write(finding, self.depth);
        finding.is_searched = true;
    }

    /// Whether the specifications confirm what the program wrote, so that its next task will fail in the same way.
    pub(super) fn has_wrong_setting(&self, ctx: &CheckContext<'a>) -> bool {
        settings::explain(self, ctx).is_some() || twin::explain_by_edit(self, ctx).is_some()
    }
}

/// The cause of failing or slow requests at this workload.
pub fn explain_requests<'a>(
    workload: &RunningWorkload<'a>,
    symptom: Symptom,
    ctx: &CheckContext<'a>,
) -> Cause {
    Failure::of_requests(workload, symptom, ctx).find_cause(ctx)
}
