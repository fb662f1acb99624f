//! Judges a deployed service beside its version before: what it has lost, and what it newly fails at.

use super::patience::{START_GRACE, SWITCH_GRACE};
use std::collections::BTreeSet;
use swarm_facts::connection::NewFailure;
use swarm_facts::connection::request::{Unsent, Url};
use swarm_facts::connection::routes::{Route, declared_sites, is_proxy_label};
use swarm_facts::service::Service;
use swarm_facts::versions::was_taken_back;
use swarm_facts::workload::Part;
use swarm_facts::{SignedDuration, TaskState, Timestamp};
use swarm_model::apps::workload::is_stateful;
use swarm_model::placement::has_to_run;
use swarm_model::requests::unsent_requests;
use swarm_model::tasks::disposable::{DISPOSABLE_LABEL, holds_data};
use swarm_model::tasks::purpose::has_clients;
use swarm_model::tasks::state::{Version, changed_at};
use swarm_model::{CheckContext, shell_quote};

/// How often Traefik reads the services, unless an option says otherwise.
const DEFAULT_POLL: SignedDuration = SignedDuration::from_secs(15);
/// Traefik collects changes for 2 s before it applies them.
const LOAD_TIME: SignedDuration = SignedDuration::from_secs(3);
/// How long a new image has to run if no request or client can show that it works.
const UNPROVEN_IMAGE_TIME: SignedDuration = SignedDuration::from_secs(45);

/// The volume that the last update has taken from the service, as a clause.
pub(super) fn lost_volume(service: &Service, ctx: &CheckContext<'_>) -> Option<String> {
    let label = service.labels.get(DISPOSABLE_LABEL).map(String::as_str);
    let mut mounts = service.replaced_mounts.iter();
    let old = mounts.find(|old| {
        let mut others = ctx.known_services().iter().flat_map(|other| &other.mounts);
        let is_replaced = service.mounts.iter().any(|new| new.target == old.target);
        holds_data(old, label) && (is_replaced || !others.any(|mount| mount.source == old.source))
    })?;

    let Some(new) = service.mounts.iter().find(|new| new.target == old.target) else {
        return Some(format!(
            "it no longer mounts {}, which has its data",
            old.source
        ));
    };
    // Somebody has prepared a folder or an external volume.
    new.is_of_stack.then(|| {
        format!(
            "it runs with the volume {}, and its data stayed in {}",
            new.source, old.source
        )
    })
}

pub(super) fn job_without_node(service: &Service, ctx: &CheckContext<'_>) -> Option<String> {
    let has_node = ctx
        .snapshot
        .nodes
        .items()
        .iter()
        .any(|node| has_to_run(service, node));
    let has_task = ctx
        .tasks_of(service)
        .any(|task| task.job_iteration >= service.job_iteration);
    let is_global_job = service.job && service.replicas.is_none();
    (is_global_job && !has_node && !has_task)
        .then(|| "the job never runs, because no active node matches its constraints".to_owned())
}

/// Whether a running task is on another node than the last one from before the update.
pub(super) fn has_moved_task(service: &Service, ctx: &CheckContext<'_>) -> bool {
    let began = service.update.as_ref().and_then(|update| update.started);
    let tasks = || {
        ctx.tasks_of(service)
            .filter(|task| task.container.is_some())
    };
    tasks()
        .filter(|task| task.state == TaskState::Running)
        .any(|task| {
            let earlier = tasks().filter(|other| other.slot == task.slot && other.created < began);
            earlier
                .max_by_key(|other| other.created)
                .is_some_and(|last| last.node != task.node)
        })
}

/// Whether the last update has returned to a version that ran before. That is how a lost volume is brought back.
/// A second try of a version that was taken back is no return.
pub(super) fn is_return(service: &Service, ctx: &CheckContext<'_>) -> bool {
    let began = changed_at(service);
    let earlier = ctx
        .tasks_of(service)
        .filter(|task| task.container.is_some() && task.created < began);
    let earlier = Vec::from_iter(earlier);
    earlier.iter().any(|task| task.template == service.template)
        && !was_taken_back(service.template, &earlier)
}

