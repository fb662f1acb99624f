//! Finds the last change before a failure: an update of the service, an edit of a mounted file, or a reboot of the node.

use super::failure::{Failure, has_repair};
use swarm_facts::SignedDuration;
use swarm_facts::connection::EditedFile;
use swarm_facts::service::Service;
use swarm_model::paths::ClientService;
use swarm_model::phrase::format_minute;
use swarm_model::remedies::roll_back::{has_way_back, roll_back_or};
use swarm_model::tasks::last_update::{SuspectUpdate, describe_edits, main_edits};
use swarm_model::vitals::Vitals;
use swarm_model::{CheckContext, Depth, Finding};

/// The age up to which a boot or an edit is worth naming.
const MAX_AGE: SignedDuration = SignedDuration::from_hours(1);

/// Puts the change in the headline if the tasks have failed since.
pub(super) fn name_last_change(
    finding: &mut Finding,
    failure: &Failure<'_>,
    ctx: &CheckContext<'_>,
) {
    let service = failure.service;
    let is_still_running = failure.ended.is_none();
    if is_still_running {
        return;
    }
    if let Some(edit) = edited_file(&failure.client_service, ctx) {
        finding.summary += &format!("; {edit}");
        return;
    }
    let (Some(update), Some(edits)) = (SuspectUpdate::of(service, ctx), main_edits(service, ctx))
    else {
        return;
    };

    if update.is_cause {
        finding.summary += &format!("; this began with the update that {edits}");
        // Offer a rollback, unless the finding already has a command that repairs the error itself.
        if !has_repair(finding)
            && has_way_back(service, ctx)
            && let Some(remedy) = &mut finding.remedy
        {
            *remedy = roll_back_or(remedy, service);
        }
        // The depth says how far the failure is explained. A single edit identifies the setting. After several edits the
        // search goes on, because the error may still point to one of them.
        finding.depth = if service.changed.len() > 1 {
            Depth::Meaning
        } else {
            Depth::Setting
        };
    } else if update.is_paused {
        finding.summary += &format!("; swarm has paused the update that {edits}");
    }
}

/// Describes a recent update of the server that mentions the port of the finding's failed connection.
pub(super) fn describe_server_update(
    finding: &Finding,
    vitals: &Vitals,
    ctx: &CheckContext<'_>,
) -> Option<String> {
    let (client, target) = finding.connections.first()?;
    let (_, connection) = vitals
        .connections()
        .find(|(_, connection)| connection.client == *client && connection.target == *target)?;
    let server = ctx.service_meant(&connection.server)?;
    if !server.was_just_updated(ctx.snapshot.taken) {
        return None;
    }

    let port = connection.port?.to_string();
    let edit = describe_edits(server, ctx)
        .into_iter()
        .find(|edit| contains_number(edit, &port))?;
    Some(format!("; the last update of {} {edit}", server.name))
}

fn contains_number(text: &str, number: &str) -> bool {
    text.split(|char: char| !char.is_ascii_digit())
        .any(|digits| digits == number)
}

pub(super) fn recent_update(service: &Service, ctx: &CheckContext<'_>) -> Option<String> {
    if !service.was_just_updated(ctx.snapshot.taken) {
        return None;
    }
    main_edits(service, ctx)
}

/// Describes a recent edit of a mounted file, if it came after the last deployment.
pub(super) fn edited_file(
    client_service: &ClientService<'_>,
    ctx: &CheckContext<'_>,
) -> Option<String> {
    let (client, node) = client_service.log_source?;
    let EditedFile { source, at } = client.edited_file.as_ref()?;

    let is_latest_change = ctx.age_of(Some(*at)) <= MAX_AGE
        && client_service
            .service
            .is_none_or(|service| service.updated < Some(*at));
    is_latest_change.then(|| format!("{source} on {node} was edited at {}", format_minute(*at)))
}

/// Describes a recent boot of the workload's node, if it came after the last deployment.
pub(super) fn recent_boot(
    client_service: &ClientService<'_>,
    ctx: &CheckContext<'_>,
) -> Option<String> {
    let (_, node) = client_service.log_source?;
    let host = ctx.snapshot.hosts.iter().find(|host| host.name == *node)?;
    let booted = host.engine.peek()?.booted?;

    let is_latest_change =
        ctx.age_of(Some(booted)) <= MAX_AGE && client_service.service?.updated < Some(booted);
    is_latest_change.then(|| format!("{node} booted at {}", format_minute(booted)))
}
