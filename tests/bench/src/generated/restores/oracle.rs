//! Whether a restored swarm is the old one, and whether it works.

use anyhow::{Context, Result, ensure};
use std::collections::BTreeSet;
use std::thread::sleep;
use std::time::Duration;
use swarm_lab::{Lab, Node};

pub(super) const PATIENCE: Duration = Duration::from_secs(120);
/// One line for each object and setting, except the configs of the busy client.
const DESCRIBE: &str = r#"
    docker info --format '{{with .Swarm.Cluster}}{{.ID}} {{json .Spec}} {{json .TLSInfo}} {{.RootRotationInProgress}}{{end}}'
    docker swarm join-token -q manager
    docker service inspect --format '{{.ID}} {{json .Spec}}' $(docker service ls -q)
    docker secret inspect --format '{{.ID}} {{json .Spec}}' $(docker secret ls -q)
    docker config inspect --format '{{.ID}} {{json .Spec}}' $(docker config ls --format '{{.Name}}' | grep -v ^busy)
    docker node inspect --format '{{.ID}} {{json .Spec.Labels}}' $(docker node ls -q)
    docker network inspect --format '{{.Id}} {{.Name}} {{range .IPAM.Config}}{{.Subnet}}{{end}}' app ingress
"#;
/// The task of this node finds the other task by name, and fetches its secret and its config.
const FETCH: &str = r#"
    docker exec "$(docker ps -q --filter name=web)" sh -ec '
        other=$(nslookup -type=a tasks.web. | grep -o "10\.[0-9.]*" | grep -vxF "$(hostname -i)")
        timeout 5 wget -qO- "http://$other:8080/run/secrets/password" "http://$other:8080/site"'
"#;

/// What the swarm had acknowledged when the backup started.
pub(super) struct Acknowledged {
    description: BTreeSet<String>,
    /// The names that the busy client had written down, one in a line.
    pub(super) busy_configs: String,
    pub(super) worker_token: String,
    /// Empty without autolock.
    pub(super) unlock_key: String,
}

impl Acknowledged {
    pub(super) fn record(manager: &Node, autolock: bool) -> Result<Self> {
        Ok(Self {
            description: manager
                .shell(DESCRIBE, &[])?
                .lines()
                .map(str::to_owned)
                .collect(),
            busy_configs: String::new(),
            worker_token: manager.docker(&["swarm", "join-token", "-q", "worker"])?,
            unlock_key: if autolock {
                manager.docker(&["swarm", "unlock-key", "-q"])?
            } else {
                String::new()
            },
        })
    }

    pub(super) fn compare(&self, manager: &Node) -> Result<()> {
        let restored = Self::record(manager, !self.unlock_key.is_empty())?;
        let different: Vec<_> = self
            .description
            .symmetric_difference(&restored.description)
            .collect();
        ensure!(
            different.is_empty(),
            "these lines are only in one of the swarms: {different:?}"
        );
        ensure!(
            self.unlock_key == restored.unlock_key,
            "the unlock key changed"
        );
        let configs = manager.docker(&["config", "ls", "--format", "{{.Name}}"])?;
        for name in self.busy_configs.lines() {
            ensure!(
                configs.lines().any(|config| config == name),
                "the config {name} is missing"
            );
        }
        Ok(())
    }
}

/// A node joins with the old token, carries overlay traffic before and after a restart, and becomes a manager.
pub(super) fn use_new_node(lab: &Lab, manager: &Node, worker: &Node, token: &str) -> Result<()> {
    let wait = |what: &str, holds: &dyn Fn() -> Result<bool>| {
        let waited = lab.wait(what, PATIENCE, || {
            // Each look starts several programs, which would slow down the engines.
            sleep(Duration::from_secs(1));
            holds()
        });
        waited.with_context(|| format!("new node{}{}", complaints(manager), complaints(worker)))
    };
    let fetches = |node: &Node| anyhow::Ok(node.shell(FETCH, &[])? == "s3cret\nwelcome");
    let carries_traffic = || Ok(fetches(worker)? && fetches(manager)?);
    worker.docker(&["swarm", "join", "--token", token, manager.address()])?;
    wait("overlay traffic", &carries_traffic)?;
    worker.stop_engine()?;
    worker.start_engine(&[])?;
    wait(
        "overlay traffic after a restart of the worker",
        &carries_traffic,
    )?;
    manager.docker(&["node", "promote", worker.name()])?;
    let reachability = || {
        worker.docker(&[
            "node",
            "inspect",
            "self",
            "--format",
            "{{.ManagerStatus.Reachability}}",
        ])
    };
    wait("second manager", &|| Ok(reachability()? == "reachable"))?;
    worker
        .shell("echo new | docker config create after -", &[])
        .map(drop)
        .context("a write with two managers")
}

/// The last warnings and errors of an engine.
pub(super) fn complaints(node: &Node) -> String {
    let log = node.log();
    let lines: Vec<&str> = log
        .lines()
        .filter(|line| !line.contains("level=info"))
        .collect();
    format!("\n{}\n", lines[lines.len().saturating_sub(12)..].join("\n"))
}
