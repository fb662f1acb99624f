//! Keeps withheld values from causing wrong results.
//!
//! The writer runs the checks with and without the values, and notes each difference in the manifest. When the bundle is judged
//! later, a noted result is reported as unknown.

use std::collections::{BTreeMap, BTreeSet};
use std::panic::{AssertUnwindSafe, catch_unwind};
use swarm_facts::bundle::{ArtifactStatus, Bundle, Entry, Manifest};
use swarm_facts::{FactGroup, Gap, GapReason, Snapshot, Source};
use swarm_model::{Check, CheckContext, Findings, Severity, Subject};

/// A note is a manifest entry with the path `withheld/CHECK/NUMBER`, and with the subject as its origin.
const NOTE_PREFIX: &str = "withheld/";

/// Adds a note for each check and subject whose result in `stored` differs from that in `before`.
///
/// Only the checks that read one of the `changed` groups are run. `rename` maps a subject's name in `before` to its name in
/// `stored`.
pub(crate) fn note_changes(
    before: &Snapshot,
    changed: &BTreeSet<FactGroup>,
    stored: &mut Bundle,
    rename: &dyn Fn(&str) -> String,
) {
    if changed.is_empty() {
        return;
    }

    let after = Snapshot::from_bundle(stored);
    let old_context = CheckContext::new(before);
    let new_context = CheckContext::new(&after);
    let affected_checks = swarm_checks::built_in()
        .filter(|check| check.meta.needs.iter().any(|need| changed.contains(need)));

    for check in affected_checks {
        let old_results = run_check(check, &old_context, rename);
        let new_results = run_check(check, &new_context, &str::to_owned);
        let subjects: BTreeSet<_> = old_results
            .symmetric_difference(&new_results)
            .map(|(subject, ..)| subject)
            .collect();
        for subject in subjects {
            let entries = &mut stored.manifest.entries;
            entries.push(Entry {
                // An entry needs a group. Every run collects `Ping`, and nothing reads further entries of that group.
                need: FactGroup::Ping,
                artifact: format!("{NOTE_PREFIX}{}/{}", check.meta.id, entries.len()),
                origin: subject.clone(),
                status: ArtifactStatus::Absent,
                written: None,
                took_us: 0,
            });
        }
    }
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Outcome {
    Unknown,
    Found { severity: Severity, count: usize },
}

/// Runs a check, and returns its outcomes with the names of their subjects.
fn run_check(
    check: &dyn Check,
    ctx: &CheckContext<'_>,
    rename: &dyn Fn(&str) -> String,
) -> BTreeSet<(String, Outcome)> {
    let mut out = Findings::new(check.meta());
    // A panic can be ignored here, because the diagnosis reports it.
    drop(catch_unwind(AssertUnwindSafe(|| {
        check.judge(ctx, &mut out)
    })));

    let mut counts = BTreeMap::new();
    for finding in out.found {
        let subject = rename(&finding.subject.to_string());
        *counts.entry((subject, finding.severity)).or_default() += 1;
    }

    let mut outcomes = BTreeSet::new();
    for ((subject, severity), count) in counts {
        outcomes.insert((subject, Outcome::Found { severity, count }));
    }
    for (subject, _) in out.unknown {
        outcomes.insert((rename(&subject.to_string()), Outcome::Unknown));
    }
    outcomes
}

/// Returns the ID of the check, if the entry is a note.
fn noted_check(entry: &Entry) -> Option<&str> {
    let (check, _number) = entry.artifact.strip_prefix(NOTE_PREFIX)?.rsplit_once('/')?;
    Some(check)
}

/// Replaces a check's results with gaps if the manifest notes that they depend on a withheld value.
pub fn leave_unknown(out: &mut Findings<'_>, manifest: &Manifest) {
    let meta = out.meta;
    let notes = manifest
        .entries
        .iter()
        .filter(|entry| noted_check(entry) == Some(&meta.id));
    for entry in notes {
        out.found
            .retain(|finding| finding.subject.to_string() != entry.origin);

        // The note's own group is only a filler, so the gap names one that the check reads.
        let need = meta.needs.first().copied().unwrap_or(entry.need);
        let source = Source {
            need,
            artifact: entry.artifact.clone(),
            origin: "the bundle".into(),
        };
        let what = format!(
            "the result for {} depends on a value that the bundle withholds or replaces; run the check on the node",
            entry.origin
        );
        out.inconclusive(
            Subject::Cluster,
            Gap {
                source,
                why: GapReason::Undecidable { what },
            },
        );
    }
}
