//! Giving a service an edited copy of one of its configs. Swarm does not let a config change.

use super::saved::Saved;
use super::service::{self, rolled_out};
use super::{Change, Operation, Planned, file, path_segment, text};
use crate::error::{FixError, Result};
use crate::lasting::{Expiry, Until};
use crate::spec::ServiceSpec;
use crate::{FixContext, Level};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use hyper::Method;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::path::Path;
use std::time::Duration;

/// A new config in place of another. Its id is not known in advance, so the references go by name.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct ConfigSwap {
    pub(super) service: String,
    old: String,
    new: String,
    /// The specification of the new config.
    spec: Saved,
}

/// The names of a config and of its edited copy.
pub(super) struct Copy<'a> {
    pub(super) old: &'a str,
    pub(super) new: &'a str,
    /// How to make the same edit in the source of the config.
    pub(super) advice: String,
}

/// `edit` returns `None` if the text is not the one that was examined.
pub(super) async fn plan(
    planned: &mut Planned,
    service: &str,
    copy: Copy<'_>,
    edit: impl Fn(&str) -> Option<String>,
    context: &FixContext<'_>,
) -> Result<()> {
    let Copy { old, new, advice } = copy;
    if find(new, context).await?.is_some() {
        return Err(FixError::Refused(format!(
            "a config named {new} exists already"
        )));
    }
    let changed = || FixError::Changed {
        what: format!("the config {old}"),
    };
    let mut spec = find(old, context).await?.ok_or_else(changed)?["Spec"].take();
    let content = BASE64_STANDARD
        .decode(text(&spec["Data"]))
        .ok()
        .and_then(|bytes| String::from_utf8(bytes).ok());
    let before =
        content.ok_or_else(|| FixError::Refused(format!("the config {old} is not UTF-8")))?;
    let after = edit(&before).ok_or_else(changed)?;
    (spec["Name"], spec["Data"]) = (new.into(), BASE64_STANDARD.encode(&after).into());

    planned
        .other_diffs
        .extend(file::diff([old, new], [&before, &after], 0));
    let advice = format!("{advice}, and deploy it under a new name");
    planned.expiries.push(Expiry {
        until: Until::Deploy,
        advice,
        lines: Vec::new(),
    });
    let spec = Saved::new(Some(spec.to_string().into_bytes()));
    planned.push(Operation::Config(ConfigSwap {
        service: service.to_owned(),
        old: old.to_owned(),
        new: new.to_owned(),
        spec,
    }));
    Ok(())
}

async fn find(name: &str, context: &FixContext<'_>) -> Result<Option<Value>> {
    context
        .find(&format!("/configs/{}", path_segment(name)?))
        .await
}

impl ConfigSwap {
    /// The service, if it has this config.
    async fn user_of(&self, config: &str, context: &FixContext<'_>) -> Result<Option<Value>> {
        let has_it = |service: &Value| ServiceSpec::current(service).has_config(config);
        Ok(service::find(&self.service, context).await?.filter(has_it))
    }
}

async fn swap(service: &Value, from: &str, to: &str, context: &FixContext<'_>) -> Result<()> {
    let config = find(to, context)
        .await?
        .ok_or_else(|| FixError::Failed(format!("the config {to} is gone")))?;
    let spec = ServiceSpec::current(service).with_config_replaced(from, to, text(&config["ID"]));
    service::update(service, &spec, context).await
}

impl Change for ConfigSwap {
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

    async fn apply(&self, _saved: &Path, context: &FixContext<'_>) -> Result<()> {
        let changed = || FixError::Changed {
            what: format!("service {}", self.service),
        };
        let service = self
            .user_of(&self.old, context)
            .await?
            .ok_or_else(changed)?;
        let spec =
            serde_json::from_slice(self.spec.planned().unwrap_or_default()).unwrap_or_default();
        context
            .change(Method::POST, "/configs/create", &spec)
            .await?;
        swap(&service, &self.old, &self.new, context).await?;
        rolled_out(&self.service, context).await
    }

    async fn is_applied(&self, context: &FixContext<'_>) -> Result<bool> {
        Ok(self.user_of(&self.new, context).await?.is_some())
    }

    async fn revert(&self, _saved: &Path, context: &FixContext<'_>) -> Result<()> {
        if let Some(service) = self.user_of(&self.new, context).await? {
            swap(&service, &self.new, &self.old, context).await?;
            // A pin may be reverted next, and the new tasks have to get their nodes before that.
            drop(rolled_out(&self.service, context).await);
        }
        // Someone else may have taken that name.
        let is_own = |config: &Value| self.spec.is(Some(config["Spec"].to_string().as_bytes()));
        if find(&self.new, context).await?.as_ref().is_some_and(is_own) {
            context
                .change(
                    Method::DELETE,
                    &format!("/configs/{}", path_segment(&self.new)?),
                    &Value::Null,
                )
                .await?;
        }
        Ok(())
    }
}
