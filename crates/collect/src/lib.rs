//! Collecting: everything the doctor asks the world, at once, each with a deadline.
//!
//! Each kind of artifact is collected at most once a run. A collector that needs another fact awaits it through
//! [`Session::fact`], so there is no order to keep and nothing waits for what it does not need.
//! A failure is an artifact too: a gap with its reason.

mod apps;
mod bpf;
mod bulk;
mod clock;
mod clocks;
mod concurrency;
mod connections;
mod details;
mod disk;
mod endpoint;
mod engine_api;
mod engine_log;
mod engine_process;
mod engine_service;
mod ethtool;
mod files;
mod firewall;
mod gossip_capture;
mod in_root;
mod ip;
mod join;
mod kernel_stats;
mod log_driver;
mod manager_connections;
mod modules;
mod name_servers;
mod namespaces;
mod neighbour;
mod netlink;
mod netns;
mod overlay;
mod probe;
mod procfs;
mod programs;
mod raft;
mod sandboxes;
mod secrets;
mod sockets;
mod stack;
mod swarm_config;
mod tls;
mod trace;
mod usage;

use concurrency::{join_all, join_at_most, spawn_detached};
use futures_util::future::LocalBoxFuture;
use futures_util::future::join;
use namespaces::{Foreign, Scope};
use std::any::Any;
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::pin::pin;
use std::sync::OnceLock;
use std::time::{Duration, Instant};
use swarm_facts::artifact::{self, Id};
use swarm_facts::bundle::{ArtifactStatus, Bundle, Entry, Manifest};
use swarm_facts::connection::request::Url;
use swarm_facts::link::Peer;
use swarm_facts::redact::redacted;
use swarm_facts::{Fact, FactGroup, GapReason, NodeName, Snapshot, Timestamp};
use tokio::sync::OnceCell;
use tracing::debug;

pub use connections::request::entrance;
pub use endpoint::{Endpoint, EndpointError};
pub use engine_api::{Engine, filters};
pub use engine_process::has_socket_unit;
pub use files::data_root;
pub use join::{Secret, Target};
pub use join::{greet, with_port};
pub use namespaces::listener_pid;
pub use neighbour::neighbour;
pub use raft::raft_log;
pub use stack::StackFile;
pub use swarm_facts::program::Program;

// For programs that were written against earlier releases.
#[doc(hidden)]
pub use self::ArtifactLocation as Place;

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

/// How long it is alone, so that the first answers are not read only after all other threads were started.
const HEAD_START: Duration = Duration::from_millis(4);

/// What to collect, and from where.
#[derive(Clone, Debug)]
pub struct Options {
    /// Where the engine is spoken to.
    pub endpoint: Endpoint,
    /// The engine was named by an option. The default engine is the one of this host.
    pub engine_named: bool,
    /// The directory that stands for `/` when files are read.
    pub root: PathBuf,
    /// The path of daemon.json, if given by the user; else the flag of the running dockerd or the default.
    pub daemon_json: Option<PathBuf>,
    /// How far back the engine's log is read.
    pub since: Duration,
    /// Timeout of one request to the engine.
    pub request_deadline: Duration,
    /// Timeout of one probe of another node.
    pub probe_deadline: Duration,
    /// Maximum duration of the packet capture.
    pub listen: Duration,
    /// Timeout of one kind of artifact, in addition to the packet capture.
    pub deadline: Duration,
    /// The swarm to join, for `preflight --join`.
    pub join: Option<Target>,
    /// The program that a service runs, by name of the service, if given by the user.
    pub apps: std::collections::BTreeMap<String, String>,
    /// The connections that the user asks about.
    pub connections: Vec<swarm_facts::connection::Connection>,
    /// The URL to send a request for.
    pub request: Option<Url>,
    /// The URLs of the configuration.
    pub listed_urls: Vec<Url>,
    /// Request each site that the proxies have a route for.
    pub sites: bool,
    /// A node that serves the port of `request`, for a worker that knows of none.
    pub request_at: Option<IpAddr>,
    /// Further URLs whose secret parts are taken out of what programs write.
    pub masked_urls: Vec<Url>,
    /// Contact only published ports, the swarm, and the hosts in the settings of a service.
    pub swarm_only: bool,
    /// The service or stack whose details are collected.
    pub focus: Option<String>,
    /// The stack to deploy, for `preflight --stack`.
    pub stack: Option<StackFile>,
    /// The programs that are checks.
    pub programs: Vec<Program>,
    /// The kinds to collect, with those they depend on; all others become a gap with the reason "not asked".
    pub needs: Vec<FactGroup>,
}

