//! Why checks are incomplete: each reason once, with what to do about it.
//!
//! A gap is a fact that could not be collected. `open()` lists the incomplete checks of a diagnosis, or the gaps of one check.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use swarm_diagnosis::judge::Extent;
use swarm_diagnosis::judge::{Diagnosis, NOT_EXAMINED};
use swarm_facts::Vantage;
use swarm_facts::{FactGroup, Gap, GapReason};
use swarm_model::phrase::and_more;

/// How many kinds of denied facts are named.
const MAX_LISTED: usize = 4;

/// Why a check is incomplete.
pub(crate) struct Reason {
    pub(crate) what: String,
    /// Advice for the user, unless the reason already includes it.
    pub(crate) advice: Option<&'static str>,
}

impl std::fmt::Display for Reason {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.advice {
            Some(advice) => write!(f, "{}; {advice}", self.what),
            None => f.write_str(&self.what),
        }
    }
}

/// Counts the checks that each reason stopped, and sorts by that count. Leaves out nodes that were not examined.
pub(crate) fn reasons(diagnosis: &Diagnosis) -> Vec<(Reason, usize)> {
    let mut reasons: BTreeMap<String, (Option<&str>, BTreeSet<&str>)> = BTreeMap::new();
    let denied = describe_denied_facts(diagnosis);
    let is_starting = diagnosis.is_starting();

    for verdict in diagnosis
        .open()
        .filter(|verdict| verdict.check != NOT_EXAMINED)
    {
        for (_, gap) in verdict.open() {
            let Reason { what, mut advice } = explain_gap(gap, denied.as_deref(), diagnosis);
            // While something starts, the headline advises to wait, and other advice is dropped. Waiting does not help
            // against a denied permission, so that advice stays.
            if is_starting && !matches!(gap.why, GapReason::Denied { .. }) {
                advice = None;
            }
            let (first_advice, checks) = reasons.entry(what).or_default();
            *first_advice = first_advice.or(advice);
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

/// Says which facts an unprivileged user could not read. Returns `None` for root, or if nothing was denied.
pub(crate) fn describe_denied_facts(diagnosis: &Diagnosis) -> Option<String> {
    if !diagnosis.header.unprivileged {
        return None;
    }

    let mut denied = BTreeSet::new();
    for (_, gap) in diagnosis.open().flat_map(|verdict| verdict.open()) {
        if matches!(gap.why, GapReason::Denied { .. }) {
            denied.insert(gap.source.need);
        }
    }
    if denied.is_empty() {
        return None;
    }

    // Without access to the engine, all facts of its API are missing, so they are named as one.
    let mut names = Vec::new();
    let is_engine_denied = denied.contains(&FactGroup::Info);
    if is_engine_denied {
        names.push("the engine's API");
        denied.retain(|group| !FactGroup::OF_API.contains(group));
    }
    // The firewall and the log go first, so that they are never cut off.
    let mut others = Vec::from_iter(denied);
    others.sort_by_key(|group| !matches!(group, FactGroup::Firewall | FactGroup::EngineLog));
    names.extend(others.iter().map(|group| group.name()));

    let more = and_more(names.len().saturating_sub(MAX_LISTED));
    names.truncate(MAX_LISTED);
    Some(format!("permission denied for {}{more}", names.join(", ")))
}

/// Puts a gap into words. `denied` is the one description that all permission errors share, so that they count as one reason.
fn explain_gap(gap: &Gap, denied: Option<&str>, diagnosis: &Diagnosis) -> Reason {
    let header = &diagnosis.header;
    let engine_answers = header.api.is_some();
    let is_api_fact = FactGroup::OF_API.contains(&gap.source.need);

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
        GapReason::TimedOut { .. } if is_api_fact => (
            "the engine does not answer in time".to_owned(),
            Some("try a longer --timeout"),
        ),
        GapReason::TimedOut { .. } => (
            format!("{}: {}", gap.source.need.name(), gap.why),
            Some("try a longer --timeout"),
        ),
        GapReason::Unreachable { what } if is_api_fact && !engine_answers => (
            what.clone(),
            Some("start dockerd, or name the engine with -H"),
        ),
        // The doctor runs in a container that reaches the engine, but not the facts of the node itself.
        GapReason::Unreachable { .. }
            if header.vantage == Vantage::Container && engine_answers && !is_api_fact =>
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

/// The first sentence of an engine error, without a gRPC prefix such as `rpc error: code = Unknown desc = `.
fn first_sentence(error: &str) -> &str {
    let message = error
        .split_once(" desc = ")
        .map_or(error, |(_, message)| message);
    message.split(". ").next().unwrap_or(message)
}
