//! What the answer of the published port means. A status below 400 is a success only if the right program sent it.

use super::{PublicOutcome, Visit};
use crate::conditions::{Observation, State};
use crate::paths::{ClientService, Platform};
use crate::{CheckContext, Condition};
use swarm_facts::connection::Proxy;
use swarm_facts::connection::request::{Exchange, Reply, Served};
use swarm_facts::host::Interface;
use swarm_facts::{Host, TaskState, Timestamp};

/// How a request ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The site served it.
    Served,
    /// The site serves it only through the load balancer in front of the swarm, and did so.
    ServedInFront,
    /// Other clients may fare better or worse, for this reason.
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

impl Visit<'_> {
    pub fn outcome(&self, ctx: &CheckContext<'_>) -> Outcome {
        let (request, front) = (self.sent.request, &self.sent.request.front);
        let is_turned_away = front.is_redirect()
            || matches!(
                front.reply,
                Reply::NoHandshake | Reply::NotHttp | Reply::Status(400 | 403)
            );
        if matches!(front.reply, Reply::Status(_)) && self.has_no_task(ctx) {
            return Outcome::OtherProgram;
        }
        if is_turned_away && self.is_served_in_front() {
            return Outcome::ServedInFront;
        }
        if request.is_default_site && state_of(front) == State::Holds {
            let proxy = self
                .workload
                .and_then(|name| ClientService::called(name, ctx)?.routing());
            let is_placeholder = proxy.is_some_and(|table| table.proxy == Proxy::Caddy)
                || self.workload.and_then(Platform::with_proxy).is_some();
            return Outcome::DefaultSite { is_placeholder };
        }
        if is_turned_away && (request.expects_balancer || self.has_untried_front()) {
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
        // A bundle has only the digest of its URL.
        let is_tls = self
            .url
            .as_ref()
            .map_or(front.addr.port() == 443, |url| url.tls);
        if is_tls && self.hangs_at_small_mtu(ctx) {
            return Outcome::Undecided("; clients that discover the MTU may get one");
        }
        match state_of(front) {
            // An API need not have a start page.
            State::Broken
                if request.is_discovered && matches!(front.reply, Reply::Status(400..500)) =>
            {
                Outcome::Undecided("")
            }
            State::Broken => Outcome::Failed,
            State::Unknown => Outcome::Undecided(""),
            State::Holds if request.skips_tls && request.public.is_empty() => Outcome::Undecided(
                "; nothing has port 443, so it went to port 80, and TLS has to end in front of the swarm",
            ),
            State::Holds => Outcome::Served,
        }
    }

    /// Whether the request succeeds.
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
        let way = match request.other_node {
            Some(_) => format!("from {} to {}", self.sent.from.name, self.node),
            None => format!("from {} to itself", self.node),
        };
        let redirects = match request.redirects.followed.len() {
            0 => String::new(),
            1 => " after 1 redirect".to_owned(),
            count => format!(" after {count} redirects"),
        };
        let (served, all) = (
            request
                .repeats
                .iter()
                .filter(|repeat| repeat.succeeded())
                .count(),
            request.repeats.len() + 1,
        );
        let repeats = match state {
            _ if all == 1 => String::new(),
            State::Broken => format!("; only {served} of {all} requests succeed"),
            _ => format!("; {} of {all} requests succeed", served + 1),
        };
        self.observation(
            Condition::Request,
            state,
            format!(
                "it {}{redirects}, {way}{remark}{repeats}",
                describe(&request.front)
            ),
        )
    }

    /// The state of the worst certificate that clients get, and what to say after "it".
    pub fn certificate(&self) -> Option<(State, String)> {
        let request = self.sent.request;
        let mut over_ipv4 = request
            .public
            .iter()
            .filter(|public| public.exchange.addr.is_ipv4());
        let in_front = over_ipv4.find_map(|public| public.exchange.certificate);
        let own = request
            .redirects
            .followed
            .iter()
            .chain([&request.front])
            .filter_map(|exchange| exchange.certificate);
        let served = in_front.map_or_else(|| own.collect(), |certificate| vec![certificate]);
        let judged = served.into_iter().map(|certificate| {
            // Only the node on which the user asks may have been given the private authority.
            let trusted = Served {
                is_trusted: true,
                ..certificate
            };
            let is_trusted = self.all.iter().any(|other| {
                let mut exchanges = other
                    .request
                    .public
                    .iter()
                    .map(|public| &public.exchange)
                    .chain([&other.request.front]);
                exchanges.any(|exchange| exchange.certificate == Some(trusted))
            });
            judge_certificate(
                if is_trusted { trusted } else { certificate },
                self.host(),
                self.sent.from.taken,
            )
        });
        match judged.max_by_key(|(state, _)| *state)? {
            (State::Broken, flaw) if self.has_untried_front() => Some((
                State::Unknown,
                format!("{flaw}, which a load balancer in front of the swarm may accept"),
            )),
            judged => Some(judged),
        }
    }

    /// Whether the name leads to another host than the one that got the request, and nothing has shown what that host does.
    fn has_untried_front(&self) -> bool {
        let request = self.sent.request;
        let mut resolved = request.resolved.iter().flatten().peekable();
        resolved.peek().is_some()
            && resolved.all(|addr| *addr != request.front.addr.ip())
            && request
                .public
                .iter()
                .all(|public| public.exchange.reply == Reply::Unreachable)
    }

    fn is_served_in_front(&self) -> bool {
        self.public()
            .any(|(exchange, outcome)| exchange.addr.is_ipv4() && outcome == PublicOutcome::Serves)
    }

    fn has_no_task(&self, ctx: &CheckContext<'_>) -> bool {
        let Some(service) = self.workload.and_then(|name| {
            ctx.services_called(name)
                .find(|service| service.name == name)
        }) else {
            return false;
        };
        let runs_none = |host: &Host| {
            host.containers
                .lacks(|container| container.service == service.id && container.pid != 0)
        };
        ctx.snapshot.tasks.peek().is_some()
            && ctx
                .tasks_of(service)
                .all(|task| task.state != TaskState::Running)
            && ctx.snapshot.hosts.iter().all(runs_none)
    }

    /// Whether the request hangs at an interface of the task that is too small. That depends on the client: one whose first
    /// message is large learns the MTU from an ICMP error, and gets through.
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
        let mut inside = tasks
            .filter_map(|task| task.netns.peek())
            .flat_map(|netns| &netns.interfaces);
        let has_smaller_end = |inner: &Interface| {
            let mut outside = host.interfaces.items().iter();
            outside.any(|outer| {
                Some(outer.index) == inner.peer
                    && outer.peer == Some(inner.index)
                    && outer.mtu < inner.mtu
            })
        };
        self.sent.request.front.reply == Reply::Unreachable && inside.any(has_smaller_end)
    }
}

