//! Whether gossip and the overlay networks of this node work. `--force-new-cluster` can leave both dead while raft has a leader
//! (moby#36860).

use super::{items, path_segment, text};
use crate::FixContext;
use crate::error::{FixError, Result};
use std::path::Path;
use std::time::Duration;

const PORT: u16 = 7946;
/// How long gossip may take to start once the cluster has a leader.
const START_TIMEOUT: Duration = Duration::from_secs(30);
/// How long it has to work without a break: the gossip of the old cluster may still be ending.
const MIN_STABLE_TIME: Duration = Duration::from_secs(3);
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Waits until both work.
///
/// # Errors
/// With what is dead at the time limit.
pub(super) async fn wait(context: &FixContext<'_>) -> Result<()> {
    let began = context.system.uptime();
    let mut last_dead = began;
    loop {
        let (state, now) = (ensure_alive(context).await, context.system.uptime());
        match state {
            Ok(()) if now >= last_dead + MIN_STABLE_TIME => return Ok(()),
            Ok(()) => {}
            Err(error) if now >= began + START_TIMEOUT => return Err(error),
            Err(_) => last_dead = now,
        }
        context.system.sleep(POLL_INTERVAL).await;
    }
}

async fn ensure_alive(context: &FixContext<'_>) -> Result<()> {
    // A connection would leave an error in the engine log, and a bind could take the port from the engine.
    let mut sockets = Vec::new();
    for table in ["/proc/net/tcp", "/proc/net/tcp6"] {
        sockets.extend(context.system.read(Path::new(table))?.unwrap_or_default());
    }
    if !listens(&String::from_utf8_lossy(&sockets), PORT) {
        return Err(FixError::Failed(format!(
            "nothing listens on {PORT}/tcp (gossip)"
        )));
    }
    // Each node has the ingress network, and is its own peer once the overlay driver has joined it.
    let networks = context.get("/networks").await?;
    for ingress in items(&networks).filter(|network| network["Ingress"] == true) {
        let local = context
            .get(&format!(
                "/networks/{}",
                path_segment(text(&ingress["Id"]))?
            ))
            .await?;
        if items(&local["Peers"]).next().is_none() {
            return Err(FixError::Failed(
                "this node has not joined the ingress network".into(),
            ));
        }
    }
    Ok(())
}

/// Whether a table in the format of `/proc/net/tcp` has a socket in the state LISTEN on this port.
fn listens(table: &str, port: u16) -> bool {
    let end = format!(":{port:04X}");
    table.lines().any(|line| {
        let fields: Vec<&str> = line.split_whitespace().take(4).collect();
        matches!(fields.as_slice(), [_, local, _, "0A"] if local.ends_with(&end))
    })
}

#[cfg(test)]
mod tests {
    use super::listens;
    use std::net::{TcpListener, TcpStream};

    #[test]
    fn a_listener_counts_and_its_remaining_connection_does_not() {
        let table = || std::fs::read_to_string("/proc/net/tcp").unwrap();
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let addr = listener.local_addr().unwrap();
        assert!(listens(&table(), addr.port()));
        let _connection = (
            TcpStream::connect(addr).unwrap(),
            listener.accept().unwrap(),
        );
        drop(listener);
        assert!(!listens(&table(), addr.port()));
    }
}
