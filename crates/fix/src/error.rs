//! The errors of a fix. Callers match on the variant, never on the message.

use crate::signals::Signal;
use std::io;
use std::path::PathBuf;
use swarm_facts::GapReason;
use swarm_terminal::error::ExpectedError;
use thiserror::Error;

pub type Result<T> = std::result::Result<T, FixError>;

/// The result of a whole command, whose error is ready to be printed.
pub(crate) type Expected<T> = std::result::Result<T, ExpectedError>;

#[derive(Debug, Error)]
pub enum FixError {
    /// A system call failed.
    #[error("failed to {action} {}: {source}", path.display())]
    Io {
        /// A verb, such as "read".
        action: &'static str,
        path: PathBuf,
        source: io::Error,
    },
    /// A file must not be changed.
    #[error("{} is not changed: {reason}", path.display())]
    Protected { path: PathBuf, reason: String },
    /// An object has changed since the plan was made.
    #[error("{what} was changed by another program meanwhile and stays as it is")]
    Changed { what: String },
    /// A program failed.
    #[error("`{command}` {failure}")]
    Command {
        /// The program and its arguments.
        command: String,
        failure: CommandFailure,
    },
    /// The engine does not answer at all.
    #[error("the engine does not answer: {0}")]
    NoEngine(GapReason),
    /// The engine refused a request or did not answer it in time.
    #[error("{request}: {why}")]
    Api {
        /// Method and path.
        request: String,
        why: GapReason,
    },
    /// The change would be wrong or dangerous here.
    #[error("{0}")]
    Refused(String),
    /// The command line allows only milder changes.
    #[error("{0}")]
    AboveLevel(String),
    /// The user has said no.
    #[error("it was not confirmed")]
    Declined,
    /// An operation did not reach its target state.
    #[error("{0}")]
    Failed(String),
    /// A signal asked swarm-doctor to end.
    #[error("{0} was received")]
    Interrupted(Signal),
}

/// How a program failed.
#[derive(Debug, Error)]
pub enum CommandFailure {
    #[error("could not be started: {0}")]
    Start(io::Error),
    /// The program was killed after this many seconds.
    #[error("did not end within {0} s")]
    TimedOut(u64),
    #[error("failed with {}: {output}", describe_status(*status))]
    Exit {
        /// The exit status; none after a signal.
        status: Option<i32>,
        /// Its standard error, or its standard output if that is all it printed.
        output: String,
    },
}

fn describe_status(status: Option<i32>) -> String {
    match status {
        Some(code) => format!("status {code}"),
        None => "a signal".to_owned(),
    }
}

impl FixError {
    /// Wraps an error of the system.
    pub fn io(action: &'static str, path: impl Into<PathBuf>) -> impl FnOnce(io::Error) -> Self {
        let path = path.into();
        move |source| Self::Io {
            action,
            path,
            source,
        }
    }

    /// Whether the engine answered a request with an HTTP error.
    pub(super) fn refused_by_engine(&self) -> bool {
        matches!(
            self,
            Self::Api {
                why: GapReason::Refused { .. },
                ..
            }
        )
    }

    /// Whether the engine has given up waiting for its own swarm component.
    pub(super) fn is_engine_timeout(&self) -> bool {
        match self {
            Self::Api {
                why: GapReason::Refused { what, .. },
                ..
            } => what.contains("context deadline exceeded"),
            _ => false,
        }
    }

    /// Whether a program ran and answered with this exit status.
    pub(super) fn exited_with(&self, code: i32) -> bool {
        match self {
            Self::Command {
                failure: CommandFailure::Exit { status, .. },
                ..
            } => *status == Some(code),
            _ => false,
        }
    }
}

impl From<Signal> for FixError {
    fn from(signal: Signal) -> Self {
        Self::Interrupted(signal)
    }
}

impl From<Signal> for ExpectedError {
    fn from(signal: Signal) -> Self {
        FixError::from(signal).into()
    }
}

impl From<FixError> for ExpectedError {
    fn from(error: FixError) -> Self {
        match error {
            FixError::Interrupted(signal) => {
                let message = format!("interrupted by {signal}; nothing was being changed");
                Self::interrupted(&message, signal.exit_code())
            }
            error => Self::refused(error.to_string()),
        }
    }
}
