//! Collects the facts that the checks examine, from the Docker API, the node and the network.
//!
//! Begin with [`Session`]. It is opened with [`Options`], runs the collectors concurrently, each with a deadline, and returns
//! their [`Artifact`]s as a bundle. A failure is an artifact too: a gap with its reason. [`Endpoint`] finds the engine as the
//! docker CLI does, and [`Engine`] is the API client.
//!
//! Each artifact is collected at most once in a run. A collector that needs another fact awaits [`Session::fact`], so collectors
//! have no fixed order. `collect` below maps each artifact to its collector. The collectors are grouped by what they read:
//!
//! - `engine`: dockerd's API, process, service, files and log.
//! - `host`: the operating system, disks and installed programs.
//! - `kernel`: interfaces, sockets, firewall rules, modules and counters.
//! - `network`: probes and packet captures, between nodes and inside overlays.
//! - `workloads`: containers and services, with their logs, settings and connections.

mod artifact;
mod concurrency;
mod descriptors;
mod engine;
mod host;
mod kernel;
mod network;
mod options;
mod secrets;
mod session;
mod vantage;
mod workloads;

use concurrency::{join_all, join_at_most, spawn_detached};
use futures_util::future::LocalBoxFuture;
use std::time::Duration;
use swarm_facts::GapReason;
use swarm_facts::artifact::{Id, NodeCertificate, RootCertificate};

pub use artifact::{Artifact, ArtifactLocation};
pub use engine::api::{Engine, StoredObjects, filters};
pub use engine::endpoint::{Endpoint, EndpointError};
pub use engine::flags::configured_flags;
#[doc(hidden)]
pub use engine::log::named_file::NamedFile;
pub use engine::process::{engine_unit, has_socket_unit};
pub use engine::raft::raft_log;
pub use engine::settings::data_root;
pub use kernel::neighbour::neighbour;
pub use network::join::{Secret, Target};
pub use network::join::{greet, with_port};
pub use options::Options;
pub use session::Session;
pub use swarm_facts::program::Program;
pub use vantage::SocketOwner;
pub use workloads::connections::request::entrance;
pub use workloads::stack::StackFile;

