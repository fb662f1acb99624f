//! How far a node got in joining a swarm, from the log of its engine: the steps that were logged and the one that is
//! missing.
//!
//! Engine versions log different steps. A step counts as missing only if this generation of engines always logs it. The
//! generation is determined from the log lines.
//!
//! [`JoinProgress::of`] replays the lines since the engine last started or left a swarm. It keeps the furthest step and the last
//! error, and forgets an error once a step shows that the engine recovered. The missing step is the one after the furthest.

use crate::system::log::{Line, Log};
use serde::Deserialize;
use std::sync::LazyLock;
use swarm_rows::{Row, embedded};

/// A step of a join, in the order in which they happen.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Step {
    /// The engine received the API request to join.
    Started,
    /// The engine requested its certificate.
    CertificateRequested,
    /// The engine received its certificate.
    CertificateReceived,
    /// The agent selected a manager for its session.
    ManagerSelected,
    /// The manager sent its first session message, with the data-path port.
    VxlanConfigured,
    /// The gossip keys arrived and the libnetwork agent started.
    AgentStarted,
    /// memberlist listens.
    GossipStarted,
}

/// The rows of `words/join.toml`, which describes them.
#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
struct JoinWords {
    since_1_12: Generation,
    since_17_06: Generation,
    reset: Row,
    gossip_start: Row,
    request: Row,
    error: Vec<Row<Step>>,
}

/// The steps that one generation of engines logs.
#[derive(Deserialize)]
struct Generation(Vec<Row<Step>>);

static WORDS: LazyLock<JoinWords> =
    LazyLock::new(|| embedded(include_str!("../../words/join.toml")));

