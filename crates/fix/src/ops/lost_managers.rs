//! Makes sure that the other managers are gone. A new cluster beside one of them would be a second swarm with the same ID.

use crate::context::FixContext;
use crate::error::{FixError, Result};
use futures_util::future::join_all;
use futures_util::{StreamExt as _, stream};
use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::Duration;
use std::{fmt, io};
use swarm_facts::join::TlsHandshake;

/// How long another manager may take to accept a connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// How long the kernel may take to probe a neighbour again that it believes reachable: up to 45 s of reachable state, 5 s
/// of delay and three probes (Linux `net/core/neighbour.c`).
const REPROBE_TIME: Duration = Duration::from_secs(60);
/// The pause between two attempts.
const RETRY_INTERVAL: Duration = Duration::from_millis(300);
/// How many errors in a row, without a neighbour entry, show that a router is in between.
const ROUTER_ERRORS: u32 = 3;
/// How many workers are tried at a time.
const CONCURRENT_HANDSHAKES: usize = 256;

/// A reason to believe that the host of another manager may be running.
#[derive(Debug)]
enum SignOfLife {
    /// The manager port accepts connections.
    ManagerPortOpen,
    /// The manager port has the certificate of another swarm, as after `docker swarm leave --force` and `init`.
    OtherSwarm,
    /// The host refuses connections to the manager port.
    HostAnswers,
    /// The host answers ARP or neighbour discovery, behind a firewall.
    NeighbourReachable,
    /// The kernel has not found out yet that its host is down.
    NeighbourNotYetFailed,
    /// No packet gets from this host to its network, so its silence shows nothing.
    NoRoute,
    /// The kernel's neighbour table cannot be read.
    Undetermined(io::Error),
}

impl SignOfLife {
    /// Whether `--lost` may declare the manager lost all the same.
    fn can_be_overridden(&self) -> bool {
        !matches!(self, Self::ManagerPortOpen)
    }
}

impl fmt::Display for SignOfLife {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::ManagerPortOpen => f.write_str("its manager port accepts connections"),
            Self::OtherSwarm => f.write_str("its host is running, as a manager of another swarm"),
            Self::HostAnswers => f.write_str("its host refuses connections, so it is running"),
            Self::NeighbourReachable => {
                f.write_str("its host answers on the local network, behind a firewall")
            }
            Self::NeighbourNotYetFailed => {
                f.write_str("the kernel still lists its host as reachable")
            }
            Self::NoRoute => {
                f.write_str("this host has no working route to it, so it could not be tried")
            }
            Self::Undetermined(error) => {
                write!(f, "the kernel's neighbour table cannot be read: {error}")
            }
        }
    }
}

/// Refuses while the host of one of these managers shows a sign of life. Returns a sentence on each for the plan.
pub(super) async fn ensure_all_lost(
    addrs: &BTreeSet<SocketAddr>,
    context: &FixContext<'_>,
) -> Result<Vec<String>> {
    let signs = join_all(addrs.iter().map(|addr| find_sign_of_life(*addr, context))).await;
    addrs
        .iter()
        .zip(signs)
        .map(|(addr, sign)| ensure_lost(*addr, sign, context))
        .collect()
}

/// Returns a sentence that says why the manager counts as lost.
fn ensure_lost(
    addr: SocketAddr,
    sign: Option<SignOfLife>,
    context: &FixContext<'_>,
) -> Result<String> {
    let name = addr.ip().to_string();
    let Some(sign) = sign else {
        return Ok(format!("The manager at {name} did not answer."));
    };
    if !sign.can_be_overridden() {
        return Err(FixError::Refused(format!(
            "the manager at {name} is running: {sign}; a new cluster would be a second swarm beside it"
        )));
    }

    let is_no_longer_our_manager = matches!(sign, SignOfLife::HostAnswers | SignOfLife::OtherSwarm);
    let was_seen_to_leave = context.departed.contains(&addr.ip());
    if is_no_longer_our_manager && was_seen_to_leave {
        return Ok(format!(
            "The manager at {name} has left: its engine is not in this swarm, and its manager port does not answer for it."
        ));
    }

    if !context.lost_addresses.contains(&name) {
        return Err(FixError::Refused(format!(
            "the manager at {name} may return: {sign}; restore it, or declare it permanently lost with --lost \
             {name} once it is switched off or wiped. With --all-nodes, the doctor asks it whether it has left"
        )));
    }
    Ok(format!(
        "The manager at {name} counts as lost only because of --lost: {sign}."
    ))
}

