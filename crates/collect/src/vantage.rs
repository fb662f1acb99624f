//! Establishes whether the engine that a run asks is the engine of this host.
//!
//! A socket or a loopback address proves nothing, because ssh and proxies forward both.

use crate::engine::api::Engine;
use crate::engine::endpoint::{Address, Endpoint};
use crate::engine::namespaces::{ForeignNamespaces, listener_pid};
use crate::engine::service::is_set_to_listen_on;
use crate::host::{files, os};
use crate::{Options, spawn_detached};
use serde::Deserialize;
use std::path::{Path, PathBuf};
use swarm_facts::{GapReason, Vantage};

const DEFAULT_SOCKET: &str = "/var/run/docker.sock";

/// The process that accepts connections at a Unix socket.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SocketOwner {
    /// Nothing accepts a connection from this user now.
    Nobody,
    /// The dockerd with this pid.
    Engine(u32),
    /// systemd, which passes its sockets on to dockerd.
    ServiceManager,
    /// A process that this one cannot see, as from inside a container.
    OtherPidNamespace,
    /// Another program, with its name. It may forward to any host.
    Program(String),
}

impl SocketOwner {
    /// Asks the kernel who listens at this path.
    pub fn of(socket: &Path) -> Self {
        let pid = match listener_pid(socket) {
            None => return Self::Nobody,
            Some(0) => return Self::OtherPidNamespace,
            Some(pid) => pid,
        };

        let name = std::fs::read_to_string(format!("/proc/{pid}/comm")).unwrap_or_default();
        match name.trim() {
            name if name.starts_with("dockerd") => Self::Engine(pid),
            "systemd" | "init" if pid == 1 => Self::ServiceManager,
            name => Self::Program(name.to_owned()),
        }
    }
}

/// A vantage, and the results of finding it that the session can reuse.
#[derive(Default)]
pub(crate) struct Established {
    pub(crate) vantage: Vantage,
    pub(crate) foreign: ForeignNamespaces,
    /// The connection, if the engine had to be asked who it is.
    pub(crate) engine: Option<Result<Engine, GapReason>>,
}

pub(crate) async fn establish(options: &Options) -> Established {
    let endpoint = &options.endpoint;
    if let Some(vantage) = vantage_from_options(options) {
        return Established {
            vantage,
            ..Established::default()
        };
    }

    if !may_be_forwarded(endpoint) {
        let foreign = ForeignNamespaces::new(endpoint);
        let shares_all_namespaces = foreign == ForeignNamespaces::default();
        let vantage = if shares_all_namespaces {
            Vantage::Node
        } else {
            Vantage::Container
        };
        return Established {
            vantage,
            foreign,
            engine: None,
        };
    }

    let engine = Engine::connect(options).await;
    let identity = match &engine {
        Ok(engine) => engine.read::<Identity>("/info").await.ok(),
        Err(_) => None,
    };
    let is_here = match identity {
        Some(identity) => {
            let is_default = endpoint.is_default_socket();
            spawn_detached(move || Ok(identity.is_of_this_host(is_default))).await == Ok(true)
        }
        // An engine that does not answer cannot say who it is.
        None => is_configured_locally(endpoint),
    };

    Established {
        vantage: if is_here { Vantage::Node } else { Vantage::Api },
        foreign: ForeignNamespaces::default(),
        engine: Some(engine),
    }
}

/// Whether only the engine itself can say on which host it runs.
fn may_be_forwarded(endpoint: &Endpoint) -> bool {
    let Some(socket) = endpoint.local_socket() else {
        return true;
    };

    match SocketOwner::of(socket) {
        SocketOwner::Engine(_) | SocketOwner::OtherPidNamespace => false,
        SocketOwner::Program(_) => true,
        // systemd holds the sockets of proxies too.
        SocketOwner::ServiceManager => !is_configured_locally(endpoint),
        // A dead socket may be left over from a closed tunnel. That is assumed if dockerd is not configured for it and the
        // default socket exists.
        SocketOwner::Nobody => {
            !is_configured_locally(endpoint) && Path::new(DEFAULT_SOCKET).exists()
        }
    }
}

/// The vantage, if the options leave no doubt about it.
fn vantage_from_options(options: &Options) -> Option<Vantage> {
    if options.stack.as_ref().is_some_and(|stack| stack.offline) {
        Some(Vantage::File)
    } else if options.api_only || !options.endpoint.may_be_local() {
        Some(Vantage::Api)
    } else if options.root != Path::new("/") {
        Some(Vantage::Copy)
    } else {
        None
    }
}

/// Whether this host's dockerd is configured to listen at the endpoint.
fn is_configured_locally(endpoint: &Endpoint) -> bool {
    let root = Path::new("/");
    match &endpoint.address {
        Address::Unix(_) if endpoint.is_default_socket() => true,
        Address::Unix(path) => {
            // /var/run is a link to /run. A search for the shorter form finds both spellings.
            let path = path.display().to_string().replacen("/var/run/", "/run/", 1);
            is_set_to_listen_on(root, "unix://", &path)
                || is_set_to_listen_on(root, "ListenStream=", &path)
        }
        Address::Ssh(_) => false,
        Address::Tcp(tcp) => is_set_to_listen_on(root, "tcp://", &format!(":{}", tcp.port)),
    }
}

/// The part of `GET /info` that tells one engine from another.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Identity {
    #[serde(rename = "ID")]
    id: String,
    name: String,
    docker_root_dir: PathBuf,
    swarm: Membership,
}

#[derive(Default, Deserialize)]
struct Membership {
    #[serde(default, rename = "NodeID")]
    node_id: String,
}

impl Identity {
    /// Hostnames repeat, and cloned hosts share an engine ID, so the most specific ID that can be read decides.
    fn is_of_this_host(&self, is_at_default_socket: bool) -> bool {
        if self.name != os::hostname(Path::new("/")) {
            return false;
        }

        if !self.swarm.node_id.is_empty() {
            match self.read_local("swarm/certificates/swarm-node.crt") {
                Ok(Some(pem)) => {
                    let certificate = swarm_facts::parse::certificate_of_pem(&pem);
                    return certificate.is_ok_and(|local| local.common_name == self.swarm.node_id);
                }
                // The engine is in a swarm, so its host would have a certificate.
                Ok(None) => return false,
                // The certificate cannot be read, so go by the engine ID.
                Err(_) => {}
            }
        }

        // Engines before 23.0 have no such file, and only root can read it. Without it, the default socket counts as this host's.
        match self.read_local("engine-id") {
            Ok(Some(id)) => id.trim_ascii() == self.id.as_bytes(),
            Ok(None) | Err(_) => is_at_default_socket,
        }
    }

    /// Reads a file on this host, below the data root that the engine has reported.
    fn read_local(&self, path: &str) -> Result<Option<Vec<u8>>, GapReason> {
        let file = files::read(&self.docker_root_dir.join(path))?;
        Ok(file.map(|file| file.content))
    }
}
