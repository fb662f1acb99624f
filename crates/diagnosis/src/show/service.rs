//! A service as it runs: its tasks, its connections, its use of limits and its data.
//!
//! A [`RunningWorkload`] is a service or a plain container, with the servers that it connects to.

use super::sheet::{Row, Section, join_present, row};
use super::{SheetBuilder, log, settings};
use std::collections::BTreeSet;
use swarm_checks::service::cause::describe_gauge;
use swarm_facts::connection::{Dependency, Origin};
use swarm_facts::container::Container;
use swarm_facts::detail::Detail;
use swarm_facts::service::{Service, Task};
use swarm_facts::{NodeName, TaskState};
use swarm_model::Subject;
use swarm_model::paths::{RunningWorkload, Server, listening};
use swarm_model::tasks::usage::usage_of;
use swarm_terminal::text::count;

const MAX_FILE_LINES: usize = 80;
const MAX_TASKS: usize = 12;
const MAX_CONTAINERS: usize = 4;

impl<'a> SheetBuilder<'a> {
    pub(super) fn service(&self, name: &str) -> Vec<Section> {
        let service = self
            .ctx
            .services_called(name)
            .find(|service| service.name == name);
        let workload = self.workloads.iter().find(|workload| workload.name == name);

        let mut sections = vec![
            self.findings(|place| matches!(place, Subject::Service(subject) if subject == name)),
        ];
        if let Some(service) = service {
            sections.extend(self.settings(service));
            sections.push(self.tasks(service));
        }
        sections.push(self.plain_container(name, workload));
        if let Some(table) = workload.and_then(RunningWorkload::routing) {
            sections.push(super::proxy::routes(table));
        }

        let dependencies = workload
            .iter()
            .flat_map(|client| &client.dependencies)
            .map(dependency_row);
        sections.extend([
            Section::new(
                "Inside its tasks",
                self.rows_from_inside_tasks(name, workload),
            )
            .untrusted(),
            Section::new("Connects to", dependencies).untrusted(),
            Section::new("Called by", self.called_by(name, service)),
            Section::new("Requests of the last two minutes", request_rows(workload)).untrusted(),
            Section::new("Data", self.data_rows(name, service)).untrusted(),
            Section::new("Not seen", self.not_seen(name, service)),
            self.service_log(name, log::ANY_TEXT, log::EXCERPT_LINES),
        ]);
        sections.extend(self.file_sections(name));
        sections
    }

    /// One section for each collected file, without its comment lines. If several nodes have a file, the first copy is shown.
    fn file_sections(&self, name: &str) -> Vec<Section> {
        let mut sections = Vec::new();
        let mut paths = BTreeSet::new();
        for file in self
            .details(name)
            .flat_map(|(_, detail)| &detail.files)
            .filter(|file| paths.insert(&file.path))
        {
            let lines = (1..)
                .zip(file.text.lines())
                .filter(|(_, line)| !line.trim_start().starts_with('#'));
            sections.push(
                Section::up_to(
                    MAX_FILE_LINES,
                    &file.path,
                    lines.map(|(number, line)| row(number, line.trim_end())),
                )
                .untrusted(),
            );
        }
        sections
    }

    /// The log, the files and the written data of a service, from each node that has collected them.
    pub(super) fn details(
        &self,
        service: &str,
    ) -> impl Iterator<Item = (&'a NodeName, &'a Detail)> {
        let details = self.hosts().flat_map(|host| {
            host.details
                .items()
                .iter()
                .map(|detail| (&host.name, detail))
        });
        details.filter(move |(_, detail)| detail.service == service)
    }

    pub(super) fn replicas(&self, service: &Service) -> String {
        let no_networks = &[];
        let running = Server::of(service, no_networks, &self.ctx).instances.len();
        service.replicas.map_or_else(
            || format!("{running} (global)"),
            |wanted| format!("{running}/{wanted}"),
        )
    }

