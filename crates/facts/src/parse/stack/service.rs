//! Converts one service of a compose file.

use super::ignored::{dropped_values, find_ignored, fixed_addresses};
use super::values::{file_target, parse_duration, parse_mount, parse_ports, parse_resources};
use super::yaml::Yaml;
use crate::cluster::service::Resources;
use crate::compose::stack::{Kind, LogServer, StackService, WithLine};
use std::collections::BTreeMap;

pub(super) fn parse_service(name: &str, line: u32, yaml: &Yaml) -> StackService {
    // A missing section behaves like an empty one on the service's line.
    let missing = Yaml::null(line);
    let section = |keys: &[&str]| yaml.get_path(keys).unwrap_or(&missing);
    let deploy = section(&["deploy"]);
    let placement = section(&["deploy", "placement"]);
    let update_order = section(&["deploy", "update_config", "order"]);
    let health_test = yaml.get_path(&["healthcheck", "test"]);

    StackService {
        name: WithLine::new(line, name.to_owned()),
        image: yaml
            .located_text_of("image")
            .filter(|image| !image.value.is_empty()),
        hostname: yaml.located_text_of("hostname"),
        aliases: network_aliases(yaml),
        hosts: extra_host_names(yaml),
        labels: parse_assignments(deploy, "labels"),
        container_labels: parse_assignments(yaml, "labels"),
        global: deploy.text_of("mode") == Some("global"),
        replicas: deploy
            .get("replicas")
            .and_then(Yaml::parse_located)
            .unwrap_or(WithLine::new(line, 1)),
        dnsrr: deploy.text_of("endpoint_mode") == Some("dnsrr"),
        command: ["entrypoint", "command"]
            .iter()
            .filter_map(|key| yaml.get(key))
            .flat_map(command_words)
            .collect(),
        env: parse_assignments(yaml, "environment"),
        env_files: yaml.get("env_file").map(string_or_list).unwrap_or_default(),
        fixed_addresses: fixed_addresses(yaml),
        health_test: health_test.map(join_words),
        health_kind: health_test.and_then(|test| test.items().first()?.located_text()),
        // `add_env_file` fills the next two lists, which concern only the variables of an `env_file`.
        blank_ends: Vec::new(),
        literal: Vec::new(),
        always_restarts: always_restarts(yaml, deploy),
        log_server: find_log_server(yaml),
        quoted: yaml
            .items_of("environment")
            .iter()
            .filter_map(quoted_variable)
            .collect(),
        sysctls: parse_assignments(yaml, "sysctls")
            .into_iter()
            .map(|(name, setting)| WithLine::new(setting.line, name))
            .collect(),
        ulimits: parse_assignments(yaml, "ulimits").into_keys().collect(),
        ports: yaml
            .items_of("ports")
            .iter()
            .flat_map(parse_ports)
            .collect(),
        constraints: placement
            .items_of("constraints")
            .iter()
            .filter_map(Yaml::located_text)
            .collect(),
        max_replicas: placement
            .get("max_replicas_per_node")
            .and_then(Yaml::parse_located)
            .unwrap_or(WithLine::new(line, 0)),
        reserved: located_resources(section(&["deploy", "resources", "reservations"])),
        limits: located_resources(section(&["deploy", "resources", "limits"])),
        stop_grace: yaml.text_of("stop_grace_period").and_then(parse_duration),
        start_first: (update_order.text() == Some("start-first"))
            .then(|| WithLine::new(update_order.line, ())),
        uses: used_resources(yaml),
        config_paths: config_paths(yaml),
        config_targets: yaml
            .items_of("configs")
            .iter()
            .filter_map(|item| {
                Some((
                    item.text_of("source")?.to_owned(),
                    item.text_of("target")?.to_owned(),
                ))
            })
            .collect(),
        secret_files: secret_files(yaml),
        open_secrets: secrets_readable_by_others(yaml),
        decimal_modes: decimal_modes(yaml),
        ignored: find_ignored(yaml),
        dropped: dropped_values(yaml),
        mounts: yaml
            .items_of("volumes")
            .iter()
            .filter_map(parse_mount)
            .collect(),
    }
}

fn located_resources(yaml: &Yaml) -> WithLine<Resources> {
    WithLine::new(yaml.line, parse_resources(yaml))
}

pub(super) fn string_or_list(yaml: &Yaml) -> Vec<WithLine<String>> {
    match yaml.located_text() {
        Some(text) => vec![text],
        None => yaml.items().iter().filter_map(Yaml::located_text).collect(),
    }
}

