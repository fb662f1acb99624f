//! Decides which known regressions concern a host. Each `row` is one entry of `regressions.toml`.

use super::regressions::{REGRESSIONS, Regression, Trigger};
use crate::networks::gateway_bridge::GATEWAY;
use crate::{CheckResult, Evidence, Findings, Remedy, Target};
use swarm_catalogue::engine_version::EngineVersion;
use swarm_facts::engine::Info;
use swarm_facts::host::Protocol;
use swarm_facts::network::Network;
use swarm_facts::swarm::{DATA_PATH_PORT, LocalState, Node, NodeState};
use swarm_facts::{Gap, Host, Snapshot};

/// A regression that concerns a host.
pub struct RegressionMatch {
    pub row: &'static Regression,
    /// The affected version, such as `engine 28.2.2`.
    version: String,
    evidence: Evidence,
}

impl RegressionMatch {
    /// Returns a concern if the host is in a swarm, runs an affected version and meets the regression's condition.
    pub fn of(
        row: &'static Regression,
        host: &Host,
        snapshot: &Snapshot,
    ) -> Result<Option<Self>, Gap> {
        let info = host.info.get()?;
        if info.swarm.state != LocalState::Active {
            return Ok(None);
        }

        let Some(concern) = find_affected_version(row, host, snapshot)? else {
            return Ok(None);
        };
        Ok(meets_condition(row, host, info, snapshot)?.then_some(concern))
    }

    fn new<T>(row: &'static Regression, fact: &swarm_facts::Sourced<T>, version: String) -> Self {
        Self {
            row,
            evidence: Evidence::value(fact, &version),
            version,
        }
    }

    /// The summary for a finding that reports only the regression.
    fn summary(&self) -> String {
        format!(
            "{} has a known regression: {}",
            self.version, self.row.effect
        )
    }

    /// Names the regression as evidence in another finding, which shows its effect.
    pub fn as_explanation(&self) -> Evidence {
        let Regression {
            effect,
            source,
            fixed_in,
            ..
        } = self.row;
        let fixed = match fixed_in {
            Some(version) => format!("fixed in {version}"),
            None => "no fixed release is known".to_owned(),
        };

        let mut evidence = self.evidence.clone();
        if let Evidence::Value { shown, .. } = &mut evidence {
            *shown = format!(
                "{}: known regression, {fixed} ({source}): {effect}",
                self.version
            );
        }
        evidence
    }

    /// The upgrade that fixes the regression.
    pub fn remedy(&self, host: &Host) -> Remedy {
        let row = self.row;
        let fixed_in = row.fixed_in.as_deref().unwrap_or("a release that fixes it");
        let target = match row.condition {
            Trigger::EncryptedOverlayOfMixedVersions => {
                Target::Described("each node with such a version")
            }
            _ => Target::from(&host.name),
        };
        remedy!(
            "shared/upgrade-engine",
            target,
            fixed_in,
            source = row.source
        )
    }
}

/// Reports each of the wanted regressions that concerns the host.
pub fn report_concerns(
    wanted: fn(Trigger) -> bool,
    host: &Host,
    snapshot: &Snapshot,
    out: &mut Findings<'_>,
) -> CheckResult {
    // Without `docker info` no regression can be judged, so fail once rather than for each row.
    host.info.get()?;

    for row in REGRESSIONS.iter().filter(|row| wanted(row.condition)) {
        match RegressionMatch::of(row, host, snapshot) {
            Ok(None) => {}
            Ok(Some(concern)) => {
                let finding = out.report(host, concern.summary(), concern.evidence.clone());
                finding.remedy(concern.remedy(host));
                finding.known_error = Some(&row.id);
            }
            Err(gap) => out.inconclusive(host, gap),
        }
    }
    Ok(())
}

/// Finds the affected version: this host's engine or kernel, or the engine of a node that this host then cannot reach.
fn find_affected_version(
    row: &'static Regression,
    host: &Host,
    snapshot: &Snapshot,
) -> Result<Option<RegressionMatch>, Gap> {
    let version = host.version.get()?;
    let os = host.os.get()?;

    if affects_engine(row, &version.engine) {
        return Ok(Some(RegressionMatch::new(
            row,
            version,
            format!("engine {}", version.engine),
        )));
    }
    // This regression breaks the traffic between affected and unaffected engines, so it also concerns an unaffected host.
    if row.condition == Trigger::EncryptedOverlayOfMixedVersions {
        return find_affected_peer(row, host, snapshot);
    }
    Ok(row
        .has_kernel(&os.kernel)
        .then(|| RegressionMatch::new(row, os, format!("kernel {}", os.kernel))))
}