impl Options {
    /// Whether the user asks for any HTTP request.
    fn has_requests(&self) -> bool {
        self.request.is_some() || self.sites || !self.listed_urls.is_empty()
    }
}

/// One run of collecting.
pub struct Session {
    /// What to collect, and from where.
    pub options: Options,
    /// When the run began.
    pub taken: Timestamp,
    /// By how many seconds the local time of the examined machine is ahead of UTC.
    utc_offset_seconds: i32,
    began: Instant,
    kept: Vec<OnceCell<Vec<Artifact>>>,
    /// The facts that collectors have asked for, by [`Id`].
    parsed: Vec<OnceLock<Box<dyn Any + Send + Sync>>>,
    engine: OnceCell<Result<engine_api::Engine, GapReason>>,
    /// The engine's list of running containers.
    running: OnceCell<Result<Vec<u8>, GapReason>>,
    foreign: OnceLock<Foreign>,
    requests: OnceCell<connections::request::Outcomes>,
    directory: OnceCell<std::sync::Arc<connections::Directory>>,
    secrets: secrets::KnownSecrets,
    /// The nodes to probe, and those that are not probed because the swarm is large.
    peers: OnceCell<(Vec<Peer>, Vec<Peer>)>,
}

/// One thing that was looked for, and its content where it was found.
#[derive(Clone, Debug)]
pub struct Artifact {
    /// The entry in the manifest.
    pub entry: Entry,
    /// The content, where [`Entry::look`] is [`Look::Kept`].
    pub content: Option<Vec<u8>>,
}

/// The place of one artifact: its kind, its path in the bundle and where it is looked for.
#[derive(Clone, Debug)]
pub struct ArtifactLocation {
    need: FactGroup,
    artifact: String,
    origin: String,
    began: Instant,
}

impl ArtifactLocation {
    /// The place of the artifact that holds a fact.
    fn of<A: artifact::Artifact>(origin: impl Into<String>) -> Self {
        Self::new(A::NEED, A::PATH, origin)
    }

    /// The place of the details of one object in the list that the artifact holds.
    fn member<A: artifact::Artifact>(id: &str, origin: impl Into<String>) -> Self {
        Self::new(A::NEED, artifact::member(A::PATH, id), origin)
    }

    /// A place, from which on the time is counted.
    pub fn new(need: FactGroup, artifact: impl Into<String>, origin: impl Into<String>) -> Self {
        Self { need, artifact: artifact.into(), origin: origin.into(), began: Instant::now() }
    }

    /// The thing was there. No secret in it goes any further.
    pub fn collected(self, content: Vec<u8>) -> Artifact {
        let content = redacted(&self.artifact, content);
        Artifact { entry: self.entry(ArtifactStatus::Collected), content: Some(content) }
    }

    /// The thing was there, and is kept as JSON.
    pub fn collected_as_json(self, value: &impl serde::Serialize) -> Artifact {
        match serde_json::to_vec_pretty(value) {
            Ok(content) => self.collected(content),
            Err(error) => self.unavailable(GapReason::Malformed { line: 0, what: error.to_string() }),
        }
    }

    /// The thing is not there, and that is a fact.
    pub fn absent(self) -> Artifact {
        Artifact { entry: self.entry(ArtifactStatus::Absent), content: None }
    }

    /// The thing could not be seen.
    pub fn unavailable(self, why: GapReason) -> Artifact {
        Artifact { entry: self.entry(ArtifactStatus::Failed { why }), content: None }
    }

    fn entry(self, status: ArtifactStatus) -> Entry {
        let took_us = u64::try_from(self.began.elapsed().as_micros()).unwrap_or(u64::MAX);
        Entry {
            need: self.need,
            artifact: self.artifact,
            origin: self.origin,
            status,
            written: None,
            took_us,
        }
    }
}

