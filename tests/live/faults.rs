//! The subset of the fault bench that CI runs, a quarter on each commit. `cargo xtask faults` runs all faults.

use crate::needs_a_lab;
use std::path::Path;
use swarm_bench::{Bench, Fault, Outcome, Verdict, faults, table};
use swarm_harness::sweep;

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn each_fault_is_the_first_finding_and_undone_there_is_none() {
    needs_a_lab!();
    let outcomes = passed(
        |all| sweep::share_of_commit(all.into_iter().filter(|fault| fault.ci)),
        false,
    );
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
        |mut all| {
            all.retain(|fault| fault.name == "nifi/web-host-is-service");
            all.into_iter()
                .filter_map(|fault| fault.with_remedy())
                .collect()
        },
        true,
    );
    assert!(matches!(&outcomes[..], [outcome] if outcome.verdict == Verdict::Healed));
}

/// Runs the chosen faults, with their fixes or with their remedies as printed; none may fail.
fn passed(choose: impl Fn(Vec<Fault>) -> Vec<Fault>, as_printed: bool) -> Vec<Outcome> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("faults");
    let faults = choose(faults(&folder).unwrap());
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
