//! Answers whether a container reaches a host, as a list of *hops*: steps such as "db resolves" and "db listens".
//!
//! The run has already measured each connection as a [`Vital`]. The `show_` methods copy its hops into the answer.

use super::{AnswerBuilder, State, UnknownName, words};
use crate::judge::Diagnosis;
use swarm_facts::connection::{Dependency, Origin};
use swarm_facts::service::Service;
use swarm_facts::{NodeName, SignedDuration};
use swarm_model::conditions::observe::workload;
use swarm_model::paths::{RunningWorkload, workload_meant};
use swarm_model::vitals::{Component, Connection, Health, Vital, Vitals};
use swarm_model::{CheckContext, Severity};
use swarm_model::{Condition, Finding, Subject};

impl<'a, 'v> AnswerBuilder<'a, 'v> {
    /// The service or container with this name.
    pub(super) fn workload(&self, name: &str) -> Option<&'v RunningWorkload<'a>> {
        self.workloads.iter().find(|workload| {
            workload.name == name
                || workload
                    .container
                    .is_some_and(|(client, _)| client.name == name)
        })
    }

    pub(super) fn show_local_tasks(&mut self, workload: &RunningWorkload<'a>) {
        let has_shown_replicas = self.show_replicas(workload.name);
        if !has_shown_replicas {
            // Without the list of services, one container does not show that its service has all its tasks.
            let part = if workload.is_plain() {
                ""
            } else {
                "a container of "
            };
            self.show(
                format!("{part}{} runs", workload.name),
                workload::container_runs(workload, self.ctx),
            );
        }
    }

    pub(super) fn show_connection(
        &mut self,
        client: &str,
        host: &str,
        port: Option<u16>,
    ) -> Result<(), UnknownName> {
        let Some(workload) = workload_meant(client, self.workloads, self.ctx) else {
            // The client does not run, like a service that is scaled to 0. Show its own state, or fail if the name is unknown.
            self.show_named(client)?;
            self.show_unprobed(
                client,
                host,
                port,
                "it was not probed; the client has to be a running service or container",
            );
            return Ok(());
        };

        self.show_local_tasks(workload);
        self.show_path(workload.name, host, port);
        Ok(())
    }

    /// Finds a client's connection to a host. If several match, prefers a broken one, and then one with a port.
    pub(super) fn connection_to(
        &self,
        client: &str,
        host: &str,
        port: Option<u16>,
    ) -> Option<(&'v Vital, &'v Connection)> {
        let matching = self.vitals.connections().filter(|(_, connection)| {
            connection.client == client
                && connection.host.eq_ignore_ascii_case(host)
                && (connection.port == port || port.is_none())
        });
        matching.max_by_key(|(vital, connection)| {
            (vital.state() == State::Broken, connection.port.is_some())
        })
    }

    /// The hops from a client to a host, up to the first that is broken.
    pub(super) fn show_path(&mut self, client: &str, host: &str, port: Option<u16>) {
        let Some((vital, connection)) = self.connection_to(client, host, port) else {
            return self.show_unprobed(client, host, port, "it was not probed");
        };

        for hop in vital.hops() {
            // Show the server's replicas in place of this hop if they are known. A server that is stopped on purpose
            // counts as healthy, but answers no connection.
            let has_shown_tasks =
                hop.condition == Condition::Replicas && self.show_replicas(&connection.server);
            if !has_shown_tasks {
                self.show_hop(vital, hop);
            }
        }
        self.answer
            .elsewhere
            .extend(vital.elsewhere.iter().cloned());

        // If the connection fails although no single hop does, add a hop for the connection as a whole.
        let finding = self.attach_path_findings(vital, connection);
        if !self.has_broken_hop() {
            if let Some(finding) = finding {
                self.show_finding(
                    words::describe_vital(&vital.component),
                    Condition::Reach,
                    client,
                    finding,
                );
            } else if has_failed(vital) {
                self.show_vital(vital);
            }
        }

        // `server` equals `host` for a host outside the swarm. It also does if the client uses a service's full name.
        let may_be_external = connection.server == connection.host;
        if may_be_external && vital.state() == State::Holds {
            self.show_mtu_doubt(&vital.vantage);
        }
    }

    /// A probe is small, so it can pass although the server's large answers do not.
    fn show_mtu_doubt(&mut self, node: &NodeName) {
        let here = Subject::Node(node.clone());
        let is_of_mtu = |finding: &&Finding| {
            finding.check == swarm_checks::network::GATEWAY_MTU.id && finding.subject == here
        };
        if let Some(finding) = self.model.found.iter().find(is_of_mtu) {
            self.show(
                "large packets pass",
                self.model
                    .reported_by(finding, Condition::PathMtu, here.clone())
                    .in_doubt(),
            );
            self.answer.related.push(finding.clone());
        }
    }

