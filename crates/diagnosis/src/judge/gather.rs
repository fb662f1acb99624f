//! Which machines are judged together, who of them speaks for the swarm, and what is odd about the company.

use super::config_drift::{self, Options};
use super::particulars::{self, non_empty};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use swarm_facts::bundle::ArtifactStatus;
use swarm_facts::bundle::{Bundle, Manifest};
use swarm_facts::swarm::Node;
use swarm_facts::{FactGroup, Host, NodeName, SignedDuration, Snapshot, Timestamp};
use swarm_model::members::identity::{Identity, Roster, known_to};

/// Bundles that are further apart get a note: the cluster may have changed in between.
const MAX_BUNDLE_SPREAD: SignedDuration = SignedDuration::from_mins(15);
/// How many machines are named.
const MAX_LISTED: usize = 5;

/// One machine of several.
#[derive(Clone, Debug)]
pub struct Member {
    /// What is known of it.
    pub snapshot: Snapshot,
    /// Its manifest.
    pub manifest: Manifest,
}

impl Member {
    /// A machine's bundle, read; the bytes are not needed any more.
    pub fn of(bundle: Bundle) -> Self {
        let snapshot = swarm_facts::Snapshot::from_bundle(&bundle);
        Self {
            snapshot,
            manifest: bundle.manifest,
        }
    }

    /// The same for a bundle that was just collected. Checks see its values, and reports withhold what a written bundle would.
    pub fn collected(bundle: Bundle) -> Self {
        let (mut snapshot, manifest) = (
            swarm_facts::Snapshot::from_bundle(&bundle),
            bundle.manifest.clone(),
        );
        snapshot.withhold(swarm_bundle::withheld_words(bundle, &snapshot));
        Self { snapshot, manifest }
    }
}

impl From<Bundle> for Member {
    fn from(bundle: Bundle) -> Self {
        Self::of(bundle)
    }
}

/// What has to be known of every node before the first is judged: which nodes there are, and how they name each other.
#[derive(Clone, Debug)]
pub struct Profile {
    host: NodeName,
    taken: Timestamp,
    /// Who it is, and which other nodes it knows of.
    identity: Option<Identity>,
    known: Vec<Identity>,
    /// The swarm it is in, by its engine, else by its certificate.
    cluster: Option<String>,
    /// Its node ID, by its engine, else by its certificate.
    node_id: Option<String>,
    /// The MAC addresses of its plain interfaces, which no two machines share.
    macs: Vec<String>,
    /// Whether it leads the swarm, and whether it has a node list.
    leads: bool,
    lists_nodes: bool,
    /// The nodes in its node list, by address.
    listed: Vec<(IpAddr, NodeName)>,
    /// The address that it advertises, and whether one of its interfaces has it.
    addr: Option<(IpAddr, bool)>,
    /// The options in its daemon.json; `None` where the file could not be read.
    options: Option<Options>,
    /// The ID of its engine, and the digest of its machine ID.
    engine_id: Option<String>,
    machine: Option<String>,
    /// The series of its kernel, such as `6.1`.
    kernel: Option<String>,
    /// The MTU of the interface with its advertise address.
    mtu: Option<String>,
    /// Whether its firewall rules were read.
    has_firewall: bool,
}

/// What a profile is made of.
const PROFILED: [FactGroup; 9] = [
    FactGroup::Hosts,
    FactGroup::Probes,
    FactGroup::OsRelease,
    FactGroup::Info,
    FactGroup::SwarmState,
    FactGroup::Certificates,
    FactGroup::Interfaces,
    FactGroup::Nodes,
    FactGroup::DaemonJson,
];

impl Profile {
    /// The profile of a node whose bundle is read again when it is judged.
    pub fn of_bundle(mut bundle: Bundle) -> Self {
        let entries = bundle
            .manifest
            .entries
            .iter()
            .filter(|entry| PROFILED.contains(&entry.need));
        let wanted: BTreeSet<&str> = entries.map(|entry| entry.artifact.as_str()).collect();
        bundle
            .artifacts
            .retain(|artifact, _| wanted.contains(artifact.as_str()));
        Self::of(&Member::of(bundle))
    }

