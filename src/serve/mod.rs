//! Reports and metrics over HTTP. It is read-only, and without notifications the checks run on request only.

mod answer;
mod cache;
mod token;

use crate::cli::Serve;
use answer::{Access, Clients, answer_request};
use cache::Cache;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use std::future::Future;
use std::net::SocketAddr;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;
use swarm_diagnosis::judge::Diagnosis;
use swarm_diagnosis::policy::Policy;
use swarm_examine::fleet::{self, Login, Wanted};
use swarm_examine::request::{self, ExtraFacts};
use swarm_terminal::error::ExpectedError;
use token::Token;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Semaphore;
use tokio::task::LocalSet;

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

    let shared = Rc::new((serve.clone(), policy));
    let examine = move || {
        let shared = Rc::clone(&shared);
        async move {
            let (serve, policy) = &*shared;
            diagnose(serve, policy)
                .await
                .map_err(|error| error.to_string())
        }
    };
    let clients = if bound.ip().is_loopback() {
        Clients::Here
    } else {
        Clients::Anywhere
    };
    let access = Access { clients, token };
    let cache = Rc::new(Cache::new(serve.fresh, examine));

    // Notifications need regular runs, even if no client asks.
    let watch = async {
        loop {
            match cache.diagnosis().await {
                Ok((diagnosis, _)) => notifier.observe(&diagnosis),
                Err(why) => swarm_terminal::error::notice(&why),
            }
            tokio::time::sleep(serve.fresh.max(Duration::from_secs(1))).await;
        }
    };
    tokio::select! {
        never = listen(listener, access, Rc::clone(&cache)) => never,
        never = watch, if notifier.is_active() => never,
    }
}

async fn diagnose(serve: &Serve, policy: &Policy) -> Result<Diagnosis, ExpectedError> {
    let asked = ExtraFacts {
        clocks: serve.fleet.all_nodes,
        ..ExtraFacts::default()
    };
    let source = swarm_examine::requesting(&serve.source, policy);

    let mut diagnosis = if serve.fleet.all_nodes {
        let gathered = fleet::gather(&source, &serve.fleet, asked, Wanted::default()).await?;
        let (_, diagnosis) = swarm_examine::all_nodes(gathered, policy)?;
        diagnosis
    } else {
        let member = swarm_examine::live(&source, None, policy, asked).await?;
        swarm_diagnosis::diagnose_snapshot(&member.snapshot, &member.manifest, policy)
    };

    if let Some(findings) = swarm_fix::interrupted_fixes(&serve.source, &serve.receipts.state_dir) {
        diagnosis.add_first(findings, policy);
    }
    Ok(diagnosis)
}

async fn listen<Examine, F>(listener: TcpListener, access: Access, cache: Rc<Cache<Examine>>) -> !
where
    Examine: Fn() -> F + 'static,
    F: Future<Output = Result<Diagnosis, String>>,
{
    let permits = Arc::new(Semaphore::new(MAX_CONNECTIONS));
    let accept = async {
        loop {
            let permit = Arc::clone(&permits).acquire_owned().await;
            let Ok((stream, _)) = listener.accept().await else {
                // No file descriptors are left, or the client has gone. Both are temporary.
                tokio::time::sleep(Duration::from_millis(100)).await;
                continue;
            };

            let (access, cache) = (access.clone(), Rc::clone(&cache));
            tokio::task::spawn_local(async move {
                serve_connection(stream, &access, &cache).await;
                drop(permit);
            });
        }
    };
    LocalSet::new().run_until(accept).await
}

async fn serve_connection<Examine, F>(stream: TcpStream, access: &Access, cache: &Cache<Examine>)
where
    Examine: Fn() -> F,
    F: Future<Output = Result<Diagnosis, String>>,
{
    let service =
        service_fn(
            |request| async move { Ok::<_, !>(answer_request(&request, access, cache).await) },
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
