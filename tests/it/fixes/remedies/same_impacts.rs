//! A printed remedy and the plan of `--fix` are forecast alike.

use super::can_be_applied;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use swarm_fake_host::{FakeSystem, RECEIPTS, block_on, trial};
use swarm_fix::decision::Preview;
use swarm_fix::{Interrupts, sequence};
use swarm_forecast::Impact;
use swarm_forecast::printed::impacts_of_steps;
use swarm_model::{Change, CheckContext, Step};
use swarm_support::scenarios;

/// What the forecast reads of an impact. `None` if only the host that plans can know it, or it costs nothing.
fn essence(impact: &Impact) -> Option<String> {
    Some(match impact {
        Impact::Configure
        | Impact::EditManagedFile { .. }
        | Impact::StartContainers
        | Impact::WakeContainer(_)
        | Impact::LimitedRestart(_)
        | Impact::Lock => return None,
        Impact::UpdateService(update) => {
            format!("update {}: {}", update.service, update.replaces_tasks)
        }
        Impact::WriteDaemonJson(text) => {
            let options: serde_json::Value = serde_json::from_str(text).unwrap_or_default();
            format!(
                "daemon.json with {:?}",
                options
                    .as_object()
                    .map(|own| BTreeSet::from_iter(own.keys()))
            )
        }
        // The host in memory has other IDs than the recordings.
        Impact::LabelNode { label, value, .. } => format!("label {label}={value:?}"),
        other => format!("{other:?}"),
    })
}

fn planned_impacts(step: &Step, files: Vec<(PathBuf, Vec<u8>)>) -> BTreeSet<String> {
    let steps = std::slice::from_ref(step);
    let system = FakeSystem::for_steps(steps, files);
    block_on(async {
        let context = trial(&system, &Interrupts::default()).context().await;
        let planned = sequence::prepare(steps, Path::new(RECEIPTS), &context).await;
        let preview = Preview::new(&planned.unwrap(), &context).await.unwrap();
        preview.impacts().iter().filter_map(essence).collect()
    })
}

#[test]
fn each_step_has_the_same_impacts_when_it_is_printed_and_when_it_is_planned() {
    let mut compared = 0;
    let mut differences = BTreeSet::new();
    for scenario in scenarios() {
        let ctx = CheckContext::new(scenario.snapshot());
        let hosts = scenario.snapshot().hosts.iter();
        let files = hosts.filter_map(|host| host.daemon_json.peek()?.as_ref());
        let files = Vec::from_iter(
            files.map(|file| (PathBuf::from(&file.path), file.text.0.clone().into_bytes())),
        );

        let remedies = scenario
            .diagnosis()
            .all_findings()
            .flat_map(|finding| &finding.remedy);
        for step in remedies
            .flat_map(|remedy| &remedy.steps)
            .filter(|step| can_be_applied(step))
        {
            let printed = impacts_of_steps([step], &ctx);
            let printed: BTreeSet<_> = printed
                .iter()
                .filter_map(|(_, impact)| essence(impact))
                .collect();
            let mut planned = planned_impacts(step, files.clone());
            // If one of these commands hangs, a fix restarts dockerd. The printed command does not.
            if matches!(
                step.change,
                Change::Leave { .. } | Change::ForceNewCluster { .. }
            ) {
                planned.remove("RestartEngine");
            }
            compared += 1;
            if printed != planned {
                differences.insert(format!(
                    "{} {}: printed {printed:?}, planned {planned:?}",
                    scenario.check,
                    step.kind()
                ));
            }
        }
    }
    println!("{compared} steps");
    assert!(compared > 0 && differences.is_empty(), "{differences:#?}");
}
