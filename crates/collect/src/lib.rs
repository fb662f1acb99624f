//! Collecting: everything the doctor asks the world, at once, each with a deadline.
//!
//! Each kind of artifact is collected at most once a run. A collector that needs another fact awaits it through
//! [`Session::fact`], so there is no order to keep and nothing waits for what it does not need.
//! A failure is an artifact too: a gap with its reason.

mod apps;
mod artifact;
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
mod ipvs;
mod join;
mod kernel_stats;
mod log_driver;
mod lookup;
mod manager_connections;
mod modules;
mod name_servers;
mod namespaces;
mod neighbour;
mod netlink;
mod netns;
mod options;
mod overlay;
mod probe;
mod procfs;
mod programs;
mod raft;
mod sandboxes;
mod secrets;
mod session;
mod sockets;
mod stack;
mod swarm_config;
mod tls;
mod trace;
mod upgrades;
mod usage;
mod vantage;

use concurrency::{join_all, join_at_most, spawn_detached};
use futures_util::future::LocalBoxFuture;
use std::time::Duration;
use swarm_facts::GapReason;
use swarm_facts::artifact::{Id, NodeCertificate, RootCertificate};

pub use artifact::{Artifact, ArtifactLocation};
pub use connections::request::entrance;
pub use endpoint::{Endpoint, EndpointError};
pub use engine_api::{Engine, StoredObjects, filters};
pub use engine_process::{engine_unit, has_socket_unit};
pub use files::data_root;
pub use join::{Secret, Target};
pub use join::{greet, with_port};
pub use neighbour::neighbour;
pub use options::Options;
pub use raft::raft_log;
pub use session::Session;
pub use stack::StackFile;
pub use swarm_facts::program::Program;
pub use vantage::SocketOwner;

// For programs that were written against earlier releases.
#[doc(hidden)]
pub use self::ArtifactLocation as Place;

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
        Id::Upgrades => Box::pin(upgrades::upgrades(session)),
        Id::DockerState => Box::pin(files::docker_state(session)),
        Id::RemoteManagers => Box::pin(files::remote_managers(session)),
        Id::RaftLog => Box::pin(raft::log_end(session)),
        Id::NodeCertificate => Box::pin(files::certificate::<NodeCertificate>(session)),
        Id::RootCertificate => Box::pin(files::certificate::<RootCertificate>(session)),
        Id::HostsFile => Box::pin(files::hosts(session)),
        Id::ResolvConf => Box::pin(files::resolv_conf(session)),
        Id::OsRelease => Box::pin(files::os_release(session)),
        Id::Interfaces => Box::pin(netlink::interfaces(session)),
        Id::Routes => Box::pin(netlink::routes(session)),
        Id::PolicyRules => Box::pin(netlink::policy_rules(session)),
        Id::Listeners => Box::pin(sockets::listeners(session)),
        Id::ManagerConnections => Box::pin(manager_connections::manager_connections(session)),
        Id::Firewall => Box::pin(firewall::firewall(session)),
        Id::Firewalld => Box::pin(firewall::firewalld(session)),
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
        Id::GossipReopened => Box::pin(probe::gossip_reopened(session)),
        Id::Neighbours => Box::pin(neighbour::neighbours(session)),
        Id::TaskNetns => Box::pin(netns::task_namespaces(session)),
        Id::Clients => Box::pin(connections::clients(session)),
        Id::Request => Box::pin(connections::request::request(session)),
        Id::SiteRequests => Box::pin(connections::request::site_requests(session)),
        Id::PortProbes => Box::pin(connections::published::port_probes(session)),
        Id::Inventory => Box::pin(connections::inventory::inventory(session)),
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
        // The session establishes it before anything is collected.
        Id::RecordedVantage => Box::pin(async { Vec::new() }),
        // The fixer reads its own journal.
        Id::OpenReceipts => Box::pin(async { Vec::new() }),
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
        std::io::ErrorKind::PermissionDenied => GapReason::Denied {
            what: doing.to_owned(),
        },
        _ => GapReason::Unreachable {
            what: format!("{doing}: {error}"),
        },
    }
}

/// A duration in whole milliseconds.
fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}
