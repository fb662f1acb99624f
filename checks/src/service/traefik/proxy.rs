//! A running Traefik, with the options that it really has.

use std::collections::BTreeSet;
use swarm_facts::NodeName;
use swarm_facts::connection::{Client, Proxy};
use swarm_facts::service::{Service, base_name};
use swarm_model::CheckContext;
use swarm_model::apps::traefik::{
    Provider, WrongOption, docker_provider, static_options, wrong_option,
};
use swarm_model::networks::network_names::network_name;
use swarm_model::paths::{RunningWorkload, Server};

/// A service or a plain container that runs Traefik.
pub(in crate::service) struct Traefik<'a> {
    pub(in crate::service) name: &'a str,
    pub(in crate::service) service: Option<&'a Service>,
    /// The plain container, with its node.
    container: Option<(&'a Client, &'a NodeName)>,
    image: &'a str,
    /// The file with its static configuration. Traefik then ignores its command line and its environment.
    pub(in crate::service) file: Option<&'a str>,
    arguments: Vec<&'a String>,
    env: Vec<(&'a str, &'a str)>,
}

impl<'a> Traefik<'a> {
    /// Returns `None` if the service runs another image.
    pub(in crate::service) fn find(service: &'a Service, ctx: &CheckContext<'a>) -> Option<Self> {
        if base_name(&service.image) != "traefik" {
            return None;
        }

        let mut traefik = Self {
            name: &service.name,
            image: &service.image,
            service: Some(service),
            container: None,
            file: None,
            arguments: Vec::new(),
            env: Vec::new(),
        };
        // `client.traefik` is the static configuration file that was found in a task's container, with its options.
        let inspected_container =
            RunningWorkload::called(&service.name, ctx).and_then(|workload| workload.log_source);
        if let Some((client, _)) = inspected_container
            && let Some((file, options)) = &client.traefik
        {
            traefik.file = Some(file);
            traefik.arguments = options.iter().collect();
        } else {
            traefik.arguments = service.command.iter().chain(&service.args).collect();
            traefik.env = service
                .env
                .iter()
                .map(|(name, value)| (name.as_str(), value.as_str()))
                .collect();
        }
        Some(traefik)
    }

    /// The services, and the plain containers on the examined nodes.
    pub(in crate::service) fn all(ctx: &CheckContext<'a>) -> Vec<Self> {
        let mut all: Vec<Self> = ctx
            .snapshot
            .services
            .items()
            .iter()
            .filter_map(|service| Self::find(service, ctx))
            .collect();
        for host in &ctx.snapshot.hosts {
            all.extend(
                host.clients
                    .items()
                    .iter()
                    .filter_map(|client| Self::from_plain_container(client, &host.name)),
            );
        }
        all
    }

    fn from_plain_container(client: &'a Client, node: &'a NodeName) -> Option<Self> {
        let is_task_of_service = !client.service.is_empty();
        if is_task_of_service {
            return None;
        }
        // The options come from the static configuration file, or else from the route table of the container.
        let options = match (&client.traefik, &client.routing) {
            (Some((_, options)), _) => options,
            (None, Some(table)) if table.proxy == Proxy::Traefik => &table.options,
            _ => return None,
        };

        Some(Self {
            name: &client.name,
            service: None,
            container: Some((client, node)),
            // Only the tag of the official image gives the version of Traefik, so any other image counts as untagged.
            image: client
                .image
                .as_deref()
                .filter(|image| base_name(image) == "traefik")
                .unwrap_or("traefik"),
            file: client.traefik.as_ref().map(|(file, _)| file.as_str()),
            arguments: options.iter().collect(),
            env: Vec::new(),
        })
    }

    pub(in crate::service) fn is_scaled_down(&self) -> bool {
        self.service
            .is_some_and(|service| service.replicas == Some(0))
    }

    /// The names of its networks.
    pub(in crate::service) fn networks(&self, ctx: &CheckContext<'a>) -> Vec<String> {
        let service_networks = self
            .service
            .iter()
            .flat_map(|service| &service.networks)
            .map(|id| network_name(id, ctx));
        let attachments = self
            .container
            .iter()
            .flat_map(|(client, _)| &client.attachments);
        service_networks
            .chain(attachments.map(|attachment| attachment.name.clone()))
            .collect()
    }

    /// Whether all tasks of a service run on other nodes, where its Docker provider does not see them.
    pub(in crate::service) fn is_apart_from(
        &self,
        service: &'a Service,
        ctx: &CheckContext<'a>,
    ) -> bool {
        let proxy_nodes = match (self.service, self.container) {
            (Some(proxy), _) => nodes_running(proxy, ctx),
            (None, Some((_, node))) => BTreeSet::from([node.clone()]),
            (None, None) => BTreeSet::new(),
        };
        if proxy_nodes.is_empty() {
            return false;
        }

        let service_nodes = nodes_running(service, ctx);
        !service_nodes.is_empty() && service_nodes.is_disjoint(&proxy_nodes)
    }

    pub(in crate::service) fn static_options(&self) -> Option<Vec<(String, String)>> {
        static_options(
            self.image,
            self.arguments.iter().copied(),
            self.env.iter().copied(),
        )
    }

    pub(in crate::service) fn provider(&self) -> Option<Provider> {
        docker_provider(
            self.image,
            self.arguments.iter().copied(),
            self.env.iter().copied(),
        )
    }

    pub(in crate::service) fn wrong_option(&self) -> Option<WrongOption> {
        wrong_option(
            self.image,
            self.arguments.iter().copied(),
            self.env.iter().copied(),
        )
    }
}

pub(in crate::service) fn nodes_running<'a>(
    service: &'a Service,
    ctx: &CheckContext<'a>,
) -> BTreeSet<NodeName> {
    let tasks = Server::of(service, &[], ctx).instances;
    tasks.into_iter().filter_map(|task| task.node).collect()
}
