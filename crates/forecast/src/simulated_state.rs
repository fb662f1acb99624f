//! The nodes and the services as they will be after a plan.

use super::{Impact, ServiceUpdate, Site};
use std::borrow::Cow;
use std::collections::BTreeMap;
use swarm_facts::service::{Service, Task};
use swarm_facts::swarm::{Node, NodeState};
use swarm_facts::{Availability, NodeId};
use swarm_model::CheckContext;
use swarm_model::placement::{has_to_run, satisfies_constraints};

/// A plan, with the facts before it and after it.
pub struct SimulatedState<'a> {
    /// The facts before the plan.
    pub(crate) ctx: &'a CheckContext<'a>,
    /// Each effect of the plan, with the machine that causes it.
    pub(crate) plan: &'a [(Site<'a>, Impact)],
    /// The nodes after the plan. A node that leaves and joins keeps its ID here, because it keeps its disks.
    pub(crate) nodes: Cow<'a, [Node]>,
    /// The services that the plan updates, by name.
    pub(crate) updated: BTreeMap<&'a str, Service>,
    /// The present services whose tasks the plan may stop or start.
    affected: Vec<&'a Service>,
}

/// Why a task stops.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum StopReason {
    /// Its service is updated. The restart policy does not apply then.
    Update,
    /// Its node no longer takes it.
    Eviction,
    /// dockerd or its swarm component stops under it.
    EngineRestart,
}

