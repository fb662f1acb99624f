//! The report for tickets.

use crate::parts::headline::headline;
use crate::parts::incomplete::reasons;
use crate::parts::tally::Tally;
use crate::parts::{evidence, finding, grouping, names, plan};
use crate::risk_line;
use crate::{Format, TOOL_VERSION};
use std::io::{self, Write};
use swarm_diagnosis::judge::{Cause, Diagnosis, Ignored};
use swarm_facts::Timestamp;
use swarm_model::{Finding, Step};
use swarm_terminal::text::{clean, count, cut, utc};

/// How many consequences of one cause are listed.
const MAX_CONSEQUENCES: usize = 20;
/// How much of one piece of evidence is shown.
const MAX_EVIDENCE_COLUMNS: usize = 1000;
const ASCII_ONLY: bool = false;
/// Markdown needs at least this many backticks to open a code block.
const MIN_FENCE_LENGTH: usize = 3;

/// The report as Markdown for GitHub, GitLab and similar sites.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Markdown;

impl Format for Markdown {
    fn render(&self, diagnosis: &Diagnosis, out: &mut dyn Write) -> io::Result<()> {
        // A ticket has more readers than the logs of applications have.
        let shared = diagnosis.with_matched_words();
        let diagnosis = &*names::with_node_names(&shared);
        let header = &diagnosis.header;
        let headline = headline(diagnosis);
        writeln!(
            out,
            "# Docker Swarm report of {}\n",
            escape(header.host.as_str())
        )?;
        writeln!(out, "**{}**{}\n", headline.verdict, escape(&headline.rest))?;
        let engine = header.engine.as_deref().unwrap_or("unknown");
        writeln!(
            out,
            "{}, engine {}, {}, kernel {}; taken {} by swarm-doctor {TOOL_VERSION}\n",
            escape(&header.role),
            escape(engine),
            escape(&header.os),
            escape(&header.kernel),
            utc(header.taken),
        )?;

        if let Some(plan) = &diagnosis.plan {
            writeln!(out, "## Plan\n\n{}\n", escape(&plan::headline(plan)))?;
            let lines = plan::lines(plan);
            let lines = Vec::from_iter(
                lines
                    .iter()
                    .map(|line| clean(line, ASCII_ONLY).into_owned()),
            );
            if !lines.is_empty() {
                write_code_block("", &lines, out)?;
            }
        }

        for (index, group) in grouping::group_causes(&diagnosis.findings)
            .iter()
            .enumerate()
        {
            write_cause(index + 1, group.first, header.taken, out)?;
            if let Some(others) = group.describe_others() {
                writeln!(out, "{}\n", escape(&others))?;
            }
        }
        write_incomplete(diagnosis, out)?;
        write_ignored(diagnosis, out)?;

        for note in &diagnosis.notes {
            writeln!(out, "Note: {}.\n", escape(note))?;
        }
        writeln!(out, "{}", Tally::new(diagnosis).line())
    }
}

fn write_incomplete(diagnosis: &Diagnosis, out: &mut dyn Write) -> io::Result<()> {
    let are_all_checks_complete = diagnosis.open().next().is_none();
    if are_all_checks_complete {
        return Ok(());
    }

    writeln!(out, "## Incomplete\n")?;
    for (subject, gap) in diagnosis.not_examined() {
        let line = format!("{subject} was not examined: {}", gap.why);
        writeln!(out, "- {}", escape(&line))?;
    }
    for (reason, checks) in reasons(diagnosis) {
        writeln!(
            out,
            "- {}: {}",
            count(checks, "check"),
            escape(&reason.to_string())
        )?;
    }
    writeln!(out)
}

fn write_ignored(diagnosis: &Diagnosis, out: &mut dyn Write) -> io::Result<()> {
    if diagnosis.ignored.is_empty() {
        return Ok(());
    }

    writeln!(out, "## Ignored\n")?;
    for Ignored { finding, why } in &diagnosis.ignored {
        let subject = escape(&finding.subject.to_string());
        let reason = escape(&why.reason);
        writeln!(out, "- {} {subject}: {reason}", inline_code(&finding.check))?;
    }
    writeln!(out)
}

fn write_cause(
    number: usize,
    cause: &Cause,
    taken: Timestamp,
    out: &mut dyn Write,
) -> io::Result<()> {
    let finding = &cause.finding;
    writeln!(
        out,
        "## {number}. {}: {} on {} ({})\n",
        finding.severity.as_str(),
        inline_code(&finding.check),
        escape(&finding.subject.to_string()),
        finding::confidence(finding.confidence)
    )?;
    writeln!(out, "{}\n\nEvidence:\n", escape(&finding.summary))?;
    write_evidence(finding, taken, out)?;

    if let Some(remedy) = &finding.remedy {
        writeln!(out, "Remedy: **{}**\n", escape(&remedy.title))?;
        writeln!(out, "{}\n", escape(&risk_line(remedy)))?;
        for loss in &remedy.losses {
            writeln!(out, "**{}**\n", escape(&loss.to_string()))?;
        }
        for (index, step) in remedy.steps.iter().enumerate() {
            write_step(index + 1, step, out)?;
        }
    }

    write_consequences(&cause.consequences, out)
}

