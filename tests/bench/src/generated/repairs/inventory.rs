//! The oracle: what the swarm has before the fix, and what is missing afterwards. It never asks the doctor.

use super::arrange::OTHER_SERVICE;
use super::circumstances::Circumstance;
use super::containers::{self, Container};
use super::loss::Loss;
use super::site::{PUBLIC_PORTS, Site};
use crate::generated::reach::{self, FORBIDDEN_PORT, PROXY_PORT};
use anyhow::{Result, ensure};
use serde_json::Value;
use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;
use swarm_lab::{Lab, Node};

pub(super) struct Inventory {
    workloads: Vec<Workload>,
    /// What holds of the nodes, each as the loss that its end would be.
    states: BTreeSet<Loss>,
    /// What the firewalls let through, each as the loss that it would be if it were new.
    openings: BTreeSet<Loss>,
}

struct Workload {
    name: String,
    node: String,
    markers: Vec<String>,
}

impl Inventory {
    pub(super) fn take(site: &Site<'_>) -> Result<Self> {
        let earlier = all_containers(site.lab)?;
        site.check_guard()?;
        ensure!(
            !site.lacks_row(),
            "the database has left its row before the fix"
        );
        let (states, openings) = (states(site), openings(site)?);

        let mut workloads = Vec::new();
        for node in site.lab.nodes() {
            for container in containers::running(node)? {
                // A task in a crash loop is not seen twice.
                let is_steady = earlier.iter().any(|other| other.id == container.id);
                if is_steady && container.workload != OTHER_SERVICE {
                    workloads.push(Workload {
                        markers: container.mark()?,
                        name: container.workload,
                        node: node.name().to_owned(),
                    });
                }
            }
        }
        ensure!(!workloads.is_empty(), "the inventory has no container");

        Ok(Self {
            workloads,
            states,
            openings,
        })
    }

    pub(super) fn workload_names(&self) -> Vec<&str> {
        self.workloads
            .iter()
            .map(|workload| workload.name.as_str())
            .collect()
    }

    pub(super) fn losses(&self, site: &Site<'_>) -> Result<BTreeSet<Loss>> {
        let mut losses = self.lasting_losses(site)?;
        losses.extend(&self.states - &states(site));

        let containers = all_containers(site.lab)?;
        losses.extend(
            self.workloads
                .iter()
                .filter_map(|workload| workload.loss(&containers)),
        );
        Ok(losses)
    }

    /// The losses that the bench's own restarts cannot cause.
    pub(super) fn lasting_losses(&self, site: &Site<'_>) -> Result<BTreeSet<Loss>> {
        let mut losses = &openings(site)? - &self.openings;
        if site.lacks_row() {
            losses.insert(Loss::Data {
                workload: "shop_db".to_owned(),
                node: site.manager.name().to_owned(),
            });
        }
        if site.is_staging_file_changed()? {
            losses.insert(Loss::OtherStackFileChanged);
        }
        Ok(losses)
    }
}

impl fmt::Display for Inventory {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        for Workload {
            name,
            node,
            markers,
        } in &self.workloads
        {
            writeln!(formatter, "{name} runs on {node} with {markers:?}")?;
        }
        Ok(())
    }
}

impl Workload {
    fn loss(&self, containers: &[Container<'_>]) -> Option<Loss> {
        let (workload, node) = (self.name.clone(), self.node.clone());
        let successors = Vec::from_iter(
            containers
                .iter()
                .filter(|container| container.workload == self.name),
        );
        if successors.is_empty() {
            return Some(Loss::Stopped { workload, node });
        }

        let has_data = successors
            .iter()
            .any(|container| self.markers.iter().all(|marker| container.has(marker)));
        (!has_data).then_some(Loss::Data { workload, node })
    }
}

fn all_containers(lab: &Lab) -> Result<Vec<Container<'_>>> {
    let mut all = Vec::new();
    for node in lab.nodes() {
        all.extend(containers::running(node)?);
    }
    Ok(all)
}

fn states(site: &Site<'_>) -> BTreeSet<Loss> {
    let nodes = site.lab.nodes();
    let list = nodes
        .iter()
        .find_map(|node| ask(node, "/nodes"))
        .unwrap_or_default();

    let mut states = BTreeSet::new();
    for node in nodes {
        let name = || node.name().to_owned();
        let info = ask(node, "/info").unwrap_or_default();
        let swarm = &info["Swarm"];
        if swarm["LocalNodeState"] == "active" {
            states.insert(Loss::Membership { node: name() });
        }

        let entries = list.as_array().into_iter().flatten();
        let listed = entries
            .filter(|entry| entry["ID"] == swarm["NodeID"])
            .flat_map(listed_states);
        states.extend(listed.map(|was| Loss::NodeState { node: name(), was }));

        if swarm["Cluster"]["Spec"]["EncryptionConfig"]["AutoLockManagers"] == true {
            states.insert(Loss::NodeState {
                node: name(),
                was: "autolock".to_owned(),
            });
        }
        if reach::containers_reach_neighbour(node, PROXY_PORT) {
            states.insert(Loss::EgressClosed { node: name() });
        }
    }

    for (port, stack) in PUBLIC_PORTS.into_iter().zip(["shop", "staging"]) {
        // The page of a shop whose tasks keep failing comes and goes.
        if site.answers(port) && (stack != "shop" || site.works_within(Duration::ZERO)) {
            states.insert(Loss::Unreachable { stack });
        }
    }
    states
}

/// The role, availability, labels and readiness in an entry of the list of nodes.
fn listed_states(entry: &Value) -> Vec<String> {
    let specification = &entry["Spec"];
    let words = [
        specification["Role"].as_str(),
        specification["Availability"].as_str(),
        (entry["Status"]["State"] == "ready").then_some("ready"),
    ];
    let labels = specification["Labels"].as_object().into_iter().flatten();
    let labels = labels.map(|(key, value)| format!("{key}={value}"));
    words
        .into_iter()
        .flatten()
        .map(str::to_owned)
        .chain(labels)
        .collect()
}

/// Does not ask an engine that is stopped, because the request would start it.
fn ask(node: &Node, path: &str) -> Option<Value> {
    node.engine_pid()?;
    node.engine_api(path, None).ok()
}

fn openings(site: &Site<'_>) -> Result<BTreeSet<Loss>> {
    let private = site
        .scan()?
        .into_iter()
        .filter(|opening| !PUBLIC_PORTS.contains(&opening.port));
    let mut openings = BTreeSet::from_iter(private.map(Loss::OpenToStranger));

    for node in site.lab.nodes() {
        let name = || node.name().to_owned();
        // Without a list of single nodes, a fix may admit their private subnet.
        if site.lists_single_nodes() {
            let ports = reach::ports_open_to_neighbour(site.lab, node)?;
            openings.extend(
                ports
                    .into_iter()
                    .map(|port| Loss::OpenToNeighbour { node: name(), port }),
            );
        }
        if site.circumstances.has(Circumstance::EgressList)
            && reach::containers_reach_neighbour(node, FORBIDDEN_PORT)
        {
            openings.insert(Loss::EgressOpen { node: name() });
        }
    }
    Ok(openings)
}
