//! Reads the lists of a specification whose entries are compared one by one: variables, mounts, files and networks.

use super::read::{NetworkNames, items, take, text};
use super::{Part, STACK_LABEL, Workload};
use serde_json::Value;
use std::path::Path;

/// The options of a mount, each with its place in the engine's form.
const MOUNT_OPTIONS: [(&str, &str); 9] = [
    ("read_only", "ReadOnly"),
    ("nocopy", "VolumeOptions/NoCopy"),
    ("subpath", "VolumeOptions/Subpath"),
    ("labels", "VolumeOptions/Labels"),
    ("driver", "VolumeOptions/DriverConfig/Name"),
    ("driver_opts", "VolumeOptions/DriverConfig/Options"),
    ("propagation", "BindOptions/Propagation"),
    ("size", "TmpfsOptions/SizeBytes"),
    ("mode", "TmpfsOptions/Mode"),
];

const DEFAULT_FILE_MODE: u64 = 0o444;

impl Workload {
    pub(super) fn read_lists(&mut self, spec: &mut Value, is_of_stack: bool, names: &NetworkNames) {
        let mut of_container = |key: &str| take(spec, &format!("TaskTemplate/ContainerSpec/{key}"));
        for variable in items(&of_container("Env")).map(text) {
            let (name, value) = variable.split_once('=').unwrap_or((variable, ""));
            self.set_entry(&["environment", name], Part::Variable, value);
        }
        for mount in items(&of_container("Mounts")) {
            self.read_mount(mount.clone(), is_of_stack);
        }
        for secret in items(&of_container("Secrets")) {
            self.read_file(
                ["secrets", "/run/secrets"],
                Part::Secret,
                secret,
                "SecretName",
            );
        }
        for config in items(&of_container("Configs")) {
            if config["File"].is_object() {
                self.read_file(["configs", "/"], Part::Config, config, "ConfigName");
            } else {
                // A config without a file is the credential specification, which otherwise goes by its ID.
                of_container("Privileges/CredentialSpec/Config");
                let name = text(&config["ConfigName"]);
                self.set_entry(&["credential_spec", "config"], Part::Container, name);
            }
        }

        // Older clients put the networks beside the template.
        let lists = [take(spec, "TaskTemplate/Networks"), take(spec, "Networks")];
        let mut networks = Vec::new();
        for attachment in lists.iter().flat_map(items) {
            let id = text(&attachment["Target"]);
            let name = names.get(id).map_or(id, String::as_str);
            networks.push(name);
            for (key, place) in [("aliases", "Aliases"), ("driver_opts", "DriverOpts")] {
                let value = attachment[place].clone();
                self.set(&["networks", name, key], Part::Attachment, value);
            }
        }
        self.layout.push(networks.join(" "));
        self.set(&["networks"], Part::Networks, networks.into());
    }

    fn set_entry(&mut self, path: &[&str; 2], part: Part, value: &str) {
        self.layout.push(path[1].to_owned());
        self.set(path, part, value.into());
    }

    fn read_mount(&mut self, mut mount: Value, is_of_stack: bool) {
        let [kind, source, target] = ["Type", "Source", "Target"].map(|key| take(&mut mount, key));
        let [kind, source, target] = [&kind, &source, &target].map(text);
        let shown = match (kind, source) {
            ("volume", "") => "an anonymous volume",
            (_, "") => kind,
            _ => source,
        };
        self.set_entry(&["volumes", target], Part::Mount, shown);

        let mut set_option = |key: &str, value: Value| {
            self.set_unless_zero(&["volumes", target, key], Part::Mount, value);
        };
        let stack = take(&mut mount, &format!("VolumeOptions/Labels/{STACK_LABEL}"));
        let is_named_volume = kind == "volume" && !source.is_empty();
        set_option(
            "external",
            (is_of_stack && is_named_volume && stack.is_null()).into(),
        );
        if !matches!(kind, "volume" | "bind" | "tmpfs") {
            set_option("type", kind.into());
        }
        for (key, place) in MOUNT_OPTIONS {
            set_option(key, take(&mut mount, place));
        }
    }

    fn read_file(&mut self, [section, folder]: [&str; 2], part: Part, entry: &Value, name: &str) {
        let file = &entry["File"];
        let path = Path::new(folder).join(text(&file["Name"]));
        let path = path.to_string_lossy();
        self.set_entry(&[section, &path], part, text(&entry[name]));

        for (key, place) in [("uid", "UID"), ("gid", "GID")] {
            if file[place] != "0" {
                self.set_unless_zero(&[section, &path, key], part, file[place].clone());
            }
        }
        let mode = file["Mode"].as_u64().unwrap_or_default();
        if mode != DEFAULT_FILE_MODE {
            self.set(
                &[section, &path, "mode"],
                part,
                format!("{mode:04o}").into(),
            );
        }
    }
}
