//! The requests that the doctor has sent, and what their answers show.

mod backend;
mod outcome;
mod public;

pub use backend::FailedBackend;
pub use outcome::{Outcome, describe, state_of};
pub use public::PublicOutcome;

use crate::conditions::observe::Observer;
use crate::conditions::{Basis, Observation, State};
use crate::{CheckContext, Condition, Evidence, Subject};
use std::collections::BTreeMap;
use swarm_facts::connection::request::{Reply, Request, Unsent, Url};
use swarm_facts::{Fact, Host, NodeName, Source};

/// A request, with the node that sent it.
#[derive(Clone, Copy)]
pub struct SentRequest<'a> {
    /// That node.
    pub from: &'a Host,
    /// What came back.
    pub request: &'a Request,
    /// Whether the URL was on the command line.
    pub is_typed: bool,
    pub source: &'a Source,
}

impl SentRequest<'_> {
    /// The node that it went to. A worker knows only the addresses of the others.
    pub fn node(&self, ctx: &CheckContext<'_>) -> NodeName {
        match self.request.other_node {
            Some(_) => ctx.name_of(self.request.front.addr.ip()),
            None => self.from.name.clone(),
        }
    }
}

/// The requests of all examined nodes.
pub fn sent<'a>(ctx: &CheckContext<'a>) -> Vec<SentRequest<'a>> {
    let mut all = Vec::new();
    for from in &ctx.snapshot.hosts {
        if let Fact::Seen(typed) = &from.request {
            all.push(SentRequest {
                from,
                request: &typed.value,
                is_typed: true,
                source: &typed.source,
            });
        }
        if let Fact::Seen(others) = &from.site_requests {
            all.extend(others.sent.iter().map(|request| SentRequest {
                from,
                request,
                is_typed: false,
                source: &others.source,
            }));
        }
    }
    all
}

/// The URLs of a run for which no node sent a request.
pub fn unsent<'a>(ctx: &CheckContext<'a>) -> Vec<(&'a Unsent, &'a Source)> {
    let mut by_digest = BTreeMap::new();
    for host in &ctx.snapshot.hosts {
        let Fact::Seen(requests) = &host.site_requests else {
            continue;
        };
        for unsent in &requests.unsent {
            by_digest
                .entry(&unsent.digest)
                .or_insert((unsent, &requests.source));
        }
    }
    for sent in sent(ctx) {
        by_digest.remove(&sent.request.digest);
    }
    by_digest.into_values().collect()
}

/// One URL, with the requests that the nodes sent for it.
pub struct Visit<'a> {
    /// The request that says most.
    pub sent: SentRequest<'a>,
    pub all: Vec<SentRequest<'a>>,
    /// The URL at which the redirects ended. Without a question, an older bundle does not tell.
    pub url: Option<Url>,
    /// The workload that has the port.
    pub workload: Option<&'a str>,
    /// The node that got the request.
    pub node: NodeName,
}

/// One visit for each URL.
pub fn visits<'a>(ctx: &CheckContext<'a>) -> Vec<Visit<'a>> {
    let mut by_url: BTreeMap<&str, Vec<SentRequest<'a>>> = BTreeMap::new();
    for sent in sent(ctx) {
        by_url.entry(&sent.request.digest).or_default().push(sent);
    }
    by_url
        .into_values()
        .filter_map(|all| Visit::new(all, ctx))
        .collect()
}

impl<'a> Visit<'a> {
    fn new(all: Vec<SentRequest<'a>>, ctx: &CheckContext<'a>) -> Option<Self> {
        // A failure says more than a success, the view from inside the proxy more than none, and another node more than the own.
        let sent = *all.iter().max_by_key(|SentRequest { request, .. }| {
            (
                // Only this node has seen which port the load balancer uses.
                request.skips_tls && !request.discarded.is_empty(),
                request.service.is_some()
                    || request.other_node.is_some()
                    || request.front.reply != Reply::Refused,
                state_of(&request.front) == State::Broken,
                !request.front.is_redirect(),
                state_of(&request.front),
                request
                    .backends
                    .iter()
                    .any(|backend| !backend.tasks.is_empty()),
                !request.backends.is_empty()
                    || request.routing.is_some()
                    || request.is_default_site,
                request.other_node.is_some(),
            )
        })?;
        let port = sent.request.front.addr.port();
        let mut at_same_port = all
            .iter()
            .filter(|other| other.request.front.addr.port() == port);
        // A node keeps only as much of the path as the routes that it knows of name.
        let urls = at_same_port
            .clone()
            .chain([&sent])
            .filter_map(|other| other.request.url.as_ref());
        let url = urls
            .max_by_key(|url| url.path.len())
            .or(ctx.interest.url.as_ref())
            .cloned();
        Some(Self {
            url,
            workload: at_same_port.find_map(|other| other.request.service.as_deref()),
            node: sent.node(ctx),
            sent,
            all,
        })
    }

    /// The published port.
    pub fn port(&self) -> u16 {
        self.sent.request.front.addr.port()
    }

    /// The host of the URL.
    pub fn host(&self) -> &str {
        self.url.as_ref().map_or("the site", |url| &url.host)
    }

    /// What got the request, for a sentence.
    pub fn server(&self) -> String {
        self.workload.map_or_else(
            || format!("port {} of {}", self.port(), self.node),
            str::to_owned,
        )
    }

    /// The same as the subject of findings.
    pub fn subject(&self) -> Subject {
        self.workload
            .map_or_else(|| Subject::Node(self.node.clone()), Subject::workload)
    }

    /// Whether it got as far as a server that speaks HTTP, or that hangs.
    pub fn has_arrived(&self) -> bool {
        !matches!(
            self.sent.request.front.reply,
            Reply::Refused | Reply::Unreachable | Reply::NoHandshake | Reply::NotHttp
        )
    }

    /// Whether it came from another node and was answered. A node's request to itself passes none of the rules for clients.
    pub fn has_crossed_firewall(&self) -> bool {
        let has_crossed = |sent: &SentRequest<'_>| {
            let (request, front) = (sent.request, &self.sent.request.front);
            request.other_node.is_some()
                && request.front.addr == front.addr
                && matches!(request.front.reply, Reply::Status(_))
        };
        self.all.iter().any(has_crossed)
    }

    pub fn evidence(&self, shown: String) -> Evidence {
        Evidence::Value {
            source: self.sent.source.clone(),
            shown,
        }
    }

    /// What the request shows about a condition.
    pub fn observation(&self, condition: Condition, state: State, evidence: String) -> Observation {
        let reading =
            Observer::on(self.sent.from).reads(condition, self.subject(), Ok((state, evidence)));
        Observation {
            basis: Basis::Probe,
            ..reading
        }
    }
}
