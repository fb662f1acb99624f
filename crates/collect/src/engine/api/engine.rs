//! The client for the Docker Engine API.

use super::transport::{EngineResponse, Transport};
use crate::engine::process::awaits_activation;
use crate::{Options, millis, spawn_detached};
use bollard::container::LogOutput;
use bollard::errors::Error;
use bollard::query_parameters::{
    DownloadFromContainerOptionsBuilder, LogsOptions, LogsOptionsBuilder,
};
use bollard::{API_DEFAULT_VERSION, BollardRequest, Docker};
use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::{Stream, StreamExt, TryStreamExt};
use hyper::Method;
use serde::Deserialize;
use serde::de::{DeserializeOwned, IgnoredAny};
use std::future::{Future, ready};
use std::io::{self, Read};
use std::path::Path;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use swarm_facts::GapReason;

/// Timeout of the first request on a host with free CPU time.
const CONNECT_DEADLINE: Duration = Duration::from_secs(1);
/// CPU load extends the timeout by at most this factor. A working engine can need 2 s on a loaded host, and reporting it as
/// hung would hide the real problem.
const MAX_LOAD_FACTOR: f64 = 3.0;
/// Timeout of the client in seconds. Each request has a shorter one.
const CLIENT_TIMEOUT: u64 = 24 * 60 * 60;
/// Maximum size of an answer in bytes. A task takes 1 to 2 KiB, so tens of thousands fit.
const MAX_ANSWER: usize = 128 << 20;
/// Maximum size of a log's tail, in bytes.
const MAX_LOG_TAIL: usize = 2 << 20;
/// How many bytes are read from the start of a log. The limit is low, because a program may write nonstop.
const MAX_LOG_START: usize = MAX_LOG_TAIL / 8;
/// Maximum size of a file read from a container, in bytes.
const MAX_FILE: usize = 1 << 20;
/// Size of a tar archive without its file, in bytes: headers, long names and the zeros at the end.
const ARCHIVE_FRAME: usize = 64 << 10;

/// A version of the API, such as 1.41.
type ApiVersion = (usize, usize);

/// A connection to an engine that has answered a ping.
///
/// Typed requests go through bollard. Facts and service specifications use the raw JSON instead, because bollard's models drop
/// unknown fields and reject the values of newer engines.
pub struct Engine {
    transport: Arc<Transport>,
    client: Docker,
    deadline: Duration,
    /// The negotiated version of the API; `None` if the engine did not report its own.
    version: Option<ApiVersion>,
    ping: EngineResponse,
}