    /// The profile of a node.
    pub fn of(member: &Member) -> Self {
        let Member { snapshot, manifest } = member;
        let host = snapshot.hosts.first();
        let node_id = host.and_then(particulars::node_id);
        let nodes = snapshot.nodes.items();
        let mut firewall = manifest
            .entries
            .iter()
            .filter(|entry| entry.need == FactGroup::Firewall);
        Self {
            identity: host.map(Identity::of_host),
            known: known_to(snapshot),
            engine_id: host.and_then(|host| non_empty(&host.info.peek()?.id)),
            machine: host.and_then(|host| host.os.peek()?.machine_digest.clone()),
            kernel: host.and_then(particulars::kernel_series),
            mtu: host.and_then(particulars::underlay_mtu),
            has_firewall: firewall.any(|entry| entry.status == ArtifactStatus::Collected),
            host: manifest.host.clone(),
            taken: manifest.taken,
            cluster: host.and_then(particulars::cluster_id),
            leads: nodes
                .iter()
                .any(|node| node.is_leader() && Some(node.id.as_str()) == node_id.as_deref()),
            lists_nodes: !nodes.is_empty(),
            listed: names_by_address(nodes),
            addr: host.and_then(advertised_and_held),
            options: host.and_then(config_drift::options),
            macs: host.map(particulars::macs).unwrap_or_default(),
            node_id,
        }
    }

    /// How complete its view of the swarm is; the greatest wins.
    fn authority(&self) -> (bool, bool, bool, Timestamp) {
        let is_manager = self.identity.as_ref().is_some_and(|own| own.is_manager);
        (self.leads, self.lists_nodes, is_manager, self.taken)
    }
}

/// Machines to be judged together.
pub(super) struct Gathered {
    /// The names under which they are judged, each once, in their order.
    pub(super) hosts: Vec<NodeName>,
    /// Those whose firewall rules were read.
    pub(super) with_firewall: Vec<NodeName>,
    /// The place of each in `hosts`, in the order in which they came; `None` for an earlier bundle of the same machine.
    pub(super) places: Vec<Option<usize>>,
    /// Which of them speaks for the swarm.
    pub(super) lead: usize,
    /// What is odd about the company.
    pub(super) notes: Vec<String>,
    /// The names of nodes by their address.
    pub(super) names: BTreeMap<IpAddr, NodeName>,
    pub(super) roster: Roster,
}

impl Gathered {
    pub(super) fn new(profiles: Vec<Profile>) -> Self {
        let mut notes = Vec::new();
        let mut places = vec![None; profiles.len()];
        let mut members: Vec<(usize, Profile)> = profiles.into_iter().enumerate().collect();
        members.sort_by(|(_, one), (_, other)| {
            (&one.host, one.taken).cmp(&(&other.host, other.taken))
        });
        once(&mut members, &mut notes);
        for (place, (came, _)) in members.iter().enumerate() {
            if let Some(it) = places.get_mut(*came) {
                *it = Some(place);
            }
        }
        let mut members: Vec<Profile> = members.into_iter().map(|(_, profile)| profile).collect();
        twins(&members, &mut notes);
        distinct(&mut members);
        let swarm = of_one_swarm(&members, &mut notes);
        apart(&members, &mut notes);
        notes.extend(config_drift(&members));
        notes.extend(shared_ids(&members).chain(host_drift(&members)));
        let lead = (0..members.len()).max_by_key(|at| {
            let member = &members[*at];
            (
                member.cluster == swarm,
                member.authority(),
                std::cmp::Reverse(*at),
            )
        });
        if let Some(lead) = lead
            && members.len() > 1
            && !members[lead].lists_nodes
        {
            notes.push(
                "no manager that knows the swarm is among them: what only a manager knows stays unknown"
                    .into(),
            );
        }
        let names = names(&members);
        let with_firewall = members
            .iter()
            .filter(|member| member.has_firewall)
            .map(|member| member.host.clone())
            .collect();
        let (mut hosts, mut examined, mut known) = (Vec::new(), Vec::new(), Vec::new());
        let mut strangers = Vec::new();
        for member in members {
            let identity = member.identity.map(|own| Identity {
                name: member.host.clone(),
                ..own
            });
            if member.cluster.is_none() || member.cluster == swarm {
                examined.extend(identity);
                known.extend(member.known);
            } else {
                strangers.extend(identity);
            }
            hosts.push(member.host);
        }
        Self {
            hosts,
            with_firewall,
            places,
            lead: lead.unwrap_or(0),
            notes,
            names,
            roster: Roster::new(examined, known).with_strangers(strangers),
        }
    }
}

/// The names of nodes by address: each host knows its own name, managers know all.
pub fn names(members: &[Profile]) -> BTreeMap<IpAddr, NodeName> {
    let mut names = BTreeMap::new();
    for (addr, name) in members.iter().flat_map(|member| &member.listed) {
        names.entry(*addr).or_insert_with(|| name.clone());
    }
    // Who says that an address is its own knows it best, unless it does not have it any more.
    for member in members {
        match member.addr {
            Some((addr, true)) => drop(names.insert(addr, member.host.clone())),
            Some((addr, false)) => drop(names.entry(addr).or_insert_with(|| member.host.clone())),
            // A host that has left is still dialled at its address.
            None => {
                if let Some(addr) = member.identity.as_ref().and_then(|own| own.present) {
                    names.entry(addr).or_insert_with(|| member.host.clone());
                }
            }
        }
    }
    names
}

