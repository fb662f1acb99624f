//! Whole examinations of bundles in which one artifact is damaged.

use swarm_support::{fixtures, folder_bundle, report};

/// The input is the name of an artifact, a zero, and its content.
#[test]
fn fuzz_artifacts() {
    let bundle = folder_bundle(&fixtures().join("healthy/one-manager/node1"));
    let seed = |(name, content): (&String, &Vec<u8>)| [name.as_bytes(), b"\0", content].concat();
    let seeds: Vec<_> = bundle.artifacts.iter().map(seed).collect();
    swarm_fuzz::fuzz("artifacts", 100, &seeds, |bytes| {
        let Some(end) = bytes.iter().position(|byte| *byte == 0) else {
            return;
        };
        let mut damaged = bundle.clone();
        let name = String::from_utf8_lossy(&bytes[..end]);
        if let Some(content) = damaged.artifacts.get_mut(&*name) {
            *content = bytes[end + 1..].to_vec();
            report(&damaged);
        }
    });
}
