//! `rules`: lint, test and new.

pub(super) mod trial;

use super::print;
use crate::cli::Rules;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use swarm_rules::{Catalogue, Declared, TEMPLATE};
use swarm_terminal::Printable;
use swarm_terminal::error::ExpectedError;
use swarm_terminal::exit::ExitCode;

pub(super) fn execute(command: &Rules) -> Result<ExitCode, ExpectedError> {
    match command {
        Rules::Lint { files } => lint(files),
        Rules::Test { folder } => test(folder),
        Rules::New { file } => new(file),
    }
}

fn lint(paths: &[PathBuf]) -> Result<ExitCode, ExpectedError> {
    let mut files = Vec::new();
    for path in paths {
        if path.is_dir() {
            files.extend(
                swarm_rules::files_in(path)
                    .map_err(|error| ExpectedError::file("read", path, &error))?,
            );
        } else {
            files.push(path.clone());
        }
    }
    if files.is_empty() {
        return Err(ExpectedError::usage(
            "there is no rule file to check; their names must end in .toml",
        ));
    }

    let catalogue = Catalogue::of_files(&files);
    let mut lines: Vec<String> = catalogue.faults.iter().map(ToString::to_string).collect();
    let valid = lines.is_empty();
    if valid {
        for file in &files {
            lines.push(format!("{}: valid", file.display()));
            if let Ok(Declared::Rule(rule)) = swarm_rules::read(file, &|_| false) {
                lines.extend(
                    rule.warnings()
                        .iter()
                        .map(|warning| format!("{}: warning: {warning}", file.display())),
                );
            }
        }
    }
    written(&lines, valid)
}

fn test(folder: &Path) -> Result<ExitCode, ExpectedError> {
    let trials = trial::test(folder)?;
    let passed = trials.iter().all(|trial| trial.outcome.is_ok());
    let lines: Vec<String> = trials.iter().map(ToString::to_string).collect();
    written(&lines, passed)
}

fn new(file: &Path) -> Result<ExitCode, ExpectedError> {
    let mut options = std::fs::OpenOptions::new();
    let created = options.write(true).create_new(true).open(file);
    created
        .and_then(|mut created| created.write_all(TEMPLATE.as_bytes()))
        .map_err(|error| ExpectedError::file("write", file, &error))?;
    written(
        &[format!(
            "Wrote {}; check it with `swarm-doctor rules lint`.",
            file.display()
        )],
        true,
    )
}

fn written(lines: &[String], passed: bool) -> Result<ExitCode, ExpectedError> {
    print(|out| {
        lines
            .iter()
            .try_for_each(|line| writeln!(out, "{}", Printable::new(line)))
    })?;
    Ok(if passed {
        ExitCode::Healthy
    } else {
        ExitCode::Errors
    })
}
