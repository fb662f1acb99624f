//! The inventory of the swarm, and its services drawn as trees of their calls.

use std::io;
use swarm_diagnosis::judge::{Branch, Diagnosis, ServiceMap};
use swarm_model::Severity;
use swarm_model::conditions::State;
use swarm_terminal::text::count;
use swarm_terminal::writer::{Indent, ReportWriter, Span, Style, Symbol};

const MAX_PORTS: usize = 6;

/// The numbers of nodes, services and networks.
pub(super) fn write_inventory(
    writer: &mut ReportWriter<'_>,
    diagnosis: &Diagnosis,
) -> io::Result<()> {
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

pub(super) fn write(
    writer: &mut ReportWriter<'_>,
    diagnosis: &Diagnosis,
    max_lines: usize,
) -> io::Result<()> {
    let mut lines = Vec::new();
    for tree in diagnosis.services.iter().flat_map(ServiceMap::trees) {
        // A root has no prefix and no sibling after it.
        let is_last = true;
        draw_branch(writer, &tree, "", is_last, &mut lines);
    }

    for line in lines.iter().take(max_lines) {
        writer.flow(Indent(2, 4), line)?;
    }
    match lines.len().saturating_sub(max_lines) {
        0 => Ok(()),
        more => writer.line(2, Style::Faint, &format!("and {more} more")),
    }
}

fn style_and_symbol(state: State) -> (Style, Symbol) {
    match state {
        State::Holds => (Style::Green, Symbol::Healthy),
        State::Unknown => (Style::Faint, Symbol::Unknown),
        State::Broken => (Style::Red, Symbol::Severity(Severity::Error)),
    }
}

/// Appends a line for the service of `branch`, and then the lines of the services that it calls.
fn draw_branch(
    writer: &ReportWriter<'_>,
    branch: &Branch<'_>,
    prefix: &str,
    is_last: bool,
    lines: &mut Vec<Vec<Span<'static>>>,
) {
    let [fork, end, trunk, arrow] = if writer.ascii {
        ["|-", "`-", "|    ", ">"]
    } else {
        ["├─", "└─", "│    ", "→"]
    };

    let mut line = Vec::new();
    let mut child_prefix = String::new();
    // `hop` is the state of the connection from the caller, so a root has none.
    if let Some(connection) = branch.hop {
        let (style, symbol) = style_and_symbol(connection);
        let (joint, continuation) = if is_last {
            (end, "     ")
        } else {
            (fork, trunk)
        };
        line.push(Span::solid(Style::Faint, format!("{prefix}{joint}")));
        line.push(Span::solid(
            style,
            format!("{}{arrow} ", writer.symbol(symbol)),
        ));
        child_prefix = format!("{prefix}{continuation}");
    }

    let service = branch.service;
    let (style, symbol) = style_and_symbol(service.state());
    let mark = if service.state() == State::Holds {
        String::new()
    } else {
        format!(" {}", writer.symbol(symbol))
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
            .take(MAX_PORTS)
            .map(|port| Span::new(Style::Cyan, format!(" :{port}"))),
    );
    lines.push(line);

    for (index, child) in branch.below.iter().enumerate() {
        let is_last = index + 1 == branch.below.len();
        draw_branch(writer, child, &child_prefix, is_last, lines);
    }
}
