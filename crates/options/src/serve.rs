//! Arguments of `serve`.

use super::{Fleet, Gate, Source, values};
use clap::Args;
use std::time::Duration;

/// Arguments of `serve`.
#[derive(Clone, Debug, Args)]
pub struct Serve {
    /// Where facts are collected from.
    #[command(flatten)]
    pub source: Source,
    /// Which other nodes are examined.
    #[command(flatten)]
    pub fleet: Fleet,
    /// Address and port to listen on
    ///
    /// The report describes the swarm in detail, so only this host can read it by default.
    #[arg(
        long,
        value_name = "ADDRESS:PORT",
        default_value = "127.0.0.1:9787",
        help_heading = "Server options"
    )]
    pub address: std::net::SocketAddr,
    /// Pause between two examinations
    ///
    /// A result that is older than three times this is answered with 503.
    #[arg(long, value_name = "DURATION", default_value = "30s", value_parser = values::duration, help_heading = "Server options")]
    pub fresh: Duration,
    /// Fail unless each site can be requested
    ///
    /// Sites are requested anyway. This also waits for a slow one at once, and overrides `requests = false` and a choice of checks.
    #[arg(long, help_heading = "Source options")]
    pub sites: bool,
    /// Where changes are sent.
    #[command(flatten)]
    pub notify: super::Notify,
    /// Where the state of notifications is kept.
    #[command(flatten)]
    pub receipts: super::Receipts,
    /// Which findings fail the run.
    #[command(flatten)]
    pub gate: Gate,
}
