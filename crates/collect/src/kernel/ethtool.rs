//! The driver and the offload features of network interfaces, from sysfs and over ethtool netlink.

use libc::NETLINK_GENERIC;
use netlink_sys::{Socket, SocketAddr};
use nix::sys::{socket::setsockopt, socket::sockopt::ReceiveTimeout, time::TimeVal};
use std::io;
use std::ops::Range;
use swarm_facts::host::Interface;

/// Timeout of one answer of the kernel.
const TIMEOUT: TimeVal = TimeVal::new(1, 0);
/// Kinds of interfaces without a hardware NIC.
const VIRTUAL: [&str; 6] = ["veth", "bridge", "vxlan", "dummy", "ifb", "tun"];
/// The prefixes of the features that concern checksums and tunnels.
const RELEVANT_FEATURES: [&str; 3] = ["tx-checksum", "tx-udp_tnl", "rx-gro"];
/// The netlink header and the generic netlink header.
const HEADER_BYTES: usize = 20;
/// The position of the message type in the netlink header.
const MESSAGE_TYPE: Range<usize> = 4..6;
/// The position of the negated errno in an error message, right after the netlink header.
const ERROR_CODE: Range<usize> = 16..20;
/// An attribute begins with its length and its type, of two bytes each.
const ATTRIBUTE_HEADER_BYTES: usize = 4;
// From `linux/genetlink.h`.
const GENL_ID_CTRL: u16 = 16;
const CTRL_CMD_GETFAMILY: u8 = 3;
const FAMILY_ID: u16 = 1;
const FAMILY_NAME: u16 = 2;
// From `linux/ethtool_netlink.h`.
const FEATURES_GET: u8 = 11;
const FEATURES_HEADER: u16 = 1;
const HEADER_DEV_NAME: u16 = 2;
const FEATURES_ACTIVE: u16 = 4;
const BITSET_BITS: u16 = 3;
const BIT_NAME: u16 = 2;
/// `NLA_F_NESTED`, and the mask of an attribute's type.
const NESTED: u16 = 1 << 15;
const TYPE_MASK: u16 = 0x3fff;

/// Fills in the driver and the active features of each NIC. The features stay empty before Linux 5.6, which added ethtool netlink.
pub(crate) fn add_drivers_and_features(interfaces: &mut [Interface]) {
    let family = query_family_id();
    for interface in interfaces {
        if interface.name == "lo" || VIRTUAL.contains(&interface.kind.as_str()) {
            continue;
        }
        interface.driver = read_driver(&interface.name).unwrap_or_default();
        if let Ok(family) = family {
            interface.offloads = query_features(family, &interface.name).unwrap_or_default();
        }
    }
}

fn read_driver(name: &str) -> Option<String> {
    let link = std::fs::read_link(format!("/sys/class/net/{name}/device/driver")).ok()?;
    Some(link.file_name()?.to_str()?.to_owned())
}

/// The id of the generic netlink family `ethtool`.
fn query_family_id() -> io::Result<u16> {
    let answer = request(
        GENL_ID_CTRL,
        CTRL_CMD_GETFAMILY,
        &encode_attribute(FAMILY_NAME, b"ethtool\0"),
    )?;
    let id = find_attribute(&answer, FAMILY_ID).and_then(|value| value.try_into().ok());
    id.map(u16::from_ne_bytes)
        .ok_or_else(|| io::Error::from(io::ErrorKind::NotFound))
}

/// The active features of an interface that concern checksums and tunnels.
fn query_features(family: u16, name: &str) -> io::Result<Vec<String>> {
    let device = encode_attribute(HEADER_DEV_NAME, &[name.as_bytes(), b"\0"].concat());
    let answer = request(
        family,
        FEATURES_GET,
        &encode_attribute(FEATURES_HEADER | NESTED, &device),
    )?;

    let active = find_attribute(&answer, FEATURES_ACTIVE).unwrap_or_default();
    let bits = find_attribute(active, BITSET_BITS).unwrap_or_default();
    let mut names: Vec<_> = parse_attributes(bits)
        .filter_map(|(_, bit)| find_attribute(bit, BIT_NAME))
        .map(|name| {
            String::from_utf8_lossy(name)
                .trim_end_matches('\0')
                .to_owned()
        })
        .filter(|name| {
            RELEVANT_FEATURES
                .iter()
                .any(|prefix| name.starts_with(prefix))
        })
        .collect();
    names.sort();
    Ok(names)
}

