//! The VXLAN devices of the host and of every network namespace of the engine. A VNI can exist once for each UDP port, so a
//! stale device prevents the engine from creating the overlay.

use super::{enter, open, tables};
use crate::{firewall, netlink, why};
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
const SET_UP: Duration = Duration::from_millis(400);

/// All namespaces and devices. This thread ends in another network namespace.
pub(super) fn read_all(
    namespaces: &BTreeMap<String, PathBuf>,
    rules: firewall::Reader,
) -> Result<EngineNamespaces, GapReason> {
    let mut found = EngineNamespaces::default();
    read(None, &mut found.vxlans)?;

    let (mut entered, mut refusal) = (0, None);
    for (name, path) in namespaces.iter().take(MAX_NAMESPACES) {
        // A namespace may be removed meanwhile.
        match open(path).and_then(|namespace| enter(&namespace)) {
            Ok(()) => read(Some(name), &mut found.vxlans)?,
            Err(why @ GapReason::Denied { .. }) => return Err(why),
            Err(why) => {
                refusal = path.exists().then_some(why).or(refusal);
                continue;
            }
        }
        entered += 1;
        if is_overlay(name) {
            read_overlay(name, rules, &mut found)?;
        }
    }

    // One dead file is left over from a crash. If all are dead, this process does not see the engine's mounts.
    if let Some(why) = refusal.filter(|_| entered == 0 && namespaces.len() > 1) {
        return Err(why);
    }

    // When its last task ends, an overlay loses its device, and a moment later its namespace.
    let has_device = |name: &String| {
        found
            .vxlans
            .iter()
            .any(|it| it.up && it.namespace.as_ref() == Some(name))
    };
    if namespaces
        .keys()
        .any(|name| is_overlay(name) && !has_device(name))
    {
        thread::sleep(SET_UP);
    }
    found.names = namespaces
        .iter()
        .filter(|(_, path)| path.exists())
        .map(|(name, _)| name.clone())
        .collect();
    Ok(found)
}

/// Adds what keeps packets from the bridge of the overlay with this namespace, now and [`SET_UP`] later.
fn read_overlay(
    namespace: &str,
    rules: firewall::Reader,
    found: &mut EngineNamespaces,
) -> Result<(), GapReason> {
    let read = || match netlink::links() {
        Ok(links) => Ok((idle(namespace, &links), narrow(namespace, &links))),
        Err(error) => Err(why(
            &error,
            "read the interfaces of an overlay over netlink",
        )),
    };
    let (mut idle, mut narrow) = read()?;
    // A busy node can take twice as long.
    for _ in 0..2 {
        if idle.is_empty() && narrow.is_empty() {
            break;
        }
        thread::sleep(SET_UP);
        let later = read()?;
        idle.retain(|one| later.0.contains(one));
        narrow.retain(|one| later.1.contains(one));
    }
    found.idle.extend(idle);
    found.narrow.extend(narrow);
    let sees_bridge =
        std::fs::read("/proc/sys/net/bridge/bridge-nf-call-iptables").is_ok_and(|it| it == b"1\n");
    let firewall = sees_bridge.then(|| rules.filters()).flatten();
    found
        .filtered
        .extend(firewall.map(|firewall| FilteredOverlay {
            namespace: namespace.to_owned(),
            firewall,
        }));
    Ok(())
}

/// Its name is `1-` and the start of the network's ID. Other namespaces belong to containers and load balancers.
fn is_overlay(namespace: &str) -> bool {
    namespace
        .split_once('-')
        .is_some_and(|(number, _)| number.parse::<u32>().is_ok())
}

fn is_port(link: &Interface) -> bool {
    ["veth", "vxlan"].contains(&link.kind.as_str())
}

fn idle(namespace: &str, links: &[Interface]) -> Vec<IdleInterface> {
    // A bridge that is down disables its ports.
    let is_blocked = |port: &Interface| {
        port.blocked
            && links
                .iter()
                .any(|bridge| bridge.up && Some(bridge.index) == port.master)
    };
    let is_idle = |interface: &&Interface| {
        if is_port(interface) {
            !interface.up || interface.master.is_none() || is_blocked(interface)
        } else {
            interface.kind == "bridge" && !interface.up
        }
    };
    let idle = |interface: &Interface| IdleInterface {
        namespace: namespace.to_owned(),
        name: interface.name.clone(),
        up: interface.up,
        blocked: is_blocked(interface),
    };
    links.iter().filter(is_idle).map(idle).collect()
}

fn narrow(namespace: &str, links: &[Interface]) -> Vec<NarrowInterface> {
    let ports = || links.iter().filter(|link| is_port(link));
    let others = ports().map(|it| it.mtu).max().unwrap_or_default();
    let narrow = |interface: &Interface| NarrowInterface {
        namespace: namespace.to_owned(),
        name: interface.name.clone(),
        mtu: interface.mtu,
        others,
    };
    ports().filter(|it| it.mtu < others).map(narrow).collect()
}

fn read(namespace: Option<&String>, found: &mut Vec<VxlanDevice>) -> Result<(), GapReason> {
    let devices =
        tables::devices().map_err(|error| why(&error, "read VXLAN devices over netlink"))?;
    found.extend(devices.into_values().map(|device| VxlanDevice {
        namespace: namespace.cloned(),
        name: device.name,
        vni: device.vni,
        port: device.port,
        up: device.up,
    }));
    Ok(())
}
