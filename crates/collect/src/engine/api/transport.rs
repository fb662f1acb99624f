//! Requests to the engine over a unix socket, TCP, TLS or ssh.

use crate::engine::endpoint::{Address, Endpoint, Tcp, Tls};
use crate::network::tls::Unverified;
use crate::{io_gap, spawn_detached};
use bollard::BollardRequest;
use bytes::Bytes;
use futures_util::future::BoxFuture;
use http_body_util::{BodyExt, Limited};
use hyper::header::{HOST, HeaderMap, HeaderValue};
use hyper::{Response, StatusCode, body::Incoming, client::conn::http1};
use hyper_util::rt::TokioIo;
use serde::Deserialize;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use swarm_facts::GapReason;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpStream, UnixStream};
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::crypto::ring;
use tokio_rustls::rustls::pki_types::pem::{self, PemObject};
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use tokio_rustls::rustls::{self, ClientConfig, RootCertStore};

/// Pause before another attempt to connect to a socket whose accept queue is full.
const QUEUE_PAUSE: Duration = Duration::from_millis(20);

/// How many characters are kept of an error that is not JSON.
const MAX_PAGE_CHARS: usize = 500;

/// Connections to one engine. Each request opens a separate connection, so that none waits for another.
pub(super) struct Transport {
    endpoint: Endpoint,
    tls: Option<TlsConnector>,
}

/// An HTTP answer of the engine.
#[derive(Clone, Debug)]
pub(super) struct EngineResponse {
    /// The request, such as `GET /info`.
    pub(super) asked: String,
    pub(super) status: StatusCode,
    pub(super) headers: HeaderMap,
    pub(super) body: Bytes,
}

impl EngineResponse {
    /// Reads an answer of at most `most` bytes to the end.
    pub(super) async fn read(
        asked: String,
        answer: Response<Incoming>,
        most: usize,
    ) -> Result<Self, GapReason> {
        let (parts, body) = answer.into_parts();
        let body = match Limited::new(body, most).collect().await {
            Ok(body) => body.to_bytes(),
            Err(error) if error.is::<http_body_util::LengthLimitError>() => {
                let what = format!("{asked}: the answer is longer than {most} bytes");
                return Err(GapReason::Malformed { line: 0, what });
            }
            Err(error) => {
                return Err(GapReason::Unreachable {
                    what: format!("{asked}: the answer broke off: {error}"),
                });
            }
        };
        Ok(Self {
            asked,
            status: parts.status,
            headers: parts.headers,
            body,
        })
    }

    /// The body of a 2xx answer.
    ///
    /// # Errors
    /// The engine's error message for any other status.
    pub(super) fn into_success_body(self) -> Result<Bytes, GapReason> {
        if self.status.is_success() {
            return Ok(self.body);
        }

        let mut what = self.error_message();
        if what.is_empty() {
            what = self
                .status
                .canonical_reason()
                .unwrap_or("no reason is given")
                .to_owned();
        }
        Err(match self.status {
            StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN => GapReason::Denied {
                what: format!("{}: {what}", self.asked),
            },
            status => GapReason::Refused {
                status: status.as_u16(),
                what,
            },
        })
    }

    fn error_message(&self) -> String {
        #[derive(Deserialize)]
        struct Message {
            message: String,
        }

        match serde_json::from_slice(&self.body) {
            Ok(Message { message }) => message,
            // A proxy may have answered with a whole HTML page, of which the start is enough.
            Err(_) => String::from_utf8_lossy(&self.body)
                .trim()
                .chars()
                .take(MAX_PAGE_CHARS)
                .collect(),
        }
    }

    /// A non-empty header in ASCII.
    pub(super) fn header(&self, name: &str) -> Option<String> {
        self.headers
            .get(name)?
            .to_str()
            .ok()
            .filter(|value| !value.is_empty())
            .map(str::to_owned)
    }
}

impl Transport {
    /// Reads certificates and key for TLS. Does not connect.
    pub(super) async fn new(endpoint: Endpoint) -> Result<Self, GapReason> {
        let tls = match &endpoint.address {
            Address::Tcp(Tcp { tls: Some(tls), .. }) => {
                let tls = tls.clone();
                Some(TlsConnector::from(Arc::new(
                    spawn_detached(move || build_tls_config(&tls)).await?,
                )))
            }
            Address::Tcp(_) | Address::Unix(_) | Address::Ssh(_) => None,
        };
        Ok(Self { endpoint, tls })
    }

