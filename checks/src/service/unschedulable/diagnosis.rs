//! Finds the requirement of a service that no node meets, and the steps that resolve it.

mod constraints;
mod reservations;

use swarm_catalogue::{ErrorClass, first_sign};
use swarm_facts::service::{PublishedPort, Service, Task};
use swarm_facts::swarm::Node;
use swarm_facts::{Availability, NodeName};
use swarm_model::phrase::join_names;
use swarm_model::placement::{
    accepts_tasks, closed_because, fits_platform, satisfies_constraints, share_host_port,
};
use swarm_model::port_option::{free_port, published_port_numbers};
use swarm_model::remedies::host_mode::publish_in_host_mode;
use swarm_model::remedies::remove_service::save_and_remove;
use swarm_model::remedy::shell_quote;
use swarm_model::{Change, Remedy, Risk, ServiceChange, Step, Target};

/// The scheduler's filters that a pending task can name in its error.
const FILTERS: [ErrorClass; 6] = [
    ErrorClass::NoResources,
    ErrorClass::MaxPerNode,
    ErrorClass::HostPortInUse,
    ErrorClass::OtherPlatform,
    ErrorClass::NoPlugin,
    ErrorClass::NoClusterVolume,
];

/// Why the scheduler finds no node, and what to do about it.
pub(super) struct Diagnosis {
    pub(super) reason: String,
    /// What the nodes have, as evidence.
    pub(super) node_evidence: Vec<String>,
    steps: Vec<Step>,
}

impl Diagnosis {
    fn new(reason: String, node_evidence: Vec<String>, steps: impl Into<Vec<Step>>) -> Self {
        Self {
            reason,
            node_evidence,
            steps: steps.into(),
        }
    }

    pub(super) fn remedy(self, service: &Service) -> Remedy {
        let mut remedy = remedy!(
            "scheduling/make-schedulable",
            Target::AnyManager,
            service = service.name
        )
        .then(self.steps);

        let effect = match remedy.risk() {
            Risk::Safe | Risk::Manual => "Running tasks are not affected.",
            Risk::Disruptive => "Running tasks may restart.",
            Risk::Destructive => {
                "All running tasks of the service stop, and their logs are deleted."
            }
        };
        remedy.warn(&format!(
            "{effect} Pending tasks start as soon as a node fits."
        ));
        remedy
    }
}

/// The scheduler's view of one service.
pub(super) struct Scheduling<'a> {
    pub(super) service: &'a Service,
    pub(super) nodes: &'a [Node],
    pub(super) tasks: &'a [Task],
    /// Those of the service.
    pub(super) own_tasks: Vec<&'a Task>,
    pub(super) all_services: &'a [Service],
    /// The manager from which these lists come.
    pub(super) manager: Target,
    /// The node with the local volume of the service.
    pub(super) data_node: Option<&'a Node>,
}

