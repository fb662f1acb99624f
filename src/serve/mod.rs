//! Reports and metrics over HTTP. It is read-only.

mod answer;
mod latest;
mod token;

use crate::cli::{Scope, Serve};
use answer::{Access, Clients, answer_request};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use latest::Latest;
use std::net::SocketAddr;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;
use swarm_diagnosis::policy::Policy;
use swarm_examine::fleet::Login;
use swarm_examine::request::{self, ExtraFacts};
use swarm_examine::{Inquiry, Logins};
use swarm_terminal::error::ExpectedError;
use token::Token;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Semaphore;
use tokio::task::LocalSet;

/// The shortest pause between two examinations.
const MIN_INTERVAL: Duration = Duration::from_secs(1);
/// How many connections are served at once; more wait.
const MAX_CONNECTIONS: usize = 32;
/// Timeout of a request's header.
const HEADER_TIMEOUT: Duration = Duration::from_secs(5);
/// Timeout of a connection; a run takes a few seconds.
const CONNECTION_TIMEOUT: Duration = Duration::from_secs(60);
/// The most bytes that are buffered for a connection, which limits the size of a request's header.
const MAX_BUFFER_BYTES: usize = 16 * 1024;

/// Serves until it is interrupted. `ready` gets the address.
pub async fn serve(serve: &Serve, ready: impl FnOnce(SocketAddr)) -> Result<!, ExpectedError> {
    let token = Token::from_environment()?;
    let failed =
        |error| ExpectedError::usage(format!("cannot listen on {}: {error}", serve.address));
    let listener = TcpListener::bind(serve.address).await.map_err(failed)?;
    let bound = listener.local_addr().map_err(failed)?;

    // Validate the source now, so that a usage error is not reported to the first client. `request::options` rejects an
    // `ssh://` address, which `Login::of` validates instead.
    let is_over_ssh = Login::of(&serve.source)?.is_some();
    if !is_over_ssh {
        request::options(&serve.source, ExtraFacts::default())?;
    }
    let policy = Policy::of(&serve.gate, &[])?.with_sites(serve.sites);
    let notifier =
        swarm_notify::Notifier::start(&serve.notify, policy.fail_on, &serve.receipts.state_dir)?;
    ready(bound);

    let scope = Scope {
        source: serve.source.clone(),
        fleet: serve.fleet.clone(),
        bundle: Vec::new(),
    };
    let inquiry = Inquiry {
        logins: Logins::IfConfigured,
        receipts: Some(swarm_fix::receipts_in(&serve.receipts.state_dir)),
        ..Inquiry::of(scope)
    };
    let examine = async || {
        let examined = inquiry
            .examine(&policy)
            .await
            .map_err(|error| error.to_string());
        let diagnosis = examined
            .inspect_err(|why| swarm_terminal::error::notice(why))?
            .examination
            .diagnosis;
        notifier.observe(&diagnosis);
        Ok(diagnosis)
    };
    let clients = if bound.ip().is_loopback() {
        Clients::Here
    } else {
        Clients::Anywhere
    };
    let access = Access { clients, token };
    let latest = Rc::new(Latest::new(serve.fresh.max(MIN_INTERVAL)));

    tokio::select! {
        never = listen(listener, access, Rc::clone(&latest)) => never,
        never = latest.keep_fresh(examine) => never,
    }
}

async fn listen(listener: TcpListener, access: Access, latest: Rc<Latest>) -> ! {
    let permits = Arc::new(Semaphore::new(MAX_CONNECTIONS));
    let accept = async {
        loop {
            let permit = Arc::clone(&permits).acquire_owned().await;
            let Ok((stream, _)) = listener.accept().await else {
                // No file descriptors are left, or the client has gone. Both are temporary.
                tokio::time::sleep(Duration::from_millis(100)).await;
                continue;
            };

            let (access, latest) = (access.clone(), Rc::clone(&latest));
            tokio::task::spawn_local(async move {
                serve_connection(stream, &access, &latest).await;
                drop(permit);
            });
        }
    };
    LocalSet::new().run_until(accept).await
}

async fn serve_connection(stream: TcpStream, access: &Access, latest: &Latest) {
    let service =
        service_fn(
            |request| async move { Ok::<_, !>(answer_request(&request, access, latest).await) },
        );
    let connection = http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(HEADER_TIMEOUT)
        .keep_alive(false)
        .max_buf_size(MAX_BUFFER_BYTES)
        .serve_connection(TokioIo::new(stream), service);

    // hyper has already answered a bad request, and a client that has gone needs no answer.
    let _ = tokio::time::timeout(CONNECTION_TIMEOUT, connection).await;
}

#[cfg(test)]
mod tests;
