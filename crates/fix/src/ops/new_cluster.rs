//! Re-creating a cluster from the raft log of one manager (`--force-new-cluster`): when it is allowed, and how.

use super::join::Init;
use super::leave::forget_swarm;
use super::lost_managers::ensure_all_lost;
use super::membership::{ensure_advertisable, known_managers, recorded_settings};
use super::state_copy::{self, live_state_copy, plan_backup};
use super::unlock::Unlock;
use super::{Operation, PlannedOperations, Procedure, Reversal, engine, gossip, raft_compare};
use crate::api::swarm_state;
use crate::context::FixContext;
use crate::error::{FixError, Result};
use crate::raft::node_key;
use hyper::Method;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;
use swarm_options::Level;

/// The pause between two attempts.
const RETRY_INTERVAL: Duration = Duration::from_millis(300);
/// How long the new cluster may take to have a leader.
const ELECTION_TIMEOUT: Duration = Duration::from_secs(60);
const AUTOLOCK_REFUSAL: &str = "autolock is on in this swarm, and a new cluster takes no unlock key: Docker refuses to load the \
                      encrypted state and leaves the engine in no swarm until it is restarted and unlocked; restore \
                      managers instead, or run `swarm-doctor backup` and then `swarm-doctor restore`, which takes the key";

/// Runs `docker swarm init --force-new-cluster`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct NewCluster {}

pub(super) async fn plan(planned: &mut PlannedOperations, context: &FixContext<'_>) -> Result<()> {
    let info = context.get("/info").await?;
    if info["Swarm"]["ControlAvailable"] != true {
        return Err(FixError::Refused(
            "this node is not a running manager".into(),
        ));
    }
    // The node list can be read only while the swarm has a leader.
    if context.get("/nodes").await.is_ok() {
        return Err(FixError::Refused(
            "the swarm has a leader: --force-new-cluster is refused".into(),
        ));
    }

    let lost_manager_notes = ensure_no_live_manager(&info, context).await?;
    planned.notes.extend(lost_manager_notes);
    if is_autolocked(&info, context) {
        return Err(FixError::Refused(AUTOLOCK_REFUSAL.into()));
    }

    planned.notes.push(format!(
        "If {} is the one that is cut off, the others still work. First try `docker node ls` on one of them.",
        context.here
    ));
    let raft_log_note = raft_compare::ensure_newest(&info, context).await?;
    planned.notes.push(raft_log_note);
    planned.notes.extend(root_ca_warning(&info, context));

    // Refuse now, rather than halfway, if the request or a restart of dockerd is impossible.
    init_request(&info, context)?;
    if let Some(advertise) = &context.advertise_addr {
        ensure_advertisable(advertise, context)?;
    }
    engine::command_for(engine::Action::Restart, context)?;

    // dockerd keeps running during the copy. If it were stopped, its tasks would not start again without a leader.
    planned.push(live_state_copy(&info));
    planned.notes.push(
        "dockerd is restarted if the command fails, or if the overlay networks do not work afterwards."
            .into(),
    );
    planned.push(Operation::NewCluster(NewCluster {}));
    Ok(())
}

/// Plans to let the only manager, whose swarm component does not run, accept its expired certificate and renew it.
pub(super) async fn plan_renewal(
    planned: &mut PlannedOperations,
    context: &FixContext<'_>,
) -> Result<()> {
    let info = context.get("/info").await?;
    // An expired certificate keeps the swarm component from starting, which the engine reports as the state `error`.
    if info["Swarm"]["LocalNodeState"] != "error" {
        return Err(FixError::Refused(
            "the swarm component of this engine runs".into(),
        ));
    }

    // Without its swarm component, the engine reports no node ID. So this node is recognised by its address.
    let is_this_host = |addr: &String| {
        addr.parse::<SocketAddr>()
            .is_ok_and(|addr| context.system.holds(addr.ip()))
    };
    if let Some(other) = known_managers(&info, context)
        .iter()
        .find(|addr| !is_this_host(addr))
    {
        return Err(FixError::Refused(format!(
            "another manager is known at {other}: join its swarm instead"
        )));
    }
    if is_autolocked(&info, context) {
        return Err(FixError::Refused(AUTOLOCK_REFUSAL.into()));
    }

    let request = init_request(&info, context)?;
    planned.notes.extend(root_ca_warning(&info, context));
    let while_stopped = Some(forget_swarm(&info));
    plan_backup(planned, &info, while_stopped, context)?;
    planned.push(Operation::Init(Init { request }));
    Ok(())
}

/// Refuses while another manager may return with the old cluster: two clusters would run the same services.
/// Also refuses if another manager has a newer raft log. Returns a note on each lost manager.
async fn ensure_no_live_manager(info: &Value, context: &FixContext<'_>) -> Result<Vec<String>> {
    let known = known_managers(info, context);
    let addresses = known.iter().filter_map(|addr| addr.parse().ok()).collect();
    let notes = ensure_all_lost(&addresses, context).await?;
    raft_compare::ensure_newest(info, context).await?;
    Ok(notes)
}

/// Whether the key of this node is encrypted, as it is with autolock.
fn is_autolocked(info: &Value, context: &FixContext<'_>) -> bool {
    let key = context.system.read(&swarm_state(info).join(node_key::PATH));
    matches!(key, Ok(Some(key)) if node_key::is_locked(&key))
}

