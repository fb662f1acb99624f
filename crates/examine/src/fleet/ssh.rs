//! One node over ssh. The system's ssh program connects, so that its configuration, agent, jump hosts and known hosts
//! apply. No shell runs on this side; on the other side the script is fixed and its arguments are quoted.

use super::account::Account;
use super::connection::{CommandOutcome, Connection, PROGRAM};
use super::host_key::demand_key_of;
use super::lines::unpack_bundle;
use super::plan::{Target, is_host};
use super::pool;
use super::progress::Stage;
use std::time::Duration;
use swarm_facts::GapReason;
use swarm_facts::bundle::Bundle;
use swarm_options::SshArguments;
use swarm_terminal::Printable;
use swarm_terminal::error::ExpectedError;
use swarm_terminal::exit::ExitCode;

// Exit codes of remote.sh.
const OTHER_PROCESSOR: i32 = 73;
const NO_ROOM: i32 = 74;
const ARRIVED_DAMAGED: i32 = 75;

/// The exit codes by which swarm-doctor says what it found.
const REPORT_CODES: [ExitCode; 3] = [ExitCode::Errors, ExitCode::Unknown, ExitCode::Warnings];
/// The exit code with which ssh reports a failed connection.
const NOT_CONNECTED: i32 = 255;
/// What ssh says if it does not know the key of a host, or knows another one.
const HOST_KEY_REFUSED: &str = "Host key verification failed";
/// The warning of ssh before that error, if it knows another key of the host.
const HOST_KEY_CHANGED: &str = "REMOTE HOST IDENTIFICATION HAS CHANGED";
/// The longest wait for a connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// How nodes are examined over ssh.
pub(super) struct Ssh {
    template: SshArguments,
    /// Timeout per node.
    timeout: Duration,
    /// Whether a copy of this program stays on the nodes afterwards.
    keep_program: bool,
    /// The command of swarm-doctor, with its arguments.
    arguments: Vec<String>,
    /// The command's standard input.
    pub(super) input: String,
    /// Whether the doctor has chosen the node by itself. It then tries one account, and only at a known host key.
    pub(super) is_unasked: bool,
    /// The size of this program in bytes.
    program_size: u64,
}

impl Ssh {
    pub(super) fn new(
        template: SshArguments,
        timeout: Duration,
        keep_program: bool,
        arguments: Vec<String>,
    ) -> Result<Self, ExpectedError> {
        let failed = |error| ExpectedError::usage(format!("cannot read {PROGRAM}: {error}"));
        let program_size = std::fs::metadata(PROGRAM).map_err(failed)?.len();
        Ok(Self {
            template,
            timeout,
            keep_program,
            arguments,
            input: String::new(),
            is_unasked: false,
            program_size,
        })
    }

    /// The command as a person would type it to reach a node.
    pub(super) fn command_line(&self, target: &Target) -> String {
        let words = self.fill_template(target).unwrap_or_default();
        shlex::try_join(["ssh"].into_iter().chain(words.iter().map(String::as_str)))
            .unwrap_or_default()
    }

    /// The arguments with which ssh logs in on a node.
    pub(super) fn login_arguments(&self, target: &Target) -> Option<Vec<String>> {
        Some(self.ssh_arguments(&self.fill_template(target)?))
    }

    /// The bundle that a node collects.
    pub(super) async fn bundle(&self, target: &Target, stage: &Stage) -> Result<Bundle, GapReason> {
        let output = self.output(target, stage).await?;
        match output.failure {
            Some(why) => Err(why),
            None => unpack_bundle(&output.bytes),
        }
    }