fn write_consequences(consequences: &[Finding], out: &mut dyn Write) -> io::Result<()> {
    if consequences.is_empty() {
        return Ok(());
    }

    writeln!(out, "Consequences:\n")?;
    for finding in consequences.iter().take(MAX_CONSEQUENCES) {
        let subject = escape(&finding.subject.to_string());
        writeln!(
            out,
            "- {} {}: {}",
            inline_code(&finding.check),
            subject,
            escape(&finding.summary)
        )?;
    }
    let omitted = consequences.len().saturating_sub(MAX_CONSEQUENCES);
    if omitted > 0 {
        writeln!(out, "- and {}", count(omitted, "more finding"))?;
    }
    writeln!(out)
}

fn write_evidence(finding: &Finding, taken: Timestamp, out: &mut dyn Write) -> io::Result<()> {
    let lines: Vec<String> = finding
        .evidence()
        .iter()
        .map(|piece| {
            let shown = format!(
                "{}: {}",
                evidence::origin(piece, taken),
                evidence::text(piece)
            );
            cut(&clean(&shown, ASCII_ONLY), MAX_EVIDENCE_COLUMNS, ASCII_ONLY).into_owned()
        })
        .collect();
    write_code_block("", &lines, out)
}

fn write_step(number: usize, step: &Step, out: &mut dyn Write) -> io::Result<()> {
    writeln!(
        out,
        "{number}. On {}: {}\n",
        inline_code(&step.on.to_string()),
        escape(&step.text)
    )?;
    let commands: Vec<String> = step
        .commands()
        .iter()
        .map(|command| clean(command, ASCII_ONLY).into_owned())
        .collect();
    if commands.is_empty() {
        Ok(())
    } else {
        // The indentation keeps the block inside the numbered item.
        write_code_block("   ", &commands, out)
    }
}

/// Writes a code block whose fence is longer than any run of backticks inside it.
fn write_code_block(indent: &str, lines: &[String], out: &mut dyn Write) -> io::Result<()> {
    let longest = lines
        .iter()
        .map(|line| longest_backtick_run(line))
        .max()
        .unwrap_or_default();
    let fence = "`".repeat(MIN_FENCE_LENGTH.max(longest + 1));
    writeln!(out, "{indent}{fence}text")?;
    for line in lines {
        writeln!(out, "{indent}{line}")?;
    }
    writeln!(out, "{indent}{fence}\n")
}

fn inline_code(name: &str) -> String {
    let name = clean(name, ASCII_ONLY);
    let ticks = "`".repeat(longest_backtick_run(&name) + 1);
    // Without a space, a backtick at either end would merge with the delimiter, and so would both delimiters of an empty name.
    let space = if name.starts_with('`') || name.ends_with('`') || name.is_empty() {
        " "
    } else {
        ""
    };
    format!("{ticks}{space}{name}{space}{ticks}")
}

fn longest_backtick_run(text: &str) -> usize {
    text.split(|char| char != '`')
        .map(str::len)
        .max()
        .unwrap_or_default()
}

/// Escapes prose so that nothing in it becomes markup, HTML, a link, a mention or an issue reference.
///
/// Some sites look for links, mentions and references after removing the backslashes, so an empty HTML comment breaks
/// those up.
fn escape(prose: &str) -> String {
    const COMMENT: &str = "<!---->";
    let prose = clean(prose.trim(), ASCII_ONLY);
    let leading_digits = prose.bytes().take_while(u8::is_ascii_digit).count();

    let mut shown = String::with_capacity(prose.len() + 16);
    let mut previous = ' ';
    for (index, char) in prose.char_indices() {
        let needs_backslash = match char {
            // At the start of a line, these would begin a list or underline a heading.
            '-' | '=' => index == 0,
            // A number, a dot and a space would begin a list.
            '.' => {
                index == leading_digits
                    && prose[index + 1..]
                        .chars()
                        .next()
                        .is_none_or(char::is_whitespace)
            }
            _ => r"@#!\`*_{}[]<>()+|~&$".contains(char),
        };
        if needs_backslash {
            shown.push('\\');
        }
        shown.push(char);

        // These are `@user`, `#1`, `!1`, `http://` and `www.`.
        let may_become_link = matches!(char, '@' | '#' | '!')
            || (char == '/' && previous == ':')
            || (char == 'w' && previous == 'w');
        if may_become_link {
            shown.push_str(COMMENT);
        }
        previous = char;
    }
    shown
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn prose_stays_prose() {
        assert_eq!(
            escape("10.0.0.1:7946/tcp of web-1 is shut"),
            "10.0.0.1:7946/tcp of web-1 is shut"
        );
        assert_eq!(escape("10. of web"), "10\\. of web");
        assert_eq!(
            escape("- http://x @team #1"),
            "\\- http:/<!---->/x \\@<!---->team \\#<!---->1"
        );
        assert_eq!(
            escape("<b>*a*</b>\n# b"),
            "\\<b\\>\\*a\\*\\</b\\>⏎\\#<!----> b"
        );
    }

    #[test]
    fn a_fence_is_longer_than_what_it_holds() {
        assert_eq!(inline_code("a``b"), "```a``b```");
        assert_eq!(inline_code("`"), "`` ` ``");
        let mut out = Vec::new();
        write_code_block("", &["````".to_owned()], &mut out).unwrap();
        assert_eq!(
            String::from_utf8(out).unwrap(),
            "`````text\n````\n`````\n\n"
        );
    }
}
