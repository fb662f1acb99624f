//! Starting a plain container.

use super::{Operation, PlannedOperations, Procedure};
use crate::api::{path_segment, text};
use crate::context::FixContext;
use crate::error::{FixError, Result};
use crate::lasting::RevertReason;
use hyper::Method;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::path::Path;
use std::time::Duration;
use swarm_options::Level;

/// Starts a container that has stopped.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct ContainerStart {
    pub(super) id: String,
    pub(super) name: String,
}

pub(super) async fn plan(
    planned: &mut PlannedOperations,
    name: &str,
    context: &FixContext<'_>,
) -> Result<()> {
    let container = inspect(name, context).await?;
    if container["State"]["Running"] == true {
        return Err(FixError::Refused(format!(
            "the container {name} runs already"
        )));
    }

    let restart_policy = text(&container["HostConfig"]["RestartPolicy"]["Name"]);
    if !matches!(restart_policy, "always" | "unless-stopped") {
        let command = format!("docker update --restart unless-stopped {name}");
        planned.expiries.push(RevertReason::at_reboot(
            format!("give the container {name} a restart policy"),
            vec![command],
        ));
    }

    planned.push(Operation::Container(ContainerStart {
        id: text(&container["Id"]).to_owned(),
        name: name.to_owned(),
    }));
    Ok(())
}

pub(super) async fn inspect(name: &str, context: &FixContext<'_>) -> Result<Value> {
    context
        .get(&format!("/containers/{}/json", path_segment(name)?))
        .await
}

impl ContainerStart {
    async fn request(&self, verb: &str, context: &FixContext<'_>) -> Result<()> {
        let path = format!("/containers/{}/{verb}", path_segment(&self.id)?);
        context.change(Method::POST, &path, &Value::Null).await
    }
}

impl Procedure for ContainerStart {
    fn describe(&self) -> String {
        format!("start the container {}", self.name)
    }

    fn describe_revert(&self) -> String {
        format!("stop the container {}", self.name)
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
        self.request("start", context).await
    }

    async fn is_applied(&self, context: &FixContext<'_>) -> Result<bool> {
        Ok(inspect(&self.id, context).await?["State"]["Running"] == true)
    }

    async fn revert(&self, _receipt_dir: &Path, context: &FixContext<'_>) -> Result<()> {
        if self.is_applied(context).await? {
            self.request("stop", context).await
        } else {
            Ok(())
        }
    }
}