    /// Runs the command on a node, and keeps the connection for the next one.
    pub(super) async fn output(&self, target: &Target, stage: &Stage) -> Result<Output, GapReason> {
        let destination = self
            .fill_template(target)
            .ok_or_else(|| GapReason::Undecidable {
                what: format!("{:?} is not a host", target.addr),
            })?;
        let idle = pool::take_connection(&destination)?;

        let after_ms = u64::try_from(self.timeout.as_millis()).unwrap_or(u64::MAX);
        // Dropping the exchange kills ssh.
        let exchanged = tokio::time::timeout(
            self.timeout,
            self.exchange(target, &destination, idle, stage),
        )
        .await;
        let (connection, ended) = exchanged
            .unwrap_or(Err(GapReason::TimedOut { after_ms }))
            .inspect_err(|why| pool::back_off(destination.clone(), why.clone()))?;

        // ssh has exited, so the next command would need a new connection.
        if !ended.is_open {
            let why = self.explain_failure(&ended);
            pool::back_off(destination, why.clone());
            return Ok(Output {
                bytes: ended.bytes,
                failure: Some(why),
            });
        }
        pool::keep_connection(destination, connection);

        // A report with findings has a nonzero exit code, although the command has worked.
        let has_report = !ended.bytes.is_empty()
            && REPORT_CODES
                .iter()
                .any(|code| ended.code == Some(code.number().into()));
        let failure = (ended.code != Some(0) && !has_report).then(|| self.explain_failure(&ended));
        Ok(Output {
            bytes: ended.bytes,
            failure,
        })
    }

    /// Runs the command over the open connection, or else over a new one.
    async fn exchange(
        &self,
        target: &Target,
        destination: &[String],
        idle: Option<Connection>,
        stage: &Stage,
    ) -> Result<(Connection, CommandOutcome), GapReason> {
        stage.begin_connecting();
        let command = self.script_arguments();
        if let Some(mut connection) = idle {
            let ended = connection.run(&command, &self.input, stage).await?;
            // Without an answer, the connection has broken since its last command, as in a reboot.
            if ended.answered {
                return Ok((connection, ended));
            }
        }

        let mut refusals = Vec::new();
        let began = std::time::Instant::now();
        for account in pool::accounts_to_try(destination) {
            let (connection, ended) = self.log_in(target, destination, account, stage).await?;
            // The script may exit with one of these codes before its first request, but it runs only after a login.
            let has_logged_in =
                ended.answered || matches!(ended.code, Some(OTHER_PROCESSOR | NO_ROOM));
            if has_logged_in {
                return Ok((connection, ended));
            }
            refusals.push((account, self.explain_failure(&ended)));
            // Another account would only wait as long again.
            if self.is_unasked || began.elapsed() >= CONNECT_TIMEOUT {
                break;
            }
        }
        Err(combine_refusals(refusals))
    }

    /// Runs the command over a new connection. A host that has moved has to show the key of its old address, if one is known.
    async fn log_in(
        &self,
        target: &Target,
        destination: &[String],
        account: Account,
        stage: &Stage,
    ) -> Result<(Connection, CommandOutcome), GapReason> {
        let run_with = async |options: Vec<String>| {
            let arguments = [options, self.ssh_arguments(destination)].concat();
            let mut connection = Connection::open(&arguments, account)?;
            let ended = connection
                .run(&self.script_arguments(), &self.input, stage)
                .await?;
            Ok((connection, ended))
        };

        if let Some(old) = target.old_addr
            && let Some(before) =
                self.fill_template(&Target::new(target.name.clone(), None, old.to_string()))
            && let Some(options) = demand_key_of(&before, account).await
        {
            let (connection, ended) = run_with(options).await?;
            let errors = &ended.errors;
            if !errors.contains(HOST_KEY_REFUSED) || errors.contains(HOST_KEY_CHANGED) {
                return Ok((connection, ended));
            }
        }
        run_with(Vec::new()).await
    }

    fn explain_failure(&self, ended: &CommandOutcome) -> GapReason {
        let answered = ended.answered;
        let last_error = ended
            .errors
            .lines()
            .rev()
            .map(str::trim)
            .find(|line| !line.is_empty())
            .unwrap_or_default();
        let last_error = Printable::line(last_error).to_string();

        let what = match ended.code {
            Some(NOT_CONNECTED) if last_error.starts_with(HOST_KEY_REFUSED) => {
                let what = format!("{HOST_KEY_REFUSED}; {}", host_key_advice(&ended.errors));
                return GapReason::Unreachable { what };
            }
            Some(NOT_CONNECTED) => return GapReason::Unreachable { what: last_error },
            None => "ssh was ended by a signal".to_owned(),
            // Before it exits with this code, the script prints `uname -m` as its last error line.
            Some(OTHER_PROCESSOR) if !answered => format!(
                "its processor is {last_error}, and this program is for {}; install swarm-doctor {} there",
                std::env::consts::ARCH,
                env!("CARGO_PKG_VERSION")
            ),
            Some(NO_ROOM) => {
                let needed_mib = (self.program_size >> 20) + 1;
                format!("no directory there has {needed_mib} MiB of room and allows programs")
            }
            Some(ARRIVED_DAMAGED) => "the copy of swarm-doctor arrived damaged".to_owned(),
            Some(code) if answered => {
                format!("swarm-doctor ended there with code {code}: {last_error}")
            }
            Some(code) => format!("the login shell ended with code {code}: {last_error}"),
        };
        GapReason::Undecidable { what }
    }

