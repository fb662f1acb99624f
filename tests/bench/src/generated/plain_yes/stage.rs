//! A manager and a worker that serve one trial after another.

use super::ports::CLOSED_PORT;
use crate::fault::Swarm;
use crate::generated::reach;
use crate::run::Bench;
use crate::scene::Scene;
use anyhow::{Result, anyhow, ensure};
use std::thread;
use std::time::Duration;
use swarm_lab::{Lab, Node, Stranger};

pub(super) const MANAGER: &str = "node1";
pub(super) const WORKER: &str = "node2";
pub(super) const REDIS: &str = "redis:7";

const STEP_LIMIT: Duration = Duration::from_secs(60);

/// The lab has no time service, and may have no IPVS.
const CHECKS: &str = r#"checks = ["!host/ipvs-missing", "!host/clock-not-synchronised"]"#;

/// Closes the port $1, and saves what `RESTORE` needs.
const SAVE: &str = "
iptables -w -A INPUT -i eth0 -p tcp --dport $1 -j DROP
mkdir -p /srv/rows /root/saved
cd /root/saved
cp -a /etc/docker /etc/sysctl.d /etc/ufw /etc/default/ufw --parents .
iptables-save > rules
ip6tables-save > rules6";

/// Undoes each fault that leaves the engine running, and what a doctor may have done about it.
const RESTORE: &str = r#"
docker ps -aq | xargs -r docker rm -fv || true
is_changed() { docker info | grep -qE 'Live Restore Enabled: true|198.51.100.0'; }
if is_changed; then
    echo '{"live-restore": false, "registry-mirrors": [], "insecure-registries": []}' > /etc/docker/daemon.json
    kill -HUP $(cat /run/docker.pid)
    while is_changed; do sleep 0.2; done
fi

cd /root/saved
rm -rf /etc/docker /etc/sysctl.d /etc/ufw /var/lib/swarm-doctor/* /srv/rows/*
cp -a etc/. /etc
iptables-restore -w < rules
ip6tables-restore -w < rules6
sysctl -qw net.ipv4.ip_forward=1"#;

pub(super) struct Stage {
    scene: Scene,
    pub(super) stranger: Stranger,
}

/// A script that runs the command in the container with this name.
pub(super) fn inside(name: &str, command: &str) -> String {
    format!("docker exec $(docker ps -q -f name={name} | head -n 1) {command}")
}

impl Stage {
    pub(super) fn start(bench: &Bench) -> Result<Self> {
        let swarm = Swarm {
            managers: 1,
            workers: 1,
            nodes: 0,
        };
        let scene = Scene::start(swarm, true, bench)?;
        let stranger = Stranger::connect(&scene.lab)?;
        reach::connect_neighbour(&scene.lab)?;

        let stage = Self { scene, stranger };
        let script = "docker network create -d overlay --subnet 10.20.1.0/24 front
            docker network create -d overlay --subnet 10.20.2.0/24 back";
        stage.manager().shell(script, &[])?;
        stage.on_both_nodes(|node| {
            node.write_file("/etc/swarm-doctor.toml", CHECKS)?;
            node.shell(SAVE, &[&CLOSED_PORT.to_string()]).map(drop)
        })?;
        Ok(stage)
    }

    /// Removes all that a trial has left. After an error, the stage is of no further use.
    pub(super) fn reset(&self) -> Result<()> {
        let manager = self.manager();
        manager.shell("docker service ls -q | xargs -r docker service rm", &[])?;
        self.on_both_nodes(|node| node.shell(RESTORE, &[]).map(drop))?;

        self.wait_for(
            manager,
            "docker node ls | grep -c 'Ready  *Active' | grep -qx 2",
        )?;
        let remove_rest = "docker ps -aq | xargs -r docker rm -fv
            docker volume ls -q | xargs -r docker volume rm";
        self.on_both_nodes(|node| self.wait_for(node, remove_rest))?;
        ensure!(self.scene.settles(), "gossip does not recover");
        Ok(())
    }

    pub(super) fn lab(&self) -> &Lab {
        &self.scene.lab
    }

    pub(super) fn manager(&self) -> &Node {
        self.lab().node(MANAGER)
    }

    pub(super) fn is_manager(&self, node: &Node) -> bool {
        node.name() == MANAGER
    }

    pub(super) fn peer_of(&self, node: &Node) -> &Node {
        let name = if self.is_manager(node) {
            WORKER
        } else {
            MANAGER
        };
        self.lab().node(name)
    }

    /// Creates a service that is pinned to the node and runs the script. The arguments end with the image.
    pub(super) fn create_service(
        &self,
        name: &str,
        node: &Node,
        arguments: &str,
        script: &str,
    ) -> Result<()> {
        let command = format!(
            r#"docker service create -d --no-resolve-image --endpoint-mode dnsrr --stop-grace-period 1s \
                --name {name} --constraint node.hostname=={} {arguments} sh -c "$1""#,
            node.name()
        );
        self.manager().shell(&command, &[script]).map(drop)
    }

    /// Gives the node the image `REDIS`, unless it has it.
    pub(super) fn import_redis(&self, node: &Node) -> Result<()> {
        if node
            .engine_api(&format!("/images/{REDIS}/json"), None)
            .is_ok()
        {
            return Ok(());
        }
        let programs = ["/usr/bin/redis-server", "/usr/bin/redis-cli"];
        node.import_programs("redis-server redis-tools", &programs, REDIS)
    }

    pub(super) fn wait(&self, what: &str, is_ready: impl FnMut() -> Result<bool>) -> Result<()> {
        self.lab().wait(what, STEP_LIMIT, is_ready)
    }

    /// Runs the script until it succeeds.
    pub(super) fn wait_for(&self, node: &Node, script: &str) -> Result<()> {
        self.wait("success", || node.shell(script, &[]).map(|_| true))
    }

    fn on_both_nodes(&self, work: impl Fn(&Node) -> Result<()> + Sync) -> Result<()> {
        thread::scope(|scope| {
            let worker = scope.spawn(|| work(self.lab().node(WORKER)));
            work(self.manager())?;
            worker
                .join()
                .map_err(|_| anyhow!("a thread has panicked"))?
        })
    }
}
