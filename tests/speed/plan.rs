//! What it takes to plan the release of a stack with many services.

use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::time::Instant;
use swarm_facts::parse::Shell;
use swarm_facts::plan::Action;
use swarm_facts::release::{Deployed, Draft, Tags};

/// A file, and its services as they are deployed with an older image.
fn stack(count: usize) -> (String, Deployed) {
    let (mut file, mut deployed) = (json!({}), Deployed::default());
    for number in 0..count {
        let key = format!("s{number:04}");
        let variables = Vec::from_iter((0..10).map(|index| format!("V{index}={number}")));
        let labels =
            json!({format!("traefik.http.routers.{key}.rule"): format!("Host(`{key}.example`)")});
        file["services"][&key] =
            json!({"image": "app:2", "environment": variables, "deploy": {"labels": labels}});

        let mut labels: Value = labels;
        labels["com.docker.stack.namespace"] = "shop".into();
        deployed.services.push(json!({"Spec": {
            "Name": format!("shop_{key}"),
            "Labels": labels,
            "Mode": {"Replicated": {"Replicas": 1}},
            "TaskTemplate": {
                "ContainerSpec": {"Image": "app:1", "Env": variables},
                "Networks": [{"Target": "shop_default", "Aliases": [key]}],
            },
        }}));
    }
    (format!("{file:#}"), deployed)
}

#[test]
#[ignore = "a benchmark"]
fn the_time_of_a_plan_grows_with_the_number_of_services() {
    let shell = Shell {
        directory: "/",
        variables: &BTreeMap::new(),
        variable: &|_| None,
        file: &|_| None,
    };
    // The first round also reads the embedded tables.
    for count in [5, 50, 500] {
        let (file, deployed) = stack(count);
        let began = Instant::now();
        let draft = Draft::new(&[&file], &shell, None, "shop.yml".as_ref(), &deployed);
        let plan = draft.unwrap().plan(&Tags::new());
        println!("{count} services: {:?}", began.elapsed());
        assert_eq!(plan.count(Action::Update), count);
    }
}
