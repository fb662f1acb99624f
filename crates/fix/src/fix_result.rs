//! The result of a fix or an undo, which the command prints.

use swarm_diagnosis::judge::Diagnosis;
use swarm_terminal::exit::ExitCode;

/// How a fix or an undo ended.
#[derive(Default)]
pub struct FixResult {
    /// The diagnosis after the fix. An undo has none.
    pub diagnosis: Option<Diagnosis>,
    /// The closing lines.
    pub summary: String,
    /// `None` if the diagnosis decides the exit code.
    pub exit: Option<ExitCode>,
    /// Whether a fix was tried, so that the summary takes the place of a healthy report.
    pub has_verdict: bool,
}

impl FixResult {
    pub(crate) fn without_changes(diagnosis: Diagnosis) -> Self {
        Self {
            diagnosis: Some(diagnosis),
            ..Self::default()
        }
    }

    pub(crate) fn with_exit(exit: ExitCode, summary: String) -> Self {
        Self {
            summary,
            exit: Some(exit),
            ..Self::default()
        }
    }
}
