//! Leaving a swarm, joining one, and restoring the swarm state of the engine.

use super::{Change, Operation, Planned, Reversal, engine, items, swarm_state, text};
use crate::error::{FixError, Result};
use crate::lasting::Expiry;
use crate::{FixContext, Level};
use hyper::Method;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::time::Duration;
use swarm_collect::with_port;
use swarm_facts::join::{RootCa, TlsHandshake, Token};
use swarm_facts::swarm::GOSSIP_PORT;
use swarm_model::remedies::rejoin::role_name;

/// The name of the copy of the swarm state beside the journal.
pub(crate) const COPY: &str = "swarm";
/// The name of a copy of the swarm state that a rollback replaces.
const REPLACED: &str = "replaced-swarm";
/// How long a manager may take to answer a TLS handshake.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);
/// The file below the swarm state in which an engine records how it joined: without it, it starts in no swarm.
pub(super) const DOCKER_STATE: &str = "docker-state.json";
/// The certificate of the node, below the swarm state.
const CERTIFICATE: &str = "certificates/swarm-node.crt";
/// A database that a worker's engine writes all the time and creates where it is missing.
pub(crate) const TASKS: &str = "worker/tasks.db";
/// How long an engine that left may hold the gossip port before it is restarted.
const PORT_RELEASE_TIMEOUT: Duration = Duration::from_secs(60);
/// The default listen address of an engine.
const LISTEN: &str = "0.0.0.0:2377";
const SETTLE_TIMEOUT: Duration = Duration::from_secs(90);

/// A manager is unlocked.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Unlock {}

/// The swarm state is copied beside the journal. It holds keys, so that the copy is readable for root alone.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct StateCopy {
    pub(super) from: PathBuf,
    /// A file that is left out.
    except: Option<String>,
}

/// An engine that is stopped is made to start in no swarm; its swarm state stays.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Forget {
    state: PathBuf,
}

/// This node leaves its swarm.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Leave {
    force: bool,
    state: PathBuf,
}

/// This node joins a swarm; the request without the token.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Join {
    pub(super) request: Value,
}

/// A swarm is created here.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Init {
    pub(super) request: Value,
}

/// What an engine recorded when its swarm was created or joined; null where it recorded nothing.
pub(super) fn recorded(info: &Value, context: &FixContext<'_>) -> Value {
    json_file(&swarm_state(info).join(DOCKER_STATE), context)
}

pub(super) fn json_file(path: &Path, context: &FixContext<'_>) -> Value {
    let bytes = context.system.read(path).ok().flatten().unwrap_or_default();
    serde_json::from_slice(&bytes).unwrap_or_default()
}

/// The managers other than this node that the engine lists or recorded, as address and port.
pub(super) fn known_managers(info: &Value, context: &FixContext<'_>) -> Vec<String> {
    let file = json_file(&swarm_state(info).join("state.json"), context);
    let others = |list: &Value, id: &str, addr: &str| -> Vec<String> {
        let others = items(list).filter(|manager| manager[id] != info["Swarm"]["NodeID"]);
        others
            .filter_map(|manager| manager[addr].as_str().map(str::to_owned))
            .collect()
    };
    let mut all = others(&info["Swarm"]["RemoteManagers"], "NodeID", "Addr");
    for addr in others(&file, "node_id", "addr") {
        if !all.contains(&addr) {
            all.push(addr);
        }
    }
    all
}

pub(super) fn plan_unlock(planned: &mut Planned, context: &FixContext<'_>) -> Result<()> {
    if context.key.is_none() {
        let why = "there is no unlock key; it is read from the terminal, or from standard input with --key-stdin";
        return Err(FixError::Refused(why.into()));
    }
    let advice = "turn autolock off if you can do without its protection; otherwise unlock after each restart";
    planned.expiries.push(Expiry::at_reboot(advice, Vec::new()));
    planned.push(Operation::Unlock(Unlock {}));
    Ok(())
}

/// Plans to copy the state of a manager while dockerd is stopped, and what else needs a stopped engine.
pub(super) fn plan_backup(
    planned: &mut Planned,
    info: &Value,
    also: Option<Operation>,
    context: &FixContext<'_>,
) -> Result<()> {
    engine::plan(planned, engine::Action::Stop, context)?;
    planned.push(state_copy(info));
    planned.operations.extend(also);
    engine::plan_start_after_stop(planned, context)
}

