//! Answers a question about one service, stack, node, connection, port or URL: each hop that has to hold, and whether it does.
//!
//! A question only selects. Its hops are those of the vitals of the run, and its causes are the root causes that are about them.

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
mod released;
mod request;
mod route;
mod service;
mod way_in;
mod words;

pub use deployment::{Deployment, Progress};
pub use explanation::{Explanation, explain};
pub use question::Question;
pub use swarm_model::conditions::{Hop, State};

use crate::judge::Diagnosis;
use std::collections::BTreeSet;
use swarm_facts::NodeName;
use swarm_model::conditions::observe::workload;
use swarm_model::conditions::{Evaluation, Model, Observation, Statement};
use swarm_model::paths::{ClientService, client_services};
use swarm_model::requests::Visit;
use swarm_model::vitals::{Vital, Vitals};
use swarm_model::{CheckContext, Condition, Finding, Severity, Subject};

/// The answer to a question.
#[derive(Debug, Default)]
struct WhyAnswer {
    /// The hops, in the order in which a request passes them.
    hops: Vec<Hop>,
    /// The findings of the run that are about the hops.
    related: Vec<Finding>,
    /// The service to look at next, where no reason was found.
    suspect: Option<String>,
    /// What is unusual about it, or about those that it connects to.
    leads: Vec<String>,
    /// The nodes on which the unknown hops can be seen.
    elsewhere: BTreeSet<NodeName>,
    /// How the request ended, if one was sent.
    reply: Option<swarm_facts::connection::request::Reply>,
}

/// The name in a question stands for nothing that was examined.
#[derive(Debug)]
struct Unknown {
    /// The name.
    name: String,
    /// The names that there are.
    known: Vec<String>,
}

/// Builds the answer to one question.
struct AnswerBuilder<'a, 'v> {
    ctx: &'v CheckContext<'a>,
    client_services: &'v [ClientService<'a>],
    model: Model<'v>,
    diagnosis: &'v Diagnosis,
    vitals: &'v Vitals,
    answer: WhyAnswer,
}

/// Answers a question from a run. `visit` has the requests that it sent for a URL.
fn answer<'a>(
    question: &Question,
    visit: Option<&Visit<'a>>,
    ctx: &CheckContext<'a>,
    diagnosis: &Diagnosis,
) -> Result<WhyAnswer, Unknown> {
    let found: Vec<Finding> = diagnosis.all_findings().cloned().collect();
    let model = Model {
        ctx,
        observed: &diagnosis.observed,
        found: &found,
    };
    let client_services = client_services(ctx, |_, _| ());
    let mut builder = AnswerBuilder {
        ctx,
        client_services: &client_services,
        model,
        diagnosis,
        vitals: &diagnosis.vitals,
        answer: WhyAnswer::default(),
    };
    match (question, visit) {
        (Question::Name(name), _) => builder.name(name)?,
        (Question::Connection { client, host, port }, _) => {
            builder.connection(client, host, *port)?
        }
        (Question::Port(port), _) => builder.behind_port(*port),
        (Question::Url(url), None) => builder.url(url),
        (Question::Url(url), Some(visit)) => builder.requested(url, visit),
    }
    if builder.answer.related.is_empty()
        && let Question::Name(name) | Question::Connection { client: name, .. } = question
    {
        builder.suspect(
            ctx.service_meant(name)
                .map_or(name, |service| &service.name),
        );
    }
    Ok(builder.answer)
}

