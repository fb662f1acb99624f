//! One node over ssh. The system's ssh program connects, so that its configuration, agent, jump hosts and known hosts
//! apply. No shell runs on this side; on the other side the script is fixed and its arguments are quoted.

use super::connection::{Connection, Ended, PROGRAM};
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

/// Exit codes of the script.
const OTHER_PROCESSOR: i32 = 73;
const NO_ROOM: i32 = 74;
const ARRIVED_DAMAGED: i32 = 75;
/// The exit codes by which swarm-doctor says what it found.
const OF_REPORTS: [ExitCode; 3] = [ExitCode::Errors, ExitCode::Unknown, ExitCode::Warnings];
/// The exit code of ssh where it did not connect.
const NOT_CONNECTED: i32 = 255;
/// The longest wait for a connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// How nodes are examined over ssh.
pub(super) struct Ssh {
    template: SshArguments,
    /// Timeout per node.
    timeout: Duration,
    /// Leave the program on the nodes.
    keep: bool,
    /// The command of swarm-doctor, with its arguments.
    arguments: Vec<String>,
    /// Its standard input.
    pub(super) input: String,
    size: u64,
}

impl Ssh {
    pub(super) fn new(
        template: SshArguments,
        timeout: Duration,
        keep: bool,
        arguments: Vec<String>,
    ) -> Result<Self, ExpectedError> {
        let failed = |error| ExpectedError::usage(format!("cannot read {PROGRAM}: {error}"));
        let size = std::fs::metadata(PROGRAM).map_err(failed)?.len();
        Ok(Self {
            template,
            timeout,
            keep,
            arguments,
            input: String::new(),
            size,
        })
    }

    /// The command as a person would type it to reach a node.
    pub(super) fn shown(&self, target: &Target) -> String {
        let words = self.words(target).unwrap_or_default();
        shlex::try_join(["ssh"].into_iter().chain(words.iter().map(String::as_str)))
            .unwrap_or_default()
    }

    /// The bundle that a node collects.
    pub(super) async fn bundle(&self, target: &Target, stage: &Stage) -> Result<Bundle, GapReason> {
        let packed = self.output(target, stage).await?.of_success()?;
        let read = swarm_bundle::read_from(packed.as_slice());
        read.map_err(|what| GapReason::Malformed {
            line: 0,
            what: format!("the bundle is damaged: {what}"),
        })
    }

    /// What the command writes on a node.
    pub(super) async fn output(&self, target: &Target, stage: &Stage) -> Result<Output, GapReason> {
        let destination = self.words(target).ok_or_else(|| GapReason::Undecidable {
            what: format!("{:?} is not a host", target.addr),
        })?;
        let idle = pool::take(&destination)?;
        let after_ms = u64::try_from(self.timeout.as_millis()).unwrap_or(u64::MAX);
        // Dropping the exchange kills ssh.
        let exchanged =
            tokio::time::timeout(self.timeout, self.exchange(&destination, idle, stage)).await;
        let (connection, ended) = exchanged
            .unwrap_or(Err(GapReason::TimedOut { after_ms }))
            .inspect_err(|why| pool::back_off(destination.clone(), why.clone()))?;
        if !ended.is_open {
            let why = self.failed(&ended);
            pool::back_off(destination, why.clone());
            return Ok(Output {
                bytes: ended.bytes,
                failure: Some(why),
            });
        }
        pool::keep(destination, connection);
        let has_report = !ended.bytes.is_empty()
            && OF_REPORTS
                .iter()
                .any(|code| ended.code == Some(code.number().into()));
        let failure = (ended.code != Some(0) && !has_report).then(|| self.failed(&ended));
        Ok(Output {
            bytes: ended.bytes,
            failure,
        })
    }

