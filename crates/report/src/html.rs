//! The report as one self-contained HTML page without scripts. It suits phones, screens and paper, in light and dark mode.
//!
//! A "tone" is a CSS class for a colour: `ill` (error), `warn` (warning or incomplete), `info`, `well` (healthy) or `open` (neutral).

mod layout;
mod picture;
mod sections;
mod services;
mod timeline;

use crate::parts::headline::{Headline, headline};
use crate::parts::tally::Tally;
use crate::{Format, TOOL_VERSION};
use picture::Picture;
use std::io::{self, Write};
use std::time::Duration;
use swarm_diagnosis::judge::Diagnosis;
use swarm_model::Severity;
use swarm_model::phrase::and_more;
use swarm_terminal::text::{count, escape_markup, utc};
use swarm_terminal::writer::Symbol;

const STYLE: &str = include_str!("html/style.css");
/// How many names the picture's caption lists.
const MAX_LISTED: usize = 60;
/// How many characters of an id are shown.
const SHORT_ID_CHARS: usize = 10;
/// The `ascii` argument of the text helpers. The page is UTF-8, so it is never limited to ASCII.
const ASCII_ONLY: bool = false;

/// The report as an HTML page.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Html {
    /// The age of the diagnosis, if a server has cached it.
    pub age: Option<Duration>,
}

impl Format for Html {
    fn render(&self, diagnosis: &Diagnosis, out: &mut dyn Write) -> io::Result<()> {
        let host = escape_markup(diagnosis.header.host.as_str());
        let diagnosis = &*crate::parts::names::with_node_names(diagnosis);
        let Headline {
            symbol,
            verdict,
            rest,
            ..
        } = headline(diagnosis);

        // The Content-Security-Policy forbids fetching or running anything, in case some markup slips through unescaped.
        writeln!(
            out,
            r#"<!DOCTYPE html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">
<meta name="color-scheme" content="light dark">
<title>{host}: {verdict} - swarm-doctor</title>
<style>
{STYLE}</style>
</head>
<body>
<header>
<h1>Docker Swarm report of <bdi>{host}</bdi></h1>"#
        )?;

        let tone = match symbol {
            Symbol::Severity(Severity::Error) => "ill",
            Symbol::Severity(Severity::Warning) | Symbol::Unknown => "warn",
            Symbol::Severity(Severity::Info) => "info",
            Symbol::Healthy => "well",
            Symbol::Skipped | Symbol::Between => "open",
        };
        writeln!(
            out,
            r#"<p class="verdict {tone}"><strong>{verdict}</strong>{}</p>"#,
            escape_markup(&rest)
        )?;
        write_tiles(diagnosis, out)?;
        write_facts(diagnosis, self.age, out)?;
        sections::write_index(diagnosis, out)?;
        writeln!(out, "</header>\n<main>")?;

        sections::write_findings(diagnosis, out)?;
        services::write(diagnosis, out)?;
        write_nodes(diagnosis, out)?;
        sections::write_next_steps(diagnosis, out)?;
        timeline::write(diagnosis.timeline.as_ref(), out)?;
        sections::write_paths(diagnosis, out)?;
        sections::write_ignored(diagnosis, out)?;
        sections::write_checks(diagnosis, out)?;
        writeln!(out, "</main>")?;

        writeln!(
            out,
            "<footer><p>{}</p>\n<p>swarm-doctor {TOOL_VERSION}</p></footer>\n</body>\n</html>",
            Tally::new(diagnosis).line()
        )
    }
}

