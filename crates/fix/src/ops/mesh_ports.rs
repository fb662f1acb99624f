//! Removing and adding the ports that a service publishes through the ingress network.
//!
//! Only these ports are compared and written, so they can be given back even if a deploy has changed the service meanwhile.

use super::Procedure;
use super::rollout::wait_for_rollout;
use super::service::{UpdatePurpose, find, side_effects, update};
use crate::api::text;
use crate::context::FixContext;
use crate::error::{FixError, Result};
use crate::spec::ServiceSpec;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::path::Path;
use std::time::Duration;
use swarm_model::shell_quote;
use swarm_options::Level;

/// How often an update is tried if other updates of the service keep getting in first.
const ATTEMPTS: usize = 10;

/// Takes the routing mesh ports from a service, or gives them back.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct MeshPorts {
    pub(super) id: String,
    pub(super) name: String,
    job: bool,
    /// All ports before the fix. Those in host mode are kept only to restore the order.
    ports: Vec<Value>,
    /// True to give the ports back, false to take them.
    publish: bool,
}

impl MeshPorts {
    /// The operation that takes the mesh ports from a service. `None` if it has none.
    pub(super) fn removal(service: &Value) -> Option<Self> {
        let spec = ServiceSpec::current(service);
        let ports = spec.ports();
        ports.iter().any(is_in_mesh).then(|| Self {
            id: text(&service["ID"]).to_owned(),
            name: spec.name().to_owned(),
            job: spec.is_job(),
            ports,
            publish: false,
        })
    }

    pub(super) fn inverse(&self) -> Self {
        Self {
            publish: !self.publish,
            ..self.clone()
        }
    }

    /// Describes the side effects of taking the ports and giving them back.
    pub(super) fn side_effects(&self) -> String {
        let mut note = side_effects(&self.name, self.job, UpdatePurpose::RepublishPorts);
        let has_port_chosen_by_swarm = self
            .mesh_ports()
            .any(|port| port["PublishedPort"].is_null());
        if has_port_chosen_by_swarm {
            note += " The published port that swarm chose for it may change.";
        }
        note
    }

    /// Fails if the service now has other ports in the routing mesh.
    pub(super) async fn ensure_unchanged(&self, context: &FixContext<'_>) -> Result<()> {
        match find(&self.id, context).await? {
            Some(service) if !self.has_same_mesh_ports(&current_ports(&service)) => {
                Err(self.changed_error())
            }
            _ => Ok(()),
        }
    }

    fn mesh_ports(&self) -> impl Iterator<Item = &Value> {
        self.ports.iter().filter(|port| is_in_mesh(port))
    }

    /// Whether `present` has exactly the recorded mesh ports. Their order is ignored, because `docker service update` sorts them.
    fn has_same_mesh_ports(&self, present: &[Value]) -> bool {
        self.mesh_ports().all(|port| present.contains(port))
            && present
                .iter()
                .filter(|port| is_in_mesh(port))
                .all(|port| self.ports.contains(port))
    }

    fn changed_error(&self) -> FixError {
        FixError::Changed {
            what: format!("the list of published ports of {}", self.name),
        }
    }

    /// The ports that the service has after this operation.
    fn wanted_ports(&self, present: &[Value]) -> Result<Vec<Value>> {
        if self.publish {
            return Ok(self.with_mesh_ports(present));
        }

        // Mesh ports that the receipt does not record could not be given back.
        if present.iter().any(is_in_mesh) && !self.has_same_mesh_ports(present) {
            return Err(self.changed_error());
        }
        Ok(host_mode_ports(present))
    }

    /// The `present` ports, plus each recorded mesh port whose place no newer port has taken.
    fn with_mesh_ports(&self, present: &[Value]) -> Vec<Value> {
        // If the other ports are unchanged, the recorded list also restores the order.
        if present == host_mode_ports(&self.ports) {
            return self.ports.clone();
        }

        let missing = self
            .mesh_ports()
            .filter(|port| !present.iter().any(|newer| replaces(newer, port)));
        present.iter().chain(missing).cloned().collect()
    }

