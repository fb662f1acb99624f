//! The paths to the other nodes, as a table and as JSON; `matrix.schema.json` describes the JSON.
//!
//! A path is one layer (such as ICMP, gossip or VXLAN) between this node and another.

pub(crate) mod many;

use comfy_table::{ContentArrangement, Table, presets};
use serde::Serialize;
use std::io::{self, Write};
use swarm_diagnosis::matrix::{Layer, Matrix, Path, Row, State};
use swarm_model::Severity;
use swarm_terminal::Terminal;
use swarm_terminal::writer::{Indent, ReportWriter, Span, Style, Symbol};

/// A change that could break a reader of this format needs a new version.
const SCHEMA_ID: &str = "swarm-doctor.matrix/v1";
/// A terminal of at least this width also gets the addresses, and a value after each symbol.
const WIDE: u16 = 100;
/// How many nodes or paths are named in a note.
const MAX_LISTED: usize = 6;
const ALL_STATES: [State; 4] = [State::Proven, State::Refuted, State::Unknown, State::None];

#[derive(Serialize)]
struct Document<'a> {
    schema: &'static str,
    tool: Tool,
    #[serde(flatten)]
    matrix: &'a Matrix,
}

#[derive(Serialize)]
struct Tool {
    name: &'static str,
    version: &'static str,
}

/// Writes the matrix for programs.
pub fn json(matrix: &Matrix, out: &mut dyn Write) -> io::Result<()> {
    let tool = Tool {
        name: "swarm-doctor",
        version: env!("CARGO_PKG_VERSION"),
    };
    crate::machine::json::write_pretty(
        &Document {
            schema: SCHEMA_ID,
            tool,
            matrix,
        },
        out,
    )
}

/// Writes the matrix for people: a row for each node, a column for each layer, then the reason of each symbol.
pub fn table(matrix: &Matrix, terminal: Terminal, out: &mut dyn Write) -> io::Result<()> {
    let mut writer = ReportWriter::new(out, terminal);
    let listened = match matrix.listened_ms {
        Some(ms) => format!("listened for {}.{} s", ms / 1000, ms % 1000 / 100),
        None => "did not listen".to_owned(),
    };
    let taken = format!("taken {}", swarm_terminal::text::utc(matrix.taken));
    let from = format!("Paths from {}", matrix.host);
    writer.items(
        Indent(0, 2),
        vec![
            Span::new(Style::Bold, from),
            Span::plain(taken),
            Span::plain(listened),
        ],
    )?;

    // If no other node is known, show the reason in place of the table.
    if let Some(why) = &matrix.why {
        return writer.flow(
            Indent(0, 2),
            &[Span::plain(format!(
                "{} {why}",
                writer.symbol(Symbol::Unknown)
            ))],
        );
    }

    writer.blank()?;
    write_rows(&mut writer, matrix, terminal.width >= WIDE)?;
    for state in [State::Refuted, State::Unknown] {
        write_reasons(&mut writer, matrix, state)?;
    }

    writer.blank()?;
    let tally = ALL_STATES.map(|state| tally_item(&writer, matrix.paths(), state));
    writer.items(Indent(0, 2), tally.into())
}

/// Counts the paths in one state, as in `✓ 30 ok`.
fn tally_item<'a>(
    writer: &ReportWriter<'_>,
    paths: impl Iterator<Item = &'a Path>,
    state: State,
) -> Span<'static> {
    let number = paths.filter(|path| path.state == state).count();
    let words = match state {
        State::Proven => "ok",
        State::Refuted => "broken",
        State::Unknown => "unknown",
        State::None => "n/a",
    };
    let style = if number > 0 {
        style(state)
    } else {
        Style::Plain
    };
    Span::new(
        style,
        format!("{} {number} {words}", writer.symbol(symbol(state))),
    )
}

/// Joins the first few names, and counts the rest.
fn join_first_names(mut names: Vec<String>) -> String {
    if names.len() > MAX_LISTED {
        let more = names.len() - MAX_LISTED;
        names.truncate(MAX_LISTED);
        names.push(format!("{more} more"));
    }
    names.join(", ")
}

fn symbol(state: State) -> Symbol {
    match state {
        State::Proven => Symbol::Healthy,
        State::Refuted => Symbol::Severity(Severity::Error),
        State::Unknown => Symbol::Unknown,
        State::None => Symbol::Skipped,
    }
}

