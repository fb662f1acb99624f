//! The address that clients get for a name, and what answers there.

use super::get::{Trail, get};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::{Duration, Instant};
use swarm_facts::connection::request::{PublicExchange, Url};

pub(super) const RESOLVE_LIMIT: Duration = Duration::from_secs(2);

/// The addresses of a host that needs no DNS. curl and browsers give `localhost` both.
pub(super) fn literal(host: &str) -> Option<Vec<IpAddr>> {
    if host == "localhost" || host.ends_with(".localhost") {
        return Some(vec![Ipv6Addr::LOCALHOST.into(), Ipv4Addr::LOCALHOST.into()]);
    }
    Some(vec![host.parse().ok()?])
}

/// Resolves a name as the other programs of this node do.
pub(super) async fn resolve(host: &str) -> Vec<IpAddr> {
    tokio::time::timeout(RESOLVE_LIMIT, crate::lookup::addresses_of(host))
        .await
        .ok()
        .and_then(Result::ok)
        .unwrap_or_default()
}

/// The first address of each family, unless the request to the swarm has used one of that family.
pub(super) fn untried(resolved: &[IpAddr], tried: IpAddr) -> Vec<IpAddr> {
    let is_covered = |addr: &IpAddr| addr.is_ipv4() == tried.is_ipv4() && resolved.contains(&tried);
    let first = [IpAddr::is_ipv6, IpAddr::is_ipv4]
        .map(|is_family| resolved.iter().copied().find(is_family));
    first
        .into_iter()
        .flatten()
        .filter(|addr| !is_covered(addr))
        .collect()
}

/// Requests a URL at one address. Returns the signature of its page, too.
pub(super) async fn request_at(
    addr: IpAddr,
    url: &Url,
    until: Instant,
) -> Option<(PublicExchange, String)> {
    let (mut url, mut trail) = (url.clone(), Trail::default());
    loop {
        let limit = until.saturating_duration_since(Instant::now());
        let answered = get(&url, SocketAddr::new(addr, url.port), url.tls, limit)
            .await
            .ok()?;
        let Some(next) = trail
            .next(&url, &answered)
            .filter(|next| [80, 443, url.port].contains(&next.port))
        else {
            let public = PublicExchange {
                exchange: answered.exchange,
                redirects: trail.redirects,
                is_same_page: false,
            };
            return Some((public, answered.signature));
        };
        trail.redirects.followed.push(answered.exchange);
        url = next;
    }
}
