//! The journal of a fix: a line for each event, on disk before the event. Each line begins with a checksum over itself
//! and all lines before it, so that a damaged or missing record is an error and never an empty history.

pub(crate) mod failures;
mod unversioned;

use crate::context::FixContext;
use crate::error::{FixError, Result};
use crate::lasting::RevertReason;
use crate::ops::Operation;
use crate::system::{Identity, System};
use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf};
use swarm_facts::Timestamp;

/// The version of the format.
const FORMAT: u32 = 1;
/// The number of hexadecimal digits of a checksum.
const CHECKSUM_DIGITS: usize = 16;
/// The most receipts that one check can get within a second.
const MAX_RECEIPTS_PER_SECOND: u32 = 99;
const JOURNAL: &str = "journal";
const WRONG_ORDER: &str = "the order of the records is wrong";

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "event", rename_all = "kebab-case")]
pub(super) enum Event {
    /// A fix begins.
    Begun(Box<ReceiptHeader>),
    /// An operation is about to be applied.
    Applying {
        /// The operation, with the state that it replaces.
        operation: Box<Operation>,
    },
    /// The last operation was applied.
    Applied,
    /// The last operation failed.
    Failed { why: String },
    /// A later run has found the receipt open. The edit of the stack file, which has its own receipt, may never have been made.
    CutOff,
    /// An undo begins, which opens the receipt again.
    Undoing,
    /// An operation was rolled back, or had nothing to roll back.
    Reverted {
        /// The position of the operation, counted from 0.
        index: usize,
    },
    /// The fix is over.
    Closed {
        outcome: Outcome,
        /// The engine and the host at that time; none in an unversioned journal.
        identity: Option<Identity>,
    },
}

/// The first record of a journal, which says what the fix is for.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct ReceiptHeader {
    /// The version of the journal's format.
    pub(super) format: u32,
    pub(super) at: Timestamp,
    pub(super) check: String,
    /// The subject of the finding.
    pub(super) subject: String,
    /// The title of the remedy.
    pub(super) title: String,
    /// The version of swarm-doctor.
    pub(super) tool: String,
    /// How many operations are planned; none in an unversioned journal.
    pub(super) operations: Option<usize>,
    /// Other nodes have a necessary part in the remedy.
    pub(super) shared: bool,
    /// The engine and the host before; none in an unversioned journal.
    pub(super) identity: Option<Identity>,
    /// Empty in receipts that do not record it.
    #[serde(default)]
    pub(super) shown: ShownChanges,
    /// The digest of the plan; empty in receipts that do not record it.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(super) digest: String,
    /// The IDs of the plain containers that ran before dockerd was stopped.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) containers: Vec<String>,
}

/// The changes and expiries that were shown to the user.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct ShownChanges {
    pub(super) changes: Vec<String>,
    pub(super) expiries: Vec<RevertReason>,
    /// The expiries that also apply if the fix is cut off, because the edit of the stack file is in another receipt.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) reverts_if_interrupted: Vec<RevertReason>,
    /// The `object` of the finding.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) object: Option<String>,
}

/// How a fix ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Outcome {
    /// The problem is gone, and what it had broken works.
    Fixed,
    /// The part of this node is done; other nodes have theirs to do, or another problem is in the way.
    DoneHere,
    /// All operations were applied, and their effect could not be seen.
    Unverified,
    /// The change stays in place, although it has done harm, or although the problem remains and no rollback is possible.
    NotFixed,
    /// Everything was rolled back.
    RolledBack,
    /// Something could not be rolled back.
    PartlyRolledBack,
}

impl Outcome {
    pub(super) fn as_str(self) -> &'static str {
        match self {
            Self::Fixed => "fixed",
            Self::DoneHere => "done here",
            Self::Unverified => "applied, not verified",
            Self::NotFixed => "not fixed",
            Self::RolledBack => "rolled back",
            Self::PartlyRolledBack => "partly rolled back",
        }
    }
}

/// The content of a journal.
#[derive(Clone, Debug)]
pub struct Record {
    pub(super) id: String,
    pub(super) begun: ReceiptHeader,
    /// The operations that were begun, in order.
    pub(super) steps: Vec<RecordedStep>,
    /// `None` if the fix was interrupted.
    pub(super) outcome: Option<Outcome>,
    /// Whether an undo was begun.
    pub(super) is_undo: bool,
    /// The engine and the host as they were last recorded.
    pub(super) identity: Option<Identity>,
}

