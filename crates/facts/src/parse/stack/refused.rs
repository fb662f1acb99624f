//! What `docker stack deploy` refuses of a file that its schema accepts: the client while it converts the file, or the
//! managers when a service, network, secret or config is created.

use super::refused_at;
use super::service::{at_text, is_true, mount, ports, resources, target};
use super::yaml::{Yaml, YamlValue};
use crate::host::Address;
use crate::stack::{Kind, Refused, WithLine, is_image_reference};
use std::collections::BTreeSet;

/// The least memory of a task, in bytes.
const MIN_MEMORY: i64 = 4 << 20;
/// The least share of a processor, in billionths.
const MIN_CPU: i64 = 1_000_000;
/// Drivers whose networks are on one node.
const LOCAL_DRIVERS: [&str; 3] = ["bridge", "macvlan", "ipvlan"];

/// What is refused of a service.
pub(super) fn of_service(name: &str, line: u32, yaml: &Yaml) -> Vec<Refused> {
    if !matches!(yaml.kind, YamlValue::Map(_)) {
        return Vec::new();
    }
    let path = |keys: &[&str]| path(&[&["services", name], keys].concat());
    // With one level of indentation too many, a key of the top is a service.
    if ["networks", "volumes", "secrets", "configs"].contains(&name) && yaml.get("image").is_none()
    {
        let what = format!("the key {name} is indented below services, which makes it a service");
        return vec![Refused {
            line,
            path: path(&[]),
            what,
        }];
    }
    let mut faults = Vec::new();
    if !is_name(name, &['-', '_']) {
        let what = format!(
            "the name of service {name:?} is not a DNS name: it may have only letters, digits, - and _, and ends with a letter \
             or digit"
        );
        faults.push(Refused {
            line,
            path: path(&[]),
            what,
        });
    }
    let image = yaml.get("image").and_then(at_text).unwrap_or(WithLine {
        line,
        value: String::new(),
    });
    if image.value.is_empty() {
        let what = format!("service {name} has no image");
        faults.push(Refused {
            line: image.line,
            path: path(&["image"]),
            what,
        });
    } else if !is_image_reference(&image.value) {
        let lower = image.value.to_lowercase();
        let problem = if lower != image.value && is_image_reference(&lower) {
            format!(
                "is {:?}, but image names must be lower case: {lower}",
                image.value
            )
        } else if image.value.contains('\r') {
            "has a carriage return; a variable was probably loaded from a file with CRLF".to_owned()
        } else {
            format!("is {:?}, which is not a valid image reference", image.value)
        };
        faults.push(refused_at(image.line, path(&["image"]), &problem));
    }
    for key in ["entrypoint", "command"] {
        let Some(command) = yaml.get(key).and_then(at_text) else {
            continue;
        };
        if !command.value.contains("***") && shlex::split(&command.value).is_none() {
            let problem = "has an unclosed quote or ends with a backslash";
            faults.push(refused_at(command.line, path(&[key]), problem));
        }
    }
    faults.extend(of_ports(name, yaml));
    faults.extend(twice(name, yaml));
    faults.extend(of_mounts(name, yaml));
    faults.extend(of_deploy(name, yaml));
    faults.extend(of_logging(name, yaml));
    let health = yaml.get("healthcheck");
    let disabled = health
        .and_then(|health| health.get("disable"))
        .filter(|it| it.text() == Some("true"));
    if let Some(disabled) = disabled
        && health.is_some_and(|health| health.get("test").is_some())
    {
        faults.push(refused_at(
            disabled.line,
            path(&["healthcheck"]),
            "has both test and disable",
        ));
    }
    faults
}

fn of_ports(name: &str, yaml: &Yaml) -> Vec<Refused> {
    let path = |number: usize| path(&["services", name, "ports", &number.to_string()]);
    let mut faults = Vec::new();
    let items = yaml.get("ports").map(Yaml::items).unwrap_or_default();
    let mut published = BTreeSet::new();
    for (number, port) in items.iter().enumerate() {
        let text = port.text().unwrap_or_default();
        let found = ports(port);
        // What held a secret cannot be judged.
        if !text.contains("***") && found.is_empty() {
            faults.push(refused_at(
                port.line,
                path(number),
                &format!("is not a port: {text:?}"),
            ));
        }
        if !text.is_empty()
            && items
                .iter()
                .take(number)
                .any(|other| other.text() == Some(text))
        {
            faults.push(refused_at(
                port.line,
                path(number),
                &format!("repeats {text:?}"),
            ));
            continue;
        }
        for port in found {
            let Some(outside) = port.value.published.filter(|outside| *outside > 0) else {
                continue;
            };
            if !published.insert((outside, port.value.protocol)) {
                let what = format!("service {name} publishes port {outside} twice");
                faults.push(Refused {
                    line: port.line,
                    path: path(number),
                    what,
                });
                break;
            }
        }
    }
    faults
}

