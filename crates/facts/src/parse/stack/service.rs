//! One service of a compose file.

use super::yaml::{Yaml, YamlValue};
use crate::host::Protocol;
use crate::service::Resources;
use crate::stack::{Ignored, Kind, LogServer, StackMount, StackPort, StackService, WithLine};
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::ops::RangeInclusive;

/// Options that `docker stack deploy` passes over, with or without a word.
const IGNORED: [&str; 19] = [
    "build",
    "cgroup_parent",
    "container_name",
    "depends_on",
    "devices",
    "domainname",
    "expose",
    "external_links",
    "ipc",
    "links",
    "mac_address",
    "network_mode",
    "pid",
    "privileged",
    "restart",
    "security_opt",
    "shm_size",
    "tmpfs",
    "userns_mode",
];

/// The most ports that a range is spelled out into; the rest is not checked.
const MAX_PORTS: usize = 4096;

pub(super) fn service(name: &str, line: u32, yaml: &Yaml) -> StackService {
    let text = |key: &str| at_text(yaml.get(key)?);
    let deploy = yaml.get("deploy");
    let within = |path: &[&str]| path.iter().try_fold(deploy?, |value, key| value.get(key));
    let number = |value: Option<&Yaml>, default: u64| {
        let found = value.and_then(|v| {
            Some(WithLine {
                line: v.line,
                value: v.text()?.parse().ok()?,
            })
        });
        found.unwrap_or(WithLine {
            line,
            value: default,
        })
    };
    let mounts: Vec<_> = yaml
        .get("volumes")
        .map(Yaml::items)
        .unwrap_or_default()
        .iter()
        .filter_map(mount)
        .collect();
    StackService {
        name: WithLine {
            line,
            value: name.to_owned(),
        },
        image: text("image").filter(|image| !image.value.is_empty()),
        hostname: text("hostname"),
        aliases: aliases(yaml),
        hosts: extra_hosts(yaml),
        labels: environment(within(&["labels"])),
        container_labels: environment(yaml.get("labels")),
        global: within(&["mode"]).and_then(Yaml::text) == Some("global"),
        replicas: number(within(&["replicas"]), 1),
        dnsrr: within(&["endpoint_mode"]).and_then(Yaml::text) == Some("dnsrr"),
        command: ["entrypoint", "command"]
            .iter()
            .filter_map(|key| yaml.get(key))
            .flat_map(words)
            .collect(),
        env: environment(yaml.get("environment")),
        env_files: yaml.get("env_file").map(texts).unwrap_or_default(),
        fixed_addresses: fixed_addresses(yaml),
        health_test: yaml
            .get("healthcheck")
            .and_then(|health| health.get("test"))
            .map(|test| WithLine {
                line: test.line,
                value: texts(test)
                    .into_iter()
                    .map(|word| word.value)
                    .collect::<Vec<_>>()
                    .join(" "),
            }),
        health_kind: yaml
            .get("healthcheck")
            .and_then(|health| at_text(health.get("test")?.items().first()?)),
        blank_ends: Vec::new(),
        literal: Vec::new(),
        always_restarts: always_restarts(yaml),
        log_server: log_server(yaml),
        quoted: yaml
            .get("environment")
            .map(Yaml::items)
            .unwrap_or_default()
            .iter()
            .filter_map(quoted)
            .collect(),
        sysctls: environment(yaml.get("sysctls"))
            .into_iter()
            .map(|(name, setting)| WithLine {
                line: setting.line,
                value: name,
            })
            .collect(),
        ulimits: environment(yaml.get("ulimits")).into_keys().collect(),
        ports: yaml
            .get("ports")
            .map(Yaml::items)
            .unwrap_or_default()
            .iter()
            .flat_map(ports)
            .collect(),
        constraints: within(&["placement", "constraints"])
            .map(Yaml::items)
            .unwrap_or_default()
            .iter()
            .filter_map(at_text)
            .collect(),
        max_replicas: number(within(&["placement", "max_replicas_per_node"]), 0),
        reserved: resources(within(&["resources", "reservations"]), line),
        limits: resources(within(&["resources", "limits"]), line),
        stop_grace: yaml
            .get("stop_grace_period")
            .and_then(Yaml::text)
            .and_then(duration),
        start_first: within(&["update_config", "order"])
            .filter(|order| order.text() == Some("start-first"))
            .map(|order| WithLine {
                line: order.line,
                value: (),
            }),
        uses: uses(yaml),
        secret_files: secret_files(yaml),
        open_secrets: open_secrets(yaml),
        decimal_modes: decimal_modes(yaml),
        ignored: ignored(yaml, &mounts),
        mounts: mounts.into_iter().map(|(mount, _)| mount).collect(),
    }
}