/// Of two looks at one machine the later one counts. They are in the order of their names, and of time.
fn once(members: &mut Vec<(usize, Profile)>, notes: &mut Vec<String>) {
    let mut kept: Vec<(usize, Profile)> = Vec::new();
    for (came, member) in members.drain(..) {
        let mut of_name = kept
            .iter_mut()
            .rev()
            .take_while(|(_, other)| other.host == member.host);
        let same =
            of_name.find(|(_, other)| other.node_id == member.node_id && other.macs == member.macs);
        match same {
            Some(other) => {
                notes.push(format!(
                    "{} is there twice, taken at {} and at {}: the later one counts",
                    member.host,
                    clock(other.1.taken),
                    clock(member.taken)
                ));
                *other = (came, member);
            }
            None => kept.push((came, member)),
        }
    }
    *members = kept;
}

/// Machines that pass for the same node.
fn twins(members: &[Profile], notes: &mut Vec<String>) {
    let nodes = by_value(members, |it| &it.node_id);
    for (id, members) in nodes.iter().filter(|(_, members)| members.len() > 1) {
        let names: Vec<_> = members.iter().map(|member| member.host.as_str()).collect();
        let machines: BTreeSet<_> = members.iter().map(|member| &member.macs).collect();
        notes.push(if machines.len() > 1 {
            format!(
                "{} are different machines and all pass for node {id}",
                listed(&names)
            )
        } else {
            format!("{} are one node, {id}, under several names", listed(&names))
        });
    }
}

/// Names stand for machines, so no two have the same.
fn distinct(members: &mut [Profile]) {
    let mut seen = BTreeMap::new();
    for member in members {
        let number = seen
            .entry(member.host.clone())
            .and_modify(|n| *n += 1)
            .or_insert(1);
        if *number > 1 {
            member.host = NodeName(format!("{} ({number})", member.host));
        }
    }
}

/// Ranks a swarm as the one that the user means: one that still has a manager, then the one with the most examined hosts, then
/// the one whose members know the most nodes.
fn rank_swarm(id: &str, members: &[&Profile], all: &[Profile]) -> (bool, usize, usize) {
    let outsiders: BTreeSet<IpAddr> = all
        .iter()
        .filter_map(|profile| profile.identity.as_ref())
        .filter(|host| host.is_outside(Some(id)))
        .filter_map(|host| host.present)
        .collect();

    let mut has_manager = false;
    let mut known_nodes = 0;
    for member in members {
        has_manager |= member.identity.as_ref().is_some_and(|own| own.is_manager);
        for manager in member.known.iter().filter(|node| node.is_manager) {
            has_manager |= manager.joined.is_none_or(|addr| !outsiders.contains(&addr));
        }

        let ids: BTreeSet<_> = member.known.iter().map(|node| &node.id).collect();
        known_nodes = known_nodes.max(ids.len());
    }
    (has_manager, members.len(), known_nodes)
}

/// Chooses the swarm to judge, and notes the hosts of any other.
fn of_one_swarm(members: &[Profile], notes: &mut Vec<String>) -> Option<String> {
    let swarms = by_value(members, |it| &it.cluster);
    let most = swarms
        .iter()
        .max_by_key(|(id, of_swarm)| rank_swarm(id, of_swarm, members))
        .map(|(id, _)| *id);
    for (id, names) in swarms.iter().filter(|(id, _)| Some(**id) != most) {
        let (are, be) = if names.len() == 1 {
            ("is", "it is")
        } else {
            ("are", "they are")
        };
        notes.push(format!(
            "{} {are} in another swarm, {id}, than the others, {}: {be} judged with no more than what was seen there",
            hostnames(names), most.unwrap_or_default()
        ));
    }
    most.map(str::to_owned)
}

/// What was seen at different times may disagree for no other reason.
fn apart(members: &[Profile], notes: &mut Vec<String>) {
    let by_time = |member: &&Profile| member.taken;
    let (Some(first), Some(last)) = (
        members.iter().min_by_key(by_time),
        members.iter().max_by_key(by_time),
    ) else {
        return;
    };
    let seconds = last.taken.duration_since(first.taken).as_secs();
    if seconds > MAX_BUNDLE_SPREAD.as_secs() {
        notes.push(format!(
            "they were taken {} apart, {} at {} and {} at {}: what changed in between looks like a contradiction",
            span(seconds),
            first.host,
            clock(first.taken),
            last.host,
            clock(last.taken)
        ));
    }
}

