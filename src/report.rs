//! Renders a diagnosis for people and for programs.
//!
//! The formats come from the crate `swarm-report`. The few items that are defined here keep programs compiling that were written
//! against release a9f26d8.

use std::ffi::OsStr;
use std::ops::Deref;
use swarm_diagnosis::judge::Diagnosis;
use swarm_fix::Plan;
use swarm_terminal::{Console, Stream, When};

pub use swarm_report::*;
pub use swarm_terminal::spelling::nearest;
pub use swarm_terminal::{MessageKind as Tone, ascii_wanted, width};

/// The earlier name of [`Console`].
pub struct Voice(Console);

impl Voice {
    /// Writes to standard output, or with `aside` to standard error.
    pub fn new(terminal: Terminal, aside: bool) -> Self {
        Self(Console::new(
            terminal,
            if aside { Stream::Error } else { Stream::Output },
        ))
    }

    /// Writes how long a run took.
    pub fn stats(&self, diagnosis: &Diagnosis) {
        stats(diagnosis, self);
    }

    /// Writes a plan with its number, and the lines of its difference.
    pub fn plan(&self, plan: &Plan, number: usize, difference: &[String]) {
        swarm_fix::show::plan(self, plan, number, difference);
    }
}

impl Deref for Voice {
    type Target = Console;

    fn deref(&self) -> &Console {
        &self.0
    }
}

/// Whether to use colour, if `NO_COLOR` is the only variable that is set.
pub fn color_wanted(when: When, is_terminal: bool, no_color: Option<&OsStr>) -> bool {
    let value = |name: &str| {
        let value = if name == "NO_COLOR" { no_color } else { None };
        value.unwrap_or_default().to_string_lossy().into_owned()
    };
    swarm_terminal::color_wanted(when, is_terminal, &value)
}
