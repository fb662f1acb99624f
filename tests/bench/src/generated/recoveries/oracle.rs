//! Whether the hosts that are on form one working swarm. Only `docker` and real requests judge that.

use anyhow::{Result, ensure};
use std::thread::sleep;
use std::time::Duration;
use swarm_lab::{Lab, Node};

pub(super) const PATIENCE: Duration = Duration::from_secs(300);
/// `db` runs only if node2 keeps its label and its role. No service has a VIP, which would need IPVS.
const DEPLOY: &str = r#"
    echo s3cret | docker secret create password -
    docker network create -d overlay app
    docker node update --label-add disk=ssd node2
    create() { docker service create -d --no-resolve-image --stop-signal KILL --name "$@"; }
    create web --mode global --network app --endpoint-mode dnsrr --secret password "$1" httpd -f -p 8080 -h /run/secrets
    create api --replicas 3 "$1" sleep 1000000
    create db --constraint node.labels.disk==ssd --constraint node.role==manager "$1" sleep 1000000
"#;
/// The tasks of `api` and `db`.
const REPLICAS: usize = 4;
/// The task of `web` on this node finds all its tasks by name, and fetches the secret from each.
const FETCH: &str = r#"
    docker exec "$(docker ps -q --filter name=web)" sh -ec '
        for task in $(nslookup -type=a tasks.web. | grep -o "10\.[0-9.]*"); do
            timeout 10 wget -qO- "http://$task:8080/password"
        done'
"#;

pub(super) fn deploy(lab: &Lab) -> Result<()> {
    lab.node("node1").shell(DEPLOY, &[swarm_lab::IMAGE])?;
    wait_until_whole(lab)
}

pub(super) fn wait_until_whole(lab: &Lab) -> Result<()> {
    lab.wait("a whole swarm", PATIENCE, || {
        // Each look starts several programs, which would slow down the engines.
        sleep(Duration::from_secs(5));
        ensure_whole(lab).map(|()| true)
    })
}

pub(super) fn ensure_whole(lab: &Lab) -> Result<()> {
    let hosts: Vec<&Node> = lab
        .nodes()
        .iter()
        .filter(|node| node.pid1().is_some())
        .collect();
    let is_manager = |node: &Node| node.name() != "node4";
    let entry = |node: &&Node| {
        format!(
            "{}:Ready:{}",
            node.name(),
            if is_manager(node) { "Reachable" } else { "" }
        )
    };
    let entries: Vec<String> = hosts.iter().map(entry).collect();
    for manager in hosts.iter().filter(|node| is_manager(node)) {
        let listed = manager.docker(&[
            "node",
            "ls",
            "--format",
            "{{.Hostname}}:{{.Status}}:{{.ManagerStatus}}",
        ])?;
        let is_right = listed.matches("Leader").count() == 1
            && listed.replace("Leader", "Reachable") == entries.join("\n");
        ensure!(is_right, "{} lists {listed:?}", manager.name());
    }
    let services = hosts[0].docker(&["service", "ls", "--format", "{{.Name}} {{.Replicas}}"])?;
    ensure!(
        services == format!("api 3/3\ndb 1/1\nweb {0}/{0}", hosts.len()),
        "the services are {services:?}"
    );
    let mut containers = 0;
    for host in &hosts {
        containers += host.docker(&["ps", "-q"])?.lines().count();
        let answers = host.shell(FETCH, &[])?.matches("s3cret").count();
        ensure!(
            answers == hosts.len(),
            "the task on {} reaches {answers} tasks",
            host.name()
        );
    }
    ensure!(
        containers == hosts.len() + REPLICAS,
        "{containers} containers run"
    );
    hosts[0]
        .docker(&["node", "update", "--label-add", "written=yes", "node1"])
        .map(drop)
}
