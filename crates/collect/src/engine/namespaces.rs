//! Whether this process shares the namespaces of the engine. In a container with only the engine's socket it does not, and
//! then the interfaces, settings and processes that it sees are not those of the node.

use crate::kernel::netlink;
use crate::{Endpoint, engine};
use libc::NETLINK_SOCK_DIAG;
use netlink_packet_core::Nla as _;
use netlink_packet_sock_diag::SockDiagMessage;
use netlink_packet_sock_diag::unix::nlas::{Nla, UnixDiagName};
use netlink_packet_sock_diag::unix::{ShowFlags, StateFlags, UnixRequest, UnixResponse};
use nix::sys::socket::{
    AddressFamily, SockFlag, SockType, UnixAddr, connect, getsockopt, socket,
    sockopt::PeerCredentials,
};
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use swarm_facts::GapReason;
use swarm_os::container;

/// The namespace that a collector reads from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Scope {
    /// The kernel as a whole: modules, memory, the clock.
    Kernel,
    /// The network namespace: interfaces, routes, sockets, rules, network settings, packets to other nodes.
    Network,
    /// The pid namespace: processes.
    Processes,
}

/// The namespaces of the engine that this process is not in.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct ForeignNamespaces {
    network: bool,
    processes: bool,
    /// This is a container without an engine, and none answers at its socket.
    alone: bool,
}

/// The command that lets the doctor see the host from a container.
const COMMAND: &str = "docker run --rm --privileged --pid host IMAGE run";

/// The kernel reports this pid for a process that is outside the pid namespace of the caller.
const PID_OUTSIDE_NAMESPACE: u32 = 0;

impl ForeignNamespaces {
    /// Compares this process with the engine behind the endpoint. A namespace that cannot be compared counts as shared.
    pub(crate) fn new(endpoint: &Endpoint) -> Self {
        let Some(socket) = endpoint.local_socket() else {
            return Self::default();
        };
        // A container in which dockerd is installed is itself the node, even while that engine is down.
        let is_container_without_engine = container::is_container()
            && listener_pid(socket).is_none()
            && !engine::process::is_installed();
        if is_container_without_engine {
            return Self {
                network: true,
                processes: true,
                alone: true,
            };
        }
        Self::of_socket(socket)
    }

    fn of_socket(path: &Path) -> Self {
        let Some(pid) = listener_pid(path) else {
            return Self::default();
        };
        // The socket is also missing from the list if the engine has closed it meanwhile.
        let is_elsewhere = matches!(listens_here(path), Ok(false)) && listener_pid(path).is_some();
        Self {
            network: is_elsewhere,
            processes: pid == PID_OUTSIDE_NAMESPACE,
            alone: false,
        }
    }

    /// Returns a gap if this process runs in a container that cannot reach any engine.
    pub(crate) fn no_engine_gap(self) -> Option<GapReason> {
        if !self.alone {
            return None;
        }
        let what =
            format!("this container cannot reach an engine; to examine its host, run: {COMMAND}");
        Some(GapReason::Unreachable { what })
    }

    /// Returns a gap if this process would see its own container in `scope`, and not the engine's node.
    pub(crate) fn gap_for(self, scope: Scope) -> Option<GapReason> {
        if self.alone {
            return self.no_engine_gap();
        }

        let namespace = match scope {
            Scope::Network if self.network => "network",
            Scope::Processes if self.processes => "pid",
            Scope::Kernel | Scope::Network | Scope::Processes => return None,
        };
        let what = format!(
            "this process is in another {namespace} namespace than dockerd (in a container); to see everything, run: \
             {COMMAND}"
        );
        Some(GapReason::Unreachable { what })
    }

    /// Whether `/` is not the node's root, which is assumed if the engine is in another pid namespace.
    pub(crate) fn hides_node_files(self) -> bool {
        self.processes
    }
}