impl Session {
    /// A run that has not begun to collect.
    pub fn new(options: Options) -> Self {
        let kept = FactGroup::ALL.iter().map(|_| OnceCell::new()).collect();
        let taken = Timestamp::now();
        Self {
            utc_offset_seconds: files::utc_offset(&options.root, taken),
            secrets: secrets::KnownSecrets::new(
                options.request.iter().chain(&options.listed_urls).chain(&options.masked_urls),
            ),
            options,
            taken,
            began: Instant::now(),
            kept,
            engine: OnceCell::new(),
            running: OnceCell::new(),
            foreign: OnceLock::new(),
            requests: OnceCell::new(),
            directory: OnceCell::new(),
            parsed: Id::ALL.iter().map(|_| OnceLock::new()).collect(),
            peers: OnceCell::new(),
        }
    }

    /// The artifacts of one kind, collected at the first call.
    ///
    /// The future is boxed, because collectors call this for the facts that they need.
    pub fn artifacts(&self, need: FactGroup) -> LocalBoxFuture<'_, &[Artifact]> {
        Box::pin(async move {
            let cell =
                FactGroup::ALL.iter().position(|other| *other == need).and_then(|at| self.kept.get(at));
            let Some(cell) = cell else { return &[][..] };
            cell.get_or_init(|| async {
                let place = unseen(need);
                let deadline = match need {
                    FactGroup::GossipCapture => self.options.deadline.saturating_add(self.options.listen),
                    FactGroup::Connections if self.options.has_requests() => {
                        self.options.deadline.saturating_add(connections::request::MAX_EXTRA_TIME)
                    }
                    FactGroup::Programs => {
                        self.options.deadline.saturating_add(programs::limit(&self.options.programs))
                    }
                    _ => self.options.deadline,
                };
                let ids = Id::ALL.iter().filter(|id| id.need() == need);
                let collected = join_all(ids.map(|id| collect(*id, self)));
                let artifacts = match tokio::time::timeout(deadline, collected).await {
                    Ok(artifacts) => artifacts.into_iter().flatten().collect(),
                    Err(_) => vec![place.unavailable(GapReason::TimedOut { after_ms: millis(deadline) })],
                };
                artifacts.iter().for_each(log_outcome);
                artifacts
            })
            .await
        })
    }

    /// A fact that another artifact rests on. It is parsed once.
    pub async fn fact<A: artifact::Artifact>(&self) -> &Fact<A::Value> {
        let artifacts = self.artifacts(A::NEED).await;
        let parsed =
            self.parsed[A::ID as usize].get_or_init(|| Box::new(A::read(&self.bundle_of(&[artifacts]))));
        parsed.downcast_ref().unwrap_or_else(|| unreachable!("each artifact has one type of fact"))
    }

    /// A bundle with only these kinds in it.
    pub fn partial<'a>(&'a self, needs: &'a [FactGroup]) -> LocalBoxFuture<'a, Bundle> {
        Box::pin(
            async move { self.bundle_of(&join_all(needs.iter().map(|need| self.artifacts(*need))).await) },
        )
    }

    fn bundle_of(&self, kinds: &[&[Artifact]]) -> Bundle {
        let mut bundle = self.empty();
        for artifact in kinds.iter().copied().flatten() {
            bundle.put(artifact.entry.clone(), artifact.content.clone());
        }
        bundle
    }

    async fn sample(&self) -> &(Vec<Peer>, Vec<Peer>) {
        let needs = [
            FactGroup::Info,
            FactGroup::Nodes,
            FactGroup::Networks,
            FactGroup::SwarmState,
            FactGroup::Certificates,
            FactGroup::Interfaces,
        ];
        let sample = || async { swarm_facts::sample_of(&Snapshot::from_bundle(&self.partial(&needs).await)) };
        self.peers.get_or_init(sample).await
    }

    /// The other nodes to probe.
    async fn peers(&self) -> &[Peer] {
        &self.sample().await.0
    }

    /// The addresses of nodes that are not probed, because the swarm is large.
    async fn not_probed(&self) -> BTreeSet<IpAddr> {
        self.sample().await.1.iter().map(|peer| peer.addr).collect()
    }

    /// Their addresses.
    async fn peer_addresses(&self) -> Vec<IpAddr> {
        self.peers().await.iter().map(|peer| peer.addr).collect()
    }

    /// Collects all needs and those they depend on. The result does not depend on the order in which they complete.
    pub fn bundle(&self) -> LocalBoxFuture<'_, Bundle> {
        Box::pin(async move {
            let mut bundle = self.empty();
            let (chain, others): (Vec<FactGroup>, _) =
                self.options.needs.iter().partition(|need| LONGEST_CHAIN.contains(need));
            let mut chain = pin!(join_all(chain.into_iter().map(|need| self.artifacts(need))));
            // An engine that hangs delays nothing else.
            let is_complete = tokio::time::timeout(HEAD_START, &mut chain).await.is_ok();
            let others = join_all(others.into_iter().map(|need| self.artifacts(need)));
            if is_complete {
                drop(others.await);
            } else {
                drop(join(chain, others).await);
            }
            for (need, kept) in FactGroup::ALL.into_iter().zip(&self.kept) {
                let not_asked = || {
                    vec![
                        unseen(need)
                            .unavailable(GapReason::NotAsked { reason: "not part of this run".into() }),
                    ]
                };
                for artifact in kept.get().cloned().unwrap_or_else(not_asked) {
                    bundle.put(artifact.entry, artifact.content);
                }
            }
            self.secrets.mask_all(&mut bundle);
            bundle.manifest.took_ms = millis(self.began.elapsed());
            // The hostname of a container is not that of the node.
            if self.foreign().files()
                && let Some(name) = engine_hostname(self.artifacts(FactGroup::Info).await)
            {
                bundle.manifest.host = NodeName(name);
            }
            if bundle.manifest.host.0 == files::UNKNOWN_HOSTNAME
                && let Some(name) = engine_log::host(&bundle)
            {
                bundle.manifest.host = NodeName(name);
            }
            bundle
        })
    }

    /// How long to wait for something that a run can do without. The answer to a question may depend on it.
    fn patience(&self, of_run: Duration) -> Duration {
        let is_question = self.options.has_requests() || self.options.focus.is_some();
        if is_question { of_run.max(self.options.request_deadline) } else { of_run }
    }

    /// Whether the user asks about this service.
    fn is_in_focus(&self, service: &str) -> bool {
        self.options.focus.as_ref().is_some_and(|typed| swarm_facts::service::is_meant(typed, service))
    }

    /// The engine, once it answered.
    async fn engine(&self) -> Result<&engine_api::Engine, GapReason> {
        if self.is_elsewhere() && !self.options.engine_named {
            let root = self.options.root.display();
            let reason = format!("the engine here is not that of {root}; -H names one");
            return Err(GapReason::NotApplicable { reason });
        }
        self.engine.get_or_init(|| engine_api::Engine::connect(&self.options)).await.as_ref().map_err(|why| {
            match why {
                GapReason::Unreachable { .. } => self.foreign().no_engine().unwrap_or_else(|| why.clone()),
                why => why.clone(),
            }
        })
    }

    /// Whether the files are those of a machine that does not run here.
    fn is_elsewhere(&self) -> bool {
        self.options.root != Path::new("/")
    }

    /// The path of a host file below the given root.
    fn path(&self, path: impl AsRef<Path>) -> PathBuf {
        let path = path.as_ref();
        self.options.root.join(path.strip_prefix("/").unwrap_or(path))
    }

    /// Why the files of this machine are not those of the engine, where they are not.
    fn remote(&self) -> Option<GapReason> {
        let endpoint = &self.options.endpoint;
        let reason = || format!("the engine at {endpoint} is on another machine");
        (!endpoint.is_local()).then(|| GapReason::NotApplicable { reason: reason() })
    }

    /// Why the local kernel is not that of the examined host; `None` if it is.
    fn elsewhere(&self) -> Option<GapReason> {
        self.elsewhere_in(Scope::Network)
    }

    /// Why this host is not the one that is examined, if it is not.
    fn other_host(&self) -> Option<GapReason> {
        let reason = || format!("the kernel here is not that of {}", self.options.root.display());
        self.remote().or_else(|| self.is_elsewhere().then(|| GapReason::NotApplicable { reason: reason() }))
    }

    /// The namespaces of the engine that this process is not in.
    fn foreign(&self) -> Foreign {
        if self.is_elsewhere() {
            return Foreign::default();
        }
        *self.foreign.get_or_init(|| Foreign::new(&self.options.endpoint))
    }

    /// Why what is read here does not belong to the node that is examined, if it does not.
    fn elsewhere_in(&self, scope: Scope) -> Option<GapReason> {
        self.other_host().or_else(|| self.foreign().why(scope))
    }

    /// A fact that the local kernel reports about its network.
    async fn read_here<A: artifact::Artifact>(
        &self,
        origin: &str,
        read: impl FnOnce() -> Result<A::Value, GapReason> + Send + 'static,
    ) -> Vec<Artifact>
    where
        A::Value: serde::Serialize,
    {
        self.read_in::<A>(Scope::Network, origin, read).await
    }

    /// A fact that the local kernel reports, and that belongs to a namespace of this scope.
    async fn read_in<A: artifact::Artifact>(
        &self,
        scope: Scope,
        origin: &str,
        read: impl FnOnce() -> Result<A::Value, GapReason> + Send + 'static,
    ) -> Vec<Artifact>
    where
        A::Value: serde::Serialize,
    {
        let place = ArtifactLocation::of::<A>(origin);
        let read = match self.elsewhere_in(scope) {
            Some(why) => Err(why),
            None => spawn_detached(read).await,
        };
        match read {
            Ok(value) => vec![place.collected_as_json(&value)],
            Err(why) => vec![place.unavailable(why)],
        }
    }

    fn empty(&self) -> Bundle {
        let manifest = Manifest {
            schema: swarm_facts::bundle::SCHEMA.into(),
            tool: env!("CARGO_PKG_VERSION").into(),
            host: NodeName(files::hostname(&self.options.root)),
            taken: self.taken,
            took_ms: 0,
            utc_offset_seconds: self.utc_offset_seconds,
            unprivileged: !nix::unistd::geteuid().is_root(),
            root: self.is_elsewhere().then(|| self.options.root.display().to_string()),
            entries: Vec::new(),
        };
        Bundle { manifest, artifacts: Default::default() }
    }
}