/// An operation that was applied or was about to be.
#[derive(Clone, Debug)]
pub(super) struct RecordedStep {
    pub(super) operation: Operation,
    pub(super) state: StepState,
}

/// How far an operation went.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum StepState {
    /// The operation may or may not have taken effect.
    Begun,
    Applied,
    Failed,
    Reverted,
}

/// A receipt: a journal and the backups beside it.
pub(super) struct Receipt<'a> {
    pub(super) id: String,
    pub(super) directory: PathBuf,
    /// The valid content of the journal.
    text: Vec<u8>,
    system: &'a dyn System,
}

impl<'a> Receipt<'a> {
    /// Creates a receipt whose ID is the time and the check, such as `20260101T120000Z-live-restore`, plus a number if that is taken.
    pub(super) fn begin(
        receipts: &Path,
        begun: ReceiptHeader,
        system: &'a dyn System,
    ) -> Result<Self> {
        let check_without_area = begun.check.rsplit('/').next().unwrap_or_default();
        let stem = format!(
            "{}-{check_without_area}",
            begun.at.strftime("%Y%m%dT%H%M%SZ")
        );
        let ids = std::iter::once(stem.clone())
            .chain((2..=MAX_RECEIPTS_PER_SECOND).map(|number| format!("{stem}-{number}")));

        for id in ids {
            let directory = receipts.join(&id);
            // Another receipt of the same second may have this ID.
            if !system.create_directory(&directory)? {
                continue;
            }

            let mut receipt = Self {
                id,
                directory,
                text: Vec::new(),
                system,
            };
            let line = receipt.encode_line(&Event::Begun(Box::new(begun)))?;
            system.create(&receipt.directory.join(JOURNAL), &line)?;
            receipt.text = line;
            return Ok(receipt);
        }
        Err(FixError::Failed(format!(
            "{} has too many receipts of this second",
            receipts.display()
        )))
    }

    /// Opens the receipt of an earlier fix. An incomplete last line is removed, because its event never happened.
    pub(super) fn resume(receipts: &Path, id: &str, system: &'a dyn System) -> Result<Self> {
        let directory = receipts.join(id);
        let path = directory.join(JOURNAL);
        let mut text = system.read(&path)?.unwrap_or_default();

        let complete_length = text
            .iter()
            .rposition(|byte| *byte == b'\n')
            .map_or(0, |newline| newline + 1);
        if complete_length < text.len() {
            text.truncate(complete_length);
            system.truncate(&path, complete_length as u64)?;
        }

        Ok(Self {
            id: id.to_owned(),
            directory,
            text,
            system,
        })
    }

    fn encode_line(&self, event: &Event) -> Result<Vec<u8>> {
        if unversioned::is_format_of(&self.text) {
            return unversioned::line(event);
        }
        let json =
            serde_json::to_string(event).map_err(|error| FixError::Failed(error.to_string()))?;
        Ok(format!("{} {json}\n", checksum(&self.text, &json)).into_bytes())
    }

    /// Records an event. It is on disk when this returns.
    pub(super) fn note(&mut self, event: &Event) -> Result<()> {
        let line = self.encode_line(event)?;
        let path = self.directory.join(JOURNAL);
        if let Err(error) = self.system.append(&path, &line) {
            // Part of the line may have been written, and the next record has to follow the last valid one.
            let _ = self.system.truncate(&path, self.text.len() as u64);
            return Err(error);
        }
        self.text.extend(line);
        Ok(())
    }

    /// Records how the fix ended, with the engine and the host as they are now.
    pub(super) async fn close(&mut self, outcome: Outcome) -> Result<()> {
        let identity = Some(self.system.identity().await);
        self.note(&Event::Closed { outcome, identity })
    }

    /// Parses the events recorded so far.
    pub(super) fn record(&self) -> Result<Record> {
        parse(&self.id, &self.text)
            .map_err(|damage| damaged(&self.directory, damage))?
            .ok_or_else(|| {
                FixError::Failed(format!(
                    "the journal in {} has no record",
                    self.directory.display()
                ))
            })
    }
}

