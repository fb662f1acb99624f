//! One running ssh program, over which commands of swarm-doctor run one after the other.

use super::account::Account;
use super::progress::Stage;
use std::hash::{BuildHasher as _, RandomState};
use std::io::{self, Read as _};
use std::time::{Duration, Instant};
use swarm_facts::GapReason;
use swarm_os::process_group::ProcessGroup;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::process::{ChildStderr, ChildStdin, ChildStdout, Command};
use tokio::sync::OnceCell;
use tracing::{Instrument as _, Span, debug, debug_span};

/// The script that runs on the node for the whole connection.
const SESSION_SCRIPT: &str = include_str!("session.sh");
/// The script that runs on the node for each command.
const COMMAND_SCRIPT: &str = include_str!("remote.sh");

// The lines with which `COMMAND_SCRIPT` makes a `Request`.
const DIGEST: &[u8] = b"swarm-doctor: digest\n";
const READY: &[u8] = b"swarm-doctor: ready\n";
const SEND: &[u8] = b"swarm-doctor: send\n";

/// The most that a login shell may print before the exchange begins, in bytes.
const MAX_GREETING_BYTES: u64 = 64 << 10;
/// The most that a node may send. Any bundle that can be read is smaller when packed.
const MAX_BUNDLE_BYTES: u64 = 128 << 20;
/// How much of the error output is read, in bytes. The rest is discarded.
const MAX_ERRORS_BYTES: usize = 8 << 10;
/// How long the error output is read after a command has failed. A limit is needed because the pipe ends only with the connection.
const DRAIN_TIMEOUT: Duration = Duration::from_millis(200);
/// The size of the pieces in which [`PROGRAM`] is read.
const READ_BUFFER_BYTES: usize = 1 << 20;
/// The program that is copied to a node which has no matching swarm-doctor.
pub(super) const PROGRAM: &str = "/proc/self/exe";

/// The digest of [`PROGRAM`]. It is computed when the first node asks for it.
static PROGRAM_DIGEST: OnceCell<String> = OnceCell::const_new();

/// A running ssh program. It is killed when this value is dropped, and ends by itself when this process is killed.
pub(super) struct Connection {
    pub(super) account: Account,
    session: Session,
    stderr: ChildStderr,
    /// Names the destination in the debug log.
    span: Span,
}

struct Session {
    ssh: ProcessGroup,
    stdin: ChildStdin,
    stdout: BufReader<ChildStdout>,
    /// Ends the output of a command. It is random, so that no text from a log can pass for it.
    mark: String,
}

/// How a command ended.
pub(super) struct CommandOutcome {
    /// Whether the script on the other side began the exchange.
    pub(super) answered: bool,
    pub(super) bytes: Vec<u8>,
    /// The exit code of the command or of ssh; `None` after a signal.
    pub(super) code: Option<i32>,
    /// Whether the connection can take another command.
    pub(super) is_open: bool,
    pub(super) errors: String,
}

impl Connection {
    /// Starts ssh with these arguments, of which the last is the destination.
    pub(super) fn open(arguments: &[String], account: Account) -> Result<Self, GapReason> {
        let span = debug_span!("ssh", to = arguments.last());
        debug!(parent: &span, "start ssh {}", arguments.join(" "));

        let mark = format!("end-{:016x}", RandomState::new().hash_one(arguments));
        #[expect(
            clippy::disallowed_methods,
            reason = "--all-nodes names ssh as the way to the other nodes"
        )]
        let mut command = Command::new("ssh");
        // The session script gets "swarm-doctor" as `$0`, the command script as `$1` and the mark as `$2`.
        command.args(arguments).arg(join_for_shell([
            "exec",
            "sh",
            "-c",
            SESSION_SCRIPT,
            "swarm-doctor",
            COMMAND_SCRIPT,
            &mark,
        ])?);
        account.apply(&mut command);

        let mut ssh = ProcessGroup::start(command).map_err(|error| GapReason::Unreachable {
            what: format!("cannot start ssh: {error}"),
        })?;
        let Some((stdin, stdout, stderr)) = ssh.pipes() else {
            return Err(GapReason::Undecidable {
                what: "ssh was started without pipes".into(),
            });
        };

        Ok(Self {
            account,
            session: Session {
                ssh,
                stdin,
                stdout: BufReader::new(stdout),
                mark,
            },
            stderr,
            span,
        })
    }

    /// Runs the script with these arguments, and with one line of input.
    pub(super) async fn run(
        &mut self,
        arguments: &[String],
        input: &str,
        stage: &Stage,
    ) -> Result<CommandOutcome, GapReason> {
        let line = join_for_shell(arguments.iter().map(String::as_str))?;
        // The scripts on the node read the arguments and the input as one line each.
        if line.contains('\n') || input.contains('\n') {
            return Err(GapReason::Undecidable {
                what: "an argument has a line break".into(),
            });
        }

        let span = &self.span;
        debug!(parent: span, "run {}", without_urls(arguments));
        let began = Instant::now();
        let mut errors = Vec::new();
        let mut exchange = std::pin::pin!(
            self.session
                .exchange(&line, input, stage)
                .instrument(span.clone())
        );

        // The error output is read meanwhile, so that ssh never blocks on a full pipe.
        let ended = tokio::select! {
            ended = &mut exchange => ended,
            () = read_errors(&mut self.stderr, &mut errors) => exchange.await,
        };

        let ended = ended.map_err(|error| GapReason::Undecidable {
            what: format!("the exchange with ssh failed: {error}"),
        })?;
        debug!(parent: span, took = ?began.elapsed(), code = ended.code, "received {} bytes", ended.bytes.len());
        // The message that explains a failure may arrive after the exit code.
        if ended.code != Some(0) {
            let _ = tokio::time::timeout(DRAIN_TIMEOUT, read_errors(&mut self.stderr, &mut errors))
                .await;
        }
        Ok(CommandOutcome {
            errors: String::from_utf8_lossy(&errors).into_owned(),
            ..ended
        })
    }

    /// Lets the other side end, and waits for that.
    pub(super) async fn close(self) {
        let Session { mut ssh, stdin, .. } = self.session;
        drop(stdin);
        drop(ssh.wait().await);
    }
}

