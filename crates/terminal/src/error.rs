//! Errors that the user can act on, and messages on standard error.

use crate::Printable;
use crate::exit::ExitCode;
use std::fmt;
use std::io::Write as _;
use std::path::Path;

/// An error that is printed as one line after "swarm-doctor: ". Its text may hold names from a bundle or a configuration
/// file, so its control characters are escaped.
#[derive(Debug)]
pub struct ExpectedError {
    text: Printable,
    exit: ExitCode,
}

impl ExpectedError {
    /// The command line or a file that it names is wrong.
    pub fn usage(text: impl AsRef<str>) -> Self {
        Self {
            text: Printable::line(text.as_ref()),
            exit: ExitCode::Usage,
        }
    }

    /// A fix is not allowed or not possible.
    pub fn refused(text: String) -> Self {
        Self {
            text: Printable::line(&text),
            exit: ExitCode::Refused,
        }
    }

    /// A signal has ended a fix. `exit` is the code of that signal.
    pub fn interrupted(what: &str, exit: ExitCode) -> Self {
        Self {
            text: Printable::new(what),
            exit,
        }
    }

    /// A file could not be read or written.
    pub fn file(doing: &str, path: &Path, error: &std::io::Error) -> Self {
        Self::usage(format!("cannot {doing} {}: {error}", path.display()))
    }

    /// A bundle is damaged or of an unknown format.
    pub fn bundle(path: &Path, what: &str) -> Self {
        Self::usage(format!("cannot read the bundle {}: {what}", path.display()))
    }

    pub fn exit(&self) -> ExitCode {
        self.exit
    }
}

impl std::error::Error for ExpectedError {}

impl fmt::Display for ExpectedError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.text.fmt(f)
    }
}

/// Writes a message to standard error. A failure is ignored, because there is nowhere to report it.
pub fn notice(text: &str) {
    let text = Printable::new(text.trim_end());
    let _ = writeln!(std::io::stderr(), "swarm-doctor: {text}");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_cannot_steer_the_terminal() {
        let error = ExpectedError::bundle(
            Path::new("a\u{1b}[2J.tar.zst"),
            "host \"\u{9b}31m\u{202e}\"",
        );
        let shown = error.to_string();
        assert_eq!(
            shown,
            "cannot read the bundle a\\u{1b}[2J.tar.zst: host \"\\u{9b}31m\\u{202e}\""
        );
    }
}