    /// One hop for each host that the client is known to need.
    pub(super) fn show_dependencies(&mut self, client: &str) {
        for (vital, connection) in self
            .vitals
            .connections()
            .filter(|(_, connection)| connection.client == client)
        {
            let finding = self
                .attach_path_findings(vital, connection)
                .or_else(|| self.attach_error_of_server(vital));
            let resolved = vital
                .hops()
                .find(|hop| hop.condition == Condition::Name && hop.state == State::Holds);
            match (finding, resolved) {
                (Some(finding), _) => self.show_finding(
                    words::describe_vital(&vital.component),
                    Condition::Reach,
                    client,
                    finding,
                ),
                // A connection that shows no sign of use is left out, unless it is broken.
                _ if vital.is_unused && vital.state() != State::Broken => {}
                // Without a port there was nothing to connect to, so only the lookup of the name is shown.
                (None, Some(hop))
                    if connection.port.is_none()
                        && vital.hops().all(|hop| hop.state == State::Holds) =>
                {
                    self.show(format!("{client} resolves {}", connection.host), hop);
                }
                (None, _) => self.show_vital(vital),
            }
        }
    }

    /// One hop for each broken connection that leads to this server.
    pub(super) fn show_broken_clients(&mut self, server: &str) {
        for (vital, connection) in self.vitals.connections() {
            if connection.server != server {
                continue;
            }
            let is_cut = self.vitals.broken_link_of(vital, self.ctx).is_some();
            if (is_cut || vital.state() == State::Broken)
                && let Some(finding) = self.attach_path_findings(vital, connection)
            {
                let statement = words::describe_vital(&vital.component);
                self.show_finding(statement, Condition::Reach, &connection.client, finding);
            }
        }
    }

    /// A server whose tasks keep crashing may have accepted the probe between two crashes.
    fn attach_error_of_server(&mut self, connection: &Vital) -> Option<&'v Finding> {
        let server = server_out_of_service(connection, self.vitals, self.ctx)?;
        let tasks = self.vitals.of_service(&server.name)?;
        self.attach_findings(|finding| {
            finding.severity == Severity::Error && tasks.is_explained_by(finding)
        })
    }

    /// Adds the findings about a connection, or about the server at which it breaks, to the answer. Returns the worst.
    pub(super) fn attach_path_findings(
        &mut self,
        vital: &Vital,
        connection: &Connection,
    ) -> Option<&'v Finding> {
        let ends = (connection.client.clone(), connection.target.clone());
        let server = Subject::workload(&connection.server);
        let has_failed = has_failed(vital);
        let link_error = error_on_link(vital, self.diagnosis, self.ctx);

        self.attach_findings(|finding| {
            let names_connection = finding.connections.contains(&ends);
            let is_proxy_fault =
                finding.shows(Condition::Proxy) || finding.shows(Condition::Loaded);
            // A fault of a proxy that names no single connection affects all its routes to the server.
            let breaks_route = matches!(vital.component, Component::Route(_))
                && is_proxy_fault
                && finding.connections.is_empty()
                && finding.cuts_off(&server);
            link_error == Some(finding)
                || names_connection
                || breaks_route
                || (has_failed && vital.is_explained_by(finding))
        })
    }

    fn show_unprobed(&mut self, client: &str, host: &str, port: Option<u16>, reason: &str) {
        let target = Dependency::new(host, port, Origin::Asked).to_string();
        self.show(
            words::reaches(client, &target),
            workload::unknown_condition(Condition::Reach, client, reason, self.ctx),
        );
    }
}

/// The server of a dependency that is in use, if it has no task, or only tasks that crash.
pub(super) fn server_out_of_service<'a>(
    connection: &Vital,
    vitals: &Vitals,
    ctx: &CheckContext<'a>,
) -> Option<&'a Service> {
    /// A task that has run for so long keeps a server in service, even if the other replicas crash.
    const STEADY_AGE: SignedDuration = SignedDuration::from_secs(60);

    let Component::Dependency(dependency) = &connection.component else {
        return None;
    };
    let health = vitals.of_service(&dependency.server)?.health;
    if connection.is_unused || !matches!(health, Health::Starting | Health::Broken) {
        return None;
    }

    let mut services = ctx.known_services().iter();
    let server = services.find(|service| service.name == dependency.server && !service.job)?;
    let state = ctx.state_of(server);
    let mut running = state.running.iter().filter_map(|id| ctx.task(id));
    let has_steady_task = running.any(|task| ctx.age_of(task.since) > STEADY_AGE);
    (state.running.is_empty() || (state.is_crashing() && !has_steady_task)).then_some(server)
}

fn has_failed(vital: &Vital) -> bool {
    vital.failed_hops().next().is_some() || vital.state() == State::Broken
}

/// The error that explains why the nodes at the two ends of a connection do not reach each other.
fn error_on_link<'d>(
    connection: &Vital,
    diagnosis: &'d Diagnosis,
    ctx: &CheckContext<'_>,
) -> Option<&'d Finding> {
    let link = diagnosis.vitals.broken_link_of(connection, ctx)?;
    diagnosis.all_findings().find(|finding| {
        finding.severity == Severity::Error
            && finding.breaks_any(link.component.conditions())
            && link.is_explained_by(finding)
    })
}
