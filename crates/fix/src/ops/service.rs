//! Changing the specification of a service.
//!
//! A pin is a placement constraint that a fix adds, so that a restarted task stays on the node that has its data.

use super::rollout::{Rollout, wait_for_rollout, wait_for_tasks, was_task_cancelled};
use super::saved::SavedFile;
use super::{Change, Operation, PlannedOperations};
use crate::api::{path_segment, text};
use crate::context::FixContext;
use crate::error::{FixError, Result};
use crate::spec::diff::ServiceDiff;
use crate::spec::{Owner, ServiceSpec};
use hyper::Method;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::path::Path;
use std::time::Duration;
use swarm_facts::GapReason;
use swarm_facts::service::Service;
use swarm_forecast::{Pin, ServiceUpdate, SpecEdit, mount_shared_by_update};
use swarm_model::ServiceChange;
use swarm_options::Level;

/// Replaces the specification of a service. Specifications can hold secrets, so the journal has only their digests, and
/// only root can read the copies.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct ServiceEdit {
    pub(super) id: String,
    pub(super) name: String,
    before: SavedFile,
    after: SavedFile,
    /// The old specification plus the pin. A revert restarts the tasks too, so it goes through this one before it removes the pin.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pinned: Option<SavedFile>,
    /// The new specification is the previous one, perhaps with a pin.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_rollback: bool,
    /// The edit only adds a pin. No rollout is awaited then, because the pinned node may still be down.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_only_pin: bool,
    /// The published ports change.
    ports: bool,
    /// The service is a job. False in receipts that do not record it.
    #[serde(default)]
    pub(super) job: bool,
    /// `pinned` only makes the update stop the old task first.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    has_no_pin: bool,
    /// The changes that were asked for. `None` for a rollback, and in a receipt.
    #[serde(skip)]
    pub(super) changes: Option<Vec<ServiceChange>>,
}

pub(super) async fn plan(
    planned: &mut PlannedOperations,
    name: &str,
    changes: &[ServiceChange],
    context: &FixContext<'_>,
) -> Result<()> {
    let service = inspect(name, context).await?;
    let mut after = ServiceSpec::current(&service);
    for change in changes {
        match change {
            // The managers store a network by its ID. Resolve the name now, because the result is later compared with the
            // stored specification.
            ServiceChange::Network(name) => {
                let network = context
                    .get(&format!("/networks/{}", path_segment(name)?))
                    .await?;
                after.apply(&ServiceChange::Network(text(&network["Id"]).to_owned()))?;
            }
            _ => after.apply(change)?,
        }
    }
    plan_spec(planned, &service, after, Some(changes), context).await
}

/// Plans the return to the previous specification as an ordinary edit, so that it is journaled and can be undone.
pub(super) async fn plan_rollback(
    planned: &mut PlannedOperations,
    name: &str,
    context: &FixContext<'_>,
) -> Result<()> {
    let service = inspect(name, context).await?;
    let Some(previous) = ServiceSpec::previous(&service) else {
        return Err(FixError::Refused(format!(
            "{name} has no previous specification"
        )));
    };
    plan_spec(planned, &service, previous, None, context).await
}

