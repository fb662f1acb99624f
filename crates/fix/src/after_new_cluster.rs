//! Tells the operator how to bring the other nodes back after a cluster was re-created or restored.
//!
//! The entries of the former managers stay in the node list. A manager that returns then learns from the new leader that raft has
//! removed it, deletes its log and joins again. Without its entry it is refused before it learns that, and two such managers elect
//! a leader of their own (swarmkit `manager/manager.go`, `authorize`; `node/node.go`, `superviseManager`).

use crate::api::{items, swarm_state, text};
use crate::context::FixContext;
use crate::error::Result;
use crate::journal::{Record, StepState};
use crate::ops::{Operation, STATE_COPY_DIR, engine};
use crate::spec::ServiceSpec;
use serde_json::Value;
use std::net::SocketAddr;
use std::path::Path;
use swarm_facts::NodeName;
use swarm_model::ServiceChange;
use swarm_model::phrase::join_names;
use swarm_model::shell_quote;
use swarm_terminal::text::count;
use swarm_terminal::{Console, MessageKind};

/// The script beside the journal that puts the old swarm state back.
const RESTORE_SCRIPT: &str = "restore-old-state.sh";

/// Whether the other nodes know the address of the new leader.
#[derive(Clone, Copy)]
enum LeaderAddress {
    Known,
    Moved,
}

/// A paragraph, and the commands that belong to it.
#[derive(serde::Serialize, serde::Deserialize)]
pub(crate) struct Advice {
    text: String,
    commands: Vec<String>,
}

impl From<String> for Advice {
    fn from(text: String) -> Self {
        Self {
            text,
            commands: Vec::new(),
        }
    }
}

/// Prints how the other nodes come back, if this receipt made a new cluster.
pub(crate) async fn show_way_back(
    record: &Record,
    receipts: &Path,
    context: &FixContext<'_>,
    console: &Console,
) {
    let advice = collect_advice(record, &receipts.join(&record.id), context).await;
    show_advice(advice, console);
}

pub(crate) fn show_advice(advice: Result<Vec<Advice>>, console: &Console) {
    match advice {
        Ok(paragraphs) => {
            for advice in paragraphs {
                console.say(MessageKind::Plain, &advice.text);
                console.lines(&advice.commands);
            }
        }
        Err(error) => console.say(
            MessageKind::Bad,
            &format!("The next steps are not known: {error}"),
        ),
    }
}

pub(crate) async fn collect_advice(
    record: &Record,
    receipt_dir: &Path,
    context: &FixContext<'_>,
) -> Result<Vec<Advice>> {
    let last_step_in_effect = record
        .steps
        .last()
        .filter(|step| step.state != StepState::Reverted);
    match last_step_in_effect.map(|step| &step.operation) {
        Some(operation) if operation.is_move() => {
            advise_on_other_nodes(LeaderAddress::Moved, context).await
        }
        // A backup was restored at an address that the other nodes know.
        Some(Operation::Revive(_)) => advise_on_other_nodes(LeaderAddress::Known, context).await,
        // `--force-new-cluster`, whose receipt holds a copy of the old swarm state.
        Some(Operation::NewCluster(_)) => {
            let mut paragraphs = advise_on_other_nodes(LeaderAddress::Known, context).await?;
            match write_restore_script(receipt_dir, context).await {
                Ok(advice) => paragraphs.push(advice),
                Err(error) => {
                    paragraphs.push(format!("{RESTORE_SCRIPT} was not written: {error}").into())
                }
            }
            Ok(paragraphs)
        }
        _ => Ok(Vec::new()),
    }
}