    /// Runs the command over the open connection, or else over a new one.
    async fn exchange(
        &self,
        destination: &[String],
        idle: Option<Connection>,
        stage: &Stage,
    ) -> Result<(Connection, Ended), GapReason> {
        stage.set("connecting");
        let command = self.script_arguments();
        if let Some(mut connection) = idle {
            let ended = connection.run(&command, &self.input, stage).await?;
            // Otherwise the connection has broken since its last command, say in a reboot.
            if ended.answered {
                return Ok((connection, ended));
            }
        }
        let mut refusals = Vec::new();
        for account in pool::accounts(destination) {
            let mut connection = Connection::open(&self.ssh_arguments(destination), account)?;
            let ended = connection.run(&command, &self.input, stage).await?;
            if ended.answered || ended.code == Some(OTHER_PROCESSOR) || ended.code == Some(NO_ROOM)
            {
                return Ok((connection, ended));
            }
            refusals.push((account, self.failed(&ended)));
        }
        refusals.dedup_by(|one, other| one.1 == other.1);
        if let [(_, only)] = &refusals[..] {
            return Err(only.clone());
        }
        let each = refusals
            .iter()
            .map(|(account, why)| format!("as {}: {}", account.name(), pool::reason(why)));
        Err(GapReason::Unreachable {
            what: each.collect::<Vec<_>>().join("; "),
        })
    }

    /// Why the command failed, by the exit code.
    fn failed(&self, ended: &Ended) -> GapReason {
        let answered = ended.answered;
        let last = ended
            .errors
            .lines()
            .rev()
            .map(str::trim)
            .find(|line| !line.is_empty())
            .unwrap_or_default();
        let last = Printable::line(last).to_string();
        let undecided = |what: String| GapReason::Undecidable { what };
        match ended.code {
            None => undecided("ssh was ended by a signal".into()),
            Some(NOT_CONNECTED) => GapReason::Unreachable { what: last },
            Some(OTHER_PROCESSOR) if !answered => undecided(format!(
                "its processor is {last}, and this program is for {}; install swarm-doctor {} there",
                std::env::consts::ARCH,
                env!("CARGO_PKG_VERSION")
            )),
            Some(NO_ROOM) => undecided(format!(
                "no directory there has {} MiB of room and allows programs",
                (self.size >> 20) + 1
            )),
            Some(ARRIVED_DAMAGED) => undecided("the copy of swarm-doctor arrived damaged".into()),
            Some(code) if answered => {
                undecided(format!("swarm-doctor ended there with code {code}: {last}"))
            }
            Some(code) => undecided(format!("the login shell ended with code {code}: {last}")),
        }
    }

    /// The arguments of ssh for a node; the last one is the destination.
    fn words(&self, target: &Target) -> Option<Vec<String>> {
        // Names come from the swarm, and ssh must not take one for an option.
        let (name, addr) = (target.name.as_str(), target.addr.as_str());
        let fill = |word: &String| {
            let uses =
                |placeholder: &str, value: &str| !word.contains(placeholder) || is_host(value);
            let allowed = uses("{name}", name) && uses("{addr}", addr);
            allowed.then(|| word.replace("{name}", name).replace("{addr}", addr))
        };
        self.template.0.iter().map(fill).collect()
    }

    fn ssh_arguments(&self, destination: &[String]) -> Vec<String> {
        let connect = CONNECT_TIMEOUT.min(self.timeout).as_secs().max(1);
        let options = [
            "BatchMode=yes".to_owned(),
            format!("ConnectTimeout={connect}"),
            // Without swarm-doctor ssh ends itself once the other side is silent.
            "ServerAliveInterval=5".to_owned(),
            "ServerAliveCountMax=3".to_owned(),
            "ClearAllForwardings=yes".to_owned(),
            "ForwardAgent=no".to_owned(),
            "LogLevel=ERROR".to_owned(),
        ];
        let mut argv = vec!["-T".to_owned(), "-x".to_owned()];
        argv.extend(
            options
                .into_iter()
                .flat_map(|option| ["-o".to_owned(), option]),
        );
        argv.extend_from_slice(destination);
        argv.insert(argv.len() - 1, "--".to_owned());
        argv
    }

    fn script_arguments(&self) -> Vec<String> {
        let keep = if self.keep { "keep" } else { "remove" };
        let fixed = [
            crate::version::identity(),
            std::env::consts::ARCH.into(),
            self.size.to_string(),
            keep.into(),
        ];
        [&fixed[..], &self.arguments].concat()
    }
}

/// How a command ended on a node.
pub struct Output {
    /// Its standard output.
    pub bytes: Vec<u8>,
    /// Why it failed; `None` where it did its work, whatever it found.
    pub failure: Option<GapReason>,
}

impl Output {
    fn of_success(self) -> Result<Vec<u8>, GapReason> {
        self.failure.map_or(Ok(self.bytes), Err)
    }
}