fn join_words(yaml: &Yaml) -> WithLine<String> {
    let words: Vec<_> = string_or_list(yaml)
        .into_iter()
        .map(|word| word.value)
        .collect();
    WithLine::new(yaml.line, words.join(" "))
}

/// Adds those variables of an `env_file` that the service does not have yet. Of two equal names in the file, the last wins.
///
/// `file` is the entry of the compose file that names the `env_file`, and `text` is the content of the `env_file`.
pub(super) fn add_env_file(service: &mut StackService, file: &WithLine<String>, text: &str) {
    let lines = text
        .trim_start_matches('\u{feff}')
        .lines()
        .map(str::trim_start);
    let mut variables: Vec<(&str, &str)> = Vec::new();
    for entry in lines.filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let (name, value) = entry.split_once('=').unwrap_or((entry, ""));
        variables.push((name.trim(), value));
    }
    let last_values: BTreeMap<&str, &str> = variables.iter().copied().collect();

    // Go through the variables in the file's order, but give each its last value.
    for (name, _) in variables {
        let value = last_values[name];
        let name = WithLine::new(file.line, name.to_owned());
        if service.env.contains_key(&name.value) {
            continue;
        }

        // Unlike Compose, swarm keeps quotes, comments, references and trailing blanks as part of the value.
        let has_comment = value.contains(" #");
        let has_reference = value.contains("${");
        if has_quotes(value) {
            service.quoted.push(name.clone());
        } else if has_comment || has_reference {
            service.literal.push(name.clone());
        }
        if value.ends_with([' ', '\t']) && !value.trim().is_empty() {
            service.blank_ends.push(name.clone());
        }

        service
            .env
            .insert(name.value, WithLine::new(file.line, value.to_owned()));
    }
}

/// The name in a list entry such as `NAME="value"`, whose quotes become part of the value.
fn quoted_variable(entry: &Yaml) -> Option<WithLine<String>> {
    let (name, value) = entry.text()?.split_once('=')?;
    has_quotes(value).then(|| WithLine::new(entry.line, name.to_owned()))
}

fn has_quotes(value: &str) -> bool {
    value.len() > 1
        && ['"', '\'']
            .iter()
            .any(|quote| value.starts_with(*quote) && value.ends_with(*quote))
}

/// A command is a list of words, or a string that docker splits as a shell does.
pub(super) fn command_words(yaml: &Yaml) -> Vec<String> {
    match yaml.text() {
        Some(line) => shlex::split(line)
            .unwrap_or_else(|| line.split_whitespace().map(str::to_owned).collect()),
        None => yaml
            .items()
            .iter()
            .filter_map(Yaml::text)
            .map(str::to_owned)
            .collect(),
    }
}

/// Parses the value of `key`, which is a mapping or a list of `NAME=value`.
fn parse_assignments(parent: &Yaml, key: &str) -> BTreeMap<String, WithLine<String>> {
    let mut assignments = BTreeMap::new();
    for (name, line, value) in parent.entries_of(key) {
        let value = value.text().unwrap_or_default();
        assignments.insert(name.clone(), WithLine::new(*line, value.to_owned()));
    }
    for item in parent.items_of(key) {
        if let Some(text) = item.text() {
            let (name, value) = text.split_once('=').unwrap_or((text, ""));
            assignments.insert(name.to_owned(), WithLine::new(item.line, value.to_owned()));
        }
    }
    assignments
}

/// The networks, secrets and configs that a service names.
fn used_resources(yaml: &Yaml) -> Vec<(Kind, WithLine<String>)> {
    let mut uses = Vec::new();
    for (key, kind) in [
        ("networks", Kind::Network),
        ("secrets", Kind::Secret),
        ("configs", Kind::Config),
    ] {
        for (name, line, _) in yaml.entries_of(key) {
            uses.push((kind, WithLine::new(*line, name.clone())));
        }
        for item in yaml.items_of(key) {
            if let Some(name) = item.text().or_else(|| item.text_of("source")) {
                uses.push((kind, WithLine::new(item.line, name.to_owned())));
            }
        }
    }
    uses
}

fn config_paths(yaml: &Yaml) -> Vec<WithLine<String>> {
    let path = |item: &Yaml| Some(WithLine::new(item.line, item.text_of("target")?.to_owned()));
    yaml.items_of("configs").iter().filter_map(path).collect()
}

