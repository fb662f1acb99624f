//! Settings in a file that only the node of a task can read.
//!
//! Without that file, the image's defaults and even the service's variables say nothing about what the program does.

use crate::phrase::join_names;
use crate::{CheckContext, Subject};
use std::fmt;
use std::path::Path;
use swarm_facts::app::{Program, Settings};
use swarm_facts::service::Service;
use swarm_facts::{NodeName, TaskState};

/// The settings of a service that no examined node has read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnreadSettings {
    pub service: String,
    /// The file or the folder in the container.
    pub path: String,
    /// The nodes of its latest tasks.
    pub nodes: Vec<NodeName>,
}

impl UnreadSettings {
    /// Looks for a mount or a config in the place of one of the program's files. `read` has what a manager got from the configs.
    pub(super) fn of(
        service: &Service,
        program: &Program,
        read: Option<&Settings>,
        ctx: &CheckContext<'_>,
    ) -> Option<Self> {
        let has_file_name = |path: &str| {
            let name = path.rsplit('/').next();
            program.file_names().any(|known| name == Some(known))
        };
        let in_mount = service.mounts.iter().find(|mount| {
            let target = Path::new(&mount.target);
            // A volume further up is taken to be there for the program's data.
            let holds = |file: &Path| {
                file.parent() == Some(target) || (mount.kind == "bind" && file.starts_with(target))
            };
            has_file_name(&mount.target) || program.files.iter().map(Path::new).any(holds)
        });
        let mut configs = service.configs.iter().map(|config| &config.path);
        let is_unread = |path: &&String| {
            has_file_name(path) && read.is_none_or(|read| !read.files.contains(path))
        };
        let path = in_mount
            .map(|mount| &mount.target)
            .or_else(|| configs.find(is_unread))?;

        Some(Self {
            service: service.name.clone(),
            path: path.clone(),
            nodes: nodes_of(service, ctx),
        })
    }

    pub fn subject(&self) -> Subject {
        Subject::Service(self.service.clone())
    }
}

impl fmt::Display for UnreadSettings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { service, path, .. } = self;
        let nodes = match self.nodes.as_slice() {
            [] => "the node of its task".to_owned(),
            nodes => join_names(nodes),
        };
        write!(
            f,
            "the settings of {service} in {path} were not read; run swarm-doctor on {nodes}"
        )
    }
}

/// The nodes of the running tasks. A service that crashes has none, so then it is the node of its newest task.
fn nodes_of(service: &Service, ctx: &CheckContext<'_>) -> Vec<NodeName> {
    let placed = ctx.tasks_of(service).filter(|task| task.node.is_some());
    let mut chosen = Vec::from_iter(
        placed
            .clone()
            .filter(|task| task.state == TaskState::Running),
    );
    if chosen.is_empty() {
        chosen.extend(placed.max_by_key(|task| task.created));
    }

    let nodes = ctx.snapshot.nodes.peek().into_iter().flatten();
    let hosting = nodes.filter(|node| {
        chosen
            .iter()
            .any(|task| task.node.as_ref() == Some(&node.id))
    });
    let mut names = Vec::from_iter(hosting.map(|node| node.name.clone()));
    names.sort();
    names
}