pub(super) fn is_true(text: &str) -> bool {
    matches!(
        text.to_ascii_lowercase().as_str(),
        "true" | "yes" | "on" | "y"
    )
}

pub(super) fn at_text(yaml: &Yaml) -> Option<WithLine<String>> {
    Some(WithLine {
        line: yaml.line,
        value: yaml.text()?.to_owned(),
    })
}

/// A text, or each of a list.
fn texts(yaml: &Yaml) -> Vec<WithLine<String>> {
    at_text(yaml)
        .into_iter()
        .chain(yaml.items().iter().filter_map(at_text))
        .collect()
}

/// Adds the variables of an `env_file`; those under `environment` and of files that were added before stay.
pub(super) fn add_env_file(service: &mut StackService, file: &WithLine<String>, text: &str) {
    let text = text.trim_start_matches('\u{feff}');
    for entry in text
        .lines()
        .map(str::trim_start)
        .filter(|line| !line.is_empty() && !line.starts_with('#'))
    {
        let (name, value) = entry.split_once('=').unwrap_or((entry, ""));
        let name = name.trim();
        if has_quotes(value) && !service.env.contains_key(name) {
            service.quoted.push(WithLine {
                line: file.line,
                value: name.to_owned(),
            });
        }
        if value.ends_with([' ', '\t'])
            && !value.trim().is_empty()
            && !service.env.contains_key(name)
        {
            service.blank_ends.push(WithLine {
                line: file.line,
                value: name.to_owned(),
            });
        }
        if (value.contains(" #") || value.contains("${"))
            && !has_quotes(value)
            && !service.env.contains_key(name)
        {
            service.literal.push(WithLine {
                line: file.line,
                value: name.to_owned(),
            });
        }
        let value = WithLine {
            line: file.line,
            value: value.to_owned(),
        };
        service.env.entry(name.to_owned()).or_insert(value);
    }
}

/// The variable of an entry such as `NAME="value"`, whose quotes belong to the value.
fn quoted(entry: &Yaml) -> Option<WithLine<String>> {
    let (name, value) = entry.text()?.split_once('=')?;
    has_quotes(value).then(|| WithLine {
        line: entry.line,
        value: name.to_owned(),
    })
}

fn has_quotes(value: &str) -> bool {
    value.len() > 1
        && ['"', '\'']
            .iter()
            .any(|quote| value.starts_with(*quote) && value.ends_with(*quote))
}

/// The words of a command, be it a list or a line, which docker splits as a shell does.
fn words(yaml: &Yaml) -> Vec<String> {
    let line = yaml.text().unwrap_or_default();
    let line =
        shlex::split(line).unwrap_or_else(|| line.split_whitespace().map(str::to_owned).collect());
    line.into_iter()
        .chain(
            yaml.items()
                .iter()
                .filter_map(Yaml::text)
                .map(str::to_owned),
        )
        .collect()
}

/// A mapping, or a list of `NAME=value`.
fn environment(yaml: Option<&Yaml>) -> BTreeMap<String, WithLine<String>> {
    let Some(yaml) = yaml else {
        return BTreeMap::new();
    };
    let pairs = yaml.entries().iter().map(|(name, line, value)| {
        (
            name.clone(),
            WithLine {
                line: *line,
                value: value.text().unwrap_or_default().to_owned(),
            },
        )
    });
    let listed = yaml.items().iter().filter_map(|item| {
        let text = item.text()?;
        let (name, value) = text.split_once('=').unwrap_or((text, ""));
        Some((
            name.to_owned(),
            WithLine {
                line: item.line,
                value: value.to_owned(),
            },
        ))
    });
    pairs.chain(listed).collect()
}

