//! A bind mount whose source a node does not have.

use super::start_error::mount_of;
use std::path::Path;
use swarm_catalogue::{ErrorMatch, ErrorSource};
use swarm_facts::service::{Service, Task};
use swarm_facts::{NodeName, SignedDuration, Sourced, TaskState};
use swarm_model::placement::{is_open, satisfies};
use swarm_model::tasks::task_slots::nodes_of;
use swarm_model::{
    CheckContext, Confidence, Evidence, Findings, Repair, ServiceChange, Severity, Step, Target,
    shell_quote,
};

/// How often a node has to have rejected a task, and how recently, once swarm has placed that task elsewhere.
const MIN_REJECTIONS: usize = 3;
const MAX_REJECTION_AGE: SignedDuration = SignedDuration::from_hours(1);

/// Warns of a node that swarm has given up on. All replicas run, but none could move there.
pub(super) fn report_avoided_node(
    service: &Service,
    tasks: &Sourced<Vec<Task>>,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) {
    let in_state = |state| {
        ctx.tasks_of(service)
            .filter(move |task| task.state == state && task.template == service.template)
    };
    let Some(oldest) = in_state(TaskState::Running).min_by_key(|task| task.since) else {
        return;
    };
    // Before any task ran, the folder may have been missing everywhere, and may have been made everywhere since.
    let rejected: Vec<&Task> = in_state(TaskState::Rejected)
        .filter(|task| task.since > oldest.since && ctx.age_of(task.since) < MAX_REJECTION_AGE)
        .collect();
    let Some(last) = rejected.iter().max_by_key(|task| task.since) else {
        return;
    };
    let Some(node) = ctx
        .snapshot
        .nodes
        .items()
        .iter()
        .find(|node| last.node.as_ref() == Some(&node.id))
    else {
        return;
    };
    let is_avoided = rejected
        .iter()
        .filter(|task| task.node == last.node)
        .count()
        >= MIN_REJECTIONS
        && in_state(TaskState::Running).all(|task| task.node != last.node);
    if !is_avoided || !is_open(node) || !satisfies(&service.placement.constraints, node) {
        return;
    }
    let error = ctx.errors.find(ErrorSource::TaskStart, &last.error);
    let Some(folders) = error.and_then(|error| MissingFolders::find(&error, service)) else {
        return;
    };
    let summary = format!(
        "{} cannot fail over to {}, which rejected its tasks because {} was missing",
        service.name, node.name, folders.paths[0]
    );
    let steps = folders.steps(
        std::slice::from_ref(&node.name),
        nodes_of([oldest], ctx).first(),
    );
    out.report(
        service,
        summary,
        Evidence::value(tasks, format!("task {}: {}", last.id, last.error)),
    )
    .severity(Severity::Warning)
    .confidence(Confidence::Medium)
    .remedy(
        remedy!(
            "service/run-where-folder-is",
            Target::AnyManager,
            service = service.name
        )
        .then(steps),
    );
}

pub(super) struct MissingFolders<'a> {
    service: &'a Service,
    paths: Vec<&'a str>,
}

impl<'a> MissingFolders<'a> {
    /// The path of the error, and the mounted folders beside it: the engine names only the first one that it misses.
    pub(super) fn find(error: &ErrorMatch, service: &'a Service) -> Option<Self> {
        if error.row.id != "task-start/bind-source-missing" {
            return None;
        }
        let missing = mount_of(error, service)?.source.as_str();
        let parent = Path::new(missing)
            .parent()
            .filter(|parent| parent.components().count() > 2);
        let sources = service
            .mounts
            .iter()
            .filter(|mount| mount.kind == "bind")
            .map(|mount| mount.source.as_str());
        let beside = sources.filter(|path| {
            *path != missing
                && is_folder(path)
                && parent.is_some_and(|parent| Path::new(path).starts_with(parent))
        });
        Some(Self {
            service,
            paths: std::iter::once(missing).chain(beside).collect(),
        })
    }

    /// `holder` is a node on which the service runs. An empty folder is no copy of the one that it has there.
    pub(super) fn steps(&self, nodes: &[NodeName], holder: Option<&NodeName>) -> Vec<Step> {
        match holder {
            Some(holder) => self.copy_or_pin(nodes, holder),
            None if self.needs_content() => nodes
                .iter()
                .map(|node| {
                    step!(
                        "service/fill-folder",
                        node,
                        path = self.paths[0],
                        name = self.service.name
                    )
                })
                .collect(),
            None => nodes.iter().map(|node| self.create(node)).collect(),
        }
    }

    fn needs_content(&self) -> bool {
        !is_folder(self.paths[0])
            || self
                .service
                .mounts
                .iter()
                .any(|mount| mount.read_only && self.paths.contains(&mount.source.as_str()))
    }

    fn create(&self, node: &NodeName) -> Step {
        step!("service/create-folder", node)
            .running(
                self.paths
                    .iter()
                    .map(|path| format!("mkdir -p {}", shell_quote(path))),
            )
            .offering(self.paths.iter().map(|path| Repair::CreateFolder {
                path: (*path).to_owned(),
            }))
    }

    fn copy_or_pin(&self, nodes: &[NodeName], holder: &NodeName) -> Vec<Step> {
        let (name, path) = (&self.service.name, self.paths[0]);
        let copies = nodes
            .iter()
            .map(|node| step!("service/copy-folder", node, path, holder));
        match self.service.replicas {
            // Each task of a global service keeps the data of its own node.
            None if !self.needs_content() => nodes.iter().map(|node| self.create(node)).collect(),
            Some(_) if self.can_share_a_node() => {
                let pin = ServiceChange::Constraint(format!("node.hostname=={holder}"));
                let text = format!(
                    "run {name} only on {holder}, which has {path}, and add the constraint to the stack file. It is then down whenever {holder} is"
                );
                std::iter::once(Step::update(name, text, [pin]).by_hand())
                    .chain(copies.map(Step::instead))
                    .collect()
            }
            _ => copies.collect(),
        }
    }

    fn can_share_a_node(&self) -> bool {
        self.service.placement.max_replicas == 0
            && self.service.ports.iter().all(|port| port.ingress)
    }
}

/// Whether a path does not look like that of a file.
fn is_folder(path: &str) -> bool {
    !path
        .rsplit('/')
        .next()
        .is_some_and(|name| name.contains('.') || name.ends_with("file"))
}