/// The latest attempt to join a swarm.
#[derive(Clone, Debug, PartialEq)]
pub struct JoinProgress<'a> {
    /// The last step that was logged, with its line.
    pub reached: Option<(Step, &'a Line)>,
    /// The next expected step, with the prefix of its log line.
    pub missing: Option<(Step, &'static str)>,
    /// The last error without recovery.
    pub error: Option<&'a Line>,
    /// The API response to the join request was sent; the join is over for the client.
    pub response: Option<&'a Line>,
}

/// The lines since the engine last started or left a swarm.
pub fn since_start(log: &Log) -> &[Line] {
    let reset = &WORDS.reset;
    lines_after_last(&log.lines, |line| reset.matches(&line.message))
}

/// The lines since gossip last started, after the last start of the engine. While gossip stops, it logs errors about nodes
/// that it can no longer reach; these lines are left out.
pub fn since_gossip_start(log: &Log) -> &[Line] {
    lines_after_last(since_start(log), |line| {
        WORDS.gossip_start.matches(&line.message)
    })
}

fn lines_after_last(lines: &[Line], is_start: impl Fn(&Line) -> bool) -> &[Line] {
    let start = lines.iter().rposition(is_start).map_or(0, |at| at + 1);
    lines.get(start..).unwrap_or_default()
}

impl<'a> JoinProgress<'a> {
    /// The latest attempt in the log; `None` if the log has none.
    pub fn of(log: &'a Log) -> Option<Self> {
        let lines = since_start(log);
        let is_old_engine =
            WORDS.since_1_12.appears_in(lines) && !WORDS.since_17_06.appears_in(lines);
        let generation = if is_old_engine {
            &WORDS.since_1_12
        } else {
            &WORDS.since_17_06
        };

        let mut join = Self {
            reached: None,
            missing: None,
            error: None,
            response: None,
        };
        for line in lines {
            if let Some(step) = generation.step(line) {
                join.record_step(step, line);
            } else if join_error(line).is_some() {
                join.record_error(line);
            } else if is_response(line, lines) {
                join.response = Some(line);
            }
        }

        // Old engines log a certificate renewal with the same lines as a join, so their steps count only after a request.
        let is_request = |line| generation.step(line) == Some(Step::Started);
        if is_old_engine && !lines.iter().any(is_request) {
            join.reached = None;
        }

        let reached = match join.reached {
            Some((step, _)) => step,
            // An error shows that an attempt has begun, even if no step was logged.
            None if join.error.is_some() => Step::Started,
            None => return None,
        };
        join.missing = generation.step_after(reached);
        let is_complete = join.missing.is_none();
        if is_complete {
            // A session that fails after the join is another problem, so only an error that the engine never recovers from is kept.
            join.error = join.error.filter(|error| recovery_step(error).is_none());
        }
        Some(join)
    }

    fn record_step(&mut self, step: Step, line: &'a Line) {
        // Only a new request resets the progress: a failed session repeats steps, and engines up to 24 log the agent's start repeatedly.
        let is_progress = self.reached.is_none_or(|(reached, _)| step > reached);
        if is_progress || step == Step::Started {
            self.reached = Some((step, line));
        }
        if step == Step::Started {
            // Any response so far belongs to an earlier request.
            self.response = None;
        }

        if let Some(recovery) = self.error.and_then(recovery_step)
            && step >= recovery
        {
            self.error = None;
        }
    }

    fn record_error(&mut self, line: &'a Line) {
        // Two errors have this recovery step: "failed to retrieve remote root CA certificate" and "cluster exited with error".
        let lacks_certificate = recovery_step(line) == Some(Step::ManagerSelected);
        if lacks_certificate {
            // Steps after the request for the certificate no longer count, although gossip logs them while it stops.
            self.reached = self
                .reached
                .filter(|(step, _)| *step <= Step::CertificateRequested);
        }
        self.error = Some(line);
    }
}

/// Whether the lines show that the node was asked to join.
fn shows_request(lines: &[Line]) -> bool {
    // Only a joining node presents a token.
    let shows_token = |line: &Line| line.message.contains("join token is necessary");
    lines
        .iter()
        .any(|line| WORDS.request.matches(&line.message) || shows_token(line))
}

impl JoinProgress<'_> {
    /// The error, if the engine retries after it and the log has no step that would show a success.
    /// An engine that logs only errors writes such a log.
    pub fn retried_error(&self) -> Option<&Line> {
        self.error
            .filter(|line| self.reached.is_none() && recovery_step(line).is_some())
    }

    /// Whether the log has the request itself.
    pub fn has_request(log: &Log) -> bool {
        shows_request(since_start(log))
    }

    /// Whether the latest attempt follows a request to join, as opposed to a member that connects to its managers again.
    pub fn is_requested(log: &Log) -> bool {
        let lines = since_start(log);
        if shows_request(lines) {
            return true;
        }

        let earlier_lines = &log.lines[..log.lines.len() - lines.len()];
        // The last earlier line is the engine's start or its leaving a swarm. Without it, the log may begin at any time in the life
        // of a member, and proves no request.
        let Some(reset) = earlier_lines.last() else {
            return false;
        };
        // The node has left a swarm, so any later attempt was requested.
        if !reset.is_engine_start() {
            return true;
        }

        // A member whose engine starts connects to the managers before it serves its API. A request can only come afterwards.
        let api_ready = lines
            .iter()
            .position(|line| line.message.starts_with("API listen on"));
        let first_attempt = lines
            .iter()
            .position(|line| WORDS.since_17_06.step(line).is_some() || join_error(line).is_some());
        match (api_ready, first_attempt) {
            (Some(api_ready), Some(first_attempt)) => first_attempt > api_ready,
            _ => false,
        }
    }
}

impl Generation {
    fn step(&self, line: &Line) -> Option<Step> {
        Row::first(&self.0, &line.message)?.kind
    }

    /// The next step that this generation logs, with the prefix of its line.
    fn step_after(&'static self, reached: Step) -> Option<(Step, &'static str)> {
        let row = self.0.iter().find(|row| row.kind > Some(reached))?;
        Some((row.kind?, row.words().next()?))
    }

    /// Whether there is a line that only this generation logs. All generations log the start of the agent.
    fn appears_in(&self, lines: &[Line]) -> bool {
        lines
            .iter()
            .filter_map(|line| self.step(line))
            .any(|step| step != Step::AgentStarted)
    }
}

