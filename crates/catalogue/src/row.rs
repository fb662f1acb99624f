//! One known error. `docs/rules/errors.md` describes its fields.

use super::{ErrorClass, ErrorSource, Pattern};
use crate::{Command, Effect, Severity};
use serde::Deserialize;
use swarm_rows::Text;

/// A known error.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub struct Row {
    /// `PLACE/NAME`, such as `task-start/my-error`.
    pub id: String,
    /// One of these has to match.
    pub patterns: Vec<Pattern>,
    /// All of these have to match, too.
    pub also: Vec<Pattern>,
    /// None of these may match.
    pub unless: Vec<Pattern>,
    /// These only fill placeholders.
    pub values: Vec<Pattern>,
    /// The row applies only in this circumstance.
    pub when: Option<When>,
    /// The rows that this one replaces in that circumstance. Empty means any row.
    pub instead_of: Vec<String>,
    /// The programs that log this error, by [`swarm_facts::app::Program::name`].
    pub programs: Vec<String>,
    /// The error is over once a later line matches one of these.
    pub over: Vec<Pattern>,
    /// The class by which checks recognize the error.
    pub kind: Option<ErrorClass>,
    /// The check that judges the text.
    pub check: Option<String>,
    /// The name of the condition that the error shows to be broken.
    pub condition: Option<String>,
    /// Whether other causes produce the same message.
    pub ambiguous: bool,
    /// Whether the message only says that something failed. The commands then lead to the message with the reason.
    pub pointer: bool,
    /// Whether the cause rests on facts that a pasted text lacks, so that `explain` must not use the row.
    pub checks_only: bool,
    /// The severity, unless a check decides it. The default is an error.
    pub severity: Option<Severity>,
    /// The cause, as a clause.
    pub cause: String,
    /// The title of the remedy.
    pub title: String,
    /// The instructions for the user.
    pub remedy: String,
    /// Where to apply the remedy.
    pub on: Node,
    /// What the remedy does to the swarm.
    pub effect: Effect,
    pub commands: Vec<Command>,
    /// Whether the row comes from a user's file.
    #[serde(skip)]
    pub is_own: bool,
    /// The advice that `explain` gives instead, if the remedy can lose membership, state or data.
    pub harmless: Option<Harmless>,
    /// The line that the remedy adds at the top of the configuration, if the service has one config.
    pub config_line: Option<String>,
    /// The possible causes, the most common first. They take the place of a remedy.
    #[serde(rename = "meaning")]
    pub meanings: Vec<Meaning>,
    /// Where the wording of the message comes from.
    pub source: String,
    /// Texts that must select this row.
    pub samples: Vec<String>,
    /// Similar texts that must not select it.
    pub counter_samples: Vec<String>,
}

/// The part of a remedy for which a pasted text is reason enough.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Harmless {
    pub remedy: String,
    #[serde(default)]
    pub commands: Vec<Command>,
}

/// One of several meanings of a text.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Meaning {
    /// The cause, as a sentence.
    pub cause: String,
    /// Commands that show whether this is the cause.
    pub commands: Vec<Command>,
    /// The fix for this cause, as a sentence.
    pub remedy: Option<String>,
    /// This meaning is listed first if any line of the text matches the pattern.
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
    /// The place that the row's ID names, if it is a valid one.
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

    /// Whether an `unless` pattern matches the text.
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