/// Two mounts, secrets or configs at one place in the container.
fn twice(name: &str, yaml: &Yaml) -> Vec<Refused> {
    let items = |key: &str| yaml.get(key).map(Yaml::items).unwrap_or_default().iter();
    let target = |item: &Yaml| at_text(target(item));
    let mounts: Vec<WithLine<String>> = items("volumes")
        .filter_map(mount)
        .map(|(mount, _)| WithLine {
            line: mount.line,
            value: mount.value.target,
        })
        .collect();
    let lists = [
        ("volumes", mounts),
        ("secrets", items("secrets").filter_map(target).collect()),
        ("configs", items("configs").filter_map(target).collect()),
    ];
    let repeated = |(key, targets): (&str, Vec<WithLine<String>>)| {
        let (_, found) = targets.iter().enumerate().find(|(at, target)| {
            !target.value.is_empty()
                && targets
                    .iter()
                    .take(*at)
                    .any(|other| other.value == target.value)
        })?;
        let problem = format!("has two entries with the target {}", found.value);
        Some(refused_at(
            found.line,
            path(&["services", name, key]),
            &problem,
        ))
    };
    lists.into_iter().filter_map(repeated).collect()
}

/// Mounts that docker cannot convert, or that no node accepts.
fn of_mounts(name: &str, yaml: &Yaml) -> Vec<Refused> {
    let items = yaml
        .get("volumes")
        .map(Yaml::items)
        .unwrap_or_default()
        .iter()
        .enumerate();
    let refuse = |(number, item): (usize, &Yaml)| {
        let path = path(&["services", name, "volumes", &number.to_string()]);
        if let Some(problem) = item.text().and_then(of_short_mount) {
            return Some(refused_at(item.line, path, &problem));
        }
        let kind = item.get("type").and_then(at_text);
        let (WithLine { value: mount, .. }, _) = mount(item)?;
        let has = |key: &str| item.get(key).is_some_and(|options| !options.is_null());
        let known = ["volume", "bind", "tmpfs", "npipe", "cluster", "image"];
        let problem = match kind.as_ref().map(|kind| kind.value.as_str()) {
            Some(kind) if !known.contains(&kind) => {
                format!(
                    "has the type {kind:?}, but must be volume, bind or tmpfs; a network file system is an option of a \
                     volume"
                )
            }
            Some("bind") if mount.source.is_empty() => "has the type bind and no source".to_owned(),
            Some("tmpfs") if !mount.source.is_empty() => {
                "has the type tmpfs, which takes no source".to_owned()
            }
            Some(kind)
                if ["bind", "volume", "tmpfs"]
                    .iter()
                    .any(|key| *key != kind && has(key)) =>
            {
                format!("has the type {kind} and options of another type")
            }
            // A path of Windows has a colon, which separates source and target elsewhere.
            _ if mount.target.starts_with('/') || mount.target.contains(['\\', '*']) => {
                return None;
            }
            _ => format!(
                "has the target {:?}, which is not an absolute path",
                mount.target
            ),
        };
        // A source without a value comes from a variable, which may not be set.
        let line = if mount.source.is_empty() {
            item.get("source").map_or(item.line, |source| source.line)
        } else {
            item.line
        };
        Some(refused_at(line, path, &problem))
    };
    items.filter_map(refuse).collect()
}

/// Why docker cannot split a mount into `SOURCE:TARGET:OPTIONS`.
fn of_short_mount(text: &str) -> Option<String> {
    // A single letter is a drive of Windows, and its colon separates nothing.
    let is_drive = |part: &str| matches!(part.as_bytes(), [letter] if letter.is_ascii_alphabetic());
    let mut parts = text.split(':');
    let last = parts.next_back();
    let parts: Vec<&str> = parts.filter(|part| !is_drive(part)).chain(last).collect();
    let ends_with_drive = text
        .strip_suffix(':')
        .and_then(|rest| rest.rsplit(':').next())
        .is_some_and(is_drive);
    if parts.len() > 3 {
        return Some(format!(
            "is {text:?}, which has too many colons; separate options with commas"
        ));
    }
    (parts.contains(&"") && !ends_with_drive)
        .then(|| format!("is {text:?}, which has an empty source, target or option"))
}

