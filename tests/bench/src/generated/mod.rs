//! Faults that no one wrote: parts of a working request, broken at random and judged by an oracle that knows nothing of the doctor.

mod deployments;
mod drains;
mod grade;
mod oracle;
mod parts;
pub mod plain_yes;
mod reach;
mod reboots;
pub mod recoveries;
mod repairs;
pub mod restores;
pub mod site;
pub mod swarms;
mod terminal;
mod workloads;

pub use deployments::deployments;
pub use drains::drains;
pub use grade::{Grade, LayersOf};
pub use parts::Layer;
pub use reboots::reboots;
pub use repairs::repairs;

use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use serde::Serialize;

use crate::fault::Swarm;
use crate::run::Bench;
use crate::scene::Scene;
use parts::{Break, Random};

/// How long the oracle may take to notice a fault: a node is Down after three missed heartbeats.
const NOTICED: Duration = Duration::from_secs(25);
/// How long the doctor is asked again after a miss, and how long the swarm may take to recover.
const NAMED: Duration = Duration::from_secs(40);
const RECOVERED: Duration = Duration::from_secs(45);
const PAUSE: Duration = Duration::from_secs(4);

/// What to generate.
pub struct Generate {
    /// The number of trials.
    pub count: u64,
    /// The same seed gives the same faults.
    pub seed: u64,
    /// How many parts each trial breaks.
    pub faults: usize,
    /// How long a fault stays before the doctor has to say the same again.
    pub hold: Duration,
    /// Another binary that judges each fault too.
    pub baseline: Option<PathBuf>,
    /// The layers of the conditions that a check is about.
    pub layers_of: LayersOf,
}

/// One trial.
#[derive(Debug, Serialize)]
pub struct Trial {
    /// Its number, which with the seed gives its faults.
    pub number: u64,
    /// What was broken.
    pub faults: Vec<String>,
    /// What the oracle saw fail; `None` if it saw nothing.
    pub symptom: Option<String>,
    /// The grade of the doctor's first answer after the symptom showed, with its root causes.
    pub grade: (Grade, Vec<String>),
    /// Seconds from the symptom to the start of the first run with the right answer; `None` if there was none.
    pub right_after: Option<f64>,
    /// The grade of the baseline's first answer.
    pub baseline: Option<(Grade, Vec<String>)>,
    /// The errors that stayed after the swarm had recovered; `None` if the undo did not bring it back.
    pub after_undo: Option<Vec<String>>,
}

impl Generate {
    /// Runs the trials. An error is one that could not be carried out.
    pub fn run(
        &self,
        bench: &Bench,
        progress: impl Fn(&Result<Trial>) + Sync,
    ) -> Vec<Result<Trial>> {
        let (next, done) = (AtomicU64::new(0), Mutex::new(Vec::new()));
        let work = || {
            let mut scene = None;
            while let number = next.fetch_add(1, Ordering::Relaxed)
                && number < self.count
            {
                let trial = self
                    .trial(number, bench, &mut scene)
                    .with_context(|| format!("trial {number}"));
                progress(&trial);
                done.lock()
                    .unwrap_or_else(PoisonError::into_inner)
                    .push(trial);
            }
        };
        thread::scope(|scope| (0..bench.jobs.max(1)).for_each(|_| drop(scope.spawn(work))));
        done.into_inner().unwrap_or_else(PoisonError::into_inner)
    }

    fn scene(&self, bench: &Bench) -> Result<Scene> {
        let scene = Scene::up(Swarm::default(), bench)?;
        for (node, baseline) in scene.lab.nodes().iter().zip(self.baseline.iter().cycle()) {
            node.write_file(grade::BASELINE, std::fs::read(baseline)?)?;
            node.shell(r#"chmod 755 "$1""#, &[grade::BASELINE])?;
        }
        oracle::deploy(&scene.lab)?;
        Ok(scene)
    }

    fn trial(&self, number: u64, bench: &Bench, kept: &mut Option<Scene>) -> Result<Trial> {
        let scene = kept.take().map_or_else(|| self.scene(bench), Ok)?;
        let lab = &scene.lab;
        let breaks = parts::choose(lab, &mut Random::new(self.seed, number), self.faults)?;
        breaks.iter().try_for_each(|it| it.make(lab))?;
        // With a second fault a node may not report its tasks.
        if self.faults == 1 && breaks[0].layer == Layer::Service {
            oracle::wait_for_update(lab)?;
        }
        let symptom = until(NOTICED, || oracle::symptom(lab), Option::is_some);
        let judge =
            |program| grade::grade(lab, program, &breaks, symptom.is_some(), self.layers_of);
        let shown = Instant::now();
        let mut grade = judge(grade::DOCTOR)?;
        let baseline = self
            .baseline
            .as_ref()
            .map(|_| judge(grade::BASELINE))
            .transpose()?;
        let mut right_after = grade.0.is_right().then_some(0.0);
        if grade.0.is_right() && !self.hold.is_zero() {
            thread::sleep(self.hold);
            grade = judge(grade::DOCTOR)?;
        }
        // Swarm replaces a task that fails, and some faults go with it.
        let healed = symptom.is_some() && !grade.0.is_right() && oracle::symptom(lab).is_none();
        if !grade.0.is_right() {
            bench.save(
                &scene,
                &format!("generated-{}-{number}", self.seed),
                "judged",
            );
        }
        // Later answers do not change the grade.
        while right_after.is_none() && !healed && shown.elapsed() < NAMED {
            thread::sleep(PAUSE);
            let asked_after = shown.elapsed().as_secs_f64();
            right_after = judge(grade::DOCTOR)?.0.is_right().then_some(asked_after);
        }
        let works = || until(RECOVERED, || oracle::symptom(lab), Option::is_none).is_none();
        let mut left: Vec<&Break> = breaks.iter().collect();
        if let (Grade::NamedFirst, [cause]) = (grade.0, grade.1.as_slice())
            && let Some(named) = left.iter().position(|it| it.is_named_in(cause))
            && left.remove(named).undo(lab).is_ok()
            && works()
        {
            grade.0 = Grade::NamedHarmful;
        }
        let recovered = left.iter().rev().all(|it| it.undo(lab).is_ok()) && works();
        let errors = || grade::errors(lab).unwrap_or_else(|error| vec![format!("{error:#}")]);
        let after_undo = recovered.then(|| until(RECOVERED * 4, errors, Vec::is_empty));
        let faults = breaks.iter().map(Break::to_string).collect();
        *kept = after_undo
            .as_ref()
            .is_some_and(Vec::is_empty)
            .then_some(scene);
        let (grade, baseline) = if healed {
            ((Grade::Healed, grade.1), None)
        } else {
            (grade, baseline)
        };
        Ok(Trial {
            number,
            faults,
            symptom,
            grade,
            right_after,
            baseline,
            after_undo,
        })
    }
}

/// Looks until the result is the wanted one or the time is over; returns the last result.
fn until<T>(limit: Duration, look: impl Fn() -> T, is_wanted: impl Fn(&T) -> bool) -> T {
    let deadline = Instant::now() + limit;
    loop {
        let seen = look();
        if is_wanted(&seen) || Instant::now() >= deadline {
            return seen;
        }
        thread::sleep(PAUSE);
    }
}
