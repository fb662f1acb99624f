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
        let all_specs: Vec<ServiceSpec> = items(services).map(ServiceSpec::current).collect();

        // A service on Dokploy's network counts as Dokploy's, even if it belongs to a stack.
        if is_on("dokploy-network") {
            return Self::Dokploy;
        }
        if let Some(name) = spec.label("com.docker.stack.namespace") {
            let has_portainer = all_specs
                .iter()
                .any(|other| base_name(other.image()).starts_with("portainer"));
            return Self::Stack {
                name: name.to_owned(),
                has_portainer,
            };
        }
        if is_on("captain-overlay-network") || spec.label("com.caprover.managed") == Some("true") {
            return Self::CapRover;
        }

        // If Dokploy runs in this swarm, a service outside any stack counts as its application, even without dokploy-network.
        if all_specs.iter().any(|other| other.name() == "dokploy") {
            Self::Dokploy
        } else {
            Self::Nobody
        }
    }
}
