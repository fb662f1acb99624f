//! What the operator does in a drill.

use super::oracle::{self, Acknowledged, PATIENCE};
use super::{Drill, Feature, LastChange, Programs};
use anyhow::{Context, Result, ensure};
use std::time::Duration;
use swarm_lab::{Lab, Node};

const FILE: &str = "/root/swarm.tar.zst";
/// `web` serves its secret and its config on each node. It has no VIP, which would need IPVS.
const OBJECTS: &str = r#"
    echo s3cret | docker secret create password -
    echo welcome | docker config create site -
    echo unused | docker config create obsolete -
    docker network create -d overlay app
    docker service create -d --no-resolve-image --name idle --replicas 0 "$1"
    docker service create -d --no-resolve-image --name web --mode global --network app --endpoint-mode dnsrr \
        --secret password --config site --stop-signal KILL --restart-delay 1s "$1" httpd -f -p 8080 -h /
"#;
/// Writes down each config once the swarm has acknowledged it.
const WRITER: &str = r#"
    for number in $(seq 5000); do
        echo "$number" | docker config create "busy$number" - && echo "busy$number" >> /root/acknowledged
    done
"#;

impl Drill {
    /// Runs the drill in a lab of its own.
    ///
    /// # Errors
    /// With the stage that failed.
    pub fn run(&self, programs: &Programs) -> Result<()> {
        let count = if self.has(Feature::ThreeManagers) {
            3
        } else {
            1
        };
        let moves = self.has(Feature::OtherAddress);
        let builder = Lab::builder().nodes(count + 1 + usize::from(moves));
        let lab = builder
            .engines(programs.engine.as_deref().as_slice())
            .up()
            .context("setup")?;
        let (managers, others) = lab.nodes().split_at(count);
        let (first, source, worker) = (&managers[0], &managers[count - 1], &others[0]);
        let target = if moves { &others[1] } else { source };

        source.install(&programs.backup)?;
        self.arrange_disks(source)
            .and_then(|()| self.create_swarm(&lab, managers))
            .context("setup")?;
        let acknowledged = self.change_last(&lab, first).context("setup")?;
        source
            .shell(r#"swarm-doctor backup -f "$1" >&2"#, &[FILE])
            .context("backup")?;
        let archive = source.read_file(FILE)?;
        managers.iter().try_for_each(Node::power_off)?;

        self.prepare_target(target)
            .context("setup of the new host")?;
        target.install(&programs.restore)?;
        target.write_file(FILE, archive)?;
        self.restore(target, &acknowledged.unlock_key)
            .context("restore")?;
        acknowledged.compare(target).context("after the restore")?;
        oracle::use_new_node(&lab, target, worker, &acknowledged.worker_token)
    }

    fn swarm_folder(&self) -> &'static str {
        if self.has(Feature::DataRoot) {
            "/srv/docker/swarm"
        } else {
            "/var/lib/docker/swarm"
        }
    }

    fn arrange_disks(&self, node: &Node) -> Result<()> {
        if self.has(Feature::DataRoot) {
            node.docker(&["save", "-o", "/root/image.tar", swarm_lab::IMAGE])?;
            node.stop_engine()?;
            // The init script reads this file, and passes its arguments on to dockerd.
            node.shell(
                r#"echo 'set -- "$@" --data-root /srv/docker' >> /etc/default/docker"#,
                &[],
            )?;
            node.start_engine(&[])?;
            node.docker(&["load", "-i", "/root/image.tar"])?;
        }
        self.mount(node)
    }

    fn mount(&self, node: &Node) -> Result<()> {
        if self.has(Feature::MountPoint) {
            node.shell(
                r#"mkdir -p "$1"; mount -t tmpfs -o mode=700 tmpfs "$1""#,
                &[self.swarm_folder()],
            )?;
        }
        Ok(())
    }

