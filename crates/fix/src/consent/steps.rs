//! The consent that one step of a remedy needs, going by what the step is.

use super::{RequiredConsent, Situation};
use std::net::IpAddr;
use swarm_checks::engine::log_shows_failed_engine;
use swarm_facts::engine::EngineAction;
use swarm_facts::swarm::{Node, NodeState};
use swarm_facts::{Host, only};
use swarm_forecast::{Loss, LossKind, denied_ports};
use swarm_model::links::reachability::{Reach, probes_by_peer};
use swarm_model::phrase::join_names;
use swarm_model::remedy::Basis;
use swarm_model::{
    Change, CheckContext, FirewallChange, FirewallPurpose, KernelEffect, ServiceChange, Step,
    Subject,
};
use swarm_options::Level;

pub(super) fn for_step(step: &Step, situation: &Situation<'_>) -> RequiredConsent {
    let remedy = situation.finding.remedy.as_ref();
    let basis = remedy
        .filter(|_| !step.is_alternative)
        .map(|remedy| &remedy.basis);
    match basis {
        Some(Basis::Guess { value, doubt }) => return guess(value, doubt.clone()),
        Some(Basis::PublishedPort) if situation.is_error && !is_demoted(step) => {
            return for_bind_address(step, situation);
        }
        _ => {}
    }

    let node = &step.on;
    let assuming = |intent: &str| decision(node, format!("the fix assumes that {intent}"));
    if !step.is_automatic() {
        return for_decision(step);
    }
    match &step.change {
        Change::Firewall { changes } => {
            let host = situation.host_of(step);
            let doubted = host.map_or_default(|host| doubted_peers(host, situation.ctx));
            for_firewall(changes, &doubted, assuming)
        }
        Change::EditJson { .. } if step.change.turns_live_restore_off() => RequiredConsent::Proven,
        // The forecast says what else a reload activates.
        Change::RemoveLiveRestoreFlag
        | Change::Engine {
            action: EngineAction::Reload,
            ..
        } => RequiredConsent::Proven,
        Change::CreateIngress { .. } if situation.is_error => RequiredConsent::Proven,
        Change::RemoveNetwork { name } => decision(
            name,
            format!("the fix assumes that nobody needs the present network {name}"),
        ),
        Change::CreateIngress { .. } => decision(
            "ingress",
            "the swarm works without an ingress network, which may have been removed on purpose"
                .into(),
        ),

        Change::AddAddress {
            addr,
            as_source: true,
            ..
        } => assuming(&format!(
            "no other host expects the present address of {node}, whose packets will come from {addr}"
        )),
        Change::CreateGatewayBridge { subnet, .. } => guess(
            subnet,
            format!(
                "only you know whether {node} has to reach a host in {subnet}, which the bridge would hide"
            ),
        ),
        Change::RepairJson { .. } | Change::AddAddress { .. } | Change::Unlock => {
            RequiredConsent::Restoring
        }
        Change::EditJson {
            pointer,
            to,
            rejected,
            ..
        } => for_option(pointer, to.as_ref(), *rejected, situation.host_of(step)),
        Change::SetSysctl { key, .. } if KernelEffect::of_sysctl(key) == KernelEffect::Enables => {
            RequiredConsent::Restoring
        }
        Change::LoadModule { module, .. }
            if KernelEffect::of_module(module) == KernelEffect::Enables =>
        {
            RequiredConsent::Restoring
        }
        Change::SetSysctl { key: name, .. } | Change::LoadModule { module: name, .. } => {
            assuming(&format!("nothing relies on the present state of {name}"))
        }
        Change::Engine {
            action: EngineAction::Start,
            ..
        } => for_engine_start(step, situation, assuming),
        Change::UpdateService {
            service, changes, ..
        } => for_update(service, changes, situation),

        Change::Engine { .. } => assuming(&format!("dockerd on {node} may restart now")),
        Change::StartUnit { unit, .. } => {
            assuming(&format!("nobody has stopped {unit} on purpose"))
        }
        Change::EnableUnit { unit, .. } => assuming(&format!(
            "nobody has disabled {unit} on purpose, as for a disk that is mounted by hand"
        )),
        Change::SetAvailability { name, .. } => decision(
            name,
            format!("the fix assumes that {name} is ready for tasks"),
        ),
        Change::RemoveNode { id, .. } => {
            let entry = situation.ctx.node(&id.as_str().into()).ok().flatten();
            let name = entry.map_or(id.as_str(), |entry| entry.name.as_str());
            decision(
                name,
                format!("the fix assumes that the node {id} never comes back"),
            )
        }
        Change::RecreateIngress { .. } => assuming("all published ports may close for a while"),
        Change::Demote { .. }
        | Change::Leave { .. }
        | Change::Join { .. }
        | Change::Init { .. }
        | Change::ForceNewCluster { .. }
        | Change::RenewCertificate { .. } => assuming("the node may lose its place in the swarm"),
        _ => for_decision(step),
    }
}

