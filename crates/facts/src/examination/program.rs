//! External programs that the user has installed as checks, and their results.

use crate::GapReason;
use crate::{FactGroup, Host, Snapshot};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

/// A program that ran as a check.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ProgramRun {
    /// The id of the check.
    pub check: String,
    /// How it ended.
    pub end: ProgramEnd,
}

/// How a program ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "kind", rename_all = "kebab-case")]
pub enum ProgramEnd {
    /// It exited.
    Exited {
        /// The exit status, from 0 to 255.
        status: i32,
        /// What it wrote to standard output.
        output: String,
        /// What it wrote to standard error.
        errors: String,
    },
    /// It was not started, or it was killed.
    Failed {
        /// The reason.
        why: GapReason,
    },
}

/// The prefix of the names of host facts.
pub const HOST: &str = "host.";

/// A program that is a check.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Program {
    /// The id of the check.
    pub check: String,
    /// The file that declares it.
    pub file: PathBuf,
    /// The program and its arguments. A relative path begins at the folder of the file.
    pub command: Vec<String>,
    /// The facts it reads, such as `services` or `host.disk`.
    pub facts: Vec<String>,
    /// The user that it runs as; `nobody` without one.
    pub user: Option<String>,
    /// How long it may run.
    pub timeout: Duration,
}

impl Program {
    /// The facts that a program may read, each with the kind of artifact it comes from.
    pub fn readable() -> impl Iterator<Item = (String, FactGroup)> {
        let swarm_facts = Snapshot::FACTS
            .iter()
            .map(|(name, group)| ((*name).to_owned(), *group));
        let host_facts = Host::FACTS
            .iter()
            .map(|(name, group)| (format!("{HOST}{name}"), *group));
        swarm_facts.chain(host_facts)
    }

    /// The kinds of artifacts that it reads.
    pub fn needs(&self) -> BTreeSet<FactGroup> {
        Self::readable()
            .filter(|(name, _)| self.facts.contains(name))
            .map(|(_, group)| group)
            .collect()
    }
}