    pub(super) fn node_of(&self, task: &Task) -> &'a str {
        task.node
            .as_ref()
            .and_then(|id| self.ctx.node(id).ok()?)
            .map_or("no node", |node| node.name.as_str())
    }

    fn tasks(&self, service: &Service) -> Section {
        let mut tasks: Vec<&Task> = self.ctx.tasks_of(service).collect();
        // The tasks that should run come first, and within each group the newest.
        tasks.sort_by_key(|task| {
            (
                task.desired != TaskState::Running,
                std::cmp::Reverse(task.since),
            )
        });
        let rows = tasks.into_iter().map(|task| self.task_row(task, service));
        Section::up_to(MAX_TASKS, "Tasks", rows).untrusted()
    }

    fn task_row(&self, task: &Task, service: &Service) -> Row {
        let mut parts = vec![format!("{} {}", task.state, self.ago(task.since))];
        match task.state {
            TaskState::Running => parts.push(join_present(&task.addresses)),
            _ => parts.extend(task.exit_code.map(|code| format!("exit code {code}"))),
        }
        if task.template != service.template {
            parts.push("an earlier version".to_owned());
        }
        parts.push(task.error.clone());
        row(self.node_of(task), join_present(parts))
    }

    fn rows_from_inside_tasks(
        &self,
        name: &str,
        workload: Option<&RunningWorkload<'a>>,
    ) -> Vec<Row> {
        let mut rows = Vec::new();
        let containers = self.hosts().flat_map(|host| {
            host.containers
                .items()
                .iter()
                .map(|container| (&host.name, container))
        });
        // Docker reports the PID 0 for a container that does not run.
        let running = containers
            .filter(|(_, container)| container.service_name == name && container.pid != 0);
        for (node, container) in running.take(MAX_CONTAINERS) {
            rows.extend(container_rows(node, container));
            rows.extend(self.usage_rows(name, container, workload));
        }
        rows
    }

    fn usage_rows(
        &self,
        name: &str,
        container: &Container,
        workload: Option<&RunningWorkload<'a>>,
    ) -> Vec<Row> {
        let Some((_, usage)) =
            usage_of(name, &self.ctx).find(|(_, usage)| usage.container == container.id)
        else {
            return Vec::new();
        };
        let limits: Vec<_> = usage.gauges.iter().map(describe_gauge).collect();
        let processes = usage
            .processes
            .iter()
            .map(|group| format!("{} x {} ({})", group.count, group.line, group.state));

        let mut connections = Vec::new();
        for open in &usage.connections {
            let addr = open.peer.to_string();
            let peer = workload
                .and_then(|client| Server::behind(&addr, client, &self.ctx))
                .map_or("", |server| server.name);
            let peer = format!("{peer} {addr}");
            let direction = if open.is_inbound { "from" } else { "to" };
            connections.push(format!(
                "{} {} {} port {}",
                open.count,
                direction,
                peer.trim(),
                open.port
            ));
        }

        vec![
            row("limits", limits.join("; ")),
            row("processes", join_present(processes)),
            row("connections", join_present(connections)),
        ]
    }

    fn called_by(&self, name: &str, service: Option<&Service>) -> Vec<Row> {
        let mut calls = BTreeSet::new();
        for workload in self
            .workloads
            .iter()
            .filter(|workload| workload.name != name)
        {
            // Docker's DNS also answers `tasks.NAME`. A plain container has no `service`, so any host may mean it.
            let may_name_service = |dependency: &&Dependency| {
                service.is_none_or(|service| {
                    service.is_called(dependency.host.trim_start_matches("tasks."))
                })
            };
            let leads_to_service = |dependency: &&Dependency| {
                Server::behind(&dependency.host, workload, &self.ctx)
                    .is_some_and(|server| server.name == name)
            };
            calls.extend(
                workload
                    .dependencies
                    .iter()
                    .filter(may_name_service)
                    .filter(leads_to_service)
                    .map(|dependency| (workload.name, dependency.to_string())),
            );
        }
        calls
            .into_iter()
            .map(|(workload, address)| row(workload, format!("as {address}")))
            .collect()
    }

    fn data_rows(&self, name: &str, service: Option<&Service>) -> Vec<Row> {
        let mut rows: Vec<Row> = service
            .iter()
            .flat_map(|service| &service.mounts)
            .map(|mount| row(&mount.target, settings::describe_mount(mount)))
            .collect();
        if let Some(service) = service {
            let root = if service.read_only {
                "read-only"
            } else {
                "what is written outside a mount is lost with its task"
            };
            rows.push(row("/", root));
            let has_writable_volume = service
                .mounts
                .iter()
                .any(|mount| !mount.read_only && mount.kind == "volume");
            if has_writable_volume && service.update_config.start_first {
                rows.push(row(
                    "shared",
                    "during an update, the old and the new task both write to its volumes",
                ));
            }
        }

        for (node, detail) in self.details(name) {
            for written in &detail.unmounted {
                let state = if written.is_lost { "ended" } else { "running" };
                rows.push(row(
                    &written.folder,
                    format!(
                        "{} in no volume, in the {state} container {} on {node}",
                        count(written.files, "file"),
                        written.container
                    ),
                ));
            }
            rows.extend(detail.covered.iter().map(|path| {
                row(
                    path,
                    format!("the image has a newer file than the volume on {node}"),
                )
            }));
        }
        rows
    }

    fn not_seen(&self, name: &str, service: Option<&Service>) -> Vec<Row> {
        let running = service
            .into_iter()
            .flat_map(|service| self.ctx.tasks_of(service))
            .filter(|task| task.state == TaskState::Running);
        let unexamined_nodes: BTreeSet<&str> = running
            .map(|task| self.node_of(task))
            .filter(|node| self.hosts().all(|host| host.name.as_str() != *node))
            .collect();

        let diagnosis = &self.examination.diagnosis;
        let mut rows = Vec::new();
        if let Err(gap) = self.ctx.snapshot.services.get() {
            rows.push(row("settings", gap.why));
        }
        if !unexamined_nodes.is_empty() {
            let reason = format!(
                "those on {} were not examined; {}",
                join_present(unexamined_nodes),
                diagnosis.hint_for_other_nodes()
            );
            rows.push(row("tasks", reason));
        }
        if diagnosis.header.unprivileged {
            rows.push(row("inside", "only root sees into a task; run with sudo"));
        }
        if self
            .details(name)
            .all(|(_, detail)| detail.output.is_none())
        {
            rows.push(row(
                "log",
                "only its errors are known; a bundle has more if it was collected with --focus",
            ));
        }
        rows
    }
}

