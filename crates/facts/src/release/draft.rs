//! Holds the specifications of a stack file against those of the swarm.

use super::comparison::Comparison;
use super::entrances::{entrances_of, removed_entrances};
use super::spec::{IMAGE, changed_at, image_of};
use super::stack_name::{DeployedService, fitting_stacks};
use crate::compose::plan::{Action, Entrance, Plan, ServicePlan, UNNAMED};
use crate::compose::stack::Kind;
use crate::parse::stack::{PlannedObject, PlannedService, Shell, compose_files, specifications};
use crate::workload::{NetworkNames, STACK_LABEL, items, text};
use crate::{SignedDuration, Timestamp};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use swarm_redaction::Harmless;

/// A deploy updates each of its services, one after the other. A later update than this after the others is none of them.
const MAX_PAUSE_IN_DEPLOY: SignedDuration = SignedDuration::from_secs(30);

/// The lists of a manager, as the API has them.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Deployed {
    pub services: Vec<Value>,
    pub networks: Vec<Value>,
    /// `None` if they could not be listed.
    pub secrets: Option<Vec<Value>>,
    pub configs: Option<Vec<Value>>,
}

/// The services have secret values.
impl std::fmt::Debug for Deployed {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Deployed").finish_non_exhaustive()
    }
}

/// The digest that a registry has for each tag now, or why it did not say.
pub type Tags = BTreeMap<String, Result<String, String>>;

/// A plan that still lacks the answers of the registries.
pub struct Draft<'a> {
    deployed: &'a Deployed,
    /// All services of the swarm, by name.
    present: BTreeMap<&'a str, &'a Value>,
    stack: Option<String>,
    is_guessed: bool,
    candidates: Vec<String>,
    services: Vec<PlannedService>,
    objects: Vec<PlannedObject>,
}

impl<'a> Draft<'a> {
    /// `None` if docker would refuse the files. Without a `name`, the stack is found by its services and by the name of the file.
    pub fn new(
        texts: &[&str],
        shell: &Shell<'_>,
        name: Option<&str>,
        file: &std::path::Path,
        deployed: &'a Deployed,
    ) -> Option<Self> {
        let compose = compose_files(texts, shell.variables).ok()?;
        if !compose.faults.is_empty() {
            return None;
        }
        let stem = file.file_stem().unwrap_or_default().to_string_lossy();
        let mut candidates = match name {
            Some(name) => vec![name.to_owned()],
            None => fitting_stacks(
                &compose,
                &stem,
                deployed.services.iter().filter_map(DeployedService::listed),
            ),
        };
        let stack = if candidates.len() == 1 {
            candidates.pop()
        } else {
            None
        };

        let (services, objects) = match candidates[..] {
            [] => specifications(texts, stack.as_deref().unwrap_or(UNNAMED), shell).ok()?,
            _ => Default::default(),
        };
        let present = deployed.services.iter();
        Some(Self {
            present: present.map(|it| (text(&it["Spec"]["Name"]), it)).collect(),
            deployed,
            is_guessed: name.is_none() && stack.as_ref().is_some_and(|stack| *stack != stem),
            stack,
            candidates,
            services,
            objects,
        })
    }

    /// The tags that the file keeps and the last deploy has resolved. The next one resolves them again.
    pub fn pinned_tags(&self) -> BTreeSet<&str> {
        let services = self.services.iter();
        let pinned = services.filter(|planned| self.pinned_image(&planned.spec).is_some());
        pinned.map(|planned| image_of(&planned.spec)).collect()
    }

    /// The host names that the services of the file have.
    pub fn sites(&self) -> impl Iterator<Item = String> {
        let entrances = self.services.iter().flat_map(|it| entrances_of(&it.spec));
        entrances.filter_map(|entrance| match entrance {
            Entrance::Site(site) => Some(site),
            Entrance::Port(_) => None,
        })
    }

