//! The facts of a node as single values that can be compared over time. Values that change by themselves are left
//! out: times, counters, ids, tasks, and whatever comes and goes with a container.

use super::PRESENT;
use serde::Serialize;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use swarm_facts::artifact::{self, Artifact as _};
use swarm_facts::bundle::Bundle;
use swarm_facts::firewall::Chain;
use swarm_facts::host::{Interface, Owner};
use swarm_facts::workload::Workload;
use swarm_facts::{Fact, FactGroup, Host, NodeName, Snapshot, Timestamp};

/// What a fact is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Area {
    /// The engine and the operating system.
    Engine,
    DaemonJson,
    /// The node's membership of the swarm.
    Swarm,
    /// The nodes, as a manager lists them.
    Nodes,
    /// The specs of the services.
    Services,
    Networks,
    /// Interfaces and addresses.
    Interfaces,
    Routes,
    Firewall,
    /// Listening sockets on the swarm's ports.
    Sockets,
    Sysctls,
    Modules,
    /// The paths to other nodes.
    Paths,
    /// Files of /etc.
    Files,
    Clock,
}

impl Area {
    /// The area's name in a report.
    pub fn name(self) -> &'static str {
        match self {
            Self::Engine => "engine",
            Self::DaemonJson => "daemon.json",
            Self::Swarm => "swarm membership",
            Self::Nodes => "nodes",
            Self::Services => "services",
            Self::Networks => "networks",
            Self::Interfaces => "interfaces",
            Self::Routes => "routes",
            Self::Firewall => "firewall",
            Self::Sockets => "listening sockets",
            Self::Sysctls => "kernel settings",
            Self::Modules => "kernel modules",
            Self::Paths => "paths",
            Self::Files => "files of /etc",
            Self::Clock => "clock",
        }
    }

    pub(super) fn is_cluster_wide(self) -> bool {
        matches!(self, Self::Nodes | Self::Services)
    }
}

/// The facts of one node.
#[derive(Clone, Debug)]
pub struct Portrait {
    pub host: NodeName,
    pub taken: Timestamp,
    pub(super) facts: BTreeMap<(Area, String), String>,
    pub(super) services: BTreeMap<String, Workload>,
    /// Areas without facts, and why.
    pub(super) unseen: BTreeMap<Area, String>,
}

impl Portrait {
    /// The facts of a bundle, which was parsed into this snapshot.
    pub fn of(bundle: &Bundle, snapshot: &Snapshot) -> Self {
        let mut portrait = Self {
            host: bundle.manifest.host.clone(),
            taken: bundle.manifest.taken,
            facts: BTreeMap::new(),
            services: BTreeMap::new(),
            unseen: BTreeMap::new(),
        };
        portrait.add_nodes(snapshot);
        portrait.add_services(bundle, snapshot);
        portrait.add_networks(bundle, snapshot);
        if let Some(host) = snapshot.hosts.first() {
            portrait.add_engine(host);
            portrait.add_daemon_json(host);
            portrait.add_membership(host);
            portrait.add_interfaces(host);
            portrait.add_routes(host);
            portrait.add_firewall(host);
            portrait.add_sockets(host);
            portrait.add_paths(host);
            portrait.add_system(host);
        }
        portrait
    }

    fn put(&mut self, area: Area, key: impl Into<String>, value: impl ToString) {
        self.facts.insert((area, key.into()), value.to_string());
    }

