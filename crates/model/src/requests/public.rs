//! Compares the answer at a site's public address with the swarm's own answer.

use super::{UrlProbes, state_of};
use crate::conditions::State;
use std::net::IpAddr;
use swarm_facts::connection::request::{Exchange, PublicExchange, Reply};

/// What a request to a public address shows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PublicOutcome {
    /// The site answers there.
    Serves,
    /// The answer is a login, a redirect or the swarm's own error, so it adds nothing.
    Inconclusive,
    /// Nothing accepts a connection over IPv6, so clients use IPv4.
    FallsBack,
    /// This node gets no connection, but a router or a firewall may treat only the node that way.
    NotFromInside,
    /// It serves another page than the swarm does.
    OtherPage,
    /// It fails, although the swarm serves the site.
    Fails,
}

impl PublicOutcome {
    pub fn state(self) -> State {
        match self {
            Self::Serves | Self::FallsBack => State::Holds,
            Self::Inconclusive | Self::NotFromInside | Self::OtherPage => State::Unknown,
            Self::Fails => State::Broken,
        }
    }
}

impl<'a> UrlProbes<'a> {
    /// The answers at the public addresses.
    pub fn public(&self) -> impl Iterator<Item = (&'a Exchange, PublicOutcome)> {
        // Nodes may resolve a name differently, so use only the answers of the first node that tried the public addresses.
        let first_with_public = self.all.iter().find(|sent| !sent.request.public.is_empty());
        first_with_public
            .into_iter()
            .flat_map(|sent| &sent.request.public)
            .map(|public| (&public.exchange, self.judge(public)))
    }

    fn judge(&self, public: &PublicExchange) -> PublicOutcome {
        let request = self.sent.request;
        let addr = public.exchange.addr.ip();
        let swarm_state = state_of(&request.front);
        let public_state = state_of(&public.exchange);
        let reply = public.exchange.reply;
        let is_in_local_subnet = self
            .sent
            .from
            .interfaces
            .items()
            .iter()
            .flat_map(|interface| &interface.addresses)
            .any(|subnet| subnet.covers(addr));

        if public_state == State::Holds {
            let differs = swarm_state == State::Holds && !public.is_same_page;
            return if differs {
                PublicOutcome::OtherPage
            } else {
                PublicOutcome::Serves
            };
        }

        // A client that gets no connection over IPv6 tries the site's IPv4 address.
        let has_ipv4 = request.resolved.iter().flatten().any(IpAddr::is_ipv4);
        if addr.is_ipv6() && has_ipv4 && matches!(reply, Reply::Refused | Reply::Unreachable) {
            return PublicOutcome::FallsBack;
        }
        // If the swarm itself fails the request, a failure at the public address adds nothing.
        if swarm_state == State::Broken || request.redirects.is_loop {
            return PublicOutcome::Inconclusive;
        }
        if public.redirects.is_loop {
            return PublicOutcome::Fails;
        }
        if public_state == State::Unknown {
            return PublicOutcome::Inconclusive;
        }

        // Some routers drop or refuse a request from inside to their own public address, while visitors get through. That excuse does
        // not apply to an address in the local subnet, which is reached without a router.
        let is_behind_nat = is_private(request.front.addr.ip()) && !is_private(addr);
        let may_be_router =
            reply == Reply::Unreachable || (reply == Reply::Refused && is_behind_nat);
        if may_be_router && !is_in_local_subnet {
            PublicOutcome::NotFromInside
        } else {
            PublicOutcome::Fails
        }
    }
}

fn is_private(addr: IpAddr) -> bool {
    matches!(addr, IpAddr::V4(addr) if addr.is_private())
}
