//! `serve`: runs the HTTP server until a signal ends it.

use super::runtime::block_on_until_signal;
use crate::cli::Serve;
use std::net::SocketAddr;
use swarm_terminal::error::{ExpectedError, notice};
use swarm_terminal::exit::ExitCode;
use tokio::signal::unix::{SignalKind, signal};

pub(super) fn execute(options: &Serve) -> Result<ExitCode, ExpectedError> {
    // SIGTERM is how a service manager stops the server, so it is no failure.
    block_on_until_signal(ExitCode::Healthy, serve_until_terminated(options))
}

async fn serve_until_terminated(options: &Serve) -> Result<ExitCode, ExpectedError> {
    let mut termination = signal(SignalKind::terminate())
        .map_err(|error| ExpectedError::usage(format!("cannot handle SIGTERM: {error}")))?;

    tokio::select! {
        Err(error) = crate::serve::serve(options, announce_readiness) => Err(error),
        _ = termination.recv() => Ok(ExitCode::Healthy),
    }
}

fn announce_readiness(address: SocketAddr) {
    notice(&format!("serving http://{address}"));

    // Without NOTIFY_SOCKET, this call does nothing.
    if let Err(error) = sd_notify::notify(&[sd_notify::NotifyState::Ready]) {
        notice(&format!("cannot notify systemd: {error}"));
    }
}
