//! What the swarm has, and its services as trees, for a terminal.

use std::io;
use swarm_diagnosis::judge::{Branch, Diagnosis, ServiceMap};
use swarm_model::Severity;
use swarm_model::conditions::State;
use swarm_terminal::text::count;
use swarm_terminal::writer::{Indent, ReportWriter, Span, Style, Symbol};

/// The numbers of nodes, services and networks.
pub(super) fn inventory(writer: &mut ReportWriter<'_>, diagnosis: &Diagnosis) -> io::Result<()> {
    let Some(ServiceMap {
        services, networks, ..
    }) = &diagnosis.services
    else {
        return Ok(());
    };
    let nodes = &diagnosis.map.spots;
    let ready = nodes
        .iter()
        .filter(|node| node.state.as_deref() == Some("ready"))
        .count();
    let complete = services
        .iter()
        .filter(|service| service.tasks.len() >= service.wanted)
        .count();
    let items = [
        format!("{ready} of {} ready", count(nodes.len(), "node")),
        format!("{complete} of {} running", count(services.len(), "service")),
        count(*networks, "overlay network"),
    ];
    writer.items(Indent(0, 2), items.map(Span::plain).into())
}

/// Writes at most so many lines of the trees.
pub(super) fn write(
    writer: &mut ReportWriter<'_>,
    diagnosis: &Diagnosis,
    most: usize,
) -> io::Result<()> {
    let mut lines = Vec::new();
    for tree in diagnosis.services.iter().flat_map(ServiceMap::trees) {
        draw(writer, &tree, "", true, &mut lines);
    }
    lines
        .iter()
        .take(most)
        .try_for_each(|line| writer.flow(Indent(2, 4), line))?;
    match lines.len().saturating_sub(most) {
        0 => Ok(()),
        more => writer.line(2, Style::Faint, &format!("and {more} more")),
    }
}

fn draw(
    writer: &ReportWriter<'_>,
    branch: &Branch<'_>,
    above: &str,
    is_last: bool,
    lines: &mut Vec<Vec<Span<'static>>>,
) {
    let look = |state| match state {
        State::Holds => (Style::Green, writer.symbol(Symbol::Healthy)),
        State::Unknown => (Style::Faint, writer.symbol(Symbol::Unknown)),
        State::Broken => (Style::Red, writer.symbol(Symbol::Severity(Severity::Error))),
    };
    let [fork, end, trunk, arrow] = if writer.ascii {
        ["|-", "`-", "|    ", ">"]
    } else {
        ["├─", "└─", "│    ", "→"]
    };
    let (service, mut line, mut below) = (branch.service, Vec::new(), String::new());
    if let Some((style, symbol)) = branch.hop.map(look) {
        line.push(Span::solid(
            Style::Faint,
            format!("{above}{}", if is_last { end } else { fork }),
        ));
        line.push(Span::solid(style, format!("{symbol}{arrow} ")));
        below = format!("{above}{}", if is_last { "     " } else { trunk });
    }
    let (style, symbol) = look(service.state());
    let mark = if service.state() == State::Holds {
        String::new()
    } else {
        format!(" {symbol}")
    };
    line.push(Span::plain(service.name.clone()));
    line.push(Span::new(
        style,
        format!(" {}/{}{mark}", service.tasks.len(), service.wanted),
    ));
    line.extend(
        service
            .ports
            .iter()
            .take(6)
            .map(|port| Span::new(Style::Cyan, format!(" :{port}"))),
    );
    lines.push(line);
    for (at, next) in branch.below.iter().enumerate() {
        draw(writer, next, &below, at + 1 == branch.below.len(), lines);
    }
}
