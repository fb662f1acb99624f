//! Law 8: the plan names one changed setting as the engine has it after `docker stack deploy`, or says that the deploy drops it.
//!
//! Each case is a service of one stack. The only node is drained, so no task runs.

use crate::doctor::{install, parsed};
use crate::needs_a_lab;
use serde::Deserialize;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use swarm_lab::{Lab, Node};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Case {
    /// The path of the key in a service. The plan has to name it, or a key below it.
    key: String,
    /// The value after the change.
    value: toml::Value,
    /// What the service has both times.
    with: Option<toml::Value>,
    /// The key under which the plan lists it, if that is another.
    listed: Option<String>,
    /// A text that the plan shows of the new value.
    shows: Option<String>,
    /// The first major version of docker that takes it.
    #[serde(default)]
    since: u32,
}

fn cases(version: u32) -> Vec<Case> {
    let file: BTreeMap<String, Vec<Case>> = toml::from_str(include_str!("keys.toml")).unwrap();
    let all = file.into_values().flatten();
    all.filter(|case| case.since <= version).collect()
}

fn stack(cases: &[Case], is_changed: bool, version: u32) -> Value {
    let mut stack: Value = serde_json::from_str(include_str!("objects.json")).unwrap();
    stack["version"] = if version < 27 { "3.9" } else { "3.13" }.into();
    for (index, case) in cases.iter().enumerate() {
        let mut service = case.with.as_ref().map_or(json!({}), |with| json!(with));
        service["image"] = swarm_lab::IMAGE.into();
        // VIPs would use up the subnet.
        if case.key != "deploy.endpoint_mode" && case.key != "ports" {
            service["deploy"]["endpoint_mode"] = "dnsrr".into();
        }
        if is_changed {
            let place = case
                .key
                .split('.')
                .fold(&mut service, |value, key| &mut value[key]);
            *place = json!(case.value);
        }
        stack["services"][format!("s{index}")] = service;
    }
    stack
}

fn plan(node: &Node, stack: &Value) -> Value {
    node.write_file("/srv/law.yml", stack.to_string()).unwrap();
    let report = parsed(
        node,
        &[
            "swarm-doctor",
            "preflight",
            "/srv/law.yml",
            "--timeout",
            "30s",
            "-o",
            "json",
        ],
        None,
    );
    assert!(
        report.json["plan"].is_object(),
        "{:#}",
        report.json["findings"]
    );
    report.json["plan"].clone()
}

/// Deploys the file, and returns each service's specification by its name.
fn deploy(node: &Node) -> BTreeMap<String, Value> {
    node.shell(
        "docker stack deploy --resolve-image never -c /srv/law.yml law",
        &[],
    )
    .unwrap();
    let listed = node
        .shell(
            "curl -sf --unix-socket /var/run/docker.sock http://docker/services",
            &[],
        )
        .unwrap();
    let listed: Vec<Value> = serde_json::from_str(&listed).unwrap();
    let specs = listed.into_iter().map(|service| service["Spec"].clone());
    specs
        .map(|spec| (spec["Name"].as_str().unwrap().to_owned(), spec))
        .collect()
}

#[track_caller]
fn assert_empty(plan: &Value) {
    let entries = ["services", "objects"].map(|list| plan[list].as_array().unwrap());
    let changed = Vec::from_iter(
        entries
            .into_iter()
            .flatten()
            .filter(|it| it["action"] != "keep"),
    );
    assert!(changed.is_empty(), "{:#}", json!(changed));
}

