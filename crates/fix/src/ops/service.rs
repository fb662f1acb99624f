//! Changing the specification of a service, and nothing besides.

use super::saved::Saved;
use super::{Change, Operation, Planned, items, path_segment, text};
use crate::error::{FixError, Result};
use crate::journal::Receipt;
use crate::lasting::Owner;
use crate::spec::ServiceSpec;
use crate::spec::diff::ServiceDiff;
use crate::{FixContext, Level};
use hyper::Method;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::path::Path;
use std::time::Duration;
use swarm_checks::forecast::Pin;
use swarm_facts::GapReason;
use swarm_model::ServiceChange;

/// How long the new tasks may take to run. A longer update continues without swarm-doctor.
const ROLLOUT_TIMEOUT: Duration = Duration::from_secs(120);
/// How long the managers may take to begin an update.
const UPDATE_START_TIMEOUT: Duration = Duration::from_secs(5);

/// A new specification of a service. Specifications can hold secrets, so that the journal has only their digests and the
/// copies are readable for root alone.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct ServiceEdit {
    pub(super) id: String,
    pub(super) name: String,
    before: Saved,
    after: Saved,
    /// The old specification with the pin that the new one got. The way back restarts the tasks too, so it leads through this one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pinned: Option<Saved>,
    /// The new specification is the previous one, perhaps with a pin.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_rollback: bool,
    /// It only adds a pin, so no rollout is awaited: the pinned node may still be down.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_only_pin: bool,
    /// The published ports change.
    ports: bool,
    /// It is a job; false in receipts that do not record it.
    #[serde(default)]
    pub(super) job: bool,
}

pub(super) async fn plan(
    planned: &mut Planned,
    name: &str,
    changes: &[ServiceChange],
    context: &FixContext<'_>,
) -> Result<()> {
    let service = context
        .get(&format!("/services/{}", path_segment(name)?))
        .await?;
    let mut after = ServiceSpec::current(&service);
    for change in changes {
        match change {
            // The managers store the id, and the result is compared with what they store.
            ServiceChange::Network(name) => {
                let network = context
                    .get(&format!("/networks/{}", path_segment(name)?))
                    .await?;
                after.apply(&ServiceChange::Network(text(&network["Id"]).to_owned()))?;
            }
            _ => after.apply(change)?,
        }
    }
    plan_spec(planned, &service, after, context).await
}

/// Plans the return to the previous specification. It is compared, journaled and can be undone.
pub(super) async fn plan_rollback(
    planned: &mut Planned,
    name: &str,
    context: &FixContext<'_>,
) -> Result<()> {
    let service = context
        .get(&format!("/services/{}", path_segment(name)?))
        .await?;
    let Some(previous) = ServiceSpec::previous(&service) else {
        return Err(FixError::Refused(format!(
            "{name} has no previous specification"
        )));
    };
    plan_spec(planned, &service, previous, context).await
}

