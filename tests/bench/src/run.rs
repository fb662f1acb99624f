//! Injecting faults, one at a time in each of several labs, and comparing the reports with the expectations.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use serde::Serialize;
use swarm_lab::{CpuMeter, Engine, Node, Starved};

use crate::fault::{Expect, Fault};
use crate::fix::Fixed;
use crate::printed;
use crate::record::Recording;
use crate::report::{Match, Report};
use crate::scene::Scene;
use crate::symptom::wait_for_symptom;

/// Default time limit for a fault to be reported, in seconds.
const WITHIN: u64 = 75;
/// Time limit for a fault that is known not to be reported yet, in seconds.
const OWED_WITHIN: u64 = 6;
/// Number of consecutive runs without findings that count as silence, and the pause between them.
const SILENCE: (u32, Duration) = (3, Duration::from_secs(2));
/// Pause between two runs.
const PAUSE: Duration = Duration::from_millis(1000);

/// The settings of the bench.
#[derive(Clone, Debug)]
pub struct Bench {
    /// The program under test.
    pub doctor: PathBuf,
    /// Engines, assigned to the nodes round-robin; if empty, [`Engine::standard`].
    pub engines: Vec<String>,
    /// Number of labs at the same time.
    pub jobs: usize,
    /// Apply and undo fixes as well.
    pub fix: bool,
    /// Type each remedy as it is printed, where no fix is applied.
    pub as_printed: bool,
    /// Start an ssh server on each node.
    pub ssh: bool,
    /// Where the logs and bundles of a lab are saved after a failed verdict, in a folder for each fault.
    pub failures: PathBuf,
    /// Where the run that decided each expectation is stored, in `FAULT/expect-N`.
    pub record: Option<PathBuf>,
}

/// The result of one expectation of a fault.
#[derive(Clone, Debug, Serialize)]
pub struct Outcome {
    /// Name of the fault.
    pub fault: String,
    /// The node where the doctor ran, with its arguments.
    pub from: String,
    /// The expected check and subject, or `silence`.
    pub expected: String,
    /// Position of the expected finding, from 1.
    pub rank: Option<usize>,
    /// Findings that are neither expected nor consequences.
    pub others: Vec<String>,
    /// The verdict.
    pub verdict: Verdict,
    /// What was wrong with the first answer after the symptom showed; `None` if it was right, or none was asked for.
    pub first_miss: Option<String>,
    /// Seconds from the symptom to the start of the first run with the right answer.
    pub right_after: Option<f64>,
    /// The result of its fix; `None` if none was applied.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fixed: Option<Fixed>,
    /// Duration from the first step to this verdict.
    pub seconds: f64,
}

impl Outcome {
    fn discard(&mut self, starved: Starved) {
        self.verdict = Verdict::Starved(starved.to_string());
        (self.first_miss, self.right_after, self.fixed) = (None, None, None);
    }
}

/// The verdict on one expectation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(tag = "kind", content = "why", rename_all = "kebab-case")]
pub enum Verdict {
    /// In the first answer, the expected finding came first, or there was none as expected.
    Named,
    /// Only a later answer was right. That is a miss in the score, but depends too much on the host to fail the bench.
    Late,
    /// The expected finding was absent, not the first one, or without an expected text.
    Missed(String),
    /// There were other findings as well.
    FalseAlarm,
    /// Known not to be reported yet.
    Owed(String),
    /// The finding was correct, and its fix failed.
    NotFixed(String),
    /// The finding was correct, and its commands, typed as printed, brought the swarm back.
    Healed,
    /// The finding was not looked for: its remedy needs a person, for this reason.
    Person(String),
    /// The finding was correct, and its commands did not bring the swarm back, or lost something.
    NotHealed(String),
    /// A finding remained after the fault was undone.
    NotResolved(String),
    /// The fault could not be injected.
    Broken(String),
    /// The fault does not exist with these engines, or on this kernel.
    Skipped,
    /// The guest got too little CPU time, so the trial is neither a pass nor a miss.
    Starved(String),
}

