//! Reboots of a healthy swarm. The doctor must name no false cause, and must not pass while the application is down.

use std::sync::OnceLock;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Result, anyhow, bail};
use serde_json::Value;
use swarm_lab::{Lab, Node};

use super::oracle;
use super::parts::Random;
use crate::fault::Swarm;
use crate::record::Recording;
use crate::report::line;
use crate::run::Bench;
use crate::scene::Scene;

const RUN_INTERVAL: Duration = Duration::from_secs(2);
const RECOVERY_LIMIT: Duration = Duration::from_secs(240);
/// How long the doctor goes on running after the application works again.
const AFTERMATH: Duration = Duration::from_secs(10);

/// One reboot, as far as it has come.
struct Reboot<'a> {
    lab: &'a Lab,
    node: &'a Node,
    name: String,
    began: Instant,
    switched_on: OnceLock<()>,
    engine_answers: OnceLock<()>,
    recovered: OnceLock<Instant>,
}

/// What the doctor said on one node.
#[derive(Default)]
struct Runs {
    exit_codes: String,
    mistakes: Vec<String>,
}

/// Reboots the nodes in turn, or at random cuts their power: first with one manager, then with three. Returns the failed trials.
///
/// # Errors
/// If a lab does not start.
pub fn reboots(
    bench: &Bench,
    count: u64,
    seed: u64,
    progress: impl Fn(&str),
) -> Result<Vec<String>> {
    let (mut failed, half) = (Vec::new(), count.div_ceil(2));
    for (managers, numbers) in [(1, 0..half), (3, half..count)] {
        let mut kept = None;
        for number in numbers {
            let scene = kept
                .take()
                .map_or_else(|| working_swarm(managers, bench), Ok)?;
            let node = scene.lab.node(&format!("node{}", number % 3 + 1));
            let loses_power = *Random::new(seed, number).pick(&[false, false, true]);
            let reboot = Reboot {
                lab: &scene.lab,
                node,
                name: format!("reboot-{seed}-{number}"),
                began: Instant::now(),
                switched_on: OnceLock::new(),
                engine_answers: OnceLock::new(),
                recovered: OnceLock::new(),
            };
            let how = if loses_power {
                "loses power"
            } else {
                "reboots"
            };
            progress(&format!(
                "{number}: {} ({:?}, managers: {managers}) {how}",
                node.name(),
                node.role()
            ));
            match reboot.observe(loses_power, bench, &progress) {
                Ok(mistakes) => {
                    failed.extend(mistakes.first().map(|first| format!("{number}: {first}")));
                    kept = Some(scene);
                }
                Err(error) => failed.push(format!("{number}: {error:#}")),
            }
        }
    }
    Ok(failed)
}

fn working_swarm(managers: usize, bench: &Bench) -> Result<Scene> {
    let scene = Scene::start(
        Swarm {
            managers,
            workers: 3 - managers,
            nodes: 0,
        },
        true,
        bench,
    )?;
    oracle::deploy(&scene.lab)?;
    Ok(scene)
}

