//! Re-creating a cluster from the raft log of one manager (`--force-new-cluster`): when it is allowed, and how.

use super::lost_managers::ensure_all_lost;
use super::membership::{COPY, Init, Unlock, forget, known_managers, plan_backup, recorded};
use super::revival::{Managers, remembered_managers};
use super::{Change, Operation, Planned, Reversal, engine, gossip, items, raft_compare, swarm_state, text};
use crate::error::{FixError, Result};
use crate::raft::node_key;
use crate::{FixContext, Level};
use hyper::Method;
use model::shell_quote;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

/// The pause between two attempts.
const PAUSE: Duration = Duration::from_millis(300);
/// How long the new cluster may take to have a leader.
const LEADER: Duration = Duration::from_secs(60);
const LOCKED: &str = "autolock is on in this swarm, and a new cluster takes no unlock key: Docker refuses to load the \
                      encrypted state and leaves the engine in no swarm until it is restarted and unlocked; restore \
                      managers instead, or run `swarm-doctor backup` and then `swarm-doctor restore`, which takes the key";

/// The cluster is re-created.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct NewCluster {}

pub(super) async fn plan(planned: &mut Planned, context: &FixContext<'_>) -> Result<()> {
    let info = context.get("/info").await?;
    if info["Swarm"]["ControlAvailable"] != true {
        return Err(FixError::Refused("this node is not a running manager".into()));
    }
    if context.get("/nodes").await.is_ok() {
        return Err(FixError::Refused("the swarm has a leader: --force-new-cluster is refused".into()));
    }
    planned.notes.extend(ensure_no_live_manager(&info, context).await?);
    if is_autolocked(&info, context) {
        return Err(FixError::Refused(LOCKED.into()));
    }
    planned.notes.push(raft_compare::ensure_newest(&info, context).await?);
    planned.notes.extend(root_ca_warning(&info, context));
    plan_backup(planned, &info, None, context)?;
    planned.notes.push(
        "If gossip or the overlay networks do not work in the new cluster, dockerd is restarted.".into(),
    );
    planned.push(Operation::NewCluster(NewCluster {}));
    Ok(())
}

/// Plans to let the only manager, whose swarm component does not run, accept its expired certificate and renew it.
pub(super) async fn plan_renewal(planned: &mut Planned, context: &FixContext<'_>) -> Result<()> {
    let info = context.get("/info").await?;
    if info["Swarm"]["LocalNodeState"] != "error" {
        return Err(FixError::Refused("the swarm component of this engine runs".into()));
    }
    // An engine whose swarm component does not run has no node id to exclude itself by.
    let is_own = |addr: &String| addr.parse::<SocketAddr>().is_ok_and(|addr| context.system.holds(addr.ip()));
    if let Some(other) = known_managers(&info, context).iter().find(|addr| !is_own(addr)) {
        return Err(FixError::Refused(format!(
            "another manager is known at {other}: join its swarm instead"
        )));
    }
    if is_autolocked(&info, context) {
        return Err(FixError::Refused(LOCKED.into()));
    }
    let request = init_request(&info, context)?;
    planned.notes.extend(root_ca_warning(&info, context));
    plan_backup(planned, &info, Some(forget(&info)), context)?;
    planned.push(Operation::Init(Init { request }));
    Ok(())
}

/// Refuses while another manager may return with the old cluster: two clusters would run the same services.
async fn ensure_no_live_manager(info: &Value, context: &FixContext<'_>) -> Result<Vec<String>> {
    let known = known_managers(info, context);
    let notes =
        ensure_all_lost(&known.iter().filter_map(|addr| addr.parse().ok()).collect(), context).await?;
    raft_compare::ensure_newest(info, context).await?;
    Ok(notes)
}

/// Whether the key of this node is encrypted, as it is with autolock.
fn is_autolocked(info: &Value, context: &FixContext<'_>) -> bool {
    let key = context.system.read(&swarm_state(info).join(node_key::PATH));
    key.ok().flatten().is_some_and(|key| node_key::is_locked(&key))
}

