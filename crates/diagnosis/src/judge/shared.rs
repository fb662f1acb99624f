//! Copies of a diagnosis for readers who may not read the logs of applications.

use super::output::ApplicationOutput;
use super::service_map::first_error_by_subject;
use super::{Diagnosis, NOT_SEEN};
use swarm_facts::{Gap, GapReason, Snapshot};
use swarm_model::vitals::{Component, Health};
use swarm_model::{Evidence, Finding, Subject};

const LEFT_OUT: &str = "the details are left out because they may quote an application's log";

#[doc(hidden)]
impl Diagnosis {
    /// The same verdicts without any text that an application wrote, for readers without a login and for notifications.
    ///
    /// A finding that may quote such text keeps its check, its subject and its severity.
    #[must_use]
    pub fn without_output(&self) -> Self {
        let output = &self.output;
        let mut public = self.clone();
        public.output = ApplicationOutput::default();

        let mut has_quotes = false;
        for finding in public.findings_mut() {
            if output.may_be_quoted_in(finding) {
                reduce_to_kind(finding, output);
                has_quotes = true;
            }
            finding.leads.clear();
            finding.working.clear();
            finding.hops.clear();
        }
        public.rename_errors_of_services();

        for verdict in &mut public.verdicts {
            let is_reader = verdict.check == NOT_SEEN || output.is_read_by(&verdict.check);
            for (subject, gap) in &mut verdict.unknown {
                if is_reader || output.may_be_in(gap.source.need) {
                    leave_out_reason(gap);
                }
                mask_logged_host(subject, output);
            }
        }

        // A broken vital may have the summary of the finding that explains it.
        public.vitals.replace_evidence(
            |vital| match vital.component {
                Component::Node(_) | Component::Control | Component::Link { .. } => {
                    has_quotes && vital.health == Health::Broken
                }
                _ => true,
            },
            LEFT_OUT,
        );
        let logged_hosts = output.logged_hosts();
        public.vitals.mask_hosts(|host| logged_hosts.contains(host));
        public.observed.clear();
        public
            .notes
            .retain(|note| Some(note) != output.quoting_note.as_ref());
        public
    }

    /// The same findings with only those words of applications that a bundle keeps, for tickets and forums.
    #[must_use]
    pub fn with_matched_words(&self) -> Self {
        let output = &self.output;
        let unmatched = output.unmatched_words();
        let no_facts = Snapshot::empty(self.header.taken);
        let mut shared = self.clone();

        for finding in shared.findings_mut() {
            if output.may_be_quoted_in(finding) {
                finding.mask_secrets(&unmatched, &no_facts);
                finding.write_summary();
            }
        }
        shared.rename_errors_of_services();

        for verdict in &mut shared.verdicts {
            for (_, gap) in &mut verdict.unknown {
                if let GapReason::Undecidable { what } | GapReason::Starting { what } = &mut gap.why
                {
                    *what = unmatched.mask(what);
                }
            }
        }
        shared.vitals.withhold(&unmatched);
        for note in &mut shared.notes {
            if Some(&*note) == output.quoting_note.as_ref() {
                *note = unmatched.mask(note);
            }
        }
        shared
    }
}

impl Diagnosis {
    fn findings_mut(&mut self) -> impl Iterator<Item = &mut Finding> {
        let counted = self
            .findings
            .iter_mut()
            .flat_map(|cause| std::iter::once(&mut cause.finding).chain(&mut cause.consequences));
        counted.chain(self.ignored.iter_mut().map(|ignored| &mut ignored.finding))
    }

    /// The map of services has copies of the summaries.
    fn rename_errors_of_services(&mut self) {
        let Some(mut map) = self.services.take() else {
            return;
        };
        let found: Vec<&Finding> = self.all_findings().collect();
        let errors = first_error_by_subject(&found);
        for service in map.services.iter_mut().chain(&mut map.proxies) {
            if let Some(error) = &mut service.error {
                let summary = errors.get(&Subject::workload(&service.name));
                *error = summary.map_or(LEFT_OUT, |summary| *summary).to_owned();
            }
        }
        self.services = Some(map);
    }
}

/// Leaves only what the doctor's own tables say: the title of the check, and the id of the known error.
fn reduce_to_kind(finding: &mut Finding, output: &ApplicationOutput) {
    let title = output.title_of(&finding.check);
    let headline = match finding.known_error {
        Some(id) => format!("{title} (known error {id})"),
        None => title.to_owned(),
    };
    finding.restate(headline).may_omit_subject().write_summary();

    finding.evidence.truncate(1);
    for piece in &mut finding.evidence {
        let (Evidence::Line { source, .. }
        | Evidence::Value { source, .. }
        | Evidence::Absent { source, .. }) = piece;
        *piece = Evidence::Value {
            source: source.clone(),
            shown: LEFT_OUT.to_owned(),
        };
    }
    finding.remedy = None;
    finding.gist = None;
    finding.connections.clear();
    mask_logged_host(&mut finding.subject, output);
}

fn mask_logged_host(subject: &mut Subject, output: &ApplicationOutput) {
    if let Subject::Service(name) = subject
        && output.is_only_logged(name)
    {
        swarm_redaction::WITHHELD.clone_into(name);
    }
}

/// The other reasons are errors of the engine or of the operating system.
fn leave_out_reason(gap: &mut Gap) {
    if let GapReason::Undecidable { what }
    | GapReason::Starting { what }
    | GapReason::Malformed { what, .. } = &mut gap.why
    {
        LEFT_OUT.clone_into(what);
    }
}
