//! Reports: a diagnosis as a person or a program reads it.

#![warn(missing_docs)]

mod difference;
mod evidence;
mod explain;
mod finding;
mod github;
mod grouping;
mod head;
mod headline;
mod html;
mod human;
mod ignored;
mod incomplete;
mod json;
mod jsonl;
mod junit;
mod leads;
mod list;
mod log_line;
mod markdown;
mod matrix;
mod nagios;
mod names;
mod paste;
mod peers;
mod progress;
mod prometheus;
mod remedy;
mod sarif;
mod screen;
mod service_map;
mod short;
mod show;
mod stats;
mod summary;
mod tally;
mod timeline;
mod verdicts;
mod why;
mod working;

use std::io::{self, Write};
use swarm_diagnosis::judge::{Diagnosis, NOT_EXAMINED};
use swarm_facts::Timestamp;
#[cfg(test)]
use swarm_support::sample;
use swarm_terminal::writer::{Span, Style};

pub use difference::{json as difference_json, table as difference};
pub use explain::explain;
pub use github::Github;
pub use html::Html;
pub use human::Human;
pub use json::Json;
pub use jsonl::JsonLines;
pub use junit::Junit;
pub use list::{categories, json as list_json, list};
pub use log_line::log_line;
pub use markdown::Markdown;
pub use matrix::many::{json as matrices_json, table as matrices};
pub use matrix::{json as matrix_json, table as matrix};
pub use nagios::Nagios;
pub use paste::paste;
pub use progress::Progress;
pub use prometheus::Prometheus;
pub use swarm_terminal::Terminal;

pub use sarif::Sarif;
pub use short::Short;
pub use show::{SCHEMA as SHOW_SCHEMA, json as show_json, markdown as show_markdown, text as show};
pub use stats::stats;
pub use timeline::{json as timeline_json, schema as timeline_schema, text as timeline};
pub use why::{json as why_json, text as why};

/// The JSON Schema of what [`Json`] writes.
pub const SCHEMA: &str = include_str!("schema.json");

/// An owned copy of [`SCHEMA`].
pub fn schema() -> String {
    SCHEMA.to_owned()
}

/// The JSON Schema of what [`matrix_json`] writes.
pub const MATRIX_SCHEMA: &str = include_str!("matrix.schema.json");

/// The version that reports name.
const TOOL_VERSION: &str = env!("CARGO_PKG_VERSION");

/// Where the packages install the manual.
pub const MANUAL: &str = "/usr/share/doc/swarm-doctor";

fn is_built_in(check: &str) -> bool {
    swarm_checks::built_in().any(|built_in| built_in.meta.id == check)
}

/// The path of the page of a check; for a rule of the user, that of the page about rules.
fn page_of(check: &str) -> String {
    if check == NOT_EXAMINED {
        return format!("{MANUAL}/fleet.md");
    }
    if is_built_in(check) {
        format!("{MANUAL}/checks/{check}.md")
    } else {
        format!("{MANUAL}/rules/README.md")
    }
}

/// The id of a check, which leads to its page if that is installed.
fn linked(style: Style, check: &str) -> Span<'_> {
    let page = page_of(check);
    if std::path::Path::new(&page).exists() {
        Span::link(style, check, &format!("file://{page}"))
    } else {
        Span::new(style, check)
    }
}

/// A format of the report.
pub trait Format {
    /// Writes the whole diagnosis.
    fn render(&self, diagnosis: &Diagnosis, out: &mut dyn Write) -> io::Result<()>;
}

/// How a report for people is written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Page {
    /// Show all evidence, and passed, skipped and incomplete checks one by one.
    pub verbose: bool,
    /// Write the verdict and the last lines only, and nothing where nothing was found.
    pub quiet: bool,
    /// What the output can show.
    pub terminal: Terminal,
    /// How long the run took, for the tally.
    pub elapsed_ms: Option<u64>,
    /// Set where the report is about the host that it is read on, now.
    pub here: Option<Here>,
}

/// What the reader can do on this host.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Here {
    /// Whether `run --fix` begins with the first step of the first remedy.
    pub fixable: bool,
}

impl Page {
    /// A page in a file.
    pub const PLAIN: Self = Self {
        verbose: false,
        quiet: false,
        terminal: Terminal::PLAIN,
        elapsed_ms: None,
        here: None,
    };
}

/// How much of the findings is shown, and the time that ages are counted from.
#[derive(Clone, Copy, Debug)]
struct Detail {
    verbose: bool,
    taken: Timestamp,
}
