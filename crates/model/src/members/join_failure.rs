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
    /// The manager's address, where the error names it.
    pub addr: Option<String>,
    /// Whether it tried to join raft, which only a manager does.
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

    /// What it means in a circumstance, if that holds. Through a proxy the address that was dialled is not that of the manager.
    pub fn when(self, when: When, holds: bool) -> Self {
        let error = self.error.clone().when(when, holds);
        if error.row.when == Some(when) {
            Self::new(error, if when != When::Proxy { self.addr } else { None })
        } else {
            self
        }
    }
}

/// Whether a node has its certificate and could not join raft: it joined as a manager, or was promoted.
pub fn is_about_raft(reason: &str) -> bool {
    // An error about a raft log on disk begins like this one.
    reason.contains("can't initialize raft node") && !reason.contains("WAL")
}

/// Why a manager does not answer, if it has the address of Docker Desktop.
pub fn desktop_manager(addr: SocketAddr) -> Option<JoinFailure> {
    let row = ErrorSource::Join
        .rows()
        .iter()
        .find(|row| row.when == Some(When::DockerDesktop));
    if addr.ip() != DESKTOP {
        return None;
    }
    Some(JoinFailure::new(
        ErrorMatch::of(row?, ""),
        Some(addr.to_string()),
    ))
}

/// The failure of a request to join with an error that is not known.
pub fn unknown_failure(reason: &str, errors: KnownErrors) -> Option<JoinFailure> {
    let error = errors.find(
        ErrorSource::Join,
        &format!("POST /swarm/join returned error: {reason}"),
    )?;
    Some(JoinFailure::new(error, None))
}

/// What an error means; `None` where it does not come from a join or is not known. `manager` is the saved address of the
/// manager: a timeout does not name it.
pub fn join_failure(
    reason: &str,
    manager: Option<&str>,
    errors: KnownErrors,
) -> Option<JoinFailure> {
    // A node that joins raft shows its certificate: that a manager rejects it says nothing about the port.
    if reason.contains("WAL") || is_about_raft(reason) && reason.contains("remote error: tls: ") {
        return None;
    }
    let is_addr = |addr: &&str| {
        addr.rsplit_once(':')
            .is_some_and(|(_, port)| port.parse::<u16>().is_ok())
    };
    let dialled = reason
        .split("dial tcp ")
        .skip(1)
        .filter_map(|rest| Some(rest.split_once(": ")?.0));
    let addr = dialled.filter(|addr| !addr.contains(' ')).find(is_addr);
    let target = addr.or(manager);
    let is_desktop = target
        .and_then(|it| it.parse::<SocketAddr>().ok())
        .is_some_and(|it| it.ip() == DESKTOP);
    let error = errors
        .find(ErrorSource::Join, reason)?
        .when(When::DockerDesktop, is_desktop);
    if error.row.when.is_some() {
        return Some(JoinFailure::new(error, target.map(str::to_owned)));
    }
    let mut failure = JoinFailure {
        as_manager: is_about_raft(reason),
        ..JoinFailure::new(error, addr.map(str::to_owned))
    };
    // The leader dials back to the joining host: that address is this host's own.
    if let Some(own) = failure
        .addr
        .take_if(|_| reason.contains("using its advertised address"))
    {
        failure.story += &format!(", {own}");
        failure.unreached = own.parse().ok();
    } else if reason.contains("connection refused")
        && !is_about_raft(reason)
        && addr.is_some_and(|addr| !addr.ends_with(":2377"))
    {
        failure.story += "; the default manager port is 2377";
    }
    Some(failure)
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
