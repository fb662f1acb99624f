//! How long each step of a run took.

use anyhow::{Context, Result};
use std::sync::{Mutex, PoisonError};
use std::time::Instant;

/// One line for each step that has ended.
#[derive(Default)]
pub(super) struct Times(Mutex<Vec<String>>);

impl Times {
    /// Runs a step, and prints its name before and its time afterwards.
    pub(super) fn measure<T>(&self, name: &str, step: impl FnOnce() -> Result<T>) -> Result<T> {
        println!("== {name}");
        let began = Instant::now();
        let result = step();
        let failure = if result.is_err() { ", FAILED" } else { "" };
        let line = format!("{name}: {} s{failure}", began.elapsed().as_secs());
        println!("== {line}");
        self.0
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .push(line);
        result.with_context(|| format!("{name} failed"))
    }

    pub(super) fn print(&self) {
        println!("== times of all steps; some run at the same time");
        for line in self.0.lock().unwrap_or_else(PoisonError::into_inner).iter() {
            println!("   {line}");
        }
    }
}
