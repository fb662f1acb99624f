//! Keeps a bundle within the size limits that reading enforces.

use super::{MAX_ARTIFACT_BYTES, MAX_MACHINE_BYTES};
use swarm_facts::bundle::{ArtifactStatus, Bundle};
use swarm_facts::{FactGroup, GapReason};

/// Drops artifacts over the size limits and records it in the manifest: first each artifact over its own limit, then, if the
/// total is too large, the largest ones, logs first.
pub fn fit(bundle: &mut Bundle) {
    fit_into(bundle, MAX_ARTIFACT_BYTES, MAX_MACHINE_BYTES);
}

/// Keeps only the last `lines` lines of each log.
pub fn shorten_logs(bundle: &mut Bundle, lines: usize) {
    let logs: Vec<String> = bundle
        .entries(FactGroup::EngineLog)
        .map(|entry| entry.artifact.clone())
        .collect();
    for log in logs {
        if let Some(content) = bundle.artifacts.get_mut(&log) {
            keep_last_lines(content, lines);
        }
    }
}

fn keep_last_lines(content: &mut Vec<u8>, lines: usize) {
    let kept_lines = content
        .split_inclusive(|byte| *byte == b'\n')
        .rev()
        .take(lines);
    let kept_bytes: usize = kept_lines.map(<[u8]>::len).sum();
    content.drain(..content.len() - kept_bytes);
}

pub(super) fn fit_into(bundle: &mut Bundle, max_artifact_bytes: u64, max_total_bytes: u64) {
    let oversized: Vec<String> = bundle
        .artifacts
        .iter()
        .filter(|(_, content)| content.len() as u64 > max_artifact_bytes)
        .map(|(name, _)| name.clone())
        .collect();
    for name in oversized {
        leave_out(bundle, &name, max_artifact_bytes);
    }

    while total_bytes(bundle) > max_total_bytes
        && let Some(name) = next_to_leave_out(bundle)
    {
        leave_out(bundle, &name, max_total_bytes);
    }
}

fn total_bytes(bundle: &Bundle) -> u64 {
    bundle
        .artifacts
        .values()
        .map(|content| content.len() as u64)
        .sum()
}

/// The largest log, or the largest artifact if no log is left.
fn next_to_leave_out(bundle: &Bundle) -> Option<String> {
    let (name, _) = bundle
        .artifacts
        .iter()
        .max_by_key(|(name, content)| (is_log(bundle, name), content.len()))?;
    Some(name.clone())
}

fn is_log(bundle: &Bundle, artifact: &str) -> bool {
    bundle
        .entries(FactGroup::EngineLog)
        .any(|entry| entry.artifact == artifact)
}

fn leave_out(bundle: &mut Bundle, name: &str, limit_bytes: u64) {
    let Some(content) = bundle.artifacts.remove(name) else {
        return;
    };

    let what = format!(
        "its {} bytes were left out: the bundle takes {} MiB",
        content.len(),
        limit_bytes >> 20
    );
    for entry in bundle
        .manifest
        .entries
        .iter_mut()
        .filter(|entry| entry.artifact == name)
    {
        entry.status = ArtifactStatus::Failed {
            why: GapReason::Undecidable { what: what.clone() },
        };
    }
}
