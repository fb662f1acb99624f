//! Reports and metrics over HTTP. It is read-only, and without notifications the checks run on request only.

mod answer;
mod cache;

use crate::cli::Serve;
use answer::{Access, answer};
use cache::Cache;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use std::convert::Infallible;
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
use tokio::net::TcpListener;
use tokio::sync::Semaphore;
use tokio::task::LocalSet;

/// How many connections are served at once; more wait.
const CONNECTIONS: usize = 32;
/// Timeout of a request's header.
const HEADER_TIMEOUT: Duration = Duration::from_secs(5);
/// Timeout of a connection; a run takes a few seconds.
const CONNECTION_TIMEOUT: Duration = Duration::from_secs(60);

/// Serves until it is interrupted. `ready` gets the address.
pub async fn serve(
    serve: &Serve,
    ready: impl FnOnce(SocketAddr),
) -> Result<Infallible, ExpectedError> {
    let failed =
        |error| ExpectedError::usage(format!("cannot listen on {}: {error}", serve.address));
    let listener = TcpListener::bind(serve.address).await.map_err(failed)?;
    let bound = listener.local_addr().map_err(failed)?;
    // A usage error is reported now and not to the first client.
    if Login::of(&serve.source)?.is_none() {
        request::options(&serve.source, ExtraFacts::default())?;
    }
    let policy = Policy::of(&serve.gate, &[])?.with_sites(serve.sites);
    let notifier =
        swarm_notify::Notifier::start(&serve.notify, policy.fail_on, &serve.receipts.state_dir)?;
    ready(bound);
    let shared = Rc::new((serve.clone(), policy));
    let look = move || {
        let shared = shared.clone();
        async move {
            diagnose(&shared.0, &shared.1)
                .await
                .map_err(|error| error.to_string())
        }
    };
    let access = if bound.ip().is_loopback() {
        Access::Here
    } else {
        Access::Anywhere
    };
    let cache = Rc::new(Cache::new(serve.fresh, look));
    let watch = async {
        loop {
            match cache.diagnosis().await {
                Ok((diagnosis, _)) => notifier.observe(&diagnosis),
                Err(why) => swarm_terminal::error::notice(&why),
            }
            tokio::time::sleep(serve.fresh.max(Duration::from_secs(1))).await;
        }
    };
    Ok(tokio::select! {
        never = listen(listener, access, Rc::clone(&cache)) => never,
        never = watch, if notifier.is_active() => never,
    })
}

async fn diagnose(serve: &Serve, policy: &Policy) -> Result<Diagnosis, ExpectedError> {
    let asked = ExtraFacts {
        clocks: serve.fleet.all_nodes,
        ..ExtraFacts::default()
    };
    let source = swarm_examine::requesting(&serve.source, policy);
    let mut diagnosis = if serve.fleet.all_nodes {
        swarm_examine::all_nodes(
            fleet::gather(&source, &serve.fleet, asked, Wanted::default()).await?,
            policy,
        )?
        .1
    } else {
        let member = swarm_examine::live(&source, None, policy, asked).await?;
        swarm_diagnosis::judged(&member.snapshot, &member.manifest, policy)
    };
    if let Some(findings) = swarm_fix::interrupted_fixes(&serve.source, &serve.receipts.state_dir) {
        diagnosis.add_first(findings, policy);
    }
    Ok(diagnosis)
}

async fn listen<L, F>(listener: TcpListener, access: Access, cache: Rc<Cache<L>>) -> Infallible
where
    L: Fn() -> F + 'static,
    F: Future<Output = Result<Diagnosis, String>>,
{
    let places = Arc::new(Semaphore::new(CONNECTIONS));
    let local = LocalSet::new();
    let accept = async {
        loop {
            let place = places.clone().acquire_owned().await;
            let Ok((stream, _)) = listener.accept().await else {
                // No file descriptors are left, or the client has gone. Both are temporary.
                tokio::time::sleep(Duration::from_millis(100)).await;
                continue;
            };
            let cache = cache.clone();
            tokio::task::spawn_local(async move {
                let service = service_fn(move |request| {
                    let cache = cache.clone();
                    async move { Ok::<_, Infallible>(answer(&request, access, &cache).await) }
                });
                let mut server = http1::Builder::new();
                server
                    .timer(TokioTimer::new())
                    .header_read_timeout(HEADER_TIMEOUT)
                    .keep_alive(false)
                    .max_buf_size(16 * 1024);
                let served = server.serve_connection(TokioIo::new(stream), service);
                // A bad request was answered, and a client that has gone needs no answer.
                drop(tokio::time::timeout(CONNECTION_TIMEOUT, served).await);
                drop(place);
            });
        }
    };
    local.run_until(accept).await
}

#[cfg(test)]
mod tests;
