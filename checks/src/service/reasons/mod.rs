//! What the specifications add to the error that a program wrote: why it happens in this swarm, and the change that ends it.

mod denied_path;
mod given_file;
mod last_update;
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
pub(super) use needed_service::{Needed, needed};

use swarm_catalogue::Kind;
use swarm_catalogue::claim::Writer;
use swarm_facts::service::Service;
use swarm_model::paths::ClientService;
use swarm_model::tasks::exit_output::Explained;
use swarm_model::{CheckContext, Remedy};

/// The reason for an error.
pub(super) struct Reason {
    /// As it follows "because".
    pub(super) clause: String,
    pub(super) remedy: Remedy,
}

/// The cause of an error and its reason, as one clause.
pub(super) fn with_reason(cause: &Explained<'_>, reason: Option<&str>) -> String {
    match reason {
        None => cause.error.cause(),
        // This reason names the variable itself.
        Some(reason) if cause.error.is(Kind::MissingVariable) => reason.to_owned(),
        Some(reason) => format!("{}, because {reason}", cause.error.cause()),
    }
}

/// `None` where the specifications show no reason.
pub(super) fn reason<'a>(
    cause: &Explained<'_>,
    service: &'a Service,
    ctx: &CheckContext<'a>,
) -> Option<Reason> {
    let removed = || last_update::removed(cause.claim().unconfirmed(), service);
    let reason = match cause.error.row.kind? {
        Kind::RefusedLogin => refused_login::reason(cause, service, ctx),
        Kind::MissingFile => {
            removed().or_else(|| missing_file::reason(cause.claim(), cause.writer, service))
        }
        Kind::OwnMount => denied_path::closed_config(cause.line, service)
            .or_else(|| last_update::other_user(service, ctx))
            .or_else(|| denied_path::reason(cause.claim(), service)),
        Kind::DamagedData => shared_folder::reason(cause, service, ctx),
        Kind::ForeignAddress => own_vip::reason(service),
        Kind::Unresolved if service.is_called(cause.claim().unconfirmed()) => {
            own_vip::unresolved(service)
        }
        Kind::UnresolvedWithoutHost => own_vip::unresolved(service),
        Kind::LowPort => Some(low_port::reason(service, ctx)),
        Kind::MissingVariable => missing_variable::reason(cause, service, ctx),
        Kind::AsksWorker => socket_proxy::reason(service, ctx),
        Kind::Underscore => underscore::reason(service, ctx),
        _ => None,
    }?;
    // While the program runs, nothing but its output says that anything is wrong. For a refused login or name, the
    // specifications of both ends show the fault.
    let is_claim = cause.writer == Writer::Running
        && !matches!(
            cause.error.row.kind,
            Some(Kind::RefusedLogin | Kind::Underscore)
        );
    Some(if is_claim {
        Reason {
            remedy: reason.remedy.on_claim(),
            ..reason
        }
    } else {
        reason
    })
}

/// The service that answers with the error, so that a fault in its settings may be the cause.
pub(super) fn refusing<'a>(
    cause: &Explained<'_>,
    service: &'a Service,
    ctx: &CheckContext<'a>,
) -> Option<&'a str> {
    let client_service = ClientService::of_service(service, ctx)?;
    if !cause.error.is(Kind::RefusedLogin) {
        return None;
    }
    Some(refused_login::server(cause, &client_service, ctx)?.name)
}
