//! The output of a monitoring plugin: a line with the state and the numbers, then the causes.

use crate::Format;
use crate::parts::tally::Tally;
use std::io::{self, Write};
use swarm_diagnosis::judge::Diagnosis;
use swarm_terminal::exit::FailOn;
use swarm_terminal::text::{clean, columns, count, cut};

/// How much of one cause is shown; monitoring systems keep little.
const MAX_COLUMNS: usize = 300;
/// How many causes are listed.
const MAX_CAUSES: usize = 12;

/// The report as the output of a Nagios plugin.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Nagios {
    /// The minimum severity that makes the state worse than OK.
    pub fail_on: FailOn,
    /// Whether incomplete checks leave the state OK.
    pub allow_unknown: bool,
}

impl Format for Nagios {
    fn render(&self, diagnosis: &Diagnosis, out: &mut dyn Write) -> io::Result<()> {
        self.write_status_line(diagnosis, out)?;
        write_causes(diagnosis, out)
    }
}

impl Nagios {
    fn write_status_line(&self, diagnosis: &Diagnosis, out: &mut dyn Write) -> io::Result<()> {
        // The state must agree with the exit code of the process. The first `of_plugin` makes warnings count, and the
        // second converts our exit code into that of a monitoring plugin.
        let plugin_exit_code = diagnosis
            .exit_code(self.fail_on.of_plugin(), self.allow_unknown)
            .of_plugin();
        let state = match plugin_exit_code {
            0 => "OK",
            1 => "WARNING",
            2 => "CRITICAL",
            _ => "UNKNOWN",
        };
        let tally = Tally::new(diagnosis);
        let Tally {
            errors,
            warnings,
            incomplete,
            ..
        } = tally;
        let text = if tally.findings().is_empty() {
            tally.checks()
        } else {
            format!("{}, {}", tally.findings(), tally.checks())
        };
        let status_text = format!("SWARM {state} - {text}{}", describe_worst(diagnosis));

        let seconds = format!(
            "{}.{:03}s",
            diagnosis.header.took_ms / 1000,
            diagnosis.header.took_ms % 1000
        );
        // The format is `label=value;warning;critical`, and a threshold of 0 alerts on anything above zero.
        let numbers =
            format!("errors={errors};;0 warnings={warnings};0 unknown={incomplete} time={seconds}");
        writeln!(out, "{} | {numbers}", sanitize_line(&status_text))
    }
}

/// The end of the status line: the first root cause, or else the first caveat.
fn describe_worst(diagnosis: &Diagnosis) -> String {
    if let Some(cause) = diagnosis.findings.first() {
        let finding = &cause.finding;
        return format!(
            ": {} on {}: {}",
            finding.check, finding.subject, finding.summary
        );
    }
    match crate::parts::headline::caveats(diagnosis).first() {
        Some(caveat) => format!(". {caveat}"),
        None => String::new(),
    }
}

fn write_causes(diagnosis: &Diagnosis, out: &mut dyn Write) -> io::Result<()> {
    for cause in diagnosis.findings.iter().take(MAX_CAUSES) {
        let finding = &cause.finding;
        let text = format!(
            "{}: {} on {}: {}",
            finding.severity.as_str(),
            finding.check,
            finding.subject,
            finding.summary
        );
        writeln!(out, "{}", sanitize_line(&text))?;
        if let Some(remedy) = &finding.remedy {
            writeln!(
                out,
                "{}",
                sanitize_line(&format!("  remedy: {}", remedy.title))
            )?;
        }
    }
    match diagnosis.findings.len().saturating_sub(MAX_CAUSES) {
        0 => Ok(()),
        more => writeln!(out, "and {}", count(more, "more finding")),
    }
}

/// Shortens a line and replaces `|`, which would start the performance data.
fn sanitize_line(text: &str) -> String {
    let ascii_only = true;
    let text = clean(text, ascii_only).replace('|', "/");
    if columns(&text) > MAX_COLUMNS {
        cut(&text, MAX_COLUMNS, ascii_only).into_owned()
    } else {
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sample;

    fn shown(diagnosis: &Diagnosis, fail_on: FailOn, allow_unknown: bool) -> String {
        let mut out = Vec::new();
        Nagios {
            fail_on,
            allow_unknown,
        }
        .render(diagnosis, &mut out)
        .unwrap();
        String::from_utf8(out).unwrap()
    }

    #[test]
    fn the_first_line_has_the_state_the_worst_and_the_numbers() {
        let shown = shown(&sample::rich(), FailOn::Error, false);
        let first = shown.lines().next().unwrap();
        assert!(
            first.starts_with(
                "SWARM CRITICAL - 2 errors, 7 warnings, 1 check passed, 2 incomplete, 1 skipped: swarm/stale-advertise-addr on m3: "
            ),
            "{first}"
        );
        assert!(
            first.ends_with(" | errors=2;;0 warnings=7;0 unknown=2 time=0.084s"),
            "{first}"
        );
        assert_eq!(shown.matches('|').count(), 1, "{shown}");
        assert!(shown.is_ascii(), "{shown}");
    }

    #[test]
    fn the_state_is_what_the_process_ends_with() {
        let state = |text: &str| text.split(' ').nth(1).unwrap_or_default().to_owned();
        assert_eq!(
            state(&shown(&sample::healthy(), FailOn::Error, false)),
            "OK"
        );
        assert_eq!(
            state(&shown(&sample::blind(), FailOn::Error, false)),
            "UNKNOWN"
        );
        assert_eq!(state(&shown(&sample::blind(), FailOn::Error, true)), "OK");
        assert_eq!(
            state(&shown(&sample::warned(), FailOn::Error, true)),
            "WARNING"
        );
        assert_eq!(state(&shown(&sample::rich(), FailOn::Never, true)), "OK");
    }
}
