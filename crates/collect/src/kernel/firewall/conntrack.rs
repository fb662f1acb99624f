//! Uses conntrack to find the addresses that have reached this node's gossip port.
//!
//! Gossip closes each connection after one message, so no socket shows it. conntrack keeps a closed connection for 120 s
//! (`nf_conntrack_tcp_timeout_time_wait`), and never has one whose first packet a rule dropped.

use super::attributes::{Attributes, decode_ip};
use super::message::{Message, TooShort};
use crate::kernel::{modules, netlink};
use crate::{Artifact, ArtifactLocation, Session};
use libc::NETLINK_NETFILTER;
use netlink_packet_core::{NetlinkDeserializable, NetlinkHeader};
use std::collections::BTreeSet;
use std::io;
use std::net::IpAddr;
use swarm_facts::log::BULK_SYNC;
use swarm_facts::swarm::GOSSIP_PORT;
use swarm_facts::{FactGroup, GapReason, artifact};

/// `NFNL_SUBSYS_CTNETLINK` with `IPCTNL_MSG_CT_GET`.
const GET: u16 = 1 << 8 | 1;

/// The addresses that completed a connection to 7946/tcp. A busy host tracks hundreds of thousands of connections, so they are
/// listed only if the engine's log shows that a table exchange of gossip timed out.
pub(crate) async fn collect_gossip_clients(session: &Session) -> Vec<Artifact> {
    let origin = "netlink: conntrack, connections to 7946/tcp";
    let unavailable =
        |why| vec![ArtifactLocation::of::<artifact::GossipClients>(origin).unavailable(why)];

    let mut logs = session
        .artifacts(FactGroup::EngineLog)
        .await
        .iter()
        .filter_map(|log| log.content.as_deref());
    let has_exchange_timed_out =
        logs.any(|log| memchr::memmem::find(log, BULK_SYNC.as_bytes()).is_some());
    if !has_exchange_timed_out {
        return unavailable(GapReason::NotAsked {
            reason: "no table exchange of gossip timed out".into(),
        });
    }
    // A request would make the kernel load the module, and collecting facts must change nothing.
    if modules::is_unloaded(session, "nf_conntrack_netlink").await {
        return unavailable(GapReason::NotApplicable {
            reason: "nf_conntrack_netlink is not loaded".into(),
        });
    }

    let read = || list_gossip_clients().map_err(|error| netlink::to_gap(&error));
    session
        .collect_from_network::<artifact::GossipClients>(origin, read)
        .await
}

fn list_gossip_clients() -> io::Result<BTreeSet<IpAddr>> {
    let request = Message {
        kind: GET,
        family: 0,
        generation: 0,
        attributes: Vec::new(),
    };
    let connections: Vec<Client> = netlink::dump_as(NETLINK_NETFILTER, request)?;
    Ok(connections
        .into_iter()
        .filter_map(|client| client.0)
        .collect())
}

/// The source of a completed connection to the gossip port, or `None` for any other connection.
struct Client(Option<IpAddr>);

impl NetlinkDeserializable for Client {
    type Error = TooShort;

    fn deserialize(header: &NetlinkHeader, payload: &[u8]) -> Result<Self, TooShort> {
        let message = Message::deserialize(header, payload)?;
        Ok(Self(parse_gossip_client(Attributes(&message.attributes))))
    }
}

/// The numbers are those of `linux/netfilter/nfnetlink_conntrack.h`.
fn parse_gossip_client(connection: Attributes<'_>) -> Option<IpAddr> {
    const TUPLE_ORIG: u16 = 1;
    const TUPLE_IP: u16 = 1;
    const IP_V4_SRC: u16 = 1;
    const IP_V6_SRC: u16 = 3;
    const TUPLE_PROTO: u16 = 2;
    const PROTO_DST_PORT: u16 = 3;
    const PROTOINFO: u16 = 4;
    const PROTOINFO_TCP: u16 = 1;
    const TCP_STATE: u16 = 1;
    /// Both ends closed the connection.
    const TIME_WAIT: u8 = 7;

    let tuple = connection.nested(TUPLE_ORIG)?;
    let port = tuple.nested(TUPLE_PROTO)?.get(PROTO_DST_PORT)?;
    let state = connection
        .nested(PROTOINFO)?
        .nested(PROTOINFO_TCP)?
        .get(TCP_STATE)?;

    let addresses = tuple.nested(TUPLE_IP)?;
    let source = decode_ip(
        addresses
            .get(IP_V4_SRC)
            .or_else(|| addresses.get(IP_V6_SRC))?,
    )?;
    (port == GOSSIP_PORT.to_be_bytes() && state == [TIME_WAIT]).then_some(source)
}
