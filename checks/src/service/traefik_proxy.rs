//! A running Traefik, with the options that it really has.

use swarm_facts::service::{Service, base_name};
use swarm_model::CheckContext;
use swarm_model::apps::traefik::{Provider, WrongOption, provider, settings, wrong_option};
use swarm_model::paths::ClientService;

/// A service that runs Traefik.
pub(super) struct Traefik<'a> {
    pub(super) service: &'a Service,
    /// The file with its static configuration. Traefik then ignores its command line and its environment.
    pub(super) file: Option<&'a str>,
    words: Vec<&'a String>,
    env: Vec<(&'a str, &'a str)>,
}

impl<'a> Traefik<'a> {
    /// `None` for another image.
    pub(super) fn find(service: &'a Service, ctx: &CheckContext<'a>) -> Option<Self> {
        let caller =
            (base_name(&service.image) == "traefik").then(|| ClientService::called(&service.name, ctx))?;
        Some(match caller.and_then(|it| it.read?.0.traefik.as_ref()) {
            Some((file, options)) => {
                Self { service, file: Some(file), words: options.iter().collect(), env: Vec::new() }
            }
            None => Self {
                service,
                file: None,
                words: service.command.iter().chain(&service.args).collect(),
                env: service.env.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect(),
            },
        })
    }

    pub(super) fn settings(&self) -> Option<Vec<(String, String)>> {
        settings(&self.service.image, self.words.iter().copied(), self.env.iter().copied())
    }

    pub(super) fn provider(&self) -> Option<Provider> {
        provider(&self.service.image, self.words.iter().copied(), self.env.iter().copied())
    }

    pub(super) fn wrong_option(&self) -> Option<WrongOption> {
        wrong_option(&self.service.image, self.words.iter().copied(), self.env.iter().copied())
    }
}
