//! Deploys a setup as its owner would: with `docker stack deploy`, or through the engine's API as the platforms do.

use super::circumstances::{MANAGER, MEMBERS};
use super::layout::Layout;
use super::setup::Setup;
use anyhow::{Context, Result};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use swarm_lab::{Lab, Node};

/// Deploys what differs from the earlier setup, without waiting for tasks.
pub(super) fn deploy(lab: &Lab, setup: &Setup, earlier: Option<&Setup>) -> Result<()> {
    let (manager, layout) = (lab.node(MANAGER), setup.layout());
    for (path, text) in &setup.files {
        if earlier.is_none_or(|earlier| earlier.files.get(path) != Some(text)) {
            // Traefik watches the folder, and must not see half a file.
            manager.write_file("/etc/site-file", text.as_str())?;
            manager.shell(r#"mkdir -p "${1%/*}"; mv /etc/site-file "$1""#, &[path])?;
        }
    }
    let mut changed = setup.parts();
    changed.retain(|part| earlier.is_none_or(|earlier| setup.differs(earlier, part)));
    if !layout.is_platform() {
        let stacks: BTreeSet<&str> = changed.iter().map(|part| layout.stack_of(part)).collect();
        return stacks
            .into_iter()
            .try_for_each(|stack| deploy_stack(manager, setup, stack));
    }
    for part in &changed {
        if layout == Layout::Dokploy && part == "front" {
            run_container(manager, &layout.workload(part), &setup.services[part])?;
        } else {
            deploy_service(lab, setup, part)?;
        }
    }
    if layout == Layout::Caprover && earlier.is_some_and(|earlier| earlier.files != setup.files) {
        manager.shell(
            "kill -HUP $(docker inspect -f '{{.State.Pid}}' $(docker ps -q -f name=captain-nginx))",
            &[],
        )?;
    }
    Ok(())
}

pub(super) fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

/// A config cannot be changed, so its name depends on its text.
fn config_name(part: &str, text: &str) -> String {
    let mut digest = DefaultHasher::new();
    text.hash(&mut digest);
    format!("{part}-{}", digest.finish() % 1_000_000)
}

/// Writes each port of the routing mesh as tutorials do: `80:80`.
fn with_short_ports(mut service: Value) -> Value {
    for port in service
        .get_mut("ports")
        .and_then(Value::as_array_mut)
        .into_iter()
        .flatten()
    {
        if port["mode"] == "ingress" {
            *port = json!(format!("{}:{}", port["published"], port["target"]));
        }
    }
    service
}

fn deploy_stack(manager: &Node, setup: &Setup, stack: &str) -> Result<()> {
    let layout = setup.layout();
    let mut file =
        json!({"version": "3.9", "volumes": {"db": {}, "spool": {}}, "networks": {"backend": {}}});
    if layout != Layout::Nginx {
        let is_external = setup.joins_proxy_network || stack != "shop";
        file["networks"][layout.proxy_network()] = json!({"external": is_external});
    }
    for part in setup
        .parts()
        .iter()
        .filter(|part| layout.stack_of(part) == stack)
    {
        file["services"][part] = with_short_ports(setup.services[part].clone());
        for secret in items(&setup.services[part]["secrets"]) {
            let name = secret
                .get("source")
                .unwrap_or(secret)
                .as_str()
                .context("a secret has no name")?;
            file["secrets"][name] = json!({"external": true});
        }
        if let Some((path, text)) = setup.configs.get(part.as_str()) {
            let name = config_name(part, text);
            manager.write_file(&format!("/srv/site/configs/{name}"), text.as_str())?;
            file["configs"][&name] = json!({"file": format!("configs/{name}")});
            file["services"][part]["configs"] = json!([{"source": name, "target": path}]);
        }
    }
    let path = format!("/srv/site/{stack}.yml");
    manager.write_file(&path, format!("{file:#}").replace('$', "$$"))?;
    manager
        .docker(&["stack", "deploy", "-c", &path, stack])
        .map(drop)
}

fn run_container(node: &Node, name: &str, service: &Value) -> Result<()> {
    let mut words = Vec::from_iter(
        items(&service["ports"])
            .map(|port| format!("--publish={}:{}", port["published"], port["target"])),
    );
    for (option, key) in [("--network", "networks"), ("--volume", "volumes")] {
        words.extend(
            items(&service[key])
                .filter_map(Value::as_str)
                .map(|value| format!("{option}={value}")),
        );
    }
    words.extend(service["image"].as_str().map(str::to_owned));
    let script = format!(
        r#"docker rm -f {name} || true; docker run -d --name {name} --restart always "$@""#
    );
    node.shell(&script, &Vec::from_iter(words.iter().map(String::as_str)))
        .map(drop)
}

fn deploy_service(lab: &Lab, setup: &Setup, part: &str) -> Result<()> {
    let (manager, name) = (lab.node(MANAGER), setup.layout().workload(part));
    let mut mounts: Vec<Value> = items(&setup.services[part]["volumes"]).map(mount).collect();
    if let Some((path, text)) = setup.configs.get(part) {
        let source = format!("/srv/site/configs/{}", config_name(part, text));
        for node in MEMBERS {
            lab.node(node).write_file(&source, text.as_str())?;
        }
        mounts.push(json!({"Type": "bind", "Source": source, "Target": path}));
    }
    let path = match manager.engine_api(&format!("/services/{name}"), None) {
        Ok(present) => format!(
            "/services/{name}/update?version={}",
            present["Version"]["Index"]
        ),
        Err(_) => "/services/create".to_owned(),
    };
    manager
        .engine_api(
            &path,
            Some(&specification(&name, &setup.services[part], &mounts)),
        )
        .map(drop)
}

fn mount(volume: &Value) -> Value {
    let Some(text) = volume.as_str() else {
        return json!({"Type": "tmpfs", "Target": volume["target"], "TmpfsOptions": {"SizeBytes": volume["tmpfs"]["size"]}});
    };
    let fields: Vec<&str> = text.split(':').collect();
    let kind = if text.starts_with('/') {
        "bind"
    } else {
        "volume"
    };
    json!({"Type": kind, "Source": fields[0], "Target": fields[1], "ReadOnly": text.ends_with(":ro")})
}

/// A service of a stack file in the terms of the engine's API, which takes `null` for a default.
fn specification(name: &str, service: &Value, mounts: &[Value]) -> Value {
    let scaled = |value: &Value, factor: f64| {
        let number: f64 = value.as_str()?.trim_end_matches(['s', 'M']).parse().ok()?;
        Some((number * factor) as u64)
    };
    let nano = |value: &Value| scaled(value, 1e9);
    let entries = |key: &str| service[key].as_object().into_iter().flatten();
    let variables = entries("environment")
        .map(|(name, value)| format!("{name}={}", value.as_str().unwrap_or_default()));
    let ulimits =
        entries("ulimits").map(|(name, limit)| json!({"Name": name, "Soft": limit, "Hard": limit}));
    let networks = items(&service["networks"]).map(|network| json!({"Target": network}));
    let ports = items(&service["ports"]).map(|port| {
        json!({"Protocol": "tcp", "TargetPort": port["target"], "PublishedPort": port["published"], "PublishMode": port["mode"]})
    });
    let health_check = service
        .get("healthcheck")
        .map(|check| json!({"Test": check["test"], "Interval": nano(&check["interval"])}));
    let deploy = &service["deploy"];
    let (limits, restart, update) = (
        &deploy["resources"]["limits"],
        &deploy["restart_policy"],
        &deploy["update_config"],
    );
    json!({
        "Name": name,
        "Labels": deploy["labels"],
        "Mode": {"Replicated": {"Replicas": deploy["replicas"].as_u64().unwrap_or(1)}},
        "EndpointSpec": {"Mode": deploy["endpoint_mode"], "Ports": Vec::from_iter(ports)},
        "UpdateConfig": {
            "Parallelism": 1, "Monitor": nano(&update["monitor"]),
            "Order": update["order"], "FailureAction": update["failure_action"],
        },
        "TaskTemplate": {
            "ContainerSpec": {
                "Image": service["image"], "Args": service["command"], "Env": Vec::from_iter(variables),
                "Mounts": mounts, "Ulimits": Vec::from_iter(ulimits), "Healthcheck": health_check,
                "StopGracePeriod": nano(&service["stop_grace_period"]),
            },
            "Networks": Vec::from_iter(networks),
            "Placement": {"Constraints": deploy["placement"]["constraints"]},
            "RestartPolicy": {"Condition": restart["condition"], "Delay": nano(&restart["delay"])},
            "Resources": {"Limits": {
                "NanoCPUs": nano(&limits["cpus"]), "MemoryBytes": scaled(&limits["memory"], 1024.0 * 1024.0), "Pids": limits["pids"],
            }},
        },
    })
}
