//! Finds out which tool deploys a service, and so would overwrite a change to it.

use super::ServiceSpec;
use crate::api::{items, text};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use swarm_facts::service::base_name;

/// The tool that writes the specification of a service.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Owner {
    /// No tool that the doctor knows of.
    Nobody,
    /// `docker stack deploy`.
    Stack {
        name: String,
        /// Whether Portainer runs in the swarm. It does not mark its stacks.
        has_portainer: bool,
    },
    Dokploy,
    CapRover,
}

impl Owner {
    /// The owner of a specification, by the engine's lists of services and networks.
    pub(crate) fn find(spec: &ServiceSpec, services: &Value, networks: &Value) -> Self {
        let is_on = |name: &str| {
            let network = items(networks).find(|network| network["Name"] == name);
            network.is_some_and(|network| spec.is_on_network(text(&network["Id"])))
        };
        let others: Vec<ServiceSpec> = items(services).map(ServiceSpec::current).collect();
        let mut images = others.iter().map(|other| base_name(other.image()));

        match spec.label("com.docker.stack.namespace") {
            _ if is_on("dokploy-network") => Self::Dokploy,
            Some(name) => Self::Stack {
                name: name.to_owned(),
                has_portainer: images.any(|image| image.starts_with("portainer")),
            },
            None if is_on("captain-overlay-network")
                || spec.label("com.caprover.managed") == Some("true") =>
            {
                Self::CapRover
            }
            // If Dokploy runs in this swarm, a service outside any stack counts as its application, even without dokploy-network.
            None if others.iter().any(|other| other.name() == "dokploy") => Self::Dokploy,
            None => Self::Nobody,
        }
    }
}