impl Engine {
    /// Pings the engine and negotiates the API version as the docker CLI does: the newest that both sides support. Any
    /// answer to the ping, also an error, counts as a running engine.
    pub fn connect(options: &Options) -> BoxFuture<'_, Result<Self, GapReason>> {
        Box::pin(async move {
            let deadline = options
                .request_deadline
                .min(CONNECT_DEADLINE.mul_f64(load_factor()));
            with_timeout(deadline, ensure_no_activation(options)).await?;
            let transport =
                Arc::new(with_timeout(deadline, Transport::new(options.endpoint.clone())).await?);
            let ping = with_timeout(deadline, get(&transport, "", "/_ping")).await?;

            let newest = match ping.header("Api-Version") {
                Some(version) => Some(version),
                None => version_of_old_engine(&transport, deadline).await,
            };
            let ours = (
                API_DEFAULT_VERSION.major_version,
                API_DEFAULT_VERSION.minor_version,
            );
            let version = newest
                .as_deref()
                .and_then(parse_api_version)
                .map(|theirs| theirs.min(ours));

            let client = build_client(transport.clone(), version)?;
            Ok(Self {
                transport,
                client,
                deadline: options.request_deadline,
                version,
                ping,
            })
        })
    }

    /// The answer to the ping, or the engine's error if its status is not 2xx.
    pub(super) fn ping(&self) -> Result<EngineResponse, GapReason> {
        self.ping.clone().into_success_body()?;
        Ok(self.ping.clone())
    }

    /// Whether the negotiated API version is at least this one.
    pub(super) fn supports(&self, version: ApiVersion) -> bool {
        self.version.is_some_and(|negotiated| negotiated >= version)
    }

    /// The JSON answer to a GET, unchanged.
    pub(crate) async fn json(&self, path: &str) -> Result<Vec<u8>, GapReason> {
        as_json(self.body(path).await?)
    }

    /// Like [`Self::json`], but the answer may take longer by `extra_time`, which is worked out only if it is late.
    pub(super) async fn long_json(
        &self,
        path: &str,
        extra_time: impl Future<Output = Duration>,
    ) -> Result<Vec<u8>, GapReason> {
        let prefix = path_prefix(self.version);
        let mut answer = Box::pin(get(&self.transport, &prefix, path));
        let answer = match tokio::time::timeout(self.deadline, &mut answer).await {
            Ok(answer) => answer,
            Err(_) => {
                let extra = extra_time.await;
                let after_ms = millis(self.deadline + extra);
                tokio::time::timeout(extra, answer)
                    .await
                    .unwrap_or(Err(GapReason::TimedOut { after_ms }))
            }
        };
        as_json(answer?.into_success_body()?.to_vec())
    }

    /// The body of the answer to a GET, which need not be JSON.
    pub(super) fn body<'a>(&'a self, path: &'a str) -> BoxFuture<'a, Result<Vec<u8>, GapReason>> {
        Box::pin(async move {
            let answer = with_timeout(
                self.deadline,
                get(&self.transport, &path_prefix(self.version), path),
            )
            .await?;
            Ok(answer.into_success_body()?.to_vec())
        })
    }

    /// The answer to a GET, read with a type that has only the fields in use.
    pub async fn read<T: DeserializeOwned>(&self, path: &str) -> Result<T, GapReason> {
        let body = self.json(path).await?;
        serde_json::from_slice(&body).map_err(|error| GapReason::Malformed {
            line: 0,
            what: format!("GET {path}: {error}"),
        })
    }

    /// A typed request, within a time limit.
    pub async fn call<'a, T, R>(
        &'a self,
        limit: Duration,
        request: impl FnOnce(&'a Docker) -> R,
    ) -> Result<T, GapReason>
    where
        R: Future<Output = Result<T, Error>>,
    {
        with_timeout(limit, async {
            request(&self.client).await.map_err(client_error_to_gap)
        })
        .await
    }

    /// The content of a file in a container.
    pub(crate) async fn archive(&self, container: &str, path: &str) -> Result<Vec<u8>, GapReason> {
        let options = DownloadFromContainerOptionsBuilder::new()
            .path(path)
            .build();
        let max_bytes = MAX_FILE + ARCHIVE_FRAME;
        let download = self.call(self.deadline, |client| {
            read_stream(
                client.download_from_container(container, Some(options)),
                max_bytes,
            )
        });
        let archive = download.await?;
        extract_only_file(&archive).map_err(|what| GapReason::Malformed {
            line: 0,
            what: format!("{path}: {what}"),
        })
    }

    /// Reads a container's log, or only its `last` lines.
    pub async fn container_log(
        &self,
        container: &str,
        last: Option<u32>,
    ) -> Result<String, GapReason> {
        self.call(self.deadline, |client| {
            read_log(client.logs(container, Some(log_options(last))), MAX_ANSWER)
        })
        .await
    }

    /// Reads the `last` lines of a container's log, with timestamps.
    pub(crate) async fn timed_log(
        &self,
        container: &str,
        last: u32,
        limit: Duration,
    ) -> Result<String, GapReason> {
        self.call(limit, |client| {
            read_log_tail(client.logs(container, Some(timestamped_tail(last))))
        })
        .await
    }

    /// Reads a container's log from its start up to the Unix time `until`, with timestamps.
    pub(crate) async fn timed_log_until(
        &self,
        container: &str,
        until: i64,
        limit: Duration,
    ) -> Result<String, GapReason> {
        let until = i32::try_from(until).unwrap_or(i32::MAX);
        let options = LogsOptions {
            until,
            timestamps: true,
            ..log_options(None)
        };
        self.call(limit, |client| {
            read_log(client.logs(container, Some(options)), MAX_LOG_START)
        })
        .await
    }

    /// Reads the `last` lines of a task on any node, with timestamps.
    pub(crate) async fn timed_task_log(
        &self,
        task: &str,
        last: u32,
        limit: Duration,
    ) -> Result<String, GapReason> {
        self.call(limit, |client| {
            read_log_tail(client.task_logs(task, Some(timestamped_tail(last))))
        })
        .await
    }

    /// Reads the log of a task on any node, or only its `last` lines.
    pub async fn task_log(
        &self,
        task: &str,
        last: Option<u32>,
        limit: Duration,
    ) -> Result<String, GapReason> {
        self.call(limit, |client| {
            read_log(client.task_logs(task, Some(log_options(last))), MAX_ANSWER)
        })
        .await
    }

    /// Sends a request of a fix, with the body exactly as the fix's journal has it.
    pub async fn change(
        &self,
        method: Method,
        path: &str,
        body: &serde_json::Value,
        deadline: Duration,
    ) -> Result<Vec<u8>, GapReason> {
        let text = if body.is_null() {
            String::new()
        } else {
            body.to_string()
        };
        let prefix = path_prefix(self.version);
        let answer = send_request(&self.transport, &prefix, method, path, text);
        Ok(with_timeout(deadline, answer)
            .await?
            .into_success_body()?
            .to_vec())
    }
}