/// A note for the plan if the root CA cannot be kept for certain.
fn root_ca_warning(info: &Value, context: &FixContext<'_>) -> Option<String> {
    let error = context.system.forced_rotations(&swarm_state(info)).err()?;
    Some(format!("The root CA and the join tokens will change if the CA was ever rotated ({error})."))
}

/// The request that re-creates the cluster with the addresses that the engine recorded: without them, it would use its
/// defaults.
fn init_request(info: &Value, context: &FixContext<'_>) -> Result<Value> {
    let old = recorded(info, context);
    if old.is_null() {
        return Err(FixError::Refused("docker-state.json of this engine cannot be read".into()));
    }
    // Any other count than the swarm's own starts a rotation of the root CA. The plan warns if the count is unknown.
    let rotations = context.system.forced_rotations(&swarm_state(info)).unwrap_or(0);
    let mut body = json!({"ForceNewCluster": true, "Spec": {"CAConfig": {"ForceRotate": rotations}}});
    for key in ["ListenAddr", "AdvertiseAddr", "DataPathAddr", "DataPathPort"] {
        if !old[key].is_null() {
            body[key] = old[key].clone();
        }
    }
    Ok(body)
}

impl Change for NewCluster {
    fn describe(&self) -> String {
        "docker swarm init --force-new-cluster: re-create the cluster from the raft log of this manager"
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

    async fn apply(&self, _saved: &Path, context: &FixContext<'_>) -> Result<()> {
        let info = context.get("/info").await?;
        // Another manager may have returned while the state was copied.
        ensure_no_live_manager(&info, context).await?;
        let mut body = init_request(&info, context)?;
        if let Some(advertise) = &context.advertise {
            body["AdvertiseAddr"] = advertise.as_str().into();
        }
        context.change(Method::POST, "/swarm/init", &body).await?;
        settle(context).await
    }

    async fn is_applied(&self, context: &FixContext<'_>) -> Result<bool> {
        Ok(context.get("/nodes").await.is_ok())
    }

    async fn revert(&self, _saved: &Path, _context: &FixContext<'_>) -> Result<()> {
        // It is called only where it did not take effect.
        Ok(())
    }
}

/// Waits until a new cluster has a leader and its networks.
pub(super) async fn settle(context: &FixContext<'_>) -> Result<()> {
    wait_for_leader(context).await?;
    if gossip::wait(context).await.is_ok() {
        return Ok(());
    }
    // The cluster exists by now, so no error from here on may count as a refusal.
    let failed =
        |error| FixError::Failed(format!("the new cluster exists, and dockerd had to be restarted: {error}"));
    engine::restart(context).await.map_err(failed)?;
    // A restored manager with autolock starts locked.
    if context.key.is_some() && !(Unlock {}).is_applied(context).await.map_err(failed)? {
        Unlock {}.apply(Path::new(""), context).await.map_err(failed)?;
    }
    wait_for_leader(context).await.map_err(failed)?;
    gossip::wait(context).await.map_err(failed)
}

async fn wait_for_leader(context: &FixContext<'_>) -> Result<()> {
    let deadline = context.system.uptime() + LEADER;
    loop {
        match context.get("/services").await {
            Ok(_) => return Ok(()),
            Err(error) if context.system.uptime() >= deadline => {
                return Err(FixError::Failed(format!("the new cluster has no leader: {error}")));
            }
            Err(_) => context.system.sleep(PAUSE).await,
        }
    }
}

/// What is left to do after the cluster was re-created, node by node; `saved` is the directory of the receipt.
pub(crate) async fn aftermath(saved: &Path, context: &FixContext<'_>) -> Result<Vec<String>> {
    let (saved, info, here) = (saved.join(COPY), context.get("/info").await?, &context.here);
    let mut lines = rejoining(&remembered_managers(&saved, context), context).await?;
    lines.push("As long as no node has joined, this restores the previous state:".into());
    let commands = restore_commands(&swarm_state(&info), &saved, context)?;
    lines.extend(commands.into_iter().map(|command| format!("on {here}: {command}")));
    Ok(lines)
}

/// How the other nodes come back into a new cluster, given the managers of the old one.
pub(crate) async fn rejoining(managers: &Managers, context: &FixContext<'_>) -> Result<Vec<String>> {
    let (info, nodes) = (context.get("/info").await?, context.get("/nodes").await?);
    let services = terminal::text::count(items(&context.get("/services").await?).count(), "service");
    let own = text(&info["Swarm"]["NodeID"]);
    let advertised = text(&info["Swarm"]["NodeAddr"]);
    let here = &context.here;
    let raft = items(&nodes).find(|node| node["ID"] == own).map(|node| text(&node["ManagerStatus"]["Addr"]));
    let raft = raft.unwrap_or_default();
    let reachable = raft.parse::<SocketAddr>().is_ok_and(|addr| context.system.holds(addr.ip()));
    let mut lines = vec![format!("The new cluster has one manager, {here} at {advertised}, and {services}.")];
    // Raft keeps the old address permanently, and tells each node to dial it.
    if !reachable {
        lines.push(format!(
            "Raft still lists this manager at {raft}. Unless that address leads to this host, workers have no overlay \
             network and a second manager breaks the quorum: add the address before any node joins."
        ));
    }
    let (former, workers): (Vec<&Value>, Vec<&Value>) = items(&nodes)
        .filter(|node| node["ID"] != own)
        .partition(|node| managers.contains_key(text(&node["ID"])));
    if former.len() > 1 {
        lines.push(
            "Switch the former managers on one at a time, and let each leave before the next: two of them together form the \
             old cluster."
                .into(),
        );
    }
    let join_addr = if reachable { raft.to_owned() } else { format!("{advertised}:2377") };
    let workers_know_addr = managers.values().any(|addr| addr.to_string() == join_addr);
    let name = |node: &Value| shell_quote(text(&node["Description"]["Hostname"]));
    for node in former {
        let (name, id) = (name(node), text(&node["ID"]));
        lines.push(format!("on {name}: docker swarm leave --force"));
        lines.push(format!("on {here}: docker node rm --force {id}"));
        if reachable {
            lines.push(format!("on {here}: docker swarm join-token -q manager"));
            lines.push(format!("on {name}: docker swarm join --token TOKEN {raft}"));
        }
    }
    for node in workers {
        let name = name(node);
        lines.push(match workers_know_addr {
            true => format!(
                "{name} is a worker and reconnects by itself. If it does not, it leaves and joins again:"
            ),
            false => {
                format!("The worker {name} does not know the new address, so it has to leave and join again:")
            }
        });
        lines.push(format!("on {name}: docker swarm leave"));
        lines.push(format!("on {here}: docker swarm join-token -q worker"));
        lines.push(format!("on {name}: docker swarm join --token TOKEN {join_addr}"));
        // It joins with a new ID, and its old entry would stay Down.
        lines.extend(
            (!workers_know_addr).then(|| format!("on {here}: docker node rm --force {}", text(&node["ID"]))),
        );
    }
    Ok(lines)
}

/// The commands that replace the state by a copy of it.
fn restore_commands(place: &Path, saved: &Path, context: &FixContext<'_>) -> Result<[String; 5]> {
    let (place, saved) = (shell_quote(&place.to_string_lossy()), shell_quote(&saved.to_string_lossy()));
    let line = |action| engine::argv(action, context).map(|argv| argv.join(" "));
    Ok([
        line(engine::Action::Stop)?,
        // The folder itself stays, because it may be a mount point.
        format!("cp -a {place}/. {place}.new"),
        format!("find {place}/ -mindepth 1 -delete"),
        format!("cp -a {saved}/. {place}"),
        line(engine::Action::Start)?,
    ])
}