pub(super) fn state_copy(info: &Value) -> Operation {
    Operation::StateCopy(StateCopy {
        from: swarm_state(info),
        except: None,
    })
}

/// A copy that is made while dockerd runs.
pub(super) fn live_state_copy(info: &Value) -> Operation {
    Operation::StateCopy(StateCopy {
        from: swarm_state(info),
        except: Some(TASKS.into()),
    })
}

pub(super) fn forget(info: &Value) -> Operation {
    Operation::Forget(Forget {
        state: swarm_state(info),
    })
}

pub(super) async fn plan_leave(
    planned: &mut Planned,
    force: bool,
    context: &FixContext<'_>,
) -> Result<()> {
    let info = context.get("/info").await?;
    let state = swarm_state(&info);
    if context.system.is_directory(&state.join("raft")) {
        plan_backup(planned, &info, None, context)?;
    } else {
        // A rollback stops dockerd.
        engine::argv(engine::Action::Stop, context)?;
        planned.push(live_state_copy(&info));
    }
    planned.notes.push(format!(
        "dockerd is restarted if it fails to leave in time, or still holds {GOSSIP_PORT}/tcp {} s later.",
        PORT_RELEASE_TIMEOUT.as_secs()
    ));
    planned.push(Operation::Leave(Leave { force, state }));
    Ok(())
}

pub(super) async fn plan_join(
    planned: &mut Planned,
    advertise: Option<&str>,
    as_manager: bool,
    availability: &str,
    context: &FixContext<'_>,
) -> Result<()> {
    let info = context.get("/info").await?;
    let token = context.token.as_ref().ok_or_else(|| {
        FixError::Refused(format!(
            "there is no join token; it is read from the terminal, or from standard input with --token-stdin. A \
             manager prints it: docker swarm join-token -q {}",
            role_name(as_manager)
        ))
    })?;
    let Token::Valid { root_ca, .. } = swarm_facts::parse::token(token.0.trim()) else {
        return Err(FixError::Refused("the join token is malformed".into()));
    };
    if let Some(advertise) = advertise {
        ensure_advertisable(advertise, context)?;
    }
    let manager = manager_of_token(&root_ca, &info, context).await?;
    let old = recorded(&info, context);
    let held = |key: &str| {
        old[key]
            .as_str()
            .filter(|text| address_of(text).is_some_and(|addr| context.system.holds(addr)))
    };
    let advertise = advertise.or_else(|| held("AdvertiseAddr"));
    let request = json!({
        "RemoteAddrs": [manager],
        "ListenAddr": old["ListenAddr"].as_str().unwrap_or(LISTEN),
        "AdvertiseAddr": advertise.unwrap_or_default(),
        "DataPathAddr": held("DataPathAddr").unwrap_or_default(),
        "Availability": availability,
    });
    planned.push(Operation::Join(Join { request }));
    Ok(())
}

impl Planned {
    /// Lets the worker with this ID leave, and join the manager of the context.
    pub(crate) async fn rejoin(
        &mut self,
        id: &str,
        availability: &str,
        context: &FixContext<'_>,
    ) -> Result<()> {
        let info = context.get("/info").await?;
        // An engine that has not reached a manager since its start reports no ID.
        let certificate = context
            .system
            .read(&swarm_state(&info).join(CERTIFICATE))?
            .unwrap_or_default();
        let is_that_worker = swarm_facts::parse::certificate_of_pem(&certificate)
            .is_ok_and(|own| own.common_name == id && own.unit == "swarm-worker");
        if !is_that_worker {
            return Err(FixError::Refused(format!(
                "{} is not the worker {id}",
                context.here
            )));
        }
        plan_leave(self, false, context).await?;
        plan_join(self, None, false, availability, context).await
    }
}

