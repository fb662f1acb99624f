//! Answers a question about one service, stack, node, connection, port or URL: each hop that has to hold, and whether it does.

mod app;
mod balancer;
mod blame;
mod configured;
mod connection;
mod data;
mod deployment;
mod entrance;
mod explanation;
mod intermittent_failures;
mod leads;
mod node;
mod question;
mod request;
mod route;
mod service;

pub use deployment::Deployment;
pub use explanation::{Explanation, explain};
pub use question::Question;
pub use request::SentRequest;
pub use swarm_model::conditions::State;

use std::collections::BTreeSet;
use swarm_facts::NodeName;
use swarm_model::conditions::{Basis, Evaluation, Model, Observation};
use swarm_model::paths::{ClientService, callers};
use swarm_model::{CheckContext, Condition, Finding, Severity, Subject};

// For programs that were written against earlier releases.
#[doc(hidden)]
pub use self::{SentRequest as Sent, WhyAnswer as Answer};

/// One thing that has to hold.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hop {
    /// Whether it does.
    pub state: State,
    /// What, as a statement.
    pub what: String,
    /// What was seen, or why nothing was.
    pub detail: String,
    /// What decides it, for a hop that shows conditions of the model. Those of a single port or request have only their detail.
    pub observations: Vec<Observation>,
}

/// The answer to a question.
#[derive(Debug, Default)]
pub struct WhyAnswer {
    /// The hops, in the order in which a request passes them.
    pub hops: Vec<Hop>,
    /// The broken paths that only the question brought up.
    pub found: Vec<Finding>,
    /// The findings of the run that are about the hops.
    pub related: Vec<Finding>,
    /// The service at which a request fails, where the reason is the finding of a check.
    pub blamed: Option<String>,
    /// The service to look at next, where no reason was found.
    pub suspect: Option<String>,
    /// What is unusual about it, or about those that it connects to.
    pub leads: Vec<String>,
    /// The nodes on which the unknown hops can be seen.
    pub elsewhere: BTreeSet<NodeName>,
    /// How the request ended, if one was sent.
    pub reply: Option<swarm_facts::connection::request::Reply>,
}

/// The name in a question stands for nothing that was examined.
#[derive(Debug)]
pub struct Unknown {
    /// The name.
    pub name: String,
    /// The names that there are.
    pub known: Vec<String>,
}

/// Builds the answer to one question.
struct AnswerBuilder<'a, 'v> {
    ctx: &'v CheckContext<'a>,
    callers: &'v [ClientService<'a>],
    model: Model<'v>,
    answer: WhyAnswer,
}

/// Answers a question from a run: its facts, its model, and the requests that it sent.
///
/// # Errors
/// If the question names no service, stack, container or node.
pub fn answer<'a>(
    question: &Question,
    ctx: &CheckContext<'a>,
    model: Model<'_>,
    sent: &[SentRequest<'a>],
) -> Result<WhyAnswer, Unknown> {
    let callers = callers(ctx, |_, _| ());
    let mut asking = AnswerBuilder { ctx, callers: &callers, model, answer: WhyAnswer::default() };
    match question {
        Question::Name(name) => asking.name(name)?,
        Question::Connection { client, host, port } => asking.connection(client, host, *port)?,
        Question::Port(port) => asking.behind_port(*port),
        Question::Url(url) if sent.is_empty() => asking.url(url),
        Question::Url(url) => asking.requested(url, sent),
    }
    if let Question::Name(name) | Question::Connection { client: name, .. } = question
        && asking.answer.found.is_empty()
        && asking.answer.related.is_empty()
    {
        asking.suspect(ctx.service_meant(name).map_or(name, |service| &service.name));
    }
    Ok(asking.answer)
}

impl AnswerBuilder<'_, '_> {
    fn hop(&mut self, state: State, what: impl Into<String>, detail: impl Into<String>) {
        self.answer.hops.push(Hop {
            state,
            what: what.into(),
            detail: detail.into(),
            observations: Vec::new(),
        });
    }

    /// Notes the warnings and errors that fit; returns the summary of the worst.
    fn relate(&mut self, fits: impl Fn(&Finding) -> bool) -> Option<(Severity, String)> {
        let related = self.model.found.iter().filter(|it| it.severity > Severity::Info && fits(it));
        self.answer.related.extend(related.clone().cloned());
        related.rev().max_by_key(|it| it.severity).map(|it| (it.severity, it.summary.clone()))
    }

    /// Shows what the model knows as a hop. Where it knows nothing, there is no hop.
    fn present(&mut self, what: &str, evaluation: Evaluation<'_>) {
        let state = evaluation.state();
        let Evaluation { deciding: observations, findings } = evaluation;
        let detail = match observations.as_slice() {
            [] => return,
            [first, ..] if state != State::Holds => first.evidence.clone(),
            [first, _, ..] if first.basis == Basis::Probe => {
                format!("all {} probes succeed", observations.len())
            }
            facts => facts.iter().map(|fact| fact.evidence.as_str()).collect::<Vec<_>>().join("; "),
        };
        self.answer.related.extend(findings.into_iter().cloned());
        self.answer.hops.push(Hop { state, what: what.to_owned(), detail, observations });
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
        } else if services.iter().any(|it| it.stack() == Some(name)) {
            services.iter().filter(|it| it.stack() == Some(name)).for_each(|service| self.service(service));
        } else if let Some(node) = nodes.find(|node| node.as_str() == name) {
            self.node(node);
        } else if let Some(service) = ctx.service_meant(name) {
            self.service(service);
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
                    State::Unknown,
                    format!("{name} runs"),
                    format!("not on this node; the list of services: {}", gap.why),
                );
                let managers = self.model.evaluate(&[Condition::Engine, Condition::Quorum], &|_| true);
                // That this node's own engine answers shows nothing about the managers.
                if managers.state() != State::Holds {
                    self.present("the managers answer", managers);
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
    finding.places().any(|place| matches!(place, Subject::Service(name) if name == service))
}
