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
    /// Maximum age of a report before the checks run again
    #[arg(long, value_name = "DURATION", default_value = "30s", value_parser = values::duration, help_heading = "Server options")]
    pub fresh: Duration,
    /// Also request the start page of each site
    ///
    /// The sites are those in the routes of the proxies. One that a request would wake, or that has a login or a rate limit, is left out.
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
