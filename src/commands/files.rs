//! `run FILE...`: finds the files among the arguments, and reports on them.

use crate::cli::{Run, RunCommand};
use crate::error::{ExpectedError, notice};
use crate::exit::ExitCode;
use crate::policy::{Policy, Selection};
use crate::rules::{Catalogue, check_id};
use crate::stack::failures_from_dropped_keys;
use crate::user_file;
use std::path::Path;
use std::time::Instant;
use swarm_checks::stack::OPTION_IGNORED;
use swarm_diagnosis::explain::judge_text;
use swarm_diagnosis::files;
use swarm_examine::Inquiry;

/// The files among the arguments of `run`.
pub(super) struct NamedFiles {
    paths: Vec<String>,
    /// The arguments that start with `!`, which exclude checks.
    exclusions: Vec<String>,
}

impl NamedFiles {
    /// Returns `None` if the arguments select checks instead.
    pub(super) fn find(command: &RunCommand) -> Result<Option<Self>, ExpectedError> {
        let (exclusions, words): (Vec<String>, Vec<String>) = command
            .checks
            .iter()
            .cloned()
            .partition(|word| word.starts_with('!'));
        if !words
            .iter()
            .any(|word| looks_like_path(word) || word.contains('/') || Path::new(word).exists())
        {
            return Ok(None);
        }

        let catalogue = Catalogue::load(&command.run.gate.rules.rules)?;
        let needs_engine = asks_for_engine(&command.run)
            || command.coverage.api_only
            || command.coverage.require_swarm;
        let (paths, checks): (Vec<String>, Vec<String>) = words
            .into_iter()
            .partition(|word| is_file(word, needs_engine, &catalogue));

        match (paths.first(), checks.first()) {
            (None, _) => Ok(None),
            (Some(path), Some(check)) => Err(ExpectedError::usage(format!(
                "{path} is taken for a file, and {check} for a check; run them separately, or write ./{check} for a file"
            ))),
            (Some(path), None) if needs_engine => Err(ExpectedError::usage(format!(
                "{path} is taken for a file, which is examined alone; leave out the options that name an engine, wait or fix"
            ))),
            (Some(_), None) => Ok(Some(Self { paths, exclusions })),
        }
    }

    pub(super) fn run(
        &self,
        command: &RunCommand,
        started: Instant,
    ) -> Result<ExitCode, ExpectedError> {
        let policy =
            Policy::of(&command.run.gate, &self.exclusions)?.for_question(Default::default());
        super::block_on_interruptibly(async {
            let mut diagnoses = Vec::new();
            for path in self.paths.iter().map(Path::new) {
                let file = user_file::read(path, &policy)?;
                let diagnosis = user_file::diagnose(path, &file, &policy).await?;
                // Without a dropped key, the swarm has nothing to add.
                let drops_keys = diagnosis
                    .all_findings()
                    .any(|it| it.check == OPTION_IGNORED.id);
                diagnoses.push(diagnosis);
                if drops_keys {
                    let inquiry = Inquiry::of_run(&command.run);
                    diagnoses.extend(failures_from_dropped_keys(&inquiry, path, &policy).await);
                }
            }

            let combined = diagnoses
                .into_iter()
                .reduce(files::combine)
                .ok_or_else(|| ExpectedError::usage("name a file"))?;
            super::output::print_report(&combined, &policy, &command.run.output, started)
        })
    }
}

/// Whether an argument of `run` names a file instead of selecting checks. Prints a notice if it could be meant either way.
fn is_file(word: &str, needs_engine: bool, catalogue: &Catalogue) -> bool {
    // The name of a check or a topic always selects checks, so that a stray file of that name cannot change what a CI job tests.
    if Selection::is_name(word, catalogue) {
        if file_exists(word) {
            notice(&format!(
                "{word} selects checks; to examine the file, write ./{word}"
            ));
        }
        return false;
    }

    let is_in_a_title = check_id::about(word, catalogue).next().is_some();
    if !is_in_a_title {
        return Path::new(word).symlink_metadata().is_ok()
            || looks_like_path(word)
            || is_unlike_a_check(word, catalogue);
    }

    // A word from the title of a check, such as `daemon.json` or `messages`, also selects checks. It names a file only if that
    // file exists and no option asks for an engine.
    if !file_exists(word) {
        if looks_like_path(word) {
            notice(&format!(
                "there is no file {word} here, so this host is examined with the checks for that word"
            ));
        }
        return false;
    }
    if needs_engine || looks_like_path(word) {
        return !needs_engine;
    }

    let is_examinable = is_of_known_kind(word);
    notice(&if is_examinable {
        format!(
            "{word} is taken for the file of that name; to select checks with that word, run this in another folder"
        )
    } else {
        format!("{word} selects checks; the file of that name is of no kind that can be examined")
    });
    is_examinable
}

/// Whether `run` can examine this file. Only a regular file is read, because a pipe could not be read a second time.
fn is_of_known_kind(path: &str) -> bool {
    let path = Path::new(path);
    let policy = Policy::default();
    let Some(Ok(file)) = path.is_file().then(|| user_file::read(path, &policy)) else {
        return false;
    };
    let is_known =
        |text| judge_text(&file.name, text, &policy).is_ok_and(|it| it.diagnosis.is_some());
    !file.settings.is_empty() || file.text.as_ref().is_some_and(is_known)
}

fn looks_like_path(word: &str) -> bool {
    word == "-" || word.starts_with('/') || (word.contains('.') && !word.contains("://"))
}

/// Whether a word has a slash, and is not even near the id of a check.
fn is_unlike_a_check(word: &str, catalogue: &Catalogue) -> bool {
    const MAX_TYPOS: usize = 2;

    let Some((folder, _)) = word.split_once('/').filter(|_| !word.contains("://")) else {
        return false;
    };
    // The id of a rule that cannot be read is unknown.
    if !catalogue.unreadable_rules().is_empty() {
        return false;
    }
    let mut categories = catalogue
        .metas()
        .filter_map(|meta| meta.id.split('/').next());
    categories.all(|category| {
        strsim::damerau_levenshtein(category, folder) > MAX_TYPOS.min(category.len() / 3)
    })
}

fn file_exists(path: &str) -> bool {
    Path::new(path).symlink_metadata().is_ok() && !Path::new(path).is_dir()
}

fn asks_for_engine(run: &Run) -> bool {
    let names_source = run.source.host.is_some()
        || run.source.context.is_some()
        || run.source.root != Path::new("/")
        || !run.bundle.is_empty();
    let collects_more = run.fleet.all_nodes || run.sites || run.save.is_some();
    let repeats = run.wait.is_some() || run.watch.is_some();
    let fixes = run.fix.is_some() || run.fixing.dry_run || run.fixing.emit_script.is_some();
    names_source || collects_more || repeats || fixes
}
