//! Arguments of `show` and `mcp`.

use super::{Fleet, Source, When};
use clap::{Args, ValueEnum};
use std::path::PathBuf;

/// What is examined: this node, all nodes, or bundles.
#[derive(Clone, Debug, Default, Args)]
pub struct Scope {
    /// Where facts are collected from.
    #[command(flatten)]
    pub source: Source,
    /// Which other nodes are examined.
    #[command(flatten)]
    pub fleet: Fleet,
    /// Answer from a bundle instead (repeatable)
    #[arg(long, value_name = "PATH", conflicts_with_all = ["host", "context", "root", "all_nodes"], help_heading = "Source options")]
    pub bundle: Vec<PathBuf>,
}

/// Arguments of `show`.
#[derive(Clone, Debug, Args)]
pub struct Show {
    /// Service, stack, node, network or volume
    ///
    /// `web` is enough for shop_web, and `volume/db` says which kind is meant. Without a name it lists the nodes and services.
    pub name: Option<String>,
    /// Format
    #[arg(
        short = 'o',
        long = "output",
        value_name = "FORMAT",
        default_value = "table"
    )]
    pub format: SheetFormat,
    /// When to use colour
    #[arg(
        long,
        value_name = "WHEN",
        default_value = "auto",
        env = "SWARM_DOCTOR_COLOR",
        hide_env = true
    )]
    pub color: When,
    /// What is examined.
    #[command(flatten)]
    pub scope: Scope,
}

/// How `show` writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum SheetFormat {
    /// Text for people
    Table,
    /// JSON; `swarm-doctor schema show` prints its schema
    Json,
    /// Markdown for a chat or a forum
    Markdown,
}