impl<'v> AnswerBuilder<'_, 'v> {
    fn show(&mut self, what: impl Into<Statement>, seen: Observation) {
        self.answer.hops.push(Hop::new(what, seen));
    }

    fn show_all(
        &mut self,
        what: impl Into<Statement> + Clone,
        seen: impl IntoIterator<Item = Observation>,
    ) {
        seen.into_iter()
            .for_each(|seen| self.show(what.clone(), seen));
    }

    /// Shows a vital as one hop.
    fn show_vital(&mut self, vital: &Vital) {
        self.answer
            .elsewhere
            .extend(vital.elsewhere.iter().cloned());
        self.show(words::of_vital(&vital.part), vital.observation());
    }

    /// Shows one hop of a vital. A finding about that load balancer says more than its table does.
    fn show_hop(&mut self, vital: &Vital, hop: Observation) {
        let (what, node) = (
            words::of_hop(&vital.part, &hop),
            Subject::Node(hop.vantage.clone()),
        );
        let network = if hop.condition == Condition::Backends {
            hop.object.clone().map(Subject::Network)
        } else {
            None
        };
        let finding = network.and_then(|network| {
            self.relate(|finding| {
                let mut networks = finding
                    .places()
                    .filter(|place| matches!(place, Subject::Network(_)))
                    .peekable();
                let is_there = finding.shows_on(&node)
                    && (networks.peek().is_none() || networks.any(|own| *own == network));
                let is_of_service = finding.places().any(|place| *place == hop.subject);
                is_there
                    && (finding.breaks_any(&[Condition::Balancer])
                        || is_of_service && finding.breaks_any(&[Condition::Backends]))
            })
        });
        self.show(
            what,
            finding.map_or(hop.clone(), |finding| {
                self.model.reported_by(finding, hop.condition, hop.subject)
            }),
        );
    }

    /// Shows what a finding says about a workload.
    fn show_finding(
        &mut self,
        what: Statement,
        condition: Condition,
        workload: &str,
        finding: &Finding,
    ) {
        self.show(
            what,
            self.model
                .reported_by(finding, condition, Subject::workload(workload)),
        );
    }

    /// Names the workload to look at next, where nothing was found to be broken.
    fn suspect(&mut self, name: &str) {
        if self.client_service(name).is_some() {
            self.answer.suspect = Some(name.to_owned());
            self.answer.leads = swarm_checks::service::inquiry::leads(name, "", self.ctx);
        }
    }

    fn has_broken_hop(&self) -> bool {
        self.answer
            .hops
            .iter()
            .any(|hop| hop.state == State::Broken)
    }

    /// Notes the warnings and errors that fit, and returns the worst.
    fn relate(&mut self, fits: impl Fn(&Finding) -> bool) -> Option<&'v Finding> {
        let related = self
            .model
            .found
            .iter()
            .filter(|finding| finding.severity > Severity::Info && fits(finding));
        self.answer.related.extend(related.clone().cloned());
        related.rev().max_by_key(|finding| finding.severity)
    }

    /// Shows what the model knows as a hop. Where it knows nothing, there is no hop.
    fn present(&mut self, what: Statement, evaluation: Evaluation<'_>) {
        self.answer
            .related
            .extend(evaluation.findings.into_iter().cloned());
        self.answer
            .hops
            .extend(Hop::summing_up(what, evaluation.deciding));
    }

    /// A service, a container, a stack or a node.
    fn name(&mut self, name: &str) -> Result<(), Unknown> {
        let (ctx, snapshot) = (self.ctx, self.ctx.snapshot);
        let services = snapshot
            .services
            .get()
            .map(|all| all.as_slice())
            .unwrap_or_default();
        let nodes = snapshot.nodes.items().iter().map(|node| &node.name);
        let mut nodes = nodes.chain(snapshot.hosts.iter().map(|host| &host.name));
        if let Some(service) = ctx.services_called(name).find(|it| it.name == name) {
            self.service(service);
        } else if let Some(client_service) = self.client_service(name) {
            self.runs_here(client_service);
            let published = self
                .vitals
                .ports()
                .filter(|(_, owner, _)| *owner == client_service.name);
            for (vital, ..) in published.filter(|(vital, ..)| vital.state() == State::Broken) {
                self.behind_published_port(vital);
            }
            self.workload(
                client_service.name,
                client_service
                    .container
                    .map_or(&[], |(client, _)| &client.listeners),
            );
        } else if let Some(stopped) = workload::container_stopped(name, ctx) {
            self.show(format!("{name} runs"), stopped);
            self.other_errors(name);
        } else if services.iter().any(|service| service.stack() == Some(name)) {
            services
                .iter()
                .filter(|service| service.stack() == Some(name))
                .for_each(|service| self.service(service));
        } else if let Some(node) = nodes.find(|node| node.as_str() == name) {
            self.node(node);
        } else if let Some(service) = ctx.service_meant(name) {
            self.service(service);
        } else if snapshot.services.peek().is_some()
            && self
                .model
                .found
                .iter()
                .any(|finding| finding.subject == Subject::workload(name))
        {
            // A container that is gone.
            self.other_errors(name);
        } else {
            return self.unknown(name);
        }
        Ok(())
    }

    /// Without the list of services a name may still be one; with it, the name is wrong.
    fn unknown(&mut self, name: &str) -> Result<(), Unknown> {
        let snapshot = self.ctx.snapshot;
        let services = match snapshot.services.get() {
            Ok(services) => services,
            Err(gap) => {
                let reason = format!("not on this node; the list of services: {}", gap.why);
                self.show(
                    words::runs(name),
                    workload::unseen(Condition::Replicas, name, reason, self.ctx),
                );
                let managers = self
                    .model
                    .evaluate(&[Condition::Engine, Condition::Quorum], &|_| true);
                // That this node's own engine answers shows nothing about the managers.
                if managers.state() != State::Holds {
                    self.present(
                        statement!("the managers answer", "the managers do not answer"),
                        managers,
                    );
                }
                self.other_errors(name);
                return Ok(());
            }
        };
        let of_services = services
            .iter()
            .flat_map(|service| service.stack().into_iter().chain([service.name.as_str()]));
        let of_nodes = snapshot.nodes.items().iter().map(|node| node.name.as_str());
        let all = of_services.chain(of_nodes).chain(
            self.client_services
                .iter()
                .map(|client_service| client_service.name),
        );
        Err(Unknown {
            name: name.to_owned(),
            known: all.map(str::to_owned).collect(),
        })
    }
}

fn is_about(finding: &Finding, service: &str) -> bool {
    finding
        .places()
        .chain(&finding.leads_to)
        .any(|place| matches!(place, Subject::Service(name) if name == service))
}
