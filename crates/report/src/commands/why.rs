//! The answer of `why`: one line for each hop, then the cause and its remedy.
//!
//! A hop is one thing that must hold for the answer to be "it works". A lead is a possible cause that nothing confirms.

use crate::machine::json::{self, finding::JsonFinding};
use crate::parts::evidence;
use serde::Serialize;
use std::io::{self, Write};
use swarm_diagnosis::why::Explanation;
use swarm_diagnosis::why::State;
use swarm_facts::NodeName;
use swarm_facts::Timestamp;
use swarm_model::Severity;
use swarm_model::conditions::Observation;
use swarm_terminal::Terminal;
use swarm_terminal::text::{columns, count};
use swarm_terminal::writer::{Indent, ReportWriter, Span, Style, Symbol};

/// The widest that the column of statements gets.
const MAX_COLUMN: usize = 36;

/// How the answer for people differs from the plain one.
#[derive(Clone, Copy, Debug, Default)]
pub struct Detail {
    /// Whether the note is the verdict on a deployment, which comes last.
    pub ends_with_note: bool,
    /// The time of the run, if each cause is to be shown with its evidence.
    pub evidence_as_of: Option<Timestamp>,
}

/// Writes the answer for people.
pub fn text(answer: &Explanation, terminal: Terminal, out: &mut dyn Write) -> io::Result<()> {
    text_in_detail(answer, Detail::default(), terminal, out)
}

/// Like [`text`], with a choice of what is shown.
#[doc(hidden)]
pub fn text_in_detail(
    answer: &Explanation,
    detail: Detail,
    terminal: Terminal,
    out: &mut dyn Write,
) -> io::Result<()> {
    let writer = &mut ReportWriter::new(out, terminal);
    let note = answer.note.as_deref();
    write_hops(writer, answer)?;
    if let Some(note) = note.filter(|_| !detail.ends_with_note) {
        writer.flow(Indent(0, 2), &[Span::new(Style::Faint, note)])?;
    }
    write_causes(writer, answer, detail.evidence_as_of)?;
    write_leads(writer, answer)?;
    suggest_all_nodes(writer, answer)?;
    if let Some(verdict) = note.filter(|_| detail.ends_with_note) {
        writer.blank()?;
        writer.flow(Indent(0, 2), &[Span::plain(verdict)])?;
    }
    if !answer.way_back.is_empty() {
        writer.flow(
            Indent(0, 2),
            &[Span::new(
                Style::Bold,
                "To bring the whole release back, run these once, in place of any rollback above:",
            )],
        )?;
    }
    for command in &answer.way_back {
        writer.whole(&[Span::plain(format!("  {command}"))])?;
    }
    Ok(())
}

fn write_hops(writer: &mut ReportWriter<'_>, answer: &Explanation) -> io::Result<()> {
    let width = answer
        .hops
        .iter()
        .map(|hop| columns(hop.text()))
        .max()
        .unwrap_or(0)
        .min(MAX_COLUMN);
    let first_cause = answer.causes.first().map(|cause| &cause.finding);

    for hop in &answer.hops {
        let (style, symbol) = match hop.state {
            State::Holds => (Style::Green, Symbol::Healthy),
            State::Unknown => (Style::Yellow, Symbol::Unknown),
            State::Broken => (Style::Red, Symbol::Severity(Severity::Error)),
        };
        let mut spans = vec![
            Span::new(style, writer.symbol(symbol)),
            Span::plain(format!(" {}", hop.text())),
        ];

        let repeats_cause = first_cause.is_some_and(|finding| hop.is_broken_by(finding));
        let detail = if repeats_cause {
            "see the cause below"
        } else {
            hop.detail.as_str()
        };
        if !detail.is_empty() {
            spans.push(Span::solid(
                Style::Plain,
                " ".repeat(width.saturating_sub(columns(hop.text())) + 2),
            ));
            spans.push(Span::plain(detail));
        }
        // Wrapped lines start below the detail: after the symbol, a space, the statement and two spaces.
        writer.flow(Indent(0, width + 4), &spans)?;
    }
    Ok(())
}

/// Writes the first cause, or all of them if their evidence is wanted.
fn write_causes(
    writer: &mut ReportWriter<'_>,
    answer: &Explanation,
    evidence_as_of: Option<Timestamp>,
) -> io::Result<()> {
    let shown = evidence_as_of.map_or(1, |_| answer.causes.len());
    for cause in answer.causes.iter().take(shown) {
        let finding = &cause.finding;
        writer.blank()?;
        writer.flow(
            Indent(0, 2),
            &[Span::new(
                Style::Bold,
                format!("Cause: {}", finding.summary),
            )],
        )?;
        if let Some(taken) = evidence_as_of {
            for piece in finding.evidence() {
                let origin = format!("{}: ", evidence::origin(piece, taken));
                let text = Span::plain(evidence::text(piece));
                writer.flow(Indent(2, 4), &[Span::new(Style::Faint, origin), text])?;
            }
        }
        if let Some(remedy) = &finding.remedy {
            crate::parts::remedy::write(writer, 0, remedy)?;
        }
    }

    let more = answer.causes.len().saturating_sub(shown);
    if more > 0 {
        writer.flow(
            Indent(0, 2),
            &[Span::plain(format!(
                "`swarm-doctor run` shows {} too.",
                count(more, "other cause")
            ))],
        )?;
    }
    Ok(())
}

