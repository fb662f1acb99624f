//! Answers a question about one service, stack, node, connection, port or URL: each hop that has to hold, and whether it does.

mod app;
mod balancer;
mod blame;
mod connection;
mod explanation;
mod node;
mod question;
mod request;
mod route;
mod service;

pub use explanation::{Explanation, explain};
pub use question::Question;
pub use request::Sent;

use facts::NodeName;
use model::paths::{Caller, callers};
use model::{Condition, Finding, Meta, Severity, Subject, View};
use std::collections::BTreeSet;

/// Whether a hop holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum State {
    /// It was seen to hold.
    Holds,
    /// It was not seen.
    Unknown,
    /// It was seen to be broken.
    Broken,
}

/// One thing that has to hold.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hop {
    /// Whether it does.
    pub state: State,
    /// What, as a statement.
    pub what: String,
    /// What was seen, or why nothing was.
    pub detail: String,
}

/// The answer to a question.
#[derive(Debug, Default)]
pub struct Answer {
    /// The hops, in the order in which a request passes them.
    pub hops: Vec<Hop>,
    /// The broken paths that only the question brought up.
    pub found: Vec<Finding>,
    /// The findings of the run that are about the hops.
    pub related: Vec<Finding>,
    /// The nodes on which the unknown hops can be seen.
    pub elsewhere: BTreeSet<NodeName>,
}

/// The name in a question stands for nothing that was examined.
#[derive(Debug)]
pub struct Unknown {
    /// The name.
    pub name: String,
    /// The names that there are.
    pub known: Vec<String>,
}

/// What an answer is made of.
struct Asking<'a, 'v> {
    view: &'v View<'a>,
    callers: &'v [Caller<'a>],
    /// The findings of the run, and the checks that it could not complete.
    found: &'v [Finding],
    open: &'v [&'v Meta],
    answer: Answer,
}

/// Answers a question from a run: its facts, its findings, the checks that it could not complete, and the requests that it sent.
///
/// # Errors
/// If the question names no service, stack, container or node.
pub fn answer<'a>(
    question: &Question,
    view: &View<'a>,
    found: &[Finding],
    open: &[&Meta],
    sent: &[Sent<'a>],
) -> Result<Answer, Unknown> {
    let callers = callers(view, |_, _| ());
    let mut asking = Asking { view, callers: &callers, found, open, answer: Answer::default() };
    match question {
        Question::Name(name) => asking.name(name)?,
        Question::Connection { client, host, port } => asking.connection(client, host, *port)?,
        Question::Port(port) => asking.behind_port(*port),
        Question::Url(url) if sent.is_empty() => asking.url(&url.host, url.port, &url.path),
        Question::Url(url) => asking.requested(url, sent),
    }
    Ok(asking.answer)
}

impl Asking<'_, '_> {
    fn hop(&mut self, state: State, what: impl Into<String>, detail: impl Into<String>) {
        self.answer.hops.push(Hop { state, what: what.into(), detail: detail.into() });
    }

    /// Notes the warnings and errors that fit; returns the summary of the worst.
    fn relate(&mut self, fits: impl Fn(&Finding) -> bool) -> Option<(Severity, String)> {
        let related = self.found.iter().filter(|it| it.severity > Severity::Info && fits(it));
        self.answer.related.extend(related.clone().cloned());
        related.rev().max_by_key(|it| it.severity).map(|it| (it.severity, it.summary.clone()))
    }

    /// A hop for some conditions. A finding breaks it, and it holds only by an observation: with neither, there is no hop.
    fn of_conditions(
        &mut self,
        what: &str,
        is_it: impl Fn(Condition) -> bool,
        place: impl Fn(&Finding) -> bool,
        observed: Option<(State, String)>,
    ) {
        let broken = self.relate(|finding| {
            finding.role.broken().any(|it| is_it(it) && finding.breaks(it)) && place(finding)
        });
        let open = self.open.iter().find(|check| check.role.broken().any(&is_it));
        match (broken, open, observed) {
            (Some((_, summary)), ..) | (None, _, Some((State::Broken, summary))) => {
                self.hop(State::Broken, what, summary)
            }
            (None, Some(check), _) => self.hop(State::Unknown, what, format!("{} is incomplete", check.id)),
            (None, None, Some((state, detail))) => self.hop(state, what, detail),
            (None, None, None) => {}
        }
    }

    /// A service, a container, a stack or a node.
    fn name(&mut self, name: &str) -> Result<(), Unknown> {
        let (view, snapshot) = (self.view, self.view.snapshot);
        let services = snapshot.services.get().map(|all| all.as_slice()).unwrap_or_default();
        let nodes = snapshot.nodes.get().into_iter().flat_map(|all| &all.value).map(|node| &node.name);
        let mut nodes = nodes.chain(snapshot.hosts.iter().map(|host| &host.name));
        if let Some(service) = view.services_called(name).find(|it| it.name == name) {
            self.service(service);
        } else if let Some(caller) = self.caller(name) {
            self.runs_here(caller);
            if let Some((client, _)) = caller.container {
                self.sockets(caller.name, &client.listeners);
            }
            self.app(caller.name);
            self.dependencies(caller);
        } else if services.iter().any(|it| it.stack() == Some(name)) {
            services.iter().filter(|it| it.stack() == Some(name)).for_each(|service| self.service(service));
        } else if let Some(node) = nodes.find(|node| node.as_str() == name) {
            self.node(node);
        } else {
            return self.unknown(name);
        }
        Ok(())
    }

    /// Without the list of services a name may still be one; with it, the name is wrong.
    fn unknown(&mut self, name: &str) -> Result<(), Unknown> {
        let snapshot = self.view.snapshot;
        let services = match snapshot.services.get() {
            Ok(services) => services,
            Err(gap) => {
                self.hop(
                    State::Unknown,
                    format!("{name} runs"),
                    format!("not on this node; the list of services: {}", gap.why),
                );
                self.of_conditions(
                    "the managers answer",
                    |it| matches!(it, Condition::Engine | Condition::Quorum),
                    |_| true,
                    None,
                );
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
