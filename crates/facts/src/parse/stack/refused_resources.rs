//! The networks, volumes, secrets and configs that `docker stack deploy` refuses although they match its schema.

use super::Declaration;
use super::values::{is_redacted, is_true, is_valid_name};
use super::yaml::Yaml;
use crate::compose::stack::{Kind, Refused, WithLine};
use crate::system::host::Address;

/// The drivers whose networks exist on only one node.
const LOCAL_DRIVERS: [&str; 3] = ["bridge", "macvlan", "ipvlan"];
/// The first major version of the engine that refuses a subnet such as `10.0.1.1/24`.
const STRICT_SUBNETS_SINCE: u32 = 25;

/// Docker checks the key and the names of a resource even if no service uses it.
pub(super) fn check_names(resource: &Declaration<'_>) -> Option<Refused> {
    let path = [resource.section, resource.key];
    let is_valid_key = resource
        .key
        .chars()
        .all(|char| char.is_ascii_alphanumeric() || "-_.".contains(char));
    // Docker restricts the keys of volumes, secrets and configs, but not those of networks.
    if !is_valid_key && resource.kind != Kind::Network {
        let problem =
            "may have only letters, digits, -, _ and . in its key; variables work only in values";
        return Some(Refused::at_path(resource.line, &path, problem));
    }

    let name = resource.yaml.text_of("name")?;
    let external_name = resource.yaml.get("external")?.located_text_of("name")?;
    // An empty name counts as not set, so it conflicts with nothing.
    if name.is_empty() || external_name.value.is_empty() {
        return None;
    }
    let problem = "has both name and external.name: use name with external: true";
    Some(Refused::at_path(external_name.line, &path, problem))
}

/// Refuses an external volume that has a driver, driver options or labels. Only a volume that docker creates may have them.
pub(super) fn check_external_volume(key: &str, yaml: &Yaml) -> Option<Refused> {
    if !is_external(yaml) {
        return None;
    }

    for option in ["driver", "driver_opts", "labels"] {
        if let Some(value) = yaml.get(option)
            && has_content(value)
        {
            let problem = format!("is set for an external volume: remove external or {option}");
            return Some(Refused::at_path(
                value.line,
                &["volumes", key, option],
                &problem,
            ));
        }
    }
    None
}

fn has_content(value: &Yaml) -> bool {
    value.text().is_some_and(|text| !text.is_empty())
        || !value.entries().is_empty()
        || !value.items().is_empty()
}

/// Whether a resource has `external: true`, or an `external` without a text, such as the older form `external: {name: x}`.
fn is_external(yaml: &Yaml) -> bool {
    yaml.get("external")
        .is_some_and(|external| external.text().is_none_or(is_true))
}

/// Checks a secret, a config, or a network that a service uses.
pub(super) fn check_resource(resource: &Declaration<'_>) -> Option<Refused> {
    let is_external = is_external(resource.yaml);
    match resource.kind {
        Kind::Network if is_external => check_external_network(resource),
        Kind::Network => check_network_driver(resource),
        Kind::Secret | Kind::Config if !is_external => check_secret_or_config_name(resource),
        Kind::Secret | Kind::Config | Kind::Volume => None,
    }
}

fn check_external_network(network: &Declaration<'_>) -> Option<Refused> {
    let name = network
        .yaml
        .text_of("name")
        .or_else(|| network.yaml.get("external")?.text_of("name"));
    if name.unwrap_or(network.key) != "ingress" {
        return None;
    }

    let message =
        "services cannot name the network ingress; publishing a port attaches them automatically";
    Some(Refused::new(
        network.line,
        &["networks", network.key],
        message,
    ))
}

fn check_network_driver(network: &Declaration<'_>) -> Option<Refused> {
    let Declaration { key, yaml, .. } = *network;
    let driver = yaml.located_text_of("driver")?;
    if !LOCAL_DRIVERS.contains(&driver.value.as_str()) {
        return None;
    }

    let name = yaml
        .text_of("name")
        .map_or_else(|| format!("STACK_{key}"), str::to_owned);
    let message = format!(
        "network {key} has the driver {}, but services need overlay; also remove {name} if an earlier \
         deployment created it",
        driver.value
    );
    Some(Refused::new(
        driver.line,
        &["networks", key, "driver"],
        message,
    ))
}

fn check_secret_or_config_name(resource: &Declaration<'_>) -> Option<Refused> {
    let name = resource
        .yaml
        .located_text_of("name")
        .unwrap_or(WithLine::new(resource.line, resource.key.to_owned()));
    let is_valid = name.value.len() <= 64 && is_valid_name(&name.value, &['-', '_', '.']);
    if is_valid || is_redacted(&name.value) {
        return None;
    }

    let message = format!(
        "the name of {} {:?} is refused: it may have at most 64 letters, digits, -, _ and .",
        resource.kind.as_str(),
        name.value
    );
    Some(Refused::new(
        name.line,
        &[resource.section, resource.key, "name"],
        message,
    ))
}

fn parse_subnets(network: &Yaml) -> Vec<WithLine<Address>> {
    let Some(ipam) = network.get("ipam") else {
        return Vec::new();
    };
    ipam.items_of("config")
        .iter()
        .filter_map(|pool| pool.get("subnet")?.parse_located())
        .collect()
}

/// The managers accept two networks with overlapping subnets, but give the subnet to only one of them.
pub(super) fn find_overlapping_subnets(networks: &[&Declaration<'_>]) -> Vec<Refused> {
    let mut faults = Vec::new();
    let mut allocated: Vec<(&str, Address)> = Vec::new();
    for network in networks.iter().filter(|network| !is_external(network.yaml)) {
        let key = network.key;
        for WithLine {
            line,
            value: subnet,
        } in parse_subnets(network.yaml)
        {
            if let Some((other, taken)) =
                allocated.iter().find(|(_, taken)| taken.overlaps(&subnet))
            {
                let message = format!(
                    "the subnet {}/{} of network {key} overlaps {}/{} of network {other}, so the tasks on one of them \
                     never start",
                    subnet.addr, subnet.prefix, taken.addr, taken.prefix
                );
                faults.push(Refused::new(line, &["networks", key, "ipam"], message));
            } else {
                allocated.push((key, subnet));
            }
        }
    }
    faults
}

/// Returns a message for each subnet such as `10.0.1.1/24`, with the first engine version that refuses it.
pub(super) fn find_subnets_with_host_bits(network: &Yaml) -> Vec<WithLine<(u32, String)>> {
    let mut faults = Vec::new();
    for subnet in parse_subnets(network) {
        let Address { addr, prefix } = subnet.value;
        let first = subnet.value.network();
        if addr != first {
            let message = format!("the subnet {addr}/{prefix} has to be {first}/{prefix}");
            faults.push(WithLine::new(subnet.line, (STRICT_SUBNETS_SINCE, message)));
        }
    }
    faults
}
