//! What the answer of the published port means. A status below 400 is a success only if the right program sent it.
//!
//! A [`UrlProbes`] groups the requests for one URL. A request's `front` exchange is with a node's published port, and its `public`
//! exchanges are with the addresses that the site's name resolves to, which may be an external load balancer.

use super::{PublicOutcome, UrlProbes};
use crate::conditions::{Observation, State};
use crate::networks::backend::ensure_ipvs_is_used;
use crate::paths::{Platform, RunningWorkload};
use crate::{CheckContext, Condition};
use swarm_facts::connection::Proxy;
use swarm_facts::connection::request::{Exchange, Reply, Served};
use swarm_facts::host::Interface;
use swarm_facts::host::ModuleState;
use swarm_facts::{TaskState, Timestamp, Vantage};

/// How a request ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The site served it.
    Served,
    /// The site serves it only through the load balancer in front of the swarm, and did so.
    ServedInFront,
    /// Other clients may fare better or worse. Holds the reason as a suffix for a sentence, which may be empty.
    Undecided(&'static str),
    /// It got an error, or no answer.
    Failed,
    /// Its redirects lead in a circle.
    RedirectLoop,
    /// The proxy has no such site, and sent its default page. That page may be the site, unless `is_placeholder`.
    DefaultSite { is_placeholder: bool },
    /// Another program answered on the port of a service that does not run.
    OtherProgram,
}

const UNDECIDED_WITHOUT_REASON: Outcome = Outcome::Undecided("");

