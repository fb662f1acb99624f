//! The stack files at hand, to compare a failing service with what was written for it.

use crate::CheckContext;
use std::path::Path;
use std::sync::LazyLock;
use swarm_facts::release::{DeployedService, fitting_stacks};
use swarm_facts::service::Service;
use swarm_facts::stack::{Compose, StackService};

pub struct WrittenStack {
    /// As the user would write it.
    pub path: String,
    pub compose: Compose,
}

type Read = Box<dyn FnOnce() -> Vec<WrittenStack> + Send>;

/// They are read only once a service fails.
pub struct StackFiles(LazyLock<Vec<WrittenStack>, Read>);

impl StackFiles {
    pub fn new(read: impl FnOnce() -> Vec<WrittenStack> + Send + 'static) -> Self {
        Self(LazyLock::new(Box::new(read)))
    }
}

impl Default for StackFiles {
    fn default() -> Self {
        Self::new(Vec::new)
    }
}

impl CheckContext<'_> {
    /// The file of a service's stack, and its entry there. Of several files that fit, only one that is called like the stack counts.
    #[doc(hidden)]
    pub fn written(&self, service: &Service) -> Option<(&WrittenStack, &StackService)> {
        let stack = service.stack()?;
        let key = service.name.strip_prefix(stack)?.strip_prefix('_')?;
        let stem_of = |file: &WrittenStack| {
            Path::new(&file.path)
                .file_stem()
                .unwrap_or_default()
                .to_string_lossy()
                .into_owned()
        };

        let fitting = self.stack_files.0.iter().filter_map(|file| {
            let entry = file
                .compose
                .services
                .iter()
                .find(|it| it.name.value == key)?;
            let deployed = self.known_services().iter().filter_map(|it| {
                Some(DeployedService {
                    stack: it.stack()?,
                    name: &it.name,
                    image: &it.image,
                })
            });
            let stacks = fitting_stacks(&file.compose, &stem_of(file), deployed);
            stacks.iter().any(|it| it == stack).then_some((file, entry))
        });
        match Vec::from_iter(fitting)[..] {
            [only] => Some(only),
            ref several => several
                .iter()
                .copied()
                .find(|(file, _)| stem_of(file) == stack),
        }
    }
}