fn decision(object: impl ToString, summary: String) -> RequiredConsent {
    question(Loss::new(LossKind::Unproven, object, summary))
}

fn guess(value: &str, summary: String) -> RequiredConsent {
    question(Loss::new(LossKind::Guess, value, summary))
}

fn question(at_stake: Loss) -> RequiredConsent {
    RequiredConsent::Decision {
        level: Level::Disruptive,
        questions: vec![at_stake],
    }
}

/// Whether a check has taken an automatic step back.
fn is_demoted(step: &Step) -> bool {
    !step.is_automatic() && matches!(step.change, Change::UpdateService { .. })
}

impl<'a> Situation<'a> {
    fn host_of(&self, step: &Step) -> Option<&'a Host> {
        let hosts = self.ctx.snapshot.hosts.iter();
        only(hosts.filter(|host| step.on.is(&host.name)))
    }
}

/// The forecast says whether a rule for the swarm lets in more than its nodes, or a node that was shut out.
fn for_firewall(
    changes: &[FirewallChange],
    doubted_peers: &[IpAddr],
    assuming: impl Fn(&str) -> RequiredConsent,
) -> RequiredConsent {
    for change in changes {
        match change.purpose() {
            FirewallPurpose::SwarmPort if !doubted_peers.is_empty() => {
                return assuming(&format!(
                    "nobody has taken {} out of the swarm. No manager has confirmed that",
                    join_names(doubted_peers)
                ));
            }
            FirewallPurpose::SwarmPort => {}
            FirewallPurpose::EngineNat => {
                return assuming(
                    "no connection depends on the missing rules. With them, published ports pass the forward chains of the firewall",
                );
            }
            FirewallPurpose::ContainerTraffic => {
                return assuming("the firewall is not meant to keep containers in");
            }
            FirewallPurpose::Clients => return assuming("anybody may reach the port"),
            FirewallPurpose::Removal => return assuming("the firewall rule is no longer wanted"),
        }
    }
    RequiredConsent::Proven
}

/// The peers that may no longer be nodes. One that has left the swarm stays in the node list as down, and its engine's ports are
/// closed. One that was removed stays in gossip, so a worker can be sure only of its managers.
fn doubted_peers(host: &Host, ctx: &CheckContext<'_>) -> Vec<IpAddr> {
    let nodes = ctx.snapshot.nodes.items();
    let may_have_left = |reach: &Reach<'_>| {
        let is_peer = |node: &&Node| {
            Some(&node.id) == reach.peer.node_id.as_ref()
                || node.addresses().any(|addr| addr == reach.peer.addr)
        };
        match nodes.iter().find(is_peer) {
            Some(node) => node.state == NodeState::Down && !reach.engine_answers(),
            None => !nodes.is_empty() || reach.peer.manager_port.is_none(),
        }
    };
    let mut peers = probes_by_peer(host.probes.items());
    peers.retain(|reach| reach.looks_stopped() || may_have_left(reach));
    peers.iter().map(|reach| reach.peer.addr).collect()
}

/// A rejected value gets the one form that dockerd accepts. A new key for it is a guess.
fn for_option(
    pointer: &str,
    to: Option<&String>,
    is_rejected: bool,
    host: Option<&Host>,
) -> RequiredConsent {
    let key = pointer.split('/').nth(1).unwrap_or_default();
    let options = host.and_then(|host| host.daemon_options().ok()?);
    let is_written = options.is_some_and(|options| options.contains_key(key));

    match to {
        Some(_) if is_rejected && is_written => RequiredConsent::Restoring,
        Some(_) if is_rejected => guess(
            key,
            format!("only you know whether \"{key}\" is the option that was meant"),
        ),
        Some(_) => decision(
            key,
            format!("the fix assumes that nothing relies on the present value of \"{key}\""),
        ),
        None => decision(
            key,
            format!("the fix removes \"{key}\", which somebody has written"),
        ),
    }
}

