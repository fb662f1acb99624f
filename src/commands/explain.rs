//! The command `explain`: whether its argument is a check, a file or a text, and the answer for a text.

use super::{info, print};
use crate::cli::When;
use crate::report;
use std::io::{self, IsTerminal as _};
use std::path::{Path, PathBuf};
use swarm_catalogue::KnownErrors;
use swarm_diagnosis::explain::{self, Explained};
use swarm_os::input;
use swarm_terminal::Terminal;
use swarm_terminal::error::ExpectedError;
use swarm_terminal::exit::ExitCode;

/// Explains a check, or else a text. With `--log` it is never a check.
pub(super) fn explain(
    what: Option<&str>,
    log: Option<&str>,
    folders: &[PathBuf],
) -> Result<ExitCode, ExpectedError> {
    let text = match what.or(log) {
        Some(text) => text,
        None if io::stdin().is_terminal() => {
            let usage =
                "name a check, a message in quotes or a file; with - it reads standard input";
            return Err(ExpectedError::usage(usage));
        }
        None => "-",
    };
    let catalogue = info::loaded(folders)?;
    let errors = catalogue.errors;
    let is_word = text != "-" && !text.contains(char::is_whitespace);
    let maybe_check = if is_word {
        what.map(|id| info::explain(id, &catalogue))
    } else {
        None
    };
    let no_check = match maybe_check {
        Some(Ok(code)) => return Ok(code),
        Some(Err(error)) => Some(error),
        None => None,
    };
    let path = Path::new(text);
    if text == "-" {
        return of_bytes(
            input::PASTE.read(io::stdin().lock()),
            "standard input",
            errors,
        );
    }
    let is_path = is_word
        && (text.starts_with(['/', '.'])
            || path
                .extension()
                .is_some_and(|it| it == "log" || it == "txt"));
    if is_path || path.exists() && !(path.is_dir() && no_check.is_some()) {
        return of_bytes(input::PASTE.bytes(path), text, errors);
    }
    match (explain::explain(text.as_bytes(), errors), no_check) {
        (Ok(explained), _) if !explained.answers.is_empty() => show(&explained),
        (_, Some(error)) => Err(error),
        (explained, None) => show(&explained?),
    }
}

fn of_bytes(
    read: io::Result<Vec<u8>>,
    source: &str,
    errors: KnownErrors,
) -> Result<ExitCode, ExpectedError> {
    let bytes = read.map_err(|error| {
        // An error without a number is that of the limit.
        let hint = if error.raw_os_error().is_none() {
            "; pass its end, as with tail -n 20000"
        } else {
            ""
        };
        ExpectedError::usage(format!("cannot read {source}: {error}{hint}"))
    })?;
    show(&explain::explain(&bytes, errors)?)
}

fn show(explained: &Explained) -> Result<ExitCode, ExpectedError> {
    print(|out| report::paste(explained, Terminal::stdout(When::Auto), out))
}
