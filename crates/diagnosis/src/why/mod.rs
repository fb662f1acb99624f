//! Answers a question about one service, stack, node, connection, port or URL: each hop that has to hold, and whether it does.
//!
//! A hop is one step that a request depends on, such as "db resolves". A question judges nothing itself: it selects its hops
//! from the run's *vitals*, which are its measurements of services, ports and connections, and its causes from the run's root causes.

/// The [`Statement`] of a hop, from two format strings with the same arguments.
macro_rules! statement {
    ($holds:literal, $fails:literal $(, $argument:expr)*) => {
        swarm_model::conditions::Statement { holds: format!($holds $(, $argument)*), fails: format!($fails $(, $argument)*) }
    };
}

mod connection;
mod deployment;
mod entrance;
mod explanation;
mod narrow;
mod node;
mod question;
mod request;
mod route;
mod service;
mod way_in;
mod words;

pub use deployment::{Deployment, Progress, Streak};
pub use explanation::{Explanation, explain};
pub use question::Question;
pub use swarm_model::conditions::{Hop, State};

use crate::judge::Diagnosis;
use std::collections::BTreeSet;
use swarm_facts::NodeName;
use swarm_model::conditions::observe::workload;
use swarm_model::conditions::{ConditionModel, Evaluation, Observation, Statement};
use swarm_model::paths::{RunningWorkload, running_workloads};
use swarm_model::requests::UrlProbes;
use swarm_model::vitals::{Component, Health, Vital, Vitals};
use swarm_model::{CheckContext, Condition, Finding, Severity, Subject};

/// The answer to a question.
#[derive(Debug, Default)]
struct WhyAnswer {
    /// The hops, in the order in which a request passes them.
    hops: Vec<Hop>,
    /// The findings of the run that are about the hops.
    related: Vec<Finding>,
    /// The service to look at next, if no cause was found.
    suspect: Option<String>,
    /// Anything unusual about the suspect, or about the services that it connects to.
    leads: Vec<String>,
    /// The nodes on which the unknown hops can be seen.
    elsewhere: BTreeSet<NodeName>,
    /// How the request ended, if one was sent.
    reply: Option<swarm_facts::connection::request::Reply>,
}

/// The name in a question matches nothing that was examined.
#[derive(Debug)]
struct UnknownName {
    name: String,
    /// The valid names.
    known: Vec<String>,
}

/// Builds the answer to one question. Each `show_` method appends hops to it.
struct AnswerBuilder<'a, 'v> {
    ctx: &'v CheckContext<'a>,
    /// The services and plain containers, each with the servers that it connects to.
    workloads: &'v [RunningWorkload<'a>],
    model: ConditionModel<'v>,
    diagnosis: &'v Diagnosis,
    vitals: &'v Vitals,
    answer: WhyAnswer,
}

/// Answers a question from a run. `visit` has the requests that it sent for a URL.
fn answer<'a>(
    question: &Question,
    visit: Option<&UrlProbes<'a>>,
    ctx: &CheckContext<'a>,
    diagnosis: &Diagnosis,
) -> Result<WhyAnswer, UnknownName> {
    let found: Vec<Finding> = diagnosis.all_findings().cloned().collect();
    let workloads = running_workloads(ctx, |_, _| ());
    let mut builder = AnswerBuilder::new(ctx, &workloads, diagnosis, &found);

    match (question, visit) {
        (Question::Name(name), _) => builder.show_named(name)?,
        (Question::Connection { client, host, port }, _) => {
            builder.show_connection(client, host, *port)?
        }
        (Question::Port(port), _) => builder.show_port_and_workload(*port),
        (Question::Url(url), None) => builder.show_declared_route(url),
        (Question::Url(url), Some(visit)) => builder.show_request(url, visit),
    }

    builder.show_missing_leader();

    // If no finding explains anything, the workload in the question is the one to look at next.
    if builder.answer.related.is_empty()
        && let Question::Name(name) | Question::Connection { client: name, .. } = question
    {
        builder.set_suspect(
            ctx.resolve_service(name)
                .map_or(name, |service| &service.name),
        );
    }
    Ok(builder.answer)
}

