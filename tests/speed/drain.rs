//! What it takes to predict the drain of a node with many tasks.

use std::time::Instant;
use swarm_doctor::cli::Change;
use swarm_doctor::examine::read_hosts;
use swarm_doctor::policy::Policy;
use swarm_doctor::what_if::predict;
use swarm_facts::service::{Service, Task};
use swarm_facts::{Snapshot, TaskState, Timestamp};
use swarm_support::fixtures;

/// Leaves two nodes, and puts this many services of nine tasks on the first.
fn fill_first_node(snapshot: &mut Snapshot, count: usize) {
    let mut nodes = snapshot.nodes.items().to_vec();
    nodes.sort_by(|one, other| one.name.cmp(&other.name));
    nodes.truncate(2);

    let mut services = Vec::new();
    let mut tasks = Vec::new();
    for number in 0..count {
        let name = format!("s{number:04}");
        for slot in 1..=9 {
            tasks.push(Task {
                id: format!("{name}.{slot}").as_str().into(),
                service: name.as_str().into(),
                image: "db:1".into(),
                slot,
                node: Some(nodes[0].id.clone()),
                state: TaskState::Running,
                desired: TaskState::Running,
                container: Some("c1".into()),
                created: Timestamp::from_second(1000).ok(),
                since: Timestamp::from_second(1005).ok(),
                ..Task::default()
            });
        }
        services.push(Service {
            id: name.as_str().into(),
            name,
            image: "db:1".into(),
            replicas: Some(9),
            updated: Some(Timestamp::UNIX_EPOCH),
            ..Service::default()
        });
    }

    snapshot.nodes = snapshot.nodes.clone().map(|_| nodes);
    snapshot.services = snapshot.services.clone().map(|_| services);
    snapshot.tasks = snapshot.tasks.clone().map(|_| tasks);
}

#[test]
#[ignore = "a benchmark"]
fn the_time_of_a_drain_prediction_grows_with_the_number_of_tasks() {
    let drain = Change {
        drain: Some("node1".into()),
        ..Change::default()
    };
    for count in [1000, 5000] {
        let began = Instant::now();
        let mut members = read_hosts(&[fixtures().join("healthy/stack-on-29/node1")]).unwrap();
        fill_first_node(&mut members[0].snapshot, count);
        let diagnosis = predict(&drain, members, &Policy::default()).unwrap();
        println!("{count} services with 9 tasks each: {:?}", began.elapsed());

        let outages = diagnosis
            .all_findings()
            .filter(|finding| finding.summary.contains("would be down"));
        assert_eq!(outages.count(), count);
    }
}
