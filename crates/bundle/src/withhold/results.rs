//! Results that depend on a withheld value. The writer judges with and without the values and notes each difference in the
//! manifest; on such a bundle the check is unknown instead of wrong.

use std::collections::BTreeSet;
use std::panic::{AssertUnwindSafe, catch_unwind};
use swarm_facts::bundle::{ArtifactStatus, Bundle, Entry, Manifest};
use swarm_facts::{FactGroup, Gap, GapReason, Snapshot, Source};
use swarm_model::{Check, CheckContext, Findings, Severity, Subject};

/// How the path of a note begins. The check and a number follow, and the origin is the subject.
const NOTES: &str = "withheld/";

/// Notes the subjects on which a check that needs a changed artifact has another result in `stored` than before. `renamed` is what
/// became of a name.
pub(crate) fn note_changes(
    before: &Snapshot,
    changed: &BTreeSet<FactGroup>,
    stored: &mut Bundle,
    renamed: &dyn Fn(&str) -> String,
) {
    if changed.is_empty() {
        return;
    }
    let after = Snapshot::from_bundle(stored);
    let (before, after) = (CheckContext::new(before), CheckContext::new(&after));
    for check in swarm_checks::built_in()
        .filter(|check| check.meta.needs.iter().any(|need| changed.contains(need)))
    {
        let (before, after) = (
            results(check, &before, renamed),
            results(check, &after, &str::to_owned),
        );
        let subjects: BTreeSet<_> = before
            .symmetric_difference(&after)
            .map(|(subject, ..)| subject)
            .collect();
        for subject in subjects {
            let entries = &mut stored.manifest.entries;
            entries.push(Entry {
                // Every run collects it, and nothing reads its other entries.
                need: FactGroup::Ping,
                artifact: format!("{NOTES}{}/{}", check.meta.id, entries.len()),
                origin: subject.clone(),
                status: ArtifactStatus::Absent,
                written: None,
                took_us: 0,
            });
        }
    }
}

/// The findings of a check, numbered within their subject, and without a severity what it leaves open.
fn results(
    check: &dyn Check,
    ctx: &CheckContext<'_>,
    renamed: &dyn Fn(&str) -> String,
) -> BTreeSet<(String, Option<Severity>, usize)> {
    let mut out = Findings::new(check.meta());
    // The judge reports a check that panics.
    drop(catch_unwind(AssertUnwindSafe(|| {
        check.judge(ctx, &mut out)
    })));
    let mut found: Vec<_> = out
        .found
        .into_iter()
        .map(|it| (renamed(&it.subject.to_string()), Some(it.severity)))
        .collect();
    found.sort();
    let numbered = found
        .chunk_by(PartialEq::eq)
        .flat_map(|same| same.iter().cloned().enumerate());
    let open = out
        .unknown
        .into_iter()
        .map(|(subject, _)| (renamed(&subject.to_string()), None, 0));
    numbered
        .map(|(number, (subject, severity))| (subject, severity, number))
        .chain(open)
        .collect()
}

/// Replaces the results of a check by gaps, where the manifest notes that they depend on a withheld value.
pub fn leave_unknown(out: &mut Findings<'_>, manifest: &Manifest) {
    let meta = out.meta;
    let is_noted = |entry: &&Entry| {
        let note = entry
            .artifact
            .strip_prefix(NOTES)
            .and_then(|rest| rest.rsplit_once('/'));
        note.is_some_and(|(check, _)| check == meta.id)
    };
    for entry in manifest.entries.iter().filter(is_noted) {
        out.found
            .retain(|finding| finding.subject.to_string() != entry.origin);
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
