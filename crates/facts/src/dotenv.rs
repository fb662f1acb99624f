//! The `.env` file beside a stack. Compose reads it, `docker stack deploy` does not, and a shell reads only some. No value is kept.

use crate::encoding::{decode, unix_lines};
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

/// The names of its variables.
pub fn names(content: &[u8]) -> BTreeSet<String> {
    let name = |line: &str| {
        Some(
            line.split_once('=')?
                .0
                .trim_start_matches("export ")
                .trim()
                .to_owned(),
        )
    };
    unix_lines(&decode(content).0)
        .lines()
        .filter_map(name)
        .collect()
}

/// The first reason why a shell cannot load it.
pub fn flaw(content: &[u8]) -> Option<DotenvFlaw> {
    if content.starts_with("\u{feff}".as_bytes())
        || content.contains(&0)
        || content.contains(&b'\r')
    {
        return Some(DotenvFlaw::FromWindows);
    }
    for (number, line) in (1..).zip(decode(content).0.lines()) {
        // A quote that stays open begins a value of several lines, after which lines cannot be judged alone.
        let words = shlex::split(line.trim_start_matches("export "))?;
        let is_assignment = match words.as_slice() {
            [] => true,
            [word] => {
                word.contains('=')
                    && (line.contains(['"', '\''])
                        || !word.contains([';', '&', '|', '<', '>', '(', '`']))
            }
            _ => false,
        };
        if !is_assignment {
            return Some(DotenvFlaw::Command(number));
        }
    }
    None
}
