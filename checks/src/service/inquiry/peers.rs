//! How a failing replica or client differs from one that works.

use super::failure::ended_tasks;
use crate::service::serving::servers;
use std::collections::{BTreeMap, BTreeSet};
use swarm_facts::connection::Origin;
use swarm_facts::service::Service;
use swarm_facts::{NodeName, TaskState};
use swarm_model::paths::{ClientService, Server};
use swarm_model::requests::sent;
use swarm_model::tasks::task_slots::nodes_of;
use swarm_model::{CheckContext, freshness};

/// The beginnings of the keys of daemon.json that differ between healthy nodes too.
const OWN_OF_NODE: [&str; 8] = [
    "data-root",
    "debug",
    "hosts",
    "labels",
    "log-level",
    "metrics-addr",
    "node-generic",
    "tls",
];
const MAX_DIFFERENCES: usize = 3;

/// Compares a node on which the service fails with one on which it does not.
pub(super) fn node_differences(name: &str, ctx: &CheckContext<'_>) -> Option<String> {
    let service = ctx.service_meant(name)?;
    let failing = failing_nodes(service, ctx);
    let running = ctx
        .tasks_of(service)
        .filter(|task| task.state == TaskState::Running && task.template == service.template);
    let (bad, good) = (
        failing.first()?,
        nodes_of(running, ctx)
            .into_iter()
            .find(|node| !failing.contains(node))?,
    );

    let are_examined = ctx.is_examined(bad) && ctx.is_examined(&good);
    let mut found = differences(
        &traits(bad, are_examined, ctx),
        &traits(&good, are_examined, ctx),
    );
    let local = service
        .mounts
        .iter()
        .filter(|mount| mount.kind == "bind" || mount.is_local_volume());
    found.extend(local.map(|mount| format!("its own copy of {}", mount.source)));
    found.truncate(MAX_DIFFERENCES);
    (!found.is_empty()).then(|| {
        format!(
            "{name} shows no failure on {good}, and {bad} has {}",
            found.join("; ")
        )
    })
}

fn failing_nodes<'a>(service: &'a Service, ctx: &CheckContext<'a>) -> Vec<NodeName> {
    let exchanges = sent(ctx)
        .into_iter()
        .flat_map(|sent| &sent.request.backends)
        .flat_map(|backend| &backend.tasks);
    let failed_at = BTreeSet::from_iter(
        exchanges
            .filter(|exchange| !exchange.succeeded())
            .map(|exchange| exchange.addr.ip()),
    );
    let clients = ctx
        .snapshot
        .hosts
        .iter()
        .flat_map(|host| host.clients.items());
    let with_errors = BTreeSet::from_iter(
        clients
            .filter(|client| client.present_errors().next().is_some())
            .map(|client| &client.container),
    );
    let failing = ctx
        .tasks_of(service)
        .filter(|task| task.state == TaskState::Running)
        .filter(|task| {
            task.addresses.iter().any(|addr| failed_at.contains(addr))
                || task
                    .container
                    .as_ref()
                    .is_some_and(|id| with_errors.contains(id))
        });
    let ended =
        ended_tasks(service, ctx).filter(|task| ctx.age_of(task.since) <= freshness::RETRIED);
    nodes_of(failing.chain(ended), ctx)
}

/// What should be the same on all nodes.
fn traits(name: &NodeName, is_examined: bool, ctx: &CheckContext<'_>) -> BTreeMap<String, String> {
    let mut traits = BTreeMap::new();
    if let Some(node) = ctx
        .snapshot
        .nodes
        .items()
        .iter()
        .find(|node| node.name == *name)
    {
        traits.insert(
            "architecture".to_owned(),
            node.platform.architecture.clone(),
        );
        traits.insert("engine".to_owned(), node.engine.clone());
    }
    if is_examined && let Some(host) = ctx.snapshot.hosts.iter().find(|host| host.name == *name) {
        traits.extend(
            host.os
                .peek()
                .map(|os| ("kernel".to_owned(), os.kernel.clone())),
        );
        for (key, value) in host.daemon_options().ok().flatten().into_iter().flatten() {
            if !OWN_OF_NODE.iter().any(|start| key.starts_with(start)) {
                traits.insert(
                    key.clone(),
                    value
                        .as_str()
                        .map_or_else(|| value.to_string(), str::to_owned),
                );
            }
        }
    }
    traits
}

/// Each value stands beside its name, by which a withheld one is recognised.
fn differences(
    failing: &BTreeMap<String, String>,
    working: &BTreeMap<String, String>,
) -> Vec<String> {
    let keys = BTreeSet::from_iter(failing.keys().chain(working.keys()));
    let differing = keys
        .into_iter()
        .filter_map(|key| match (failing.get(key), working.get(key)) {
            (own, other) if own == other => None,
            (Some(own), Some(other)) => Some(format!("{key}={own} instead of {key}={other}")),
            (Some(own), None) => Some(format!("{key}={own}")),
            (None, _) => Some(format!("no {key}")),
        });
    differing.take(MAX_DIFFERENCES).collect()
}

/// Compares the variables for a server with those of another of its clients, which logs no error.
pub(super) fn client_differences<'a>(
    client_service: &ClientService<'a>,
    ctx: &CheckContext<'a>,
) -> Option<String> {
    let service = client_service.service?;
    client_service.dependencies.iter().find_map(|dependency| {
        let Origin::Variable { variable, .. } = &dependency.origin else {
            return None;
        };
        let server = Server::behind(&dependency.host, client_service, ctx)?.name;
        let works = |other: &&Service| {
            let Some(other) = ClientService::called(&other.name, ctx) else {
                return false;
            };
            let is_quiet = other
                .log_source
                .is_some_and(|(log, _)| log.present_errors().next().is_none());
            is_quiet && !other.exits && servers(&other, ctx).iter().any(|own| own.name == server)
        };
        let peer = ctx
            .known_services()
            .iter()
            .filter(|other| other.id != service.id && other.env.contains_key(variable))
            .find(works)?;
        // DB_USER belongs to DB_HOST, and PGUSER to PGHOST.
        let family = variable
            .split_inclusive('_')
            .next()?
            .trim_end_matches("HOST");
        let settings = |service: &Service| {
            service
                .env
                .clone()
                .into_iter()
                .filter(|(name, _)| name.starts_with(family))
                .collect()
        };
        let found = differences(&settings(service), &settings(peer));
        (!found.is_empty()).then(|| {
            format!(
                "{} uses {server} without errors, and {} has {}",
                peer.name,
                service.name,
                found.join("; ")
            )
        })
    })
}
