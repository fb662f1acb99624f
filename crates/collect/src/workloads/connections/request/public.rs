//! Requests a URL at its public address, as an outside client would.

use super::get::{HttpAnswer, Trail, http_get};
use crate::network::lookup;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::{Duration, Instant};
use swarm_facts::connection::request::{PublicExchange, Redirects, Url};

pub(super) const RESOLVE_LIMIT: Duration = Duration::from_secs(2);

pub(super) struct PublicAnswer {
    pub(super) public: PublicExchange,
    /// The signature of the page, for comparison with the page that the swarm serves.
    pub(super) signature: String,
}

impl PublicAnswer {
    pub(super) fn of(answered: HttpAnswer, redirects: Redirects) -> Self {
        let public = PublicExchange {
            exchange: answered.exchange,
            redirects,
            // The caller sets this when it has the swarm's page to compare with.
            is_same_page: false,
        };
        Self {
            public,
            signature: answered.signature,
        }
    }
}

/// Resolves an IP address or `localhost`. Like curl and browsers, this gives `localhost` both loopback addresses.
pub(super) fn resolve_without_dns(host: &str) -> Option<Vec<IpAddr>> {
    if host == "localhost" || host.ends_with(".localhost") {
        return Some(vec![Ipv6Addr::LOCALHOST.into(), Ipv4Addr::LOCALHOST.into()]);
    }
    Some(vec![host.parse().ok()?])
}

/// Resolves a name as the other programs of this node do.
pub(super) async fn resolve(host: &str) -> Vec<IpAddr> {
    tokio::time::timeout(RESOLVE_LIMIT, lookup::addresses_of(host))
        .await
        .ok()
        .and_then(Result::ok)
        .unwrap_or_default()
}

/// Picks the first address of each IP family. If `tried` is one of the resolved addresses, its family is left out.
pub(super) fn untried_addresses(resolved: &[IpAddr], tried: IpAddr) -> Vec<IpAddr> {
    let first_v6 = resolved.iter().copied().find(IpAddr::is_ipv6);
    let first_v4 = resolved.iter().copied().find(IpAddr::is_ipv4);
    let mut addrs: Vec<IpAddr> = first_v6.into_iter().chain(first_v4).collect();
    if resolved.contains(&tried) {
        addrs.retain(|addr| addr.is_ipv4() != tried.is_ipv4());
    }
    addrs
}

/// Requests a URL at one address, and follows its redirects.
pub(super) async fn request_at(addr: IpAddr, url: &Url, deadline: Instant) -> Option<PublicAnswer> {
    let mut url = url.clone();
    let mut trail = Trail::default();
    loop {
        let limit = deadline.saturating_duration_since(Instant::now());
        let answered = http_get(&url, SocketAddr::new(addr, url.port), url.tls, limit)
            .await
            .ok()?;

        // A redirect must not steer the doctor to an arbitrary port of the address.
        let has_allowed_port = |next: &Url| [80, 443, url.port].contains(&next.port);
        let Some(next) = trail.next(&url, &answered).filter(has_allowed_port) else {
            return Some(PublicAnswer::of(answered, trail.redirects));
        };

        trail.redirects.followed.push(answered.exchange);
        url = next;
    }
}
