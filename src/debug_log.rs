//! The log that `--debug` writes to standard error.
//!
//! Events carry names, addresses, times and outcomes. They must not carry a setting, the path of a URL or the output of a
//! program, because redaction only knows secrets by their shape.

use std::io::{self, Write};
use swarm_redaction::redact_output;
use swarm_terminal::Printable;
use tracing::Level;
use tracing_subscriber::filter::Targets;
use tracing_subscriber::fmt::{self, time};
use tracing_subscriber::prelude::*;

/// Starts the log, unless the process already has a subscriber.
pub fn start() {
    // Only our own crates may log, because libraries log whole requests with their headers.
    let own_crates = Targets::new().with_target("swarm_", Level::DEBUG);
    let lines = fmt::layer()
        .with_timer(time::uptime())
        .with_level(false)
        .with_target(false)
        .log_internal_errors(false)
        .with_writer(|| Redacting(io::stderr()));

    let _ = tracing_subscriber::registry()
        .with(lines)
        .with(own_crates)
        .try_init();
}

/// Writes an event as one line, without secrets and control characters. The subscriber passes each event in a single call.
struct Redacting<W>(W);

impl<W: Write> Write for Redacting<W> {
    fn write(&mut self, event: &[u8]) -> io::Result<usize> {
        let line = redact_output(&String::from_utf8_lossy(event))
            .trim_end()
            .replace('\n', " ");
        self.0
            .write_all(format!("{}\n", Printable::new(&line)).as_bytes())?;
        Ok(event.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_event_is_one_line_without_secrets_or_escapes() {
        let mut writer = Redacting(Vec::new());
        writer
            .write_all(b"refused: SWMTKN-1-abc-planted\n\x1b[2Jat https://bob:planted@db/\n")
            .unwrap();
        let text = String::from_utf8(writer.0).unwrap();
        assert!(
            text.starts_with("refused: ") && text.ends_with("@db/\n"),
            "{text}"
        );
        assert!(
            !text.contains("planted") && !text.contains('\x1b') && text.lines().count() == 1,
            "{text}"
        );
    }
}
