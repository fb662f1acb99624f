//! The `.env` file beside a stack file. Only its names are kept, never its values.
//!
//! Compose reads this file, but `docker stack deploy` does not, and a shell can load it only if it is valid shell syntax.

use crate::util::encoding::{decode, unix_lines};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// Why a shell cannot load the file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum DotenvFlaw {
    /// It has carriage returns, a byte order mark, or is UTF-16.
    FromWindows,
    /// The shell would run a part of this line as a command.
    Command(u32),
}

/// The names of the variables in a `.env` file.
pub fn names(content: &[u8]) -> BTreeSet<String> {
    let (text, _) = decode(content);
    unix_lines(&text)
        .lines()
        .filter_map(|line| line.split_once('='))
        .map(|(name, _)| name.trim_start_matches("export ").trim().to_owned())
        .collect()
}

/// The first reason why a shell cannot load the file.
pub fn flaw(content: &[u8]) -> Option<DotenvFlaw> {
    let has_byte_order_mark = content.starts_with("\u{feff}".as_bytes());
    // In UTF-16, each ASCII character has a zero byte.
    let is_utf16 = content.contains(&0);
    if has_byte_order_mark || is_utf16 || content.contains(&b'\r') {
        return Some(DotenvFlaw::FromWindows);
    }

    let (text, _) = decode(content);
    for (number, line) in (1..).zip(text.lines()) {
        // A quote that stays open begins a value of several lines, after which lines cannot be judged alone.
        let words = shlex::split(line.trim_start_matches("export "))?;
        let is_safe_to_load = match words.as_slice() {
            // An empty line or a comment.
            [] => true,
            [word] => {
                let is_quoted = line.contains(['"', '\'']);
                let has_operator = word.contains([';', '&', '|', '<', '>', '(', '`']);
                word.contains('=') && (is_quoted || !has_operator)
            }
            // For `NAME=two words`, the shell runs the command `words`.
            _ => false,
        };
        if !is_safe_to_load {
            return Some(DotenvFlaw::Command(number));
        }
    }
    None
}