impl UrlProbes<'_> {
    /// Rules out the cases in which the status would mislead, and then judges by the status.
    pub fn outcome(&self, ctx: &CheckContext<'_>) -> Outcome {
        let request = self.sent.request;
        let front = &request.front;
        if request.is_discovered && self.enters_mesh_without_ipvs() {
            return Outcome::Undecided("; the routing mesh of this node has no IPVS");
        }
        if request.is_cut_short {
            return Outcome::Undecided("; it may only be slow");
        }
        // A proxy that expects a load balancer in front of it may answer a direct request in any of these ways.
        let is_turned_away = front.is_redirect()
            || matches!(
                front.reply,
                Reply::NoHandshake | Reply::NotHttp | Reply::Status(400 | 403)
            );

        if matches!(front.reply, Reply::Status(_)) && self.has_no_task(ctx) {
            return Outcome::OtherProgram;
        }
        // A worker does not know which port the load balancer in front uses, and may have asked one without the site.
        let may_be_wrong_port = self.workload.is_none() && front.reply == Reply::Status(404);
        if (is_turned_away || may_be_wrong_port) && self.is_served_at_public_address() {
            return Outcome::ServedInFront;
        }
        if request.is_default_site && state_of(front) == State::Holds {
            let is_placeholder = self.has_placeholder_page(ctx);
            return Outcome::DefaultSite { is_placeholder };
        }

        if is_turned_away && (request.expects_balancer || self.may_have_untested_balancer()) {
            return Outcome::Undecided(
                "; the proxy may accept only what a load balancer in front of it sends",
            );
        }
        if request.redirects.is_loop {
            return Outcome::RedirectLoop;
        }
        if front.is_redirect() {
            return Outcome::Undecided(
                "; it leads away from what this swarm publishes, or needs a cookie, and was not followed",
            );
        }

        // A bundle may have only the digest of the URL. Port 443 is then taken to mean TLS.
        let is_tls = self
            .url
            .as_ref()
            .map_or(front.addr.port() == 443, |url| url.tls);
        if is_tls && self.hangs_at_small_mtu(ctx) {
            return Outcome::Undecided("; clients that discover the MTU may get one");
        }

        match state_of(front) {
            State::Broken if request.is_discovered => self.outcome_of_found_failure(ctx),
            State::Broken => Outcome::Failed,
            State::Unknown => UNDECIDED_WITHOUT_REASON,
            State::Holds if request.ends_at_login => {
                Outcome::Undecided("; that is a login page, and not the page that was asked for")
            }
            // Without an answer from the public address, the TLS part of the way is untested.
            State::Holds if request.skips_tls && request.public.is_empty() => Outcome::Undecided(
                "; nothing has port 443, so it went to port 80, and TLS has to end in front of the swarm",
            ),
            State::Holds => Outcome::Served,
        }
    }

    /// Nobody has said that a site which the run has found by itself has to answer with a page now.
    fn outcome_of_found_failure(&self, ctx: &CheckContext<'_>) -> Outcome {
        let request = self.sent.request;
        let has_no_backend_task = request
            .backends
            .iter()
            .all(|backend| backend.tasks.is_empty());
        match request.front.reply {
            // An API need not have a start page.
            Reply::Status(400..=499) if !request.is_default_site => UNDECIDED_WITHOUT_REASON,
            Reply::Status(501 | 505) => Outcome::Undecided("; it does not take such a request"),
            Reply::NoHandshake if self.is_nameless() => {
                Outcome::Undecided("; it may have certificates only for the names of its sites")
            }
            Reply::NotHttp if self.is_nameless() => {
                Outcome::Undecided("; the port may be for TLS or another protocol")
            }
            Reply::Status(502 | 503)
                if has_no_backend_task
                    && !request.backends.is_empty()
                    && ctx.snapshot.services.peek().is_none() =>
            {
                Outcome::Undecided(
                    "; only a manager knows whether its service is stopped on purpose",
                )
            }
            _ => Outcome::Failed,
        }
    }

    /// Such a request says nothing about the site, and the kernel has a finding of its own.
    fn enters_mesh_without_ipvs(&self) -> bool {
        let (host, front) = (self.sent.from, &self.sent.request.front);
        let module = host
            .modules
            .peek()
            .and_then(|modules| modules.0.get("ip_vs"));
        let mut mesh_ports = host
            .networks
            .items()
            .iter()
            .flat_map(|network| &network.ports);
        !matches!(front.reply, Reply::Status(_))
            && module.is_some_and(|module| module.state == ModuleState::Missing)
            && ensure_ipvs_is_used(host).is_ok()
            && mesh_ports.any(|port| port.published == front.addr.port())
    }

    /// Whether the proxy's default page cannot be the user's site, which is so for Caddy and for the proxy of a platform.
    fn has_placeholder_page(&self, ctx: &CheckContext<'_>) -> bool {
        let Some(name) = self.workload else {
            return false;
        };
        let routing = RunningWorkload::called(name, ctx).and_then(|proxy| proxy.routing());
        routing.is_some_and(|table| table.proxy == Proxy::Caddy)
            || Platform::with_proxy(name).is_some()
    }

    /// Observes whether the request succeeds.
    pub fn answer(&self, ctx: &CheckContext<'_>) -> Observation {
        let (state, remark) = match self.outcome(ctx) {
            Outcome::Served => (State::Holds, ""),
            Outcome::ServedInFront => (State::Holds, "; through its public address it succeeds"),
            Outcome::Undecided(reason) => (State::Unknown, reason),
            Outcome::Failed => (State::Broken, ""),
            Outcome::RedirectLoop => (State::Broken, "; the redirects lead in a circle"),
            Outcome::DefaultSite { is_placeholder } => (
                if is_placeholder {
                    State::Broken
                } else {
                    State::Unknown
                },
                "; that is the default page of the proxy",
            ),
            Outcome::OtherProgram => (State::Broken, "; another program answered"),
        };

        let request = self.sent.request;
        let direction = match request.other_node {
            _ if self.sent.from.vantage() == Vantage::Api => {
                format!("from this machine to {}", self.node)
            }
            Some(_) => format!("from {} to {}", self.sent.from.name, self.node),
            None => format!("from {} to itself", self.node),
        };
        let redirects = match request.redirects.followed.len() {
            0 => String::new(),
            1 => " after 1 redirect".to_owned(),
            count => format!(" after {count} redirects"),
        };
        let repeats = self.describe_repeats(state);

        self.observation(
            Condition::Request,
            state,
            format!(
                "it {}{redirects}, {direction}{remark}{repeats}",
                describe_exchange(&request.front)
            ),
        )
    }

    /// Says how many requests succeeded if there were several, as a suffix for a sentence.
    fn describe_repeats(&self, first_request: State) -> String {
        let repeats = &self.sent.request.repeats;
        if repeats.is_empty() {
            return String::new();
        }

        // The first request is not among the repeats.
        let total = repeats.len() + 1;
        let served = repeats.iter().filter(|repeat| repeat.succeeded()).count();
        if first_request == State::Broken {
            format!("; only {served} of {total} requests succeed")
        } else {
            format!("; {} of {total} requests succeed", served + 1)
        }
    }

    /// Judges the worst certificate that clients get. The text completes the sentence "the certificate ...".
    pub fn certificate(&self) -> Option<(State, String)> {
        let judged = self
            .certificates_for_clients()
            .into_iter()
            .map(|mut certificate| {
                certificate.is_trusted |= self.is_trusted_by_any_node(certificate);
                judge_certificate(certificate, self.host(), self.sent.from.taken)
            });

        match judged.max_by_key(|(state, _)| *state)? {
            (State::Broken, flaw) if self.may_have_untested_balancer() => Some((
                State::Unknown,
                format!("{flaw}, which a load balancer in front of the swarm may accept"),
            )),
            // Nothing shows that clients get this certificate, and not that of a load balancer.
            (State::Broken, flaw) if self.sent.request.is_discovered && !self.is_name_of_node() => {
                Some((State::Unknown, flaw))
            }
            judged => Some(judged),
        }
    }

    /// The certificate at the public IPv4 address, or else those that the swarm itself served.
    fn certificates_for_clients(&self) -> Vec<Served> {
        let request = self.sent.request;
        for public in &request.public {
            if public.exchange.addr.is_ipv4()
                && let Some(certificate) = public.exchange.certificate
            {
                return vec![certificate];
            }
        }

        let exchanges = request.redirects.followed.iter().chain([&request.front]);
        exchanges
            .filter_map(|exchange| exchange.certificate)
            .collect()
    }

    /// A private CA may be installed only on the node where the user runs the doctor, so one node's trust is enough.
    fn is_trusted_by_any_node(&self, certificate: Served) -> bool {
        let trusted = Some(Served {
            is_trusted: true,
            ..certificate
        });
        self.all.iter().any(|sent| {
            sent.request.front.certificate == trusted
                || sent
                    .request
                    .public
                    .iter()
                    .any(|public| public.exchange.certificate == trusted)
        })
    }

    /// Whether the name leads to another host than the one that got the request, and nothing has shown what that host does.
    fn may_have_untested_balancer(&self) -> bool {
        let request = self.sent.request;
        let mut resolved = request.resolved.iter().flatten().peekable();
        resolved.peek().is_some()
            && resolved.all(|addr| *addr != request.front.addr.ip())
            && request
                .public
                .iter()
                .all(|public| public.exchange.reply == Reply::Unreachable)
    }

    /// Whether the name of the site leads to the address that got the request.
    fn is_name_of_node(&self) -> bool {
        let request = self.sent.request;
        let mut resolved = request.resolved.iter().flatten();
        resolved.any(|addr| *addr == request.front.addr.ip())
    }

    fn is_served_at_public_address(&self) -> bool {
        self.public()
            .any(|(exchange, outcome)| exchange.addr.is_ipv4() && outcome == PublicOutcome::Serves)
    }

    fn has_no_task(&self, ctx: &CheckContext<'_>) -> bool {
        let Some(service) = self.workload.and_then(|name| ctx.service_named(name)) else {
            return false;
        };

        let are_tasks_known = ctx.snapshot.tasks.peek().is_some();
        let none_is_listed = are_tasks_known
            && ctx
                .tasks_of(service)
                .all(|task| task.state != TaskState::Running);
        none_is_listed
            && ctx.snapshot.hosts.iter().all(|host| {
                // A container that has stopped has the PID 0.
                host.containers
                    .lacks(|container| container.service == service.id && container.pid != 0)
            })
    }

    /// Whether the request hangs because the host's end of a task's veth pair has a smaller MTU. Not every client is affected: one
    /// whose first message is large learns the MTU from an ICMP error, and gets through.
    pub fn hangs_at_small_mtu(&self, ctx: &CheckContext<'_>) -> bool {
        let Some(host) = ctx
            .snapshot
            .hosts
            .iter()
            .find(|host| host.name == self.node)
        else {
            return false;
        };

        let tasks = host
            .containers
            .items()
            .iter()
            .filter(|task| Some(task.service_name.as_str()) == self.workload);
        let mut task_interfaces = tasks
            .filter_map(|task| task.netns.peek())
            .flat_map(|netns| &netns.interfaces);
        self.sent.request.front.reply == Reply::Unreachable
            && task_interfaces.any(|inner| has_smaller_peer(inner, host.interfaces.items()))
    }
}

