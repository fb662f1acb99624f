//! The errors with which a join ends, and their meaning.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use swarm_catalogue::{ErrorMatch, ErrorSource, KnownErrors, When};

/// The address that `docker swarm init` prints in Docker Desktop. Another host may have that address too.
const DESKTOP: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 168, 65, 3));

/// Why a join failed.
pub struct JoinFailure {
    pub error: ErrorMatch,
    /// What happened, as a clause.
    pub story: String,
    /// The manager's address, if the error names it.
    pub addr: Option<String>,
    /// Whether the node tried to join raft, which only a manager does.
    pub as_manager: bool,
    /// The address of this host that the leader did not reach.
    pub unreached: Option<SocketAddr>,
}

impl JoinFailure {
    fn new(error: ErrorMatch, addr: Option<String>) -> Self {
        Self {
            story: error.cause(),
            error,
            addr,
            as_manager: false,
            unreached: None,
        }
    }

    /// Switches to the catalogue's explanation for a special circumstance, if that circumstance `holds`.
    pub fn when(self, when: When, holds: bool) -> Self {
        let error = self.error.clone().when(when, holds);
        let is_about_circumstance = error.row.when == Some(when);
        if !is_about_circumstance {
            return self;
        }

        // With a proxy, the address that was dialled is not the manager's.
        let addr = if when == When::Proxy { None } else { self.addr };
        Self::new(error, addr)
    }
}

/// Whether a node has its certificate and could not join raft: it joined as a manager, or was promoted.
pub fn is_about_raft(reason: &str) -> bool {
    // The error about a damaged raft log (WAL) begins with the same words.
    reason.contains("can't initialize raft node") && !reason.contains("WAL")
}

/// Why a manager does not answer, if it has the address of Docker Desktop.
pub fn desktop_manager(addr: SocketAddr) -> Option<JoinFailure> {
    if addr.ip() != DESKTOP {
        return None;
    }

    let row = ErrorSource::Join
        .rows()
        .iter()
        .find(|row| row.when == Some(When::DockerDesktop))?;
    Some(JoinFailure::new(
        ErrorMatch::of(row, ""),
        Some(addr.to_string()),
    ))
}

/// The generic failure for a join error that the catalogue does not know.
pub fn unknown_failure(reason: &str, errors: KnownErrors) -> Option<JoinFailure> {
    // The catalogue's generic row matches the log line of any refused join, so the reason is put into that form.
    let error = errors.find(
        ErrorSource::Join,
        &format!("POST /swarm/join returned error: {reason}"),
    )?;
    Some(JoinFailure::new(error, None))
}

/// Explains the error of a join. Returns `None` if the error is unknown, or does not come from a join.
///
/// `manager` is the manager's saved address, which is needed because a timeout does not name it.
pub fn join_failure(
    reason: &str,
    manager: Option<&str>,
    errors: KnownErrors,
) -> Option<JoinFailure> {
    let as_manager = is_about_raft(reason);
    // A node that joins raft shows its certificate. If a manager rejects that, it says nothing about the port.
    let is_certificate_rejected = as_manager && reason.contains("remote error: tls: ");
    // An error about the WAL concerns the raft log, and not the join.
    if reason.contains("WAL") || is_certificate_rejected {
        return None;
    }

    let addr = dialled_address(reason);
    let target = addr.or(manager);
    let is_desktop = target
        .and_then(|target| target.parse::<SocketAddr>().ok())
        .is_some_and(|target| target.ip() == DESKTOP);
    let error = errors
        .find(ErrorSource::Join, reason)?
        .when(When::DockerDesktop, is_desktop);
    // The explanation for a special circumstance, such as Docker Desktop, gets no further hints.
    if error.row.when.is_some() {
        return Some(JoinFailure::new(error, target.map(str::to_owned)));
    }

    let mut failure = JoinFailure::new(error, addr.map(str::to_owned));
    failure.as_manager = as_manager;
    if let Some(addr) = addr {
        if reason.contains("using its advertised address") {
            // The leader dials back to the joining host, so the address is this host's and not the manager's.
            failure.addr = None;
            failure.unreached = addr.parse().ok();
            failure.story += &format!(", {addr}");
        } else if reason.contains("connection refused") && !as_manager && !addr.ends_with(":2377") {
            // The port may be mistyped. A node that joins raft already has its certificate, so its port was right.
            failure.story += "; the default manager port is 2377";
        }
    }
    Some(failure)
}

/// Extracts `HOST:PORT` from Go's `dial tcp HOST:PORT: ...`. Skips any other text that follows `dial tcp`.
fn dialled_address(reason: &str) -> Option<&str> {
    reason.split("dial tcp ").skip(1).find_map(|rest| {
        let (addr, _) = rest.split_once(": ")?;
        let (_, port) = addr.rsplit_once(':')?;
        (!addr.contains(' ') && port.parse::<u16>().is_ok()).then_some(addr)
    })
}

#[cfg(test)]
mod tests {
    use super::{KnownErrors, When, join_failure};

    #[test]
    fn suspects_docker_desktop_only_where_its_address_does_not_answer() {
        let is_desktop = |reason: &str, manager: Option<&str>| {
            join_failure(reason, manager, KnownErrors::BUILT_IN)
                .unwrap()
                .error
                .row
                .when
                == Some(When::DockerDesktop)
        };
        assert!(is_desktop(
            "dial tcp 192.168.65.3:2377: connect: connection refused",
            None
        ));
        assert!(is_desktop(
            "context deadline exceeded",
            Some("192.168.65.3:2377")
        ));
        assert!(!is_desktop(
            "dial tcp 192.168.65.30:2377: connect: connection refused",
            None
        ));
        assert!(!is_desktop(
            "A valid join token is necessary",
            Some("192.168.65.3:2377")
        ));
    }
}
