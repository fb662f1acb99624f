//! A timeline for people and for programs, and its line in the report of a run.
//!
//! An episode is something that happened, such as an outage. A hole is something that the logs cannot show.

use crate::machine::json;
use jiff::tz::TimeZone;
use schemars::JsonSchema;
use schemars::generate::SchemaSettings;
use serde::Serialize;
use std::io::{self, Write};
use swarm_diagnosis::timeline::{Episode, Timeline, TimelineGap};
use swarm_facts::Timestamp;
use swarm_terminal::Terminal;
use swarm_terminal::text::{count, cut, duration};
use swarm_terminal::writer::{Indent, ReportWriter, Span, Style};

/// The width of the column of times.
const TIME_COLUMNS: usize = 22;
/// How many nodes are named for one hole.
const MAX_LISTED: usize = 5;
const MAX_DETAIL_COLUMNS: usize = 300;
const MAX_EVIDENCE_COLUMNS: usize = 200;
const ASCII_ELLIPSIS: bool = true;

/// Writes the episodes by day, then what the timeline cannot show.
pub fn text(
    timeline: &Timeline,
    zone: &TimeZone,
    verbose: bool,
    terminal: Terminal,
    out: &mut dyn Write,
) -> io::Result<()> {
    let writer = &mut ReportWriter::new(out, terminal);
    write_heading(writer, timeline, zone)?;

    let mut current_day = String::new();
    for episode in &timeline.episodes {
        let day = format_time(episode.start, zone, "%a %Y-%m-%d");
        if day != current_day {
            writer.blank()?;
            writer.line(0, Style::Bold, &day)?;
            current_day = day;
        }
        write_episode(writer, episode, zone)?;
        if verbose {
            write_evidence(writer, episode, zone)?;
        }
    }
    if timeline.episodes.is_empty() {
        writer.blank()?;
        writer.flow(
            Indent(0, 2),
            &[Span::plain("No episode was found in this time.")],
        )?;
    }

    write_holes(writer, timeline, zone)
}

fn format_time(time: Timestamp, zone: &TimeZone, format: &str) -> String {
    zone.to_datetime(time).strftime(format).to_string()
}

fn write_heading(
    writer: &mut ReportWriter<'_>,
    timeline: &Timeline,
    zone: &TimeZone,
) -> io::Result<()> {
    let since = timeline.window.since;
    let until = timeline.window.until;
    let offset = until.to_zoned(zone.clone()).strftime("UTC%:z").to_string();
    let from = match &timeline.nodes[..] {
        [] => "without a log".to_owned(),
        [node] => format!("from the log of {node}"),
        nodes => format!("from the logs of {}", count(nodes.len(), "node")),
    };
    let minute_format = "%Y-%m-%d %H:%M";
    let head = format!(
        "{} to {} {}, {from}",
        format_time(since, zone, minute_format),
        format_time(until, zone, minute_format),
        offset.trim_end_matches("+00:00")
    );
    writer.flow(Indent(0, 2), &[Span::plain(head)])
}

fn write_episode(
    writer: &mut ReportWriter<'_>,
    episode: &Episode,
    zone: &TimeZone,
) -> io::Result<()> {
    let start = format_time(episode.start, zone, "%T");
    let (times, length) = match episode.end {
        Some(end) if end.as_second() == episode.start.as_second() => (start, String::new()),
        Some(end) => {
            let seconds = end.as_second() - episode.start.as_second();
            let end = format_time(end, zone, "%T");
            (
                format!("{start} to {end}"),
                format!(" ({})", format_seconds(seconds)),
            )
        }
        None => (format!("{start} onwards"), " (no end seen)".to_owned()),
    };
    let style = if episode.kind.is_failure() {
        Style::Yellow
    } else {
        Style::Bold
    };
    let what = [
        Span::solid(Style::Plain, format!("{times:TIME_COLUMNS$}")),
        Span::new(style, episode.what.as_str()),
        Span::plain(length),
    ];
    writer.flow(Indent(0, TIME_COLUMNS), &what)?;

    if let Some(cause) = &episode.cause {
        write_detail(writer, "cause: ", cause)?;
    }
    let effects = episode.effects.join("; ");
    if !effects.is_empty() {
        write_detail(writer, "effect: ", &effects)?;
    }
    Ok(())
}

