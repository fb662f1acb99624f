//! Messages and questions while a command runs.

use super::writer::{Indent, ReportWriter, Span, Style};
use super::{Printable, Terminal};
use nix::sys::termios::{LocalFlags, SetArg, Termios, tcgetattr, tcsetattr};
use std::io::{self, BufRead as _, Write};

/// Writes messages for a person.
#[derive(Clone)]
pub struct Console {
    terminal: Terminal,
    stream: Stream,
}

/// The stream for messages. A machine-readable report needs standard output for itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stream {
    Output,
    Error,
    Discard,
}

/// The kind of a message, which gives its colour.
#[derive(Clone, Copy, Debug)]
pub enum MessageKind {
    Good,
    Bad,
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
    pub fn new(terminal: Terminal, stream: Stream) -> Self {
        Self { terminal, stream }
    }

    /// Lets `write` format text, and prints the result at once.
    pub fn write(&self, write: impl FnOnce(&mut ReportWriter<'_>) -> io::Result<()>) {
        let mut text = Vec::new();
        // Writing into memory cannot fail.
        let _ = write(&mut ReportWriter::new(&mut text, self.terminal));
        // A message that cannot be printed must not stop the work.
        let _ = self.print(&text);
    }

    fn print(&self, text: &[u8]) -> io::Result<()> {
        match self.stream {
            Stream::Discard => Ok(()),
            Stream::Error => io::stderr().write_all(text),
            Stream::Output => {
                io::stdout().write_all(text)?;
                io::stdout().flush()
            }
        }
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

    /// Writes indented lines without wrapping them, so that they can be copied.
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
        let _ = write!(out, "{question} ").and_then(|()| out.flush());

        tokio::task::spawn_blocking(read_answer).await.ok()?
    }

    /// Asks for a secret, which is not shown while it is typed.
    pub async fn secret(&self, question: &str) -> Option<String> {
        let hidden = EchoOff::begin()?;
        let answer = self.ask(question).await;
        drop(hidden);
        // The line break that ended the answer was not shown either.
        let _ = writeln!(io::stderr());
        answer
    }
}

fn read_answer() -> Option<String> {
    let mut line = String::new();
    let length = io::stdin().lock().read_line(&mut line).ok()?;
    (length > 0).then(|| line.trim().to_owned())
}

/// Turns off the terminal's echo, and restores the saved settings when it is dropped.
struct EchoOff(Termios);

impl EchoOff {
    fn begin() -> Option<Self> {
        let shown = tcgetattr(io::stdin()).ok()?;
        let mut hidden = shown.clone();
        hidden.local_flags.remove(LocalFlags::ECHO);
        tcsetattr(io::stdin(), SetArg::TCSAFLUSH, &hidden).ok()?;
        Some(Self(shown))
    }
}

impl Drop for EchoOff {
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
