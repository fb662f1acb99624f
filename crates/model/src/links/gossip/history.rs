//! When the other nodes joined and left gossip, according to one node's log.

use super::gossip_members::{self, Event};
use std::collections::BTreeMap;
use std::net::IpAddr;
use swarm_facts::log::{Level, Log};
use swarm_facts::swarm::GOSSIP_PORT;
use swarm_facts::{SignedDuration, Timestamp};

/// The longest pause between two lines about the same silence.
const MAX_PAUSE: SignedDuration = SignedDuration::from_secs(90);

/// The history of the peer at one address. An engine takes a new gossip name at each start.
#[derive(Default)]
pub(crate) struct GossipHistory<'a> {
    name: &'a str,
    /// When the peer joined under its present name.
    pub(crate) joined: Option<Timestamp>,
    pub(crate) had_other_name: bool,
    /// When the peer left, if it has left exactly once under this name and has not returned. A flapping path does not count.
    pub(crate) left: Option<Timestamp>,
    departures: u32,
    /// When a connection to its manager port last failed.
    pub(crate) last_failed_dial: Option<Timestamp>,
    /// The start and the end of the latest period in which the peer did not answer.
    silent: Option<(Timestamp, Timestamp)>,
}

impl<'a> GossipHistory<'a> {
    fn new(name: &'a str, joined: Timestamp) -> Self {
        Self {
            name,
            joined: Some(joined),
            ..Self::default()
        }
    }

    fn note_silence(&mut self, at: Timestamp) {
        let start = match self.silent {
            Some((start, end)) if at.duration_since(end) < MAX_PAUSE => start,
            _ => at,
        };
        self.silent = Some((start, at));
    }

    fn note_event(&mut self, event: &Event<'a>, at: Timestamp) {
        if event.member != self.name {
            // A join under another name means that the engine has restarted. A departure under another name is ignored, because it
            // is about the old name of a node that has already returned.
            if event.joined {
                *self = Self::new(event.member, at);
                self.had_other_name = true;
            }
        } else if event.joined {
            self.left = None;
        } else {
            self.departures += 1;
            self.left = (self.departures == 1).then_some(at);
        }
    }

    /// When the peer left gossip, or else when its latest silence began.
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

        if let Some(name) = gossip_members::suspected_member(&line.message)
            && let Some(history) = by_address.values_mut().find(|history| history.name == name)
        {
            history.note_silence(at);
        }

        // Besides the gossip port, an engine dials only the manager port of another node.
        if line.level >= Level::Error
            && let Some((manager, _)) = line.dialled().filter(|(to, _)| to.port() != GOSSIP_PORT)
            && let Some(history) = by_address.get_mut(&manager.ip())
        {
            history.note_silence(at);
            history.last_failed_dial = Some(at);
        }

        if let Some(event) = gossip_members::parse_gossip_event(&line.message) {
            by_address
                .entry(event.addr)
                .or_insert_with(|| GossipHistory::new(event.member, at))
                .note_event(&event, at);
        }
    }
    by_address
}