/// The first digits of the SHA-256 of all lines before and of this one.
fn checksum(earlier_lines: &[u8], json: &str) -> String {
    let digest = swarm_os::sha256::of([earlier_lines, json.as_bytes()].concat());
    digest[..CHECKSUM_DIGITS].to_owned()
}

fn damaged(directory: &Path, damage: String) -> FixError {
    FixError::Failed(format!(
        "the receipt {} cannot be read: {damage}. Restore it or move it away; swarm-doctor neither reverts nor ignores it",
        directory.display()
    ))
}

/// The receipts with their ids, oldest first; an error for each that is damaged.
pub(super) fn records(
    receipts: &Path,
    system: &dyn System,
) -> Result<Vec<(String, Result<Record>)>> {
    let mut records = Vec::new();
    for id in system.list(receipts)? {
        let directory = receipts.join(&id);
        let record = system.read(&directory.join(JOURNAL)).and_then(|text| {
            parse(&id, &text.unwrap_or_default()).map_err(|damage| damaged(&directory, damage))
        });
        // A receipt whose first record was cut off by an interruption did nothing.
        if let Some(record) = record.transpose() {
            records.push((id, record));
        }
    }
    Ok(records)
}

/// Parses a journal. `None` if an interruption cut off its first record.
fn parse(id: &str, text: &[u8]) -> std::result::Result<Option<Record>, String> {
    if unversioned::is_format_of(text) {
        return unversioned::parse(id, text);
    }

    let mut record = None;
    let mut offset = 0;
    for (line, number) in complete_lines(text).zip(1..) {
        parse_line(line, &text[..offset])
            .and_then(|event| add_event(event, id, &mut record))
            .map_err(|why| format!("line {number}: {why}"))?;
        offset += line.len() + 1;
    }
    Ok(record)
}

/// A last line without a newline was cut off by an interruption, so its event never happened.
fn complete_lines(text: &[u8]) -> impl Iterator<Item = &[u8]> {
    text.split_inclusive(|byte| *byte == b'\n')
        .map_while(|line| line.strip_suffix(b"\n"))
}

fn parse_line(line: &[u8], earlier_lines: &[u8]) -> std::result::Result<Event, String> {
    let line = std::str::from_utf8(line).map_err(|_| "it is not UTF-8")?;
    let (sum, json) = line.split_once(' ').ok_or("there is no checksum")?;
    if sum != checksum(earlier_lines, json) {
        return Err("the checksum does not match".into());
    }
    serde_json::from_str(json).map_err(|error| format!("the record is unknown or newer: {error}"))
}

/// Adds an event to `record`, which the first event creates.
fn add_event(
    event: Event,
    id: &str,
    record: &mut Option<Record>,
) -> std::result::Result<(), String> {
    if let Some(record) = record {
        return record.add(event);
    }

    let Event::Begun(begun) = event else {
        return Err(WRONG_ORDER.into());
    };
    if begun.format != FORMAT {
        return Err(format!(
            "format {} is not supported, only {FORMAT}",
            begun.format
        ));
    }
    *record = Some(Record {
        id: id.to_owned(),
        identity: begun.identity.clone(),
        begun: *begun,
        steps: Vec::new(),
        outcome: None,
        is_undo: false,
    });
    Ok(())
}

impl Record {
    /// The steps that may still be in effect, the oldest first.
    pub(crate) fn unreverted_steps(&self) -> impl DoubleEndedIterator<Item = &RecordedStep> {
        self.steps
            .iter()
            .filter(|step| step.state != StepState::Reverted)
    }

    fn add(&mut self, event: Event) -> std::result::Result<(), String> {
        match event {
            Event::Begun(_) => return Err(WRONG_ORDER.into()),
            Event::Applying { operation } => self.steps.push(RecordedStep {
                operation: *operation,
                state: StepState::Begun,
            }),
            Event::Applied => self.last_step()?.state = StepState::Applied,
            Event::Failed { .. } => self.last_step()?.state = StepState::Failed,
            Event::CutOff => {
                // The stack file may never have been edited, so the expiries that its edit would have prevented now apply.
                let shown = &mut self.begun.shown;
                shown.expiries.append(&mut shown.reverts_if_interrupted);
            }
            Event::Undoing => {
                self.outcome = None;
                self.is_undo = true;
            }
            Event::Reverted { index } => {
                let step = self.steps.get_mut(index).ok_or("no such operation")?;
                step.state = StepState::Reverted;
            }
            Event::Closed { outcome, identity } => {
                self.outcome = Some(outcome);
                self.identity = identity;
            }
        }
        Ok(())
    }

