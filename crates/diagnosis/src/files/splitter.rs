//! Splits a text into blocks, in one pass, at the fences of Markdown and the prompts of a shell.

use super::blocks::{Block, Blocks};
use super::kind::{FileKind, is_significant};
use regex::Regex;
use std::sync::LazyLock;
use swarm_facts::parse::is_top_key;
use swarm_facts::parse::log::without_colours;

/// So much further a closing fence may be indented.
const MAX_FENCE_SHIFT: usize = 3;
/// A bare `#` is a prompt only before these.
const ROOT_COMMANDS: [&str; 5] = ["cat ", "sudo ", "docker", "systemctl ", "journalctl "];
/// What ends the lines after `cat <<EOF`.
const END_OF_INPUT: &str = "EOF";

#[derive(Default)]
pub(super) struct Splitter {
    found: Blocks,
    block: Block,
    /// The indentation of the fence that is open.
    fence: Option<usize>,
}

impl Splitter {
    pub(super) fn add(&mut self, number: u32, line: &str) {
        let line = &*without_colours(line);
        if let Some((before, prompt)) = split_before_prompt(line) {
            self.block.add(number, before);
            return self.begin_block(number, prompt);
        }
        if let Some(before) = self.fence.and_then(|_| text_before_fence(line)) {
            self.block.add(number, before);
            self.fence = None;
            return self.begin_block(number, "");
        }
        if !self.is_border(line) {
            return self.block.add(number, line);
        }
        match self.fence.and_then(|_| text_after_fence(line)) {
            Some(after) => {
                self.begin_block(number, "");
                self.block.add(number, after);
            }
            None => self.begin_block(number, line),
        }
    }

    pub(super) fn finish(mut self) -> Blocks {
        self.found.add(self.block);
        self.found.finish()
    }

    fn begin_block(&mut self, number: u32, border: &str) {
        let ended = std::mem::replace(&mut self.block, Block::below(border));
        self.found.add(ended);
        self.found.add_border(number, border);
    }

    /// An indented fence or prompt may be a part of a value. It counts only in a list of Markdown, outside any settings.
    fn is_border(&mut self, line: &str) -> bool {
        let text = line.trim_start();
        let indent = line.len() - text.len();
        let is_fence = text.starts_with("~~~")
            || (text.starts_with("```") && !text.trim_start_matches('`').contains('`'));
        if !is_fence {
            return indent == self.fence.unwrap_or(0)
                && (is_prompt(text)
                    || self.is_root_prompt(text)
                    || text == END_OF_INPUT
                    || self.is_caption(text));
        }
        match self.fence {
            Some(open) if indent <= open + MAX_FENCE_SHIFT => self.fence = None,
            None if indent == 0 || self.block.mark.is_none() => self.fence = Some(indent),
            _ => return false,
        }
        true
    }

    /// The name of a file as a comment, at the top of a fence.
    fn is_caption(&self, line: &str) -> bool {
        self.fence.is_some()
            && self.block.text.is_empty()
            && line.starts_with(['#', '/'])
            && line.ends_with(".json")
    }

    /// In all settings but JSON, such a line is a comment.
    fn is_root_prompt(&self, line: &str) -> bool {
        let is_command = |rest: &str| ROOT_COMMANDS.iter().any(|it| rest.starts_with(it));
        let mut lines = self.block.text.lines();
        line.strip_prefix("# ").is_some_and(is_command)
            && matches!(self.block.mark, None | Some((_, FileKind::DaemonJson)))
            && !lines.find(|it| is_significant(it)).is_some_and(has_top_key)
    }
}

fn has_top_key(line: &str) -> bool {
    line.split_once(':').is_some_and(|(key, _)| is_top_key(key))
}

/// A chat takes what follows a fence for the first line of its block. In Markdown, that is the name of a language.
fn text_after_fence(line: &str) -> Option<&str> {
    let text = line
        .trim_start()
        .strip_prefix("```")?
        .trim_start_matches('`');
    (text.trim() == "{" || has_top_key(text) || FileKind::marked_by(text).is_some()).then_some(text)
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

/// `root@node1:~# cat daemon.json`, `[admin@node1 docker]$`, `node1:~#`, `bash-5.1$`, `$ docker ps`, and those of other shells.
fn is_prompt(line: &str) -> bool {
    static PROMPT: LazyLock<Result<Regex, regex::Error>> = LazyLock::new(|| {
        Regex::new(
            r"^(?:\([a-z0-9_.-]+\) )?(?:\[?[A-Za-z0-9_.-]+@[A-Za-z0-9_.-]+(?:[: ][^ =]*?)?\]? ?[$#%>]|[A-Za-z0-9_.-]+:[~/][^ ]*[$#](?: |$)|(?:ba|z)?sh-[0-9.]+[$#]|(?:[~/][^ ]* [$#]|\$)(?: |$)|PS (?:[A-Z]:|/)[^>]*>|[A-Za-z0-9_.-]+:[^ ]+ [a-z0-9_.-]+\$ |[^ ]+@[^ ]+ MINGW|\[?[A-Za-z0-9_.@-]+@[A-Za-z0-9_.-]+[: ][^=|]{0,80}[$#](?: |$)|[A-Z]:\\[^ ]*>|[➜❯])",
        )
    });
    PROMPT.as_ref().is_ok_and(|prompt| prompt.is_match(line))
}
