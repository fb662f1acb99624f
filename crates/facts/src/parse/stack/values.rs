//! Parses single values of a compose file: ports, mounts, sizes and durations.

use super::scalar::whole_number;
use super::yaml::{Style, Yaml, YamlValue};
use crate::cluster::service::Resources;
use crate::compose::stack::{StackMount, StackPort, WithLine};
use crate::system::host::Protocol;
use std::net::IpAddr;
use std::ops::RangeInclusive;

/// The most ports that a range is expanded to. The rest is not checked.
const MAX_PORTS: usize = 4096;

pub(super) fn is_true(text: &str) -> bool {
    matches!(
        text.to_ascii_lowercase().as_str(),
        "true" | "yes" | "on" | "y"
    )
}

/// Whether a secret was removed from the value, so that the value cannot be judged.
pub(super) fn is_redacted(text: &str) -> bool {
    text.contains("***")
}

/// Whether a name has only letters, digits and `punctuation`, and ends with a letter or digit. Its start does not matter,
/// because the stack's name is put before it.
pub(super) fn is_valid_name(name: &str, punctuation: &[char]) -> bool {
    name.ends_with(|last: char| last.is_ascii_alphanumeric())
        && name
            .chars()
            .all(|char| char.is_ascii_alphanumeric() || punctuation.contains(&char))
}

/// The path of a secret or config in the container. It defaults to the source, which is all that the short form has.
pub(super) fn file_target(item: &Yaml) -> &Yaml {
    item.get("target")
        .or_else(|| item.get("source"))
        .unwrap_or(item)
}

/// Parses one entry of `ports`, which may be a range. An invalid entry has no ports.
pub(super) fn parse_ports(yaml: &Yaml) -> Vec<WithLine<StackPort>> {
    let ports = match yaml.text() {
        Some(text)
            if matches!(yaml.kind, YamlValue::Scalar(_, Style::Plain))
                && let Some(number) = whole_number(text) =>
        {
            parse_short_ports(&number.to_string()).unwrap_or_default()
        }
        Some(text) => parse_short_ports(text).unwrap_or_default(),
        None => parse_long_port(yaml).into_iter().collect(),
    };
    ports
        .into_iter()
        .map(|port| WithLine::new(yaml.line, port))
        .collect()
}

fn parse_long_port(yaml: &Yaml) -> Option<StackPort> {
    let port = |key| whole_number(yaml.text_of(key)?)?.try_into().ok();
    Some(StackPort {
        published: port("published"),
        target: port("target")?,
        protocol: parse_protocol(yaml.text_of("protocol").unwrap_or("tcp")),
        ingress: yaml.text_of("mode") != Some("host"),
    })
}

/// Parses `[[ADDRESS:]PUBLISHED:]TARGET[/PROTOCOL]`.
fn parse_short_ports(text: &str) -> Option<Vec<StackPort>> {
    let (text, protocol) = text.split_once('/').unwrap_or((text, "tcp"));
    let (outside, targets) = text.rsplit_once(':').unwrap_or(("", text));
    let (address, published) = outside.rsplit_once(':').unwrap_or(("", outside));

    // The address must be valid, although swarm ignores it.
    let is_valid_address =
        address.is_empty() || address.trim_matches(['[', ']']).parse::<IpAddr>().is_ok();
    let is_valid_protocol = matches!(
        protocol.to_ascii_lowercase().as_str(),
        "" | "tcp" | "udp" | "sctp"
    );
    if !is_valid_address || !is_valid_protocol {
        return None;
    }

    let protocol = parse_protocol(protocol);
    let port = |published, target| StackPort {
        published,
        target,
        protocol,
        ingress: true,
    };
    let targets = parse_range(targets)?;
    if published.is_empty() {
        return Some(
            targets
                .take(MAX_PORTS)
                .map(|target| port(None, target))
                .collect(),
        );
    }

    // The ranges must have the same length, unless all published ports lead to a single target.
    let published = parse_range(published)?;
    if published.len() != targets.len() && targets.len() != 1 {
        return None;
    }
    // `cycle` repeats a single target for each published port.
    let pairs = published.zip(targets.cycle()).take(MAX_PORTS);
    Some(
        pairs
            .map(|(published, target)| port(Some(published), target))
            .collect(),
    )
}

