//! Diagnoses on which the formats are tried.

use crate::hostile;
use std::collections::BTreeMap;
use swarm_diagnosis::judge::{Diagnosis, run_checks};
use swarm_diagnosis::policy::Policy;
use swarm_facts::bundle::{Bundle, Manifest};
use swarm_model::Check;

/// Recorded reports, and a hostile one.
pub fn diagnoses() -> Vec<(String, Diagnosis)> {
    let demo = swarm_diagnosis::diagnose(&swarm_diagnosis::demo::bundle().unwrap());
    let no_leader = [crate::fixtures().join("no-leader.tar.zst")];
    let (_, no_leader) = swarm_diagnosis::offline(&no_leader, &Policy::default()).unwrap();
    let booted = [crate::fixtures().join("servers/worker-returned.tar.zst")];
    let (_, starting) = swarm_diagnosis::offline(&booted, &Policy::default()).unwrap();
    let mut all = vec![
        ("demo".to_owned(), demo),
        ("no-leader".to_owned(), no_leader),
        ("hostile".to_owned(), hostile::diagnosis()),
        ("starting".to_owned(), starting),
    ];
    for (name, bundle) in crate::healthy().into_iter().take(2) {
        all.push((name, swarm_diagnosis::diagnose(&bundle)));
    }
    all
}

/// What these checks and all built-in ones make of a machine of which nothing else is known.
pub fn judge_unknown_host(own: &[&dyn Check], host: &str) -> Diagnosis {
    let manifest = Manifest {
        schema: swarm_facts::bundle::SCHEMA.into(),
        tool: "0.1.0".into(),
        host: host.into(),
        taken: "2026-03-01T03:12:44.5Z".parse().unwrap(),
        took_ms: 84,
        utc_offset_seconds: 0,
        unprivileged: true,
        root: None,
        entries: Vec::new(),
    };
    let snapshot = swarm_facts::Snapshot::from_bundle(&Bundle {
        manifest: manifest.clone(),
        artifacts: BTreeMap::new(),
    });
    let built_in = swarm_checks::built_in().map(|check| check as &dyn Check);
    run_checks(
        own.iter().copied().chain(built_in),
        &snapshot,
        &manifest,
        &Policy::default(),
    )
}