    /// The image that a service runs now.
    pub fn present_image(&self, service: &str) -> Option<&'a str> {
        Some(image_of(&self.present.get(service)?["Spec"]))
    }

    fn pinned_image(&self, planned: &Value) -> Option<&'a str> {
        let image = self.present_image(text(&planned["Name"]))?;
        let (tag, _digest) = image.split_once('@')?;
        (tag == image_of(planned)).then_some(image)
    }

    pub fn plan(&self, tags: &Tags) -> Plan {
        let networks = self.deployed.networks.iter();
        let networks: NetworkNames = networks
            .map(|it| (text(&it["Id"]).to_owned(), text(&it["Name"]).to_owned()))
            .collect();
        let planned = self
            .services
            .iter()
            .map(|it| (text(&it.spec["Name"]), &it.spec));
        let planned = BTreeMap::from_iter(planned);

        let specs = self
            .present
            .values()
            .map(|it| &it["Spec"])
            .chain(planned.values().copied());
        let names = specs
            .flat_map(names_in)
            .map(str::to_owned)
            .chain(networks.values().cloned());
        let mut comparison = Comparison {
            harmless: Harmless::new(names, |_| false),
            networks: &networks,
            deployed_until: self.end_of_last_deploy(),
        };

        let mut services = Vec::new();
        for service in &self.services {
            let mut spec = service.spec.clone();
            let mut unknown = Vec::from_iter(self.resolve_tag(&mut spec, tags));
            unknown.extend(
                service
                    .unread_file
                    .iter()
                    .map(|file| format!("its variables, because {file} was not read")),
            );
            let present = self.present.get(text(&service.spec["Name"])).copied();
            services.push(ServicePlan {
                dropped: service.dropped.clone(),
                unknown,
                ..comparison.service(present, spec, service.unread_file.is_none())
            });
        }
        for (name, service) in &self.present {
            let stack = service["Spec"]["Labels"][STACK_LABEL].as_str();
            if stack.is_some() && stack == self.stack.as_deref() && !planned.contains_key(name) {
                services.push(ServicePlan::new(name, Action::LeftOver));
            }
        }

        let before =
            BTreeMap::from_iter(self.present.iter().map(|(name, it)| (*name, &it["Spec"])));
        let mut after = before.clone();
        after.extend(planned);
        let existing = self.existing_objects();
        Plan {
            stack: self.stack.clone(),
            is_guessed: self.is_guessed,
            candidates: self.candidates.clone(),
            services,
            objects: self
                .objects
                .iter()
                .filter_map(|it| comparison.object(it, existing.get(&it.kind)?))
                .collect(),
            removed: removed_entrances(&before, &after),
        }
    }

    /// Gives the image the digest that the deploy would. Returns why that is unknown, if it is.
    fn resolve_tag(&self, spec: &mut Value, tags: &Tags) -> Option<String> {
        let present = self.pinned_image(spec)?;
        let tag = image_of(spec).to_owned();
        let image = spec.pointer_mut(IMAGE)?;
        *image = present.into();
        match tags.get(&tag) {
            Some(Ok(digest)) => {
                *image = format!("{tag}@{digest}").into();
                None
            }
            Some(Err(why)) => Some(format!("whether the tag {tag} has moved: {why}")),
            None => Some(format!("whether the tag {tag} has moved")),
        }
    }

    fn end_of_last_deploy(&self) -> Option<Timestamp> {
        let present = self
            .services
            .iter()
            .filter_map(|it| self.present.get(text(&it.spec["Name"])));
        let times = BTreeSet::from_iter(present.filter_map(|service| changed_at(service)));
        times.into_iter().reduce(|end, next| {
            if next.duration_since(end) <= MAX_PAUSE_IN_DEPLOY {
                next
            } else {
                end
            }
        })
    }

    /// The networks, secrets and configs by their kinds and names. A kind that could not be listed is missing.
    fn existing_objects(&self) -> BTreeMap<Kind, BTreeMap<&'a str, &'a Value>> {
        let lists = [
            (Kind::Network, Some(&self.deployed.networks)),
            (Kind::Secret, self.deployed.secrets.as_ref()),
            (Kind::Config, self.deployed.configs.as_ref()),
        ];
        let by_name = |list: &'a Vec<Value>| {
            let specs = list.iter().map(|it| it.get("Spec").unwrap_or(it));
            specs.map(|spec| (text(&spec["Name"]), spec)).collect()
        };
        let listed = lists
            .into_iter()
            .filter_map(|(kind, list)| Some((kind, by_name(list?))));
        listed.collect()
    }
}

/// The name of a service and its aliases, which are no secrets in a value.
fn names_in(spec: &Value) -> impl Iterator<Item = &str> {
    let aliases = items(&spec["TaskTemplate"]["Networks"]).flat_map(|it| items(&it["Aliases"]));
    aliases
        .chain([&spec["Name"], &spec["Labels"][STACK_LABEL]])
        .map(text)
}
