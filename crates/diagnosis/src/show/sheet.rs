//! What `show` prints, whatever the format.

use serde::Serialize;
use swarm_facts::Timestamp;

const DEFAULT_MAX_ROWS: usize = 30;

/// The facts about one object.
#[derive(Debug, Serialize)]
pub struct FactSheet {
    /// `service`, `stack`, `node`, `network`, `volume` or `swarm`.
    pub kind: &'static str,
    /// Its whole name.
    pub name: String,
    /// When the facts were collected.
    pub taken: Timestamp,
    /// The sections that have anything to say.
    pub sections: Vec<Section>,
}

/// The facts on one topic.
#[derive(Debug, Serialize)]
pub struct Section {
    pub title: String,
    /// Whether the text comes from a program or from a deployed spec, and so cannot be trusted.
    pub untrusted: bool,
    pub rows: Vec<Row>,
    /// How many rows were left out.
    pub omitted: usize,
}

/// One fact.
#[derive(Debug, Serialize)]
pub struct Row {
    /// May be empty.
    pub key: String,
    pub value: String,
}

pub(super) fn row(key: impl ToString, value: impl ToString) -> Row {
    Row {
        key: key.to_string(),
        value: value.to_string(),
    }
}

/// Joins the items that are not empty with commas.
pub(super) fn join_present(items: impl IntoIterator<Item: ToString>) -> String {
    let texts = items
        .into_iter()
        .map(|item| item.to_string())
        .filter(|text| !text.is_empty());
    swarm_model::phrase::joined(texts)
}

impl Section {
    /// Rows without a value are left out.
    pub(super) fn new(title: impl Into<String>, rows: impl IntoIterator<Item = Row>) -> Self {
        Self::up_to(DEFAULT_MAX_ROWS, title, rows)
    }

    pub(super) fn up_to(
        max_rows: usize,
        title: impl Into<String>,
        rows: impl IntoIterator<Item = Row>,
    ) -> Self {
        let mut present = rows.into_iter().filter(|row| !row.value.is_empty());
        Self {
            title: title.into(),
            untrusted: false,
            rows: present.by_ref().take(max_rows).collect(),
            omitted: present.count(),
        }
    }

    pub(super) fn untrusted(self) -> Self {
        Self {
            untrusted: true,
            ..self
        }
    }
}
