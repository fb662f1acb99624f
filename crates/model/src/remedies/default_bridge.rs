//! Moves docker0 out of the range from which the swarm takes its overlays.

use super::gateway_bridge::subnets_in_use;
use crate::{Change, Step};
use serde_json::json;
use std::net::{IpAddr, Ipv4Addr};
use swarm_facts::Host;
use swarm_facts::host::Address;

const POOLS: &str = "default-address-pools";

/// The steps, which end with a restart of the engine. It refuses to remove its network `bridge`.
pub fn move_docker0(host: &Host) -> Vec<Step> {
    let path = host.daemon_json_path();
    let by_hand = || vec![step!("network/move-docker0", host, daemon_json_path = path)];
    let mut steps = edits(host).unwrap_or_else(by_hand);
    steps.push(Step::restart_engine(host));
    steps
}

/// `None` if flags set these options, or no subnet is known to be free.
fn edits(host: &Host) -> Option<Vec<Step>> {
    let process = host.engine.peek()?.running()?;
    let flags = ["bip", "default-address-pool"];
    if flags.iter().any(|flag| process.flag(flag).is_some()) {
        return None;
    }
    let options = host.daemon_options().ok()?;
    let option = |key: &str| options.and_then(|options| options.get(key));
    // This range has to lie inside the subnet of the bridge.
    if option("fixed-cidr").is_some() {
        return None;
    }

    let taken = subnets_in_use(host)?;
    // These are the subnets that the engine takes by default.
    let mut free = (17..=31).filter(|second| {
        let addr = IpAddr::V4(Ipv4Addr::new(172, *second, 0, 0));
        !taken
            .iter()
            .any(|other| other.overlaps(&Address { addr, prefix: 16 }))
    });
    let set = |key: &str, value: serde_json::Value| {
        let change = Change::EditJson {
            file: host.daemon_json_path(),
            pointer: format!("/{key}"),
            to: Some(value.to_string()),
            rejected: false,
        };
        Step::new(host, change)
    };

    let mut steps = vec![set("bip", json!(format!("172.{}.0.1/16", free.next()?)))];
    // Otherwise the next bridge would take the subnet that docker0 gives up.
    let pools = option(POOLS).and_then(|pools| pools.as_array());
    if let Some(mut pools) = pools.cloned() {
        let mut is_changed = false;
        for pool in &mut pools {
            if pool["base"].as_str()?.starts_with("10.") {
                let size = pool["size"].as_u64()?.max(24);
                *pool = json!({"base": format!("172.{}.0.0/16", free.next()?), "size": size});
                is_changed = true;
            }
        }
        steps.extend(is_changed.then(|| set(POOLS, pools.into())));
    }
    Some(steps)
}
