//! Which known regressions concern a host.

use super::regressions::{Condition, REGRESSIONS, Regression};
use crate::networks::gateway_bridge::GATEWAY;
use crate::{CheckResult, Evidence, Findings, Remedy, Subject, Target};
use std::collections::BTreeSet;
use swarm_catalogue::engine_version::EngineVersion;
use swarm_facts::engine::Info;
use swarm_facts::host::Protocol;
use swarm_facts::swarm::{LocalState, Node, NodeState};
use swarm_facts::{Gap, Host, Snapshot};

/// A regression that concerns a host.
pub struct Concern {
    pub row: &'static Regression,
    /// The version that has it, such as `engine 28.2.2`.
    version: String,
    evidence: Evidence,
}

impl Concern {
    /// Whether a member of a swarm runs a version with the regression, and meets its condition.
    pub fn of(
        row: &'static Regression,
        host: &Host,
        snapshot: &Snapshot,
    ) -> Result<Option<Self>, Gap> {
        let info = host.info.get()?;
        if info.swarm.state != LocalState::Active {
            return Ok(None);
        }
        let Some(concern) = affected(row, host, snapshot)? else {
            return Ok(None);
        };
        Ok(applies(row, host, info, snapshot)?.then_some(concern))
    }

    fn new<T>(row: &'static Regression, seen: &swarm_facts::Sourced<T>, version: String) -> Self {
        Self {
            row,
            evidence: Evidence::value(seen, &version),
            version,
        }
    }

    /// The summary of a finding about nothing but the regression.
    fn summary(&self) -> String {
        format!(
            "{} has a known regression: {}",
            self.version, self.row.effect
        )
    }

    /// The evidence for a finding that shows its effect.
    pub fn as_explanation(&self) -> Evidence {
        let Regression {
            effect,
            source,
            fixed_in,
            ..
        } = self.row;
        let fixed = fixed_in
            .as_ref()
            .map_or("no fixed release is known".to_owned(), |version| {
                format!("fixed in {version}")
            });
        let mut evidence = self.evidence.clone();
        if let Evidence::Value { shown, .. } = &mut evidence {
            *shown = format!(
                "{}: known regression, {fixed} ({source}): {effect}",
                self.version
            );
        }
        evidence
    }

    /// The upgrade that ends it.
    pub fn remedy(&self, host: &Host) -> Remedy {
        let row = self.row;
        let fixed_in = row.fixed_in.as_deref().unwrap_or("a release that fixes it");
        let site = match row.condition {
            Condition::EncryptedOverlayOfMixedVersions => {
                Target::Described("each node with such a version")
            }
            _ => Target::from(&host.name),
        };
        remedy!("shared/upgrade-engine", site, fixed_in, source = row.source)
    }
}

/// Reports each of the wanted regressions that concerns the host.
pub fn report_concerns(
    wanted: fn(Condition) -> bool,
    host: &Host,
    snapshot: &Snapshot,
    out: &mut Findings<'_>,
) -> CheckResult {
    let subject = || Subject::Node(host.name.clone());
    host.info.get()?;
    for row in REGRESSIONS.iter().filter(|row| wanted(row.condition)) {
        match Concern::of(row, host, snapshot) {
            Ok(None) => {}
            Ok(Some(concern)) => {
                let finding = out.report(subject(), concern.summary(), concern.evidence.clone());
                finding.remedy(concern.remedy(host)).known_error = Some(&row.id);
            }
            Err(gap) => out.inconclusive(subject(), gap),
        }
    }
    Ok(())
}

/// The version that has the regression, if this host runs it, or a node that this host then cannot reach.
fn affected(
    row: &'static Regression,
    host: &Host,
    snapshot: &Snapshot,
) -> Result<Option<Concern>, Gap> {
    let version = host.version.get()?;
    let os = host.os.get()?;
    if has_engine(row, &version.engine) {
        return Ok(Some(Concern::new(
            row,
            version,
            format!("engine {}", version.engine),
        )));
    }
    if row.condition == Condition::EncryptedOverlayOfMixedVersions {
        return affected_peer(row, host, snapshot);
    }
    Ok(row
        .has_kernel(&os.kernel)
        .then(|| Concern::new(row, os, format!("kernel {}", os.kernel))))
}