/// One entry of `ports`, which may be a range.
pub(super) fn ports(yaml: &Yaml) -> Vec<WithLine<StackPort>> {
    let at = |value: StackPort| WithLine {
        line: yaml.line,
        value,
    };
    if let YamlValue::Map(_) = yaml.kind {
        let port = |key: &str| {
            yaml.get(key)
                .and_then(Yaml::text)
                .and_then(|text| text.parse().ok())
        };
        let Some(target) = port("target") else {
            return Vec::new();
        };
        let text = |key: &str| yaml.get(key).and_then(Yaml::text);
        return vec![at(StackPort {
            published: port("published"),
            target,
            protocol: protocol(text("protocol").unwrap_or("tcp")),
            ingress: text("mode") != Some("host"),
        })];
    }
    let Some(text) = yaml.text() else {
        return Vec::new();
    };
    let (text, kind) = text.split_once('/').unwrap_or((text, "tcp"));
    let (outside, inside) = text.rsplit_once(':').unwrap_or(("", text));
    // An address before the port must be valid, although swarm ignores it.
    let (address, outside) = outside.rsplit_once(':').unwrap_or(("", outside));
    let is_address =
        address.is_empty() || address.trim_matches(['[', ']']).parse::<IpAddr>().is_ok();
    if !is_address
        || !matches!(
            kind.to_ascii_lowercase().as_str(),
            "" | "tcp" | "udp" | "sctp"
        )
    {
        return Vec::new();
    }
    let Some(inside) = range(inside) else {
        return Vec::new();
    };
    let pairs: Vec<_> = match range(outside) {
        None if outside.is_empty() => inside
            .map(|target| (None, target))
            .take(MAX_PORTS)
            .collect(),
        // With one port inside, each port outside leads to it.
        Some(outside) if outside.len() == inside.len() || inside.len() == 1 => outside
            .map(Some)
            .zip(inside.cycle())
            .take(MAX_PORTS)
            .collect(),
        _ => return Vec::new(),
    };
    let one = |(published, target)| StackPort {
        published,
        target,
        protocol: protocol(kind),
        ingress: true,
    };
    pairs.into_iter().map(one).map(at).collect()
}

fn protocol(text: &str) -> Option<Protocol> {
    match text.to_ascii_lowercase().as_str() {
        "udp" => Some(Protocol::Udp),
        "sctp" => None,
        _ => Some(Protocol::Tcp),
    }
}

fn range(text: &str) -> Option<RangeInclusive<u16>> {
    let (first, last) = text.split_once('-').unwrap_or((text, text));
    let (first, last): (u16, u16) = (first.parse().ok()?, last.parse().ok()?);
    (first <= last).then_some(first..=last)
}

/// One entry of `volumes`, with the options after it.
pub(super) fn mount(yaml: &Yaml) -> Option<(WithLine<StackMount>, String)> {
    let (mount, options) = if let YamlValue::Map(_) = yaml.kind {
        let text = |key: &str| {
            yaml.get(key)
                .and_then(Yaml::text)
                .unwrap_or_default()
                .to_owned()
        };
        let bind = text("type") == "bind";
        (
            StackMount {
                source: text("source"),
                target: text("target"),
                bind,
            },
            String::new(),
        )
    } else {
        let text = yaml.text()?;
        let mut parts = text.splitn(3, ':');
        let (first, target) = (parts.next()?, parts.next());
        let options = parts.next().unwrap_or_default().to_owned();
        let source = if target.is_some() { first } else { "" };
        let bind = source.starts_with(['/', '.', '~']);
        let target = target.unwrap_or(first).to_owned();
        (
            StackMount {
                source: source.to_owned(),
                target,
                bind,
            },
            options,
        )
    };
    let line = yaml.get("source").map_or(yaml.line, |source| source.line);
    Some((WithLine { line, value: mount }, options))
}

pub(super) fn resources(yaml: Option<&Yaml>, line: u32) -> WithLine<Resources> {
    let Some(yaml) = yaml else {
        return WithLine {
            line,
            value: Resources::default(),
        };
    };
    let text = |key: &str| yaml.get(key).and_then(Yaml::text);
    let value = Resources {
        nano_cpus: text("cpus")
            .and_then(|text| text.parse::<f64>().ok())
            .map_or(0, |cpus| (cpus * 1e9) as i64),
        memory_bytes: text("memory").and_then(size).unwrap_or(0),
    };
    WithLine {
        line: yaml.line,
        value,
    }
}

