//! Why the managers do not allocate a service, so that its tasks stay New.

use swarm_catalogue::{ErrorClass, has_error};
use swarm_facts::Sourced;
use swarm_facts::log::{Line, Log};
use swarm_facts::service::{PublishedPort, Service, Task};
use swarm_model::{CheckContext, Evidence, Finding, Remedy, Subject, Target, port_option};

/// The leader logs this error if a published port is in use.
const PORT_IN_USE: &str = "requested bit is already allocated";

/// Why a service is not allocated.
pub(in crate::service) enum Unallocated<'a> {
    /// Another service has the published port. The managers normally refuse a taken port, but not if both services are created
    /// at the same moment.
    PortTaken {
        port: &'a PublishedPort,
        holder: &'a Service,
        services: &'a Sourced<Vec<Service>>,
    },
    /// The leader logged an error.
    Logged {
        error: &'a str,
        line: &'a Line,
        log: &'a Sourced<Log>,
    },
    /// The leader counts the address of a task as used by something else (moby#31377).
    AddressInUse {
        line: &'a Line,
        log: &'a Sourced<Log>,
    },
}

impl<'a> Unallocated<'a> {
    /// Looks for the reason in the list of services and in the leader's log.
    pub(in crate::service) fn find(
        service: &'a Service,
        task: &Task,
        services: &'a Sourced<Vec<Service>>,
        ctx: &'a CheckContext<'_>,
    ) -> Option<Self> {
        Self::find_taken_port(service, services)
            .or_else(|| Self::find_in_log(service, ctx))
            .or_else(|| Self::find_address_conflict(task, ctx))
    }

    fn find_address_conflict(task: &Task, ctx: &'a CheckContext<'_>) -> Option<Self> {
        let task_mention = format!("for task {} ", task.id);
        let is_conflict = |line: &&Line| {
            line.error().ends_with("IPAM: Address already in use")
                && line.error().contains(&task_mention)
        };
        ctx.snapshot.hosts.iter().find_map(|host| {
            let log = host.log.get().ok()?;
            let line = log.lines.iter().rev().find(is_conflict)?;
            Some(Self::AddressInUse { line, log })
        })
    }

    fn find_taken_port(service: &'a Service, services: &'a Sourced<Vec<Service>>) -> Option<Self> {
        // `wanted_ports` are those of the spec, and `ports` those that the managers have assigned.
        // Port 0 asks the managers to choose a free port, so it cannot be taken.
        let unpublished_ports = service
            .wanted_ports
            .iter()
            .filter(|port| port.published != 0 && !publishes_in_mesh(service, port));
        for port in unpublished_ports {
            if let Some(holder) = services
                .iter()
                .find(|other| other.id != service.id && publishes_in_mesh(other, port))
            {
                return Some(Self::PortTaken {
                    port,
                    holder,
                    services,
                });
            }
        }
        None
    }

    /// The leader logs the first failure as an error, and further attempts only at the debug level.
    fn find_in_log(service: &Service, ctx: &'a CheckContext<'_>) -> Option<Self> {
        let message = format!("Failed allocation for service {}", service.id);
        let mut logs = ctx
            .snapshot
            .hosts
            .iter()
            .filter_map(|host| host.log.get().ok());
        logs.find_map(|log| {
            let line = log
                .lines
                .iter()
                .rev()
                .find(|line| line.message == message)?;
            Some(Self::Logged {
                error: line.fields.get("error")?,
                line,
                log,
            })
        })
    }

    fn finds_no_address(&self) -> bool {
        matches!(self, Self::Logged { error, .. } if has_error(ErrorClass::NoAddress, error))
    }

    /// The text that follows "because".
    pub(in crate::service) fn describe(&self) -> String {
        match self {
            Self::PortTaken { port, holder, .. } => {
                format!("{} already publishes port {}", holder.name, port.published)
            }
            Self::Logged { .. } if self.finds_no_address() => {
                "the leader finds no free address for its VIP".to_owned()
            }
            Self::Logged {
                error: PORT_IN_USE, ..
            } => "one of its published ports is in use".to_owned(),
            Self::Logged { error, .. } => format!("the leader cannot allocate it: {error}"),
            Self::AddressInUse { .. } => {
                "the leader counts the address of the task as already in use".to_owned()
            }
        }
    }

    pub(in crate::service) fn add_evidence(&self, finding: &mut Finding) {
        match self {
            Self::PortTaken {
                port,
                holder,
                services,
            } => {
                let shown = format!("{} publishes port {}", holder.name, port.published);
                finding
                    .with(Evidence::value(services, shown))
                    .also_affects(Subject::Service(holder.name.clone()));
            }
            Self::Logged { line, log, .. } | Self::AddressInUse { line, log } => {
                finding.with(Evidence::log(log, line));
            }
        }
    }

    pub(in crate::service) fn remedy(&self, service: &Service) -> Remedy {
        let name = &service.name;
        match self {
            Self::PortTaken {
                port,
                holder,
                services,
            } => {
                let free = port_option::free_port(
                    port.published,
                    port_option::published_port_numbers(services),
                );
                let commands = port_option::replace_port_commands(
                    name,
                    port,
                    Some(port_option::publish_add_value_at(port, free)),
                    &service.ports,
                );
                remedy!(
                    "service/move-port",
                    Target::AnyManager,
                    name,
                    holder = holder.name,
                    port = port.published
                )
                .with_commands(commands)
            }
            Self::Logged { .. } if self.finds_no_address() => {
                remedy!("service/recount-addresses", Target::AnyManager)
            }
            Self::Logged {
                error: PORT_IN_USE, ..
            } => {
                remedy!("service/compare-ports", Target::AnyManager, name)
            }
            Self::AddressInUse { .. } => {
                remedy!(
                    "service/renew-addresses",
                    Target::AnyManager,
                    service = name
                )
            }
            Self::Logged { .. } => remedy!("service/correct-networks", Target::AnyManager, name),
        }
    }
}

/// Whether `port` is a port of the routing mesh, and the managers have assigned its number and protocol to the service.
fn publishes_in_mesh(service: &Service, port: &PublishedPort) -> bool {
    port.ingress
        && service.ports.iter().any(|other| {
            other.ingress && other.published == port.published && other.protocol == port.protocol
        })
}