/// `None` stands for SCTP, which [`Protocol`] cannot express. Any unknown word counts as TCP.
fn parse_protocol(text: &str) -> Option<Protocol> {
    match text.to_ascii_lowercase().as_str() {
        "udp" => Some(Protocol::Udp),
        "sctp" => None,
        _ => Some(Protocol::Tcp),
    }
}

/// Parses `8000-8010`, or a single port.
fn parse_range(text: &str) -> Option<RangeInclusive<u16>> {
    let (first, last) = text.split_once('-').unwrap_or((text, text));
    let first: u16 = first.parse().ok()?;
    let last: u16 = last.parse().ok()?;
    (first <= last).then_some(first..=last)
}

/// Parses one entry of `volumes`. The line is that of its source.
pub(super) fn parse_mount(yaml: &Yaml) -> Option<WithLine<StackMount>> {
    let mount = if yaml.is_map() {
        StackMount {
            source: yaml.text_of("source").unwrap_or_default().to_owned(),
            target: yaml.text_of("target").unwrap_or_default().to_owned(),
            bind: yaml.text_of("type") == Some("bind"),
        }
    } else {
        parse_short_mount(yaml.text()?)
    };
    Some(WithLine::new(
        yaml.get("source").unwrap_or(yaml).line,
        mount,
    ))
}

/// Parses `[SOURCE:]TARGET[:OPTIONS]`.
fn parse_short_mount(text: &str) -> StackMount {
    let (source, rest) = text.split_once(':').unwrap_or(("", text));
    let (target, _options) = rest.split_once(':').unwrap_or((rest, ""));
    StackMount {
        source: source.to_owned(),
        target: target.to_owned(),
        bind: source.starts_with(['/', '.', '~']),
    }
}

pub(super) fn parse_resources(yaml: &Yaml) -> Resources {
    let cpus = yaml
        .text_of("cpus")
        .and_then(|text| text.parse::<f64>().ok());
    Resources {
        nano_cpus: cpus.map_or(0, |cpus| (cpus * 1e9) as i64),
        memory_bytes: yaml.text_of("memory").and_then(parse_size).unwrap_or(0),
    }
}

/// Whole seconds of `1m30s`, `10s`, `500ms`.
pub(super) fn parse_duration(text: &str) -> Option<u64> {
    Some(parse_nanoseconds(text)? / 1_000_000_000)
}

/// Accepts exactly what Go does, apart from a sign. jiff also takes `1 minute`, and refuses `.5s`.
pub(super) fn parse_nanoseconds(text: &str) -> Option<u64> {
    // Zero is the only duration that needs no unit.
    if matches!(text, "" | "0") {
        return text.parse().ok();
    }
    let mut nanoseconds = 0.0;
    let mut rest = text;
    while !rest.is_empty() {
        let after_number =
            rest.trim_start_matches(|char: char| char.is_ascii_digit() || char == '.');
        let number: f64 = rest[..rest.len() - after_number.len()].parse().ok()?;
        let unit_length =
            after_number.len() - after_number.trim_start_matches(char::is_alphabetic).len();
        let factor = match &after_number[..unit_length] {
            "h" => 3600e9,
            "m" => 60e9,
            "s" => 1e9,
            "ms" => 1e6,
            "us" | "µs" | "μs" => 1e3,
            "ns" => 1.0,
            _ => return None,
        };
        nanoseconds += number * factor;
        rest = &after_number[unit_length..];
    }
    Some(f64::round(nanoseconds) as u64)
}

/// Bytes of `512M`, `2gb`, `1.5 GiB`, `1073741824`. Docker refuses `512Mi`.
pub(super) fn parse_size(text: &str) -> Option<i64> {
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

#[cfg(test)]
mod tests {
    use super::{parse_range, parse_size};

    #[test]
    fn reads_sizes_and_ranges() {
        assert_eq!(parse_size("512M"), Some(512 << 20));
        assert_eq!(parse_size("2gb"), Some(2 << 30));
        assert_eq!(parse_size("1t"), Some(1 << 40));
        assert_eq!(parse_size("x"), None);
        assert_eq!(parse_size("512Mi"), None);
        assert_eq!(parse_range("80-82"), Some(80..=82));
        assert_eq!(parse_range("1-65535"), Some(1..=65535));
        assert_eq!(parse_range("9-8"), None);
    }
}
