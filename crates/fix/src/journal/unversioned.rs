//! Journals from before format 1: lines of JSON without a version and without checksums. Such a journal is continued in
//! its own format, so that the program that wrote it still reads it.

use super::{Event, Outcome, ReceiptHeader, Record};
use crate::error::{FixError, Result};
use crate::ops::{Operation, Unversioned};
use serde::{Deserialize, Serialize};
use swarm_facts::Timestamp;

#[derive(Serialize, Deserialize)]
#[serde(tag = "event", rename_all = "kebab-case")]
enum Line {
    Begun {
        at: Timestamp,
        check: String,
        subject: String,
        title: String,
        tool: String,
    },
    Acting(Unversioned),
    Acted,
    Failed {
        why: String,
    },
    Undone {
        act: usize,
    },
    Closed {
        outcome: Ending,
    },
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Ending {
    Healed,
    Done,
    Undone,
    Stuck,
}

/// Whether a journal has this format. Later ones begin with a checksum.
pub(super) fn is_format_of(text: &[u8]) -> bool {
    text.starts_with(b"{")
}

/// Parses a journal. `None` if an interruption cut off its first record.
pub(super) fn parse(id: &str, text: &[u8]) -> std::result::Result<Option<Record>, String> {
    let mut record = None;
    for (line, number) in super::complete_lines(text).zip(1..) {
        // A power failure leaves zeros in place of what was not written.
        let written = line.split(|byte| *byte == 0).next().unwrap_or_default();
        let added = match serde_json::from_slice::<Line>(written) {
            Ok(line) => super::add_event(line.into(), id, &mut record),
            // An empty line, or one that an interruption cut off: its event never happened.
            Err(error) if error.is_eof() => Ok(()),
            Err(error) => Err(format!("the record is unknown: {error}")),
        };
        added.map_err(|why| format!("line {number}: {why}"))?;
    }
    Ok(record)
}

/// The line of an event that rolls a fix back or closes it.
pub(super) fn line(event: &Event) -> Result<Vec<u8>> {
    let line = match event {
        Event::Reverted { index } => Line::Undone { act: *index },
        Event::Closed { outcome, .. } => Line::Closed {
            outcome: (*outcome).into(),
        },
        _ => {
            return Err(FixError::Failed(
                "a receipt of an older format takes no further operation".into(),
            ));
        }
    };
    let json = serde_json::to_string(&line).map_err(|error| FixError::Failed(error.to_string()))?;
    Ok(format!("{json}\n").into_bytes())
}

impl From<Line> for Event {
    fn from(line: Line) -> Self {
        match line {
            Line::Begun {
                at,
                check,
                subject,
                title,
                tool,
            } => Self::Begun(Box::new(ReceiptHeader {
                format: super::FORMAT,
                at,
                check: swarm_checks::renamed(&check).map_or(check, str::to_owned),
                subject,
                title,
                tool,
                operations: None,
                shared: false,
                identity: None,
                shown: super::ShownChanges::default(),
                digest: String::new(),
                containers: Vec::new(),
            })),
            Line::Acting(operation) => Self::Applying {
                operation: Box::new(Operation::Unversioned(operation)),
            },
            Line::Acted => Self::Applied,
            Line::Failed { why } => Self::Failed { why },
            Line::Undone { act } => Self::Reverted { index: act },
            Line::Closed { outcome } => Self::Closed {
                outcome: outcome.into(),
                identity: None,
            },
        }
    }
}

impl From<Ending> for Outcome {
    fn from(ending: Ending) -> Self {
        match ending {
            Ending::Healed => Self::Fixed,
            Ending::Done => Self::DoneHere,
            Ending::Undone => Self::RolledBack,
            Ending::Stuck => Self::PartlyRolledBack,
        }
    }
}

impl From<Outcome> for Ending {
    fn from(outcome: Outcome) -> Self {
        match outcome {
            Outcome::Fixed => Self::Healed,
            // The format has one word for a fix that was applied and not seen to work.
            Outcome::DoneHere | Outcome::Unverified | Outcome::NotFixed => Self::Done,
            Outcome::RolledBack => Self::Undone,
            Outcome::PartlyRolledBack => Self::Stuck,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::{Event, Outcome, StepState, parse};
    use super::line;

    const BEGUN: &str = r#"{"event":"begun","at":"2026-01-01T00:00:00Z","check":"swarm/locked","subject":"n","title":"t","tool":"0.1.0"}"#;
    const ACTING: &str = r#"{"event":"acting","text":"set a.b to 1","undo":{"kind":"sysctl","key":"a.b","before":"0"}}"#;

    #[test]
    fn a_line_that_was_cut_off_never_happened_wherever_it_stands() {
        for torn in ["", "{\"event\":\"act", "{\"event\":\"act\0\0\0"] {
            let mut text = format!("{BEGUN}\n{ACTING}\n{torn}\n").into_bytes();
            let record = parse("x", &text).unwrap().unwrap();
            assert_eq!(
                (record.outcome, record.steps[0].state),
                (None, StepState::Begun)
            );
            assert_eq!(record.begun.check, "swarm/autolock-locked");
            text.extend(line(&Event::Reverted { index: 0 }).unwrap());
            text.extend(
                line(&Event::Closed {
                    outcome: Outcome::RolledBack,
                    identity: None,
                })
                .unwrap(),
            );
            let record = parse("x", &text).unwrap().unwrap();
            assert_eq!(
                (record.outcome, record.steps[0].state),
                (Some(Outcome::RolledBack), StepState::Reverted)
            );
        }
        assert!(parse("x", &BEGUN.as_bytes()[..20]).unwrap().is_none());
    }

    #[test]
    fn a_damaged_line_is_an_error_and_not_an_operation_less() {
        for damaged in [ACTING.replace("sysctl", "sysctm"), ACTING.replace(':', ";")] {
            let error = parse("x", format!("{BEGUN}\n{damaged}\n").as_bytes()).unwrap_err();
            assert!(error.starts_with("line 2: "), "{error}");
        }
    }
}
