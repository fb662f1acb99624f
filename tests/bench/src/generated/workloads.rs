//! Random services for a drain.

use std::fmt::Write as _;

use super::parts::Random;

/// A folder that each node has for itself.
pub(super) const FOLDER: &str = "/srv/drain";

/// The first task on a volume signs it, so that a task on other data can be recognised.
const PROGRAM: &str =
    "sh -c '[ ! -d /data ] || [ -e /data/first ] || hostname > /data/first; exec sleep 9999'";

/// What is deployed before one drain.
#[derive(Debug, Default)]
pub(super) struct Workloads {
    /// Labels the nodes and creates the services.
    pub(super) script: String,
    /// Runs once their tasks have started.
    pub(super) afterwards: String,
    /// The services whose containers are killed once, which uses a restart attempt.
    pub(super) crashing: Vec<String>,
    /// An image that only the drained node has.
    pub(super) lone_image: String,
}

impl Workloads {
    /// Six services for three nodes with so much memory each, of which `node` will be drained.
    pub(super) fn generate(trial: u64, node: &str, memory: u64, random: &mut Random) -> Self {
        let reserve = format!("--reserve-memory {}", memory * 2 / 5);
        let host_port = "-p mode=host,published=8000,target=80";
        let placements = [
            "",
            "--constraint node.labels.zone==a",
            "--constraint node.labels.zone!=a",
            "--constraint node.role==worker",
            "--replicas-max-per-node 1",
            host_port,
            &reserve,
        ];
        let restart_policies = [
            "--restart-condition none",
            "--restart-condition on-failure",
            "--restart-max-attempts 1",
            "--restart-max-attempts 2",
            "--restart-max-attempts 1 --restart-window 10m",
        ];
        let mut all = Self {
            lone_image: format!("lab/lone:{trial}"),
            ..Self::default()
        };
        for number in 1..=3 {
            let zone = random.pick(&["a", "b"]);
            let _ = writeln!(
                all.script,
                "docker node update --label-add zone={zone} node{number}"
            );
        }
        for number in 1..=6 {
            let kind = *random.pick(&[
                WorkloadKind::Placed,
                WorkloadKind::Placed,
                WorkloadKind::Restarted,
                WorkloadKind::Restarted,
                WorkloadKind::Volume,
                WorkloadKind::Folder,
                WorkloadKind::Image,
                WorkloadKind::Job,
            ]);
            let name = format!("{kind:?}{number}").to_lowercase();
            let volume =
                format!("--container-label data --mount source={name}-{trial},target=/data");
            let mut image = swarm_lab::IMAGE;
            let options = match kind {
                WorkloadKind::Placed => (*random.pick(&placements)).to_owned(),
                WorkloadKind::Restarted => {
                    let policy = *random.pick(&restart_policies);
                    if policy != restart_policies[0] && *random.pick(&[true, true, false]) {
                        all.crashing.push(name.clone());
                    }
                    policy.to_owned()
                }
                WorkloadKind::Volume => format!("{volume} {}", random.pick(&placements)),
                WorkloadKind::Folder => {
                    format!(
                        "{volume},volume-opt=type=none,volume-opt=o=bind,volume-opt=device={FOLDER}"
                    )
                }
                WorkloadKind::Image => {
                    image = &all.lone_image;
                    // Swarm leaves the tasks where they are when a constraint is removed.
                    let _ = writeln!(
                        all.afterwards,
                        "docker service update -d --constraint-rm node.hostname=={node} {name}"
                    );
                    format!("--constraint node.hostname=={node}")
                }
                WorkloadKind::Job => format!(
                    "--mode replicated-job {}",
                    random.pick(&[host_port, &reserve])
                ),
            };
            let _ = writeln!(
                all.script,
                "docker service create -d -q --no-resolve-image --stop-grace-period 0s --restart-delay 1s --name {name} \
                 --replicas {} {options} {image} {PROGRAM}",
                random.pick(&[1, 2, 3])
            );
        }
        let paused = random.pick(&["node1", "node2", "node3"]);
        if *random.pick(&[true, false, false]) {
            let _ = writeln!(
                all.afterwards,
                "docker node update --availability pause {paused}"
            );
        }
        all
    }
}

/// What makes a service hard to move.
#[derive(Clone, Copy, Debug)]
enum WorkloadKind {
    Placed,
    Restarted,
    Volume,
    Folder,
    Image,
    Job,
}