    /// Sends a request over a separate connection, with `prefix` before its path.
    pub(super) fn send<'a>(
        &'a self,
        mut request: BollardRequest,
        prefix: &'a str,
    ) -> BoxFuture<'a, Result<Response<Incoming>, GapReason>> {
        request.headers_mut().extend(self.endpoint.headers.clone());
        Box::pin(async move {
            match &self.endpoint.address {
                Address::Unix(path) => {
                    let stream = connect_unix(path)
                        .await
                        .map_err(|error| self.connect_gap(&error))?;
                    exchange(stream, request, prefix, HeaderValue::from_static("docker")).await
                }
                Address::Tcp(tcp) => self.send_over_tcp(tcp, request, prefix).await,
                Address::Ssh(arguments) => super::dial::send(arguments, request, prefix).await,
            }
        })
    }

    async fn send_over_tcp(
        &self,
        tcp: &Tcp,
        request: BollardRequest,
        prefix: &str,
    ) -> Result<Response<Incoming>, GapReason> {
        let stream = TcpStream::connect((tcp.host.as_str(), tcp.port)).await;
        let stream = stream.map_err(|error| self.connect_gap(&error))?;
        let prefix = format!("{}{prefix}", tcp.base);
        let host =
            HeaderValue::try_from(tcp.authority()).unwrap_or(HeaderValue::from_static("docker"));
        let Some(tls) = &self.tls else {
            return exchange(stream, request, &prefix, host).await;
        };

        let name = ServerName::try_from(tcp.host.clone());
        let name = name.map_err(|error| self.connect_gap(&io::Error::other(error)))?;
        let stream = tls
            .connect(name, stream)
            .await
            .map_err(|error| self.connect_gap(&error))?;
        exchange(stream, request, &prefix, host).await
    }

    fn connect_gap(&self, error: &io::Error) -> GapReason {
        let doing = format!("connect {}", self.endpoint);
        match error.raw_os_error() {
            // The system's message without the error number that std appends. A denied permission is left to `io_gap`, which
            // reports it as such.
            Some(code) if error.kind() != io::ErrorKind::PermissionDenied => {
                GapReason::Unreachable {
                    what: format!("{doing}: {}", nix::Error::from_raw(code).desc()),
                }
            }
            _ => io_gap(error, &doing),
        }
    }
}

/// A full accept queue returns EAGAIN at once. That means a hung engine, so this retries until the caller times out.
async fn connect_unix(path: &Path) -> io::Result<UnixStream> {
    loop {
        match UnixStream::connect(path).await {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                tokio::time::sleep(QUEUE_PAUSE).await
            }
            connected => return connected,
        }
    }
}

/// Puts `prefix` before the path of a request, and names its host. Returns the request in words, such as `GET /info`.
pub(super) fn address(
    request: &mut BollardRequest,
    prefix: &str,
    host: HeaderValue,
) -> Result<String, GapReason> {
    let path = request
        .uri()
        .path_and_query()
        .map_or("/", |path| path.as_str())
        .to_owned();
    let asked = format!("{} {path}", request.method());
    request.headers_mut().insert(HOST, host);
    *request.uri_mut() = format!("{prefix}{path}")
        .parse()
        .map_err(|error| malformed(&asked, &error))?;
    Ok(asked)
}

async fn exchange(
    stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
    mut request: BollardRequest,
    prefix: &str,
    host: HeaderValue,
) -> Result<Response<Incoming>, GapReason> {
    let asked = address(&mut request, prefix, host)?;
    let handshake = http1::handshake(TokioIo::new(stream)).await;
    let (mut sender, connection) = handshake.map_err(|error| request_gap(&asked, &error))?;
    // The task ends with the response, or as soon as the response is no longer awaited.
    tokio::spawn(connection);
    sender
        .send_request(request)
        .await
        .map_err(|error| request_gap(&asked, &error))
}

pub(super) fn request_gap(asked: &str, error: &hyper::Error) -> GapReason {
    if error.is_parse() {
        return malformed(asked, error);
    }
    let what = swarm_os::error_chain::innermost(error);
    GapReason::Unreachable {
        what: format!("{asked}: {what}"),
    }
}

fn malformed(asked: &str, error: &dyn std::fmt::Display) -> GapReason {
    GapReason::Malformed {
        line: 0,
        what: format!("{asked}: {error}"),
    }
}

fn build_tls_config(tls: &Tls) -> Result<ClientConfig, GapReason> {
    #[expect(
        deprecated,
        reason = "ring lacks post-quantum key exchange, but keeps the static binary small"
    )]
    let provider = Arc::new(ring::default_provider());
    let setup_gap = |error: rustls::Error| GapReason::Unreachable {
        what: format!("set up TLS: {error}"),
    };

    let builder = ClientConfig::builder_with_provider(provider.clone());
    let builder = builder
        .with_safe_default_protocol_versions()
        .map_err(setup_gap)?;
    let builder = if tls.unverified {
        builder
            .dangerous()
            .with_custom_certificate_verifier(Unverified::with(provider))
    } else {
        builder.with_root_certificates(load_root_certificates(tls.authority.as_deref())?)
    };

    match &tls.identity {
        None => Ok(builder.with_no_client_auth()),
        Some((certificates, key)) => {
            let key = PrivateKeyDer::from_pem_file(key).map_err(|error| pem_gap(key, error))?;
            builder
                .with_client_auth_cert(read_certificates(certificates)?, key)
                .map_err(setup_gap)
        }
    }
}

fn load_root_certificates(authority: Option<&Path>) -> Result<RootCertStore, GapReason> {
    let mut roots = RootCertStore::empty();
    let certificates = match authority {
        Some(path) => read_certificates(path)?,
        None => rustls_native_certs::load_native_certs().certs,
    };
    roots.add_parsable_certificates(certificates);

    if roots.is_empty() {
        let file = authority.map_or_else(|| PathBuf::from("the system's store"), Path::to_owned);
        Err(GapReason::Unreachable {
            what: format!("set up TLS: no authority in {}", file.display()),
        })
    } else {
        Ok(roots)
    }
}

fn read_certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, GapReason> {
    CertificateDer::pem_file_iter(path)
        .and_then(Iterator::collect)
        .map_err(|error| pem_gap(path, error))
}

fn pem_gap(path: &Path, error: pem::Error) -> GapReason {
    let doing = format!("read {}", path.display());
    match error {
        pem::Error::Io(error) => io_gap(&error, &doing),
        error => GapReason::Malformed {
            line: 0,
            what: format!("{doing}: {error}"),
        },
    }
}
