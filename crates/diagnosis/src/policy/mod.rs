//! Which checks run, their severities and thresholds, and which findings are ignored, with the reason.
//!
//! The command line overrides the configuration file.

mod baseline;
mod file;
mod ignore;
mod init;
mod selection;
mod stack_files;
mod topic;

use jiff::civil::Date;
use jiff::tz::TimeZone;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use swarm_facts::Timestamp;
use swarm_model::vitals::Channel;
use swarm_model::{Finding, Interest, Severity, Thresholds};
use swarm_options::{Gate, Sites};
use swarm_rules::Catalogue;
use swarm_rules::check_id::{self, Resolved};
use swarm_terminal::error::{ExpectedError, notice};
use swarm_terminal::exit::FailOn;

pub use baseline::Baseline;
use file::File;
pub use ignore::Ignore;
pub use init::init;
pub use selection::{Extent, Selection};
pub use topic::Topic;

/// The configuration beside a stack file, whose URLs the gate of a deployment requests.
pub const FOLDER_CONFIGURATION: &str = "swarm-doctor.toml";

/// The policy of a run.
#[derive(Clone, Debug, Default)]
pub struct Policy {
    /// All available checks, built in or from rule files.
    pub catalogue: Catalogue,
    /// Which checks run.
    pub selection: Selection,
    /// Severities that the user sets, by check.
    pub severities: BTreeMap<String, Severity>,
    /// Thresholds of the checks.
    pub thresholds: Thresholds,
    /// The ignore rules.
    pub ignores: Vec<Ignore>,
    /// The baseline.
    pub baseline: Option<Baseline>,
    /// Minimum severity that fails the run.
    pub fail_on: FailOn,
    /// Incomplete checks do not fail the run.
    pub allow_unknown: bool,
    /// The URLs that a live run requests.
    pub urls: Vec<swarm_facts::connection::request::Url>,
    /// The URLs from the current folder. They are requested only if the release routes them.
    pub folder_urls: Vec<swarm_facts::connection::request::Url>,
    /// All URLs of the configuration, also if this run requests none. Earlier requests may have left their secret parts in logs.
    pub masked_urls: Vec<swarm_facts::connection::request::Url>,
    /// How it requests the sites that the swarm serves, if it does.
    pub sites: Option<Sites>,
    /// Whether the configuration forbids requests that nobody has asked for.
    pub forbids_requests: bool,
    /// Whether a run may log in to a node at which a finding points. `None` leaves that to a question at a terminal.
    pub allows_ssh: Option<bool>,
    /// Whether, beside a stack file, only those faults count that stand in the way of its release.
    pub is_for_release: bool,
    /// The stack files to compare failing services with, or folders of such files.
    pub stack_places: Vec<PathBuf>,
    /// What a question asks about.
    pub interest: Interest,
    /// Notices about checks that the user named by an old id.
    pub notices: BTreeSet<String>,
}

/// Why a finding is ignored.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IgnoreReason {
    /// The reason, as the user wrote it.
    pub reason: String,
    /// The last day on which the rule applies.
    pub until: Option<Date>,
    /// Where the rule is, such as `--ignore` or `/etc/swarm-doctor.toml:12`.
    pub by: String,
}

