//! The nodes on which a repair can be made, and how orders get there.

use crate::FixContext;
use crate::error::{FixError, Result};
use crate::lock::State;
use crate::order::Order;
use serde::de::DeserializeOwned;
use serde_json::json;
use std::path::Path;
use std::time::Duration;
use swarm_diagnosis::judge::{Diagnosis, Role};
use swarm_examine::fleet::{Login, Reach};
use swarm_facts::NodeName;
use swarm_model::Target;
use swarm_terminal::Console;

/// Timeout of a fix on another node. The node finishes or rolls back without the connection, too.
pub(crate) const REMOTE_FIX_TIMEOUT: Duration = Duration::from_secs(600);

pub(crate) struct Nodes<'a> {
    pub(crate) reach: &'a [(NodeName, Reach)],
    /// This host, which may be no node.
    pub(crate) context: &'a FixContext<'a>,
    pub(crate) console: &'a Console,
    pub(crate) state_dir: &'a Path,
    /// The lock on that directory, if the caller holds it.
    pub(crate) state: Option<&'a State>,
}

impl Nodes<'_> {
    /// The node for a step. This one is the first choice among managers.
    pub(super) fn find(&self, target: &Target, diagnosis: &Diagnosis) -> Option<&(NodeName, Reach)> {
        let is_manager = |name: &NodeName| {
            diagnosis.map.spots.iter().any(|spot| {
                spot.label == name.as_str()
                    && spot.role <= Role::Manager
                    && spot.state.as_deref() == Some("ready")
            })
        };
        let fitting = self.reach.iter().filter(|(name, _)| {
            (target.is(name) || *target == Target::AnyManager && is_manager(name))
                && is_unique(name, self.reach)
        });
        fitting.min_by_key(|(name, reach)| (!matches!(reach, Reach::Here), name))
    }

    pub(crate) async fn send<T: DeserializeOwned>(&self, reach: &Reach, order: Order) -> Result<T> {
        let answer = match (reach, self.state) {
            (Reach::Here, Some(state)) => {
                order.carry_out(&state.receipts, self.context, self.console).await?
            }
            (Reach::Here, None) => {
                order.carry_out(&State::lock(self.state_dir)?.receipts, self.context, self.console).await?
            }
            (Reach::Ssh(login), _) => {
                // An undo needs the program on the node.
                let keeps_program = !matches!(order, Order::Preview(_));
                let command = ["fix", "order", "--order", &json!(order).to_string()];
                return query(login, &command, keeps_program).await;
            }
        };
        serde_json::from_value(answer).map_err(malformed)
    }
}

/// Runs a command of the doctor on another node, and reads its result.
pub(crate) async fn query<T: DeserializeOwned>(
    login: &Login,
    command: &[&str],
    keeps_program: bool,
) -> Result<T> {
    let output = login
        .run(command, REMOTE_FIX_TIMEOUT, keeps_program)
        .await
        .map_err(|error| FixError::Failed(error.to_string()))?;
    if let Some(why) = output.failure {
        return Err(FixError::Failed(why.to_string()));
    }
    let answer: std::result::Result<T, String> = serde_json::from_slice(&output.bytes).map_err(malformed)?;
    answer.map_err(FixError::Failed)
}

fn malformed(error: serde_json::Error) -> FixError {
    FixError::Failed(format!("the answer of the node is malformed: {error}"))
}

/// A hostname that two hosts have names neither.
pub(crate) fn is_unique(name: &NodeName, reach: &[(NodeName, Reach)]) -> bool {
    reach.iter().filter(|(other, _)| other == name).count() == 1
}