impl Verdict {
    /// Whether this verdict fails the bench.
    #[must_use]
    pub fn fails(&self) -> bool {
        !matches!(
            self,
            Self::Named
                | Self::Late
                | Self::Healed
                | Self::Person(_)
                | Self::Owed(_)
                | Self::Skipped
                | Self::Starved(_)
        )
    }
}

/// What the doctor answered for one expectation, over all runs.
struct Answers {
    last: Match,
    verdict: Verdict,
    recording: Option<Recording>,
    first_miss: Option<String>,
    right_after: Option<Duration>,
}

impl Bench {
    /// Runs all faults. `progress` receives each outcome at once; the result is in the order of the faults.
    pub fn run(&self, faults: Vec<Fault>, progress: impl Fn(&Outcome) + Sync) -> Vec<Outcome> {
        let mut waiting: Vec<_> = faults.into_iter().enumerate().collect();
        // Faults with the same swarm share a lab; faults that leave it unusable run last.
        waiting.sort_by_key(|(number, fault)| (fault.systemd, fault.swarm, fault.fresh, *number));
        let waiting = Mutex::new(waiting);
        let done = Mutex::new(Vec::new());
        let work = || {
            let mut scene = None;
            while let Some((number, fault)) = next(&waiting, scene.as_ref()) {
                let meter = CpuMeter::start();
                let mut outcomes = self.one(&fault, &mut scene);
                if let Err(starved) = meter.check() {
                    outcomes
                        .iter_mut()
                        .for_each(|outcome| outcome.discard(starved));
                }
                outcomes.iter().for_each(&progress);
                done.lock()
                    .unwrap_or_else(PoisonError::into_inner)
                    .push((number, outcomes));
            }
        };
        thread::scope(|scope| {
            for _ in 0..self.jobs.max(1) {
                scope.spawn(work);
            }
        });
        let mut done = done.into_inner().unwrap_or_else(PoisonError::into_inner);
        done.sort_by_key(|(number, _)| *number);
        done.into_iter()
            .flat_map(|(_, outcomes)| outcomes)
            .collect()
    }

