//! One change in the JSON of a specification, in the form in which the engine stores it.

use crate::error::{FixError, Result};
use crate::ops::text;
use serde_json::{Value, json};
use swarm_model::ServiceChange;
use swarm_model::remedy::shell_line;

/// A list of the specification, which is left out where it is empty.
fn list(value: &Value) -> Vec<Value> {
    value.as_array().cloned().unwrap_or_default()
}

/// Adds an item to a list of the specification, unless it is there.
fn add(to: &mut Value, item: Value) {
    let mut items = list(to);
    if !items.contains(&item) {
        items.push(item);
    }
    *to = items.into();
}

/// Removes items from a list of the specification. The engine leaves an empty list out.
fn remove(from: &mut Value, key: &str, is_meant: impl Fn(&str) -> bool, what: &str) -> Result<()> {
    let (meant, kept): (Vec<_>, Vec<_>) = list(&from[key])
        .into_iter()
        .partition(|item| is_meant(text(item)));
    let object = if meant.is_empty() {
        None
    } else {
        from.as_object_mut()
    };
    let object =
        object.ok_or_else(|| FixError::Refused(format!("the service does not have {what}")))?;
    if kept.is_empty() {
        object.remove(key);
    } else {
        object.insert(key.into(), kept.into());
    }
    Ok(())
}

fn words(line: &str) -> Result<Value> {
    shlex::split(line)
        .map(Value::from)
        .ok_or_else(|| FixError::Refused("the new command has an open quote".into()))
}

pub(super) fn make(change: &ServiceChange, spec: &mut Value) -> Result<()> {
    let task = &mut spec["TaskTemplate"];
    match change {
        ServiceChange::Hostname(name) => task["ContainerSpec"]["Hostname"] = name.as_str().into(),
        ServiceChange::Force => {
            task["ForceUpdate"] = (task["ForceUpdate"].as_u64().unwrap_or(0) + 1).into()
        }
        ServiceChange::Constraint(new) => add(&mut task["Placement"]["Constraints"], json!(new)),
        ServiceChange::ConstraintGone(old) => {
            remove(
                &mut task["Placement"],
                "Constraints",
                |it| it == old,
                &format!("the constraint {old}"),
            )?;
        }
        ServiceChange::Network(id) => add(&mut task["Networks"], json!({"Target": id})),
        ServiceChange::HostEntry(name, addr) => {
            add(
                &mut task["ContainerSpec"]["Hosts"],
                json!(format!("{addr} {name}")),
            );
        }
        ServiceChange::MemoryReservation(mib) => {
            task["Resources"]["Reservations"]["MemoryBytes"] = (mib << 20).into()
        }
        ServiceChange::CpuReservation(tenths) => {
            task["Resources"]["Reservations"]["NanoCPUs"] = (tenths * 100_000_000).into()
        }
        ServiceChange::MemoryLimit(mib) => {
            task["Resources"]["Limits"]["MemoryBytes"] = (mib << 20).into()
        }
        ServiceChange::CpuLimit(0) => drop(
            task["Resources"]["Limits"]
                .as_object_mut()
                .and_then(|all| all.remove("NanoCPUs")),
        ),
        ServiceChange::CpuLimit(cpus) => {
            task["Resources"]["Limits"]["NanoCPUs"] = (u64::from(*cpus) * 1_000_000_000).into()
        }
        ServiceChange::ProcessLimit(count) => task["Resources"]["Limits"]["Pids"] = (*count).into(),
        ServiceChange::FileLimit(count) => {
            let others = list(&task["ContainerSpec"]["Ulimits"])
                .into_iter()
                .filter(|limit| limit["Name"] != "nofile");
            task["ContainerSpec"]["Ulimits"] = others
                .chain([json!({"Name": "nofile", "Soft": count, "Hard": count})])
                .collect();
        }
        ServiceChange::HealthStartPeriod(minutes) => {
            task["ContainerSpec"]["Healthcheck"]["StartPeriod"] =
                (u64::from(*minutes) * 60_000_000_000).into()
        }
        ServiceChange::Image(image) => task["ContainerSpec"]["Image"] = image.as_str().into(),
        ServiceChange::Arguments(line) => task["ContainerSpec"]["Args"] = words(line)?,
        ServiceChange::Entrypoint(line) => task["ContainerSpec"]["Command"] = words(line)?,
        ServiceChange::Replicas(count) => spec["Mode"]["Replicated"]["Replicas"] = (*count).into(),
        ServiceChange::RestartAny => task["RestartPolicy"]["Condition"] = "any".into(),
        ServiceChange::AttemptsUnlimited => task["RestartPolicy"]["MaxAttempts"] = 0.into(),
        ServiceChange::HealthCommand(line) => {
            let test = &mut task["ContainerSpec"]["Healthcheck"]["Test"];
            // The image may have no shell.
            *test = match shlex::split(line)
                .filter(|words| test[0] == "CMD" && shell_line(words) == *line)
            {
                Some(words) => std::iter::once("CMD".to_owned()).chain(words).collect(),
                None => json!(["CMD-SHELL", line]),
            };
        }
        ServiceChange::Unprinted { change, .. } => make(change, spec)?,
        ServiceChange::StopFirst => spec["UpdateConfig"]["Order"] = "stop-first".into(),
        ServiceChange::Label(name, value) => spec["Labels"][name] = value.as_str().into(),
        ServiceChange::LabelGone(name) => drop(
            spec["Labels"]
                .as_object_mut()
                .and_then(|all| all.remove(name)),
        ),
        ServiceChange::Environment { name, value } => {
            let pair = json!(format!("{name}={value}"));
            let mut list = list(&task["ContainerSpec"]["Env"]);
            // Of several entries with one name the last would win, so all of them go.
            let is_old = |entry: &Value| text(entry).split('=').next() == Some(name);
            let at = list.iter().position(is_old).unwrap_or(list.len());
            list.retain(|entry| !is_old(entry));
            list.insert(at, pair);
            task["ContainerSpec"]["Env"] = list.into();
        }
        ServiceChange::HostEntryGone { name, addr } => {
            // As in a hosts file: the address, followed by its names.
            let is_meant = |line: &str| {
                let mut words = line.split_whitespace();
                words.next() == Some(addr) && words.any(|word| word == name)
            };
            remove(
                &mut task["ContainerSpec"],
                "Hosts",
                is_meant,
                &format!("the host entry {name}:{addr}"),
            )?;
        }
        ServiceChange::Port {
            published,
            from,
            to,
            ..
        } => {
            let mut ports = list(&spec["EndpointSpec"]["Ports"]);
            let mut matching = ports
                .iter_mut()
                .filter(|port| port["PublishedPort"] == *published && port["TargetPort"] == *from);
            match (matching.next(), matching.next()) {
                (Some(port), None) => port["TargetPort"] = (*to).into(),
                _ => {
                    let why = format!(
                        "the published port {published} does not have exactly one target port {from}"
                    );
                    return Err(FixError::Refused(why));
                }
            }
            spec["EndpointSpec"]["Ports"] = ports.into();
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::make;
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
            make(&change, &mut spec).unwrap();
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
            assert!(make(&change, &mut spec.clone()).is_err());
        }
    }
}
