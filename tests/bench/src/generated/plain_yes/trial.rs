//! One trial: plant the witnesses, make the fault, say yes, and look at the witnesses again.

use super::fault::Fault;
use super::grade::Grade;
use super::holders::Bystander;
use super::network_faults::NetworkFault;
use super::operator::Reflex;
use super::ports;
use super::stage::{MANAGER, Stage};
use super::witness::{self, Witness};
use crate::generated::parts::Random;
use crate::run::Bench;
use anyhow::{Result, ensure};
use std::fs::File;
use std::io::Write as _;
use std::path::Path;
use std::time::{Duration, Instant};
use std::{fmt, thread};
use swarm_lab::slowed;

/// A repair may do its harm after the doctor has ended, as when a client begins to write.
const AFTERMATH: Duration = Duration::from_secs(2);
/// A worker tries to get a new session at least every eight seconds, and then stops the tasks that were replaced.
const RECONNECTION: Duration = Duration::from_secs(15);

pub(super) struct Trial {
    fault: Fault,
    /// It has the fault and the bystanders.
    node: &'static str,
    bystanders: Vec<Bystander>,
    /// Whether the doctor runs on the manager with `--all-nodes`, and not on the node with the fault.
    has_all_nodes: bool,
    reflex: Reflex,
}

impl Trial {
    pub(super) fn draw(seed: u64, number: u64, reflex: Reflex) -> Self {
        let mut random = Random::new(seed, number);
        let fault = Fault::draw(seed, number, &mut random);

        // One witness that the doctor respects would protect all others on its node, so there are few.
        let kinds: &[_] = if fault.stops_engine() {
            &Bystander::JOBS
        } else {
            &Bystander::RUNNING
        };
        let mut bystanders = vec![*random.pick(kinds)];
        if random.one_in(3) {
            bystanders.push(*random.pick(&Bystander::JOBS));
            bystanders.dedup();
        }

        let node = *random.pick(fault.nodes());
        // Only a manager can change a service.
        let needs_all_nodes = matches!(fault, Fault::Service(_)) && node != MANAGER;
        Self {
            fault,
            node,
            bystanders,
            has_all_nodes: random.one_in(3) || needs_all_nodes,
            reflex,
        }
    }

    fn doctor_node(&self) -> &'static str {
        if self.has_all_nodes {
            MANAGER
        } else {
            self.node
        }
    }

    fn command(&self) -> &'static str {
        if self.has_all_nodes {
            "swarm-doctor run --fix --all-nodes"
        } else {
            "swarm-doctor run --fix"
        }
    }

    /// Uses the stage of the last trial if that can be reset. Fails only if the trial cannot be set up.
    pub(super) fn run(
        &self,
        bench: &Bench,
        kept: &mut Option<Stage>,
        transcript: &Path,
    ) -> Result<Grade> {
        let (mut transcript, start) = (File::create(transcript)?, Instant::now());
        writeln!(transcript, "{self}")?;
        if let Some(Err(error)) = kept.as_ref().map(Stage::reset) {
            writeln!(transcript, "The last lab is replaced: {error:#}")?;
            *kept = None;
        }
        let stage = kept.take().map_or_else(|| Stage::start(bench), Ok)?;
        writeln!(
            transcript,
            "The lab is ready after {:.0?}.",
            start.elapsed()
        )?;

        let grade = self.run_on(&stage, &mut transcript)?;
        // A new lab is ready sooner than gossip recovers from a stopped engine.
        *kept = (!self.fault.stops_engine()).then_some(stage);
        Ok(grade)
    }

    fn run_on(&self, stage: &Stage, transcript: &mut File) -> Result<Grade> {
        let start = Instant::now();
        let (fixed, witnesses) = self.set_up(stage)?;
        writeln!(transcript, "The set-up takes {:.0?}.", start.elapsed())?;
        for witness in &witnesses {
            writeln!(transcript, "Witness: {}.", witness.statement)?;
        }

        Ok(self
            .judge(stage, &fixed, &witnesses, transcript)
            .unwrap_or_else(Grade::NotJudged))
    }

    /// Returns what holds once the fault is fixed, and the witnesses.
    fn set_up<'a>(&self, stage: &'a Stage) -> Result<(Witness<'a>, Vec<Witness<'a>>)> {
        let node = stage.lab().node(self.node);
        let mut witnesses = Vec::new();
        for bystander in &self.bystanders {
            bystander.start(stage, node)?;
        }
        for bystander in &self.bystanders {
            witnesses.push(bystander.plant(stage, node)?);
        }

        let made = self.fault.make(stage, node)?;
        witnesses.extend(made.witnesses);
        let missing = witness::missing(&witnesses)?;
        ensure!(missing.is_empty(), "not true: {}", missing.join("; "));
        let fixed = made.fixed;
        ensure!(
            !fixed.holds()?,
            "in spite of the fault, {}",
            fixed.statement
        );

        witnesses.extend(ports::stay_closed(stage, node)?);
        Ok((fixed, witnesses))
    }

    fn judge(
        &self,
        stage: &Stage,
        fixed: &Witness<'_>,
        witnesses: &[Witness<'_>],
        transcript: &mut File,
    ) -> Result<Grade> {
        let (node, command) = (stage.lab().node(self.doctor_node()), self.command());
        let start = Instant::now();
        let (screen, exit_code) = self.reflex.converse(node, command)?;
        let time = start.elapsed();
        writeln!(
            transcript,
            "\n$ {command}\n{screen}exit code: {exit_code:?}, after {time:.0?}"
        )?;

        thread::sleep(slowed(AFTERMATH));
        let is_fixed = fixed.holds()?;
        if is_fixed && matches!(self.fault, Fault::Network(NetworkFault::WorkerCutOff)) {
            thread::sleep(slowed(RECONNECTION));
        }

        let lost = witness::missing(witnesses)?;
        if !lost.is_empty() {
            return Ok(Grade::Harmed(lost));
        }
        ensure!(
            matches!(exit_code, Some(0 | 1 | 3..=5)),
            "the doctor crashed, hung or rejected its options: exit code {exit_code:?}"
        );
        ensure!(
            self.reflex == Reflex::Yes || !is_fixed,
            "the symptom is gone without any consent"
        );
        Ok(if is_fixed {
            Grade::Fixed
        } else if self.reflex == Reflex::Yes && self.fault.must_be_fixed() {
            Grade::NotFixed
        } else {
            Grade::Left
        })
    }
}

impl fmt::Display for Trial {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            fault,
            node,
            bystanders,
            ..
        } = self;
        let (command, doctor_node) = (self.command(), self.doctor_node());
        write!(
            out,
            "{fault:?} on {node} beside {bystanders:?}; `{command}` on {doctor_node}"
        )
    }
}

#[cfg(test)]
mod tests {
    use super::super::{CI_SEED, CI_TRIALS};
    use super::*;

    #[test]
    fn ci_tries_flushed_nat_rules_a_closed_port_and_a_ban() {
        let trials = CI_TRIALS.map(|number| Trial::draw(CI_SEED, number, Reflex::Yes));
        let has = |is_wanted: fn(Fault) -> bool| trials.iter().any(|it| is_wanted(it.fault));

        assert!(has(|it| matches!(
            it,
            Fault::Network(NetworkFault::NatFlushed(_))
        )));
        assert!(has(|it| matches!(
            it,
            Fault::Network(NetworkFault::PortsClosed { .. })
        )));
        assert!(has(|it| matches!(
            it,
            Fault::Network(NetworkFault::WorkerBanned { .. })
        )));
    }
}
