//! What is collected about a service only when the user asks about it, or when an update has just replaced its configs.

use crate::Timestamp;
use crate::connection::Line;
use serde::{Deserialize, Serialize};

/// The details of one service.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Detail {
    pub service: String,
    /// The end of its log, the oldest line first; `None` if it was not read.
    pub output: Option<Vec<Folded>>,
    /// Its configs and its mounted files of settings.
    pub files: Vec<File>,
    /// The folders outside any mount in which its tasks on this node have created files.
    pub unmounted: Vec<Unmounted>,
    /// The files of the image that a volume hides with older, different versions.
    pub covered: Vec<String>,
}

/// Lines of a log that differ only in their numbers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Folded {
    /// When the last line was written.
    pub at: Option<Timestamp>,
    pub count: usize,
    /// The last line.
    pub line: String,
}

/// Folds chronologically ordered lines. Requests with different statuses stay apart.
pub fn fold_lines<'a>(lines: impl Iterator<Item = Line<'a>>) -> Vec<Folded> {
    let mut shapes = Vec::<(_, Folded)>::new();
    for line in lines.filter(|line| line.text.contains(char::is_alphanumeric)) {
        let kept = line.kept();
        let shape = (
            kept.replace(|char: char| char.is_ascii_digit(), ""),
            crate::connection::access::status(line.text),
        );

        // Move a repeated line to the end, so that the result stays in chronological order.
        let mut count = 1;
        if let Some(index) = shapes.iter().position(|(other, _)| *other == shape) {
            let (_, earlier) = shapes.remove(index);
            count += earlier.count;
        }
        shapes.push((
            shape,
            Folded {
                at: line.at,
                count,
                line: kept,
            },
        ));
    }
    shapes.into_iter().map(|(_, folded)| folded).collect()
}

/// A file of settings, without the words that may be secrets.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct File {
    /// Its path in the container.
    pub path: String,
    /// Its text; empty unless the user asks about the service.
    pub text: String,
    /// The lines that the last update removed.
    pub removed: Vec<String>,
    /// The lines that the last update added.
    pub added: Vec<String>,
}

/// Files in the writable layer of a container.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Unmounted {
    pub folder: String,
    pub files: usize,
    /// The container that has them.
    pub container: String,
    /// Whether that container has ended, and its successor lacks them.
    pub is_lost: bool,
}
