//! A line on standard error while a run takes long.

use crate::text::{clean, cut};
use std::io::{self, IsTerminal, Write};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

/// Shorter runs show nothing.
const INITIAL_DELAY: Duration = Duration::from_millis(500);
/// A longer text would wrap on a narrow terminal, and a wrapped line cannot be removed.
const MAX_STAGE_COLUMNS: usize = 48;
/// Returns the cursor to the start of the line and erases the line.
const CLEAR_LINE: &str = "\r\x1b[2K";
/// How often the line is updated.
const REDRAW_INTERVAL: Duration = Duration::from_millis(250);

/// A line on standard error with the current stage. It is removed when this is dropped.
#[derive(Debug)]
pub struct Progress {
    line: Option<Line>,
}

#[derive(Debug)]
struct Line {
    stage: Sender<String>,
    thread: JoinHandle<()>,
}

impl Progress {
    /// Starts the line if it is `wanted` and standard error is a terminal.
    pub fn start(wanted: bool, stage: &str) -> Self {
        // The debug log also goes to standard error, where the line would overwrite it.
        if wanted && io::stderr().is_terminal() && !tracing::enabled!(tracing::Level::DEBUG) {
            Self::spawn(io::stderr(), INITIAL_DELAY, stage)
        } else {
            Self { line: None }
        }
    }

    /// Changes the stage.
    pub fn stage(&self, stage: &str) {
        if let Some(line) = &self.line {
            // Sending fails only if the thread has ended after a write error, and then there is no line to update.
            let _ = line.stage.send(stage.to_owned());
        }
    }

    fn spawn(out: impl Write + Send + 'static, initial_delay: Duration, stage: &str) -> Self {
        let (sender, stages) = channel();
        let stage = stage.to_owned();
        // If the thread cannot be started, the run continues without a progress line.
        let thread = thread::Builder::new()
            .name("progress".into())
            .spawn(move || redraw_until_dropped(out, initial_delay, stage, &stages));
        Self {
            line: thread.ok().map(|thread| Line {
                stage: sender,
                thread,
            }),
        }
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        if let Some(Line { stage, thread }) = self.line.take() {
            // Closing the channel makes the thread end.
            drop(stage);
            // Waits, so that the line is removed before the report is written.
            let _ = thread.join();
        }
    }
}

/// Writes the line until the sender is dropped. A write error ends it silently.
fn redraw_until_dropped(
    mut out: impl Write,
    initial_delay: Duration,
    mut stage: String,
    stages: &Receiver<String>,
) {
    let start = Instant::now();
    let mut is_shown = false;
    loop {
        let wait = if is_shown {
            REDRAW_INTERVAL
        } else {
            initial_delay.saturating_sub(start.elapsed())
        };
        match stages.recv_timeout(wait) {
            Ok(next) => stage = next,
            Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) => break,
        }

        if start.elapsed() >= initial_delay {
            let ascii_only = true;
            let stage = clean(&stage, ascii_only);
            let stage = cut(&stage, MAX_STAGE_COLUMNS, ascii_only);
            let line = format!(
                "{CLEAR_LINE}swarm-doctor: {stage} ({} s)",
                start.elapsed().as_secs()
            );
            is_shown = true;
            if out
                .write_all(line.as_bytes())
                .and_then(|()| out.flush())
                .is_err()
            {
                return;
            }
        }
    }

    if is_shown {
        let _ = out
            .write_all(CLEAR_LINE.as_bytes())
            .and_then(|()| out.flush());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::{Arc, Mutex};

    #[derive(Clone, Default)]
    struct Screen(Arc<Mutex<Vec<u8>>>);

    impl Write for Screen {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            self.0.lock().unwrap().extend_from_slice(bytes);
            Ok(bytes.len())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    impl Screen {
        fn text(&self) -> String {
            String::from_utf8(self.0.lock().unwrap().clone()).unwrap()
        }
    }

    #[test]
    fn a_quick_run_shows_nothing() {
        let screen = Screen::default();
        drop(Progress::spawn(
            screen.clone(),
            Duration::from_secs(60),
            "examining",
        ));
        assert_eq!(screen.text(), "");
    }

    #[test]
    fn a_slow_run_shows_a_line_that_is_removed_at_the_end() {
        let screen = Screen::default();
        let progress = Progress::spawn(screen.clone(), Duration::ZERO, "examining");
        progress.stage("probing 3 peers");
        while !screen.text().contains("probing 3 peers") {
            thread::sleep(Duration::from_millis(5));
        }
        drop(progress);
        let text = screen.text();
        assert!(text.ends_with("\r\u{1b}[2K"), "{text:?}");
        assert!(!text.contains('\n'), "{text:?}");
    }
}