/// The version of another node that has the regression, where this host has an encrypted overlay.
fn affected_peer(
    row: &'static Regression,
    host: &Host,
    snapshot: &Snapshot,
) -> Result<Option<Concern>, Gap> {
    if !host.networks.get()?.iter().any(|network| network.encrypted) {
        return Ok(None);
    }
    let nodes = match snapshot.nodes.get() {
        Ok(nodes) => nodes,
        // A worker has no node list.
        Err(gap) if !gap.why.is_inconclusive() => return Ok(None),
        Err(gap) => return Err(gap),
    };
    let node = ready(nodes).find(|node| has_engine(row, &node.engine));
    Ok(node.map(|node| {
        Concern::new(
            row,
            nodes,
            format!("engine {} of {}", node.engine, node.name),
        )
    }))
}

/// The nodes whose version is the present one: the entry of a node that is down may be stale.
fn ready(nodes: &[Node]) -> impl Iterator<Item = &Node> {
    nodes.iter().filter(|node| {
        node.state == NodeState::Ready && EngineVersion::parse(&node.engine).is_some()
    })
}

fn has_engine(row: &Regression, version: &str) -> bool {
    EngineVersion::parse(version).is_some_and(|version| row.has_engine(version))
}

/// Whether the condition of a regression holds here.
fn applies(row: &Regression, host: &Host, info: &Info, snapshot: &Snapshot) -> Result<bool, Gap> {
    let encrypted = || -> Result<bool, Gap> {
        Ok(host.networks.get()?.iter().any(|network| network.encrypted))
    };
    Ok(match row.condition {
        Condition::Always => true,
        Condition::SeveralNodes => !info.swarm.control_available || info.swarm.node_count > 1,
        Condition::PublishedPort => {
            let services = snapshot.services.get()?;
            services
                .iter()
                .flat_map(|service| &service.ports)
                .any(|port| port.ingress)
        }
        Condition::PublishedUdpPort => {
            let services = snapshot.services.get()?;
            let mut ports = services.iter().flat_map(|service| &service.ports);
            ports.any(|port| port.ingress && port.protocol == Some(Protocol::Udp))
        }
        Condition::EncryptedOverlay => encrypted()?,
        Condition::EncryptedOverlayOfMixedVersions => {
            encrypted()? && {
                let nodes = snapshot.nodes.get()?;
                ready(nodes)
                    .map(|node| has_engine(row, &node.engine))
                    .collect::<BTreeSet<_>>()
                    .len()
                    > 1
            }
        }
        Condition::EncryptedOverlayOnCustomPort => {
            encrypted()? && !matches!(snapshot.cluster.get()?.data_path_port, 0 | 4789)
        }
        Condition::Ipv6Address => info.swarm.node_addr.is_some_and(|addr| addr.is_ipv6()),
        Condition::LocalNetwork => host.networks.get()?.iter().any(|network| {
            network.driver == "bridge" && !["bridge", GATEWAY].contains(&network.name.as_str())
        }),
        Condition::EqualSubnets => {
            let networks = host.networks.get()?;
            let overlays = networks
                .iter()
                .filter(|network| network.driver == "overlay");
            let mut subnets: Vec<&String> = overlays.flat_map(|network| &network.subnets).collect();
            subnets.sort();
            subnets.windows(2).any(|pair| pair.first() == pair.last())
        }
        Condition::SeveralManagers => info.swarm.control_available && info.swarm.managers.len() > 1,
        Condition::Autolock => snapshot.cluster.get()?.autolock,
        Condition::Alias => snapshot
            .services
            .get()?
            .iter()
            .any(|service| !service.network_aliases.is_empty()),
        Condition::PlacementPreference => snapshot
            .services
            .get()?
            .iter()
            .any(|service| !service.placement.spread_over.is_empty()),
        Condition::RegistryImage => !snapshot.services.get()?.is_empty(),
        Condition::ProxyForManagers => {
            let proxy = &info.proxy;
            let set = !proxy.http.is_empty() || !proxy.https.is_empty();
            let bypassed = |addr: &str| proxy.bypass.split(',').any(|entry| entry.trim() == addr);
            let managers = info.swarm.managers.iter();
            set && managers
                .map(|manager| manager.addr.ip().to_string())
                .any(|addr| !bypassed(&addr))
        }
        // Only a crash shows it.
        Condition::Panic => false,
    })
}
