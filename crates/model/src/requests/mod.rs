//! The HTTP requests that the doctor has sent to test sites, and what their answers show.
//!
//! Several nodes may request the same URL, which is identified by its digest. A [`UrlProbes`] groups those requests. The `front` of a
//! request is its exchange with the published port.

mod backend;
mod outcome;
mod public;

pub use backend::FailedBackend;
pub use outcome::{Outcome, describe_exchange, state_of};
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
    pub from: &'a Host,
    pub request: &'a Request,
    /// Whether the URL was on the command line.
    pub is_typed: bool,
    pub source: &'a Source,
}

impl SentRequest<'_> {
    /// The node that received the request. On a worker this may be only an address.
    pub fn node(&self, ctx: &CheckContext<'_>) -> NodeName {
        match self.request.other_node {
            Some(_) => ctx.name_of(self.request.front.addr.ip()),
            None => self.from.name.clone(),
        }
    }
}

/// The requests of all examined nodes.
pub fn sent_requests<'a>(ctx: &CheckContext<'a>) -> Vec<SentRequest<'a>> {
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
pub fn unsent_requests<'a>(ctx: &CheckContext<'a>) -> Vec<(&'a Unsent, &'a Source)> {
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

    for sent in sent_requests(ctx) {
        by_digest.remove(&sent.request.digest);
    }
    by_digest.into_values().collect()
}

/// One URL, with the requests that the nodes sent for it.
pub struct UrlProbes<'a> {
    /// The most informative of the requests.
    pub sent: SentRequest<'a>,
    pub all: Vec<SentRequest<'a>>,
    /// The URL at which the redirects ended. An older bundle lacks it, unless the user's question names it.
    pub url: Option<Url>,
    /// The workload that has the port.
    pub workload: Option<&'a str>,
    /// The node that got the request.
    pub node: NodeName,
}

/// One visit for each URL.
pub fn visits<'a>(ctx: &CheckContext<'a>) -> Vec<UrlProbes<'a>> {
    let mut by_url: BTreeMap<&str, Vec<SentRequest<'a>>> = BTreeMap::new();
    for sent in sent_requests(ctx) {
        by_url.entry(&sent.request.digest).or_default().push(sent);
    }
    by_url
        .into_values()
        .filter_map(|all| UrlProbes::new(all, ctx))
        .collect()
}

/// How informative a request is. The first field that differs decides.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Relevance {
    /// TLS ends at a load balancer in front of the swarm, and this node has found that out: its attempt with TLS was discarded,
    /// and plain HTTP answered.
    found_plain_http_port: bool,
    /// Something listens on the port, or is meant to.
    has_target: bool,
    has_failed: bool,
    is_final_answer: bool,
    state: State,
    asked_backends: bool,
    saw_inside_proxy: bool,
    went_to_other_node: bool,
}

impl Relevance {
    fn of(request: &Request) -> Self {
        let state = state_of(&request.front);
        Self {
            found_plain_http_port: request.skips_tls && !request.discarded.is_empty(),
            has_target: request.service.is_some()
                || request.other_node.is_some()
                || request.front.reply != Reply::Refused,
            has_failed: state == State::Broken,
            is_final_answer: !request.front.is_redirect(),
            state,
            asked_backends: request
                .backends
                .iter()
                .any(|backend| !backend.tasks.is_empty()),
            saw_inside_proxy: !request.backends.is_empty()
                || request.routing.is_some()
                || request.is_default_site,
            went_to_other_node: request.other_node.is_some(),
        }
    }
}

impl<'a> UrlProbes<'a> {
    fn new(all: Vec<SentRequest<'a>>, ctx: &CheckContext<'a>) -> Option<Self> {
        let sent = *all.iter().max_by_key(|sent| Relevance::of(sent.request))?;
        let port = sent.request.front.addr.port();
        let mut at_same_port = all
            .iter()
            .filter(|other| other.request.front.addr.port() == port);

        // A node stores only as much of the path as its known routes need, so take the longest.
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

    pub fn host(&self) -> &str {
        self.url.as_ref().map_or("the site", |url| &url.host)
    }

    /// The site, as a report names it. One without a proxy has only its port.
    pub fn name(&self) -> String {
        let site = match self.workload {
            Some(workload) if self.is_nameless() => format!("port {} of {workload}", self.port()),
            _ => self.host().to_owned(),
        };
        let url = self
            .url
            .as_ref()
            .filter(|url| self.sent.request.is_discovered && url.path != "/");
        match url {
            Some(url) if self.is_nameless() => format!("{} at {site}", url.path),
            Some(url) => format!("{site}{}", url.path),
            None => site,
        }
    }

    /// Whether the run has found it by itself, and knows no host name for it.
    pub fn is_nameless(&self) -> bool {
        self.sent.request.is_discovered && self.host() == "localhost"
    }

    /// Names the receiver of the request in a message.
    pub fn server(&self) -> String {
        self.workload.map_or_else(
            || format!("port {} of {}", self.port(), self.node),
            str::to_owned,
        )
    }

    /// The receiver of the request, as the subject of a finding.
    pub fn subject(&self) -> Subject {
        self.workload
            .map_or_else(|| Subject::Node(self.node.clone()), Subject::workload)
    }

    /// Whether the request got as far as a server that speaks HTTP, or that hangs.
    pub fn has_arrived(&self) -> bool {
        !matches!(
            self.sent.request.front.reply,
            Reply::Refused | Reply::Unreachable | Reply::NoHandshake | Reply::NotHttp
        )
    }

    /// Whether a request from another node was answered. A node's request to itself bypasses the firewall rules for clients.
    pub fn has_crossed_firewall(&self) -> bool {
        self.all.iter().map(|sent| sent.request).any(|request| {
            request.other_node.is_some()
                && request.front.addr == self.sent.request.front.addr
                && matches!(request.front.reply, Reply::Status(_))
        })
    }

    pub fn evidence(&self, shown: String) -> Evidence {
        Evidence::Value {
            source: self.sent.source.clone(),
            shown,
        }
    }

    /// What the request shows about a condition.
    pub fn observation(&self, condition: Condition, state: State, evidence: String) -> Observation {
        let reading = Observer::on(self.sent.from).observation(
            condition,
            self.subject(),
            Ok((state, evidence)),
        );
        Observation {
            basis: Basis::Probe,
            ..reading
        }
    }
}
