//! All checks of a run: the built-in ones, then those of the user.

use super::broken::Broken;
use super::file::{self, Declared};
use super::program::ProgramCheck;
use super::rule_error::RuleError;
use std::collections::BTreeSet;
use std::fmt;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use swarm_catalogue::KnownErrors;
use swarm_checks::built_in;
use swarm_model::{Check, Meta};
use swarm_terminal::error::ExpectedError;

/// The folder of rules that every run reads.
pub const FOLDER: &str = "/etc/swarm-doctor/checks.d";

/// The most files that are read from one folder.
const MAX_FILES: usize = 500;

/// All checks of a run. Rules are loaded once and live as long as the process, as built-in checks do.
#[derive(Clone, Default)]
pub struct Catalogue {
    rules: Vec<&'static dyn Check>,
    /// The rules that run a program.
    programs: Vec<&'static ProgramCheck>,
    /// The IDs of the rules that could not be read.
    unreadable: Vec<&'static str>,
    /// The known errors, including the user's rows.
    pub errors: KnownErrors,
    /// The errors in the rule files.
    pub faults: Vec<RuleError>,
}

impl Catalogue {
    /// Loads the rules in [`FOLDER`], which need not exist, and in `folders`.
    ///
    /// A broken rule is not an error. It is replaced by a check whose verdict is unknown.
    pub fn load(folders: &[PathBuf]) -> Result<Self, ExpectedError> {
        let mut catalogue = Self::default();
        let mut seen = BTreeSet::new();
        let default = PathBuf::from(FOLDER);
        for folder in std::iter::once(&default).chain(folders) {
            let files = match files_in(folder) {
                Ok(files) => files,
                Err(error) if *folder == default && error.kind() == ErrorKind::NotFound => continue,
                Err(error) => return Err(ExpectedError::file("read", folder, &error)),
            };
            if files.is_empty() && *folder != default {
                swarm_terminal::error::notice(&format!(
                    "{} has no rule files; their names must end in .toml",
                    folder.display()
                ));
            }

            for path in files {
                // A file that is reached twice, through a link or a repeated folder, is loaded once.
                let canonical = path.canonicalize().unwrap_or_else(|_| path.clone());
                if seen.insert(canonical) {
                    catalogue.add(&path);
                }
            }
        }

        catalogue.check_causes();
        Ok(catalogue)
    }

    /// Loads only the rules in these files.
    pub fn of_files(paths: &[PathBuf]) -> Self {
        let mut catalogue = Self::without_others(paths);
        catalogue.check_causes();
        catalogue
    }

    /// Like [`Self::of_files`], but accepts unknown causes, which may be rules in other files.
    pub fn without_others(paths: &[PathBuf]) -> Self {
        let mut catalogue = Self::default();
        for path in paths {
            catalogue.add(path);
        }
        catalogue
    }

    fn add(&mut self, path: &Path) {
        let is_taken = |id: &str| {
            self.metas().any(|meta| meta.id == id) || self.errors.own.iter().any(|row| row.id == id)
        };
        match file::read(path, &is_taken) {
            Ok(Declared::Rule(rule)) => self.rules.push(Box::leak(Box::new(rule))),
            Ok(Declared::Program(check)) => {
                let check: &'static ProgramCheck = Box::leak(Box::new(check));
                self.rules.push(check);
                self.programs.push(check);
            }
            Ok(Declared::Errors(rows)) => {
                let mut own = self.errors.own.to_vec();
                own.extend(rows);
                self.errors.own = own.leak();
            }
            Err(faults) => {
                if let Some(broken) = Broken::from_errors(path, &faults) {
                    let broken: &'static Broken = Box::leak(Box::new(broken));
                    self.rules.push(broken);
                    self.unreadable.push(&broken.meta().id);
                }
                self.faults.extend(faults);
            }
        }
    }

    /// Records a fault for each `caused_by` that names no check. The rule itself stays loaded.
    ///
    /// A cause may be a rule in a file that is read later, so this runs after all files are read.
    fn check_causes(&mut self) {
        let ids: BTreeSet<&str> = self.metas().map(|meta| meta.id.as_ref()).collect();
        let mut faults = Vec::new();
        for meta in self.rules.iter().map(|rule| rule.meta()) {
            for cause in meta
                .caused_by
                .iter()
                .filter(|cause| !ids.contains(cause.as_ref()))
            {
                let hint = swarm_terminal::spelling::hint(cause, ids.iter().copied());
                faults.push(RuleError::of_rule(
                    &meta.id,
                    format!("there is no check {cause:?}{hint}"),
                ));
            }
        }
        self.faults.extend(faults);
    }

    /// Every check, the built-in ones first.
    pub fn checks(&self) -> impl Iterator<Item = &'static dyn Check> {
        built_in()
            .map(|check| check as &dyn Check)
            .chain(self.rules.iter().copied())
    }

    /// The rules of the user.
    pub fn rules(&self) -> impl Iterator<Item = &'static dyn Check> {
        self.rules.iter().copied()
    }

    /// The ids of the rules whose files could not be read.
    pub fn unreadable_rules(&self) -> &[&'static str] {
        &self.unreadable
    }

    /// The checks that run a program.
    pub fn programs(&self) -> impl Iterator<Item = &'static ProgramCheck> {
        self.programs.iter().copied()
    }

    /// The metadata of every check.
    pub fn metas(&self) -> impl Iterator<Item = &'static Meta> {
        self.checks().map(|check| check.meta())
    }
}

impl fmt::Debug for Catalogue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list()
            .entries(self.rules.iter().map(|rule| &rule.meta().id))
            .finish()
    }
}

/// The `.toml` files in a folder, in the order of their names.
pub fn files_in(folder: &Path) -> std::io::Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for entry in std::fs::read_dir(folder)? {
        let path = entry?.path();
        if path.extension().is_some_and(|ending| ending == "toml") {
            files.push(path);
        }
    }

    files.sort();
    if files.len() > MAX_FILES {
        Err(std::io::Error::other(format!(
            "more than {MAX_FILES} rules"
        )))
    } else {
        Ok(files)
    }
}
