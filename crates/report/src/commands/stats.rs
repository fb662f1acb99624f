//! How long a run took: each kind of fact, and each check.

use std::cmp::Reverse;
use std::io;
use std::time::Duration;
use swarm_diagnosis::judge::Diagnosis;
use swarm_terminal::Console;
use swarm_terminal::text::count;
use swarm_terminal::writer::{Indent, ReportWriter, Span, Style};

/// Checks that took less are counted together.
const MIN_LISTED_TIME: Duration = Duration::from_micros(100);

/// Writes how long each kind of fact and each check took, the longest first.
pub fn stats(diagnosis: &Diagnosis, console: &Console) {
    console.write(|writer| write(writer, diagnosis));
}

fn write(writer: &mut ReportWriter<'_>, diagnosis: &Diagnosis) -> io::Result<()> {
    write_collection_times(writer, diagnosis)?;
    write_probe_counts(writer, diagnosis)?;
    write_check_times(writer, diagnosis)
}

fn write_collection_times(writer: &mut ReportWriter<'_>, diagnosis: &Diagnosis) -> io::Result<()> {
    let text = format!(
        "{} ms, in parallel; a kind of fact waits for those it depends on",
        diagnosis.header.took_ms
    );
    writer.flow(
        Indent(0, 2),
        &[Span::new(Style::Bold, "Collected in "), Span::plain(text)],
    )?;

    let mut kinds: Vec<_> = diagnosis.collected.iter().collect();
    kinds.sort_by_key(|(kind, took)| (Reverse(**took), **kind));
    for (kind, took) in kinds {
        write_time(writer, *took, kind.name())?;
    }
    Ok(())
}

fn write_probe_counts(writer: &mut ReportWriter<'_>, diagnosis: &Diagnosis) -> io::Result<()> {
    let echoes_per_peer: Vec<u32> = diagnosis
        .header
        .peers
        .iter()
        .filter_map(|peer| peer.echoes)
        .collect();
    if let Some(most) = echoes_per_peer.iter().max() {
        let text = format!(
            "{} to {}, at most {most} to one",
            count(
                usize::try_from(echoes_per_peer.iter().sum::<u32>()).unwrap_or(usize::MAX),
                "packet"
            ),
            count(echoes_per_peer.len(), "other node")
        );
        writer.flow(
            Indent(0, 2),
            &[
                Span::new(Style::Bold, "Overlay probes: "),
                Span::plain(text),
            ],
        )?;
    }
    Ok(())
}

fn write_check_times(writer: &mut ReportWriter<'_>, diagnosis: &Diagnosis) -> io::Result<()> {
    let total: Duration = diagnosis.verdicts.iter().map(|verdict| verdict.took).sum();
    writer.blank()?;
    writer.flow(
        Indent(0, 2),
        &[
            Span::new(Style::Bold, "Checks ran in "),
            Span::plain(format_millis(total).trim_start().to_owned()),
        ],
    )?;

    let (mut slow, fast): (Vec<_>, Vec<_>) = diagnosis
        .verdicts
        .iter()
        .partition(|verdict| verdict.took >= MIN_LISTED_TIME);
    slow.sort_by_key(|verdict| Reverse(verdict.took));
    for verdict in slow {
        write_time(writer, verdict.took, &verdict.check)?;
    }

    let rest = fast.iter().map(|verdict| verdict.took).sum();
    write_time(
        writer,
        rest,
        &format!(
            "{}, less than 0.1 ms each",
            count(fast.len(), "other check")
        ),
    )
}

fn write_time(writer: &mut ReportWriter<'_>, took: Duration, what: &str) -> io::Result<()> {
    writer.line(2, Style::Plain, &format!("{}  {what}", format_millis(took)))
}

fn format_millis(took: Duration) -> String {
    format!("{:>8.1} ms", took.as_secs_f64() * 1000.0)
}
