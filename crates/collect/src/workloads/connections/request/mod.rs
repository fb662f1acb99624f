//! Sends the request of `why URL`, those for the configured URLs, and those for the sites that the swarm serves.
//!
//! Each goes to a published port. Only the URL of a question also goes to an address outside the swarm.
//! From another machine, a configured URL goes to the address that it names.

mod entrance;
mod front_proxy;
mod get;
mod http_ports;
mod public;
mod sender;
mod sites;
mod slow;

use crate::{Artifact, ArtifactLocation, Session, join_at_most, millis};
use entrance::Entrance;
use sender::{Occasion, Sender};
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::{Duration, Instant};
use swarm_facts::connection::request::{Reply, Request, SiteRequests, Sites, Unsent, Url};
use swarm_facts::{GapReason, artifact};

/// How long after the first request another may begin.
const START_LIMIT: Duration = Duration::from_secs(20);
/// How much longer the collection takes at most because of requests.
pub(crate) const MAX_EXTRA_TIME: Duration = START_LIMIT.saturating_add(sender::REQUEST_LIMIT);
const PARALLEL: usize = 32;

/// The results of one run's requests.
#[derive(Default)]
pub(crate) struct Outcomes {
    /// The request for the URL on the command line.
    typed: Option<Result<Request, GapReason>>,
    /// The requests for the configured URLs and for the sites.
    others: SiteRequests,
}

impl Outcomes {
    pub(crate) fn sent(&self) -> impl Iterator<Item = &Request> {
        self.typed.iter().flatten().chain(&self.others.sent)
    }
}

pub(crate) async fn collect_request(session: &Session) -> Vec<Artifact> {
    let place = ArtifactLocation::of::<artifact::Request>("the request that was sent");
    match &outcomes(session).await.typed {
        None => Vec::new(),
        Some(Ok(request)) => vec![place.collected_as_json(request)],
        Some(Err(why)) => vec![place.unavailable(why.clone())],
    }
}

pub(crate) async fn collect_site_requests(session: &Session) -> Vec<Artifact> {
    let place = ArtifactLocation::of::<artifact::SiteRequests>("the requests that were sent");
    let others = &outcomes(session).await.others;
    let has_no_site = others.sent.is_empty() && others.unsent.is_empty();
    if has_no_site && session.options.sites != Some(Sites::Asked) {
        return Vec::new();
    }
    vec![place.collected_as_json(others)]
}

/// Sends the requests on the first call, and returns their results.
pub(crate) async fn outcomes(session: &Session) -> &Outcomes {
    session
        .requests
        .get_or_init(|| Box::pin(send_all(session)))
        .await
}

/// Whether a request was asked for, and this node has not seen it succeed quickly.
pub(crate) async fn may_have_failed(session: &Session) -> bool {
    let outcomes = outcomes(session).await;
    let typed_is_unsent = matches!(outcomes.typed, Some(Err(_)));
    // `NotAsked` marks a site that was skipped on purpose, which is no failure.
    let other_is_unsent = outcomes
        .others
        .unsent
        .iter()
        .any(|unsent| !matches!(unsent.why, GapReason::NotAsked { .. }));
    typed_is_unsent || other_is_unsent || outcomes.sent().any(is_suspicious)
}

fn is_suspicious(request: &Request) -> bool {
    // An API need not have a start page.
    let has_no_page =
        request.is_discovered && matches!(request.front.reply, Reply::Status(400..500));
    (!request.front.succeeded() && !has_no_page)
        || request.front.is_slow()
        || request.is_stopped_at_login()
}

/// The address of a node that serves the port of the request, for the other nodes to try. Nothing is sent.
pub async fn entrance(session: &Session) -> Option<IpAddr> {
    let url = session.options.request.as_ref()?;
    let surroundings = Sender::new(session).await.ok()?.surroundings;

    // Every node serves a port of the routing mesh, so the other nodes can try this node's own address.
    let host = surroundings.snapshot.hosts.first()?;
    let mut mesh_ports = host
        .networks
        .items()
        .iter()
        .flat_map(|network| &network.ports);
    if mesh_ports.any(|port| port.published == url.port) {
        return host.info.peek()?.swarm.node_addr;
    }

    let host_addrs = public::resolve_without_dns(&url.host).unwrap_or_default();
    let entrance = Entrance::find(url.port, &host_addrs, &surroundings).ok()?;
    let is_port_served = entrance.is_taken;
    is_port_served.then_some(entrance.addr)
}

