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
        Rules::Lint { files } => lint_files(files),
        Rules::Test { folder } => test_folder(folder),
        Rules::New { file } => write_template(file),
    }
}

fn lint_files(paths: &[PathBuf]) -> Result<ExitCode, ExpectedError> {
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
    if !catalogue.faults.is_empty() {
        print_lines(&catalogue.faults)?;
        return Ok(ExitCode::Errors);
    }

    let mut lines = Vec::new();
    for file in &files {
        lines.push(format!("{}: valid", file.display()));
        // The file is read again for its warnings. The catalogue has already checked that no ID is used twice.
        if let Ok(Declared::Rule(rule)) = swarm_rules::read(file, &|_| false) {
            for warning in rule.warnings() {
                lines.push(format!("{}: warning: {warning}", file.display()));
            }
        }
    }
    print_lines(&lines)
}

fn test_folder(folder: &Path) -> Result<ExitCode, ExpectedError> {
    let trials = trial::test_rules(folder)?;
    print_lines(&trials)?;

    if trials.iter().all(|trial| trial.outcome.is_ok()) {
        Ok(ExitCode::Healthy)
    } else {
        Ok(ExitCode::Errors)
    }
}

fn write_template(path: &Path) -> Result<ExitCode, ExpectedError> {
    std::fs::File::create_new(path)
        .and_then(|mut file| file.write_all(TEMPLATE.as_bytes()))
        .map_err(|error| ExpectedError::file("write", path, &error))?;

    let message = format!(
        "Wrote {}; check it with `swarm-doctor rules lint`.",
        path.display()
    );
    print_lines(&[message])
}

fn print_lines(lines: &[impl ToString]) -> Result<ExitCode, ExpectedError> {
    print(|out| {
        for line in lines {
            writeln!(out, "{}", Printable::new(&line.to_string()))?;
        }
        Ok(())
    })
}
