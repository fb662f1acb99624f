//! A collection run, and the state that its collectors share.

use crate::engine::namespaces::{ForeignNamespaces, Scope};
use crate::host::{os, programs};
use crate::vantage::{Established, establish};
use crate::workloads::connections;
use crate::{
    Artifact, ArtifactLocation, Options, collect, engine, join_all, millis, secrets, spawn_detached,
};
use futures_util::future::{LocalBoxFuture, join};
use std::any::Any;
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::pin::pin;
use std::sync::OnceLock;
use std::time::{Duration, Instant};
use swarm_facts::Vantage;
use swarm_facts::artifact::{self, Id};
use swarm_facts::bundle::{ArtifactStatus, Bundle, Manifest};
use swarm_facts::link::Peer;
use swarm_facts::{Fact, FactGroup, GapReason, NodeName, Snapshot, Timestamp};
use tokio::sync::OnceCell;
use tracing::debug;

/// The longest chain of facts that wait for each other: answers of the engine, and the probes of the nodes that it names.
const LONGEST_CHAIN: [FactGroup; 8] = [
    FactGroup::Ping,
    FactGroup::Info,
    FactGroup::Networks,
    FactGroup::Containers,
    FactGroup::Nodes,
    FactGroup::Tasks,
    FactGroup::Probes,
    FactGroup::Overlays,
];

/// The other collectors start this much later than those of [`LONGEST_CHAIN`]. Otherwise the engine's first answers would be
/// read only after all of them have started their threads.
const HEAD_START: Duration = Duration::from_millis(4);

/// A collection run. It collects each fact group on first use, and caches the result.
pub struct Session {
    /// What to collect, and from where.
    pub options: Options,
    /// When the run began.
    pub taken: Timestamp,
    /// By how many seconds the local time of the examined machine is ahead of UTC.
    pub(crate) utc_offset_seconds: i32,
    pub(crate) began: Instant,
    /// The artifacts of each group, in the order of [`FactGroup::ALL`].
    collected: Vec<OnceCell<Vec<Artifact>>>,
    /// The facts that collectors have asked for, by [`Id`].
    parsed: Vec<OnceLock<Box<dyn Any + Send + Sync>>>,
    engine: OnceCell<Result<engine::api::Engine, GapReason>>,
    /// The engine's list of running containers.
    pub(crate) running: OnceCell<Result<Vec<u8>, GapReason>>,
    /// What the run can see of the engine's host.
    pub vantage: Vantage,
    foreign: ForeignNamespaces,
    pub(crate) requests: OnceCell<connections::request::Outcomes>,
    pub(crate) directory: OnceCell<std::sync::Arc<connections::Directory>>,
    pub(crate) secrets: secrets::KnownSecrets,
    /// The nodes to probe, and those that are not probed because the swarm is large.
    peers: OnceCell<(Vec<Peer>, Vec<Peer>)>,
}

impl Session {
    /// Starts a run by finding out what it can see of the engine's host. Nothing is collected yet.
    pub async fn open(options: Options) -> Self {
        let began = Instant::now();
        let established = Box::pin(establish(&options)).await;
        Self {
            began,
            ..Self::at(established, options)
        }
    }

    pub(crate) fn at(established: Established, options: Options) -> Self {
        let Established {
            vantage,
            foreign,
            engine,
        } = established;

        let collected = FactGroup::ALL.iter().map(|_| OnceCell::new()).collect();
        let taken = Timestamp::now();
        Self {
            utc_offset_seconds: os::utc_offset(&options.root, taken),
            secrets: secrets::KnownSecrets::new(
                options
                    .request
                    .iter()
                    .chain(&options.listed_urls)
                    .chain(&options.masked_urls),
            ),
            options,
            taken,
            began: Instant::now(),
            collected,
            engine: OnceCell::new_with(engine),
            running: OnceCell::new(),
            vantage,
            foreign,
            requests: OnceCell::new(),
            directory: OnceCell::new(),
            parsed: Id::ALL.iter().map(|_| OnceLock::new()).collect(),
            peers: OnceCell::new(),
        }
    }