/// Describes the new cluster, which this node (`context.here`) leads, and says what each of the other nodes has to do.
async fn advise_on_other_nodes(
    address: LeaderAddress,
    context: &FixContext<'_>,
) -> Result<Vec<Advice>> {
    let here = &context.here;
    let info = context.get("/info").await?;
    let nodes = context.get("/nodes").await?;
    let services = count(items(&context.get("/services").await?).count(), "service");
    let this_node = items(&nodes).find(|node| node["ID"] == info["Swarm"]["NodeID"]);
    let raft_addr = this_node
        .map(|node| text(&node["ManagerStatus"]["Addr"]))
        .unwrap_or_default();
    let advertised = text(&info["Swarm"]["NodeAddr"]);

    let mut paragraphs = vec![
        format!("The new cluster is led by {here} at {advertised} and has {services}.").into(),
    ];
    let holds_raft_address = raft_addr
        .parse::<SocketAddr>()
        .is_ok_and(|addr| context.system.holds(addr.ip()));
    if !holds_raft_address && matches!(address, LeaderAddress::Known) {
        paragraphs.push(Advice {
            text: format!(
                "The other nodes connect to this manager at {raft_addr}. Unless that address leads to this host, start no other \
                 node yet: workers would have no overlay network, and a second manager would break the quorum. Add that address, \
                 or move the swarm:"
            ),
            commands: vec![format!("swarm-doctor run --fix --advertise-addr {advertised}")],
        });
        return Ok(paragraphs);
    }

    // The new cluster has only this manager in raft, so the former managers have lost their `ManagerStatus`.
    let outside_raft = items(&nodes).filter(|node| !node["ManagerStatus"].is_object());
    let (managers, workers): (Vec<&Value>, Vec<&Value>) =
        outside_raft.partition(|node| node["Spec"]["Role"] == "manager");
    match address {
        LeaderAddress::Known => {
            paragraphs.extend(advise_at_known_address(&managers, &workers, context))
        }
        LeaderAddress::Moved => {
            paragraphs.extend(advise_after_move(&managers, &workers, raft_addr, here));
            for spec in items(&context.get("/services").await?).map(ServiceSpec::current) {
                for node in managers.iter().chain(&workers) {
                    paragraphs.extend(advise_new_constraint(&spec, node, here));
                }
            }
        }
    }
    Ok(paragraphs)
}

fn advise_at_known_address(
    managers: &[&Value],
    workers: &[&Value],
    context: &FixContext<'_>,
) -> Vec<Advice> {
    let mut paragraphs = Vec::new();
    if !workers.is_empty() {
        paragraphs.push("Workers reconnect by themselves.".to_owned().into());
    }

    let (departed, absent): (Vec<&Value>, Vec<&Value>) = managers
        .iter()
        .copied()
        .partition(|node| has_left(node, context));
    for node in departed {
        paragraphs.push(Advice {
            text: format!(
                "{} has left the swarm, so remove its entry:",
                hostname(node)
            ),
            commands: vec![node_rm_command(node, &context.here)],
        });
    }
    paragraphs.extend(advise_returning_managers(&absent, &context.here));
    paragraphs
}

fn has_left(node: &Value, context: &FixContext<'_>) -> bool {
    text(&node["Status"]["Addr"])
        .parse()
        .is_ok_and(|addr| context.departed.contains(&addr))
}

fn hostname(node: &Value) -> &str {
    text(&node["Description"]["Hostname"])
}

fn node_rm_command(node: &Value, here: &NodeName) -> String {
    format!(
        "on {here}: docker node rm --force {}",
        shell_quote(text(&node["ID"]))
    )
}

/// Advice for former managers that know the address of the new leader.
fn advise_returning_managers(managers: &[&Value], here: &NodeName) -> Vec<Advice> {
    if managers.is_empty() {
        return Vec::new();
    }

    let mut names: Vec<&str> = managers.iter().map(|node| hostname(node)).collect();
    names.sort();
    let names = join_names(&names);
    let mut paragraphs = vec![Advice::from(format!(
        "You can switch {names} on at any time while {here} is running. A former manager rejoins by itself within a few \
         minutes, with its role and its labels. Do not run `docker swarm leave` there: the swarm would lose its quorum again."
    ))];
    paragraphs.extend(managers.iter().map(|node| Advice {
        text: format!(
            "Only if {} is destroyed, wiped or has left the swarm, remove its entry:",
            hostname(node)
        ),
        commands: vec![node_rm_command(node, here)],
    }));
    paragraphs
}

/// Advice for nodes that cannot find the new leader, which is at `addr`.
fn advise_after_move(
    managers: &[&Value],
    workers: &[&Value],
    addr: &str,
    here: &NodeName,
) -> Vec<Advice> {
    let mut paragraphs = Vec::new();
    if !managers.is_empty() {
        let warning = "The former managers cannot find this cluster. If most of them run at once, they start the old swarm \
                       beside it, so let each one leave before you switch on the next.";
        paragraphs.push(warning.to_owned().into());
    }
    for node in managers.iter().chain(workers) {
        paragraphs.push(advise_rejoin(node, addr, here));
    }
    paragraphs
}