/// Plans the edit that gives `service` the specification `after`, plus the pin that the plan has for it, if any.
async fn plan_spec(
    planned: &mut PlannedOperations,
    service: &Value,
    mut after: ServiceSpec,
    changes: Option<&[ServiceChange]>,
    context: &FixContext<'_>,
) -> Result<()> {
    let before = ServiceSpec::current(service);
    let previous = ServiceSpec::previous(service);
    let pin_index = planned
        .pins
        .iter()
        .position(|pin| pin.service == before.name());
    let is_only_pin = after == before && pin_index.is_some();
    // An edit that happens to restore the previous specification stays an update, because swarm records a rollback as a failure.
    let is_rollback = changes.is_none();

    let mut pinned = None;
    if let Some(index) = pin_index {
        let Pin {
            constraint, reason, ..
        } = planned.pins.remove(index);
        planned
            .notes
            .push(format!("{reason}, so the fix pins it there."));
        pinned = add_pin(constraint, &before, &mut after)?;
    }

    // Force new tasks if the ports change. If the template differs only in its placement, swarm keeps a task without
    // comparing its ports (`IsTaskDirty`). A rollback is exempt, because swarm's own rollback can be used only while
    // the specification equals the previous one.
    if !is_rollback && !after.has_endpoint_of(&before) {
        after.apply(&ServiceChange::Force)?;
    }

    let has_no_pin = pinned.is_none();
    // A revert replaces the tasks too, so it goes through the old specification with the same order.
    if let Some(mount) = mount_of_overlapping_tasks(&before, &after) {
        planned.notes.push(format!(
            "Two tasks of {} must not write to {mount} at once, so its updates now stop the old task first.",
            before.name()
        ));
        after.apply(&ServiceChange::StopFirst)?;
        pinned
            .get_or_insert_with(|| before.clone())
            .apply(&ServiceChange::StopFirst)?;
    }

    let services = context.get("/services").await?;
    let networks = context.get("/networks").await?;
    let diff = ServiceDiff::new(
        &before,
        &after,
        Owner::find(&before, &services, &networks),
        &networks,
    );
    // Warn if the update has a side effect: it runs a job again, or replaces the target of `docker service rollback`.
    let overwrites_previous_spec = previous.is_some_and(|previous| previous != after);
    if before.is_job() || overwrites_previous_spec {
        planned.notes.push(side_effects(
            &diff.service,
            before.is_job(),
            UpdatePurpose::Fix,
        ));
    }

    let only_protects =
        changes.is_some_and(|all| all.iter().all(|change| *change == ServiceChange::Force));
    planned.services.push(ServiceDiff {
        only_protects,
        ..diff
    });
    planned.push(Operation::Service(ServiceEdit {
        has_no_pin: has_no_pin && pinned.is_some(),
        pinned: pinned.map(|spec| SavedFile::new(Some(spec.to_bytes()))),
        changes: changes.map(<[_]>::to_vec),
        is_rollback,
        is_only_pin,
        ..ServiceEdit::new(text(&service["ID"]), &before, &after)
    }));
    Ok(())
}

/// Pins the new specification. Returns the old one with the pin, unless the pin is the only change.
fn add_pin(
    constraint: String,
    before: &ServiceSpec,
    after: &mut ServiceSpec,
) -> Result<Option<ServiceSpec>> {
    // If only the ports change, the pin would be the only difference in the template. Swarm would then keep the old task
    // with its old ports, because its node meets the pin. So force new tasks.
    if after.has_template_of(before) && !after.has_endpoint_of(before) {
        after.apply(&ServiceChange::Force)?;
    }

    let pin = ServiceChange::Constraint(constraint);
    let mut old_with_pin = before.clone();
    old_with_pin.apply(&pin)?;
    after.apply(&pin)?;
    Ok((old_with_pin != *after).then_some(old_with_pin))
}

fn mount_of_overlapping_tasks(before: &ServiceSpec, after: &ServiceSpec) -> Option<String> {
    let update = ServiceUpdate {
        service: before.name().to_owned(),
        edit: SpecEdit::Whole(after.without_secrets()?),
        replaces_tasks: after.replaces_tasks_of(before),
        image_volumes: None,
    };
    let updated = update.applied_to(&Service::default())?;
    let mount = mount_shared_by_update(&updated).filter(|_| update.replaces_tasks)?;
    Some(mount.source.clone())
}

impl ServiceEdit {
    pub(super) fn new(id: &str, before: &ServiceSpec, after: &ServiceSpec) -> Self {
        Self {
            id: id.to_owned(),
            name: before.name().to_owned(),
            job: before.is_job(),
            pinned: None,
            has_no_pin: false,
            changes: None,
            is_rollback: false,
            is_only_pin: false,
            ports: !after.has_endpoint_of(before),
            before: SavedFile::new(Some(before.to_bytes())),
            after: SavedFile::new(Some(after.to_bytes())),
        }
    }

    /// The name of the service, if this edit has pinned it.
    pub(crate) fn pinned_service(&self) -> Option<&str> {
        (self.is_only_pin || (self.pinned.is_some() && !self.has_no_pin)).then_some(&self.name)
    }

