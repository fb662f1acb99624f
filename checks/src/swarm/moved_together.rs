//! Stale addresses that no node can repair alone: nodes have swapped theirs, or the whole network has new ones.
//!
//! The [`Roster`] has an [`Identity`] for each known node: the address that it `joined` with, its `present` address, and its
//! `uplink` interface. The uplink is known only if the node itself was examined.

use swarm_facts::engine::{EngineAction, EngineService};
use swarm_facts::host::Address;
use swarm_facts::{Gap, Host};
use swarm_model::links::local_addresses::{carried_over, is_public, stopped_uplink};
use swarm_model::members::identity::{Identity, Roster};
use swarm_model::members::moved_host::MovedHost;
use swarm_model::phrase::join_names;
use swarm_model::{Change, Confidence, Evidence, Finding, Findings, Step, Subject};

/// Reports nodes that have each other's addresses, which happens when DHCP reassigns them after all hosts restart.
pub(super) fn report_swapped(
    swapped: &[&Identity],
    host: &Host,
    out: &mut Findings<'_>,
) -> Result<(), Gap> {
    // The steps need this host's prefix length for the nodes that were not examined.
    let Some(local_uplink) = Identity::of_host(host).uplink else {
        return Ok(());
    };

    let names: Vec<_> = swapped.iter().map(|node| &node.name).collect();
    let summary = match swapped {
        [first] => format!(
            "{} has the IP address of a manager in place of its own",
            first.name
        ),
        [first, second] if (first.joined, first.present) == (second.present, second.joined) => {
            format!("{} have swapped IP addresses", join_names(&names))
        }
        _ => format!("the IP addresses of {} are mixed up", join_names(&names)),
    };

    let mut evidence = Vec::new();
    let mut steps = Vec::new();
    for node in swapped {
        let Some((old, present)) = node.moved() else {
            continue;
        };
        evidence.push(evidence_of_move(node, host)?);
        // A node that was not examined is assumed to have the same prefix length as this one.
        let uplink = node.uplink.as_ref().unwrap_or(&local_uplink);
        let shell_device = match &node.uplink {
            Some(uplink) => swarm_model::shell_quote(&uplink.device),
            None => format!("$(ip -o addr show to {present} | cut -d ' ' -f 2)"),
        };
        steps.push(step!(
            "swarm/take-address-back",
            &node.name,
            old,
            present,
            prefix = uplink.address.prefix,
            shell_device
        ));
    }

    // The restarts come last, because an engine that starts while another host still has its address would not find the others.
    steps.extend(swapped.iter().map(|node| Step::restart_engine(&node.name)));
    if let Some(finding) = out.report_all(Subject::Cluster, summary, evidence) {
        finding.remedy(remedy!("swarm/give-addresses-back", host).then(steps));
    }
    Ok(())
}

/// The network that all nodes seem to have left.
pub(super) fn lost_network(roster: &Roster, host: &Host) -> Option<Address> {
    let network = roster.lost_network()?;
    // A worker cannot tell whether all nodes have moved or only itself, so a manager must have been examined.
    let manager = roster
        .nodes()
        .iter()
        .find(|node| node.is_manager && node.uplink.is_some())?;
    // If the manager now has a public address, or an interface of this host is down, the old network was a VPN or a second
    // interface. That network has to be restored instead.
    if manager.present.is_some_and(is_public)
        || stopped_uplink(host.interfaces.listed().ok()?).is_some()
    {
        return None;
    }

    // Behind NAT or a router, the old addresses still answer.
    let probes: Vec<_> = host
        .probes
        .items()
        .iter()
        .filter(|probe| network.covers(probe.peer.addr))
        .collect();
    let is_answered = probes.iter().any(|probe| probe.outcome.is_answered());
    (!probes.is_empty() && !is_answered).then_some(network)
}