    fn last_step(&mut self) -> std::result::Result<&mut RecordedStep, &'static str> {
        self.steps.last_mut().ok_or("no operation was begun")
    }
}

impl ReceiptHeader {
    pub(super) fn new(
        check: &str,
        subject: &str,
        title: &str,
        operations: usize,
        identity: Identity,
        context: &FixContext<'_>,
    ) -> Self {
        Self {
            format: FORMAT,
            at: context.system.now(),
            check: check.to_owned(),
            subject: subject.to_owned(),
            title: title.to_owned(),
            tool: env!("CARGO_PKG_VERSION").to_owned(),
            operations: Some(operations),
            shared: false,
            identity: Some(identity),
            shown: ShownChanges::default(),
            digest: String::new(),
            containers: Vec::new(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Event, Outcome, checksum, parse};
    use crate::system::Identity;

    fn journal(events: &[&str]) -> Vec<u8> {
        let mut text = Vec::new();
        for json in events {
            let line = format!("{} {json}\n", checksum(&text, json));
            text.extend(line.into_bytes());
        }
        text
    }

    const BEGUN: &str = r#"{"event":"begun","format":1,"at":"2026-01-01T00:00:00Z","check":"a/b","subject":"n","title":"t","tool":"0","operations":1,"shared":false,"identity":{"node_id":null,"cluster_id":null,"machine_id":"","boot_id":""}}"#;

    #[test]
    fn one_changed_letter_is_an_error_and_not_an_empty_receipt() {
        let closed = Event::Closed {
            outcome: Outcome::Fixed,
            identity: Some(Identity::default()),
        };
        let closed = serde_json::to_string(&closed).unwrap();
        let good = journal(&[BEGUN, &closed]);
        assert_eq!(
            parse("x", &good).unwrap().unwrap().outcome,
            Some(Outcome::Fixed)
        );
        for at in 0..good.len() {
            let mut bad = good.clone();
            bad[at] ^= 1;
            assert!(at + 1 == good.len() || parse("x", &bad).is_err(), "{at}");
        }
        // A line that is gone is noticed by the next one.
        let all = journal(&[BEGUN, r#"{"event":"applied"}"#, &closed]);
        let first = all.iter().position(|byte| *byte == b'\n').unwrap() + 1;
        let second = first + all[first..].iter().position(|byte| *byte == b'\n').unwrap() + 1;
        assert!(parse("x", &[&all[..first], &all[second..]].concat()).is_err());
    }

    #[test]
    fn a_fix_that_was_cut_off_from_its_stack_file_lasts_only_until_the_next_deploy() {
        let shown = r#""shown":{"changes":[],"expiries":[],"reverts_if_interrupted":[{"until":"deploy","advice":"add it","lines":[]}]}"#;
        let begun = BEGUN.replacen('{', &format!("{{{shown},"), 1);
        let expiries = |events: &[&str]| {
            parse("x", &journal(events))
                .unwrap()
                .unwrap()
                .begun
                .shown
                .expiries
                .len()
        };
        assert_eq!(
            (
                expiries(&[&begun]),
                expiries(&[&begun, r#"{"event":"cut-off"}"#])
            ),
            (0, 1)
        );
    }

    #[test]
    fn a_newer_or_unknown_record_is_an_error() {
        assert!(
            parse(
                "x",
                &journal(&[&BEGUN.replace("\"format\":1", "\"format\":2")])
            )
            .is_err()
        );
        assert!(parse("x", &journal(&[BEGUN, r#"{"event":"teleported"}"#])).is_err());
    }

    #[test]
    fn a_line_that_was_cut_off_never_happened() {
        let good = journal(&[BEGUN]);
        let mut torn = good.clone();
        torn.extend(b"0123 {\"event\":\"clo");
        assert!(parse("x", &torn).unwrap().unwrap().outcome.is_none());
        assert!(parse("x", &good[..20]).unwrap().is_none());
    }
}
