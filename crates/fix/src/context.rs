//! The host that a fix runs on, with the options and secrets that its operations need.

use crate::api::services_of;
use crate::error::{FixError, Result};
use crate::signals::Interrupts;
use crate::system::{Identity, System};
use hyper::Method;
use serde_json::Value;
use std::cell::{OnceCell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::Duration;
use swarm_collect::Secret;
use swarm_diagnosis::judge::Diagnosis;
use swarm_facts::{GapReason, NodeName};

/// Passed to every operation while it is planned, applied or reverted.
pub struct FixContext<'a> {
    pub(crate) system: &'a dyn System,
    /// The name of this host.
    pub(crate) here: NodeName,
    /// The ID of the swarm, if it is known.
    pub(crate) cluster: Option<String>,
    /// The engine and the host as they were examined.
    pub(crate) identity: Identity,
    pub(crate) interrupts: Interrupts,
    /// The unlock key for a manager or a backup that is locked now.
    pub key: Option<Secret>,
    /// The token with which the node joins a swarm.
    pub token: Option<Secret>,
    /// The unlock key for this manager, if a fix is going to restart it and so lock it. Set once the key is known to be right.
    pub(crate) restart_key: OnceCell<Secret>,
    /// `--manager`: the address of the manager to join.
    pub(crate) manager_addr: Option<String>,
    /// `--lost`: the addresses of the managers that the user has declared lost.
    pub(crate) lost_addresses: Vec<String>,
    /// The hosts that were seen to have left the swarm.
    pub(crate) departed: Vec<std::net::IpAddr>,
    /// `--compare`: the bundles of other managers.
    pub(crate) bundles_to_compare: Vec<PathBuf>,
    /// `--advertise-addr`.
    pub(crate) advertise_addr: Option<String>,
    /// The services that had a task on this node before anything was changed. `None` if the engine was down.
    pub(crate) ran_here: Option<BTreeSet<String>>,
    pub(crate) moved_tags: RefCell<MovedTags>,
}

/// For a tag and the ID of a local image, whether the registry has another image now, or why that is unknown.
pub(crate) type MovedTags = BTreeMap<(String, String), std::result::Result<bool, String>>;

impl<'a> FixContext<'a> {
    /// Records the identity of the engine, and the services that run on it.
    pub async fn new(system: &'a dyn System, here: NodeName, interrupts: Interrupts) -> Self {
        let identity = system.identity().await;
        let cluster = identity.known_cluster().map(str::to_owned);
        let mut context = Self {
            system,
            here,
            cluster,
            identity,
            interrupts,
            key: None,
            token: None,
            restart_key: OnceCell::new(),
            manager_addr: None,
            lost_addresses: Vec::new(),
            departed: Vec::new(),
            bundles_to_compare: Vec::new(),
            advertise_addr: None,
            ran_here: None,
            moved_tags: RefCell::default(),
        };
        let has_engine_answered = context.identity.node_id.is_some();
        if has_engine_answered {
            context.ran_here = context.local_services().await;
        }
        context
    }

    /// Binds the context to the engine as it was examined just now.
    pub(crate) async fn renew(&mut self, diagnosis: &Diagnosis) {
        self.identity = self.system.identity().await;
        self.cluster.clone_from(&diagnosis.header.cluster_id);
    }

    /// The services that have a running container on this node. `None` if the engine does not list them.
    pub(crate) async fn local_services(&self) -> Option<BTreeSet<String>> {
        let containers = self.get("/containers/json").await.ok()?;
        Some(services_of(&containers))
    }

    pub(crate) async fn get(&self, path: &str) -> Result<Value> {
        self.system.api(Method::GET, path, &Value::Null).await
    }

    /// Like [`Self::get`], but returns `None` if the object does not exist.
    pub(crate) async fn find(&self, path: &str) -> Result<Option<Value>> {
        match self.get(path).await {
            Err(FixError::Api {
                why: GapReason::Refused { status: 404, .. },
                ..
            }) => Ok(None),
            answer => answer.map(Some),
        }
    }

    pub(crate) async fn change(&self, method: Method, path: &str, body: &Value) -> Result<()> {
        self.system.api(method, path, body).await.map(drop)
    }

    /// Sleeps, but fails as soon as a signal arrives.
    pub(crate) async fn pause(&self, time: Duration) -> Result<()> {
        Ok(self
            .interrupts
            .unless_interrupted(self.system.sleep(time))
            .await?)
    }

    pub(crate) async fn ensure_not_interrupted(&self) -> Result<()> {
        // Signals are received only while this task yields.
        tokio::task::yield_now().await;
        match self.interrupts.caught() {
            Some(signal) => Err(FixError::Interrupted(signal)),
            None => Ok(()),
        }
    }

    /// Refuses if the engine is not the one that was examined. Returns its current identity.
    pub(crate) async fn ensure_same_engine(&self) -> Result<Identity> {
        let now = self.system.identity().await;
        let has_changed = now.boot_id != self.identity.boot_id
            || now.machine_id != self.identity.machine_id
            || is_known_to_differ(&now.node_id, &self.identity.node_id)
            || is_known_to_differ(&now.cluster_id, &self.identity.cluster_id);
        if has_changed {
            return Err(FixError::Refused(
                "the engine is not the one that was examined; run it again".into(),
            ));
        }
        Ok(now)
    }
}

fn is_known_to_differ(new: &Option<String>, old: &Option<String>) -> bool {
    new.is_some() && old.is_some() && new != old
}
