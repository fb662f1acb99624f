//! An edit of a text file, as a script for `sed` and as `--fix` makes it.

use super::Properties;
use serde::{Deserialize, Serialize};
use swarm_catalogue::shell_quote;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FileEdit {
    Word(LineEdit),
    /// Replaces a whole line `NAME=VALUE`.
    Setting(LineEdit),
    Properties(Properties),
}

impl FileEdit {
    pub(crate) fn sed_script(&self) -> String {
        match self {
            Self::Word(edit) => edit.sed_script(),
            Self::Setting(LineEdit { line, new, .. }) => {
                let value = new.split_once('=').unwrap_or_default().1;
                format!("{line}s/=.*/={value}/")
            }
            Self::Properties(properties) => properties.sed_script(),
        }
    }

    pub(crate) fn command(&self, path: &str) -> String {
        let backup = if matches!(self, Self::Setting(_)) {
            ".bak"
        } else {
            ""
        };
        let (script, path) = (shell_quote(&self.sed_script()), shell_quote(path));
        format!("sed -i{backup} {script} {path}")
    }

    /// The edited text. `None` if the file is no longer as it was examined.
    pub fn apply(&self, text: &str) -> Option<String> {
        match self {
            Self::Word(edit) | Self::Setting(edit) => edit.apply(text),
            // A file that has been removed reads as empty.
            Self::Properties(properties) => (!text.is_empty()).then(|| properties.apply(text)),
        }
    }

    /// How to make the same edit in the source of a config, as an imperative.
    pub fn advice(&self, config: &str) -> String {
        match self {
            Self::Word(edit) | Self::Setting(edit) => {
                format!(
                    "change line {} in the source of the config {config}",
                    edit.line
                )
            }
            Self::Properties(properties) => {
                format!("in the source of the config {config}, {properties}")
            }
        }
    }
}

/// The replacement of one word in one line of a file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LineEdit {
    /// The line number, starting at 1.
    pub line: u32,
    pub old: String,
    pub new: String,
}

impl LineEdit {
    /// A script such as `7s|\bold\.host\b|new|`, which replaces the whole word `old.host` in line 7.
    pub(crate) fn sed_script(&self) -> String {
        format!(
            "{}s|\\b{}\\b|{}|",
            self.line,
            self.old.replace('.', "\\."),
            self.new
        )
    }

    /// Does the same as the sed script. Returns `None` if the line no longer has the word.
    pub fn apply(&self, text: &str) -> Option<String> {
        let mut lines: Vec<String> = text.split_inclusive('\n').map(str::to_owned).collect();
        let line = lines.get_mut(self.line.checked_sub(1)? as usize)?;

        let start = find_whole_word(line, &self.old)?;
        line.replace_range(start..start + self.old.len(), &self.new);
        Some(lines.concat())
    }
}

fn find_whole_word(line: &str, word: &str) -> Option<usize> {
    let is_word_char = |char: char| char.is_alphanumeric() || char == '_';
    line.match_indices(word)
        .map(|(start, _)| start)
        .find(|&start| {
            let end = start + word.len();
            !line[..start].ends_with(is_word_char) && !line[end..].starts_with(is_word_char)
        })
}
