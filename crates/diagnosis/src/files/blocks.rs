//! Sorts the blocks of a text. One that a parser accepts whole is judged, and any other with a line of settings is refused.

use super::kind::{FileKind, parse_json};
use super::refused::is_not_one_file;
use super::resources::Resources;
use super::user_file::{MAX_SETTINGS_BYTES, Settings};
use std::collections::BTreeSet;

const MAX_BLOCKS: usize = 32;
const ADVICE: &str = "put the settings alone between two lines of ```";
const SUDO_QUESTION: &str = "[sudo] password for ";

/// The lines between two borders.
#[derive(Default)]
pub(super) struct Block {
    /// The prompt or fence above it.
    border: String,
    /// The number of the first line that is not empty.
    first: Option<u32>,
    /// It ends after the line that exceeds the limit for settings.
    pub(super) text: String,
    /// The first line that settings have.
    pub(super) mark: Option<(u32, FileKind)>,
}

impl Block {
    pub(super) fn below(border: &str) -> Self {
        Self {
            border: border.to_owned(),
            ..Self::default()
        }
    }

    pub(super) fn add(&mut self, number: u32, line: &str) {
        if self.first.is_none() && (line.trim().is_empty() || line.starts_with(SUDO_QUESTION)) {
            return;
        }
        if self.text.len() <= MAX_SETTINGS_BYTES {
            self.text.extend([line, "\n"]);
        }
        self.first.get_or_insert(number);
        if self.mark.is_none() {
            self.mark = FileKind::marked_by(line).map(|kind| (number, kind));
        }
    }

    /// Whether it is an object that may have lost its options: a damaged one, or any below a command that names a daemon.json.
    fn may_be_daemon_json(&self) -> bool {
        match self.text.lines().next().unwrap_or_default().trim() {
            line if self.border.contains("daemon.json") => line.starts_with('{'),
            "{" => parse_json(&self.text).is_none(),
            _ => false,
        }
    }
}

/// What a text holds beside its messages.
#[derive(Default)]
pub(super) struct Blocks {
    pub(super) settings: Vec<Settings>,
    /// Why some settings were not judged.
    pub(super) unread: Vec<String>,
    /// The networks, volumes, secrets and configs that any block defines.
    resources: BTreeSet<(&'static str, String)>,
}

impl Blocks {
    pub(super) fn add(&mut self, block: Block) {
        let Some(first) = block.first else {
            return;
        };
        let text = &block.text;
        let mark = block.mark.or_else(|| {
            block
                .may_be_daemon_json()
                .then_some((first, FileKind::DaemonJson))
        });
        let resources = Resources::of(text).defined;
        let mark = mark.or((!resources.is_empty()).then_some((first, FileKind::Stack)));
        if self.unread.len() < MAX_BLOCKS && self.settings.len() < MAX_BLOCKS {
            self.resources.extend(resources);
        }
        let is_whole = text.len() <= MAX_SETTINGS_BYTES;
        let parsed = is_whole.then(|| FileKind::parsed(text)).flatten();

        let (line, kind, why) = match (parsed, mark) {
            (_, Some((line, kind))) if is_not_one_file(&block.border, text) => {
                let why =
                    "its block is only a part of a file, or more than one; pass each whole file";
                (line, kind, why.into())
            }
            (Some(FileKind::Stack), _) if !text.contains("image:") && !text.contains("image\"") => {
                let why = "it has no image; if it overrides another, save both and name them to preflight";
                (first, FileKind::Stack, why.into())
            }
            (Some(kind), _) => return self.add_settings(kind, first, text),
            (None, Some(_)) if self.unread.len() == MAX_BLOCKS => return,
            (None, Some((line, kind))) if is_whole => (line, kind, misfit(kind, first, text)),
            (None, Some((line, kind))) => {
                let why = "its block is larger than 1 MiB, which is the limit for settings";
                (line, kind, format!("{why}; {ADVICE}"))
            }
            (None, None) => return,
        };
        self.leave_unread(format!("line {line} looks like {}, but {why}", kind.noun()));
    }

    pub(super) fn add_border(&mut self, number: u32, border: &str) {
        if FileKind::marked_by(border) == Some(FileKind::DaemonJson) {
            self.leave_unread(format!(
                "the command in line {number} has options of dockerd; {ADVICE}"
            ));
        }
    }

    /// Refuses each stack that uses what only another block defines. It would be blamed for lacking that.
    pub(super) fn finish(mut self) -> Self {
        let needs_other_block = |settings: &mut Settings| {
            let own = Resources::of(&String::from_utf8_lossy(&settings.bytes));
            let mut lacking = own.used.difference(&own.defined);
            lacking.any(|it| self.resources.contains(it))
        };
        let parts = Vec::from_iter(self.settings.extract_if(.., needs_other_block));
        for lines in parts.into_iter().filter_map(|it| it.lines) {
            self.leave_unread(format!(
                "the stack from line {} on uses what another block defines; pass it in one piece, or name both files to preflight",
                lines.start()
            ));
        }
        self
    }

    /// `first` is the number of the text's first line.
    fn add_settings(&mut self, kind: FileKind, first: u32, text: &str) {
        if self.settings.len() == MAX_BLOCKS {
            return self.leave_unread(format!(
                "only its first {MAX_BLOCKS} blocks of settings are judged"
            ));
        }
        self.settings.push(Settings {
            kind,
            bytes: ("\n".repeat(first as usize - 1) + text).into_bytes(),
            lines: Some(first..=last_line(first, text)),
        });
    }

    fn leave_unread(&mut self, reason: String) {
        if self.unread.len() < MAX_BLOCKS && !self.unread.contains(&reason) {
            self.unread.push(reason);
        }
    }
}

/// Says where a parser fails, and what to do.
fn misfit(kind: FileKind, first: u32, text: &str) -> String {
    if kind == FileKind::Hosts && kind.first_other_line(text).is_none() {
        return "it has no localhost, and so may be the output of a command; to have it judged, save it as a file named hosts".into();
    }
    let (line, why) = kind.refusal(text);
    let line = last_line(first, text).min(first + line.saturating_sub(1));
    format!("line {line} does not fit ({why}); mend it, or {ADVICE}")
}

fn last_line(first: u32, text: &str) -> u32 {
    first + text.trim_end().lines().count().saturating_sub(1) as u32
}
