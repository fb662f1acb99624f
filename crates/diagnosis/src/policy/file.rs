//! The configuration file, `swarm-doctor.toml`.

use super::{Ignore, IgnoreReason, current, severity_named};
use clap::ValueEnum as _;
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use swarm_facts::connection::request::Url;
use swarm_model::{Severity, Thresholds};
use swarm_options::CONFIGURATION;
use swarm_os::input;
use swarm_rules::Catalogue;
use swarm_rules::check_id;
use swarm_terminal::error::ExpectedError;
use swarm_terminal::exit::FailOn;
use swarm_terminal::toml_place::{place, wrong};
use toml::Spanned;

const MAX_URLS: usize = 8;

/// The content of the file.
#[derive(Default)]
pub(super) struct File {
    /// Which checks run, and the line that names them.
    pub(super) checks: Option<(Vec<String>, String)>,
    pub(super) severities: BTreeMap<String, Severity>,
    pub(super) thresholds: Thresholds,
    pub(super) ignores: Vec<Ignore>,
    pub(super) baseline: Option<String>,
    pub(super) fail_on: Option<FailOn>,
    pub(super) allow_unknown: bool,
    pub(super) urls: Vec<Url>,
    /// Checks that are named by an old id.
    pub(super) notices: BTreeSet<String>,
}

/// The file as it is written.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
struct Written {
    checks: Option<Spanned<Vec<String>>>,
    fail_on: Option<Spanned<String>>,
    allow_unknown: bool,
    baseline: Option<String>,
    severity: BTreeMap<Spanned<String>, Spanned<String>>,
    threshold: BTreeMap<Spanned<String>, Spanned<String>>,
    ignore: Vec<Spanned<Entry>>,
    urls: Vec<Spanned<String>>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Entry {
    check: String,
    subject: Option<String>,
    reason: String,
    until: Option<Spanned<toml::value::Datetime>>,
}

/// Something wrong, and at which byte.
type Wrong = (usize, String);

impl File {
    /// The file of --config, or the default one if it exists; with its path.
    pub(super) fn find(
        named: Option<&Path>,
        catalogue: &Catalogue,
    ) -> Result<(Self, PathBuf), ExpectedError> {
        let path = named.unwrap_or(Path::new(CONFIGURATION));
        let text = match input::CONFIGURATION.text(path) {
            Ok(text) => text,
            Err(error) if named.is_none() && error.kind() == ErrorKind::NotFound => String::new(),
            Err(error) => return Err(ExpectedError::file("read", path, &error)),
        };
        let file = Self::parse(&text, path, catalogue).map_err(|(at, what)| {
            ExpectedError::usage(format!("{}:{}: {what}", path.display(), place(&text, at).0))
        })?;
        Ok((file, path.to_owned()))
    }

    pub(super) fn parse(text: &str, path: &Path, catalogue: &Catalogue) -> Result<Self, Wrong> {
        let written: Written = toml::from_str(text).map_err(|error| wrong(text, &error))?;
        let line_ends: Vec<usize> = text.match_indices('\n').map(|(at, _)| at).collect();
        let at_line = |at: usize| {
            format!(
                "{}:{}",
                path.display(),
                line_ends.partition_point(|end| *end < at) + 1
            )
        };
        let mut file = Self {
            allow_unknown: written.allow_unknown,
            baseline: written.baseline,
            ..Self::default()
        };
        if let Some(value) = written.fail_on {
            let severity = FailOn::from_str(value.as_ref(), false);
            let why = format!("{:?} is not one of error, warning, never", value.as_ref());
            file.fail_on = Some(severity.map_err(|_| (value.span().start, why))?);
        }
        for (check, value) in written.severity {
            let found = check_id::exact(check.as_ref(), catalogue)
                .map_err(|why| (check.span().start, why))?;
            let severity =
                severity_named(value.as_ref()).map_err(|why| (value.span().start, why))?;
            file.notices.extend(found.notice());
            file.severities.insert(found.id().to_owned(), severity);
        }
        for (name, value) in written.threshold {
            let set = file.thresholds.set(
                current(name.as_ref(), catalogue, &mut file.notices),
                value.as_ref(),
            );
            set.map_err(|why| (name.span().start, why))?;
        }
        for url in written.urls {
            if file.urls.len() == MAX_URLS {
                return Err((
                    url.span().start,
                    format!("a run requests at most {MAX_URLS} URLs"),
                ));
            }
            file.urls.push(
                url.as_ref()
                    .parse()
                    .map_err(|why| (url.span().start, why))?,
            );
        }
        for entry in written.ignore {
            let at = entry.span().start;
            let Entry {
                check,
                subject,
                reason,
                until,
            } = entry.into_inner();
            let until = match until {
                Some(until) => {
                    let date = until.as_ref().to_string().parse();
                    let why = || {
                        (
                            until.span().start,
                            "a day is expected, such as until = 2027-01-31".to_owned(),
                        )
                    };
                    Some(date.map_err(|_| why())?)
                }
                None => None,
            };
            let excuse = IgnoreReason {
                reason,
                until,
                by: at_line(at),
            };
            file.ignores
                .push(Ignore::new(check, subject, excuse, catalogue).map_err(|why| (at, why))?);
        }
        file.checks = written
            .checks
            .map(|checks| (at_line(checks.span().start), checks.into_inner()))
            .map(|(by, checks)| (checks, by));
        Ok(file)
    }
}
