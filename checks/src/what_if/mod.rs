//! Presents the [forecast](swarm_forecast) of a drain, a reboot or an upgrade as findings with remedies.
//!
//! Each [`Change`] has a list of hazards, the ways in which it can go wrong. A [`Prediction`] runs one hazard as a check.

mod data;
mod engine;
mod order;
mod services;

use std::borrow::Cow;
use swarm_catalogue::engine_version::EngineVersion;
use swarm_facts::swarm::Node;
use swarm_facts::{FactGroup, Gap, GapReason, Host, NodeId};
use swarm_forecast::{Forecast, Impact, Loss, Site};
use swarm_model::{
    CausalLinks, Check, CheckContext, CheckResult, Findings, Meta, Severity, Step, Subject,
};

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
    /// Parses the upgrade to a version such as `29.1`. Returns `None` if the text is not a version.
    pub fn upgrade(version: &str) -> Option<Self> {
        // A bare major version such as `29` means `29.0`.
        let with_minor = if version.contains('.') {
            version.to_owned()
        } else {
            format!("{version}.0")
        };
        let EngineVersion(major, minor, patch) =
            EngineVersion::parse(with_minor.trim_start_matches('v'))?;
        Some(Self::Upgrade(format!("{major}.{minor}.{patch}")))
    }

    /// The checks that predict what this change would break.
    pub fn predictions(&self) -> Vec<Prediction<'_>> {
        let hazards: &[&'static Hazard] = match self {
            Self::Drain(_) => &[
                &services::NO_NODE,
                &data::DATA,
                &services::IMAGE,
                &services::INTERRUPTION,
            ],
            Self::Reboot(_) => &[
                &engine::QUORUM,
                &engine::STAYS_DOWN,
                &services::CONTAINER,
                &services::NO_NODE,
                &data::DATA,
                &services::IMAGE,
                &services::INTERRUPTION,
            ],
            Self::Upgrade(_) => &[
                &engine::QUORUM,
                &engine::STAYS_DOWN,
                &engine::UPGRADE_BREAKS,
            ],
        };
        hazards
            .iter()
            .map(|hazard| Prediction {
                hazard,
                change: self,
            })
            .collect()
    }

    /// The steps that carry out the change, in a safe order. There are none while it is unknown what a drain would lose.
    pub fn steps(&self, ctx: &CheckContext<'_>) -> Vec<Step> {
        order::steps(self, ctx).unwrap_or_default()
    }

    /// What the change does to one node, in the form that the forecast takes. A reboot begins with a drain.
    fn plan<'a>(&self, node: &'a Node, ctx: &CheckContext<'a>) -> Vec<(Site<'a>, Impact)> {
        let drain = Impact::SetAvailability {
            node: node.id.clone(),
            to: "drain".into(),
        };
        let impacts = match self {
            Self::Drain(_) => vec![drain],
            Self::Reboot(_) => vec![drain, Impact::RestartEngine, Impact::Boot],
            Self::Upgrade(_) => vec![Impact::RestartEngine],
        };
        impacts
            .into_iter()
            .map(|impact| (Site::of_node(node, ctx), impact))
            .collect()
    }

    fn losses(&self, node: &Node, ctx: &CheckContext<'_>) -> Vec<Loss> {
        Forecast::new(&self.plan(node, ctx), ctx, &crate::BUILT_IN).losses
    }

    /// The nodes that the change takes out of service for a while.
    fn nodes<'a>(&self, ctx: &CheckContext<'a>) -> Result<Vec<&'a Node>, Gap> {
        let is_affected = |node: &&Node| match self {
            Self::Drain(id) | Self::Reboot(id) => node.id == *id,
            Self::Upgrade(_) => true,
        };
        let nodes = ctx.snapshot.nodes.get()?;
        Ok(nodes.iter().filter(is_affected).collect())
    }
}

fn examined_host<'a>(node: &Node, ctx: &CheckContext<'a>) -> Option<&'a Host> {
    ctx.snapshot
        .hosts
        .iter()
        .find(|host| host.own_id().as_ref() == Some(&node.id))
}

type Run = fn(&Prediction<'_>, &CheckContext<'_>, &mut Findings<'_>) -> CheckResult;

/// One way in which a change can go wrong.
struct Hazard {
    meta: Meta,
    run: Run,
}

/// Describes a hazard as a check. The three texts are its title, its message when it passes, and its explanation.
const fn meta(
    id: &'static str,
    severity: Severity,
    [title, healthy, explain]: [&'static str; 3],
) -> Meta {
    Meta {
        id: Cow::Borrowed(id),
        title: Cow::Borrowed(title),
        healthy: Cow::Borrowed(healthy),
        severity,
        explain: Cow::Borrowed(explain),
        needs: Cow::Borrowed(&[FactGroup::Nodes, FactGroup::Services, FactGroup::Tasks]),
        links: CausalLinks::NONE,
        caused_by: Cow::Borrowed(&[]),
        remaining: false,
    }
}

/// The checks of all changes.
pub fn metas() -> impl Iterator<Item = &'static Meta> {
    [
        &services::NO_NODE,
        &data::DATA,
        &services::IMAGE,
        &services::INTERRUPTION,
        &services::CONTAINER,
        &engine::QUORUM,
        &engine::STAYS_DOWN,
        &engine::UPGRADE_BREAKS,
    ]
    .into_iter()
    .map(|hazard| &hazard.meta)
}

/// A check of one change.
pub struct Prediction<'a> {
    hazard: &'static Hazard,
    change: &'a Change,
}

impl Check for Prediction<'_> {
    fn meta(&self) -> &Meta {
        &self.hazard.meta
    }

    fn judge(&self, ctx: &CheckContext<'_>, out: &mut Findings<'_>) {
        if let Err(Gap { source, why }) = (self.hazard.run)(self, ctx, out) {
            // Other checks are skipped if a fact does not apply, as on a worker. A prediction has to be inconclusive instead.
            let why = match why {
                GapReason::NotApplicable { reason } => {
                    out.wants(swarm_model::Look::Manager);
                    GapReason::Undecidable { what: reason }
                }
                why if why.is_inconclusive() => why,
                why => GapReason::Undecidable {
                    what: why.to_string(),
                },
            };
            out.inconclusive(Subject::Cluster, Gap { source, why });
        }
    }
}
