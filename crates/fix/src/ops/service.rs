//! Changing the specification of a service.
//!
//! A pin is a placement constraint that a fix adds, so that a restarted task stays on the node that has its data.

use super::Procedure;
use super::rollout::{
    Rollout, outdated_tasks, wait_for_rollout, wait_for_tasks, was_task_cancelled,
};
use super::saved::SavedFile;
use crate::api::{path_segment, text};
use crate::context::FixContext;
use crate::error::{FixError, Result};
use crate::spec::ServiceSpec;
use hyper::Method;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::path::Path;
use std::time::Duration;
use swarm_facts::GapReason;
use swarm_model::ServiceChange;
use swarm_options::Level;

/// Replaces the specification of a service. Specifications can hold secrets, so the journal has only their digests, and
/// only root can read the copies.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct ServiceEdit {
    pub(super) id: String,
    pub(super) name: String,
    pub(super) before: SavedFile,
    pub(super) after: SavedFile,
    /// The old specification plus the pin. A revert restarts the tasks too, so it goes through this one before it removes the pin.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) pinned: Option<SavedFile>,
    /// The new specification is the previous one, perhaps with a pin or further changes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_rollback: bool,
    /// The edit only adds a pin. No rollout is awaited then, because the pinned node may still be down.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_only_pin: bool,
    /// The published ports change. Earlier releases need this key to read a receipt.
    pub(super) ports: bool,
    /// The service is a job. False in receipts that do not record it.
    #[serde(default)]
    pub(super) job: bool,
    /// `pinned` only makes the update stop the old task first.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) has_no_pin: bool,
    /// The IDs of the tasks that an unfinished update had left running in an earlier version.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) survivors: Vec<String>,
    /// The changes that were asked for. `None` for a rollback, and in a receipt.
    #[serde(skip)]
    pub(super) changes: Option<Vec<ServiceChange>>,
}

impl ServiceEdit {
    pub(super) fn new(id: &str, before: &ServiceSpec, after: &ServiceSpec) -> Self {
        Self {
            id: id.to_owned(),
            name: before.name().to_owned(),
            job: before.is_job(),
            pinned: None,
            has_no_pin: false,
            survivors: Vec::new(),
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

    /// Changes the specification, provided that it is still `from`. Returns the rollout that this starts, or `None` if the
    /// specification already is `to`.
    async fn replace_spec(
        &self,
        from: &SavedFile,
        to: &SavedFile,
        receipt_dir: &Path,
        context: &FixContext<'_>,
    ) -> Result<Option<Rollout>> {
        let service = inspect(&self.id, context).await?;
        let spec = ServiceSpec::current(&service).to_bytes();
        if to.is(Some(&spec)) {
            return Ok(None);
        }
        if !from.is(Some(&spec)) {
            return Err(self.changed_error());
        }

        let body = to.load(receipt_dir, context)?.unwrap_or_default();
        let body = ServiceSpec::from_bytes(&body)?;
        // Reverting a rollback is an ordinary update.
        let is_rolling_back = self.is_rollback && *to == self.after;
        let (extra_query, rollout) = if !is_rolling_back {
            ("", Rollout::Update)
        } else if ServiceSpec::previous(&service).as_ref() == Some(&body) {
            // Swarm's own rollback follows `rollback_config`, and restores the registry login of the earlier image.
            ("&rollback=previous", Rollout::Rollback)
        } else {
            // The specification differs from the previous one, as with a pin. Its image still needs the earlier login.
            ("&registryAuthFrom=previous-spec", Rollout::Update)
        };
        update_with(extra_query, &service, &body, context).await?;
        Ok(Some(rollout))
    }

    /// One update of a revert. Its tasks may fail, because the restored specification may be the one that did not work.
    async fn go_back(
        &self,
        from: &SavedFile,
        to: &SavedFile,
        receipt_dir: &Path,
        context: &FixContext<'_>,
    ) -> Result<()> {
        let started = self.replace_spec(from, to, receipt_dir, context).await?;
        if started.is_none() || (self.is_only_pin && self.survivors.is_empty()) {
            return Ok(());
        }

        let has_failed = wait_for_rollout(&self.id, context).await.is_err();
        if has_failed && self.is_applied(context).await? {
            return Err(FixError::Failed(format!(
                "the earlier settings of {} fail, so swarm has returned to those of the fix",
                self.name
            )));
        }
        Ok(())
    }

    /// Says how the tasks differ from those before the edit, although the specification is restored.
    pub(super) async fn remains_after_revert(
        &self,
        context: &FixContext<'_>,
    ) -> Result<Option<String>> {
        let name = &self.name;
        let outdated = outdated_tasks(&inspect(&self.id, context).await?, context).await?;
        if self.survivors.is_empty() {
            return Ok((!outdated.is_empty()).then(|| {
                format!(
                    "{name} has its earlier settings, but tasks still run with those of the fix"
                )
            }));
        }

        let has_survivor = self.survivors.iter().any(|id| outdated.contains(id));
        Ok((!has_survivor).then(|| {
            format!("{name} has its earlier settings, but the tasks from before its unfinished update are gone")
        }))
    }
}

pub(super) async fn inspect(name: &str, context: &FixContext<'_>) -> Result<Value> {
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

impl Procedure for ServiceEdit {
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
        let started = self
            .replace_spec(&self.before, &self.after, receipt_dir, context)
            .await?;
        let Some(kind) = started.filter(|_| !self.is_only_pin) else {
            return Ok(());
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
        let Some(pinned) = &self.pinned else {
            return self
                .go_back(&self.after, &self.before, receipt_dir, context)
                .await;
        };

        // Revert in two steps, so that the tasks restart while the pin still holds them on their node.
        if self.is_applied(context).await? {
            self.go_back(&self.after, pinned, receipt_dir, context)
                .await?;
        }
        self.go_back(pinned, &self.before, receipt_dir, context)
            .await
    }
}
