//! The first lines of a report for people: what was examined, and the verdict.

use crate::parts::headline::Headline;
use std::io;
use swarm_diagnosis::judge::Diagnosis;
use swarm_diagnosis::judge::{Extent, Header};
use swarm_facts::FactGroup;
use swarm_facts::Vantage;
use swarm_terminal::text::{count, duration, utc};
use swarm_terminal::writer::{Indent, ReportWriter, Span, Style, Symbol};

/// How many nodes are named.
const MAX_LISTED: usize = 12;

pub(super) fn write(
    writer: &mut ReportWriter<'_>,
    diagnosis: &Diagnosis,
    verbose: bool,
) -> io::Result<()> {
    write_target(writer, diagnosis, verbose)?;
    write_members(writer, diagnosis)?;
    write_not_examined(writer, diagnosis)
}

/// Says what was examined. Only `-v` shows the time, the IDs and the operating system.
fn write_target(
    writer: &mut ReportWriter<'_>,
    diagnosis: &Diagnosis,
    verbose: bool,
) -> io::Result<()> {
    let header = &diagnosis.header;
    let tool = concat!("swarm-doctor ", env!("CARGO_PKG_VERSION")).to_owned();
    if let Extent::Files(_) = diagnosis.extent {
        let has_only_stack_files = diagnosis.collected.keys().eq([&FactGroup::Stack]);
        let scope = if has_only_stack_files {
            "stack files alone"
        } else {
            "files alone"
        };
        return writer.items(Indent(0, 2), vec![Span::plain(tool), Span::plain(scope)]);
    }

    let engine = match (&header.engine, &header.api) {
        (Some(engine), Some(api)) if verbose => format!("engine {engine} (API {api})"),
        (Some(engine), _) => format!("engine {engine}"),
        (None, _) => "engine unknown".to_owned(),
    };
    let role = if header.role == "unknown" {
        "role unknown".to_owned()
    } else {
        header.role.clone()
    };

    let mut items = vec![tool, header.host.to_string(), role, engine];
    if header.unprivileged {
        items.push("not root".to_owned());
    }
    if header.vantage == Vantage::Api {
        items.push("API only".to_owned());
    }
    writer.items(Indent(0, 2), items.into_iter().map(Span::plain).collect())?;

    if verbose {
        write_system_details(writer, header)?;
    }
    Ok(())
}

fn write_system_details(writer: &mut ReportWriter<'_>, header: &Header) -> io::Result<()> {
    let first_line = [
        with_label("node ", header.node_id.as_deref()),
        with_label("cluster ", header.cluster_id.as_deref()),
        with_label("", Some(&header.os)),
    ];
    let second_line = [
        with_label("", header.node_addr.as_deref()),
        with_label("kernel ", Some(&header.kernel)),
        Some(utc(header.taken)),
    ];

    for line in [first_line, second_line] {
        let items = line.into_iter().flatten().map(Span::plain).collect();
        writer.items(Indent(0, 2), items)?;
    }
    Ok(())
}

fn with_label(label: &str, value: Option<&str>) -> Option<String> {
    let value = value.filter(|value| !value.is_empty())?;
    Some(format!("{label}{value}"))
}

/// Lists the nodes that were judged together. The list is empty if only one host was examined.
fn write_members(writer: &mut ReportWriter<'_>, diagnosis: &Diagnosis) -> io::Result<()> {
    let members = &diagnosis.header.members;
    if members.is_empty() {
        return Ok(());
    }

    let mut names: Vec<_> = members
        .iter()
        .take(MAX_LISTED)
        .map(ToString::to_string)
        .collect();
    if let more @ 1.. = members.len().saturating_sub(MAX_LISTED) {
        names.push(format!("{more} more"));
    }
    let text = format!(
        "{} judged as one swarm: {}",
        count(members.len(), "node"),
        names.join(", ")
    );
    writer.flow(Indent(0, 2), &[Span::plain(text)])
}

/// Lists the nodes that were not examined, each with the reason.
pub(super) fn write_not_examined(
    writer: &mut ReportWriter<'_>,
    diagnosis: &Diagnosis,
) -> io::Result<()> {
    let missing: Vec<_> = diagnosis.not_examined().collect();
    if missing.is_empty() {
        return Ok(());
    }

    let lead = Span::new(Style::Bold, "Not examined:");
    writer.flow(Indent(0, 2), &[lead])?;
    for (subject, gap) in missing.iter().take(MAX_LISTED) {
        let symbol = Span::new(
            Style::Yellow,
            format!("{} ", writer.symbol(Symbol::Unknown)),
        );
        let text = Span::plain(format!("{subject}: {}", gap.why));
        let origin = Span::new(Style::Faint, format!(" ({})", gap.source.origin));
        writer.flow(Indent(2, 4), &[symbol, text, origin])?;
    }
    match missing.len().saturating_sub(MAX_LISTED) {
        0 => Ok(()),
        more => writer.flow(Indent(2, 4), &[Span::plain(format!("and {more} more"))]),
    }
}

pub(super) fn write_verdict(
    writer: &mut ReportWriter<'_>,
    headline: &Headline,
    elapsed_ms: Option<u64>,
) -> io::Result<()> {
    let Headline {
        style,
        symbol,
        verdict,
        rest,
    } = headline;
    let verdict = Span::solid(*style, format!("{} {verdict}", writer.symbol(*symbol)));
    let rest = match elapsed_ms {
        Some(elapsed) => format!("{} ({}).", rest.trim_end_matches('.'), duration(elapsed)),
        None => rest.clone(),
    };
    writer.flow(Indent(0, 2), &[verdict, Span::plain(rest)])
}
