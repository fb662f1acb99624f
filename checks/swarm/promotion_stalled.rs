use crate::model::members::node_entries::is_promoted;
use crate::remedy::shell_quote;
use crate::{Confidence, Evidence, Findings, Judged, Remedy, Risk, Severity, Step, Subject, Target, View};
use facts::swarm::{Node, NodeState};

check! {
    /// A node was promoted, and raft has not added it as a manager.
    ///
    /// ## Why it matters
    /// It does not count as a manager until raft has added it: the fault tolerance of the swarm is the same as before the
    /// promotion.
    ///
    /// ## How to fix it
    /// Before the leader adds a manager, it connects to it: 2377/tcp has to be open there, on the address that the node
    /// advertises. The node retries every few seconds, and is listed as down meanwhile.
    ///
    /// ## When it is wrong
    /// For some seconds after the promotion.
    ///
    /// Source: swarmkit `manager/state/raft/raft.go` (`Join` checks the address), `node/node.go` (`superviseManager`).
    "swarm/promotion-stalled": Warning, "the promotion of a node did not complete";
    healthy "every promoted node is a manager";
    needs Nodes, Info;
    shows Promotion;
    for each Node: run
}

fn run(node: &Node, view: &View<'_>, out: &mut Findings<'_>) -> Judged {
    let nodes = view.snapshot.nodes.get()?;
    if !is_promoted(node, nodes) || !matches!(node.state, NodeState::Ready | NodeState::Down) {
        return Ok(());
    }
    // A promoted node has no session until it is in raft.
    let down = node.state == NodeState::Down;
    let summary = match down {
        true => format!(
            "{} has the role of a manager, is down, and raft does not list it: it left the swarm, or its promotion did not \
             complete",
            node.name
        ),
        false => format!("{} was promoted, and raft has not added it as a manager", node.name),
    };
    let shown = format!("{} {}: Spec.Role: manager; no ManagerStatus", node.name, node.id);
    out.report(Subject::Node(node.name.clone()), summary, Evidence::value(nodes, shown))
        .severity(if down { Severity::Error } else { Severity::Warning })
        .confidence(Confidence::Medium)
        .remedy(if down { restore_or_remove(node, view) } else { complete_or_undo(node, view) });
    Ok(())
}

fn on_manager(view: &View<'_>) -> Target {
    view.manager().map_or(Target::AnyManager, Target::Node)
}

fn complete_or_undo(node: &Node, view: &View<'_>) -> Remedy {
    Remedy {
        title: format!("Find out why the leader cannot reach 2377/tcp of {}", node.name).into(),
        risk: Risk::Manual,
        impact: "Running tasks are not affected. The node retries by itself.".into(),
        steps: vec![
            Step::Manual {
                node: node.name.clone().into(),
                text: "run swarm-doctor there, read the error of its engine, and open 2377/tcp to the leader; if the dockerd of the \
                       leader has a proxy, add the address of the node to its NO_PROXY"
                    .into(),
                commands: vec![
                    "sudo swarm-doctor run".into(),
                    "docker info --format '{{.Swarm.Error}}'".into(),
                ],
            },
            Step::Alternative {
                node: on_manager(view),
                text: "or undo the promotion, and promote another node".into(),
                commands: vec![format!("docker node demote {}", shell_quote(node.name.as_str()))],
            },
        ],
    }
}

fn restore_or_remove(node: &Node, view: &View<'_>) -> Remedy {
    let name = shell_quote(node.name.as_str());
    Remedy {
        title: format!("Restore {} or remove its entry", node.name).into(),
        risk: Risk::Manual,
        impact: "Running tasks are not affected. A node whose entry is removed has to join again.".into(),
        steps: vec![
            Step::Manual {
                node: node.name.clone().into(),
                text: "if it is still a member: run swarm-doctor there; the leader has to reach its 2377/tcp"
                    .into(),
                commands: vec!["sudo swarm-doctor run".into()],
            },
            Step::Manual {
                node: on_manager(view),
                text: "if it left the swarm or is lost: remove its entry".into(),
                commands: vec![
                    format!("docker node demote {name}"),
                    format!("docker node rm --force {name}"),
                ],
            },
        ],
    }
}
