//! Rates a broken connection from an application to its own database, whose address is in an environment variable.
//!
//! An idle application logs no failure, so a second fact has to show that the variable is in use. Redis needs more proof, because
//! frameworks come with a setting for it that many applications never use.

use super::new_task::is_too_new;
use crate::CheckContext;
use crate::Severity;
use crate::apps::workload::is_stateful;
use crate::paths::listening::ListenerMismatch;
use crate::paths::startup::SET_UP_TIME;
use crate::paths::{PathFailure, RunningWorkload, Server, Trace, usual_port};
use swarm_facts::connection::{DATABASE_PORTS, Dependency, Origin, REDIS_PORT};
use swarm_facts::service::Service;

pub(super) fn database_severity(
    trace: &Trace<'_, '_>,
    workloads: &[RunningWorkload<'_>],
    ctx: &CheckContext<'_>,
) -> Option<Severity> {
    // `service/crash-loop` explains a client that has just exited with an error.
    if trace.workload.exits || !matches!(trace.dependency.origin, Origin::Variable { .. }) {
        return None;
    }
    severity_if_misdirected(trace, workloads).or_else(|| severity_if_cut_off(trace, ctx))
}

/// The severity if the variable is right and the database cannot be reached, whichever hop fails.
fn severity_if_cut_off(trace: &Trace<'_, '_>, ctx: &CheckContext<'_>) -> Option<Severity> {
    let client = trace.workload.service?;
    let server = trace.server.as_ref()?;
    // `dns/no-common-network` reports a database on another network.
    let (Some(database), Some(_)) = (server.service, server.network) else {
        return None;
    };
    let port = trace.dependency.port.or(usual_port(&database.image))?;

    let is_database = DATABASE_PORTS.contains(&port);
    let is_data_store = is_database || port == REDIS_PORT;
    // The database itself, or another member of its cluster, is not an application that depends on it.
    let is_client_a_database_peer = client.id == database.id
        || usual_port(&client.image) == Some(port)
        || (client.image == database.image && is_stateful(&client.image));
    let is_client_running = !Server::of(client, &[], ctx).instances.is_empty();
    let is_needed = is_data_store && is_client_running && !is_client_a_database_peer;
    if !is_needed || !is_past_startup(trace, server, database) {
        return None;
    }

    // A client that reaches another server at the same port may be using that one, so the failure is only a warning.
    let reaches_other_database = trace.workload.dependencies.iter().any(|other| {
        other.port == Some(port) && Trace::of(trace.workload, other, ctx).has_connected()
    });
    // Redis may have been scaled to 0 because nothing uses it, so among stopped servers only a real database is certain.
    let is_certain = if database.replicas == Some(0) {
        is_database
    } else {
        trace.dependency.probe.is_some()
    };
    Some(if is_certain && !reaches_other_database {
        Severity::Error
    } else {
        Severity::Warning
    })
}

/// Whether waiting will not help. Other checks say why a database that should run has no task.
fn is_past_startup(trace: &Trace<'_, '_>, server: &Server<'_>, database: &Service) -> bool {
    if database.replicas == Some(0) {
        return true;
    }

    let youngest_age = server.instances.iter().map(|task| task.age).min().flatten();
    let is_new = youngest_age.is_none_or(|age| age < SET_UP_TIME.as_secs())
        || trace
            .fault
            .as_ref()
            .is_some_and(|fault| is_too_new(trace, fault));
    !is_new && !database.update_state().is_in_progress()
}

/// The severity if the last update turned the variable away from the database, or if nothing uses the database of the stack.
fn severity_if_misdirected(
    trace: &Trace<'_, '_>,
    workloads: &[RunningWorkload<'_>],
) -> Option<Severity> {
    let Origin::Variable {
        variable,
        port_variable,
    } = &trace.dependency.origin
    else {
        return None;
    };
    let client = trace.workload.service?;
    let (database, port) = intended_database(trace)?;
    if names_database(&trace.workload.dependencies, database, port) {
        return None;
    }

    let previous_servers = servers_before_update(client, variable, port_variable.as_deref());
    let was_right_before_update = names_database(&previous_servers, database, port);

    let stack = client.stack();
    let has_client_in_stack = workloads
        .iter()
        .filter(|other| other.service.and_then(Service::stack) == stack)
        .any(|other| names_database(&other.dependencies, database, port));
    let is_database_unused = stack.is_some() && database.stack() == stack && !has_client_in_stack;

    // An unused Redis proves nothing, because many applications never use their setting for it.
    let is_needed = was_right_before_update || (is_database_unused && port != REDIS_PORT);
    let was_probed = trace.dependency.probe.is_some();
    if is_needed && was_probed {
        Some(Severity::Error)
    } else if was_right_before_update || is_database_unused {
        Some(Severity::Warning)
    } else {
        None
    }
}

fn names_database(dependencies: &[Dependency], database: &Service, port: u16) -> bool {
    dependencies.iter().any(|dependency| {
        database.is_called(dependency.host.trim_start_matches("tasks."))
            && dependency.port.is_none_or(|named| named == port)
    })
}

/// The servers that the client's environment would name with the previous values of these variables.
fn servers_before_update(
    client: &Service,
    variable: &str,
    port_variable: Option<&str>,
) -> Vec<Dependency> {
    let mut previous_spec = Service {
        env: client.env.clone(),
        ..Service::default()
    };
    for edit in &client.edits {
        let is_address = edit.name == variable || Some(edit.name.as_str()) == port_variable;
        if is_address && let Some(old) = &edit.old {
            previous_spec.env.insert(edit.name.clone(), old.clone());
        }
    }
    previous_spec.named_servers()
}

/// The database that a wrong address stands for, with its port.
fn intended_database<'a>(trace: &Trace<'a, '_>) -> Option<(&'a Service, u16)> {
    // `ports` are those that suggest a database: the one in the variable if the host is wrong, or the open ones if the port is.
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