pub(super) async fn plan_init(
    planned: &mut Planned,
    advertise: &str,
    context: &FixContext<'_>,
) -> Result<()> {
    ensure_advertisable(advertise, context)?;
    let info = context.get("/info").await?;
    let old = recorded(&info, context);
    let request = json!({
        "ListenAddr": old["ListenAddr"].as_str().unwrap_or(LISTEN),
        "AdvertiseAddr": advertise,
        "Spec": {},
    });
    planned.push(Operation::Init(Init { request }));
    Ok(())
}

/// Refuses an advertise address that no other node can reach.
pub(super) fn ensure_advertisable(advertise: &str, context: &FixContext<'_>) -> Result<()> {
    let Some(addr) = address_of(advertise) else {
        return Ok(());
    };
    let local_only = match addr {
        IpAddr::V4(addr) => addr.is_link_local() || addr.is_loopback() || addr.is_unspecified(),
        IpAddr::V6(addr) => {
            addr.is_unicast_link_local() || addr.is_loopback() || addr.is_unspecified()
        }
    };
    if local_only {
        return Err(FixError::Refused(format!(
            "other nodes cannot reach the address {addr}"
        )));
    }
    if context.system.holds(addr) {
        Ok(())
    } else {
        Err(FixError::Refused(format!(
            "this host does not have the address {addr}"
        )))
    }
}

/// The first manager that answers and belongs to the swarm of the token.
async fn manager_of_token(
    digest: &str,
    info: &Value,
    context: &FixContext<'_>,
) -> Result<SocketAddr> {
    let mut why = "this node knows no other manager; name one with --manager ADDRESS".to_owned();
    let known = match &context.manager {
        Some(named) => vec![named.clone()],
        None => known_managers(info, context),
    };
    for named in known {
        let Ok(addr) = with_port(&named).parse::<SocketAddr>() else {
            why = format!("{named} is not an IP address");
            continue;
        };
        why = match context.system.greet(addr, HANDSHAKE_TIMEOUT).await {
            TlsHandshake::Tls(answer) => match answer.root_ca {
                RootCa::Returned { digest: theirs, .. } if theirs == digest => return Ok(addr),
                RootCa::Returned { .. } => {
                    format!("the join token is not for the swarm of the manager at {addr}")
                }
                RootCa::Unavailable { what } => {
                    format!("the manager at {addr} does not send its root CA: {what}")
                }
            },
            TlsHandshake::NoTls { what } => {
                format!("the manager at {addr} does not answer: {what}")
            }
        };
    }
    Err(FixError::Refused(why))
}

/// The address of `10.0.0.1`, `10.0.0.1:2377` or `[::1]:2377`; the name of an interface has none.
pub(super) fn address_of(text: &str) -> Option<IpAddr> {
    text.parse::<SocketAddr>()
        .map(|addr| addr.ip())
        .or_else(|_| text.parse())
        .ok()
}

/// Waits until the engine that left has released the gossip port: one that joins before has no networks in its swarm.
async fn gossip_ends(context: &FixContext<'_>) -> Result<()> {
    let deadline = context.system.uptime() + PORT_RELEASE_TIMEOUT;
    while context.system.uptime() < deadline {
        if context.system.can_bind(GOSSIP_PORT).is_ok() {
            return Ok(());
        }
        context.ensure_not_interrupted().await?;
        context.system.sleep(Duration::from_millis(100)).await;
    }
    // Older engines never close the port if their last gossip message takes over a second (libnetwork, `clusterLeave`).
    engine::restart(context).await?;
    context.system.can_bind(GOSSIP_PORT).map_err(|error| {
        FixError::Failed(format!(
            "{GOSSIP_PORT}/tcp is still in use after a restart of dockerd ({error}); find the program with: ss -ltnp"
        ))
    })
}

/// Restores the copied swarm state, unless the node still is the one of the copy.
pub(super) async fn restore(place: &Path, saved: &Path, context: &FixContext<'_>) -> Result<()> {
    let copy = saved.join(COPY);
    let certificate = |of: &Path| context.system.read(&of.join(CERTIFICATE)).ok().flatten();
    let same_node = certificate(place).is_some() && certificate(place) == certificate(&copy);
    let recorded = context.system.read(&place.join(DOCKER_STATE))?.is_some();
    let info = context.get("/info").await.ok();
    let outside = info.is_some_and(|info| info["Swarm"]["LocalNodeState"] == "inactive");
    if same_node && recorded && !outside {
        return Ok(());
    }
    engine::argv(engine::Action::Stop, context)?;
    engine::stop(context)?;
    // What is replaced is saved first, and only once.
    let replaced = saved.join(REPLACED);
    if context.system.is_directory(place) && !context.system.is_directory(&replaced) {
        context.system.copy_tree(place, &replaced, None)?;
    }
    context.system.install_tree(&copy, place)?;
    engine::start(context).await
}

