//! Finds the settings in a text. The text is split in one pass, at the fences of Markdown and the prompts of a shell.

use super::kind::{FileKind, begins_stack, is_significant};
use super::user_file::{MAX_SETTINGS_BYTES, Settings};
use regex::Regex;
use std::ops::RangeInclusive;
use std::sync::LazyLock;
use swarm_facts::parse::log::without_colours;

const MAX_BLOCKS: usize = 32;
/// So much further a closing fence may be indented.
const MAX_FENCE_SHIFT: usize = 3;
/// What follows a bare `#`, if that is a prompt.
const ROOT_COMMANDS: [&str; 5] = ["cat ", "sudo ", "docker", "systemctl ", "journalctl "];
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

impl Blocks {
    fn has_stack(&self) -> bool {
        self.settings.iter().any(|it| it.kind == FileKind::Stack)
    }
}

#[derive(Default)]
pub(super) struct Splitter {
    found: Blocks,
    block: Block,
    /// The indentation of the fence that is open.
    fence: Option<usize>,
    has_border: bool,
}

/// The lines between two borders.
#[derive(Default)]
struct Block {
    /// The number of the first line that is not empty.
    first: Option<u32>,
    /// It ends after the line that exceeds the limit for settings.
    text: String,
    /// Whether it begins as settings do in which `#` starts a comment. `None` until it has more than those.
    has_comments: Option<bool>,
    /// The first line that only settings have.
    sign: Option<(u32, FileKind)>,
}

impl Splitter {
    pub(super) fn add(&mut self, number: u32, line: &str) {
        // A file without a last line break has the next prompt in its last line.
        if let Some((before, prompt)) = line.rsplit_once('}')
            && line.starts_with(['{', '}'])
            && is_prompt(prompt)
        {
            self.add(number, &format!("{before}}}"));
            self.has_border = true;
            return self.close();
        }
        if self.is_border(line) {
            self.has_border = true;
            return self.close();
        }
        let block = &mut self.block;
        if block.first.is_some() || !line.trim().is_empty() {
            block.first.get_or_insert(number);
            if block.text.len() <= MAX_SETTINGS_BYTES {
                block.text.extend([line, "\n"]);
            }
        }
        if block.has_comments.is_none() && is_significant(line.trim()) {
            let is_entry = matches!(
                FileKind::shown_by(line),
                Some(FileKind::Hosts | FileKind::NifiProperties)
            );
            block.has_comments = Some(is_entry || begins_stack(line));
        }
        if block.sign.is_none() {
            block.sign = FileKind::shown_by(line).map(|kind| (number, kind));
        }
    }

    pub(super) fn finish(mut self) -> Blocks {
        self.close();
        // Damaged settings that fill the text are the file itself.
        if let ([settings], [], false) = (
            &mut self.found.settings[..],
            &self.found.parsed[..],
            self.has_border,
        ) {
            settings.lines = None;
        }
        self.found
    }

    /// An indented fence or prompt may be a part of a value. It counts only in a list of Markdown, outside any settings.
    fn is_border(&mut self, line: &str) -> bool {
        let text = line.trim_start();
        let indent = line.len() - text.len();
        let is_fence = text.starts_with("~~~")
            || (text.starts_with("```") && !text.trim_start_matches('`').contains('`'));
        if !is_fence {
            // In most settings, such lines are comments. In a fence, a path alone is a caption.
            let is_first_in_fence = self.fence.is_some() && self.block.first.is_none();
            let after_sign = text.strip_prefix("# ").or_else(|| text.strip_prefix("// "));
            let is_of_root = after_sign.is_some_and(|rest| {
                ROOT_COMMANDS.iter().any(|it| rest.starts_with(it))
                    || (is_first_in_fence && rest.ends_with(".json"))
            });
            let is_of_root = is_of_root && self.block.has_comments != Some(true);
            return indent == self.fence.unwrap_or(0) && (is_of_root || is_prompt(text));
        }
        match self.fence {
            Some(open) if indent <= open + MAX_FENCE_SHIFT => self.fence = None,
            None if indent == 0 || self.block.sign.is_none() => self.fence = Some(indent),
            _ => return false,
        }
        true
    }

    fn close(&mut self) {
        let Block {
            first, text, sign, ..
        } = std::mem::take(&mut self.block);
        let Some(first) = first else {
            return;
        };
        let found = &mut self.found;
        let is_whole = text.len() <= MAX_SETTINGS_BYTES;
        let parsed = is_whole.then(|| FileKind::parsed(&text)).flatten();

        let reason = match (parsed.or_else(|| FileKind::damaged(&text)), sign) {
            (None, None) => return,
            (None, Some((_, kind))) if kind.is_look_alike(&text) => return,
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
            (Some(FileKind::Stack), _)
                if parsed.is_some() && found.has_stack() && !text.contains("image") =>
            {
                format!(
                    "the stack from line {first} on overrides another; save both, and name them to preflight"
                )
            }
            (Some(kind), _) => {
                let start = parsed.map(|_| &*text).or_else(|| kind.valid_start(&text));
                let judged = start.unwrap_or(&text);
                let last = first + judged.lines().count().saturating_sub(1) as u32;
                found.settings.push(Settings {
                    kind,
                    bytes: ("\n".repeat(first as usize - 1) + judged).into_bytes(),
                    lines: Some(first..=last),
                });
                found.parsed.extend(start.map(|_| first..=last));

                let noun = kind.noun();
                match start {
                    _ if parsed.is_some() => return,
                    Some(_) => format!("what follows line {last} is no part of {noun}; {ADVICE}"),
                    None => format!(
                        "the text from line {first} on is not valid as {noun}; if it has other lines too, {ADVICE}"
                    ),
                }
            }
        };
        if found.unread.len() < MAX_BLOCKS && !found.unread.contains(&reason) {
            found.unread.push(reason);
        }
    }
}

/// `root@node1:~# cat daemon.json`, `[admin@node1 docker]$`, `node1:~#`, `bash-5.1$`, `$ docker ps`, and those of other shells.
fn is_prompt(line: &str) -> bool {
    static PROMPT: LazyLock<Result<Regex, regex::Error>> = LazyLock::new(|| {
        Regex::new(
            r"^(?:\([a-z0-9_.-]+\) )?(?:\[?[A-Za-z0-9_.-]+@[A-Za-z0-9_.-]+(?:[: ][^ =]*?)?\]? ?[$#%>]|[A-Za-z0-9_.-]+:[~/][^ ]*[$#](?: |$)|(?:ba|z)?sh-[0-9.]+[$#]|(?:[~/][^ ]* [$#]|\$)(?: |$)|PS (?:[A-Z]:|/)[^>]*>|[A-Za-z0-9_.-]+:[^ ]+ [a-z0-9_.-]+\$ |[^ ]+@[^ ]+ MINGW|\[?[A-Za-z0-9_.@-]+@[A-Za-z0-9_.-]+[: ][^=|]{0,80}[$#](?: |$)|[A-Z]:\\[^ ]*>|[➜❯])",
        )
    });
    PROMPT
        .as_ref()
        .is_ok_and(|prompt| prompt.is_match(&without_colours(line)))
}