/// Whole seconds of `1m30s`, `10s`, `500ms`.
fn duration(text: &str) -> Option<u64> {
    let mut seconds = 0.0;
    let mut rest = text;
    while !rest.is_empty() {
        let unit = rest.trim_start_matches(|char: char| char.is_ascii_digit() || char == '.');
        let number: f64 = rest[..rest.len() - unit.len()].parse().ok()?;
        let name = unit.len() - unit.trim_start_matches(char::is_alphabetic).len();
        let factor = match &unit[..name] {
            "h" => 3600.0,
            "m" => 60.0,
            "s" => 1.0,
            "ms" => 0.001,
            _ => 0.0,
        };
        seconds += number * factor;
        rest = &unit[name..];
    }
    Some(seconds as u64)
}

/// Bytes of `512M`, `2gb`, `1.5 GiB`, `1073741824`. Docker refuses `512Mi`.
pub(super) fn size(text: &str) -> Option<i64> {
    let number = text.trim_end_matches(|char: char| char.is_ascii_alphabetic());
    let shift = match text[number.len()..].to_ascii_lowercase().as_str() {
        "" | "b" => 0,
        "k" | "kb" | "kib" => 10,
        "m" | "mb" | "mib" => 20,
        "g" | "gb" | "gib" => 30,
        "t" | "tb" | "tib" => 40,
        "p" | "pb" | "pib" => 50,
        _ => return None,
    };
    let number: f64 = number.strip_suffix(' ').unwrap_or(number).parse().ok()?;
    (number >= 0.0).then(|| (number * 2_f64.powi(shift)) as i64)
}

/// The networks, secrets, configs and volumes that a service names.
fn uses(yaml: &Yaml) -> Vec<(Kind, WithLine<String>)> {
    let mut uses = Vec::new();
    for (key, kind) in [
        ("networks", Kind::Network),
        ("secrets", Kind::Secret),
        ("configs", Kind::Config),
    ] {
        let Some(value) = yaml.get(key) else { continue };
        for (name, line, _) in value.entries() {
            uses.push((
                kind,
                WithLine {
                    line: *line,
                    value: name.clone(),
                },
            ));
        }
        for item in value.items() {
            let name = item
                .text()
                .or_else(|| item.get("source").and_then(Yaml::text));
            if let Some(name) = name {
                uses.push((
                    kind,
                    WithLine {
                        line: item.line,
                        value: name.to_owned(),
                    },
                ));
            }
        }
    }
    uses
}

/// Where a secret or config is in the container: its target, else its source, which the short form has alone.
pub(super) fn target(item: &Yaml) -> &Yaml {
    item.get("target")
        .or_else(|| item.get("source"))
        .unwrap_or(item)
}

/// The names of the files in `/run/secrets`: of secrets by key or `target`, and of configs with a target there.
fn secret_files(yaml: &Yaml) -> Vec<String> {
    let items = |key: &str| yaml.get(key).map(Yaml::items).unwrap_or_default().iter();
    let target = |item: &Yaml| target(item).text().map(str::to_owned);
    let in_folder = |path: String| match path.strip_prefix("/run/secrets/") {
        Some(name) => Some(name.to_owned()),
        None => (!path.starts_with('/')).then_some(path),
    };
    let configs = items("configs")
        .filter_map(target)
        .filter(|path| path.starts_with('/'));
    items("secrets")
        .filter_map(target)
        .chain(configs)
        .filter_map(in_folder)
        .collect()
}

/// The names of secrets that the group or others may read; without a mode it is 0444.
fn open_secrets(yaml: &Yaml) -> Vec<WithLine<String>> {
    let is_open = |item: &&Yaml| match item.get("mode").and_then(Yaml::text) {
        Some(mode) => u32::from_str_radix(mode.trim_start_matches("0o"), 8)
            .is_ok_and(|mode| mode & 0o077 != 0),
        None => true,
    };
    let secrets = yaml
        .get("secrets")
        .map(Yaml::items)
        .unwrap_or_default()
        .iter();
    let name = |item: &Yaml| {
        Some(WithLine {
            line: item.line,
            value: target(item).text()?.to_owned(),
        })
    };
    secrets.filter(is_open).filter_map(name).collect()
}

