//! Infers from earlier tasks which nodes have an image.

use std::collections::HashMap;
use swarm_facts::NodeId;
use swarm_facts::service::Task;
use swarm_model::tasks::task_slots::lacks_image;

/// For each image and node, the newest task that got a container there or was rejected for its image.
pub(crate) struct Images<'a>(HashMap<(&'a str, &'a NodeId), &'a Task>);

impl<'a> Images<'a> {
    pub(crate) fn from_tasks(tasks: &'a [Task]) -> Self {
        let mut newest = HashMap::new();
        for task in tasks
            .iter()
            .filter(|task| task.container.is_some() || lacks_image(task))
        {
            let Some(node) = &task.node else { continue };
            let newest_so_far = newest.entry((task.image.as_str(), node)).or_insert(task);
            if task.created > newest_so_far.created {
                *newest_so_far = task;
            }
        }
        Self(newest)
    }

    /// Whether the node is known to have the image, or can pull it from a registry.
    pub(crate) fn is_available(&self, image: &str, node: &NodeId) -> bool {
        match self.0.get(&(image, node)) {
            Some(task) => task.container.is_some(),
            // A deployment adds a digest (`nginx@sha256:...`) only if it finds the image in a registry.
            None => image.contains('@'),
        }
    }
}
