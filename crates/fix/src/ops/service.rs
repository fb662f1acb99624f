//! Changing the specification of a service, and nothing besides.

use super::saved::Saved;
use super::service_spec::make;
use super::{Change, Operation, Planned, items, path_segment, text};
use crate::error::{FixError, Result};
use crate::journal::Receipt;
use crate::lasting::Owner;
use crate::settings::{ServiceDiff, restarts_tasks};
use crate::{FixContext, Level};
use hyper::Method;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::path::Path;
use std::time::Duration;
use swarm_facts::GapReason;
use swarm_model::ServiceChange;
use swarm_redaction::{Secrets, is_secret, redact};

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
    let mut after = service["Spec"].clone();
    for change in changes {
        match change {
            // The managers store the id, and the result is compared with what they store.
            ServiceChange::Network(name) => {
                let network = context
                    .get(&format!("/networks/{}", path_segment(name)?))
                    .await?;
                make(
                    &ServiceChange::Network(text(&network["Id"]).to_owned()),
                    &mut after,
                )?;
            }
            _ => make(change, &mut after)?,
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
    if !service["PreviousSpec"].is_object() {
        return Err(FixError::Refused(format!(
            "{name} has no previous specification"
        )));
    }
    plan_spec(planned, &service, service["PreviousSpec"].clone(), context).await
}

async fn plan_spec(
    planned: &mut Planned,
    service: &Value,
    mut after: Value,
    context: &FixContext<'_>,
) -> Result<()> {
    let (mut pinned, is_rollback) = (None, after == service["PreviousSpec"]);
    if restarts_tasks(&service["Spec"], &after)
        && let Some(pin) = planned.pin_for(service, &after, context).await?
    {
        let mut before = service["Spec"].clone();
        // Swarm keeps a task whose template differs only in a constraint that its node meets, even if its ports change.
        if before["TaskTemplate"] == after["TaskTemplate"] {
            make(&ServiceChange::Force, &mut after)?;
        }
        make(&pin, &mut before)?;
        make(&pin, &mut after)?;
        pinned = Some(Saved::new(Some(before.to_string().into_bytes())));
    }
    let (services, networks) = (
        context.get("/services").await?,
        context.get("/networks").await?,
    );
    let diff = ServiceDiff::new(
        &service["Spec"],
        &after,
        Owner::find(&service["Spec"], &services, &networks),
        &networks,
    );
    if is_job(service) || service["PreviousSpec"].is_object() && service["PreviousSpec"] != after {
        planned.notes.push(side_effects(
            &diff.service,
            is_job(service),
            "revert this fix",
        ));
    }
    planned.services.push(diff);
    planned.push(Operation::Service(ServiceEdit {
        pinned,
        is_rollback,
        ..ServiceEdit::new(service, after)
    }));
    Ok(())
}

impl ServiceEdit {
    pub(super) fn new(service: &Value, after: Value) -> Self {
        let before = &service["Spec"];
        Self {
            id: text(&service["ID"]).to_owned(),
            name: text(&before["Name"]).to_owned(),
            job: is_job(service),
            pinned: None,
            is_rollback: false,
            ports: before["EndpointSpec"] != after["EndpointSpec"],
            before: Saved::new(Some(before.to_string().into_bytes())),
            after: Saved::new(Some(after.to_string().into_bytes())),
        }
    }

    /// Fails if the service has none of its specifications.
    pub(super) async fn ensure_unchanged(&self, context: &FixContext<'_>) -> Result<()> {
        let spec = self.now(context).await?["Spec"].to_string();
        let is_known = [&self.before, &self.after]
            .into_iter()
            .chain(&self.pinned)
            .any(|known| known.is(Some(spec.as_bytes())));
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
        let spec = service["Spec"].to_string();
        if to.is(Some(spec.as_bytes())) {
            return Ok(false);
        }
        if !from.is(Some(spec.as_bytes())) {
            return Err(self.changed());
        }
        let body = to.load(saved, context)?.unwrap_or_default();
        let body: Value = serde_json::from_slice(&body).map_err(|error| {
            FixError::Failed(format!(
                "the saved service {} is damaged: {error}",
                self.name
            ))
        })?;
        // Swarm's own rollback follows `rollback_config`. Either way, the earlier image gets the earlier registry login.
        let options = if !self.is_rollback || *to != self.after {
            ""
        } else if body == service["PreviousSpec"] {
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
pub(super) async fn update(service: &Value, spec: &Value, context: &FixContext<'_>) -> Result<()> {
    update_with("", service, spec, context).await
}

async fn update_with(
    options: &str,
    service: &Value,
    spec: &Value,
    context: &FixContext<'_>,
) -> Result<()> {
    let (id, version) = (
        path_segment(text(&service["ID"]))?,
        &service["Version"]["Index"],
    );
    let path = format!("/services/{id}/update?version={version}{options}");
    let mut answer = context.change(Method::POST, &path, spec).await;
    if let Err(FixError::Api {
        why: GapReason::Refused { what, .. },
        ..
    }) = &mut answer
    {
        *what = without_secrets(what, spec);
    }
    answer
}

/// The engine quotes a variable that it refuses.
fn without_secrets(message: &str, spec: &Value) -> String {
    let mut secrets = Secrets::default();
    for variable in items(&spec["TaskTemplate"]["ContainerSpec"]["Env"]).map(text) {
        match variable.split_once('=') {
            Some((name, value)) if is_secret(name) => secrets.add(value),
            _ => secrets.add_removed(variable, &redact(variable)),
        }
    }
    redact(&secrets.mask(message)).into_owned()
}

pub(super) fn is_job(service: &Value) -> bool {
    let mode = &service["Spec"]["Mode"];
    mode["ReplicatedJob"].is_object() || mode["GlobalJob"].is_object()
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
                let (name, why) = (text(&service["Spec"]["Name"]), text(&update["Message"]));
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
        if self.set(&self.before, &self.after, saved, context).await? {
            wait_for_tasks(&self.id, self.is_rollback && self.pinned.is_none(), context).await?;
        }
        Ok(())
    }

    async fn is_applied(&self, context: &FixContext<'_>) -> Result<bool> {
        Ok(self.after.is(Some(
            self.now(context).await?["Spec"].to_string().as_bytes(),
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

#[cfg(test)]
mod tests {
    #[test]
    fn an_error_of_the_engine_repeats_no_password() {
        let spec =
            serde_json::json!({"TaskTemplate": {"ContainerSpec": {"Env": ["DB_PW=Tulip{{7"]}}});
        let shown = super::without_secrets(
            r#"expanding env "DB_PW=Tulip{{7": template: unclosed"#,
            &spec,
        );
        assert_eq!(shown, r#"expanding env "DB_PW=***": template: unclosed"#);
    }
}
