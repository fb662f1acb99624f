//! A timeline for people and for programs, and its line in the report of a run.

use super::json;
use jiff::tz::TimeZone;
use schemars::JsonSchema;
use schemars::generate::SchemaSettings;
use serde::Serialize;
use std::io::{self, Write};
use swarm_diagnosis::timeline::{Episode, Hole, Timeline};
use swarm_facts::Timestamp;
use swarm_terminal::Terminal;
use swarm_terminal::text::{count, cut, duration};
use swarm_terminal::writer::{Indent, ReportWriter, Span, Style};

/// The width of the column of times.
const TIMES: usize = 22;
/// How many nodes are named for one hole.
const MAX_LISTED: usize = 5;

/// Writes the episodes by day, then what the timeline cannot show.
pub fn text(
    timeline: &Timeline,
    zone: &TimeZone,
    verbose: bool,
    terminal: Terminal,
    out: &mut dyn Write,
) -> io::Result<()> {
    let writer = &mut ReportWriter::new(out, terminal);
    let shown = |at: Timestamp, form: &str| zone.to_datetime(at).strftime(form).to_string();
    let (since, until) = (timeline.window.since, timeline.window.until);
    let offset = until.to_zoned(zone.clone()).strftime("UTC%:z").to_string();
    let from = match &timeline.nodes[..] {
        [] => "without a log".to_owned(),
        [node] => format!("from the log of {node}"),
        nodes => format!("from the logs of {}", count(nodes.len(), "node")),
    };
    let minute = "%Y-%m-%d %H:%M";
    let head = format!(
        "{} to {} {}, {from}",
        shown(since, minute),
        shown(until, minute),
        offset.trim_end_matches("+00:00")
    );
    writer.flow(Indent(0, 2), &[Span::plain(head)])?;
    let mut day = String::new();
    for episode in &timeline.episodes {
        let its_day = shown(episode.start, "%a %Y-%m-%d");
        if its_day != day {
            day = its_day;
            writer.blank()?;
            writer.line(0, Style::Bold, &day)?;
        }
        let start = shown(episode.start, "%T");
        let (times, length) = match episode.end.map(|end| {
            (
                shown(end, "%T"),
                end.as_second() - episode.start.as_second(),
            )
        }) {
            Some((_, 0)) => (start, String::new()),
            Some((end, seconds)) => (
                format!("{start} to {end}"),
                format!(" ({})", length(seconds)),
            ),
            None => (format!("{start} onwards"), " (no end seen)".to_owned()),
        };
        let style = if episode.kind.is_failure() {
            Style::Yellow
        } else {
            Style::Bold
        };
        let what = [
            Span::solid(Style::Plain, format!("{times:TIMES$}")),
            Span::new(style, episode.what.as_str()),
            Span::plain(length),
        ];
        writer.flow(Indent(0, TIMES), &what)?;
        let effects = Some(episode.effects.join("; ")).filter(|it| !it.is_empty());
        for (label, text) in [("cause: ", &episode.cause), ("effect: ", &effects)] {
            let Some(text) = text else { continue };
            writer.flow(
                Indent(TIMES, TIMES + 2),
                &[
                    Span::new(Style::Faint, label),
                    Span::plain(cut(text, 300, true)),
                ],
            )?;
        }
        if verbose {
            for proof in episode.evidence.iter() {
                let text = format!(
                    "{} {}: {}",
                    shown(proof.at, "%T"),
                    proof.source,
                    cut(&proof.text, 200, true)
                );
                writer.flow(Indent(TIMES, TIMES + 2), &[Span::new(Style::Faint, text)])?;
            }
        }
    }
    if timeline.episodes.is_empty() {
        writer.blank()?;
        writer.flow(
            Indent(0, 2),
            &[Span::plain("No episode was found in this time.")],
        )?;
    }
    if !timeline.holes.is_empty() {
        writer.blank()?;
        writer.line(0, Style::Bold, "Limits of this timeline:")?;
    }
    let mut holes: Vec<&Hole> = timeline.holes.iter().collect();
    holes.sort_by_key(|hole| &hole.what);
    for alike in holes.chunk_by(|one, other| one.what == other.what) {
        // The latest edge holds for all of them.
        let at = alike
            .iter()
            .filter_map(|hole| hole.at)
            .max()
            .map(|at| shown(at, " %Y-%m-%d %T"))
            .unwrap_or_default();
        let mut nodes: Vec<String> = alike
            .iter()
            .filter_map(|hole| hole.node.clone())
            .take(MAX_LISTED)
            .collect();
        nodes.extend(
            (alike.len() > MAX_LISTED).then(|| format!("{} more", alike.len() - MAX_LISTED)),
        );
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

fn length(seconds: i64) -> String {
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
    #[schemars(extend("const" = NAME))]
    schema: &'static str,
    #[serde(flatten)]
    timeline: &'a Timeline,
}

const NAME: &str = "swarm-doctor.timeline/v1";

/// Writes the timeline for programs.
pub fn json(timeline: &Timeline, out: &mut dyn Write) -> io::Result<()> {
    json::write(
        &Document {
            schema: NAME,
            timeline,
        },
        true,
        out,
    )
}

/// The JSON Schema of that.
pub fn schema() -> String {
    let generator = SchemaSettings::default().for_serialize().into_generator();
    format!(
        "{:#}\n",
        generator.into_root_schema_for::<Document<'_>>().to_value()
    )
}

/// Mentions the failures that are over. Those that last are findings.
pub(super) fn mention(
    writer: &mut ReportWriter<'_>,
    timeline: Option<&Timeline>,
) -> io::Result<()> {
    let is_past = |episode: &&Episode| episode.kind.is_failure() && episode.end.is_some();
    let past: Vec<_> = timeline
        .iter()
        .flat_map(|it| &it.episodes)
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