/// A start is restoring only if the plan removes the error that has blocked it, and the node's state is where dockerd looks.
fn for_engine_start(
    step: &Step,
    situation: &Situation<'_>,
    assuming: impl Fn(&str) -> RequiredConsent,
) -> RequiredConsent {
    let host = situation.host_of(step);
    let engine = host.and_then(|host| host.engine.peek());
    if engine.is_some_and(|engine| engine.running().is_some()) {
        return RequiredConsent::Proven;
    }

    let removes_error = situation.steps.iter().any(|step| {
        matches!(
            step.change,
            Change::EditJson { .. } | Change::RepairJson { .. } | Change::RemoveLiveRestoreFlag
        )
    });
    let log = host.and_then(|host| host.log.peek());
    if !removes_error || !log.is_some_and(log_shows_failed_engine) {
        assuming(
            "nobody has stopped dockerd on purpose, as to restore a volume or to move its data",
        )
    } else if host.and_then(Host::own_id).is_none() {
        assuming(
            "dockerd finds its data. No state of a swarm was seen in its data root, so it may start empty",
        )
    } else {
        RequiredConsent::Restoring
    }
}

/// The callers of a published port are meant, unless a node's firewall denies them.
fn for_bind_address(step: &Step, situation: &Situation<'_>) -> RequiredConsent {
    let repairs = Vec::from_iter(situation.steps.iter().flat_map(Step::repairs));
    let Some(service) = repairs.into_iter().find_map(Change::service) else {
        return for_decision(step);
    };
    let snapshot = situation.ctx.snapshot;
    if snapshot.nodes.items().len() > snapshot.hosts.len() {
        let summary = format!(
            "the firewall of a node that was not examined may be meant to close the published ports of {service}"
        );
        return decision(service, summary);
    }
    for host in &snapshot.hosts {
        let node = &host.name;
        let summary = match denied_ports(host, Some(service), situation.ctx) {
            Ok(ports) if ports.is_empty() => continue,
            Ok(ports) => format!(
                "callers that the firewall of {node} keeps out may then reach {}, because Docker's rules come first",
                join_names(&ports)
            ),
            Err(gap) => format!(
                "the firewall of {node} may be meant to close the published ports of {service} ({})",
                gap.why
            ),
        };
        return decision(service, summary);
    }
    RequiredConsent::Restoring
}

fn for_update(
    service: &str,
    changes: &[ServiceChange],
    situation: &Situation<'_>,
) -> RequiredConsent {
    let is_broken =
        situation.is_error && situation.finding.subject == Subject::Service(service.into());
    if !is_broken {
        let summary = format!("the fix changes {service}, which may work as it is meant to");
        return decision(service, summary);
    }
    if changes
        .iter()
        .all(|change| is_given_by_facts(change, service, situation.ctx))
    {
        return RequiredConsent::Restoring;
    }
    let summary = format!(
        "the facts leave more than one way to change {service}, and the fix assumes this one"
    );
    decision(service, summary)
}

fn is_given_by_facts(change: &ServiceChange, service: &str, ctx: &CheckContext<'_>) -> bool {
    match change {
        ServiceChange::Force => true,
        // Stored data may be filed under the hostname.
        ServiceChange::Hostname(_) => ctx
            .service_named(service)
            .is_some_and(|service| service.mounts.iter().all(|mount| mount.read_only)),
        _ => false,
    }
}

/// A check makes a step a decision if the facts do not prove it.
fn for_decision(step: &Step) -> RequiredConsent {
    let node = step.on.to_string();
    let (object, intent) = match step.repairs().first() {
        Some(Change::RollBack { service }) => (
            service,
            "the last update is the cause, and can be taken back",
        ),
        Some(
            Change::UpdateService { service, .. }
            | Change::SetVariable { service, .. }
            | Change::SetImage { service },
        ) => (service, "the new settings are the ones that you mean"),
        Some(Change::ReplaceConfig { service, .. }) => (
            service,
            "the config is wrong, and not the server that it names",
        ),
        Some(Change::EditFile { .. }) => {
            (&node, "the file is wrong, and not the server that it names")
        }
        Some(Change::LabelNode { node, .. }) => (node, "the node is what the label says"),
        Some(Change::CreateFolder { .. }) => (
            &node,
            "the folder is new, and not on a disk that is missing",
        ),
        Some(Change::StartContainer { name }) => {
            (name, "nobody has stopped the container on purpose")
        }
        Some(Change::ConnectContainer { name, .. }) => {
            (name, "the container is meant to be on that network")
        }
        Some(Change::AllowPort { .. } | Change::AcceptPort { .. }) => {
            (&node, "anybody may reach the port")
        }
        Some(Change::AddAddress { .. }) => (&node, "the node is meant to have that address"),
        _ => (&node, "this step is wanted"),
    };
    decision(object, format!("the fix assumes that {intent}"))
}