/// Writes the leads of the first cause. If no cause was found, the answer may name a suspect instead, which is the service to
/// look at next and has its own leads.
fn write_leads(writer: &mut ReportWriter<'_>, answer: &Explanation) -> io::Result<()> {
    if let Some(suspect) = &answer.suspect {
        writer.blank()?;
        let verdict = if answer.state() != State::Broken && answer.causes.is_empty() {
            "No fault was found"
        } else {
            "The exact cause is not known"
        };
        let has_working_hop = answer.hops.iter().any(|hop| hop.state == State::Holds);
        let excluded = if has_working_hop {
            "; each line with a tick was seen to work"
        } else {
            ""
        };
        writer.flow(
            Indent(0, 2),
            &[Span::plain(format!("{verdict}{excluded}."))],
        )?;
        crate::parts::leads::write_list(writer, 0, &answer.leads)?;
        crate::parts::leads::suggest_show_command(writer, 0, suspect)?;
    } else if let Some(cause) = answer.causes.first() {
        crate::parts::leads::write_list(writer, 0, &cause.finding.leads)?;
    }
    Ok(())
}

/// Suggests `--all-nodes` if another node may show more.
fn suggest_all_nodes(writer: &mut ReportWriter<'_>, answer: &Explanation) -> io::Result<()> {
    if let Some(node) = answer.elsewhere.first() {
        writer.blank()?;
        writer.flow(
            Indent(0, 2),
            &[Span::plain(format!(
                "{node} may show more. If this answer is not enough, ask all nodes:"
            ))],
        )?;
        // Part of the question was masked, so it would not work in a command.
        let question = if answer.is_masked {
            "THE_SAME_URL"
        } else {
            &answer.question
        };
        writer.line(
            2,
            Style::Cyan,
            &format!(
                "{} why {question} --all-nodes",
                swarm_terminal::own_command()
            ),
        )?;
    }
    Ok(())
}

#[derive(Serialize)]
struct Document<'a> {
    schema: &'static str,
    question: &'a str,
    state: &'static str,
    hops: Vec<JsonHop<'a>>,
    findings: Vec<JsonFinding<'a>>,
    elsewhere: &'a [NodeName],
    suspect: Option<&'a str>,
    leads: &'a [String],
    #[serde(skip_serializing_if = "Option::is_none")]
    note: Option<&'a str>,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    way_back: &'a [String],
}

#[derive(Serialize)]
struct JsonHop<'a> {
    state: &'static str,
    what: &'a str,
    detail: &'a str,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    observations: Vec<JsonObservation<'a>>,
}

#[derive(Serialize)]
struct JsonObservation<'a> {
    condition: &'static str,
    subject: String,
    evidence: &'a str,
    vantage: &'a NodeName,
    at: Timestamp,
}

fn json_observation(observation: &Observation) -> JsonObservation<'_> {
    let Observation {
        condition,
        subject,
        evidence,
        vantage,
        at,
        ..
    } = observation;
    JsonObservation {
        condition: condition.text(),
        subject: subject.to_string(),
        evidence,
        vantage,
        at: *at,
    }
}

fn state_name(state: State) -> &'static str {
    match state {
        State::Holds => "holds",
        State::Unknown => "unknown",
        State::Broken => "broken",
    }
}

/// Writes the answer for programs. Its findings have the form of those in a report.
pub fn json(answer: &Explanation, out: &mut dyn Write) -> io::Result<()> {
    let document = Document {
        schema: "swarm-doctor.why/v1",
        question: &answer.question,
        state: state_name(answer.state()),
        hops: answer
            .hops
            .iter()
            .map(|hop| JsonHop {
                state: state_name(hop.state),
                what: &hop.what,
                detail: &hop.detail,
                observations: hop.observations.iter().map(json_observation).collect(),
            })
            .collect(),
        findings: answer
            .causes
            .iter()
            .map(json::finding::json_cause)
            .collect(),
        elsewhere: &answer.elsewhere,
        suspect: answer.suspect.as_deref(),
        leads: &answer.leads,
        note: answer.note.as_deref(),
        way_back: &answer.way_back,
    };
    json::write_pretty(&document, out)
}
