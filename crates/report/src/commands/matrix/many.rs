//! The paths between several nodes: a row for each node that was examined, a column for each node that it tested.

use comfy_table::{ContentArrangement, Table, presets};
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Write};
use swarm_diagnosis::matrix::{Layer, Matrix, Path, State};
use swarm_terminal::Terminal;
use swarm_terminal::text::count;
use swarm_terminal::writer::{Indent, ReportWriter, Span, Style};

/// A change that could break a reader of this format needs a new version.
const SCHEMA_ID: &str = "swarm-doctor.matrices/v1";
/// How many nodes fit on a screen. If there are more, only those with a broken path are shown.
const MAX_NODES: usize = 16;

#[derive(Serialize)]
struct Document<'a> {
    schema: &'static str,
    version: &'static str,
    matrices: &'a [Matrix],
}

/// Writes the matrices for programs, each in the format of a single matrix.
pub fn json(matrices: &[Matrix], out: &mut dyn Write) -> io::Result<()> {
    let document = Document {
        schema: SCHEMA_ID,
        version: env!("CARGO_PKG_VERSION"),
        matrices,
    };
    crate::machine::json::write_pretty(&document, out)
}

/// Writes one table for people, then the broken paths.
pub fn table(matrices: &[Matrix], terminal: Terminal, out: &mut dyn Write) -> io::Result<()> {
    let mut writer = ReportWriter::new(out, terminal);
    let title = format!("Paths between {}", count(matrices.len(), "node"));
    writer.items(
        Indent(0, 2),
        vec![
            Span::new(Style::Bold, title),
            Span::plain("from each row to each column"),
        ],
    )?;
    for matrix in matrices {
        if let Some(why_no_peers) = &matrix.why {
            let symbol = writer.symbol(super::symbol(State::Unknown));
            writer.flow(
                Indent(0, 2),
                &[Span::plain(format!(
                    "{symbol} {}: {why_no_peers}",
                    matrix.host
                ))],
            )?;
        }
    }

    writer.blank()?;
    write_grid(&mut writer, matrices)?;
    write_broken_paths(&mut writer, matrices)?;

    writer.blank()?;
    let tally = [State::Proven, State::Refuted, State::Unknown]
        .map(|state| super::tally_item(&writer, matrices.iter().flat_map(Matrix::paths), state));
    writer.items(Indent(0, 2), tally.into())
}

/// Combines the layers of a link, apart from ICMP, which a swarm does not need. One broken layer makes the link broken.
fn link_state(paths: &[Path]) -> State {
    let has_layer_in = |state| {
        paths
            .iter()
            .any(|path| path.state == state && path.layer != Layer::Icmp)
    };
    if has_layer_in(State::Refuted) {
        State::Refuted
    } else if has_layer_in(State::Proven) {
        State::Proven
    } else {
        State::Unknown
    }
}

/// Returns the nodes at either end of a broken link.
fn nodes_with_broken_links(matrices: &[Matrix]) -> BTreeSet<&str> {
    let mut nodes = BTreeSet::new();
    for matrix in matrices {
        for row in &matrix.peers {
            if link_state(&row.paths) == State::Refuted {
                nodes.extend([matrix.host.as_str(), row.name.as_str()]);
            }
        }
    }
    nodes
}

fn write_grid(writer: &mut ReportWriter<'_>, matrices: &[Matrix]) -> io::Result<()> {
    let mut nodes: BTreeSet<&str> = matrices.iter().map(|matrix| matrix.host.as_str()).collect();
    nodes.extend(
        matrices
            .iter()
            .flat_map(|matrix| &matrix.peers)
            .map(|row| row.name.as_str()),
    );
    let node_count = nodes.len();
    if node_count > MAX_NODES {
        let affected = nodes_with_broken_links(matrices);
        let affected_count = affected.len();
        nodes = affected.into_iter().take(MAX_NODES).collect();

        let text = if affected_count > MAX_NODES {
            format!(
                "{node_count} nodes; {affected_count} have a broken path, and the first {MAX_NODES} of those are shown"
            )
        } else {
            format!("{node_count} nodes; only the {affected_count} with a broken path are shown")
        };
        writer.flow(Indent(0, 2), &[Span::new(Style::Faint, text)])?;
    }

    let mut table = Table::new();
    table
        .load_style(presets::NOTHING)
        .set_content_arrangement(ContentArrangement::Dynamic);
    table.set_width(u16::try_from(writer.room(0)).unwrap_or(u16::MAX));
    table.set_header(
        std::iter::once("from".to_owned())
            .chain(nodes.iter().map(|node| writer.clean(node).into_owned())),
    );

    for from in &nodes {
        let matrix = matrices.iter().find(|matrix| matrix.host.as_str() == *from);
        let state_by_peer: BTreeMap<&str, State> = matrix
            .iter()
            .flat_map(|matrix| &matrix.peers)
            .map(|row| (row.name.as_str(), link_state(&row.paths)))
            .collect();

        let mut cells = vec![writer.clean(from).into_owned()];
        for to in &nodes {
            let symbol = match state_by_peer.get(to) {
                Some(state) => writer.symbol(super::symbol(*state)),
                None if to == from => "",
                None => writer.symbol(super::symbol(State::None)),
            };
            cells.push(symbol.to_owned());
        }
        table.add_row(cells);
    }

    for (index, line) in table.lines().enumerate() {
        let is_header = index == 0;
        let style = if is_header {
            Style::Faint
        } else {
            Style::Plain
        };
        writer.flow(Indent(0, 0), &[Span::solid(style, line.trim_end())])?;
    }
    Ok(())
}

/// Writes a line for each layer that has broken paths, with the reason of the first.
fn write_broken_paths(writer: &mut ReportWriter<'_>, matrices: &[Matrix]) -> io::Result<()> {
    for layer in Layer::ALL {
        let mut broken_links = Vec::new();
        for matrix in matrices {
            for row in &matrix.peers {
                let refuted = |path: &&Path| path.layer == layer && path.state == State::Refuted;
                if let Some(path) = row.paths.iter().find(refuted) {
                    broken_links.push((matrix, row, path));
                }
            }
        }
        let Some((_, _, first)) = broken_links.first() else {
            continue;
        };

        writer.blank()?;
        let names = broken_links
            .iter()
            .map(|(from, to, _)| format!("{} -> {}", from.host, to.name))
            .collect();
        let symbol = writer.symbol(super::symbol(State::Refuted));
        let lead = Span::new(super::style(State::Refuted), format!("{symbol} {layer} "));
        let text = Span::plain(format!("{}: {}", super::join_first_names(names), first.why));
        writer.flow(Indent(0, 4), &[lead, text])?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::{Terminal, table};
    use swarm_support::sample;

    #[test]
    fn all_affected_nodes_are_counted_even_if_they_do_not_fit() {
        let mut matrices = Vec::new();
        for number in 0..10 {
            let mut matrix = sample::matrix();
            matrix.host = format!("manager-{number}").as_str().into();
            matrices.push(matrix);
        }

        let mut out = Vec::new();
        table(&matrices, Terminal::PLAIN, &mut out).unwrap();

        let shown = String::from_utf8(out).unwrap();
        assert!(shown.contains("20 have a broken path"), "{shown}");
    }
}