/// The names of the files in `/run/secrets`. A secret's path is relative to that folder, and a config's to the root.
fn secret_files(yaml: &Yaml) -> Vec<String> {
    let mut names = Vec::new();
    for key in ["secrets", "configs"] {
        for path in yaml
            .items_of(key)
            .iter()
            .filter_map(|item| file_target(item).text())
        {
            if let Some(name) = path.strip_prefix("/run/secrets/") {
                names.push(name.to_owned());
            } else if key == "secrets" && !path.starts_with('/') {
                names.push(path.to_owned());
            }
        }
    }
    names
}

/// The names of the secrets that the group or others may read.
fn secrets_readable_by_others(yaml: &Yaml) -> Vec<WithLine<String>> {
    const DEFAULT_MODE: &str = "0444";
    const GROUP_AND_OTHERS: u32 = 0o077;

    let mut names = Vec::new();
    for secret in yaml.items_of("secrets") {
        let mode = secret
            .text_of("mode")
            .unwrap_or(DEFAULT_MODE)
            .trim_start_matches("0o");
        let is_open = u32::from_str_radix(mode, 8).is_ok_and(|mode| mode & GROUP_AND_OTHERS != 0);
        if is_open && let Some(name) = file_target(secret).text() {
            names.push(WithLine::new(secret.line, name.to_owned()));
        }
    }
    names
}

/// Finds modes such as `400`, which are meant as octal but are decimal without a leading zero.
fn decimal_modes(yaml: &Yaml) -> Vec<WithLine<u32>> {
    const COMMON_MODES: [u32; 13] = [
        400, 440, 444, 500, 550, 555, 600, 640, 644, 700, 750, 755, 777,
    ];

    ["secrets", "configs"]
        .into_iter()
        .flat_map(|key| yaml.items_of(key))
        .filter_map(|reference| reference.get("mode"))
        .filter(|mode| mode.text().is_some_and(|text| !text.starts_with('0')))
        .filter_map(Yaml::parse_located)
        .filter(|mode| COMMON_MODES.contains(&mode.value))
        .collect()
}

/// `extra_hosts` is a mapping, or a list of `NAME:ADDRESS` or `NAME=ADDRESS`.
fn extra_host_names(yaml: &Yaml) -> Vec<String> {
    let in_list = yaml
        .items_of("extra_hosts")
        .iter()
        .filter_map(|entry| entry.text()?.split([':', '=']).next());
    let in_mapping = yaml
        .entries_of("extra_hosts")
        .iter()
        .map(|(name, ..)| name.as_str());
    in_list.chain(in_mapping).map(str::to_owned).collect()
}

/// The server in an option of the log driver, such as `gelf-address: udp://HOST:PORT`.
fn find_log_server(yaml: &Yaml) -> Option<WithLine<LogServer>> {
    for (key, line, value) in yaml.get("logging")?.entries_of("options") {
        let names_server = key.ends_with("-address") || key == "splunk-url" || key == "loki-url";
        if names_server && let Some(server) = value.text().and_then(parse_log_server) {
            return Some(WithLine::new(*line, server));
        }
    }
    None
}

/// Parses `[SCHEME://]HOST[:PORT][/PATH]`. `None` for a local socket, such as `unix:///dev/log`.
fn parse_log_server(address: &str) -> Option<LogServer> {
    let (scheme, rest) = address.split_once("://").unwrap_or(("", address));
    let mut parts = rest.split('/').next()?.split(':');
    let host = parts.next()?;
    if host.is_empty() || scheme.starts_with("unix") {
        return None;
    }
    Some(LogServer {
        host: host.to_owned(),
        port: parts.next().and_then(|port| port.parse().ok()),
    })
}

fn network_aliases(yaml: &Yaml) -> Vec<String> {
    yaml.entries_of("networks")
        .iter()
        .flat_map(|(_, _, network)| network.items_of("aliases"))
        .filter_map(Yaml::text)
        .map(str::to_owned)
        .collect()
}

/// Whether swarm restarts a task even after a successful exit, with no sign that the author has considered that.
fn always_restarts(yaml: &Yaml, deploy: &Yaml) -> bool {
    let is_job = deploy
        .text_of("mode")
        .is_some_and(|mode| mode.ends_with("-job"));
    // Any policy shows that the author has thought about restarts. One with a delay is a common way to repeat a job.
    let has_policy = deploy.get("restart_policy").is_some();
    let only_on_failure = yaml
        .text_of("restart")
        .is_some_and(|policy| policy.starts_with("on-failure"));
    !is_job && !has_policy && !only_on_failure
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_of_two_equal_names_in_an_env_file_wins() {
        let mut service = StackService::default();
        add_env_file(&mut service, &WithLine::default(), "A='1'\nA=2\n");
        assert_eq!(service.env["A"].value, "2");
        assert!(service.quoted.is_empty());
    }
}
