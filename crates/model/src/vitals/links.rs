//! Whether two nodes exchange gossip and overlay packets. Each kind of traffic gets a [`Vital`], which is a health with its evidence.

use super::{Channel, Component, Health, Vital};
use crate::conditions::State;
use crate::conditions::observe::Observer;
use crate::links::overlay_echo::{JOIN_GRACE, Joins, REJOIN_GRACE, is_up};
use crate::links::path_tests::test_path;
use crate::links::table::paths_with_data_path;
use crate::links::tested::{self, Layer};
use crate::{CheckContext, Path};
use swarm_facts::Host;
use swarm_facts::link::Outcome;

/// Up to this many examined nodes, every link is kept. Above it, only the broken ones and a sample of the others are.
const MAX_UNSAMPLED_NODES: usize = 64;
/// The size of that sample for each node.
const SAMPLE_SIZE: usize = 12;

const CHANNELS: [(Layer, Channel); 4] = [
    (Layer::Manager, Channel::Manager),
    (Layer::GossipTcp, Channel::GossipTcp),
    (Layer::GossipUdp, Channel::GossipUdp),
    (Layer::Vxlan, Channel::Overlay),
];

/// The links of a host, thinned out in a large swarm to limit the use of memory.
pub fn sampled_links(host: &Host, ctx: &CheckContext<'_>, node_count: usize) -> Vec<Vital> {
    let mut links = measure(host, ctx);
    if node_count > MAX_UNSAMPLED_NODES {
        let rest = links.split_off(SAMPLE_SIZE.min(links.len()));
        links.extend(
            rest.into_iter()
                .filter(|link| link.health == Health::Broken),
        );
        links.shrink_to_fit();
    }
    links
}

pub(super) fn measure(host: &Host, ctx: &CheckContext<'_>) -> Vec<Vital> {
    let (Ok(probes), Ok(paths)) = (host.probes.get(), paths_with_data_path(host)) else {
        return Vec::new();
    };

    let mut vitals = Vec::new();
    for path in &paths {
        let to = ctx.name_of_peer(path.reach.peer);
        let tests = test_path(host, path, ctx.thresholds).paths;
        let answers_over_overlay = tests
            .iter()
            .any(|test| test.layer == Layer::Vxlan && test.state == tested::State::Proven);

        for (layer, channel) in CHANNELS {
            let Some(test) = tests.iter().find(|test| test.layer == layer) else {
                continue;
            };
            let health = match test.state {
                // This peer has no such channel.
                tested::State::None => continue,
                tested::State::Proven => Health::Holds,
                tested::State::Unknown => Health::NotTried,
                tested::State::Refuted => {
                    health_after_lost_probe(host, path, channel, answers_over_overlay, ctx)
                }
            };

            let part = Component::Link {
                from: host.name.clone(),
                to: to.clone(),
                channel,
            };
            let mut vital =
                Vital::new(part, Observer::on(host), &probes.source).with_health(health, &test.why);
            if test.state == tested::State::Refuted {
                vital.record_hop(
                    vital.component.condition(),
                    vital.component.subject(),
                    State::Broken,
                    &test.why,
                );
            }
            vitals.push(vital);
        }
    }
    vitals
}

/// A node that is down or has just come back loses probes too, so the link is broken only if the node is known to be up.
fn health_after_lost_probe(
    host: &Host,
    path: &Path<'_>,
    channel: Channel,
    answers_over_overlay: bool,
    ctx: &CheckContext<'_>,
) -> Health {
    let reach = &path.reach;
    let is_engine_up = reach.engine_answers() || answers_over_overlay;
    let is_blocked = |outcome: Option<&Outcome>| {
        is_engine_up && outcome.is_some_and(|outcome| reach.is_blocked(outcome))
    };

    match channel {
        Channel::Manager if is_blocked(reach.manager()) => Health::Broken,
        Channel::GossipTcp if is_blocked(reach.gossip()) => Health::Broken,
        Channel::Overlay if is_up(reach) && path.echoes.is_silent() => {
            let joins = host
                .log
                .get()
                .map(|log| Joins::lately(log, ctx.snapshot.taken, JOIN_GRACE, REJOIN_GRACE));
            let has_just_joined =
                joins.is_ok_and(|joins| joins.too_early(Some(reach.peer.addr)).is_some());
            if has_just_joined {
                Health::Starting
            } else {
                Health::Broken
            }
        }
        // Either the guards above found no proof that the peer is up and blocked, or the channel is UDP gossip, whose silence
        // is never taken as proof.
        _ => Health::NotTried,
    }
}
