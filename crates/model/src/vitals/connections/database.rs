//! A variable that stands for the application's own database. An idle application logs no failure, so a second fact has to
//! show that the variable is in use. That takes more for Redis: frameworks come with a setting for it, which many never use.

use super::weight::is_too_new;
use crate::CheckContext;
use crate::Severity;
use crate::apps::workload::is_stateful;
use crate::paths::listening::ListenerMismatch;
use crate::paths::startup::SET_UP_TIME;
use crate::paths::{ClientService, PathFailure, Server, Trace, usual_port};
use swarm_facts::connection::{DATABASE_PORTS, Dependency, Origin, REDIS_PORT};
use swarm_facts::service::Service;

pub(super) fn severity(
    trace: &Trace<'_, '_>,
    client_services: &[ClientService<'_>],
    ctx: &CheckContext<'_>,
) -> Option<Severity> {
    if trace.client_service.exits || !matches!(trace.dependency.origin, Origin::Variable { .. }) {
        return None;
    }
    if_misdirected(trace, client_services).or_else(|| if_cut_off(trace, ctx))
}

/// The severity if the variable is right and the database cannot be reached, whichever hop fails.
fn if_cut_off(trace: &Trace<'_, '_>, ctx: &CheckContext<'_>) -> Option<Severity> {
    let (client, server) = (trace.client_service.service?, trace.server.as_ref()?);
    // `dns/no-common-network` reports a database on another network.
    let (Some(database), Some(_)) = (server.service, server.network) else {
        return None;
    };
    let port = trace.dependency.port.or(usual_port(&database.image))?;
    let is_database = DATABASE_PORTS.contains(&port);
    let is_peer = usual_port(&client.image) == Some(port)
        || client.image == database.image && is_stateful(&client.image);
    let is_running = !Server::of(client, &[], ctx).instances.is_empty();
    if !is_database && port != REDIS_PORT
        || is_peer
        || client.id == database.id
        || !is_running
        || !has_settled(trace, server, database)
    {
        return None;
    }
    let has_spare = trace.client_service.dependencies.iter().any(|other| {
        other.port == Some(port) && Trace::of(trace.client_service, other, ctx).has_connected()
    });
    // A cache may have been stopped because nothing uses it.
    let is_certain = if database.replicas == Some(0) {
        is_database
    } else {
        trace.dependency.probe.is_some()
    };
    Some(if is_certain && !has_spare {
        Severity::Error
    } else {
        Severity::Warning
    })
}

/// Whether waiting will not help. Other checks say why a database that should run has no task.
fn has_settled(trace: &Trace<'_, '_>, server: &Server<'_>, database: &Service) -> bool {
    let youngest = server.instances.iter().map(|task| task.age).min().flatten();
    let is_new = youngest < Some(SET_UP_TIME.as_secs())
        || trace
            .fault
            .as_ref()
            .is_some_and(|fault| is_too_new(trace, fault));
    database.replicas == Some(0) || !is_new && !database.update_state().is_in_progress()
}

/// The severity if the last update turned the variable away from the database, or if nothing uses the database of the stack.
fn if_misdirected(
    trace: &Trace<'_, '_>,
    client_services: &[ClientService<'_>],
) -> Option<Severity> {
    let Origin::Variable {
        variable,
        port_variable,
    } = &trace.dependency.origin
    else {
        return None;
    };
    let (client, (database, port)) = (trace.client_service.service?, meant(trace)?);
    let leads_there = |known: &Dependency| {
        database.is_called(known.host.trim_start_matches("tasks."))
            && known.port.is_none_or(|own| own == port)
    };
    if trace.client_service.dependencies.iter().any(leads_there) {
        return None;
    }
    let mut before = Service {
        env: client.env.clone(),
        ..Service::default()
    };
    let edits = client
        .edits
        .iter()
        .filter(|edit| edit.name == *variable || Some(&edit.name) == port_variable.as_ref());
    before
        .env
        .extend(edits.filter_map(|edit| Some((edit.name.clone(), edit.old.clone()?))));
    let was_right = before.named_servers().iter().any(leads_there);

    let stack = client.stack();
    let mut of_stack = client_services
        .iter()
        .filter(|other| other.service.and_then(Service::stack) == stack);
    let is_unused = stack.is_some()
        && database.stack() == stack
        && !of_stack.any(|other| other.dependencies.iter().any(leads_there));

    let is_seen = trace.dependency.probe.is_some();
    if is_seen && (was_right || is_unused && port != REDIS_PORT) {
        return Some(Severity::Error);
    }
    (was_right || is_unused).then_some(Severity::Warning)
}

/// The database that a wrong address stands for, with its port.
fn meant<'a>(trace: &Trace<'a, '_>) -> Option<(&'a Service, u16)> {
    let (service, ports) = match trace.fault.as_ref()? {
        PathFailure::Itself(meant) | PathFailure::NoSuchName(meant) => {
            ((*meant)?, trace.dependency.port.as_slice())
        }
        PathFailure::Refused(_, Some(ListenerMismatch::OtherPorts(open))) => {
            (trace.server.as_ref()?.service?, open.as_slice())
        }
        _ => return None,
    };
    let port = usual_port(&service.image).filter(|port| ports.contains(port))?;
    (is_stateful(&service.image) || port == REDIS_PORT).then_some((service, port))
}
