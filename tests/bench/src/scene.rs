//! A lab in which faults are injected and undone.

use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use swarm_lab::{Lab, Node};

use crate::fault::{EngineStep, Fault, Power, Step, Swarm};
use crate::report::Report;
use crate::run::Bench;
use crate::variables::Variables;

/// Time limit for all findings to disappear after the fault is undone. Checks that read the log report a failure for up to
/// 150 s after its last line.
const RECOVERY: Duration = Duration::from_secs(180);
/// A new lab is ready sooner than one that needs longer than this to settle.
const SETTLING: Duration = Duration::from_secs(10);
/// Time limit for the engine of a member to start gossip.
const GOSSIP: Duration = Duration::from_secs(30);

/// Time limit for the managers to list a running worker as ready again.
const RECONNECTION: Duration = Duration::from_secs(30);

/// A lab with a swarm of one size.
pub(crate) struct Scene {
    pub(crate) lab: Lab,
    pub(crate) swarm: Swarm,
    pub(crate) systemd: bool,
    spawned: usize,
}

impl Scene {
    /// Starts a swarm and copies the doctor to each node.
    pub(crate) fn up(swarm: Swarm, bench: &Bench) -> Result<Self> {
        Self::start(swarm, false, bench)
    }

    /// The same, on servers if `systemd` is set.
    pub(crate) fn start(swarm: Swarm, systemd: bool, bench: &Bench) -> Result<Self> {
        let engines: Vec<&str> = bench.engines.iter().map(String::as_str).collect();
        let builder = Lab::builder()
            .managers(swarm.managers)
            .workers(swarm.workers)
            .nodes(swarm.nodes);
        let lab = builder.engines(&engines).systemd(systemd).up()?;
        lab.install_doctor(&bench.doctor)?;
        if bench.ssh {
            lab.start_ssh()?;
        }
        Ok(Self {
            lab,
            swarm,
            systemd,
            spawned: 0,
        })
    }

    /// Whether it has the nodes that the fault needs.
    pub(crate) fn fits(&self, fault: &Fault) -> bool {
        (self.swarm, self.systemd) == (fault.swarm, fault.systemd)
    }

    /// The values that the fault varies, and `NODE1`, `NODE2`, ... with the addresses of the nodes.
    pub(crate) fn variables(&self, fault: &Fault) -> Variables {
        self.with_addresses(fault.values.clone())
    }

    /// Adds `NODE1`, `NODE2`, ... with the addresses of the nodes.
    pub(crate) fn with_addresses(&self, mut variables: Variables) -> Variables {
        for node in self.lab.nodes() {
            variables.set(&node.name().to_uppercase(), node.address());
        }
        variables
    }

    /// Runs the steps in order.
    pub(crate) fn perform(&mut self, steps: &[Step], variables: &mut Variables) -> Result<()> {
        for (step, number) in steps.iter().zip(1..) {
            self.step(step, variables)
                .with_context(|| format!("step {number} on {}", step.on))?;
        }
        Ok(())
    }

    /// Kills the programs that `spawn` steps started.
    pub(crate) fn end_spawned(&mut self) -> Result<()> {
        let script = r#"for file in /run/lab/spawned.*; do
            [ -e "$file" ] || continue
            kill -s KILL -- "-$(cat "$file")" 2>/dev/null || true
            rm "$file"
        done"#;
        for node in self.lab.nodes().iter().filter(|node| node.pid1().is_some()) {
            node.shell(script, &[])?;
        }
        Ok(())
    }

    /// Restarts the engine of each member that does not listen for gossip. An engine that joins or is unlocked on a busy host
    /// sometimes never starts it: that is damage which the undo has left, and the doctor is right to report it.
    #[expect(clippy::print_stderr, reason = "the bench says what it repairs")]
    pub(crate) fn revive_gossip(&self) -> Result<()> {
        for node in &self.lab.nodes()[..self.swarm.managers + self.swarm.workers] {
            let listens = || Ok(!node.shell("ss -Hltn sport = 7946", &[])?.is_empty());
            if self.lab.wait("gossip", GOSSIP, listens).is_err() && node.engine_answers() {
                eprintln!(
                    "{}: its engine has not started gossip, and is restarted",
                    node.name()
                );
                engine_step(node, EngineStep::Restart, &[])?;
            }
        }
        Ok(())
    }

    /// Restarts the engine of each running worker that stays down after a heartbeat failure.
    ///
    /// Swarmkit's `Dispatcher.register` marks a node as ready, waits for that write, and only then stops
    /// the heartbeat timer of the old session. If the timer fires in between, the node stays down beside
    /// a working session. That hits engines which were away for about 15 seconds.
    #[expect(clippy::print_stderr, reason = "the bench says what it repairs")]
    pub(crate) fn revive_sessions(&self) -> Result<()> {
        let manager = self.lab.node("node1");
        for worker in &self.lab.nodes()[self.swarm.managers..][..self.swarm.workers] {
            let is_back = || Ok(!has_failed_heartbeat(worker, manager).unwrap_or(false));
            if self.lab.wait("heartbeat", RECONNECTION, is_back).is_err() {
                eprintln!(
                    "{}: it stays down although its engine runs, and is restarted",
                    worker.name()
                );
                engine_step(worker, EngineStep::Restart, &[])?;
            }
        }
        Ok(())
    }

    /// Waits until the doctor reports no finding on any member and exits with 0.
    pub(crate) fn wait_for_health(&self) -> Result<()> {
        let members = self.swarm.managers + self.swarm.workers;
        for node in &self.lab.nodes()[..members] {
            let mut findings = Vec::new();
            let silent = self.lab.wait("silence", RECOVERY, || {
                let report = Report::of(node, &[])?;
                findings = report.lines();
                let silent = findings.is_empty() && report.exit == 0;
                findings.extend(report.unknown());
                Ok(silent)
            });
            silent.with_context(|| {
                format!("undone, and {} still reports {findings:?}", node.name())
            })?;
        }
        Ok(())
    }

