//! The episodes of the last day: a strip from the first one to now, and a list.

use std::io::{self, Write};
use swarm_diagnosis::timeline::{Episode, Timeline};
use swarm_facts::Timestamp;
use swarm_terminal::text::{escape_markup, utc};

/// How many of the last episodes are shown.
const MAX_SHOWN: usize = 30;
/// The least width of a bar in percent of the strip, so that a short episode is still visible.
const MIN_BAR_PERCENT: f64 = 0.5;

pub(super) fn write(timeline: Option<&Timeline>, out: &mut dyn Write) -> io::Result<()> {
    let Some(Timeline {
        window, episodes, ..
    }) = timeline
    else {
        return Ok(());
    };
    let left_out = episodes.len().saturating_sub(MAX_SHOWN);
    let episodes = &episodes[left_out..];
    // The strip begins with the first episode, or with the time window if that episode began earlier.
    let Some(from) = episodes.first().map(|first| first.start.max(window.since)) else {
        return Ok(());
    };

    writeln!(out, "<section>\n<h2>What happened</h2>")?;
    write_strip(episodes, from, window.until, out)?;
    writeln!(
        out,
        "<p class=\"facts\">{} to {}</p>\n<ul>",
        utc(from),
        utc(window.until)
    )?;
    for episode in episodes {
        write_list_item(episode, out)?;
    }

    let more = if left_out > 0 {
        format!("{left_out} earlier episodes, ")
    } else {
        String::new()
    };
    writeln!(
        out,
        "</ul>\n<p><code>swarm-doctor timeline</code> shows {more}the evidence and the holes in the logs.</p>\n</section>"
    )
}

/// Draws each episode as a bar on a time axis.
fn write_strip(
    episodes: &[Episode],
    from: Timestamp,
    until: Timestamp,
    out: &mut dyn Write,
) -> io::Result<()> {
    let total_seconds = until.duration_since(from).as_secs_f64().max(1.0);
    let percent = |time: Timestamp| {
        (100.0 * time.duration_since(from).as_secs_f64() / total_seconds)
            .clamp(0.0, 100.0 - MIN_BAR_PERCENT)
    };

    writeln!(
        out,
        r#"<div aria-hidden="true" style="position:relative;height:1.5rem;background:var(--code)">"#
    )?;
    for episode in episodes {
        let left = percent(episode.start);
        let width = (percent(episode.end.unwrap_or(until)) - left).max(MIN_BAR_PERCENT);
        let tone = if episode.kind.is_failure() {
            "warn"
        } else {
            "info"
        };
        let style = format!(
            "position:absolute;height:100%;left:{left:.2}%;width:{width:.2}%;background:var(--{tone})"
        );
        writeln!(
            out,
            r#"<span title="{}" style="{style}"></span>"#,
            escape_markup(&episode.what)
        )?;
    }
    writeln!(out, "</div>")
}

fn write_list_item(episode: &Episode, out: &mut dyn Write) -> io::Result<()> {
    let end = episode.end.map_or("onwards".to_owned(), |end| {
        end.strftime("to %T").to_string()
    });
    let cause = episode
        .cause
        .as_ref()
        .map(|cause| format!(" ({cause})"))
        .unwrap_or_default();
    let mut parts = vec![format!("{}{cause}", episode.what)];
    parts.extend_from_slice(&episode.effects);
    let text = escape_markup(&parts.join("; "));

    writeln!(
        out,
        "<li><strong>{} {end}</strong> <bdi>{text}</bdi></li>",
        episode.start.strftime("%T")
    )
}