/// If this host has an encrypted overlay, finds another node with an affected engine.
fn find_affected_peer(
    row: &'static Regression,
    host: &Host,
    snapshot: &Snapshot,
) -> Result<Option<RegressionMatch>, Gap> {
    if !has_encrypted_overlay(host)? {
        return Ok(None);
    }

    let nodes = match snapshot.nodes.get() {
        Ok(nodes) => nodes,
        // A worker has no node list.
        Err(gap) if !gap.why.is_inconclusive() => return Ok(None),
        Err(gap) => return Err(gap),
    };

    let node = nodes_with_known_engine(nodes).find(|node| affects_engine(row, &node.engine));
    Ok(node.map(|node| {
        RegressionMatch::new(
            row,
            nodes,
            format!("engine {} of {}", node.engine, node.name),
        )
    }))
}

/// The nodes whose engine version can be trusted. The entry of a node that is down may be stale.
fn nodes_with_known_engine(nodes: &[Node]) -> impl Iterator<Item = &Node> {
    nodes.iter().filter(|node| {
        node.state == NodeState::Ready && EngineVersion::parse(&node.engine).is_some()
    })
}

fn affects_engine(row: &Regression, version: &str) -> bool {
    EngineVersion::parse(version).is_some_and(|version| row.has_engine(version))
}

fn meets_condition(
    row: &Regression,
    host: &Host,
    info: &Info,
    snapshot: &Snapshot,
) -> Result<bool, Gap> {
    Ok(match row.condition {
        Trigger::Always => true,
        // A worker cannot count the nodes, but its swarm has at least a manager as well.
        Trigger::SeveralNodes => !info.swarm.control_available || info.swarm.node_count > 1,
        Trigger::PublishedPort => {
            let services = snapshot.services.get()?;
            services
                .iter()
                .flat_map(|service| &service.ports)
                .any(|port| port.ingress)
        }
        Trigger::PublishedUdpPort => {
            let services = snapshot.services.get()?;
            let mut ports = services.iter().flat_map(|service| &service.ports);
            ports.any(|port| port.ingress && port.protocol == Some(Protocol::Udp))
        }
        Trigger::EncryptedOverlay => has_encrypted_overlay(host)?,
        Trigger::EncryptedOverlayOfMixedVersions => {
            has_encrypted_overlay(host)? && affects_only_some(row, snapshot.nodes.get()?)
        }
        Trigger::EncryptedOverlayOnCustomPort => {
            // 0 stands for the default port.
            has_encrypted_overlay(host)?
                && !matches!(snapshot.cluster.get()?.data_path_port, 0 | DATA_PATH_PORT)
        }
        Trigger::Ipv6Address => info.swarm.node_addr.is_some_and(|addr| addr.is_ipv6()),
        // The engine creates the networks `bridge` and `docker_gwbridge` itself, so only others are a user's.
        Trigger::LocalNetwork => host.networks.get()?.iter().any(|network| {
            network.driver == "bridge" && !["bridge", GATEWAY].contains(&network.name.as_str())
        }),
        Trigger::EqualSubnets => has_duplicate_overlay_subnet(host.networks.get()?),
        Trigger::SeveralManagers => info.swarm.control_available && info.swarm.managers.len() > 1,
        Trigger::Autolock => snapshot.cluster.get()?.autolock,
        Trigger::Alias => snapshot
            .services
            .get()?
            .iter()
            .any(|service| !service.network_aliases.is_empty()),
        Trigger::PlacementPreference => snapshot
            .services
            .get()?
            .iter()
            .any(|service| !service.placement.spread_over.is_empty()),
        // Every service is taken to get its image from a registry.
        Trigger::RegistryImage => !snapshot.services.get()?.is_empty(),
        Trigger::ProxyForManagers => reaches_manager_through_proxy(info),
        // Such a regression is reported only after the engine has crashed.
        Trigger::Panic => false,
    })
}

fn has_encrypted_overlay(host: &Host) -> Result<bool, Gap> {
    Ok(host.networks.get()?.iter().any(|network| network.encrypted))
}

fn affects_only_some(row: &Regression, nodes: &[Node]) -> bool {
    let is_affected = |node: &Node| affects_engine(row, &node.engine);
    nodes_with_known_engine(nodes).any(is_affected)
        && !nodes_with_known_engine(nodes).all(is_affected)
}

fn has_duplicate_overlay_subnet(networks: &[Network]) -> bool {
    let overlays = networks
        .iter()
        .filter(|network| network.driver == "overlay");
    let mut subnets: Vec<&String> = overlays.flat_map(|network| &network.subnets).collect();
    subnets.sort();
    subnets.windows(2).any(|pair| pair[0] == pair[1])
}

fn reaches_manager_through_proxy(info: &Info) -> bool {
    let proxy = &info.proxy;
    if proxy.http.is_empty() && proxy.https.is_empty() {
        return false;
    }

    // The affected engines are older than Go 1.11, which began to take subnets as exceptions.
    let exceptions: Vec<&str> = proxy.bypass.split(',').map(str::trim).collect();
    info.swarm
        .managers
        .iter()
        .any(|manager| !exceptions.contains(&manager.addr.ip().to_string().as_str()))
}