    /// Whether each member soon has its ingress endpoint and knows all others. The doctor gives a restarted engine time for
    /// that, and a fault that is injected meanwhile may disappear with a namespace of the old engine.
    pub(crate) fn settles(&self) -> bool {
        const FORMAT: &str = r#"{{len .Peers}} {{(index .Containers "ingress-sbox").Name}}"#;
        let members = self.swarm.managers + self.swarm.workers;
        self.lab.nodes()[..members].iter().all(|node| {
            let is_settled = || {
                let state = node.docker(&["network", "inspect", "ingress", "--format", FORMAT]);
                Ok(state.is_ok_and(|state| state == format!("{members} ingress-endpoint")))
            };
            self.lab
                .wait("ingress network", SETTLING, is_settled)
                .is_ok()
        })
    }

    fn step(&mut self, step: &Step, variables: &mut Variables) -> Result<()> {
        let name = variables.substitute(&step.on);
        if let ("switch", Some(script)) = (name.as_str(), &step.sh) {
            return self.lab.shell_on_switch(&variables.substitute(script));
        }
        let node = self.lab.nodes().iter().find(|node| node.name() == name);
        let node = node.with_context(|| format!("there is no node {name}"))?;
        if let Some(script) = &step.sh {
            let output = script_in(node, script, variables, step.within)?;
            ensure!(
                output.success() != step.fails,
                "`{script}` ended with {}, and was {}: {}{}",
                output.status,
                if step.fails { "to fail" } else { "to succeed" },
                output.stdout,
                output.stderr
            );
            if let Some(variable) = &step.variable {
                variables.set(variable, output.stdout.trim());
            }
        } else if let Some(engine) = step.engine {
            let flags: Vec<String> = step
                .flags
                .iter()
                .map(|flag| variables.substitute(flag))
                .collect();
            engine_step(
                node,
                engine,
                &flags.iter().map(String::as_str).collect::<Vec<_>>(),
            )?;
        } else if let Some(power) = step.power {
            match power {
                Power::On => node.power_on()?,
                Power::Off => node.power_off()?,
                Power::Reboot => node.reboot()?,
            }
            if node.is_server() && node.pid1().is_some() {
                node.wait_for_boot()?;
            }
        } else if let (Some(file), Some(text)) = (&step.file, &step.text) {
            node.write_file(&variables.substitute(file), variables.substitute(text))?;
        } else if let (Some(packages), Some(image)) = (&step.packages, &step.image) {
            node.import_packages(packages, image)?;
        } else if let Some(version) = &step.nifi {
            node.import_nifi(&variables.substitute(version))?;
        } else if let Some(script) = &step.spawn {
            self.spawned += 1;
            let file = format!("/run/lab/spawned.{}", self.spawned);
            // A separate process group, so that all of it can be killed.
            let start = r#"setsid --fork sh -c 'echo $$ > "$1"; exec sh -euc "$2"' sh "$@" < /dev/null > /dev/null 2>&1
                until [ -s "$1" ]; do sleep 0.05; done"#;
            let mut command = node.command(&["sh", "-euc", start, "sh", &file, script])?;
            for (name, value) in variables.iter() {
                command = command.env(name, value);
            }
            ensure!(command.run()?.success(), "failed to start `{script}`");
        } else if let Some(script) = &step.wait {
            let limit = Duration::from_secs(step.within.unwrap_or(60));
            self.lab.wait("success", limit, || {
                let output = script_in(node, script, variables, None)?;
                ensure!(
                    output.success(),
                    "`{script}`: {}{}",
                    output.stdout,
                    output.stderr
                );
                Ok(true)
            })?;
        }
        Ok(())
    }
}

/// Whether the manager lists the worker as down for missed heartbeats. Both engines have to answer.
fn has_failed_heartbeat(worker: &Node, manager: &Node) -> Result<bool> {
    let info = worker.engine_api("/info", None)?;
    let id = info["Swarm"]["NodeID"]
        .as_str()
        .context("the worker has no node ID")?;
    let status = &manager.engine_api(&format!("/nodes/{id}"), None)?["Status"];
    Ok(status["State"] == "down" && status["Message"] == "heartbeat failure")
}

fn script_in(
    node: &Node,
    script: &str,
    variables: &Variables,
    within: Option<u64>,
) -> Result<swarm_lab::Output> {
    let mut command = node.command(&["sh", "-euc", script, "sh"])?;
    for (name, value) in variables.iter() {
        command = command.env(name, value);
    }
    if let Some(seconds) = within {
        command = command.timeout(Duration::from_secs(seconds));
    }
    command.run()
}

fn engine_step(node: &Node, step: EngineStep, flags: &[&str]) -> Result<()> {
    match step {
        EngineStep::Stop => node.stop_engine(),
        // A fix may have started it.
        EngineStep::Start if node.engine_answers() && flags.is_empty() => Ok(()),
        EngineStep::Start => node.start_engine(flags),
        EngineStep::Restart => {
            node.stop_engine()?;
            node.start_engine(flags)
        }
        EngineStep::Kill => node.kill_engine(),
        EngineStep::Freeze => node.freeze_engine(),
        EngineStep::Thaw => node.thaw_engine(),
        EngineStep::FailsToStart => {
            if node.start_engine(flags).is_ok() {
                bail!("{}: the engine started, and was to fail", node.name());
            }
            Ok(())
        }
    }
}
