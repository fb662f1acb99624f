//! A service as it runs: its tasks, its connections, its use of limits and its data.

use super::sheet::{Row, Section, join_present, row};
use super::{Showing, log, settings};
use std::collections::BTreeSet;
use swarm_checks::service::serving::describe_gauge;
use swarm_facts::connection::{Dependency, Origin};
use swarm_facts::detail::Detail;
use swarm_facts::service::{Service, Task};
use swarm_facts::{NodeName, TaskState};
use swarm_model::Subject;
use swarm_model::paths::{ClientService, Server, listening};
use swarm_model::tasks::usage::usage_of;
use swarm_terminal::text::count;

impl<'a> Showing<'a> {
    pub(super) fn service(&self, name: &str) -> Vec<Section> {
        let service = self
            .ctx
            .services_called(name)
            .find(|service| service.name == name);
        let client_service = self
            .client_services
            .iter()
            .find(|client_service| client_service.name == name);
        let mut sections =
            vec![self.findings(|place| matches!(place, Subject::Service(own) if own == name))];
        sections.extend(
            service
                .into_iter()
                .flat_map(|service| self.settings(service)),
        );
        sections.extend(service.map(|service| self.tasks(service)));
        sections.push(self.plain_container(name, client_service));
        sections.extend(
            client_service
                .and_then(ClientService::routing)
                .map(super::proxy::routes),
        );
        sections
            .push(Section::new("Inside its tasks", self.inside(name, client_service)).untrusted());
        sections.push(
            Section::new(
                "Connects to",
                client_service
                    .iter()
                    .flat_map(|client_service| &client_service.dependencies)
                    .map(dependency),
            )
            .untrusted(),
        );
        sections.push(Section::new("Called by", self.called_by(name, service)));
        let requests = client_service
            .and_then(|client_service| client_service.log_source)
            .into_iter()
            .flat_map(|(client, _)| &client.requests)
            .map(|requests| {
                row(
                    &requests.route,
                    format!(
                        "{} logged, {} failed, {} slow; the last got {}",
                        requests.total, requests.failed, requests.slow, requests.status
                    ),
                )
            });
        sections.push(Section::new("Requests of the last two minutes", requests).untrusted());
        sections.push(Section::new("Data", self.data(name, service)).untrusted());
        sections.push(Section::new("Not seen", self.not_seen(name, service)));
        sections.push(self.service_log(name, "", log::SHORT));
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
                    80,
                    &file.path,
                    lines.map(|(number, line)| row(number, line.trim_end())),
                )
                .untrusted(),
            );
        }
        sections
    }

    pub(super) fn details(
        &self,
        service: &str,
    ) -> impl Iterator<Item = (&'a NodeName, &'a Detail)> {
        let all = self.hosts().flat_map(|host| {
            host.details
                .items()
                .iter()
                .map(|detail| (&host.name, detail))
        });
        all.filter(move |(_, detail)| detail.service == service)
    }

    pub(super) fn replicas(&self, service: &Service) -> String {
        let running = Server::of(service, &[], &self.ctx).instances.len();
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
        tasks.sort_by_key(|task| {
            (
                task.desired != TaskState::Running,
                std::cmp::Reverse(task.since),
            )
        });
        let rows = tasks.into_iter().map(|task| {
            let mut parts = vec![format!("{} {}", task.state, self.ago(task.since))];
            match task.state {
                TaskState::Running => parts.push(join_present(&task.addresses)),
                _ => parts.extend(task.exit_code.map(|code| format!("exit code {code}"))),
            }
            parts.extend(
                (task.template != service.template).then(|| "an earlier version".to_owned()),
            );
            parts.push(task.error.clone());
            row(self.node_of(task), join_present(parts))
        });
        Section::up_to(12, "Tasks", rows).untrusted()
    }

    fn inside(&self, name: &str, client_service: Option<&ClientService<'a>>) -> Vec<Row> {
        let mut rows = Vec::new();
        let containers = self.hosts().flat_map(|host| {
            host.containers
                .items()
                .iter()
                .map(|container| (&host.name, container))
        });
        for (node, container) in containers
            .filter(|(_, container)| container.service_name == name && container.pid != 0)
            .take(4)
        {
            rows.push(row(
                "task",
                format!(
                    "on {node}, process {}{}",
                    container.pid,
                    if container.paused { ", paused" } else { "" }
                ),
            ));
            if let Ok(netns) = container.netns.get() {
                rows.push(row("listens on", listening::shown(&netns.listeners)));
                let links = netns.interfaces.iter().filter(|link| link.name != "lo");
                rows.push(row(
                    "interfaces",
                    join_present(links.map(|link| {
                        format!(
                            "{} mtu {}",
                            join_present(link.addresses.iter().map(|own| own.addr)),
                            link.mtu
                        )
                    })),
                ));
            }
            rows.extend(
                container
                    .health
                    .iter()
                    .filter(|health| health.streak > 0)
                    .map(|health| {
                        row(
                            "health check",
                            format!("{} in a row", count(health.streak as usize, "failure")),
                        )
                    }),
            );
            let Some((_, usage)) =
                usage_of(name, &self.ctx).find(|(_, usage)| usage.container == container.id)
            else {
                continue;
            };
            rows.push(row(
                "limits",
                usage
                    .gauges
                    .iter()
                    .map(describe_gauge)
                    .collect::<Vec<_>>()
                    .join("; "),
            ));
            rows.push(row(
                "processes",
                join_present(
                    usage
                        .processes
                        .iter()
                        .map(|same| format!("{} x {} ({})", same.count, same.line, same.state)),
                ),
            ));
            let connections = usage.connections.iter().map(|open| {
                let addr = open.peer.to_string();
                let peer = client_service
                    .and_then(|client_service| Server::behind(&addr, client_service, &self.ctx))
                    .map_or("", |server| server.name);
                format!(
                    "{} {} {} port {}",
                    open.count,
                    if open.is_inbound { "from" } else { "to" },
                    format!("{peer} {addr}").trim(),
                    open.port
                )
            });
            rows.push(row("connections", join_present(connections)));
        }
        rows
    }

    fn called_by(&self, name: &str, service: Option<&Service>) -> Vec<Row> {
        let mut calls = BTreeSet::new();
        for client_service in self
            .client_services
            .iter()
            .filter(|client_service| client_service.name != name)
        {
            let may_be_it = |known: &&Dependency| {
                service.is_none_or(|service| {
                    service.is_called(known.host.trim_start_matches("tasks."))
                })
            };
            let is_it = |known: &&Dependency| {
                Server::behind(&known.host, client_service, &self.ctx)
                    .is_some_and(|server| server.name == name)
            };
            calls.extend(
                client_service
                    .dependencies
                    .iter()
                    .filter(may_be_it)
                    .filter(is_it)
                    .map(|known| (client_service.name, known.to_string())),
            );
        }
        calls
            .into_iter()
            .map(|(client_service, address)| row(client_service, format!("as {address}")))
            .collect()
    }

    fn data(&self, name: &str, service: Option<&Service>) -> Vec<Row> {
        let mut rows: Vec<Row> = service
            .iter()
            .flat_map(|service| &service.mounts)
            .map(|mount| row(&mount.target, settings::mount(mount)))
            .collect();
        if let Some(service) = service {
            let root = if service.read_only {
                "read-only"
            } else {
                "what is written outside a mount is lost with its task"
            };
            rows.push(row("/", root));
            let is_writable = service
                .mounts
                .iter()
                .any(|mount| !mount.read_only && mount.kind == "volume");
            rows.extend((is_writable && service.update_config.start_first).then(|| {
                row(
                    "shared",
                    "during an update, the old and the new task both write to its volumes",
                )
            }));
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
        let nodes: BTreeSet<&str> = running
            .map(|task| self.node_of(task))
            .filter(|node| self.hosts().all(|host| host.name.as_str() != *node))
            .collect();
        let mut rows = Vec::from_iter(
            self.ctx
                .snapshot
                .services
                .get()
                .err()
                .map(|gap| row("settings", gap.why)),
        );
        rows.extend((!nodes.is_empty()).then(|| {
            row(
                "tasks",
                format!(
                    "those on {} were not examined; {}",
                    join_present(nodes),
                    self.examination.diagnosis.hint_for_other_nodes()
                ),
            )
        }));
        rows.extend(
            self.examination
                .diagnosis
                .header
                .unprivileged
                .then(|| row("inside", "only root sees into a task; run with sudo")),
        );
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

fn dependency(dependency: &Dependency) -> Row {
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
