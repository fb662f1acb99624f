//! The doctor says that docker refuses a generated stack exactly if docker does.

use crate::doctor::install;
use crate::needs_a_lab;
use fastrand::Rng;
use serde_json::{Value, json};
use swarm_harness::sweep;
use swarm_lab::Lab;

/// Values as YAML writes them. Each is right for some keys.
const VALUES: &str = r#"-1 | 0 | 1 | 7 | 1.5 | -0.5 | 70000 | 0x10 | 010 | 1e3 | 99999999999999999999 | "1" | "-1" | "1.5" | "" | abc | "a b" | a.b
    | true | "true" | yes | null | [] | {} | [a] | [1] | [a, a] | [[a]] | {a: 1} | {a: [1]} | 10s | -5s | .5s | 1d | 512M | 1.5g | "80:80" | "80:80/xyz"
    | "90-80:80" | /a | "/a:/b:zz" | "a=b" | 2001-01-01"#;

fn stack() -> Value {
    let update = json!({"parallelism": 1, "delay": "1s", "failure_action": "pause", "monitor": "1s", "max_failure_ratio": 0.5, "order": "stop-first"});
    let deploy = json!({
        "mode": "replicated", "replicas": 0, "endpoint_mode": "vip", "labels": {"a": "b"},
        "placement": {"constraints": ["node.labels.none==true"], "preferences": [{"spread": "node.labels.a"}], "max_replicas_per_node": 2},
        "resources": {"limits": {"cpus": "0.5", "memory": "64M", "pids": 100}, "reservations": {"cpus": "0.1", "memory": "16M"}},
        "restart_policy": {"condition": "any", "delay": "1s", "max_attempts": 3, "window": "1m"},
        "update_config": update, "rollback_config": update,
    });
    json!({
        "version": "3.13",
        "services": {"web": {
            "image": "lab/busybox:1", "command": ["sleep", "9"], "entrypoint": "env", "user": "1", "working_dir": "/", "hostname": "web",
            "environment": {"A": "b"}, "labels": ["a=b"], "init": true, "read_only": true, "tty": false, "stdin_open": false,
            "cap_add": ["CHOWN"], "dns": ["192.0.2.53"], "dns_search": "example.org", "extra_hosts": ["a:192.0.2.9"], "expose": [80],
            "stop_grace_period": "1s", "stop_signal": "SIGTERM", "sysctls": {"net.core.somaxconn": 99}, "shm_size": "64M",
            "ulimits": {"nproc": 99, "nofile": {"soft": 99, "hard": 999}}, "oom_score_adj": 5,
            "healthcheck": {"test": ["CMD", "true"], "interval": "5s", "timeout": "1s", "retries": 3, "start_period": "1s", "disable": false},
            "logging": {"driver": "json-file", "options": {"max-file": "3"}},
            "ports": ["8080:80", {"target": 81, "published": 8081, "protocol": "tcp", "mode": "ingress"}],
            "volumes": ["data:/data", {"type": "tmpfs", "target": "/tmp", "read_only": false, "tmpfs": {"size": 9999}}],
            "networks": {"back": {"aliases": ["api"]}},
            "configs": [{"source": "page", "target": "/page", "uid": "0", "gid": "0", "mode": 292}],
            "secrets": ["key"],
            "deploy": deploy,
        }},
        "networks": {"back": {"driver": "overlay", "attachable": true, "internal": false, "labels": {"a": "b"}}},
        "volumes": {"data": {"driver": "local", "labels": {"a": "b"}}},
        "configs": {"page": {"file": "/etc/hostname"}},
        "secrets": {"key": {"file": "/etc/hostname"}},
    })
}

/// The pointers of all values below this one.
fn places(value: &Value, pointer: &str) -> Vec<String> {
    let inner: Vec<(String, &Value)> = match value {
        Value::Object(entries) => entries.iter().map(|(key, it)| (key.clone(), it)).collect(),
        Value::Array(items) => items
            .iter()
            .enumerate()
            .map(|(at, it)| (at.to_string(), it))
            .collect(),
        _ => Vec::new(),
    };
    let below = |(key, value)| {
        let place = format!("{pointer}/{key}");
        places(value, &place).into_iter().chain([place])
    };
    inner.into_iter().flat_map(below).collect()
}

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn a_generated_stack_is_refused_only_if_docker_refuses_it() {
    needs_a_lab!();
    let lab = Lab::builder()
        .managers(1)
        .engines(&[&crate::newest_engine()])
        .up()
        .unwrap();
    let node = lab.node("node1");
    install(node);
    let mut random = Rng::with_seed(sweep::seed());
    let (places, values) = (
        places(&stack(), ""),
        Vec::from_iter(VALUES.split('|').map(str::trim)),
    );

    let (files, mut refused, mut wrong) = (crate::generated_files(), 0, Vec::new());
    for number in 0..files {
        let (place, value) = (
            random.choice(&places).unwrap(),
            random.choice(&values).unwrap(),
        );
        let mut stack = stack();
        *stack.pointer_mut(place).unwrap() = json!("@");
        node.write_file(
            "/tmp/stack.yml",
            format!("{stack:#}").replace("\"@\"", value).as_str(),
        )
        .unwrap();

        let said = node
            .exec(&[
                "swarm-doctor",
                "preflight",
                "/tmp/stack.yml",
                "--offline",
                "-o",
                "short",
            ])
            .unwrap();
        let claim = said
            .stdout
            .lines()
            .find(|line| line.contains("error (") && line.contains("docker refuses"));
        let mut docker = node
            .exec(&["docker", "stack", "config", "-c", "/tmp/stack.yml"])
            .unwrap();
        // The deploy and the managers refuse more than the loader does.
        if docker.success() && claim.is_some() {
            let deploy = format!(
                "docker stack deploy --resolve-image never -c /tmp/stack.yml s{number}; code=$?; docker stack rm s{number}; exit $code"
            );
            docker = node.exec(&["sh", "-c", &deploy]).unwrap();
        }
        refused += usize::from(!docker.success());
        if (docker.success() && claim.is_some())
            || (!docker.success() && said.status.code() != Some(1))
        {
            wrong.push(format!(
                "{place}: {value}\n  doctor: {claim:?}\n  docker: {:?}",
                docker.stderr.lines().last()
            ));
        }
    }
    assert!(
        wrong.is_empty(),
        "{} of {files}:\n{}",
        wrong.len(),
        wrong.join("\n")
    );
    assert!((1..files).contains(&refused), "{refused} were refused");
}