impl Reboot<'_> {
    /// Carries it out while the doctor runs on that node and on the first other one. Returns the doctor's mistakes.
    fn observe(
        &self,
        loses_power: bool,
        bench: &Bench,
        progress: impl Fn(&str),
    ) -> Result<Vec<String>> {
        let other = self.lab.node(if self.node.name() == "node1" {
            "node2"
        } else {
            "node1"
        });
        thread::scope(|scope| {
            let watchers =
                [self.node, other].map(|node| (node, scope.spawn(move || self.watch(node, bench))));
            let recovery = self.carry_out(loses_power);
            self.recovered.get_or_init(Instant::now);
            progress(&format!(
                "   the outage took {} s",
                self.began.elapsed().as_secs()
            ));
            let mut mistakes = Vec::new();
            for (node, watcher) in watchers {
                let runs = watcher
                    .join()
                    .map_err(|_| anyhow!("a watcher panicked"))??;
                progress(&format!(
                    "   exit codes on {}: {}",
                    node.name(),
                    runs.exit_codes
                ));
                mistakes.extend(runs.mistakes);
            }
            mistakes
                .iter()
                .for_each(|mistake| progress(&format!("   {mistake}")));
            recovery.map(|()| mistakes)
        })
    }

    fn carry_out(&self, loses_power: bool) -> Result<()> {
        if loses_power {
            self.node.power_off()?;
            self.node.power_on()?;
        } else {
            self.node.reboot()?;
        }
        // No one can log in earlier.
        self.lab.wait("login", RECOVERY_LIMIT, || {
            Ok(self.node.shell("systemctl is-active ssh", &[]).is_ok())
        })?;
        self.switched_on.get_or_init(|| ());
        self.node.wait_for_boot()?;
        self.engine_answers.get_or_init(|| ());
        self.lab.wait("working application", RECOVERY_LIMIT, || {
            thread::sleep(RUN_INTERVAL);
            oracle::symptom(self.lab).map_or(Ok(true), |symptom| bail!(symptom))
        })
    }

    /// Runs the doctor on one node, until the application has recovered and the doctor agrees.
    fn watch(&self, node: &Node, bench: &Bench) -> Result<Runs> {
        // The lab has neither IPVS nor a time service.
        let arguments =
            ["run", "!host/ipvs-missing", "!host/clock-not-synchronised"].map(str::to_owned);
        let mut runs = Runs::default();
        let mut next_run = self.began + RUN_INTERVAL;
        loop {
            let since_recovery = self
                .recovered
                .get()
                .map_or(Duration::ZERO, Instant::elapsed);
            if since_recovery > AFTERMATH && runs.exit_codes.ends_with('0') {
                return Ok(runs);
            }
            if since_recovery > RECOVERY_LIMIT {
                runs.mistakes
                    .push(format!("{} does not pass after the recovery", node.name()));
                return Ok(runs);
            }
            let is_rebooted = node.name() == self.node.name();
            if is_rebooted && self.switched_on.get().is_none() {
                thread::sleep(Duration::from_millis(100));
                continue;
            }
            thread::sleep(next_run.saturating_duration_since(Instant::now()));
            next_run = Instant::now() + RUN_INTERVAL;
            let second = self.began.elapsed().as_secs();
            let is_away = !is_rebooted && self.engine_answers.get().is_none();
            let Recording { report, bundle } = Recording::of(node, &arguments)?;
            runs.exit_codes += &report.exit.to_string();
            let is_false = |cause: &&Value| {
                cause["severity"] != "info" && !(is_away && self.is_absence(cause))
            };
            let mut mistakes: Vec<String> = report.findings().filter(is_false).map(line).collect();
            if report.exit == 0 && self.recovered.get().is_none() {
                mistakes.extend(
                    oracle::symptom(self.lab).map(|symptom| format!("exit code 0, but {symptom}")),
                );
            }
            if let Some(folder) = bench
                .record
                .as_ref()
                .or((!mistakes.is_empty()).then_some(&bench.failures))
            {
                std::fs::create_dir_all(folder)?;
                std::fs::write(
                    folder.join(format!("{}-{}-{second:03}.tar.zst", self.name, node.name())),
                    bundle,
                )?;
            }
            runs.mistakes.extend(
                mistakes
                    .iter()
                    .map(|mistake| format!("{} at {second} s: {mistake}", node.name())),
            );
        }
    }

    /// Whether a cause says no more than that the node is away, which is true until its engine is back.
    fn is_absence(&self, cause: &Value) -> bool {
        const CHECKS: [&str; 3] = [
            "swarm/node-down",
            "swarm/manager-unreachable",
            "network/peer-unreachable",
        ];
        let text = line(cause);
        let names_node = text.contains(self.node.name()) || text.contains(self.node.address());
        names_node && CHECKS.iter().any(|check| cause["check"] == *check)
    }
}
