//! Reads a specification of the engine into the settings of a workload.

use super::keys::{Form, OF_OBJECT, OF_SERVICE, Row};
use super::{IMAGE_LABEL, Part, STACK_LABEL, Workload, show};
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// The names of networks, by their IDs.
pub type NetworkNames = BTreeMap<String, String>;

/// What Docker derives from other settings. A bundle adds `Withheld`.
const DERIVED: [&str; 6] = [
    "Name",
    "TaskTemplate/Runtime",
    "TaskTemplate/Placement/Platforms",
    "TaskTemplate/ContainerSpec/Withheld",
    "TaskTemplate/ContainerSpec/Labels/com.docker.stack.namespace",
    "Labels/com.docker.stack.namespace",
];

const MODES: [(&str, &str, &str); 4] = [
    ("replicated", "Replicated", "Replicas"),
    ("replicated-job", "ReplicatedJob", "TotalCompletions"),
    ("global", "Global", ""),
    ("global-job", "GlobalJob", ""),
];

impl Workload {
    /// Reads the `Spec` of a service. A network without a known name goes by its ID.
    pub fn of_service(mut spec: Value, networks: &NetworkNames) -> Self {
        let is_of_stack = spec["Labels"][STACK_LABEL].is_string();
        for place in DERIVED {
            take(&mut spec, place);
        }
        take(&mut spec, &format!("Labels/{IMAGE_LABEL}"));

        let mut workload = Self::default();
        workload.read_lists(&mut spec, is_of_stack, networks);
        workload.read_rows(&mut spec, OF_SERVICE);
        workload.read_mode(&mut spec);
        let forced = take(&mut spec, "TaskTemplate/ForceUpdate");
        workload.set_unless_zero(&["force"], Part::Force, forced);

        let template = take(&mut spec, "TaskTemplate");
        workload.read_rest(&["TaskTemplate"], Part::OtherOfTask, template);
        workload.read_rest(&[], Part::Other, spec);
        workload
    }

    /// Like [`Self::of_service`], for a specification exactly as the engine stores it. An empty section then counts too.
    pub fn of_stored_service(spec: &Value, networks: &NetworkNames) -> Self {
        let mut template = spec["TaskTemplate"]
            .as_object()
            .cloned()
            .unwrap_or_default();
        template.remove("Placement");
        Self {
            layout: vec![json!([template, spec["EndpointSpec"]]).to_string()],
            ..Self::of_service(spec.clone(), networks)
        }
    }

    /// Reads a network, or the `Spec` of a secret or a config.
    pub fn of_object(mut spec: Value) -> Self {
        take(&mut spec, &format!("Labels/{STACK_LABEL}"));
        let mut workload = Self::default();
        workload.read_rows(&mut spec, OF_OBJECT);

        // A network has the name of its driver, and a secret has an object.
        let driver = &spec["Driver"];
        let name = driver.get("Name").unwrap_or(driver).clone();
        workload.set_unless_zero(&["driver"], Part::Other, name);
        workload.set(&["driver_opts"], Part::Other, driver["Options"].clone());
        let subnets = items(&spec["IPAM"]["Config"]).map(|pool| pool["Subnet"].clone());
        workload.set(&["ipam", "config"], Part::Other, subnets.collect());
        workload
    }

    fn read_rows(&mut self, spec: &mut Value, rows: &[Row]) {
        for row in rows {
            let value = as_written(row.form, take(spec, row.place));
            let value = match (value, row.default) {
                (Value::Null, None) => continue,
                (Value::Null, Some(default)) => default
                    .parse::<u64>()
                    .map_or_else(|_| default.into(), Value::from),
                (value, _) => value,
            };
            self.set(&Vec::from_iter(row.key.split('.')), row.part, value);
        }
    }

    fn read_mode(&mut self, spec: &mut Value) {
        let modes = take(spec, "Mode");
        for (name, key, count) in MODES {
            let Some(mode) = modes.get(key).filter(|mode| mode.is_object()) else {
                continue;
            };
            self.set(&["deploy", "mode"], Part::Mode, name.into());
            self.set(&["deploy", "replicas"], Part::Replicas, mode[count].clone());
            // A stack file gives a job as many tasks at once as it has in all.
            if mode["MaxConcurrent"] != mode[count] {
                let at_once = mode["MaxConcurrent"].clone();
                self.set(&["Mode", key, "MaxConcurrent"], Part::Other, at_once);
            }
        }
    }

