//! TCP probes.

use super::outcome;
use socket2::SockRef;
use std::io;
use std::net::SocketAddr;
use std::time::{Duration, Instant};
use swarm_facts::link::Outcome;
use tokio::net::{TcpSocket, TcpStream};
use tokio::time::timeout;
use tracing::debug;

/// Probes whether a port accepts connections, without a connection to the program behind it.
///
/// The engine logs a warning for each connection to its manager port that ends before the TLS handshake. So only the kernel of
/// the peer takes part: its SYN-ACK is the answer. Our ACK is delayed and replaced by a reset, so that the program never sees
/// the connection.
pub(crate) async fn connect(addr: SocketAddr, deadline: Duration) -> Outcome {
    connect_with(
        if addr.is_ipv4() {
            TcpSocket::new_v4()
        } else {
            TcpSocket::new_v6()
        },
        addr,
        deadline,
    )
    .await
}

/// The same from a given socket.
pub(crate) async fn connect_with(
    socket: io::Result<TcpSocket>,
    addr: SocketAddr,
    deadline: Duration,
) -> Outcome {
    let began = Instant::now();
    let result = match timeout(deadline, async { half_open(socket?, addr).await }).await {
        Ok(Ok(_)) => Outcome::Open,
        Ok(Err(error)) => outcome(error.raw_os_error().unwrap_or(libc::EIO)),
        Err(_) => Outcome::Filtered,
    };
    debug!(took = ?began.elapsed(), "probe tcp {addr}: {result}");
    result
}

/// The same for a port of another node. The kernel repeats a SYN only after a second, and one lost packet is no blocked port.
///
/// The first connection waits until the deadline, for slow paths. Beside it further ones are tried, one at a time.
pub(crate) async fn connect_despite_loss(addr: SocketAddr, deadline: Duration) -> Outcome {
    const SYNS: u32 = 8;
    let repeated = async {
        tokio::time::sleep(deadline / SYNS).await;
        for _ in 1..SYNS {
            // A host that has just come up refuses a later connection, and has not dropped the first one.
            if let answer @ (Outcome::Open | Outcome::Refused { .. }) =
                connect(addr, deadline / SYNS).await
            {
                return Some(answer);
            }
        }
        None
    };
    tokio::select! {
        outcome = connect(addr, deadline) => outcome,
        Some(answer) = repeated => answer,
    }
}

async fn half_open(socket: TcpSocket, addr: SocketAddr) -> io::Result<TcpStream> {
    SockRef::from(&socket).set_tcp_quickack(false)?;
    socket.set_zero_linger()?;
    socket.connect(addr).await
}