    /// Adds or removes the ports, and returns whether that changed the service.
    async fn update_ports(&self, context: &FixContext<'_>) -> Result<bool> {
        let mut attempts = 0;
        // A service that was removed needs no ports.
        while let Some(service) = find(&self.id, context).await? {
            let present = current_ports(&service);
            let wanted = self.wanted_ports(&present)?;
            if wanted == present {
                break;
            }

            attempts += 1;
            let spec = ServiceSpec::current(&service).with_ports(wanted);
            match update(&service, &spec, context).await {
                Ok(()) => return Ok(true),
                // The manager refuses an update if the service changed after it was read.
                Err(error) if error.refused_by_engine() && attempts < ATTEMPTS => {
                    context.system.sleep(Duration::from_millis(300)).await;
                }
                Err(error) => return Err(error),
            }
        }
        Ok(false)
    }

    fn port_names(&self) -> Vec<String> {
        self.mesh_ports().map(short_syntax).collect()
    }

    fn ports_lost_error(&self, error: &FixError) -> FixError {
        let options: Vec<_> = self
            .port_names()
            .iter()
            .map(|port| format!("--publish-add {}", shell_quote(port)))
            .collect();
        FixError::Failed(format!(
            "{} no longer publishes {} ({error}). Once that is resolved, run: docker service update {} {}",
            self.name,
            self.port_names().join(", "),
            options.join(" "),
            shell_quote(&self.name)
        ))
    }
}

impl Procedure for MeshPorts {
    fn describe(&self) -> String {
        let name = &self.name;
        let ports = self.port_names().join(", ");
        if self.publish {
            format!("publish {ports} of the service {name} again")
        } else {
            format!("stop publishing {ports} of the service {name}")
        }
    }

    fn describe_revert(&self) -> String {
        self.inverse().describe()
    }

    fn level(&self) -> Level {
        Level::Disruptive
    }

    fn settles_within(&self) -> Duration {
        Duration::from_secs(90)
    }

    fn needs_engine(&self) -> bool {
        true
    }

    async fn apply(&self, _receipt_dir: &Path, context: &FixContext<'_>) -> Result<()> {
        if self.update_ports(context).await? {
            wait_for_rollout(&self.id, context).await?;
        }
        Ok(())
    }

    async fn is_applied(&self, context: &FixContext<'_>) -> Result<bool> {
        // A service that was removed has no ports to change.
        let Some(service) = find(&self.id, context).await? else {
            return Ok(true);
        };
        let present = current_ports(&service);
        Ok(self
            .wanted_ports(&present)
            .is_ok_and(|wanted| wanted == present))
    }

    async fn revert(&self, _receipt_dir: &Path, context: &FixContext<'_>) -> Result<()> {
        let has_changed = match self.inverse().update_ports(context).await {
            Ok(has_changed) => has_changed,
            // The ports could not be removed, so the service still has them.
            Err(error) if self.publish => return Err(error),
            // The ports could not be given back, and no later operation tries again, so tell the user how to do it.
            Err(error) => return Err(self.ports_lost_error(&error)),
        };

        if has_changed {
            // Wait for the old tasks to release the network. The rollback goes on even if the new ones fail.
            let _ = wait_for_rollout(&self.id, context).await;
        }
        Ok(())
    }
}

fn current_ports(service: &Value) -> Vec<Value> {
    ServiceSpec::current(service).ports()
}

fn host_mode_ports(ports: &[Value]) -> Vec<Value> {
    ports
        .iter()
        .filter(|port| !is_in_mesh(port))
        .cloned()
        .collect()
}

fn is_in_mesh(port: &Value) -> bool {
    port["PublishMode"] != "host"
}

/// Whether a port of the present specification has taken the place of a recorded one.
fn replaces(newer: &Value, recorded: &Value) -> bool {
    let same = |key: &str| newer[key] == recorded[key];
    let has_same_number =
        recorded["PublishedPort"].is_number() && same("PublishedPort") && same("Protocol");
    newer == recorded || has_same_number
}

/// Formats a port as `8001:80`, or as `53/udp` if swarm chooses the published port.
fn short_syntax(port: &Value) -> String {
    let published = port["PublishedPort"]
        .as_u64()
        .map(|number| format!("{number}:"))
        .unwrap_or_default();
    match text(&port["Protocol"]) {
        "" | "tcp" => format!("{published}{}", port["TargetPort"]),
        protocol => format!("{published}{}/{protocol}", port["TargetPort"]),
    }
}
