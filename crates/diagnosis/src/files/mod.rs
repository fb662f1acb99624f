//! `run FILE`: examines a file of the user, without an engine.

mod kind;
mod log;

pub use kind::FileKind;
pub use log::examine_log;

use crate::judge::{Diagnosis, Extent, Member, judge};
use crate::policy::Policy;
use swarm_checks::files::{File, check_hosts, check_nifi_properties};
use swarm_facts::artifact::{Artifact, DaemonJson};
use swarm_facts::bundle::Bundle;
use swarm_facts::encoding::{decode, unix_lines};
use swarm_facts::{FactGroup, Source, Sourced, Text, Timestamp, Vantage};
use swarm_model::{Check, CheckContext, Findings, Meta, Step};

/// Examines a daemon.json.
pub fn examine_daemon_json(path: &str, content: Vec<u8>, policy: &Policy) -> Diagnosis {
    let bundle = bundle_with::<DaemonJson>(path, content, Timestamp::now());
    let checks = swarm_checks::engine::OF_DAEMON_JSON
        .iter()
        .map(|check| *check as &dyn Check);
    let scope = format!(
        "its syntax, the names and types of its options, live-restore and the firewall backend, but not for other values \
         or for conflicts with dockerd's flags and version; `dockerd --validate --config-file {}` checks more",
        swarm_model::shell_quote(path)
    );
    let mut diagnosis = judge_file(path, bundle, checks, &scope, policy);

    // No engine uses this file yet, so the remedies must not start one.
    for remedy in diagnosis
        .findings
        .iter_mut()
        .filter_map(|cause| cause.finding.remedy.as_mut())
    {
        remedy
            .steps
            .retain(|step| !matches!(step, Step::StartEngine { .. }));
        remedy.losses.clear();
        remedy.impact = "Nothing changes until dockerd reads the file.".into();
        // Recompute the stored risk from the steps that are left.
        remedy.risk = remedy.risk();
    }
    diagnosis
}

/// Examines a nifi.properties.
pub fn examine_nifi_properties(path: &str, content: &[u8], policy: &Policy) -> Diagnosis {
    let results = check_nifi_properties(&as_text(path, content, FactGroup::Apps));
    let scope = "the addresses that NiFi binds and advertises; whether a name is a VIP shows only with the stack file, or on a node";
    judge_results(path, results, scope, policy)
}

/// Examines a hosts file.
pub fn examine_hosts(path: &str, content: &[u8], policy: &Policy) -> Diagnosis {
    let results = check_hosts(&as_text(path, content, FactGroup::Hosts));
    let scope = "names with two addresses and entries in 10.0.0.0/8; comparing it with the VIPs needs `run hosts` on a node";
    judge_results(path, results, scope, policy)
}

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
    combined
}

fn as_text(path: &str, content: &[u8], need: FactGroup) -> File {
    Sourced {
        value: Text(unix_lines(&decode(content).0)),
        source: Source {
            need,
            artifact: String::new(),
            origin: path.to_owned(),
        },
    }
}

/// A bundle whose only fact is this file. Its path stands for the host.
fn bundle_with<A: Artifact>(path: &str, content: Vec<u8>, taken: Timestamp) -> Bundle {
    let mut bundle = crate::explain::blank(path, taken);
    bundle
        .manifest
        .entries
        .retain(|entry| entry.need != A::NEED);
    bundle.put_answer::<A>(path, swarm_facts::redact::redacted(A::PATH, content));
    bundle
}

/// Runs checks on the bundle of a file. `scope` says what they look for, and what they cannot see.
fn judge_file<'c>(
    path: &str,
    mut bundle: Bundle,
    checks: impl Iterator<Item = &'c dyn Check>,
    scope: &str,
    policy: &Policy,
) -> Diagnosis {
    bundle.set_vantage(Vantage::File);
    let Member { snapshot, manifest } = Member::collected(bundle);

    let mut diagnosis = judge(checks, &snapshot, &manifest, policy);
    diagnosis.extent = Extent::Files(vec![path.to_owned()]);
    diagnosis
        .notes
        .push(format!("{path} was checked for {scope}"));
    diagnosis
}

/// Applies the user's policy to findings that needed no bundle.
fn judge_results(
    path: &str,
    results: Vec<Findings<'static>>,
    scope: &str,
    policy: &Policy,
) -> Diagnosis {
    let finished: Vec<Finished> = results.into_iter().map(Finished).collect();
    let checks = finished.iter().map(|check| check as &dyn Check);
    judge_file(
        path,
        crate::explain::blank(path, Timestamp::now()),
        checks,
        scope,
        policy,
    )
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
