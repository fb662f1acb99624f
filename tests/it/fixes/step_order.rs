//! Each step of a remedy has to be able to run when its turn comes.

use swarm_facts::Snapshot;
use swarm_forecast::printed::{Blocker, first_blocked_step};
use swarm_model::members::managers::lacks_leader;
use swarm_model::{Change, CheckContext, ServiceChange, Step, Target};
use swarm_support::{Scenario, scenarios};

#[test]
fn a_step_that_needs_a_leader_waits_for_one_that_can_bring_it() {
    let all = scenarios();
    let mut snapshots = all.iter().map(Scenario::snapshot);
    let has_no_leader = |snapshot: &&Snapshot| lacks_leader(&CheckContext::new(snapshot));
    let ctx = &CheckContext::new(snapshots.find(has_no_leader).unwrap());

    let node = || Target::Node("node1".into());
    let update = Step::update("web", "restart it", [ServiceChange::Force]);
    let leave = |node| Step::new(node, Change::Leave { force: true });
    let demote = Step::new(
        node(),
        Change::Demote {
            name: "node2".into(),
            id: None,
        },
    );
    let force = Step::new(
        node(),
        Change::ForceNewCluster {
            lost: Vec::new(),
            flags: String::new(),
        },
    );
    let on_loopback = leave(Target::Peer("127.0.0.1".into()));

    for (steps, expected) in [
        (vec![&demote], Some((0, Blocker::NoLeader))),
        (vec![&leave(node()), &update], Some((1, Blocker::NoLeader))),
        (vec![&leave(node()), &force, &update], None),
        (vec![&Step::start_engine(node()), &demote], None),
        (
            vec![&force, &on_loopback],
            Some((1, Blocker::SharedAddress([127, 0, 0, 1].into()))),
        ),
    ] {
        assert_eq!(first_blocked_step(&steps, ctx), expected, "{steps:?}");
    }
}
