//! Plans one update for each service, from all that a plan asks of it.
//!
//! A second update would restart the tasks again, and would make the first one the target of `docker service rollback`.
//! A pin is a placement constraint that a fix adds, so that a restarted task stays on the node that has its data.

use super::rollout::outdated_tasks;
use super::saved::SavedFile;
use super::service::{ServiceEdit, UpdatePurpose, inspect, side_effects};
use super::{Operation, PlannedOperations};
use crate::api::{path_segment, text};
use crate::context::FixContext;
use crate::error::{FixError, Result};
use crate::spec::diff::ServiceDiff;
use crate::spec::{Owner, ServiceSpec};
use serde_json::Value;
use swarm_facts::service::Service;
use swarm_forecast::{Pin, ServiceUpdate, SpecEdit, mount_shared_by_update};
use swarm_model::ServiceChange;

/// All that a plan asks of one service.
pub(super) struct ServiceRequest {
    /// The service as the engine has it now.
    service: Value,
    /// The changes apply to the previous specification, and not to the present one.
    is_rollback: bool,
    changes: Vec<ServiceChange>,
    /// How many of the plan's other operations come before the update.
    position: usize,
}

impl ServiceRequest {
    fn id(&self) -> &str {
        text(&self.service["ID"])
    }

    fn name(&self) -> String {
        ServiceSpec::current(&self.service).name().to_owned()
    }

    /// Whether another operation changes the specification too, from whatever it is by then.
    fn is_changed_by(&self, operation: &Operation) -> bool {
        match operation {
            Operation::Config(swap) => swap.service == self.name(),
            Operation::MeshPorts(ports) => ports.id == self.id(),
            _ => false,
        }
    }
}

impl PlannedOperations {
    pub(super) async fn request_update(
        &mut self,
        service: &str,
        changes: &[ServiceChange],
        context: &FixContext<'_>,
    ) -> Result<()> {
        let request = self.request_for(service, context).await?;
        for change in changes {
            if !request.changes.contains(change) {
                request.changes.push(change.clone());
            }
        }
        Ok(())
    }

    /// The return to the previous specification is an ordinary edit, so that it is journaled and can be undone.
    pub(super) async fn request_rollback(
        &mut self,
        service: &str,
        context: &FixContext<'_>,
    ) -> Result<()> {
        self.request_for(service, context).await?.is_rollback = true;
        Ok(())
    }

    /// The request for a service, moved behind the operations that are planned so far.
    async fn request_for(
        &mut self,
        name: &str,
        context: &FixContext<'_>,
    ) -> Result<&mut ServiceRequest> {
        let service = inspect(name, context).await?;
        let requests = &mut self.service_requests;
        let known = requests
            .iter()
            .position(|request| request.service["ID"] == service["ID"]);
        let mut request = match known {
            Some(index) => requests.remove(index),
            None => ServiceRequest {
                service,
                is_rollback: false,
                changes: Vec::new(),
                position: 0,
            },
        };

        // The update replaces the specification that was read now, so it has to come before any other change to it.
        request.position = self
            .operations
            .iter()
            .take_while(|operation| !request.is_changed_by(operation))
            .count();
        let index = requests.len();
        requests.push(request);
        Ok(&mut requests[index])
    }

    /// Completes the plan with the update of each service. Those that only add a pin go to the front, so that the services are
    /// pinned before any other operation stops their tasks.
    pub(crate) async fn add_service_updates(&mut self, context: &FixContext<'_>) -> Result<()> {
        let mut requests = Vec::new();
        for pin in &self.pins {
            let mut requested = self.service_requests.iter();
            if requested.all(|request| request.name() != pin.service) {
                requests.push(ServiceRequest {
                    service: inspect(&pin.service, context).await?,
                    is_rollback: false,
                    changes: Vec::new(),
                    position: 0,
                });
            }
        }
        requests.append(&mut self.service_requests);
        requests.sort_by_key(|request| request.position);

        for (inserted, request) in requests.iter().enumerate() {
            let edit = plan_edit(self, request, context).await?;
            self.insert(request.position + inserted, Operation::Service(edit));
        }
        Ok(())
    }
}

