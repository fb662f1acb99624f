//! Finds the settings in a text. The text is split in one pass, at the fences of Markdown and the prompts of a shell.

use super::kind::{FileKind, is_significant};
use super::user_file::{MAX_SETTINGS_BYTES, Settings};
use std::ops::RangeInclusive;

const MAX_BLOCKS: usize = 32;
const ADVICE: &str = "put the settings alone between two lines of ```, or into a file of their own";

/// What a text holds beside its messages.
#[derive(Default)]
pub(super) struct Blocks {
    pub(super) settings: Vec<Settings>,
    /// The lines of those that a parser accepts. The lines of damaged ones may have an error message among them.
    pub(super) parsed: Vec<RangeInclusive<u32>>,
    /// Why some settings were not judged, or may not be those of the real file.
    pub(super) unread: Vec<String>,
}

#[derive(Default)]
pub(super) struct Splitter {
    found: Blocks,
    block: Block,
    /// The indentation of the fence that is open.
    fence: Option<usize>,
}

/// The lines between two borders.
#[derive(Default)]
struct Block {
    lines: Option<RangeInclusive<u32>>,
    /// It ends after the line that exceeds the limit for settings.
    text: String,
    /// The first line that only settings have.
    sign: Option<(u32, FileKind)>,
}

impl Splitter {
    pub(super) fn add(&mut self, number: u32, line: &str) {
        if self.is_border(line) {
            return self.close();
        }
        let block = &mut self.block;
        let first = block.lines.as_ref().map_or(number, |lines| *lines.start());
        if block.lines.is_some() || !line.trim().is_empty() {
            block.lines = Some(first..=number);
            if block.text.len() <= MAX_SETTINGS_BYTES {
                block.text.extend([line, "\n"]);
            }
        }
        if block.sign.is_none() {
            block.sign = FileKind::shown_by(line).map(|kind| (number, kind));
        }
    }

    pub(super) fn finish(mut self) -> Blocks {
        self.close();
        self.found
    }

    /// An indented fence or prompt may be a part of a value. It counts only in a list of Markdown, outside any settings.
    fn is_border(&mut self, line: &str) -> bool {
        let text = line.trim_start();
        let indent = line.len() - text.len();
        if !text.starts_with("```") && !text.starts_with("~~~") {
            return indent == self.fence.unwrap_or(0) && is_prompt(text.trim_end());
        }
        match self.fence {
            Some(open) if indent <= open => self.fence = None,
            None if indent == 0 || self.block.sign.is_none() => self.fence = Some(indent),
            _ => return false,
        }
        true
    }

    fn close(&mut self) {
        let Block { lines, text, sign } = std::mem::take(&mut self.block);
        let Some(first) = lines.as_ref().map(|lines| *lines.start()) else {
            return;
        };
        let found = &mut self.found;
        let is_whole = text.len() <= MAX_SETTINGS_BYTES;
        let parsed = is_whole.then(|| FileKind::parsed(&text)).flatten();

        let reason = match (parsed.or_else(|| FileKind::damaged(&text)), sign) {
            (None, None) => return,
            (None, Some((number, kind))) => {
                let skipped = text
                    .lines()
                    .take_while(|it| !is_significant(it.trim()))
                    .count();
                let other = first as usize + skipped;
                let noun = kind.noun();
                format!(
                    "line {number} looks like {noun}, but line {other} is no part of one; {ADVICE}"
                )
            }
            (Some(_), _) if !is_whole => {
                format!(
                    "the settings from line {first} on are larger than 1 MiB, which is their limit"
                )
            }
            (Some(_), _) if found.settings.len() == MAX_BLOCKS => {
                format!("only its first {MAX_BLOCKS} blocks of settings are judged")
            }
            (Some(kind), _) => {
                found.settings.push(Settings {
                    kind,
                    bytes: ("\n".repeat(first as usize - 1) + &text).into_bytes(),
                    lines: lines.clone(),
                });
                if parsed.is_some() {
                    return found.parsed.extend(lines);
                }
                let noun = kind.noun();
                format!(
                    "the text from line {first} on is not only {noun}, or not a valid one; if it has other lines, {ADVICE}"
                )
            }
        };
        if found.unread.len() < MAX_BLOCKS && !found.unread.contains(&reason) {
            found.unread.push(reason);
        }
    }
}

/// `root@node1:~# cat daemon.json`, `[admin@node1 docker]$`, or `$ docker ps`.
fn is_prompt(line: &str) -> bool {
    let first_word = line.split(' ').next().unwrap_or_default();
    let has_user_and_host = first_word.contains('@')
        && line.split_once(['$', '#']).is_some_and(|(before, after)| {
            let words = before.split(' ').count();
            !before.contains(['=', '"', '\''])
                && (words == 1 || (words == 2 && before.ends_with(']')))
                && (after.is_empty() || after.starts_with(' '))
        });
    let mut bare = ["$ ", "# cat /", "# sudo cat ", "PS C:"].into_iter();
    has_user_and_host || line == "$" || bare.any(|start| line.starts_with(start))
}
