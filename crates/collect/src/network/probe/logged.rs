//! Retries the gossip connections that the engine has logged as failed. A worker may know another worker only from such a line.

use super::tcp;
use crate::{Artifact, ArtifactLocation, Session, join_all};
use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use swarm_facts::link::Outcome;
use swarm_facts::log::Program;
use swarm_facts::swarm::GOSSIP_PORT;
use swarm_facts::{FactGroup, SignedDuration, Timestamp, artifact};

const MAX_LINE_AGE: SignedDuration = SignedDuration::from_mins(3);
const MAX_ADDRESSES: usize = 8;

pub(crate) async fn collect_gossip_reopened(session: &Session) -> Vec<Artifact> {
    // The probes must leave from the node, and are not worth reading a log that the run does not need.
    if session.off_node_gap().is_some() || !session.options.needs.contains(&FactGroup::EngineLog) {
        return Vec::new();
    }

    // Parsing a busy log takes longer than the rest of a run, so first search its raw text for the port.
    let port = format!(":{GOSSIP_PORT}");
    let mut texts = session
        .artifacts(FactGroup::EngineLog)
        .await
        .iter()
        .flat_map(|log| &log.content);
    if !texts.any(|text| memchr::memmem::find(text, port.as_bytes()).is_some()) {
        return Vec::new();
    }

    let log = session.fact::<artifact::EngineLog>().await;
    let now = Timestamp::now();
    let lines = log.peek().into_iter().flat_map(|log| &log.lines);
    let recent = lines
        .filter(|line| line.program == Program::Engine && line.age(now) <= MAX_LINE_AGE.as_secs());
    let mut dialled: BTreeSet<SocketAddr> = recent
        .filter_map(|line| line.dialled())
        .map(|(addr, _reason)| addr)
        .collect();

    // The known peers get a probe of their gossip port anyway.
    let probed = session.peer_addresses().await;
    dialled.retain(|addr| addr.port() == GOSSIP_PORT && !probed.contains(&addr.ip()));
    if dialled.is_empty() {
        return Vec::new();
    }

    let probes = dialled.into_iter().take(MAX_ADDRESSES).map(async |addr| {
        let outcome = tcp::connect_despite_loss(addr, session.options.probe_deadline).await;
        (outcome == Outcome::Open).then_some(addr.ip())
    });
    let open: BTreeSet<IpAddr> = join_all(probes).await.into_iter().flatten().collect();
    let place = ArtifactLocation::of::<artifact::GossipReopened>(
        "connections to addresses in the engine's log",
    );
    vec![place.collected_as_json(&open)]
}
