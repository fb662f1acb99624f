//! TCP probes.

use super::classify_errno;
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
    let socket = if addr.is_ipv4() {
        TcpSocket::new_v4()
    } else {
        TcpSocket::new_v6()
    };
    connect_with(socket, addr, deadline).await
}

/// Like [`connect`], but from a given socket.
pub(crate) async fn connect_with(
    socket: io::Result<TcpSocket>,
    addr: SocketAddr,
    deadline: Duration,
) -> Outcome {
    let began = Instant::now();
    let result = match timeout(deadline, async { half_open(socket?, addr).await }).await {
        Ok(Ok(_)) => Outcome::Open,
        Ok(Err(error)) => classify_errno(error.raw_os_error().unwrap_or(libc::EIO)),
        Err(_) => Outcome::Filtered,
    };
    debug!(took = ?began.elapsed(), "probe tcp {addr}: {result}");
    result
}

/// Like [`connect`], but a lost packet does not make the port look blocked. The kernel would repeat the SYN only after a second.
///
/// The first connection waits until the deadline, in case the path is slow. Meanwhile, further ones are tried one at a time.
pub(crate) async fn connect_despite_loss(addr: SocketAddr, deadline: Duration) -> Outcome {
    tokio::select! {
        outcome = connect(addr, deadline) => outcome,
        Some(answer) = retry_until_answered(addr, deadline) => answer,
    }
}

/// Divides the deadline into equal slots, and sends a new SYN in each but the first, which belongs to the first connection.
async fn retry_until_answered(addr: SocketAddr, deadline: Duration) -> Option<Outcome> {
    const SYNS: u32 = 8;
    tokio::time::sleep(deadline / SYNS).await;
    for _ in 1..SYNS {
        // A refusal counts too: the host may have just come up, so the silence before it was not a firewall's.
        let outcome = connect(addr, deadline / SYNS).await;
        if outcome.is_answered() {
            return Some(outcome);
        }
    }
    None
}

/// Connects without quick ACKs, so the last packet of the handshake is held back. With zero linger, dropping the stream sends a reset.
async fn half_open(socket: TcpSocket, addr: SocketAddr) -> io::Result<TcpStream> {
    SockRef::from(&socket).set_tcp_quickack(false)?;
    socket.set_zero_linger()?;
    socket.connect(addr).await
}
