//! Finds what would fail when a node joins or a stack is deployed. If nothing would, the diagnosis gets the command to run.

mod inputs;
mod next_steps;

use crate::cli::{Preflight, Scope};
use crate::stack::{examine_offline, examine_stack, notes_on_unread};
use crate::user_file;
use inputs::StackInput;
use swarm_diagnosis::Examination;
use swarm_diagnosis::judge::Diagnosis;
use swarm_diagnosis::policy::Policy;
use swarm_examine::Inquiry;
use swarm_examine::request::ExtraFacts;
use swarm_facts::swarm::LocalState;
use swarm_facts::{Host, Snapshot};
use swarm_model::Severity;
use swarm_model::phrase::join_names;
use swarm_terminal::error::ExpectedError;

/// Examines this host, or bundles, for a join or a deployment.
pub async fn preflight(preflight: &Preflight, policy: &Policy) -> Result<Diagnosis, ExpectedError> {
    if preflight.change.is_asked() {
        return crate::what_if::examine_and_predict(inquiry_of(preflight), preflight, policy).await;
    }

    let join = inputs::read_join_target(&preflight.join)?;
    let (stack, is_deployable) = match inputs::read_stack(&preflight.stack)? {
        None => (None, true),
        Some(StackInput::Stack {
            files,
            is_deployable,
        }) => (Some(files), is_deployable),
        Some(StackInput::Other(path, file)) => {
            return user_file::diagnose(path, &file, policy).await;
        }
    };
    let files = stack.clone();
    let asked = ExtraFacts {
        join: join.clone(),
        stack,
        clocks: false,
    };

    let policy = &Policy {
        is_for_release: true,
        ..policy.clone()
    };
    let (snapshot, mut diagnosis) = examine_target(preflight, policy, asked).await?;
    let plan = diagnosis.plan.as_ref();
    if let Some(plan) = plan.filter(|plan| !plan.candidates.is_empty()) {
        return Err(ExpectedError::usage(format!(
            "this file fits the deployed stacks {}; name one with --stack-name",
            join_names(&plan.candidates)
        )));
    }
    // A command with a guessed name could overwrite another stack.
    let deployed_as = plan
        .filter(|plan| !plan.is_guessed)
        .and_then(|plan| plan.stack.as_deref());
    let deploy_step = files.map(|files| next_steps::deploy_step(&files, deployed_as));

    // No next step is offered after an error, or offline, because the files alone do not show that a deployment would work.
    let has_error = diagnosis
        .all_findings()
        .any(|finding| finding.severity >= Severity::Error);
    if has_error || preflight.stack.offline || !is_deployable {
        return Ok(diagnosis);
    }

    let visible_token = match join {
        Some(target) if preflight.join.show_token => target.token,
        _ => None,
    };
    diagnosis.next = match deploy_step {
        Some(step) => vec![step],
        None => next_steps::join_steps(&snapshot, visible_token.as_ref()),
    };
    Ok(diagnosis)
}

/// The policy for this preflight. That of a stack makes do with deploy credentials.
pub(crate) async fn within_rights(preflight: &Preflight, policy: &Policy) -> Policy {
    if preflight.stack.files.is_empty() || preflight.stack.offline {
        return policy.clone();
    }
    inquiry_of(preflight).within_rights(policy.clone()).await
}

fn inquiry_of(preflight: &Preflight) -> Inquiry<'_> {
    Inquiry {
        save: preflight.save.as_deref(),
        shows_progress: preflight.output.wants_progress(),
        ..Inquiry::of(Scope {
            source: preflight.source.clone(),
            fleet: preflight.fleet.clone(),
            bundle: preflight.bundle.clone(),
        })
    }
}

async fn examine_target(
    preflight: &Preflight,
    policy: &Policy,
    asked: ExtraFacts,
) -> Result<(Snapshot, Diagnosis), ExpectedError> {
    if let Some(stack) = asked.stack.as_ref().filter(|stack| stack.offline) {
        return examine_offline(stack.clone(), preflight.save.as_deref(), policy).await;
    }

    let is_for_stack = asked.stack.is_some();
    let inquiry = Inquiry {
        asked,
        ..inquiry_of(preflight)
    };
    let Examination {
        snapshot,
        mut diagnosis,
        ..
    } = inquiry.examine(policy).await?.examination;
    // What has happened so far does not bear on the next step.
    diagnosis.timeline = None;
    if !is_for_stack || snapshot.hosts.iter().any(is_node) {
        if is_for_stack {
            diagnosis.notes.extend(notes_on_unread(&diagnosis.verdicts));
        }
        return Ok((snapshot, diagnosis));
    }

    // What is wrong with this host does not matter to a stack that is deployed elsewhere.
    let selected_by = "preflight, because this host is in no swarm";
    let inquiry = Inquiry {
        save: None,
        ..inquiry
    };
    let (snapshot, mut diagnosis) = examine_stack(&inquiry, policy, selected_by).await?;
    let has_incomplete_check = diagnosis.open().next().is_some();
    if has_incomplete_check {
        diagnosis
            .notes
            .push("to check the files alone, without a swarm, add --offline".into());
    }
    Ok((snapshot, diagnosis))
}

/// Whether the engine or its state files show that a host is a node. A container without an engine shows neither.
fn is_node(host: &Host) -> bool {
    match host.info.get() {
        Ok(info) => info.swarm.state != LocalState::Inactive,
        Err(_) => host
            .swarm_state
            .get()
            .is_ok_and(|state| state.value.is_some()),
    }
}
