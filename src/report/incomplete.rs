//! Why checks are incomplete: each reason once, with what to do about it.

use crate::judge::{Diagnosis, NOT_EXAMINED};
use facts::{Gap, Need, Why};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// What the engine's API is asked for.
const OF_ENGINE: [Need; 9] = [
    Need::Ping,
    Need::Info,
    Need::Version,
    Need::Swarm,
    Need::Nodes,
    Need::Services,
    Need::Tasks,
    Need::Networks,
    Need::Containers,
];

/// One reason.
pub(super) struct Reason {
    pub(super) what: String,
    /// What to do, where the reason does not say it.
    pub(super) advice: Option<&'static str>,
}

/// The reasons with the number of checks that each stopped, the largest first. Nodes that were not examined are not among them.
pub(super) fn reasons(diagnosis: &Diagnosis) -> Vec<(Reason, usize)> {
    let mut reasons: BTreeMap<String, (Option<&str>, BTreeSet<&str>)> = BTreeMap::new();
    for verdict in diagnosis.open().filter(|verdict| verdict.check != NOT_EXAMINED) {
        for (_, gap) in verdict.open() {
            let Reason { what, advice } = reason(gap, diagnosis.header.unprivileged);
            let (known, checks) = reasons.entry(what).or_default();
            *known = known.or(advice);
            checks.insert(&verdict.check);
        }
    }
    let counted = reasons.into_iter().map(|(what, (advice, checks))| (Reason { what, advice }, checks.len()));
    let mut reasons: Vec<_> = counted.collect();
    reasons.sort_by_key(|(_, checks)| Reverse(*checks));
    reasons
}

fn reason(gap: &Gap, unprivileged: bool) -> Reason {
    let of_engine = OF_ENGINE.contains(&gap.source.need);
    let (what, advice) = match &gap.why {
        Why::Denied { .. } if unprivileged => ("permission denied".to_owned(), Some("run as root")),
        Why::TimedOut { .. } if of_engine => {
            ("the engine does not answer in time".to_owned(), Some("try a longer --timeout"))
        }
        Why::TimedOut { .. } => {
            (format!("{}: {}", gap.source.need.name(), gap.why), Some("try a longer --timeout"))
        }
        Why::Unreachable { what } if of_engine => {
            (what.clone(), Some("start dockerd, or name the engine with -H"))
        }
        Why::Refused { what, .. } => (first_sentence(what).to_owned(), Some("run again once that is fixed")),
        Why::Unreachable { what } | Why::Undecidable { what } => (what.clone(), None),
        Why::Malformed { .. } => (format!("{}: {}", gap.source.need.name(), gap.why), None),
        why => (why.to_string(), None),
    };
    Reason { what, advice }
}

/// The start of an error of the engine, without the wrapping of gRPC.
fn first_sentence(error: &str) -> &str {
    let message = error.split_once(" desc = ").map_or(error, |(_, message)| message);
    message.split(". ").next().unwrap_or(message)
}
