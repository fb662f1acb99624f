//! A variable that misses the application's own database. An idle application logs no failure, so a second fact has to show
//! that the variable is in use.

use swarm_facts::connection::{Dependency, Origin};
use swarm_facts::service::Service;
use swarm_model::Severity;
use swarm_model::apps::workload::is_stateful;
use swarm_model::paths::listening::ListenerMismatch;
use swarm_model::paths::{ClientService, PathFailure, Trace, usual_port};

/// Frameworks come with a setting for Redis, which many applications never use.
const REDIS_PORT: u16 = 6379;

/// The severity if the last update turned the variable away from the database, or if nothing uses the database of the stack.
pub(super) fn severity(trace: &Trace<'_, '_>, callers: &[ClientService<'_>]) -> Option<Severity> {
    let Origin::Variable { variable, port_variable } = &trace.dependency.origin else { return None };
    let (client, (database, port)) = (trace.caller.service?, meant(trace)?);
    let leads_there = |known: &Dependency| {
        database.is_called(known.host.trim_start_matches("tasks."))
            && known.port.is_none_or(|own| own == port)
    };
    if trace.caller.exits || trace.caller.dependencies.iter().any(leads_there) {
        return None;
    }
    let mut before = Service { env: client.env.clone(), ..Service::default() };
    let edits = client
        .edits
        .iter()
        .filter(|edit| edit.name == *variable || Some(&edit.name) == port_variable.as_ref());
    before.env.extend(edits.filter_map(|edit| Some((edit.name.clone(), edit.old.clone()?))));
    let was_right = before.named_servers().iter().any(leads_there);

    let stack = client.stack();
    let mut of_stack = callers.iter().filter(|other| other.service.and_then(Service::stack) == stack);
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
