//! Replays the committed entries of a raft log, to find the objects of the swarm.

use super::messages::{
    Action, MEMBER_CHANGE, Member, MemberChange, Node, Object, Objects, REMOVE_MEMBER,
    REMOVE_OBJECT, Request, RootCa, Service, SnapshotContent,
};
use super::tasks::Task;
use super::{Log, RaftKeys};
use prost::Message;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::io;

/// Networks that each swarm has and that the engine does not list. Users cannot take these names.
const PREDEFINED_NETWORKS: [&str; 2] = ["bridge", "host"];

/// The kinds of objects that a restore has to bring back.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum ObjectKind {
    Service,
    Network,
    Secret,
    Config,
    Node,
}

impl ObjectKind {
    pub(crate) fn noun(self) -> &'static str {
        match self {
            Self::Service => "service",
            Self::Network => "network",
            Self::Secret => "secret",
            Self::Config => "config",
            Self::Node => "node",
        }
    }
}

/// The contents of a swarm, without any secret.
#[derive(Debug, Default, PartialEq)]
pub(crate) struct Store {
    /// The version of each object, by its ID.
    pub(crate) objects: BTreeMap<ObjectKind, BTreeMap<String, u64>>,
    /// The managers, by their raft ID.
    pub(crate) managers: BTreeMap<u64, Member>,
    /// The address of each node, by its ID.
    pub(crate) node_addresses: BTreeMap<String, String>,
    pub(crate) root_ca: RootCa,
    /// The name of each service whose update or rollback is under way, by its ID.
    pub(super) changing: BTreeMap<String, String>,
    /// The tasks, by their ID.
    pub(super) tasks: BTreeMap<String, Task>,
}

impl Store {
    /// Decrypts the log and applies it.
    pub(crate) fn replay(log: &Log, keys: &RaftKeys) -> io::Result<Self> {
        let mut store = Self::default();
        if let Some(snapshot) = &log.snapshot {
            let plain = keys.decrypt(&snapshot.data)?;
            store.load_snapshot(SnapshotContent::decode(plain.as_slice())?)?;
        }

        for entry in log
            .entries
            .iter()
            .take_while(|entry| entry.index <= log.commit())
        {
            let plain = keys.decrypt(&entry.data)?;
            if entry.kind == MEMBER_CHANGE {
                store.change_member(MemberChange::decode(plain.as_slice())?);
            } else {
                for action in Request::decode(plain.as_slice())?.actions {
                    store.apply(action);
                }
            }
        }
        Ok(store)
    }

    /// Counts the objects, as in `2 services, 1 network, 3 nodes`.
    pub(crate) fn summary(&self) -> String {
        let mut counts = Vec::new();
        for (kind, objects) in &self.objects {
            let plural = if objects.len() == 1 { "" } else { "s" };
            counts.push(format!("{} {}{plural}", objects.len(), kind.noun()));
        }
        counts.join(", ")
    }

    fn load_snapshot(&mut self, snapshot: SnapshotContent) -> io::Result<()> {
        for member in snapshot.membership.members {
            self.managers.insert(member.raft_id, member);
        }

        let mut saved = Objects::decode(snapshot.objects.as_slice())?;
        for (kind, objects) in [
            (ObjectKind::Network, saved.networks),
            (ObjectKind::Secret, saved.secrets),
            (ObjectKind::Config, saved.configs),
        ] {
            for object in objects {
                self.put(kind, object);
            }
        }
        for service in saved.services {
            self.put_service(service);
        }
        for node in saved.nodes {
            self.put_node(node);
        }
        for task in saved.tasks {
            self.tasks.insert(task.id.clone(), task);
        }
        // A swarm has only one cluster object.
        self.root_ca = saved.clusters.pop().unwrap_or_default().root_ca;
        Ok(())
    }

    fn change_member(&mut self, change: MemberChange) {
        if change.kind == REMOVE_MEMBER {
            self.managers.remove(&change.raft_id);
        } else if let Some(member) = change.member {
            self.managers.insert(change.raft_id, member);
        }
    }

    fn apply(&mut self, action: Action) {
        let removes = action.kind == REMOVE_OBJECT;
        for (kind, object) in [
            (ObjectKind::Network, action.network),
            (ObjectKind::Secret, action.secret),
            (ObjectKind::Config, action.config),
        ] {
            match object {
                Some(object) if removes => self.remove(kind, &object.id),
                Some(object) => self.put(kind, object),
                None => {}
            }
        }

        match action.service {
            Some(service) if removes => self.remove(ObjectKind::Service, &service.id),
            Some(service) => self.put_service(service),
            None => {}
        }
        if let Some(task) = action.task {
            if removes {
                self.tasks.remove(&task.id);
            } else {
                self.tasks.insert(task.id.clone(), task);
            }
        }
        match action.node {
            Some(node) if removes => self.remove(ObjectKind::Node, &node.id),
            Some(node) => self.put_node(node),
            None => {}
        }
        if let Some(cluster) = action.cluster {
            self.root_ca = cluster.root_ca;
        }
    }

    fn put(&mut self, kind: ObjectKind, object: Object) {
        let name = object.spec.annotations.name.as_str();
        let is_predefined = kind == ObjectKind::Network && PREDEFINED_NETWORKS.contains(&name);
        if !is_predefined {
            self.objects
                .entry(kind)
                .or_default()
                .insert(object.id, object.meta.version.index);
        }
    }

    fn put_service(&mut self, service: Service) {
        if service.is_changing() {
            self.changing
                .insert(service.id.clone(), service.spec.annotations.name);
        } else {
            self.changing.remove(&service.id);
        }
        let services = self.objects.entry(ObjectKind::Service).or_default();
        services.insert(service.id, service.meta.version.index);
    }

    fn put_node(&mut self, node: Node) {
        self.node_addresses
            .insert(node.id.clone(), node.status.addr);
        self.objects
            .entry(ObjectKind::Node)
            .or_default()
            .insert(node.id, node.meta.version.index);
    }

    fn remove(&mut self, kind: ObjectKind, id: &str) {
        self.objects.entry(kind).or_default().remove(id);
        self.node_addresses.remove(id);
        self.changing.remove(id);
    }
}