impl<'a> SimulatedState<'a> {
    pub fn new(plan: &'a [(Site<'a>, Impact)], ctx: &'a CheckContext<'a>) -> Self {
        let mut simulated = Self {
            ctx,
            plan,
            nodes: Cow::Borrowed(ctx.snapshot.nodes.items()),
            updated: BTreeMap::new(),
            affected: Vec::new(),
        };
        for (site, impact) in plan {
            simulated.apply(site, impact);
        }
        simulated.affected = simulated.find_affected();
        simulated
    }

    /// Each unscheduled service may have a label as its remedy, so a label must not make the forecast go through all tasks.
    fn find_affected(&self) -> Vec<&'a Service> {
        // The node list is copied only when the plan edits it.
        let changes_nodes = matches!(self.nodes, Cow::Owned(_));
        if !changes_nodes {
            let named = self.updated.keys().flat_map(|name| {
                let called = self.ctx.services_called(name);
                called.filter(move |service| service.name == *name)
            });
            return named.collect();
        }
        let only_labels = !self.has_impact(|it| {
            !matches!(
                it,
                Impact::LabelNode { .. } | Impact::UpdateService(_) | Impact::Configure
            )
        });
        let pairs = self
            .ctx
            .snapshot
            .nodes
            .items()
            .iter()
            .zip(self.nodes.iter());
        let relabelled =
            Vec::from_iter(pairs.filter(|(before, after)| before.labels != after.labels));

        let is_affected = |service: &&Service| {
            let fits = |node| satisfies_constraints(&service.placement.constraints, node);
            !only_labels
                || self.updated.contains_key(service.name.as_str())
                || (service.replicas != Some(0)
                    && relabelled
                        .iter()
                        .any(|(before, after)| fits(before) != fits(after)))
        };
        self.ctx
            .known_services()
            .iter()
            .filter(is_affected)
            .collect()
    }

    fn apply(&mut self, site: &Site<'_>, impact: &'a Impact) {
        let site_id = site.node.map(|node| &node.id);
        match impact {
            Impact::UpdateService(update) => {
                if let Some(present) = self.present_service(&update.service)
                    && let Some(after) = update.applied_to(self.service_after(present))
                {
                    self.updated.insert(&update.service, after);
                }
            }
            Impact::SetAvailability { node, to } => {
                self.edit_node(Some(node), |node| node.availability = to.clone().into())
            }
            Impact::LabelNode { node, label, value } => self.edit_node(Some(node), |node| {
                match value {
                    Some(value) => node.labels.insert(label.clone(), value.clone()),
                    None => node.labels.remove(label),
                };
            }),
            Impact::Demote(node) => self.edit_node(Some(node), |node| node.wants_manager = false),
            Impact::Promote(node) => self.edit_node(Some(node), |node| node.wants_manager = true),
            // If the plan also joins, the old entry stands for the rejoined node, so it must stay up.
            Impact::RemoveNode(node)
                if !self.has_impact(|other| matches!(other, Impact::Join { .. })) =>
            {
                self.edit_node(Some(node), |node| node.state = NodeState::Down);
            }
            Impact::Leave => self.edit_node(site_id, |node| node.state = NodeState::Down),
            // A node that is down is assumed to come back with its engine.
            Impact::RestartEngine => self.edit_node(site_id, |node| node.state = NodeState::Ready),
            Impact::Join { availability } => self.edit_node(site_id, |node| {
                node.state = NodeState::Ready;
                node.availability = availability.clone().into();
                node.wants_manager = site.is_manager();
            }),
            // Moving the only manager to a new address brings its workers back.
            Impact::Move => {
                for node in self.nodes.to_mut() {
                    node.state = NodeState::Ready;
                }
            }
            Impact::Configure
            | Impact::EditManagedFile { .. }
            | Impact::WriteDaemonJson(_)
            | Impact::RemoveLiveRestoreFlag
            | Impact::EditFirewall(_)
            | Impact::RestoreNat
            | Impact::OverrideSetting { .. }
            | Impact::HideState { .. }
            | Impact::StopOrphan { .. }
            | Impact::StopUnit(_)
            | Impact::EnableForwarding
            | Impact::ReloadEngine
            | Impact::AddAddress { .. }
            | Impact::RemoveAddress
            | Impact::UseStateFrom(_)
            | Impact::StartEngine
            | Impact::ResumeContainer(_)
            | Impact::DisableForwarding
            | Impact::AwaitTask(_)
            | Impact::ResumeUpdate(_)
            | Impact::Reschedule { .. }
            | Impact::LeaveVolume { .. }
            | Impact::ForgetDefaultAddress(_)
            | Impact::CreateIngress
            | Impact::CorrectOption
            | Impact::ClosePorts(_)
            | Impact::StartWithFlag { .. }
            | Impact::Boot
            | Impact::Lock
            | Impact::Unlock
            | Impact::StartContainers
            | Impact::StopContainer(_)
            | Impact::WakeContainer(_)
            | Impact::RepeatWork(_)
            | Impact::ResumeTasks
            | Impact::PublishAgain(_)
            | Impact::PullOtherImage(_)
            | Impact::PullUnknownImage { .. }
            | Impact::LimitedRestart(_)
            | Impact::RemoveNode(_)
            | Impact::HandOver
            | Impact::ForceCluster(_)
            | Impact::ReplaceState
            | Impact::Repeat { .. }
            | Impact::Unknown(_) => {}
        }
    }

    /// Does nothing to the nodes if `id` is `None`, which is the case for a machine without an entry in the node list.
    fn edit_node(&mut self, id: Option<&NodeId>, edit: impl FnOnce(&mut Node)) {
        if let Some(node) = self
            .nodes
            .to_mut()
            .iter_mut()
            .find(|node| Some(&node.id) == id)
        {
            edit(node);
        }
    }

    pub(crate) fn has_impact(&self, is_wanted: impl Fn(&Impact) -> bool) -> bool {
        self.plan.iter().any(|(_, impact)| is_wanted(impact))
    }

    pub(crate) fn impacts_on(&self, site: &Site<'_>) -> impl Iterator<Item = &'a Impact> {
        self.plan
            .iter()
            .filter(|(other, _)| other.name == site.name)
            .map(|(_, impact)| impact)
    }

    pub(crate) fn has_impact_on(&self, site: &Site<'_>, wanted: &Impact) -> bool {
        self.impacts_on(site).any(|impact| impact == wanted)
    }

    /// The machines with such an impact, each once.
    pub(crate) fn sites_with(&self, is_wanted: impl Fn(&Impact) -> bool) -> Vec<&'a Site<'a>> {
        let mut sites: Vec<&Site<'_>> = Vec::new();
        for (site, impact) in self.plan {
            if is_wanted(impact) && sites.iter().all(|known| known.name != site.name) {
                sites.push(site);
            }
        }
        sites
    }

    /// The machines on which a running dockerd is restarted.
    pub(crate) fn restarted_sites(&self) -> Vec<&'a Site<'a>> {
        let mut sites = self.sites_with(|impact| *impact == Impact::RestartEngine);
        sites.retain(|site| !site.is_engine_down());
        sites
    }

    /// The machines on which all tasks stop.
    pub(crate) fn emptied_sites(&self) -> Vec<&'a Site<'a>> {
        let mut sites = self.sites_with(|impact| {
            matches!(
                impact,
                Impact::RestartEngine | Impact::Leave | Impact::ForceCluster(_)
            )
        });
        sites.retain(|site| !site.is_engine_down());
        sites
    }

    pub(crate) fn updates(&self) -> impl Iterator<Item = &'a ServiceUpdate> {
        self.plan.iter().filter_map(|(_, impact)| match impact {
            Impact::UpdateService(update) => Some(update),
            _ => None,
        })
    }

    pub(crate) fn replaces_tasks_of(&self, service: &str) -> bool {
        self.updates()
            .any(|update| update.service == service && update.replaces_tasks)
    }

    /// The service of this name, as it is before the plan.
    pub(crate) fn present_service(&self, name: &str) -> Option<&'a Service> {
        self.ctx.service_named(name)
    }

    pub(crate) fn service_after<'s>(&'s self, service: &'s Service) -> &'s Service {
        self.updated.get(service.name.as_str()).unwrap_or(service)
    }

    /// The node of a task, as it is before the plan.
    pub(crate) fn node_of(&self, task: &Task) -> Option<&'a Node> {
        self.ctx.node(task.node.as_ref()?).ok()?
    }

    pub(crate) fn node_after(&self, id: &NodeId) -> Option<&Node> {
        self.nodes.iter().find(|node| node.id == *id)
    }

    /// The present services whose tasks the plan may stop or start.
    pub(crate) fn affected_services(&self) -> impl Iterator<Item = &'a Service> {
        self.affected.iter().copied()
    }

    /// The nodes that can get a task of the service afterwards.
    pub(crate) fn eligible_nodes(&self, service: &Service) -> Vec<&Node> {
        self.nodes
            .iter()
            .filter(|node| has_to_run(self.service_after(service), node))
            .collect()
    }

    /// Why the plan stops a task, if it does.
    pub(crate) fn stop_reason(&self, task: &Task, service: &Service) -> Option<StopReason> {
        let id = task.node.as_ref()?;
        let node_before = self.ctx.node(id).ok()??;
        let node_after = self.node_after(id)?;
        let still_fits = satisfies_constraints(
            &self.service_after(service).placement.constraints,
            node_after,
        );

        // Any update resumes one that was paused, and so replaces the tasks of older versions.
        let is_outdated = task.unplaced_template != service.unplaced_template;
        if self.updated.contains_key(service.name.as_str())
            && (self.replaces_tasks_of(&service.name) || is_outdated || !still_fits)
        {
            return Some(StopReason::Update);
        }

        let was_kept = keeps_tasks(node_before)
            && satisfies_constraints(&service.placement.constraints, node_before);
        let is_kept = keeps_tasks(node_after) && still_fits;
        // Only a change of the node is an eviction, and only if the node would have kept the task without the plan.
        if node_after != node_before && was_kept && !is_kept {
            return Some(StopReason::Eviction);
        }

        let is_emptied = self
            .emptied_sites()
            .iter()
            .any(|site| site.node.is_some_and(|node| node.id == *id));
        is_emptied.then_some(StopReason::EngineRestart)
    }
}

fn keeps_tasks(node: &Node) -> bool {
    node.availability != Availability::Drain && node.state != NodeState::Down
}
