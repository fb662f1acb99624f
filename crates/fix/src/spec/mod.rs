//! The specification of a service. Docker's keys for it appear only in this module.

mod change;
pub mod diff;
mod owner;

pub use owner::Owner;

use crate::api::{items, text};
use crate::error::{FixError, Result};
use serde_json::Value;
use swarm_facts::workload::{Difference, NetworkNames, Part, Workload, differences};
use swarm_model::ServiceChange;
use swarm_redaction::{Secrets, is_secret, redact};

const CONFIGS: &str = "/TaskTemplate/ContainerSpec/Configs";

/// A specification as the engine stores it. It keeps the fields that the doctor does not know.
#[derive(Clone, Debug, PartialEq)]
pub struct ServiceSpec(Value);

impl From<Value> for ServiceSpec {
    fn from(json: Value) -> Self {
        Self(json)
    }
}

impl ServiceSpec {
    /// The specification in the engine's answer about a service.
    pub(crate) fn current(service: &Value) -> Self {
        Self(service["Spec"].clone())
    }

    /// The specification that `docker service rollback` returns to.
    pub(crate) fn previous(service: &Value) -> Option<Self> {
        service
            .get("PreviousSpec")
            .filter(|spec| spec.is_object())
            .cloned()
            .map(Self)
    }

    /// Reads the copy in a receipt.
    pub(crate) fn from_bytes(bytes: &[u8]) -> Result<Self> {
        serde_json::from_slice(bytes)
            .map(Self)
            .map_err(|error| FixError::Failed(format!("a saved specification is damaged: {error}")))
    }

    pub(crate) fn to_bytes(&self) -> Vec<u8> {
        self.0.to_string().into_bytes()
    }

    pub(crate) fn as_json(&self) -> &Value {
        &self.0
    }

    pub(crate) fn name(&self) -> &str {
        text(&self.0["Name"])
    }

    pub(crate) fn image(&self) -> &str {
        text(&self.container()["Image"])
    }

    pub(crate) fn label(&self, name: &str) -> Option<&str> {
        self.0["Labels"][name].as_str()
    }

    pub(crate) fn constraints(&self) -> impl Iterator<Item = &str> {
        items(&self.0["TaskTemplate"]["Placement"]["Constraints"]).map(text)
    }

    pub(crate) fn is_job(&self) -> bool {
        ["ReplicatedJob", "GlobalJob"]
            .iter()
            .any(|mode| self.0["Mode"][mode].is_object())
    }

    /// The IDs of its networks.
    pub(crate) fn networks(&self) -> impl Iterator<Item = &str> {
        items(&self.0["TaskTemplate"]["Networks"]).filter_map(|network| network["Target"].as_str())
    }

    pub(crate) fn is_on_network(&self, id: &str) -> bool {
        self.networks().any(|own| own == id)
    }

    pub(crate) fn has_config(&self, name: &str) -> bool {
        items(&self.container()["Configs"]).any(|config| config["ConfigName"] == name)
    }

    pub(crate) fn ports(&self) -> Vec<Value> {
        items(&self.0["EndpointSpec"]["Ports"]).cloned().collect()
    }

    fn differences_from(&self, earlier: &Self, networks: &NetworkNames) -> Vec<Difference> {
        let [old, new] = [earlier, self].map(|spec| Workload::of_stored_service(&spec.0, networks));
        differences(&old, &new)
    }

    fn differs_in(&self, other: &Self, is_meant: impl Fn(Part) -> bool) -> bool {
        let found = self.differences_from(other, &NetworkNames::new());
        found.iter().any(|difference| is_meant(difference.part))
    }

    pub(crate) fn differs_from(&self, other: &Self) -> bool {
        self.differs_in(other, |_| true)
    }

    pub(crate) fn has_endpoint_of(&self, other: &Self) -> bool {
        !self.differs_in(other, Part::is_of_endpoint)
    }

    pub(crate) fn has_template_of(&self, other: &Self) -> bool {
        !self.differs_in(other, |part| {
            part == Part::Placement || (part.replaces_tasks() && !part.is_of_endpoint())
        })
    }

    /// Whether an update from `earlier` to this specification replaces all tasks.
    pub(crate) fn replaces_tasks_of(&self, earlier: &Self) -> bool {
        self.differs_in(earlier, Part::replaces_tasks)
    }

    pub(crate) fn apply(&mut self, change: &ServiceChange) -> Result<()> {
        change::apply_change(change, &mut self.0)
    }

    /// Replaces the published ports. An empty list is left out, as the engine does.
    pub(crate) fn with_ports(mut self, ports: Vec<Value>) -> Self {
        match self.0["EndpointSpec"].as_object_mut() {
            Some(endpoint) if ports.is_empty() => {
                endpoint.remove("Ports");
            }
            _ => self.0["EndpointSpec"]["Ports"] = ports.into(),
        }
        self
    }

    pub(crate) fn with_config_replaced(
        mut self,
        old_name: &str,
        new_name: &str,
        new_id: &str,
    ) -> Self {
        let Some(Value::Array(references)) = self.0.pointer_mut(CONFIGS) else {
            return self;
        };
        for reference in references {
            if reference["ConfigName"] == old_name {
                reference["ConfigName"] = new_name.into();
                reference["ConfigID"] = new_id.into();
            }
        }
        self
    }

    /// The specification with its secrets masked, as a diagnostic bundle would store it.
    pub(crate) fn without_secrets(&self) -> Option<Value> {
        serde_json::from_str(&redact(&self.0.to_string())).ok()
    }

    /// Takes the secrets of the variables out of a message. The engine quotes a variable that it refuses.
    pub(crate) fn mask_secrets_in(&self, message: &str) -> String {
        let mut secrets = Secrets::default();
        for variable in items(&self.container()["Env"]).map(text) {
            match variable.split_once('=') {
                Some((name, value)) if is_secret(name) => secrets.add(value),
                // A variable with a harmless name may still contain a secret, such as the password in a URL.
                _ => secrets.add_removed(variable, &redact(variable)),
            }
        }
        redact(&secrets.mask(message)).into_owned()
    }

    fn container(&self) -> &Value {
        &self.0["TaskTemplate"]["ContainerSpec"]
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn an_error_of_the_engine_repeats_no_password() {
        let spec =
            serde_json::json!({"TaskTemplate": {"ContainerSpec": {"Env": ["DB_PW=Tulip{{7"]}}});
        let shown = super::ServiceSpec(spec)
            .mask_secrets_in(r#"expanding env "DB_PW=Tulip{{7": template: unclosed"#);
        assert_eq!(shown, r#"expanding env "DB_PW=***": template: unclosed"#);
    }
}
