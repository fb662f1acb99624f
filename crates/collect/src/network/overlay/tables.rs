//! The tables of an overlay in the kernel: the VXLAN device, its forwarding entries and its neighbour entries.

use crate::kernel::netlink::{dump, link_messages};
use libc::NETLINK_ROUTE;
use netlink_packet_route::link::{
    InfoData, InfoVxlan, LinkAttribute, LinkFlags, LinkInfo, LinkMessage,
};
use netlink_packet_route::neighbour::{NeighbourAddress, NeighbourAttribute, NeighbourMessage};
use netlink_packet_route::{AddressFamily, RouteNetlinkMessage};
use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

/// The VXLAN device of an overlay. An overlay with several subnets has one device for each, with its own VNI.
#[derive(Clone)]
pub(super) struct Device {
    pub(super) name: String,
    pub(super) vni: u32,
    pub(super) port: u16,
    pub(super) up: bool,
}

/// An endpoint on another node.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Endpoint {
    pub(super) node: IpAddr,
    pub(super) addr: Ipv4Addr,
    pub(super) mac: Vec<u8>,
}

pub(super) struct Tables {
    pub(super) device: Device,
    /// The remote endpoints, by node and address.
    pub(super) endpoints: Vec<Endpoint>,
    /// The addresses that are neighbours on a VXLAN device and have no forwarding entry.
    pub(super) unforwarded: Vec<Ipv4Addr>,
}

/// The tables in the network namespace of this thread.
pub(super) fn read() -> io::Result<Tables> {
    let devices = devices()?;
    let device = devices.values().next().cloned();
    let device = device.ok_or_else(|| {
        io::Error::new(io::ErrorKind::NotFound, "the namespace has no VXLAN device")
    })?;

    // A forwarding entry (`bridge fdb`) maps the MAC address of an endpoint to its node.
    let mut node_by_mac: BTreeMap<Vec<u8>, IpAddr> = BTreeMap::new();
    for entry in list_entries(AddressFamily::Bridge)? {
        if devices.contains_key(&entry.header.ifindex)
            && let Some((addr, mac)) = address_and_mac(&entry)
            && let Some(node) = to_ip_addr(addr)
        {
            node_by_mac.insert(mac, node);
        }
    }

    // A neighbour entry (`ip neigh`) maps the IP address of an endpoint to its MAC address.
    let mut endpoints = Vec::new();
    let mut unforwarded = Vec::new();
    for entry in list_entries(AddressFamily::Inet)? {
        let Some((NeighbourAddress::Inet(addr), mac)) = address_and_mac(&entry) else {
            continue;
        };
        match node_by_mac.get(&mac) {
            Some(node) => endpoints.push(Endpoint {
                node: *node,
                addr: *addr,
                mac,
            }),
            None if devices.contains_key(&entry.header.ifindex) => unforwarded.push(*addr),
            None => {}
        }
    }

    unforwarded.sort();
    endpoints.sort();
    endpoints.dedup();
    Ok(Tables {
        device,
        endpoints,
        unforwarded,
    })
}

/// The VXLAN devices of the network namespace of this thread, by index.
pub(super) fn devices() -> io::Result<BTreeMap<u32, Device>> {
    let mut devices = BTreeMap::new();
    for link in link_messages()? {
        if let Some(device) = parse_vxlan_device(&link) {
            devices.insert(link.header.index, device);
        }
    }
    Ok(devices)
}

fn vxlan_settings(attribute: &LinkAttribute) -> Option<&Vec<InfoVxlan>> {
    let LinkAttribute::LinkInfo(infos) = attribute else {
        return None;
    };
    infos.iter().find_map(|info| match info {
        LinkInfo::Data(InfoData::Vxlan(settings)) => Some(settings),
        _ => None,
    })
}

fn parse_vxlan_device(link: &LinkMessage) -> Option<Device> {
    let vxlan = link.attributes.iter().find_map(vxlan_settings)?;
    let name = link
        .attributes
        .iter()
        .find_map(|attribute| match attribute {
            LinkAttribute::IfName(name) => Some(name.clone()),
            _ => None,
        });

    let up = link.header.flags.contains(LinkFlags::Up);
    let mut device = Device {
        name: name.unwrap_or_default(),
        vni: 0,
        port: 0,
        up,
    };
    for info in vxlan {
        match info {
            InfoVxlan::Id(vni) => device.vni = *vni,
            InfoVxlan::Port(port) => device.port = *port,
            _ => {}
        }
    }
    Some(device)
}

fn list_entries(family: AddressFamily) -> io::Result<Vec<NeighbourMessage>> {
    let mut request = NeighbourMessage::default();
    request.header.family = family;

    let mut entries = Vec::new();
    for message in dump(NETLINK_ROUTE, RouteNetlinkMessage::GetNeighbour(request))? {
        if let RouteNetlinkMessage::NewNeighbour(entry) = message {
            entries.push(entry);
        }
    }
    Ok(entries)
}

/// The address and the MAC address of an entry, if it has both.
fn address_and_mac(entry: &NeighbourMessage) -> Option<(&NeighbourAddress, Vec<u8>)> {
    let addr = entry
        .attributes
        .iter()
        .find_map(|attribute| match attribute {
            NeighbourAttribute::Destination(addr) => Some(addr),
            _ => None,
        })?;
    let mac = entry
        .attributes
        .iter()
        .find_map(|attribute| match attribute {
            NeighbourAttribute::LinkLayerAddress(mac) => Some(mac.clone()),
            _ => None,
        })?;
    Some((addr, mac))
}

/// The address of a forwarding entry, which comes as bytes because its family is AF_BRIDGE.
fn to_ip_addr(addr: &NeighbourAddress) -> Option<IpAddr> {
    match addr {
        NeighbourAddress::Inet(addr) => Some((*addr).into()),
        NeighbourAddress::Inet6(addr) => Some((*addr).into()),
        NeighbourAddress::Other(bytes) => match bytes.len() {
            4 => Some(Ipv4Addr::from(<[u8; 4]>::try_from(bytes.as_slice()).ok()?).into()),
            16 => Some(Ipv6Addr::from(<[u8; 16]>::try_from(bytes.as_slice()).ok()?).into()),
            _ => None,
        },
        _ => None,
    }
}
