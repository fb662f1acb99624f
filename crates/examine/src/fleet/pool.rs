//! Reuses one ssh connection to each node, and pauses after a failure. Otherwise, a firewall that limits the rate of new connections
//! would block this host, and with it the operator's own logins.

use super::account::Account;
use super::connection::Connection;
use futures_util::future::join_all;
use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use swarm_facts::GapReason;

/// Each open connection takes a process and four of the usual 1,024 file descriptors.
const MAX_OPEN: usize = 100;
/// The first pause after a failed connection. `ufw limit` refuses the sixth connection in 30 s.
const FIRST_PAUSE: Duration = Duration::from_secs(20);
const LONGEST_PAUSE: Duration = Duration::from_secs(120);
/// How long the connections have to end by themselves.
const CLOSE_TIMEOUT: Duration = Duration::from_millis(200);

/// The key is the list of ssh arguments that name the host.
type Hosts = BTreeMap<Vec<String>, Host>;

/// `None` outside [`sharing_connections`], where each connection ends with its command.
static POOL: Mutex<Option<Hosts>> = Mutex::new(None);

#[derive(Default)]
struct Host {
    idle: Option<Connection>,
    /// The user whose login has worked.
    account: Option<Account>,
    failure: Option<Failure>,
}

struct Failure {
    why: GapReason,
    at: Instant,
    pause: Duration,
}

fn lock_pool() -> MutexGuard<'static, Option<Hosts>> {
    POOL.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Does the work of a process with one ssh connection to each node, however often it examines them.
pub async fn sharing_connections<T>(work: impl Future<Output = T>) -> T {
    *lock_pool() = Some(Hosts::new());
    let outcome = work.await;

    let hosts = lock_pool().take().unwrap_or_default();
    let connections = hosts.into_values().filter_map(|host| host.idle);
    let close_all = join_all(connections.map(Connection::close));

    // A connection that does not close in time is dropped, which kills its ssh.
    let _ = tokio::time::timeout(CLOSE_TIMEOUT, close_all).await;
    outcome
}

/// The open connection to a host, if there is one. During the pause after a failure, that failure is returned.
pub(super) fn take_connection(destination: &[String]) -> Result<Option<Connection>, GapReason> {
    let mut pool = lock_pool();
    let Some(host) = pool.as_mut().and_then(|hosts| hosts.get_mut(destination)) else {
        return Ok(None);
    };

    if let Some(failure) = &host.failure
        && failure.at.elapsed() < failure.pause
    {
        let what = format!(
            "{}; waiting {} s before connecting again",
            failure_clause(&failure.why),
            failure.pause.as_secs()
        );
        return Err(GapReason::Unreachable { what });
    }
    Ok(host.idle.take())
}

/// Whether this process has already tried to run a command on the host.
pub(super) fn knows(destination: &[String]) -> bool {
    let pool = lock_pool();
    pool.as_ref()
        .is_some_and(|hosts| hosts.contains_key(destination))
}

/// Words a failure so that it can stand inside another message.
pub(super) fn failure_clause(why: &GapReason) -> String {
    match why {
        GapReason::Unreachable { what } | GapReason::Undecidable { what } => {
            what.trim_end_matches('.').to_owned()
        }
        other => other.to_string(),
    }
}

/// The users to try for a new connection.
pub(super) fn accounts_to_try(destination: &[String]) -> Vec<Account> {
    let proven_account = lock_pool()
        .as_ref()
        .and_then(|hosts| hosts.get(destination)?.account);
    proven_account.map_or_else(Account::candidates, |account| vec![account])
}

/// Keeps a connection that works for the next command.
pub(super) fn keep_connection(destination: Vec<String>, connection: Connection) {
    let mut pool = lock_pool();
    let Some(hosts) = pool.as_mut() else { return };

    let has_room = hosts.values().filter(|host| host.idle.is_some()).count() < MAX_OPEN;
    hosts.insert(
        destination,
        Host {
            account: Some(connection.account),
            idle: has_room.then_some(connection),
            failure: None,
        },
    );
}

/// Begins a pause, twice as long as the last one.
pub(super) fn back_off(destination: Vec<String>, why: GapReason) {
    let mut pool = lock_pool();
    let Some(hosts) = pool.as_mut() else { return };

    let host = hosts.entry(destination).or_default();
    let pause = host
        .failure
        .as_ref()
        .map_or(FIRST_PAUSE, |last| (last.pause * 2).min(LONGEST_PAUSE));
    host.failure = Some(Failure {
        why,
        at: Instant::now(),
        pause,
    });
}