impl Scheduling<'_> {
    /// Narrows the nodes down to those that match the constraints, and then to those that are available (accept tasks).
    /// If some are left, the pending task's error names the filter that excluded them.
    pub(super) fn diagnose(&self, task: &Task) -> Diagnosis {
        let constraints = &self.service.placement.constraints;
        let matching: Vec<&Node> = self
            .nodes
            .iter()
            .filter(|node| satisfies_constraints(constraints, node))
            .collect();
        let available: Vec<&Node> = matching
            .iter()
            .copied()
            .filter(|node| accepts_tasks(node))
            .collect();
        if matching.is_empty() {
            return self.explain_constraints();
        }
        if available.is_empty() {
            return self.explain_unavailable_nodes(&matching);
        }

        match first_sign(&FILTERS, &task.error).map(|(kind, _)| kind) {
            Some(ErrorClass::NoResources) => self.explain_reservations(&available),
            Some(ErrorClass::MaxPerNode) => self.explain_max_replicas(&matching, available.len()),
            Some(ErrorClass::HostPortInUse) => self.explain_host_port(&available),
            Some(ErrorClass::OtherPlatform) => self.explain_platform(&available),
            Some(ErrorClass::NoPlugin) => self.explain_missing_plugin(),
            Some(ErrorClass::NoClusterVolume) => self.explain_cluster_volume(),
            _ => self.explain_forgotten_task(&available),
        }
    }

    /// No filter excludes these nodes any more, but the scheduler forgets a pending task whose service is updated (moby#53722).
    fn explain_forgotten_task(&self, available: &[&Node]) -> Diagnosis {
        let names: Vec<&NodeName> = available.iter().map(|node| &node.name).collect();
        let reason = format!(
            "the scheduler has not tried again, although it could use {} now",
            join_names(&names)
        );
        let step = Step::update(
            &self.service.name,
            "let swarm create the tasks again",
            [ServiceChange::Force],
        );
        Diagnosis::new(reason, Vec::new(), [step])
    }

    pub(super) fn explain_unavailable_nodes(&self, matching: &[&Node]) -> Diagnosis {
        let unavailable = describe_unavailable(matching);
        let constrained = !self.service.placement.constraints.is_empty();
        let reason = if constrained {
            format!(
                "the nodes that satisfy its constraints accept no tasks ({})",
                join_names(&unavailable)
            )
        } else {
            join_names(&unavailable)
        };

        let inactive = matching
            .iter()
            .filter(|node| node.availability != Availability::Active);
        let activate = |node: &&Node| {
            Step::new(
                self.manager.clone(),
                Change::SetAvailability {
                    id: node.id.to_string(),
                    name: node.name.to_string(),
                    to: "active".into(),
                },
            )
        };
        let mut steps: Vec<Step> = inactive.map(activate).collect();
        // No matching node is drained or paused, so they are all down.
        if steps.is_empty() {
            steps.push(step!("scheduling/bring-node-back", Target::AnyManager));
        }
        Diagnosis::new(reason, unavailable, steps)
    }

    fn explain_max_replicas(&self, matching: &[&Node], available: usize) -> Diagnosis {
        let max_per_node = self.service.placement.max_replicas;
        let wanted = self.service.replicas.unwrap_or(0);
        let name = &self.service.name;
        let capacity = max_per_node.saturating_mul(available as u64);
        let unavailable = describe_unavailable(matching);
        let unavailable_note = if unavailable.is_empty() {
            String::new()
        } else {
            format!("; {}", join_names(&unavailable))
        };
        let allow = |count: u64| {
            step!(
                "scheduling/allow-more-tasks",
                Target::AnyManager,
                name,
                count
            )
        };

        // All replicas fit, so the pending task is the extra one of a start-first update.
        if wanted <= capacity && self.service.update_config.start_first {
            let reason = format!(
                "an update starts the new task first, and all {available} available nodes already run their maximum of {max_per_node}{unavailable_note}"
            );
            let stop_first = step!("scheduling/stop-old-task-first", Target::AnyManager, name);
            return Diagnosis::new(
                reason,
                unavailable,
                [allow(max_per_node.saturating_add(1)), stop_first.instead()],
            );
        }

        let reason = format!(
            "it needs {wanted} tasks, but {available} nodes may run only {max_per_node} each{unavailable_note}"
        );
        let needed_per_node = wanted.div_ceil(available.max(1) as u64);
        let repair = Change::UpdateService {
            service: name.clone(),
            changes: vec![ServiceChange::Replicas(capacity)],
        };
        let scale_down = step!("scheduling/run-fewer-tasks", Target::AnyManager).deciding([repair]);
        Diagnosis::new(
            reason,
            unavailable,
            [allow(needed_per_node), scale_down.instead()],
        )
    }

    fn explain_host_port(&self, nodes: &[&Node]) -> Diagnosis {
        let available = nodes.len();
        let name = &self.service.name;
        let wanted: Vec<u16> = host_ports(self.service)
            .map(|port| port.published)
            .collect();
        let ports = join_names(&wanted);

        let may_run_there = |other: &Service| {
            let mut nodes = nodes.iter();
            nodes.any(|node| satisfies_constraints(&other.placement.constraints, node))
        };
        let holder = self.all_services.iter().find(|other| {
            other.id != self.service.id
                && share_host_port(self.service, other)
                && may_run_there(other)
        });
        if let Some(holder) = holder {
            let reason = format!(
                "service {} holds host port {ports} on the nodes",
                holder.name
            );
            return Diagnosis::new(reason, Vec::new(), [self.move_host_ports()]);
        }

        // No other service has the port, so the service's own tasks hold it. A node can run only one of them.
        let has_too_many_replicas = self.service.replicas > Some(available as u64);
        let reason = if self.service.update_config.start_first && !has_too_many_replicas {
            format!(
                "its update order is start-first, and the old task still holds host port {ports}"
            )
        } else {
            format!("other tasks of this service hold host port {ports} on the nodes")
        };

        let text = "let updates stop the old task before they start the new one";
        let step = if has_too_many_replicas {
            Step::update_by_hand(
                name,
                format!("run no more tasks than nodes, and {text}"),
                [
                    ServiceChange::StopFirst,
                    ServiceChange::Replicas(available as u64),
                ],
            )
        } else if self.service.update_config.start_first {
            Step::update(name, text, [ServiceChange::StopFirst])
        } else {
            step!("scheduling/find-old-task", Target::AnyManager, name)
        };
        Diagnosis::new(reason, Vec::new(), [step])
    }

    fn move_host_ports(&self) -> Step {
        let commands = host_ports(self.service).flat_map(|port| {
            let free = free_port(port.published, published_port_numbers(self.all_services));
            publish_in_host_mode(&self.service.name, port, free, port.target, &[])
        });
        step!("scheduling/other-host-port", Target::AnyManager).with_commands(commands)
    }

    fn explain_platform(&self, available: &[&Node]) -> Diagnosis {
        let image_platforms: Vec<String> = self
            .service
            .placement
            .platforms
            .iter()
            .map(|platform| format!("{}/{}", platform.os, platform.architecture))
            .collect();
        let unfit = available
            .iter()
            .filter(|node| !fits_platform(&self.service.placement.platforms, node));
        let nodes = unfit
            .map(|node| {
                format!(
                    "{}: {}/{}",
                    node.name, node.platform.os, node.platform.architecture
                )
            })
            .collect();

        // Images call all 32-bit ARM processors `arm`, and the scheduler compares that with `uname -m` (swarmkit#2294).
        let is_built_for_arm = self
            .service
            .placement
            .platforms
            .iter()
            .any(|platform| platform.architecture == "arm");
        let mut architectures = available
            .iter()
            .map(|node| node.platform.architecture.as_str());
        if is_built_for_arm
            && let Some(architecture) = architectures.find(|name| name.starts_with("armv"))
        {
            let reason = format!(
                "the image is built for arm, and the scheduler does not match that name with {architecture}"
            );
            return Diagnosis::new(reason, nodes, [self.deploy_without_platforms()]);
        }

        let name = &self.service.name;
        let wanted = available
            .first()
            .map(|node| image_platform_of(node))
            .unwrap_or_default();
        // Drop the digest, as in `nginx:1.27@sha256:...`.
        let image = self.service.image.split('@').next().unwrap_or_default();
        let step = step!(
            "scheduling/build-for-platform",
            Target::AnyManager,
            wanted,
            image,
            name
        );
        Diagnosis::new(
            format!(
                "the image is built only for {}",
                join_names(&image_platforms)
            ),
            nodes,
            [step],
        )
    }

    fn deploy_without_platforms(&self) -> Step {
        // A deployment replaces the whole specification, and only the registry's answer adds platforms to it.
        if let Some(stack) = self.service.stack() {
            return step!("scheduling/deploy-unresolved", Target::AnyManager, stack);
        }

        // `docker service update` has no option for the platforms, so the service has to be created again.
        let Service { name, image, .. } = self.service;
        let shell_remove = save_and_remove(name);
        step!(
            "scheduling/create-unresolved",
            Target::AnyManager,
            shell_remove,
            name,
            image
        )
    }

    /// Explains that no node can use a cluster volume. The managers create such volumes through a CSI plugin.
    fn explain_cluster_volume(&self) -> Diagnosis {
        let mounts = self
            .service
            .mounts
            .iter()
            .filter(|mount| mount.kind == "cluster");
        let volumes: Vec<&str> = mounts.map(|mount| mount.source.as_str()).collect();
        // A source such as `group:db` names a group of volumes, and not a volume that could be created.
        let create = volumes.iter().filter(|volume| !volume.starts_with("group:")).map(|volume| {
            format!(
                "docker volume create --driver PLUGIN --type mount --scope multi --sharing all {}",
                shell_quote(volume)
            )
        });
        let step =
            step!("scheduling/create-cluster-volume", Target::AnyManager).with_commands(create);
        Diagnosis::new(
            format!(
                "no node can use its cluster volume {}",
                join_names(&volumes)
            ),
            Vec::new(),
            [step],
        )
    }

    fn explain_missing_plugin(&self) -> Diagnosis {
        let drivers = self
            .service
            .mounts
            .iter()
            .map(|mount| mount.driver.as_str())
            .filter(|driver| !driver.is_empty());
        let lacking: Vec<&str> = drivers
            .filter(|driver| !self.any_node_has_plugin(driver))
            .collect();
        if let Some(plugin) = lacking.first() {
            let reason = format!("no node has the volume plugin {}", join_names(&lacking));
            let step = step!("scheduling/load-volume-plugin", Target::EachNode, plugin);
            return Diagnosis::new(reason, Vec::new(), [step]);
        }

        let name = &self.service.name;
        if let Some(driver) = self.service.log_driver.as_deref()
            // These two values name no plugin.
            && !matches!(driver, "" | "none")
            && !self.any_node_has_plugin(driver)
        {
            let reason = format!("no node has the log driver {driver}");
            let steps = [
                step!("scheduling/set-log-driver", Target::AnyManager, name),
                step!("scheduling/install-plugin", Target::EachNode, driver).instead(),
            ];
            return Diagnosis::new(reason, Vec::new(), steps);
        }

        // A manager with engine 17.09.0 requires a log plugin even if the service names none (fixed by moby/swarmkit@9608c637).
        if let Some(manager) = self
            .nodes
            .iter()
            .find(|node| node.wants_manager && node.engine.starts_with("17.09.0"))
        {
            let reason = format!(
                "engine 17.09.0 on {} looks for a log plugin when the service's log driver is unset or none",
                manager.name
            );
            let step = step!("scheduling/name-log-driver", Target::AnyManager, name);
            return Diagnosis::new(reason, Vec::new(), [step]);
        }

        let reason = "no node has all the volume, network and log plugins that it requires";
        let step = step!("scheduling/list-plugins", Target::EachNode);
        Diagnosis::new(reason.to_owned(), Vec::new(), [step])
    }

    fn any_node_has_plugin(&self, driver: &str) -> bool {
        let wanted = driver.trim_end_matches(":latest");
        let mut plugins = self.nodes.iter().flat_map(|node| &node.plugins);
        plugins.any(|(_, name)| name.trim_end_matches(":latest") == wanted)
    }
}

fn describe_unavailable(nodes: &[&Node]) -> Vec<String> {
    nodes
        .iter()
        .filter_map(|node| Some(format!("{} is {}", node.name, closed_because(node)?)))
        .collect()
}

fn host_ports(service: &Service) -> impl Iterator<Item = &PublishedPort> {
    service.ports.iter().filter(|port| !port.ingress)
}

/// The node's platform, as images spell it.
fn image_platform_of(node: &Node) -> String {
    let architecture = node
        .platform
        .architecture
        .replace("x86_64", "amd64")
        .replace("aarch64", "arm64");
    format!("{}/{architecture}", node.platform.os)
}
