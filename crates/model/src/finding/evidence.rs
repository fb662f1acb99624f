//! The evidence of a finding.

use std::fmt;
use swarm_facts::{Gap, Source, Sourced, Timestamp};

/// A piece of a fact with its source, so that the reader can verify it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Evidence {
    /// A line of a text.
    Line {
        /// Where the text is.
        source: Source,
        /// The number of the line, from 1.
        line: u32,
        /// When it was logged; `None` where the line has no time.
        at: Option<Timestamp>,
        /// The line.
        text: String,
    },
    /// A value.
    Value {
        /// Where it was read.
        source: Source,
        /// The value, named.
        shown: String,
    },
    /// Something that is not there, or could not be had.
    Absent {
        /// Where it was looked for.
        source: Source,
        /// What was looked for.
        what: String,
    },
}

impl Evidence {
    /// Quotes a value of a fact.
    pub fn value<T>(seen: &Sourced<T>, shown: impl fmt::Display) -> Self {
        Self::Value {
            source: seen.source.clone(),
            shown: shown.to_string(),
        }
    }

    /// Quotes a line of a file.
    pub fn line<T>(seen: &Sourced<T>, line: u32, text: impl Into<String>) -> Self {
        Self::Line {
            source: seen.source.clone(),
            line,
            at: None,
            text: text.into(),
        }
    }

    /// Quotes a line of the engine's log, with its error.
    pub fn log<T>(seen: &Sourced<T>, line: &swarm_facts::log::Line) -> Self {
        let source = Source {
            origin: line.file.clone(),
            ..seen.source.clone()
        };
        Self::Line {
            source,
            line: line.number,
            at: line.at,
            text: line.text(),
        }
    }

    /// States that a fact lacks something.
    pub fn absent<T>(seen: &Sourced<T>, what: impl Into<String>) -> Self {
        Self::Absent {
            source: seen.source.clone(),
            what: what.into(),
        }
    }

    /// Quotes the error with which a collector failed.
    pub fn gap(gap: &Gap) -> Self {
        Self::Absent {
            source: gap.source.clone(),
            what: gap.why.to_string(),
        }
    }
}
