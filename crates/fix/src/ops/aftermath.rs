//! What the operator has to know after a cluster was re-created or restored.
//!
//! The entries of the former managers stay in the node list. A manager that returns then learns from the new leader that raft has
//! removed it, deletes its log and joins again. Without its entry it is refused before it learns that, and two such managers elect
//! a leader of their own (swarmkit `manager/manager.go`, `authorize`; `node/node.go`, `superviseManager`).

use super::{COPY, Operation, engine, items, swarm_state, text};
use crate::FixContext;
use crate::error::Result;
use crate::journal::{Record, StepState};
use crate::spec::ServiceSpec;
use serde_json::Value;
use std::net::SocketAddr;
use std::path::Path;
use swarm_facts::NodeName;
use swarm_model::phrase::join_names;
use swarm_model::shell_quote;
use swarm_terminal::text::count;
use swarm_terminal::{Console, MessageKind};

/// The script beside the journal that puts the old swarm state back.
const WAY_BACK: &str = "restore-old-state.sh";

/// A paragraph, and the commands that belong to it.
struct Advice {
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
pub(crate) async fn show_aftermath(
    record: &Record,
    receipts: &Path,
    context: &FixContext<'_>,
    console: &Console,
) {
    match aftermath(record, &receipts.join(&record.id), context).await {
        Ok(all) => {
            for advice in all {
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

async fn aftermath(record: &Record, saved: &Path, context: &FixContext<'_>) -> Result<Vec<Advice>> {
    let last = record
        .steps
        .last()
        .filter(|step| step.state != StepState::Reverted);
    match last.map(|step| &step.operation) {
        Some(Operation::Revive(revive)) => other_nodes(revive.moved, context).await,
        Some(Operation::NewCluster(_)) => {
            let mut all = other_nodes(false, context).await?;
            let way_back = write_way_back(saved, context).await;
            all.push(
                way_back
                    .unwrap_or_else(|error| format!("{WAY_BACK} was not written: {error}").into()),
            );
            Ok(all)
        }
        _ => Ok(Vec::new()),
    }
}

/// `moved` is whether the manager has an address that the other nodes do not know.
async fn other_nodes(moved: bool, context: &FixContext<'_>) -> Result<Vec<Advice>> {
    let (info, nodes, here) = (
        context.get("/info").await?,
        context.get("/nodes").await?,
        &context.here,
    );
    let services = count(items(&context.get("/services").await?).count(), "service");
    let own = items(&nodes).find(|node| node["ID"] == info["Swarm"]["NodeID"]);
    let raft = own
        .map(|node| text(&node["ManagerStatus"]["Addr"]))
        .unwrap_or_default();
    let advertised = text(&info["Swarm"]["NodeAddr"]);
    let mut all = vec![
        format!("The new cluster is led by {here} at {advertised} and has {services}.").into(),
    ];
    if !raft
        .parse::<SocketAddr>()
        .is_ok_and(|addr| context.system.holds(addr.ip()))
    {
        all.push(Advice::from(format!(
            "The other nodes connect to this manager at {raft}. Unless that address leads to this host, add it before you \
             start another node: without it, workers have no overlay network and a second manager breaks the quorum."
        )));
    }
    let outside_raft = items(&nodes).filter(|node| !node["ManagerStatus"].is_object());
    let (managers, workers): (Vec<&Value>, Vec<&Value>) =
        outside_raft.partition(|node| node["Spec"]["Role"] == "manager");
    if moved {
        all.extend(after_move(&managers, &workers, raft, here));
        for spec in items(&context.get("/services").await?).map(ServiceSpec::current) {
            all.extend(
                managers
                    .iter()
                    .chain(&workers)
                    .filter_map(|node| rewrite_pin(&spec, node, here)),
            );
        }
    } else {
        all.extend(
            (!workers.is_empty()).then(|| "Workers reconnect by themselves.".to_owned().into()),
        );

        let has_left = |node: &&Value| {
            text(&node["Status"]["Addr"])
                .parse()
                .is_ok_and(|addr| context.departed.contains(&addr))
        };
        let (departed, absent): (Vec<&Value>, Vec<&Value>) =
            managers.into_iter().partition(has_left);
        all.extend(departed.iter().map(|node| Advice {
            text: format!(
                "{} has left the swarm, so remove its entry:",
                hostname(node)
            ),
            commands: vec![remove_entry(node, here)],
        }));
        all.extend(returning(&absent, here));
    }
    Ok(all)
}

fn hostname(node: &Value) -> &str {
    text(&node["Description"]["Hostname"])
}

fn remove_entry(node: &Value, here: &NodeName) -> String {
    format!(
        "on {here}: docker node rm --force {}",
        shell_quote(text(&node["ID"]))
    )
}

/// For former managers that know the address of the new leader.
fn returning(managers: &[&Value], here: &NodeName) -> Vec<Advice> {
    if managers.is_empty() {
        return Vec::new();
    }
    let mut names: Vec<&str> = managers.iter().map(|node| hostname(node)).collect();
    names.sort();
    let names = join_names(&names);
    let mut all = vec![Advice::from(format!(
        "You can switch {names} on at any time while {here} is running. A former manager rejoins by itself within a few \
         minutes, with its role and its labels. Do not run `docker swarm leave` there: the swarm would lose its quorum again."
    ))];
    all.extend(managers.iter().map(|node| Advice {
        text: format!(
            "Only if {} is destroyed, wiped or has left the swarm, remove its entry:",
            hostname(node)
        ),
        commands: vec![remove_entry(node, here)],
    }));
    all
}

/// For nodes that cannot find the new leader, which is at `addr`.
fn after_move(managers: &[&Value], workers: &[&Value], addr: &str, here: &NodeName) -> Vec<Advice> {
    let mut all = Vec::new();
    if !managers.is_empty() {
        let warning = "The former managers cannot find this cluster. If most of them run at once, they start the old swarm \
                       beside it, so let each one leave before you switch on the next.";
        all.push(warning.to_owned().into());
    }
    for node in managers.iter().chain(workers) {
        let (name, role) = (shell_quote(hostname(node)), text(&node["Spec"]["Role"]));
        let force = if role == "manager" { " --force" } else { "" };
        let availability = match text(&node["Spec"]["Availability"]) {
            kept @ ("drain" | "pause") => format!(" --availability {kept}"),
            _ => String::new(),
        };
        // The entry goes first. After that the node cannot be part of the quorum when it leaves.
        let mut commands = vec![
            remove_entry(node, here),
            format!("on {name}: docker swarm leave{force}"),
            format!("on {here}: docker swarm join-token -q {role}"),
            format!("on {name}: docker swarm join{availability} --token TOKEN {addr}"),
        ];
        let labels = node["Spec"]["Labels"].as_object().into_iter().flatten();
        let flags: Vec<String> = labels
            .map(|(key, value)| {
                format!(
                    "--label-add {}",
                    shell_quote(&format!("{key}={}", text(value)))
                )
            })
            .collect();
        if !flags.is_empty() {
            commands.push(format!(
                "on {here}: docker node update {} {name}",
                flags.join(" ")
            ));
        }
        let text = format!(
            "The {role} {name} does not know the new address, so it has to leave and join again:"
        );
        all.push(Advice { text, commands });
    }
    all
}

/// For a service whose constraint names the old ID of a node that joins again.
fn rewrite_pin(spec: &ServiceSpec, node: &Value, here: &NodeName) -> Option<Advice> {
    let id = text(&node["ID"]);
    let (old, start) = spec
        .constraints()
        .find_map(|old| Some((old, old.strip_suffix(id)?)))?;

    let new_id = format!(
        "\"$(docker node inspect -f '{{{{.ID}}}}' {})\"",
        shell_quote(hostname(node))
    );
    let options = format!(
        "--constraint-rm {} --constraint-add {}{new_id}",
        shell_quote(old),
        shell_quote(start)
    );
    Some(Advice {
        text: format!(
            "Once {} has joined, give {} its new ID:",
            hostname(node),
            spec.name()
        ),
        commands: vec![format!(
            "on {here}: {}",
            swarm_model::service_change::update_command(options, spec.name())
        )],
    })
}

/// Writes the script that replaces the swarm state with its copy, and says where it is.
async fn write_way_back(saved: &Path, context: &FixContext<'_>) -> Result<Advice> {
    let quoted = |path: &Path| shell_quote(&path.to_string_lossy());
    let (place, copy) = (
        quoted(&swarm_state(&context.get("/info").await?)),
        quoted(&saved.join(COPY)),
    );
    let command = |action| engine::argv(action, context).map(|argv| argv.join(" "));
    let (stop, start) = (
        command(engine::Action::Stop)?,
        command(engine::Action::Start)?,
    );
    // The folder itself stays, because it may be a mount point.
    let script = format!(
        "#!/bin/sh\n# Puts back the swarm state from before --force-new-cluster. Do not run it once another manager has joined.\n\
         set -eu\ntest -d {copy}\n{stop}\ncp -a {place}/. {place}.new\nfind {place}/ -mindepth 1 -delete\n\
         cp -a {copy}/. {place}\n{start}\n"
    );
    let path = saved.join(WAY_BACK);
    if context.system.read(&path)?.is_none() {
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

    fn commands(all: Vec<Advice>) -> Vec<String> {
        all.into_iter().flat_map(|advice| advice.commands).collect()
    }

    #[test]
    fn no_former_manager_leaves_while_it_can_be_part_of_the_quorum() {
        let spec = json!({"Role": "manager", "Availability": "drain", "Labels": {"disk": "ssd"}});
        let node = json!({"ID": "id2", "Description": {"Hostname": "node2"}, "Spec": spec});
        let here = "node1".into();
        assert_eq!(
            commands(returning(&[&node], &here)),
            ["on node1: docker node rm --force id2"]
        );
        assert_eq!(
            commands(after_move(&[&node], &[], "192.0.2.9:2377", &here)),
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
