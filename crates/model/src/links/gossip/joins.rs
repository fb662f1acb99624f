//! Nodes that joined gossip so recently that their overlay endpoints may not have arrived yet.
//!
//! A *refutation* is the message with which a node tells the others that it is alive, after they have suspected it.

use super::gossip_datagrams::member_without_udp;
use super::gossip_members;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use swarm_catalogue::{ErrorClass, has_error};
use swarm_facts::log::Log;
use swarm_facts::{Gap, SignedDuration, Sourced, Timestamp};

/// How long a node that joins gossip may take to exchange endpoints with the others. The longest time seen was 2.5 s.
pub const JOIN_GRACE: SignedDuration = SignedDuration::from_secs(10);

/// How long the exchange may take for a node that gossip had given up. Its endpoints were forgotten, and come back with the bulk
/// sync that each node does with one other node every 30 s.
pub const REJOIN_GRACE: SignedDuration = SignedDuration::from_secs(45);

/// The nodes whose endpoints may still be on the way.
pub struct Joins<'a> {
    log: &'a Sourced<Log>,
    /// The seconds since each node joined.
    age_by_addr: BTreeMap<IpAddr, i64>,
    /// The seconds since this node last learned that others had given it up. Any of them may have forgotten its endpoints.
    refutation_age: Option<i64>,
}

impl<'a> Joins<'a> {
    /// Finds the joins within `join_grace`, or within `rejoin_grace` for a node that had left. Just after this engine has started,
    /// that includes all nodes.
    ///
    /// Source: moby `daemon/libnetwork/networkdb/event_delegate.go`, `NotifyJoin`, `NotifyLeave`; memberlist `state.go`,
    /// `refute`.
    pub fn lately(
        log: &'a Sourced<Log>,
        now: Timestamp,
        join_grace: SignedDuration,
        rejoin_grace: SignedDuration,
    ) -> Self {
        let mut joins = Self {
            log,
            age_by_addr: BTreeMap::new(),
            refutation_age: None,
        };
        let mut departed = BTreeSet::new();
        let mut failed_probe_ages = Vec::new();

        for line in &log.lines {
            let Some(logged) = line.at else { continue };
            let age = now.as_second() - logged.as_second();

            if is_failed_probe(&line.message) {
                failed_probe_ages.push(age);
            }
            if age <= rejoin_grace.as_secs()
                && has_error(ErrorClass::Refutation, &line.message)
                && was_cut_off(&failed_probe_ages, age)
            {
                joins.refutation_age = Some(age);
            }

            if let Some(event) = gossip_members::parse_gossip_event(&line.message) {
                // A node that had left needs longer, because its endpoints were forgotten.
                let grace = if departed.contains(&event.addr) {
                    rejoin_grace
                } else {
                    join_grace
                };
                if !event.joined {
                    departed.insert(event.addr);
                } else if age <= grace.as_secs() {
                    joins.age_by_addr.insert(event.addr, age);
                }
            }
        }
        joins
    }

    /// Returns a gap if it is too early to blame a silent node, so that `--wait` runs again.
    /// If the node's advertised address is unknown, any recent join counts.
    pub fn too_early(&self, node: Option<IpAddr>) -> Option<Gap> {
        let join_age = match node {
            Some(node) => self.age_by_addr.get(&node),
            None => self.age_by_addr.values().min(),
        };
        let age = join_age.copied().or(self.refutation_age)?;

        let reason = format!(
            "the node joined gossip {age} s ago and its overlay entries may still be on the way"
        );
        Some(self.log.starting(reason))
    }
}

fn is_failed_probe(message: &str) -> bool {
    member_without_udp(message).is_some() || gossip_members::suspected_member(message).is_some()
}

/// A busy node is suspected now and then, refutes that at once, and keeps its endpoints. So a refutation counts only if this node
/// also failed to reach others shortly before.
fn was_cut_off(failed_probe_ages: &[i64], refutation_age: i64) -> bool {
    const MIN_FAILED_PROBES: usize = 2;
    const WINDOW: SignedDuration = SignedDuration::from_secs(30);

    let shortly_before = failed_probe_ages
        .iter()
        .filter(|age| **age - refutation_age <= WINDOW.as_secs());
    shortly_before.count() >= MIN_FAILED_PROBES
}