/// Fails if a connection would start a stopped engine.
async fn ensure_no_activation(options: &Options) -> Result<(), GapReason> {
    let Some(socket) = options.endpoint.local_socket().map(Path::to_owned) else {
        return Ok(());
    };
    let would_start_engine =
        spawn_detached(move || Ok(awaits_activation(Path::new("/"), &socket))).await?;
    if !would_start_engine {
        return Ok(());
    }

    let what = "dockerd is not running, and a connection to docker.socket would start it".into();
    Err(GapReason::Unreachable { what })
}

/// Runnable tasks per CPU, from the load average of the last minute; at least 1.
fn load_factor() -> f64 {
    let load = std::fs::read_to_string("/proc/loadavg").ok();
    let load: Option<f64> = load.and_then(|load| load.split_whitespace().next()?.parse().ok());
    let processors = std::thread::available_parallelism().map_or(1, usize::from);
    load.map_or(1.0, |load| load / processors as f64)
        .clamp(1.0, MAX_LOAD_FACTOR)
}

/// Asks `GET /version` for the API version, which the ping of an old engine such as 17.03 does not report.
async fn version_of_old_engine(transport: &Transport, deadline: Duration) -> Option<String> {
    #[derive(Deserialize)]
    #[serde(rename_all = "PascalCase")]
    struct Version {
        api_version: String,
    }

    let answer = with_timeout(deadline, get(transport, "", "/version"))
        .await
        .ok()?;
    serde_json::from_slice(&answer.into_success_body().ok()?)
        .ok()
        .map(|Version { api_version }| api_version)
}

/// The beginning of each path. Without a version in the path, an engine uses its own.
fn path_prefix(version: Option<ApiVersion>) -> String {
    version
        .map(|(major, minor)| format!("/v{major}.{minor}"))
        .unwrap_or_default()
}

async fn get(transport: &Transport, prefix: &str, path: &str) -> Result<EngineResponse, GapReason> {
    send_request(transport, prefix, Method::GET, path, String::new()).await
}

async fn send_request(
    transport: &Transport,
    prefix: &str,
    method: Method,
    path: &str,
    body: String,
) -> Result<EngineResponse, GapReason> {
    let request_line = format!("{method} {path}");
    let request = hyper::Request::builder()
        .method(method)
        .uri(path)
        .header("Content-Type", "application/json")
        .body(bollard::body_full(body.into()))
        .map_err(|error| GapReason::Malformed {
            line: 0,
            what: format!("{path}: {error}"),
        })?;
    EngineResponse::read(
        request_line,
        transport.send(request, prefix).await?,
        MAX_ANSWER,
    )
    .await
}