    fn create_swarm(&self, lab: &Lab, managers: &[Node]) -> Result<()> {
        let first = &managers[0];
        let interval = if self.has(Feature::Snapshots) {
            "20"
        } else {
            "10000"
        };
        let autolock = format!("--autolock={}", self.has(Feature::Autolock));
        first.docker(&[
            "swarm",
            "init",
            "--advertise-addr",
            first.address(),
            "--snapshot-interval",
            interval,
            &autolock,
        ])?;
        let token = first.docker(&["swarm", "join-token", "-q", "manager"])?;
        for manager in &managers[1..] {
            manager.docker(&["swarm", "join", "--token", &token, first.address()])?;
        }
        first.shell(OBJECTS, &[swarm_lab::IMAGE])?;
        if self.has(Feature::RotatedCa) {
            first.docker(&["swarm", "ca", "--rotate", "--detach"])?;
            let rotates = || {
                first.docker(&[
                    "info",
                    "--format",
                    "{{.Swarm.Cluster.RootRotationInProgress}}",
                ])
            };
            lab.wait("new root CA", PATIENCE, || Ok(rotates()? == "false"))?;
        }
        if self.has(Feature::RotatedKeys) {
            first.shell(
                "docker swarm join-token --rotate worker; docker swarm join-token --rotate manager",
                &[],
            )?;
            if self.has(Feature::Autolock) {
                first.docker(&["swarm", "unlock-key", "--rotate"])?;
            }
        }
        // From here on, an idle swarm writes nothing.
        let replicas = || {
            first.docker(&[
                "service",
                "ls",
                "--filter",
                "name=web",
                "--format",
                "{{.Replicas}}",
            ])
        };
        lab.wait("tasks", PATIENCE, || {
            Ok(replicas()? == format!("{0}/{0}", managers.len()))
        })
    }

    fn change_last(&self, lab: &Lab, manager: &Node) -> Result<Acknowledged> {
        let busy_configs =
            || manager.shell("touch /root/acknowledged; cat /root/acknowledged", &[]);
        if self.has(Feature::Busy) {
            manager.shell(
                r#"setsid --fork sh -c "$1" < /dev/null > /dev/null 2>&1"#,
                &[WRITER],
            )?;
            lab.wait("writes", PATIENCE, || Ok(!busy_configs()?.is_empty()))?;
        }
        let change = match self.last_change {
            LastChange::NewSecret => "echo late | docker secret create late -",
            LastChange::RemovedConfig => "docker config rm obsolete",
            LastChange::NodeLabel => "docker node update --label-add late=yes node1",
            LastChange::ServiceUpdate => {
                "docker service update -d --no-resolve-image --env-add LATE=yes idle"
            }
        };
        manager.shell(change, &[])?;
        let mut acknowledged = Acknowledged::record(manager, self.has(Feature::Autolock))?;
        acknowledged.busy_configs = busy_configs()?;
        Ok(acknowledged)
    }

    fn prepare_target(&self, target: &Node) -> Result<()> {
        if self.has(Feature::OtherAddress) {
            self.arrange_disks(target)?;
        } else {
            // The manager comes back without its swarm state.
            target.power_on()?;
            target.remove_file(self.swarm_folder())?;
            self.mount(target)?;
            target.start_engine(&[])?;
        }
        if self.has(Feature::EngineDown) {
            target.stop_engine()
        } else {
            Ok(())
        }
    }

    fn restore(&self, target: &Node, unlock_key: &str) -> Result<()> {
        let confirm = format!("restore={}", target.name());
        let mut words = vec![
            "swarm-doctor",
            "restore",
            FILE,
            "--key-stdin",
            "--yes",
            "--confirm",
            &confirm,
        ];
        if self.has(Feature::OtherAddress) {
            words.extend(["--advertise-addr", target.address()]);
        }
        let output = target
            .command(&words)?
            .stdin(unlock_key)
            .timeout(Duration::from_secs(400))
            .run()?;
        ensure!(
            output.success(),
            "{}{}{}",
            output.stdout,
            output.stderr,
            oracle::complaints(target)
        );
        let key_file = target.read_file(&format!(
            "{}/certificates/swarm-node.key",
            self.swarm_folder()
        ))?;
        let is_locked = String::from_utf8_lossy(&key_file).contains("ENCRYPTED");
        ensure!(
            is_locked == self.has(Feature::Autolock),
            "the encryption of the node's key changed"
        );
        Ok(())
    }
}
