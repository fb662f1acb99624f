//! Answers a question about one service, stack, node, connection, port or URL: each hop that has to hold, and whether it does.
//!
//! A question only selects. Its hops show observations, and its causes are those root causes of the run that are about the hops.

/// The [`Statement`] of a hop, from two format strings with the same arguments.
macro_rules! statement {
    ($holds:literal, $fails:literal $(, $argument:expr)*) => {
        swarm_model::conditions::Statement { holds: format!($holds $(, $argument)*), fails: format!($fails $(, $argument)*) }
    };
}

mod app;
mod balancer;
mod connection;
mod data;
mod deployment;
mod entrance;
mod explanation;
mod intermittent_failures;
mod leads;
mod node;
mod question;
mod released;
mod request;
mod route;
mod service;

pub use deployment::Deployment;
pub use explanation::{Explanation, explain};
pub use question::Question;
pub use swarm_model::conditions::{Hop, State};

use crate::judge::Diagnosis;
use std::collections::BTreeSet;
use swarm_facts::NodeName;
use swarm_model::conditions::observe::Observer;
use swarm_model::conditions::{Evaluation, Model, Statement};
use swarm_model::paths::{ClientService, callers};
use swarm_model::requests::Visit;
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
    callers: &'v [ClientService<'a>],
    model: Model<'v>,
    diagnosis: &'v Diagnosis,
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
    let model = Model { ctx, observed: &diagnosis.observed, found: &found };
    let callers = callers(ctx, |_, _| ());
    let mut builder =
        AnswerBuilder { ctx, callers: &callers, model, diagnosis, answer: WhyAnswer::default() };
    match (question, visit) {
        (Question::Name(name), _) => builder.name(name)?,
        (Question::Connection { client, host, port }, _) => builder.connection(client, host, *port)?,
        (Question::Port(port), _) => builder.behind_port(*port),
        (Question::Url(url), None) => builder.url(url),
        (Question::Url(url), Some(visit)) => builder.requested(url, visit),
    }
    if builder.answer.related.is_empty() {
        builder.doubt_unreported();
        if let Question::Name(name) | Question::Connection { client: name, .. } = question {
            builder.suspect(ctx.service_meant(name).map_or(name, |service| &service.name));
        }
    }
    Ok(builder.answer)
}

impl AnswerBuilder<'_, '_> {
    /// Shows what the facts say about one condition of a workload.
    fn hop(
        &mut self,
        condition: Condition,
        workload: &str,
        state: State,
        what: impl Into<Statement>,
        evidence: impl Into<String>,
    ) {
        self.hop_at(condition, Subject::workload(workload), state, what, evidence);
    }

    /// The same for any subject.
    fn hop_at(
        &mut self,
        condition: Condition,
        subject: Subject,
        state: State,
        what: impl Into<Statement>,
        evidence: impl Into<String>,
    ) {
        let node = match &subject {
            Subject::Node(node) => Some(node),
            Subject::Service(name) => self.caller(name).and_then(|caller| Some(caller.container?.1)),
            _ => None,
        };
        let host = self.ctx.snapshot.hosts.iter().find(|host| Some(&host.name) == node);
        let observer = host.map_or_else(|| Observer::of_swarm(self.ctx.snapshot), Observer::on);
        self.answer
            .hops
            .push(Hop::new(what, observer.reads(condition, subject, Ok((state, evidence.into())))));
    }

    /// Only a check can call a workload broken. Where none does, it may be starting, stopped on purpose, or ignored by the user.
    fn doubt_unreported(&mut self) {
        let is_starting = self.diagnosis.is_starting();
        for hop in self.answer.hops.iter_mut().filter(|hop| hop.state == State::Broken) {
            let is_certain = |seen: &swarm_model::conditions::Observation| match seen.condition {
                Condition::Request | Condition::Certificate | Condition::PublicAddress => !is_starting,
                _ => !matches!(seen.subject, Subject::Service(_)),
            };
            if !hop.observations.iter().any(is_certain) {
                hop.state = State::Unknown;
                hop.observations.iter_mut().for_each(|seen| seen.state = State::Unknown);
                if is_starting {
                    hop.detail += "; it may still be starting";
                }
            }
        }
    }

