//! Examines a file of settings on its own, without an engine.

use crate::judge::of_file::{bundle_with, combine, judge_file, judge_results};
use crate::judge::{Diagnosis, Extent};
use crate::policy::Policy;
use swarm_checks::files::{
    File, check_daemon_json, check_hosts, check_nifi_properties, note_on_possible_vips,
};
use swarm_facts::artifact::DaemonJson;
use swarm_facts::encoding::{decode, unix_lines};
use swarm_facts::engine::EngineAction;
use swarm_facts::{FactGroup, Source, Sourced, Text, Timestamp};
use swarm_model::{Check, Step};

/// Unless the content `is_file`, no command can name it.
pub fn examine_daemon_json(
    path: &str,
    content: &[u8],
    is_file: bool,
    policy: &Policy,
) -> Diagnosis {
    let bundle = bundle_with::<DaemonJson>(path, content.to_vec(), Timestamp::now());
    let checks = swarm_checks::engine::OF_DAEMON_JSON
        .iter()
        .map(|check| *check as &dyn Check);
    let scope = "its syntax, its options and their values, but not for conflicts with dockerd's flags or with the host";
    let accepted = judge_file(path, bundle, checks, scope, policy);
    let file = as_text(path, content, FactGroup::DaemonJson);
    let results = check_daemon_json(&file);
    let mut diagnosis = combine(accepted, judge_results(path, results, scope, policy));
    diagnosis.extent = Extent::Files(vec![path.to_owned()]);
    if let Ok(config) = serde_json::from_str(&file.0) {
        diagnosis
            .notes
            .extend(swarm_checks::engine::note_on_new_options(&config));
    }

    // No engine uses this file yet, so the remedies must not start one.
    for remedy in diagnosis
        .findings
        .iter_mut()
        .filter_map(|cause| cause.finding.remedy.as_mut())
    {
        remedy
            .steps
            .retain(|step| !(step.is_automatic() && step.change.is_engine(EngineAction::Start)));
        if !is_file {
            remedy.steps = remedy.steps.drain(..).map(Step::without_commands).collect();
        }
        remedy.losses.clear();
        remedy.impact = "Nothing changes until dockerd reads the file.".into();
        // Recompute the stored risk from the steps that are left.
        remedy.risk = remedy.risk();
    }
    diagnosis
}

pub fn examine_nifi_properties(path: &str, content: &[u8], policy: &Policy) -> Diagnosis {
    let results = check_nifi_properties(&as_text(path, content, FactGroup::Apps));
    let scope = "the addresses that NiFi binds and advertises; whether a name is a VIP shows only with the stack file, or on a node";
    judge_results(path, results, scope, policy)
}

pub fn examine_hosts(path: &str, content: &[u8], policy: &Policy) -> Diagnosis {
    let file = as_text(path, content, FactGroup::Hosts);
    let scope = "names with two addresses, and pinned addresses of tasks";
    let mut diagnosis = judge_results(path, check_hosts(&file), scope, policy);
    diagnosis.notes.extend(note_on_possible_vips(&file));
    diagnosis
}

/// The text of a file, without its secrets.
fn as_text(path: &str, content: &[u8], need: FactGroup) -> File {
    let text = unix_lines(&decode(content).0);
    Sourced {
        value: Text(swarm_redaction::redact(&text).into_owned()),
        source: Source {
            need,
            artifact: String::new(),
            origin: path.to_owned(),
        },
    }
}
