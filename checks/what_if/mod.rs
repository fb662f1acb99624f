//! What a planned change would break: draining a node, rebooting it, upgrading the engines.

mod engine;
mod order;
mod schedule;
mod services;

use crate::model::engine_version::EngineVersion;
use crate::{Check, Finding, Findings, Judged, Meta, Role, Severity, Step, Subject, View};
use facts::swarm::Node;
use facts::{Gap, Need, NodeId, Why};

/// A change that is planned.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    /// `docker node update --availability drain`.
    Drain(NodeId),
    /// The node goes down and comes back.
    Reboot(NodeId),
    /// Each engine gets this version, one after the other.
    Upgrade(String),
}

impl Change {
    /// The upgrade to a version such as `29.1`; `None` if the text is no version.
    pub fn upgrade(version: &str) -> Option<Self> {
        let whole = if version.contains('.') { version.to_owned() } else { format!("{version}.0") };
        let EngineVersion(major, minor, patch) = EngineVersion::parse(whole.trim_start_matches('v'))?;
        Some(Self::Upgrade(format!("{major}.{minor}.{patch}")))
    }

    /// The checks of what it would break. `now` are the findings of a run before it.
    pub fn predictions<'a>(&'a self, now: &'a [Finding]) -> Vec<Prediction<'a>> {
        let kinds: &[&Kind] = match self {
            Self::Drain(_) => &[&services::NO_NODE, &services::DATA, &services::GAP],
            Self::Reboot(_) => {
                &[&engine::QUORUM, &engine::STAYS_DOWN, &services::NO_NODE, &services::DATA, &services::GAP]
            }
            Self::Upgrade(_) => &[&engine::QUORUM, &engine::STAYS_DOWN, &engine::BREAKS],
        };
        kinds.iter().map(|kind| Prediction { meta: kind.meta(), run: kind.run, change: self, now }).collect()
    }

    /// The steps that carry it out, in the safe order.
    pub fn steps(&self, view: &View<'_>) -> Vec<Step> {
        order::steps(self, view).unwrap_or_default()
    }

    /// The nodes that it takes away for a while.
    fn nodes<'a>(&self, view: &View<'a>) -> Result<Vec<&'a Node>, Gap> {
        let is_meant = |node: &&Node| match self {
            Self::Drain(id) | Self::Reboot(id) => node.id == *id,
            Self::Upgrade(_) => true,
        };
        Ok(view.snapshot.nodes.get()?.value.iter().filter(is_meant).collect())
    }
}

type Run = fn(&Prediction<'_>, &View<'_>, &mut Findings<'_>) -> Judged;

/// One way in which a change can go wrong.
struct Kind {
    id: &'static str,
    severity: Severity,
    title: &'static str,
    healthy: &'static str,
    run: Run,
}

impl Kind {
    fn meta(&self) -> Meta {
        Meta {
            id: self.id.into(),
            title: self.title.into(),
            healthy: self.healthy.into(),
            severity: self.severity,
            explain: self.title.into(),
            needs: [Need::Nodes, Need::Services, Need::Tasks].as_slice().into(),
            role: Role::NONE,
            caused_by: Vec::new().into(),
            remaining: false,
        }
    }
}

/// A check of one change.
pub struct Prediction<'a> {
    meta: Meta,
    run: Run,
    change: &'a Change,
    now: &'a [Finding],
}

impl Check for Prediction<'_> {
    fn meta(&self) -> &Meta {
        &self.meta
    }

    fn judge(&self, view: &View<'_>, out: &mut Findings<'_>) {
        if let Err(Gap { source, why }) = (self.run)(self, view, out) {
            // What does not apply to a worker is still not known.
            let why = if why.leaves_open() { why } else { Why::Undecidable { what: why.to_string() } };
            out.inconclusive(Subject::Cluster, Gap { source, why });
        }
    }
}
