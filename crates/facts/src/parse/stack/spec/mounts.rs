//! Converts an entry of a service's `volumes`.

use super::super::values::{is_true, parse_mount};
use super::super::yaml::Yaml;
use super::Converter;
use super::values::{number, pairs};
use crate::compose::stack::{Kind, resolve_path};
use crate::workload::STACK_LABEL;
use serde_json::{Value, json};

const PROPAGATIONS: [&str; 6] = [
    "private", "rprivate", "shared", "rshared", "slave", "rslave",
];

impl Converter<'_> {
    pub(super) fn mount(&self, entry: &Yaml) -> Value {
        let Some(mount) = parse_mount(entry).map(|mount| mount.value) else {
            return Value::Null;
        };
        // The short form is `SOURCE:TARGET:OPTION,OPTION`.
        let short_options = entry.text().and_then(|text| text.splitn(3, ':').nth(2));
        let short_options = Vec::from_iter(short_options.unwrap_or_default().split(','));
        let option = |path: &[&str]| entry.get_path(path).and_then(Yaml::text);
        let has_flag = |short: &str, long: &[&str]| {
            short_options.contains(&short) || option(long).is_some_and(is_true)
        };

        let kind = entry
            .text_of("type")
            .unwrap_or(if mount.bind { "bind" } else { "volume" });
        let mut spec = json!({
            "Type": kind,
            "Source": mount.source,
            "Target": mount.target,
            "ReadOnly": has_flag("ro", &["read_only"]),
        });
        match kind {
            "bind" => {
                spec["Source"] = self.host_path(&mount.source).into();
                let short = short_options
                    .iter()
                    .copied()
                    .find(|it| PROPAGATIONS.contains(it));
                let default = entry.get("bind").map(|_| "rprivate");
                let propagation = short.or(option(&["bind", "propagation"])).or(default);
                spec["BindOptions"] = json!({"Propagation": propagation});
            }
            "tmpfs" => {
                let size = entry.get_path(&["tmpfs", "size"]).and_then(number);
                spec["TmpfsOptions"] = json!({"SizeBytes": size});
            }
            "volume" if !mount.source.is_empty() => {
                spec["Source"] = self.name_of(Kind::Volume, &mount.source).into();
                let options = &mut spec["VolumeOptions"];
                *options = self.volume_options(&mount.source);
                options["NoCopy"] = has_flag("nocopy", &["volume", "nocopy"]).into();
                options["Subpath"] = option(&["volume", "subpath"]).into();
            }
            "cluster" if !mount.source.starts_with("group:") => {
                spec["Source"] = self.name_of(Kind::Volume, &mount.source).into();
            }
            _ => {}
        }
        spec
    }

    fn host_path(&self, source: &str) -> String {
        match source.strip_prefix('~').zip((self.shell.variable)("HOME")) {
            Some((rest, home)) => home + rest,
            None => resolve_path(self.shell.directory, source),
        }
    }

    /// What a node needs to create a volume of the stack.
    fn volume_options(&self, key: &str) -> Value {
        let declared = self.declared.get(&(Kind::Volume, key));
        let Some((_, yaml)) = declared.filter(|(volume, _)| !volume.external) else {
            return Value::Null;
        };
        let mut labels = yaml.get("labels").map(pairs).unwrap_or_default();
        labels.insert(STACK_LABEL.to_owned(), Some(self.stack.to_owned()));
        let labels = labels
            .into_iter()
            .map(|(name, value)| (name, value.unwrap_or_default()));
        json!({
            "Labels": Value::from_iter(labels),
            "DriverConfig": {"Name": yaml.text_of("driver"), "Options": yaml.get("driver_opts").map(pairs)},
        })
    }
}
