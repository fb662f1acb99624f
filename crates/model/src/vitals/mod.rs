//! A *vital* is something that users of the swarm rely on, such as a node, a service or a published port.
//!
//! Each kind of vital is measured from the facts, once, and before any check looks for a reason. Checks, `why`, the gates and
//! `--fix` read the result.

mod balancers;
mod connections;
mod explained;
mod inferred_failure;
mod links;
mod members;
pub mod membership;
mod nodes;
mod ports;
mod services;
mod sites;
mod vital;

pub use balancers::untried_vips;
pub use connections::WeighedConnection;
pub use inferred_failure::InferredFailure;
pub use links::sampled_links;
pub use ports::{PortFailure, TriedPort};
pub use sites::fails_while_starting;
pub use vital::{Channel, Component, Connection, Health, Site, Vital};

use crate::{CheckContext, Flow};
use std::sync::OnceLock;

/// The vitals of one snapshot. Each kind is measured at its first use, so a check needs only the facts of its own kind.
#[derive(Default)]
pub(crate) struct Measured {
    nodes: OnceLock<Vec<Vital>>,
    services: OnceLock<Vec<Vital>>,
    ports: OnceLock<Vec<TriedPort>>,
    connections: OnceLock<Vec<WeighedConnection>>,
    sites: OnceLock<Vec<Vital>>,
    members: OnceLock<Vec<Vital>>,
}

impl CheckContext<'_> {
    /// Each node, and the control of the swarm.
    pub fn node_vitals(&self) -> &[Vital] {
        self.index.vitals.nodes.get_or_init(|| nodes::measure(self))
    }

    /// The paths from a host to each other node.
    pub fn link_vitals(&self, host: &swarm_facts::Host) -> Vec<Vital> {
        links::measure(host, self)
    }

    /// Each service, in the order of the list of services.
    pub fn service_vitals(&self) -> &[Vital] {
        self.index
            .vitals
            .services
            .get_or_init(|| services::measure(self))
    }

    /// Each published port.
    pub fn port_vitals(&self) -> &[TriedPort] {
        self.index.vitals.ports.get_or_init(|| ports::measure(self))
    }

    /// Each route of a proxy and each dependency. Those that are in question or seen to fail come first.
    pub fn connection_vitals(&self) -> &[WeighedConnection] {
        self.index
            .vitals
            .connections
            .get_or_init(|| connections::measure(self))
    }

    /// Each URL that was requested.
    pub fn site_vitals(&self) -> &[Vital] {
        self.index.vitals.sites.get_or_init(|| sites::measure(self))
    }

    /// Each member of a clustered application.
    pub fn member_vitals(&self) -> &[Vital] {
        self.index
            .vitals
            .members
            .get_or_init(|| members::measure(self))
    }

    /// All vitals of services and containers.
    pub fn workload_vitals(&self) -> impl Iterator<Item = &Vital> {
        let ports = self.port_vitals().iter().map(|port| &port.vital);
        let connections = self
            .connection_vitals()
            .iter()
            .map(|connection| &connection.vital);
        self.service_vitals()
            .iter()
            .chain(ports)
            .chain(connections)
            .chain(self.site_vitals())
            .chain(self.member_vitals())
    }
}

/// All vitals of an examination.
#[derive(Clone, Debug, Default)]
pub struct Vitals {
    all: Vec<Vital>,
    data_port: u16,
}

impl Vitals {
    /// Measures all vitals of a snapshot. The `links` are passed in, because they are measured while each host's facts are loaded.
    pub fn new(ctx: &CheckContext<'_>, links: Vec<Vital>) -> Self {
        let mut all: Vec<Vital> = ctx
            .node_vitals()
            .iter()
            .chain(ctx.workload_vitals())
            .cloned()
            .collect();
        all.extend(links);

        // Several settings and replicas may lead to one vital, so keep only the result with the highest rank.
        all.sort_by(|left, right| {
            left.component
                .cmp(&right.component)
                .then_with(|| right.rank().cmp(&left.rank()))
        });
        all.dedup_by(|later, first| later.component == first.component);

        Self {
            all,
            data_port: ctx.snapshot.hosts.first().map_or(
                swarm_facts::swarm::DATA_PATH_PORT,
                swarm_facts::Host::data_path_port,
            ),
        }
    }

    /// The UDP port of overlay traffic.
    pub fn data_port(&self) -> u16 {
        self.data_port
    }

    /// All vitals, sorted by kind and then by name.
    pub fn iter(&self) -> impl Iterator<Item = &Vital> + Clone {
        self.all.iter()
    }

    pub fn get(&self, part: &Component) -> Option<&Vital> {
        self.all
            .binary_search_by(|vital| vital.component.cmp(part))
            .ok()
            .map(|index| &self.all[index])
    }

    pub fn of_service(&self, name: &str) -> Option<&Vital> {
        self.get(&Component::Service(name.to_owned()))
    }

    /// The published ports, each with its workload.
    pub fn ports(&self) -> impl Iterator<Item = (&Vital, &str, Flow)> + Clone {
        self.iter().filter_map(|vital| match &vital.component {
            Component::Port { workload, port } => Some((vital, workload.as_str(), *port)),
            _ => None,
        })
    }

    /// The routes and dependencies.
    pub fn connections(&self) -> impl Iterator<Item = (&Vital, &Connection)> + Clone {
        self.iter().filter_map(|vital| match &vital.component {
            Component::Route(connection) | Component::Dependency(connection) => {
                Some((vital, connection))
            }
            _ => None,
        })
    }

    /// Puts a fixed text in place of the evidence of some vitals.
    #[doc(hidden)]
    pub fn replace_evidence(&mut self, is_affected: impl Fn(&Vital) -> bool, text: &str) {
        for vital in self.all.iter_mut().filter(|vital| is_affected(vital)) {
            text.clone_into(&mut vital.evidence);
            for hop in &mut vital.hops {
                text.clone_into(&mut hop.evidence);
            }
        }
    }

    /// Masks the hosts of some connections.
    #[doc(hidden)]
    pub fn mask_hosts(&mut self, is_affected: impl Fn(&str) -> bool) {
        const MARK: &str = "****";
        for vital in &mut self.all {
            if let Component::Route(to) | Component::Dependency(to) = &mut vital.component
                && is_affected(&to.host)
            {
                if to.server == to.host {
                    to.server = MARK.to_owned();
                }
                (to.host, to.target, to.port) = (MARK.to_owned(), MARK.to_owned(), None);
                vital.hops.clear();
            }
        }
        self.all
            .sort_by(|left, right| left.component.cmp(&right.component));
    }

    /// Takes withheld words out of all evidence.
    pub fn withhold(&mut self, withheld: &swarm_facts::hidden::Withheld) {
        for vital in &mut self.all {
            vital.withhold(withheld);
        }
    }
}
