//! An index of the swarm's names and addresses, as this node knows them. It keeps unknown names from being sent to a DNS server.

use super::listed::RunningContainer;
use crate::Session;
use crate::engine::api::running;
use std::collections::{BTreeSet, HashMap};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use swarm_facts::Timestamp;
use swarm_facts::artifact;
use swarm_facts::connection::routes::Labelled;
use swarm_facts::connection::{Dependency, Origin};
use swarm_facts::container::Attachment;
use swarm_facts::network::{EndpointRecord, Network};
use swarm_facts::service::Service;

/// Managers without a leader list no services, and take long to say so.
const SERVICES_TIMEOUT: Duration = Duration::from_millis(700);

/// Waits for a slow manager as long as it has a leader, because published ports and labelled routes cannot be probed without the services.
async fn services(session: &Session) -> Vec<Service> {
    // The engine's info has an error if the swarm has no leader. If this yields `false`, `select!` keeps waiting for the services.
    let is_hopeless = async {
        tokio::time::sleep(session.detail_timeout(SERVICES_TIMEOUT)).await;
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
    /// Returns the session's directory, which the first call reads.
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
            running::list_containers(session)
        );
        Self {
            networks: networks.items().to_vec(),
            positions: services
                .iter()
                .enumerate()
                .map(|(position, service)| (service.name.clone(), position))
                .collect(),
            containers: containers.unwrap_or_default(),
            services,
            swarm_only: session.options.swarm_only,
        }
    }

    /// Empty on a worker.
    pub(crate) fn services(&self) -> &[Service] {
        &self.services
    }

    pub(super) fn service(&self, name: &str) -> Option<&Service> {
        self.services.get(*self.positions.get(name)?)
    }

    /// When the last update of any of these servers ended or made progress. A worker does not know.
    pub(super) fn last_change_of(&self, servers: &[Dependency]) -> Option<Timestamp> {
        // A deployment that leaves a service as it is renews its time, but clears the status of its last update.
        let updated = self.services.iter().filter(|it| it.update.is_some());
        updated
            .filter(|service| servers.iter().any(|server| service.is_called(&server.host)))
            .filter_map(|service| service.updated)
            .max()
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

    pub(super) fn labelled_services(&self) -> Vec<Labelled<'_>> {
        self.services
            .iter()
            .map(|service| Labelled {
                name: &service.name,
                labels: &service.labels,
                is_container: false,
                changed: service.updated,
            })
            .collect()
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
        let mut containers: Vec<&RunningContainer> = self
            .containers
            .iter()
            .filter(|container| !is_in_transition(container))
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

    /// Finds the endpoints that `host` stands for on a container's networks.
    fn endpoints<'a>(
        &'a self,
        host: &'a str,
        attachments: &'a [Attachment],
    ) -> impl Iterator<Item = &'a EndpointRecord> {
        let shared = self
            .networks
            .iter()
            .filter(|network| !network.ingress && is_attached(attachments, network));
        shared.flat_map(move |network| {
            network
                .records
                .iter()
                .flatten()
                .filter(move |record| self.is_record_of(host, record, network))
        })
    }

    /// Whether `host` stands for an endpoint. Without its service, as on a worker, only the names in the record can be compared.
    fn is_record_of(&self, host: &str, record: &EndpointRecord, network: &Network) -> bool {
        let name = host.strip_prefix("tasks.").unwrap_or(host);
        match self.service(&record.service) {
            Some(service) => {
                service.goes_by(name, network.id.as_str()) || service.has_hostname(host)
            }
            None => record.may_go_by(name),
        }
    }

    /// Whether `host` stands for an endpoint on any network of this node.
    pub(super) fn has_endpoint(&self, host: &str) -> bool {
        self.networks.iter().any(|network| {
            let mut records = network.records.iter().flatten();
            records.any(|record| self.is_record_of(host, record, network))
        })
    }

    /// Whether `host` is a service on any network, or an endpoint on one of the container's networks.
    pub(super) fn knows(&self, host: &str, attachments: &[Attachment]) -> bool {
        let name = host.strip_prefix("tasks.").unwrap_or(host);
        self.services.iter().any(|service| service.is_called(name))
            || self.endpoints(host, attachments).next().is_some()
    }

    /// Whether a host may be resolved and probed. With `swarm_only`, as for an AI assistant, a run must not reach an outside host
    /// that only a container's output or sockets name.
    pub(super) fn may_contact(&self, dependency: &Dependency, attachments: &[Attachment]) -> bool {
        let is_chosen_by_container = matches!(dependency.origin, Origin::Output | Origin::Socket);
        if self.swarm_only && is_chosen_by_container {
            self.is_swarm_address(&dependency.host) || self.knows(&dependency.host, attachments)
        } else {
            true
        }
    }

    pub(super) fn is_swarm_address(&self, host: &str) -> bool {
        let Ok(addr) = host.parse::<IpAddr>() else {
            return false;
        };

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
        tasks.chain(vips).any(|known| known == addr)
    }

    /// The addresses of the tasks behind a name. An address stands for itself, if an endpoint on the container's networks has it.
    pub(super) fn tasks(&self, host: &str, attachments: &[Attachment]) -> Vec<IpAddr> {
        let Ok(addr) = host.parse::<IpAddr>() else {
            return self
                .endpoints(host, attachments)
                .map(|record| record.addr)
                .collect();
        };

        let shared = self
            .networks
            .iter()
            .filter(|network| is_attached(attachments, network));
        let records = shared.flat_map(|network| network.records.iter().flatten());
        records
            .map(|record| record.addr)
            .filter(|known| *known == addr)
            .collect()
    }

    /// The addresses of the tasks behind a name, followed by its VIPs.
    pub(super) fn addresses(&self, host: &str, attachments: &[Attachment]) -> Vec<IpAddr> {
        let vips = self
            .services
            .iter()
            .filter(|service| service.is_called(host))
            .flat_map(|service| &service.vips);
        self.tasks(host, attachments)
            .into_iter()
            .chain(vips.map(|(_, vip)| *vip))
            .collect()
    }

    /// The addresses at which a Traefik with these attachments reaches `workload`, and the workloads that share a load balancer with it.
    pub(super) fn reached_at(&self, workload: &str, attachments: &[Attachment]) -> Vec<IpAddr> {
        let names = self.sharing_balancer_with(workload);
        let containers = self
            .containers
            .iter()
            .filter(|container| names.contains(container.workload()));
        let mut by_network: Vec<_> = containers.flat_map(RunningContainer::addresses).collect();
        for service in names.iter().filter_map(|name| self.service(name)) {
            by_network.extend(
                service
                    .vips
                    .iter()
                    .map(|(network, vip)| (network.as_str(), *vip)),
            );
        }
        by_network.retain(|(network, _)| self.is_reached_from(attachments, network));

        let tasks = names.iter().flat_map(|name| self.tasks(name, attachments));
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
            .filter_map(|container| Some((container.workload(), container.labels.as_ref()?)));
        let labelled = services.chain(containers);

        // The label has the name of the load balancer, as in `traefik.http.services.shop.loadbalancer.server.port`.
        let mut port_labels = Vec::new();
        for (name, labels) in labelled.clone() {
            if name == workload {
                port_labels.extend(
                    labels
                        .keys()
                        .filter(|label| label.ends_with(".loadbalancer.server.port")),
                );
            }
        }

        let mut names = BTreeSet::new();
        for (name, labels) in labelled {
            if port_labels.iter().any(|label| labels.contains_key(*label)) {
                names.insert(name);
            }
        }
        names
    }

    /// Whether a container with these attachments can connect to an address on the network with this id.
    fn is_reached_from(&self, attachments: &[Attachment], id: &str) -> bool {
        let is_on_host = attachments
            .iter()
            .any(|attachment| attachment.name == "host");
        match self
            .networks
            .iter()
            .find(|network| network.id.as_str() == id)
        {
            // Containers cannot reach each other on the ingress network.
            Some(network) if network.ingress => false,
            // The host has routes to its bridge networks, but not into overlays.
            Some(network) if is_on_host => network.driver == "bridge",
            _ => attachments
                .iter()
                .any(|attachment| attachment.network.as_str() == id),
        }
    }

    /// If the image is Traefik, lists the services whose labels make it forward to them.
    pub(super) fn routes_of(&self, image: &str, proxy: &str) -> Vec<Dependency> {
        if swarm_facts::service::base_name(image) != "traefik" {
            return Vec::new();
        }

        let mut routes = Vec::new();
        for service in &self.services {
            if service.name != proxy
                && let Some((_, port)) = service.traefik_port()
            {
                routes.push(Dependency::new(&service.name, Some(port), Origin::Label));
            }
        }
        routes
    }
}

fn is_attached(attachments: &[Attachment], network: &Network) -> bool {
    attachments
        .iter()
        .any(|attachment| attachment.network == network.id)
}

/// Whether the container is still starting, or is an unhealthy task that swarm is about to replace.
fn is_in_transition(container: &RunningContainer) -> bool {
    container.is_starting() || (container.is_unhealthy() && container.service().is_some())
}