    /// The arguments of ssh for a node; the last one is the destination. `None` if its name or address is not safe to pass.
    pub(super) fn fill_template(&self, target: &Target) -> Option<Vec<String>> {
        let name = target.name.as_str();
        let mut words = Vec::new();
        // The user's settings for the old address still apply.
        let addr = &match target.old_addr {
            Some(old) => {
                words.extend(["-o".to_owned(), format!("HostName={}", target.addr)]);
                old.to_string()
            }
            None => target.addr.clone(),
        };
        for word in &self.template.0 {
            // Names come from the swarm, and ssh must not take one for an option.
            let has_unsafe_name = word.contains("{name}") && !is_host(name);
            let has_unsafe_addr = word.contains("{addr}") && !is_host(addr);
            if has_unsafe_name || has_unsafe_addr {
                return None;
            }
            words.push(word.replace("{name}", name).replace("{addr}", addr));
        }
        Some(words)
    }

    fn ssh_arguments(&self, destination: &[String]) -> Vec<String> {
        let connect_seconds = CONNECT_TIMEOUT.min(self.timeout).as_secs().max(1);
        let options = [
            "BatchMode=yes".to_owned(),
            format!("ConnectTimeout={connect_seconds}"),
            // If this process is killed, ssh still ends by itself once the node is silent.
            "ServerAliveInterval=5".to_owned(),
            "ServerAliveCountMax=3".to_owned(),
            "ClearAllForwardings=yes".to_owned(),
            "ForwardAgent=no".to_owned(),
            "LogLevel=ERROR".to_owned(),
        ];

        // `-T` asks for no terminal, and `-x` for no X11 forwarding.
        let mut argv = vec!["-T".to_owned(), "-x".to_owned()];
        let only_known_host = self
            .is_unasked
            .then(|| "StrictHostKeyChecking=yes".to_owned());
        for option in options.into_iter().chain(only_known_host) {
            argv.extend(["-o".to_owned(), option]);
        }
        argv.extend_from_slice(destination);
        // The last word names the host, and `--` keeps ssh from taking it for an option.
        argv.insert(argv.len() - 1, "--".to_owned());
        argv
    }

    /// The arguments of remote.sh: the version, processor and size of this program, whether a copy stays, and then the command.
    fn script_arguments(&self) -> Vec<String> {
        let keep = if self.keep_program { "keep" } else { "remove" };
        let fixed = [
            crate::version::identity(),
            std::env::consts::ARCH.into(),
            self.program_size.to_string(),
            keep.into(),
        ];
        [&fixed[..], &self.arguments].concat()
    }
}

/// How a command ended on a node.
pub struct Output {
    /// The command's standard output.
    pub bytes: Vec<u8>,
    /// Why the command failed. A command that reports findings has not failed.
    pub failure: Option<GapReason>,
}

/// Names the accounts only if they were refused for different reasons.
fn combine_refusals(mut refusals: Vec<(Account, GapReason)>) -> GapReason {
    refusals.dedup_by(|(_, why), (_, earlier)| why == earlier);
    if let [(_, why)] = &refusals[..] {
        return why.clone();
    }

    let mut clauses = Vec::new();
    for (account, why) in &refusals {
        clauses.push(format!(
            "as {}: {}",
            account.name(),
            pool::failure_clause(why)
        ));
    }
    GapReason::Unreachable {
        what: clauses.join("; "),
    }
}

fn host_key_advice(errors: &str) -> &'static str {
    if errors.contains(HOST_KEY_CHANGED) {
        "the node's key is not the one in known_hosts. Find out why it has changed before you remove the old one with ssh-keygen -R"
    } else {
        "log in to the node once with ssh as the same user, and compare the fingerprint before you accept it"
    }
}
