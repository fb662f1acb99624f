//! `timeline`: what happened, as episodes with a start, an end, a cause and effects.
//!
//! `records` puts the logs, the events and the history of tasks on one clock, and `signs` picks the lines that matter. `absences`
//! and `outages` cover nodes, `elections` the leader, `changes` updates, and `tasks` failed or moved tasks.

mod absences;
mod asked;
mod changes;
mod clocks;
mod elections;
mod gossip;
mod holes;
mod outages;
mod period;
mod records;
mod signs;
mod tasks;

pub use asked::{DAY, window};

use period::Period;
use records::Records;
use schemars::JsonSchema;
use serde::Serialize;
use swarm_facts::{Fact, FactGroup, Snapshot, Timestamp};
use swarm_model::conditions::Condition;

/// The most lines of evidence of an episode.
const MAX_PROOFS: usize = 6;

/// The time that is asked about.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Window {
    /// Its start.
    pub since: Timestamp,
    /// Its end.
    pub until: Timestamp,
}

/// What happened in a window.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct Timeline {
    /// The time that it covers.
    #[serde(flatten)]
    pub window: Window,
    /// The nodes whose logs were read.
    pub nodes: Vec<String>,
    /// In the order of their starts.
    pub episodes: Vec<Episode>,
    /// What it cannot show.
    pub holes: Vec<TimelineGap>,
}

/// One thing that happened.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct Episode {
    /// Its kind.
    pub kind: Kind,
    /// The node or the service; empty for an election.
    pub subject: String,
    /// When it began.
    pub start: Timestamp,
    /// When it ended; `None` if no end was seen.
    pub end: Option<Timestamp>,
    /// What happened.
    pub what: String,
    /// The cause, if it is known.
    pub cause: Option<String>,
    /// What followed from it.
    pub effects: Vec<String>,
    /// The first records of it.
    pub evidence: Vec<EpisodeRecord>,
    /// The lowest condition that was broken, or may have been.
    #[serde(skip)]
    broken: Option<Condition>,
}

/// The kinds of episodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Kind {
    /// A host booted.
    Reboot,
    /// dockerd was down.
    Engine,
    /// A node had no contact with the managers.
    Heartbeat,
    /// Gossip lost a node.
    Gossip,
    /// The managers had no leader.
    Election,
    /// Tasks failed.
    Task,
    /// An update was rolled back or paused.
    Rollback,
    /// A service was updated.
    Update,
    /// A service was scaled.
    Scale,
    /// A node was drained.
    Drain,
}

/// A record of an episode.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct EpisodeRecord {
    /// Its time.
    pub at: Timestamp,
    /// The log or command that the record comes from.
    pub source: String,
    /// The text of the record.
    pub text: String,
}

/// Something that the timeline cannot show.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct TimelineGap {
    /// The node that it is about.
    pub node: Option<String>,
    /// What is missing. The time, if there is one, completes the sentence.
    pub what: String,
    /// The edge of the hole.
    pub at: Option<Timestamp>,
}

impl Kind {
    /// Whether it is a failure, and not something that was asked for.
    pub fn is_failure(self) -> bool {
        !matches!(self, Self::Update | Self::Scale | Self::Drain)
    }
}

impl Episode {
    fn new(kind: Kind, subject: &str, Period { start, end }: Period, what: String) -> Self {
        Self {
            kind,
            subject: subject.to_owned(),
            start,
            end,
            what,
            cause: None,
            effects: Vec::new(),
            evidence: Vec::new(),
            broken: None,
        }
    }

    fn with(mut self, proof: EpisodeRecord) -> Self {
        self.evidence.push(proof);
        self
    }

    /// Whether the model says that this condition fails with what was broken.
    fn breaks(&self, condition: Condition) -> bool {
        self.broken
            .is_some_and(|broken| condition.fails_with(broken))
    }

    fn texts_mut(&mut self) -> impl Iterator<Item = &mut String> {
        self.evidence
            .iter_mut()
            .map(|proof| &mut proof.text)
            .chain([&mut self.what])
            .chain(&mut self.cause)
            .chain(&mut self.effects)
    }

    fn period(&self) -> Period {
        Period {
            start: self.start,
            end: self.end,
        }
    }
}

/// The time up to which these nodes are known: when the last was examined, or where a copied log ends.
pub fn end_of(snapshots: &[&Snapshot]) -> Option<Timestamp> {
    let hosts = snapshots.iter().flat_map(|snapshot| &snapshot.hosts);
    hosts
        .map(|host| host.log.get().map_or(host.taken, |log| log.now(host.taken)))
        .max()
}

/// What [`Timeline::recent`] needs of a node: little enough to keep it for each node of a large swarm.
pub fn extract(snapshot: &Snapshot) -> Snapshot {
    use FactGroup::{
        Certificates, Clocks, Containers, EngineLog, Info, Nodes, Ping, Services, Tasks,
    };
    let mut extract = snapshot.clone();
    extract.keep(
        &[
            Certificates,
            Clocks,
            Containers,
            EngineLog,
            Info,
            Nodes,
            Ping,
            Services,
            Tasks,
        ]
        .into(),
    );
    for host in &mut extract.hosts {
        if let Fact::Seen(log) = &mut host.log {
            signs::thin_out(&mut log.value.lines);
        }
    }
    extract
}

impl Timeline {
    /// The episodes of these nodes that touch the window.
    pub fn of(snapshots: &[&Snapshot], window: Window) -> Self {
        let records = Records::new(snapshots);
        let absences = absences::find(&records);
        let mut episodes = outages::find(&absences, &records);
        episodes.extend(elections::find(&records, &episodes));
        episodes.extend(outages::find_unexplained_sessions(
            &absences, &episodes, &records,
        ));
        episodes.extend(changes::find(&records));
        tasks::add(&mut episodes, &records);

        episodes.retain(|episode| {
            episode.period().overlaps(Period {
                start: window.since,
                end: Some(window.until),
            })
        });
        episodes.sort_by_key(|episode| episode.start);

        let withheld = swarm_facts::hidden::withheld_on(snapshots);
        for episode in &mut episodes {
            episode.evidence.sort_by_key(|proof| proof.at);
            episode.evidence.truncate(MAX_PROOFS);
            for text in episode.texts_mut() {
                *text = withheld.mask(text);
            }
        }

        let read = records
            .histories
            .iter()
            .filter(|history| history.host.log.get().is_ok());
        let nodes = read.map(|history| history.name.clone()).collect();
        Self {
            window,
            nodes,
            episodes,
            holes: holes::find(&records, window),
        }
    }

    /// The last 24 hours, for the report of a run.
    pub fn recent(snapshots: &[&Snapshot]) -> Option<Self> {
        let until = end_of(snapshots)?;
        Some(Self::of(
            snapshots,
            Window {
                since: period::after(until, -DAY.as_secs()),
                until,
            },
        ))
    }
}