/// What is wrong with the plan for one case, given the specifications before and after.
fn mistake(case: &Case, planned: &Value, [old, new]: [&Value; 2]) -> Option<&'static str> {
    let key = case.listed.as_deref().unwrap_or(&case.key);
    let changes = planned["changes"].as_array().unwrap();
    if old == new {
        let is_said = planned["dropped"]
            .as_array()
            .unwrap()
            .iter()
            .any(|it| it.as_str().unwrap().starts_with(key));
        return (!is_said || !changes.is_empty()).then_some("the deploy drops it");
    }

    let is_named = |change: &Value| {
        let path: Vec<String> = serde_json::from_value(change["path"].clone()).unwrap();
        let shows = case.shows.as_deref().unwrap_or_default();
        path.join(".").starts_with(key)
            && change["new"].as_str().unwrap_or_default().contains(shows)
    };
    // The rule of swarmkit's `IsTaskDirty`.
    let [old_task, new_task] = [old, new].map(|spec| {
        let mut template = spec["TaskTemplate"].clone();
        template["Placement"] = Value::Null;
        (template, &spec["EndpointSpec"])
    });
    if !changes.iter().any(is_named) {
        Some("it is not named")
    } else if planned["tasks"] != "run-again"
        && (planned["tasks"] == "restart") == (old_task == new_task)
    {
        Some("the restart is wrong")
    } else {
        None
    }
}

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn one_difference_is_found() {
    needs_a_lab!();
    let lab = Lab::builder().managers(1).up().unwrap();
    let node = lab.node("node1");
    install(node);
    node.write_file("/srv/text", "FROM_FILE=7\n").unwrap();
    let prepare = "docker node update --availability drain node1 && docker network create -d overlay outer && docker secret create outer /srv/text";
    node.shell(prepare, &[]).unwrap();
    let version = node
        .shell("docker version -f '{{.Client.Version}}' | cut -d. -f1", &[])
        .unwrap();
    let version = version.trim().parse().unwrap();
    let cases = cases(version);

    let first = stack(&cases, false, version);
    assert_eq!(plan(node, &first)["services"][0]["action"], "create");
    let before = deploy(node);
    assert_empty(&plan(node, &first));

    let mut second = stack(&cases, true, version);
    second["networks"]["default"] = json!({"attachable": true, "internal": true, "labels": {"a": "1"},
        "driver_opts": {"encrypted": ""}, "ipam": {"config": [{"subnet": "10.77.0.0/24"}]}});
    for section in ["secrets", "configs"] {
        second[section]["own"]["labels"] = json!({"tier": "2"});
    }
    let planned = plan(node, &second);
    let after = deploy(node);

    let mut mistakes = Vec::new();
    for (index, case) in cases.iter().enumerate() {
        let name = format!("law_s{index}");
        let mut services = planned["services"].as_array().unwrap().iter();
        let service = services.find(|service| service["name"] == name).unwrap();
        let found = mistake(case, service, [&before[&name], &after[&name]]);
        mistakes.extend(found.map(|why| format!("{}: {why}: {service}", case.key)));
    }
    assert!(mistakes.is_empty(), "{}", mistakes.join("\n"));
    assert_empty(&plan(node, &second));

    let object = |kind: &str, name: &str| {
        let mut objects = planned["objects"].as_array().unwrap().iter();
        objects
            .find(|it| it["kind"] == kind && it["name"] == name)
            .unwrap()
    };
    let inspect = |arguments: &str| node.shell(&format!("docker {arguments}"), &[]).unwrap();
    assert_eq!(
        inspect("network inspect -f '{{.Attachable}} {{.Internal}}' law_default").trim(),
        "false false"
    );
    let dropped = json!([
        "attachable",
        "driver_opts.encrypted",
        "internal",
        "ipam.config",
        "labels.a"
    ]);
    assert_eq!(object("network", "law_default")["dropped"], dropped);
    for kind in ["secret", "config"] {
        assert_eq!(
            inspect(&format!(
                "{kind} inspect -f '{{{{.Spec.Labels.tier}}}}' law_own"
            ))
            .trim(),
            "2"
        );
        assert_eq!(object(kind, "law_own")["changes"][0]["new"], "2");
    }
    assert_eq!(object("network", "law_second")["action"], "create");
}