    /// Keeps the values that a stack file has no key for under the engine's keys.
    fn read_rest(&mut self, path: &[&str], part: Part, value: Value) {
        match value {
            Value::Object(entries) => {
                for (key, inner) in entries.into_iter().filter(|(_, inner)| !inner.is_null()) {
                    self.read_rest(&[path, &[&key]].concat(), part, inner);
                }
            }
            leaf => self.set_unless_zero(path, part, leaf),
        }
    }

    /// Adds the scalars and the lists in `value`, each under its own path of keys.
    pub(super) fn set(&mut self, path: &[&str], part: Part, value: Value) {
        match value {
            Value::Object(entries) => {
                for (key, inner) in entries {
                    self.set(&[path, &[&key]].concat(), part, inner);
                }
            }
            Value::Array(list) if list.is_empty() => {}
            Value::Null => {}
            leaf => {
                let key = path.iter().map(|key| (*key).to_owned()).collect();
                self.settings.insert(key, (part, leaf));
            }
        }
    }

    /// Go leaves out `0`, `false` and `""` in some versions, and writes them in others.
    pub(super) fn set_unless_zero(&mut self, path: &[&str], part: Part, value: Value) {
        if !is_zero(&value) {
            self.set(path, part, value);
        }
    }
}

fn is_zero(value: &Value) -> bool {
    *value == false || *value == "" || value.as_f64() == Some(0.0)
}

/// Takes a value out of a specification, and leaves null in its place.
pub(super) fn take(spec: &mut Value, place: &str) -> Value {
    let found = place
        .split('/')
        .try_fold(spec, |value, key| value.get_mut(key));
    found.map(Value::take).unwrap_or_default()
}

pub(crate) fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

pub(crate) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// A value of the engine as a stack file has it.
fn as_written(form: Form, value: Value) -> Value {
    const MIB: u64 = 1 << 20;

    let may_be_zero = matches!(form, Form::Count | Form::Choice | Form::Delay);
    if value.is_null() || (is_zero(&value) && !may_be_zero) {
        return Value::Null;
    }
    let billionths = || value.as_f64().unwrap_or_default() / 1e9;
    match form {
        Form::Isolation if value == "default" => Value::Null,
        Form::Duration | Form::Delay => format!("{}s", billionths()).into(),
        Form::Cpus => billionths().to_string().into(),
        // The engine keeps a ratio in 32 bits.
        Form::Ratio => (value.as_f64().unwrap_or_default() as f32)
            .to_string()
            .parse()
            .unwrap_or_default(),
        Form::Bytes => match value.as_u64() {
            Some(bytes) if bytes.is_multiple_of(MIB) => format!("{}M", bytes / MIB).into(),
            _ => value.to_string().into(),
        },
        Form::Hosts => items(&value)
            .filter_map(|line| text(line).split_once(' '))
            .map(|(addr, name)| format!("{name}:{addr}"))
            .collect(),
        Form::Ulimits => items(&value)
            .map(|limit| (text(&limit["Name"]), ulimit(limit)))
            .collect(),
        Form::Ports => items(&value).map(port).collect(),
        Form::Preferences => items(&value)
            .map(|it| it["Spread"]["SpreadDescriptor"].clone())
            .collect(),
        Form::Generic => items(&value)
            .filter_map(|it| it.as_object()?.values().find(|spec| spec.is_object()))
            .map(|spec| format!("{}={}", text(&spec["Kind"]), show(&spec["Value"], "")))
            .collect(),
        _ => value,
    }
}

fn ulimit(limit: &Value) -> Value {
    if limit["Soft"] == limit["Hard"] {
        limit["Soft"].clone()
    } else {
        json!({"soft": limit["Soft"], "hard": limit["Hard"]})
    }
}

fn port(port: &Value) -> Value {
    json!({
        "target": port["TargetPort"],
        "published": port["PublishedPort"].as_u64().unwrap_or(0),
        "protocol": port["Protocol"],
        "mode": port["PublishMode"],
    })
}
