//! One change of the specification of a service, as an option of `docker service update`.

use crate::{Effect, UpdateOption, port_value, shell_quote};
use serde::{Deserialize, Serialize};
use swarm_facts::host::Protocol;
use swarm_facts::service::PublishedPort;

/// One change of the specification of a service.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ServiceChange {
    /// Set the hostname of the tasks (`--hostname`); may be a template.
    Hostname(String),
    /// Set an environment variable of the tasks (`--env-add`).
    Environment {
        /// The variable.
        name: String,
        /// Its value, which may be a template.
        value: String,
    },
    /// Remove an entry from the hosts files of the tasks (`--host-rm`).
    HostEntryGone {
        /// The hostname of the entry.
        name: String,
        /// The address of the entry.
        addr: String,
    },
    /// Change the target port of a published TCP port (`--publish-rm`, `--publish-add`).
    Port {
        /// The published port.
        published: u16,
        /// The current target port.
        from: u16,
        /// The new target port.
        to: u16,
        /// Whether it goes through the routing mesh.
        ingress: bool,
        /// The other published ports with the same target and mode, which stay.
        beside: Vec<u16>,
    },
    /// Replace the tasks, although nothing else changes (`--force`).
    Force,
    /// Add a placement constraint (`--constraint-add`).
    Constraint(String),
    /// Remove a placement constraint (`--constraint-rm`).
    ConstraintGone(String),
    /// Set a label of the service to a value (`--label-add`).
    Label(String, String),
    /// Remove a label of the service (`--label-rm`).
    LabelGone(String),
    /// Attach the tasks to the network with this name (`--network-add`).
    Network(String),
    /// Add a hostname with its address to the hosts files of the tasks (`--host-add`).
    HostEntry(String, String),
    /// Set the memory limit, in MiB (`--limit-memory`).
    MemoryLimit(i64),
    /// Set the reserved memory, in MiB (`--reserve-memory`).
    MemoryReservation(i64),
    /// Set the reserved CPUs, in tenths (`--reserve-cpu`).
    CpuReservation(i64),
    /// Replace each task that ends (`--restart-condition any`).
    RestartAny,
    /// Remove the limit of restart attempts (`--restart-max-attempts 0`).
    AttemptsUnlimited,
    /// Set the health check to a line for a shell (`--health-cmd`).
    HealthCommand(String),
    /// Let updates stop the old task before they start the new one (`--update-order stop-first`).
    StopFirst,
    /// Set the number of tasks (`--replicas`).
    Replicas(u64),
    /// Run another image (`--image`).
    Image(String),
    /// Set the arguments, as a line for a shell (`--args`).
    Arguments(String),
    /// Set the entrypoint, as a line for a shell (`--entrypoint`).
    Entrypoint(String),
    /// Set the limit of CPUs, or remove it with 0 (`--limit-cpu`).
    CpuLimit(u8),
    /// Set the limit of processes and threads (`--limit-pids`).
    ProcessLimit(u64),
    /// Set the limit of open files (`--ulimit-add`).
    FileLimit(u64),
    /// Set for how many minutes a failed health check does not count (`--health-start-period`).
    HealthStartPeriod(u32),
    /// A change whose value may have a secret.
    Unprinted {
        /// The change, with the whole value.
        change: Box<Self>,
        /// An option with the same result, which reads the value from the service.
        option: String,
    },
    /// A change that is printed and forecast, but that `--fix` does not apply.
    Other(UpdateOption, String),
    /// An option in a row or a rule that the doctor does not know, with its value.
    Unknown(String, String),
}

impl ServiceChange {
    /// The change that points a published TCP port at another target.
    pub fn retarget(port: &PublishedPort, to: u16, service_ports: &[PublishedPort]) -> Self {
        let beside = port_value::removed_with(port, service_ports)
            .map(|other| other.published)
            .collect();
        Self::Port {
            published: port.published,
            from: port.target,
            to,
            ingress: port.ingress,
            beside,
        }
    }

    /// The same change with another option, whose value the shell works out.
    #[doc(hidden)]
    pub fn printed_as(self, option: String) -> Self {
        Self::Unprinted {
            change: Box::new(self),
            option,
        }
    }

    /// Sets an environment variable.
    #[doc(hidden)]
    pub fn variable(name: impl Into<String>, value: impl Into<String>) -> Self {
        Self::Environment {
            name: name.into(),
            value: value.into(),
        }
    }

    /// Reads an option of `docker service update`.
    pub fn parse(option: &str, value: &str) -> Self {
        let text = || value.to_owned();
        let pair = value.split_once('=');
        let typed = match (option, value) {
            ("--force", _) => Some(Self::Force),
            ("--hostname", _) => Some(Self::Hostname(text())),
            ("--image", _) => Some(Self::Image(text())),
            ("--args", _) => Some(Self::Arguments(text())),
            ("--entrypoint", _) => Some(Self::Entrypoint(text())),
            ("--constraint-add", _) => Some(Self::Constraint(text())),
            ("--constraint-rm", _) => Some(Self::ConstraintGone(text())),
            ("--network-add", _) => Some(Self::Network(text())),
            ("--label-rm", _) => Some(Self::LabelGone(text())),
            ("--label-add", _) => pair.map(|(key, value)| Self::Label(key.into(), value.into())),
            ("--env-add", _) => pair.map(|(name, value)| Self::variable(name, value)),
            ("--replicas", _) => value.parse().ok().map(Self::Replicas),
            ("--update-order", "stop-first") => Some(Self::StopFirst),
            ("--restart-condition", "any") => Some(Self::RestartAny),
            ("--restart-max-attempts", "0") => Some(Self::AttemptsUnlimited),
            _ => None,
        };
        typed
            .or_else(|| Some(UpdateOption::named(option)?.with(value)))
            .unwrap_or_else(|| Self::Unknown(option.to_owned(), text()))
    }

