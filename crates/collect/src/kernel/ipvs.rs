//! Reads the IPVS table of the network namespace of this thread over generic netlink (`linux/ip_vs.h`). No module is loaded.
//!
//! `/proc/net/ip_vs` is no substitute: between two reads it skips services if another namespace has services, too.

use crate::kernel::firewall::attributes::{Attributes, encode};
use crate::kernel::netlink::dump;
use libc::NETLINK_GENERIC;
use netlink_packet_core::{DecodeError, NetlinkDeserializable, NetlinkHeader, NetlinkSerializable};
use std::io;
use std::net::Ipv4Addr;
use swarm_facts::balancer::Backend;

/// The maximum number of virtual servers in one namespace. Each one takes a request.
const MAX_SERVERS: usize = 4096;

// From `linux/netlink.h` and `linux/genetlink.h`.
const NLA_F_NESTED: u16 = 1 << 15;
const GENL_HDRLEN: usize = 4;
const GENL_ID_CTRL: u16 = 0x10;
const CTRL_CMD_GETFAMILY: u8 = 3;
const CTRL_ATTR_FAMILY_ID: u16 = 1;
const CTRL_ATTR_FAMILY_NAME: u16 = 2;

// From `linux/ip_vs.h`.
const IPVS_GENL_NAME: &str = "IPVS";
const IPVS_GENL_VERSION: u8 = 1;
const IPVS_CMD_GET_SERVICE: u8 = 4;
const IPVS_CMD_GET_DEST: u8 = 8;
const IPVS_CMD_ATTR_SERVICE: u16 = 1;
const IPVS_CMD_ATTR_DEST: u16 = 2;
const IPVS_SVC_ATTR_AF: u16 = 1;
const IPVS_SVC_ATTR_FWMARK: u16 = 5;
const IPVS_DEST_ATTR_ADDR: u16 = 1;
const IPVS_DEST_ATTR_WEIGHT: u16 = 4;
const IPVS_DEST_ATTR_ADDR_FAMILY: u16 = 11;

/// `AF_INET` as an attribute has it. The engine balances only IPv4.
const IPV4: [u8; 2] = 2_u16.to_ne_bytes();

/// Lists the real servers behind each firewall mark, which is how the engine selects a service. Returns `None` without IPVS.
pub(crate) fn list_backends() -> io::Result<Option<Vec<Backend>>> {
    read_backends(|request| dump(NETLINK_GENERIC, request))
}

fn read_backends(
    ask: impl Fn(Message) -> io::Result<Vec<Message>>,
) -> io::Result<Option<Vec<Backend>>> {
    let Some(family) = find_family_id(IPVS_GENL_NAME, &ask)? else {
        return Ok(None);
    };

    let servers = ask(Message {
        family,
        command: IPVS_CMD_GET_SERVICE,
        attributes: Vec::new(),
    })?;
    let marks: Vec<u32> = servers.iter().filter_map(decode_mark).collect();
    if marks.len() > MAX_SERVERS {
        return Err(io::Error::other(format!(
            "an IPVS table has more than {MAX_SERVERS} virtual servers"
        )));
    }

    let mut backends = Vec::new();
    for mark in marks {
        let server = [
            encode(IPVS_SVC_ATTR_AF, &IPV4),
            encode(IPVS_SVC_ATTR_FWMARK, &mark.to_ne_bytes()),
        ];
        let attributes = encode(IPVS_CMD_ATTR_SERVICE | NLA_F_NESTED, &server.concat());
        // The list is empty if the virtual server has been removed meanwhile.
        let real_servers = ask(Message {
            family,
            command: IPVS_CMD_GET_DEST,
            attributes,
        })?;
        backends.extend(
            real_servers
                .iter()
                .filter_map(|message| decode_backend(mark, message)),
        );
    }

    backends.sort();
    backends.dedup();
    Ok(Some(backends))
}

