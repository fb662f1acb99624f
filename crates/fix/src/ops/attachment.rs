//! Attaching a plain container to a network.

use super::container::inspect;
use super::{Operation, PlannedOperations, Procedure};
use crate::api::{path_segment, text};
use crate::context::FixContext;
use crate::error::{FixError, Result};
use crate::lasting::{RevertReason, RevertingEvent};
use hyper::Method;
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::path::Path;
use std::time::Duration;
use swarm_options::Level;

/// Connects a container to a network that it is not on yet.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Attachment {
    id: String,
    name: String,
    network: String,
}

pub(super) async fn plan(
    planned: &mut PlannedOperations,
    name: &str,
    network: &str,
    context: &FixContext<'_>,
) -> Result<()> {
    let id = text(&inspect(name, context).await?["Id"]).to_owned();
    let attachment = Attachment {
        id,
        name: name.to_owned(),
        network: network.to_owned(),
    };
    if attachment.is_applied(context).await? {
        return Err(FixError::Refused(format!(
            "the container {name} is already on {network}"
        )));
    }

    let advice = format!(
        "add the network {network} to the file or command that creates the container {name}"
    );
    planned.expiries.push(RevertReason {
        until: RevertingEvent::Deploy,
        advice,
        lines: Vec::new(),
    });
    planned.push(Operation::Attachment(attachment));
    Ok(())
}

impl Attachment {
    async fn request(&self, verb: &str, context: &FixContext<'_>) -> Result<()> {
        let path = format!("/networks/{}/{verb}", path_segment(&self.network)?);
        context
            .change(Method::POST, &path, &json!({"Container": self.id}))
            .await
    }
}

impl Procedure for Attachment {
    fn describe(&self) -> String {
        format!("connect the container {} to {}", self.name, self.network)
    }

    fn describe_revert(&self) -> String {
        format!(
            "disconnect the container {} from {}",
            self.name, self.network
        )
    }

    fn level(&self) -> Level {
        Level::Disruptive
    }

    fn settles_within(&self) -> Duration {
        Duration::from_secs(30)
    }

    fn needs_engine(&self) -> bool {
        true
    }

    async fn apply(&self, _receipt_dir: &Path, context: &FixContext<'_>) -> Result<()> {
        self.request("connect", context).await
    }

    async fn is_applied(&self, context: &FixContext<'_>) -> Result<bool> {
        let container = inspect(&self.id, context).await?;
        Ok(container["NetworkSettings"]["Networks"][&self.network].is_object())
    }

    async fn revert(&self, _receipt_dir: &Path, context: &FixContext<'_>) -> Result<()> {
        if self.is_applied(context).await? {
            self.request("disconnect", context).await
        } else {
            Ok(())
        }
    }
}
