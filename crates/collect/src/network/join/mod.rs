//! Probes the manager through which this host would join. Changes nothing.

pub(crate) mod manager;

pub use manager::greet;

use crate::network::lookup;
use crate::network::probe::tcp::connect_despite_loss;
use crate::{Artifact, ArtifactLocation, Session};
use std::fmt;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;
use swarm_facts::artifact;
use swarm_facts::join::{Join, Manager, Resolution};
use swarm_facts::link::Outcome;
use swarm_facts::swarm::{GOSSIP_PORT, MANAGER_PORT};
use tokio::net::UdpSocket;

/// Timeout of the TLS handshake, as a multiple of the deadline of one probe.
const TLS_DEADLINES: u32 = 3;

/// The swarm to join.
#[derive(Clone, Debug)]
pub struct Target {
    /// The manager, as for `docker swarm join`: a hostname or an address, with a port unless it is 2377.
    pub manager: String,
    /// The join token; `None` if it was not given.
    pub token: Option<Secret>,
}

/// A text that `Debug` shows as `***`.
#[derive(Clone)]
pub struct Secret(pub String);

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("***")
    }
}

/// Resolves `HOST:PORT`.
async fn first_address(target: &str) -> Result<Option<std::net::SocketAddr>, String> {
    if let Ok(addr) = target.parse() {
        return Ok(Some(addr));
    }

    let (name, port) = target.rsplit_once(':').ok_or("invalid socket address")?;
    let port: u16 = port.parse().map_err(|_| "invalid port value")?;
    let found = lookup::addresses_of(name).await?;
    Ok(found.first().map(|addr| (*addr, port).into()))
}

pub(crate) async fn collect_join(session: &Session) -> Vec<Artifact> {
    let Some(target) = &session.options.join else {
        return Vec::new();
    };
    let named = with_port(&target.manager);
    let place = ArtifactLocation::of::<artifact::Join>(format!("the manager at {named}"));
    if let Some(why) = session.off_node_gap() {
        return vec![place.unavailable(why)];
    }

    let found = match first_address(&named).await {
        Ok(Some(addr)) => Resolution::Resolved(Box::new(
            probe_manager(addr, session.options.probe_deadline).await,
        )),
        Ok(None) => Resolution::Unresolved {
            what: "the name has no address".into(),
        },
        Err(what) => Resolution::Unresolved { what },
    };
    let token = target
        .token
        .as_ref()
        .map(|token| swarm_facts::parse::parse_join_token(token.0.trim()));
    vec![place.collected_as_json(&Join {
        target: named,
        token,
        found,
    })]
}

/// The manager with its port, parsed as `docker swarm join` does.
pub fn with_port(named: &str) -> String {
    if let Ok(ip) = named.parse::<IpAddr>() {
        return SocketAddr::from((ip, MANAGER_PORT)).to_string();
    }
    match named.rsplit_once(':') {
        // In `[2001:db8::1]`, the last colon belongs to the address.
        Some((_, port)) if !port.contains(']') => named.to_owned(),
        _ => format!("{named}:{MANAGER_PORT}"),
    }
}

async fn probe_manager(addr: SocketAddr, deadline: Duration) -> Manager {
    let gossip = SocketAddr::from((addr.ip(), GOSSIP_PORT));
    let (from, port, gossip) = tokio::join!(
        source_address(addr),
        connect_despite_loss(addr, deadline),
        connect_despite_loss(gossip, deadline)
    );

    let mut greeting = None;
    // memberlist logs a TLS handshake as a malformed message, so none is sent if the user named the gossip port.
    if port == Outcome::Open && addr.port() != GOSSIP_PORT {
        greeting = Some(greet(addr, deadline * TLS_DEADLINES).await);
    }
    Manager {
        addr,
        from,
        port,
        gossip,
        greeting,
    }
}

/// The source address that the kernel selects for packets to the manager. Sends nothing.
async fn source_address(addr: SocketAddr) -> Option<IpAddr> {
    let any: IpAddr = if addr.is_ipv4() {
        [0; 4].into()
    } else {
        [0; 16].into()
    };
    let socket = UdpSocket::bind((any, 0)).await.ok()?;
    socket.connect(addr).await.ok()?;
    socket.local_addr().ok().map(|local| local.ip())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_manager_without_a_port_gets_2377() {
        for (named, whole) in [
            ("192.0.2.1", "192.0.2.1:2377"),
            ("192.0.2.1:4242", "192.0.2.1:4242"),
            ("m1.example.com", "m1.example.com:2377"),
            ("m1.example.com:1", "m1.example.com:1"),
            ("2001:db8::1", "[2001:db8::1]:2377"),
            ("[2001:db8::1]", "[2001:db8::1]:2377"),
            ("[2001:db8::1]:1", "[2001:db8::1]:1"),
        ] {
            assert_eq!(with_port(named), whole);
        }
    }

    #[test]
    fn a_secret_is_not_printed() {
        let target = Target {
            manager: "m1".into(),
            token: Some(Secret("SWMTKN-1-a-b".into())),
        };
        assert!(!format!("{target:?}").contains("SWMTKN"));
    }
}