/// What is refused of the names of a network, volume, secret or config, even if no service uses it.
pub(super) fn of_names(section: &str, key: &str, line: u32, yaml: &Yaml) -> Option<Refused> {
    let is_valid = key
        .chars()
        .all(|char| char.is_ascii_alphanumeric() || "-_.".contains(char));
    if !is_valid && section != "networks" {
        let problem =
            "may have only letters, digits, -, _ and . in its key; variables work only in values";
        return Some(refused_at(line, path(&[section, key]), problem));
    }
    let name = |yaml: &Yaml| {
        yaml.get("name")
            .and_then(at_text)
            .filter(|name| !name.value.is_empty())
    };
    let external = name(yaml).and(yaml.get("external").and_then(name))?;
    let problem = "has both name and external.name: use name with external: true";
    Some(refused_at(external.line, path(&[section, key]), problem))
}

/// An external volume with options, which only a volume that docker creates has.
pub(super) fn of_volume(key: &str, yaml: &Yaml) -> Option<Refused> {
    let mut options = ["driver", "driver_opts", "labels"].into_iter();
    let is_set = |value: &Yaml| {
        value.text().is_some_and(|text| !text.is_empty())
            || !value.entries().is_empty()
            || !value.items().is_empty()
    };
    if !is_external(yaml) {
        return None;
    }
    let option = options.find(|option| yaml.get(option).is_some_and(is_set))?;
    let line = yaml.get(option)?.line;
    let problem = format!("is set for an external volume: remove external or {option}");
    Some(refused_at(line, path(&["volumes", key, option]), &problem))
}

/// Log drivers of the engine, without those that keep files, and the prefix of their options.
const SENDING_DRIVERS: [(&str, &str); 7] = [
    ("awslogs", "awslogs-"),
    ("fluentd", "fluentd-"),
    ("gcplogs", "gcp-"),
    ("gelf", "gelf-"),
    ("journald", "journald-"),
    ("splunk", "splunk-"),
    ("syslog", "syslog-"),
];

/// Options of another log driver, with which no node starts a task (moby `daemon/logger`, `ValidateLogOpt` of each driver).
fn of_logging(name: &str, yaml: &Yaml) -> Vec<Refused> {
    let logging = yaml.get("logging");
    let Some(driver) = logging
        .and_then(|logging| logging.get("driver"))
        .and_then(Yaml::text)
    else {
        return Vec::new();
    };
    let sends = SENDING_DRIVERS.iter().any(|(known, _)| *known == driver);
    if !sends && !matches!(driver, "json-file" | "local") {
        return Vec::new();
    }
    let is_foreign = |option: &str| {
        let of_files = matches!(option, "max-size" | "max-file" | "compress");
        let of = SENDING_DRIVERS
            .iter()
            .find(|(_, prefix)| option.starts_with(prefix));
        (of_files && sends) || of.is_some_and(|(other, _)| *other != driver)
    };
    let options = logging
        .and_then(|logging| logging.get("options"))
        .map(Yaml::entries)
        .unwrap_or_default();
    let foreign = options.iter().filter(|(option, ..)| is_foreign(option));
    let refused = foreign.map(|(option, line, _)| {
        let problem = format!("is not an option of the log driver {driver}, so no task can start");
        refused_at(
            *line,
            path(&["services", name, "logging", "options", option]),
            &problem,
        )
    });
    refused.collect()
}

