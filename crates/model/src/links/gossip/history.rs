//! When the other nodes came and went, by the log of one node.

use super::gossip_members;
use std::collections::BTreeMap;
use std::net::IpAddr;
use swarm_facts::log::{Level, Log};
use swarm_facts::swarm::GOSSIP_PORT;
use swarm_facts::{SignedDuration, Timestamp};

/// The longest pause between two lines about the same silence.
const MAX_PAUSE: SignedDuration = SignedDuration::from_secs(90);

/// What the log of one node says about an address in gossip. An engine takes a new name there at each start.
#[derive(Default)]
pub(crate) struct GossipHistory<'a> {
    name: &'a str,
    /// When it joined under its present name.
    pub(crate) joined: Option<Timestamp>,
    pub(crate) had_other_name: bool,
    /// When it first left under that name, unless it is in gossip now. A path that comes and goes does not renew it.
    pub(crate) left: Option<Timestamp>,
    departures: u32,
    /// When a connection to its manager port last failed.
    pub(crate) last_failed_dial: Option<Timestamp>,
    /// The first and the last line of the latest stretch in which it did not answer.
    silent: Option<(Timestamp, Timestamp)>,
}

impl GossipHistory<'_> {
    fn note_silence(&mut self, at: Timestamp) {
        let ongoing = self
            .silent
            .filter(|(_, last)| at.duration_since(*last) < MAX_PAUSE);
        self.silent = Some((ongoing.map_or(at, |(first, _)| first), at));
    }

    pub(crate) fn gone_since(&self) -> Option<Timestamp> {
        self.left.or(self.silent.map(|(first, _)| first))
    }
}

/// The history of each address since the engine last started.
pub(crate) fn gossip_since_start(log: &Log) -> BTreeMap<IpAddr, GossipHistory<'_>> {
    let start = log
        .lines
        .iter()
        .rposition(|line| line.is_engine_start())
        .unwrap_or(0);
    let mut by_address: BTreeMap<IpAddr, GossipHistory<'_>> = BTreeMap::new();
    for line in log.lines.iter().skip(start) {
        let Some(at) = line.at else { continue };
        if let Some(name) = gossip_members::suspect(&line.message)
            && let Some(history) = by_address.values_mut().find(|history| history.name == name)
        {
            history.note_silence(at);
        }
        if line.level >= Level::Error
            && let Some((manager, _)) = line.dialled().filter(|(to, _)| to.port() != GOSSIP_PORT)
            && let Some(history) = by_address.get_mut(&manager.ip())
        {
            history.note_silence(at);
            history.last_failed_dial = Some(at);
        }
        let Some(event) = gossip_members::event(&line.message) else {
            continue;
        };
        let history = by_address
            .entry(event.addr)
            .or_insert_with(|| GossipHistory {
                name: event.member,
                joined: line.at,
                ..GossipHistory::default()
            });
        match (event.member == history.name, event.joined) {
            (true, true) => history.left = None,
            (true, false) => {
                history.departures += 1;
                history.left = if history.departures == 1 {
                    line.at
                } else {
                    None
                };
            }
            (false, true) => {
                *history = GossipHistory {
                    name: event.member,
                    joined: line.at,
                    had_other_name: true,
                    ..GossipHistory::default()
                };
            }
            // The old name of a node that has already returned.
            (false, false) => {}
        }
    }
    by_address
}
