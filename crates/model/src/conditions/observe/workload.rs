//! What the facts show about one service or container, besides its vitals.

use super::Observer;
use crate::conditions::{Observation, State};
use crate::paths::listening::{shown, sockets};
use crate::paths::{ClientService, stopped_container};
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

/// The age up to which a failure in an access log shows the present.
const MAX_FAILURE_AGE: SignedDuration = SignedDuration::from_secs(20);

pub(super) fn reads(
    condition: Condition,
    name: &str,
    state: State,
    evidence: String,
    ctx: &CheckContext<'_>,
) -> Observation {
    let node = ClientService::called(name, ctx)
        .and_then(|client_service| Some(client_service.container?.1));
    let host = ctx
        .snapshot
        .hosts
        .iter()
        .find(|host| Some(&host.name) == node);
    let observer = host.map_or_else(|| Observer::of_swarm(ctx.snapshot), Observer::on);
    observer.reads(condition, Subject::workload(name), Ok((state, evidence)))
}

/// Something about a workload that was not seen, for this reason.
pub fn unseen(
    condition: Condition,
    name: &str,
    reason: impl Into<String>,
    ctx: &CheckContext<'_>,
) -> Observation {
    reads(condition, name, State::Unknown, reason.into(), ctx)
}

/// Whether a container runs whose service is not listed.
pub fn container_runs(client_service: &ClientService<'_>, ctx: &CheckContext<'_>) -> Observation {
    match client_service.container {
        Some((_, node)) => reads(
            Condition::Running,
            client_service.name,
            State::Holds,
            format!("on {node}"),
            ctx,
        ),
        None => unseen(
            Condition::Running,
            client_service.name,
            "its container is on a node that was not examined",
            ctx,
        ),
    }
}

/// A plain container that has stopped. That may have been meant.
pub fn container_stopped(name: &str, ctx: &CheckContext<'_>) -> Option<Observation> {
    let (host, stopped) = stopped_container(name, ctx)?;
    let evidence = format!(
        "it has stopped on {}, with exit code {}",
        host.name, stopped.exit_code
    );
    Some(unseen(Condition::Running, name, evidence, ctx))
}

/// Where a program listens. One without a socket may be no server.
pub fn listening(
    name: &str,
    listeners: &[Listener],
    ctx: &CheckContext<'_>,
) -> Option<Observation> {
    sockets(listeners).next()?;
    Some(
        if sockets(listeners).any(|socket| !socket.addr.is_loopback()) {
            reads(
                Condition::Listening,
                name,
                State::Holds,
                shown(listeners),
                ctx,
            )
        } else {
            let evidence = format!(
                "only {}, which no other container reaches",
                shown(listeners)
            );
            unseen(Condition::Listening, name, evidence, ctx)
        },
    )
}

/// An update that swarm has taken back. The service works, and its deployment has failed.
pub fn rolled_back<'a>(service: &'a Service, ctx: &CheckContext<'a>) -> Option<Observation> {
    (ctx.state_of(service).version == Version::RolledBack).then(|| {
        let evidence = format!("swarm rolled back the update{}", last_error(service, ctx));
        reads(
            Condition::Update,
            &service.name,
            State::Broken,
            evidence,
            ctx,
        )
    })
}

/// A volume that hides a newer file of the image. Only its owner knows whether files matter.
pub fn covered_files(service: &str, ctx: &CheckContext<'_>) -> Vec<Observation> {
    let on_host = |host: &swarm_facts::Host| {
        let path = host
            .details
            .items()
            .iter()
            .find(|detail| detail.service == service)?
            .covered
            .first()?;
        let evidence = format!(
            "a volume on {} covers a newer {path} of the image",
            host.name
        );
        Some(unseen(Condition::Data, service, evidence, ctx))
    };
    ctx.snapshot.hosts.iter().filter_map(on_host).collect()
}

/// Files that the previous task wrote outside any volume.
pub fn lost_files(service: &str, ctx: &CheckContext<'_>) -> Vec<Observation> {
    let on_host = |host: &swarm_facts::Host| {
        let detail = host
            .details
            .items()
            .iter()
            .find(|detail| detail.service == service)?;
        let Unmounted { folder, files, .. } =
            detail.unmounted.iter().find(|written| written.is_lost)?;
        let evidence = format!(
            "its previous task left {} in {folder}",
            counted(*files, "file")
        );
        Some(unseen(Condition::Data, service, evidence, ctx))
    };
    ctx.snapshot.hosts.iter().filter_map(on_host).collect()
}

/// Other requests on the route of a URL that keep failing between those that succeed, by the access log of the proxy.
pub fn intermittent_failures(
    proxy: &ClientService<'_>,
    url: &Url,
    ctx: &CheckContext<'_>,
) -> Option<Observation> {
    let (route, name) = (route(&url.path), proxy.name);
    // Every site has an occasional error.
    let is_unsteady = |requests: &&Requests| {
        requests.route == route
            && requests.failed >= 2
            && requests.failed * 10 >= requests.total
            && requests.lapsed.is_some()
            && ctx.age_of(requests.lapsed) <= MAX_FAILURE_AGE
    };
    let Requests { failed, total, .. } = proxy.log_source?.0.requests.iter().find(is_unsteady)?;
    let evidence =
        format!("{failed} of the last {total} for {route} failed, says the log of {name}");
    Some(unseen(Condition::Serving, name, evidence, ctx))
}