fn log_outcome(Artifact { entry, content }: &Artifact) {
    let (name, took) = (&entry.artifact, Duration::from_micros(entry.took_us));
    match (&entry.status, content) {
        (ArtifactStatus::Failed { why }, _) => debug!(?took, "collect {name}: {why}"),
        (_, Some(content)) => debug!(?took, "collect {name}: {} bytes", content.len()),
        (_, None) => debug!(?took, "collect {name}: absent"),
    }
}

/// The hostname in `GET /info`.
fn engine_hostname(info: &[Artifact]) -> Option<String> {
    let info: serde_json::Value = serde_json::from_slice(info.first()?.content.as_ref()?).ok()?;
    info.get("Name")?.as_str().filter(|name| !name.is_empty()).map(str::to_owned)
}

/// The slot of an artifact that was not collected.
fn unseen(need: FactGroup) -> ArtifactLocation {
    ArtifactLocation::new(need, format!("unseen/{}", need.name()), need.name())
}

/// Collects one artifact, and what belongs to it. A fact without a collector does not compile.
fn collect(id: Id, session: &Session) -> LocalBoxFuture<'_, Vec<Artifact>> {
    match id {
        Id::Ping => Box::pin(engine_api::ping(session)),
        Id::Info => Box::pin(engine_api::info(session)),
        Id::Version => Box::pin(engine_api::version(session)),
        Id::Swarm => Box::pin(engine_api::swarm(session)),
        Id::Nodes => Box::pin(engine_api::nodes(session)),
        Id::Services => Box::pin(engine_api::services(session)),
        Id::Tasks => Box::pin(engine_api::tasks(session)),
        Id::Events => Box::pin(engine_api::events(session)),
        Id::Networks => Box::pin(engine_api::networks(session)),
        Id::Containers => Box::pin(engine_api::containers(session)),
        Id::DaemonJson => Box::pin(files::daemon_json(session)),
        Id::EngineProcess => Box::pin(engine_process::engine_process(session)),
        Id::DockerState => Box::pin(files::docker_state(session)),
        Id::RemoteManagers => Box::pin(files::remote_managers(session)),
        Id::RaftLog => Box::pin(raft::log_end(session)),
        Id::NodeCertificate => Box::pin(files::certificate::<artifact::NodeCertificate>(session)),
        Id::RootCertificate => Box::pin(files::certificate::<artifact::RootCertificate>(session)),
        Id::HostsFile => Box::pin(files::hosts(session)),
        Id::ResolvConf => Box::pin(files::resolv_conf(session)),
        Id::OsRelease => Box::pin(files::os_release(session)),
        Id::Interfaces => Box::pin(netlink::interfaces(session)),
        Id::Routes => Box::pin(netlink::routes(session)),
        Id::PolicyRules => Box::pin(netlink::policy_rules(session)),
        Id::Listeners => Box::pin(sockets::listeners(session)),
        Id::ManagerConnections => Box::pin(manager_connections::manager_connections(session)),
        Id::Firewall => Box::pin(firewall::firewall(session)),
        Id::GossipClients => Box::pin(firewall::gossip_clients(session)),
        Id::Sysctls => Box::pin(procfs::sysctls(session)),
        Id::KernelStats => Box::pin(kernel_stats::kernel_stats(session)),
        Id::Sandboxes => Box::pin(sandboxes::sandboxes(session)),
        Id::Modules => Box::pin(modules::modules(session)),
        Id::Clock => Box::pin(clock::clock(session)),
        Id::Disk => Box::pin(disk::disk(session)),
        Id::OtherDisks => Box::pin(disk::other_disks(session)),
        Id::Memory => Box::pin(procfs::memory(session)),
        Id::EngineLog => Box::pin(engine_log::engine_log(session)),
        Id::Probes => Box::pin(probe::probes(session)),
        Id::Neighbours => Box::pin(neighbour::neighbours(session)),
        Id::TaskNetns => Box::pin(netns::task_namespaces(session)),
        Id::Clients => Box::pin(connections::clients(session)),
        Id::Request => Box::pin(connections::request::request(session)),
        Id::SiteRequests => Box::pin(connections::request::site_requests(session)),
        Id::PortProbes => Box::pin(connections::published::port_probes(session)),
        Id::Stopped => Box::pin(connections::stopped::stopped(session)),
        Id::NameServers => Box::pin(name_servers::name_servers(session)),
        Id::Usage => Box::pin(usage::usage(session)),
        // They follow from what the clients show, and come with those.
        Id::Losses | Id::Volumes => Box::pin(async { Vec::new() }),
        Id::Details => Box::pin(details::details(session)),
        Id::Join => Box::pin(join::join(session)),
        Id::Apps => Box::pin(apps::apps(session)),
        Id::Overlays => Box::pin(overlay::overlays(session)),
        Id::EngineNamespaces => Box::pin(overlay::engine_namespaces(session)),
        Id::GossipCapture => Box::pin(gossip_capture::gossip_capture(session)),
        Id::Clocks => Box::pin(clocks::clocks(session)),
        Id::Stack => Box::pin(stack::stack(session)),
        Id::Programs => Box::pin(programs::programs(session)),
    }
}

/// The dockerd that runs on this machine now.
pub fn dockerd() -> Option<swarm_facts::engine::Process> {
    engine_process::running()
}

/// A gap in words for an error of the operating system.
fn why(error: &std::io::Error, doing: &str) -> GapReason {
    match error.kind() {
        std::io::ErrorKind::PermissionDenied => GapReason::Denied { what: doing.to_owned() },
        _ => GapReason::Unreachable { what: format!("{doing}: {error}") },
    }
}

/// A duration in whole milliseconds.
fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}