fn style(state: State) -> Style {
    match state {
        State::Proven => Style::Green,
        State::Refuted => Style::Red,
        State::Unknown => Style::Yellow,
        State::None => Style::Faint,
    }
}

fn write_rows(writer: &mut ReportWriter<'_>, matrix: &Matrix, wide: bool) -> io::Result<()> {
    let mut table = Table::new();
    table
        .load_style(presets::NOTHING)
        .set_content_arrangement(ContentArrangement::Dynamic);
    table.set_width(u16::try_from(writer.room(0)).unwrap_or(u16::MAX));
    let titles: &[&str] = if wide {
        &["node", "address"]
    } else {
        &["node"]
    };
    let titles = titles.iter().map(ToString::to_string);
    table.set_header(titles.chain(Layer::ALL.iter().map(ToString::to_string)));

    for row in &matrix.peers {
        let name = writer.clean(&row.name).into_owned();
        let addr = writer.clean(&row.addr).into_owned();
        let node_cells = if !wide {
            vec![name]
        } else if row.name == row.addr {
            // Without a node list, a node's name is its address, which need not be shown twice.
            vec!["-".to_owned(), addr]
        } else {
            vec![name, addr]
        };
        let cells = row.paths.iter().map(|path| format_cell(writer, path, wide));
        table.add_row(node_cells.into_iter().chain(cells).collect::<Vec<_>>());
    }
    for column in table.column_iter_mut() {
        column.set_padding((0, 2));
    }
    write_with_colored_symbols(writer, &table)
}

fn write_with_colored_symbols(writer: &mut ReportWriter<'_>, table: &Table) -> io::Result<()> {
    let styles = ALL_STATES.map(|state| (writer.symbol(symbol(state)), style(state)));
    for (index, line) in table.lines().enumerate() {
        let is_header = index == 0;
        if is_header {
            writer.flow(Indent(0, 0), &[Span::solid(Style::Faint, line.trim_end())])?;
            continue;
        }

        // Symbols always stand between spaces, so they can be found word by word.
        let spans: Vec<Span<'_>> = line
            .trim_end()
            .split_inclusive(' ')
            .map(|word| {
                let style = styles.iter().find(|(symbol, _)| *symbol == word.trim_end());
                Span::solid(style.map_or(Style::Plain, |(_, style)| *style), word)
            })
            .collect();
        writer.flow(Indent(0, 0), &spans)?;
    }
    Ok(())
}

fn format_cell(writer: &ReportWriter<'_>, path: &Path, wide: bool) -> String {
    let symbol = writer.symbol(symbol(path.state));
    match path.says.as_str() {
        says if wide && !says.is_empty() => format!("{symbol} {}", writer.clean(says)),
        _ => symbol.to_owned(),
    }
}

/// Groups the nodes whose paths are in `state` on the same layer and for the same reason.
fn group_by_reason(matrix: &Matrix, state: State) -> Vec<(&Path, Vec<&Row>)> {
    let mut notes: Vec<(&Path, Vec<&Row>)> = Vec::new();
    for layer in Layer::ALL {
        for row in &matrix.peers {
            let paths = row
                .paths
                .iter()
                .filter(|path| path.layer == layer && path.state == state);
            for path in paths {
                let same_reason = notes
                    .iter_mut()
                    .find(|(other, _)| other.layer == layer && other.why == path.why);
                match same_reason {
                    Some((_, rows)) => rows.push(row),
                    None => notes.push((path, vec![row])),
                }
            }
        }
    }
    notes
}

fn write_reasons(writer: &mut ReportWriter<'_>, matrix: &Matrix, state: State) -> io::Result<()> {
    let notes = group_by_reason(matrix, state);
    if !notes.is_empty() {
        writer.blank()?;
    }
    for (path, rows) in notes {
        let names = rows.iter().map(|row| row.name.clone()).collect();
        let lead = format!("{} {} ", writer.symbol(symbol(state)), path.layer);
        let text = format!("{}: {}", join_first_names(names), path.why);
        writer.flow(
            Indent(0, 4),
            &[Span::new(style(state), lead), Span::plain(text)],
        )?;
    }
    Ok(())
}

#[cfg(test)]
mod tests;