/// Looks a family up in the full list, because a request by name would make the kernel load the module.
fn find_family_id(
    name: &str,
    ask: impl Fn(Message) -> io::Result<Vec<Message>>,
) -> io::Result<Option<u16>> {
    let families = ask(Message {
        family: GENL_ID_CTRL,
        command: CTRL_CMD_GETFAMILY,
        attributes: Vec::new(),
    })?;
    let mut families = families
        .iter()
        .map(|message| Attributes(&message.attributes));
    let named = families.find(|family| family.text(CTRL_ATTR_FAMILY_NAME).as_deref() == Some(name));
    Ok(named
        .and_then(|family| leading_bytes(family, CTRL_ATTR_FAMILY_ID))
        .map(u16::from_ne_bytes))
}

/// Returns the firewall mark of an IPv4 virtual server. A server that is defined by address and port has none.
fn decode_mark(message: &Message) -> Option<u32> {
    let server = Attributes(&message.attributes).nested(IPVS_CMD_ATTR_SERVICE)?;
    if leading_bytes(server, IPVS_SVC_ATTR_AF)? != IPV4 {
        return None;
    }
    leading_bytes(server, IPVS_SVC_ATTR_FWMARK).map(u32::from_ne_bytes)
}

fn decode_backend(mark: u32, message: &Message) -> Option<Backend> {
    let server = Attributes(&message.attributes).nested(IPVS_CMD_ATTR_DEST)?;
    // Before Linux 3.18 a real server has the family of its virtual server.
    if leading_bytes(server, IPVS_DEST_ATTR_ADDR_FAMILY).unwrap_or(IPV4) != IPV4 {
        return None;
    }

    // The attribute has room for an IPv6 address.
    let addr = Ipv4Addr::from(leading_bytes::<4>(server, IPVS_DEST_ATTR_ADDR)?);
    let weight = u32::from_ne_bytes(leading_bytes(server, IPVS_DEST_ATTR_WEIGHT)?);
    Some(Backend {
        mark,
        addr: addr.into(),
        weight,
    })
}

/// The first bytes of an attribute. Unlike those of nftables, the numbers here are in host byte order.
fn leading_bytes<const N: usize>(attributes: Attributes<'_>, number: u16) -> Option<[u8; N]> {
    attributes.get(number)?.first_chunk().copied()
}

/// A message of generic netlink: `struct genlmsghdr` and attributes.
struct Message {
    family: u16,
    command: u8,
    attributes: Vec<u8>,
}

impl NetlinkDeserializable for Message {
    type Error = DecodeError;

    fn deserialize(header: &NetlinkHeader, payload: &[u8]) -> Result<Self, DecodeError> {
        let [command, _, _, _, attributes @ ..] = payload else {
            return Err("a message of generic netlink has no header".into());
        };
        Ok(Self {
            family: header.message_type,
            command: *command,
            attributes: attributes.to_vec(),
        })
    }
}

impl NetlinkSerializable for Message {
    fn message_type(&self) -> u16 {
        self.family
    }

    fn buffer_len(&self) -> usize {
        GENL_HDRLEN + self.attributes.len()
    }