/// Modes such as `400`: without a leading zero the number is decimal, and its digits were meant as octal ones.
fn decimal_modes(yaml: &Yaml) -> Vec<WithLine<u32>> {
    const MEANT: [u32; 13] = [
        400, 440, 444, 500, 550, 555, 600, 640, 644, 700, 750, 755, 777,
    ];
    let references = ["secrets", "configs"]
        .into_iter()
        .filter_map(|key| yaml.get(key))
        .flat_map(Yaml::items);
    let modes = references
        .filter_map(|reference| reference.get("mode"))
        .filter_map(|mode| {
            let text = mode.text().filter(|text| !text.starts_with('0'))?;
            Some(WithLine {
                line: mode.line,
                value: text.parse().ok().filter(|mode| MEANT.contains(mode))?,
            })
        });
    modes.collect()
}

/// `ipv4_address` and `ipv6_address` on its networks.
fn fixed_addresses(yaml: &Yaml) -> Vec<WithLine<String>> {
    let networks = yaml
        .get("networks")
        .map(Yaml::entries)
        .unwrap_or_default()
        .iter();
    let keys = |(_, _, network): &(String, u32, Yaml)| {
        ["ipv4_address", "ipv6_address"].map(|key| network.get(key).and_then(at_text))
    };
    networks.flat_map(keys).flatten().collect()
}

/// The names in `extra_hosts`: a mapping, or a list of `NAME:ADDRESS` or `NAME=ADDRESS`.
fn extra_hosts(yaml: &Yaml) -> Vec<String> {
    let Some(hosts) = yaml.get("extra_hosts") else {
        return Vec::new();
    };
    let listed = hosts.items().iter().filter_map(Yaml::text);
    let listed = listed
        .filter_map(|entry| entry.split([':', '=']).next())
        .map(str::to_owned);
    listed
        .chain(hosts.entries().iter().map(|(name, ..)| name.clone()))
        .collect()
}

/// The server in an option of the log driver such as `gelf-address: udp://HOST:PORT`.
fn log_server(yaml: &Yaml) -> Option<WithLine<LogServer>> {
    let options = yaml.get("logging")?.get("options")?.entries().iter();
    let mut servers = options
        .filter(|(key, ..)| key.ends_with("-address") || key == "splunk-url" || key == "loki-url");
    servers.find_map(|(_, line, address)| {
        let address = address.text()?;
        let (scheme, rest) = address.split_once("://").unwrap_or(("", address));
        let mut parts = rest.split('/').next()?.split(':');
        let host = parts
            .next()
            .filter(|host| !host.is_empty() && !scheme.starts_with("unix"))?;
        let port = parts.next().and_then(|port| port.parse().ok());
        Some(WithLine {
            line: *line,
            value: LogServer {
                host: host.to_owned(),
                port,
            },
        })
    })
}

/// Options that docker used only from a later major version on.
fn ignored_before(yaml: &Yaml) -> Vec<WithLine<Ignored>> {
    let keys = ["cap_add", "cap_drop", "ulimits"];
    let keys = yaml
        .entries()
        .iter()
        .filter(|(key, ..)| keys.contains(&key.as_str()));
    let keys = keys.map(|(key, line, _)| (20, *line, key.clone()));
    let hosts = yaml
        .get("extra_hosts")
        .map(Yaml::items)
        .unwrap_or_default()
        .iter();
    let hosts = hosts.filter_map(|entry| {
        let text = entry.text()?;
        let name = text.split([':', '=']).next()?;
        text.get(name.len()..)?
            .starts_with('=')
            .then(|| (26, entry.line, format!("{text} of extra_hosts")))
    });
    let all = keys.chain(hosts);
    all.map(|(version, line, option)| WithLine {
        line,
        value: Ignored::Before { version, option },
    })
    .collect()
}

