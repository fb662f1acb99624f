//! The times in which the managers had no leader.

use super::period::{Period, grouped};
use super::records::Records;
use super::signs::Kind as Sign;
use super::{Episode, Kind, Proof};
use std::collections::BTreeMap;
use swarm_facts::SignedDuration;
use swarm_model::conditions::Condition;

/// The longest time until a manager notices that the leader is gone: twice the election timeout, and some time to spare.
const MAX_DETECTION_DELAY: SignedDuration = SignedDuration::from_secs(25);

/// What one manager saw.
struct Vacancy<'a> {
    manager: &'a str,
    period: Period,
    /// The raft ID of the next leader.
    next: Option<&'a str>,
    proof: Proof,
}

pub(super) fn of(records: &Records<'_>, outages: &[Episode]) -> Vec<Episode> {
    let outages: Vec<_> = outages
        .iter()
        .filter(|outage| outage.breaks(Condition::Quorum) && records.may_manage(&outage.subject))
        .collect();
    let mut raft_ids = BTreeMap::new();
    let mut vacancies = Vec::new();
    for witness in &records.witnesses {
        let mut open: Option<Vacancy<'_>> = None;
        for sign in &witness.signs {
            let vacancy = || Vacancy {
                manager: &witness.name,
                period: Period { start: sign.at, end: None },
                next: None,
                proof: witness.proof(sign),
            };
            let next = match sign.kind {
                Sign::LeaderLost => {
                    open.get_or_insert_with(vacancy);
                    continue;
                }
                Sign::LeaderChanged => open.take().or_else(|| Some(vacancy())),
                Sign::Elected => open.take(),
                _ => continue,
            };
            raft_ids.extend(sign.line.message.split(' ').nth(1).map(|own| (own, witness.name.clone())));
            vacancies.extend(next.map(|it| Vacancy {
                next: Some(sign.value),
                period: Period { end: Some(sign.at), ..it.period },
                ..it
            }));
        }
        // A manager that was demoted sees no further election.
        if records.nodes.is_empty() && witness.host.is_manager() != Ok(false) {
            vacancies.extend(open);
        }
    }
    // A manager that is cut off has no leader, while the others may have one.
    vacancies.retain(|it| {
        !outages.iter().any(|out| out.subject == it.manager && out.period().has(it.period.start))
    });
    let elections = grouped(vacancies, 0, |it| it.period);
    let last = elections.len().saturating_sub(1);
    let episode = |(at, (mut period, seen)): (usize, (Period, Vec<Vacancy<'_>>))| {
        let causes: Vec<_> = outages
            .iter()
            .filter(|it| it.period().widened(0, MAX_DETECTION_DELAY.as_secs()).has(period.start))
            .collect();
        // The leader is gone from the moment at which the last of them went.
        let recent = causes
            .iter()
            .map(|it| it.start)
            .filter(|start| Period::at(*start).widened(0, MAX_DETECTION_DELAY.as_secs()).has(period.start));
        period.start = recent.max().unwrap_or(period.start);
        let mut episode = Episode::new(Kind::Election, "", period, "the managers had no leader".into());
        episode.broken = Some(Condition::Quorum);
        let troubles =
            records.witnesses.iter().filter(|it| records.may_manage(&it.name)).flat_map(|witness| {
                witness.troubles(period).into_iter().map(|trouble| format!("on {}, {trouble}", witness.name))
            });
        let mut reasons: Vec<_> = causes.iter().map(|it| it.what.clone()).collect();
        if reasons.is_empty() {
            reasons.extend(troubles);
        }
        episode.cause = Some(reasons.join("; ")).filter(|it| !it.is_empty());
        let present =
            records.nodes.iter().find(|node| at == last && node.manager.as_ref().is_some_and(|it| it.leader));
        let next = seen.iter().max_by_key(|it| it.period.last()).and_then(|it| it.next);
        let name =
            next.and_then(|id| raft_ids.get(id).cloned().or(present.map(|node| node.name.to_string())));
        episode.effects.extend(name.map(|name| format!("{name} was elected")));
        episode.evidence = seen.into_iter().map(|it| it.proof).collect();
        episode
    };
    elections.into_iter().enumerate().map(episode).collect()
}
