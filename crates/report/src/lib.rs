//! Renders a [`Diagnosis`], and the answers of the other commands, for people and for programs.
//!
//! Start at [`Format`], which every report format implements. [`Human`] is the default format, and [`Page`] holds its options.
//!
//! - `human` is the report for a terminal, and `html` and `markdown` are reports to share.
//! - `machine` has the formats for programs, such as [`Json`], [`Sarif`] and [`Prometheus`].
//! - `commands` has the output of commands such as `why`, `show` and `timeline`.
//! - `parts` has the pieces that formats share, such as the headline and the tally.

#![warn(missing_docs)]

mod commands;
mod html;
mod human;
mod machine;
mod markdown;
mod parts;
mod steps;

use std::io::{self, Write};
use swarm_diagnosis::judge::{Diagnosis, NOT_EXAMINED};
use swarm_facts::Timestamp;
#[cfg(test)]
use swarm_support::sample;
use swarm_terminal::writer::{Span, Style};

pub use commands::difference::{json as difference_json, table as difference};
pub use commands::explain::explain;
pub use commands::list::{categories, json as list_json, list};
pub use commands::log_line::log_line;
pub use commands::matrix::many::{json as matrices_json, table as matrices};
pub use commands::matrix::{json as matrix_json, table as matrix};
pub use commands::paste::paste;
pub use html::Html;
pub use human::Human;
pub use machine::github::Github;
pub use machine::json::Json;
pub use machine::jsonl::JsonLines;
pub use machine::junit::Junit;
pub use machine::nagios::Nagios;
pub use machine::prometheus::Prometheus;
pub use markdown::Markdown;
#[doc(hidden)]
pub use steps::{loss, losses, risk_label, risk_line, steps};
pub use swarm_terminal::Terminal;

pub use commands::show::{
    SCHEMA as SHOW_SCHEMA, json as show_json, markdown as show_markdown, text as show,
};
pub use commands::stats::stats;
pub use commands::timeline::{json as timeline_json, schema as timeline_schema, text as timeline};
#[doc(hidden)]
pub use commands::why::{Detail as WhyDetail, text_in_detail as why_in_detail};
pub use commands::why::{json as why_json, text as why};
pub use human::short::Short;
pub use machine::sarif::Sarif;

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

/// The path of a check's manual page. A user's rule gets the page about rules.
fn manual_page(check: &str) -> String {
    // This ID stands for the nodes that could not be examined, and has no page of its own.
    if check == NOT_EXAMINED {
        return format!("{MANUAL}/reference/fleet.md");
    }
    if is_built_in(check) {
        format!("{MANUAL}/checks/{check}.md")
    } else {
        format!("{MANUAL}/rules/README.md")
    }
}

/// The ID of a check, as a link to its manual page if that is installed.
fn check_link(style: Style, check: &str) -> Span<'_> {
    let page = manual_page(check);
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
    /// Write only the verdict and the next step, and nothing if nothing was found.
    pub quiet: bool,
    /// What the output can show.
    pub terminal: Terminal,
    /// How long the run took, for the tally.
    pub elapsed_ms: Option<u64>,
    /// Set if the report is about the current state of the reader's own host.
    pub here: Option<Here>,
}

/// What the reader can do on this host.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Here {
    /// Whether `run --fix` begins with the first step of the first remedy.
    pub fixable: bool,
}

impl Page {
    /// The defaults for output to a file.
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
