//! Sends the requests that the user asks for: that of `why URL`, the configured URLs, and `--sites`.
//!
//! Each goes to a published port. Only a URL on the command line also goes to an address outside the swarm.

mod behind;
mod entrance;
mod get;
mod public;
mod sender;
mod sites;

use crate::{Artifact, ArtifactLocation, Session, join_at_most};
use entrance::Entrance;
use sender::{Occasion, Sender};
use std::net::IpAddr;
use std::time::{Duration, Instant};
use swarm_facts::connection::request::{Request, SiteRequests, Unsent, Url};
use swarm_facts::{GapReason, artifact};

/// How long after the first request another may begin.
const START_LIMIT: Duration = Duration::from_secs(20);
/// How much longer the collection takes at most because of requests.
pub(crate) const MAX_EXTRA_TIME: Duration = START_LIMIT.saturating_add(sender::REQUEST_LIMIT);
const PARALLEL: usize = 32;

/// What became of the requests of one run.
#[derive(Default)]
pub(crate) struct Outcomes {
    typed: Option<Result<Request, GapReason>>,
    others: SiteRequests,
}

impl Outcomes {
    pub(crate) fn sent(&self) -> impl Iterator<Item = &Request> {
        self.typed.iter().flatten().chain(&self.others.sent)
    }
}

pub(crate) async fn request(session: &Session) -> Vec<Artifact> {
    let place = ArtifactLocation::of::<artifact::Request>("the request that was sent");
    match &outcomes(session).await.typed {
        None => Vec::new(),
        Some(Ok(request)) => vec![place.collected_as_json(request)],
        Some(Err(why)) => vec![place.unavailable(why.clone())],
    }
}

pub(crate) async fn site_requests(session: &Session) -> Vec<Artifact> {
    let place = ArtifactLocation::of::<artifact::SiteRequests>("the requests that were sent");
    if !session.options.sites && session.options.listed_urls.is_empty() {
        return Vec::new();
    }
    vec![place.collected_as_json(&outcomes(session).await.others)]
}

/// The requests, which are sent at the first call.
pub(crate) async fn outcomes(session: &Session) -> &Outcomes {
    session
        .requests
        .get_or_init(|| Box::pin(send_all(session)))
        .await
}

/// Whether a request was asked for, and this node has not seen it succeed quickly.
pub(crate) async fn may_have_failed(session: &Session) -> bool {
    let outcomes = outcomes(session).await;
    matches!(outcomes.typed, Some(Err(_)))
        || outcomes
            .others
            .unsent
            .iter()
            .any(|unsent| !matches!(unsent.why, GapReason::NotAsked { .. }))
        || outcomes.sent().any(|request| {
            !request.front.succeeded() || request.front.is_slow() || request.is_stopped_at_login()
        })
}

/// The address of a node that serves the port of the request, for the other nodes to try. Nothing is sent.
pub async fn entrance(session: &Session) -> Option<IpAddr> {
    let url = session.options.request.as_ref()?;
    let around = Sender::new(session).await.ok()?.around;
    // This node tries another entrance of the routing mesh, so the others try this one.
    let host = around.snapshot.hosts.first()?;
    if host
        .networks
        .items()
        .iter()
        .flat_map(|network| &network.ports)
        .any(|port| port.published == url.port)
    {
        return host.info.peek()?.swarm.node_addr;
    }
    let entrance = Entrance::find(
        url.port,
        &public::literal(&url.host).unwrap_or_default(),
        &around,
    )
    .ok()?;
    entrance.is_taken.then_some(entrance.addr)
}

async fn send_all(session: &Session) -> Outcomes {
    let (options, mut outcomes) = (&session.options, Outcomes::default());
    if !options.has_requests() {
        return outcomes;
    }
    let sender = Sender::new(session).await;
    let mut urls = Vec::from_iter(options.request.clone().map(|url| (url, Occasion::Typed)));
    urls.extend(
        options
            .listed_urls
            .iter()
            .map(|url| (url.clone(), Occasion::RunningContainer)),
    );
    if options.sites
        && let Ok(sender) = &sender
    {
        for (url, reason) in sender.start_pages().await {
            match reason {
                _ if urls.iter().any(|(known, _)| *known == url) => {}
                Some(reason) => outcomes.others.unsent.push(unsent(
                    &url,
                    GapReason::NotAsked {
                        reason: reason.into(),
                    },
                )),
                None => urls.push((url, Occasion::Discovered)),
            }
        }
    }

    let began = Instant::now();
    let send = async |(url, occasion): (Url, Occasion)| {
        let outcome = match &sender {
            _ if began.elapsed() > START_LIMIT => Err(GapReason::TimedOut {
                after_ms: crate::millis(START_LIMIT),
            }),
            Ok(sender) => Box::pin(sender.send(&url, occasion)).await,
            Err(why) => Err(why.clone()),
        };
        (url, occasion, outcome)
    };
    for (url, occasion, outcome) in join_at_most(PARALLEL, urls.into_iter().map(send)).await {
        match outcome {
            _ if occasion == Occasion::Typed => outcomes.typed = Some(outcome),
            Ok(request) => outcomes.others.sent.push(request),
            Err(why) => outcomes.others.unsent.push(unsent(&url, why)),
        }
    }
    outcomes
}

fn unsent(url: &Url, why: GapReason) -> Unsent {
    Unsent {
        digest: swarm_os::sha256::of(url.to_string()),
        site: url.site(),
        why,
    }
}
