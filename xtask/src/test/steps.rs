//! The steps of a run, with their times and failures.

use anyhow::{Result, ensure};
use std::sync::{Mutex, PoisonError};
use std::time::Instant;

/// The steps that have ended.
#[derive(Default)]
pub(super) struct Steps(Mutex<Vec<Step>>);

struct Step {
    summary: String,
    has_failed: bool,
}

impl Steps {
    /// Runs a step, and returns its value if it succeeds. A failure is kept for [`Self::finish`], so
    /// that it does not hide the result of later steps.
    pub(super) fn run<T>(&self, name: &str, step: impl FnOnce() -> Result<T>) -> Option<T> {
        println!("== {name}");
        let began = Instant::now();
        let result = step();
        let seconds = began.elapsed().as_secs();

        let summary = match &result {
            Ok(_) => format!("{name}: {seconds} s"),
            Err(error) => format!("{name}: {seconds} s, FAILED: {error:#}"),
        };
        println!("== {summary}");
        let mut steps = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        steps.push(Step {
            summary,
            has_failed: result.is_err(),
        });
        result.ok()
    }

    /// Prints all steps, and fails if any of them did.
    pub(super) fn finish(self) -> Result<()> {
        let steps = self.0.into_inner().unwrap_or_else(PoisonError::into_inner);
        println!("== times of all steps; some run at the same time");
        for step in &steps {
            println!("   {}", step.summary);
        }

        let failed = steps.iter().filter(|step| step.has_failed).count();
        ensure!(failed == 0, "{failed} of {} steps failed", steps.len());
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::Steps;

    #[test]
    fn a_failed_step_fails_the_run_and_stops_no_other() {
        let steps = Steps::default();
        assert_eq!(steps.run::<()>("first", || anyhow::bail!("broken")), None);
        assert_eq!(steps.run("second", || Ok(7)), Some(7));
        assert_eq!(
            steps.finish().unwrap_err().to_string(),
            "1 of 2 steps failed"
        );
    }
}
