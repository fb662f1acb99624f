//! Why checks are incomplete: each reason once, with what to do about it.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use swarm_diagnosis::judge::Extent;
use swarm_diagnosis::judge::{Diagnosis, NOT_EXAMINED};
use swarm_facts::Vantage;
use swarm_facts::{FactGroup, Gap, GapReason};
use swarm_model::phrase::and_more;

/// How many kinds of facts are named that only root may read.
const MAX_LISTED: usize = 4;

/// One reason.
pub(super) struct Reason {
    pub(super) what: String,
    /// What to do, where the reason does not say it.
    pub(super) advice: Option<&'static str>,
}

impl std::fmt::Display for Reason {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.advice {
            Some(advice) => write!(f, "{}; {advice}", self.what),
            None => f.write_str(&self.what),
        }
    }
}

/// The reasons with the number of checks that each stopped, the largest first. Nodes that were not examined are not among them.
pub(super) fn reasons(diagnosis: &Diagnosis) -> Vec<(Reason, usize)> {
    let mut reasons: BTreeMap<String, (Option<&str>, BTreeSet<&str>)> = BTreeMap::new();
    let denied = denied(diagnosis);
    let is_starting = diagnosis.is_starting();
    for verdict in diagnosis
        .open()
        .filter(|verdict| verdict.check != NOT_EXAMINED)
    {
        for (_, gap) in verdict.open() {
            let Reason { what, mut advice } = reason(gap, denied.as_deref(), diagnosis);
            // While something starts, the headline's advice to wait is the only one.
            if is_starting && !matches!(gap.why, GapReason::Denied { .. }) {
                advice = None;
            }
            let (known, checks) = reasons.entry(what).or_default();
            *known = known.or(advice);
            checks.insert(&verdict.check);
        }
    }
    let counted = reasons
        .into_iter()
        .map(|(what, (advice, checks))| (Reason { what, advice }, checks.len()));
    let mut reasons: Vec<_> = counted.collect();
    reasons.sort_by_key(|(_, checks)| Reverse(*checks));
    reasons
}

/// What a user who is not root was not allowed to see; none for root, and where nothing was denied.
pub(super) fn denied(diagnosis: &Diagnosis) -> Option<String> {
    let gaps = diagnosis
        .open()
        .flat_map(|verdict| verdict.open())
        .map(|(_, gap)| gap);
    let gaps = gaps
        .filter(|gap| diagnosis.header.unprivileged && matches!(gap.why, GapReason::Denied { .. }));
    let needs: BTreeSet<FactGroup> = gaps.map(|gap| gap.source.need).collect();
    // Without the engine, most facts are missing for that reason alone.
    let without_engine = needs.contains(&FactGroup::Info);
    let others = needs
        .iter()
        .filter(|need| !without_engine || !FactGroup::OF_API.contains(need));
    let mut others: Vec<FactGroup> = others.copied().collect();
    others.sort_by_key(|need| !matches!(need, FactGroup::Firewall | FactGroup::EngineLog));
    let engine = without_engine.then_some("the engine's API");
    let names: Vec<&str> = engine
        .into_iter()
        .chain(others.iter().map(|need| need.name()))
        .collect();
    let more = and_more(names.len().saturating_sub(MAX_LISTED));
    (!names.is_empty()).then(|| {
        format!(
            "permission denied for {}{more}",
            names[..names.len().min(MAX_LISTED)].join(", ")
        )
    })
}

fn reason(gap: &Gap, denied: Option<&str>, diagnosis: &Diagnosis) -> Reason {
    let header = &diagnosis.header;
    let engine_answers = header.api.is_some();
    let of_engine = FactGroup::OF_API.contains(&gap.source.need);
    let (what, advice) = match &gap.why {
        GapReason::Denied { .. } if denied.is_some() => {
            let advice = match header.vantage {
                Vantage::Ssh => "log in as a user with sudo, or add --api-only",
                _ if engine_answers && diagnosis.extent == Extent::Whole => {
                    "run as root, or add --api-only"
                }
                _ => "run as root",
            };
            (denied.unwrap_or_default().to_owned(), Some(advice))
        }
        GapReason::TimedOut { .. } if of_engine => (
            "the engine does not answer in time".to_owned(),
            Some("try a longer --timeout"),
        ),
        GapReason::TimedOut { .. } => (
            format!("{}: {}", gap.source.need.name(), gap.why),
            Some("try a longer --timeout"),
        ),
        GapReason::Unreachable { what } if of_engine && !engine_answers => (
            what.clone(),
            Some("start dockerd, or name the engine with -H"),
        ),
        GapReason::Unreachable { .. }
            if header.vantage == Vantage::Container && engine_answers && !of_engine =>
        {
            (
                "this container does not see the node".to_owned(),
                Some(
                    "add --api-only, or start it with docker run --rm --privileged --pid host IMAGE run",
                ),
            )
        }
        GapReason::Unreachable { what } if gap.source.need == FactGroup::EngineLog => (
            what.clone(),
            Some("send dockerd's output to /var/log/docker.log, or add --allow-unknown"),
        ),
        GapReason::Refused { what, .. } => (
            first_sentence(what).to_owned(),
            Some("run again once that is fixed"),
        ),
        GapReason::Unreachable { what }
        | GapReason::Undecidable { what }
        | GapReason::Starting { what } => (what.clone(), None),
        GapReason::Malformed { .. } => (format!("{}: {}", gap.source.origin, gap.why), None),
        why => (why.to_string(), None),
    };
    Reason { what, advice }
}

/// The start of an error of the engine, without the wrapping of gRPC.
fn first_sentence(error: &str) -> &str {
    let message = error
        .split_once(" desc = ")
        .map_or(error, |(_, message)| message);
    message.split(". ").next().unwrap_or(message)
}
