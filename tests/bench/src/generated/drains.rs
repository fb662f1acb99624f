//! Drains a node of generated swarms, and compares what happens with what `preflight --drain` predicted.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::{Context, Result};
use swarm_lab::{Lab, Node};

use super::parts::Random;
use super::workloads::{FOLDER, Workloads};
use crate::fault::Swarm;
use crate::report::Report;
use crate::run::Bench;
use crate::scene::Scene;

const PATIENCE: Duration = Duration::from_secs(240);

/// What a drain does to the services, by their names.
#[derive(Debug, Default, PartialEq)]
struct Losses {
    /// The number of tasks that are left of each service that loses some, for another reason than its image.
    tasks_left: BTreeMap<String, usize>,
    /// A task runs on other data than before.
    data: BTreeSet<String>,
    /// A node rejects a task because it lacks the image.
    image: BTreeSet<String>,
}

/// Drains a node of so many swarms; returns each wrong prediction.
///
/// # Errors
/// If a swarm cannot be set up.
pub fn drains(
    bench: &Bench,
    count: u64,
    seed: u64,
    progress: impl Fn(&str),
) -> Result<Vec<String>> {
    let scene = Scene::up(Swarm::default(), bench)?;
    let (lab, manager) = (&scene.lab, scene.lab.node("node1"));
    let memory: u64 = manager
        .docker(&["info", "--format", "{{.MemTotal}}"])?
        .parse()?;
    let mut wrong = Vec::new();
    for number in 0..count {
        let random = &mut Random::new(seed, number);
        let node = random.pick(lab.nodes());
        let workloads = Workloads::generate(number, node.name(), memory, random);
        let before = deploy(lab, node, &workloads)?;
        let predicted = predicted(manager, node.name())?;
        let real = drain(lab, node.name(), &before)?;
        remove_services(lab)?;
        let earlier = *random.pick(&["active", "pause", "drain"]);
        let later = availability_after_reboot_steps(manager, node.name(), earlier)?;
        let line = format!(
            "{number}: without {}, predicted {predicted:?}, real {real:?}; availability {earlier}, then {later}",
            node.name()
        );
        progress(&line);
        wrong.extend(
            (predicted != real || earlier != later).then(|| format!("{line}\n{workloads:?}")),
        );
    }
    Ok(wrong)
}

/// Returns the tasks once they rest.
fn deploy(lab: &Lab, drained: &Node, workloads: &Workloads) -> Result<Vec<Task>> {
    let manager = lab.node("node1");
    for node in lab.nodes() {
        node.shell("mkdir -p $1", &[FOLDER])?;
        manager.docker(&["node", "update", "--availability", "active", node.name()])?;
    }
    drained.docker(&["tag", swarm_lab::IMAGE, &workloads.lone_image])?;
    manager.shell(&workloads.script, &[])?;
    let mut crashed = settled(lab)?;
    crashed.retain(|task| workloads.crashing.contains(&task.service) && task.runs());
    for task in &crashed {
        lab.node(&task.node).docker(&["kill", &task.container])?;
    }
    lab.wait("the end of the killed tasks", PATIENCE, || {
        Ok(tasks(manager)?.iter().all(|task| !crashed.contains(task)))
    })?;
    settled(lab)?;
    manager.shell(&workloads.afterwards, &[])?;
    settled(lab)
}

fn predicted(manager: &Node, node: &str) -> Result<Losses> {
    let report = Report::of(
        manager,
        &["preflight", "--drain", node, "--timeout=30s"].map(str::to_owned),
    )?;
    let mut losses = Losses::default();
    for finding in report.findings() {
        let service = finding["subject"]["name"]
            .as_str()
            .unwrap_or_default()
            .to_owned();
        match finding["check"].as_str() {
            Some("change/no-node-left") => {
                let rest = finding["summary"]
                    .as_str()
                    .and_then(|summary| summary.split("would run ").nth(1));
                let left = rest
                    .and_then(|rest| rest.split(' ').next())
                    .context("unknown prediction")?;
                losses.tasks_left.insert(service, left.parse()?);
            }
            Some("change/data-left-behind") => losses.data.extend([service]),
            Some("change/image-missing") => losses.image.extend([service]),
            _ => {}
        }
    }
    Ok(losses)
}

fn drain(lab: &Lab, node: &str, before: &[Task]) -> Result<Losses> {
    let data_before = data_by_slot(lab)?;
    lab.node("node1")
        .docker(&["node", "update", "--availability", "drain", node])?;
    let after = settled(lab)?;
    let mut losses = Losses::default();
    for Task { service, .. } in before {
        let running = |tasks: &[Task]| {
            tasks
                .iter()
                .filter(|task| task.service == *service && task.runs())
                .count()
        };
        if running(&after) >= running(before) {
            continue;
        }
        if lacks_image(service, &after) {
            losses.image.insert(service.clone());
        } else {
            losses.tasks_left.insert(service.clone(), running(&after));
        }
    }
    for (slot, data) in data_by_slot(lab)? {
        if data_before
            .get(&slot)
            .is_some_and(|earlier| *earlier != data)
        {
            losses
                .data
                .extend(slot.split('.').next().map(str::to_owned));
        }
    }
    Ok(losses)
}