    /// Runs one fault, in the current lab if its swarm has the right size.
    fn one(&self, fault: &Fault, scene: &mut Option<Scene>) -> Vec<Outcome> {
        let began = Instant::now();
        let outcome = |expect: &Expect, matched: Match, verdict| Outcome {
            fault: fault.name.clone(),
            from: [std::slice::from_ref(&expect.from), &expect.run]
                .concat()
                .join(" "),
            expected: match (&expect.check, &expect.subject) {
                (Some(check), Some(subject)) => format!("{check} on {subject}"),
                (Some(check), None) => check.clone(),
                (None, _) => "silence".to_owned(),
            },
            rank: matched.rank,
            others: matched.others,
            verdict,
            first_miss: None,
            right_after: None,
            fixed: None,
            seconds: began.elapsed().as_secs_f64(),
        };
        let broken = |error: &anyhow::Error| {
            vec![outcome(
                &fault.expect[0],
                Match::default(),
                Verdict::Broken(format!("{error:#}")),
            )]
        };
        match self.supports(fault) {
            Ok(true) => {}
            Ok(false) => {
                return vec![outcome(
                    &fault.expect[0],
                    Match::default(),
                    Verdict::Skipped,
                )];
            }
            Err(error) => return broken(&error),
        }
        let is_typed = self.as_printed && !(self.fix && fault.expect[0].fix.is_some());
        if is_typed && let Some(reason) = fault.person.clone() {
            return vec![outcome(
                &fault.expect[0],
                Match::default(),
                Verdict::Person(reason),
            )];
        }
        if fault.new_lab || scene.as_ref().is_none_or(|scene| !scene.fits(fault)) {
            // Take the old lab down before the new one starts.
            drop(scene.take());
            match Scene::start(fault.swarm, fault.systemd, self) {
                Ok(up) => *scene = Some(up),
                Err(error) => return broken(&error),
            }
        }
        let Some(mut stage) = scene.take() else {
            return Vec::new();
        };
        let mut variables = stage.variables(fault);
        if let Err(error) = stage.perform(&fault.make, &mut variables) {
            self.save(&stage, &fault.folder(), "make");
            return broken(&error);
        }
        let mut outcomes = Vec::new();
        for (expect, number) in fault.expect.iter().zip(1..) {
            let phase = format!("expect-{number}");
            let wanted = expect.with(&variables);
            let Answers {
                last,
                mut verdict,
                recording,
                first_miss,
                right_after,
            } = match self.judge(&stage, fault, &wanted) {
                Ok(answers) => answers,
                Err(error) => return broken(&error),
            };
            let mut fixed = None;
            if let (Some(fix), true, Verdict::Named | Verdict::Late) =
                (&expect.fix, self.fix, &verdict)
            {
                match fix.verify(&stage, expect, &variables) {
                    Ok(done) => fixed = Some(done),
                    Err(error) => verdict = Verdict::NotFixed(format!("{error:#}")),
                }
            }
            if is_typed && matches!(verdict, Verdict::Named | Verdict::Late) {
                let members = stage
                    .lab
                    .nodes()
                    .iter()
                    .take(fault.swarm.managers + fault.swarm.workers);
                let members: Vec<&Node> = members
                    .filter(|it| Some(it.name()) != fault.gone.as_deref())
                    .collect();
                verdict = printed::heal(&stage.lab, stage.lab.node(&expect.from), &members)
                    .and_then(|()| stage.perform(&fault.healed, &mut variables))
                    .map_or_else(
                        |error| Verdict::NotHealed(format!("{error:#}")),
                        |()| Verdict::Healed,
                    );
            }
            if verdict.fails() {
                self.save(&stage, &fault.folder(), &phase);
            }
            let right_after = right_after.map(|time| time.as_secs_f64());
            let mut outcome = Outcome {
                fixed,
                first_miss,
                right_after,
                ..outcome(expect, last, verdict)
            };
            if let Some((folder, recording)) = self.record.as_ref().zip(recording)
                && let Err(error) = recording.write(
                    &folder.join(fault.folder()).join(phase),
                    fault,
                    &wanted,
                    &outcome,
                )
            {
                outcome.verdict = Verdict::Broken(format!("{error:#}"));
            }
            outcomes.push(outcome);
        }
        let last = fault
            .expect
            .iter()
            .filter_map(|expect| expect.fix.as_ref())
            .any(|fix| fix.last);
        // A lab starts slowly in the guest. The first step of each fault there removes what another one has left.
        if fault.ipvs
            && outcomes
                .iter()
                .all(|outcome| outcome.verdict == Verdict::Healed)
        {
            *scene = (!fault.fresh).then_some(stage);
            return outcomes;
        }
        if fault.fresh || is_typed || (self.fix && last) {
            return outcomes;
        }
        let undone = stage
            .end_spawned()
            .and_then(|()| stage.perform(&fault.undo, &mut variables))
            .and_then(|()| stage.revive_sessions())
            .and_then(|()| stage.revive_gossip())
            .and_then(|()| stage.wait_for_health());
        match undone {
            Ok(()) => *scene = Some(stage).filter(Scene::settles),
            Err(error) => {
                self.save(&stage, &fault.folder(), "undo");
                let verdict = Verdict::NotResolved(format!("{error:#}"));
                outcomes.push(outcome(&fault.expect[0], Match::default(), verdict));
            }
        }
        outcomes
    }

    /// Saves the state of the lab before it is taken down: a rare failure may not happen again.
    pub(crate) fn save(&self, scene: &Scene, folder: &str, phase: &str) {
        for node in scene.lab.nodes() {
            // A node that is off has a log and no bundle. The verdict is the same without them.
            drop(save_node(node, &self.failures.join(folder).join(phase)));
        }
    }

    fn supports(&self, fault: &Fault) -> Result<bool> {
        let used = Engine::find_all(&self.engines)?;
        if (fault.esp && !swarm_lab::encrypts()?) || (fault.ipvs && !swarm_lab::balances()) {
            return Ok(false);
        }
        Ok(used
            .iter()
            .all(|engine| fault.exists_with(engine.version())))
    }

