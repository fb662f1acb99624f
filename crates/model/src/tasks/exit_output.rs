//! Why a program exits, by the last lines that it wrote.

mod command;

use crate::links::local_addresses::is_public;
use crate::{CheckContext, Evidence, Severity};
use swarm_catalogue::claim::{Claim, Writer};
use swarm_catalogue::{ErrorMatch, ErrorSource, Kind, KnownErrors, When, shows};
use swarm_facts::Sourced;
use swarm_facts::app::{Apps, Exited};
use swarm_facts::connection::{Line, continuation};
use swarm_facts::service::{Service, Task};

/// The container of a task that exited, where its node was examined.
pub fn exited<'a>(
    ctx: &CheckContext<'a>,
    is_of: impl Fn(&Exited) -> bool,
) -> Option<(&'a Sourced<Apps>, &'a Exited)> {
    let apps = ctx
        .snapshot
        .hosts
        .iter()
        .filter_map(|host| host.apps.get().ok());
    apps.filter_map(|apps| Some((apps, apps.exited.iter().find(|exited| is_of(exited))?)))
        .next()
}

/// Whether a health check ended the task.
pub fn unhealthy(task: &Task) -> bool {
    shows(Kind::Unhealthy, &task.error)
}

/// Whether something else ended the program, so that its last lines do not tell why.
pub fn is_killed(task: &Task) -> bool {
    unhealthy(task) || task.exit_code == Some(137)
}

/// Whether the OOM killer ended it, the line that names the cause, and the other last lines that it wrote.
pub fn last_lines(
    container: Option<(&Sourced<Apps>, &Exited)>,
    cause: Option<&Explained<'_>>,
) -> Vec<Evidence> {
    let Some((apps, exited)) = container else {
        return Vec::new();
    };
    let cause = cause.map(|cause| cause.line);
    let memory = exited
        .oom_killed
        .then(|| Evidence::value(apps, format!("{}: OOMKilled is true", exited.name)));
    let last = exited
        .lines
        .iter()
        .skip(exited.lines.len().saturating_sub(LAST))
        .map(String::as_str);
    let lines = cause
        .into_iter()
        .chain(last.filter(|line| Some(*line) != cause));
    let lines = lines.map(|line| Evidence::value(apps, format!("its log: {line}")));
    memory.into_iter().chain(lines).collect()
}

/// A cause, with the line that shows it.
pub struct Explained<'a> {
    pub error: ErrorMatch,
    pub line: &'a str,
    pub writer: Writer,
}

impl Explained<'_> {
    /// Whether its row was written for pasted text, and knows nothing about the service.
    pub fn is_general(&self) -> bool {
        !self
            .error
            .row
            .place()
            .is_some_and(ErrorSource::is_of_program)
    }

    /// Whether the specification rules the cause out: it blames a mount, without a path, in a service that mounts nothing.
    pub fn is_contradicted_by(&self, service: &Service) -> bool {
        let has_files = !service.mounts.is_empty()
            || !service.configs.is_empty()
            || !service.secrets.is_empty();
        self.error.is(Kind::OwnMount)
            && self.error.claim("name").is_none()
            && !has_files
            && service.user.is_empty()
    }
}

/// How many of the last lines may name any cause.
pub(crate) const LAST: usize = 5;

/// Whether a line is a part of an object that a program wrote with its error, as Node.js does.
pub(crate) fn is_of_object(line: &str) -> bool {
    // An error without a stack is on the line that opens its object: `[Error: ...] {`.
    let is_error = line.ends_with('{') && line.contains("Error: ");
    (line.ends_with(['{', '[', ',']) && !is_error) || line.starts_with(['}', ']'])
}

/// The cause that the last lines of a program name. The last line counts first.
///
/// Before them only the errors that end a program count: many programs report on their shutdown after the error.
pub fn explained(lines: &[String], writer: Writer, errors: KnownErrors) -> Option<Explained<'_>> {
    let lines = lines.iter().map(|line| line.trim());
    let lines: Vec<&str> = lines
        .filter(|line| !line.is_empty() && !is_of_object(line))
        .collect();
    let (earlier, last) = lines.split_at(lines.len().saturating_sub(LAST));
    let of_last = last.iter().rev().map(|line| (ErrorSource::Program, *line));
    let before = earlier
        .iter()
        .rev()
        .filter(|line| !is_mild(line))
        .map(|line| (ErrorSource::ProgramExit, *line));
    let known = |(place, line)| {
        let error = errors.find(place, line)?;
        // Packets to a public address pass no overlay.
        let is_outside = error
            .claim("name")
            .map(Claim::unconfirmed)
            .and_then(|name| name.parse().ok())
            .is_some_and(is_public);
        Some(Explained {
            error: error.when(When::PublicAddress, is_outside),
            line,
            writer,
        })
    };
    let Some(found) = of_last.chain(before).find_map(known) else {
        let mut newest_first = last.iter().rev().copied().filter(|line| !is_mild(line));
        let as_pasted = |line| {
            Some(Explained {
                error: known_to_explain(line, errors)?,
                line,
                writer,
            })
        };
        return match writer {
            Writer::Running => newest_first.find_map(as_pasted),
            // It has survived all errors but the last.
            Writer::Exited => newest_first
                .find(|line| is_error(line))
                .or(last.last().copied())
                .and_then(as_pasted),
        };
    };
    // A start script goes on after it failed to write the file that the program then misses.
    let is_write = |explained: &Explained<'_>| {
        [Kind::ReadOnly, Kind::NoSpace, Kind::OwnMount]
            .into_iter()
            .any(|kind| explained.error.is(kind))
    };
    if !found.error.is(Kind::MissingFile) {
        return Some(found);
    }
    let earlier = lines.iter().filter(|line| !is_mild(line));
    earlier
        .filter_map(|line| known((ErrorSource::Program, *line)))
        .find(is_write)
        .or(Some(found))
}