fn join_error(line: &Line) -> Option<&'static Row<Step>> {
    Row::first(&WORDS.error, &line.message)
}

/// The step that shows that the engine has recovered from this error, if it can recover.
fn recovery_step(error: &Line) -> Option<Step> {
    join_error(error)?.kind
}

/// Whether a line shows that the join has returned to the client, which then sends a request for the new node.
///
/// Red Hat's builds log each request with the client's pid: first `{Action=join, ... PID=3592}`, then
/// `{Action=<node id>, ... PID=3592}`.
fn is_response(line: &Line, lines: &[Line]) -> bool {
    const NODE_ID_LENGTH: usize = 25;

    let Some((action, pid)) = parse_audit_line(line) else {
        return false;
    };
    let is_node_id = action.len() == NODE_ID_LENGTH
        && action
            .bytes()
            .all(|b| b.is_ascii_lowercase() || b.is_ascii_digit());
    is_node_id
        && lines
            .iter()
            .filter_map(parse_audit_line)
            .any(|(action, other)| action == "join" && other == pid)
}

/// The action and the client's pid.
fn parse_audit_line(line: &Line) -> Option<(&str, &str)> {
    let (action, rest) = line.message.strip_prefix("{Action=")?.split_once(',')?;
    let (_, pid) = rest.rsplit_once("PID=")?;
    Some((action, pid))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::parse::log::{Reading, read};

    fn log(text: &str) -> Log {
        let written = "2026-11-22T22:00:00Z".parse().unwrap();
        read(
            "messages",
            text,
            &Reading {
                written,
                offset_seconds: 0,
                since: None,
            },
        )
    }

    /// The last step, the missing one and the error.
    fn outcome(text: &str) -> Option<(Option<Step>, Option<Step>, Option<String>)> {
        let log = log(text);
        let join = JoinProgress::of(&log)?;
        let error = join.error.map(|line| line.message.clone());
        Some((
            join.reached.map(|(step, _)| step),
            join.missing.map(|(step, _)| step),
            error,
        ))
    }

    fn lines(messages: &[&str]) -> String {
        let line =
            |message: &&str| format!("time=\"2026-11-22T21:00:00Z\" level=info msg={message:?}\n");
        messages.iter().map(line).collect()
    }

    const BAD: &str = include_str!("join_progress/1.12-bad");
    const GOOD: &str = include_str!("join_progress/1.12-good");

    #[test]
    fn the_next_expected_step_is_missing() {
        let (reached, missing, error) = outcome(BAD).unwrap();
        assert_eq!(
            (reached, missing),
            (Some(Step::CertificateReceived), Some(Step::AgentStarted))
        );
        assert_eq!(error, None);
        let log = log(BAD);
        let response = JoinProgress::of(&log).unwrap().response.unwrap();
        assert!(
            response
                .message
                .starts_with("{Action=01oa7e502xhbsgo7681brbmxn")
        );
        for (until, missing) in [
            (
                "waiting 0s before registering session",
                Step::VxlanConfigured,
            ),
            ("initialized VXLAN UDP port to 4789 ", Step::AgentStarted),
            ("Initializing Libnetwork Agent", Step::GossipStarted),
        ] {
            let text = lines(&[
                "Starting up",
                "waiting 0s before registering session",
                until,
            ]);
            assert_eq!(outcome(&text).unwrap().1, Some(missing), "{until}");
        }
    }

    #[test]
    fn a_complete_join_of_each_engine_has_no_missing_step() {
        let whole = [
            ("1.12", GOOD),
            ("20.10.5", include_str!("join_progress/20.10.5")),
            ("20.10.24", include_str!("join_progress/20.10.24")),
            ("26.1.5", include_str!("join_progress/26.1.5")),
            ("28.5.2", include_str!("join_progress/28.5.2")),
        ];
        for (engine, text) in whole {
            assert_eq!(
                outcome(text),
                Some((Some(Step::GossipStarted), None, None)),
                "{engine}"
            );
        }
        // An earlier failed attempt does not count.
        assert_eq!(
            outcome(&[BAD, GOOD].concat()),
            Some((Some(Step::GossipStarted), None, None))
        );
    }

    #[test]
    fn an_error_stays_until_a_step_shows_recovery() {
        let refused = "failed to retrieve remote root CA certificate";
        let (reached, missing, error) = outcome(&lines(&["Starting up", refused])).unwrap();
        assert_eq!((reached, missing), (None, Some(Step::ManagerSelected)));
        assert_eq!(error.as_deref(), Some(refused));
        let recovered = lines(&[refused, "waiting 0s before registering session"]);
        assert_eq!(outcome(&recovered).unwrap().2, None);
        let broken = lines(&[
            "waiting 0s before registering session",
            "agent: session failed",
        ]);
        assert_eq!(
            outcome(&broken).unwrap().2.as_deref(),
            Some("agent: session failed")
        );
        let failed = "Failed creating ingress network: network sandbox join failed";
        let late = lines(&[
            "New memberlist node - Node:a",
            failed,
            "NetworkDB stats a(b)",
        ]);
        assert_eq!(outcome(&late).unwrap().2.as_deref(), Some(failed));
    }

    #[test]
    fn a_member_that_connects_again_was_not_asked_to_join() {
        let requested = |messages: &[&str]| JoinProgress::is_requested(&log(&lines(messages)));
        let (serves, fails) = ("API listen on /run/docker.sock", "agent: session failed");
        assert!(requested(&["Starting up", serves, fails]));
        assert!(!requested(&["Starting up", fails, serves, fails]));
        assert!(!requested(&[fails, fails]));
        assert!(requested(&[
            "shutting down certificate renewal routine",
            fails
        ]));
        assert!(JoinProgress::is_requested(&log(BAD)));
        assert!(requested(&[
            "failed to retrieve remote root CA certificate"
        ]));
    }

    #[test]
    fn a_node_that_left_or_never_joined_has_no_progress() {
        assert_eq!(
            outcome(&lines(&[
                "New memberlist node",
                "shutting down certificate renewal routine"
            ])),
            None
        );
        assert_eq!(
            outcome(&lines(&["Starting up", "API listen on /run/docker.sock"])),
            None
        );
        assert_eq!(outcome(""), None);
        let renewed = [
            "Waiting for TLS certificate to be issued...",
            "Downloaded new TLS credentials",
        ];
        assert_eq!(outcome(&lines(&renewed)), None);
        // A session that failed long after the join.
        let again = [
            "agent: session failed",
            "waiting 0s before registering session",
            "NetworkDB stats a(b)",
        ];
        assert_eq!(
            outcome(&lines(&again)),
            Some((Some(Step::GossipStarted), None, None))
        );
    }

    #[test]
    fn each_sample_means_what_its_row_says() {
        let logged = |samples: &[String]| {
            let log = log(&lines(
                &samples.iter().map(String::as_str).collect::<Vec<_>>(),
            ));
            assert_eq!(log.lines.len(), samples.len());
            log.lines
        };
        for generation in [&WORDS.since_1_12, &WORDS.since_17_06] {
            for row in &generation.0 {
                assert!(
                    logged(&row.samples)
                        .iter()
                        .all(|line| generation.step(line) == row.kind),
                    "{row:?}"
                );
            }
        }
        for error in &WORDS.error {
            assert!(
                logged(&error.samples)
                    .iter()
                    .all(|line| join_error(line).map(|row| row.kind) == Some(error.kind))
            );
        }
        let alone = |line: Line| Log {
            lines: vec![line],
            ..Log::default()
        };
        assert!(
            logged(&WORDS.reset.samples)
                .into_iter()
                .all(|line| since_start(&alone(line)).is_empty())
        );
        assert!(
            logged(&WORDS.gossip_start.samples)
                .into_iter()
                .all(|line| since_gossip_start(&alone(line)).is_empty())
        );
        assert!(
            logged(&WORDS.request.samples)
                .into_iter()
                .all(|line| shows_request(&[line]))
        );
    }
}
