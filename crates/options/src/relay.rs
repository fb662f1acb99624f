//! Arguments of the commands that run in the containers of `--via swarm`. They are hidden: no person types them.

use super::{Collect, values};
use clap::{Args, FromArgMatches as _};
use std::time::Duration;
use swarm_terminal::error::ExpectedError;

/// Arguments of `relay`.
#[derive(Clone, Debug, Args)]
pub struct Relay {
    /// Run that started it
    #[arg(long, value_name = "ID")]
    pub run: String,
    /// Second of the epoch from which its container is stale
    #[arg(long, value_name = "SECOND")]
    pub until: u64,
    /// Timeout of the collecting
    #[arg(long, value_name = "DURATION", value_parser = values::duration)]
    pub node_timeout: Duration,
    /// Arguments of the collecting
    #[arg(last = true, value_name = "ARGUMENT")]
    pub words: Vec<String>,
}

impl Relay {
    /// Parses the arguments that are passed on to `collect-host`.
    pub fn collect(&self) -> Result<Collect, ExpectedError> {
        let command =
            Collect::augment_args(clap::Command::new("collect-host").no_binary_name(true));
        command
            .try_get_matches_from(&self.words)
            .and_then(|matches| Collect::from_arg_matches(&matches))
            .map_err(|error| ExpectedError::usage(error.to_string()))
    }
}