    pub fn effect(&self) -> Effect {
        match self {
            // No task restarts, but a proxy routes by the labels.
            Self::Label(..) | Self::LabelGone(_) => Effect::ChangesTraffic,
            Self::Network(_) | Self::Port { .. } => Effect::GrantsAccess,
            Self::Unprinted { change, .. } => change.effect(),
            _ => Effect::RestartsTasks,
        }
    }

    /// The free text that it writes into the specification.
    pub fn text(&self) -> Option<&str> {
        match self {
            Self::Hostname(text)
            | Self::Environment { value: text, .. }
            | Self::Constraint(text)
            | Self::ConstraintGone(text)
            | Self::Label(_, text)
            | Self::Arguments(text)
            | Self::Entrypoint(text)
            | Self::HealthCommand(text) => Some(text),
            Self::Unprinted { change, .. } => change.text(),
            _ => None,
        }
    }

    /// The changes of a second update, which put back what [`Self::flag`] removes.
    ///
    /// `--publish-rm` also removes the ports `beside` the changed one. In the routing mesh, the changed port itself also waits
    /// for the second update. Otherwise engines 29.0 to 29.7 would remove the new tasks' firewall rules when the last old task ends.
    #[doc(hidden)]
    pub fn later_changes(&self) -> Option<Vec<Self>> {
        let Self::Port {
            published,
            from,
            to,
            ingress,
            beside,
        } = self
        else {
            return None;
        };

        let with_old_target = |published| PublishedPort {
            protocol: Some(Protocol::Tcp),
            published,
            target: *from,
            ingress: *ingress,
        };
        let mut ports = Vec::new();
        if *ingress {
            ports.push(PublishedPort {
                target: *to,
                ..with_old_target(*published)
            });
        }
        ports.extend(beside.iter().copied().map(with_old_target));
        (!ports.is_empty()).then(|| port_value::add_all(ports.into_iter()))
    }

    /// The options of `docker service update`.
    pub fn flag(&self) -> String {
        let option = |name: &str, value: &str| format!("{name} {}", shell_quote(value));
        match self {
            Self::Hostname(name) => option("--hostname", name),
            Self::Environment { name, value } => option("--env-add", &format!("{name}={value}")),
            Self::HostEntry(name, addr) => option("--host-add", &format!("{name}:{addr}")),
            Self::HostEntryGone { name, addr } => option("--host-rm", &format!("{name}:{addr}")),
            Self::Unprinted { option, .. } => option.clone(),
            Self::Other(other, _) if other.is_switch() => other.name().to_owned(),
            Self::Other(other, value) => option(other.name(), value),
            Self::Unknown(name, value) => option(name, value),
            Self::Force => "--force".to_owned(),
            Self::Constraint(text) => option("--constraint-add", text),
            Self::ConstraintGone(text) => option("--constraint-rm", text),
            Self::Label(name, value) => option("--label-add", &format!("{name}={value}")),
            Self::LabelGone(name) => option("--label-rm", name),
            Self::Network(name) => option("--network-add", name),
            Self::MemoryLimit(mib) => format!("--limit-memory {mib}M"),
            Self::MemoryReservation(mib) => format!("--reserve-memory {mib}M"),
            Self::CpuReservation(tenths) => format!("--reserve-cpu {}", *tenths as f64 / 10.0),
            Self::RestartAny => option("--restart-condition", "any"),
            Self::AttemptsUnlimited => option("--restart-max-attempts", "0"),
            Self::HealthCommand(line) => option("--health-cmd", line),
            Self::Replicas(count) => format!("--replicas {count}"),
            Self::Image(image) => option("--image", image),
            Self::Arguments(line) => option("--args", line),
            Self::Entrypoint(line) => option("--entrypoint", line),
            Self::CpuLimit(cpus) => format!("--limit-cpu {cpus}"),
            Self::ProcessLimit(count) => format!("--limit-pids {count}"),
            Self::FileLimit(count) => format!("--ulimit-add nofile={count}"),
            Self::HealthStartPeriod(minutes) => format!("--health-start-period {minutes}m"),
            Self::StopFirst => option("--update-order", "stop-first"),
            Self::Port {
                published,
                from,
                to,
                ingress,
                ..
            } => {
                let old = PublishedPort {
                    protocol: Some(Protocol::Tcp),
                    published: *published,
                    target: *from,
                    ingress: *ingress,
                };
                // For the routing mesh, the new port is added in a second update. See `later_changes`.
                if *ingress {
                    return format!("--publish-rm {}", port_value::publish_rm_value(&old));
                }
                let new = PublishedPort { target: *to, ..old };
                format!(
                    "--publish-rm {} --publish-add {}",
                    port_value::publish_rm_value(&old),
                    port_value::publish_add_value(&new)
                )
            }
        }
    }
}