    /// Grades the first answer after the symptom shows. After a miss it asks again, to learn how long the right answer takes.
    fn judge(&self, scene: &Scene, fault: &Fault, expect: &Expect) -> Result<Answers> {
        let node = scene
            .lab
            .nodes()
            .iter()
            .find(|node| node.name() == expect.from);
        let node = node.with_context(|| format!("there is no node {}", expect.from))?;
        wait_for_symptom(&scene.lab, node, expect);
        let within = if fault.owed.is_some() {
            OWED_WITHIN
        } else {
            expect.within.unwrap_or(WITHIN)
        };
        let (shown, limit) = (
            Instant::now(),
            swarm_lab::slowed(Duration::from_secs(within)),
        );
        let needed = if expect.silent { SILENCE.0 } else { 1 };
        let (mut in_a_row, mut first_miss, mut right_after) = (0, None, None);
        loop {
            let asked_after = shown.elapsed();
            let (mut last, recording) = self.ask(node, expect);
            if fault.shows_a_failure() && last.rank.is_some() && !last.fails_the_run {
                last.wrong
                    .push("requests fail, but the finding does not fail the run".to_owned());
            }
            if last.holds() {
                in_a_row += 1;
                right_after.get_or_insert(asked_after);
            } else {
                (in_a_row, right_after) = (0, None);
                first_miss
                    .get_or_insert_with(|| [&last.wrong[..], &last.others].concat().join("; "));
            }
            if in_a_row == needed {
                let verdict = if first_miss.is_none() {
                    Verdict::Named
                } else {
                    Verdict::Late
                };
                return Ok(Answers {
                    last,
                    verdict,
                    recording,
                    first_miss,
                    right_after,
                });
            }
            if shown.elapsed() >= limit {
                let verdict = match (&fault.owed, last.wrong.as_slice()) {
                    (Some(owed), _) if last.others.is_empty() => Verdict::Owed(owed.clone()),
                    (_, []) => Verdict::FalseAlarm,
                    (_, wrong) => Verdict::Missed(wrong.join("; ")),
                };
                return Ok(Answers {
                    last,
                    verdict,
                    recording,
                    first_miss,
                    right_after: None,
                });
            }
            thread::sleep(if in_a_row > 0 { SILENCE.1 } else { PAUSE });
        }
    }

    /// Runs the doctor once.
    fn ask(&self, node: &Node, expect: &Expect) -> (Match, Option<Recording>) {
        let judged = if self.record.is_some() {
            Recording::of(node, &expect.run).map(|run| (run.report.against(expect), Some(run)))
        } else {
            Report::of(node, &expect.run).map(|report| (report.against(expect), None))
        };
        judged.unwrap_or_else(|error| {
            (
                Match {
                    wrong: vec![format!("{error:#}")],
                    ..Match::default()
                },
                None,
            )
        })
    }
}

/// Writes the log of the node to the folder, and a bundle with the looks of a run.
fn save_node(node: &Node, folder: &Path) -> Result<()> {
    const BUNDLE: &str = "/run/lab/failure.tar.zst";
    let file = |extension: &str| folder.join(node.name()).with_extension(extension);
    fs::create_dir_all(folder)?;
    fs::write(file("log"), node.log())?;
    node.remove_file(BUNDLE)?;
    node.exec(&["swarm-doctor", "run", "--save", BUNDLE])?;
    Ok(fs::write(file("tar.zst"), node.read_file(BUNDLE)?)?)
}

/// The next fault: the first that fits the current lab, else the first.
fn next(waiting: &Mutex<Vec<(usize, Fault)>>, scene: Option<&Scene>) -> Option<(usize, Fault)> {
    let mut waiting = waiting.lock().unwrap_or_else(PoisonError::into_inner);
    let fits = |(_, fault): &(usize, Fault)| scene.is_some_and(|scene| scene.fits(fault));
    let at = waiting.iter().position(fits).unwrap_or(0);
    (!waiting.is_empty()).then(|| waiting.remove(at))
}
