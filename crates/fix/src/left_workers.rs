//! Finds a worker that the managers still list, although it is a manager of another swarm by now.

use crate::api::{items, text};
use crate::context::FixContext;
use futures_util::future::join_all;
use serde_json::Value;
use std::net::SocketAddr;
use std::time::Duration;
use swarm_facts::swarm::MANAGER_PORT;
use swarm_forecast::Impact;

/// For the list, which hangs without a leader, and for each connection.
const LIMIT: Duration = Duration::from_secs(1);

/// A firewall rule for the swarm's nodes would let such a machine in.
pub(crate) async fn add_impacts(impacts: &mut Vec<Impact>, context: &FixContext<'_>) {
    let edits_firewall = impacts
        .iter()
        .any(|impact| matches!(impact, Impact::EditFirewall(_)));
    // A request would start a stopped engine through its socket.
    if !edits_firewall || context.system.engine_pid().is_none() {
        return;
    }
    let listed = async {
        // The engine of a worker would log the request as an error.
        let is_manager = context.get("/info").await.ok()?["Swarm"]["ControlAvailable"] == true;
        is_manager.then_some(context.get("/nodes"))?.await.ok()
    };
    let Ok(Some(nodes)) = tokio::time::timeout(LIMIT, listed).await else {
        return;
    };
    let is_down_worker =
        |node: &&Value| node["Status"]["State"] == "down" && node["ManagerStatus"].is_null();
    let doubts = items(&nodes).filter(is_down_worker).map(async |node| {
        let addr = SocketAddr::new(text(&node["Status"]["Addr"]).parse().ok()?, MANAGER_PORT);
        context.system.connect(addr, LIMIT).await.ok()?;
        Some(Impact::Unknown(format!(
            "the worker {} is down, and accepts connections as a manager does. It may have left for another swarm, and the rule may let it in",
            text(&node["Description"]["Hostname"])
        )))
    });
    impacts.extend(join_all(doubts).await.into_iter().flatten());
}