/// What `explain` makes of a line, if that is certain. Probes judge failed connections, and the state of the swarm is read from the
/// engine, so the rows about those yield.
pub(crate) fn known_to_explain(line: &str, errors: KnownErrors) -> Option<ErrorMatch> {
    if (Line {
        at: None,
        text: line,
    })
    .is_failure()
    {
        return None;
    }
    let error = errors.find_as_pasted(line)?;
    let row = error.row;
    let category = row
        .check
        .as_deref()
        .and_then(|check| check.split('/').next());
    let is_vague = row.ambiguous
        || row.pointer
        || row
            .severity
            .is_some_and(|severity| severity < Severity::Error);
    (!is_vague && !matches!(category, Some("swarm" | "network" | "join"))).then_some(error)
}

/// Whether a line of a program reports that this host does not resolve.
pub fn is_unresolved_in(line: &str, host: &str) -> bool {
    let row = KnownErrors::BUILT_IN
        .matching(ErrorSource::Program, line)
        .find(|row| row.kind == Some(Kind::Unresolved));
    row.is_some_and(|row| {
        ErrorMatch::of(row, line.trim())
            .claim("name")
            .map(Claim::unconfirmed)
            == Some(host)
    })
}

/// The last error that a program wrote, with all its lines, for one whose cause is not known.
pub fn last_error(lines: &[String]) -> Option<String> {
    let rest_of = |at: usize| continuation(&lines[at], lines[at + 1..].iter().map(String::as_str));
    let last = lines.iter().rposition(|line| is_error(line.trim()))?;
    // That line may itself continue an error.
    let first =
        (0..=last).find(|at| at + rest_of(*at).len() >= last && is_error(lines[*at].trim()))?;
    Some(
        [vec![lines[first].trim()], rest_of(first)]
            .concat()
            .join(" "),
    )
}

/// What a program that exited for no known cause wrote at its end, as it follows the exit code.
pub fn exit_output(exited: &Exited) -> String {
    let last = exited
        .lines
        .iter()
        .rev()
        .map(|line| line.trim())
        .find(|line| !line.is_empty());
    match (last_error(&exited.lines), last) {
        (Some(error), _) => format!("; its last error: {error}"),
        (None, Some(line)) if exited.exit_code != 0 && !is_mild(line) => {
            format!("; its last line: {line}")
        }
        _ => String::new(),
    }
}

/// Whether a line of any program reports an error.
pub fn is_error(line: &str) -> bool {
    !is_mild(line)
        && !line.starts_with("at ")
        && !line.starts_with("raise ")
        && shows(Kind::AnyError, line)
}

/// Whether the program itself calls the line less than an error.
fn is_mild(line: &str) -> bool {
    shows(Kind::Mild, line)
}

#[cfg(test)]
mod tests {
    use super::{Claim, Explained, KnownErrors, Writer, last_error};

    fn explained(lines: &[String]) -> Option<Explained<'_>> {
        super::explained(lines, Writer::Exited, KnownErrors::BUILT_IN)
    }

    #[test]
    fn the_last_error_is_quoted_and_no_other_line() {
        let lines = [
            "started",
            "Error: no FLAVOUR",
            "\tat main.js:7",
            "[info] cannot happen",
            "bye",
        ]
        .map(str::to_owned);
        assert_eq!(last_error(&lines), Some("Error: no FLAVOUR".to_owned()));
        assert_eq!(last_error(&["started".to_owned()]), None);
    }

    #[test]
    fn an_error_counts_before_many_lines_about_the_shutdown() {
        let log = |first: &str| {
            let shutdown = (0..20).map(|step| {
                format!(
                    "[2021-03-12 03:11:20,0{step}] INFO shutting down (kafka.server.KafkaServer)"
                )
            });
            std::iter::once(first.to_owned())
                .chain(shutdown)
                .collect::<Vec<String>>()
        };
        let lines = log(
            "kafka.common.InconsistentClusterIdException: The Cluster ID gKMTPCdQ doesn't match stored clusterId Some(K6-IRRUx) in \
             meta.properties.",
        );
        assert!(explained(&lines).is_some_and(|it| it.error.row.id
            == "program-exit/kafka-other-cluster"
            && it.line == lines[0]));
        // It went on after these.
        assert!(
            explained(&log(
                "dial tcp: lookup redis on 127.0.0.11:53: no such host"
            ))
            .is_none()
        );
        assert!(
            explained(&log(
                "[WARN ] max virtual memory areas vm.max_map_count [65530] is too low"
            ))
            .is_none()
        );
    }

    #[test]
    fn an_object_behind_an_error_does_not_hide_it() {
        let log = "MongooseServerSelectionError: connect ECONNREFUSED 10.0.1.2:27017\nreason: TopologyDescription {\n\
                   type: 'Unknown',\nservers: Map(1) {\n'mongo:27017' => [ServerDescription]\n},\nstale: false,\n\
                   compatible: true,\n},\ncode: undefined\n}\nNode.js v18.19.0";
        let lines: Vec<String> = log.lines().map(str::to_owned).collect();
        assert!(
            explained(&lines).is_some_and(
                |it| it.error.claim("name").map(Claim::unconfirmed) == Some("10.0.1.2")
            )
        );
    }
}
