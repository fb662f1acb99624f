//! Finds the settings in a text. The text is split in one pass, at the fences of Markdown and the prompts of a shell.

use super::kind::{FileKind, is_options_but_for_commas, is_significant, may_be_hosts};
use super::refused::{Refusal, key_of};
use super::user_file::{MAX_SETTINGS_BYTES, Settings};
use regex::Regex;
use std::ops::RangeInclusive;
use std::sync::LazyLock;
use swarm_facts::parse::is_top_key;
use swarm_facts::parse::log::without_colours;

const MAX_BLOCKS: usize = 32;
/// So much further a closing fence may be indented.
const MAX_FENCE_SHIFT: usize = 3;
/// What follows a bare `#`, if that is a prompt.
const ROOT_COMMANDS: [&str; 5] = ["cat ", "sudo ", "docker", "systemctl ", "journalctl "];
/// What ends the lines after `cat <<EOF`.
const END_OF_INPUT: &str = "EOF";
const SELECTING_COMMANDS: [&str; 4] = ["grep ", "head ", "tail ", "getent "];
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
    /// `first` is the number of the text's first line.
    fn add_parsed(&mut self, kind: FileKind, first: u32, text: &str) {
        if kind == FileKind::Stack && !text.contains("image:") && !text.contains("image\"") {
            return self.leave_unread(format!(
                "the stack from line {first} on has no image; if it overrides another, save both and name them to preflight"
            ));
        }
        let lines = self.add(kind, first, text);
        self.parsed.extend(lines);
    }

    /// `mark` is the number of the line that looks like settings.
    fn add_refused(&mut self, kind: FileKind, first: u32, mark: u32, text: &str) {
        if self.unread.len() >= MAX_BLOCKS {
            return;
        }
        let Refusal {
            line,
            why,
            is_inside,
        } = kind.refusal(text);
        if is_inside {
            self.add(kind, first, text);
        }
        self.leave_unread(format!(
            "line {mark} looks like {}, but line {} does not fit ({why}); if it is other text, {ADVICE}",
            kind.noun(),
            first + line.min(text.trim_end().lines().count() as u32).saturating_sub(1)
        ));
    }

    fn add(&mut self, kind: FileKind, first: u32, text: &str) -> Option<RangeInclusive<u32>> {
        if self.settings.len() == MAX_BLOCKS {
            self.leave_unread(format!(
                "only its first {MAX_BLOCKS} blocks of settings are judged"
            ));
            return None;
        }
        let lines = first..=first + text.trim_end().lines().count().saturating_sub(1) as u32;
        self.settings.push(Settings {
            kind,
            bytes: ("\n".repeat(first as usize - 1) + text).into_bytes(),
            lines: Some(lines.clone()),
        });
        Some(lines)
    }

    fn leave_unread(&mut self, reason: String) {
        if self.unread.len() < MAX_BLOCKS && !self.unread.contains(&reason) {
            self.unread.push(reason);
        }
    }
}

#[derive(Default)]
pub(super) struct Splitter {
    found: Blocks,
    block: Block,
    /// The indentation of the fence that is open.
    fence: Option<usize>,
    has_border: bool,
    /// The first line of a block that has the networks, volumes, secrets or configs of a stack, but no services.
    resources: Option<u32>,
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
    /// The first line that settings have.
    mark: Option<(u32, FileKind)>,
    /// Whether it is the output of a command that selects lines.
    is_excerpt: bool,
    /// Whether the command above it names a daemon.json.
    is_called_daemon_json: bool,
}

impl Block {
    fn may_be_daemon_json(&self) -> bool {
        let has_keys = self.text.starts_with('{') && self.text.contains(':');
        (self.is_called_daemon_json && has_keys) || is_options_but_for_commas(&self.text)
    }
}

impl Splitter {
    pub(super) fn add(&mut self, number: u32, line: &str) {
        let line = &*without_colours(line);
        if let Some((before, prompt)) = split_before_prompt(line) {
            self.add(number, before);
            return self.cross_border(number, prompt);
        }
        if let Some(before) = self.fence.and_then(|_| text_before_fence(line)) {
            self.add_to_block(number, before);
            self.fence = None;
            return self.cross_border(number, "");
        }
        if !self.is_border(line) {
            return self.add_to_block(number, line);
        }
        match self.fence.and_then(|_| text_after_fence(line)) {
            Some(after) => {
                self.cross_border(number, "");
                self.add_to_block(number, after);
            }
            None => self.cross_border(number, line),
        }
    }

    fn add_to_block(&mut self, number: u32, line: &str) {
        let block = &mut self.block;
        if block.first.is_some() || !line.trim().is_empty() {
            block.first.get_or_insert(number);
            if block.text.len() <= MAX_SETTINGS_BYTES {
                block.text.extend([line, "\n"]);
            }
        }
        if block.mark.is_none() {
            block.mark = FileKind::marked_by(line).map(|kind| (number, kind));
        }
        if block.has_comments.is_none() && is_significant(line.trim()) {
            let is_entry = matches!(
                block.mark,
                Some((_, FileKind::Hosts | FileKind::NifiProperties))
            );
            block.has_comments = Some(is_entry || key_of(line).is_some_and(is_top_key));
        }
    }

