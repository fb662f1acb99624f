//! Observations about one service or container that probes do not cover, such as a rolled-back update or lost files.

use super::Observer;
use crate::conditions::{Observation, State};
use crate::paths::listening::{describe_sockets, sockets};
use crate::paths::{RunningWorkload, stopped_container};
use crate::phrase::counted;
use crate::tasks::state::Version;
use crate::tasks::state::last_error;
use crate::{CheckContext, Condition, Subject};
use swarm_facts::SignedDuration;
use swarm_facts::connection::access::{Requests, route};
use swarm_facts::connection::request::Url;
use swarm_facts::detail::Unmounted;
use swarm_facts::host::Listener;
use swarm_facts::service::Service;

/// A failure in an access log counts as current up to this age.
const MAX_FAILURE_AGE: SignedDuration = SignedDuration::from_secs(20);

/// Makes an observation from the viewpoint of the host that runs the workload, if that host was examined.
pub(super) fn observe_workload(
    condition: Condition,
    name: &str,
    state: State,
    evidence: String,
    ctx: &CheckContext<'_>,
) -> Observation {
    let node = RunningWorkload::called(name, ctx)
        .and_then(|workload| workload.container)
        .map(|(_, node)| node);
    let host = ctx
        .snapshot
        .hosts
        .iter()
        .find(|host| Some(&host.name) == node);
    let observer = host.map_or_else(|| Observer::of_swarm(ctx.snapshot), Observer::on);
    observer.observation(condition, Subject::workload(name), Ok((state, evidence)))
}

/// Records that a condition of a workload is unknown, and why.
pub fn unknown_condition(
    condition: Condition,
    name: &str,
    reason: impl Into<String>,
    ctx: &CheckContext<'_>,
) -> Observation {
    observe_workload(condition, name, State::Unknown, reason.into(), ctx)
}

/// Observes that an update has left a service worse off than it was.
pub fn harmful_update(name: &str, evidence: String, ctx: &CheckContext<'_>) -> Observation {
    observe_workload(Condition::Update, name, State::Broken, evidence, ctx)
}

/// Observes whether a container runs, for a workload that is not in the service list.
pub fn container_runs(workload: &RunningWorkload<'_>, ctx: &CheckContext<'_>) -> Observation {
    match workload.container {
        Some((_, node)) => observe_workload(
            Condition::Running,
            workload.name,
            State::Holds,
            format!("on {node}"),
            ctx,
        ),
        None => unknown_condition(
            Condition::Running,
            workload.name,
            "its container is on a node that was not examined",
            ctx,
        ),
    }
}

/// Observes a stopped plain container. The state is unknown, because it may have been stopped on purpose.
pub fn container_stopped(name: &str, ctx: &CheckContext<'_>) -> Option<Observation> {
    let (host, stopped) = stopped_container(name, ctx)?;
    let evidence = format!(
        "it has stopped on {}, with exit code {}",
        host.name, stopped.exit_code
    );
    Some(unknown_condition(Condition::Running, name, evidence, ctx))
}

/// Observes where a program listens. Returns `None` if it has no socket, because it may not be a server.
pub fn listening_sockets(
    name: &str,
    listeners: &[Listener],
    ctx: &CheckContext<'_>,
) -> Option<Observation> {
    sockets(listeners).next()?;

    let is_reachable = sockets(listeners).any(|socket| !socket.addr.is_loopback());
    let addresses = describe_sockets(listeners);
    let (state, evidence) = if is_reachable {
        (State::Holds, addresses)
    } else {
        (
            State::Unknown,
            format!("only {addresses}, which no other container reaches"),
        )
    };
    Some(observe_workload(
        Condition::Listening,
        name,
        state,
        evidence,
        ctx,
    ))
}

/// Observes a rolled-back update: the service works, but its deployment has failed.
pub fn rolled_back<'a>(service: &'a Service, ctx: &CheckContext<'a>) -> Option<Observation> {
    if ctx.state_of(service).version != Version::RolledBack {
        return None;
    }

    let evidence = format!("swarm rolled back the update{}", last_error(service, ctx));
    Some(harmful_update(&service.name, evidence, ctx))
}

/// Observes volumes that hide a newer file of the image. The state is unknown, because only the user knows whether the file matters.
pub fn covered_files(service: &str, ctx: &CheckContext<'_>) -> Vec<Observation> {
    let mut observations = Vec::new();
    for host in &ctx.snapshot.hosts {
        let details = host.details.items();
        if let Some(detail) = details.iter().find(|detail| detail.service == service)
            && let Some(path) = detail.covered.first()
        {
            let evidence = format!(
                "a volume on {} covers a newer {path} of the image",
                host.name
            );
            observations.push(unknown_condition(Condition::Data, service, evidence, ctx));
        }
    }
    observations
}

/// Observes files that the previous task wrote outside any volume.
pub fn lost_files(service: &str, ctx: &CheckContext<'_>) -> Vec<Observation> {
    let mut observations = Vec::new();
    for host in &ctx.snapshot.hosts {
        let details = host.details.items();
        if let Some(detail) = details.iter().find(|detail| detail.service == service)
            && let Some(Unmounted { folder, files, .. }) =
                detail.unmounted.iter().find(|written| written.is_lost)
        {
            let evidence = format!(
                "its previous task left {} in {folder}",
                counted(*files, "file")
            );
            observations.push(unknown_condition(Condition::Data, service, evidence, ctx));
        }
    }
    observations
}

/// Whether a route fails now and then. Every site has an occasional error, so at least two requests and a tenth of all requests
/// have to have failed, the last of them recently.
fn is_unsteady(requests: &Requests, ctx: &CheckContext<'_>) -> bool {
    let fails_often = requests.failed >= 2 && requests.failed * 10 >= requests.total;
    // `lapsed` is the time of the last failure, if a request had succeeded just before it.
    let is_recent = requests.lapsed.is_some() && ctx.age_of(requests.lapsed) <= MAX_FAILURE_AGE;
    fails_often && is_recent
}

/// Observes from the proxy's access log that some of the requests on the URL's route fail.
pub fn intermittent_failures(
    proxy: &RunningWorkload<'_>,
    url: &Url,
    ctx: &CheckContext<'_>,
) -> Option<Observation> {
    let route = route(&url.path);
    let (container, _) = proxy.log_source?;
    let Requests { failed, total, .. } = container
        .requests
        .iter()
        .find(|requests| requests.route == route && is_unsteady(requests, ctx))?;

    let name = proxy.name;
    let evidence =
        format!("{failed} of the last {total} for {route} failed, says the log of {name}");
    Some(unknown_condition(Condition::Serving, name, evidence, ctx))
}
