//! The names of the swarm as this node knows them, so that no other name is sent to a DNS server.

use crate::Session;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use swarm_facts::artifact;
use swarm_facts::connection::{Client, Dependency, Origin};
use swarm_facts::container::Attachment;
use swarm_facts::network::{EndpointRecord, Network};
use swarm_facts::service::Service;

/// Managers without a leader list no services, and take long to say so.
const SERVICES_WITHIN: Duration = Duration::from_millis(700);

/// The networks of this node with their endpoints, and on a manager the services.
pub(crate) struct Directory {
    networks: Vec<Network>,
    services: Vec<Service>,
    swarm_only: bool,
}

impl Directory {
    pub(crate) async fn of(session: &Session) -> &Arc<Self> {
        session.directory.get_or_init(async || Arc::new(Self::read(session).await)).await
    }

    async fn read(session: &Session) -> Self {
        let services =
            tokio::time::timeout(session.patience(SERVICES_WITHIN), session.fact::<artifact::Services>());
        let (networks, services) = tokio::join!(session.fact::<artifact::Networks>(), services);
        let services = services.map(|services| services.items().to_vec()).unwrap_or_default();
        Self { networks: networks.items().to_vec(), services, swarm_only: session.options.swarm_only }
    }

    /// The services; none on a worker.
    pub(crate) fn services(&self) -> &[Service] {
        &self.services
    }

    /// The endpoints behind a name on the networks of a container.
    fn endpoints<'a>(
        &'a self,
        host: &'a str,
        own: &'a [Attachment],
    ) -> impl Iterator<Item = &'a EndpointRecord> {
        let name = host.strip_prefix("tasks.").unwrap_or(host);
        let shared =
            self.networks.iter().filter(|it| !it.ingress && own.iter().any(|own| own.network == it.id));
        shared.flat_map(move |network| {
            network.records.iter().flatten().filter(move |record| {
                match self.services.iter().find(|service| service.name == record.service) {
                    Some(service) => service.goes_by(name, network.id.as_str()) || service.has_hostname(host),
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
        let vips = self.services.iter().flat_map(|service| &service.vips).map(|(_, vip)| *vip);
        let is_address_of_swarm =
            dependency.host.parse().is_ok_and(|addr: IpAddr| tasks.chain(vips).any(|known| known == addr));
        is_address_of_swarm || self.knows(&dependency.host, own)
    }

    /// The addresses of the tasks behind a name.
    pub(super) fn tasks(&self, host: &str, own: &[Attachment]) -> Vec<IpAddr> {
        self.endpoints(host, own).map(|record| record.addr).collect()
    }

    /// The same with the VIPs.
    pub(super) fn addresses(&self, host: &str, own: &[Attachment]) -> Vec<IpAddr> {
        let vips =
            self.services.iter().filter(|service| service.is_called(host)).flat_map(|service| &service.vips);
        self.tasks(host, own).into_iter().chain(vips.map(|(_, vip)| *vip)).collect()
    }

    /// The services that a container with this image forwards to by their labels: Traefik's.
    pub(super) fn routes_of(&self, image: &str, client: &Client) -> Vec<Dependency> {
        if swarm_facts::service::base_name(image) != "traefik" {
            return Vec::new();
        }
        let others = self.services.iter().filter(|service| service.name != client.service);
        let route = |service: &Service| {
            Some(Dependency::new(&service.name, Some(service.traefik_port()?.1), Origin::Label))
        };
        others.filter_map(route).collect()
    }
}
