//! The sheet of `show` for a terminal, for a chat and for programs.

use serde::Serialize;
use std::io::{self, Write};
use swarm_diagnosis::show::{FactSheet, Row, Section};
use swarm_terminal::text::{columns, utc};
use swarm_terminal::writer::{Indent, ReportWriter, Span, Style};
use swarm_terminal::{Printable, Terminal};

/// The JSON Schema of what [`json`] writes.
pub const SCHEMA: &str = include_str!("../show.schema.json");

/// The widest that the column of keys gets.
const MAX_KEY_COLUMNS: usize = 24;
/// The columns between the keys and the values.
const GAP: usize = 2;

fn title(sheet: &FactSheet) -> String {
    format!(
        "{}, {}",
        format!("{} {}", sheet.kind, sheet.name).trim(),
        utc(sheet.taken)
    )
}

/// Returns the keys and values of a section, with the keys padded so that the values line up.
fn align_rows(section: &Section) -> Vec<(String, String)> {
    let width = section
        .rows
        .iter()
        .map(|row| columns(&row.key))
        .max()
        .unwrap_or(0)
        .min(MAX_KEY_COLUMNS);
    let has_no_keys = width == 0;

    let mut rows = Vec::new();
    for Row { key, value } in &section.rows {
        let blanks = if has_no_keys {
            0
        } else {
            width.saturating_sub(columns(key)) + GAP
        };
        rows.push((format!("{key}{}", " ".repeat(blanks)), value.clone()));
    }
    if section.omitted > 0 {
        rows.push((String::new(), format!("({} more)", section.omitted)));
    }
    rows
}

/// Writes the sheet for a terminal.
pub fn text(sheet: &FactSheet, terminal: Terminal, out: &mut dyn Write) -> io::Result<()> {
    let mut writer = ReportWriter::new(out, terminal);
    writer.line(0, Style::Bold, &title(sheet))?;
    for section in &sheet.sections {
        writer.blank()?;
        writer.line(0, Style::Bold, &section.title)?;
        for (key, value) in align_rows(section) {
            let value_column = 2 + columns(&key).min(MAX_KEY_COLUMNS + GAP);
            writer.flow(
                Indent(2, value_column + 2),
                &[Span::solid(Style::Faint, key), Span::plain(value)],
            )?;
        }
    }
    Ok(())
}

/// Writes the sheet as one code block, so that nothing in it becomes markup or a mention.
pub fn markdown(sheet: &FactSheet, out: &mut dyn Write) -> io::Result<()> {
    // Chat programs also end a block at a fence in the middle of a line, so every fence is replaced.
    let escape = |text: &str| Printable::line(&text.replace("```", "'''")).to_string();
    writeln!(out, "```text\n{}", escape(&title(sheet)))?;
    for section in &sheet.sections {
        writeln!(
            out,
            "\n# {}{}",
            escape(&section.title),
            if section.untrusted {
                " (untrusted text)"
            } else {
                ""
            }
        )?;
        for (key, value) in align_rows(section) {
            writeln!(out, "  {}", escape(&(key + &value)))?;
        }
    }
    writeln!(out, "```")
}

/// Writes the sheet for programs.
pub fn json(sheet: &FactSheet, out: &mut dyn Write) -> io::Result<()> {
    #[derive(Serialize)]
    struct Document<'a> {
        schema: &'static str,
        #[serde(flatten)]
        sheet: &'a FactSheet,
    }
    crate::machine::json::write_pretty(
        &Document {
            schema: "swarm-doctor.show/v1",
            sheet,
        },
        out,
    )
}
