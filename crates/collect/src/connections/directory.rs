//! The names of the swarm as this node knows them, so that no other name is sent to a DNS server.

use super::listed::RunningContainer;
use crate::Session;
use crate::engine_api::running;
use std::collections::{BTreeSet, HashMap};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use swarm_facts::artifact;
use swarm_facts::connection::routes::Labelled;
use swarm_facts::connection::{Dependency, Origin};
use swarm_facts::container::Attachment;
use swarm_facts::network::{EndpointRecord, Network};
use swarm_facts::service::Service;

/// Managers without a leader list no services, and take long to say so.
const SERVICES_WITHIN: Duration = Duration::from_millis(700);

/// Waits for a slow manager as long as it has a leader. Without the services, no published port or labelled route would be tried.
async fn services(session: &Session) -> Vec<Service> {
    let is_hopeless = async {
        tokio::time::sleep(session.patience(SERVICES_WITHIN)).await;
        session
            .fact::<artifact::Info>()
            .await
            .peek()
            .is_none_or(|info| !info.swarm.error.is_empty())
    };
    tokio::select! {
        biased;
        services = session.fact::<artifact::Services>() => services.items().to_vec(),
        true = is_hopeless => Vec::new(),
    }
}

/// The networks of this node with their endpoints, and on a manager the services.
pub(crate) struct Directory {
    networks: Vec<Network>,
    services: Vec<Service>,
    /// The position of each service, by name.
    positions: HashMap<String, usize>,
    containers: Vec<RunningContainer>,
    swarm_only: bool,
}

impl Directory {
    pub(crate) async fn of(session: &Session) -> &Arc<Self> {
        session
            .directory
            .get_or_init(async || Arc::new(Self::read(session).await))
            .await
    }

    async fn read(session: &Session) -> Self {
        let (networks, services, containers) = tokio::join!(
            session.fact::<artifact::Networks>(),
            services(session),
            running::all(session)
        );
        Self {
            networks: networks.items().to_vec(),
            positions: services
                .iter()
                .map(|service| service.name.clone())
                .zip(0..)
                .collect(),
            containers: containers.unwrap_or_default(),
            services,
            swarm_only: session.options.swarm_only,
        }
    }

    /// The services; none on a worker.
    pub(crate) fn services(&self) -> &[Service] {
        &self.services
    }

    pub(super) fn service(&self, name: &str) -> Option<&Service> {
        self.services.get(*self.positions.get(name)?)
    }

    /// The running containers of this node.
    pub(crate) fn containers(&self) -> &[RunningContainer] {
        &self.containers
    }

    /// The names of the overlays that plain containers can join.
    pub(super) fn attachable_overlays(&self) -> Vec<&str> {
        let overlays = self
            .networks
            .iter()
            .filter(|network| network.driver == "overlay" && network.attachable);
        overlays.map(|network| network.name.as_str()).collect()
    }