    /// Notes the warnings and errors that fit; returns the summary of the worst.
    fn relate(&mut self, fits: impl Fn(&Finding) -> bool) -> Option<(Severity, String)> {
        let related = self.model.found.iter().filter(|it| it.severity > Severity::Info && fits(it));
        self.answer.related.extend(related.clone().cloned());
        related.rev().max_by_key(|it| it.severity).map(|it| (it.severity, it.summary.clone()))
    }

    /// Shows what the model knows as a hop. Where it knows nothing, there is no hop.
    fn present(&mut self, what: Statement, evaluation: Evaluation<'_>) {
        self.answer.related.extend(evaluation.findings.into_iter().cloned());
        self.answer.hops.extend(Hop::summing_up(what, evaluation.deciding));
    }

    /// A service, a container, a stack or a node.
    fn name(&mut self, name: &str) -> Result<(), Unknown> {
        let (ctx, snapshot) = (self.ctx, self.ctx.snapshot);
        let services = snapshot.services.get().map(|all| all.as_slice()).unwrap_or_default();
        let nodes = snapshot.nodes.get().into_iter().flat_map(|all| &all.value).map(|node| &node.name);
        let mut nodes = nodes.chain(snapshot.hosts.iter().map(|host| &host.name));
        if let Some(service) = ctx.services_called(name).find(|it| it.name == name) {
            self.service(service);
        } else if let Some(caller) = self.caller(name) {
            self.runs_here(caller);
            if let Some((client, _)) = caller.container {
                self.sockets(caller.name, &client.listeners);
            }
            self.app(caller.name);
            self.dependencies(caller);
            self.data(caller.name);
            self.other_errors(caller.name);
        } else if let Some((host, stopped)) = swarm_model::paths::stopped_container(name, ctx) {
            let detail = format!("it has stopped on {}, with exit code {}", host.name, stopped.exit_code);
            self.hop(
                Condition::Running,
                name,
                State::Broken,
                statement!("{name} runs", "{name} does not run"),
                detail,
            );
            self.other_errors(name);
        } else if services.iter().any(|it| it.stack() == Some(name)) {
            services.iter().filter(|it| it.stack() == Some(name)).for_each(|service| self.service(service));
        } else if let Some(node) = nodes.find(|node| node.as_str() == name) {
            self.node(node);
        } else if let Some(service) = ctx.service_meant(name) {
            self.service(service);
        } else if snapshot.services.peek().is_some()
            && self.model.found.iter().any(|finding| finding.subject == Subject::workload(name))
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
                self.hop(
                    Condition::Replicas,
                    name,
                    State::Unknown,
                    statement!("{name} runs", "{name} does not run"),
                    format!("not on this node; the list of services: {}", gap.why),
                );
                let managers = self.model.evaluate(&[Condition::Engine, Condition::Quorum], &|_| true);
                // That this node's own engine answers shows nothing about the managers.
                if managers.state() != State::Holds {
                    self.present(statement!("the managers answer", "the managers do not answer"), managers);
                }
                self.other_errors(name);
                return Ok(());
            }
        };
        let of_services = services.iter().flat_map(|it| it.stack().into_iter().chain([it.name.as_str()]));
        let of_nodes =
            snapshot.nodes.get().into_iter().flat_map(|all| &all.value).map(|node| node.name.as_str());
        let all = of_services.chain(of_nodes).chain(self.callers.iter().map(|caller| caller.name));
        Err(Unknown { name: name.to_owned(), known: all.map(str::to_owned).collect() })
    }
}

fn is_about(finding: &Finding, service: &str) -> bool {
    finding
        .places()
        .chain(&finding.leads_to)
        .any(|place| matches!(place, Subject::Service(name) if name == service))
}

/// The state of a hop about which a check reports. A warning says that it may not matter.
fn state_of(severity: Severity) -> State {
    if severity == Severity::Error { State::Broken } else { State::Unknown }
}
