//! Exit codes. They do not change within a major version.

/// The exit code of the process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ExitCode {
    /// No finding at or above `--fail-on`, and every check is complete.
    Healthy,
    /// At least one error.
    Errors,
    /// The command line or the configuration is wrong.
    Usage,
    /// A check is incomplete, and nothing worse was found.
    Unknown,
    /// Warnings only, and `--fail-on warning` was given.
    Warnings,
    /// A fix was not confirmed or not allowed, or it was ineffective and rolled back.
    Refused,
    /// The run was interrupted (SIGINT).
    Interrupted,
    /// The run was ended by SIGTERM.
    Terminated,
    /// The run was ended by SIGHUP.
    HungUp,
}

/// Minimum severity that fails the run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum)]
pub enum FailOn {
    /// Errors
    #[default]
    Error,
    /// Errors and warnings
    Warning,
    /// Nothing
    Never,
}

impl FailOn {
    /// The threshold for a monitoring plugin. A plugin has its own state for warnings, so they always count.
    pub fn of_plugin(self) -> Self {
        if self == Self::Never {
            Self::Never
        } else {
            Self::Warning
        }
    }
}

impl ExitCode {
    /// The exit code of a monitoring plugin: 0 OK, 1 WARNING, 2 CRITICAL, 3 UNKNOWN.
    pub fn of_plugin(self) -> u8 {
        match self {
            Self::Healthy => 0,
            Self::Warnings => 1,
            Self::Errors => 2,
            Self::Unknown
            | Self::Usage
            | Self::Refused
            | Self::Interrupted
            | Self::Terminated
            | Self::HungUp => 3,
        }
    }

    /// The number with which the process exits.
    pub fn number(self) -> u8 {
        match self {
            Self::Healthy => 0,
            Self::Errors => 1,
            Self::Usage => 2,
            Self::Unknown => 3,
            Self::Warnings => 4,
            Self::Refused => 5,
            Self::HungUp => 129,
            Self::Interrupted => 130,
            Self::Terminated => 143,
        }
    }
}
