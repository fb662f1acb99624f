//! `cargo xtask troubles`: runs the acceptance suite in a guest, whose kernel has IPVS.

use crate::deadline::Deadline;
use crate::failed_starts::FailedStarts;
use crate::live::{build_test_program, list_names};
use crate::long_tests::{needs_nifi, preparation_time, story_time};
use crate::metered;
use anyhow::{Result, ensure};
use clap::{Args, ValueEnum};
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::{Duration, Instant};
use swarm_lab::{FAILED_STARTS, Guest, Images};
use xtask::guest::{self, STARVED};

const NIFI: &str = "1.18.0";

/// The options of `cargo xtask troubles`.
#[derive(Args, Default)]
pub(crate) struct Troubles {
    /// Only the stories with one of these texts in their name, such as quorum [default: all]
    names: Vec<String>,
    /// Write recordings into this folder of fixtures
    #[arg(long, value_name = "FOLDER")]
    record: Option<Recordings>,
    /// Engine version, Debian suite or folder of programs
    #[arg(long, value_name = "VERSION|DIR")]
    engine: Option<String>,
}

#[derive(Clone, Copy, ValueEnum)]
enum Recordings {
    /// What `swarm-doctor demo` plays
    Demos,
    /// Each node of a broken swarm at one moment, for the laws
    AllNodes,
}

/// The test program of the stories.
pub(crate) struct Suite {
    program: PathBuf,
    pub(crate) stories: Vec<String>,
}

impl Suite {
    pub(crate) fn build() -> Result<Self> {
        let (program, _) = build_test_program("troubles")?;
        let stories = list_names(&program, "")?;
        Ok(Self { program, stories })
    }
}

/// How a story ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    Passed,
    Failed,
    /// The guest got too little CPU time, so the result says nothing.
    Starved,
    /// It was not started, because it would have ended after the deadline.
    OutOfTime,
}

/// Stories with their verdicts.
pub(crate) type Verdicts = Vec<(String, Verdict)>;

impl Troubles {
    /// Runs each story once, whatever the others do. The error names those that failed.
    pub(crate) fn run(&self) -> Result<ExitCode> {
        xtask::build_doctor()?;
        let suite = Suite::build()?;
        let mut stories = suite.stories.clone();
        stories.retain(|story| {
            self.names.is_empty() || self.names.iter().any(|name| story.contains(name))
        });
        ensure!(!stories.is_empty(), "no story has such a name");

        let verdicts = self.run_stories(&suite, stories, None)?;
        ensure_none_failed(&verdicts)?;
        let starved = with_verdict(&verdicts, Verdict::Starved);
        Ok(guest::exit_code(false, starved.len()))
    }

    /// Runs these stories in one guest, as far as they can be expected to end before the deadline.
    pub(crate) fn run_stories(
        &self,
        suite: &Suite,
        stories: Vec<String>,
        deadline: Option<Deadline>,
    ) -> Result<Verdicts> {
        let (stories, late): (Vec<_>, Vec<_>) = stories
            .into_iter()
            .partition(|story| has_time(preparation_time(story) + story_time(story), deadline));
        let out_of_time = |story| (story, Verdict::OutOfTime);
        let mut verdicts: Verdicts = late.into_iter().map(out_of_time).collect();
        if stories.is_empty() {
            return Ok(verdicts);
        }

        let images = if stories.iter().any(|story| needs_nifi(story)) {
            images_of_nifi()?
        } else {
            Images::default()
        };
        let guest = Guest::boot(None, self.engine.as_slice(), false, &images)?;

        let failed_starts = FailedStarts::new()?;
        for story in stories {
            let command = self.command(suite, &story, &failed_starts);
            let verdict = run_story(&story, deadline, || guest.run(&command))?;
            verdicts.push((story, verdict));
        }
        failed_starts.print()?;
        Ok(verdicts)
    }

    fn command(&self, suite: &Suite, story: &str, failed_starts: &FailedStarts) -> Vec<String> {
        let mut words = metered::command();
        words.push("env".to_owned());
        words.push(format!(
            "{FAILED_STARTS}={}",
            failed_starts.path().display()
        ));
        words.extend(self.variables());
        words.push(suite.program.display().to_string());
        words.extend(["--ignored", "--nocapture", "--exact", story].map(str::to_owned));
        words
    }

    fn variables(&self) -> Vec<String> {
        let record = self.record.map(|recordings| {
            let (variable, folder) = match recordings {
                Recordings::Demos => ("SWARM_DOCTOR_DEMOS", "fixtures/demos"),
                Recordings::AllNodes => ("SWARM_DOCTOR_ALL_NODES", "fixtures/all-nodes"),
            };
            format!("{variable}={}", xtask::root().join(folder).display())
        });
        let engine = self
            .engine
            .as_ref()
            .map(|engine| format!("SWARM_LAB_ENGINE={engine}"));
        record.into_iter().chain(engine).collect()
    }
}

fn has_time(needed: Duration, deadline: Option<Deadline>) -> bool {
    deadline.is_none_or(|deadline| deadline.has_room_for(needed))
}

/// `start` runs the story, and returns the exit code of `cargo xtask metered`.
fn run_story(
    story: &str,
    deadline: Option<Deadline>,
    start: impl FnOnce() -> Result<u8>,
) -> Result<Verdict> {
    if !has_time(story_time(story), deadline) {
        return Ok(Verdict::OutOfTime);
    }
    let began = Instant::now();
    let (verdict, word) = match start()? {
        0 => (Verdict::Passed, "ok"),
        STARVED => (Verdict::Starved, "STARVED"),
        _ => (Verdict::Failed, "FAILED"),
    };
    println!("story {story} ... {word}, {} s", began.elapsed().as_secs());
    Ok(verdict)
}

fn with_verdict(verdicts: &Verdicts, wanted: Verdict) -> Vec<&str> {
    let matching = verdicts.iter().filter(|(_, verdict)| *verdict == wanted);
    matching.map(|(story, _)| story.as_str()).collect()
}

pub(crate) fn ensure_none_failed(verdicts: &Verdicts) -> Result<()> {
    let failed = with_verdict(verdicts, Verdict::Failed);
    ensure!(failed.is_empty(), "failed: {}", failed.join(", "));
    Ok(())
}

fn images_of_nifi() -> Result<Images> {
    Ok(Images {
        recipe: swarm_lab::fetch_nifi(NIFI)?.display().to_string(),
        load: |lab| lab.node("node1").import_nifi(NIFI),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_starved_story_neither_passes_nor_fails() {
        let verdict = |code| run_story("vip::a", None, || Ok(code)).unwrap();
        assert_eq!(
            [0, 1, STARVED, 255].map(verdict),
            [
                Verdict::Passed,
                Verdict::Failed,
                Verdict::Starved,
                Verdict::Failed
            ]
        );
    }

    #[test]
    fn a_story_starts_only_if_it_can_end_before_the_deadline() {
        let verdict = |left| run_story("vip::a", Some(Deadline::after(left)), || Ok(0)).unwrap();
        assert_eq!(verdict(story_time("vip::a") / 2), Verdict::OutOfTime);
        assert_eq!(verdict(story_time("vip::a") * 100), Verdict::Passed);
    }
}