pub(super) enum NewError<'a> {
    /// It has gone on after the release has had the time to settle.
    Lasting(&'a str),
    /// Likewise, but nothing shows whether it is new.
    MayBeOld(&'a str),
    /// It may still end by itself.
    Recent(&'a str),
}

/// A failure that the service repeats, and did not log before the release. A database also logs the mistakes of its clients, so it is left out.
pub(super) fn new_error<'a>(
    service: &Service,
    deployed: &[&Service],
    ctx: &CheckContext<'a>,
) -> Option<NewError<'a>> {
    let clients = ctx
        .snapshot
        .hosts
        .iter()
        .flat_map(|host| host.clients.items());
    let mut own = clients.filter(|client| client.service == service.name);
    let failure: &NewFailure = own.find_map(|client| client.new_failure.as_ref())?;
    if is_stateful(&service.image) && service.command.is_empty() {
        return None;
    }

    // Another service of the release may be its server, and may still be starting behind a running task.
    let newest_start = |other: &Service| {
        let running = ctx
            .tasks_of(other)
            .filter(|task| task.state == TaskState::Running);
        running.filter_map(|task| task.since).max()
    };
    let settled_at = |other: &&Service| -> Option<Timestamp> {
        let is_server = other.id != service.id && has_clients(other, ctx);
        newest_start(other)?
            .checked_add(if is_server { START_GRACE } else { SWITCH_GRACE })
            .ok()
    };
    let start = deployed
        .iter()
        .filter_map(|other| newest_start(other))
        .max()?;
    let settled = deployed.iter().filter_map(settled_at).max()?;

    if failure.lasts(start, settled) {
        let kind = if failure.may_be_old {
            NewError::MayBeOld
        } else {
            NewError::Lasting
        };
        return Some(kind(&failure.line));
    }
    let may_go_on = ctx.age_of(failure.times.first().copied()) < SWITCH_GRACE
        && ctx.age_of(Some(settled)) < SWITCH_GRACE;
    may_go_on.then_some(NewError::Recent(&failure.line))
}

/// Whether a proxy may still have the route from before the last update, so that its answer says nothing about the release.
pub(super) fn awaits_proxy(service: &Service, ctx: &CheckContext<'_>) -> bool {
    let is_new = service.previous_image.is_none() && !sites_of(service).is_empty();
    let mut labels = service.updated_in(Part::Label);
    let has_other_route = is_new || labels.any(|it| is_proxy_label(it.name()));
    has_other_route && ctx.age_of(changed_at(service)).abs() < poll_interval(ctx) + LOAD_TIME
}

fn poll_interval(ctx: &CheckContext<'_>) -> SignedDuration {
    let options = ctx
        .known_services()
        .iter()
        .flat_map(|service| &service.args);
    let intervals = options.filter_map(|option| {
        let option = option.to_ascii_lowercase();
        let (_, value) = option.split_once("refreshseconds=")?;
        value
            .parse()
            .map(SignedDuration::from_secs)
            .or_else(|_| value.parse())
            .ok()
    });
    intervals.max().unwrap_or(DEFAULT_POLL)
}

/// How long its new tasks have to run, beyond the time that `run` asks for.
pub(super) fn watch_time(service: &Service, ctx: &CheckContext<'_>) -> SignedDuration {
    let has_new_image = service.replaced_image().is_some();
    let is_called =
        || !service.ports.is_empty() || !sites_of(service).is_empty() || has_clients(service, ctx);
    if has_new_image && !is_called() {
        UNPROVEN_IMAGE_TIME
    } else {
        SignedDuration::ZERO
    }
}

fn sites_of(service: &Service) -> BTreeSet<&str> {
    let labels = service.labels.iter();
    declared_sites(labels.map(|(name, value)| (name.as_str(), value.as_str())))
}

