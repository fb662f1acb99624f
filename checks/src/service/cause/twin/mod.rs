//! Finds the nearest twin of a failing workload that works, and says what differs.
//!
//! Each module knows one kind of twin, and returns [`Difference`]s. If one of them alone can reach the failure, it is the cause.
//! Otherwise they are leads, in the order of their [`Reach`].

mod edits;
mod leads;
mod node;
mod pair;
pub(super) mod predecessor;
mod probe;
mod replica;
mod shared;
mod sibling;
mod stack_file;

pub(in crate::service) use edits::{Place, Setting};
pub use leads::find_leads;

use super::{Cause, Failure};
use std::cmp::Reverse;
use std::path::Path;
use swarm_model::{CheckContext, Clause, Remedy, Twin};

/// Whether a difference can cause the failure.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Reach {
    /// Healthy workloads differ like that too.
    Unknown,
    /// The twin was seen to work, and the program gets to see the difference.
    Possible,
    /// The failure itself points at it.
    Confirmed,
}

impl Reach {
    fn confirmed_if(is_confirmed: bool, otherwise: Self) -> Self {
        if is_confirmed {
            Self::Confirmed
        } else {
            otherwise
        }
    }
}

struct Difference {
    twin: Twin,
    reach: Reach,
    /// A statement that names the twin.
    text: String,
    /// The smallest step towards the twin. Without one, the difference is too vague to be called the cause.
    remedy: Option<Remedy>,
}

impl Difference {
    fn lead(twin: Twin, text: String) -> Self {
        Self {
            twin,
            reach: Reach::Unknown,
            text,
            remedy: None,
        }
    }
}

/// The differences from all twins, the likeliest cause first.
fn compare<'a>(failure: &Failure<'a>, ctx: &CheckContext<'a>) -> Vec<Difference> {
    let pair = pair::Pair::find(failure, ctx);
    let mut all = probe::differences(failure, ctx);
    all.extend(shared::difference(failure, ctx));
    all.extend(pair.iter().flat_map(|pair| pair.differences(failure, ctx)));
    all.extend(predecessor::differences(failure, ctx));
    all.extend(stack_file::differences(failure, ctx));
    all.extend(sibling::differences(failure, ctx));

    // A replica that works has the whole specification too, and a nearer twin that worked says more than another service.
    let has_nearer_twin = all
        .iter()
        .any(|it| it.twin < Twin::Sibling && it.reach > Reach::Unknown);
    for difference in &mut all {
        let is_cleared = match difference.twin {
            Twin::Predecessor | Twin::StackFile | Twin::UndeployedFile => pair.is_some(),
            Twin::Sibling => pair.is_some() || has_nearer_twin,
            Twin::Probe | Twin::Server | Twin::Holder | Twin::Replica => false,
        };
        if is_cleared {
            difference.reach = Reach::Unknown;
        }
    }
    all.sort_by_key(|it| (Reverse(it.reach), it.twin));
    all
}

/// The difference that reaches the failure, if no other does so as well.
fn only_cause(differences: Vec<Difference>) -> Option<Difference> {
    let mut ranked = differences.into_iter();
    let first = ranked.next().filter(|it| it.reach > Reach::Unknown)?;
    ranked
        .all(|other| other.reach < first.reach)
        .then_some(first)
}

/// The phrases that the twins look for in an error.
pub(super) fn phrases() -> impl Iterator<Item = &'static str> {
    shared::TAKEN
        .into_iter()
        .chain(shared::GAVE_UP)
        .chain(replica::OF_DATA)
        .chain(replica::OF_LOGIN)
        .chain(probe::OF_READING)
        .chain(probe::OF_CONNECTING)
}

pub(super) fn explain<'a>(failure: &Failure<'a>, ctx: &CheckContext<'a>) -> Option<Cause> {
    only_cause(compare(failure, ctx))?.into_cause(failure)
}

/// A running task that has the same specification, or holds what the error names, says more than any setting.
pub(super) fn explain_by_task<'a>(failure: &Failure<'a>, ctx: &CheckContext<'a>) -> Option<Cause> {
    let mut all = Vec::from_iter(shared::difference(failure, ctx));
    all.extend(
        pair::Pair::find(failure, ctx)
            .into_iter()
            .flat_map(|pair| pair.differences(failure, ctx)),
    );
    all.retain(|it| it.reach == Reach::Confirmed);
    only_cause(all)?.into_cause(failure)
}

/// A known error that stands for an edit of the last update says more than any other setting.
pub(super) fn explain_by_edit<'a>(failure: &Failure<'a>, ctx: &CheckContext<'a>) -> Option<Cause> {
    edits::find_edit_behind_error(failure, ctx)?.into_cause(failure)
}

/// For a finding that has a cause already. A key that the deploy has dropped may still be behind that.
pub(super) fn explain_by_stack_file<'a>(
    failure: &Failure<'a>,
    ctx: &CheckContext<'a>,
) -> Option<Cause> {
    only_cause(stack_file::differences(failure, ctx))?.into_cause(failure)
}

impl Difference {
    fn into_cause(self, failure: &Failure<'_>) -> Option<Cause> {
        let clauses = failure.observed_and(Clause::Also(self.text));
        Some(Cause {
            twin: Some(self.twin),
            ..Cause::reason(clauses, self.remedy?.needs_consent())
        })
    }
}

impl<'a> Failure<'a> {
    /// Whether another replica of the same version does not fail like this.
    pub(in crate::service) fn has_working_replica(&self, ctx: &CheckContext<'a>) -> bool {
        pair::Pair::find(self, ctx).is_some()
    }

    /// Whether one of its errors names this path, or one below it.
    pub(super) fn names_path(&self, folder: &str) -> bool {
        let is_separator = |char: char| char.is_whitespace() || "\"'`,;:()[]{}<>=".contains(char);
        let mut words = self
            .errors
            .iter()
            .flat_map(|error| error.split(is_separator));
        folder.len() > 1
            && words.any(|word| Path::new(word.trim_end_matches('.')).starts_with(folder))
    }

    /// Whether one of its errors has one of these phrases, as whole words in any case.
    fn says(&self, phrases: &[&str]) -> bool {
        self.errors.iter().any(|error| {
            let words = error
                .to_ascii_lowercase()
                .replace(|char: char| !char.is_alphanumeric(), " ");
            phrases
                .iter()
                .any(|phrase| format!(" {words} ").contains(&format!(" {phrase} ")))
        })
    }

    /// Whether one of its errors has this name as a whole word.
    fn names(&self, name: &str) -> bool {
        const MIN_LENGTH: usize = 3;
        let is_separator = |char: char| !char.is_alphanumeric() && !"_-".contains(char);
        let mut words = self
            .errors
            .iter()
            .flat_map(|error| error.split(is_separator));
        name.len() >= MIN_LENGTH && words.any(|word| word == name)
    }
}