fn advise_rejoin(node: &Value, addr: &str, here: &NodeName) -> Advice {
    let name = shell_quote(hostname(node));
    let role = text(&node["Spec"]["Role"]);
    let force = if role == "manager" { " --force" } else { "" };
    let availability = match text(&node["Spec"]["Availability"]) {
        kept @ ("drain" | "pause") => format!(" --availability {kept}"),
        _ => String::new(),
    };

    // The entry is removed first, so that the node is not part of the quorum when it leaves.
    let mut commands = vec![
        node_rm_command(node, here),
        format!("on {name}: docker swarm leave{force}"),
        format!("on {here}: docker swarm join-token -q {role}"),
        format!("on {name}: docker swarm join{availability} --token TOKEN {addr}"),
    ];
    let flags = label_flags(node);
    if !flags.is_empty() {
        commands.push(format!(
            "on {here}: docker node update {} {name}",
            flags.join(" ")
        ));
    }

    let text = format!(
        "The {role} {name} does not know the new address, so it has to leave and join again:"
    );
    Advice { text, commands }
}

/// The flags of `docker node update` that give a node its labels back.
fn label_flags(node: &Value) -> Vec<String> {
    let mut flags = Vec::new();
    for (key, value) in node["Spec"]["Labels"].as_object().into_iter().flatten() {
        let label = format!("{key}={}", text(value));
        flags.push(format!("--label-add {}", shell_quote(&label)));
    }
    flags
}

/// A node gets a new ID when it joins again, so a constraint that names the old ID has to be replaced.
fn advise_new_constraint(spec: &ServiceSpec, node: &Value, here: &NodeName) -> Option<Advice> {
    let id = text(&node["ID"]);
    // For the constraint `node.id==ID`, `before_id` is `node.id==`.
    let (old_constraint, before_id) = spec
        .constraints()
        .find_map(|constraint| Some((constraint, constraint.strip_suffix(id)?)))?;

    let new_id = format!(
        "\"$(docker node inspect -f '{{{{.ID}}}}' {})\"",
        shell_quote(hostname(node))
    );
    let new = ServiceChange::Constraint(before_id.to_owned());
    let option = format!("{}{new_id}", new.flag());
    let changes = [
        ServiceChange::ConstraintGone(old_constraint.to_owned()),
        new.printed_as(option),
    ];
    Some(Advice {
        text: format!(
            "Once {} has joined, give {} its new ID:",
            hostname(node),
            spec.name()
        ),
        commands: vec![format!(
            "on {here}: {}",
            swarm_model::service_change::update_command(changes, spec.name()).line()
        )],
    })
}

/// Writes the script that replaces the swarm state with its copy, and says where it is.
async fn write_restore_script(receipt_dir: &Path, context: &FixContext<'_>) -> Result<Advice> {
    let quoted = |path: &Path| shell_quote(&path.to_string_lossy());
    let state_dir = quoted(&swarm_state(&context.get("/info").await?));
    let copy = quoted(&receipt_dir.join(STATE_COPY_DIR));
    let stop = engine::command_for(engine::Action::Stop, context)?.join(" ");
    let start = engine::command_for(engine::Action::Start, context)?.join(" ");

    // The script empties the state folder instead of replacing it, because the folder may be a mount point.
    let script = format!(
        "#!/bin/sh\n# Puts back the swarm state from before --force-new-cluster. Do not run it once another manager has joined.\n\
         set -eu\ntest -d {copy}\n{stop}\ncp -a {state_dir}/. {state_dir}.new\nfind {state_dir}/ -mindepth 1 -delete\n\
         cp -a {copy}/. {state_dir}\n{start}\n"
    );
    let path = receipt_dir.join(RESTORE_SCRIPT);
    let script_exists = context.system.read(&path)?.is_some();
    if !script_exists {
        context.system.create(&path, script.as_bytes())?;
    }

    let text = "Until another manager joins, this script can put the old state back:".to_owned();
    Ok(Advice {
        text,
        commands: vec![quoted(&path)],
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn commands(paragraphs: Vec<Advice>) -> Vec<String> {
        paragraphs
            .into_iter()
            .flat_map(|advice| advice.commands)
            .collect()
    }

    #[test]
    fn no_former_manager_leaves_while_it_can_be_part_of_the_quorum() {
        let spec = json!({"Role": "manager", "Availability": "drain", "Labels": {"disk": "ssd"}});
        let node = json!({"ID": "id2", "Description": {"Hostname": "node2"}, "Spec": spec});
        let here = "node1".into();
        assert_eq!(
            commands(advise_returning_managers(&[&node], &here)),
            ["on node1: docker node rm --force id2"]
        );
        assert_eq!(
            commands(advise_after_move(&[&node], &[], "192.0.2.9:2377", &here)),
            [
                "on node1: docker node rm --force id2",
                "on node2: docker swarm leave --force",
                "on node1: docker swarm join-token -q manager",
                "on node2: docker swarm join --availability drain --token TOKEN 192.0.2.9:2377",
                "on node1: docker node update --label-add disk=ssd node2",
            ]
        );
    }
}
