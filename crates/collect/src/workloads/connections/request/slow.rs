//! A request that the first round of an examination leaves open, and the next one waits for.
//!
//! A server logs an error if its client hangs up, and one with a single worker would make a second request wait for the first.

use super::get::{HttpAnswer, http_get, http_get_within};
use std::net::SocketAddr;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use swarm_facts::GapReason;
use swarm_facts::connection::request::{Reply, Url};
use tokio::task::JoinHandle;

/// How long the published port may take to answer, with all redirects.
pub(super) const FRONT_LIMIT: Duration = Duration::from_secs(10);
/// The same for a site that nobody has asked for, at first. The probes of a run wait as long.
pub(super) const BRIEF_LIMIT: Duration = Duration::from_secs(1);

struct OpenRequest {
    url: Url,
    addr: SocketAddr,
    began: Instant,
    answer: JoinHandle<Result<HttpAnswer, GapReason>>,
}

/// The rounds share nothing else, because each collects all facts anew.
fn open_requests() -> MutexGuard<'static, Vec<OpenRequest>> {
    static OPEN: Mutex<Vec<OpenRequest>> = Mutex::new(Vec::new());
    let mut open = OPEN.lock().unwrap_or_else(PoisonError::into_inner);
    open.retain(|request| request.began.elapsed() < FRONT_LIMIT);
    open
}

/// Sends a request, and leaves it open if it has no answer within `limit`.
pub(super) async fn get_briefly(
    url: &Url,
    addr: SocketAddr,
    limit: Duration,
) -> Result<HttpAnswer, GapReason> {
    let (began, url, sent) = (Instant::now(), url.clone(), url.clone());
    let mut answer = tokio::spawn(async move {
        http_get_within(&sent, addr, sent.tls, limit / 2, FRONT_LIMIT).await
    });
    if let Ok(Ok(answered)) = tokio::time::timeout(limit, &mut answer).await {
        return answered;
    }
    if !answer.is_finished() {
        let mut open = open_requests();
        open.retain(|request| (&request.url, request.addr) != (&url, addr));
        open.push(OpenRequest {
            url,
            addr,
            began,
            answer,
        });
    }
    Ok(HttpAnswer::silence(addr, limit))
}

/// Waits for the request that was left open, or else sends one. Silence counts only if a second request agrees.
pub(super) async fn get_patiently(
    url: &Url,
    addr: SocketAddr,
    limit: Duration,
) -> Result<HttpAnswer, GapReason> {
    let left_open = open_requests()
        .extract_if(.., |request| request.url == *url && request.addr == addr)
        .last();
    let first = match left_open {
        Some(request) => request.answer.await.ok(),
        None => None,
    };
    let first = match first {
        Some(answered) => answered?,
        None => http_get(url, addr, url.tls, limit).await?,
    };
    if first.exchange.reply != Reply::Silent {
        return Ok(first);
    }
    let second = http_get(url, addr, url.tls, BRIEF_LIMIT).await?;
    let has_answered = matches!(second.exchange.reply, Reply::Status(_));
    Ok(if has_answered { second } else { first })
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::{Read, Write};

    #[test]
    fn a_slow_page_is_requested_once() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let addr = listener.local_addr().unwrap();
        let (release, released) = std::sync::mpsc::channel();
        // A second request would be refused.
        let server = std::thread::spawn(move || {
            let (mut client, _) = listener.accept().unwrap();
            drop(listener);
            assert!(client.read(&mut [0; 1024]).unwrap() > 0);
            released.recv().unwrap();
            client.write_all(b"HTTP/1.0 200 OK\r\n\r\n").unwrap();
        });

        let url = Url {
            tls: false,
            host: "localhost".into(),
            port: addr.port(),
            path: "/".into(),
        };
        let mut runtime = tokio::runtime::Builder::new_current_thread();
        runtime.enable_all().build().unwrap().block_on(async {
            let brief = get_briefly(&url, addr, BRIEF_LIMIT).await.unwrap();
            assert_eq!(brief.exchange.reply, Reply::Silent);
            release.send(()).unwrap();
            let patient = get_patiently(&url, addr, FRONT_LIMIT).await.unwrap();
            assert_eq!(patient.exchange.reply, Reply::Status(200));
        });
        server.join().unwrap();
    }
}
