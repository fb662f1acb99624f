//! The commands that describe the program itself: `list`, `explain CHECK`, `init`, `schema` and `man`.

use super::print;
use crate::cli::{Cli, Document, When};
use crate::pager;
use crate::report;
use clap::CommandFactory as _;
use std::io::IsTerminal as _;
use std::path::{Path, PathBuf};
use swarm_diagnosis::policy;
use swarm_model::Meta;
use swarm_rules::Catalogue;
use swarm_rules::check_id;
use swarm_terminal::error::{ExpectedError, notice};
use swarm_terminal::exit::ExitCode;
use swarm_terminal::{Printable, Terminal};

pub(super) fn list_checks(
    category: Option<&str>,
    verbose: bool,
    json: bool,
    folders: &[PathBuf],
) -> Result<ExitCode, ExpectedError> {
    let terminal = Terminal::stdout(When::Auto);
    let catalogue = load_catalogue(folders)?;
    let checks = match category {
        Some(word) => find_checks_about(word, &catalogue)?,
        None => catalogue.metas().collect(),
    };

    // A plain `list` on a terminal shows only the categories. A pipe gets every check.
    let wants_overview = category.is_none() && !verbose && std::io::stdout().is_terminal();
    let mut checks = checks.into_iter();
    print(|out| {
        if json {
            report::list_json(&mut checks, out)
        } else if wants_overview {
            swarm_report::categories(&mut checks, out)
        } else {
            report::list(&mut checks, verbose, terminal.width, out)
        }
    })
}

/// Finds the checks of a category, or else those of a topic and those with the word in their title.
fn find_checks_about(
    word: &str,
    catalogue: &Catalogue,
) -> Result<Vec<&'static Meta>, ExpectedError> {
    let in_category: Vec<&Meta> = catalogue
        .metas()
        .filter(|check| check.id.split('/').next() == Some(word))
        .collect();
    if !in_category.is_empty() {
        return Ok(in_category);
    }

    let by_title: Vec<&Meta> = check_id::about(word, catalogue).collect();
    let checks = if policy::Topic::named(word).is_some() {
        let topic = policy::Selection::of(&[word.to_owned()], "list", catalogue)
            .map_err(ExpectedError::usage)?;
        catalogue
            .metas()
            .filter(|check| topic.asks(check) || by_title.iter().any(|other| other.id == check.id))
            .collect()
    } else {
        by_title
    };

    if checks.is_empty() {
        return Err(ExpectedError::usage(format!(
            "no check is about {word:?}; `swarm-doctor list` shows all"
        )));
    }
    Ok(checks)
}

pub(super) fn explain_check(name: &str, catalogue: &Catalogue) -> Result<ExitCode, ExpectedError> {
    let check = check_id::find(name, catalogue).map_err(ExpectedError::usage)?;
    if let Some(text) = check.notice() {
        notice(&text);
    }

    let mut page = Vec::new();
    let rendered = report::explain(check.meta, Terminal::stdout(When::Auto), &mut page);
    // The pager writes to the terminal itself. `print` only turns its outcome into an exit code.
    print(|_| rendered.and_then(|()| pager::show(&page)))
}

pub(super) fn print_schema(document: Document) -> Result<ExitCode, ExpectedError> {
    let schema = match document {
        Document::Report => report::schema(),
        Document::Matrix => report::MATRIX_SCHEMA.to_owned(),
        Document::Show => report::SHOW_SCHEMA.to_owned(),
        Document::Facts => swarm_rules::facts_schema(),
        Document::Answer => swarm_rules::answer_schema(),
        Document::Timeline => report::timeline_schema(),
    };
    print(|out| out.write_all(schema.as_bytes()))
}

/// Loads the built-in checks and the user's rules. Faults in rules go to standard error.
pub(super) fn load_catalogue(folders: &[PathBuf]) -> Result<Catalogue, ExpectedError> {
    let catalogue = Catalogue::load(folders)?;
    for fault in &catalogue.faults {
        notice(&fault.to_string());
    }
    Ok(catalogue)
}

pub(super) fn write_configuration(path: &Path, force: bool) -> Result<ExitCode, ExpectedError> {
    policy::init(path, force)?;

    let usage = if path == Path::new(crate::cli::CONFIGURATION) {
        "every run reads it".to_owned()
    } else {
        format!("use it with --config {}", path.display())
    };
    let message = format!("Wrote {}; {usage}.", path.display());
    print(|out| writeln!(out, "{}", Printable::new(&message)))
}

pub(super) fn print_man_page(command: Option<&str>) -> Result<ExitCode, ExpectedError> {
    let mut page = Cli::command();
    page.build();

    if let Some(name) = command {
        let Some(subcommand) = page.find_subcommand(name) else {
            return Err(ExpectedError::usage(format!(
                "there is no command {name:?}; swarm-doctor --help lists them"
            )));
        };
        page = subcommand.clone();
    }
    print(|out| clap_mangen::Man::new(page).render(&mut &mut *out))
}
