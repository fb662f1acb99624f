//! Finds what would fail when a node joins or a stack is deployed. If nothing would, the diagnosis gets the command to run.

mod inputs;
mod next_steps;

use crate::cli::{Preflight, Scope};
use crate::stack::{examine_offline, examine_stack, note_unread};
use crate::user_file;
use inputs::StackInput;
use swarm_diagnosis::Examination;
use swarm_diagnosis::judge::{Cause, Diagnosis, Verdict};
use swarm_diagnosis::policy::Policy;
use swarm_examine::Inquiry;
use swarm_examine::request::ExtraFacts;
use swarm_facts::swarm::LocalState;
use swarm_facts::{FactGroup, Host, Snapshot};
use swarm_model::{Finding, Severity, Subject};
use swarm_terminal::error::ExpectedError;

/// Examines this host, or bundles, for a join or a deployment.
pub async fn preflight(preflight: &Preflight, policy: &Policy) -> Result<Diagnosis, ExpectedError> {
    if preflight.change.is_asked() {
        return crate::what_if::examine_and_predict(inquiry_of(preflight), preflight, policy).await;
    }

    let join = inputs::read_join_target(&preflight.join)?;
    let (stack, notes, is_deployable) = match inputs::read_stack(&preflight.stack)? {
        None => (None, Vec::new(), true),
        Some(StackInput::Stack {
            files,
            notes,
            is_deployable,
        }) => (Some(files), notes, is_deployable),
        Some(StackInput::Other(path, file)) => {
            return user_file::diagnose(path, &file, policy).await;
        }
    };
    let deploy_step = stack.as_ref().map(next_steps::deploy_step);
    let asked = ExtraFacts {
        join: join.clone(),
        stack,
        clocks: false,
    };

    let (snapshot, mut diagnosis) = examine_target(preflight, policy, asked).await?;
    diagnosis.notes.extend(notes);
    let has_stack_file = snapshot.stack.peek().is_some();
    if has_stack_file {
        set_aside_running_services(&mut diagnosis);
    }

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

/// Turns the faults of running services into notes. They do not stop a deployment, which may well be their repair.
fn set_aside_running_services(diagnosis: &mut Diagnosis) {
    const MAX_NOTES: usize = 3;

    let (set_aside, kept): (Vec<Cause>, Vec<Cause>) = std::mem::take(&mut diagnosis.findings)
        .into_iter()
        .partition(|cause| cause.findings().all(is_about_running_service));

    // The verdicts on running services go too, unless the same check also has a finding that stays.
    diagnosis.verdicts.retain(|verdict| {
        let concerns_running_services =
            has_finding_in(verdict, &set_aside) || is_incomplete_only_for_running_services(verdict);
        has_finding_in(verdict, &kept) || !concerns_running_services
    });

    let errors = set_aside
        .iter()
        .filter(|cause| cause.severity() == Severity::Error);
    for cause in errors.take(MAX_NOTES) {
        diagnosis
            .notes
            .push(format!("before this deployment, {}", cause.finding.summary));
    }
    diagnosis.findings = kept;
}

/// Whether a built-in check judges the running swarm, and not the stack file.
fn judges_running_swarm(id: &str) -> bool {
    swarm_checks::built_in()
        .any(|check| check.meta.id == id && !check.meta.needs.contains(&FactGroup::Stack))
}

fn is_about_running_service(finding: &Finding) -> bool {
    matches!(finding.subject, Subject::Service(_)) && judges_running_swarm(&finding.check)
}

fn is_incomplete_only_for_running_services(verdict: &Verdict) -> bool {
    verdict.is_open()
        && judges_running_swarm(&verdict.check)
        && verdict
            .open()
            .all(|(subject, _)| matches!(subject, Subject::Service(_)))
}

fn has_finding_in(verdict: &Verdict, causes: &[Cause]) -> bool {
    causes
        .iter()
        .flat_map(Cause::findings)
        .any(|finding| finding.check == verdict.check)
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
            note_unread(&mut diagnosis);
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
