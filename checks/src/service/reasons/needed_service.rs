//! The service behind a host that a program reports as unreachable.

use std::net::IpAddr;
use swarm_catalogue::Kind;
use swarm_facts::service::{Service, Task};
use swarm_facts::{Sourced, TaskState, Timestamp};
use swarm_model::apps::configured_hosts::configured_hosts;
use swarm_model::tasks::exit_output::Explained;
use swarm_model::{CheckContext, Evidence, Remedy, Target};

/// A service that another one needs.
pub(in crate::service) struct Needed<'a> {
    pub(in crate::service) service: &'a Service,
    services: &'a Sourced<Vec<Service>>,
    running: usize,
    /// When the first of its running tasks began to run.
    since: Option<Timestamp>,
    /// Whether it has the name that the program uses.
    is_called: bool,
}

/// The service that a program needs by its last lines. Where they name no host, it is one in its settings of which no task runs.
pub(in crate::service) fn needed<'a>(
    cause: &Explained<'_>,
    by: &Service,
    ctx: &CheckContext<'a>,
) -> Option<Needed<'a>> {
    if !matches!(
        cause.error.row.kind,
        Some(Kind::WithoutHost | Kind::UnresolvedWithoutHost)
    ) {
        return behind(cause.claim().unconfirmed(), by, ctx);
    }
    let mut configured = configured_hosts(by).filter_map(|(_, host)| behind(host, by, ctx));
    configured.find(|needed| needed.is_called && needed.running == 0)
}

/// The service that a host stands for on the networks of the service that needs it: a name, an alias, a VIP or the address of a
/// task.
fn behind<'a>(host: &str, by: &Service, ctx: &CheckContext<'a>) -> Option<Needed<'a>> {
    let (services, tasks) = (
        ctx.snapshot.services.get().ok()?,
        ctx.snapshot.tasks.get().ok()?,
    );
    let name = host.strip_prefix("tasks.").unwrap_or(host);
    let addr: Option<IpAddr> = host.parse().ok();
    let has = |service: &Service, addr: IpAddr| {
        let of_task = |task: &Task| task.service == service.id && task.addresses.contains(&addr);
        service.vips.iter().any(|(_, vip)| *vip == addr) || tasks.iter().any(of_task)
    };
    let stands_for = |service: &&Service| match addr {
        Some(addr) => has(service, addr),
        None => by.networks.iter().any(|network| {
            service.goes_by(name, network)
                || service.has_hostname(host) && service.networks.contains(network)
        }),
    };
    // `docker service create` gives no service the short name that it has in a stack.
    let is_meant = |service: &&Service| {
        let short = service.name.rsplit_once('_').map(|(_, short)| short);
        short == Some(name)
            && by
                .networks
                .iter()
                .any(|network| service.networks.contains(network))
    };
    let called = services
        .iter()
        .filter(|service| service.id != by.id)
        .find(stands_for);
    let service = called.or_else(|| services.iter().find(is_meant))?;
    let running = || {
        ctx.tasks_of(service)
            .filter(|task| task.state == TaskState::Running)
    };
    let since = running().filter_map(|task| task.since).min();
    Some(Needed {
        service,
        services,
        running: running().count(),
        since,
        is_called: called.is_some(),
    })
}

impl Needed<'_> {
    /// Why it does not answer, as far as the managers know it.
    pub(in crate::service) fn state(&self) -> Option<String> {
        let name = &self.service.name;
        if !self.is_called {
            return Some(format!("the service is called {name}"));
        }
        match (self.service.replicas, self.running) {
            (Some(0), _) => Some(format!("{name} is scaled to 0")),
            (_, 0) => Some(format!("no task of {name} runs")),
            _ => None,
        }
    }

    /// Whether it runs, and did not yet when this task of its client ended.
    pub(in crate::service) fn came_after(&self, task: &Task) -> bool {
        self.is_called
            && self
                .since
                .zip(task.since)
                .is_some_and(|(runs, ended)| runs > ended)
    }

    /// How to start it where it was stopped, or to call it by its name.
    pub(in crate::service) fn remedy(&self) -> Option<Remedy> {
        let name = &self.service.name;
        if !self.is_called {
            return Some(remedy!("service/configure-name", Target::AnyManager, name));
        }
        (self.service.replicas == Some(0))
            .then(|| remedy!("service/scale-up", Target::AnyManager, service = name))
    }

    pub(in crate::service) fn evidence(&self) -> Evidence {
        let wanted = self
            .service
            .replicas
            .map_or_else(|| "global".to_owned(), |it| format!("{it} replicas"));
        Evidence::value(
            self.services,
            format!("{}: {wanted}, {} running", self.service.name, self.running),
        )
    }
}
