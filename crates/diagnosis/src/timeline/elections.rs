//! The times in which the managers had no leader.
//!
//! Each manager's log shows when that manager had none. Overlapping periods of several managers make one election.

use super::period::{Period, group_overlapping};
use super::records::{NodeHistory, Records};
use super::signs::SignKind;
use super::{Episode, EpisodeRecord, Kind};
use std::collections::BTreeMap;
use swarm_facts::SignedDuration;
use swarm_model::conditions::Condition;

/// The longest time until a manager notices that the leader is gone: twice the election timeout, and some time to spare.
const MAX_DETECTION_DELAY: SignedDuration = SignedDuration::from_secs(25);

/// A period in which one manager saw no leader.
struct Vacancy<'a> {
    manager: &'a str,
    period: Period,
    /// The raft ID of the next leader.
    next: Option<&'a str>,
    proof: EpisodeRecord,
}

pub(super) fn find(records: &Records<'_>, outages: &[Episode]) -> Vec<Episode> {
    let manager_outages: Vec<_> = outages
        .iter()
        .filter(|outage| {
            outage.breaks(Condition::Quorum) && records.may_be_manager(&outage.subject)
        })
        .collect();
    let mut vacancies: Vec<_> = records
        .histories
        .iter()
        .flat_map(|history| vacancies(history, records))
        .collect();

    // Drop the vacancies that began during the manager's own outage: it saw no leader, but the others may have had one.
    for outage in &manager_outages {
        vacancies.retain(|vacancy| {
            outage.subject != vacancy.manager || !outage.period().contains(vacancy.period.start)
        });
    }

    let names = names_by_raft_id(records);
    let present_leader = records
        .nodes
        .iter()
        .find(|node| node.is_leader())
        .map(|node| node.name.as_str());

    let mut episodes = Vec::new();
    let mut elections = group_overlapping(vacancies, |vacancy| vacancy.period)
        .into_iter()
        .peekable();
    while let Some((period, seen)) = elections.next() {
        let mut episode = election_episode(period, &manager_outages, records);
        // If no log names the winner of the last election, it must be the present leader.
        let unnamed_winner = if elections.peek().is_none() {
            present_leader
        } else {
            None
        };
        if let Some(latest) = seen.iter().max_by_key(|vacancy| vacancy.period.last())
            && let Some(id) = latest.next
            && let Some(name) = names.get(id).copied().or(unnamed_winner)
        {
            episode.effects.push(format!("{name} was elected"));
        }
        episode.evidence = seen.into_iter().map(|vacancy| vacancy.proof).collect();
        episodes.push(episode);
    }
    episodes
}

/// The periods in which one manager had no leader.
fn vacancies<'r>(history: &'r NodeHistory<'_>, records: &Records<'_>) -> Vec<Vacancy<'r>> {
    let mut vacancies = Vec::new();
    let mut ongoing = None;
    for sign in &history.signs {
        // A direct change of leader both begins and ends a vacancy, so it shows as an election without a length.
        if ongoing.is_none() && matches!(sign.kind, SignKind::LeaderLost | SignKind::LeaderChanged)
        {
            let period = Period {
                start: sign.at,
                end: None,
            };
            ongoing = Some(Vacancy {
                manager: &history.name,
                period,
                next: None,
                proof: history.proof(sign),
            });
        }
        if matches!(sign.kind, SignKind::LeaderChanged | SignKind::Elected)
            && let Some(mut ended) = ongoing.take()
        {
            ended.next = Some(sign.value);
            ended.period.end = Some(sign.at);
            vacancies.push(ended);
        }
    }

    // Managers list the nodes only while they have a leader, and a demoted manager never logs the end of its vacancy.
    let has_leader_now = !records.nodes.is_empty();
    if !has_leader_now && !is_demoted(history) {
        vacancies.extend(ongoing);
    }
    vacancies
}

fn is_demoted(former_manager: &NodeHistory<'_>) -> bool {
    former_manager.host.is_manager() == Ok(false)
}

/// Learns each manager's raft ID from its own log, where it is the second word of `raft.node: 470f… elected leader 33b3…`.
fn names_by_raft_id<'r>(records: &'r Records<'_>) -> BTreeMap<&'r str, &'r str> {
    let mut names = BTreeMap::new();
    for history in &records.histories {
        for sign in &history.signs {
            if matches!(sign.kind, SignKind::LeaderChanged | SignKind::Elected)
                && let Some(id) = sign.line.message.split(' ').nth(1)
            {
                names.insert(id, history.name.as_str());
            }
        }
    }
    names
}

/// The episode of one election. Its cause is the outage of a manager, else any trouble on one.
fn election_episode(mut period: Period, outages: &[&Episode], records: &Records<'_>) -> Episode {
    let noticed = period.start;
    let may_have_caused_election = |earlier: Period| {
        earlier
            .widened(0, MAX_DETECTION_DELAY.as_secs())
            .contains(noticed)
    };
    let causes: Vec<_> = outages
        .iter()
        .filter(|outage| may_have_caused_election(outage.period()))
        .collect();
    // The swarm lost its leader when the last of these managers went away.
    let starts = causes
        .iter()
        .map(|outage| outage.start)
        .filter(|start| may_have_caused_election(Period::at(*start)));
    period.start = starts.max().unwrap_or(noticed);

    let mut reasons: Vec<_> = causes.iter().map(|outage| outage.what.clone()).collect();
    if reasons.is_empty() {
        for manager in records
            .histories
            .iter()
            .filter(|history| records.may_be_manager(&history.name))
        {
            for trouble in manager.troubles(period) {
                reasons.push(format!("on {}, {trouble}", manager.name));
            }
        }
    }

    // An election concerns the whole swarm, and not one node or service.
    let no_subject = "";
    let mut episode = Episode::new(
        Kind::Election,
        no_subject,
        period,
        "the managers had no leader".into(),
    );
    episode.broken = Some(Condition::Quorum);
    episode.cause = (!reasons.is_empty()).then(|| reasons.join("; "));
    episode
}