    /// Whether this planned edit leads to the same specification as a recorded one.
    pub(crate) fn has_result_of(&self, recorded: &Self) -> bool {
        recorded.after.is(self.after.planned())
    }

    /// The specification from which new tasks start when the edit is applied.
    pub(super) fn new_spec(&self) -> Result<ServiceSpec> {
        ServiceSpec::from_bytes(self.after.planned().unwrap_or_default())
    }

    /// The specification from which new tasks start when the edit is reverted.
    pub(super) fn old_spec(
        &self,
        receipt_dir: &Path,
        context: &FixContext<'_>,
    ) -> Result<ServiceSpec> {
        let old = self.pinned.as_ref().unwrap_or(&self.before);
        ServiceSpec::from_bytes(&old.load(receipt_dir, context)?.unwrap_or_default())
    }

    /// Fails if the service has none of the specifications that this edit knows.
    pub(super) async fn ensure_unchanged(&self, context: &FixContext<'_>) -> Result<()> {
        let spec = ServiceSpec::current(&inspect(&self.id, context).await?).to_bytes();
        let is_known = [&self.before, &self.after]
            .into_iter()
            .chain(&self.pinned)
            .any(|known| known.is(Some(&spec)));
        if is_known {
            Ok(())
        } else {
            Err(self.changed_error())
        }
    }

    fn changed_error(&self) -> FixError {
        FixError::Changed {
            what: format!("service {}", self.name),
        }
    }

    /// Changes the specification, provided that it is still `from`. Returns false if it already is `to`.
    async fn replace_spec(
        &self,
        from: &SavedFile,
        to: &SavedFile,
        receipt_dir: &Path,
        context: &FixContext<'_>,
    ) -> Result<bool> {
        let service = inspect(&self.id, context).await?;
        let spec = ServiceSpec::current(&service).to_bytes();
        if to.is(Some(&spec)) {
            return Ok(false);
        }
        if !from.is(Some(&spec)) {
            return Err(self.changed_error());
        }

        let body = to.load(receipt_dir, context)?.unwrap_or_default();
        let body = ServiceSpec::from_bytes(&body)?;
        // Reverting a rollback is an ordinary update.
        let is_rolling_back = self.is_rollback && *to == self.after;
        let extra_query = if !is_rolling_back {
            ""
        } else if ServiceSpec::previous(&service).as_ref() == Some(&body) {
            // Swarm's own rollback follows `rollback_config`, and restores the registry login of the earlier image.
            "&rollback=previous"
        } else {
            // The specification differs from the previous one, as with a pin. Its image still needs the earlier login.
            "&registryAuthFrom=previous-spec"
        };
        update_with(extra_query, &service, &body, context).await?;
        Ok(true)
    }
}

async fn inspect(name: &str, context: &FixContext<'_>) -> Result<Value> {
    context
        .get(&format!("/services/{}", path_segment(name)?))
        .await
}

/// The service with this id; `None` if it was removed.
pub(super) async fn find(id: &str, context: &FixContext<'_>) -> Result<Option<Value>> {
    context
        .find(&format!("/services/{}", path_segment(id)?))
        .await
}

/// Gives a service another specification. The manager refuses if the service has changed since it was read.
pub(super) async fn update(
    service: &Value,
    spec: &ServiceSpec,
    context: &FixContext<'_>,
) -> Result<()> {
    update_with("", service, spec, context).await
}

/// Like [`update`], with further query parameters, each of which begins with `&`.
async fn update_with(
    extra_query: &str,
    service: &Value,
    spec: &ServiceSpec,
    context: &FixContext<'_>,
) -> Result<()> {
    let id = path_segment(text(&service["ID"]))?;
    let version = &service["Version"]["Index"];
    let path = format!("/services/{id}/update?version={version}{extra_query}");
    let mut answer = context.change(Method::POST, &path, spec.as_json()).await;

    // The engine's error may quote the specification.
    if let Err(FixError::Api {
        why: GapReason::Refused { what, .. },
        ..
    }) = &mut answer
    {
        *what = spec.mask_secrets_in(what);
    }
    answer
}

