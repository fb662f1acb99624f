//! `explain`: works out whether its argument is a check, a file or an error message, and explains it.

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
pub(super) fn execute(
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

    let catalogue = info::load_catalogue(folders)?;
    let errors = catalogue.errors;
    if text == "-" {
        return explain_file(text, errors);
    }

    // One word is first tried as a check. The error is kept, because it has the most useful suggestion if the word turns out
    // to be neither a file nor a known message.
    let mut unknown_check = None;
    let is_from_log_option = what.is_none();
    if !is_from_log_option && is_one_word(text) {
        match info::explain_check(text, &catalogue) {
            Ok(code) => return Ok(code),
            Err(error) => unknown_check = Some(error),
        }
    }

    // A folder may happen to have the name of a mistyped check.
    let path = Path::new(text);
    let is_unrelated_folder = path.is_dir() && unknown_check.is_some();
    if looks_like_path(text) || (path.exists() && !is_unrelated_folder) {
        return explain_file(text, errors);
    }

    match (explain::explain(text.as_bytes(), errors), unknown_check) {
        (Ok(explained), _) if !explained.answers.is_empty() => print_explanation(&explained),
        (_, Some(error)) => Err(error),
        (explained, None) => print_explanation(&explained?),
    }
}

fn is_one_word(text: &str) -> bool {
    !text.contains(char::is_whitespace)
}

fn looks_like_path(text: &str) -> bool {
    let extension = Path::new(text).extension().unwrap_or_default();
    is_one_word(text) && (text.starts_with(['/', '.']) || extension == "log" || extension == "txt")
}

/// Explains the errors in a file. A configuration file gets the report of `run FILE` instead, but the exit code is still 0.
fn explain_file(path: &str, errors: KnownErrors) -> Result<ExitCode, ExpectedError> {
    let content = files::read_file_or_stdin(path)?;
    let is_configuration = FileKind::recognise(Path::new(path), &content).is_some();

    if !is_configuration {
        return print_explanation(&explain::explain(&content, errors)?);
    }

    // A paste on standard input often has a configuration, and below it the error that it caused. That error comes first.
    if path == "-" {
        let explained = explain::explain(&content, errors)?;
        if !explained.answers.is_empty() {
            return print_explanation(&explained);
        }
    }

    let diagnosis = super::block_on(files::examine_file(path, content, &Policy::default()))?;
    let page = Page {
        terminal: Terminal::stdout(When::Auto),
        ..Page::PLAIN
    };
    print(|out| Human { page }.render(&diagnosis, out))
}

fn print_explanation(explained: &Explained) -> Result<ExitCode, ExpectedError> {
    print(|out| report::paste(explained, Terminal::stdout(When::Auto), out))
}