fn write_tiles(diagnosis: &Diagnosis, out: &mut dyn Write) -> io::Result<()> {
    let tally = Tally::new(diagnosis);
    writeln!(out, r#"<ul class="tiles">"#)?;
    for (number, word, tone) in [
        (tally.errors, "errors", "ill"),
        (tally.warnings, "warnings", "warn"),
        (tally.incomplete, "incomplete", "warn"),
        (tally.passed, "passed", "well"),
    ] {
        let tone = if number > 0 { tone } else { "open" };
        let word = if number == 1 {
            word.strip_suffix('s').unwrap_or(word)
        } else {
            word
        };
        writeln!(
            out,
            r#"<li class="{tone}"><strong>{number}</strong> {word}</li>"#
        )?;
    }
    writeln!(out, "</ul>")
}

/// Says which node was examined, and when.
fn write_facts(
    diagnosis: &Diagnosis,
    age: Option<Duration>,
    out: &mut dyn Write,
) -> io::Result<()> {
    let header = &diagnosis.header;
    let role = if header.role == "unknown" {
        "role unknown"
    } else {
        &header.role
    };
    let engine = header
        .engine
        .as_deref()
        .map_or("engine unknown".to_owned(), |version| {
            format!("engine {version}")
        });
    // The list of members is empty if only one host was examined.
    let nodes = header.members.len();
    let facts = [
        render_fact("", Some(role)),
        render_fact("", Some(&engine)),
        render_fact("API ", header.api.as_deref()),
        render_fact("advertises ", header.node_addr.as_deref()),
        render_fact("", Some(&header.os)),
        render_fact("kernel ", Some(&header.kernel)),
        render_id("node", header.node_id.as_deref()),
        render_id("cluster", header.cluster_id.as_deref()),
        Some(format!("taken {}", utc(header.taken))),
        age.map(|age| format!("{} s old", age.as_secs())),
        (nodes > 0).then(|| format!("{nodes} nodes judged as one swarm")),
        header
            .unprivileged
            .then(|| "not root: facts that need root are missing".to_owned()),
    ];

    writeln!(out, r#"<ul class="facts">"#)?;
    for fact in facts.iter().flatten() {
        writeln!(out, "<li>{fact}</li>")?;
    }
    writeln!(out, "</ul>")
}

fn render_fact(label: &str, value: Option<&str>) -> Option<String> {
    let value = value.filter(|value| !value.is_empty())?;
    Some(format!(
        "<bdi>{}</bdi>",
        escape_markup(&format!("{label}{value}"))
    ))
}

fn render_id(label: &str, value: Option<&str>) -> Option<String> {
    let value = value.filter(|value| !value.is_empty())?;
    Some(format!("{label} {}", abbreviate_id(value)))
}

/// Shows the start of an ID, with the whole ID as a tooltip.
fn abbreviate_id(id: &str) -> String {
    let mut chars = id.chars();
    let head: String = chars.by_ref().take(SHORT_ID_CHARS).collect();
    let is_shortened = chars.next().is_some();
    if is_shortened {
        format!(
            r#"<abbr class="id" title="{}">{}…</abbr>"#,
            escape_markup(id),
            escape_markup(&head)
        )
    } else {
        format!(r#"<span class="id">{}</span>"#, escape_markup(id))
    }
}

/// Escapes text, and turns its `backticks` into `<code>` elements.
fn render_prose(text: &str) -> String {
    let text = escape_markup(text);
    let mut parts = text.split('`');
    let mut shown = parts.next().unwrap_or_default().to_owned();
    while let Some(code) = parts.next() {
        match parts.next() {
            Some(rest) => shown.push_str(&format!("<code class=\"word\">{code}</code>{rest}")),
            // A backtick without a partner.
            None => shown.push_str(&format!("`{code}")),
        }
    }
    shown
}

/// Writes the picture of the nodes, with a caption that says the same in words.
fn write_nodes(diagnosis: &Diagnosis, out: &mut dyn Write) -> io::Result<()> {
    let nodes = diagnosis.map.spots.len();
    if nodes == 0 {
        return Ok(());
    }

    let picture = Picture::new(diagnosis);
    writeln!(
        out,
        "<section id=\"nodes\">\n<h2>{}</h2>",
        count(nodes, "node")
    )?;
    let open = if picture.shows_trouble() { " open" } else { "" };
    writeln!(
        out,
        "<details{open}><summary>Nodes and the paths between them</summary>\n<figure>"
    )?;
    picture.draw(out)?;

    write!(out, "<figcaption><p>")?;
    for (class, text) in [
        ("ill", "✗ at fault"),
        ("warn", "! affected or at risk"),
        ("well", "seen to work"),
        ("open", "not tested or unknown"),
    ] {
        write!(out, r#"<span class="key {class}"><i></i>{text}</span>"#)?;
    }
    writeln!(out, "<br>Square: manager, ★ leader. Round: worker.</p>")?;

    let unhealthy: Vec<String> = picture
        .unhealthy()
        .map(|(map_node, path_note)| {
            format!("<bdi>{}</bdi>{path_note}", escape_markup(&map_node.label))
        })
        .collect();
    if !unhealthy.is_empty() {
        let more = and_more(unhealthy.len().saturating_sub(MAX_LISTED));
        let names: Vec<_> = unhealthy
            .iter()
            .take(MAX_LISTED)
            .map(String::as_str)
            .collect();
        writeln!(
            out,
            "<p>With errors or warnings: {}{more}</p>",
            names.join(", ")
        )?;
    }
    writeln!(out, "</figcaption>\n</figure></details>\n</section>")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sample;

    fn page(diagnosis: &Diagnosis) -> String {
        let mut out = Vec::new();
        Html::default().render(diagnosis, &mut out).unwrap();
        String::from_utf8(out).unwrap()
    }

    #[test]
    fn the_page_begins_with_the_verdict_the_tiles_and_an_index() {
        let page = page(&sample::rich());
        for part in [
            r#"<p class="verdict ill"><strong>Unhealthy</strong>: 2 root causes (9 findings)."#,
            r#"<li class="ill"><strong>2</strong> errors</li>"#,
            r#"<li class="well"><strong>1</strong> passed</li>"#,
            r##"<li class="error"><a href="#finding-1">"##,
            r#"<article id="finding-1" class="error">"#,
            r#"<abbr class="id" title="x7k2m9q4w1z8r5t3y6u0p2abc">x7k2m9q4w1…</abbr>"#,
        ] {
            assert!(page.contains(part), "{part} is missing in\n{page}");
        }
    }

    #[test]
    fn no_red_stands_under_a_yellow_verdict() {
        let page = page(&sample::warned());
        let (_, body) = page.split_once("<body>").unwrap();
        assert!(body.contains(r#"class="verdict warn""#), "{body}");
        assert!(
            !body.contains("spot ill") && !body.contains("link ill"),
            "{body}"
        );
    }

    #[test]
    fn code_in_backticks_is_code_and_markup_in_it_is_not() {
        assert_eq!(
            render_prose("run `a <b>` now"),
            "run <code class=\"word\">a &lt;b&gt;</code> now"
        );
        assert_eq!(render_prose("one ` alone"), "one ` alone");
    }
}
