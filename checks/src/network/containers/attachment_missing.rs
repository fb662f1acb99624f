use swarm_catalogue::engine_version::EngineVersion;
use swarm_catalogue::{ErrorClass, has_error};
use swarm_facts::service::{Service, Task};
use swarm_facts::swarm::Node;
use swarm_facts::{Host, Sourced};
use swarm_model::networks::address_demand::Demand;
use swarm_model::placement::satisfies_constraints;
use swarm_model::tasks::task_slots::wanted_slots;
use swarm_model::{
    CheckContext, CheckResult, Confidence, Evidence, Finding, Findings, Remedy, Subject, freshness,
};

check! {
    /// A task is rejected without a network attachment, although the network has free addresses.
    ///
    /// ## Why it matters
    /// The node reports "node is missing network attachments, ip addresses may be exhausted", which names a lack of
    /// addresses as one possible reason. If the network has free addresses, the cause is different: engines before 24
    /// lose the attachment when a service reserves generic resources, nodes with different versions disagree about
    /// attachments, and the leader may count addresses of removed tasks as used.
    ///
    /// ## How to fix it
    /// If the service reserves generic resources: upgrade the engines, or replace the reservation by a node label and a
    /// placement constraint. Otherwise upgrade all nodes to one version, and restart the engine of the leader: the next
    /// leader counts the addresses again.
    ///
    /// ## When it is wrong
    /// If containers outside of services (`docker run --network`) use the addresses.
    ///
    /// Source: moby `daemon/cluster/executor/container/executor.go`; swarmkit `manager/allocator/network.go`; moby#44378;
    /// docker/for-linux#1201.
    "network/attachment-missing": Error, "a task gets no network attachment although addresses are free";
    healthy "every task gets its network attachments";
    needs Networks, Services, Tasks, Nodes;
    shows Attachment;
    it measures;
    for each Host: run
}

/// The first engine release that keeps the attachments of tasks with generic resources.
const FIXED_IN_MAJOR: u16 = 24;

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let networks = host.networks.get()?;
    let services = ctx.snapshot.services.get()?;
    let tasks = ctx.snapshot.tasks.get()?;
    let nodes = ctx.snapshot.nodes.get()?;

    for service in services.iter() {
        let Some(task) = find_rejected_task(service, nodes, ctx) else {
            continue;
        };

        // A `Demand` compares the addresses that a network's services need with the size of its subnets.
        let demands: Vec<_> = networks
            .iter()
            .filter(|network| network.driver == "overlay")
            .filter_map(|network| Demand::of(network, services, nodes.len() as u64))
            .filter(|demand| demand.services.iter().any(|user| user.id == service.id))
            .collect();
        // Other checks cover networks that are full or whose size is unknown.
        if demands.is_empty() || demands.iter().any(|demand| demand.is_full()) {
            continue;
        }

        let node = task
            .node
            .as_ref()
            .and_then(|id| nodes.iter().find(|node| node.id == *id));
        let reason = Reason::of(service, nodes);
        let summary = summarize(service, task, node, &reason);
        let shown = format!("task {} is {}: {}", task.id, task.state, task.error);
        let finding = out.report(service, summary, Evidence::value(tasks, shown));

        for demand in &demands {
            finding.also_affects(Subject::Network(demand.network.name.clone()));
            let config = format!(
                "{}: IPAM.Config has Subnet {}; {}",
                demand.network.name,
                demand.network.subnets.join(", "),
                demand.describe()
            );
            finding.with(Evidence::value(networks, config));
        }
        if let Some(node) = node {
            finding.also_affects(node);
        }

        add_reason(finding, &reason, service, services, nodes);
        finding.remedy(remedy(host, service, &reason));
    }
    Ok(())
}

fn add_reason(
    finding: &mut Finding,
    reason: &Reason,
    service: &Service,
    services: &Sourced<Vec<Service>>,
    nodes: &Sourced<Vec<Node>>,
) {
    match reason {
        Reason::GenericResources { kinds, engines } => {
            let shown = format!(
                "{} reserves the generic resource {}",
                service.name,
                kinds.join(", ")
            );
            finding.with(Evidence::value(services, shown));
            finding.with(Evidence::value(
                nodes,
                format!("engines: {}", engines.join(", ")),
            ));
        }
        Reason::MixedVersions(engines) => {
            finding.with(Evidence::value(
                nodes,
                format!("engines: {}", engines.join(", ")),
            ));
            finding.confidence(Confidence::Medium);
        }
        Reason::Unknown => {
            finding.confidence(Confidence::Medium);
        }
    }
}

