//! `explain`: works out whether its argument is a check, a file or an error message, and explains it.

use super::{info, print};
use crate::cli::{Source, When};
use crate::policy::{Policy, Topic};
use crate::report::{Format as _, Human, Page};
use crate::rules::Catalogue;
use crate::{report, user_file};
use std::io::{self, IsTerminal as _};
use std::path::{Path, PathBuf};
use std::time::Duration;
use swarm_collect::Engine;
use swarm_diagnosis::explain::{self, Explained};
use swarm_examine::request::{self, ExtraFacts};
use swarm_terminal::Terminal;
use swarm_terminal::error::{ExpectedError, notice};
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
        // A pipe brings a message, as the argument does.
        return explain_file(Path::new(text), catalogue).map(|_| ExitCode::Healthy);
    }

    // One word is first tried as a check. The error is kept, because it has the most useful suggestion if the word turns out
    // to be neither a file nor a known message.
    let mut unknown_check = None;
    let is_from_log_option = what.is_none();
    if !is_from_log_option && is_one_word(text) {
        match info::explain_check(text, &catalogue) {
            Ok(code) => return Ok(code),
            Err(_) if Topic::named(text).is_some() && !Path::new(text).is_file() => {
                return explain_topic(text, folders);
            }
            Err(error) => unknown_check = Some(error),
        }
    }

    // A folder may happen to have the name of a mistyped check.
    let path = Path::new(text);
    let is_unrelated_folder = path.is_dir() && unknown_check.is_some();
    if looks_like_path(text) || (path.exists() && !is_unrelated_folder) {
        return explain_file(Path::new(text), catalogue);
    }

    match (explain::explain(text.as_bytes(), errors), unknown_check) {
        (Ok(explained), _) if !explained.answers.is_empty() => print_explanation(explained),
        (_, Some(error)) => Err(error),
        (explained, None) => print_explanation(explained?),
    }
}

/// A topic such as `4789` has several checks.
fn explain_topic(topic: &str, folders: &[PathBuf]) -> Result<ExitCode, ExpectedError> {
    let (is_verbose, as_json) = (false, false);
    let code = info::list_checks(Some(topic), is_verbose, as_json, folders)?;
    notice(&format!(
        "`swarm-doctor explain ID` explains one of these checks, and `swarm-doctor run {topic}` runs them"
    ));
    Ok(code)
}

fn is_one_word(text: &str) -> bool {
    !text.contains(char::is_whitespace)
}

fn looks_like_path(text: &str) -> bool {
    let extension = Path::new(text).extension().unwrap_or_default();
    is_one_word(text) && (text.starts_with(['/', '.']) || extension == "log" || extension == "txt")
}

/// Explains the errors in a file. Settings get the report of `run FILE` instead. The exit code is that of `run FILE`.
fn explain_file(path: &Path, catalogue: Catalogue) -> Result<ExitCode, ExpectedError> {
    let policy = Policy {
        catalogue,
        ..Policy::default()
    };
    let file = user_file::read(path, &policy)?;
    let judged = super::block_on(user_file::judge(path, &file, &policy))?;
    let code = judged
        .diagnosis
        .as_ref()
        .map_or(ExitCode::Usage, |diagnosis| {
            diagnosis.exit_code(policy.fail_on, policy.allow_unknown)
        });
    if let Some(explained) = judged.explained {
        return print_explanation(explained).map(|_| code);
    }

    let page = Page {
        terminal: Terminal::stdout(When::Auto),
        ..Page::PLAIN
    };
    print(|out| {
        judged
            .diagnosis
            .iter()
            .try_for_each(|diagnosis| Human { page }.render(diagnosis, out))
    })?;
    Ok(code)
}

fn print_explanation(mut explained: Explained) -> Result<ExitCode, ExpectedError> {
    if explained.depends_on_role()
        && let Some(is_manager) = super::block_on(async { Ok(is_manager().await) })?
    {
        explained.rank_for_role(is_manager);
    }
    print(|out| report::paste(&explained, Terminal::stdout(When::Auto), out))
}

/// The role of this node, or `None` unless an engine here answers at once and is in a swarm.
async fn is_manager() -> Option<bool> {
    const TIMEOUT: Duration = Duration::from_millis(500);

    let options = request::options(&Source::default(), ExtraFacts::default()).ok()?;
    options.endpoint.local_socket()?;
    let ask = async {
        let engine = Engine::connect(&options).await.ok()?;
        engine.read::<serde_json::Value>("/info").await.ok()
    };
    let info = tokio::time::timeout(TIMEOUT, ask).await.ok()??;
    let swarm = &info["Swarm"];
    (swarm["LocalNodeState"] == "active").then(|| swarm["ControlAvailable"] == true)
}