fn earlier_sites_of(service: &Service) -> BTreeSet<&str> {
    let labels = service.updated_in(Part::Label);
    declared_sites(labels.filter_map(|it| Some((it.name(), it.old.as_str()?))))
}

/// The host names that the release has taken away, and that no service has now.
pub(super) fn lost_sites<'a>(deployed: &[&'a Service], ctx: &CheckContext<'a>) -> Vec<&'a str> {
    let earlier = BTreeSet::from_iter(
        deployed
            .iter()
            .flat_map(|service| earlier_sites_of(service)),
    );
    let present = BTreeSet::from_iter(ctx.known_services().iter().flat_map(sites_of));
    earlier.difference(&present).copied().collect()
}

/// Whether this release or the last one routes the host of a URL, or publishes its port on that node.
pub(super) fn is_routed(url: &Url, deployed: &[&Service], ctx: &CheckContext<'_>) -> bool {
    let is_host = |host: &str| host.eq_ignore_ascii_case(&url.host);
    let is_deployed = |name: &str| {
        deployed
            .iter()
            .any(|it| it.is_called(name.trim_start_matches("tasks.")))
    };
    let in_labels = deployed.iter().any(|it| {
        sites_of(it)
            .into_iter()
            .chain(earlier_sites_of(it))
            .any(is_host)
    });

    let mut clients = ctx
        .snapshot
        .hosts
        .iter()
        .flat_map(|host| host.clients.items());
    let in_files = clients.any(|proxy| {
        let is_ours = |route: &&Route| {
            is_deployed(&proxy.service) || route.backends.iter().any(|it| is_deployed(&it.host))
        };
        let routes = proxy.routing.iter().flat_map(|table| &table.routes);
        routes
            .filter(is_ours)
            .flat_map(|route| &route.hosts)
            .any(|host| is_host(host))
    });

    let mut nodes = ctx.snapshot.nodes.items().iter();
    let is_node = nodes.any(|node| {
        is_host(node.name.as_str()) || node.addr.is_some_and(|addr| is_host(&addr.to_string()))
    });
    let mut ports = deployed.iter().flat_map(|service| &service.ports);
    in_labels || in_files || (is_node && ports.any(|port| port.published == url.port))
}

/// The commands that bring each service back that the release has changed. A job would only run again.
pub(super) fn way_back(deployed: &[&Service], ctx: &CheckContext<'_>) -> Vec<String> {
    // After a second deploy of the same file, the previous specification is the broken one too.
    let is_changed = |service: &&&Service| {
        let was_rolled_back = ctx.state_of(service).version == Version::RolledBack;
        let differs = !service.last_update.is_empty() || service.hidden.secret_changed;
        differs && !was_rolled_back && !service.job
    };
    let changed = deployed.iter().filter(is_changed);
    let mut commands = Vec::from_iter(
        changed.map(|it| format!("docker service rollback --detach {}", shell_quote(&it.name))),
    );

    // Each deploy updates all services that exist, so one that was never updated is new in a stack that is not.
    let is_new = |service: &&&Service| service.previous_image.is_none() && service.update.is_none();
    if !deployed.iter().all(|service| is_new(&service)) {
        let created = deployed.iter().filter(is_new);
        commands.extend(created.map(|it| {
            format!(
                "docker service rm {}  # this release has created it",
                shell_quote(&it.name)
            )
        }));
    }
    commands
}

/// The sites at the ports of these services that got no request.
pub(super) fn unsent_sites<'a>(
    deployed: &[&Service],
    ctx: &CheckContext<'a>,
) -> impl Iterator<Item = &'a Unsent> {
    let is_published = |url: Url| {
        let mut ports = deployed.iter().flat_map(|service| &service.ports);
        ports.any(|port| port.published == url.port)
    };
    let unsent = unsent_requests(ctx).into_iter().map(|(it, _)| it);
    unsent.filter(move |it| it.site.parse().is_ok_and(is_published))
}
