//! Giving a service an edited copy of one of its configs. Swarm does not let a config change.

use super::rollout::wait_for_rollout;
use super::saved::SavedFile;
use super::service;
use super::{Operation, PlannedOperations, Procedure, file};
use crate::api::{path_segment, text};
use crate::context::FixContext;
use crate::error::{FixError, Result};
use crate::lasting::{RevertReason, RevertingEvent};
use crate::spec::ServiceSpec;
use base64::prelude::{BASE64_STANDARD, Engine as _};
use hyper::Method;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::path::Path;
use std::time::Duration;
use swarm_options::Level;

const DIFF_CONTEXT_LINES: usize = 0;

/// Replaces a config of a service with a new one. The new ID is not known in advance, so both are referred to by name.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct ConfigSwap {
    pub(super) service: String,
    old: String,
    new: String,
    /// The specification of the new config.
    spec: SavedFile,
}

/// The names of a config and of its edited copy.
pub(super) struct EditedCopy<'a> {
    pub(super) old: &'a str,
    pub(super) new: &'a str,
    /// How to make the same edit in the source of the config.
    pub(super) advice: String,
}

/// `edit` returns `None` if the text is not the one that was examined.
pub(super) async fn plan(
    planned: &mut PlannedOperations,
    service: &str,
    copy: EditedCopy<'_>,
    edit: impl Fn(&str) -> Option<String>,
    context: &FixContext<'_>,
) -> Result<()> {
    let EditedCopy { old, new, advice } = copy;
    if find_config(new, context).await?.is_some() {
        return Err(FixError::Refused(format!(
            "a config named {new} exists already"
        )));
    }

    let changed = || FixError::Changed {
        what: format!("the config {old}"),
    };
    let mut spec = find_config(old, context).await?.ok_or_else(changed)?["Spec"].take();
    let before = decode_content(&spec)
        .ok_or_else(|| FixError::Refused(format!("the config {old} is not UTF-8")))?;
    let after = edit(&before).ok_or_else(changed)?;
    spec["Name"] = new.into();
    spec["Data"] = BASE64_STANDARD.encode(&after).into();

    planned.other_diffs.extend(file::diff(
        [old, new],
        [&before, &after],
        DIFF_CONTEXT_LINES,
    ));
    let advice = format!("{advice}, and deploy it under a new name");
    planned.expiries.push(RevertReason {
        until: RevertingEvent::Deploy,
        advice,
        lines: Vec::new(),
    });

    let spec = SavedFile::new(Some(spec.to_string().into_bytes()));
    planned.push(Operation::Config(ConfigSwap {
        service: service.to_owned(),
        old: old.to_owned(),
        new: new.to_owned(),
        spec,
    }));
    Ok(())
}

fn decode_content(spec: &Value) -> Option<String> {
    let bytes = BASE64_STANDARD.decode(text(&spec["Data"])).ok()?;
    String::from_utf8(bytes).ok()
}

async fn find_config(name: &str, context: &FixContext<'_>) -> Result<Option<Value>> {
    context
        .find(&format!("/configs/{}", path_segment(name)?))
        .await
}

impl ConfigSwap {
    /// The service, if it has this config.
    async fn service_with_config(
        &self,
        config: &str,
        context: &FixContext<'_>,
    ) -> Result<Option<Value>> {
        let service = service::find(&self.service, context).await?;
        Ok(service.filter(|service| ServiceSpec::current(service).has_config(config)))
    }
}

async fn replace_config(
    service: &Value,
    from: &str,
    to: &str,
    context: &FixContext<'_>,
) -> Result<()> {
    let config = find_config(to, context)
        .await?
        .ok_or_else(|| FixError::Failed(format!("the config {to} is gone")))?;
    let spec = ServiceSpec::current(service).with_config_replaced(from, to, text(&config["ID"]));
    service::update(service, &spec, context).await
}

impl Procedure for ConfigSwap {
    fn describe(&self) -> String {
        format!("config of {}: {} → {}", self.service, self.old, self.new)
    }

    fn describe_revert(&self) -> String {
        format!(
            "give {} the config {} again, and remove {}",
            self.service, self.old, self.new
        )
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

    async fn apply(&self, _receipt_dir: &Path, context: &FixContext<'_>) -> Result<()> {
        let changed = || FixError::Changed {
            what: format!("service {}", self.service),
        };
        let service = self
            .service_with_config(&self.old, context)
            .await?
            .ok_or_else(changed)?;

        let spec =
            serde_json::from_slice(self.spec.planned().unwrap_or_default()).unwrap_or_default();
        context
            .change(Method::POST, "/configs/create", &spec)
            .await?;
        replace_config(&service, &self.old, &self.new, context).await?;
        let rollout = wait_for_rollout(&self.service, context);
        context.interrupts.unless_interrupted(rollout).await?
    }

    async fn is_applied(&self, context: &FixContext<'_>) -> Result<bool> {
        Ok(self
            .service_with_config(&self.new, context)
            .await?
            .is_some())
    }

    async fn revert(&self, _receipt_dir: &Path, context: &FixContext<'_>) -> Result<()> {
        if let Some(service) = self.service_with_config(&self.new, context).await? {
            replace_config(&service, &self.new, &self.old, context).await?;
            // A placement constraint of this fix may be reverted next, so wait until the new tasks are placed under it. The
            // revert goes on even if they fail.
            let _ = wait_for_rollout(&self.service, context).await;
        }

        // Someone else may have created a config of that name, so only our own is removed.
        if let Some(config) = find_config(&self.new, context).await?
            && self.spec.is(Some(config["Spec"].to_string().as_bytes()))
        {
            let path = format!("/configs/{}", path_segment(&self.new)?);
            context.change(Method::DELETE, &path, &Value::Null).await?;
        }
        Ok(())
    }
}
