//! Makes the diagnosis of a file, with the same policy and root causes as that of a node.

use super::{Diagnosis, ExaminedHost, Extent, Outcome, run_checks};
use crate::policy::Policy;
use swarm_facts::artifact::Artifact;
use swarm_facts::bundle::{self, ArtifactStatus, Bundle, Manifest};
use swarm_facts::{FactGroup, Gap, GapReason, Snapshot, Source, Timestamp, Vantage};
use swarm_model::{Check, CheckContext, Findings, Meta, Subject};

/// Adds the diagnosis of one more file.
pub fn combine(mut combined: Diagnosis, next: Diagnosis) -> Diagnosis {
    if let (Extent::Files(paths), Extent::Files(more)) = (&mut combined.extent, next.extent) {
        paths.extend(more);
    }

    for verdict in next.verdicts {
        match combined
            .verdicts
            .iter_mut()
            .find(|earlier| earlier.check == verdict.check)
        {
            Some(earlier) => {
                earlier.status = earlier.status.max(verdict.status);
                earlier.unknown.extend(verdict.unknown);
            }
            None => combined.verdicts.push(verdict),
        }
    }
    for note in next.notes {
        if !combined.notes.contains(&note) {
            combined.notes.push(note);
        }
    }

    combined.findings.extend(next.findings);
    combined
        .findings
        .sort_by_key(|cause| std::cmp::Reverse(cause.severity()));
    combined.ignored.extend(next.ignored);
    combined.collected.extend(next.collected);
    combined.output.extend(next.output);
    combined
}

/// Keeps a file from passing if a part of it was not read. Beside an error, the reasons are only notes.
pub fn with_unread(
    mut diagnosis: Diagnosis,
    path: &str,
    reasons: &[String],
    policy: &Policy,
) -> Diagnosis {
    if reasons.is_empty() || diagnosis.outcome() == Outcome::Unhealthy {
        let notes = reasons.iter().map(|reason| format!("{path}: {reason}"));
        diagnosis.notes.extend(notes);
        return diagnosis;
    }

    let mut out = Findings::new(swarm_checks::service::UNEXPLAINED_FAILURE);
    for what in reasons.iter().cloned() {
        let source = Source {
            need: FactGroup::EngineLog,
            artifact: String::new(),
            origin: path.to_owned(),
        };
        let why = GapReason::Undecidable { what };
        out.inconclusive(Subject::Node(path.into()), Gap { source, why });
    }
    let gaps = Diagnosis {
        notes: Vec::new(),
        extent: Extent::Files(Vec::new()),
        ..judge_results(path, vec![out], "", policy)
    };
    combine(diagnosis, gaps)
}

/// A bundle without facts.
pub(crate) fn blank(host: &str, taken: Timestamp) -> Bundle {
    let entry = |need, artifact: &str, status| bundle::Entry {
        need,
        artifact: artifact.to_owned(),
        origin: String::new(),
        status,
        written: None,
        took_us: 0,
    };
    let unseen = ArtifactStatus::Failed {
        why: GapReason::NotApplicable {
            reason: "only a text is known".into(),
        },
    };
    let manifest = Manifest {
        schema: bundle::SCHEMA.into(),
        tool: String::new(),
        host: host.into(),
        taken,
        took_ms: 0,
        utc_offset_seconds: 0,
        unprivileged: false,
        root: Some("the text".into()),
        entries: FactGroup::ALL
            .iter()
            .map(|need| entry(*need, need.name(), unseen.clone()))
            .collect(),
    };
    Bundle {
        manifest,
        artifacts: Default::default(),
    }
}

/// A bundle whose only fact is this file. Its path stands for the host.
pub(crate) fn bundle_with<A: Artifact>(path: &str, content: Vec<u8>, taken: Timestamp) -> Bundle {
    let mut bundle = blank(path, taken);
    bundle
        .manifest
        .entries
        .retain(|entry| entry.need != A::NEED);
    bundle.put_answer::<A>(path, swarm_facts::redact::redacted(A::PATH, content));
    bundle
}

/// Runs checks on the bundle of a file. `scope` says what they look for, and what they cannot see.
pub(crate) fn judge_file<'c>(
    path: &str,
    bundle: Bundle,
    checks: impl Iterator<Item = &'c dyn Check>,
    scope: &str,
    policy: &Policy,
) -> Diagnosis {
    judge_file_after(|_| (), path, bundle, checks, scope, policy)
}

/// Like [`judge_file`], after a correction of the facts.
pub(crate) fn judge_file_after<'c>(
    correct: impl FnOnce(&mut Snapshot),
    path: &str,
    mut bundle: Bundle,
    checks: impl Iterator<Item = &'c dyn Check>,
    scope: &str,
    policy: &Policy,
) -> Diagnosis {
    bundle.set_vantage(Vantage::File);
    let ExaminedHost {
        mut snapshot,
        manifest,
    } = ExaminedHost::collected(bundle);
    correct(&mut snapshot);

    let mut diagnosis = run_checks(checks, &snapshot, &manifest, policy);
    diagnosis.extent = Extent::Files(vec![path.to_owned()]);
    diagnosis
        .notes
        .push(format!("{path} was checked for {scope}"));
    diagnosis
}

/// Applies the user's policy to findings that needed no bundle.
pub(crate) fn judge_results(
    path: &str,
    results: Vec<Findings<'static>>,
    scope: &str,
    policy: &Policy,
) -> Diagnosis {
    let finished: Vec<Finished> = results.into_iter().map(Finished).collect();
    let checks = finished.iter().map(|check| check as &dyn Check);
    judge_file(path, blank(path, Timestamp::now()), checks, scope, policy)
}

/// A check that has run already.
struct Finished(Findings<'static>);

impl Check for Finished {
    fn meta(&self) -> &Meta {
        self.0.meta
    }

    fn judge(&self, _: &CheckContext<'_>, out: &mut Findings<'_>) {
        out.found.clone_from(&self.0.found);
        out.unknown.clone_from(&self.0.unknown);
    }
}
