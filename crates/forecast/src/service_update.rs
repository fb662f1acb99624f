//! Applies the update of a service to a copy of its facts.

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use swarm_facts::service::{RestartCondition, Service};
use swarm_facts::{NodeName, Snapshot, Timestamp};
use swarm_model::ServiceChange;
use swarm_model::UpdateOption;

const NANO_CPUS_PER_TENTH: i64 = 100_000_000;

/// A new specification of a service.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ServiceUpdate {
    /// The name of the service.
    pub service: String,
    /// What changes.
    pub edit: SpecEdit,
    /// Whether swarm also replaces the tasks whose nodes still fit.
    pub replaces_tasks: bool,
    /// The paths that the present image declares as `VOLUME`, if the planning node has that image.
    pub image_volumes: Option<Vec<String>>,
}

/// How the specification changes.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum SpecEdit {
    /// The whole new specification, without its secrets.
    Whole(Value),
    /// Single settings. The list is empty if the update changes nothing that a forecast reads.
    Settings(Vec<ServiceChange>),
}

impl ServiceUpdate {
    /// The update that makes these changes.
    pub fn with_changes(service: &str, changes: Vec<ServiceChange>) -> Self {
        Self {
            service: service.to_owned(),
            replaces_tasks: !changes.iter().all(keeps_tasks),
            edit: SpecEdit::Settings(changes),
            image_volumes: None,
        }
    }

    /// The service after the update. `None` if the new specification cannot be read.
    pub fn applied_to(&self, service: &Service) -> Option<Service> {
        match &self.edit {
            SpecEdit::Whole(spec) => {
                // Parse the specification as if the engine had listed it as the only service.
                let service_list = json!([{"ID": service.id, "Spec": spec}])
                    .to_string()
                    .into_bytes();
                let (node_list, task_list) = (Vec::new(), Vec::new());
                let parsed = Snapshot::from_lists(
                    NodeName::default(),
                    Timestamp::UNIX_EPOCH,
                    [node_list, service_list, task_list],
                );
                let updated = parsed.services.into_value()?.pop()?;
                // A specification has no ports that the managers assigned, so the wanted ones stand in for them.
                Some(Service {
                    ports: updated.wanted_ports.clone(),
                    ..updated
                })
            }
            SpecEdit::Settings(changes) => {
                let mut updated = service.clone();
                for change in changes {
                    apply_change(change, &mut updated);
                }
                Some(updated)
            }
        }
    }
}

/// Whether swarm leaves the tasks running whose nodes still fit. Scaling to 0 stops them all.
fn keeps_tasks(change: &ServiceChange) -> bool {
    use ServiceChange::{Constraint, ConstraintGone, Label, LabelGone, Replicas, StopFirst};

    match change {
        ServiceChange::Other(option, _) => option.keeps_tasks(),
        ServiceChange::Unprinted { change, .. } => keeps_tasks(change),
        Constraint(_) | ConstraintGone(_) | Label(..) | LabelGone(_) | Replicas(1..)
        | StopFirst => true,
        _ => false,
    }
}

fn apply_change(change: &ServiceChange, service: &mut Service) {
    match change {
        ServiceChange::Hostname(name) => service.hostname = Some(name.clone()),
        ServiceChange::Environment { name, value } => {
            service.env.insert(name.clone(), value.clone());
        }
        ServiceChange::HostEntry(name, addr) => service.hosts.push(format!("{addr} {name}")),
        ServiceChange::HostEntryGone { name, .. } => service
            .hosts
            .retain(|line| line.split(' ').all(|word| word != name)),
        ServiceChange::Port { published, to, .. } => {
            for port in service.ports.iter_mut().chain(&mut service.wanted_ports) {
                if port.published == *published {
                    port.target = *to;
                }
            }
        }
        ServiceChange::Constraint(new) => service.placement.constraints.push(new.clone()),
        ServiceChange::ConstraintGone(old) => {
            service.placement.constraints.retain(|kept| kept != old)
        }
        ServiceChange::Label(name, value) => {
            service.labels.insert(name.clone(), value.clone());
        }
        ServiceChange::LabelGone(name) => {
            service.labels.remove(name);
        }
        ServiceChange::Network(name) => service.networks.push(name.clone()),
        ServiceChange::MemoryLimit(mib) => service.limits.memory_bytes = mib << 20,
        ServiceChange::MemoryReservation(mib) => service.reserved.memory_bytes = mib << 20,
        ServiceChange::CpuReservation(tenths) => {
            service.reserved.nano_cpus = tenths * NANO_CPUS_PER_TENTH
        }
        ServiceChange::RestartAny => service.restart = RestartCondition::Any,
        ServiceChange::AttemptsUnlimited => service.restart_attempts = 0,
        ServiceChange::HealthCommand(line) => {
            service.health_test = vec!["CMD-SHELL".into(), line.clone()]
        }
        ServiceChange::StopFirst => service.update_config.start_first = false,
        ServiceChange::Replicas(count) => service.replicas = Some(*count),
        ServiceChange::Image(image) => {
            service.image.clone_from(image);
            service.workload.set_image(image);
            // The platforms of the new image are unknown, which an empty list stands for.
            service.placement.platforms.clear();
        }
        ServiceChange::Unprinted { change, .. } => apply_change(change, service),
        ServiceChange::Other(UpdateOption::MountRm, target) => {
            service.mounts.retain(|mount| mount.target != *target)
        }
        // Neither the placement nor a check of settings depends on these.
        ServiceChange::Force
        | ServiceChange::Arguments(_)
        | ServiceChange::Entrypoint(_)
        | ServiceChange::CpuLimit(_)
        | ServiceChange::ProcessLimit(_)
        | ServiceChange::FileLimit(_)
        | ServiceChange::HealthStartPeriod(_) => {}
        // A forecast knows only that these replace the tasks.
        ServiceChange::Other(..) | ServiceChange::Unknown(..) => {}
    }
}