impl Session {
    /// Sends one command line, supplies the digest or a copy of this program if the node asks for it, and reads the output.
    async fn exchange(
        &mut self,
        line: &str,
        input: &str,
        stage: &Stage,
    ) -> io::Result<CommandOutcome> {
        // Failed writes are ignored. If the node has ended early, its exit code gives the better reason.
        let _ = self
            .stdin
            .write_all(format!("{} {line}\n{input}\n", self.mark).as_bytes())
            .await;
        let mut request = read_request(&mut self.stdout).await;
        if request.is_some() {
            stage.set("logged in");
        }

        if request == Some(Request::Digest) {
            let digest = PROGRAM_DIGEST
                .get_or_try_init(compute_program_digest)
                .await?;
            let _ = self.stdin.write_all(format!("{digest}\n").as_bytes()).await;
            request = read_request(&mut self.stdout).await;
        }
        if request == Some(Request::Send) {
            debug!("copying the program");
            stage.set("copying swarm-doctor");
            let mut program =
                BufReader::with_capacity(READ_BUFFER_BYTES, tokio::fs::File::open(PROGRAM).await?);
            let _ = tokio::io::copy_buf(&mut program, &mut self.stdin).await;
        }

        // Any request shows that the login has worked and the script runs.
        let answered = request.is_some();
        if answered {
            debug!("waiting for the result");
            stage.set("collecting");
        }
        self.read_output(answered).await
    }

    /// Reads up to the end mark and the exit code behind it, or until ssh exits.
    async fn read_output(&mut self, answered: bool) -> io::Result<CommandOutcome> {
        let mut bytes = Vec::new();
        while self.stdout.read_buf(&mut bytes).await? > 0 {
            // The session script sends the exit code as a single digit after the mark.
            if let [output @ .., digit @ b'0'..=b'9'] = &bytes[..]
                && let Some(output) = output.strip_suffix(self.mark.as_bytes())
            {
                let code = Some(i32::from(digit - b'0'));
                let length = output.len();
                bytes.truncate(length);
                return Ok(CommandOutcome {
                    answered,
                    bytes,
                    code,
                    is_open: true,
                    errors: String::new(),
                });
            }
            if bytes.len() as u64 > MAX_BUNDLE_BYTES {
                return Err(io::Error::other(format!(
                    "the bundle has more than {} MiB",
                    MAX_BUNDLE_BYTES >> 20
                )));
            }
        }

        // The output has ended without the mark, so the session is over.
        let code = self.ssh.wait().await?.code();
        Ok(CommandOutcome {
            answered,
            bytes,
            code,
            is_open: false,
            errors: String::new(),
        })
    }
}

/// Joins arguments for the debug log. Any part of a URL may be a secret.
fn without_urls(arguments: &[String]) -> String {
    let words = arguments
        .iter()
        .map(|word| if word.contains("://") { "URL" } else { word });
    words.collect::<Vec<_>>().join(" ")
}

fn join_for_shell<'a>(words: impl IntoIterator<Item = &'a str>) -> Result<String, GapReason> {
    shlex::try_join(words).map_err(|error| GapReason::Undecidable {
        what: error.to_string(),
    })
}

/// What the script on the node asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Request {
    /// The digest of this program.
    Digest,
    /// Nothing, because the node has the program.
    Ready,
    /// A copy of this program.
    Send,
}

/// Skips output up to the next request. Returns `None` if none comes.
async fn read_request(out: &mut BufReader<ChildStdout>) -> Option<Request> {
    let mut out = out.take(MAX_GREETING_BYTES);
    let mut line = Vec::new();
    loop {
        line.clear();
        match out.read_until(b'\n', &mut line).await {
            Ok(1..) if line == DIGEST => return Some(Request::Digest),
            Ok(1..) if line == READY => return Some(Request::Ready),
            Ok(1..) if line == SEND => return Some(Request::Send),
            // A login shell may print something of its own.
            Ok(1..) => {}
            Ok(0) | Err(_) => return None,
        }
    }
}

async fn compute_program_digest() -> io::Result<String> {
    tokio::task::spawn_blocking(hash_program)
        .await
        .map_err(io::Error::other)?
}

fn hash_program() -> io::Result<String> {
    let mut file = std::fs::File::open(PROGRAM)?;
    let mut digest = swarm_os::sha256::start();
    let mut buffer = vec![0; READ_BUFFER_BYTES];

    loop {
        match file.read(&mut buffer)? {
            0 => return Ok(swarm_os::sha256::hex(digest.finish())),
            length => digest.update(&buffer[..length]),
        }
    }
}

/// Reads the error output to its end, and keeps the beginning.
async fn read_errors(stderr: &mut ChildStderr, text: &mut Vec<u8>) {
    let mut piece = [0; 4096];
    while let Ok(length @ 1..) = stderr.read(&mut piece).await {
        let room = MAX_ERRORS_BYTES.saturating_sub(text.len()).min(length);
        text.extend_from_slice(piece.get(..room).unwrap_or_default());
    }
}