/// Finds a task that was recently rejected for lack of an attachment. Slots that run a task again have recovered and are ignored.
fn find_rejected_task<'a>(
    service: &'a Service,
    nodes: &[Node],
    ctx: &'a CheckContext<'_>,
) -> Option<&'a Task> {
    let rejected: Vec<&Task> = wanted_slots(service, ctx)
        .into_iter()
        .flat_map(|slot| slot.refused(ctx))
        .filter(|task| ctx.age_of(task.since) <= freshness::RETRIED)
        .collect();

    // An error that names the attachment is preferred. An old engine may blame the task's constraints instead.
    if let Some(task) = rejected.iter().find(|task| lacks_address(task)) {
        return Some(task);
    }
    rejected
        .into_iter()
        .find(|task| is_evicted_by_bug(task, service, nodes))
}

/// Whether the task's error says that it got no address or no network attachment.
fn lacks_address(task: &Task) -> bool {
    has_error(ErrorClass::NoAddress, &task.error)
}

fn summarize(service: &Service, task: &Task, node: Option<&Node>, reason: &Reason) -> String {
    let place = node
        .map(|node| format!(" on {}", node.name))
        .unwrap_or_default();
    if lacks_address(task) {
        format!(
            "tasks of {} are rejected{place} without a network attachment, although addresses are free{}",
            service.name,
            reason.describe()
        )
    } else {
        format!(
            "tasks of {} are rejected{place} despite matching constraints because engines before {FIXED_IN_MAJOR} have a bug with generic resources",
            service.name
        )
    }
}

/// Whether a manager rejected the task from a node that fits it. Adding an attachment updates the node, and the constraint
/// enforcer of old engines then wrongly concludes that the task's generic resources are missing (swarmkit#3082).
fn is_evicted_by_bug(task: &Task, service: &Service, nodes: &[Node]) -> bool {
    let fits = |node: &Node| {
        task.node.as_ref() == Some(&node.id)
            && satisfies_constraints(&service.placement.constraints, node)
    };
    task.error
        .contains("assigned node no longer meets constraints")
        && nodes.iter().any(fits)
        && matches!(Reason::of(service, nodes), Reason::GenericResources { .. })
}

/// Why a task gets no attachment.
enum Reason {
    /// The service reserves generic resources, and some engine is older than [`FIXED_IN_MAJOR`].
    GenericResources {
        kinds: Vec<String>,
        engines: Vec<String>,
    },
    /// The nodes have different major versions. Workers count too: a new engine expects attachments that an old leader does not
    /// allocate (moby#39198).
    MixedVersions(Vec<String>),
    Unknown,
}

impl Reason {
    fn of(service: &Service, nodes: &[Node]) -> Self {
        let mut engines: Vec<String> = nodes.iter().map(|node| node.engine.clone()).collect();
        engines.sort();
        engines.dedup();

        let has_affected_engine = engines
            .iter()
            .any(|engine| major_version(engine).is_some_and(|major| major < FIXED_IN_MAJOR));
        if has_affected_engine && !service.reserved_kinds.is_empty() {
            return Self::GenericResources {
                kinds: service.reserved_kinds.keys().cloned().collect(),
                engines,
            };
        }

        let mut majors: Vec<_> = engines
            .iter()
            .filter_map(|engine| major_version(engine))
            .collect();
        majors.dedup();
        if majors.len() > 1 {
            Self::MixedVersions(engines)
        } else {
            Self::Unknown
        }
    }

    fn describe(&self) -> String {
        match self {
            Self::GenericResources { kinds, .. } => {
                format!(
                    ": engines before {FIXED_IN_MAJOR} lose it with generic resources ({})",
                    kinds.join(", ")
                )
            }
            Self::MixedVersions(engines) => {
                format!(
                    ": the engines have different versions ({})",
                    engines.join(", ")
                )
            }
            Self::Unknown => String::new(),
        }
    }
}

fn major_version(version: &str) -> Option<u16> {
    EngineVersion::parse(version).map(|EngineVersion(major, ..)| major)
}

fn remedy(host: &Host, service: &Service, reason: &Reason) -> Remedy {
    match reason {
        Reason::GenericResources { kinds, .. } => {
            let kind = kinds.first().map(String::as_str).unwrap_or("KIND");
            remedy!(
                "network/replace-generic-resource",
                host,
                service = service.name,
                fixed = FIXED_IN_MAJOR,
                kind,
            )
        }
        Reason::MixedVersions(_) | Reason::Unknown => {
            remedy!("network/recount-addresses", host, service = service.name)
        }
    }
}