fn container_rows(node: &NodeName, container: &Container) -> Vec<Row> {
    let paused = if container.paused { ", paused" } else { "" };
    let mut rows = vec![row(
        "task",
        format!("on {node}, process {}{paused}", container.pid),
    )];

    if let Ok(netns) = container.netns.get() {
        let mut interfaces = Vec::new();
        for link in netns.interfaces.iter().filter(|link| link.name != "lo") {
            let addresses = join_present(link.addresses.iter().map(|address| address.addr));
            interfaces.push(format!("{addresses} mtu {}", link.mtu));
        }
        rows.push(row(
            "listens on",
            listening::describe_sockets(&netns.listeners),
        ));
        rows.push(row("interfaces", join_present(interfaces)));
    }

    if let Some(health) = &container.health
        && health.streak > 0
    {
        let failures = count(health.streak as usize, "failure");
        rows.push(row("health check", format!("{failures} in a row")));
    }
    rows
}

fn request_rows(workload: Option<&RunningWorkload<'_>>) -> Vec<Row> {
    let Some((client, _)) = workload.and_then(|client| client.log_source) else {
        return Vec::new();
    };

    let mut rows = Vec::new();
    for requests in &client.requests {
        let counts = format!(
            "{} logged, {} failed, {} slow; the last got {}",
            requests.total, requests.failed, requests.slow, requests.status
        );
        rows.push(row(&requests.route, counts));
    }
    rows
}

fn dependency_row(dependency: &Dependency) -> Row {
    let origin = match &dependency.origin {
        Origin::Variable { variable, .. } => variable.clone(),
        Origin::File { at, .. } => format!("line {} of {}", at.line, at.path),
        Origin::Argument => "its command".to_owned(),
        Origin::Label => "a label".to_owned(),
        Origin::LoadedRoute => "a route".to_owned(),
        Origin::Output => "its log".to_owned(),
        Origin::Socket => "a socket".to_owned(),
        Origin::Asked => "the question".to_owned(),
    };
    let probed = match dependency
        .probe
        .as_ref()
        .map(|probe| (&probe.resolved, &probe.connects[..]))
    {
        None => "not probed".to_owned(),
        Some((Err(error), _)) => format!("does not resolve ({error})"),
        Some((Ok(addrs), [])) => format!("resolves to {}", join_present(addrs)),
        Some((_, connects)) => join_present(
            connects
                .iter()
                .map(|connect| format!("{} {}", connect.addr, connect.outcome)),
        ),
    };
    row(dependency, format!("from {origin}; {probed}"))
}
