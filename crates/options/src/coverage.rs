//! Options that say what a run has to see before it may pass.

use clap::Args;
use clap::builder::BoolishValueParser;

/// What a run has to see before it may pass.
#[derive(Clone, Copy, Debug, Default, Args)]
#[command(next_help_heading = "Gate options")]
pub struct Coverage {
    /// Ask only a manager's API; needs no root
    ///
    /// For deploy credentials: the docker group, a mounted socket, ssh://, TLS or a tunnel. Ports, firewalls and the files of the nodes are not examined.
    #[arg(long, conflicts_with_all = ["bundle", "root"])]
    pub api_only: bool,
    /// Exit with 3 if the engine is in no swarm
    #[arg(long, overrides_with = "require_swarm", env = "SWARM_DOCTOR_REQUIRE_SWARM", hide_env = true, value_parser = BoolishValueParser::new())]
    pub require_swarm: bool,
}