async fn local_state(context: &FixContext<'_>) -> Result<String> {
    Ok(text(&context.get("/info").await?["Swarm"]["LocalNodeState"]).to_owned())
}

impl Change for Unlock {
    fn describe(&self) -> String {
        "unlock the manager".into()
    }

    fn describe_revert(&self) -> String {
        "nothing: the manager stays unlocked".into()
    }

    fn level(&self) -> Level {
        Level::Safe
    }

    fn reversal(&self) -> Reversal {
        Reversal::Unneeded
    }

    fn settles_within(&self) -> Duration {
        SETTLE_TIMEOUT
    }

    fn needs_engine(&self) -> bool {
        true
    }

    async fn apply(&self, _saved: &Path, context: &FixContext<'_>) -> Result<()> {
        let key = context
            .key
            .as_ref()
            .map(|key| key.0.trim())
            .unwrap_or_default();
        context
            .change(Method::POST, "/swarm/unlock", &json!({"UnlockKey": key}))
            .await
    }

    async fn is_applied(&self, context: &FixContext<'_>) -> Result<bool> {
        Ok(local_state(context).await? != "locked")
    }

    async fn revert(&self, _saved: &Path, _context: &FixContext<'_>) -> Result<()> {
        Ok(())
    }
}

impl Change for StateCopy {
    fn describe(&self) -> String {
        format!("copy {} beside the receipt", self.from.display())
    }

    fn describe_revert(&self) -> String {
        "nothing: the copy stays".into()
    }

    fn level(&self) -> Level {
        Level::Safe
    }

    fn reversal(&self) -> Reversal {
        Reversal::Unneeded
    }

    fn settles_within(&self) -> Duration {
        Duration::from_secs(5)
    }

    async fn apply(&self, saved: &Path, context: &FixContext<'_>) -> Result<()> {
        context
            .system
            .copy_tree(&self.from, &saved.join(COPY), self.except.as_deref())
    }

    async fn is_applied(&self, _context: &FixContext<'_>) -> Result<bool> {
        Ok(true)
    }

    async fn revert(&self, _saved: &Path, _context: &FixContext<'_>) -> Result<()> {
        Ok(())
    }
}

impl Change for Forget {
    fn describe(&self) -> String {
        format!("remove {}", self.state.join(DOCKER_STATE).display())
    }

    fn describe_revert(&self) -> String {
        format!("restore {} and restart dockerd", self.state.display())
    }

    fn level(&self) -> Level {
        Level::Destructive
    }

    fn settles_within(&self) -> Duration {
        Duration::from_secs(5)
    }

    async fn apply(&self, _saved: &Path, context: &FixContext<'_>) -> Result<()> {
        context.system.remove_file(&self.state.join(DOCKER_STATE))
    }

    async fn is_applied(&self, _context: &FixContext<'_>) -> Result<bool> {
        // The engine writes the file again as soon as it is in a swarm.
        Ok(true)
    }

    async fn revert(&self, saved: &Path, context: &FixContext<'_>) -> Result<()> {
        restore(&self.state, saved, context).await
    }
}

impl Leave {
    fn has_raft_log(&self, context: &FixContext<'_>) -> bool {
        context.system.is_directory(&self.state.join("raft"))
    }

    /// Deletes what makes a worker a member. The engine gives up after 15 s if a task hangs, as it does on a node whose
    /// gossip cannot start (moby `noderunner.go`). The receipt has a copy of these files.
    async fn leave_while_stopped(&self, context: &FixContext<'_>) -> Result<()> {
        engine::stop(context)?;
        for file in [
            DOCKER_STATE,
            "state.json",
            CERTIFICATE,
            "certificates/swarm-node.key",
            "certificates/swarm-root-ca.crt",
            TASKS,
        ] {
            let path = self.state.join(file);
            if context.system.size(&path).is_some() {
                context.system.remove_file(&path)?;
            }
        }
        engine::start(context).await
    }
}

