//! The VXLAN devices of the host and of every network namespace of the engine. A VNI can exist once for each UDP port, so a
//! stale device prevents the engine from creating the overlay.

use super::{enter_namespace, open_namespace, tables};
use crate::io_gap;
use crate::kernel::{firewall, netlink};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::thread;
use std::time::Duration;
use swarm_facts::GapReason;
use swarm_facts::host::Interface;
use swarm_facts::overlay::{
    EngineNamespaces, FilteredOverlay, IdleInterface, NarrowInterface, VxlanDevice,
};

/// The maximum number of namespaces that are read.
const MAX_NAMESPACES: usize = 512;
/// The engine creates an interface, connects it to the bridge and sets it up within this time.
const SETUP_TIME: Duration = Duration::from_millis(400);

/// Reads the devices of every namespace. The calling thread stays in the last one.
pub(super) fn read_all(
    namespaces: &BTreeMap<String, PathBuf>,
    rules: firewall::Reader,
) -> Result<EngineNamespaces, GapReason> {
    let mut found = EngineNamespaces::default();
    add_devices(None, &mut found.vxlans)?;

    let mut entered = 0;
    let mut entry_error = None;
    for (name, path) in namespaces.iter().take(MAX_NAMESPACES) {
        match open_namespace(path).and_then(|namespace| enter_namespace(&namespace)) {
            Ok(()) => add_devices(Some(name), &mut found.vxlans)?,
            Err(why @ GapReason::Denied { .. }) => return Err(why),
            Err(why) => {
                // A namespace that was removed meanwhile is not a failure.
                if path.exists() {
                    entry_error = Some(why);
                }
                continue;
            }
        }
        entered += 1;
        if is_overlay(name) {
            read_overlay(name, rules, &mut found)?;
        }
    }

    // One file that cannot be entered may be left over from a crash. If none of several can be entered, this process
    // cannot see the engine's mounts.
    if entered == 0
        && namespaces.len() > 1
        && let Some(why) = entry_error
    {
        return Err(why);
    }

    // When its last task ends, an overlay loses its device a moment before its namespace, so wait for the namespace to go.
    if namespaces
        .keys()
        .any(|name| is_overlay(name) && !has_active_device(name, &found.vxlans))
    {
        thread::sleep(SETUP_TIME);
    }
    found.names = namespaces
        .iter()
        .filter(|(_, path)| path.exists())
        .map(|(name, _)| name.clone())
        .collect();
    Ok(found)
}

fn has_active_device(namespace: &str, devices: &[VxlanDevice]) -> bool {
    devices
        .iter()
        .any(|device| device.up && device.namespace.as_deref() == Some(namespace))
}

/// Records the interfaces and firewall rules that keep packets from crossing an overlay's bridge.
fn read_overlay(
    namespace: &str,
    rules: firewall::Reader,
    found: &mut EngineNamespaces,
) -> Result<(), GapReason> {
    let links = read_links()?;
    let mut idle = find_idle_interfaces(namespace, &links);
    let mut narrow = find_narrow_ports(namespace, &links);

    // The engine may still be setting an interface up, so keep only the problems that persist. A busy node can take twice as long.
    for _ in 0..2 {
        if idle.is_empty() && narrow.is_empty() {
            break;
        }
        thread::sleep(SETUP_TIME);
        let links = read_links()?;
        let still_idle = find_idle_interfaces(namespace, &links);
        let still_narrow = find_narrow_ports(namespace, &links);
        idle.retain(|interface| still_idle.contains(interface));
        narrow.retain(|interface| still_narrow.contains(interface));
    }
    found.idle.extend(idle);
    found.narrow.extend(narrow);

    // With this setting, bridged packets pass the firewall rules of the overlay's namespace.
    let filters_bridges = std::fs::read("/proc/sys/net/bridge/bridge-nf-call-iptables")
        .is_ok_and(|value| value == b"1\n");
    if filters_bridges && let Some(firewall) = rules.filters() {
        found.filtered.push(FilteredOverlay {
            namespace: namespace.to_owned(),
            firewall,
        });
    }
    Ok(())
}

fn read_links() -> Result<Vec<Interface>, GapReason> {
    netlink::list_interfaces()
        .map_err(|error| io_gap(&error, "read the interfaces of an overlay over netlink"))
}

/// An overlay's namespace is named like `1-` and the start of the network's ID. The others belong to containers and load balancers.
fn is_overlay(namespace: &str) -> bool {
    namespace
        .split_once('-')
        .is_some_and(|(number, _)| number.parse::<u32>().is_ok())
}

/// Whether the interface is of a kind that the engine connects to the bridge of an overlay.
fn is_port(link: &Interface) -> bool {
    ["veth", "vxlan"].contains(&link.kind.as_str())
}

/// Finds the interfaces that pass no packets: a bridge that is down, and ports that are down, detached or blocked.
fn find_idle_interfaces(namespace: &str, links: &[Interface]) -> Vec<IdleInterface> {
    let mut idle = Vec::new();
    for link in links {
        // A bridge that is down disables its ports, so a blocked port counts only if its bridge is up.
        let blocked = link.blocked
            && links
                .iter()
                .any(|bridge| bridge.up && Some(bridge.index) == link.master);
        let is_idle = if is_port(link) {
            !link.up || link.master.is_none() || blocked
        } else {
            link.kind == "bridge" && !link.up
        };
        if is_idle {
            idle.push(IdleInterface {
                namespace: namespace.to_owned(),
                name: link.name.clone(),
                up: link.up,
                blocked,
            });
        }
    }
    idle
}

/// Finds the ports of the bridge that have a smaller MTU than the others.
fn find_narrow_ports(namespace: &str, links: &[Interface]) -> Vec<NarrowInterface> {
    let ports = links.iter().filter(|link| is_port(link));
    let largest_mtu = ports.clone().map(|port| port.mtu).max().unwrap_or_default();
    ports
        .filter(|port| port.mtu < largest_mtu)
        .map(|port| NarrowInterface {
            namespace: namespace.to_owned(),
            name: port.name.clone(),
            mtu: port.mtu,
            others: largest_mtu,
        })
        .collect()
}

/// Adds the VXLAN devices of this thread's namespace. `namespace` is its name, or `None` for the host's.
fn add_devices(namespace: Option<&String>, found: &mut Vec<VxlanDevice>) -> Result<(), GapReason> {
    let devices =
        tables::devices().map_err(|error| io_gap(&error, "read VXLAN devices over netlink"))?;
    found.extend(devices.into_values().map(|device| VxlanDevice {
        namespace: namespace.cloned(),
        name: device.name,
        vni: device.vni,
        port: device.port,
        up: device.up,
    }));
    Ok(())
}
