//! All the facts of one examination: a [`Snapshot`] has those about the swarm, and a [`Host`] those about one machine.
//!
//! Both structs are generated from the table in the `declare!` call. A fact that could not be collected is a gap, which records
//! the reason.

use super::own_service;
use crate::app::Apps;
use crate::bundle::{Artifact, Bundle};
use crate::cluster::join::Join;
use crate::cluster::service::{Service, Task};
use crate::cluster::swarm::{
    Certificate, Cluster, LocalState, Node, RaftLog, RemoteManager, SwarmState,
};
use crate::compose::stack::Stack;
use crate::connection::request::{Request, SiteRequests};
use crate::connection::{Client, PortProbe, StoppedContainer};
use crate::examination::detail::Detail;
use crate::examination::program::ProgramRun;
use crate::net::gossip_capture::GossipCapture;
use crate::net::link::{PeerClock, Probe};
use crate::net::loss::Loss;
use crate::net::network::Network;
use crate::net::overlay::{EngineNamespaces, Overlay};
use crate::node::balancer::Sandbox;
use crate::node::container::{Container, HostsFile, ResolvConf, ServerAnswer};
use crate::node::engine::{DaemonJson, EngineProcess, EngineService, Info, Ping, Version};
use crate::node::events::Events;
use crate::node::inventory::Inventory;
use crate::node::usage::Usage;
use crate::node::volume::Volume;
use crate::parse::{self, RawArtifact};
use crate::system::host::{
    Clock, Disk, Interface, KernelStats, Listener, Memory, Modules, Neighbour, OsRelease,
    PolicyRule, Route, Sysctls,
};
use crate::system::log::Log;
use crate::system::upgrade::Upgrade;
use crate::util::parallel;
use crate::{Fact, FactGroup, Gap, NodeId, NodeName};
use jiff::Timestamp;
use schemars::JsonSchema;
use serde::Serialize;
use std::collections::BTreeSet;
use std::net::IpAddr;
use swarm_netfilter::Ruleset;