/// What the task of each slot, such as `volume1.2`, reads in its volume.
fn data_by_slot(lab: &Lab) -> Result<BTreeMap<String, String>> {
    const READ: &str = "for name in $(docker ps --filter label=data --format '{{.Names}}'); \
                        do echo ${name%.*} $(docker exec $name cat /data/first); done";
    let mut all = BTreeMap::new();
    for node in lab.nodes() {
        for line in node.shell(READ, &[])?.lines() {
            let (slot, data) = line
                .split_once(' ')
                .context("a task has not signed its volume")?;
            all.insert(slot.to_owned(), data.to_owned());
        }
    }
    Ok(all)
}

fn remove_services(lab: &Lab) -> Result<()> {
    lab.node("node1")
        .shell("docker service rm $(docker service ls -q)", &[])?;
    lab.wait("empty nodes", PATIENCE, || {
        Ok(lab
            .nodes()
            .iter()
            .all(|node| node.docker(&["ps", "-q"]).is_ok_and(|ids| ids.is_empty())))
    })?;
    Ok(())
}

/// Types the `docker` commands of `preflight --reboot` for a node with this availability.
fn availability_after_reboot_steps(manager: &Node, node: &str, earlier: &str) -> Result<String> {
    manager.docker(&["node", "update", "--availability", earlier, node])?;
    let report = Report::of(
        manager,
        &["preflight", "--reboot", node, "--timeout=30s"].map(str::to_owned),
    )?;
    let steps = report.json["next"]
        .as_array()
        .filter(|steps| !steps.is_empty());
    for step in steps.with_context(|| format!("the reboot has no steps: {:?}", report.lines()))? {
        let commands = step["commands"]
            .as_array()
            .into_iter()
            .flatten()
            .filter_map(|command| command.as_str());
        for command in commands.filter(|command| command.starts_with("docker ")) {
            manager.shell(command, &[])?;
        }
    }
    manager.docker(&[
        "node",
        "inspect",
        "--format",
        "{{.Spec.Availability}}",
        node,
    ])
}

/// A line of `docker service ps`.
#[derive(PartialEq)]
struct Task {
    service: String,
    container: String,
    node: String,
    desired: String,
    state: String,
    error: String,
}

impl Task {
    fn parse(line: &str) -> Option<Self> {
        let mut fields = line.splitn(5, '|');
        let container = fields.next()?.rsplit(' ').next()?;
        Some(Self {
            service: container.split('.').next()?.to_owned(),
            container: container.to_owned(),
            node: fields.next()?.to_owned(),
            desired: fields.next()?.to_owned(),
            state: fields.next()?.split(' ').next()?.to_owned(),
            error: fields.next()?.to_owned(),
        })
    }

    fn runs(&self) -> bool {
        self.state == "Running"
    }

    fn rests(&self) -> bool {
        match self.state.as_str() {
            "Running" => self.desired != "Shutdown",
            "Pending" => !self.error.is_empty(),
            "Shutdown" | "Failed" | "Rejected" => self.desired == "Shutdown",
            _ => false,
        }
    }
}

fn tasks(manager: &Node) -> Result<Vec<Task>> {
    const LIST: &str = "docker service ps --no-trunc $(docker service ls -q) \
                        --format '{{.Name}}.{{.ID}}|{{.Node}}|{{.DesiredState}}|{{.CurrentState}}|{{.Error}}'";
    manager
        .shell(LIST, &[])?
        .lines()
        .map(Task::parse)
        .collect::<Option<_>>()
        .context("unknown list of tasks")
}

fn lacks_image(service: &str, tasks: &[Task]) -> bool {
    tasks
        .iter()
        .any(|task| task.service == service && task.error.contains("lab/lone"))
}

/// The tasks, once each has rested in two lists in a row. Those without an image are replaced without an end.
fn settled(lab: &Lab) -> Result<Vec<Task>> {
    let (mut all, mut calm) = (Vec::new(), 0);
    lab.wait("tasks that rest", PATIENCE, || {
        std::thread::sleep(Duration::from_secs(1));
        all = tasks(lab.node("node1"))?;
        let rests = |task: &Task| task.rests() || !task.runs() && lacks_image(&task.service, &all);
        calm = if all.iter().all(rests) { calm + 1 } else { 0 };
        Ok(calm == 2)
    })?;
    Ok(all)
}
