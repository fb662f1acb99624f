//! The subset of the fault bench that CI runs. `cargo xtask faults` runs all faults.

use crate::needs_a_lab;
use std::path::Path;
use swarm_bench::{Bench, Fault, Outcome, Verdict, faults, table};

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn each_fault_is_the_first_finding_and_undone_there_is_none() {
    needs_a_lab!();
    let outcomes = passed(|fault| fault.ci.then_some(fault), false);
    // If the bench skips everything, nothing was tested.
    assert!(
        outcomes
            .iter()
            .any(|outcome| outcome.verdict == Verdict::Named)
    );
}

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn the_printed_remedy_connects_a_cluster_of_real_nifi() {
    needs_a_lab!();
    let outcomes = passed(
        |fault| {
            if fault.name == "nifi/web-host-is-service" {
                fault.with_remedy()
            } else {
                None
            }
        },
        true,
    );
    assert!(matches!(&outcomes[..], [outcome] if outcome.verdict == Verdict::Healed));
}

/// Runs the chosen faults, with their fixes or with their remedies as printed; none may fail.
fn passed(choose: impl Fn(Fault) -> Option<Fault>, as_printed: bool) -> Vec<Outcome> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("faults");
    let faults: Vec<_> = faults(&folder)
        .unwrap()
        .into_iter()
        .filter_map(choose)
        .collect();
    let bench = Bench {
        doctor: swarm_harness::built_doctor(),
        engines: Vec::new(),
        jobs: 3,
        fix: !as_printed,
        as_printed,
        ssh: false,
        failures: Path::new(env!("CARGO_TARGET_TMPDIR")).join("faults"),
        record: None,
    };
    let outcomes = bench.run(faults, |outcome| {
        println!("{} {:?}", outcome.fault, outcome.verdict)
    });
    println!("{}", table(&outcomes, 160));
    let failed: Vec<_> = outcomes
        .iter()
        .filter(|outcome| outcome.verdict.fails())
        .collect();
    assert!(
        failed.is_empty(),
        "{failed:?}\nlogs and bundles: {}",
        bench.failures.display()
    );
    outcomes
}
