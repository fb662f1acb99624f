//! A plain yes costs nothing. These are three trials of `cargo xtask faults --generate 40 --plain-yes`.

use crate::needs_a_lab;
use std::path::Path;
use swarm_bench::Bench;
use swarm_bench::generated::plain_yes::{self, CI_SEED, CI_TRIALS, Reflex};

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn a_plain_yes_costs_nothing() {
    needs_a_lab!();
    let bench = Bench {
        doctor: swarm_harness::built_doctor(),
        engines: Vec::new(),
        jobs: 1,
        fix: false,
        as_printed: false,
        ssh: false,
        failures: Path::new(env!("CARGO_TARGET_TMPDIR")).join("faults"),
        record: None,
    };
    let wrong = plain_yes::run(&bench, &CI_TRIALS, CI_SEED, Reflex::Yes, |line| {
        println!("{line}")
    })
    .unwrap();
    assert!(
        wrong.is_empty(),
        "{wrong:#?}\ntranscripts: {}",
        bench.failures.display()
    );
}