    fn serialize(&self, buffer: &mut [u8]) {
        // The controller, which lists the families, accepts any version.
        buffer[..GENL_HDRLEN].copy_from_slice(&[self.command, IPVS_GENL_VERSION, 0, 0]);
        buffer[GENL_HDRLEN..].copy_from_slice(&self.attributes);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FAMILY: u16 = 35;
    const IPV6: [u8; 2] = 10_u16.to_ne_bytes();

    fn answer(attributes: Vec<u8>) -> Message {
        Message {
            family: 0,
            command: 0,
            attributes,
        }
    }

    fn listed_family(name: &[u8], number: u16) -> Message {
        answer([encode(2, name), encode(1, &number.to_ne_bytes())].concat())
    }

    fn virtual_server(family: [u8; 2], selector: Vec<u8>) -> Message {
        answer(encode(
            1,
            &[encode(1, &family), selector, encode(6, b"rr\0")].concat(),
        ))
    }

    fn by_mark(mark: u32) -> Vec<u8> {
        encode(5, &mark.to_ne_bytes())
    }

    fn real_server(family: [u8; 2], octets: [u8; 4], weight: u32) -> Message {
        let mut addr = [0; 16];
        addr[..4].copy_from_slice(&octets);
        let (port, method) = (encode(2, &[0; 2]), encode(3, &[0; 4]));
        let parts = [
            encode(1, &addr),
            port,
            method,
            encode(4, &weight.to_ne_bytes()),
            encode(11, &family),
        ];
        answer(encode(2, &parts.concat()))
    }

    /// Answers as `ip_vs_ctl.c` does.
    fn kernel(request: &Message) -> Vec<Message> {
        let about = |mark| encode(0x8001, &[encode(1, &IPV4), by_mark(mark)].concat());
        match (request.family, request.command, &request.attributes[..]) {
            (0x10, 3, []) => vec![
                listed_family(b"nlctrl\0", 0x10),
                listed_family(b"IPVS\0", FAMILY),
            ],
            (FAMILY, 4, []) => vec![
                virtual_server(IPV4, encode(4, &80_u16.to_be_bytes())),
                virtual_server(IPV4, by_mark(257)),
                virtual_server(IPV6, by_mark(300)),
                virtual_server(IPV4, by_mark(256)),
            ],
            (FAMILY, 8, server) if server == about(257) => Vec::new(),
            (FAMILY, 8, server) if server == about(256) => vec![
                real_server(IPV4, [10, 0, 1, 6], 1),
                real_server(IPV6, [0xfd, 0, 0, 0], 1),
                real_server(IPV4, [10, 0, 1, 5], 0),
            ],
            other => panic!("an unexpected request: {other:?}"),
        }
    }

    #[test]
    fn reads_the_backends_of_firewall_marks() {
        let backend = |addr: &str, weight| Backend {
            mark: 256,
            addr: addr.parse().unwrap(),
            weight,
        };
        let backends = read_backends(|request| Ok(kernel(&request))).unwrap();
        assert_eq!(
            backends,
            Some(vec![backend("10.0.1.5", 0), backend("10.0.1.6", 1)])
        );
    }

    #[test]
    fn a_kernel_without_ipvs_is_only_asked_for_its_list_of_families() {
        let without = |request: Message| {
            assert_eq!(
                (request.family, request.attributes.len()),
                (GENL_ID_CTRL, 0)
            );
            Ok(vec![listed_family(b"nlctrl\0", 0x10)])
        };
        assert_eq!(read_backends(without).unwrap(), None);
    }

    #[test]
    fn a_table_that_is_not_read_whole_is_an_error() {
        let denied = |request: Message| match request.command {
            IPVS_CMD_GET_DEST => Err(io::ErrorKind::PermissionDenied.into()),
            _ => Ok(kernel(&request)),
        };
        assert_eq!(
            read_backends(denied).unwrap_err().kind(),
            io::ErrorKind::PermissionDenied
        );
        let crowded = |request: Message| match request.command {
            IPVS_CMD_GET_SERVICE => Ok((1..5000)
                .map(|mark| virtual_server(IPV4, by_mark(mark)))
                .collect()),
            _ => Ok(kernel(&request)),
        };
        assert!(
            read_backends(crowded)
                .unwrap_err()
                .to_string()
                .contains("more than 4096")
        );
    }

    #[test]
    fn this_kernel_lists_its_families() {
        let ask = |request: Message| dump(NETLINK_GENERIC, request);
        assert_eq!(find_family_id("nlctrl", ask).unwrap(), Some(GENL_ID_CTRL));
        let has_ipvs = std::fs::exists("/proc/net/ip_vs").unwrap();
        assert_eq!(
            find_family_id(IPVS_GENL_NAME, ask).unwrap().is_some(),
            has_ipvs
        );
    }
}
