//! Finds what would fail when a node joins or a stack is deployed. If nothing would, the diagnosis gets the command to run.

mod inputs;
mod next_steps;

use crate::cli::{self, Preflight};
use crate::judge::Extent;
use std::collections::BTreeSet;
use std::path::Path;
use swarm_collect::StackFile;
use swarm_diagnosis::judge::{Cause, Diagnosis, Member, Verdict};
use swarm_diagnosis::judged;
use swarm_diagnosis::policy::Policy;
use swarm_examine::request::{self, ExtraFacts};
use swarm_examine::{live, offline};
use swarm_facts::Vantage;
use swarm_facts::bundle::Manifest;
use swarm_facts::swarm::LocalState;
use swarm_facts::{FactGroup, GapReason, Host, Snapshot};
use swarm_model::{Finding, Severity, Subject};
use swarm_terminal::error::ExpectedError;

/// Examines this host, or bundles, for a join or a deployment.
pub async fn preflight(preflight: &Preflight, policy: &Policy) -> Result<Diagnosis, ExpectedError> {
    if preflight.change.is_asked() {
        return crate::what_if::examine_and_predict(preflight, policy).await;
    }

    let join = inputs::read_join_target(&preflight.join)?;
    let stack = inputs::read_stack(&preflight.stack)?;
    let deploy_step = stack.as_ref().map(next_steps::deploy_step);
    let asked = ExtraFacts {
        join: join.clone(),
        stack,
        clocks: false,
    };

    let (snapshot, mut diagnosis) = examine_target(preflight, policy, asked).await?;
    let has_stack_file = snapshot.stack.peek().is_some();
    if has_stack_file {
        set_aside_running_services(&mut diagnosis);
    }

    // No next step is offered after an error, or offline, because the files alone do not show that a deployment would work.
    let has_error = diagnosis
        .all_findings()
        .any(|finding| finding.severity >= Severity::Error);
    if has_error || preflight.stack.offline {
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

/// Notes what a stack needs and this host cannot see, such as a folder on another node.
fn note_unread(diagnosis: &mut Diagnosis) {
    let mut unread = BTreeSet::new();
    for verdict in &diagnosis.verdicts {
        for (_, gap) in &verdict.unknown {
            if gap.source.need == FactGroup::Stack
                && let GapReason::NotAsked { reason } = &gap.why
            {
                unread.insert(reason.clone());
            }
        }
    }
    diagnosis.notes.extend(unread);
}

async fn examine_target(
    preflight: &Preflight,
    policy: &Policy,
    asked: ExtraFacts,
) -> Result<(Snapshot, Diagnosis), ExpectedError> {
    if !preflight.bundle.is_empty() {
        return offline(&preflight.bundle, policy);
    }

    let save = preflight.save.as_deref();
    if let Some(stack) = asked.stack.as_ref().filter(|stack| stack.offline) {
        return examine_stack_offline(stack.clone(), save, policy).await;
    }

    let is_for_stack = asked.stack.is_some();
    let Member { snapshot, manifest } = live(&preflight.source, save, policy, asked).await?;
    if !is_for_stack || snapshot.hosts.iter().any(is_node) {
        let mut diagnosis = judged(&snapshot, &manifest, policy);
        if is_for_stack {
            note_unread(&mut diagnosis);
        }
        return Ok((snapshot, diagnosis));
    }

    // What is wrong with this host does not matter to a stack that is deployed elsewhere.
    let selected_by = "preflight, because this host is in no swarm";
    let mut diagnosis = judge_stack(&snapshot, &manifest, policy, selected_by)?;
    let has_incomplete_check = diagnosis.open().next().is_some();
    if has_incomplete_check {
        diagnosis
            .notes
            .push("to check the files alone, without a swarm, add --offline".into());
    }
    Ok((snapshot, diagnosis))
}

/// Runs only the checks of stack files. `selected_by` tells the reader of the report why the others are skipped.
fn judge_stack(
    snapshot: &Snapshot,
    manifest: &Manifest,
    policy: &Policy,
    selected_by: &str,
) -> Result<Diagnosis, ExpectedError> {
    let only_stack = policy.clone().asking_only("stack", selected_by)?;
    let mut diagnosis = judged(snapshot, manifest, &only_stack);

    let rules = Vec::from_iter(policy.catalogue.rules().map(|rule| rule.meta().id.as_ref()));
    if !rules.is_empty() {
        diagnosis.notes.push(format!(
            "rules judge a running swarm, so these did not run: {}",
            rules.join(", ")
        ));
    }
    Ok(diagnosis)
}

/// Examines the files of a stack without an engine.
pub(crate) async fn examine_stack_offline(
    stack: StackFile,
    save: Option<&Path>,
    policy: &Policy,
) -> Result<(Snapshot, Diagnosis), ExpectedError> {
    let paths = stack
        .all()
        .map(|(path, _)| path.display().to_string())
        .collect();
    let asked = ExtraFacts {
        stack: Some(stack),
        ..ExtraFacts::default()
    };
    let bundle = request::collect(&cli::Source::default(), policy, asked).await?;
    if let Some(path) = save {
        swarm_bundle::write(&bundle, path)?;
    }

    let Member { snapshot, manifest } = Member::collected(bundle);
    let policy = policy.clone().covering(cli::Coverage::default());
    let mut diagnosis = judge_stack(&snapshot, &manifest, &policy, "--offline")?;
    diagnosis.extent = Extent::Files(paths);
    diagnosis.header.vantage = Vantage::File;

    // Replace the general note about the selected checks by one that says what `--offline` leaves out.
    diagnosis
        .notes
        .retain(|note| Some(note) != diagnosis.selection.as_ref());
    diagnosis
        .notes
        .push("nodes, ports in use and external resources are not checked offline".into());
    note_unread(&mut diagnosis);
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
