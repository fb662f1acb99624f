//! The services that `docker stack deploy` refuses although they match its schema.
//!
//! Either the client fails to convert such a service, or the managers refuse to create it.

use super::values::{
    file_target, is_redacted, is_valid_name, parse_mount, parse_ports, parse_resources,
};
use super::yaml::Yaml;
use crate::compose::stack::{Refused, StackMount, WithLine, is_image_reference};
use std::collections::BTreeSet;

/// The smallest limits and reservations that the managers accept: 4 MiB, and 0.001 CPUs. A value of 0 is not set.
const MIN_MEMORY_BYTES: i64 = 4 << 20;
const MIN_NANO_CPUS: i64 = 1_000_000;

/// The engine's log drivers that keep no files, each with the prefix of its options.
const SENDING_DRIVERS: [(&str, &str); 7] = [
    ("awslogs", "awslogs-"),
    ("fluentd", "fluentd-"),
    ("gcplogs", "gcp-"),
    ("gelf", "gelf-"),
    ("journald", "journald-"),
    ("splunk", "splunk-"),
    ("syslog", "syslog-"),
];

pub(super) fn check_service(name: &str, line: u32, yaml: &Yaml) -> Vec<Refused> {
    // The schema check reports a service that is not a mapping.
    if !yaml.is_map() {
        return Vec::new();
    }
    // With one level of indentation too many, a top-level key becomes a service.
    if ["networks", "volumes", "secrets", "configs"].contains(&name) && yaml.get("image").is_none()
    {
        let message =
            format!("the key {name} is indented below services, which makes it a service");
        return vec![Refused::new(line, &["services", name], message)];
    }

    let mut checker = ServiceChecker {
        name,
        line,
        yaml,
        faults: Vec::new(),
    };
    checker.check_name();
    checker.check_image();
    checker.check_commands();
    checker.check_ports();
    checker.check_duplicate_targets();
    checker.check_mounts();
    checker.check_modes();
    checker.check_policies();
    checker.check_resources("limits");
    checker.check_resources("reservations");
    checker.check_constraints();
    checker.check_logging();
    checker.check_health_check();
    checker.faults
}

struct ServiceChecker<'a> {
    name: &'a str,
    line: u32,
    yaml: &'a Yaml,
    faults: Vec<Refused>,
}

