//! The table of the other nodes: which of them answer, on which ports and layers.

use comfy_table::{ContentArrangement, Table, presets};
use std::io;
use swarm_diagnosis::judge::{Header, PeerAnswers};
use swarm_diagnosis::matrix::{Layer, State};
use swarm_model::Severity;
use swarm_terminal::writer::{Indent, ReportWriter, Span, Style, Symbol};

/// With more peers than this, only those with a broken path are shown, unless `-v` asks for all.
const MAX_UNFILTERED_PEERS: usize = 20;
/// Layers that are shown even if their state is unknown. Without them, a row could look complete while the data
/// plane is dead.
const ALWAYS_SHOWN: [Layer; 4] = [Layer::Icmp, Layer::GossipTcp, Layer::Vxlan, Layer::Mtu];

/// Writes how many peers are reachable, followed by the table if a path is broken or `-v` is set.
pub(super) fn write(
    writer: &mut ReportWriter<'_>,
    header: &Header,
    verbose: bool,
) -> io::Result<()> {
    if header.peers.is_empty() {
        return Ok(());
    }

    let total = header.peers.len();
    let reachable = header.peers.iter().filter(|peer| peer.all_open).count();
    let mut text = format!("{reachable} of {total} reachable on every tested path");
    if header.peers.iter().any(ignores_only_pings) {
        text.push_str(" but icmp, which a swarm does not need");
    }
    writer.flow(
        Indent(0, 2),
        &[Span::new(Style::Bold, "Peers: "), Span::plain(text)],
    )?;
    if reachable == total && !verbose {
        return Ok(());
    }

    let shows_all = verbose || total <= MAX_UNFILTERED_PEERS;
    let layers: Vec<Layer> = Layer::ALL
        .into_iter()
        .filter(|layer| ALWAYS_SHOWN.contains(layer) || was_tested(*layer, header))
        .collect();
    let peers: Vec<_> = header
        .peers
        .iter()
        .filter(|peer| shows_all || !peer.all_open)
        .collect();
    let table = build_table(writer, &peers, &layers);
    write_table(writer, &table)?;

    if !shows_all && reachable > 0 {
        let text = format!("and {reachable} more without a broken path (-v shows all)");
        writer.flow(Indent(2, 2), &[Span::new(Style::Faint, text)])?;
    }
    Ok(())
}

fn ignores_only_pings(peer: &PeerAnswers) -> bool {
    let mut paths = peer.paths.iter();
    peer.all_open && paths.any(|path| path.layer == Layer::Icmp && path.state == State::Refuted)
}

fn was_tested(layer: Layer, header: &Header) -> bool {
    header
        .peers
        .iter()
        .flat_map(|peer| &peer.paths)
        .any(|path| path.layer == layer && matches!(path.state, State::Proven | State::Refuted))
}

fn build_table(writer: &ReportWriter<'_>, peers: &[&PeerAnswers], layers: &[Layer]) -> Table {
    let mut table = Table::new();
    table
        .load_style(presets::NOTHING)
        .set_content_arrangement(ContentArrangement::Dynamic);
    table.set_width(u16::try_from(writer.room(2)).unwrap_or(u16::MAX));
    let titles = ["", "node", "address"].map(str::to_owned).into_iter();
    table.set_header(titles.chain(layers.iter().map(ToString::to_string)));

    for peer in peers {
        let symbol = if peer.all_open {
            Symbol::Healthy
        } else {
            Symbol::Severity(Severity::Error)
        };
        // Without a node list, a peer's name is its address, which need not be shown twice.
        let name = if peer.name == peer.addr {
            "-"
        } else {
            peer.name.as_str()
        };
        let node_cells = [writer.symbol(symbol), name, peer.addr.as_str()].map(str::to_owned);
        let cells = node_cells
            .into_iter()
            .chain(layers.iter().map(|layer| format_cell(writer, peer, *layer)));
        table.add_row(
            cells
                .map(|cell| writer.clean(&cell).into_owned())
                .collect::<Vec<_>>(),
        );
    }

    for (index, column) in table.column_iter_mut().enumerate() {
        let is_symbol_column = index == 0;
        column.set_padding((0, if is_symbol_column { 1 } else { 2 }));
    }
    table
}

fn write_table(writer: &mut ReportWriter<'_>, table: &Table) -> io::Result<()> {
    let good = writer.symbol(Symbol::Healthy);
    let bad = writer.symbol(Symbol::Severity(Severity::Error));
    for (index, line) in table.lines().enumerate() {
        // Only the symbol at the start of a row is coloured. The header and wrapped lines have none.
        let (symbol, rest) = line.split_at(line.find(' ').unwrap_or(0));
        let is_header = index == 0;
        let spans = match symbol {
            _ if is_header => [Span::plain(""), Span::solid(Style::Faint, line.trim_end())],
            symbol if symbol == good => [
                Span::new(Style::Green, symbol),
                Span::solid(Style::Plain, rest.trim_end()),
            ],
            symbol if symbol == bad => [
                Span::new(Style::Red, symbol),
                Span::solid(Style::Plain, rest.trim_end()),
            ],
            _ => [Span::plain(""), Span::solid(Style::Plain, line.trim_end())],
        };
        writer.flow(Indent(2, 2), &spans)?;
    }
    Ok(())
}

/// Describes one path in a word or two.
fn format_cell(writer: &ReportWriter<'_>, peer: &PeerAnswers, layer: Layer) -> String {
    let path = peer.paths.iter().find(|path| path.layer == layer);
    match path.map(|path| (path.state, path.says.as_str())) {
        Some((State::Proven, says)) => says.to_owned(),
        Some((State::Refuted, says)) => {
            format!(
                "{} {says}",
                writer.symbol(Symbol::Severity(Severity::Error))
            )
        }
        Some((State::Unknown, _)) => writer.symbol(Symbol::Unknown).to_owned(),
        Some((State::None, _)) | None => String::new(),
    }
}
