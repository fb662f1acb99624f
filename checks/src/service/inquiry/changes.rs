//! What changed last: a specification, a mounted file, or the node by a boot.

use super::failure::{Failure, has_repair};
use swarm_facts::SignedDuration;
use swarm_facts::connection::EditedFile;
use swarm_facts::service::Service;
use swarm_model::paths::ClientService;
use swarm_model::phrase::minute;
use swarm_model::remedies::roll_back::{has_way_back, roll_back_or};
use swarm_model::tasks::last_update::{SuspectUpdate, edits, main_edits};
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
    if failure.ended.is_none() {
        return;
    }
    if let Some(edit) = edited_file(&failure.client_service, ctx) {
        finding.summary += &format!("; {edit}");
    } else if let Some((update, edits)) =
        SuspectUpdate::of(service, ctx).zip(main_edits(service, ctx))
    {
        if update.is_cause {
            finding.summary += &format!("; this began with the update that {edits}");
            if !has_repair(finding) && has_way_back(service, ctx) {
                finding.remedy = finding
                    .remedy
                    .as_ref()
                    .map(|advice| roll_back_or(advice, service));
            }
            // Of several edits, the error may point to one.
            finding.depth = if service.changed.len() > 1 {
                Depth::Meaning
            } else {
                Depth::Setting
            };
        } else if update.is_paused {
            finding.summary += &format!("; swarm has paused the update that {edits}");
        }
    }
}

/// A connection that fails since its server has given up the port.
pub(super) fn name_update_of_server(
    finding: &mut Finding,
    vitals: &Vitals,
    ctx: &CheckContext<'_>,
) -> Option<()> {
    let (client, target) = finding.connections.first()?;
    let (_, to) = vitals
        .connections()
        .find(|(_, to)| to.client == *client && to.target == *target)?;
    let server = ctx
        .service_meant(&to.server)
        .filter(|server| server.was_just_updated(ctx.snapshot.taken))?;
    let port = to.port?.to_string();
    let edit = edits(server, ctx).into_iter().find(|edit| {
        edit.split(|char: char| !char.is_ascii_digit())
            .any(|number| number == port)
    })?;
    finding.summary += &format!("; the last update of {} {edit}", server.name);
    Some(())
}

pub(super) fn recent_update(service: &Service, ctx: &CheckContext<'_>) -> Option<String> {
    if !service.was_just_updated(ctx.snapshot.taken) {
        return None;
    }
    main_edits(service, ctx)
}

/// A mounted file that was edited after the last deployment.
pub(super) fn edited_file(
    client_service: &ClientService<'_>,
    ctx: &CheckContext<'_>,
) -> Option<String> {
    let (client, node) = client_service.log_source?;
    let EditedFile { source, at } = client.edited_file.as_ref()?;
    let is_last = ctx.age_of(Some(*at)) <= MAX_AGE
        && client_service
            .service
            .is_none_or(|service| service.updated < Some(*at));
    is_last.then(|| format!("{source} on {node} was edited at {}", minute(*at)))
}

/// A boot of its node after the last deployment.
pub(super) fn boot(client_service: &ClientService<'_>, ctx: &CheckContext<'_>) -> Option<String> {
    let (_, node) = client_service.log_source?;
    let booted = ctx
        .snapshot
        .hosts
        .iter()
        .find(|host| host.name == *node)?
        .engine
        .peek()?
        .booted?;
    let is_last =
        ctx.age_of(Some(booted)) <= MAX_AGE && client_service.service?.updated < Some(booted);
    is_last.then(|| format!("{node} booted at {}", minute(booted)))
}
