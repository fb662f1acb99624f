//! The service behind a host that a program reports as unreachable.

use std::net::IpAddr;
use swarm_catalogue::ErrorClass;
use swarm_facts::service::{Service, Task};
use swarm_facts::{Sourced, TaskState, Timestamp};
use swarm_model::apps::configured_hosts::configured_hosts;
use swarm_model::tasks::exit_output::Explained;
use swarm_model::{CheckContext, Evidence, Remedy, Target};

/// A service that another one needs.
pub(in crate::service) struct Needed<'a> {
    pub(in crate::service) service: &'a Service,
    services: &'a Sourced<Vec<Service>>,
    running_tasks: usize,
    /// When the first of its running tasks began to run.
    running_since: Option<Timestamp>,
    /// Whether the name that the program uses resolves to this service.
    name_resolves: bool,
}

/// Finds the service that the error names. If it names no host, finds a configured host whose service has no running task.
pub(in crate::service) fn find_needed_service<'a>(
    cause: &Explained<'_>,
    client: &Service,
    ctx: &CheckContext<'a>,
) -> Option<Needed<'a>> {
    let error_lacks_host = matches!(
        cause.error.row.kind,
        Some(ErrorClass::WithoutHost | ErrorClass::UnresolvedWithoutHost)
    );
    if !error_lacks_host {
        return resolve_host(cause.claim().unconfirmed(), client, ctx);
    }

    let mut configured =
        configured_hosts(client).filter_map(|(_, host)| resolve_host(host, client, ctx));
    configured.find(|needed| needed.name_resolves && needed.running_tasks == 0)
}

/// Resolves a name, alias, VIP or task address to a service, as seen from the client's networks.
fn resolve_host<'a>(host: &str, client: &Service, ctx: &CheckContext<'a>) -> Option<Needed<'a>> {
    let services = ctx.snapshot.services.get().ok()?;
    let tasks = ctx.snapshot.tasks.get().ok()?;

    let mut others = services.iter().filter(|service| service.id != client.id);
    let resolved = match host.parse::<IpAddr>() {
        Ok(addr) => others.find(|service| has_address(service, addr, tasks)),
        Err(_) => others.find(|service| has_name(service, host, client)),
    };
    // A service that needs its own name has spelt it right.
    if resolved.is_none() && has_name(client, host, client) {
        return None;
    }
    // If the host resolves to nothing, look for the service that the client probably means.
    let service = resolved.or_else(|| {
        services
            .iter()
            .find(|service| has_short_name(service, host, client))
    })?;

    let running = || {
        ctx.tasks_of(service)
            .filter(|task| task.state == TaskState::Running)
    };
    let running_since = running().filter_map(|task| task.since).min();
    Some(Needed {
        service,
        services,
        running_tasks: running().count(),
        running_since,
        name_resolves: resolved.is_some(),
    })
}

fn has_address(service: &Service, addr: IpAddr, tasks: &[Task]) -> bool {
    service.vips.iter().any(|(_, vip)| *vip == addr)
        || tasks
            .iter()
            .any(|task| task.service == service.id && task.addresses.contains(&addr))
}

/// Whether `host` resolves to the service on one of the client's networks. `tasks.NAME` is swarm's name for the tasks of NAME.
fn has_name(service: &Service, host: &str, client: &Service) -> bool {
    let name = host.strip_prefix("tasks.").unwrap_or(host);
    client.networks.iter().any(|network| {
        service.goes_by(name, network)
            || (service.has_hostname(host) && service.networks.contains(network))
    })
}

/// In a stack, `shop_db` is also called `db`. A client may expect that, but `docker service create` adds no such alias.
fn has_short_name(service: &Service, host: &str, client: &Service) -> bool {
    let name = host.strip_prefix("tasks.").unwrap_or(host);
    let short_name = service.name.rsplit_once('_').map(|(_, short)| short);
    short_name == Some(name)
        && client
            .networks
            .iter()
            .any(|network| service.networks.contains(network))
}

impl Needed<'_> {
    /// Why the service does not answer, as far as the managers know.
    pub(in crate::service) fn describe_outage(&self) -> Option<String> {
        let name = &self.service.name;
        if !self.name_resolves {
            return Some(format!("the service is called {name}"));
        }
        match (self.service.replicas, self.running_tasks) {
            (Some(0), _) => Some(format!("{name} is scaled to 0")),
            (_, 0) => Some(format!("no task of {name} runs")),
            _ => None,
        }
    }

    /// Whether the service started only after this task of its client had ended.
    pub(in crate::service) fn came_after(&self, task: &Task) -> bool {
        self.name_resolves
            && self
                .running_since
                .zip(task.since)
                .is_some_and(|(server_started, client_ended)| server_started > client_ended)
    }

    /// Advises using the right name, or scaling the service up.
    pub(in crate::service) fn remedy(&self) -> Option<Remedy> {
        let name = &self.service.name;
        if !self.name_resolves {
            return Some(remedy!("service/configure-name", Target::AnyManager, name));
        }
        (self.service.replicas == Some(0))
            .then(|| remedy!("service/scale-up", Target::AnyManager, service = name))
    }

    pub(in crate::service) fn evidence(&self) -> Evidence {
        let wanted = self
            .service
            .replicas
            .map_or_else(|| "global".to_owned(), |count| format!("{count} replicas"));
        Evidence::value(
            self.services,
            format!(
                "{}: {wanted}, {} running",
                self.service.name, self.running_tasks
            ),
        )
    }
}