fn has_smaller_peer(inner: &Interface, host_interfaces: &[Interface]) -> bool {
    host_interfaces.iter().any(|outer| {
        let is_peer = Some(outer.index) == inner.peer && outer.peer == Some(inner.index);
        is_peer && outer.mtu < inner.mtu
    })
}

/// Judges one answer in isolation.
pub fn state_of(exchange: &Exchange) -> State {
    if exchange.is_redirect() {
        State::Unknown
    } else if exchange.succeeded() {
        State::Holds
    } else if exchange.reply.is_denial() || matches!(exchange.reply, Reply::Unfinished(_)) {
        // A client with a login, another method or more patience may get its page.
        State::Unknown
    } else {
        State::Broken
    }
}

/// Completes the sentence "the request ...".
pub fn describe_exchange(exchange: &Exchange) -> String {
    let took = match exchange.took_ms {
        ms @ ..1000 => format!("{ms} ms"),
        ms => format!("{}.{} s", ms / 1000, ms % 1000 / 100),
    };

    match exchange.reply {
        Reply::Status(status) if exchange.is_redirect() => {
            format!("gets the redirect {status} in {took}")
        }
        Reply::Status(status @ (401 | 403 | 407)) => {
            format!("gets HTTP {status} (no login was sent)")
        }
        Reply::Status(status @ 400..) if !exchange.is_slow() => format!("gets HTTP {status}"),
        Reply::Status(status) => format!("gets HTTP {status} in {took}"),
        Reply::Cut(status) => format!("gets HTTP {status} with only a part of the body"),
        Reply::Unfinished(status) => {
            format!("gets HTTP {status} with a body that has not ended after {took}")
        }
        Reply::Refused => "is refused".to_owned(),
        Reply::Unreachable => "gets no connection".to_owned(),
        Reply::NoHandshake => "fails in the TLS handshake".to_owned(),
        Reply::Silent => format!("gets no answer within {took}"),
        Reply::NotHttp => "gets no HTTP answer".to_owned(),
    }
}

fn judge_certificate(certificate: Served, host: &str, now: Timestamp) -> (State, String) {
    let day = |time: Timestamp| time.strftime("%Y-%m-%d");
    let Served {
        not_before,
        not_after,
        ..
    } = certificate;

    if not_after < now {
        return (State::Broken, format!("expired on {}", day(not_after)));
    }
    if not_before > now {
        return (
            State::Broken,
            format!("is not valid before {}", day(not_before)),
        );
    }
    if !certificate.has_name {
        return (State::Broken, format!("is not valid for {host}"));
    }
    if certificate.is_trusted {
        return (
            State::Holds,
            format!("is for {host}, until {}", day(not_after)),
        );
    }

    // Clients may have a private CA that the node lacks, so an untrusted certificate is not necessarily broken.
    let text = if certificate.is_alone {
        let advice = "add the intermediate certificate, or set SSL_CERT_FILE for a private CA";
        format!("is not trusted on this node, and came without that of its issuer; {advice}")
    } else {
        "is not trusted on this node; for a private CA, set SSL_CERT_FILE".to_owned()
    };
    (State::Unknown, text)
}
