//! The sections of the HTML page: findings and their index, next steps, network paths, and the lists of checks.

use super::{ASCII_ONLY, render_prose};
use crate::parts::finding::confidence;
use crate::parts::verdicts::{describe_passed, describe_skipped, with_status};
use crate::parts::{evidence, grouping};
use crate::risk_line;
use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Write};
use swarm_diagnosis::judge::{Cause, Diagnosis, Ignored, Map, Status, Verdict};
use swarm_diagnosis::matrix::{Layer, Path, State};
use swarm_facts::Timestamp;
use swarm_model::{Evidence, Finding, Remedy, Step};
use swarm_terminal::text::{clean, count, cut, cut_end, escape_markup};

/// How many consequences of one cause are listed.
const MAX_CONSEQUENCES: usize = 100;
/// A longer list of consequences starts collapsed.
const MAX_EXPANDED_CONSEQUENCES: usize = 5;
/// With more links than this, only the broken ones are listed.
const MAX_UNFILTERED_LINKS: usize = 60;
/// How many broken paths are listed.
const MAX_BROKEN_LINKS: usize = 200;
/// How much of the summary the index shows.
const MAX_INDEX_COLUMNS: usize = 100;
/// How much of one piece of evidence is shown.
const MAX_EVIDENCE_COLUMNS: usize = 4000;

pub(super) fn write_findings(diagnosis: &Diagnosis, out: &mut dyn Write) -> io::Result<()> {
    if diagnosis.findings.is_empty() {
        return Ok(());
    }
    writeln!(out, "<section id=\"findings\">\n<h2>Findings</h2>")?;
    for (index, group) in grouping::group_causes(&diagnosis.findings)
        .iter()
        .enumerate()
    {
        write_article(index + 1, group, diagnosis.header.taken, out)?;
    }
    writeln!(out, "</section>")
}

/// Writes the first cause of a group in full, and mentions the others.
fn write_article(
    number: usize,
    group: &grouping::Group<'_>,
    taken: Timestamp,
    out: &mut dyn Write,
) -> io::Result<()> {
    let cause = group.first;
    let finding = &cause.finding;
    let severity = finding.severity.as_str();
    writeln!(
        out,
        r#"<article id="finding-{number}" class="{severity}">
<h3>{number}. {}</h3>
<p class="about"><span class="badge">{severity}</span> {} on <bdi>{}</bdi> · {}</p>"#,
        render_prose(&finding.summary),
        check_id(&finding.check),
        escape_markup(&finding.subject.to_string()),
        confidence(finding.confidence),
    )?;
    write_hops(&finding.hops, out)?;

    writeln!(out, "<h4>Evidence</h4>")?;
    write_evidence(finding.evidence(), taken, out)?;
    if let Some(remedy) = &finding.remedy {
        write_remedy(remedy, out)?;
    }
    write_consequences(&cause.consequences, out)?;

    if let Some(others) = group.describe_others() {
        writeln!(out, "<p><strong>{}</strong></p>", escape_markup(&others))?;
    }
    writeln!(out, "</article>")
}

fn write_consequences(consequences: &[Finding], out: &mut dyn Write) -> io::Result<()> {
    if consequences.is_empty() {
        return Ok(());
    }

    let open = if consequences.len() <= MAX_EXPANDED_CONSEQUENCES {
        " open"
    } else {
        ""
    };
    writeln!(
        out,
        "<details{open}>\n<summary>Consequences: {}</summary>\n<ul class=\"felt\">",
        count(consequences.len(), "finding")
    )?;
    for finding in consequences.iter().take(MAX_CONSEQUENCES) {
        write_consequence(finding, out)?;
    }
    if let more @ 1.. = consequences.len().saturating_sub(MAX_CONSEQUENCES) {
        writeln!(out, "<li>and {}</li>", count(more, "more finding"))?;
    }
    writeln!(out, "</ul>\n</details>")
}

fn write_consequence(finding: &Finding, out: &mut dyn Write) -> io::Result<()> {
    let severity = finding.severity.as_str();
    writeln!(
        out,
        r#"<li class="{severity}"><span class="badge">{severity}</span> {} <span class="about">{} on <bdi>{}</bdi></span></li>"#,
        render_prose(&finding.summary),
        check_id(&finding.check),
        escape_markup(&finding.subject.to_string()),
    )
}