async fn plan_spec(
    planned: &mut Planned,
    service: &Value,
    mut after: ServiceSpec,
    context: &FixContext<'_>,
) -> Result<()> {
    let before = ServiceSpec::current(service);
    let previous = ServiceSpec::previous(service);
    let is_only_pin =
        after == before && planned.pins.iter().any(|pin| pin.service == before.name());
    let is_rollback = !is_only_pin && previous.as_ref() == Some(&after);

    let mut pinned = None;
    if let Some(index) = planned
        .pins
        .iter()
        .position(|pin| pin.service == before.name())
    {
        let Pin {
            constraint, reason, ..
        } = planned.pins.remove(index);
        planned
            .notes
            .push(format!("{reason}, so the fix pins it there."));
        pinned = add_pin(constraint, &before, &mut after)?;
    }

    // Swarm keeps a task whose template differs only in its placement, without comparing the ports (`IsTaskDirty`).
    if !is_rollback && !after.has_endpoint_of(&before) {
        after.apply(&ServiceChange::Force)?;
    }

    let services = context.get("/services").await?;
    let networks = context.get("/networks").await?;
    let diff = ServiceDiff::new(
        &before,
        &after,
        Owner::find(&before, &services, &networks),
        &networks,
    );
    if before.is_job() || previous.is_some_and(|previous| previous != after) {
        planned.notes.push(side_effects(
            &diff.service,
            before.is_job(),
            "revert this fix",
        ));
    }

    planned.services.push(diff);
    planned.push(Operation::Service(ServiceEdit {
        pinned,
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
) -> Result<Option<Saved>> {
    // Swarm keeps a task whose template differs only in a constraint that its node meets, even if its ports change.
    if after.has_template_of(before) && !after.has_endpoint_of(before) {
        after.apply(&ServiceChange::Force)?;
    }

    let pin = ServiceChange::Constraint(constraint);
    let mut way_back = before.clone();
    way_back.apply(&pin)?;
    after.apply(&pin)?;
    Ok((way_back != *after).then(|| Saved::new(Some(way_back.to_bytes()))))
}

impl ServiceEdit {
    pub(super) fn new(id: &str, before: &ServiceSpec, after: &ServiceSpec) -> Self {
        Self {
            id: id.to_owned(),
            name: before.name().to_owned(),
            job: before.is_job(),
            pinned: None,
            is_rollback: false,
            is_only_pin: false,
            ports: !after.has_endpoint_of(before),
            before: Saved::new(Some(before.to_bytes())),
            after: Saved::new(Some(after.to_bytes())),
        }
    }

    /// The name of the service, if this edit has pinned it.
    pub(crate) fn pinned_service(&self) -> Option<&str> {
        (self.is_only_pin || self.pinned.is_some()).then_some(&self.name)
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
    pub(super) fn old_spec(&self, saved: &Path, context: &FixContext<'_>) -> Result<ServiceSpec> {
        let old = self.pinned.as_ref().unwrap_or(&self.before);
        ServiceSpec::from_bytes(&old.load(saved, context)?.unwrap_or_default())
    }

    /// Whether the engine itself has cancelled the newest failed task, which says nothing about the change.
    async fn was_task_cancelled(&self, context: &FixContext<'_>) -> bool {
        let path = format!(
            "/tasks?{}",
            swarm_collect::filters(&[("service", &[&self.id])])
        );
        let tasks = context.get(&path).await.unwrap_or_default();
        let failed = items(&tasks).filter(|task| task["Status"]["Err"].is_string());
        failed
            .max_by_key(|task| text(&task["CreatedAt"]))
            .is_some_and(|task| text(&task["Status"]["Err"]).ends_with("context canceled"))
    }

    /// Fails if the service has none of its specifications.
    pub(super) async fn ensure_unchanged(&self, context: &FixContext<'_>) -> Result<()> {
        let spec = ServiceSpec::current(&self.now(context).await?).to_bytes();
        let is_known = [&self.before, &self.after]
            .into_iter()
            .chain(&self.pinned)
            .any(|known| known.is(Some(&spec)));
        if is_known {
            Ok(())
        } else {
            Err(self.changed())
        }
    }

    fn changed(&self) -> FixError {
        FixError::Changed {
            what: format!("service {}", self.name),
        }
    }

    async fn now(&self, context: &FixContext<'_>) -> Result<Value> {
        context
            .get(&format!("/services/{}", path_segment(&self.id)?))
            .await
    }

    async fn set(
        &self,
        from: &Saved,
        to: &Saved,
        saved: &Path,
        context: &FixContext<'_>,
    ) -> Result<bool> {
        let service = self.now(context).await?;
        let spec = ServiceSpec::current(&service).to_bytes();
        if to.is(Some(&spec)) {
            return Ok(false);
        }
        if !from.is(Some(&spec)) {
            return Err(self.changed());
        }
        let body = to.load(saved, context)?.unwrap_or_default();
        let body = ServiceSpec::from_bytes(&body)?;
        // Swarm's own rollback follows `rollback_config`. Either way, the earlier image gets the earlier registry login.
        let options = if !self.is_rollback || *to != self.after {
            ""
        } else if ServiceSpec::previous(&service).as_ref() == Some(&body) {
            "&rollback=previous"
        } else {
            "&registryAuthFrom=previous-spec"
        };
        update_with(options, &service, &body, context).await?;
        Ok(true)
    }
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

async fn update_with(
    options: &str,
    service: &Value,
    spec: &ServiceSpec,
    context: &FixContext<'_>,
) -> Result<()> {
    let (id, version) = (
        path_segment(text(&service["ID"]))?,
        &service["Version"]["Index"],
    );
    let path = format!("/services/{id}/update?version={version}{options}");
    let mut answer = context.change(Method::POST, &path, spec.as_json()).await;
    if let Err(FixError::Api {
        why: GapReason::Refused { what, .. },
        ..
    }) = &mut answer
    {
        *what = spec.mask_secrets_in(what);
    }
    answer
}

/// What each update does besides: it overwrites `PreviousSpec`, and starts a job again.
pub(super) fn side_effects(name: &str, is_job: bool, rollback_would: &str) -> String {
    let job = if is_job {
        format!("{name} is a job, and each update runs it again. ")
    } else {
        String::new()
    };
    format!(
        "{job}Afterwards, `docker service rollback {name}` would {rollback_would}, because swarm keeps only one previous specification."
    )
}

/// Waits until the tasks of a service are replaced; an update that was paused has failed.
pub(super) async fn rolled_out(id: &str, context: &FixContext<'_>) -> Result<()> {
    wait_for_tasks(id, false, context).await
}

/// Unless a rollback `is_wanted`, it shows that the update has failed.
async fn wait_for_tasks(id: &str, is_wanted: bool, context: &FixContext<'_>) -> Result<()> {
    let began = context.system.uptime();
    loop {
        let Some(service) = find(id, context).await? else {
            return Ok(());
        };
        let update = &service["UpdateStatus"];
        let state = text(&update["State"]);
        match if is_wanted {
            state.trim_start_matches("rollback_")
        } else {
            state
        } {
            "completed" => return Ok(()),
            "paused" | "rollback_started" | "rollback_paused" | "rollback_completed" => {
                let name = ServiceSpec::current(&service).name().to_owned();
                let why = text(&update["Message"]);
                return Err(FixError::Failed(format!(
                    "the new tasks of {name} fail: {why}"
                )));
            }
            // The manager drops the status of the last update when it accepts a new one, and sets none where no task is replaced.
            "" if context.system.uptime() >= began + UPDATE_START_TIMEOUT => return Ok(()),
            _ if context.system.uptime() >= began + ROLLOUT_TIMEOUT => return Ok(()),
            _ => context.system.sleep(Duration::from_millis(500)).await,
        }
    }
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

    fn save(&mut self, receipt: &Receipt<'_>, _context: &FixContext<'_>) -> Result<()> {
        self.before.store(receipt)?;
        self.pinned
            .iter_mut()
            .try_for_each(|pinned| pinned.store(receipt))?;
        self.after.store(receipt)
    }

    async fn apply(&self, saved: &Path, context: &FixContext<'_>) -> Result<()> {
        if !self.set(&self.before, &self.after, saved, context).await? || self.is_only_pin {
            return Ok(());
        }

        let rollout =
            wait_for_tasks(&self.id, self.is_rollback && self.pinned.is_none(), context).await;
        if rollout.is_err()
            && self.is_applied(context).await?
            && self.was_task_cancelled(context).await
        {
            // Sending the specification again resumes the paused update.
            update(&self.now(context).await?, &self.new_spec()?, context).await?;
            return rolled_out(&self.id, context).await;
        }
        rollout
    }

    async fn is_applied(&self, context: &FixContext<'_>) -> Result<bool> {
        Ok(self.after.is(Some(
            &ServiceSpec::current(&self.now(context).await?).to_bytes(),
        )))
    }

    async fn revert(&self, saved: &Path, context: &FixContext<'_>) -> Result<()> {
        if let Some(pinned) = &self.pinned {
            if self.is_applied(context).await? {
                self.set(&self.after, pinned, saved, context).await?;
                drop(rolled_out(&self.id, context).await);
            }
            return self
                .set(pinned, &self.before, saved, context)
                .await
                .map(drop);
        }
        let changed = self.set(&self.after, &self.before, saved, context).await?;
        // Old tasks hold the network of their published ports. How the others fare is not judged: what is rolled back
        // may be what did not work.
        if changed && self.ports {
            drop(rolled_out(&self.id, context).await);
        }
        Ok(())
    }
}
