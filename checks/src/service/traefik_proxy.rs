//! A running Traefik, with the options that it really has.

use swarm_facts::NodeName;
use swarm_facts::connection::{Client, Proxy};
use swarm_facts::service::{Service, base_name};
use swarm_model::CheckContext;
use swarm_model::apps::traefik::{Provider, WrongOption, provider, settings, wrong_option};
use swarm_model::networks::network_names::network_name;
use swarm_model::paths::{ClientService, Server};

/// A service or a plain container that runs Traefik.
pub(super) struct Traefik<'a> {
    pub(super) name: &'a str,
    pub(super) service: Option<&'a Service>,
    /// The plain container, with its node.
    container: Option<(&'a Client, &'a NodeName)>,
    image: &'a str,
    /// The file with its static configuration. Traefik then ignores its command line and its environment.
    pub(super) file: Option<&'a str>,
    words: Vec<&'a String>,
    env: Vec<(&'a str, &'a str)>,
}

impl<'a> Traefik<'a> {
    /// `None` for another image.
    pub(super) fn find(service: &'a Service, ctx: &CheckContext<'a>) -> Option<Self> {
        let client_service = (base_name(&service.image) == "traefik")
            .then(|| ClientService::called(&service.name, ctx))?;
        let (name, image) = (service.name.as_str(), service.image.as_str());
        Some(
            match client_service
                .and_then(|client_service| client_service.log_source?.0.traefik.as_ref())
            {
                Some((file, options)) => Self {
                    name,
                    image,
                    service: Some(service),
                    container: None,
                    file: Some(file),
                    words: options.iter().collect(),
                    env: Vec::new(),
                },
                None => Self {
                    name,
                    image,
                    service: Some(service),
                    container: None,
                    file: None,
                    words: service.command.iter().chain(&service.args).collect(),
                    env: service
                        .env
                        .iter()
                        .map(|(name, value)| (name.as_str(), value.as_str()))
                        .collect(),
                },
            },
        )
    }

    /// The services, and the plain containers on the examined nodes.
    pub(super) fn all(ctx: &CheckContext<'a>) -> Vec<Self> {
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
                    .filter_map(|client| Self::plain(client, &host.name)),
            );
        }
        all
    }

    fn plain(client: &'a Client, node: &'a NodeName) -> Option<Self> {
        let table = client
            .routing
            .as_ref()
            .filter(|table| table.proxy == Proxy::Traefik);
        let options = client
            .traefik
            .as_ref()
            .map(|(_, options)| options)
            .or(table.map(|table| &table.options))?;
        client.service.is_empty().then(|| Self {
            name: &client.name,
            service: None,
            container: Some((client, node)),
            image: client
                .image
                .as_deref()
                .filter(|image| base_name(image) == "traefik")
                .unwrap_or("traefik"),
            file: client.traefik.as_ref().map(|(file, _)| file.as_str()),
            words: options.iter().collect(),
            env: Vec::new(),
        })
    }

    pub(super) fn is_scaled_down(&self) -> bool {
        self.service
            .is_some_and(|service| service.replicas == Some(0))
    }

    /// The names of its networks.
    pub(super) fn networks(&self, ctx: &CheckContext<'a>) -> Vec<String> {
        let of_service = self
            .service
            .iter()
            .flat_map(|service| &service.networks)
            .map(|id| network_name(id, ctx));
        let attachments = self
            .container
            .iter()
            .flat_map(|(client, _)| &client.attachments);
        of_service
            .chain(attachments.map(|attachment| attachment.name.clone()))
            .collect()
    }

    /// Whether all tasks of a service run on other nodes, where its Docker provider does not see them.
    pub(super) fn is_apart_from(&self, service: &'a Service, ctx: &CheckContext<'a>) -> bool {
        let nodes = |service| {
            Server::of(service, &[], ctx)
                .instances
                .into_iter()
                .filter_map(|task| task.node)
        };
        let own: Vec<NodeName> = self
            .service
            .into_iter()
            .flat_map(nodes)
            .chain(self.container.map(|(_, node)| node.clone()))
            .collect();
        !own.is_empty()
            && nodes(service).next().is_some()
            && nodes(service).all(|node| !own.contains(&node))
    }

    pub(super) fn settings(&self) -> Option<Vec<(String, String)>> {
        settings(
            self.image,
            self.words.iter().copied(),
            self.env.iter().copied(),
        )
    }

    pub(super) fn provider(&self) -> Option<Provider> {
        provider(
            self.image,
            self.words.iter().copied(),
            self.env.iter().copied(),
        )
    }

    pub(super) fn wrong_option(&self) -> Option<WrongOption> {
        wrong_option(
            self.image,
            self.words.iter().copied(),
            self.env.iter().copied(),
        )
    }
}