impl Policy {
    /// The policy of the command line and the file. Checks that the command line names replace those of the file.
    pub fn of(gate: &Gate, chosen: &[String]) -> Result<Self, ExpectedError> {
        let catalogue = Catalogue::load(&gate.rules.rules)?;
        for fault in &catalogue.faults {
            notice(&fault.to_string());
        }
        let (file, path) = File::find(gate.config.as_deref(), &catalogue)?;
        let flag_error = |name: &str, why: String| ExpectedError::usage(format!("{name}: {why}"));

        let selection = match (chosen, file.checks) {
            ([], Some((checks, by))) => Selection::of(&checks, &by, &catalogue)
                .map_err(|why| ExpectedError::usage(format!("{by}: {why}")))?,
            ([], None) => Selection::default(),
            (chosen, _) => Selection::of(chosen, "the command line", &catalogue)
                .map_err(ExpectedError::usage)?,
        };

        let mut notices = file.notices;
        let mut severities = file.severities;
        for text in &gate.severity {
            let (check, severity) = parse_severity_override(text, &catalogue)
                .map_err(|why| flag_error("--severity", why))?;
            notices.extend(check.notice());
            severities.insert(check.id().to_owned(), severity);
        }

        let mut thresholds = file.thresholds;
        for text in &gate.threshold {
            // Without `=`, the value is empty, and `set` reports that.
            let (name, value) = text.split_once('=').unwrap_or((text, ""));
            let name = current_check_id(name, &catalogue, &mut notices);
            thresholds
                .set(name, value)
                .map_err(|why| flag_error("--threshold", why))?;
        }

        let mut ignores = Vec::new();
        for text in &gate.ignore {
            ignores
                .push(Ignore::parse(text, &catalogue).map_err(|why| flag_error("--ignore", why))?);
        }
        ignores.extend(file.ignores);
        notices.extend(ignores.iter().filter_map(|ignore| ignore.notice.clone()));
        notices.extend(selection.notices().iter().cloned());

        // A path in the file is relative to the file.
        let relative_to_file = |text: String| path.parent().unwrap_or(Path::new("/")).join(text);
        let baseline = gate
            .baseline
            .clone()
            .or_else(|| file.baseline.map(relative_to_file));

        // A user who names checks does not ask for the file's URLs. Exclusions, such as `!host`, name none.
        let names_checks = chosen.iter().any(|check| !check.starts_with('!'));
        let urls = if names_checks {
            Vec::new()
        } else {
            file.urls.clone()
        };

        let mut policy = Self {
            catalogue,
            selection,
            severities,
            thresholds,
            ignores,
            baseline: baseline.map(|path| Baseline::read(&path)).transpose()?,
            fail_on: gate.fail_on.or(file.fail_on).unwrap_or_default(),
            allow_unknown: gate.allow_unknown || file.allow_unknown,
            urls,
            folder_urls: Vec::new(),
            masked_urls: file.urls,
            sites: None,
            forbids_requests: file.requests == Some(false),
            allows_ssh: file.ssh,
            is_for_release: false,
            stack_places: vec![".".into()],
            interest: Interest::default(),
            notices,
        };
        policy.select_request_check();
        Ok(policy)
    }

    /// Adds what the file in the current folder says about requests. Its other keys could silence a check, so they need `--config`.
    pub fn with_folder_configuration(mut self) -> Result<Self, ExpectedError> {
        let path = Path::new(FOLDER_CONFIGURATION);
        if path.exists() {
            let (mut file, _) = File::find(Some(path), &self.catalogue)?;
            file.urls.retain(|url| !self.urls.contains(url));
            self.masked_urls.extend(file.urls.iter().cloned());
            self.folder_urls = file.urls;
            self.forbids_requests |= file.requests == Some(false);
        }
        Ok(self)
    }

    /// Requests the sites, unless the configuration or a choice of checks rules that out. `are_asked` (`--sites`) overrides both.
    pub fn with_sites(mut self, are_asked: bool) -> Self {
        let is_wanted = !self.forbids_requests
            && self.selection.words().is_empty()
            && self.selection.asks(swarm_checks::service::REQUEST_FAILED);
        self.sites = if are_asked {
            Some(Sites::Asked)
        } else {
            is_wanted.then_some(Sites::Brief)
        };
        self.select_request_check();
        self
    }

    /// Requests no site.
    pub fn without_sites(self) -> Self {
        Self {
            sites: None,
            ..self
        }
    }

    /// Whether the user asks about 7946/udp, which only a capture can prove.
    pub fn asks_about_gossip(&self) -> bool {
        self.selection
            .topics()
            .iter()
            .any(|topic| topic.has_channel(Channel::GossipUdp))
    }

    /// The finding with the severity that the user gives it. A user who names a trouble asks whether it is there, so its topic
    /// fails even if nothing is seen to be damaged yet.
    pub(crate) fn weigh(&self, mut finding: Finding) -> Finding {
        let mut topics = self.selection.topics().iter();
        finding.severity = match (
            self.severities.get(finding.check.as_ref()),
            finding.severity,
        ) {
            (Some(configured), _) => *configured,
            (None, Severity::Warning) if topics.any(|topic| topic.is_trouble(&finding.check)) => {
                Severity::Error
            }
            (None, own) => own,
        };
        finding
    }

    /// A requested URL is always judged, whichever checks are selected.
    fn select_request_check(&mut self) {
        if self.sites.is_some() || !self.urls.is_empty() {
            self.selection.add(swarm_checks::service::REQUEST_FAILED);
        }
    }

