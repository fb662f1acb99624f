//! Distinguishes a missing forwarding entry from an overlay that is changing. The engine's endpoints are listed first and the
//! kernel's tables are read a moment later, so the two can differ without a fault.

use crate::Session;
use crate::engine::api::inspect_network_again;
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;
use swarm_facts::network::{EndpointRecord, Network};
use swarm_facts::overlay::DataPlane;
use swarm_facts::{GapReason, SignedDuration, Timestamp};

/// Within this time after it has removed an endpoint's entries from the kernel, the engine stops listing the endpoint.
const CATCH_UP: Duration = Duration::from_millis(200);

/// The engine lists a new overlay first, and has made its namespaces within this time.
const SETUP_GRACE: SignedDuration = SignedDuration::from_secs(30);

/// A failure to probe a new overlay only means that the engine is still setting it up.
pub(super) fn reason_for(network: &Network, failure: GapReason) -> GapReason {
    let age = network
        .created
        .map(|created| Timestamp::now().duration_since(created));
    let is_new = age.is_some_and(|age| age.abs() < SETUP_GRACE);

    match failure {
        GapReason::Unreachable { .. } if is_new => GapReason::Starting {
            what: format!(
                "the engine is still setting up the network {}",
                network.name
            ),
        },
        failure => failure,
    }
}

/// Fails if the entries that the data plane lacks may belong to endpoints that were just being removed.
pub(super) async fn confirm(
    session: &Session,
    network: &Network,
    plane: DataPlane,
    skipped: &BTreeSet<IpAddr>,
) -> Result<DataPlane, GapReason> {
    let lacking = records_without_entry(network, &plane, skipped);
    if lacking.is_empty() {
        return Ok(plane);
    }
    // A node stays on the ingress network, whatever its tasks do.
    if network.ingress {
        return Ok(plane);
    }
    // A node that was not probed is absent from `plane.peers` even if it has an entry, so `lacking` proves nothing.
    if plane.not_probed > 0 {
        return Ok(plane);
    }

    tokio::time::sleep(CATCH_UP).await;
    match inspect_network_again(session, network).await {
        Some(later) if still_lists(&later, &lacking) => Ok(plane),
        _ => Err(GapReason::Undecidable {
            what: format!(
                "the endpoints of {} may have changed while it was probed",
                network.name
            ),
        }),
    }
}

/// The endpoints on other nodes to which no forwarding entry leads.
fn records_without_entry<'a>(
    network: &'a Network,
    plane: &DataPlane,
    skipped: &BTreeSet<IpAddr>,
) -> Vec<&'a EndpointRecord> {
    let records = network.records.as_deref().unwrap_or_default();
    // The load balancers of all nodes have the same name, `NETWORK-endpoint`, so only a container shows which node this is.
    let local = records.iter().find(|record| {
        let is_balancer = record.name.ends_with("-endpoint");
        !is_balancer && network.endpoints.contains(&record.name)
    });
    let this_node = local.and_then(|record| record.host);

    let lacks_entry = |node: IpAddr| {
        Some(node) != this_node
            && !skipped.contains(&node)
            && plane.peers.iter().all(|peer| peer.node != node)
    };
    records
        .iter()
        .filter(|record| record.host.is_some_and(lacks_entry))
        .collect()
}

fn still_lists(network: &Network, records: &[&EndpointRecord]) -> bool {
    let listed = network.records.as_deref().unwrap_or_default();
    let is_this_node_attached = !network.endpoints.is_empty();
    is_this_node_attached && records.iter().all(|record| listed.contains(record))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_entry_is_missing_only_while_both_nodes_stay_on_the_network() {
        let record = |name: &str, node: u8| EndpointRecord {
            service: String::new(),
            name: name.into(),
            addr: [10, 0, 1, node].into(),
            host: Some([192, 0, 2, node].into()),
        };
        let network = |records: &[EndpointRecord]| Network {
            endpoints: vec!["app-endpoint".into(), "web".into()],
            records: Some(records.to_vec()),
            ..Network::default()
        };
        let records = [
            record("web", 1),
            record("app-endpoint", 1),
            record("app-endpoint", 2),
            record("db", 2),
        ];
        let plane = DataPlane {
            vni: 4097,
            port: 4789,
            mtu: 1450,
            peers: vec![],
            not_probed: 0,
            unforwarded: vec![],
        };
        let before = network(&records);
        let lacking = records_without_entry(&before, &plane, &BTreeSet::new());
        assert_eq!(lacking, [&records[2], &records[3]]);
        assert!(still_lists(&before, &lacking));
        assert!(!still_lists(&network(&records[..3]), &lacking));
        assert!(!still_lists(
            &Network {
                endpoints: vec![],
                ..before.clone()
            },
            &lacking
        ));
    }
}
