//! Recoveries from a lost quorum: a slow operator types what the doctor prints, while former managers return at random times.

mod operator;
mod oracle;

use super::parts::Random;
use anyhow::{Context, Result, anyhow};
use operator::Operator;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use std::{fmt, thread};
use swarm_lab::{Lab, Node};

/// The managers that lose their power. node1 is the third manager, and node4 a worker.
const LOST: [&str; 2] = ["node2", "node3"];

/// How the operator gets a leader back.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Way {
    /// `run --fix`.
    Fix,
    /// The commands that `run` prints.
    Typed,
    /// `restore`, after node1 has lost its state too.
    Restore,
}

/// One recovery.
pub struct Recovery {
    way: Way,
    /// How long after the new cluster has a leader each lost manager is switched on; `None` if it is destroyed.
    returns: [Option<Duration>; 2],
    /// The pause before each command.
    pauses: Vec<Duration>,
}

impl Recovery {
    /// The ways take turns, and all else is random.
    pub fn random(seed: u64, number: u64) -> Self {
        let mut random = Random::new(seed, number);
        let times: Vec<Duration> = (0..=60).map(Duration::from_secs).collect();
        let [first, second] = [(); 2].map(|()| Some(*random.pick(&times)));
        let at_once = Some(Duration::ZERO);
        let returns = *random.pick(&[
            [first, second],
            [first, first],
            [at_once, at_once],
            [first, None],
        ]);
        let way = match number % 3 {
            1 => Way::Fix,
            2 => Way::Typed,
            _ => Way::Restore,
        };
        Self {
            way,
            returns,
            pauses: (0..8).map(|_| *random.pick(&times)).collect(),
        }
    }

    /// Runs it in a lab of its own. `transcript` gets each command with its output.
    ///
    /// # Errors
    /// With the stage that failed.
    pub fn run(&self, doctor: &Path, engine: Option<&str>, transcript: &mut String) -> Result<()> {
        let lab = Lab::builder()
            .managers(3)
            .workers(1)
            .engines(engine.as_slice())
            .up()
            .context("setup")?;
        let result = self.run_in(&lab, doctor, transcript);
        if result.is_err() {
            transcript.extend(lab.nodes().iter().map(Node::log));
        }
        result
    }

    fn run_in(&self, lab: &Lab, doctor: &Path, transcript: &mut String) -> Result<()> {
        self.lose_quorum(lab, doctor).context("setup")?;
        let fates = LOST.into_iter().zip(self.returns);
        let destroyed: Vec<&str> = fates
            .clone()
            .filter(|(_, time)| time.is_none())
            .map(|(name, _)| name)
            .collect();
        let is_done = &AtomicBool::new(false);
        thread::scope(|scope| {
            let returning = fates.filter_map(|(name, time)| Some((lab.node(name), time?)));
            let hosts: Vec<_> = returning
                .map(|(node, time)| scope.spawn(move || switch_on(lab, node, time, is_done)))
                .collect();
            let typed = Operator {
                lab,
                destroyed: &destroyed,
                pauses: self.pauses.clone(),
                transcript,
            }
            .recover(self.way);
            is_done.store(true, Ordering::Relaxed);
            typed.context("the printed steps")?;
            hosts
                .into_iter()
                .try_for_each(|host| host.join().map_err(|_| anyhow!("a thread panicked"))?)
        })?;
        oracle::wait_until_whole(lab).context("after the recovery")?;
        // A manager that raft has removed acts on it half a minute later.
        thread::sleep(Duration::from_secs(45));
        oracle::ensure_whole(lab).context("45 s after the swarm was whole")
    }

    fn lose_quorum(&self, lab: &Lab, doctor: &Path) -> Result<()> {
        let survivor = lab.node("node1");
        survivor.install(doctor)?;
        oracle::deploy(lab)?;
        if self.way == Way::Restore {
            survivor.shell(r#"swarm-doctor backup -f "$1""#, &[operator::BACKUP])?;
        }
        LOST.iter()
            .try_for_each(|name| lab.node(name).power_off())?;
        if self.way == Way::Restore {
            survivor.power_off()?;
            survivor.power_on()?;
            survivor.remove_file("/var/lib/docker/swarm")?;
            return survivor.start_engine(&[]);
        }
        let has_no_leader = || {
            Ok(survivor
                .exec(&["docker", "node", "ls"])?
                .stderr
                .contains("does not have a leader"))
        };
        lab.wait("the loss of the leader", oracle::PATIENCE, has_no_leader)
    }
}

/// Switches a former manager on some time after the new cluster has a leader, whatever the operator is doing then.
fn switch_on(lab: &Lab, node: &Node, delay: Duration, is_done: &AtomicBool) -> Result<()> {
    while !is_done.load(Ordering::Relaxed)
        && lab
            .node("node1")
            .shell("timeout 3 docker node ls", &[])
            .is_err()
    {
        thread::sleep(Duration::from_secs(2));
    }
    thread::sleep(delay);
    node.power_on()?;
    node.start_engine(&[])
}

impl fmt::Display for Recovery {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}", self.way)?;
        for (name, time) in LOST.iter().zip(self.returns) {
            match time {
                Some(time) => write!(f, " | {name} on after {} s", time.as_secs())?,
                None => write!(f, " | {name} destroyed")?,
            }
        }
        Ok(())
    }
}