impl ServiceChecker<'_> {
    /// Records a fault at these keys of the service. The message is their path, followed by `problem`.
    fn refuse(&mut self, line: u32, keys: &[&str], problem: &str) {
        let path = [&["services", self.name], keys].concat();
        self.faults.push(Refused::at_path(line, &path, problem));
    }

    fn refuse_with_message(&mut self, line: u32, keys: &[&str], message: String) {
        let path = [&["services", self.name], keys].concat();
        self.faults.push(Refused::new(line, &path, message));
    }

    fn text_at(&self, keys: &[&str]) -> Option<WithLine<String>> {
        self.yaml.get_path(keys)?.located_text()
    }

    /// Refuses a value that is neither empty nor `allowed`. The message suggests `expected`.
    fn check_choice(&mut self, keys: &[&str], allowed: &[&str], expected: &str) {
        if let Some(WithLine { line, value }) = self.text_at(keys)
            && !value.is_empty()
            && !allowed.contains(&value.as_str())
        {
            self.refuse(line, keys, &format!("is {value:?}, but must be {expected}"));
        }
    }

    fn check_name(&mut self) {
        let name = self.name;
        if !is_valid_name(name, &['-', '_']) {
            let message = format!(
                "the name of service {name:?} is not a DNS name: it may have only letters, digits, - and _, and ends with a letter \
                 or digit"
            );
            self.refuse_with_message(self.line, &[], message);
        }
    }

    fn check_image(&mut self) {
        let image = self
            .text_at(&["image"])
            .unwrap_or(WithLine::new(self.line, String::new()));
        if image.value.is_empty() {
            let message = format!("service {} has no image", self.name);
            self.refuse_with_message(image.line, &["image"], message);
        } else if !is_image_reference(&image.value) {
            self.refuse(
                image.line,
                &["image"],
                &describe_invalid_image(&image.value),
            );
        }
    }

    fn check_commands(&mut self) {
        for key in ["entrypoint", "command"] {
            if let Some(command) = self.text_at(&[key])
                && !is_redacted(&command.value)
                && shlex::split(&command.value).is_none()
            {
                self.refuse(
                    command.line,
                    &[key],
                    "has an unclosed quote or ends with a backslash",
                );
            }
        }
    }

    fn check_ports(&mut self) {
        let mut seen_entries = BTreeSet::new();
        let mut published = BTreeSet::new();
        for (index, entry) in self.yaml.items_of("ports").iter().enumerate() {
            let keys = ["ports", &index.to_string()];
            let text = entry.text().unwrap_or_default();
            let ports = parse_ports(entry);
            if entry.is_map() && entry.get("target").is_none() {
                self.warn_of(entry.line, &keys, "has no target");
            } else if ports.is_empty() && !is_redacted(text) {
                self.refuse(entry.line, &keys, &format!("is not a port: {text:?}"));
            }
            // An entry in the long form is a mapping and has no text.
            let is_short_form = !text.is_empty();
            if is_short_form && !seen_entries.insert(text) {
                self.refuse(entry.line, &keys, &format!("repeats {text:?}"));
                // Its ports would only be reported again as published twice.
                continue;
            }

            for port in ports {
                // Port 0 asks swarm to choose a port, so it cannot collide.
                if let Some(outside @ 1..) = port.value.published
                    && !published.insert((outside, port.value.protocol))
                {
                    let message = format!("service {} publishes port {outside} twice", self.name);
                    self.refuse_with_message(port.line, &keys, message);
                    break;
                }
            }
        }
    }

    /// Refuses two mounts, secrets or configs at one path in the container.
    fn check_duplicate_targets(&mut self) {
        for key in ["volumes", "secrets", "configs"] {
            let targets = self.yaml.items_of(key).iter().filter_map(|item| match key {
                "volumes" => {
                    parse_mount(item).map(|mount| WithLine::new(mount.line, mount.value.target))
                }
                _ => file_target(item).located_text(),
            });

            let mut seen_targets = BTreeSet::new();
            for WithLine { line, value } in targets {
                if !value.is_empty() && !seen_targets.insert(value.clone()) {
                    self.refuse(
                        line,
                        &[key],
                        &format!("has two entries with the target {value}"),
                    );
                    break;
                }
            }
        }
    }

    /// Notes a fault that only shows after the deploy.
    fn warn_of(&mut self, line: u32, keys: &[&str], problem: &str) {
        self.refuse(line, keys, problem);
        if let Some(fault) = self.faults.last_mut() {
            fault.is_deployed = true;
        }
    }

    /// Only the nodes check the target of a mount.
    fn check_target(&mut self, item: &Yaml, keys: &[&str], target: &str) {
        // A Windows path (`\`) was split at its drive's colon, so it cannot be judged. Nor can a redacted path (`*`).
        if !target.starts_with('/') && !target.contains(['\\', '*']) {
            let problem = format!("has the target {target:?}, which is not an absolute path");
            self.warn_of(item.line, keys, &problem);
        }
    }

    fn check_mounts(&mut self) {
        for (index, item) in self.yaml.items_of("volumes").iter().enumerate() {
            let keys = ["volumes", &index.to_string()];
            if let Some(problem) = item.text().and_then(find_short_mount_problem) {
                self.refuse(item.line, &keys, &problem);
            } else if let Some(mount) = parse_mount(item) {
                let Some(problem) = find_mount_problem(item, &mount.value) else {
                    self.check_target(item, &keys, &mount.value.target);
                    continue;
                };
                // An empty source may come from an unset variable, so point to the line of the source.
                let line = if mount.value.source.is_empty() {
                    mount.line
                } else {
                    item.line
                };
                self.refuse(line, &keys, &problem);
            }
        }
    }

    fn check_modes(&mut self) {
        self.check_choice(
            &["deploy", "mode"],
            &["replicated", "global", "replicated-job", "global-job"],
            "replicated or global",
        );
        let mode = self.text_at(&["deploy", "mode"]).unwrap_or_default().value;
        if mode.starts_with("global") {
            self.refuse_if_set(
                &["deploy", "replicas"],
                "is set, but a global service has none",
            );
        }

        let keys = ["deploy", "endpoint_mode"];
        if let Some(WithLine { line, value }) = self.text_at(&keys)
            && !matches!(value.to_ascii_lowercase().as_str(), "" | "vip" | "dnsrr")
        {
            self.refuse(
                line,
                &keys,
                &format!("is {value:?}, but must be vip or dnsrr"),
            );
        }

        if mode.ends_with("-job") {
            self.refuse_if_set(&["deploy", "update_config"], "is set, and a job has none");
        }
    }

    fn refuse_if_set(&mut self, keys: &[&str], problem: &str) {
        if let Some(value) = self.yaml.get_path(keys) {
            self.refuse(value.line, keys, problem);
        }
    }

    fn check_policies(&mut self) {
        self.check_choice(
            &["deploy", "restart_policy", "condition"],
            &["none", "on-failure", "any"],
            "any, on-failure or none",
        );

        for config in ["update_config", "rollback_config"] {
            self.check_choice(
                &["deploy", config, "failure_action"],
                &["pause", "continue", "rollback"],
                "pause, continue or rollback",
            );

            let keys = ["deploy", config, "max_failure_ratio"];
            // The managers check only the ratio of updates.
            if config == "update_config"
                && let Some(WithLine { line, value }) = self.text_at(&keys)
                && let Ok(ratio) = value.parse::<f64>()
                && !(0.0..=1.0).contains(&ratio)
            {
                self.refuse(
                    line,
                    &keys,
                    &format!("is {value}, but must be 0 to 1, such as 0.2"),
                );
            }
        }
    }

    fn check_resources(&mut self, kind: &str) {
        let Some(section) = self.yaml.get_path(&["deploy", "resources", kind]) else {
            return;
        };
        let resources = parse_resources(section);

        let bytes = resources.memory_bytes;
        if (1..MIN_MEMORY_BYTES).contains(&bytes) {
            // Less than 1 MiB suggests a number such as `512` whose unit was forgotten.
            let hint = if bytes < 1 << 20 {
                "; add a unit, such as 512M"
            } else {
                ""
            };
            let problem = format!("is {bytes} bytes, below the minimum of 4 MiB{hint}");
            self.refuse_if_set(&["deploy", "resources", kind, "memory"], &problem);
        }

        let keys = ["deploy", "resources", kind, "cpus"];
        if let Some(WithLine { line, value }) = self.text_at(&keys)
            && !is_valid_cpu_count(&value)
        {
            self.refuse(
                line,
                &keys,
                &format!("is {value:?}, which is not a number such as 0.5"),
            );
        }
        if (1..MIN_NANO_CPUS).contains(&resources.nano_cpus) {
            self.refuse_if_set(&keys, "is below 0.001");
        }
    }

    fn check_constraints(&mut self) {
        let keys = ["deploy", "placement", "constraints"];
        let Some(constraints) = self.yaml.get_path(&keys) else {
            return;
        };
        for constraint in constraints.items() {
            if let Some(problem) = constraint.text().and_then(find_constraint_problem) {
                self.refuse(constraint.line, &keys, &problem);
            }
        }
    }

    /// No node starts a task that has an option of another log driver (moby `daemon/logger`, `ValidateLogOpt` of each driver).
    fn check_logging(&mut self) {
        let Some(logging) = self.yaml.get("logging") else {
            return;
        };
        let driver = logging.text_of("driver").unwrap_or_default();
        let sends_logs = SENDING_DRIVERS.iter().any(|(known, _)| *known == driver);
        // The options of any other driver, such as a plugin, are unknown.
        if !sends_logs && !matches!(driver, "json-file" | "local") {
            return;
        }

        for (option, line, _) in logging.entries_of("options") {
            let is_for_files = matches!(option.as_str(), "max-size" | "max-file" | "compress");
            let is_for_other_sender = SENDING_DRIVERS
                .iter()
                .any(|(other, prefix)| *other != driver && option.starts_with(prefix));
            if (is_for_files && sends_logs) || is_for_other_sender {
                let problem =
                    format!("is not an option of the log driver {driver}, so no task can start");
                self.refuse(*line, &["logging", "options", option], &problem);
            }
        }
    }

    fn check_health_check(&mut self) {
        if let Some(disable) = self.text_at(&["healthcheck", "disable"])
            && disable.value == "true"
            && self.yaml.get_path(&["healthcheck", "test"]).is_some()
        {
            self.refuse(disable.line, &["healthcheck"], "has both test and disable");
        }
    }
}