    /// The services, with their labels.
    pub(super) fn labelled_services(&self) -> Vec<Labelled<'_>> {
        let mut labelled = Vec::new();
        for Service {
            name,
            labels,
            updated,
            ..
        } in &self.services
        {
            labelled.push(Labelled {
                name,
                labels,
                is_container: false,
                changed: *updated,
            });
        }
        labelled
    }

    /// The names of the plain containers of this node that are unhealthy.
    pub(super) fn unhealthy(&self) -> Vec<&str> {
        let plain = self
            .containers
            .iter()
            .filter(|container| container.service().is_none());
        plain
            .filter(|container| container.is_unhealthy())
            .map(RunningContainer::name)
            .collect()
    }

    /// The services and the containers of this node, with their labels.
    pub(super) fn labelled(&self) -> Vec<Labelled<'_>> {
        let mut labelled = self.labelled_services();
        // Swarm is about to replace an unhealthy task.
        let is_passing = |container: &RunningContainer| {
            container.is_starting() || container.is_unhealthy() && container.service().is_some()
        };
        let mut containers: Vec<&RunningContainer> = self
            .containers
            .iter()
            .filter(|container| !is_passing(container))
            .collect();
        // A route that replicas share belongs to the last of them, which has to be a healthy one if there is any.
        containers.sort_by_key(|container| !container.is_unhealthy());
        for container in containers {
            let Some(labels) = &container.labels else {
                continue;
            };
            labelled.push(Labelled {
                name: container.workload(),
                labels,
                is_container: true,
                changed: container.created(),
            });
        }
        labelled
    }

    /// The endpoints behind a name on the networks of a container.
    fn endpoints<'a>(
        &'a self,
        host: &'a str,
        own: &'a [Attachment],
    ) -> impl Iterator<Item = &'a EndpointRecord> {
        let name = host.strip_prefix("tasks.").unwrap_or(host);
        let shared = self
            .networks
            .iter()
            .filter(|network| !network.ingress && own.iter().any(|own| own.network == network.id));
        shared.flat_map(move |network| {
            network.records.iter().flatten().filter(move |record| {
                match self.service(&record.service) {
                    Some(service) => {
                        service.goes_by(name, network.id.as_str()) || service.has_hostname(host)
                    }
                    None => record.may_go_by(name),
                }
            })
        })
    }

    /// Whether the name is that of a service, on any network, or of an endpoint on those of the container.
    pub(super) fn knows(&self, host: &str, own: &[Attachment]) -> bool {
        let name = host.strip_prefix("tasks.").unwrap_or(host);
        self.services.iter().any(|service| service.is_called(name))
            || self.endpoints(host, own).next().is_some()
    }

    /// Whether a host may be resolved and probed. An assistant must not reach one that only the program itself has named.
    pub(super) fn may_contact(&self, dependency: &Dependency, own: &[Attachment]) -> bool {
        if !self.swarm_only || !matches!(dependency.origin, Origin::Output | Origin::Socket) {
            return true;
        }
        let tasks = self
            .networks
            .iter()
            .flat_map(|network| network.records.iter().flatten())
            .map(|record| record.addr);
        let vips = self
            .services
            .iter()
            .flat_map(|service| &service.vips)
            .map(|(_, vip)| *vip);
        let is_address_of_swarm = dependency
            .host
            .parse()
            .is_ok_and(|addr: IpAddr| tasks.chain(vips).any(|known| known == addr));
        is_address_of_swarm || self.knows(&dependency.host, own)
    }

    /// The addresses of the tasks behind a name.
    pub(super) fn tasks(&self, host: &str, own: &[Attachment]) -> Vec<IpAddr> {
        let Ok(addr) = host.parse::<IpAddr>() else {
            return self
                .endpoints(host, own)
                .map(|record| record.addr)
                .collect();
        };
        let shared = self
            .networks
            .iter()
            .filter(|network| own.iter().any(|own| own.network == network.id));
        let records = shared.flat_map(|network| network.records.iter().flatten());
        records
            .map(|record| record.addr)
            .filter(|known| *known == addr)
            .collect()
    }

    /// The same with the VIPs.
    pub(super) fn addresses(&self, host: &str, own: &[Attachment]) -> Vec<IpAddr> {
        let vips = self
            .services
            .iter()
            .filter(|service| service.is_called(host))
            .flat_map(|service| &service.vips);
        self.tasks(host, own)
            .into_iter()
            .chain(vips.map(|(_, vip)| *vip))
            .collect()
    }

    /// The addresses at which a Traefik with these networks reaches a workload, or another that shares one of its load balancers.
    pub(super) fn reached_at(&self, workload: &str, own: &[Attachment]) -> Vec<IpAddr> {
        let names = self.sharing_balancer_with(workload);
        let containers = self
            .containers
            .iter()
            .filter(|listed| names.contains(listed.workload()));
        let mut by_network: Vec<_> = containers.flat_map(RunningContainer::addresses).collect();
        for service in names.iter().filter_map(|name| self.service(name)) {
            by_network.extend(
                service
                    .vips
                    .iter()
                    .map(|(network, vip)| (network.as_str(), *vip)),
            );
        }
        by_network.retain(|(network, _)| self.is_reached_from(own, network));
        let tasks = names.iter().flat_map(|name| self.tasks(name, own));
        by_network
            .into_iter()
            .map(|(_, addr)| addr)
            .chain(tasks)
            .collect()
    }

    /// The workloads whose labels name the same load balancer of Traefik, including this one.
    fn sharing_balancer_with(&self, workload: &str) -> BTreeSet<&str> {
        let services = self
            .services
            .iter()
            .map(|service| (service.name.as_str(), &service.labels));
        let containers = self
            .containers
            .iter()
            .filter_map(|listed| Some((listed.workload(), listed.labels.as_ref()?)));
        let labelled = services.chain(containers);
        let mut balancers = Vec::new();
        for (name, labels) in labelled.clone() {
            if name == workload {
                balancers.extend(
                    labels
                        .keys()
                        .filter(|label| label.ends_with(".loadbalancer.server.port")),
                );
            }
        }
        let mut names = BTreeSet::new();
        for (name, labels) in labelled {
            if balancers.iter().any(|label| labels.contains_key(*label)) {
                names.insert(name);
            }
        }
        names
    }

    /// Whether a container with these attachments can connect to an address on the network with this id.
    fn is_reached_from(&self, own: &[Attachment], id: &str) -> bool {
        let is_on_host = own.iter().any(|own| own.name == "host");
        match self
            .networks
            .iter()
            .find(|network| network.id.as_str() == id)
        {
            Some(network) if network.ingress => false,
            Some(network) if is_on_host => network.driver == "bridge",
            _ => own.iter().any(|own| own.network.as_str() == id),
        }
    }

    /// The services that a container with this image forwards to by their labels: Traefik's.
    pub(super) fn routes_of(&self, image: &str, proxy: &str) -> Vec<Dependency> {
        if swarm_facts::service::base_name(image) != "traefik" {
            return Vec::new();
        }
        let others = self.services.iter().filter(|service| service.name != proxy);
        let route = |service: &Service| {
            Some(Dependency::new(
                &service.name,
                Some(service.traefik_port()?.1),
                Origin::Label,
            ))
        };
        others.filter_map(route).collect()
    }
}
