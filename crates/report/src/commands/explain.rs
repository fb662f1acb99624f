//! The explanation of a check.

use crate::Terminal;
use std::io::{self, Write};
use swarm_model::Meta;
use swarm_terminal::writer::{Indent, ReportWriter, Span, Style};

/// Writes the explanation of a check: its doc comment, the facts it reads, and the checks that may be its cause.
pub fn explain(meta: &Meta, terminal: Terminal, out: &mut dyn Write) -> io::Result<()> {
    // The explanations are our own text, so their characters are not replaced with ASCII in any locale.
    let mut writer = ReportWriter::new(
        out,
        Terminal {
            ascii: false,
            ..terminal
        },
    );

    let severity = Span::new(Style::of(meta.severity), meta.severity.as_str());
    writer.items(
        Indent(0, 2),
        vec![crate::check_link(Style::Bold, &meta.id), severity],
    )?;
    writer.flow(
        Indent(0, 0),
        &[Span::plain("Finds: "), Span::plain(meta.title.as_ref())],
    )?;

    writer.blank()?;
    write_markdown(&mut writer, &meta.explain)?;
    writer.blank()?;

    let needs: Vec<&str> = meta.needs.iter().map(|need| need.name()).collect();
    writer.flow(
        Indent(0, "Reads: ".len()),
        &[
            Span::new(Style::Bold, "Reads: "),
            Span::plain(needs.join(", ")),
        ],
    )?;

    let causes = swarm_checks::possible_causes(meta).join(", ");
    if !causes.is_empty() {
        writer.flow(
            Indent(0, "Caused by: ".len()),
            &[Span::new(Style::Bold, "Caused by: "), Span::plain(causes)],
        )?;
    }
    Ok(())
}

/// Renders the subset of Markdown that doc comments use: headings, paragraphs, lists and code blocks.
fn write_markdown(writer: &mut ReportWriter<'_>, text: &str) -> io::Result<()> {
    // `///` leaves a space before every line.
    let mut lines = text
        .trim_end()
        .lines()
        .map(|line| line.strip_prefix(' ').unwrap_or(line).trim_end())
        .peekable();
    let mut in_code_block = false;
    while let Some(line) = lines.next() {
        if line.trim_start().starts_with("```") {
            in_code_block = !in_code_block;
        } else if in_code_block {
            writer.line(4, Style::Cyan, line)?;
        } else if line.starts_with("    ") {
            // An indented code block keeps its own indentation.
            writer.line(0, Style::Cyan, line)?;
        } else if line.starts_with('#') {
            writer.flow(
                Indent(0, 0),
                &[Span::new(
                    Style::Bold,
                    line.trim_start_matches('#').trim_start(),
                )],
            )?;
        } else if line.is_empty() {
            writer.blank()?;
        } else {
            let mut paragraph = line.to_owned();
            while let Some(next) = lines.next_if(|next| continues_paragraph(next)) {
                paragraph.push(' ');
                paragraph.push_str(next.trim_start());
            }
            let hanging_indent = list_marker_width(&paragraph).unwrap_or(0);
            writer.flow(Indent(0, hanging_indent), &[Span::plain(paragraph)])?;
        }
    }
    Ok(())
}

fn continues_paragraph(line: &str) -> bool {
    let starts_new_block = line.is_empty()
        || line.starts_with('#')
        || line.starts_with("    ")
        || line.starts_with("```")
        || list_marker_width(line).is_some();
    !starts_new_block
}

/// Returns the width of the list marker and its space, if the line starts a list item.
fn list_marker_width(line: &str) -> Option<usize> {
    let (marker, _) = line.split_once(' ')?;
    let is_bullet = matches!(marker, "-" | "*");
    let is_numbered = marker.strip_suffix('.').is_some_and(|number| {
        !number.is_empty() && number.bytes().all(|byte| byte.is_ascii_digit())
    });
    (is_bullet || is_numbered).then_some(marker.len() + 1)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sample::STALE;
    use swarm_terminal::text::columns;

    fn explained(width: u16, color: bool) -> String {
        let mut out = Vec::new();
        explain(
            &STALE.meta,
            Terminal {
                width,
                color,
                ..Terminal::PLAIN
            },
            &mut out,
        )
        .unwrap();
        String::from_utf8(out).unwrap()
    }

    #[test]
    fn prose_is_wrapped_and_code_is_not() {
        let shown = explained(60, false);
        assert!(
            shown.starts_with("swarm/stale-advertise-addr · error\n"),
            "{shown}"
        );
        assert!(shown.contains("\nWhy it matters\n"), "{shown}");
        assert!(
            shown.contains(
                "\n    docker swarm join --advertise-addr 10.0.0.3 --token SWMTKN-1-xyz 10.0.0.1:2377\n"
            ),
            "{shown}"
        );
        assert!(
            shown
                .lines()
                .filter(|line| !line.starts_with("    "))
                .all(|line| columns(line) <= 60),
            "{shown}"
        );
        assert!(shown.contains("\n- behind 1:1 NAT"), "{shown}");
    }

    #[test]
    fn needs_and_causes_come_last() {
        let shown = explained(80, false);
        assert!(
            shown.contains("\nReads: node list, interfaces\nCaused by: swarm/not-a-member"),
            "{shown}"
        );
    }

    #[test]
    fn headings_are_bold_where_there_is_colour() {
        assert!(explained(80, true).contains("\u{1b}[1mWhy it matters\u{1b}[0m"));
        assert!(!explained(80, false).contains('\u{1b}'));
    }
}
