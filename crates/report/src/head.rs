//! The first lines of a report for people: what was examined, and the verdict.

use super::headline::Headline;
use std::io;
use swarm_diagnosis::judge::Diagnosis;
use swarm_diagnosis::judge::Extent;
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
    place(writer, diagnosis, verbose)?;
    members(writer, diagnosis)?;
    not_examined(writer, diagnosis)
}

/// Where and on what. The time, the IDs and the system are for `-v`.
fn place(writer: &mut ReportWriter<'_>, diagnosis: &Diagnosis, verbose: bool) -> io::Result<()> {
    let header = &diagnosis.header;
    let tool = concat!("swarm-doctor ", env!("CARGO_PKG_VERSION")).to_owned();
    if let Extent::Files(_) = diagnosis.extent {
        let is_stack = diagnosis.collected.keys().eq([&FactGroup::Stack]);
        let what = if is_stack {
            "stack files alone"
        } else {
            "files alone"
        };
        return writer.items(Indent(0, 2), vec![Span::plain(tool), Span::plain(what)]);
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
    let named = |name: &str, value: Option<&str>| {
        value
            .filter(|v| !v.is_empty())
            .map(|value| format!("{name}{value}"))
    };
    let ids = [
        named("node ", header.node_id.as_deref()),
        named("cluster ", header.cluster_id.as_deref()),
    ];
    let lines = [
        vec![
            Some(tool),
            Some(header.host.to_string()),
            Some(role),
            Some(engine),
            header.unprivileged.then(|| "not root".to_owned()),
            (header.vantage == Vantage::Api).then(|| "API only".to_owned()),
        ],
        ids.into_iter()
            .chain([named("", Some(&header.os))])
            .collect(),
        vec![
            named("", header.node_addr.as_deref()),
            named("kernel ", Some(&header.kernel)),
            Some(utc(header.taken)),
        ],
    ];
    for line in lines.into_iter().take(if verbose { 3 } else { 1 }) {
        let items: Vec<Span<'_>> = line.into_iter().flatten().map(Span::plain).collect();
        writer.items(Indent(0, 2), items)?;
    }
    Ok(())
}

/// Which nodes were judged together.
fn members(writer: &mut ReportWriter<'_>, diagnosis: &Diagnosis) -> io::Result<()> {
    let members = &diagnosis.header.members;
    if members.is_empty() {
        return Ok(());
    }
    let mut named: Vec<_> = members
        .iter()
        .take(MAX_LISTED)
        .map(ToString::to_string)
        .collect();
    if let more @ 1.. = members.len().saturating_sub(MAX_LISTED) {
        named.push(format!("{more} more"));
    }
    let text = format!(
        "{} judged as one swarm: {}",
        count(members.len(), "node"),
        named.join(", ")
    );
    writer.flow(Indent(0, 2), &[Span::plain(text)])
}

/// Which nodes were not examined, and why.
pub(super) fn not_examined(writer: &mut ReportWriter<'_>, diagnosis: &Diagnosis) -> io::Result<()> {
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

pub(super) fn verdict(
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
