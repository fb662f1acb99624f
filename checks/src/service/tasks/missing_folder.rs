//! Advice for a bind mount whose source is missing on a node.

use super::start_error::mount_of;
use std::path::Path;
use swarm_catalogue::{ErrorMatch, ErrorSource};
use swarm_facts::service::{Service, Task};
use swarm_facts::{NodeName, SignedDuration, Sourced, TaskState};
use swarm_model::placement::{accepts_tasks, satisfies_constraints};
use swarm_model::tasks::task_slots::nodes_of;
use swarm_model::{
    Change, CheckContext, Confidence, Evidence, Findings, ServiceChange, Severity, Step, Target,
};

/// A node that swarm now avoids is reported only after this many rejections within [`MAX_REJECTION_AGE`].
const MIN_REJECTIONS: usize = 3;
const MAX_REJECTION_AGE: SignedDuration = SignedDuration::from_hours(1);

/// Warns of a node that swarm has given up on. All replicas run, but none could move there.
pub(in crate::service) fn report_avoided_node(
    service: &Service,
    tasks: &Sourced<Vec<Task>>,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) {
    let tasks_in_state = |state| {
        ctx.tasks_of(service)
            .filter(move |task| task.state == state && task.template == service.template)
    };
    let Some(oldest_running) = tasks_in_state(TaskState::Running).min_by_key(|task| task.since)
    else {
        return;
    };

    // Ignore rejections from before the first task ran, because the folder may have been created on all nodes since.
    let rejected: Vec<&Task> = tasks_in_state(TaskState::Rejected)
        .filter(|task| {
            task.since > oldest_running.since && ctx.age_of(task.since) < MAX_REJECTION_AGE
        })
        .collect();
    let Some(last_rejected) = rejected.iter().max_by_key(|task| task.since) else {
        return;
    };
    let Some(node) = ctx
        .snapshot
        .nodes
        .items()
        .iter()
        .find(|node| last_rejected.node.as_ref() == Some(&node.id))
    else {
        return;
    };

    let rejections = rejected
        .iter()
        .filter(|task| task.node == last_rejected.node)
        .count();
    let is_avoided = rejections >= MIN_REJECTIONS
        && tasks_in_state(TaskState::Running).all(|task| task.node != last_rejected.node);
    let is_eligible =
        accepts_tasks(node) && satisfies_constraints(&service.placement.constraints, node);
    if !is_avoided || !is_eligible {
        return;
    }

    let error = ctx
        .errors
        .find(ErrorSource::TaskStart, &last_rejected.error);
    let Some(folders) = error.and_then(|error| MissingFolders::find(&error, service)) else {
        return;
    };

    let summary = format!(
        "{} cannot fail over to {}, which rejected its tasks because {} was missing",
        service.name, node.name, folders.paths[0]
    );
    let steps = folders.steps(
        std::slice::from_ref(&node.name),
        nodes_of([oldest_running], ctx).first(),
    );
    out.report(
        service,
        summary,
        Evidence::value(
            tasks,
            format!("task {}: {}", last_rejected.id, last_rejected.error),
        ),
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

pub(in crate::service) struct MissingFolders<'a> {
    service: &'a Service,
    /// The path that the error names comes first.
    paths: Vec<&'a str>,
}

impl<'a> MissingFolders<'a> {
    /// The engine names only the first missing path, so this also includes the mounted folders next to it.
    pub(in crate::service) fn find(error: &ErrorMatch, service: &'a Service) -> Option<Self> {
        if error.row.id != "task-start/bind-source-missing" {
            return None;
        }

        let missing = mount_of(error, service)?.source.as_str();
        // Paths that share only a top-level folder are not related. `/var` has two components, because the root counts as one.
        let parent = Path::new(missing)
            .parent()
            .filter(|parent| parent.components().count() > 2);
        let sources = service
            .mounts
            .iter()
            .filter(|mount| mount.kind == "bind")
            .map(|mount| mount.source.as_str());
        let siblings = sources.filter(|path| {
            *path != missing
                && looks_like_folder(path)
                && parent.is_some_and(|parent| Path::new(path).starts_with(parent))
        });

        Some(Self {
            service,
            paths: std::iter::once(missing).chain(siblings).collect(),
        })
    }

    /// `holder` is a node on which the service runs. Its folder has data, so an empty folder elsewhere would not do.
    pub(in crate::service) fn steps(
        &self,
        nodes: &[NodeName],
        holder: Option<&NodeName>,
    ) -> Vec<Step> {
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

    /// An empty folder is no substitute for a file, or for a folder that the service only reads.
    fn needs_content(&self) -> bool {
        !looks_like_folder(self.paths[0])
            || self
                .service
                .mounts
                .iter()
                .any(|mount| mount.read_only && self.paths.contains(&mount.source.as_str()))
    }

    fn create(&self, node: &NodeName) -> Step {
        step!("service/create-folder", node).deciding(self.paths.iter().map(|path| {
            Change::CreateFolder {
                path: (*path).to_owned(),
            }
        }))
    }

    /// Prefers to pin the service to the node that has the folder, and otherwise copies the folder to the other nodes.
    fn copy_or_pin(&self, nodes: &[NodeName], holder: &NodeName) -> Vec<Step> {
        let name = &self.service.name;
        let path = self.paths[0];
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
                std::iter::once(Step::update(name, text, [pin]).needs_consent())
                    .chain(copies.map(Step::instead))
                    .collect()
            }
            // A global service cannot be pinned, nor can replicas that need a node each.
            _ => copies.collect(),
        }
    }

    fn can_share_a_node(&self) -> bool {
        let has_limit_per_node = self.service.placement.max_replicas != 0;
        let has_host_port = self.service.ports.iter().any(|port| !port.ingress);
        !has_limit_per_node && !has_host_port
    }
}

/// The specification does not say what a source is, so names such as `nginx.conf` and `Caddyfile` are taken for files.
fn looks_like_folder(path: &str) -> bool {
    let name = path.rsplit('/').next().unwrap_or(path);
    let looks_like_file = name.contains('.') || name.ends_with("file");
    !looks_like_file
}
