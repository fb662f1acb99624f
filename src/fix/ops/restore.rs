//! Copying the swarm state of a manager for a backup, and putting a backup in its place.

use super::membership::{
    COPY, DOCKER_STATE, address_of, ensure_advertisable, json_file, plan_backup, state_copy,
};
use super::{Change, Operation, Planned, Reversal, engine, items, new_cluster, swarm_state, text};
use crate::fix::error::{FixError, Result};
use crate::fix::{FixContext, Level};
use hyper::Method;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The swarm state of a stopped engine is replaced by one in which it starts in no swarm.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(in crate::fix) struct StateInstall {
    from: PathBuf,
    place: PathBuf,
}

/// A cluster is created from the installed state.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(in crate::fix) struct Revive {
    request: Value,
}

impl Planned {
    /// Copies the state of this manager while dockerd is stopped, unless the others would lose their quorum.
    pub(in crate::fix) async fn state_copy(info: &Value, context: &FixContext<'_>) -> Result<Self> {
        // Without a leader there is no quorum to lose.
        let nodes = context.get("/nodes").await.unwrap_or_default();
        let managers: Vec<&Value> =
            items(&nodes).map(|node| &node["ManagerStatus"]).filter(|it| it.is_object()).collect();
        let (all, up) =
            (managers.len(), managers.iter().filter(|it| it["Reachability"] == "reachable").count());
        if all > 1 && up <= all / 2 + 1 {
            let why = format!(
                "only {up} of {all} managers are reachable: without this one the swarm would lose its quorum"
            );
            return Err(FixError::Refused(why));
        }
        let mut planned = Self { notes: vec!["All tasks on this node restart.".into()], ..Self::default() };
        plan_backup(&mut planned, info, None, context)?;
        Ok(planned)
    }

    /// Re-creates a cluster from the swarm state in `from`, unless a swarm lives here or on a manager of that state.
    pub(in crate::fix) async fn restore(
        from: &Path,
        autolock: bool,
        info: &Value,
        context: &FixContext<'_>,
    ) -> Result<Self> {
        let is_worker =
            info["Swarm"]["LocalNodeState"] == "active" && info["Swarm"]["ControlAvailable"] != true;
        if is_worker || context.get("/nodes").await.is_ok() {
            let why = "this host is a member of a swarm; restore on another host, or leave that swarm first";
            return Err(FixError::Refused(why.into()));
        }
        let managers = json_file(&from.join("state.json"), context);
        let addrs = items(&managers).filter_map(|manager| text(&manager["addr"]).parse::<SocketAddr>().ok());
        new_cluster::ensure_all_lost(
            addrs.filter(|addr| !context.system.holds(addr.ip())).collect(),
            context,
        )
        .await?;
        let mut request = request(&json_file(&from.join(DOCKER_STATE), context), context)?;
        // The engine keeps the other settings of the swarm, and takes this one from the request.
        request["Spec"] = json!({"EncryptionConfig": {"AutoLockManagers": autolock}});
        let place = swarm_state(info);
        let mut planned = Self::default();
        engine::plan(&mut planned, engine::Action::Stop, context)?;
        planned.operations.extend(context.system.is_directory(&place).then(|| state_copy(info)));
        planned.push(Operation::StateInstall(StateInstall { from: from.to_owned(), place }));
        engine::plan_start_after_stop(&mut planned, context)?;
        planned.push(Operation::Revive(Revive { request }));
        planned.notes.push(
            "All containers on this host restart. Changes to the swarm since the backup are lost.".into(),
        );
        Ok(planned)
    }
}

/// The request for a new cluster, with those of the recorded addresses that this host has.
fn request(old: &Value, context: &FixContext<'_>) -> Result<Value> {
    let is_usable = |addr: std::net::IpAddr| addr.is_unspecified() || context.system.holds(addr);
    let held = |key: &str| old[key].as_str().filter(|text| address_of(text).is_some_and(is_usable));
    let advertise =
        context.advertise.as_deref().or_else(|| held("AdvertiseAddr")).or_else(|| held("LocalAddr"));
    let advertise = advertise.ok_or_else(|| {
        let why = "this host does not have the address of the saved manager: give it that address, so that the workers \
                   find it, or name another one with --advertise-addr";
        FixError::Refused(why.into())
    })?;
    ensure_advertisable(advertise, context)?;
    Ok(json!({
        "ForceNewCluster": true,
        "AdvertiseAddr": advertise,
        "ListenAddr": held("ListenAddr").unwrap_or("0.0.0.0:2377"),
        "DataPathAddr": held("DataPathAddr").unwrap_or_default(),
        "DataPathPort": old["DataPathPort"].as_u64().unwrap_or(0),
    }))
}

impl Change for StateInstall {
    fn describe(&self) -> String {
        format!("replace {} with the backup", self.place.display())
    }

    fn describe_revert(&self) -> String {
        format!("restore {} and restart dockerd", self.place.display())
    }

    fn level(&self) -> Level {
        Level::Destructive
    }

    fn settles_within(&self) -> Duration {
        Duration::ZERO
    }

    async fn apply(&self, _saved: &Path, context: &FixContext<'_>) -> Result<()> {
        // Without this file the engine dials no manager, whatever interrupts the restore.
        context.system.remove_file(&self.from.join(DOCKER_STATE))?;
        context.system.install_tree(&self.from, &self.place)
    }

    async fn is_applied(&self, _context: &FixContext<'_>) -> Result<bool> {
        // It is never the last operation, so an interruption here is rolled back.
        Ok(false)
    }

    async fn revert(&self, saved: &Path, context: &FixContext<'_>) -> Result<()> {
        engine::stop(context)?;
        // A host without a swarm state gets an empty one.
        context.system.create_directory(&saved.join(COPY))?;
        context.system.install_tree(&saved.join(COPY), &self.place)
    }
}

impl Change for Revive {
    fn describe(&self) -> String {
        format!(
            "docker swarm init --force-new-cluster --advertise-addr {}",
            text(&self.request["AdvertiseAddr"])
        )
    }

    fn describe_revert(&self) -> String {
        "nothing: the previous swarm state replaces it".into()
    }

    fn level(&self) -> Level {
        Level::Destructive
    }

    fn reversal(&self) -> Reversal {
        Reversal::Unneeded
    }

    fn settles_within(&self) -> Duration {
        Duration::ZERO
    }

    fn needs_engine(&self) -> bool {
        true
    }

    async fn apply(&self, _saved: &Path, context: &FixContext<'_>) -> Result<()> {
        context.change(Method::POST, "/swarm/init", &self.request).await?;
        new_cluster::settle(context).await
    }

    async fn is_applied(&self, context: &FixContext<'_>) -> Result<bool> {
        Ok(context.get("/nodes").await.is_ok())
    }

    async fn revert(&self, _saved: &Path, _context: &FixContext<'_>) -> Result<()> {
        Ok(())
    }
}
