//! Converts a stack into the specifications that `docker stack deploy` sends, with the defaults that the engine then fills in.
//!
//! Source: docker/cli `cli/compose/convert` and `cli/compose/loader`; moby `daemon/cluster/convert`. Law 8 holds it against both.

mod mounts;
mod service;
mod values;

use super::yaml::Yaml;
use super::{declarations, merge_files, parse_resource};
use crate::compose::stack::{Kind, StackResource};
use crate::node::engine::ParseError;
use crate::workload::keys::OF_OBJECT;
use crate::workload::{items, text};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// What the docker command takes from the shell in which it runs.
pub struct Shell<'a> {
    /// The folder of the first file.
    pub directory: &'a str,
    /// The variables that the files name.
    pub variables: &'a BTreeMap<String, Option<String>>,
    /// Looks up any variable.
    pub variable: &'a dyn Fn(&str) -> Option<String>,
    /// The text of the file at an absolute path.
    pub file: &'a dyn Fn(&str) -> Option<String>,
}

pub(crate) struct PlannedService {
    pub(crate) spec: Value,
    /// The keys of the file that reach no specification.
    pub(crate) dropped: Vec<String>,
    /// An `env_file` that could not be read, so that the variables are incomplete.
    pub(crate) unread_file: Option<String>,
}

/// A network, secret or config that the stack creates unless it exists.
pub(crate) struct PlannedObject {
    pub(crate) kind: Kind,
    pub(crate) name: String,
    pub(crate) spec: Value,
}

struct Converter<'a> {
    stack: &'a str,
    shell: &'a Shell<'a>,
    declared: BTreeMap<(Kind, &'a str), (StackResource, &'a Yaml)>,
}

impl Converter<'_> {
    /// The name in the swarm of what the file calls `key`.
    fn name_of(&self, kind: Kind, key: &str) -> String {
        let declared = self.declared.get(&(kind, key));
        let name = declared.map(|(resource, _)| resource.full_name(self.stack));
        name.unwrap_or_else(|| format!("{}_{key}", self.stack))
    }
}

pub(crate) fn specifications(
    texts: &[&str],
    stack: &str,
    shell: &Shell<'_>,
) -> Result<(Vec<PlannedService>, Vec<PlannedObject>), ParseError> {
    let root = merge_files(texts, shell.variables)?.root;
    let declared = declarations(&root).into_iter();
    let mut converter = Converter {
        stack,
        shell,
        declared: declared
            .map(|it| ((it.kind, it.key), (parse_resource(&it), it.yaml)))
            .collect(),
    };
    let services = root.entries_of("services").iter();
    let services = Vec::from_iter(services.map(|(key, _, yaml)| converter.service(key, yaml)));

    let undeclared = Yaml::null(0);
    let default = parse_resource(&super::Declaration {
        kind: Kind::Network,
        section: "networks",
        key: "default",
        line: 0,
        yaml: &undeclared,
    });
    let entry = converter.declared.entry((Kind::Network, "default"));
    entry.or_insert((default, &undeclared));

    // Docker creates only the networks that a service is attached to, and leaves volumes to the nodes.
    let attachments = services
        .iter()
        .flat_map(|it| items(&it.spec["TaskTemplate"]["Networks"]));
    let used = BTreeSet::from_iter(attachments.map(|attachment| text(&attachment["Target"])));
    let mut objects = Vec::new();
    for (&(kind, key), (resource, yaml)) in &converter.declared {
        let name = converter.name_of(kind, key);
        let is_created = match kind {
            Kind::Network => used.contains(name.as_str()),
            Kind::Volume => false,
            Kind::Secret | Kind::Config => true,
        };
        if is_created && !resource.external {
            let spec = object(kind, yaml);
            objects.push(PlannedObject { kind, name, spec });
        }
    }
    Ok((services, objects))
}

fn object(kind: Kind, yaml: &Yaml) -> Value {
    let default_driver = (kind == Kind::Network).then_some("overlay");
    let pools = yaml.get_path(&["ipam", "config"]).map(Yaml::items);
    let pools = pools.unwrap_or_default().iter();
    let mut spec = json!({
        "Driver": yaml.text_of("driver").or(default_driver),
        "IPAM": {"Config": Vec::from_iter(pools.map(|pool| json!({"Subnet": pool.text_of("subnet")})))},
    });
    values::write_rows(yaml, OF_OBJECT, &mut spec);
    spec
}