/// Carries a transport error through bollard, so that [`client_error_to_gap`] can unwrap it.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
struct Unanswered(GapReason);

/// Builds a bollard client that uses our transport. bollard adds the version to each path.
fn build_client(
    transport: Arc<Transport>,
    version: Option<ApiVersion>,
) -> Result<Docker, GapReason> {
    let version = version.map_or(*API_DEFAULT_VERSION, |(major_version, minor_version)| {
        bollard::ClientVersion {
            major_version,
            minor_version,
        }
    });
    let send = move |request: BollardRequest| {
        let transport = transport.clone();
        async move {
            let answer = transport.send(request, "").await;
            answer.map_err(|why| io::Error::other(Unanswered(why)).into())
        }
    };
    Docker::connect_with_custom_transport(send, Some("http://docker"), CLIENT_TIMEOUT, &version)
        .map_err(client_error_to_gap)
}

fn client_error_to_gap(error: Error) -> GapReason {
    match error {
        Error::DockerResponseServerError {
            status_code: 401 | 403,
            message,
        } => GapReason::Denied { what: message },
        Error::DockerResponseServerError {
            status_code,
            message,
        } => GapReason::Refused {
            status: status_code,
            what: message,
        },
        Error::IOError { err } => match err.downcast::<Unanswered>() {
            Ok(Unanswered(why)) => why,
            Err(error) => GapReason::Unreachable {
                what: error.to_string(),
            },
        },
        Error::JsonDataError { message, .. } => GapReason::Malformed {
            line: 0,
            what: message,
        },
        error => GapReason::Unreachable {
            what: error.to_string(),
        },
    }
}

fn log_options(last: Option<u32>) -> LogsOptions {
    let options = LogsOptionsBuilder::new().stdout(true).stderr(true);
    match last {
        Some(lines) => options.tail(&lines.to_string()).build(),
        None => options.build(),
    }
}

fn timestamped_tail(last: u32) -> LogsOptions {
    LogsOptions {
        timestamps: true,
        ..log_options(Some(last))
    }
}

/// Reads a log until it ends, or until the engine reports an error.
async fn read_log(
    log: impl Stream<Item = Result<LogOutput, Error>>,
    max_bytes: usize,
) -> Result<String, Error> {
    let output = log.try_take_while(|piece| ready(Ok(!is_engine_error(piece))));
    let log = read_stream(output.map_ok(LogOutput::into_bytes), max_bytes).await?;
    Ok(swarm_facts::parse::log::without_colours(&String::from_utf8_lossy(&log)).into_owned())
}

/// Reads the tail of a log. An engine error fails the read, because the newest lines would be missing.
async fn read_log_tail(log: impl Stream<Item = Result<LogOutput, Error>>) -> Result<String, Error> {
    read_log(
        log.map(|piece| piece.and_then(reject_engine_error)),
        MAX_LOG_TAIL,
    )
    .await
}

/// The words with which the engine ends a log that it cannot read.
const LOG_ERROR: &str = "Error grabbing logs: ";

fn reject_engine_error(piece: LogOutput) -> Result<LogOutput, Error> {
    if !is_engine_error(&piece) {
        return Ok(piece);
    }

    let frame = piece.into_bytes();
    let text = String::from_utf8_lossy(&frame);
    let start = text.find(LOG_ERROR).unwrap_or_default();
    let message = text[start..].trim().to_owned();
    Err(Error::DockerResponseServerError {
        status_code: 500,
        message,
    })
}

/// Whether the piece has the engine's error, and not a line of the program, which would begin with its time. bollard passes
/// it on as output of a terminal: with the header of stream type 3 (moby `pkg/stdcopy`, `Systemerr`), or plain if the service has one.
fn is_engine_error(piece: &LogOutput) -> bool {
    let LogOutput::Console { message } = piece else {
        return false;
    };
    let mut lines = message.split(|byte| *byte == b'\n');
    message.starts_with(&[3, 0, 0, 0]) || lines.any(|line| line.starts_with(LOG_ERROR.as_bytes()))
}