async fn send_all(session: &Session) -> Outcomes {
    let options = &session.options;
    let mut outcomes = Outcomes::default();
    if !options.asks_for_request()
        && (options.sites.is_none() || !sender::may_serve_sites(session).await)
    {
        return outcomes;
    }

    let sender = Sender::new(session).await;
    let mut urls = Vec::from_iter(options.request.clone().map(|url| (url, Occasion::Typed)));
    urls.extend(
        options
            .listed_urls
            .iter()
            .map(|url| (url.clone(), Occasion::Configured)),
    );
    // A server with one worker would queue the requests for its names, so the others wait for the result of the first.
    let mut first_of_backend = BTreeMap::new();
    let mut waiting = Vec::new();
    if let Some(how) = options.sites
        && let Ok(sender) = &sender
    {
        for sites::StartPage {
            url,
            skip_reason,
            backend,
        } in sender.start_pages().await
        {
            let is_already_listed = urls.iter().any(|(known, _)| *known == url);
            if is_already_listed {
                continue;
            }
            match skip_reason {
                Some(reason) => {
                    let why = GapReason::NotAsked {
                        reason: reason.into(),
                    };
                    let mut skipped = unsent(&url, why);
                    // The path is that of a route, and already masked.
                    skipped.site += url.path.trim_end_matches('/');
                    outcomes.others.unsent.push(skipped);
                }
                None => {
                    let own = urls.len();
                    let first = backend.map_or(own, |backend| {
                        *first_of_backend.entry(backend).or_insert(own)
                    });
                    if first == own {
                        urls.push((url, Occasion::Discovered(how)));
                    } else {
                        waiting.push((first, (url, Occasion::Discovered(how))));
                    }
                }
            }
        }
    }

    let began = Instant::now();
    let send = async |urls: &[(Url, Occasion)]| {
        let requests = urls
            .iter()
            .map(|(url, occasion)| send_unless_late(&sender, url, *occasion, began));
        join_at_most(PARALLEL, requests).await
    };
    let mut results = send(&urls).await;
    for (first, (url, occasion)) in waiting {
        let is_slow = |request: &Request| request.is_cut_short || request.front.is_slow();
        if results[first].as_ref().is_ok_and(is_slow) {
            let reason = "another site of its backend is slow".to_owned();
            outcomes
                .others
                .unsent
                .push(unsent(&url, GapReason::NotAsked { reason }));
        } else {
            urls.push((url, occasion));
        }
    }
    results.extend(send(&urls[results.len()..]).await);

    for ((url, occasion), result) in urls.iter().zip(results) {
        match (occasion, result) {
            (Occasion::Typed, result) => outcomes.typed = Some(result),
            (_, Ok(request)) => outcomes.others.sent.push(request),
            // Nobody has asked for this site, so it is only listed as not tried, unless it may be dead.
            (Occasion::Discovered(Sites::Brief | Sites::Patient), Err(why))
                if !matches!(why, GapReason::Undecidable { .. }) =>
            {
                let reason = match why {
                    GapReason::NotApplicable { reason }
                    | GapReason::Unreachable { what: reason } => reason,
                    why => why.to_string(),
                };
                outcomes
                    .others
                    .unsent
                    .push(unsent(url, GapReason::NotAsked { reason }));
            }
            (_, Err(why)) => outcomes.others.unsent.push(unsent(url, why)),
        }
    }
    outcomes
}

async fn send_unless_late(
    sender: &Result<Sender<'_>, GapReason>,
    url: &Url,
    occasion: Occasion,
    began: Instant,
) -> Result<Request, GapReason> {
    if began.elapsed() > START_LIMIT {
        return Err(GapReason::TimedOut {
            after_ms: millis(START_LIMIT),
        });
    }
    let sender = sender.as_ref().map_err(Clone::clone)?;
    let first = Box::pin(sender.send(url, occasion)).await?;
    // A site that nobody has named fails only if a second request agrees. One that was silent has had that already.
    let has_failed = first.redirects.is_loop
        || first.is_default_site
        || !matches!(
            first.front.reply,
            Reply::Status(..500) | Reply::Unfinished(_)
        );
    if first.is_discovered && has_failed && !first.is_cut_short && !first.front.is_slow() {
        return Box::pin(sender.send(url, occasion)).await;
    }
    Ok(first)
}

fn unsent(url: &Url, why: GapReason) -> Unsent {
    Unsent {
        digest: swarm_os::sha256::of(url.to_string()),
        site: url.site(),
        why,
    }
}
