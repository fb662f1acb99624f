//! How a failing replica or client differs from one that works.

use super::failure::ended_tasks;
use super::servers_of;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use swarm_facts::connection::{Dependency, Origin};
use swarm_facts::service::Service;
use swarm_facts::{NodeName, TaskState};
use swarm_model::paths::{RunningWorkload, Server};
use swarm_model::requests::sent_requests;
use swarm_model::tasks::task_slots::nodes_of;
use swarm_model::{CheckContext, freshness};

/// Prefixes of the daemon.json keys that differ between healthy nodes too.
const NODE_SPECIFIC_KEYS: [&str; 8] = [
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
    let service = ctx.resolve_service(name)?;
    let failing = failing_nodes(service, ctx);
    let running = ctx
        .tasks_of(service)
        .filter(|task| task.state == TaskState::Running && task.template == service.template);
    let bad = failing.first()?;
    let good = nodes_of(running, ctx)
        .into_iter()
        .find(|node| !failing.contains(node))?;

    let mut bad_properties = properties_from_node_list(bad, ctx);
    let mut good_properties = properties_from_node_list(&good, ctx);
    // If only one of the nodes was examined, each of its settings would look like a difference.
    if ctx.is_examined(bad) && ctx.is_examined(&good) {
        bad_properties.extend(properties_from_host(bad, ctx));
        good_properties.extend(properties_from_host(&good, ctx));
    }

    let mut differences = describe_differences(&bad_properties, &good_properties);
    // Each node has its own copy of a local mount, so the contents may differ too.
    let local_mounts = service
        .mounts
        .iter()
        .filter(|mount| mount.kind == "bind" || mount.is_local_volume());
    differences.extend(local_mounts.map(|mount| format!("its own copy of {}", mount.source)));
    differences.truncate(MAX_DIFFERENCES);

    (!differences.is_empty()).then(|| {
        format!(
            "{name} shows no failure on {good}, and {bad} has {}",
            differences.join("; ")
        )
    })
}

/// The nodes on which a task has failed a request, logs errors, or has recently ended.
fn failing_nodes<'a>(service: &'a Service, ctx: &CheckContext<'a>) -> Vec<NodeName> {
    let failed_addresses = addresses_with_failed_requests(ctx);
    let containers_with_errors: BTreeSet<_> = ctx
        .snapshot
        .hosts
        .iter()
        .flat_map(|host| host.clients.items())
        .filter(|client| client.present_errors().next().is_some())
        .map(|client| &client.container)
        .collect();

    let failing = ctx.tasks_of(service).filter(|task| {
        let fails_requests = task
            .addresses
            .iter()
            .any(|addr| failed_addresses.contains(addr));
        let logs_errors = task
            .container
            .as_ref()
            .is_some_and(|id| containers_with_errors.contains(id));
        task.state == TaskState::Running && (fails_requests || logs_errors)
    });
    let ended =
        ended_tasks(service, ctx).filter(|task| ctx.age_of(task.since) <= freshness::RETRIED);
    nodes_of(failing.chain(ended), ctx)
}

/// The addresses of the tasks that failed one of the doctor's HTTP requests.
fn addresses_with_failed_requests(ctx: &CheckContext<'_>) -> BTreeSet<IpAddr> {
    sent_requests(ctx)
        .into_iter()
        .flat_map(|sent| &sent.request.backends)
        .flat_map(|backend| &backend.tasks)
        .filter(|exchange| !exchange.succeeded())
        .map(|exchange| exchange.addr.ip())
        .collect()
}

fn properties_from_node_list(name: &NodeName, ctx: &CheckContext<'_>) -> BTreeMap<String, String> {
    let mut properties = BTreeMap::new();
    if let Some(node) = ctx
        .snapshot
        .nodes
        .items()
        .iter()
        .find(|node| node.name == *name)
    {
        properties.insert(
            "architecture".to_owned(),
            node.platform.architecture.clone(),
        );
        properties.insert("engine".to_owned(), node.engine.clone());
    }
    properties
}

fn properties_from_host(name: &NodeName, ctx: &CheckContext<'_>) -> BTreeMap<String, String> {
    let mut properties = BTreeMap::new();
    let Some(host) = ctx.snapshot.hosts.iter().find(|host| host.name == *name) else {
        return properties;
    };

    if let Some(os) = host.os.peek() {
        properties.insert("kernel".to_owned(), os.kernel.clone());
    }
    if let Ok(Some(options)) = host.daemon_options() {
        for (key, value) in options {
            if !NODE_SPECIFIC_KEYS
                .iter()
                .any(|prefix| key.starts_with(prefix))
            {
                let text = value
                    .as_str()
                    .map_or_else(|| value.to_string(), str::to_owned);
                properties.insert(key.clone(), text);
            }
        }
    }
    properties
}

/// Writes each value as `key=value`, because a value that must be withheld is recognised by its key.
fn describe_differences(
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
    workload: &RunningWorkload<'a>,
    ctx: &CheckContext<'a>,
) -> Option<String> {
    workload
        .dependencies
        .iter()
        .find_map(|dependency| compare_with_working_client(dependency, workload, ctx))
}

fn compare_with_working_client<'a>(
    dependency: &Dependency,
    workload: &RunningWorkload<'a>,
    ctx: &CheckContext<'a>,
) -> Option<String> {
    let service = workload.service?;
    let Origin::Variable { variable, .. } = &dependency.origin else {
        return None;
    };
    let server = Server::behind(&dependency.host, workload, ctx)?.name;
    let peer = ctx
        .known_services()
        .iter()
        .filter(|other| other.id != service.id && other.env.contains_key(variable))
        .find(|other| is_working_client(other, server, ctx))?;

    // DB_USER belongs to DB_HOST, and PGUSER to PGHOST.
    let prefix = variable
        .split_inclusive('_')
        .next()?
        .trim_end_matches("HOST");
    let differences = describe_differences(
        &variables_with_prefix(service, prefix),
        &variables_with_prefix(peer, prefix),
    );
    if differences.is_empty() {
        return None;
    }
    Some(format!(
        "{} uses {server} without errors, and {} has {}",
        peer.name,
        service.name,
        differences.join("; ")
    ))
}

fn is_working_client(service: &Service, server: &str, ctx: &CheckContext<'_>) -> bool {
    let Some(client) = RunningWorkload::called(&service.name, ctx) else {
        return false;
    };
    let is_quiet = client
        .log_source
        .is_some_and(|(log, _)| log.present_errors().next().is_none());
    let has_just_exited = client.exits;
    is_quiet
        && !has_just_exited
        && servers_of(&client, ctx)
            .iter()
            .any(|used| used.name == server)
}

fn variables_with_prefix(service: &Service, prefix: &str) -> BTreeMap<String, String> {
    service
        .env
        .clone()
        .into_iter()
        .filter(|(name, _)| name.starts_with(prefix))
        .collect()
}