fn describe_invalid_image(image: &str) -> String {
    let lower = image.to_lowercase();
    if is_image_reference(&lower) {
        format!("is {image:?}, but image names must be lower case: {lower}")
    } else if image.contains('\r') {
        "has a carriage return; a variable was probably loaded from a file with CRLF".to_owned()
    } else {
        format!("is {image:?}, which is not a valid image reference")
    }
}

/// Why docker cannot convert a mount.
fn find_mount_problem(item: &Yaml, mount: &StackMount) -> Option<String> {
    const TYPES: [&str; 6] = ["volume", "bind", "tmpfs", "npipe", "cluster", "image"];

    let problem = match item.text_of("type") {
        Some(kind) if !TYPES.contains(&kind) => format!(
            "has the type {kind:?}, but must be volume, bind or tmpfs; a network file system is an option of a \
             volume"
        ),
        Some("bind") if mount.source.is_empty() => "has the type bind and no source".to_owned(),
        Some("tmpfs") if !mount.source.is_empty() => {
            "has the type tmpfs, which takes no source".to_owned()
        }
        Some(kind) if has_options_of_other_type(item, kind) => {
            format!("has the type {kind} and options of another type")
        }
        _ => return None,
    };
    Some(problem)
}

fn has_options_of_other_type(item: &Yaml, kind: &str) -> bool {
    ["bind", "volume", "tmpfs"]
        .into_iter()
        .filter(|other| *other != kind)
        .filter_map(|other| item.get(other))
        .any(|options| !options.is_null())
}

