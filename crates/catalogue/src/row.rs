//! One known error. `docs/rules/errors.md` describes its fields.

use super::{ErrorSource, Kind, Pattern};
use crate::{Command, Effect, Severity};
use serde::Deserialize;
use swarm_rows::Text;

/// A known error.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub struct Row {
    /// The name of its place, a slash, and its own name.
    pub id: String,
    /// One of these has to match.
    pub patterns: Vec<Pattern>,
    /// All of these have to match, too.
    pub also: Vec<Pattern>,
    /// None of these may match.
    pub unless: Vec<Pattern>,
    /// These only fill placeholders.
    pub values: Vec<Pattern>,
    /// It counts only in this circumstance.
    pub when: Option<When>,
    /// The rows that it replaces then; empty for any.
    pub instead_of: Vec<String>,
    /// The programs that write it, by [`swarm_facts::app::Program::name`].
    pub programs: Vec<String>,
    /// A later line that matches one of these ends it.
    pub over: Vec<Pattern>,
    /// What checks do with it, besides showing it.
    pub kind: Option<Kind>,
    /// The check that judges the text.
    pub check: Option<String>,
    /// The name of the condition that it shows broken.
    pub condition: Option<String>,
    /// Other causes have the same words.
    pub ambiguous: bool,
    /// It shows only that something failed, and its commands lead to the text with the reason.
    pub pointer: bool,
    /// Its cause rests on facts that a check has and a pasted text lacks, so `explain` does not use it.
    pub checks_only: bool,
    /// How bad it is, where no check decides that; an error unless it is set.
    pub severity: Option<Severity>,
    /// The cause, as a clause.
    pub cause: String,
    /// The title of the remedy.
    pub title: String,
    /// What to do.
    pub remedy: String,
    /// Where to do it.
    pub on: Node,
    /// What the remedy does to the swarm.
    pub effect: Effect,
    /// The commands for it.
    pub commands: Vec<Command>,
    /// Whether it is from a file of the user.
    #[serde(skip)]
    pub is_own: bool,
    /// Where the remedy can lose membership, state or data: what `explain` advises instead.
    pub harmless: Option<Harmless>,
    /// The line that the remedy writes at the top of the configuration, where the service has one config.
    pub config_line: Option<String>,
    /// Instead of a remedy: what it can mean, the most common first.
    #[serde(rename = "meaning")]
    pub meanings: Vec<Meaning>,
    /// Where its words are from.
    pub source: String,
    /// Texts that select it.
    pub samples: Vec<String>,
    /// Similar texts that do not.
    pub counter_samples: Vec<String>,
}

/// The part of a remedy for which a pasted text is reason enough.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Harmless {
    /// What to do.
    pub remedy: String,
    /// The commands for it.
    #[serde(default)]
    pub commands: Vec<Command>,
}

/// One of several meanings of a text.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Meaning {
    /// The cause, as a sentence.
    pub cause: String,
    /// What shows whether it is this one.
    pub commands: Vec<Command>,
    /// What to do then, as a sentence.
    pub remedy: Option<String>,
    /// It comes first if any line of the text matches this.
    pub shown_by: Option<Pattern>,
}

/// Where a remedy is applied.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Node {
    /// On the node with the error.
    #[default]
    Node,
    /// On a manager.
    Manager,
}

/// A circumstance that a check knows from other facts, and in which a text means something else.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum When {
    /// The same task runs on another node.
    RunsElsewhere,
    /// The engine is a snap.
    Snap,
    /// The service names another device for its volume than the error does.
    OtherDevice,
    /// The name of the image has neither a registry nor an owner.
    OfficialName,
    /// The image names a registry on localhost.
    LocalRegistry,
    /// The address in the text is a public one.
    PublicAddress,
    /// The manager has the address of the VM of Docker Desktop.
    DockerDesktop,
    /// The address of the manager is one of this host.
    OwnAddress,
    /// The manager is on the same link, and has answered ARP.
    NeighbourAnswers,
    /// dockerd reaches the manager through a proxy.
    Proxy,
    /// A pasted list of nodes has the name as Ready, too.
    ListedTwice,
}

impl Row {
    /// Where its text occurs; `None` where its id names no place.
    pub fn place(&self) -> Option<ErrorSource> {
        let (name, _) = self.id.split_once('/')?;
        ErrorSource::ALL
            .iter()
            .copied()
            .find(|place| place.name() == name)
    }

    pub(super) fn matches(&self, text: &Text) -> bool {
        swarm_rows::selects(text, &self.patterns, &self.also, &self.unless)
    }

    /// Whether a text has what rules the row out.
    pub fn excludes(&self, text: &str) -> bool {
        let text = Text::of(text);
        self.unless.iter().any(|pattern| pattern.is_in(&text))
    }

    /// Whether a later line shows that the error is over.
    pub fn is_ended_by(&self, line: &str) -> bool {
        let text = Text::of(line);
        self.over.iter().any(|pattern| pattern.is_in(&text))
    }
}
