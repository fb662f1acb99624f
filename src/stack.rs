//! Judges the files of a stack apart from a swarm.

use crate::cli;
use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;
use swarm_collect::StackFile;
use swarm_diagnosis::Examination;
use swarm_diagnosis::judge::{Diagnosis, Extent, Verdict};
use swarm_diagnosis::policy::Policy;
use swarm_examine::{ExtraFacts, Inquiry};
use swarm_facts::{FactGroup, GapReason, Snapshot, Vantage};
use swarm_model::Twin;
use swarm_terminal::error::ExpectedError;

/// Only a disk that hangs takes longer. The deadline for an engine would let a busy host change the verdict on a file.
const MAX_READING_TIME: Duration = Duration::from_mins(1);

/// Runs only the checks of stack files. `selected_by` tells the reader of the report why the others are skipped.
pub(crate) async fn examine_stack(
    inquiry: &Inquiry<'_>,
    policy: &Policy,
    selected_by: &str,
) -> Result<(Snapshot, Diagnosis), ExpectedError> {
    let only_stack = policy.clone().asking_only("stack", selected_by)?;
    let Examination {
        snapshot,
        mut diagnosis,
        ..
    } = inquiry.examine(&only_stack).await?.examination;
    diagnosis.timeline = None;

    let rules = Vec::from_iter(policy.catalogue.rules().map(|rule| rule.meta().id.as_ref()));
    if !rules.is_empty() {
        diagnosis.notes.push(format!(
            "rules judge a running swarm, so these did not run: {}",
            rules.join(", ")
        ));
    }
    Ok((snapshot, diagnosis))
}

/// Examines the files of a stack without an engine.
pub(crate) async fn examine_offline(
    stack: StackFile,
    save: Option<&Path>,
    policy: &Policy,
) -> Result<(Snapshot, Diagnosis), ExpectedError> {
    let paths = stack
        .all()
        .map(|(path, _)| swarm_facts::stack::name_of(path))
        .collect();
    let asked = ExtraFacts {
        stack: Some(stack),
        ..ExtraFacts::default()
    };
    let mut inquiry = Inquiry {
        asked,
        save,
        ..Inquiry::default()
    };
    inquiry.scope.source.check_timeout = Some(MAX_READING_TIME);
    let policy = policy.clone().covering(cli::Coverage::default());
    let (snapshot, mut diagnosis) = examine_stack(&inquiry, &policy, "--offline").await?;
    diagnosis.extent = Extent::Files(paths);
    diagnosis.header.vantage = Vantage::File;

    // Replace the general note about the selected checks by one that says what `--offline` leaves out.
    diagnosis
        .notes
        .retain(|note| Some(note) != diagnosis.selection.as_ref());
    diagnosis
        .notes
        .push("nodes, ports in use and external resources are not checked offline".into());
    diagnosis.notes.extend(notes_on_unread(&diagnosis.verdicts));
    Ok((snapshot, diagnosis))
}

/// What a stack needs and this host cannot see, such as a folder on another node.
pub(crate) fn notes_on_unread(verdicts: &[Verdict]) -> BTreeSet<String> {
    let mut unread = BTreeSet::new();
    for verdict in verdicts {
        for (_, gap) in &verdict.unknown {
            if gap.source.need == FactGroup::Stack
                && let GapReason::NotAsked { reason } = &gap.why
            {
                unread.insert(reason.clone());
            }
        }
    }
    unread
}

/// The failures on this node's swarm that come from a key which the deploy of this file has dropped. `None` if there is none,
/// or if no engine runs here.
pub(crate) async fn failures_from_dropped_keys(
    inquiry: &Inquiry<'_>,
    path: &Path,
    policy: &Policy,
) -> Option<Diagnosis> {
    let engine = swarm_examine::request::endpoint(&inquiry.scope.source).ok()?;
    if !engine.is_default_socket() || !engine.local_socket()?.exists() {
        return None;
    }
    let policy = Policy {
        stack_places: vec![path.to_owned()],
        allows_ssh: Some(false),
        ..inquiry.within_rights(policy.clone()).await
    };
    let whole = inquiry.examine(&policy).await.ok()?.examination.diagnosis;
    whole.only_causes(|cause| cause.finding.twin == Some(Twin::StackFile))
}
