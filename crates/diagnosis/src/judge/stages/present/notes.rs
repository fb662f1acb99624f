//! The remarks on a run itself.

use super::open_questions::note_absent_program;
use crate::judge::Cause;
use crate::judge::stages::Case;
use crate::judge::stages::rank::Remarks;
use std::collections::BTreeSet;
use swarm_facts::Vantage;
use swarm_model::engine::tested::untested_engine_note;
use swarm_model::phrase::join_names;
use swarm_model::{CheckContext, Severity};

/// What a run leaves out if it asks only the engine's API.
pub(crate) const LIMITS_OF_API: &str = "only the API was asked, so ports, firewalls, overlay traffic, daemon.json and the engine's log were not examined; \
    they need a run on a node";

const IDLE_WORKER: &str =
    "no task runs here, and a worker cannot see whether it is listed as Down; ask on a manager";

pub(super) fn notes(remarks: &Remarks, causes: &[Cause], case: Case<'_, '_>) -> Vec<String> {
    let Case {
        ctx,
        header,
        policy,
        ..
    } = case;
    let is_whole = policy.selection.words().is_empty();
    let has_error = causes
        .iter()
        .any(|cause| cause.severity() == Severity::Error);

    let mut notes = Vec::from_iter(policy.selection.note());
    notes.extend(remarks.outside_selection.clone());
    if header.vantage == Vantage::Api {
        notes.push(LIMITS_OF_API.to_owned());
        notes.extend(note_empty_logs(ctx));
    }
    if header.is_idle_worker && !has_error && is_whole {
        notes.push(IDLE_WORKER.to_owned());
    }
    // A narrowed run that needs these settings is incomplete instead.
    notes.extend(remarks.unread_settings.clone().filter(|_| is_whole));
    notes.extend_from_slice(&remarks.on_ignores);
    notes.extend(note_absent_program(&policy.selection, ctx));
    notes.extend(remarks.upgrade.clone());
    notes.extend(untested_engine_note(ctx.snapshot));
    notes.extend(super::sites::notes(
        ctx,
        policy.sites == Some(swarm_options::Sites::Asked),
    ));
    notes
}

/// Through the API, a log is all that shows whether a program works.
fn note_empty_logs(ctx: &CheckContext<'_>) -> Option<String> {
    let clients = ctx
        .snapshot
        .hosts
        .iter()
        .filter_map(|host| host.clients.peek())
        .flatten();
    let empty = clients.filter(|client| {
        client
            .unread_output
            .as_ref()
            .is_some_and(|why| !why.is_inconclusive())
    });
    let names = Vec::from_iter(BTreeSet::from_iter(empty.map(|client| &client.service)));
    (!names.is_empty()).then(|| {
        format!(
            "not tried: the log of {} is empty, or its node cannot read it",
            join_names(&names)
        )
    })
}
