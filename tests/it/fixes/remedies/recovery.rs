//! The fix for a lost quorum, and the role of a node that joins again.

use super::{Case, block_on, extra, trial};
use std::time::Duration;
use swarm_doctor::fix::system::NeighbourStatus;
use swarm_doctor::fix::{Interrupts, Level, Plan, script};
use swarm_doctor::judge::Diagnosis;
use swarm_facts::Fact;
use swarm_fake_host::Failure;
use swarm_fix::sequence::Outcome;
use swarm_model::{Check as _, CheckContext, Confidence, Findings};
use swarm_support::Scenario;

fn new_cluster() -> Case {
    extra().find(|case| case.name == "new cluster").unwrap()
}

fn lost_quorum() -> Diagnosis {
    Scenario::named("swarm/lost-quorum/fires")
        .diagnosis()
        .clone()
}

fn first_plan(diagnosis: &Diagnosis) -> Plan {
    Plan::all(diagnosis, &diagnosis.header.host).remove(0)
}

#[test]
fn a_full_disk_is_found_before_anything_is_done() {
    let (case, system) = (new_cluster(), new_cluster().system());
    system.fill_disk();
    assert!(block_on(trial(&system, &Interrupts::default()).apply(&case.steps)).is_err());
    assert_eq!(system.acts(), 0);
}

#[test]
fn a_quorum_fix_that_is_killed_never_leaves_dockerd_stopped() {
    let (case, whole) = (new_cluster(), new_cluster().system());
    assert_eq!(
        block_on(trial(&whole, &Interrupts::default()).apply(&case.steps)).unwrap(),
        Some(Outcome::Fixed)
    );
    for at in 1..=whole.acts() {
        let system = case.system();
        system.fail_at(at, Failure::CrashAfter, Interrupts::default());
        drop(block_on(
            trial(&system, &Interrupts::default()).apply(&case.steps),
        ));
        assert!(system.engine_runs(), "{at}");
    }
}

#[test]
fn a_neighbour_entry_that_is_missing_once_is_not_a_router() {
    let failed = Some(NeighbourStatus {
        failed: true,
        confirmed: Duration::MAX,
    });
    for (entries, is_lost) in [([failed, None, failed], true), ([None; 3], false)] {
        let (case, system) = (new_cluster(), new_cluster().system());
        system.answer_with_neighbours(&entries);
        assert_eq!(
            block_on(trial(&system, &Interrupts::default()).plan(&case.steps)).is_ok(),
            is_lost
        );
    }
}

#[test]
fn the_title_of_the_fix_says_what_it_does() {
    let remedy = first_plan(&lost_quorum()).finding.remedy.unwrap();
    assert!(
        remedy
            .title
            .ends_with("the only manager with --force-new-cluster"),
        "{}",
        remedy.title
    );
    assert!(remedy.impact.contains("restart"), "{}", remedy.impact);
}

#[test]
fn just_after_the_loss_the_fix_says_to_wait_and_keeps_the_order_of_the_steps() {
    let mut diagnosis = lost_quorum();
    diagnosis.findings[0].finding.confidence = Confidence::Medium;
    let plan = first_plan(&diagnosis);
    assert!(plan.too_weak.unwrap().contains("try again in a minute"));
    assert_eq!(plan.rest, plan.finding.remedy.unwrap().steps);
}

#[test]
fn a_script_escapes_a_character_that_reorders_text() {
    let mut plan = first_plan(&lost_quorum());
    plan.finding.summary.push('\u{202e}');
    let text = script(&[plan], Level::Safe, "today");
    assert!(text.is_ascii() && text.contains(r"\u{202e}"), "{text}");
}

#[test]
fn a_removed_node_joins_again_in_its_old_role() {
    let id = "swarm/removed-from-swarm";
    let check = swarm_checks::built_in()
        .find(|check| check.meta.id == id)
        .unwrap();
    let mut snapshot = Scenario::named(&format!("{id}/fires")).snapshot().clone();
    for (unit, as_manager) in [("swarm-worker", false), ("swarm-manager", true)] {
        let Fact::Seen(certificate) = &mut snapshot.hosts[0].certificate else {
            panic!("no certificate")
        };
        certificate.value.as_mut().unwrap().unit = unit.into();
        let mut out = Findings::new(&check.meta);
        check.judge(&CheckContext::new(&snapshot), &mut out);
        let join = out.found[0].remedy.as_ref().unwrap().steps.last().unwrap();
        assert!(
            matches!(join.change, swarm_model::Change::Join { manager, .. } if manager == as_manager),
            "{join:?}"
        );
    }
}
