//! Requests to the engine through `docker system dial-stdio`, which is all that a restricted ssh key may run.
//!
//! Each *channel* is one such command, and serves one request after the other. All channels share one login, because a firewall
//! may limit the rate of new ssh connections.

use super::transport::{address, request_gap};
use crate::io_gap;
use bollard::BollardRequest;
use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::client::conn::http1::{self, SendRequest};
use hyper::header::HeaderValue;
use hyper::{Response, body::Incoming};
use hyper_util::rt::TokioIo;
use std::collections::BTreeMap;
use std::hash::{BuildHasher, RandomState};
use std::process::Stdio;
use std::sync::{LazyLock, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use swarm_facts::GapReason;
use tokio::process::Command;
use tokio::sync::Semaphore;

/// By default, sshd allows ten sessions for each login.
const MAX_CHANNELS: usize = 8;
/// How long the login and the first answer may take.
const LOGIN_TIMEOUT: Duration = Duration::from_secs(15);

type Channel = SendRequest<Full<Bytes>>;

static BUSY: Semaphore = Semaphore::const_new(MAX_CHANNELS);

/// The idle channels, by the arguments of ssh. They outlive an examination, because a gate makes one each second.
fn idle() -> MutexGuard<'static, BTreeMap<Vec<String>, Vec<Channel>>> {
    static IDLE: Mutex<BTreeMap<Vec<String>, Vec<Channel>>> = Mutex::new(BTreeMap::new());
    IDLE.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Logs in, and says whether an engine answers.
pub(crate) async fn answers(arguments: &[String]) -> bool {
    let Ok(ping) = hyper::Request::get("/_ping").body(bollard::body_full(Bytes::new())) else {
        return false;
    };
    let answer = tokio::time::timeout(LOGIN_TIMEOUT, send(arguments, ping, "")).await;
    matches!(answer, Ok(Ok(response)) if response.status().is_success())
}

/// Sends a request over an idle channel, or else over a new one.
pub(super) async fn send(
    arguments: &[String],
    mut request: BollardRequest,
    prefix: &str,
) -> Result<Response<Incoming>, GapReason> {
    let asked = address(&mut request, prefix, HeaderValue::from_static("docker"))?;
    let (head, body) = request.into_parts();
    let body = body
        .collect()
        .await
        .map_err(|error| GapReason::Unreachable {
            what: format!("{asked}: {error}"),
        })?;
    let request = hyper::Request::from_parts(head, Full::new(body.to_bytes()));

    let permit = BUSY.acquire().await;
    let mut channel = match take_idle(arguments) {
        Some(channel) => channel,
        None => open(arguments, &asked).await?,
    };
    let response = channel.send_request(request).await;

    // The channel is ready again once the body has been read.
    let arguments = arguments.to_vec();
    tokio::spawn(async move {
        if channel.ready().await.is_ok() {
            idle().entry(arguments).or_default().push(channel);
        }
        drop(permit);
    });
    response.map_err(|error| request_gap(&asked, &error))
}

fn take_idle(arguments: &[String]) -> Option<Channel> {
    let mut idle = idle();
    let channels = idle.get_mut(arguments)?;
    channels.retain(Channel::is_ready);
    channels.pop()
}

#[expect(
    clippy::disallowed_methods,
    reason = "the user has named an engine that only ssh reaches"
)]
async fn open(arguments: &[String], asked: &str) -> Result<Channel, GapReason> {
    // ssh makes the socket for its owner alone, and removes it. The name cannot be guessed, so nobody else can have made it.
    static CONTROL_PATH: LazyLock<String> = LazyLock::new(|| {
        let random = RandomState::new().hash_one(std::process::id());
        format!("ControlPath=/tmp/swarm-doctor-{random:x}-%C")
    });
    let failed = |error| io_gap(&error, "start ssh");

    let mut ssh = Command::new("ssh")
        .args(["-o", "ControlMaster=auto", "-o", "ControlPersist=2"])
        .args(["-o", &CONTROL_PATH])
        .args(arguments)
        .args(["docker", "system", "dial-stdio"])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .kill_on_drop(true)
        .spawn()
        .map_err(failed)?;
    let pipes = ssh.stdout.take().zip(ssh.stdin.take());
    let (output, input) = pipes.ok_or_else(|| failed(std::io::ErrorKind::BrokenPipe.into()))?;

    let handshake = http1::handshake(TokioIo::new(tokio::io::join(output, input))).await;
    let (channel, connection) = handshake.map_err(|error| request_gap(asked, &error))?;
    tokio::spawn(async move {
        // A request that was under way reports the failure.
        let _ = connection.await;
        drop(ssh);
    });
    Ok(channel)
}