    pub(super) fn finish(mut self) -> Blocks {
        self.close();
        if let Some(line) = self.resources {
            // A stack in another block would be blamed for lacking them.
            self.found.settings.retain(|it| it.kind != FileKind::Stack);
            self.found.leave_unread(format!(
                "line {line} begins a part of a stack; pass the stack in one piece"
            ));
        }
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

    fn cross_border(&mut self, number: u32, border: &str) {
        self.has_border = true;
        self.close();
        self.block.is_excerpt = SELECTING_COMMANDS.iter().any(|it| border.contains(it));
        self.block.is_called_daemon_json = border.contains("daemon.json");
        if FileKind::marked_by(border) == Some(FileKind::DaemonJson) {
            let reason = format!("the command in line {number} has options of dockerd; {ADVICE}");
            self.found.leave_unread(reason);
        }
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
            return indent == self.fence.unwrap_or(0)
                && (is_of_root || is_prompt(text) || text == END_OF_INPUT);
        }
        match self.fence {
            Some(open) if indent <= open + MAX_FENCE_SHIFT => self.fence = None,
            None if indent == 0 || self.block.mark.is_none() => self.fence = Some(indent),
            _ => return false,
        }
        true
    }

    fn close(&mut self) {
        let block = std::mem::take(&mut self.block);
        let Some(first) = block.first else {
            return;
        };
        if let Some((mark, kind)) = block.mark
            && (block.is_excerpt || is_not_one_file(&block.text))
        {
            return self.found.leave_unread(format!(
                "line {mark} looks like {}, but its block is only a part of a file, or more than one; pass each whole file",
                kind.noun()
            ));
        }
        let is_whole = block.text.len() <= MAX_SETTINGS_BYTES;
        match (is_whole.then(|| FileKind::parsed(&block.text)).flatten(), block.mark) {
            (Some(kind), _) => self.found.add_parsed(kind, first, &block.text),
            (None, Some((mark, kind))) if is_whole => self.found.add_refused(kind, first, mark, &block.text),
            (None, Some((mark, kind))) => self.found.leave_unread(format!(
                "line {mark} looks like {}, but its block is larger than 1 MiB, which is the limit for settings; {ADVICE}",
                kind.noun()
            )),
            (None, None) if block.may_be_daemon_json() => {
                self.found.add_refused(FileKind::DaemonJson, first, first, &block.text);
            }
            (None, None) if has_resources(&block.text) => self.resources = Some(first),
            (None, None) if may_be_hosts(&block.text) => self.found.leave_unread(format!(
                "line {first} may begin a hosts file, or the output of a command; to have it judged, save it as a file named hosts"
            )),
            (None, None) => {}
        }
    }
}

fn has_resources(block: &str) -> bool {
    let mut lines = block.lines().map(str::trim_end);
    lines.any(|line| ["networks:", "volumes:", "secrets:", "configs:"].contains(&line))
}

/// A chat takes what follows a fence for the first line of its block. In Markdown, that is the name of a language.
fn text_after_fence(line: &str) -> Option<&str> {
    let text = line
        .trim_start()
        .strip_prefix("```")?
        .trim_start_matches('`');
    let begins_settings = text.trim() == "{"
        || key_of(text).is_some_and(is_top_key)
        || FileKind::marked_by(text).is_some();
    begins_settings.then_some(text)
}

/// In a chat, a fence may also end the last line of its block.
fn text_before_fence(line: &str) -> Option<&str> {
    let text = line.trim_end().strip_suffix("```")?;
    (!text.trim().is_empty() && !text.contains('`')).then_some(text)
}

/// A file of JSON without a last line break has the next prompt after its brace.
fn split_before_prompt(line: &str) -> Option<(&str, &str)> {
    let brace = line.starts_with(['{', '}']).then(|| line.rfind('}'))??;
    Some(line.split_at(brace + 1)).filter(|(_, prompt)| is_prompt(prompt))
}

/// Whether a block has three dots for lines that were left out, a second document of YAML, `# cat`, which may be a prompt or a
/// comment, or a prompt in the last line of a file.
fn is_not_one_file(block: &str) -> bool {
    static SIGN: LazyLock<Result<Regex, regex::Error>> = LazyLock::new(|| {
        Regex::new(
            r"(?m)^[ #\[-]*\.\.\.|: \.\.\.$|^ .*\n+---\n+[a-z]|^# cat |[^ \n] +[^ \n]+@[A-Za-z0-9.-]+(?::[~/][^ \n]*| [^ \n]+\])[$#](?: |$)",
        )
    });
    SIGN.as_ref().is_ok_and(|sign| sign.is_match(block))
}

/// `root@node1:~# cat daemon.json`, `[admin@node1 docker]$`, `node1:~#`, `bash-5.1$`, `$ docker ps`, and those of other shells.
fn is_prompt(line: &str) -> bool {
    static PROMPT: LazyLock<Result<Regex, regex::Error>> = LazyLock::new(|| {
        Regex::new(
            r"^(?:\([a-z0-9_.-]+\) )?(?:\[?[A-Za-z0-9_.-]+@[A-Za-z0-9_.-]+(?:[: ][^ =]*?)?\]? ?[$#%>]|[A-Za-z0-9_.-]+:[~/][^ ]*[$#](?: |$)|(?:ba|z)?sh-[0-9.]+[$#]|(?:[~/][^ ]* [$#]|\$)(?: |$)|PS (?:[A-Z]:|/)[^>]*>|[A-Za-z0-9_.-]+:[^ ]+ [a-z0-9_.-]+\$ |[^ ]+@[^ ]+ MINGW|\[?[A-Za-z0-9_.@-]+@[A-Za-z0-9_.-]+[: ][^=|]{0,80}[$#](?: |$)|[A-Z]:\\[^ ]*>|[➜❯])",
        )
    });
    PROMPT.as_ref().is_ok_and(|prompt| prompt.is_match(line))
}
