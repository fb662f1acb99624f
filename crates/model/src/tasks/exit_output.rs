//! Explains a program's exit from the last lines that it wrote.
//!
//! The lines are looked up in the catalogue of known errors, whose entries are called rows. [`explain_last_lines`] tries the last few
//! lines, then earlier lines with fatal errors, and finally the general rows that `swarm-doctor explain` uses for pasted text.

mod command;

use crate::links::local_addresses::is_public;
use crate::{CheckContext, Clause, Evidence, Severity};
use swarm_catalogue::claim::{Claim, Writer};
use swarm_catalogue::{ErrorClass, ErrorMatch, ErrorSource, KnownErrors, When, has_error};
use swarm_facts::Sourced;
use swarm_facts::app::{Apps, Exited};
use swarm_facts::connection::{Line, continuation_lines};
use swarm_facts::service::{Service, Task};

pub(super) const SIGKILL_EXIT_CODE: i64 = 137;

/// Finds an exited container on the examined nodes.
pub fn find_exited_container<'a>(
    ctx: &CheckContext<'a>,
    is_wanted: impl Fn(&Exited) -> bool,
) -> Option<(&'a Sourced<Apps>, &'a Exited)> {
    ctx.snapshot.hosts.iter().find_map(|host| {
        let apps = host.apps.get().ok()?;
        let container = apps.exited.iter().find(|exited| is_wanted(exited))?;
        Some((apps, container))
    })
}

/// Whether a health check ended the task.
pub fn failed_health_check(task: &Task) -> bool {
    has_error(ErrorClass::Unhealthy, &task.error)
}

/// Whether something else ended the program, so that its last lines do not tell why.
pub fn is_killed(task: &Task) -> bool {
    failed_health_check(task) || task.exit_code == Some(SIGKILL_EXIT_CODE)
}

/// The evidence for an exit: an OOM kill, the line that names the cause, and the other last lines.
pub fn last_lines(
    container: Option<(&Sourced<Apps>, &Exited)>,
    cause: Option<&Explained<'_>>,
) -> Vec<Evidence> {
    let Some((apps, exited)) = container else {
        return Vec::new();
    };

    let mut evidence = Vec::new();
    if exited.oom_killed {
        evidence.push(Evidence::value(
            apps,
            format!("{}: OOMKilled is true", exited.name),
        ));
    }

    let cause_line = cause.map(|cause| cause.line);
    let last = &exited.lines[exited.lines.len().saturating_sub(LAST_LINES)..];
    let others = last
        .iter()
        .map(String::as_str)
        .filter(|line| Some(*line) != cause_line);
    for line in cause_line.into_iter().chain(others) {
        evidence.push(Evidence::value(apps, format!("its log: {line}")));
    }
    evidence
}

/// A cause, with the line that shows it.
#[derive(Clone)]
pub struct Explained<'a> {
    pub error: ErrorMatch,
    pub line: &'a str,
    pub writer: Writer,
}

impl Explained<'_> {
    /// Whether the catalogue row is a general one for pasted text, rather than one for the output of a service.
    pub fn is_general(&self) -> bool {
        !self
            .error
            .row
            .place()
            .is_some_and(ErrorSource::is_of_program)
    }

    /// Whether the specification rules the cause out, because the row blames a mount without naming it, while the service
    /// mounts nothing and sets no user.
    pub fn is_contradicted_by(&self, service: &Service) -> bool {
        let has_files = !service.mounts.is_empty()
            || !service.configs.is_empty()
            || !service.secrets.is_empty();
        self.error.is(ErrorClass::OwnMount)
            && self.error.claim("name").is_none()
            && !has_files
            && service.user.is_empty()
    }
}

/// Any known error counts as the cause if it is within this many lines of the end.
pub(crate) const LAST_LINES: usize = 5;

/// Whether a line is part of an object that a program printed with its error, as Node.js does.
pub(crate) fn is_part_of_object(line: &str) -> bool {
    // An error without a stack is on the line that opens its object: `[Error: ...] {`.
    let is_error = line.ends_with('{') && line.contains("Error: ");
    (line.ends_with(['{', '[', ',']) && !is_error) || line.starts_with(['}', ']'])
}

/// Finds the cause in a program's output, searching from the last line backwards.
pub fn explain_last_lines(
    lines: &[String],
    writer: Writer,
    errors: KnownErrors,
) -> Option<Explained<'_>> {
    let lines = lines.iter().map(|line| line.trim());
    let lines: Vec<&str> = lines
        .filter(|line| !line.is_empty() && !is_part_of_object(line))
        .collect();
    let (earlier, last) = lines.split_at(lines.len().saturating_sub(LAST_LINES));

    // Many programs log their shutdown after the error, so search the earlier lines too, but only for errors that end a program.
    let in_last = last.iter().rev().map(|line| (ErrorSource::Program, *line));
    let in_earlier = earlier
        .iter()
        .rev()
        .filter(|line| !is_below_error_level(line))
        .map(|line| (ErrorSource::ProgramExit, *line));
    let found = in_last
        .chain(in_earlier)
        .find_map(|(source, line)| explain_line(line, source, writer, errors));

    match found {
        // A start script carries on after it fails to write a file, and the program then misses that file.
        Some(cause) if cause.error.is(ErrorClass::MissingFile) => {
            find_failed_write(&lines, writer, errors).or(Some(cause))
        }
        Some(cause) => Some(cause),
        None => explain_as_pasted_text(last, writer, errors),
    }
}