/// A note for the plan if the root CA cannot be kept for certain.
fn root_ca_warning(info: &Value, context: &FixContext<'_>) -> Option<String> {
    let error = context.system.forced_rotations(&swarm_state(info)).err()?;
    Some(format!(
        "The root CA and the join tokens will change if the CA was ever rotated ({error})."
    ))
}

/// The request that re-creates the cluster with the addresses that the engine recorded: without them, it would use its
/// defaults.
fn init_request(info: &Value, context: &FixContext<'_>) -> Result<Value> {
    let old = recorded_settings(info, context);
    if old.is_null() {
        return Err(FixError::Refused(
            "docker-state.json of this engine cannot be read".into(),
        ));
    }

    // The request has to repeat the swarm's count of forced rotations, or the engine rotates the root CA. If the count
    // cannot be read, `root_ca_warning` puts a warning into the plan.
    let rotations = context
        .system
        .forced_rotations(&swarm_state(info))
        .unwrap_or(0);
    let mut body =
        json!({"ForceNewCluster": true, "Spec": {"CAConfig": {"ForceRotate": rotations}}});
    for key in [
        "ListenAddr",
        "AdvertiseAddr",
        "DataPathAddr",
        "DataPathPort",
    ] {
        if !old[key].is_null() {
            body[key] = old[key].clone();
        }
    }
    Ok(body)
}

impl NewCluster {
    async fn send_init(&self, body: &Value, context: &FixContext<'_>) -> Result<()> {
        match context.change(Method::POST, "/swarm/init", body).await {
            // The request can fail or time out after the manager has started.
            Err(_) if self.is_applied(context).await? => Ok(()),
            result => result,
        }
    }
}

impl Procedure for NewCluster {
    fn describe(&self) -> String {
        "docker swarm init --force-new-cluster, which stops the tasks here until there is a leader"
            .into()
    }

    fn describe_revert(&self) -> String {
        "nothing: the cluster cannot be rolled back".into()
    }

    fn level(&self) -> Level {
        Level::Destructive
    }

    fn reversal(&self) -> Reversal {
        Reversal::Impossible(
            "the other managers are removed from the cluster; the copy beside the receipt holds the old state",
        )
    }

    fn settles_within(&self) -> Duration {
        Duration::from_secs(90)
    }

    fn needs_engine(&self) -> bool {
        true
    }

    async fn apply(&self, _receipt_dir: &Path, context: &FixContext<'_>) -> Result<()> {
        let info = context.get("/info").await?;
        // Another manager may have returned while the state was copied.
        ensure_no_live_manager(&info, context).await?;

        let mut body = init_request(&info, context)?;
        if let Some(advertise) = &context.advertise_addr {
            body["AdvertiseAddr"] = advertise.as_str().into();
        }

        context.ensure_not_interrupted().await?;
        if self.send_init(&body, context).await.is_err() {
            // The engine gives up if its tasks take over 15 s to stop. After a restart it has none (moby `noderunner.go`).
            engine::restart(context).await?;
            // `Refused` would tell the caller that nothing was changed and no rollback is needed. The tasks are down by now,
            // so it becomes `Failed`.
            ensure_no_live_manager(&info, context)
                .await
                .map_err(|error| FixError::Failed(error.to_string()))?;
            self.send_init(&body, context).await?;
        }
        settle(context).await
    }

    async fn is_applied(&self, context: &FixContext<'_>) -> Result<bool> {
        // An engine that does not answer is an error here, because it does not show whether the cluster exists.
        context.system.ping().await?;
        let has_leader = context.get("/nodes").await.is_ok();
        Ok(has_leader)
    }

    /// Called only if no new cluster exists. A failed request can leave the engine outside its swarm.
    async fn revert(&self, receipt_dir: &Path, context: &FixContext<'_>) -> Result<()> {
        state_copy::restore(
            &swarm_state(&context.get("/info").await?),
            receipt_dir,
            context,
        )
        .await
    }
}

/// Waits until a new cluster has a leader and its networks.
pub(crate) async fn settle(context: &FixContext<'_>) -> Result<()> {
    wait_for_leader(context).await?;
    if gossip::wait(context).await.is_ok() {
        return Ok(());
    }

    // The cluster exists by now, so every error becomes `Failed`. `Refused` would mean that nothing was changed.
    let failed = |error| {
        FixError::Failed(format!(
            "the new cluster exists, and dockerd had to be restarted: {error}"
        ))
    };
    engine::restart(context).await.map_err(failed)?;

    // A restored manager with autolock starts locked.
    let unlock = Unlock {};
    let has_unlock_key = context.key.is_some();
    if has_unlock_key && !unlock.is_applied(context).await.map_err(failed)? {
        let unused_receipt_dir = Path::new("");
        unlock
            .apply(unused_receipt_dir, context)
            .await
            .map_err(failed)?;
    }

    wait_for_leader(context).await.map_err(failed)?;
    gossip::wait(context).await.map_err(failed)
}

async fn wait_for_leader(context: &FixContext<'_>) -> Result<()> {
    let deadline = context.system.uptime() + ELECTION_TIMEOUT;
    loop {
        // A manager lists the services only while the swarm has a leader.
        match context.get("/services").await {
            Ok(_) => return Ok(()),
            Err(error) if context.system.uptime() >= deadline => {
                return Err(FixError::Failed(format!(
                    "the new cluster has no leader: {error}"
                )));
            }
            Err(_) => context.system.sleep(RETRY_INTERVAL).await,
        }
    }
}