/// Reports that the nodes are in another network now.
pub(super) fn report_renumbered<'f>(
    old: Address,
    roster: &Roster,
    host: &Host,
    out: &'f mut Findings<'_>,
) -> Result<Option<&'f mut Finding>, Gap> {
    // All examined nodes are in the same new network, so any of them shows which one that is.
    let Some(new) = roster
        .nodes()
        .iter()
        .find_map(|node| Some(node.uplink.as_ref()?.address))
    else {
        return Ok(None);
    };
    let old_subnet = format!("{}/{}", old.addr, old.prefix);
    let new_subnet = format!("{}/{}", new.network(), new.prefix);

    let own = Identity::of_host(host);
    let guess = |addr| carried_over(addr, own.joined?, &own.uplink.as_ref()?.address);

    let mut evidence = Vec::new();
    let mut moved = Vec::new();
    let mut steps = Vec::new();
    for node in roster.nodes() {
        let Some(addr) = node.joined else { continue };
        let was_examined = node.uplink.is_some();
        if was_examined {
            evidence.push(evidence_of_move(node, host)?);
        } else {
            moved.push(MovedHost::new(
                &node.name,
                addr,
                node.present.or_else(|| guess(addr)),
            ));
        }
        steps.push(step_to_add_address(
            node,
            Address {
                addr,
                prefix: old.prefix,
            },
            &new_subnet,
        ));
    }

    // That the other nodes have moved too is a guess, until one of them is examined.
    let examined_nodes = evidence.len();
    let confidence = if examined_nodes > 1 {
        Confidence::High
    } else {
        Confidence::Medium
    };
    evidence.push(Evidence::value(
        host.probes.get()?,
        format!("no node answers in {old_subnet}"),
    ));
    let summary = format!(
        "the subnet changed from {old_subnet} to {new_subnet}, and the swarm still uses the old addresses"
    );
    let remedy = remedy!("swarm/restore-subnet", host, subnet = old_subnet).then(steps);
    Ok(out
        .report_all(Subject::Cluster, summary, evidence)
        .map(|finding| {
            finding.moved = moved;
            finding.confidence(confidence).remedy(remedy)
        }))
}

/// Gives a node its old address as a second one, and restarts its engine.
fn step_to_add_address(node: &Identity, old: Address, new_subnet: &str) -> Step {
    let Address { addr, prefix } = old;
    let step = step!("swarm/add-old-address", &node.name, addr);
    // `--fix` can repair only an examined node, whose interface is known.
    if let Some(uplink) = &node.uplink {
        let add = Change::AddAddress {
            device: uplink.device.clone(),
            addr,
            prefix,
            as_source: false,
        };
        return step.deciding([add, EngineAction::Restart.into()]);
    }

    let device = format!("$(ip -o addr show to {new_subnet} | cut -d ' ' -f 2 | head -n 1)");
    // Without its address, dockerd may have failed so often that systemd refuses to start it.
    let restart = Change::Engine {
        action: EngineAction::Restart,
        service: EngineService {
            has_failed: true,
            ..EngineService::default()
        },
    };
    step.with_commands([
        format!("ip addr replace {old} dev {device}").into(),
        restart,
    ])
}

/// Names the old and the present address of a node. The present one comes from its interface if the node was examined, and
/// otherwise from the probe that found its certificate there.
fn evidence_of_move(node: &Identity, host: &Host) -> Result<Evidence, Gap> {
    let old = node.joined.map(|addr| addr.to_string()).unwrap_or_default();
    let present = node
        .present
        .map(|addr| addr.to_string())
        .unwrap_or_default();
    let joined = format!("{} joined with {old}", node.name);
    Ok(match &node.uplink {
        Some(uplink) => Evidence::value(
            host.interfaces.get()?,
            format!("{joined}, and its {} has {present}", uplink.device),
        ),
        None => Evidence::value(
            host.probes.get()?,
            format!("{joined}, and {present} shows its certificate"),
        ),
    })
}