/// Sends one generic netlink request, and returns the attributes of the answer.
fn request(kind: u16, command: u8, attributes: &[u8]) -> io::Result<Vec<u8>> {
    let length = u32::try_from(HEADER_BYTES + attributes.len()).map_err(io::Error::other)?;
    let mut message = Vec::from(length.to_ne_bytes());
    message.extend(kind.to_ne_bytes());
    message.extend((libc::NLM_F_REQUEST as u16).to_ne_bytes());
    message.extend([0; 8]); // Sequence number and port ID.
    message.extend([command, 1, 0, 0]); // Command, version and padding.
    message.extend(attributes);

    let socket = Socket::new(NETLINK_GENERIC)?;
    setsockopt(&socket, ReceiveTimeout, &TIMEOUT)?;
    socket.connect(&SocketAddr::new(0, 0))?;
    socket.send(&message, 0)?;
    let (answer, _) = socket.recv_from_full()?;

    let answer_kind = answer
        .get(MESSAGE_TYPE)
        .and_then(|bytes| bytes.try_into().ok())
        .map(u16::from_ne_bytes);
    if answer_kind == Some(libc::NLMSG_ERROR as u16) {
        let code = answer
            .get(ERROR_CODE)
            .and_then(|bytes| bytes.try_into().ok())
            .map(i32::from_ne_bytes);
        return Err(io::Error::from_raw_os_error(
            code.unwrap_or(-libc::EIO).saturating_neg(),
        ));
    }
    Ok(answer.get(HEADER_BYTES..).unwrap_or_default().to_vec())
}

/// An attribute, padded to four bytes.
fn encode_attribute(kind: u16, value: &[u8]) -> Vec<u8> {
    let length = u16::try_from(value.len() + ATTRIBUTE_HEADER_BYTES).unwrap_or(u16::MAX);
    let mut attribute = [&length.to_ne_bytes()[..], &kind.to_ne_bytes(), value].concat();
    attribute.resize(attribute.len().next_multiple_of(4), 0);
    attribute
}

fn find_attribute(message: &[u8], wanted: u16) -> Option<&[u8]> {
    parse_attributes(message)
        .find(|(kind, _)| *kind == wanted)
        .map(|(_, value)| value)
}

/// Yields the type and the value of each attribute.
fn parse_attributes(mut rest: &[u8]) -> impl Iterator<Item = (u16, &[u8])> {
    std::iter::from_fn(move || {
        let word = |offset: usize| {
            Some(u16::from_ne_bytes(
                rest.get(offset..offset + 2)?.try_into().ok()?,
            ))
        };
        let length = usize::from(word(0)?);
        let kind = word(2)? & TYPE_MASK;
        let value = rest.get(ATTRIBUTE_HEADER_BYTES..length)?;
        rest = rest.get(length.next_multiple_of(4)..).unwrap_or_default();
        Some((kind, value))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn attributes_survive_a_round_trip() {
        let bytes = [
            encode_attribute(FAMILY_NAME, b"ethtool\0"),
            encode_attribute(FAMILY_ID, &[1, 2]),
        ]
        .concat();
        let read: Vec<_> = parse_attributes(&bytes).collect();
        assert_eq!(
            read,
            [(FAMILY_NAME, &b"ethtool\0"[..]), (FAMILY_ID, &[1, 2][..])]
        );
        assert_eq!(parse_attributes(&bytes[..3]).count(), 0);
        assert_eq!(parse_attributes(&[255, 0, 1, 0]).count(), 0);
    }

    #[test]
    fn the_loopback_interface_has_features() {
        let Ok(family) = query_family_id() else {
            return swarm_harness::skip("this kernel has no netlink interface for ethtool");
        };
        let names = query_features(family, "lo").unwrap();
        assert!(
            names.iter().any(|name| name.starts_with("tx-checksum")),
            "{names:?}"
        );
    }
}