    /// Returns the fact's value, or records why its area cannot be compared.
    fn require<'a, T>(&mut self, area: Area, fact: &'a Fact<T>) -> Option<&'a T> {
        match fact.get() {
            Ok(seen) => Some(&seen.value),
            Err(gap) => {
                self.unseen.insert(area, gap.why.to_string());
                None
            }
        }
    }

    fn add_engine(&mut self, host: &Host) {
        if let Some(version) = self.require(Area::Engine, &host.version) {
            self.put(Area::Engine, "version", &version.engine);
            self.put(Area::Engine, "API", &version.api);
        }
        if let Ok(os) = host.os.get() {
            self.put(Area::Engine, "operating system", &os.pretty_name);
            self.put(Area::Engine, "kernel", &os.kernel);
        }
        if let Ok(info) = host.info.get() {
            self.put(Area::Engine, "data root", &info.data_root);
            self.put(Area::Engine, "live restore", info.live_restore);
            for warning in &info.warnings {
                self.put(Area::Engine, format!("warning {warning:?}"), PRESENT);
            }
        }
        if let Ok(engine) = host.engine.get() {
            let args = engine
                .process
                .as_ref()
                .map(|process| process.args.join(" "));
            self.put(
                Area::Engine,
                "process",
                args.unwrap_or_else(|| "not running".into()),
            );
        }
    }

    fn add_daemon_json(&mut self, host: &Host) {
        if let Some(file) = self.require(Area::DaemonJson, &host.daemon_json) {
            match file.as_ref().map(|file| &file.parsed) {
                Some(Ok(keys)) => flatten(
                    &Value::Object(keys.clone()),
                    String::new(),
                    &mut |key, value| {
                        self.put(Area::DaemonJson, key, value);
                    },
                ),
                Some(Err(fault)) => self.put(Area::DaemonJson, "malformed", &fault.what),
                None => {}
            }
        }
    }

    fn add_membership(&mut self, host: &Host) {
        if let Some(info) = self.require(Area::Swarm, &host.info) {
            let swarm = &info.swarm;
            self.put(Area::Swarm, "state", swarm.state.as_str());
            self.put(
                Area::Swarm,
                "role",
                if swarm.control_available {
                    "manager"
                } else {
                    "worker"
                },
            );
            self.put(Area::Swarm, "node", &swarm.node_id);
            self.put(
                Area::Swarm,
                "address",
                swarm
                    .node_addr
                    .map(|addr| addr.to_string())
                    .unwrap_or_default(),
            );
            self.put(
                Area::Swarm,
                "cluster",
                swarm.cluster_id.clone().unwrap_or_default(),
            );
            let managers: BTreeSet<String> = swarm
                .managers
                .iter()
                .map(|manager| manager.addr.to_string())
                .collect();
            self.put(
                Area::Swarm,
                "known managers",
                managers.into_iter().collect::<Vec<_>>().join(", "),
            );
            if !swarm.error.is_empty() {
                self.put(Area::Swarm, "error", &swarm.error);
            }
        }

        if let Ok(state) = host.swarm_state.get()
            && let Some(state) = &state.value
        {
            self.put(
                Area::Swarm,
                "advertises (docker-state.json)",
                &state.advertise_addr,
            );
            self.put(
                Area::Swarm,
                "data path port (docker-state.json)",
                state.data_path_port,
            );
        }
    }

    fn add_interfaces(&mut self, host: &Host) {
        if let Some(interfaces) = self.require(Area::Interfaces, &host.interfaces) {
            for interface in interfaces
                .iter()
                .filter(|interface| belongs_to_host(interface))
            {
                let state = if interface.up { "up" } else { "down" };
                let addresses: BTreeSet<String> = interface
                    .addresses
                    .iter()
                    .map(|address| format!("{}/{}", address.addr, address.prefix))
                    .collect();
                let name = &interface.name;
                self.put(
                    Area::Interfaces,
                    format!("{name} state"),
                    format!("{state}, MTU {}", interface.mtu),
                );
                for address in addresses {
                    self.put(Area::Interfaces, format!("{name} {address}"), PRESENT);
                }
            }
        }
    }

    fn add_routes(&mut self, host: &Host) {
        let Some(routes) = self.require(Area::Routes, &host.routes) else {
            return;
        };
        for route in routes {
            let is_to_container = route
                .interface
                .as_deref()
                .is_some_and(|name| name.starts_with("veth"));
            if is_to_container {
                continue;
            }

            let mut next_hop = Vec::new();
            if let Some(gateway) = route.gateway {
                next_hop.push(format!("via {gateway}"));
            }
            if let Some(interface) = &route.interface {
                next_hop.push(format!("dev {interface}"));
            }
            let key = format!("{}/{} {}", route.network, route.prefix, next_hop.join(" "));
            self.put(Area::Routes, key, PRESENT);
        }
    }

    fn add_firewall(&mut self, host: &Host) {
        let Some(ruleset) = self.require(Area::Firewall, &host.firewall) else {
            return;
        };
        for table in &ruleset.tables {
            for chain in &table.chains {
                let name = format!("{} {} {}", table.family, table.name, chain.name);
                if let Some(policy) = policy(chain) {
                    self.put(Area::Firewall, format!("{name} policy"), policy);
                }

                let mut counts: BTreeMap<String, usize> = BTreeMap::new();
                for rule in &chain.rules {
                    *counts.entry(rule.as_nft(table)).or_default() += 1;
                }
                for (rule, times) in counts {
                    let value = if times == 1 {
                        PRESENT.to_owned()
                    } else {
                        format!("{times} times")
                    };
                    self.put(Area::Firewall, format!("{name}: {rule}"), value);
                }
            }
        }
    }

    fn add_sockets(&mut self, host: &Host) {
        if let Some(listeners) = self.require(Area::Sockets, &host.listeners) {
            for listener in listeners {
                let owner = match &listener.owner {
                    Owner::Process { name, .. } => name.as_str(),
                    Owner::Kernel => "the kernel",
                    Owner::Unknown => "unknown",
                };
                self.put(
                    Area::Sockets,
                    format!(
                        "{}/{} on {}",
                        listener.port, listener.protocol, listener.addr
                    ),
                    owner,
                );
            }
        }
    }

    fn add_paths(&mut self, host: &Host) {
        if let Some(probes) = self.require(Area::Paths, &host.probes) {
            for probe in probes {
                self.put(
                    Area::Paths,
                    format!("{} {}", probe.peer.label(), probe.attempt),
                    &probe.outcome,
                );
            }
        }

        for overlay in host.overlays.items() {
            for peer in overlay.data_plane.iter().flat_map(|plane| &plane.peers) {
                let answer = if peer.small.answered() {
                    "answers"
                } else {
                    "lost"
                };
                self.put(
                    Area::Paths,
                    format!("{} over {}", peer.node, overlay.name),
                    answer,
                );
            }
        }
    }

    fn add_system(&mut self, host: &Host) {
        if let Some(sysctls) = self.require(Area::Sysctls, &host.sysctls) {
            for (key, value) in &sysctls.0 {
                // The number of tracked connections changes by itself.
                if !key.ends_with("nf_conntrack_count") {
                    self.put(Area::Sysctls, key, value.trim());
                }
            }
        }
        if let Some(modules) = self.require(Area::Modules, &host.modules) {
            for (name, module) in &modules.0 {
                self.put(
                    Area::Modules,
                    name,
                    format!("{:?}", module.state).to_lowercase(),
                );
            }
        }
        if let Some(clock) = self.require(Area::Clock, &host.clock) {
            self.put(Area::Clock, "synchronised", clock.synchronised);
            self.put(
                Area::Clock,
                "service",
                clock.service.as_deref().unwrap_or("none"),
            );
        }
        if let Some(hosts) = self.require(Area::Files, &host.hosts_file) {
            for line in &hosts.0 {
                self.put(
                    Area::Files,
                    format!("/etc/hosts: {}", line.text.trim()),
                    PRESENT,
                );
            }
        }
    }

    fn add_nodes(&mut self, snapshot: &Snapshot) {
        if let Some(nodes) = self.require(Area::Nodes, &snapshot.nodes) {
            for node in nodes {
                // Two nodes with the same name would overwrite each other, so add their IDs.
                let is_duplicate = nodes.iter().filter(|other| other.name == node.name).count() > 1;
                let name = if is_duplicate {
                    format!("{} {}", node.name, node.id)
                } else {
                    node.name.to_string()
                };

                let mut put = |key: &str, value: String| {
                    self.put(Area::Nodes, format!("{name} {key}"), value)
                };
                put("state", node.state.as_str().to_owned());
                put("availability", node.availability.to_string());
                put(
                    "address",
                    node.addr.map(|addr| addr.to_string()).unwrap_or_default(),
                );
                put("engine", node.engine.clone());
                let manager =
                    node.manager
                        .as_ref()
                        .map(|status| match (status.leader, status.reachable) {
                            (true, _) => "leader",
                            (false, true) => "manager",
                            (false, false) => "unreachable manager",
                        });
                put("role", manager.unwrap_or("worker").to_owned());
                for (key, value) in node.labels.iter().chain(&node.engine_labels) {
                    put(&format!("label {key}"), value.clone());
                }
            }
        }
    }

    fn add_services(&mut self, bundle: &Bundle, snapshot: &Snapshot) {
        // The specs are taken from the raw JSON, so that fields which no check parses are compared too.
        let networks = snapshot.hosts.iter().flat_map(|host| host.networks.items());
        let networks = networks
            .map(|it| (it.id.to_string(), it.name.clone()))
            .collect();
        if self.require(Area::Services, &snapshot.services).is_some() {
            for service in read_json_list(bundle, artifact::Services::PATH) {
                let name = service["Spec"]["Name"]
                    .as_str()
                    .unwrap_or_default()
                    .to_owned();
                let workload = Workload::of_service(service["Spec"].clone(), &networks);
                self.services.insert(name, workload);
            }
        }
    }

    fn add_networks(&mut self, bundle: &Bundle, snapshot: &Snapshot) {
        let has_networks = bundle
            .entries(FactGroup::Networks)
            .any(|entry| bundle.artifacts.contains_key(&entry.artifact));
        if !has_networks {
            self.unseen
                .insert(Area::Networks, "not in the bundle".into());
        }

        // Only a manager can list the nodes.
        let is_manager = snapshot.nodes.get().is_ok();
        for network in read_json_list(bundle, artifact::Networks::PATH) {
            let name = network["Name"].as_str().unwrap_or_default().to_owned();
            // On a worker an overlay comes and goes with the tasks that are on it.
            if !is_manager && network["Scope"] == "swarm" {
                continue;
            }
            for key in [
                "Driver",
                "Scope",
                "EnableIPv6",
                "Internal",
                "Attachable",
                "Ingress",
                "IPAM",
                "Options",
                "Labels",
            ] {
                let mut put = |key, value| self.put(Area::Networks, key, value);
                flatten(&network[key], format!("{name} {key}"), &mut put);
            }
        }
    }
}