async fn requested_spec(request: &ServiceRequest, context: &FixContext<'_>) -> Result<ServiceSpec> {
    let mut spec = if request.is_rollback {
        ServiceSpec::previous(&request.service).ok_or_else(|| {
            FixError::Refused(format!("{} has no previous specification", request.name()))
        })?
    } else {
        ServiceSpec::current(&request.service)
    };

    for change in &request.changes {
        match change {
            // The managers store a network by its ID. Resolve the name now, because the result is later compared with the
            // stored specification.
            ServiceChange::Network(name) => {
                let network = context
                    .get(&format!("/networks/{}", path_segment(name)?))
                    .await?;
                spec.apply(&ServiceChange::Network(text(&network["Id"]).to_owned()))?;
            }
            _ => spec.apply(change)?,
        }
    }
    Ok(spec)
}

/// Plans the edit that makes the requested changes, plus the pin that the plan has for the service, if any.
async fn plan_edit(
    planned: &mut PlannedOperations,
    request: &ServiceRequest,
    context: &FixContext<'_>,
) -> Result<ServiceEdit> {
    let before = ServiceSpec::current(&request.service);
    let mut after = requested_spec(request, context).await?;
    let pin_index = planned
        .pins
        .iter()
        .position(|pin| pin.service == before.name());
    let is_only_pin = !after.differs_from(&before) && pin_index.is_some();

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
    // comparing its ports (`IsTaskDirty`). A mere rollback is exempt, because swarm's own rollback can be used only while
    // the specification equals the previous one.
    let is_mere_rollback = request.is_rollback && request.changes.is_empty();
    if !is_mere_rollback && !after.has_endpoint_of(&before) {
        after.apply(&ServiceChange::Force)?;
    }

    if let Some(mount) = mount_of_overlapping_tasks(&before, &after) {
        planned.notes.push(format!(
            "Two tasks of {} must not write to {mount} at once, so its updates now stop the old task first.",
            before.name()
        ));
        after.apply(&ServiceChange::StopFirst)?;
    }

    // A revert replaces the tasks too, so it has to stop the old one first as well. But the revert to an unfinished update
    // resumes that update, and with another order it would stop the tasks that have survived it.
    let has_no_pin = pinned.is_none();
    let survivors = outdated_tasks(&request.service, context).await?;
    if survivors.is_empty() && mount_of_overlapping_tasks(&after, &before).is_some() {
        pinned
            .get_or_insert_with(|| before.clone())
            .apply(&ServiceChange::StopFirst)?;
    }

    describe_edit(planned, request, &before, &after, context).await?;
    Ok(ServiceEdit {
        has_no_pin: has_no_pin && pinned.is_some(),
        pinned: pinned.map(|spec| SavedFile::new(Some(spec.to_bytes()))),
        changes: (!request.is_rollback).then(|| request.changes.clone()),
        // An edit that happens to restore the previous specification stays an update, because swarm records a rollback as a failure.
        is_rollback: request.is_rollback,
        is_only_pin,
        survivors,
        ..ServiceEdit::new(request.id(), &before, &after)
    })
}

/// Adds the changed settings to the plan, and a note on the side effects of the update.
async fn describe_edit(
    planned: &mut PlannedOperations,
    request: &ServiceRequest,
    before: &ServiceSpec,
    after: &ServiceSpec,
    context: &FixContext<'_>,
) -> Result<()> {
    let services = context.get("/services").await?;
    let networks = context.get("/networks").await?;
    let owner = Owner::find(before, &services, &networks);
    let diff = ServiceDiff::new(before, after, owner, &networks);

    let previous = ServiceSpec::previous(&request.service);
    let overwrites_previous_spec = previous.is_some_and(|previous| previous.differs_from(after));
    if before.is_job() || overwrites_previous_spec {
        planned.notes.push(side_effects(
            &diff.service,
            before.is_job(),
            UpdatePurpose::Fix,
        ));
    }

    let mut changes = request.changes.iter();
    planned.services.push(ServiceDiff {
        only_protects: !request.is_rollback
            && changes.all(|change| *change == ServiceChange::Force),
        ..diff
    });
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
    Ok(old_with_pin.differs_from(after).then_some(old_with_pin))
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