/// Reads a stream until it ends, or until at least `max_bytes` have arrived.
async fn read_stream(
    pieces: impl Stream<Item = Result<Bytes, Error>>,
    max_bytes: usize,
) -> Result<Vec<u8>, Error> {
    let mut pieces = pin!(pieces);
    let mut content = Vec::new();
    while content.len() < max_bytes
        && let Some(piece) = pieces.next().await
    {
        content.extend_from_slice(&piece?);
    }
    Ok(content)
}

async fn with_timeout<T>(
    deadline: Duration,
    work: impl Future<Output = Result<T, GapReason>>,
) -> Result<T, GapReason> {
    match tokio::time::timeout(deadline, work).await {
        Ok(result) => result,
        Err(_) => Err(GapReason::TimedOut {
            after_ms: millis(deadline),
        }),
    }
}

fn as_json(body: Vec<u8>) -> Result<Vec<u8>, GapReason> {
    serde_json::from_slice::<IgnoredAny>(&body).map_err(|error| malformed(&error))?;
    Ok(body)
}

fn malformed(error: &serde_json::Error) -> GapReason {
    GapReason::Malformed {
        line: u32::try_from(error.line()).unwrap_or(0),
        what: error.to_string(),
    }
}

fn parse_api_version(text: &str) -> Option<ApiVersion> {
    let (major, minor) = text.trim().split_once('.')?;
    Some((major.parse().ok()?, minor.parse().ok()?))
}

/// The content of the only file in a tar archive.
fn extract_only_file(archive: &[u8]) -> Result<Vec<u8>, String> {
    let mut archive = tar::Archive::new(archive);
    let mut entries = archive.entries().map_err(|error| error.to_string())?;
    let mut file = entries
        .next()
        .ok_or("the archive is empty")?
        .map_err(|error| error.to_string())?;
    if !file.header().entry_type().is_file() {
        return Err("it is not a regular file".into());
    }

    let mut content = Vec::new();
    // One byte more than the limit shows whether the file exceeds it.
    file.by_ref()
        .take(MAX_FILE as u64 + 1)
        .read_to_end(&mut content)
        .map_err(|error| error.to_string())?;
    if content.len() > MAX_FILE {
        Err("it is larger than 1 MiB".into())
    } else {
        Ok(content)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn archive(size: usize, kind: tar::EntryType) -> Vec<u8> {
        let mut header = tar::Header::new_gnu();
        header.set_entry_type(kind);
        header.set_size(size as u64);
        let mut builder = tar::Builder::new(Vec::new());
        builder
            .append_data(&mut header, "hosts", vec![b'a'; size].as_slice())
            .unwrap();
        builder.into_inner().unwrap()
    }

    #[test]
    fn unpacks_one_file() {
        assert_eq!(
            extract_only_file(&archive(5, tar::EntryType::Regular)),
            Ok(b"aaaaa".to_vec())
        );
        assert_eq!(
            extract_only_file(&archive(0, tar::EntryType::Directory)),
            Err("it is not a regular file".into())
        );
        let large = archive(MAX_FILE + 1, tar::EntryType::Regular);
        assert_eq!(
            extract_only_file(&large),
            Err("it is larger than 1 MiB".into())
        );
        assert!(extract_only_file(&[7; 512]).is_err());
    }

    #[test]
    fn reads_versions() {
        assert_eq!(parse_api_version("1.41"), Some((1, 41)));
        assert_eq!(parse_api_version("1"), None);
        assert!(parse_api_version("1.9") < parse_api_version("1.41"));
    }

    #[tokio::test]
    async fn an_error_of_the_engine_is_no_output_of_the_program() {
        let log = [
            LogOutput::StdErr {
                message: "starting\n".into(),
            },
            LogOutput::Console {
                message: "on a terminal\n".into(),
            },
            LogOutput::Console {
                message: "\x03\0\0\0\0\0\0\x24Error grabbing logs: not available\n".into(),
            },
        ];
        let text = read_log(futures_util::stream::iter(log.map(Ok)), MAX_ANSWER)
            .await
            .unwrap();
        assert_eq!(text, "starting\non a terminal\n");
    }
}
