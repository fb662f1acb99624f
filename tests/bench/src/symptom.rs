//! When a fault shows in Docker's own lists. An operator would not ask the doctor earlier.

use std::time::Duration;

use swarm_lab::{Lab, Node};

use crate::fault::Expect;

/// How long the managers may take to notice: a node is Down after three missed heartbeats.
const NOTICE_LIMIT: Duration = Duration::from_secs(30);

const NODES: &str = "docker node ls --format '{{.Status}} {{.ManagerStatus}}'";
const TASKS: &str =
    "docker service ls -q | xargs -r docker service ps --format '{{.CurrentState}}'";

/// The expected check, the list that shows its fault after a delay, and the words in that list.
const DELAYED: [(&str, &str, &str); 6] = [
    ("swarm/node-down", NODES, "Down"),
    ("swarm/manager-unreachable", NODES, "Unreachable"),
    ("service/crash-loop", TASKS, "Failed|Complete"),
    ("service/image-unavailable", TASKS, "Rejected"),
    ("service/task-rejected", TASKS, "Rejected|Failed"),
    ("service/unschedulable", TASKS, "Pending"),
];

/// Waits until a manager lists the symptom. Any other fault shows as soon as its last step has ended.
pub(crate) fn wait_for_symptom(lab: &Lab, node: &Node, expect: &Expect) {
    let delayed = DELAYED
        .iter()
        .find(|(check, ..)| expect.check.as_deref() == Some(check));
    let Some((_, list, words)) = delayed else {
        return;
    };
    // A worker would log each of these requests as an error.
    if node
        .docker(&["info", "--format", "{{.Swarm.ControlAvailable}}"])
        .is_ok_and(|answer| answer == "true")
    {
        let is_listed = || {
            Ok(node
                .shell(&format!("{list} | grep -qE '{words}'"), &[])
                .is_ok())
        };
        // If the symptom never shows, the doctor is asked all the same.
        drop(lab.wait("symptom", NOTICE_LIMIT, is_listed));
    }
}
