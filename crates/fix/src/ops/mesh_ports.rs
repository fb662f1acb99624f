//! Removing and adding the ports that a service publishes through the ingress network.
//!
//! Only these ports are compared and written, so they return to a service that a deployment has changed in between.

use super::service::{find, rolled_out, side_effects, update};
use super::{Change, text};
use crate::error::{FixError, Result};
use crate::spec::ServiceSpec;
use crate::{FixContext, Level};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::path::Path;
use std::time::Duration;
use swarm_model::shell_quote;

/// How often an update is sent while other updates of the service keep coming first.
const ATTEMPTS: usize = 10;

/// The ports of the routing mesh are taken from a service, or given back to it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct MeshPorts {
    pub(super) id: String,
    pub(super) name: String,
    job: bool,
    /// All ports before the fix. Those in host mode only give the order.
    ports: Vec<Value>,
    /// Whether it gives the ports back.
    publish: bool,
}

impl MeshPorts {
    /// The removal of the ports of a service that has some.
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

    /// The same the other way.
    pub(super) fn inverse(&self) -> Self {
        Self {
            publish: !self.publish,
            ..self.clone()
        }
    }

    /// What taking the ports and giving them back does to the service besides.
    pub(super) fn side_effects(&self) -> String {
        let mut note = side_effects(&self.name, self.job, "remove its published ports");
        if self.in_mesh().any(|port| port["PublishedPort"].is_null()) {
            note += " The published port that swarm chose for it may change.";
        }
        note
    }

    /// Fails if the service now has other ports in the routing mesh.
    pub(super) async fn ensure_unchanged(&self, context: &FixContext<'_>) -> Result<()> {
        match find(&self.id, context).await? {
            Some(service) if !self.are_same(&ports(&service)) => Err(self.changed()),
            _ => Ok(()),
        }
    }

    fn in_mesh(&self) -> impl Iterator<Item = &Value> {
        self.ports.iter().filter(|port| is_in_mesh(port))
    }

    /// The order does not count: `docker service update` sorts the list.
    fn are_same(&self, present: &[Value]) -> bool {
        self.in_mesh().all(|port| present.contains(port))
            && present
                .iter()
                .filter(|port| is_in_mesh(port))
                .all(|port| self.ports.contains(port))
    }

    fn changed(&self) -> FixError {
        FixError::Changed {
            what: format!("the list of published ports of {}", self.name),
        }
    }

    /// What becomes of the present ports of the service.
    fn wanted(&self, publish: bool, present: &[Value]) -> Result<Vec<Value>> {
        let in_host_mode = |ports: &[Value]| {
            Vec::from_iter(ports.iter().filter(|port| !is_in_mesh(port)).cloned())
        };
        if !publish {
            // Ports that are not recorded could not be given back.
            let is_recorded = self.are_same(present) || !present.iter().any(is_in_mesh);
            return if is_recorded {
                Ok(in_host_mode(present))
            } else {
                Err(self.changed())
            };
        }
        if present == in_host_mode(&self.ports) {
            return Ok(self.ports.clone());
        }
        let missing = self
            .in_mesh()
            .filter(|port| !present.iter().any(|newer| replaces(newer, port)));
        Ok(present.iter().chain(missing).cloned().collect())
    }

    /// Adds or removes the ports; whether that changed the service.
    async fn set(&self, publish: bool, context: &FixContext<'_>) -> Result<bool> {
        let mut attempts = 0;
        // A service that was removed needs no ports.
        while let Some(service) = find(&self.id, context).await? {
            let present = ports(&service);
            let wanted = self.wanted(publish, &present)?;
            if wanted == present {
                break;
            }
            attempts += 1;
            match update(
                &service,
                &ServiceSpec::current(&service).with_ports(wanted),
                context,
            )
            .await
            {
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

    fn shown(&self) -> Vec<String> {
        self.in_mesh().map(short_syntax).collect()
    }

    fn lost(&self, error: &FixError) -> FixError {
        let options: Vec<_> = self
            .shown()
            .iter()
            .map(|port| format!("--publish-add {}", shell_quote(port)))
            .collect();
        FixError::Failed(format!(
            "{} no longer publishes {} ({error}). Once that is resolved, run: docker service update {} {}",
            self.name,
            self.shown().join(", "),
            options.join(" "),
            shell_quote(&self.name)
        ))
    }
}

impl Change for MeshPorts {
    fn describe(&self) -> String {
        let (name, ports) = (&self.name, self.shown().join(", "));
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

    async fn apply(&self, _saved: &Path, context: &FixContext<'_>) -> Result<()> {
        if self.set(self.publish, context).await? {
            rolled_out(&self.id, context).await?;
        }
        Ok(())
    }

    async fn is_applied(&self, context: &FixContext<'_>) -> Result<bool> {
        let Some(service) = find(&self.id, context).await? else {
            return Ok(true);
        };
        let present = ports(&service);
        Ok(self
            .wanted(self.publish, &present)
            .is_ok_and(|wanted| wanted == present))
    }

    async fn revert(&self, _saved: &Path, context: &FixContext<'_>) -> Result<()> {
        match self.set(!self.publish, context).await {
            // Old tasks hold the network. Whether the new ones run does not decide about a rollback.
            Ok(true) => drop(rolled_out(&self.id, context).await),
            Ok(false) => {}
            Err(error) if self.publish => return Err(error),
            // No later operation gives the ports back.
            Err(error) => return Err(self.lost(&error)),
        }
        Ok(())
    }
}

fn ports(service: &Value) -> Vec<Value> {
    ServiceSpec::current(service).ports()
}

fn is_in_mesh(port: &Value) -> bool {
    port["PublishMode"] != "host"
}

/// Whether a port of the present specification has taken the place of a recorded one.
fn replaces(newer: &Value, recorded: &Value) -> bool {
    let same = |key: &str| newer[key] == recorded[key];
    newer == recorded
        || recorded["PublishedPort"].is_number() && same("PublishedPort") && same("Protocol")
}

/// `8001:80`, or `53/udp` where swarm chooses the published port.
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