impl<'a, 'v> AnswerBuilder<'a, 'v> {
    /// `found` has the findings of the run that may become part of an answer.
    fn new(
        ctx: &'v CheckContext<'a>,
        workloads: &'v [RunningWorkload<'a>],
        diagnosis: &'v Diagnosis,
        found: &'v [Finding],
    ) -> Self {
        Self {
            ctx,
            workloads,
            model: ConditionModel {
                ctx,
                observed: &diagnosis.observed,
                found,
            },
            diagnosis,
            vitals: &diagnosis.vitals,
            answer: WhyAnswer::default(),
        }
    }

    fn show(&mut self, statement: impl Into<Statement>, seen: Observation) {
        self.answer.hops.push(Hop::new(statement, seen));
    }

    fn show_all(
        &mut self,
        statement: impl Into<Statement> + Clone,
        seen: impl IntoIterator<Item = Observation>,
    ) {
        for observation in seen {
            self.show(statement.clone(), observation);
        }
    }

    /// Shows a vital as one hop.
    fn show_vital(&mut self, vital: &Vital) {
        self.answer
            .elsewhere
            .extend(vital.elsewhere.iter().cloned());
        self.show(words::describe_vital(&vital.component), vital.observation());
    }

    /// Shows one hop of a vital. For a load balancer, a finding says more than the IPVS table, so it takes the table's place.
    fn show_hop(&mut self, vital: &Vital, hop: Observation) {
        let statement = words::describe_hop(&vital.component, &hop);
        let seen = if hop.condition == Condition::Backends
            && let Some(network) = &hop.object
            && let Some(finding) =
                self.attach_findings(|finding| is_about_balancer(finding, &hop, network))
        {
            self.model.reported_by(finding, hop.condition, hop.subject)
        } else {
            hop
        };
        self.show(statement, seen);
    }

    /// Without a leader, swarm replaces no task. So no answer may pass then, even if all tasks still run.
    fn show_missing_leader(&mut self) {
        let control = self.vitals.get(&Component::Control);
        let Some(control) = control
            .filter(|vital| vital.health == Health::Broken || vital.failed_hops().next().is_some())
        else {
            return;
        };
        if self
            .answer
            .hops
            .iter()
            .flat_map(|hop| &hop.observations)
            .any(|seen| seen.condition == Condition::Quorum)
        {
            return;
        }
        let statement = statement!("the swarm has a leader", "the swarm has lost its quorum");
        let seen = match self
            .attach_findings(|finding| finding.broken().any(|broken| broken == Condition::Quorum))
        {
            Some(finding) => self
                .model
                .reported_by(finding, Condition::Quorum, Subject::Cluster),
            None => control.observation(),
        };
        self.show(statement, seen);
    }

    /// Shows what a finding says about a workload.
    fn show_finding(
        &mut self,
        statement: Statement,
        condition: Condition,
        workload: &str,
        finding: &Finding,
    ) {
        self.show(
            statement,
            self.model
                .reported_by(finding, condition, Subject::workload(workload)),
        );
    }

    /// Names the workload to look at next, for an answer in which nothing is broken.
    fn set_suspect(&mut self, name: &str) {
        if self.workload(name).is_some() {
            self.answer.suspect = Some(name.to_owned());
            self.answer.leads = swarm_checks::service::cause::find_leads(name, None, self.ctx);
        }
    }

    fn has_broken_hop(&self) -> bool {
        self.answer
            .hops
            .iter()
            .any(|hop| hop.state == State::Broken)
    }

    /// Adds the matching warnings and errors to the answer, and returns the first of the most severe.
    fn attach_findings(&mut self, fits: impl Fn(&Finding) -> bool) -> Option<&'v Finding> {
        let related = self
            .model
            .found
            .iter()
            .filter(|finding| finding.severity > Severity::Info && fits(finding));
        self.answer.related.extend(related.clone().cloned());
        // `max_by_key` returns the last of equal items, hence the reversal.
        related.rev().max_by_key(|finding| finding.severity)
    }

    /// Shows an evaluation as one hop, unless it has no observations.
    fn show_evaluation(&mut self, statement: Statement, evaluation: Evaluation<'_>) {
        self.answer
            .related
            .extend(evaluation.findings.into_iter().cloned());
        self.answer
            .hops
            .extend(Hop::summing_up(statement, evaluation.deciding));
    }

    /// Shows the first that has this name: a service, a container, a stack, a node, or a service without its stack's prefix.
    fn show_named(&mut self, name: &str) -> Result<(), UnknownName> {
        let ctx = self.ctx;
        let snapshot = ctx.snapshot;
        let services = snapshot
            .services
            .get()
            .map(|services| services.as_slice())
            .unwrap_or_default();
        let nodes = snapshot.nodes.items().iter().map(|node| &node.name);
        let mut nodes = nodes.chain(snapshot.hosts.iter().map(|host| &host.name));

        if let Some(service) = ctx
            .services_called(name)
            .find(|service| service.name == name)
        {
            self.show_service(service);
        } else if let Some(workload) = self.workload(name) {
            self.show_container(workload);
        } else if let Some(stopped) = workload::container_stopped(name, ctx) {
            self.show(format!("{name} runs"), stopped);
            self.show_other_errors(name);
        } else if services.iter().any(|service| service.stack() == Some(name)) {
            for service in services
                .iter()
                .filter(|service| service.stack() == Some(name))
            {
                self.show_service(service);
            }
        } else if let Some(node) = nodes.find(|node| node.as_str() == name) {
            self.show_node(node);
        } else if let Some(service) = ctx.resolve_service(name) {
            self.show_service(service);
        } else if self.is_removed_container(name) {
            self.show_other_errors(name);
        } else {
            return self.handle_unknown_name(name);
        }
        Ok(())
    }

    /// Whether a name that matches nothing else is that of a container that is gone: a finding is about it, and the
    /// managers' list of services is known, so it is no service on another node.
    fn is_removed_container(&self, name: &str) -> bool {
        let subject = Subject::workload(name);
        self.ctx.snapshot.services.peek().is_some()
            && self
                .model
                .found
                .iter()
                .any(|finding| finding.subject == subject)
    }

    fn show_container(&mut self, container: &RunningWorkload<'a>) {
        self.show_local_tasks(container);
        for (vital, owner, _) in self.vitals.ports() {
            if owner == container.name && vital.state() == State::Broken {
                self.show_path_to_listener(vital);
            }
        }
        self.show_workload(
            container.name,
            container
                .container
                .map_or(&[], |(client, _)| &client.listeners),
        );
    }

    /// An unknown name is an error only if the list of services is known. Otherwise it may be a service on another node.
    fn handle_unknown_name(&mut self, name: &str) -> Result<(), UnknownName> {
        let snapshot = self.ctx.snapshot;
        let services = match snapshot.services.get() {
            Ok(services) => services,
            Err(gap) => {
                let reason = format!("not on this node; the list of services: {}", gap.why);
                self.show(
                    words::runs(name),
                    workload::unknown_condition(Condition::Replicas, name, reason, self.ctx),
                );
                let managers = self
                    .model
                    .evaluate(&[Condition::Engine, Condition::Quorum], &|_| true);
                // A working engine on this node proves nothing about the managers, so only a problem is shown.
                if managers.state() != State::Holds {
                    self.show_evaluation(
                        statement!("the managers answer", "the managers do not answer"),
                        managers,
                    );
                }
                self.show_other_errors(name);
                return Ok(());
            }
        };

        let of_services = services
            .iter()
            .flat_map(|service| service.stack().into_iter().chain([service.name.as_str()]));
        let of_nodes = snapshot.nodes.items().iter().map(|node| node.name.as_str());
        let names = of_services
            .chain(of_nodes)
            .chain(self.workloads.iter().map(|workload| workload.name));
        Err(UnknownName {
            name: name.to_owned(),
            known: names.map(str::to_owned).collect(),
        })
    }
}

/// Whether a finding breaks the load balancer that `hop` passes on this network.
fn is_about_balancer(finding: &Finding, hop: &Observation, network: &str) -> bool {
    let names_any_network = finding
        .affected_subjects()
        .any(|place| matches!(place, Subject::Network(_)));
    let names_this_network = finding
        .affected_subjects()
        .any(|place| matches!(place, Subject::Network(name) if name == network));
    let is_on_node = finding.shows_on(&Subject::Node(hop.vantage.clone()));
    let is_about_other_networks = names_any_network && !names_this_network;
    if !is_on_node || is_about_other_networks {
        return false;
    }

    let names_service = finding
        .affected_subjects()
        .any(|place| *place == hop.subject);
    finding.breaks_any(&[Condition::Balancer])
        || (names_service && finding.breaks_any(&[Condition::Backends]))
}

fn is_about(finding: &Finding, service: &str) -> bool {
    finding
        .affected_subjects()
        .chain(&finding.leads_to)
        .any(|place| matches!(place, Subject::Service(name) if name == service))
}
