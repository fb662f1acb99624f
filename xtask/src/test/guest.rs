//! The stage `guest`: faults of the routing mesh, and stories of the acceptance suite.

use super::steps::Steps;
use crate::deadline::Deadline;
use crate::long_tests::MESH_FAULTS_TIME;
use crate::skips::{self, Skipped};
use crate::troubles::{Suite, Troubles, Verdict, Verdicts, ensure_none_failed};
use anyhow::{Context, Result, ensure};
use std::time::Instant;
use xtask::guest::STARVED;

/// The names under which `tests/declared-skips.txt` allows what a busy host causes.
const STARVED_GUEST: &str = "starved-guest";
const OUT_OF_TIME: &str = "out-of-time";

/// Runs the stage, and returns the stories that passed or failed.
pub(super) fn run(
    steps: &Steps,
    suite: &Suite,
    stories: Vec<String>,
    deadline: Option<Deadline>,
) -> Vec<String> {
    let missing = [swarm_lab::missing(), swarm_lab::missing_for_guest()].concat();
    if !missing.is_empty() {
        steps.run("guest", || skips::skip_step("guest", &missing.join(", ")));
        return Vec::new();
    }

    let began = Instant::now();
    let mut is_starved = false;
    steps.run("mesh faults in the guest", || {
        let result = mesh_faults();
        is_starved = result.as_ref().is_err_and(anyhow::Error::is::<Skipped>);
        result
    });
    let deadline = deadline.map(|it| it.knowing(MESH_FAULTS_TIME, began.elapsed()));

    let mut finished = Vec::new();
    if stories.is_empty() {
        return finished;
    }
    steps.run("stories", || {
        if is_starved {
            let reason = format!("did not start {}", stories.join(", "));
            return skips::skip_step(STARVED_GUEST, &reason);
        }
        let verdicts = Troubles::default().run_stories(suite, stories, deadline)?;
        for (story, verdict) in &verdicts {
            match skip_of(*verdict) {
                Some((name, reason)) => skips::note(name, &format!("story {story} {reason}"))?,
                None => finished.push(story.clone()),
            }
        }
        result_of(&verdicts)
    });
    finished
}

fn mesh_faults() -> Result<()> {
    let status = xtask::cargo()
        .args(["xtask", "faults", "--guest", "--ci", "mesh"])
        .status();
    let status = status.context("failed to start cargo")?;
    if status.code() == Some(STARVED.into()) {
        return skips::skip_step(STARVED_GUEST, "the mesh faults got too little CPU time");
    }
    ensure!(status.success(), "the bench ended with {status}");
    Ok(())
}

/// The name and the reason of the skip, if a story neither passed nor failed.
fn skip_of(verdict: Verdict) -> Option<(&'static str, &'static str)> {
    match verdict {
        Verdict::Passed | Verdict::Failed => None,
        Verdict::Starved => Some((STARVED_GUEST, "got too little CPU time")),
        Verdict::OutOfTime => Some((OUT_OF_TIME, "was not started, to end within the hour")),
    }
}

/// The stories pass only if each of them did, and a skip hides no failure.
fn result_of(verdicts: &Verdicts) -> Result<()> {
    ensure_none_failed(verdicts)?;
    let skips = verdicts.iter().filter_map(|(_, verdict)| skip_of(*verdict));
    match skips.count() {
        0 => Ok(()),
        count => Err(Skipped(format!("{count} of {} stories", verdicts.len())).into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use Verdict::{Failed, OutOfTime, Passed, Starved};

    fn result(first: Verdict, second: Verdict) -> Result<()> {
        result_of(&vec![("a".to_owned(), first), ("b".to_owned(), second)])
    }

    #[test]
    fn a_story_without_a_verdict_is_a_skip_and_hides_no_failure() {
        assert!(result(Passed, Passed).is_ok());
        for verdict in [Starved, OutOfTime] {
            assert!(result(Passed, verdict).unwrap_err().is::<Skipped>());
            let error = result(verdict, Failed).unwrap_err();
            assert_eq!(error.to_string(), "failed: b");
        }
    }

    #[test]
    fn ci_allows_a_busy_host_but_no_host_without_a_guest() {
        let skips = [(STARVED_GUEST, ""), (OUT_OF_TIME, ""), ("guest", "")].into();
        let declared = include_str!("../../../tests/declared-skips.txt");
        assert_eq!(skips::undeclared(&skips, declared), ["guest"]);
    }
}
