//! Compares a program's error with the service specifications, to find why it happens in this swarm and which change ends it.
//!
//! The *cause* is what the error means, such as "a file is missing". The *reason* is the setting behind it, such as "a mount
//! covers the file". A *claim* is a path or name that the program printed, and that nothing else has confirmed.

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
pub(super) use needed_service::{Needed, find_needed_service};

use swarm_catalogue::Kind;
use swarm_catalogue::claim::Writer;
use swarm_facts::service::Service;
use swarm_model::paths::ClientService;
use swarm_model::tasks::exit_output::Explained;
use swarm_model::{CheckContext, Remedy};

pub(super) struct Reason {
    /// The text that follows "because".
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

/// Returns `None` if the specifications show no reason for the error.
pub(super) fn find_reason<'a>(
    cause: &Explained<'_>,
    service: &'a Service,
    ctx: &CheckContext<'a>,
) -> Option<Reason> {
    let kind = cause.error.row.kind?;
    let claim = cause.claim();
    let mut reason = match kind {
        Kind::RefusedLogin => refused_login::explain(cause, service, ctx),
        Kind::MissingFile => last_update::explain_removal(claim.unconfirmed(), service)
            .or_else(|| missing_file::explain(claim, cause.writer, service)),
        // The program was denied access to a path.
        Kind::OwnMount => denied_path::explain_private_config(cause.line, service)
            .or_else(|| last_update::explain_changed_user(service, ctx))
            .or_else(|| denied_path::explain_image_path(claim, service)),
        Kind::DamagedData => shared_folder::explain(cause, service, ctx),
        Kind::ForeignAddress => own_vip::explain_failed_bind(service),
        Kind::Unresolved if service.is_called(claim.unconfirmed()) => {
            own_vip::explain_failed_lookup(service)
        }
        Kind::UnresolvedWithoutHost => own_vip::explain_failed_lookup(service),
        Kind::LowPort => Some(low_port::explain(service, ctx)),
        Kind::MissingVariable => missing_variable::explain(cause, service, ctx),
        Kind::AsksWorker => socket_proxy::explain(service, ctx),
        Kind::Underscore => underscore::explain(service, ctx),
        _ => None,
    }?;

    // While the program runs, only its own output claims that something is wrong. A refused login or host name is different,
    // because the specifications of both ends confirm it.
    let is_confirmed = matches!(kind, Kind::RefusedLogin | Kind::Underscore);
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
    let client_service = ClientService::of_service(service, ctx)?;
    if !cause.error.is(Kind::RefusedLogin) {
        return None;
    }
    Some(refused_login::find_database(cause, &client_service, ctx)?.name)
}
