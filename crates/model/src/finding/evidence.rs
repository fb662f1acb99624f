//! The evidence of a finding.

use std::fmt;
use swarm_facts::{Gap, Source, Sourced, Timestamp};

/// A piece of a fact with its source, so that the reader can verify it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Evidence {
    /// A line of a file or a log.
    Line {
        source: Source,
        /// The number of the line, from 1.
        line: u32,
        /// When the line was logged, if it has a timestamp.
        at: Option<Timestamp>,
        text: String,
    },
    /// A value from a fact.
    Value {
        source: Source,
        /// The value with its name, such as `LiveRestoreEnabled: true`.
        shown: String,
    },
    /// Something that is missing, or could not be read.
    Absent {
        /// Where it was looked for.
        source: Source,
        /// What was looked for.
        what: String,
    },
}

impl Evidence {
    /// Quotes a value of a fact.
    pub fn value<T>(fact: &Sourced<T>, shown: impl fmt::Display) -> Self {
        Self::Value {
            source: fact.source.clone(),
            shown: shown.to_string(),
        }
    }

    /// Quotes a line of a file.
    pub fn line<T>(fact: &Sourced<T>, line: u32, text: impl Into<String>) -> Self {
        Self::Line {
            source: fact.source.clone(),
            line,
            at: None,
            text: text.into(),
        }
    }

    /// Quotes a line of the engine's log, with its error.
    pub fn log<T>(fact: &Sourced<T>, line: &swarm_facts::log::Line) -> Self {
        let source = Source {
            origin: line.file.clone(),
            ..fact.source.clone()
        };
        Self::Line {
            source,
            line: line.number,
            at: line.at,
            text: line.text(),
        }
    }

    /// States that a fact lacks something.
    pub fn absent<T>(fact: &Sourced<T>, what: impl Into<String>) -> Self {
        Self::Absent {
            source: fact.source.clone(),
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
