//! Waits for gossip and the overlay networks of this node. `--force-new-cluster` can leave both dead even though raft has
//! a leader (moby#36860).

use crate::api::{items, path_segment, text};
use crate::context::FixContext;
use crate::error::{FixError, Result};
use std::path::Path;
use std::time::Duration;

const PORT: u16 = 7946;
/// How long gossip may take to start once the cluster has a leader.
const START_TIMEOUT: Duration = Duration::from_secs(30);
/// How long gossip has to work without a break, because the gossip of the old cluster may still be shutting down.
const MIN_STABLE_TIME: Duration = Duration::from_secs(3);
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Waits until gossip and the ingress network work. At the time limit, the error says which of them is dead.
pub(super) async fn wait(context: &FixContext<'_>) -> Result<()> {
    let began = context.system.uptime();
    let mut last_dead = began;
    loop {
        let state = ensure_alive(context).await;
        let now = context.system.uptime();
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
    // We read the socket tables, because a connection would leave an error in the engine log, and a bind could take the port.
    let mut sockets = Vec::new();
    for table in ["/proc/net/tcp", "/proc/net/tcp6"] {
        sockets.extend(context.system.read(Path::new(table))?.unwrap_or_default());
    }
    if !has_listener(&String::from_utf8_lossy(&sockets), PORT) {
        return Err(FixError::Failed(format!(
            "nothing listens on {PORT}/tcp (gossip)"
        )));
    }

    // Each node has the ingress network, and is its own peer once the overlay driver has joined it.
    let networks = context.get("/networks").await?;
    for ingress in items(&networks).filter(|network| network["Ingress"] == true) {
        let id = path_segment(text(&ingress["Id"]))?;
        let local = context.get(&format!("/networks/{id}")).await?;
        if items(&local["Peers"]).next().is_none() {
            return Err(FixError::Failed(
                "this node has not joined the ingress network".into(),
            ));
        }
    }
    Ok(())
}

/// Whether a table in the format of `/proc/net/tcp` has a socket in the state LISTEN on this port.
fn has_listener(table: &str, port: u16) -> bool {
    const LISTEN: &str = "0A";

    let port_suffix = format!(":{port:04X}");
    table.lines().any(|line| {
        // The first four columns are the row number, the local and the remote address, and the state, as in
        // `0: 00000000:1F0A 00000000:0000 0A`. Ports are hexadecimal.
        let fields: Vec<&str> = line.split_whitespace().take(4).collect();
        matches!(fields.as_slice(), [_, local, _, LISTEN] if local.ends_with(&port_suffix))
    })
}

#[cfg(test)]
mod tests {
    use super::has_listener;
    use std::net::{TcpListener, TcpStream};

    #[test]
    fn a_listener_counts_and_its_remaining_connection_does_not() {
        let table = || std::fs::read_to_string("/proc/net/tcp").unwrap();
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let addr = listener.local_addr().unwrap();
        assert!(has_listener(&table(), addr.port()));
        let _connection = (
            TcpStream::connect(addr).unwrap(),
            listener.accept().unwrap(),
        );
        drop(listener);
        assert!(!has_listener(&table(), addr.port()));
    }
}
