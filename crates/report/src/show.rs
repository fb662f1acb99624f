//! The sheet of `show` for a terminal, for a chat and for programs.

use serde::Serialize;
use std::io::{self, Write};
use swarm_diagnosis::show::{Row, Section, Sheet};
use swarm_terminal::text::{columns, utc};
use swarm_terminal::writer::{Indent, ReportWriter, Span, Style};
use swarm_terminal::{Printable, Terminal};

/// The JSON Schema of what [`json`] writes.
pub const SCHEMA: &str = include_str!("show.schema.json");

/// The widest that the column of keys gets.
const MAX_KEY: usize = 24;

fn title(sheet: &Sheet) -> String {
    format!(
        "{}, {}",
        format!("{} {}", sheet.kind, sheet.name).trim(),
        utc(sheet.taken)
    )
}

/// Each key with the blanks up to its value, and the value.
fn aligned(section: &Section) -> impl Iterator<Item = (String, String)> {
    let width = section
        .rows
        .iter()
        .map(|row| columns(&row.key))
        .max()
        .unwrap_or(0)
        .min(MAX_KEY);
    let padded = move |Row { key, value }: &Row| {
        let blanks = if width == 0 {
            0
        } else {
            width.saturating_sub(columns(key)) + 2
        };
        (format!("{key}{}", " ".repeat(blanks)), value.clone())
    };
    section.rows.iter().map(padded).chain(
        (section.omitted > 0).then(|| (String::new(), format!("({} more)", section.omitted))),
    )
}

/// Writes it for people.
pub fn text(sheet: &Sheet, terminal: Terminal, out: &mut dyn Write) -> io::Result<()> {
    let mut writer = ReportWriter::new(out, terminal);
    writer.line(0, Style::Bold, &title(sheet))?;
    for section in &sheet.sections {
        writer.blank()?;
        writer.line(0, Style::Bold, &section.title)?;
        for (key, value) in aligned(section) {
            writer.flow(
                Indent(2, columns(&key).min(MAX_KEY + 2) + 4),
                &[Span::solid(Style::Faint, key), Span::plain(value)],
            )?;
        }
    }
    Ok(())
}

/// Writes it as one block of code, in which nothing becomes markup or a mention. No line of it can close the block.
pub fn markdown(sheet: &Sheet, out: &mut dyn Write) -> io::Result<()> {
    // Chats also end a block in the middle of a line.
    let inert = |text: &str| Printable::line(&text.replace("```", "'''")).to_string();
    writeln!(out, "```text\n{}", inert(&title(sheet)))?;
    for section in &sheet.sections {
        writeln!(
            out,
            "\n# {}{}",
            inert(&section.title),
            if section.untrusted {
                " (untrusted text)"
            } else {
                ""
            }
        )?;
        for (key, value) in aligned(section) {
            writeln!(out, "  {}", inert(&(key + &value)))?;
        }
    }
    writeln!(out, "```")
}

/// Writes it for programs.
pub fn json(sheet: &Sheet, out: &mut dyn Write) -> io::Result<()> {
    #[derive(Serialize)]
    struct Document<'a> {
        schema: &'static str,
        #[serde(flatten)]
        sheet: &'a Sheet,
    }
    super::json::write(
        &Document {
            schema: "swarm-doctor.show/v1",
            sheet,
        },
        true,
        out,
    )
}
