//! Messages and questions while a command runs.

use super::writer::{Indent, ReportWriter, Span, Style};
use super::{Printable, Terminal};
use nix::sys::termios::{LocalFlags, SetArg, Termios, tcgetattr, tcsetattr};
use std::io::{self, BufRead as _, Write};

/// Writes messages for a person.
pub struct Console {
    terminal: Terminal,
    stream: Stream,
}

/// Where messages go. A report for programs has standard output to itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stream {
    /// Standard output.
    Output,
    /// Standard error.
    Error,
    /// Nowhere.
    Discard,
}

/// The kind of a message, which gives its colour.
#[derive(Clone, Copy, Debug)]
pub enum MessageKind {
    /// Something is as it should be.
    Good,
    /// Something is not as it should be.
    Bad,
    /// Neither.
    Plain,
}

/// Starts a new line before a sentence that would not fit, so that the terminal breaks no word.
fn break_between_sentences(text: &str, width: usize) -> String {
    let mut sentences = text
        .split_inclusive("? ")
        .flat_map(|part| part.split_inclusive(". "));
    let mut broken = sentences.next().unwrap_or_default().to_owned();
    for sentence in sentences {
        let used = broken.lines().last().unwrap_or_default().chars().count();
        if used + sentence.chars().count() >= width {
            broken.push('\n');
        }
        broken.push_str(sentence);
    }
    broken
}

impl Console {
    /// A console on one of the standard streams.
    pub fn new(terminal: Terminal, stream: Stream) -> Self {
        Self { terminal, stream }
    }

    /// Writes through a writer.
    pub fn write(&self, write: impl FnOnce(&mut ReportWriter<'_>) -> io::Result<()>) {
        let mut text = Vec::new();
        // Writing into memory cannot fail, and an unread message must not stop the work.
        drop(write(&mut ReportWriter::new(&mut text, self.terminal)));
        drop(match self.stream {
            Stream::Discard => Ok(()),
            Stream::Error => io::stderr().write_all(&text),
            Stream::Output => io::stdout()
                .write_all(&text)
                .and_then(|()| io::stdout().flush()),
        });
    }

    /// Writes one message.
    pub fn say(&self, kind: MessageKind, text: &str) {
        let style = match kind {
            MessageKind::Good => Style::Green,
            MessageKind::Bad => Style::Red,
            MessageKind::Plain => Style::Plain,
        };
        self.write(|writer| writer.flow(Indent(0, 2), &[Span::new(style, text)]));
    }

    /// Writes lines, never wrapped.
    pub fn lines(&self, lines: &[String]) {
        self.write(|writer| {
            lines
                .iter()
                .try_for_each(|line| writer.line(4, Style::Cyan, line))
        });
    }

    /// Asks a question and returns the answer without surrounding blanks, or `None` at the end of the input. The wait
    /// can be interrupted.
    pub async fn ask(&self, question: &str) -> Option<String> {
        let mut out = io::stderr();
        let question = break_between_sentences(question, self.terminal.width.into());
        let question = Printable::new(&question);
        drop(write!(out, "{question} ").and_then(|()| out.flush()));
        let answer = tokio::task::spawn_blocking(|| {
            let mut line = String::new();
            let read = io::stdin().lock().read_line(&mut line);
            read.is_ok_and(|length| length > 0)
                .then(|| line.trim().to_owned())
        });
        answer.await.ok()?
    }

    /// Asks for a secret, which is not shown while it is typed.
    pub async fn secret(&self, question: &str) -> Option<String> {
        let hidden = Hidden::begin()?;
        let answer = self.ask(question).await;
        drop(hidden);
        // The line break that ended the answer was not shown either.
        drop(writeln!(io::stderr()));
        answer
    }
}

/// The terminal does not show what is typed until this is dropped.
struct Hidden(Termios);

impl Hidden {
    fn begin() -> Option<Self> {
        let shown = tcgetattr(io::stdin()).ok()?;
        let mut hidden = shown.clone();
        hidden.local_flags.remove(LocalFlags::ECHO);
        tcsetattr(io::stdin(), SetArg::TCSAFLUSH, &hidden).ok()?;
        Some(Self(shown))
    }
}

impl Drop for Hidden {
    fn drop(&mut self) {
        // A terminal that is gone shows nothing anyway.
        tcsetattr(io::stdin(), SetArg::TCSAFLUSH, &self.0).ok();
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_long_question_is_broken_between_its_sentences() {
        let question = "Is 192.0.2.2 gone? Its tasks restart. Type node1 to confirm";
        assert_eq!(super::break_between_sentences(question, 80), question);
        assert_eq!(
            super::break_between_sentences(question, 40),
            "Is 192.0.2.2 gone? Its tasks restart. \nType node1 to confirm"
        );
    }
}
