//! An error in a rule file, with its position.

use std::fmt;
use swarm_terminal::toml_place::line_and_column;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RuleError {
    /// The path of the file, or the name of the rule if the error involves several files.
    pub file: String,
    /// The line, from 1; 0 for the whole file.
    pub line: u32,
    /// The column, from 1.
    pub column: u32,
    pub what: String,
    /// The ID of the rule, if it could be read.
    pub id: Option<String>,
}

impl fmt::Display for RuleError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.line {
            0 => write!(f, "{}: {}", self.file, self.what),
            line => write!(f, "{}:{line}:{}: {}", self.file, self.column, self.what),
        }
    }
}

impl RuleError {
    /// An error at a byte offset of the file's text.
    pub(super) fn at_offset(file: &str, text: &str, offset: usize, what: String) -> Self {
        let (line, column) = line_and_column(text, offset);
        Self {
            file: file.to_owned(),
            line,
            column,
            what,
            id: None,
        }
    }

    /// A fault that has no place in a file.
    pub(super) fn of_rule(rule: &str, what: String) -> Self {
        Self {
            file: format!("rule {rule}"),
            line: 0,
            column: 0,
            what,
            id: Some(rule.to_owned()),
        }
    }

    /// Formats errors as a Markdown list.
    pub(super) fn list(errors: &[Self]) -> String {
        errors.iter().map(|fault| format!("- {fault}\n")).collect()
    }
}
