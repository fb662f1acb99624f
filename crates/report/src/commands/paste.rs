//! The answer of `explain` for a text: its root cause in full, and the other problems in a line each.

use crate::Terminal;
use std::io::{self, Write};
use swarm_diagnosis::explain::{Explained, ExplainedError};
use swarm_model::Meta;
use swarm_terminal::text::cut;
use swarm_terminal::writer::{Indent, ReportWriter, Span, Style};

/// How many other problems, and how many unknown errors, are listed.
const MAX_LISTED: usize = 5;
/// The most columns of a quoted message.
const MAX_QUOTE_COLUMNS: usize = 220;

/// Writes the explanation of a pasted text.
pub fn paste(explained: &Explained, terminal: Terminal, out: &mut dyn Write) -> io::Result<()> {
    let writer = &mut ReportWriter::new(out, terminal);
    let Explained {
        answers,
        routine,
        unknown,
        ..
    } = explained;
    let has_only_routine_lines = *routine > 0 && unknown.is_empty();
    match answers.first() {
        Some(root_cause) => write_cause(writer, root_cause)?,
        None if has_only_routine_lines => {
            write_paragraph(
                writer,
                "Healthy nodes log this, too. It is no sign of a problem, unless it repeats for minutes.",
            )?;
        }
        None => write_paragraph(
            writer,
            "No known error found in this text. To check the node itself, run `swarm-doctor run`.",
        )?,
    }

    let mut consequences = Vec::new();
    let mut unrelated = Vec::new();
    for error in answers.iter().skip(1) {
        let line = format!("line {}: {} ({})", error.line, error.summary, error.id());
        if error.follows {
            consequences.push(line);
        } else {
            unrelated.push(line);
        }
    }
    write_list(writer, "Possible consequences:", &consequences)?;
    write_list(writer, "Also in the text:", &unrelated)?;
    write_list(writer, "Errors that the doctor does not know:", unknown)?;

    writer.blank()?;
    write_closing_notes(writer, explained)
}

fn write_paragraph(writer: &mut ReportWriter<'_>, text: &str) -> io::Result<()> {
    writer.flow(Indent(0, 2), &[Span::plain(text)])
}

fn write_closing_notes(writer: &mut ReportWriter<'_>, explained: &Explained) -> io::Result<()> {
    let Explained {
        answers,
        unread,
        left_out,
        is_cut,
        ..
    } = explained;
    if *is_cut {
        write_paragraph(
            writer,
            "A message is cut off. `docker service ps --no-trunc` and `journalctl --no-pager` print it whole.",
        )?;
    }
    for reason in unread {
        write_paragraph(writer, &format!("Not all of the text was read: {reason}."))?;
    }
    for what in left_out {
        write_paragraph(writer, &format!("Note: {what}."))?;
    }

    if !answers.is_empty() {
        write_paragraph(
            writer,
            "This rests on the text alone. To examine the node: swarm-doctor run",
        )?;
    }
    if let Some(check) = answers.first().and_then(|first| first.check) {
        write_paragraph(writer, &format!("More: swarm-doctor explain {}", check.id))?;
    }
    Ok(())
}

fn write_cause(writer: &mut ReportWriter<'_>, answer: &ExplainedError) -> io::Result<()> {
    let severity = Span::new(Style::of(answer.severity), answer.severity.as_str());
    let id = match answer.check {
        Some(check) => crate::check_link(Style::Bold, &check.id),
        None => Span::new(Style::Bold, answer.id()),
    };
    writer.items(Indent(0, 2), vec![id, severity])?;
    writer.flow(
        Indent(2, 2),
        &[Span::new(Style::Bold, answer.summary.as_str())],
    )?;

    let quote = format!("line {}: {}", answer.line, shorten(&answer.quote));
    writer.flow(Indent(2, 4), &[Span::new(Style::Faint, quote)])?;
    if let Some(line) = answer.over {
        writer.flow(
            Indent(2, 2),
            &[Span::plain(format!(
                "That is over: dockerd is ready again in line {line}."
            ))],
        )?;
    }

    writer.blank()?;
    write_advice(writer, answer)
}

fn write_advice(writer: &mut ReportWriter<'_>, answer: &ExplainedError) -> io::Result<()> {
    let title = if answer.meanings.is_empty() {
        "Remedy:"
    } else {
        "Possible causes, the most likely first:"
    };
    writer.flow(Indent(0, 0), &[Span::new(Style::Bold, title)])?;

    for (meaning, number) in answer.meanings.iter().zip(1..) {
        writer.flow(
            Indent(2, 5),
            &[Span::plain(format!("{number}. {}", meaning.cause))],
        )?;
        for command in meaning.commands.iter() {
            writer.line(7, Style::Cyan, &command.line())?;
        }
        if let Some(fix) = &meaning.remedy {
            writer.flow(Indent(5, 5), &[Span::plain(format!("Fix: {fix}"))])?;
        }
    }
    for advice in &answer.advice {
        writer.flow(Indent(2, 2), &[Span::plain(advice.text.as_str())])?;
        for command in &advice.commands {
            writer.line(4, Style::Cyan, command)?;
        }
    }

    // A destructive step was left out, because a pasted text is not enough to justify it.
    if answer.is_withheld {
        return suggest_examining_node(writer);
    }
    let has_specific_advice = !answer.advice.is_empty() || !answer.meanings.is_empty();
    if has_specific_advice {
        return Ok(());
    }
    match answer.check.and_then(how_to_fix) {
        Some(general_advice) => writer.flow(Indent(2, 2), &[Span::plain(general_advice)]),
        None => suggest_examining_node(writer),
    }
}

fn suggest_examining_node(writer: &mut ReportWriter<'_>) -> io::Result<()> {
    let text = "A further step can lose state, so it needs more facts than a text. This examines the node:";
    writer.flow(Indent(2, 2), &[Span::plain(text)])?;
    writer.line(4, Style::Cyan, "swarm-doctor run")
}

/// The first paragraph under "How to fix it" in a check's explanation. Steps that can lose state come in later paragraphs.
fn how_to_fix(check: &Meta) -> Option<String> {
    let (_, section) = check.explain.split_once("## How to fix it")?;
    let lines = section.trim_start().lines().map(str::trim);
    let paragraph: Vec<_> = lines.take_while(|line| !line.is_empty()).collect();
    Some(paragraph.join(" "))
}

fn write_list(writer: &mut ReportWriter<'_>, title: &str, items: &[String]) -> io::Result<()> {
    if items.is_empty() {
        return Ok(());
    }

    writer.blank()?;
    writer.flow(Indent(0, 0), &[Span::new(Style::Bold, title)])?;
    for item in items.iter().take(MAX_LISTED) {
        writer.flow(Indent(2, 4), &[Span::plain(shorten(item))])?;
    }
    if items.len() > MAX_LISTED {
        let more = format!("and {} more", items.len() - MAX_LISTED);
        writer.flow(Indent(2, 4), &[Span::plain(more)])?;
    }
    Ok(())
}

fn shorten(text: &str) -> String {
    let one_line = text.split_whitespace().collect::<Vec<_>>().join(" ");
    let ascii_ellipsis = true;
    cut(&one_line, MAX_QUOTE_COLUMNS, ascii_ellipsis).into_owned()
}
