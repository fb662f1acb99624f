//! The answer of `explain` for a text: its root cause in full, and the other problems in a line each.

use super::Terminal;
use std::io::{self, Write};
use swarm_diagnosis::explain::{Explained, ExplainedError};
use swarm_model::Meta;
use swarm_terminal::text::{count, cut};
use swarm_terminal::writer::{Indent, ReportWriter, Span, Style};

/// How many other problems, and how many unknown errors, are listed.
const LISTED: usize = 5;
/// The most columns of a quoted message.
const QUOTED: usize = 220;

/// Writes what a text says.
pub fn paste(explained: &Explained, terminal: Terminal, out: &mut dyn Write) -> io::Result<()> {
    let writer = &mut ReportWriter::new(out, terminal);
    let say =
        |writer: &mut ReportWriter<'_>, text: &str| writer.flow(Indent(0, 2), &[Span::plain(text)]);
    let Explained {
        answers,
        routine,
        unknown,
        skipped,
        unread_lines,
        is_cut,
    } = explained;
    match answers.first() {
        Some(first) => cause(writer, first)?,
        None if *routine > 0 && unknown.is_empty() => {
            say(
                writer,
                "Healthy nodes log this, too. It is no sign of a problem, unless it repeats for minutes.",
            )?;
        }
        None => say(
            writer,
            "No known error found in this text. To check the node itself, run `swarm-doctor run`.",
        )?,
    }
    for (follows, title) in [
        (true, "Possible consequences:"),
        (false, "Also in the text:"),
    ] {
        let others = answers
            .iter()
            .skip(1)
            .filter(|answer| answer.follows == follows);
        let line = |explained_error: &ExplainedError| {
            format!(
                "line {}: {} ({})",
                explained_error.line,
                explained_error.summary,
                explained_error.id()
            )
        };
        list(writer, title, &others.map(line).collect::<Vec<_>>())?;
    }
    list(writer, "Errors that the doctor does not know:", unknown)?;
    writer.blank()?;
    if *is_cut {
        say(
            writer,
            "A message is cut off. `docker service ps --no-trunc` and `journalctl --no-pager` print it whole.",
        )?;
    }
    if *unread_lines > 0 {
        say(
            writer,
            &format!(
                "The text is very long, so its first {} were not read.",
                count(*unread_lines, "line")
            ),
        )?;
    }
    if *skipped > 0 {
        say(
            writer,
            &format!(
                "{} of lower level or greater age not looked up.",
                count(*skipped, "message")
            ),
        )?;
    }
    if !answers.is_empty() {
        say(
            writer,
            "This rests on the text alone. To examine the node: swarm-doctor run",
        )?;
    }
    let check = answers.first().and_then(|first| first.check);
    check.map_or(Ok(()), |check| {
        say(writer, &format!("More: swarm-doctor explain {}", check.id))
    })
}

fn cause(writer: &mut ReportWriter<'_>, answer: &ExplainedError) -> io::Result<()> {
    let severity = Span::new(Style::of(answer.severity), answer.severity.as_str());
    let id = answer.check.map_or_else(
        || Span::new(Style::Bold, answer.id()),
        |it| super::linked(Style::Bold, &it.id),
    );
    writer.items(Indent(0, 2), vec![id, severity])?;
    writer.flow(
        Indent(2, 2),
        &[Span::new(Style::Bold, answer.summary.as_str())],
    )?;
    let quote = format!("line {}: {}", answer.line, shortened(&answer.quote));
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
        meaning
            .commands
            .iter()
            .try_for_each(|command| writer.line(7, Style::Cyan, &command.line()))?;
        meaning
            .remedy
            .iter()
            .try_for_each(|fix| writer.flow(Indent(5, 5), &[Span::plain(format!("Fix: {fix}"))]))?;
    }
    for advice in &answer.advice {
        writer.flow(Indent(2, 2), &[Span::plain(advice.text.as_str())])?;
        advice
            .commands
            .iter()
            .try_for_each(|command| writer.line(4, Style::Cyan, command))?;
    }
    let is_empty = answer.advice.is_empty() && answer.meanings.is_empty();
    if let Some(text) = answer.check.and_then(how_to_fix)
        && is_empty
        && !answer.is_withheld
    {
        writer.flow(Indent(2, 2), &[Span::plain(text)])?;
    } else if is_empty || answer.is_withheld {
        let text = "A further step can lose state, so it needs more facts than a text. This examines the node:";
        writer.flow(Indent(2, 2), &[Span::plain(text)])?;
        writer.line(4, Style::Cyan, "swarm-doctor run")?;
    }
    Ok(())
}

/// The first paragraph under "How to fix it" in the explanation of a check. A step that can lose state stands in a later one.
fn how_to_fix(check: &Meta) -> Option<String> {
    let lines = check
        .explain
        .split_once("## How to fix it")?
        .1
        .trim_start()
        .lines()
        .map(str::trim);
    Some(
        lines
            .take_while(|line| !line.is_empty())
            .collect::<Vec<_>>()
            .join(" "),
    )
}

fn list(writer: &mut ReportWriter<'_>, title: &str, items: &[String]) -> io::Result<()> {
    if items.is_empty() {
        return Ok(());
    }
    writer.blank()?;
    writer.flow(Indent(0, 0), &[Span::new(Style::Bold, title)])?;
    let more = (items.len() > LISTED).then(|| format!("and {} more", items.len() - LISTED));
    let mut shown = items.iter().take(LISTED).chain(&more);
    shown.try_for_each(|item| writer.flow(Indent(2, 4), &[Span::plain(shortened(item))]))
}

fn shortened(text: &str) -> String {
    cut(
        &text.split_whitespace().collect::<Vec<_>>().join(" "),
        QUOTED,
        true,
    )
    .into_owned()
}