fn check_id(check: &str) -> String {
    format!(r#"<span class="id">{}</span>"#, escape_markup(check))
}

/// A link to each root cause, and to the sections.
pub(super) fn write_index(diagnosis: &Diagnosis, out: &mut dyn Write) -> io::Result<()> {
    if diagnosis.findings.is_empty() {
        return Ok(());
    }
    writeln!(out, r#"<nav><ol class="index">"#)?;
    for (index, group) in grouping::group_causes(&diagnosis.findings)
        .iter()
        .enumerate()
    {
        let Cause { finding, .. } = group.first;
        let headline = if group.others.is_empty() {
            finding.summary.clone()
        } else {
            group.sentence()
        };
        writeln!(
            out,
            r##"<li class="{}"><a href="#finding-{}">{}</a> <span class="about">· <bdi>{}</bdi></span></li>"##,
            finding.severity.as_str(),
            index + 1,
            render_prose(&cut_end(&headline, MAX_INDEX_COLUMNS, ASCII_ONLY)),
            escape_markup(&finding.subject.to_string()),
        )?;
    }
    writeln!(out, "</ol></nav>")
}

/// The hops of a broken path, as a chain that ends at the broken one.
fn write_hops(hops: &[String], out: &mut dyn Write) -> io::Result<()> {
    let Some((broken, working)) = hops.split_last() else {
        return Ok(());
    };
    write!(out, r#"<ol class="path">"#)?;
    for hop in working {
        write!(out, "<li>✓ <bdi>{}</bdi></li>", escape_markup(hop))?;
    }
    writeln!(
        out,
        r#"<li class="broken">✗ <bdi>{}</bdi></li></ol>"#,
        escape_markup(broken)
    )
}

fn write_evidence(pieces: &[Evidence], taken: Timestamp, out: &mut dyn Write) -> io::Result<()> {
    writeln!(out, r#"<ul class="proof">"#)?;
    for piece in pieces {
        let place = evidence::origin(piece, taken);
        let text = clean(evidence::text(piece), ASCII_ONLY);
        let text = escape_markup(&cut(&text, MAX_EVIDENCE_COLUMNS, ASCII_ONLY));
        writeln!(
            out,
            r#"<li><span class="place"><bdi>{}</bdi></span><code>{text}</code></li>"#,
            escape_markup(&place)
        )?;
    }
    writeln!(out, "</ul>")
}

fn write_remedy(remedy: &Remedy, out: &mut dyn Write) -> io::Result<()> {
    writeln!(
        out,
        "<h4>Remedy</h4>\n<p><strong>{}</strong></p>\n<p>{}</p>",
        render_prose(&remedy.title),
        render_prose(&risk_line(remedy))
    )?;
    for loss in &remedy.losses {
        writeln!(
            out,
            "<p><strong>{}</strong></p>",
            render_prose(&loss.to_string())
        )?;
    }
    write_steps(&remedy.steps, out)
}

fn write_steps(steps: &[Step], out: &mut dyn Write) -> io::Result<()> {
    if steps.is_empty() {
        return Ok(());
    }
    writeln!(out, r#"<ol class="steps">"#)?;
    for step in steps {
        let node = escape_markup(&step.on.to_string());
        let text = render_prose(&step.text);
        write!(
            out,
            r#"<li><span class="where">On <bdi>{node}</bdi>:</span> {text}"#
        )?;
        let commands: Vec<String> = step
            .commands()
            .iter()
            .map(|command| escape_markup(command))
            .collect();
        if !commands.is_empty() {
            write!(out, "\n<pre>{}</pre>", commands.join("\n"))?;
        }
        writeln!(out, "</li>")?;
    }
    writeln!(out, "</ol>")
}

/// The next steps of a preflight without errors.
pub(super) fn write_next_steps(diagnosis: &Diagnosis, out: &mut dyn Write) -> io::Result<()> {
    if diagnosis.next.is_empty() {
        return Ok(());
    }
    let lead = crate::parts::headline::before_next_steps(diagnosis);
    writeln!(out, "<section>\n<h2>{lead}</h2>")?;
    write_steps(&diagnosis.next, out)?;
    writeln!(out, "</section>")
}

/// The paths between the nodes by layer.
pub(super) fn write_paths(diagnosis: &Diagnosis, out: &mut dyn Write) -> io::Result<()> {
    let map = &diagnosis.map;
    let shows_all = map.links.len() <= MAX_UNFILTERED_LINKS;
    let broken_count = map
        .links
        .iter()
        .filter(|link| link.state() == State::Refuted)
        .count();
    let row_count = if shows_all {
        map.links.len()
    } else {
        broken_count
    };
    if row_count == 0 {
        return Ok(());
    }

    let title = if shows_all {
        "Network paths"
    } else {
        "Broken network paths"
    };
    let layers: BTreeSet<Layer> = map
        .links
        .iter()
        .flat_map(|link| link.paths.iter().map(|path| path.layer))
        .collect();
    writeln!(
        out,
        "<section>\n<h2>{title}</h2>\n<div class=\"scroll\">\n<table>\n<thead><tr><th>from</th><th>to</th>"
    )?;
    for layer in &layers {
        write!(out, "<th>{layer}</th>")?;
    }
    writeln!(out, "</tr></thead>\n<tbody>")?;

    let listed = map
        .links
        .iter()
        .filter(|link| shows_all || link.state() == State::Refuted)
        .take(MAX_BROKEN_LINKS);
    for link in listed {
        write!(
            out,
            "<tr><td>{}</td><td>{}</td>",
            node_label(map, link.from),
            node_label(map, link.to)
        )?;
        for layer in &layers {
            match link.paths.iter().find(|path| path.layer == *layer) {
                Some(path) => write_path_cell(path, out)?,
                None => write!(out, "<td></td>")?,
            }
        }
        writeln!(out, "</tr>")?;
    }

    writeln!(out, "</tbody>\n</table>\n</div>")?;
    if let more @ 1.. = broken_count.saturating_sub(MAX_BROKEN_LINKS) {
        writeln!(out, "<p>and {}</p>", count(more, "more broken path"))?;
    }
    writeln!(out, "</section>")
}

fn node_label(map: &Map, index: usize) -> String {
    map.spots
        .get(index)
        .map(|node| escape_markup(&node.label))
        .unwrap_or_default()
}

/// A link of the map has only paths that work or are broken, so there is no cell for an unknown state.
fn write_path_cell(path: &Path, out: &mut dyn Write) -> io::Result<()> {
    let (class, symbol) = if path.state == State::Refuted {
        ("ill", "✗")
    } else {
        ("well", "✓")
    };
    let why = escape_markup(&path.why);
    let says = escape_markup(&path.says);
    write!(
        out,
        r#"<td class="{class}" title="{why}">{symbol} {says}</td>"#
    )
}

/// Ignored findings, and why.
pub(super) fn write_ignored(diagnosis: &Diagnosis, out: &mut dyn Write) -> io::Result<()> {
    if !diagnosis.ignored.is_empty() {
        writeln!(out, "<section>\n<h2>Ignored</h2>\n<ul class=\"plain\">")?;
        for Ignored { finding, why } in &diagnosis.ignored {
            let until = why
                .until
                .map(|until| format!("until {until}, "))
                .unwrap_or_default();
            writeln!(
                out,
                r#"<li>{} on <bdi>{}</bdi>: {}<br>{} ({until}{})</li>"#,
                check_id(&finding.check),
                escape_markup(&finding.subject.to_string()),
                escape_markup(&finding.summary),
                escape_markup(&why.reason),
                escape_markup(&why.by),
            )?;
        }
        writeln!(out, "</ul>\n</section>")?;
    }

    for note in &diagnosis.notes {
        writeln!(out, "<p>Note: {}.</p>", escape_markup(note))?;
    }
    Ok(())
}

/// The checks without a finding: incomplete ones by reason, skipped and passed ones.
pub(super) fn write_checks(diagnosis: &Diagnosis, out: &mut dyn Write) -> io::Result<()> {
    write_incomplete(diagnosis, out)?;

    let skipped =
        with_status(diagnosis, Status::Skipped).map(|verdict| (verdict, describe_skipped(verdict)));
    write_check_list("skipped", skipped.collect(), out)?;

    let passed =
        with_status(diagnosis, Status::Healthy).map(|verdict| (verdict, describe_passed(verdict)));
    write_check_list("passed", passed.collect(), out)
}

/// The facts that are missing for one reason, and the checks that needed them.
#[derive(Default)]
struct MissingFacts<'a> {
    origins: BTreeSet<&'a str>,
    checks: BTreeSet<&'a str>,
}

/// Lists the incomplete ("open") checks. One missing fact stops many checks, so they are grouped by the reason.
fn write_incomplete(diagnosis: &Diagnosis, out: &mut dyn Write) -> io::Result<()> {
    let mut reasons: BTreeMap<String, MissingFacts<'_>> = BTreeMap::new();
    for verdict in diagnosis.open() {
        for (_, gap) in verdict.open() {
            let missing = reasons.entry(gap.why.to_string()).or_default();
            missing.origins.insert(&gap.source.origin);
            missing.checks.insert(&verdict.check);
        }
    }
    if reasons.is_empty() {
        return Ok(());
    }

    let mut reasons: Vec<_> = reasons.into_iter().collect();
    reasons.sort_by_key(|(_, missing)| std::cmp::Reverse(missing.checks.len()));
    writeln!(
        out,
        "<section>\n<h2>{} incomplete</h2>",
        count(diagnosis.open().count(), "check")
    )?;
    for (reason, MissingFacts { origins, checks }) in reasons {
        let origins: Vec<&str> = origins.into_iter().collect();
        writeln!(
            out,
            "<details>\n<summary>{}: {} <span class=\"about\">({})</span></summary>\n<ul class=\"plain\">",
            count(checks.len(), "check"),
            render_prose(&cut(&reason, MAX_EVIDENCE_COLUMNS, ASCII_ONLY)),
            escape_markup(&cut(&origins.join(", "), MAX_EVIDENCE_COLUMNS, ASCII_ONLY)),
        )?;
        for check in checks {
            writeln!(out, "<li>{}</li>", check_id(check))?;
        }
        writeln!(out, "</ul>\n</details>")?;
    }
    writeln!(out, "</section>")
}

fn write_check_list(
    outcome: &str,
    checks: Vec<(&Verdict, String)>,
    out: &mut dyn Write,
) -> io::Result<()> {
    if checks.is_empty() {
        return Ok(());
    }
    writeln!(
        out,
        "<details>\n<summary>{} {outcome}</summary>\n<ul class=\"plain\">",
        count(checks.len(), "check")
    )?;
    for (verdict, text) in checks {
        writeln!(
            out,
            "<li>{}: {}</li>",
            check_id(&verdict.check),
            render_prose(&text)
        )?;
    }
    writeln!(out, "</ul>\n</details>")
}
