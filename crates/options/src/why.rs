//! Arguments of `why`.

use super::{Format, Scope, When};
use clap::Args;
use std::path::PathBuf;

/// Arguments of `why`.
#[derive(Clone, Debug, Args)]
pub struct WhyArgs {
    /// Service, stack, container, node, :PORT or URL
    ///
    /// Without it, all that is broken is listed.
    #[arg(value_name = "WHAT")]
    pub subject: Option<String>,
    /// What the service or container connects to
    #[arg(value_name = "NAME:PORT")]
    pub target: Option<String>,
    /// For a URL, send no request and judge by the settings
    #[arg(long)]
    pub no_request: bool,
    /// Wait for the outcome of a deployment, at most this long
    ///
    /// Run it after `docker stack deploy`. It exits with 0 once the new version runs, with 1 if it has failed, and with 3 if the time is over.
    #[arg(long, value_name = "DURATION", value_parser = super::values::duration, requires = "subject", conflicts_with_all = ["target", "bundle", "save"])]
    pub wait: Option<std::time::Duration>,
    /// With --wait, fail unless each site can be requested
    ///
    /// Sites are requested anyway. This also waits for a slow one at once, and overrides `requests = false`.
    #[arg(long, requires = "wait")]
    pub sites: bool,
    /// What is examined.
    #[command(flatten)]
    pub scope: Scope,
    /// Also save the collected facts as a bundle
    #[arg(
        long,
        value_name = "PATH",
        conflicts_with = "bundle",
        help_heading = "Source options"
    )]
    pub save: Option<PathBuf>,
    /// Configuration file
    ///
    /// The default is /etc/swarm-doctor.toml, if it exists.
    #[arg(
        long,
        value_name = "PATH",
        env = "SWARM_DOCTOR_CONFIG",
        hide_env = true,
        hide_short_help = true,
        help_heading = "Source options"
    )]
    pub config: Option<PathBuf>,
    /// Where rules are.
    #[command(flatten)]
    pub rules: super::RuleFolders,
}

/// All arguments of `why`.
#[derive(Clone, Debug, Args)]
#[command(mut_arg("api_only", |option| option.conflicts_with_all(["all_nodes"])))]
pub struct WhyCommand {
    /// The question, and how it is asked.
    #[command(flatten)]
    pub question: WhyArgs,
    /// What has to be seen.
    #[command(flatten)]
    pub coverage: crate::Coverage,
    /// With --wait, how long each task has to run; by default 9 s
    #[arg(long, value_name = "DURATION", value_parser = super::values::duration, requires = "wait")]
    pub survive: Option<std::time::Duration>,
    /// Also write the answer to a file (repeatable)
    ///
    /// Such as junit=deploy.xml or sarif=deploy.sarif. It has the findings that bear on the question, and no others.
    #[arg(long = "report", value_name = "FORMAT=PATH", value_parser = crate::output::parse_report_file, hide_short_help = true)]
    pub reports: Vec<crate::Wanted>,
    /// How the answer is written.
    #[command(flatten)]
    pub output: WhyOutput,
}

/// How the answer of `why` is written.
#[derive(Clone, Debug, Args)]
#[command(next_help_heading = "Output options")]
#[doc(hidden)]
pub struct WhyOutput {
    /// Format of the answer
    #[arg(
        short = 'o',
        long = "output",
        value_name = "FORMAT",
        default_value = "human"
    )]
    pub format: Format,
    /// Show each cause with all its evidence
    #[arg(short, long)]
    pub verbose: bool,
    /// When to use colour
    #[arg(
        long,
        value_name = "WHEN",
        default_value = "auto",
        env = "SWARM_DOCTOR_COLOR",
        hide_env = true
    )]
    pub color: When,
}
