//! Applies a [`ServiceChange`] to the JSON of a specification, in the form in which the engine stores it.

use crate::api::text;
use crate::error::{FixError, Result};
use serde_json::{Value, json};
use swarm_model::ServiceChange;
use swarm_model::remedy::shell_line;

const NANO_CPUS_PER_CPU: u64 = 1_000_000_000;
const NANO_CPUS_PER_TENTH: i64 = 100_000_000;
const NANOSECONDS_PER_MINUTE: u64 = 60_000_000_000;

/// Copies a list of the specification. The engine leaves empty lists out, so a missing one counts as empty.
fn to_list(value: &Value) -> Vec<Value> {
    value.as_array().cloned().unwrap_or_default()
}

/// Adds an item to a list of the specification, unless it is there.
fn add_item(to: &mut Value, item: Value) {
    let mut items = to_list(to);
    if !items.contains(&item) {
        items.push(item);
    }
    *to = items.into();
}

/// Removes items from a list of the specification. The engine leaves an empty list out.
fn remove_items(
    from: &mut Value,
    key: &str,
    should_remove: impl Fn(&str) -> bool,
    description: &str,
) -> Result<()> {
    let mut items = to_list(&from[key]);
    let count_before = items.len();
    items.retain(|item| !should_remove(text(item)));
    if items.len() == count_before {
        return Err(FixError::Refused(format!(
            "the service does not have {description}"
        )));
    }

    if items.is_empty() {
        remove_key(from, key);
    } else {
        from[key] = items.into();
    }
    Ok(())
}

fn remove_key(object: &mut Value, key: &str) {
    if let Some(entries) = object.as_object_mut() {
        entries.remove(key);
    }
}

fn split_command(line: &str) -> Result<Value> {
    shlex::split(line)
        .map(Value::from)
        .ok_or_else(|| FixError::Refused("the new command has an open quote".into()))
}

pub(super) fn apply_change(change: &ServiceChange, spec: &mut Value) -> Result<()> {
    let task = &mut spec["TaskTemplate"];
    match change {
        ServiceChange::Other(..) | ServiceChange::Unknown(..) => {
            return Err(FixError::Refused(format!(
                "only a person can apply {}",
                change.flag()
            )));
        }
        ServiceChange::Hostname(name) if name.is_empty() => {
            remove_key(&mut task["ContainerSpec"], "Hostname")
        }
        ServiceChange::Hostname(name) => task["ContainerSpec"]["Hostname"] = name.as_str().into(),
        // Swarm replaces the tasks whenever this counter changes.
        ServiceChange::Force => {
            task["ForceUpdate"] = (task["ForceUpdate"].as_u64().unwrap_or(0) + 1).into()
        }
        ServiceChange::Constraint(new) => {
            add_item(&mut task["Placement"]["Constraints"], json!(new))
        }
        ServiceChange::ConstraintGone(old) => {
            remove_items(
                &mut task["Placement"],
                "Constraints",
                |constraint| constraint == old,
                &format!("the constraint {old}"),
            )?;
        }
        ServiceChange::Network(id) => add_item(&mut task["Networks"], json!({"Target": id})),
        ServiceChange::HostEntry(name, addr) => {
            add_item(
                &mut task["ContainerSpec"]["Hosts"],
                json!(format!("{addr} {name}")),
            );
        }
        ServiceChange::MemoryReservation(mib) => {
            task["Resources"]["Reservations"]["MemoryBytes"] = (mib << 20).into()
        }
        ServiceChange::CpuReservation(tenths) => {
            task["Resources"]["Reservations"]["NanoCPUs"] = (tenths * NANO_CPUS_PER_TENTH).into()
        }
        ServiceChange::MemoryLimit(mib) => {
            task["Resources"]["Limits"]["MemoryBytes"] = (mib << 20).into()
        }
        ServiceChange::CpuLimit(0) => remove_key(&mut task["Resources"]["Limits"], "NanoCPUs"),
        ServiceChange::CpuLimit(cpus) => {
            task["Resources"]["Limits"]["NanoCPUs"] = (u64::from(*cpus) * NANO_CPUS_PER_CPU).into()
        }
        ServiceChange::ProcessLimit(count) => task["Resources"]["Limits"]["Pids"] = (*count).into(),
        ServiceChange::FileLimit(count) => {
            let mut limits = to_list(&task["ContainerSpec"]["Ulimits"]);
            limits.retain(|limit| limit["Name"] != "nofile");
            limits.push(json!({"Name": "nofile", "Soft": count, "Hard": count}));
            task["ContainerSpec"]["Ulimits"] = limits.into();
        }
        ServiceChange::HealthStartPeriod(minutes) => {
            task["ContainerSpec"]["Healthcheck"]["StartPeriod"] =
                (u64::from(*minutes) * NANOSECONDS_PER_MINUTE).into()
        }
        ServiceChange::Image(image) => task["ContainerSpec"]["Image"] = image.as_str().into(),
        ServiceChange::Arguments(line) => task["ContainerSpec"]["Args"] = split_command(line)?,
        ServiceChange::Entrypoint(line) => task["ContainerSpec"]["Command"] = split_command(line)?,
        ServiceChange::Replicas(count) => spec["Mode"]["Replicated"]["Replicas"] = (*count).into(),
        ServiceChange::RestartAny => task["RestartPolicy"]["Condition"] = "any".into(),
        ServiceChange::AttemptsUnlimited => task["RestartPolicy"]["MaxAttempts"] = 0.into(),
        ServiceChange::HealthCommand(line) => {
            set_health_command(&mut task["ContainerSpec"]["Healthcheck"]["Test"], line);
        }
        // This wrapper only keeps a value that may be secret out of the output.
        ServiceChange::Unprinted { change, .. } => apply_change(change, spec)?,
        ServiceChange::StopFirst => spec["UpdateConfig"]["Order"] = "stop-first".into(),
        ServiceChange::Label(name, value) => spec["Labels"][name] = value.as_str().into(),
        ServiceChange::LabelGone(name) => remove_key(&mut spec["Labels"], name),
        ServiceChange::Environment { name, value } => {
            set_variable(&mut task["ContainerSpec"]["Env"], name, value)
        }
        ServiceChange::HostEntryGone { name, addr } => {
            remove_items(
                &mut task["ContainerSpec"],
                "Hosts",
                |line| is_host_entry(line, name, addr),
                &format!("the host entry {name}:{addr}"),
            )?;
        }
        ServiceChange::Port {
            published,
            from,
            to,
            ..
        } => change_target_port(spec, *published, *from, *to)?,
    }
    Ok(())
}