    /// Returns the artifacts of a fact group, which the first call collects.
    ///
    /// The future is boxed, because collectors call this for the facts that they need.
    pub fn artifacts(&self, need: FactGroup) -> LocalBoxFuture<'_, &[Artifact]> {
        Box::pin(async move {
            let cell = FactGroup::ALL
                .iter()
                .position(|other| *other == need)
                .and_then(|index| self.collected.get(index));
            let Some(cell) = cell else { return &[][..] };
            cell.get_or_init(|| self.collect_group(need)).await
        })
    }

    async fn collect_group(&self, need: FactGroup) -> Vec<Artifact> {
        let place = gap_location(need);
        if let Some(why) = crate::descriptors::shortage() {
            return vec![place.unavailable(why)];
        }
        let deadline = self.deadline_for(need);
        let ids = Id::ALL.iter().filter(|id| id.need() == need);
        let collectors = join_all(ids.map(|id| collect(*id, self)));

        let artifacts = match tokio::time::timeout(deadline, collectors).await {
            Ok(artifacts) => artifacts.into_iter().flatten().collect(),
            Err(_) => vec![place.unavailable(GapReason::TimedOut {
                after_ms: millis(deadline),
            })],
        };
        for artifact in &artifacts {
            log_outcome(artifact);
        }
        artifacts
    }

    fn deadline_for(&self, need: FactGroup) -> Duration {
        let extra = match need {
            FactGroup::GossipCapture => self.options.listen,
            FactGroup::Connections if self.options.has_requests() => {
                connections::request::MAX_EXTRA_TIME
            }
            FactGroup::Programs => programs::total_timeout(&self.options.programs),
            _ => Duration::ZERO,
        };
        self.options.deadline.saturating_add(extra)
    }

    /// Returns a fact that another collector needs. The first call collects and parses it.
    pub async fn fact<A: artifact::Artifact>(&self) -> &Fact<A::Value> {
        let artifacts = self.artifacts(A::NEED).await;
        let parsed = self.parsed[A::ID as usize]
            .get_or_init(|| Box::new(A::read(&self.bundle_of(&[artifacts]))));
        parsed
            .downcast_ref()
            .unwrap_or_else(|| unreachable!("each artifact has one type of fact"))
    }

    /// Collects a bundle with only these fact groups.
    pub fn partial<'a>(&'a self, needs: &'a [FactGroup]) -> LocalBoxFuture<'a, Bundle> {
        Box::pin(async move {
            self.bundle_of(&join_all(needs.iter().map(|need| self.artifacts(*need))).await)
        })
    }

    fn bundle_of(&self, kinds: &[&[Artifact]]) -> Bundle {
        let mut bundle = self.empty_bundle();
        for artifact in kinds.iter().copied().flatten() {
            bundle.put(artifact.entry.clone(), artifact.content.clone());
        }
        bundle
    }

    async fn sample_peers(&self) -> &(Vec<Peer>, Vec<Peer>) {
        let needs = [
            FactGroup::Info,
            FactGroup::Nodes,
            FactGroup::Networks,
            FactGroup::SwarmState,
            FactGroup::Certificates,
            FactGroup::Interfaces,
        ];
        let sample = || async {
            swarm_facts::sample_of(&Snapshot::from_bundle(&self.partial(&needs).await))
        };
        self.peers.get_or_init(sample).await
    }

    /// The other nodes to probe.
    pub(crate) async fn peers(&self) -> &[Peer] {
        let (probed, _) = self.sample_peers().await;
        probed
    }

    /// The addresses of nodes that are not probed, because the swarm is large.
    pub(crate) async fn unprobed_addresses(&self) -> BTreeSet<IpAddr> {
        let (_, skipped) = self.sample_peers().await;
        skipped.iter().map(|peer| peer.addr).collect()
    }

    /// The addresses of the nodes to probe.
    pub(crate) async fn peer_addresses(&self) -> Vec<IpAddr> {
        self.peers().await.iter().map(|peer| peer.addr).collect()
    }

    /// Collects all needs and those they depend on. The result does not depend on the order in which they complete.
    pub fn bundle(&self) -> LocalBoxFuture<'_, Bundle> {
        Box::pin(async move {
            let mut bundle = self.empty_bundle();
            self.collect_needs().await;
            for (need, collected) in FactGroup::ALL.into_iter().zip(&self.collected) {
                let artifacts = collected
                    .get()
                    .cloned()
                    .unwrap_or_else(|| vec![not_asked(need)]);
                for artifact in artifacts {
                    bundle.put(artifact.entry, artifact.content);
                }
            }
            self.secrets.mask_all(&mut bundle);

            bundle.manifest.took_ms = millis(self.began.elapsed());
            // A run that reads only a stack file has looked at no host.
            if self.vantage != Vantage::File {
                bundle.set_vantage(self.vantage);
            }
            if let Some(name) = self.name_of_other_host().await {
                bundle.manifest.host = NodeName(name);
            }
            if bundle.manifest.host.0 == os::UNKNOWN_HOSTNAME
                && let Some(name) = engine::log::find_hostname(&bundle)
            {
                bundle.manifest.host = NodeName(name);
            }
            bundle
        })
    }

    async fn collect_needs(&self) {
        let (chain, others): (Vec<FactGroup>, _) = self
            .options
            .needs
            .iter()
            .partition(|need| LONGEST_CHAIN.contains(need));
        let mut chain = pin!(join_all(chain.into_iter().map(|need| self.artifacts(need))));

        // The head start is limited, so that a hung engine delays nothing else.
        let is_chain_complete = tokio::time::timeout(HEAD_START, &mut chain).await.is_ok();
        let others = join_all(others.into_iter().map(|need| self.artifacts(need)));
        if is_chain_complete {
            others.await;
        } else {
            join(chain, others).await;
        }
    }

    /// Extends the timeout of an optional detail if the user has asked a question, because the answer may depend on that detail.
    pub(crate) fn detail_timeout(&self, usual_timeout: Duration) -> Duration {
        let is_question = self.options.asks_for_request() || self.options.focus.is_some();
        if is_question {
            usual_timeout.max(self.options.request_deadline)
        } else {
            usual_timeout
        }
    }

    /// Whether the user asks about this service.
    pub(crate) fn is_in_focus(&self, service: &str) -> bool {
        self.options
            .focus
            .as_ref()
            .is_some_and(|typed| swarm_facts::service::is_meant(typed, service))
    }

    /// Connects to the engine on the first call.
    pub(crate) async fn engine(&self) -> Result<&engine::api::Engine, GapReason> {
        if self.examines_copy() && !self.options.engine_named {
            let root = self.options.root.display();
            let reason = format!("the engine here is not that of {root}; -H names one");
            return Err(GapReason::NotApplicable { reason });
        }

        self.engine
            .get_or_init(|| engine::api::Engine::connect(&self.options))
            .await
            .as_ref()
            .map_err(|why| match why {
                // In a container without any engine, prefer the gap that says how to examine the host.
                GapReason::Unreachable { .. } => self
                    .foreign()
                    .no_engine_gap()
                    .unwrap_or_else(|| why.clone()),
                why => why.clone(),
            })
    }

    /// Whether the run examines files that were copied or mounted from another machine.
    pub(crate) fn examines_copy(&self) -> bool {
        self.options.root != Path::new("/")
    }

    /// The path of a host file below the given root.
    pub(crate) fn path(&self, path: impl AsRef<Path>) -> PathBuf {
        let path = path.as_ref();
        self.options
            .root
            .join(path.strip_prefix("/").unwrap_or(path))
    }

    /// The name of the engine's host, if this machine or container has another one.
    async fn name_of_other_host(&self) -> Option<String> {
        let has_hostname_of_node = self.vantage != Vantage::Api && !self.foreign.hides_node_files();
        if has_hostname_of_node {
            return None;
        }

        let endpoint = &self.options.endpoint;
        let by_address = || (!endpoint.is_default_socket()).then(|| endpoint.to_string());
        engine_hostname(self.artifacts(FactGroup::Info).await).or_else(by_address)
    }

    /// Whether the run uses only the engine's API, and reads nothing from this machine.
    pub(crate) fn is_api_only(&self) -> bool {
        self.vantage == Vantage::Api
    }

    /// Returns a gap unless the workloads can be examined, either on their node or through the API.
    pub(crate) fn no_workloads_gap(&self) -> Option<GapReason> {
        self.off_node_gap().filter(|_| !self.is_api_only())
    }

    pub(crate) fn api_only_gap(&self) -> Option<GapReason> {
        self.is_api_only().then(|| GapReason::NotApplicable {
            reason: "only the engine's API was asked".to_owned(),
        })
    }

    /// Returns a gap unless this process runs on the examined node, in its network namespace.
    pub(crate) fn off_node_gap(&self) -> Option<GapReason> {
        self.off_node_gap_in(Scope::Network)
    }

    /// Returns a gap unless this machine is the examined one.
    pub(crate) fn other_host_gap(&self) -> Option<GapReason> {
        if let Some(why) = self.api_only_gap() {
            return Some(why);
        }
        if !self.examines_copy() {
            return None;
        }
        let reason = format!(
            "the kernel here is not that of {}",
            self.options.root.display()
        );
        Some(GapReason::NotApplicable { reason })
    }

    /// The namespaces of the engine that this process is not in.
    pub(crate) fn foreign(&self) -> ForeignNamespaces {
        self.foreign
    }

    /// Returns a gap unless this process runs on the examined node, and shares its namespace for `scope`.
    pub(crate) fn off_node_gap_in(&self, scope: Scope) -> Option<GapReason> {
        self.other_host_gap()
            .or_else(|| self.foreign().gap_for(scope))
    }

    /// Collects an artifact from the node's network namespace. `read` runs on its own thread.
    pub(crate) async fn collect_from_network<A: artifact::Artifact>(
        &self,
        origin: &str,
        read: impl FnOnce() -> Result<A::Value, GapReason> + Send + 'static,
    ) -> Vec<Artifact>
    where
        A::Value: serde::Serialize,
    {
        self.collect_in::<A>(Scope::Network, origin, read).await
    }

    /// Collects an artifact from the node's namespace for `scope`. `read` runs on its own thread.
    pub(crate) async fn collect_in<A: artifact::Artifact>(
        &self,
        scope: Scope,
        origin: &str,
        read: impl FnOnce() -> Result<A::Value, GapReason> + Send + 'static,
    ) -> Vec<Artifact>
    where
        A::Value: serde::Serialize,
    {
        let place = ArtifactLocation::of::<A>(origin);
        let read = match self.off_node_gap_in(scope) {
            Some(why) => Err(why),
            None => spawn_detached(read).await,
        };
        match read {
            Ok(value) => vec![place.collected_as_json(&value)],
            Err(why) => vec![place.unavailable(why)],
        }
    }

    fn empty_bundle(&self) -> Bundle {
        let manifest = Manifest {
            schema: swarm_facts::bundle::SCHEMA.into(),
            tool: env!("CARGO_PKG_VERSION").into(),
            host: NodeName(os::hostname(&self.options.root)),
            taken: self.taken,
            took_ms: 0,
            utc_offset_seconds: self.utc_offset_seconds,
            unprivileged: self.vantage != Vantage::Api && !nix::unistd::geteuid().is_root(),
            root: self
                .examines_copy()
                .then(|| self.options.root.display().to_string()),
            entries: Vec::new(),
        };
        Bundle {
            manifest,
            artifacts: Default::default(),
        }
    }
}

fn log_outcome(Artifact { entry, content }: &Artifact) {
    let name = &entry.artifact;
    let took = Duration::from_micros(entry.took_us);
    match (&entry.status, content) {
        (ArtifactStatus::Failed { why }, _) => debug!(?took, "collect {name}: {why}"),
        (_, Some(content)) => debug!(?took, "collect {name}: {} bytes", content.len()),
        (_, None) => debug!(?took, "collect {name}: absent"),
    }
}

/// The hostname in `GET /info`.
fn engine_hostname(info: &[Artifact]) -> Option<String> {
    let info: serde_json::Value = serde_json::from_slice(info.first()?.content.as_ref()?).ok()?;
    info.get("Name")?
        .as_str()
        .filter(|name| !name.is_empty())
        .map(str::to_owned)
}

fn not_asked(need: FactGroup) -> Artifact {
    gap_location(need).unavailable(GapReason::NotAsked {
        reason: "not part of this run".into(),
    })
}

/// The location for the gap of a whole fact group.
fn gap_location(need: FactGroup) -> ArtifactLocation {
    ArtifactLocation::new(need, format!("unseen/{}", need.name()), need.name())
}