/// A callback for facts of any type.
pub trait FactVisitor {
    /// A fact and the name of its field.
    fn fact<T: Serialize>(&mut self, name: &'static str, fact: &Fact<T>);
}

/// Declares each fact together with the artifact that holds it:
///
/// ```text
/// field: Type = MarkerType(FactGroup, "path in the bundle", parser);
/// ```
///
/// Each line generates the field, a marker type in [`crate::artifact`] for the collectors and the parser, and a variant of
/// [`declared::Id`], on which the collectors match exhaustively. A [`FactVisitor`] does not get the facts under `hidden`.
macro_rules! declare {
    ($(
        $(#[$about:meta])*
        struct $owner:ident { $($(#[$own_doc:meta])* $own:ident: $own_type:ty,)* }
        facts { $($(#[$doc:meta])* $field:ident: $value:ty = $name:ident($need:ident, $path:literal, $read:expr);)* }
        hidden { $($(#[$hidden_doc:meta])* $hidden:ident: $hidden_value:ty
            = $hidden_name:ident($hidden_need:ident, $hidden_path:literal, $hidden_read:expr);)* }
    )*) => {
        $(
            $(#[$about])*
            #[derive(Clone, Debug, PartialEq, JsonSchema)]
            pub struct $owner {
                $($(#[$own_doc])* pub $own: $own_type,)*
                $($(#[$doc])* pub $field: Fact<$value>,)*
                $($(#[$hidden_doc])* #[schemars(skip)] pub $hidden: Fact<$hidden_value>,)*
            }

            impl $owner {
                /// The names of the facts that [`Self::visit`] shows, each with the kind of artifact it comes from.
                pub const FACTS: &'static [(&'static str, FactGroup)] = &[$((stringify!($field), FactGroup::$need)),*];

                /// Shows the facts, without those that only a preflight or a capture collects, the log and the firewall rules.
                pub fn visit(&self, visitor: &mut impl FactVisitor) {
                    $(visitor.fact(stringify!($field), &self.$field);)*
                }

                /// Drops the facts of all other kinds.
                fn keep_own(&mut self, kept: &BTreeSet<FactGroup>) {
                    $(if !kept.contains(&FactGroup::$need) { self.$field.forget(); })*
                    $(if !kept.contains(&FactGroup::$hidden_need) { self.$hidden.forget(); })*
                }

                /// Reads the facts from a bundle.
                pub(crate) fn read(bundle: &Bundle, $($own: $own_type),*) -> Self {
                    Self {
                        $($own,)*
                        $($field: declared::$name::read(bundle),)*
                        $($hidden: declared::$hidden_name::read(bundle),)*
                    }
                }
            }
            $(declare!(@artifact $name, $value, $need, $path, $read);)*
            $(declare!(@artifact $hidden_name, $hidden_value, $hidden_need, $hidden_path, $hidden_read);)*
        )*
        declare!(@ids $($($(#[$doc])* $name($need),)* $($(#[$hidden_doc])* $hidden_name($hidden_need),)*)*);
    };

    // Ties one marker type to its path and its parser.
    (@artifact $name:ident, $value:ty, $need:ident, $path:literal, $read:expr) => {
        impl Artifact for declared::$name {
            type Value = $value;
            const ID: declared::Id = declared::Id::$name;
            const NEED: FactGroup = FactGroup::$need;
            const PATH: &'static str = $path;

            fn read(bundle: &Bundle) -> Fact<$value> {
                // Passing the closure through a function tells the compiler the type of its argument.
                fn typed<'a, T>(read: fn(RawArtifact<'a>) -> Fact<T>, stored: RawArtifact<'a>) -> Fact<T> {
                    read(stored)
                }
                typed($read, RawArtifact::new::<Self>(bundle))
            }
        }
    };

    // Generates the marker types and the enum of all artifacts.
    (@ids $($(#[$doc:meta])* $name:ident($need:ident),)*) => {
        pub mod declared {
            //! The artifacts that hold facts, one type for each.

            use crate::FactGroup;

            pub use crate::bundle::{Artifact, in_task, member};

            $($(#[$doc])* #[derive(Debug)] pub struct $name;)*

            /// What is collected. The collectors match on it exhaustively.
            #[derive(Clone, Copy, Debug, PartialEq, Eq)]
            pub enum Id {
                $($(#[$doc])* $name,)*
                /// The files and the network namespace of each task's container; [`Containers`] reads them.
                TaskNetns,
            }

            impl Id {
                /// All of them.
                pub const ALL: &'static [Self] = &[$(Self::$name,)* Self::TaskNetns];

                /// The kind that it belongs to.
                pub fn need(self) -> FactGroup {
                    match self {
                        $(Self::$name => FactGroup::$need,)*
                        Self::TaskNetns => FactGroup::TaskNetns,
                    }
                }
            }
        }
    };
}

declare! {
    /// All the facts of one examination. Lists are facts too, so a missing node list is a gap and not an empty swarm.
    struct Snapshot {
        /// When the facts were taken; "now" to every check.
        taken: Timestamp,
        /// The machines that were looked at: one for a run on one node.
        hosts: Vec<Host>,
    }
    facts {
        /// The cluster, from a manager.
        cluster: Cluster = Swarm(Swarm, "engine/swarm.json", |raw| raw.json().map(parse::swarm::parse_cluster));
        /// The node list, from a manager.
        nodes: Vec<Node> = Nodes(Nodes, "engine/nodes.json", |raw| raw.json().map(parse::swarm::parse_nodes));
        /// The services, from a manager.
        services: Vec<Service> =
            Services(Services, "engine/services.json", |raw| raw.json().map(parse::services::parse_services));
        /// The tasks, from a manager.
        tasks: Vec<Task> = Tasks(Tasks, "engine/tasks.json", |raw| raw.json().map(parse::tasks::parse_tasks));
    }
    hidden {
        /// The stack that is about to be deployed, if one was named.
        stack: Stack = Stack(Stack, "stack/compose.yml", crate::release::stack_with_plan);
    }

    /// A machine that was looked at. `Option` inside a fact means that the thing is known not to exist.
    struct Host {
        /// Its hostname.
        name: NodeName,
        /// When its facts were collected.
        taken: Timestamp,
        /// The parts of its values that a live run sees and must not print.
        #[schemars(skip)]
        withheld: std::sync::Arc<crate::cluster::hidden::Withheld>,
    }
    facts {
        /// The operating system.
        os: OsRelease = OsRelease(OsRelease, "host/os-release.json", RawArtifact::json);
        /// Whether its engine answers.
        ping: Ping = Ping(Ping, "engine/ping.json", RawArtifact::json);
        /// Its engine's response to `GET /info`.
        info: Info = Info(Info, "engine/info.json", |raw| raw.json().map(parse::engine::parse_info));
        /// Its engine's version.
        version: Version = Version(Version, "engine/version.json", |raw| raw.json().map(parse::engine::parse_version));
        /// Its engine's configuration file.
        daemon_json: Option<DaemonJson> =
            DaemonJson(DaemonJson, "files/daemon.json", parse::daemon_json::parse_daemon_json);
        /// Its engine as the operating system sees it.
        engine: EngineProcess = EngineProcess(EngineProcess, "host/engine-process.json", RawArtifact::json);
        /// Its saved settings from creating or joining the swarm.
        swarm_state: Option<SwarmState> = DockerState(SwarmState, "files/docker-state.json", |raw| {
            raw.optional_json().map(|state| state.map(parse::swarm::parse_swarm_state))
        });
        /// The managers it remembers.
        remembered_managers: Vec<RemoteManager> = RemoteManagers(SwarmState, "files/state.json", |raw| {
            raw.optional_json().map(|managers| managers.map(parse::engine::remote_managers).unwrap_or_default())
        });
        /// How far its raft log goes, if it is a manager.
        raft_log: Option<RaftLog> = RaftLog(SwarmState, "host/raft-log.json", RawArtifact::optional_json);
        /// Its certificate.
        certificate: Option<Certificate> =
            NodeCertificate(Certificates, "files/swarm-node.crt", parse::certificate::parse_certificate);
        /// The certificate of the swarm's root.
        root_certificate: Option<Certificate> =
            RootCertificate(Certificates, "files/swarm-root-ca.crt", parse::certificate::parse_certificate);
        /// Its hosts file.
        hosts_file: HostsFile =
            HostsFile(Hosts, "files/hosts", |raw| raw.text().map(|text| parse::hosts::hosts_file(&text)));
        /// Its resolv.conf.
        resolv_conf: ResolvConf = ResolvConf(ResolvConf, "files/resolv.conf", |raw| {
            raw.text().map(|text| parse::resolv_conf::resolv_conf(&text))
        });
        /// Its interfaces.
        interfaces: Vec<Interface> = Interfaces(Interfaces, "host/interfaces.json", RawArtifact::json);
        /// Its routes.
        routes: Vec<Route> = Routes(Routes, "host/routes.json", RawArtifact::json);
        /// Policy rules that reject packets. Absent in older bundles.
        policy_rules: Vec<PolicyRule> = PolicyRules(Routes, "host/policy-rules.json", RawArtifact::json);
        /// Its listening sockets on the ports that matter to a swarm.
        listeners: Vec<Listener> = Listeners(Sockets, "host/listeners.json", RawArtifact::json);
        /// The addresses with a connection to its manager port.
        manager_connections: BTreeSet<IpAddr> =
            ManagerConnections(Sockets, "host/manager-connections.json", RawArtifact::json);
        /// Its kernel settings.
        sysctls: Sysctls = Sysctls(Sysctls, "host/sysctls.json", RawArtifact::json);
        /// What its files set `net.ipv4.ip_forward` to at a boot. Absent in older bundles.
        boot_sysctls: Sysctls = BootSysctls(Sysctls, "host/boot-sysctls.json", RawArtifact::json);
        /// Counters of its kernel.
        kernel_stats: KernelStats = KernelStats(Sysctls, "host/kernel-stats.json", RawArtifact::json);
        /// Its network namespaces for load balancing.
        sandboxes: Vec<Sandbox> = Sandboxes(Sysctls, "host/sandboxes.json", RawArtifact::json);
        /// Its kernel modules.
        modules: Modules = Modules(Modules, "host/modules.json", RawArtifact::json);
        /// Its clock.
        clock: Clock = Clock(Clock, "host/clock.json", RawArtifact::json);
        /// Free space on its disks.
        disk: Disk = Disk(Disk, "host/disk.json", RawArtifact::json);
        /// Other file systems that the engine and the host write to.
        other_disks: Vec<Disk> = OtherDisks(Disk, "host/disks.json", RawArtifact::json);
        /// Its memory.
        memory: Memory = Memory(Memory, "host/memory.json", RawArtifact::json);
        /// Probes of the other nodes.
        probes: Vec<Probe> = Probes(Probes, "probes.json", RawArtifact::json);
        /// The other addresses at which its engine has just failed to reach 7946/tcp, and where that port is open now.
        gossip_reopened: BTreeSet<IpAddr> = GossipReopened(Probes, "gossip-reopened.json", RawArtifact::json);
        /// Other nodes and routers on directly connected networks.
        neighbours: Vec<Neighbour> = Neighbours(Neighbours, "host/neighbours.json", RawArtifact::json);
        /// The networks its engine lists.
        networks: Vec<Network> = Networks(Networks, "engine/networks.json", parse::networks::parse_networks);
        /// The containers on it that run tasks.
        containers: Vec<Container> =
            Containers(Containers, "engine/containers.json", parse::containers::parse_containers);
        /// Its running containers with what they connect to, one for each service. Absent in older bundles.
        clients: Vec<Client> = Clients(Connections, "connections.json", RawArtifact::json);
        /// Applications in containers that form clusters.
        apps: Apps = Apps(Apps, "apps.json", RawArtifact::json);
        /// The overlays it has an endpoint on.
        overlays: Vec<Overlay> = Overlays(Overlays, "overlays.json", RawArtifact::json);
        /// The network namespaces of its engine. Absent in older bundles.
        engine_namespaces: EngineNamespaces =
            EngineNamespaces(Overlays, "host/engine-namespaces.json", RawArtifact::json);
        /// The clocks of the other nodes, for the matrix.
        clocks: Vec<PeerClock> = Clocks(Clocks, "clocks.json", RawArtifact::json);
    }
    hidden {
        /// Use [`Host::vantage`], which also knows bundles of older versions.
        recorded_vantage: crate::Vantage = RecordedVantage(OsRelease, "vantage.json", RawArtifact::json);
        /// Its firewall rules.
        firewall: Ruleset = Firewall(Firewall, "host/firewall.json", RawArtifact::json);
        /// What its firewalld answers, if one runs. Absent in older bundles.
        firewalld: crate::system::host::Firewalld = Firewalld(Firewall, "host/firewalld.json", RawArtifact::json);
        /// The log of its engine.
        log: Log = EngineLog(EngineLog, "log", parse::engine_log::parse_engine_log);
        /// The past events of its engine, which add to the history of tasks. Absent in older bundles.
        events: Events = Events(Tasks, "events.json", RawArtifact::json);
        /// Its named local volumes. They are listed only while a task repeats an error or waits for a node.
        volumes: Vec<Volume> = Volumes(Connections, "volumes.json", RawArtifact::json);
        /// The addresses that completed a connection to its 7946/tcp within the last two minutes.
        gossip_clients: BTreeSet<IpAddr> = GossipClients(Conntrack, "host/gossip-clients.json", RawArtifact::json);
        /// The upgrades of the last two days, the oldest first.
        upgrades: Vec<Upgrade> = Upgrades(EngineProcess, "host/upgrades.json", RawArtifact::json);
        /// The other nodes that its run has tried to examine. One host of such a run has it.
        other_nodes: super::other_nodes::OtherNodes = OtherNodes(Info, "other-nodes.json", RawArtifact::json);
        /// The ids of the fixes that were interrupted on it. Only a bundle for a run on another node has them.
        open_receipts: Vec<String> = OpenReceipts(Info, "host/open-receipts.json", RawArtifact::json);
        /// The swarm that it would join, for `preflight --join`.
        join: Join = Join(Join, "join.json", RawArtifact::json);
        /// The request of `why URL`.
        request: Request = Request(Connections, "request.json", RawArtifact::json);
        /// The requests for the configured URLs, and those of `--sites`.
        site_requests: SiteRequests = SiteRequests(Connections, "site-requests.json", RawArtifact::json);
        /// The connections of a manager to the published ports of all nodes.
        port_probes: Vec<PortProbe> = PortProbes(Connections, "port-probes.json", RawArtifact::json);
        /// Its running containers, for the forecast of a change. Absent in older bundles.
        inventory: Inventory = Inventory(Inventory, "inventory.json", RawArtifact::json);
        /// The plain containers that served the swarm and no longer run.
        stopped: Vec<StoppedContainer> = Stopped(Connections, "stopped.json", RawArtifact::json);
        /// What its name servers answer, if the user asks about the node.
        name_servers: Vec<ServerAnswer> = NameServers(Connections, "name-servers.json", RawArtifact::json);
        /// What its tasks use, beside their limits.
        usage: Vec<Usage> = Usage(Connections, "usage.json", RawArtifact::json);
        /// Where its unanswered probes end.
        losses: Vec<Loss> = Losses(Connections, "losses.json", RawArtifact::json);
        /// The logs, configs and data of single services.
        details: Vec<Detail> = Details(Connections, "details.json", RawArtifact::json);
        /// Captured packets, with `--listen`.
        gossip_capture: GossipCapture = GossipCapture(GossipCapture, "gossip-capture.json", RawArtifact::json);
        /// The answers of programs that are checks.
        programs: Vec<ProgramRun> = Programs(Programs, "programs.json", RawArtifact::json);
    }
}

impl Snapshot {
    /// The facts of a bundle.
    pub fn from_bundle(bundle: &Bundle) -> Self {
        let taken = bundle.manifest.taken;
        let read_host = || {
            let nothing_withheld = Default::default();
            Host::read(
                bundle,
                bundle.manifest.host.clone(),
                taken,
                nothing_withheld,
            )
        };
        let read_swarm_without_hosts = || Self::read(bundle, taken, Vec::new());
        let (host, mut snapshot) = parallel::both(read_host, read_swarm_without_hosts);
        snapshot.hosts = vec![host];
        // The service that swarm-doctor itself runs as is not a part of what it examines.
        own_service::leave_out(&mut snapshot);
        snapshot
    }

    /// A snapshot without hosts, in which each fact is a gap.
    pub fn empty(taken: Timestamp) -> Self {
        Self::read(
            &Bundle::empty(NodeName::default(), taken),
            taken,
            Vec::new(),
        )
    }

    /// The facts in a manager's answers to `GET /nodes`, `/services` and `/tasks`. All others are gaps.
    pub fn from_lists(
        host: NodeName,
        taken: Timestamp,
        [nodes, services, tasks]: [Vec<u8>; 3],
    ) -> Self {
        let mut bundle = Bundle::empty(host, taken);
        bundle.put_answer::<crate::artifact::Nodes>("GET /nodes", nodes);
        bundle.put_answer::<crate::artifact::Services>("GET /services", services);
        bundle.put_answer::<crate::artifact::Tasks>("GET /tasks", tasks);
        Self::from_bundle(&bundle)
    }

    /// Replaces the facts outside the `kept` groups with gaps, here and in each host.
    pub fn keep(&mut self, kept: &BTreeSet<FactGroup>) {
        self.keep_own(kept);
        for host in &mut self.hosts {
            host.keep_own(kept);
        }
    }
}

impl Host {
    /// Whether the node's certificate is that of a manager; known also if the engine does not answer.
    pub fn certified_manager(&self) -> Result<bool, Gap> {
        let certificate = self.certificate.get()?;
        Ok(certificate
            .value
            .as_ref()
            .is_some_and(|certificate| certificate.unit == "swarm-manager"))
    }

    /// Whether the node is a manager. The engine of an active member decides, because a node that was just promoted or demoted
    /// still has its old certificate. Otherwise the certificate decides.
    pub fn is_manager(&self) -> Result<bool, Gap> {
        match self.info.get() {
            Ok(info) if info.swarm.state == LocalState::Active => Ok(info.swarm.control_available),
            _ => self.certified_manager(),
        }
    }

    /// Whether its engine says that it is in no swarm, so that what it has logged as a member is over.
    pub fn is_outside_swarm(&self) -> bool {
        self.info
            .peek()
            .is_some_and(|info| info.swarm.state == LocalState::Inactive)
    }

    /// Its node ID: by its engine while it is a member, else by its certificate.
    pub fn own_id(&self) -> Option<NodeId> {
        // The ID only serves to leave this node out of peers and remedies, so checks need not declare these facts.
        if let Some(info) = self.info.peek()
            && !info.swarm.node_id.as_str().is_empty()
        {
            return Some(info.swarm.node_id.clone());
        }
        let certificate = self.certificate.peek()?.as_ref()?;
        Some(NodeId(certificate.common_name.clone()))
    }

    /// The ID of the host's swarm. Only a manager with a leader reports it, but every member has it in its certificate.
    pub fn swarm_id(&self) -> Option<&str> {
        let reported = self
            .info
            .peek()
            .and_then(|info| info.swarm.cluster_id.as_deref());
        let certificate = self.certificate.peek().and_then(Option::as_ref);
        let certified = certificate.map(|certificate| certificate.organisation.as_str());

        [reported, certified]
            .into_iter()
            .flatten()
            .find(|id| !id.is_empty())
    }

    /// The service that starts its engine; systemd's if that is not known.
    pub fn engine_service(&self) -> EngineService {
        // Only commands in remedies depend on it, so it is not one of the facts that a check needs.
        match &self.engine {
            Fact::Seen(engine) => engine.service.clone().unwrap_or_default(),
            Fact::Unseen(_) => EngineService::default(),
        }
    }

    /// The options in its daemon.json, if it has one. A file that is not valid is a gap.
    pub fn daemon_options(
        &self,
    ) -> Result<Option<&serde_json::Map<String, serde_json::Value>>, Gap> {
        let seen = self.daemon_json.get()?;
        let parsed = seen
            .value
            .as_ref()
            .map(|file| file.parsed.as_ref())
            .transpose();
        parsed.map_err(|fault| Gap {
            source: seen.source.clone(),
            why: crate::GapReason::Malformed {
                line: fault.line,
                what: fault.what.clone(),
            },
        })
    }

    /// The path of its daemon.json.
    pub fn daemon_json_path(&self) -> String {
        match self.daemon_json.peek() {
            Some(Some(file)) => file.path.clone(),
            _ => self.engine_service().default_daemon_json().to_owned(),
        }
    }

    /// The folder with the network namespaces of its engine, for a command.
    pub fn namespace_folder(&self) -> String {
        let process = self.engine.peek().and_then(|engine| engine.running());
        let in_file = || {
            self.daemon_json
                .peek()?
                .as_ref()?
                .key("exec-root")?
                .as_str()
        };
        let exec_root = process
            .and_then(|process| process.flag("exec-root"))
            .or_else(in_file);
        crate::node::engine::namespace_folder(process, exec_root)
    }

    /// The UDP port of VXLAN. The kernel's port is preferred, because a node saves the port only when it creates a swarm, and not
    /// when it joins one.
    pub fn data_path_port(&self) -> u16 {
        let in_use = self
            .overlays
            .items()
            .iter()
            .find_map(|overlay| Some(overlay.data_plane.as_ref().ok()?.port));
        let state = self
            .swarm_state
            .get()
            .ok()
            .and_then(|state| state.value.as_ref());
        // A saved port of 0 stands for the default.
        in_use
            .or(state.map(|state| state.data_path_port))
            .filter(|port| *port != 0)
            .unwrap_or(crate::cluster::swarm::DATA_PATH_PORT)
    }
}