fn of_deploy(name: &str, yaml: &Yaml) -> Vec<Refused> {
    let Some(deploy) = yaml.get("deploy") else {
        return Vec::new();
    };
    let within = |path: &[&str]| path.iter().try_fold(deploy, |value, key| value.get(key));
    let text = |path: &[&str]| within(path).and_then(at_text);
    let mut faults = Vec::new();
    let mut refuse = |line: u32, keys: &[&str], problem: &str| {
        let path = path(&[&["services", name, "deploy"], keys].concat());
        faults.push(refused_at(line, path, problem));
    };
    if let Some(mode) = text(&["mode"]) {
        let known = ["", "replicated", "global", "replicated-job", "global-job"];
        if !known.contains(&mode.value.as_str()) {
            let problem = format!("is {:?}, but must be replicated or global", mode.value);
            refuse(mode.line, &["mode"], &problem);
        }
        if let Some(replicas) = within(&["replicas"])
            && mode.value.starts_with("global")
        {
            refuse(
                replicas.line,
                &["replicas"],
                "is set, but a global service has none",
            );
        }
    }
    if let Some(mode) = text(&["endpoint_mode"]) {
        let known = ["", "vip", "dnsrr"];
        if !known.contains(&mode.value.to_ascii_lowercase().as_str()) {
            refuse(
                mode.line,
                &["endpoint_mode"],
                &format!("is {:?}, but must be vip or dnsrr", mode.value),
            );
        }
    }
    if let Some(config) = within(&["update_config"])
        && text(&["mode"]).is_some_and(|mode| mode.value.ends_with("-job"))
    {
        refuse(
            config.line,
            &["update_config"],
            "is set, and a job has none",
        );
    }
    if let Some(condition) = text(&["restart_policy", "condition"]) {
        let known = ["", "none", "on-failure", "any"];
        if !known.contains(&condition.value.as_str()) {
            let problem = format!(
                "is {:?}, but must be any, on-failure or none",
                condition.value
            );
            refuse(condition.line, &["restart_policy", "condition"], &problem);
        }
    }
    for config in ["update_config", "rollback_config"] {
        let known = ["", "pause", "continue", "rollback"];
        if let Some(action) =
            text(&[config, "failure_action"]).filter(|it| !known.contains(&it.value.as_str()))
        {
            let problem = format!(
                "is {:?}, but must be pause, continue or rollback",
                action.value
            );
            refuse(action.line, &[config, "failure_action"], &problem);
        }
        let ratio = text(&[config, "max_failure_ratio"]);
        if let Some(ratio) = ratio.filter(|it| {
            it.value
                .parse()
                .is_ok_and(|it: f64| !(0.0..=1.0).contains(&it))
        }) {
            let problem = format!("is {}, but must be 0 to 1, such as 0.2", ratio.value);
            refuse(ratio.line, &[config, "max_failure_ratio"], &problem);
        }
    }
    for kind in ["limits", "reservations"] {
        let Some(found) = within(&["resources", kind]) else {
            continue;
        };
        let asked = resources(Some(found), found.line).value;
        if (1..MIN_MEMORY).contains(&asked.memory_bytes) {
            let unit = if asked.memory_bytes < 1 << 20 {
                "; add a unit, such as 512M"
            } else {
                ""
            };
            let problem = format!(
                "is {} bytes, below the minimum of 4 MiB{unit}",
                asked.memory_bytes
            );
            let line = found.get("memory").map_or(found.line, |memory| memory.line);
            refuse(line, &["resources", kind, "memory"], &problem);
        }
        // The client also takes a fraction, such as 1/2.
        let is_number = |text: &str| {
            text.is_empty()
                || text.contains("***")
                || text.split('/').all(|part| part.parse::<f64>().is_ok())
        };
        if let Some(cpus) = found
            .get("cpus")
            .and_then(at_text)
            .filter(|cpus| !is_number(&cpus.value))
        {
            refuse(
                cpus.line,
                &["resources", kind, "cpus"],
                &format!("is {:?}, which is not a number such as 0.5", cpus.value),
            );
        }
        if (1..MIN_CPU).contains(&asked.nano_cpus) {
            let line = found.get("cpus").map_or(found.line, |cpus| cpus.line);
            refuse(line, &["resources", kind, "cpus"], "is below 0.001");
        }
    }
    for constraint in within(&["placement", "constraints"])
        .map(Yaml::items)
        .unwrap_or_default()
    {
        let Some(text) = constraint.text().filter(|text| !text.contains("***")) else {
            continue;
        };
        let value = text
            .split_once("==")
            .or_else(|| text.split_once("!="))
            .map(|(_, value)| value.trim());
        let problem = match value {
            None => format!("has {text:?}, which has neither == nor !="),
            Some("") => format!("has {text:?}, which has no value"),
            Some(value) if !value.chars().all(is_of_constraint) => {
                format!("has {text:?}, and swarm refuses the value {value}")
            }
            Some(_) => continue,
        };
        refuse(constraint.line, &["placement", "constraints"], &problem);
    }
    faults
}

/// What the value of a constraint may have (swarmkit `manager/constraint/constraint.go`). Quotes do not belong to it.
fn is_of_constraint(char: char) -> bool {
    char.is_ascii_alphanumeric() || char.is_ascii_whitespace() || r":-_.*()?+[]\^$|/".contains(char)
}

fn is_external(yaml: &Yaml) -> bool {
    yaml.get("external")
        .is_some_and(|external| external.text().is_none_or(is_true))
}