    /// Adapts the policy to a question of `why`, which may be about anything. Only the checks that the user excludes are left out,
    /// and the configured URLs are not requested.
    pub fn for_question(self, interest: Interest) -> Self {
        Self {
            selection: self
                .selection
                .only_exclusions(&self.catalogue)
                .covering(self.selection.coverage()),
            urls: Vec::new(),
            interest,
            ..self
        }
    }

    /// Applies `--api-only` and `--require-swarm`.
    pub fn covering(self, coverage: swarm_options::Coverage) -> Self {
        Self {
            selection: self.selection.covering(coverage),
            ..self
        }
    }

    /// The policy that runs these checks.
    pub fn of_checks(catalogue: Catalogue, selection: Selection) -> Self {
        Self {
            catalogue,
            selection,
            ..Self::default()
        }
    }

    /// Selects every check, because the configuration file must not remove one from a preflight.
    pub fn asking_all(self) -> Self {
        Self {
            selection: Selection::default().covering(self.selection.coverage()),
            ..self
        }
    }

    /// Selects the checks of one category. `by` says where that choice was made.
    pub fn asking_only(self, category: &str, by: &str) -> Result<Self, ExpectedError> {
        let mut words = self.selection.exclusions();
        words.push(category.to_owned());
        let selection = Selection::of(&words, by, &self.catalogue);
        Ok(Self {
            selection: selection
                .map_err(ExpectedError::usage)?
                .covering(self.selection.coverage()),
            ..self
        })
    }

    /// Adapts the policy to one check that the user names, so that none of its findings is ignored.
    pub fn for_one(self) -> Self {
        Self {
            ignores: Vec::new(),
            baseline: None,
            ..self.asking_all()
        }
    }

    /// Returns for each finding why it is ignored, if it is, and notes on old ids, expired rules and resolved findings.
    /// `is_complete` says whether the check with that id saw everything.
    pub(crate) fn ignore_reason(
        &self,
        found: &[Finding],
        taken: Timestamp,
        is_complete: impl Fn(&str) -> bool,
    ) -> (Vec<Option<IgnoreReason>>, Vec<String>) {
        let today = TimeZone::UTC.to_datetime(taken).date();
        let mut notes: Vec<String> = self.notices.iter().cloned().collect();

        let ignored_by_rule = |finding: &Finding| {
            let mut covering = self.ignores.iter().filter(|ignore| ignore.covers(finding));
            covering.find(|ignore| ignore.holds(today)).map(Ignore::why)
        };
        let (in_baseline, resolved_note) = match &self.baseline {
            Some(baseline) => baseline.ignore_known_findings(found, is_complete),
            None => (vec![None; found.len()], None),
        };
        let reasons = found
            .iter()
            .zip(in_baseline)
            .map(|(finding, in_baseline)| ignored_by_rule(finding).or(in_baseline))
            .collect();

        for ignore in self.ignores.iter().filter(|ignore| !ignore.holds(today)) {
            if let Some(finding) = found.iter().find(|finding| ignore.covers(finding)) {
                notes.push(ignore.expired(finding));
            }
        }
        notes.extend(
            self.ignores
                .iter()
                .filter_map(|ignore| ignore.near_miss(found)),
        );
        notes.extend(resolved_note);
        (reasons, notes)
    }
}

impl From<Selection> for Policy {
    fn from(selection: Selection) -> Self {
        Self {
            selection,
            ..Self::default()
        }
    }
}

/// Parses `CHECK=SEVERITY`.
fn parse_severity_override(
    text: &str,
    catalogue: &Catalogue,
) -> Result<(Resolved, Severity), String> {
    let (check, severity) = text
        .split_once('=')
        .ok_or("CHECK=SEVERITY is expected, such as host/ipvs-missing=info")?;
    Ok((
        check_id::exact(check, catalogue)?,
        severity_named(severity)?,
    ))
}

fn severity_named(name: &str) -> Result<Severity, String> {
    let all = [Severity::Error, Severity::Warning, Severity::Info];
    all.into_iter()
        .find(|severity| severity.as_str() == name)
        .ok_or_else(|| format!("{name:?} is not one of error, warning, info"))
}

/// Translates an old check id to the current one, and adds a notice. Any other text is returned unchanged.
fn current_check_id<'a>(
    text: &'a str,
    catalogue: &Catalogue,
    notices: &mut BTreeSet<String>,
) -> &'a str {
    let Ok(found) = check_id::exact(text, catalogue) else {
        return text;
    };
    notices.extend(found.notice());
    found.id()
}

#[cfg(test)]
mod tests;
