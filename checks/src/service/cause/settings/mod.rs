//! Compares a program's error with the service specifications, to find why it happens in this swarm and which change ends it.
//!
//! The *cause* is what the error means, such as "a file is missing". The *reason* is the setting behind it, such as "a mount
//! covers the file". A *claim* is a path or name that the program printed, and that nothing else has confirmed.

mod denied_path;
mod given_file;
mod low_port;
mod missing_file;
mod missing_variable;
mod needed_service;
mod own_vip;
mod refused_login;
mod shared_folder;
mod socket_proxy;
mod underscore;

pub(super) use given_file::correct_file;
pub(in crate::service) use needed_service::Needed;
pub(super) use needed_service::find_needed_service;

use super::{Cause, Failure};
use swarm_catalogue::ErrorClass;
use swarm_catalogue::claim::Writer;
use swarm_facts::service::Service;
use swarm_model::paths::RunningWorkload;
use swarm_model::tasks::exit_output::Explained;
use swarm_model::{CheckContext, Clause, Remedy};

struct Reason {
    /// The text that follows "because".
    clause: String,
    remedy: Remedy,
}

pub(super) fn explain<'a>(failure: &Failure<'a>, ctx: &CheckContext<'a>) -> Option<Cause> {
    let known = failure.known.as_ref()?;
    let reason = find_reason(known, failure.workload.service?, ctx)?;

    let mut cause = Cause::reason(failure.observed(), reason.remedy);
    // This reason names the variable itself.
    if known.error.is(ErrorClass::MissingVariable) {
        cause
            .clauses
            .retain(|clause| !matches!(clause, Clause::Because(_)));
    }
    cause.clauses.push(Clause::Because(reason.clause));
    Some(cause)
}

/// Finds out that the server which the error names is down, or has another name.
pub(super) fn explain_by_server<'a>(
    failure: &Failure<'a>,
    ctx: &CheckContext<'a>,
) -> Option<Cause> {
    let needed = failure.needed_service(ctx)?;
    let clauses = failure.observed_and(Clause::Because(needed.describe_outage()?));
    let remedy = needed.remedy().unwrap_or_else(|| failure.advice.clone());
    Some(Cause::reason(clauses, remedy))
}

/// Returns `None` if the specifications show no reason for the error.
fn find_reason<'a>(
    cause: &Explained<'_>,
    service: &'a Service,
    ctx: &CheckContext<'a>,
) -> Option<Reason> {
    let kind = cause.error.row.kind?;
    let claim = cause.claim();
    let mut reason = match kind {
        ErrorClass::RefusedLogin => refused_login::explain(cause, service, ctx),
        ErrorClass::MissingFile => missing_file::explain(claim, cause.writer, service),
        // The program was denied access to a path.
        ErrorClass::OwnMount => denied_path::explain_private_config(cause.line, service)
            .or_else(|| denied_path::explain_image_path(claim, service)),
        ErrorClass::DamagedData => shared_folder::explain(cause, service, ctx),
        ErrorClass::ForeignAddress => own_vip::explain_failed_bind(service, ctx),
        ErrorClass::Unresolved if service.is_called(claim.unconfirmed()) => {
            own_vip::explain_failed_lookup(service)
        }
        ErrorClass::UnresolvedWithoutHost => own_vip::explain_failed_lookup(service),
        ErrorClass::LowPort => Some(low_port::explain(service, ctx)),
        ErrorClass::MissingVariable => missing_variable::explain(cause, service, ctx),
        ErrorClass::AsksWorker => socket_proxy::explain(service, ctx),
        ErrorClass::Underscore => underscore::explain(service, ctx),
        _ => None,
    }?;

    // While the program runs, only its own output claims that something is wrong. A refused login or host name is different,
    // because the specifications of both ends confirm it.
    let is_confirmed = matches!(kind, ErrorClass::RefusedLogin | ErrorClass::Underscore);
    if cause.writer == Writer::Running && !is_confirmed {
        reason.remedy = reason.remedy.on_claim();
    }
    Some(reason)
}

/// The service that refuses the login. A fault in its settings may be the cause.
pub(super) fn find_refusing_server<'a>(
    cause: &Explained<'_>,
    service: &'a Service,
    ctx: &CheckContext<'a>,
) -> Option<&'a str> {
    let workload = RunningWorkload::of_service(service, ctx)?;
    if !cause.error.is(ErrorClass::RefusedLogin) {
        return None;
    }
    Some(refused_login::find_database(cause, &workload, ctx)?.name)
}