/// Why docker cannot split a mount into `SOURCE:TARGET:OPTIONS`.
fn find_short_mount_problem(text: &str) -> Option<String> {
    // A single letter is a drive of Windows, and its colon separates nothing.
    let is_drive = |part: &str| matches!(part.as_bytes(), [letter] if letter.is_ascii_alphabetic());
    let mut parts = text.split(':');
    // No colon follows the last part, so it is never a drive.
    let last = parts.next_back();
    let parts: Vec<&str> = parts.filter(|part| !is_drive(part)).chain(last).collect();
    // In `data:c:`, the last colon belongs to the drive, so the empty text after it is no empty option.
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

/// The client also accepts a fraction, such as `1/2`.
fn is_valid_cpu_count(text: &str) -> bool {
    text.is_empty() || is_redacted(text) || text.split('/').all(|part| part.parse::<f64>().is_ok())
}

fn find_constraint_problem(text: &str) -> Option<String> {
    if is_redacted(text) {
        return None;
    }
    let Some((_, value)) = text.split_once("==").or_else(|| text.split_once("!=")) else {
        return Some(format!("has {text:?}, which has neither == nor !="));
    };

    match value.trim() {
        "" => Some(format!("has {text:?}, which has no value")),
        value if value.chars().all(is_constraint_char) => None,
        value => Some(format!("has {text:?}, and swarm refuses the value {value}")),
    }
}

/// The characters that a constraint's value may have (swarmkit `manager/constraint/constraint.go`). Quotes are not among them.
fn is_constraint_char(char: char) -> bool {
    char.is_ascii_alphanumeric() || char.is_ascii_whitespace() || r":-_.*()?+[]\^$|/".contains(char)
}