/// What one answer says by itself.
pub fn state_of(exchange: &Exchange) -> State {
    match exchange.reply {
        _ if exchange.is_redirect() => State::Unknown,
        _ if exchange.succeeded() => State::Holds,
        // A client with a login, another method or more patience may get its page.
        reply if reply.is_denial() => State::Unknown,
        Reply::Unfinished(_) => State::Unknown,
        _ => State::Broken,
    }
}

/// What happened to a request, as it follows "the request".
pub fn describe(exchange: &Exchange) -> String {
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
    match certificate {
        Served { not_after, .. } if not_after < now => {
            (State::Broken, format!("expired on {}", day(not_after)))
        }
        Served { not_before, .. } if not_before > now => (
            State::Broken,
            format!("is not valid before {}", day(not_before)),
        ),
        Served {
            has_name: false, ..
        } => (State::Broken, format!("is not valid for {host}")),
        Served {
            is_trusted: false,
            is_alone: true,
            ..
        } => {
            let advice = "add the intermediate certificate, or set SSL_CERT_FILE for a private CA";
            (
                State::Unknown,
                format!(
                    "is not trusted on this node, and came without that of its issuer; {advice}"
                ),
            )
        }
        // Clients may have a private authority that the node lacks.
        Served {
            is_trusted: false, ..
        } => (
            State::Unknown,
            "is not trusted on this node; for a private CA, set SSL_CERT_FILE".to_owned(),
        ),
        Served { not_after, .. } => (
            State::Holds,
            format!("is for {host}, until {}", day(not_after)),
        ),
    }
}
