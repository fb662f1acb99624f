//! The configuration file, `swarm-doctor.toml`.

use super::{Ignore, IgnoreReason, current_check_id, severity_named};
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
use swarm_terminal::toml_place::{describe_error, line_and_column};
use toml::Spanned;

const MAX_URLS: usize = 8;

/// The content of the file.
#[derive(Default)]
pub(super) struct File {
    /// Which checks run, and where the file names them, such as `/etc/swarm-doctor.toml:3`.
    pub(super) checks: Option<(Vec<String>, String)>,
    pub(super) severities: BTreeMap<String, Severity>,
    pub(super) thresholds: Thresholds,
    pub(super) ignores: Vec<Ignore>,
    pub(super) baseline: Option<String>,
    pub(super) fail_on: Option<FailOn>,
    pub(super) allow_unknown: bool,
    pub(super) urls: Vec<Url>,
    pub(super) requests: Option<bool>,
    pub(super) ssh: Option<bool>,
    /// A notice for each check that the file names by an old id.
    pub(super) notices: BTreeSet<String>,
}

/// The file as it is written.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
struct RawFile {
    checks: Option<Spanned<Vec<String>>>,
    fail_on: Option<Spanned<String>>,
    allow_unknown: bool,
    baseline: Option<String>,
    severity: BTreeMap<Spanned<String>, Spanned<String>>,
    threshold: BTreeMap<Spanned<String>, Spanned<String>>,
    ignore: Vec<Spanned<RawIgnore>>,
    urls: Vec<Spanned<String>>,
    requests: Option<bool>,
    ssh: Option<bool>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RawIgnore {
    check: String,
    subject: Option<String>,
    reason: String,
    until: Option<Spanned<toml::value::Datetime>>,
}

/// The byte offset of a mistake, and its description.
type ParseError = (usize, String);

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
        let file = Self::parse(&text, path, catalogue).map_err(|(offset, message)| {
            ExpectedError::usage(format!(
                "{}:{}: {message}",
                path.display(),
                line_and_column(&text, offset).0
            ))
        })?;
        Ok((file, path.to_owned()))
    }

    pub(super) fn parse(
        text: &str,
        path: &Path,
        catalogue: &Catalogue,
    ) -> Result<Self, ParseError> {
        let raw: RawFile = toml::from_str(text).map_err(|error| describe_error(text, &error))?;
        let line_ends: Vec<usize> = text.match_indices('\n').map(|(offset, _)| offset).collect();
        let location_of = |offset: usize| {
            format!(
                "{}:{}",
                path.display(),
                line_ends.partition_point(|end| *end < offset) + 1
            )
        };

        let mut file = Self {
            allow_unknown: raw.allow_unknown,
            baseline: raw.baseline,
            requests: raw.requests,
            ssh: raw.ssh,
            ..Self::default()
        };
        if let Some(value) = raw.fail_on {
            let ignore_case = false;
            let severity = FailOn::from_str(value.as_ref(), ignore_case);
            let why = format!("{:?} is not one of error, warning, never", value.as_ref());
            file.fail_on = Some(severity.map_err(|_| (value.span().start, why))?);
        }

        for (check, value) in raw.severity {
            let found = check_id::exact(check.as_ref(), catalogue)
                .map_err(|why| (check.span().start, why))?;
            let severity =
                severity_named(value.as_ref()).map_err(|why| (value.span().start, why))?;
            file.notices.extend(found.notice());
            file.severities.insert(found.id().to_owned(), severity);
        }

        for (name, value) in raw.threshold {
            let set = file.thresholds.set(
                current_check_id(name.as_ref(), catalogue, &mut file.notices),
                value.as_ref(),
            );
            set.map_err(|why| (name.span().start, why))?;
        }

        for url in raw.urls {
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

        for entry in raw.ignore {
            let offset = entry.span().start;
            let RawIgnore {
                check,
                subject,
                reason,
                until,
            } = entry.into_inner();
            let until = until.as_ref().map(parse_day).transpose()?;
            let why = IgnoreReason {
                reason,
                until,
                by: location_of(offset),
            };
            file.ignores
                .push(Ignore::new(check, subject, why, catalogue).map_err(|why| (offset, why))?);
        }

        if let Some(checks) = raw.checks {
            let location = location_of(checks.span().start);
            file.checks = Some((checks.into_inner(), location));
        }
        Ok(file)
    }
}

fn parse_day(value: &Spanned<toml::value::Datetime>) -> Result<jiff::civil::Date, ParseError> {
    let message = "a day is expected, such as until = 2027-01-31";
    value
        .as_ref()
        .to_string()
        .parse()
        .map_err(|_| (value.span().start, message.to_owned()))
}
