//! Finds the deployed stack that a file is for.

use crate::cluster::service::base_name;
use crate::compose::stack::Compose;
use crate::workload::{STACK_LABEL, text};
use serde_json::Value;
use std::collections::BTreeMap;

/// A service of a deployed stack.
pub struct DeployedService<'a> {
    pub stack: &'a str,
    pub name: &'a str,
    pub image: &'a str,
}

impl<'a> DeployedService<'a> {
    pub(super) fn listed(service: &'a Value) -> Option<Self> {
        let spec = &service["Spec"];
        Some(Self {
            stack: spec["Labels"][STACK_LABEL].as_str()?,
            name: text(&spec["Name"]),
            image: text(&spec["TaskTemplate"]["ContainerSpec"]["Image"]),
        })
    }
}

#[derive(Default)]
struct Overlap {
    services: usize,
    same_name: usize,
    /// Many stacks have a service called `web`, so the image has to match too.
    same_image: usize,
}

/// The stacks that have most services of the file. One that is called like the file, and has a service of it, stands alone.
pub fn fitting_stacks<'a>(
    compose: &Compose,
    file_stem: &str,
    services: impl Iterator<Item = DeployedService<'a>>,
) -> Vec<String> {
    let images = BTreeMap::from_iter(compose.services.iter().map(|service| {
        let image = service.image.as_ref().map(|image| base_name(&image.value));
        (service.name.value.as_str(), image)
    }));

    let mut stacks = BTreeMap::<&str, Overlap>::new();
    for DeployedService { stack, name, image } in services {
        let key = name
            .strip_prefix(stack)
            .and_then(|rest| rest.strip_prefix('_'));
        let planned = key.and_then(|key| images.get(key));
        let image = base_name(image);

        let overlap = stacks.entry(stack).or_default();
        overlap.services += 1;
        overlap.same_name += usize::from(planned.is_some());
        overlap.same_image += usize::from(planned == Some(&Some(image)));
    }

    if stacks.get(file_stem).is_some_and(|it| it.same_name > 0) {
        return vec![file_stem.to_owned()];
    }
    stacks.retain(|_, it| {
        let has_whole_file = it.same_image > 0 && it.same_image == images.len();
        let has_grown = it.same_image == it.services && it.same_image * 2 >= images.len();
        has_whole_file || has_grown || it.same_image * 2 > it.services.max(images.len())
    });
    stacks.into_keys().map(str::to_owned).collect()
}
