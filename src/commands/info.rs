//! Commands that describe the program: list, explain, init, man.

use super::print;
use crate::cli::{Cli, When};
use crate::pager;
use crate::report;
use clap::CommandFactory as _;
use std::io::IsTerminal as _;
use std::path::{Path, PathBuf};
use swarm_diagnosis::policy;
use swarm_rules::Catalogue;
use swarm_rules::check_id;
use swarm_terminal::error::{ExpectedError, notice};
use swarm_terminal::exit::ExitCode;
use swarm_terminal::{Printable, Terminal};

pub(super) fn list(
    category: Option<&str>,
    verbose: bool,
    json: bool,
    folders: &[PathBuf],
) -> Result<ExitCode, ExpectedError> {
    let terminal = Terminal::stdout(When::Auto);
    let catalogue = loaded(folders)?;
    let is_listed =
        |id: &str| category.is_none_or(|category| id.split('/').next() == Some(category));
    let mut checks: Vec<_> = catalogue
        .metas()
        .filter(|meta| is_listed(&meta.id))
        .collect();
    if checks.is_empty()
        && let Some(topic) = category
    {
        checks.extend(check_id::about(topic, &catalogue));
        if policy::Topic::named(topic).is_some() {
            let selection = policy::Selection::of(&[topic.to_owned()], "list", &catalogue)
                .map_err(ExpectedError::usage)?;
            let by_title = std::mem::take(&mut checks);
            checks.extend(catalogue.metas().filter(|check| {
                selection.asks(check) || by_title.iter().any(|other| other.id == check.id)
            }));
        }
        if checks.is_empty() {
            return Err(ExpectedError::usage(format!(
                "no check is about {topic:?}; `swarm-doctor list` shows all"
            )));
        }
    }
    let mut checks = checks.into_iter();
    print(|out| {
        if json {
            report::list_json(&mut checks, out)
        } else if category.is_none() && !verbose && std::io::stdout().is_terminal() {
            swarm_report::categories(&mut checks, out)
        } else {
            report::list(&mut checks, verbose, terminal.width, out)
        }
    })
}

pub(super) fn explain(text: &str, catalogue: &Catalogue) -> Result<ExitCode, ExpectedError> {
    let found = check_id::find(text, catalogue).map_err(ExpectedError::usage)?;
    found.notice().iter().for_each(|text| notice(text));
    let mut text = Vec::new();
    let shown = report::explain(found.meta, Terminal::stdout(When::Auto), &mut text)
        .and_then(|()| pager::show(&text));
    print(|_| shown)
}

/// All checks; what is wrong with a rule goes to standard error.
pub(super) fn loaded(folders: &[PathBuf]) -> Result<Catalogue, ExpectedError> {
    let catalogue = Catalogue::load(folders)?;
    catalogue
        .faults
        .iter()
        .for_each(|fault| notice(&fault.to_string()));
    Ok(catalogue)
}

pub(super) fn init(path: &Path, force: bool) -> Result<ExitCode, ExpectedError> {
    policy::init(path, force)?;
    let usage = if path == Path::new(crate::cli::CONFIGURATION) {
        "every run reads it".to_owned()
    } else {
        format!("use it with --config {}", path.display())
    };
    print(|out| {
        writeln!(
            out,
            "{}",
            Printable::new(&format!("Wrote {}; {usage}.", path.display()))
        )
    })
}

pub(super) fn man(of: Option<&str>) -> Result<ExitCode, ExpectedError> {
    let mut all = Cli::command();
    all.build();
    let page = match of {
        None => Some(all),
        Some(name) => all.find_subcommand(name).cloned(),
    };
    let page = page.ok_or_else(|| {
        let name = of.unwrap_or_default();
        ExpectedError::usage(format!(
            "there is no command {name:?}; swarm-doctor --help lists them"
        ))
    })?;
    print(|out| clap_mangen::Man::new(page).render(&mut &mut *out))
}
