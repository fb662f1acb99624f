//! One GET to one address. It asks no DNS server, carries no credentials and keeps no body.

use crate::millis;
use crate::network::tls;
use reqwest::Response;
use reqwest::header::{HOST, HeaderName, LOCATION, SET_COOKIE};
use std::error::Error;
use std::io::{self, ErrorKind};
use std::net::{IpAddr, SocketAddr};
use std::time::{Duration, Instant};
use swarm_facts::GapReason;
use swarm_facts::connection::request::{Exchange, Redirects, Reply, Url};
use tracing::debug;

/// Reading this much of a body is enough to show that full-size packets pass.
const MAX_BODY_BYTES: usize = 1 << 20;

/// The title of a page is looked for in this many bytes.
const MAX_HEAD_BYTES: usize = 32 << 10;
const MAX_REDIRECTS: usize = 8;

pub(super) struct HttpAnswer {
    pub(super) exchange: Exchange,
    /// The length that the server gave for the body.
    pub(super) length: Option<u64>,
    /// A few letters that distinguish this page from another site's.
    pub(super) signature: String,
    location: Option<String>,
    sets_cookie: bool,
}

impl HttpAnswer {
    pub(super) fn silence(addr: SocketAddr, waited: Duration) -> Self {
        Self {
            exchange: Exchange {
                addr,
                certificate: None,
                reply: Reply::Silent,
                took_ms: millis(waited),
            },
            length: None,
            signature: String::new(),
            location: None,
            sets_cookie: false,
        }
    }
}

/// The redirects that a request has followed so far.
#[derive(Default)]
pub(super) struct Trail {
    pub(super) redirects: Redirects,
    visited: Vec<Url>,
    has_cookie: bool,
}

impl Trail {
    /// Returns the URL that this answer redirects to. Returns `None` for any other answer, in a loop, and after too many redirects.
    pub(super) fn next(&mut self, url: &Url, answered: &HttpAnswer) -> Option<Url> {
        if !answered.exchange.is_redirect() || self.visited.len() >= MAX_REDIRECTS {
            return None;
        }
        let next = url.redirected(answered.location.as_ref()?)?;

        self.visited.push(url.clone());
        self.has_cookie |= answered.sets_cookie;
        if self.visited.contains(&next) {
            // A browser would send the cookie back, and might then leave the loop.
            self.redirects.is_loop = !self.has_cookie;
            return None;
        }
        Some(next)
    }
}

/// Sends the request for `url` to `addr`, over TLS if `tls` says so.
pub(super) async fn http_get(
    url: &Url,
    addr: SocketAddr,
    tls: bool,
    limit: Duration,
) -> Result<HttpAnswer, GapReason> {
    // The limit of the connection expires first, so that a failed one is not taken for a server that is silent.
    http_get_within(url, addr, tls, limit / 2, limit).await
}

pub(super) async fn http_get_within(
    url: &Url,
    addr: SocketAddr,
    tls: bool,
    connect_limit: Duration,
    limit: Duration,
) -> Result<HttpAnswer, GapReason> {
    let (config, chain) = tls::recording_config().map_err(|error| setup_gap(&error))?;
    let client = tls::probe_client(config)
        .resolve(&url.host, addr)
        .connect_timeout(connect_limit)
        .timeout(limit)
        .build()
        .map_err(|error| setup_gap(&error))?;

    let request = client
        .get(url_to_dial(url, addr, tls).to_string())
        .header(HOST, url.authority())
        .build();
    let request = request.map_err(|error| setup_gap(&error.without_url()))?;

    let began = Instant::now();
    let response = client.execute(request).await;
    let received = response.as_ref().ok();
    let length = received.and_then(Response::content_length);
    let location = received.and_then(|response| header_text(response, LOCATION));
    let sets_cookie = received
        .and_then(|response| header_text(response, SET_COOKIE))
        .is_some();

    let mut head = Vec::new();
    let reply = match response {
        Ok(response) => read_body(response, &mut head).await,
        Err(error) => classify_error(&error, tls),
    };
    debug!(took = ?began.elapsed(), "probe http {addr}: {reply:?}");

    let took_ms = millis(began.elapsed());
    Ok(HttpAnswer {
        exchange: Exchange {
            addr,
            certificate: chain.assess_certificate(&url.host),
            reply,
            took_ms,
        },
        length,
        signature: page_signature(&head),
        location,
        sets_cookie,
    })
}

/// `ClientBuilder::resolve` only overrides names. An IP address in the URL may be outside the swarm, so it is replaced.
fn url_to_dial(url: &Url, addr: SocketAddr, tls: bool) -> Url {
    let host = if url.host.parse::<IpAddr>().is_ok() {
        addr.ip().to_string()
    } else {
        url.host.clone()
    };
    Url {
        tls,
        host,
        port: addr.port(),
        path: url.path.clone(),
    }
}

fn setup_gap(error: &dyn Error) -> GapReason {
    GapReason::Unreachable {
        what: format!("set up the request: {error}"),
    }
}

fn header_text(response: &Response, name: HeaderName) -> Option<String> {
    let value = response.headers().get(name)?;
    value.to_str().ok().map(str::to_owned)
}

/// Returns the first letters of a page's title, or else of its text. Numbers and later parts change between requests.
fn page_signature(head: &[u8]) -> String {
    const LETTERS: usize = 16;
    let text = String::from_utf8_lossy(head);
    let title = text
        .split_once("<title")
        .and_then(|(_, rest)| rest.split('<').next());
    let words = title
        .unwrap_or(&text)
        .split(|char: char| !char.is_alphanumeric());
    words
        .filter(|word| word.chars().all(char::is_alphabetic))
        .flat_map(str::chars)
        .take(LETTERS)
        .collect()
}

/// Reads the body to see whether it arrives completely, and keeps its first bytes in `head`.
async fn read_body(mut response: Response, head: &mut Vec<u8>) -> Reply {
    let status = response.status().as_u16();
    let has_length = response.content_length().is_some();

    let mut read = 0;
    // The page that explains an error adds nothing to its status.
    while status < 400 && read < MAX_BODY_BYTES {
        match response.chunk().await {
            Ok(Some(chunk)) => {
                head.extend(chunk.iter().take(MAX_HEAD_BYTES.saturating_sub(read)));
                read += chunk.len();
            }
            Ok(None) => break,
            Err(error) if error.is_timeout() && !has_length => return Reply::Unfinished(status),
            Err(_) => return Reply::Cut(status),
        }
    }
    Reply::Status(status)
}

fn classify_error(error: &reqwest::Error, tls: bool) -> Reply {
    if !error.is_connect() {
        return if error.is_timeout() {
            Reply::Silent
        } else {
            Reply::NotHttp
        };
    }

    let causes = std::iter::successors(error.source(), |cause| (*cause).source());
    let os_error = causes
        .filter_map(|cause| cause.downcast_ref::<io::Error>())
        .find(|cause| cause.raw_os_error().is_some());
    match os_error.map(io::Error::kind) {
        Some(ErrorKind::ConnectionRefused) => Reply::Refused,
        // An error that does not come from the kernel comes from TLS. A server may also reset a handshake.
        None | Some(ErrorKind::ConnectionReset) if tls && !error.is_timeout() => Reply::NoHandshake,
        _ => Reply::Unreachable,
    }
}