/// Whether an interface belongs to the host, and not to a container.
fn belongs_to_host(interface: &Interface) -> bool {
    !interface.name.starts_with("veth") && interface.kind != "vxlan"
}

fn policy(chain: &Chain) -> Option<&'static str> {
    chain
        .base
        .as_ref()
        .map(|base| if base.drops { "drop" } else { "accept" })
}

fn read_json_list(bundle: &Bundle, artifact: &str) -> Vec<Value> {
    let content = bundle.artifacts.get(artifact);
    content
        .and_then(|content| serde_json::from_slice(content).ok())
        .unwrap_or_default()
}

/// Calls `put` with the dotted path and the value of each JSON leaf, except `null`.
fn flatten(value: &Value, path: String, put: &mut impl FnMut(String, String)) {
    let child_path = |key: &str| {
        if path.is_empty() {
            key.to_owned()
        } else {
            format!("{path}.{key}")
        }
    };
    match value {
        Value::Null => {}
        Value::Object(map) => {
            for (key, value) in map {
                flatten(value, child_path(key), put);
            }
        }
        Value::Array(list) => {
            for (index, value) in list.iter().enumerate() {
                // An item such as `TZ=UTC` is keyed by its name, so that a new variable does not shift the keys of the others.
                match value.as_str().and_then(|text| text.split_once('=')) {
                    Some((name, value)) if !name.contains(char::is_whitespace) => {
                        put(child_path(name), value.to_owned());
                    }
                    _ => flatten(value, child_path(&index.to_string()), put),
                }
            }
        }
        Value::String(text) => put(path, text.clone()),
        other => put(path, other.to_string()),
    }
}