fn write_detail(writer: &mut ReportWriter<'_>, label: &str, text: &str) -> io::Result<()> {
    let line = [
        Span::new(Style::Faint, label),
        Span::plain(cut(text, MAX_DETAIL_COLUMNS, ASCII_ELLIPSIS)),
    ];
    writer.flow(Indent(TIME_COLUMNS, TIME_COLUMNS + 2), &line)
}

fn write_evidence(
    writer: &mut ReportWriter<'_>,
    episode: &Episode,
    zone: &TimeZone,
) -> io::Result<()> {
    for proof in &episode.evidence {
        let text = format!(
            "{} {}: {}",
            format_time(proof.at, zone, "%T"),
            proof.source,
            cut(&proof.text, MAX_EVIDENCE_COLUMNS, ASCII_ELLIPSIS)
        );
        writer.flow(
            Indent(TIME_COLUMNS, TIME_COLUMNS + 2),
            &[Span::new(Style::Faint, text)],
        )?;
    }
    Ok(())
}

/// Lists the holes in the logs. Nodes with the same kind of hole share a line.
fn write_holes(
    writer: &mut ReportWriter<'_>,
    timeline: &Timeline,
    zone: &TimeZone,
) -> io::Result<()> {
    if !timeline.holes.is_empty() {
        writer.blank()?;
        writer.line(0, Style::Bold, "Limits of this timeline:")?;
    }

    let mut holes: Vec<&TimelineGap> = timeline.holes.iter().collect();
    holes.sort_by_key(|hole| &hole.what);
    for alike in holes.chunk_by(|one, other| one.what == other.what) {
        // The nodes share a line but may have different times. The latest time is true for all of them.
        let at = alike
            .iter()
            .filter_map(|hole| hole.at)
            .max()
            .map(|at| format_time(at, zone, " %Y-%m-%d %T"))
            .unwrap_or_default();

        let mut nodes: Vec<String> = alike
            .iter()
            .filter_map(|hole| hole.node.clone())
            .take(MAX_LISTED)
            .collect();
        if alike.len() > MAX_LISTED {
            nodes.push(format!("{} more", alike.len() - MAX_LISTED));
        }
        let nodes = if nodes.is_empty() {
            String::new()
        } else {
            format!("{}: ", nodes.join(", "))
        };

        let what = alike.first().map_or("", |hole| &hole.what);
        writer.flow(Indent(2, 4), &[Span::plain(format!("{nodes}{what}{at}"))])?;
    }
    Ok(())
}

fn format_seconds(seconds: i64) -> String {
    if seconds < 60 {
        format!("{seconds} s")
    } else {
        duration(seconds.unsigned_abs() * 1000)
    }
}

/// The output of `swarm-doctor timeline -o json`. Later versions may add keys and kinds.
#[derive(Serialize, JsonSchema)]
#[schemars(title = "swarm-doctor timeline")]
struct Document<'a> {
    /// The name and the version of this format.
    #[schemars(extend("const" = SCHEMA_ID))]
    schema: &'static str,
    #[serde(flatten)]
    timeline: &'a Timeline,
}

const SCHEMA_ID: &str = "swarm-doctor.timeline/v1";

/// Writes the timeline for programs.
pub fn json(timeline: &Timeline, out: &mut dyn Write) -> io::Result<()> {
    json::write_pretty(
        &Document {
            schema: SCHEMA_ID,
            timeline,
        },
        out,
    )
}

/// The JSON Schema of the timeline for programs.
pub fn schema() -> String {
    let generator = SchemaSettings::default().for_serialize().into_generator();
    format!(
        "{:#}\n",
        generator.into_root_schema_for::<Document<'_>>().to_value()
    )
}

/// Mentions the failures that are over. Ongoing failures are reported as findings.
pub(crate) fn mention_past_failures(
    writer: &mut ReportWriter<'_>,
    timeline: Option<&Timeline>,
) -> io::Result<()> {
    let is_past = |episode: &&Episode| episode.kind.is_failure() && episode.end.is_some();
    let past: Vec<_> = timeline
        .iter()
        .flat_map(|timeline| &timeline.episodes)
        .filter(is_past)
        .collect();
    let Some(last) = past.last() else {
        return Ok(());
    };

    let text = format!(
        "{} in 24 h, the last at {}: {}. See ",
        count(past.len(), "episode"),
        last.start.strftime("%H:%M UTC"),
        last.what
    );
    writer.blank()?;
    writer.flow(
        Indent(0, 2),
        &[
            Span::new(Style::Bold, "Earlier: "),
            Span::plain(text),
            Span::solid(Style::Cyan, "swarm-doctor timeline"),
        ],
    )
}
