//! Stale addresses that no node can repair alone: nodes have swapped theirs, or the whole network has new ones.

use swarm_facts::engine::{EngineAction, EngineService};
use swarm_facts::host::Address;
use swarm_facts::link::Outcome;
use swarm_facts::{Gap, Host};
use swarm_model::links::local_addresses::{is_public, stopped_uplink};
use swarm_model::members::identity::{Identity, Roster};
use swarm_model::phrase::join_names;
use swarm_model::{Command, Confidence, Evidence, Finding, Findings, Repair, Subject};

/// Reports the nodes that have the addresses of one another, as DHCP hands them out after a restart of all.
pub(super) fn report_swapped(
    swapped: &[&Identity],
    host: &Host,
    out: &mut Findings<'_>,
) -> Result<(), Gap> {
    let Some(own) = Identity::of_host(host).uplink else {
        return Ok(());
    };
    let names: Vec<_> = swapped.iter().map(|node| &node.name).collect();
    let summary = match swapped {
        [one] => format!(
            "{} has the IP address of a manager in place of its own",
            one.name
        ),
        [one, other] if (one.joined, one.present) == (other.present, other.joined) => {
            format!("{} have swapped IP addresses", join_names(&names))
        }
        _ => format!("the IP addresses of {} are mixed up", join_names(&names)),
    };
    let (mut evidence, mut steps) = (Vec::new(), Vec::new());
    for node in swapped {
        let Some((old, present)) = node.moved() else {
            continue;
        };
        evidence.push(whereabouts(node, host)?);
        // A node that was not examined is on the same network as this one.
        let uplink = node.uplink.as_ref().unwrap_or(&own);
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
    // An engine that starts while another host still has its address would not find the others.
    steps.extend(
        swapped
            .iter()
            .map(|node| swarm_model::Step::restart_engine(&node.name)),
    );
    if let Some(finding) = out.report_all(Subject::Cluster, summary, evidence) {
        finding.remedy(remedy!("swarm/give-addresses-back", host).then(steps));
    }
    Ok(())
}

/// The network that all nodes seem to have left.
pub(super) fn lost_network(roster: &Roster, host: &Host) -> Option<Address> {
    let network = roster.lost_network()?;
    // A worker alone cannot tell this from a move of its own.
    let manager = roster
        .nodes()
        .iter()
        .find(|node| node.is_manager && node.uplink.is_some())?;
    // The old network was a VPN or a second interface, which has to come back as such.
    if manager.present.is_some_and(is_public)
        || stopped_uplink(host.interfaces.listed().ok()?).is_some()
    {
        return None;
    }
    // Behind NAT or a router, the old addresses still answer.
    let mut tried = host
        .probes
        .items()
        .iter()
        .filter(|probe| network.covers(probe.peer.addr))
        .peekable();
    tried.peek()?;
    tried
        .all(|probe| !matches!(probe.outcome, Outcome::Open | Outcome::Refused { .. }))
        .then_some(network)
}

/// Reports that the nodes are in another network now.
pub(super) fn report_renumbered<'f>(
    old: Address,
    roster: &Roster,
    host: &Host,
    out: &'f mut Findings<'_>,
) -> Result<Option<&'f mut Finding>, Gap> {
    let Some(new) = roster
        .nodes()
        .iter()
        .find_map(|node| Some(node.uplink.as_ref()?.address))
    else {
        return Ok(None);
    };
    let (old_subnet, new_subnet) = (
        format!("{}/{}", old.addr, old.prefix),
        format!("{}/{}", new.network(), new.prefix),
    );
    let (mut evidence, mut steps) = (Vec::new(), Vec::new());
    for node in roster.nodes() {
        let Some(addr) = node.joined else { continue };
        let shell_device = match &node.uplink {
            Some(uplink) => {
                evidence.push(whereabouts(node, host)?);
                swarm_model::shell_quote(&uplink.device)
            }
            None => format!("$(ip -o addr show to {new_subnet} | cut -d ' ' -f 2 | head -n 1)"),
        };
        let repairs = node.uplink.iter().flat_map(|uplink| {
            [
                Repair::AddAddress {
                    device: uplink.device.clone(),
                    addr,
                    prefix: old.prefix,
                },
                Repair::RestartEngine,
            ]
        });
        // Without its address, dockerd may have failed so often that systemd refuses to start it.
        let service = EngineService {
            has_failed: node.uplink.is_none(),
            ..EngineService::default()
        };
        let restart = Command::Engine {
            action: EngineAction::Restart,
            service,
        };
        steps.push(
            step!(
                "swarm/add-old-address",
                &node.name,
                addr,
                prefix = old.prefix,
                shell_device
            )
            .running([restart])
            .offering(repairs),
        );
    }
    // That the other nodes have moved too is a guess, until one of them is examined.
    let confidence = if evidence.len() > 1 {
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
        .map(|finding| finding.confidence(confidence).remedy(remedy)))
}

/// Where a node was found, and how.
fn whereabouts(node: &Identity, host: &Host) -> Result<Evidence, Gap> {
    let [old, present] = [node.joined, node.present]
        .map(|addr| addr.map(|addr| addr.to_string()).unwrap_or_default());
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