/// Runs the collector of an artifact, which may return related artifacts too.
fn collect(id: Id, session: &Session) -> LocalBoxFuture<'_, Vec<Artifact>> {
    match id {
        Id::Ping => Box::pin(engine::api::collect_ping(session)),
        Id::Info => Box::pin(engine::api::collect_info(session)),
        Id::Version => Box::pin(engine::api::collect_version(session)),
        Id::Swarm => Box::pin(engine::api::collect_swarm(session)),
        Id::Nodes => Box::pin(engine::api::collect_nodes(session)),
        Id::Services => Box::pin(engine::api::collect_services(session)),
        Id::Tasks => Box::pin(engine::api::collect_tasks(session)),
        Id::Events => Box::pin(engine::api::collect_events(session)),
        Id::Networks => Box::pin(engine::api::collect_networks(session)),
        Id::Containers => Box::pin(engine::api::collect_containers(session)),
        Id::DaemonJson => Box::pin(engine::settings::collect_daemon_json(session)),
        Id::EngineProcess => Box::pin(engine::process::collect_engine_process(session)),
        Id::Upgrades => Box::pin(host::upgrades::collect_upgrades(session)),
        Id::DockerState => Box::pin(engine::swarm_state::collect_docker_state(session)),
        Id::RemoteManagers => Box::pin(engine::swarm_state::collect_remote_managers(session)),
        Id::RaftLog => Box::pin(engine::raft::collect_log_end(session)),
        Id::NodeCertificate => Box::pin(
            engine::swarm_state::collect_certificate::<NodeCertificate>(session),
        ),
        Id::RootCertificate => Box::pin(
            engine::swarm_state::collect_certificate::<RootCertificate>(session),
        ),
        Id::HostsFile => Box::pin(host::files::collect_hosts(session)),
        Id::ResolvConf => Box::pin(host::files::collect_resolv_conf(session)),
        Id::OsRelease => Box::pin(host::os::collect_os_release(session)),
        Id::Interfaces => Box::pin(kernel::netlink::collect_interfaces(session)),
        Id::Routes => Box::pin(kernel::netlink::collect_routes(session)),
        Id::PolicyRules => Box::pin(kernel::netlink::collect_policy_rules(session)),
        Id::Listeners => Box::pin(kernel::sockets::collect_listeners(session)),
        Id::ManagerConnections => Box::pin(
            kernel::manager_connections::collect_manager_connections(session),
        ),
        Id::Firewall => Box::pin(kernel::firewall::collect_firewall(session)),
        Id::Firewalld => Box::pin(kernel::firewall::collect_firewalld(session)),
        Id::GossipClients => Box::pin(kernel::firewall::collect_gossip_clients(session)),
        Id::Sysctls => Box::pin(kernel::procfs::collect_sysctls(session)),
        Id::BootSysctls => Box::pin(kernel::boot_sysctls::collect_boot_sysctls(session)),
        Id::KernelStats => Box::pin(kernel::counters::collect_kernel_stats(session)),
        Id::Sandboxes => Box::pin(network::sandboxes::collect_sandboxes(session)),
        Id::Modules => Box::pin(kernel::modules::collect_modules(session)),
        Id::Clock => Box::pin(host::time_sync::collect_clock(session)),
        Id::Disk => Box::pin(host::disk::collect_disk(session)),
        Id::OtherDisks => Box::pin(host::disk::collect_other_disks(session)),
        Id::Memory => Box::pin(kernel::procfs::collect_memory(session)),
        Id::EngineLog => Box::pin(engine::log::collect_engine_log(session)),
        Id::Probes => Box::pin(network::probe::collect_probes(session)),
        Id::GossipReopened => Box::pin(network::probe::collect_gossip_reopened(session)),
        Id::Neighbours => Box::pin(kernel::neighbour::collect_neighbours(session)),
        Id::TaskNetns => Box::pin(workloads::netns::collect_task_namespaces(session)),
        Id::Clients => Box::pin(workloads::connections::collect_clients(session)),
        Id::Request => Box::pin(workloads::connections::request::collect_request(session)),
        Id::SiteRequests => Box::pin(workloads::connections::request::collect_site_requests(
            session,
        )),
        Id::PortProbes => Box::pin(workloads::connections::published::collect_port_probes(
            session,
        )),
        Id::Inventory => Box::pin(workloads::connections::inventory::collect_inventory(
            session,
        )),
        Id::Stopped => Box::pin(workloads::connections::stopped::collect_stopped(session)),
        Id::NameServers => Box::pin(network::name_servers::collect_name_servers(session)),
        Id::Usage => Box::pin(workloads::usage::collect_usage(session)),
        // These depend on the clients, so the collector of the clients returns them.
        Id::Losses | Id::Volumes => Box::pin(async { Vec::new() }),
        Id::Details => Box::pin(workloads::details::collect_details(session)),
        Id::Join => Box::pin(network::join::collect_join(session)),
        Id::Apps => Box::pin(workloads::apps::collect_apps(session)),
        Id::Overlays => Box::pin(network::overlay::collect_overlays(session)),
        Id::EngineNamespaces => Box::pin(network::overlay::collect_engine_namespaces(session)),
        Id::GossipCapture => Box::pin(network::gossip_capture::collect_gossip_capture(session)),
        Id::Clocks => Box::pin(network::peer_clocks::collect_peer_clocks(session)),
        Id::Stack => Box::pin(workloads::stack::collect_stack(session)),
        // The session records the vantage before anything is collected.
        Id::RecordedVantage => Box::pin(async { Vec::new() }),
        // The fixer reads its own journal.
        Id::OpenReceipts => Box::pin(async { Vec::new() }),
        // The run adds it once it has tried them.
        Id::OtherNodes => Box::pin(async { Vec::new() }),
        Id::Programs => Box::pin(host::programs::collect_programs(session)),
    }
}

/// The dockerd that runs on this machine now.
pub fn dockerd() -> Option<swarm_facts::engine::Process> {
    engine::process::running_dockerd()
}

/// Turns an I/O error into a gap. `doing` names the failed action, such as "read /etc/hosts".
fn io_gap(error: &std::io::Error, doing: &str) -> GapReason {
    match error.kind() {
        std::io::ErrorKind::PermissionDenied => GapReason::Denied {
            what: doing.to_owned(),
        },
        // That says nothing about the thing that was to be opened.
        _ if matches!(error.raw_os_error(), Some(libc::EMFILE | libc::ENFILE)) => {
            GapReason::Undecidable {
                what: format!("{doing}: {error}"),
            }
        }
        _ => GapReason::Unreachable {
            what: format!("{doing}: {error}"),
        },
    }
}

/// A duration in whole milliseconds.
fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}
