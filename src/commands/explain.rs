//! The command `explain`: whether its argument is a check, a file or a text, and the answer for a text.

use super::files;
use super::{info, print};
use crate::cli::When;
use crate::policy::Policy;
use crate::report;
use crate::report::{Format as _, Human, Page};
use std::io::{self, IsTerminal as _};
use std::path::{Path, PathBuf};
use swarm_catalogue::KnownErrors;
use swarm_diagnosis::explain::{self, Explained};
use swarm_diagnosis::files::FileKind;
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
        return explain_file(text, errors);
    }
    let is_path = is_word
        && (text.starts_with(['/', '.'])
            || path
                .extension()
                .is_some_and(|it| it == "log" || it == "txt"));
    if is_path || path.exists() && !(path.is_dir() && no_check.is_some()) {
        return explain_file(text, errors);
    }
    match (explain::explain(text.as_bytes(), errors), no_check) {
        (Ok(explained), _) if !explained.answers.is_empty() => show(&explained),
        (_, Some(error)) => Err(error),
        (explained, None) => show(&explained?),
    }
}

/// A configuration gets the report of `run FILE`. Like every answer of `explain`, it ends with 0.
fn explain_file(path: &str, errors: KnownErrors) -> Result<ExitCode, ExpectedError> {
    let content = files::read(path)?;
    let is_configuration = FileKind::recognise(Path::new(path), &content).is_some();

    // A paste often has a configuration, and below it the error that it caused.
    if !is_configuration || path == "-" {
        let explained = explain::explain(&content, errors)?;
        if !is_configuration || !explained.answers.is_empty() {
            return show(&explained);
        }
    }

    let diagnosis = super::block_on(files::examine(path, content, &Policy::default()))?;
    let page = Page {
        terminal: Terminal::stdout(When::Auto),
        ..Page::PLAIN
    };
    print(|out| Human { page }.render(&diagnosis, out))
}

fn show(explained: &Explained) -> Result<ExitCode, ExpectedError> {
    print(|out| report::paste(explained, Terminal::stdout(When::Auto), out))
}
