//! Which requirement of a service no node meets, and the commands that change that.

mod reservations;

use swarm_catalogue::{Kind, first_sign};
use swarm_facts::service::{PublishedPort, Service, Task};
use swarm_facts::swarm::Node;
use swarm_facts::{Availability, NodeName};
use swarm_model::phrase::join_names;
use swarm_model::placement::{Constraint, closed_because, fits_platform, is_open, satisfies};
use swarm_model::port_option::{free_port, published};
use swarm_model::remedies::host_mode::publish_in_host_mode;
use swarm_model::remedies::remove_service::save_and_remove;
use swarm_model::remedy::shell_quote;
use swarm_model::{Remedy, Repair, Risk, ServiceChange, Step, Target};

/// Why the scheduler finds no node, and what to do about it.
pub(super) struct Diagnosis {
    pub(super) reason: String,
    /// What the nodes have, as evidence.
    pub(super) nodes: Vec<String>,
    steps: Vec<Step>,
}

impl Diagnosis {
    fn new(reason: String, nodes: Vec<String>, steps: impl Into<Vec<Step>>) -> Self {
        Self {
            reason,
            nodes,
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

/// What the scheduler works with.
pub(super) struct Scheduling<'a> {
    pub(super) service: &'a Service,
    pub(super) nodes: &'a [Node],
    pub(super) tasks: &'a [Task],
    pub(super) others: &'a [Service],
    /// The manager that lists them.
    pub(super) manager: Target,
    /// The node with the local volume of the service.
    pub(super) data_node: Option<&'a Node>,
}

impl Scheduling<'_> {
    pub(super) fn diagnosis(&self, task: &Task) -> Diagnosis {
        let constraints = &self.service.placement.constraints;
        let fit: Vec<&Node> = self
            .nodes
            .iter()
            .filter(|node| satisfies(constraints, node))
            .collect();
        let open: Vec<&Node> = fit.iter().copied().filter(|node| is_open(node)).collect();
        use Kind::{
            HostPortInUse, MaxPerNode, NoClusterVolume, NoPlugin, NoResources, OtherPlatform,
        };
        let filters = [
            NoResources,
            MaxPerNode,
            HostPortInUse,
            OtherPlatform,
            NoPlugin,
            NoClusterVolume,
        ];
        match first_sign(&filters, &task.error).map(|(kind, _)| kind) {
            _ if fit.is_empty() => self.constraints(),
            _ if open.is_empty() => self.closed(&fit),
            Some(NoResources) => self.resources(&open),
            Some(MaxPerNode) => self.too_many(&fit, open.len()),
            Some(HostPortInUse) => self.host_port(open.len()),
            Some(OtherPlatform) => self.platform(&open),
            Some(NoPlugin) => self.plugin(),
            Some(NoClusterVolume) => self.cluster_volume(),
            _ => self.overlooked(&open),
        }
    }

    /// No filter of the scheduler excludes these nodes any more. It forgets a pending task whose service is updated (moby#53722).
    fn overlooked(&self, open: &[&Node]) -> Diagnosis {
        let names: Vec<&NodeName> = open.iter().map(|node| &node.name).collect();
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

    pub(super) fn constraints(&self) -> Diagnosis {
        let all = &self.service.placement.constraints;
        let holds_nowhere = |text: &&String| {
            Constraint::parse(text)
                .is_none_or(|constraint| !self.nodes.iter().any(|node| constraint.holds(node)))
        };
        let count = self.nodes.len();
        let nodes = if count == 1 {
            "the only node".to_owned()
        } else {
            format!("none of {count} nodes")
        };
        let name = &self.service.name;
        let nowhere = all.iter().find(holds_nowhere);
        // Where each holds somewhere, one node may lack only a label.
        let lacks_label = |text: &&String| {
            Constraint::parse(text).is_some_and(|it| it.equal && it.node_label().is_some())
                && self.candidate(text).is_some()
        };
        let together = format!("no node satisfies all of {}", all.join(", "));
        let Some(text) = nowhere.or_else(|| all.iter().find(lacks_label)) else {
            let step = step!("scheduling/complete-node", Target::AnyManager, name);
            return Diagnosis::new(together, self.compared(all), [step]);
        };
        let constraint = Constraint::parse(text);
        let known = constraint.as_ref().is_some_and(Constraint::is_known);
        let reason = match (known, count) {
            _ if nowhere.is_none() => together,
            (false, _) => format!("the constraint {text} has an unknown key"),
            (true, 1) => format!("{nodes} does not match the constraint {text}"),
            (true, _) => format!("{nodes} matches the constraint {text}"),
        };
        let is_bare_label = |constraint: &Constraint<'_>| {
            !known
                && self
                    .nodes
                    .iter()
                    .any(|node| node.labels.contains_key(constraint.key))
        };
        let wanted = constraint
            .as_ref()
            .filter(|it| it.equal)
            .and_then(|it| Some((it.node_label()?, it.value)));
        let remove = step!(
            "scheduling/remove-constraint",
            Target::AnyManager,
            name,
            text
        );
        let steps = match wanted.zip(self.candidate(text)) {
            Some(((label, value), node)) => {
                vec![
                    step!(
                        "scheduling/label-node",
                        Target::AnyManager,
                        label,
                        value,
                        holder = node.name
                    ),
                    remove.instead(),
                ]
            }
            None if constraint.as_ref().is_some_and(is_bare_label) => {
                let new = ServiceChange::Constraint(format!("node.labels.{}", text.trim()));
                let changes = [ServiceChange::ConstraintGone(text.clone()), new];
                vec![Step::update(
                    name,
                    "write node.labels. before the name of the label",
                    changes,
                )]
            }
            None => vec![self.pin_again(text).unwrap_or(remove)],
        };
        Diagnosis::new(
            reason,
            self.compared(nowhere.map_or(all, std::slice::from_ref)),
            steps,
        )
    }

    /// A service that is pinned to a node for its data has to stay pinned: anywhere else it would start without that data.
    fn pin_again(&self, old: &str) -> Option<Step> {
        let constraint = Constraint::parse(old)
            .filter(|pin| pin.equal && ["node.id", "node.hostname"].contains(&pin.key))?;
        let mounts = &self.service.mounts;
        let folder = mounts.iter().find(|mount| {
            mount.kind == "bind" && !mount.read_only && !mount.source.ends_with(".sock")
        });
        let data = &mounts
            .iter()
            .find(|mount| mount.is_local_volume())
            .or(folder)?
            .source;
        let name = &self.service.name;
        let Some(node) = self.data_node else {
            return Some(step!(
                "scheduling/pin-to-unknown-node",
                Target::AnyManager,
                name,
                old,
                data
            ));
        };
        let new = format!("{}=={}", constraint.key, constraint.found_on(node)?);
        Some(step!(
            "scheduling/pin-to-data",
            Target::AnyManager,
            name,
            old,
            new,
            data,
            holder = node.name
        ))
    }

    /// The node that lacks only this constraint. One on which the service ran before may have its data.
    fn candidate(&self, lacking: &str) -> Option<&Node> {
        let others: Vec<String> = self
            .service
            .placement
            .constraints
            .iter()
            .filter(|it| *it != lacking)
            .cloned()
            .collect();
        let ran = |node: &&Node| {
            self.tasks
                .iter()
                .any(|task| task.service == self.service.id && task.node.as_ref() == Some(&node.id))
        };
        let fitting = self
            .nodes
            .iter()
            .filter(|node| is_open(node) && satisfies(&others, node));
        fitting.min_by_key(|node| {
            (
                self.data_node.is_none_or(|holder| holder.id != node.id),
                !ran(node),
                &node.name,
            )
        })
    }

    /// What the nodes have in place of what is required.
    fn compared(&self, constraints: &[String]) -> Vec<String> {
        let mut shown = Vec::new();
        for constraint in constraints
            .iter()
            .filter_map(|text| Constraint::parse(text))
        {
            for node in self.nodes.iter().take(8) {
                let found = match constraint.found_on(node) {
                    Some("") => "not set",
                    Some(found) => found,
                    None => continue,
                };
                shown.push(format!("{}: {}: {found}", node.name, constraint.key));
            }
        }
        shown
    }

    pub(super) fn closed(&self, fit: &[&Node]) -> Diagnosis {
        let standing: Vec<String> = fit
            .iter()
            .filter_map(|node| Some(format!("{} is {}", node.name, closed_because(node)?)))
            .collect();
        let constrained = !self.service.placement.constraints.is_empty();
        let reason = if constrained {
            format!(
                "the nodes that satisfy its constraints accept no tasks ({})",
                join_names(&standing)
            )
        } else {
            join_names(&standing)
        };
        let closed = fit
            .iter()
            .filter(|node| node.availability != Availability::Active);
        let open = |node: &&Node| Step::ActivateNode {
            node: self.manager.clone(),
            name: node.name.clone(),
            id: node.id.to_string(),
        };
        let mut steps: Vec<Step> = closed.map(open).collect();
        if steps.is_empty() {
            steps.push(step!("scheduling/bring-node-back", Target::AnyManager));
        }
        Diagnosis::new(reason, standing, steps)
    }

    fn too_many(&self, fit: &[&Node], open: usize) -> Diagnosis {
        let most = self.service.placement.max_replicas;
        let wanted = self.service.replicas.unwrap_or(0);
        let name = &self.service.name;
        let room = most.saturating_mul(open as u64);
        let standing = fit
            .iter()
            .filter_map(|node| Some(format!("{} is {}", node.name, closed_because(node)?)));
        let standing: Vec<String> = standing.collect();
        let closed = if standing.is_empty() {
            String::new()
        } else {
            format!("; {}", join_names(&standing))
        };
        let (reason, count, other) = if wanted <= room && self.service.update_config.start_first {
            (
                format!(
                    "an update starts the new task first, and all {open} available nodes already run their maximum of {most}{closed}"
                ),
                most.saturating_add(1),
                step!("scheduling/stop-old-task-first", Target::AnyManager, name),
            )
        } else {
            (
                format!(
                    "it needs {wanted} tasks, but {open} nodes may run only {most} each{closed}"
                ),
                wanted.div_ceil(open.max(1) as u64),
                step!("scheduling/run-fewer-tasks", Target::AnyManager, name, room).offering([
                    Repair::Update {
                        service: name.clone(),
                        changes: vec![ServiceChange::Replicas(room)],
                    },
                ]),
            )
        };
        let allow = step!(
            "scheduling/allow-more-tasks",
            Target::AnyManager,
            name,
            count
        );
        Diagnosis::new(reason, standing, [allow, other.instead()])
    }

    fn host_port(&self, open: usize) -> Diagnosis {
        let own: Vec<u16> = self
            .service
            .ports
            .iter()
            .filter(|port| !port.ingress)
            .map(|port| port.published)
            .collect();
        let holder = self.others.iter().find(|other| {
            other.id != self.service.id
                && other
                    .ports
                    .iter()
                    .any(|port| !port.ingress && own.contains(&port.published))
        });
        let ports = join_names(&own);
        let fewer = self
            .service
            .replicas
            .filter(|wanted| *wanted > open as u64)
            .map(|_| format!("--replicas {open} "));
        let fewer = fewer.unwrap_or_default();
        let reason = match holder {
            Some(other) => format!(
                "service {} holds host port {ports} on the nodes",
                other.name
            ),
            None if self.service.update_config.start_first && fewer.is_empty() => {
                format!(
                    "its update order is start-first, and the old task still holds host port {ports}"
                )
            }
            None => format!("other tasks of this service hold host port {ports} on the nodes"),
        };
        let name = &self.service.name;
        let moved = |port: &PublishedPort| {
            publish_in_host_mode(
                name,
                port,
                free_port(port.published, published(self.others)),
                port.target,
                &[],
            )
        };
        let text = "let updates stop the old task before they start the new one";
        let step = match holder {
            Some(_) => step!("scheduling/other-host-port", Target::AnyManager).running(
                self.service
                    .ports
                    .iter()
                    .filter(|port| !port.ingress)
                    .flat_map(moved),
            ),
            None if fewer.is_empty() => Step::update(name, text, [ServiceChange::StopFirst]),
            None => Step::update_by_hand(
                name,
                format!("run no more tasks than nodes, and {text}"),
                format!("--update-order stop-first {}", fewer.trim_end()),
            ),
        };
        Diagnosis::new(reason, Vec::new(), [step])
    }

    fn platform(&self, open: &[&Node]) -> Diagnosis {
        let built: Vec<String> = self
            .service
            .placement
            .platforms
            .iter()
            .map(|p| format!("{}/{}", p.os, p.architecture))
            .collect();
        let unfit = open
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
        let for_arm = self
            .service
            .placement
            .platforms
            .iter()
            .any(|platform| platform.architecture == "arm");
        let mut names = open.iter().map(|node| node.platform.architecture.as_str());
        if let Some(name) = names.find(|name| for_arm && name.starts_with("armv")) {
            let step = match self.service.stack() {
                // A deployment replaces the whole specification, and only the registry's answer adds platforms to it.
                Some(stack) => {
                    step!("scheduling/deploy-unresolved", Target::AnyManager, stack)
                }
                // `docker service update` has no option for the platforms.
                None => {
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
            };
            let reason = format!(
                "the image is built for arm, and the scheduler does not match that name with {name}"
            );
            return Diagnosis::new(reason, nodes, [step]);
        }
        let platform = |node: &&Node| {
            let architecture = node
                .platform
                .architecture
                .replace("x86_64", "amd64")
                .replace("aarch64", "arm64");
            format!("{}/{architecture}", node.platform.os)
        };
        let (wanted, name) = (
            open.first().map(platform).unwrap_or_default(),
            &self.service.name,
        );
        let image = self.service.image.split('@').next().unwrap_or_default();
        let step = step!(
            "scheduling/build-for-platform",
            Target::AnyManager,
            wanted,
            image,
            name
        );
        Diagnosis::new(
            format!("the image is built only for {}", join_names(&built)),
            nodes,
            [step],
        )
    }

    /// A cluster volume, which the managers create through its CSI plugin and give to a node.
    fn cluster_volume(&self) -> Diagnosis {
        let mounts = self
            .service
            .mounts
            .iter()
            .filter(|mount| mount.kind == "cluster");
        let volumes: Vec<&str> = mounts.map(|mount| mount.source.as_str()).collect();
        let create = volumes.iter().filter(|volume| !volume.starts_with("group:")).map(|volume| {
            format!(
                "docker volume create --driver PLUGIN --type mount --scope multi --sharing all {}",
                shell_quote(volume)
            )
        });
        let step = step!("scheduling/create-cluster-volume", Target::AnyManager).running(create);
        Diagnosis::new(
            format!(
                "no node can use its cluster volume {}",
                join_names(&volumes)
            ),
            Vec::new(),
            [step],
        )
    }

    fn plugin(&self) -> Diagnosis {
        let drivers = self
            .service
            .mounts
            .iter()
            .map(|mount| mount.driver.as_str())
            .filter(|driver| !driver.is_empty());
        let missing = |driver: &&str| {
            !self.nodes.iter().any(|node| {
                let bare = |name: &str| name.trim_end_matches(":latest").to_owned();
                node.plugins
                    .iter()
                    .any(|(_, name)| bare(name) == bare(driver))
            })
        };
        let lacking: Vec<&str> = drivers.filter(missing).collect();
        let log = self
            .service
            .log_driver
            .as_deref()
            .filter(|driver| !matches!(*driver, "" | "none"));
        let log = log.filter(missing);
        // Fixed in 17.09.1 by moby/swarmkit@9608c637.
        let faulty = self
            .nodes
            .iter()
            .find(|node| node.wants_manager && node.engine.starts_with("17.09.0"));
        let name = &self.service.name;
        let (reason, steps) = match (lacking.first(), log, faulty) {
            (Some(plugin), ..) => (
                format!("no node has the volume plugin {}", join_names(&lacking)),
                vec![step!(
                    "scheduling/load-volume-plugin",
                    Target::EachNode,
                    plugin
                )],
            ),
            (None, Some(driver), _) => (
                format!("no node has the log driver {driver}"),
                vec![
                    step!("scheduling/set-log-driver", Target::AnyManager, name),
                    step!("scheduling/install-plugin", Target::EachNode, driver).instead(),
                ],
            ),
            (None, None, Some(manager)) => (
                format!(
                    "engine 17.09.0 on {} looks for a log plugin when the service's log driver is unset or none",
                    manager.name
                ),
                vec![step!(
                    "scheduling/name-log-driver",
                    Target::AnyManager,
                    name
                )],
            ),
            (None, None, None) => (
                "no node has all the volume, network and log plugins that it requires".to_owned(),
                vec![step!("scheduling/list-plugins", Target::EachNode)],
            ),
        };
        Diagnosis::new(reason, Vec::new(), steps)
    }
}