/// Why a service is updated, which decides what a later `docker service rollback` would take back.
#[derive(Clone, Copy)]
pub(super) enum UpdatePurpose {
    Fix,
    Undo,
    RepublishPorts,
}

/// Describes the side effects of any update: it overwrites `PreviousSpec`, and runs a job again.
pub(super) fn side_effects(name: &str, is_job: bool, purpose: UpdatePurpose) -> String {
    let rollback_would = match purpose {
        UpdatePurpose::Fix => "revert this fix",
        UpdatePurpose::Undo => "revert this undo",
        UpdatePurpose::RepublishPorts => "remove its published ports",
    };
    let job = if is_job {
        format!("{name} is a job, and each update runs it again. ")
    } else {
        String::new()
    };
    format!(
        "{job}Afterwards, `docker service rollback {name}` would {rollback_would}, because swarm keeps only one previous specification."
    )
}

impl Change for ServiceEdit {
    fn describe(&self) -> String {
        format!("update the service {}", self.name)
    }

    fn describe_revert(&self) -> String {
        format!("restore the specification of the service {}", self.name)
    }

    fn level(&self) -> Level {
        Level::Disruptive
    }

    fn settles_within(&self) -> Duration {
        Duration::from_secs(90)
    }

    fn needs_engine(&self) -> bool {
        true
    }

    fn save(&mut self, receipt_dir: &Path, context: &FixContext<'_>) -> Result<()> {
        self.before.store(receipt_dir, context)?;
        if let Some(pinned) = &mut self.pinned {
            pinned.store(receipt_dir, context)?;
        }
        self.after.store(receipt_dir, context)
    }

    async fn apply(&self, receipt_dir: &Path, context: &FixContext<'_>) -> Result<()> {
        let changed = self
            .replace_spec(&self.before, &self.after, receipt_dir, context)
            .await?;
        if !changed || self.is_only_pin {
            return Ok(());
        }

        // With a pin, the specification is not the previous one, so swarm runs an ordinary update.
        let is_swarms_own_rollback = self.is_rollback && self.pinned.is_none();
        let kind = if is_swarms_own_rollback {
            Rollout::Rollback
        } else {
            Rollout::Update
        };
        let interrupts = &context.interrupts;
        let rollout = interrupts
            .unless_interrupted(wait_for_tasks(&self.id, kind, context))
            .await?;
        // If the service still has the new specification, swarm has paused the update and has not rolled it back.
        let was_paused_by_cancelled_task = rollout.is_err()
            && self.is_applied(context).await?
            && was_task_cancelled(&self.id, context).await;
        if was_paused_by_cancelled_task {
            // Sending the specification again resumes the paused update.
            let service = inspect(&self.id, context).await?;
            update(&service, &self.new_spec()?, context).await?;
            return interrupts
                .unless_interrupted(wait_for_rollout(&self.id, context))
                .await?;
        }
        rollout
    }

    async fn is_applied(&self, context: &FixContext<'_>) -> Result<bool> {
        let spec = ServiceSpec::current(&inspect(&self.id, context).await?);
        Ok(self.after.is(Some(&spec.to_bytes())))
    }

    async fn revert(&self, receipt_dir: &Path, context: &FixContext<'_>) -> Result<()> {
        // Revert in two steps, so that the tasks restart while the pin still holds them on their node.
        if let Some(pinned) = &self.pinned {
            if self.is_applied(context).await? {
                self.replace_spec(&self.after, pinned, receipt_dir, context)
                    .await?;
                let _ = wait_for_rollout(&self.id, context).await;
            }
            self.replace_spec(pinned, &self.before, receipt_dir, context)
                .await?;
            return Ok(());
        }

        let changed = self
            .replace_spec(&self.after, &self.before, receipt_dir, context)
            .await?;
        // Wait for the old tasks to release the network of their published ports. A failed rollout is ignored, because the
        // restored specification may be the one that did not work.
        if changed && self.ports {
            let _ = wait_for_rollout(&self.id, context).await;
        }
        Ok(())
    }
}