/// What is refused of a network, secret or config that a service uses.
pub(super) fn of_resource(kind: Kind, key: &str, line: u32, yaml: &Yaml) -> Option<Refused> {
    let name = yaml.get("name").and_then(at_text);
    if is_external(yaml) {
        let name = name.or_else(|| yaml.get("external")?.get("name").and_then(at_text));
        let own = name.map_or_else(|| key.to_owned(), |name| name.value);
        return (kind == Kind::Network && own == "ingress").then(|| Refused {
            line,
            path: path(&["networks", key]),
            what: "services cannot name the network ingress; publishing a port attaches them automatically"
                .to_owned(),
        });
    }
    match kind {
        Kind::Network => {
            let driver = yaml.get("driver").and_then(at_text)?;
            LOCAL_DRIVERS.contains(&driver.value.as_str()).then(|| Refused {
                line: driver.line,
                path: path(&["networks", key, "driver"]),
                what: format!(
                    "network {key} has the driver {}, but services need overlay; also remove {} if an earlier \
                     deployment created it",
                    driver.value,
                    name.map_or_else(|| format!("STACK_{key}"), |name| name.value)
                ),
            })
        }
        Kind::Secret | Kind::Config => {
            let own = name.unwrap_or(WithLine {
                line,
                value: key.to_owned(),
            });
            let fits = own.value.contains("***")
                || own.value.len() <= 64 && is_name(&own.value, &['-', '_', '.']);
            (!fits).then(|| Refused {
                line: own.line,
                path: path(&[if kind == Kind::Secret { "secrets" } else { "configs" }, key, "name"]),
                what: format!(
                    "the name of {} {:?} is refused: it may have at most 64 letters, digits, -, _ and .",
                    kind.as_str(),
                    own.value
                ),
            })
        }
        Kind::Volume => None,
    }
}

/// The subnets of a network, with their lines.
fn subnets(network: &Yaml) -> Vec<WithLine<Address>> {
    let config = network
        .get("ipam")
        .and_then(|ipam| ipam.get("config"))
        .map(Yaml::items)
        .unwrap_or_default();
    let subnets = config
        .iter()
        .filter_map(|config| config.get("subnet").and_then(at_text));
    subnets
        .filter_map(|subnet| {
            Some(WithLine {
                line: subnet.line,
                value: subnet.value.parse().ok()?,
            })
        })
        .collect()
}

/// Subnets of networks that the stack creates and that overlap: the managers accept both networks and give a subnet to one.
pub(super) fn overlaps(networks: &[(&str, &Yaml)]) -> Vec<Refused> {
    let mut faults = Vec::new();
    let mut met: Vec<(&str, Address)> = Vec::new();
    for (key, yaml) in networks.iter().filter(|(_, yaml)| !is_external(yaml)) {
        for WithLine {
            line,
            value: subnet,
        } in subnets(yaml)
        {
            let Some((other, taken)) = met.iter().find(|(_, met)| met.overlaps(&subnet)) else {
                met.push((key, subnet));
                continue;
            };
            let what = format!(
                "the subnet {}/{} of network {key} overlaps {}/{} of network {other}, so the tasks on one of them \
                 never start",
                subnet.addr, subnet.prefix, taken.addr, taken.prefix
            );
            faults.push(Refused {
                line,
                path: path(&["networks", key, "ipam"]),
                what,
            });
        }
    }
    faults
}

/// Subnets whose address is not the first one, such as `10.0.1.1/24`, which engines refuse from 25 on.
pub(super) fn not_first(network: &Yaml) -> Vec<WithLine<String>> {
    let wrong = subnets(network).into_iter().filter_map(
        |WithLine {
             line,
             value: subnet,
         }| {
            let (Address { addr, prefix }, first) = (subnet, subnet.network());
            let value = format!("the subnet {addr}/{prefix} has to be {first}/{prefix}");
            (first != addr).then_some(WithLine { line, value })
        },
    );
    wrong.collect()
}

/// Whether a name has only letters, digits and these characters, and ends with a letter or digit. What it begins with does not
/// matter: the name of the stack stands before it.
fn is_name(name: &str, others: &[char]) -> bool {
    name.ends_with(|last: char| last.is_ascii_alphanumeric())
        && name
            .chars()
            .all(|char| char.is_ascii_alphanumeric() || others.contains(&char))
}

fn path(keys: &[&str]) -> Vec<String> {
    keys.iter().map(|key| (*key).to_owned()).collect()
}