/// Returns the pid of the process that listens on a socket, or 0 if it is outside this pid namespace. Returns `None` if nothing
/// accepts at once, or if a connection would start the engine.
pub(crate) fn listener_pid(path: &Path) -> Option<u32> {
    if engine::process::awaits_activation(Path::new("/"), path) {
        return None;
    }

    let flags = SockFlag::SOCK_NONBLOCK | SockFlag::SOCK_CLOEXEC;
    let socket = socket(AddressFamily::Unix, SockType::Stream, flags, None).ok()?;
    connect(socket.as_raw_fd(), &UnixAddr::new(path).ok()?).ok()?;
    getsockopt(&socket, PeerCredentials)
        .ok()?
        .pid()
        .try_into()
        .ok()
}

/// Whether the socket was created in this network namespace. The kernel lists only the unix sockets of the caller's namespace.
fn listens_here(path: &Path) -> io::Result<bool> {
    let file = path.metadata()?;
    let request = SockDiagMessage::UnixRequest(UnixRequest {
        state_flags: StateFlags::LISTEN,
        // The inode and the cookie select a single socket. These values select none, because all are listed.
        inode: 0,
        show_flags: ShowFlags::NAME | ShowFlags::VFS,
        cookie: [0xff; 8],
    });
    let listed = netlink::dump(NETLINK_SOCK_DIAG, request)?;
    Ok(listed.iter().any(|message| match message {
        SockDiagMessage::UnixResponse(response) => is_bound_to(response, path, &file),
        _ => false,
    }))
}

fn is_bound_to(response: &UnixResponse, path: &Path, file: &std::fs::Metadata) -> bool {
    let file_device = encode_device(libc::major(file.dev()), libc::minor(file.dev()));
    // The kernel reports only the low 32 bits of the inode here.
    let file_inode = file.ino() & u64::from(u32::MAX);
    let name = response.nlas.iter().find_map(|nla| match nla {
        Nla::Name(UnixDiagName::Pathname(name)) => {
            Path::new(name).file_name().map(ToOwned::to_owned)
        }
        _ => None,
    });
    // Some file systems report a different device to stat(2) than the kernel uses, so the name may stand in for it.
    let has_same_name = name.as_deref() == path.file_name();

    response
        .nlas
        .iter()
        .filter(|nla| matches!(nla, Nla::Vfs(_)))
        .map(inode_and_device)
        .any(|(inode, device)| {
            u64::from(inode) == file_inode && (device == file_device || has_same_name)
        })
}

/// The inode and the device of a `UNIX_DIAG_VFS` attribute, which consists of these two numbers of four bytes each.
fn inode_and_device(attribute: &Nla) -> (u32, u32) {
    let mut value = vec![0; attribute.value_len()];
    attribute.emit_value(&mut value);
    let number = |offset: usize| {
        let bytes = value
            .get(offset..offset + 4)
            .and_then(|bytes| bytes.try_into().ok());
        bytes.map(u32::from_ne_bytes).unwrap_or_default()
    };
    (number(0), number(4))
}

/// A device number as `new_encode_dev` of the kernel encodes it.
fn encode_device(major: u32, minor: u32) -> u32 {
    (minor & 0xff) | (major << 8) | ((minor & !0xff) << 12)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::net::UnixListener;

    #[test]
    fn a_socket_of_this_process_is_in_its_namespaces() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("docker.sock");
        assert_eq!(
            ForeignNamespaces::of_socket(&path),
            ForeignNamespaces::default()
        );
        let _listener = UnixListener::bind(&path).unwrap();
        assert_eq!(listener_pid(&path), Some(std::process::id()));
        assert!(listens_here(&path).unwrap());
        assert_eq!(
            ForeignNamespaces::of_socket(&path),
            ForeignNamespaces::default()
        );
    }

    #[test]
    fn a_socket_of_another_network_namespace_is_foreign() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("docker.sock");
        let _listener = UnixListener::bind(&path).unwrap();
        let inside = path.clone();
        let seen = std::thread::spawn(move || {
            nix::sched::unshare(nix::sched::CloneFlags::CLONE_NEWNET).ok()?;
            listens_here(&inside).ok()
        });
        // Without the right to make a namespace there is nothing to test.
        assert_ne!(seen.join().unwrap(), Some(true));
    }
}