/// A value of a host: its name, where it is, and why it matters.
type Property = (&'static str, fn(&Profile) -> &Option<String>, &'static str);

/// What no two hosts should share.
const UNIQUE: [Property; 2] = [
    (
        "/etc/machine-id",
        |it| &it.machine,
        "systemd derives DHCP client IDs and MAC addresses of virtual interfaces from it",
    ),
    (
        "engine ID",
        |it| &it.engine_id,
        "they are copies of one disk, and tools that list engines by ID see one",
    ),
];
/// What is usually the same on all hosts.
const ALIKE: [Property; 2] = [
    (
        "kernel",
        |it| &it.kernel,
        "VXLAN, IPVS and cgroups may behave differently",
    ),
    (
        "MTU of the advertised interface",
        |it| &it.mtu,
        "the packets of each overlay have to fit the smallest",
    ),
];

/// The hosts with each value.
fn by_value(
    members: &[Profile],
    value: fn(&Profile) -> &Option<String>,
) -> BTreeMap<&str, Vec<&Profile>> {
    let mut hosts: BTreeMap<&str, Vec<&Profile>> = BTreeMap::new();
    for member in members {
        if let Some(value) = value(member) {
            hosts.entry(value).or_default().push(member);
        }
    }
    hosts
}

fn hostnames(members: &[&Profile]) -> String {
    listed(
        &members
            .iter()
            .map(|member| member.host.as_str())
            .collect::<Vec<_>>(),
    )
}

/// IDs that different nodes on different hosts share.
fn shared_ids(members: &[Profile]) -> impl Iterator<Item = String> {
    let differ = |two: &[&Profile]| two[0].node_id != two[1].node_id && two[0].addr != two[1].addr;
    UNIQUE.into_iter().flat_map(move |(name, value, effect)| {
        let shared = by_value(members, value)
            .into_values()
            .filter(move |hosts| hosts.windows(2).any(differ));
        shared
            .take(MAX_LISTED)
            .map(move |hosts| format!("{} have the same {name}: {effect}", hostnames(&hosts)))
    })
}

/// Values that differ between the hosts.
fn host_drift(members: &[Profile]) -> impl Iterator<Item = String> {
    ALIKE.into_iter().filter_map(|(name, value, effect)| {
        let values = by_value(members, value).into_iter();
        let values: Vec<String> = values
            .map(|(value, hosts)| format!("{value} on {}", hostnames(&hosts)))
            .collect();
        (values.len() > 1).then(|| format!("the {name} is {}: {effect}", values.join(" and ")))
    })
}

/// The options of daemon.json that differ, if any do.
fn config_drift(members: &[Profile]) -> Option<String> {
    let with_options = members
        .iter()
        .filter_map(|member| Some((member.host.as_str(), member.options.as_ref()?)));
    let differences = config_drift::differences(&with_options.collect::<Vec<_>>());
    let differences: Vec<String> = differences
        .iter()
        .map(|(option, values)| {
            let values: Vec<String> = values
                .iter()
                .map(|(value, nodes)| format!("{value} on {}", listed(nodes)))
                .collect();
            format!("{option} is {}", values.join(" and "))
        })
        .collect();
    (!differences.is_empty()).then(|| {
        format!(
            "daemon.json differs between the nodes: {}",
            differences.join("; ")
        )
    })
}

fn clock(at: Timestamp) -> String {
    at.strftime("%Y-%m-%d %H:%M:%S UTC").to_string()
}

fn span(seconds: i64) -> String {
    match seconds {
        ..3_600 => format!("{} min", seconds / 60),
        3_600..172_800 => format!("{} h {} min", seconds / 3_600, seconds % 3_600 / 60),
        _ => format!("{} days", seconds / 86_400),
    }
}

fn listed(names: &[&str]) -> String {
    let mut shown: Vec<String> = names
        .iter()
        .take(MAX_LISTED)
        .map(ToString::to_string)
        .collect();
    if let more @ 1.. = names.len().saturating_sub(MAX_LISTED) {
        shown.push(format!("{more} more"));
    }
    shown.join(", ")
}

fn names_by_address(nodes: &[Node]) -> Vec<(IpAddr, NodeName)> {
    let mut names = Vec::new();
    for node in nodes {
        for addr in node.addresses().filter(|addr| !addr.is_unspecified()) {
            names.push((addr, node.name.clone()));
        }
    }
    names
}

/// The advertise address, and whether an interface of the node has it.
fn advertised_and_held(host: &Host) -> Option<(IpAddr, bool)> {
    let addr = particulars::advertise_addr(host)?;
    Some((
        addr,
        host.interfaces
            .items()
            .iter()
            .any(|interface| interface.holds(addr)),
    ))
}