impl Change for Leave {
    fn describe(&self) -> String {
        if self.force {
            "docker swarm leave --force".into()
        } else {
            "docker swarm leave".into()
        }
    }

    fn describe_revert(&self) -> String {
        format!("restore {} and restart dockerd", self.state.display())
    }

    fn level(&self) -> Level {
        Level::Destructive
    }

    fn settles_within(&self) -> Duration {
        SETTLE_TIMEOUT
    }

    fn needs_engine(&self) -> bool {
        true
    }

    async fn apply(&self, _saved: &Path, context: &FixContext<'_>) -> Result<()> {
        let path = format!("/swarm/leave?force={}", self.force);
        match context.change(Method::POST, &path, &Value::Null).await {
            Ok(()) => gossip_ends(context).await,
            Err(error) if error.is_deadline_of_engine() && !self.has_raft_log(context) => {
                self.leave_while_stopped(context).await
            }
            Err(error) => Err(error),
        }
    }

    async fn is_applied(&self, context: &FixContext<'_>) -> Result<bool> {
        Ok(local_state(context).await? == "inactive")
    }

    async fn revert(&self, saved: &Path, context: &FixContext<'_>) -> Result<()> {
        restore(&self.state, saved, context).await
    }
}

impl Change for Join {
    fn describe(&self) -> String {
        let advertise = text(&self.request["AdvertiseAddr"]);
        let flag = if advertise.is_empty() {
            String::new()
        } else {
            format!(" --advertise-addr {advertise}")
        };
        format!(
            "docker swarm join{flag} {} (with the given token)",
            text(&self.request["RemoteAddrs"][0])
        )
    }

    fn describe_revert(&self) -> String {
        "nothing: the previous swarm state replaces it".into()
    }

    fn level(&self) -> Level {
        Level::Destructive
    }

    /// The operation that left the swarm before restores its state.
    fn reversal(&self) -> Reversal {
        Reversal::Unneeded
    }

    fn settles_within(&self) -> Duration {
        SETTLE_TIMEOUT
    }

    fn needs_engine(&self) -> bool {
        true
    }

    async fn apply(&self, _saved: &Path, context: &FixContext<'_>) -> Result<()> {
        let token = context
            .token
            .as_ref()
            .map(|token| token.0.trim())
            .unwrap_or_default();
        let mut request = self.request.clone();
        request["JoinToken"] = token.into();
        context.change(Method::POST, "/swarm/join", &request).await
    }

    async fn is_applied(&self, context: &FixContext<'_>) -> Result<bool> {
        Ok(local_state(context).await? == "active")
    }

    async fn revert(&self, _saved: &Path, _context: &FixContext<'_>) -> Result<()> {
        Ok(())
    }
}

impl Change for Init {
    fn describe(&self) -> String {
        if self.request["ForceNewCluster"] == true {
            "docker swarm init --force-new-cluster (accepts the expired certificate)".into()
        } else {
            format!(
                "docker swarm init --advertise-addr {}",
                text(&self.request["AdvertiseAddr"])
            )
        }
    }

    fn describe_revert(&self) -> String {
        "nothing: the previous swarm state replaces it".into()
    }

    fn level(&self) -> Level {
        Level::Destructive
    }

    /// The operation that left the swarm before restores its state.
    fn reversal(&self) -> Reversal {
        Reversal::Unneeded
    }

    fn settles_within(&self) -> Duration {
        SETTLE_TIMEOUT
    }

    fn needs_engine(&self) -> bool {
        true
    }

    async fn apply(&self, _saved: &Path, context: &FixContext<'_>) -> Result<()> {
        context
            .change(Method::POST, "/swarm/init", &self.request)
            .await
    }

    async fn is_applied(&self, context: &FixContext<'_>) -> Result<bool> {
        Ok(local_state(context).await? == "active")
    }

    async fn revert(&self, _saved: &Path, _context: &FixContext<'_>) -> Result<()> {
        Ok(())
    }
}