fn explain_line(
    line: &str,
    source: ErrorSource,
    writer: Writer,
    errors: KnownErrors,
) -> Option<Explained<'_>> {
    let error = errors.find(source, line)?;
    // Packets to a public address pass no overlay, so they get another explanation.
    let names_public_address = error
        .claim("name")
        .map(Claim::unconfirmed)
        .and_then(|name| name.parse().ok())
        .is_some_and(is_public);
    Some(Explained {
        error: error.when(When::PublicAddress, names_public_address),
        line,
        writer,
    })
}

fn find_failed_write<'a>(
    lines: &[&'a str],
    writer: Writer,
    errors: KnownErrors,
) -> Option<Explained<'a>> {
    const WRITE_ERRORS: [ErrorClass; 3] = [
        ErrorClass::ReadOnly,
        ErrorClass::NoSpace,
        ErrorClass::OwnMount,
    ];

    lines
        .iter()
        .filter(|line| !is_below_error_level(line))
        .filter_map(|line| explain_line(line, ErrorSource::Program, writer, errors))
        .find(|cause| WRITE_ERRORS.iter().any(|kind| cause.error.is(*kind)))
}

fn explain_as_pasted_text<'a>(
    lines: &[&'a str],
    writer: Writer,
    errors: KnownErrors,
) -> Option<Explained<'a>> {
    let candidates: Vec<&&str> = match writer {
        Writer::Running => lines
            .iter()
            .filter(|line| !is_below_error_level(line))
            .collect(),
        // The program survived all errors but the last, so only that one counts.
        Writer::Exited => vec![lines.iter().rfind(|line| is_error(line)).or(lines.last())?],
    };

    candidates.into_iter().rev().find_map(|line| {
        let error = known_to_explain(line, errors)?;
        Some(Explained {
            error,
            line,
            writer,
        })
    })
}

/// Looks a line up as `swarm-doctor explain` does, but accepts only a certain match.
///
/// Errors about connections or about the swarm itself are left out, because probes and the engine show those better.
pub(crate) fn known_to_explain(line: &str, errors: KnownErrors) -> Option<ErrorMatch> {
    let untimed = Line {
        at: None,
        text: line,
    };
    let is_about_connection = untimed.is_failure();
    if is_about_connection {
        return None;
    }

    let error = errors.find_as_pasted(line)?;
    let row = error.row;
    let category = row
        .check
        .as_deref()
        .and_then(|check| check.split('/').next());
    // A `pointer` row matches a message that only says that something failed, without the reason.
    let is_vague = row.ambiguous
        || row.pointer
        || row
            .severity
            .is_some_and(|severity| severity < Severity::Error);
    let is_about_swarm = matches!(category, Some("swarm" | "network" | "join"));
    (!is_vague && !is_about_swarm).then_some(error)
}

/// Whether a line of a program reports that this host does not resolve.
pub fn is_unresolved_in(line: &str, host: &str) -> bool {
    let row = KnownErrors::BUILT_IN
        .matching(ErrorSource::Program, line)
        .find(|row| row.kind == Some(ErrorClass::Unresolved));
    row.is_some_and(|row| {
        ErrorMatch::of(row, line.trim())
            .claim("name")
            .map(Claim::unconfirmed)
            == Some(host)
    })
}

/// The last error that a program wrote, joined with its continuation lines.
pub fn last_error(lines: &[String]) -> Option<String> {
    let last = lines.iter().rposition(|line| is_error(line.trim()))?;

    // That line may itself continue an earlier error, so take the first error that extends to it.
    for (index, line) in lines[..=last].iter().enumerate() {
        let mut parts = continuation_lines(line, lines[index + 1..].iter().map(String::as_str));
        let extends_to_last_error = index + parts.len() >= last;
        if extends_to_last_error && is_error(line.trim()) {
            parts.insert(0, line.trim());
            return Some(parts.join(" "));
        }
    }
    None
}

/// Quotes the end of a program's output after its exit code, for an exit without a known cause.
pub fn exit_output(exited: &Exited) -> Option<Clause> {
    let last = exited
        .lines
        .iter()
        .rev()
        .map(|line| line.trim())
        .find(|line| !line.is_empty());
    let (source, line) = match (last_error(&exited.lines), last) {
        (Some(error), _) => ("its last error", error),
        (None, Some(line)) if !is_below_error_level(line) || exited.exit_code == 0 => {
            ("its last line", line.to_owned())
        }
        _ => return None,
    };
    Some(Clause::Quote {
        source: source.to_owned(),
        line,
    })
}

/// Whether a line of any program reports an error.
pub fn is_error(line: &str) -> bool {
    // Java and Node.js start a stack frame with `at`, and a Python traceback quotes the `raise` statement.
    let is_stack_frame = line.starts_with("at ") || line.starts_with("raise ");
    !is_below_error_level(line) && !is_stack_frame && has_error(ErrorClass::AnyError, line)
}

fn is_below_error_level(line: &str) -> bool {
    has_error(ErrorClass::Mild, line)
}

#[cfg(test)]
mod tests {
    use super::{Claim, Explained, KnownErrors, Writer, last_error};

    fn explained(lines: &[String]) -> Option<Explained<'_>> {
        super::explain_last_lines(lines, Writer::Exited, KnownErrors::BUILT_IN)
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
        assert!(explained(&lines).is_some_and(|cause| cause.error.row.id
            == "program-exit/kafka-other-cluster"
            && cause.line == lines[0]));
        // The program kept running after these errors, so they are not the cause.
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
        assert!(explained(&lines).is_some_and(|cause| {
            cause.error.claim("name").map(Claim::unconfirmed) == Some("10.0.1.2")
        }));
    }
}
