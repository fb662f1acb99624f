//! `rules test`: runs each rule on the bundles on which it has to fire, and on those on which it has to stay silent.

use std::fmt;
use std::path::{Path, PathBuf};
use swarm_diagnosis::policy::{Policy, Selection};
use swarm_rules::{Catalogue, files_in};
use swarm_terminal::error::ExpectedError;

/// The outcome of one rule on one bundle.
#[derive(Debug)]
pub struct Trial {
    /// The rule, or its file if it is not valid.
    pub rule: String,
    /// The name of the bundle; empty for a fault of the rule itself.
    pub bundle: String,
    /// The error says how the rule has missed the expectation.
    pub outcome: Result<(), String>,
}

impl Trial {
    fn without_bundle(rule: &str, outcome: Result<(), String>) -> Self {
        Self {
            rule: rule.to_owned(),
            bundle: String::new(),
            outcome,
        }
    }
}

/// What a bundle expects of its rule. The name of the bundle begins with that word.
#[derive(Clone, Copy)]
enum Expectation {
    Fires,
    Silent,
}

impl Expectation {
    fn prefix(self) -> &'static str {
        match self {
            Self::Fires => "fires",
            Self::Silent => "silent",
        }
    }
}

impl fmt::Display for Trial {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let place = [self.rule.as_str(), self.bundle.as_str()].join(" ");
        match &self.outcome {
            Ok(()) => write!(f, "ok      {}", place.trim_end()),
            Err(why) => write!(f, "failed  {}: {why}", place.trim_end()),
        }
    }
}

/// Runs each rule `NAME.toml` of a folder on the bundles in `NAME/`.
pub fn test_rules(folder: &Path) -> Result<Vec<Trial>, ExpectedError> {
    let files = files_in(folder).map_err(|error| ExpectedError::file("read", folder, &error))?;
    if files.is_empty() {
        return Err(ExpectedError::usage(format!(
            "{} has no rules (*.toml)",
            folder.display()
        )));
    }
    Ok(files.iter().flat_map(|file| test_rule_file(file)).collect())
}

fn test_rule_file(file: &Path) -> Vec<Trial> {
    // The file is loaded alone, so it may name causes that are rules in other files.
    let catalogue = Catalogue::without_others(&[file.to_owned()]);
    let rule = catalogue
        .rules()
        .next()
        .map(|rule| rule.meta().id.to_string())
        .unwrap_or_default();

    if !catalogue.faults.is_empty() {
        return catalogue
            .faults
            .iter()
            .map(|fault| Trial::without_bundle(&rule, Err(fault.to_string())))
            .collect();
    }

    // A file without a rule declares known errors, which were tested on their samples when it was read.
    if catalogue.rules().next().is_none() {
        return catalogue
            .errors
            .own
            .iter()
            .map(|row| Trial::without_bundle(&row.id, Ok(())))
            .collect();
    }

    match Selection::of(std::slice::from_ref(&rule), "rules test", &catalogue) {
        Ok(selection) => {
            let policy = Policy::of_checks(catalogue, selection);
            test_on_bundles(&rule, &file.with_extension(""), &policy)
        }
        Err(why) => vec![Trial::without_bundle(&rule, Err(why))],
    }
}

fn test_on_bundles(rule: &str, folder: &Path, policy: &Policy) -> Vec<Trial> {
    let mut trials = Vec::new();
    for expectation in [Expectation::Fires, Expectation::Silent] {
        let prefix = expectation.prefix();
        let bundles = list_bundles(folder, prefix);
        if bundles.is_empty() {
            let problem = format!("there is no bundle {}/{prefix}*", folder.display());
            trials.push(Trial::without_bundle(rule, Err(problem)));
        }

        for (name, path) in bundles {
            let outcome = check_expectation(expectation, rule, path, policy);
            trials.push(Trial {
                rule: rule.to_owned(),
                bundle: name,
                outcome,
            });
        }
    }
    trials
}

/// Returns the name and the path of each bundle, sorted by name.
fn list_bundles(folder: &Path, prefix: &str) -> Vec<(String, PathBuf)> {
    let Ok(entries) = std::fs::read_dir(folder) else {
        return Vec::new();
    };

    let mut bundles = Vec::new();
    for entry in entries.flatten() {
        let name = entry.file_name().to_string_lossy().into_owned();
        if name.starts_with(prefix) {
            bundles.push((name, entry.path()));
        }
    }
    bundles.sort();
    bundles
}

fn check_expectation(
    expectation: Expectation,
    rule: &str,
    bundle: PathBuf,
    policy: &Policy,
) -> Result<(), String> {
    let (_, diagnosis) =
        swarm_examine::offline(&[bundle], policy).map_err(|error| error.to_string())?;

    if let Some(finding) = diagnosis
        .all_findings()
        .find(|finding| finding.check == rule)
    {
        return match expectation {
            Expectation::Fires => Ok(()),
            Expectation::Silent => Err(format!("finds {}: {}", finding.subject, finding.summary)),
        };
    }

    // A rule that could not judge one of its subjects meets neither expectation.
    for verdict in diagnosis
        .verdicts
        .iter()
        .filter(|verdict| verdict.check == rule)
    {
        if let Some((subject, gap)) = verdict.open().next() {
            return Err(format!("is unknown: {subject}: {}", gap.why));
        }
    }

    match expectation {
        Expectation::Fires => Err("finds nothing".to_owned()),
        Expectation::Silent => Ok(()),
    }
}
