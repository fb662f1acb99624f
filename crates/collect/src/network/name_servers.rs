//! Probes the node's DNS servers, for `show NODE`.

use crate::host::os;
use crate::workloads::netns::probe_server;
use crate::{Artifact, ArtifactLocation, Session, join_all, millis};
use std::net::IpAddr;
use std::time::Instant;
use swarm_facts::artifact;
use swarm_facts::container::ServerAnswer;

const MAX_SERVERS: usize = 6;

pub(crate) async fn collect_name_servers(session: &Session) -> Vec<Artifact> {
    let place = ArtifactLocation::of::<artifact::NameServers>("a question to each DNS server");
    let Some(focus) = &session.options.focus else {
        return Vec::new();
    };
    let is_about_this_node =
        focus.trim_start_matches("node/") == os::hostname(&session.options.root);
    if !is_about_this_node {
        return Vec::new();
    }
    // Outside the node's network namespace, the answers would not be those that the node gets.
    if session.off_node_gap().is_some() {
        return Vec::new();
    }

    let mut servers: Vec<IpAddr> = Vec::new();
    if let Some(file) = session.fact::<artifact::ResolvConf>().await.peek() {
        servers.extend(
            file.servers
                .iter()
                .filter_map(|server| server.parse::<IpAddr>().ok()),
        );
    }
    for server in crate::workloads::netns::upstream_servers(session).await {
        if !servers.contains(&server) {
            servers.push(server);
        }
    }

    let probes = servers.into_iter().take(MAX_SERVERS).map(measure_server);
    vec![place.collected_as_json(&join_all(probes).await)]
}

async fn measure_server(addr: IpAddr) -> ServerAnswer {
    let began = Instant::now();
    let result = probe_server(addr)
        .await
        .map(|code| format!("{code:?}").to_ascii_uppercase());
    ServerAnswer {
        addr,
        result,
        took_ms: millis(began.elapsed()),
    }
}