/// Probes a manager until its state is clear. `None` if its host is down.
///
/// Each round connects to the manager port. An accepted or a refused connection shows that the host runs. After any other
/// result, the kernel's neighbour (ARP) entry decides: the host is down if the entry has failed twice in a row, and runs if
/// the entry was confirmed since the first round. Without an entry, as behind a router, a timeout counts as down.
async fn find_sign_of_life(addr: SocketAddr, context: &FixContext<'_>) -> Option<SignOfLife> {
    let began = context.system.uptime();
    let elapsed = || context.system.uptime().saturating_sub(began);
    let mut failed_before = false;
    let mut errors_without_entry = 0;

    loop {
        if !context.system.has_route(addr) {
            return Some(SignOfLife::NoRoute);
        }
        let failure = match context.system.connect(addr, CONNECT_TIMEOUT).await {
            Ok(()) if is_of_other_swarm(addr, context).await => {
                return Some(SignOfLife::OtherSwarm);
            }
            Ok(()) => return Some(SignOfLife::ManagerPortOpen),
            Err(error) if error.kind() == io::ErrorKind::ConnectionRefused => {
                return Some(SignOfLife::HostAnswers);
            }
            Err(error) => error.kind(),
        };

        // A host whose firewall drops everything still answers ARP. The entry of a host that is down looks the same until
        // the kernel has probed it again.
        let neighbour = match context.system.neighbour(addr.ip()) {
            Ok(Some(neighbour)) => neighbour,
            // The manager is behind a router, so the timeout is all that can be known.
            Ok(None) if failure == io::ErrorKind::TimedOut => return None,
            // A hop on the way has failed, such as a dead gateway, or the kernel has just dropped a failed entry.
            Ok(None) => {
                errors_without_entry += 1;
                if errors_without_entry == ROUTER_ERRORS {
                    return Some(SignOfLife::NoRoute);
                }
                context.system.sleep(RETRY_INTERVAL).await;
                continue;
            }
            Err(error) => return Some(SignOfLife::Undetermined(error)),
        };
        errors_without_entry = 0;

        if neighbour.failed {
            // A busy host can miss three probes within three seconds, so the entry has to fail twice in a row.
            if failed_before {
                return None;
            }
        } else if neighbour.confirmed < elapsed() {
            // `confirmed` is the age of the last answer, so the host has answered during our probes.
            return Some(SignOfLife::NeighbourReachable);
        } else if elapsed() >= REPROBE_TIME {
            return Some(SignOfLife::NeighbourNotYetFailed);
        }
        failed_before = neighbour.failed;

        // If this host itself rejects the connection, the attempt takes no time, and the loop would spin.
        context.system.sleep(RETRY_INTERVAL).await;
    }
}

/// Whether the manager's certificate, whose organisation is the ID of its swarm, proves that it is in another swarm. False if
/// either ID is unknown.
async fn is_of_other_swarm(addr: SocketAddr, context: &FixContext<'_>) -> bool {
    let TlsHandshake::Tls(answer) = context.system.greet(addr, CONNECT_TIMEOUT).await else {
        return false;
    };
    match (answer.certificate, &context.cluster) {
        (Some(certificate), Some(cluster)) => {
            !cluster.is_empty() && certificate.organisation != *cluster
        }
        _ => false,
    }
}

/// Refuses if one of these former workers has become a manager of the swarm.
pub(super) async fn ensure_none_promoted(
    workers: &BTreeSet<SocketAddr>,
    cluster_id: &str,
    context: &FixContext<'_>,
) -> Result<()> {
    let greet = async |addr: &SocketAddr| {
        let greeting = context.system.greet(*addr, CONNECT_TIMEOUT).await;
        (addr.ip(), greeting)
    };
    let mut greetings = stream::iter(workers)
        .map(greet)
        .buffered(CONCURRENT_HANDSHAKES);

    while let Some((ip, greeting)) = greetings.next().await {
        // A worker does not listen on the manager port, so an answer comes from a manager. That manager counts as ours
        // unless it shows the certificate of another swarm.
        if let TlsHandshake::Tls(answer) = greeting
            && answer
                .certificate
                .is_none_or(|certificate| certificate.organisation == cluster_id)
        {
            return Err(FixError::Refused(format!(
                "the node at {ip} has become a manager and is running; a new cluster would be a second swarm beside it"
            )));
        }
    }
    Ok(())
}