/// A test is either `["CMD", "curl", "-f", URL]`, or `["CMD-SHELL", "curl -f URL"]`. The first form is kept if the new command
/// needs no shell, because the image may have none. A command needs no shell if splitting and quoting it again gives the same line.
fn set_health_command(test: &mut Value, line: &str) {
    if test[0] == "CMD"
        && let Some(mut words) = shlex::split(line)
        && shell_line(&words) == line
    {
        words.insert(0, "CMD".to_owned());
        *test = words.into();
    } else {
        *test = json!(["CMD-SHELL", line]);
    }
}

/// Replaces all `NAME=value` entries of this name with a single one. If a duplicate stayed, the last entry would win.
fn set_variable(env: &mut Value, name: &str, value: &str) {
    let is_old = |entry: &Value| text(entry).split('=').next() == Some(name);

    let mut entries = to_list(env);
    let index = entries.iter().position(is_old).unwrap_or(entries.len());
    entries.retain(|entry| !is_old(entry));
    entries.insert(index, format!("{name}={value}").into());
    *env = entries.into();
}

/// An entry is written as in a hosts file: the address, followed by its names.
fn is_host_entry(line: &str, name: &str, addr: &str) -> bool {
    let mut words = line.split_whitespace();
    words.next() == Some(addr) && words.any(|word| word == name)
}

fn change_target_port(spec: &mut Value, published: u16, from: u16, to: u16) -> Result<()> {
    let mut ports = to_list(&spec["EndpointSpec"]["Ports"]);
    let mut matching = ports
        .iter_mut()
        .filter(|port| port["PublishedPort"] == published && port["TargetPort"] == from);
    let (Some(port), None) = (matching.next(), matching.next()) else {
        return Err(FixError::Refused(format!(
            "the published port {published} does not have exactly one target port {from}"
        )));
    };

    port["TargetPort"] = to.into();
    spec["EndpointSpec"]["Ports"] = ports.into();
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::apply_change;
    use serde_json::json;
    use swarm_model::ServiceChange;

    #[test]
    fn nothing_changes_besides() {
        let mut spec = json!({
            "Name": "nifi",
            "TaskTemplate": {
                "ContainerSpec": {"Env": ["A=1", "AB=2", "A=3"], "Hosts": ["192.0.2.1 db", "192.0.2.2 web"]},
                "ForceUpdate": 3,
            },
            "EndpointSpec": {"Ports": [{"PublishedPort": 80, "TargetPort": 8080, "PublishMode": "host"}]},
        });
        let env = |name: &str, value: &str| ServiceChange::Environment {
            name: name.into(),
            value: value.into(),
        };
        for change in [
            ServiceChange::Hostname("nifi-{{.Task.Slot}}".into()),
            env("A", "x=y"),
            env("C", ""),
            ServiceChange::HostEntryGone {
                name: "db".into(),
                addr: "192.0.2.1".into(),
            },
            ServiceChange::Port {
                published: 80,
                from: 8080,
                to: 8443,
                ingress: false,
                beside: Vec::new(),
            },
        ] {
            apply_change(&change, &mut spec).unwrap();
        }
        let after = json!({
            "Name": "nifi",
            "TaskTemplate": {
                "ContainerSpec": {
                    "Env": ["A=x=y", "AB=2", "C="], "Hosts": ["192.0.2.2 web"], "Hostname": "nifi-{{.Task.Slot}}"
                },
                "ForceUpdate": 3,
            },
            "EndpointSpec": {"Ports": [{"PublishedPort": 80, "TargetPort": 8443, "PublishMode": "host"}]},
        });
        assert_eq!(spec, after);
    }

    #[test]
    fn what_is_not_there_is_not_changed() {
        let spec = json!({"Name": "nifi"});
        for change in [
            ServiceChange::HostEntryGone {
                name: "db".into(),
                addr: "192.0.2.1".into(),
            },
            ServiceChange::Port {
                published: 80,
                from: 8080,
                to: 8443,
                ingress: false,
                beside: Vec::new(),
            },
            ServiceChange::ConstraintGone("node.role==worker".into()),
        ] {
            assert!(apply_change(&change, &mut spec.clone()).is_err());
        }
    }
}