/// The aliases on all its networks.
fn aliases(yaml: &Yaml) -> Vec<String> {
    let networks = yaml
        .get("networks")
        .map(Yaml::entries)
        .unwrap_or_default()
        .iter();
    let aliases = networks
        .filter_map(|(_, _, network)| network.get("aliases"))
        .flat_map(Yaml::items);
    aliases.filter_map(Yaml::text).map(str::to_owned).collect()
}

/// Addresses before published ports, as in `127.0.0.1:8080:80`.
fn host_addresses(yaml: &Yaml) -> Vec<WithLine<Ignored>> {
    let items = yaml
        .get("ports")
        .map(Yaml::items)
        .unwrap_or_default()
        .iter();
    let address = |item: &Yaml| {
        let (outside, _) = item.text()?.rsplit_once(':')?;
        let (address, port) = outside.rsplit_once(':')?;
        let address = address.trim_matches(['[', ']']);
        let is_wild = matches!(address, "" | "0.0.0.0" | "::");
        let value = Ignored::HostAddress {
            address: address.to_owned(),
            port: port.to_owned(),
        };
        (!is_wild).then_some(WithLine {
            line: item.line,
            value,
        })
    };
    items.filter_map(address).collect()
}

fn ignored(yaml: &Yaml, mounts: &[(WithLine<StackMount>, String)]) -> Vec<WithLine<Ignored>> {
    // `restart` counts where `deploy.restart_policy` is missing, and only as a reason to restart.
    let counts = |key: &str, value: &Yaml| match key {
        "restart" => value.text().is_none_or(|text| text != "no"),
        "privileged" => value.text().is_some_and(|text| !is_true(text)),
        _ => false,
    };
    let known = yaml.entries().iter();
    let known =
        known.filter(|(key, _, value)| IGNORED.contains(&key.as_str()) && !counts(key, value));
    let shared = |value: &Yaml| value.text().is_some_and(|mode| mode.contains(':'));
    let name = |key: &String, value: &Yaml| match key.as_str() {
        "network_mode" if shared(value) => Ignored::SharedNetworkMode,
        _ => Ignored::Key(key.clone()),
    };
    let mut ignored: Vec<_> = known
        .map(|(key, line, value)| WithLine {
            line: *line,
            value: name(key, value),
        })
        .collect();
    let fixed = fixed_addresses(yaml).into_iter();
    ignored.extend(fixed.map(|WithLine { line, value }| WithLine {
        line,
        value: Ignored::FixedAddress(value),
    }));
    ignored.extend(host_addresses(yaml));
    ignored.extend(ignored_before(yaml));
    let hosts = yaml
        .get("extra_hosts")
        .map(Yaml::items)
        .unwrap_or_default()
        .iter()
        .filter_map(at_text);
    let bare =
        hosts.filter(|entry| !entry.value.is_empty() && !entry.value.contains([':', '=', '*']));
    ignored.extend(bare.map(|WithLine { line, value }| WithLine {
        line,
        value: Ignored::BareHost(value),
    }));
    for (mount, options) in mounts {
        if options.split(',').any(|option| matches!(option, "z" | "Z")) {
            ignored.push(WithLine {
                line: mount.line,
                value: Ignored::Label,
            });
        }
    }
    ignored
}

fn always_restarts(yaml: &Yaml) -> bool {
    let deploy = |key: &str| yaml.get("deploy")?.get(key);
    if deploy("mode")
        .and_then(Yaml::text)
        .is_some_and(|mode| mode.ends_with("-job"))
    {
        return false;
    }
    // A policy of any kind shows that the author has thought about it: one with a delay is a common way to repeat a job.
    deploy("restart_policy").is_none()
        && yaml
            .get("restart")
            .and_then(Yaml::text)
            .is_none_or(|policy| !policy.starts_with("on-failure"))
}

#[cfg(test)]
mod tests {
    use super::{range, size};

    #[test]
    fn reads_sizes_and_ranges() {
        assert_eq!(size("512M"), Some(512 << 20));
        assert_eq!(size("2gb"), Some(2 << 30));
        assert_eq!(size("1t"), Some(1 << 40));
        assert_eq!(size("x"), None);
        assert_eq!(size("512Mi"), None);
        assert_eq!(range("80-82"), Some(80..=82));
        assert_eq!(range("1-65535"), Some(1..=65535));
        assert_eq!(range("9-8"), None);
    }
}
