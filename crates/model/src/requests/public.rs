//! What answers at the address that clients use, beside what the swarm itself answers.

use super::{Visit, state_of};
use crate::conditions::State;
use std::net::IpAddr;
use swarm_facts::connection::request::{Exchange, PublicExchange, Reply};

/// What a request to a public address shows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PublicOutcome {
    /// The site answers there.
    Serves,
    /// It gives a login, a redirect or the error of the swarm, so it adds nothing.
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

impl<'a> Visit<'a> {
    /// The answers at the public addresses.
    pub fn public(&self) -> impl Iterator<Item = (&'a Exchange, PublicOutcome)> {
        // Nodes may resolve a name differently. The first one speaks for the swarm.
        let asking = self.all.iter().find(|sent| !sent.request.public.is_empty());
        asking
            .into_iter()
            .flat_map(|sent| &sent.request.public)
            .map(|public| (&public.exchange, self.judge(public)))
    }

    fn judge(&self, public: &PublicExchange) -> PublicOutcome {
        let (request, addr) = (self.sent.request, public.exchange.addr.ip());
        let inside = state_of(&request.front);
        let mut own = self
            .sent
            .from
            .interfaces
            .items()
            .iter()
            .flat_map(|interface| &interface.addresses);
        let is_neighbour = own.any(|own| own.covers(addr));
        let is_behind_nat = is_private(request.front.addr.ip()) && !is_private(addr);
        let has_ipv4 = request.resolved.iter().flatten().any(IpAddr::is_ipv4);
        match (state_of(&public.exchange), public.exchange.reply) {
            (State::Holds, _) if inside == State::Holds && !public.is_same_page => {
                PublicOutcome::OtherPage
            }
            (State::Holds, _) => PublicOutcome::Serves,
            (_, Reply::Refused | Reply::Unreachable) if addr.is_ipv6() && has_ipv4 => {
                PublicOutcome::FallsBack
            }
            _ if inside == State::Broken || request.redirects.is_loop => {
                PublicOutcome::Inconclusive
            }
            _ if public.redirects.is_loop => PublicOutcome::Fails,
            (State::Unknown, _) => PublicOutcome::Inconclusive,
            (_, Reply::Unreachable) if !is_neighbour => PublicOutcome::NotFromInside,
            (_, Reply::Refused) if is_behind_nat && !is_neighbour => PublicOutcome::NotFromInside,
            (State::Broken, _) => PublicOutcome::Fails,
        }
    }
}

fn is_private(addr: IpAddr) -> bool {
    matches!(addr, IpAddr::V4(addr) if addr.is_private())
}
