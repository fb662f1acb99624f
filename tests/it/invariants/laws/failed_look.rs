//! Law 7: a look that fails never makes a pass, or another error.

use super::{Case, assert_holds, judge};
use std::collections::BTreeSet;
use swarm_doctor::exit::ExitCode;
use swarm_doctor::judge::{Diagnosis, ExaminedHost};
use swarm_facts::bundle::{ArtifactStatus, Bundle};
use swarm_facts::{FactGroup, GapReason};
use swarm_harness::sweep::Breadth;
use swarm_model::{Finding, Severity};

const KNOWN_VIOLATIONS: &str = include_str!("failed_look.txt");

#[test]
fn a_failed_look_makes_no_pass_and_no_new_error() {
    let mut judged = 0;
    let mut violations = Vec::new();
    for (number, case) in Case::swept().enumerate() {
        let has_passed = passes(&case.diagnosis);
        for (index, bundle) in case.bundles.iter().enumerate() {
            for group in part_of(taken_looks(bundle), number) {
                judged += 1;
                let mut members = case.members.clone();
                members[index] = ExaminedHost::of(with_failed(bundle, group));
                let blind = judge(members, &case.policy);

                let name = format!(
                    "{} without the {} of {}",
                    case.name,
                    group.name(),
                    bundle.manifest.host
                );
                if !has_passed && passes(&blind) {
                    violations.push(format!("{name} passes"));
                }
                for cause in &blind.findings {
                    let error = &cause.finding;
                    let said = format!("{name} says {}", error.check);
                    if error.severity == Severity::Error
                        && !KNOWN_VIOLATIONS.lines().any(|line| line == said)
                        && !is_known(error, &case.diagnosis)
                        && !is_put_off(error, &case.diagnosis)
                    {
                        violations.push(format!("{said}: {}", error.summary));
                    }
                }
            }
        }
    }
    assert_holds(judged, &violations);
}

/// A full sweep has all cases, and so gives each of them only some of its looks, in turn.
fn part_of(looks: BTreeSet<FactGroup>, case_number: usize) -> impl Iterator<Item = FactGroup> {
    let stride = if Breadth::current() == Breadth::Full {
        16
    } else {
        1
    };
    looks.into_iter().skip(case_number % stride).step_by(stride)
}

fn passes(diagnosis: &Diagnosis) -> bool {
    diagnosis.outcome().exit_code() == ExitCode::Healthy
}

fn taken_looks(bundle: &Bundle) -> BTreeSet<FactGroup> {
    let entries = bundle.manifest.entries.iter();
    let taken = entries.filter(|entry| !matches!(entry.status, ArtifactStatus::Failed { .. }));
    taken.map(|entry| entry.need).collect()
}

/// The bundle of a run in which this look has shown nothing, for a reason that lies with the doctor.
fn with_failed(bundle: &Bundle, group: FactGroup) -> Bundle {
    let mut blind = bundle.clone();
    let entries = blind.manifest.entries.iter_mut();
    // The run records its vantage by itself.
    for entry in entries.filter(|entry| entry.need == group && entry.artifact != "vantage.json") {
        blind.artifacts.remove(&entry.artifact);
        let what = "Too many open files".to_owned();
        entry.status = ArtifactStatus::Failed {
            why: GapReason::Undecidable { what },
        };
    }
    blind
}

/// Whether the whole view has an error that this one may be a part of: one of its check, or one about the same subject.
fn is_known(error: &Finding, whole: &Diagnosis) -> bool {
    let mut errors = whole
        .all_findings()
        .filter(|finding| finding.severity == Severity::Error);
    errors.any(|other| {
        other.check == error.check
            || error
                .affected_subjects()
                .any(|subject| other.affected_by(subject))
    })
}

/// Whether the whole view sees the same failure, and puts it off because the failed look has shown a recent start.
fn is_put_off(error: &Finding, whole: &Diagnosis) -> bool {
    let own = whole
        .verdicts
        .iter()
        .filter(|verdict| verdict.check == error.check);
    let mut gaps = own.flat_map(|verdict| &verdict.unknown);
    gaps.any(|(_, gap)| matches!(gap.why, GapReason::Starting { .. }))
}
