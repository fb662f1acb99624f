//! The dependencies in the environment and on the command line.

use super::address::{Address, is_host};
use super::{Dependency, Origin};
use crate::cluster::service::Service;
use std::collections::BTreeSet;

/// The ends of variables that hold a host without a scheme or a port.
const HOST_SUFFIXES: &[&str] = &[
    "HOST", "HOSTS", "HOSTNAME", "SERVER", "SERVERS", "ADDR", "ADDRESS", "ENDPOINT", "URL", "URI",
    "BROKERS",
];
/// Parts of the names of settings with an address of the program itself, or one that only browsers use.
const INBOUND_WORDS: &[&str] = &[
    "LISTEN",
    "BIND",
    "ADVERTISE",
    "PUBLIC",
    "EXTERNAL",
    "ORIGIN",
    "CORS",
    "ALLOWED",
    "NO_PROXY",
    "VIRTUAL",
    "REDIRECT",
    "CALLBACK",
];
/// Ports that are usually UDP, which no probe can test.
const UDP_PORTS: &[u16] = &[
    53, 69, 123, 161, 162, 514, 2000, 5775, 6831, 6832, 8089, 8094, 8125, 9125, 12201,
];

impl Service {
    /// The servers that its settings name.
    pub fn named_servers(&self) -> Vec<Dependency> {
        let env = self
            .env
            .iter()
            .map(|(name, value)| (name.as_str(), value.as_str()));
        dependencies_in_settings(env, self.command.iter().chain(&self.args))
    }
}

/// Finds the servers that variables and arguments name. Each host and port is listed once.
pub fn dependencies_in_settings<'a>(
    env: impl Iterator<Item = (&'a str, &'a str)> + Clone,
    arguments: impl Iterator<Item = &'a String>,
) -> Vec<Dependency> {
    let mut dependencies = find_in_variables(&env.collect::<Vec<_>>());
    for word in arguments.flat_map(|argument| argument.split_whitespace()) {
        let option = word.split('=').next().unwrap_or_default();
        // An option such as `--advertise-addr=web:80` has the program's own address.
        if is_inbound(option) {
            continue;
        }
        for (host, port) in find_addresses(word, Expected::Anything) {
            dependencies.push(Dependency::new(host, port, Origin::Argument));
        }
    }

    dependencies.retain(|dependency| {
        dependency
            .port
            .is_none_or(|port| !UDP_PORTS.contains(&port))
    });
    let mut listed = BTreeSet::new();
    dependencies.retain(|dependency| listed.insert((dependency.host.clone(), dependency.port)));
    dependencies
}

fn find_in_variables(env: &[(&str, &str)]) -> Vec<Dependency> {
    let mut dependencies = Vec::new();
    for &(variable, value) in env {
        // Docker sets `HOSTNAME` to the container's own name, so like a listening address it names no server.
        if variable == "HOSTNAME" || is_inbound(variable) {
            continue;
        }
        let expected = if names_host(variable) {
            Expected::Host
        } else {
            Expected::Anything
        };
        for (host, mut port) in find_addresses(value, expected) {
            let mut port_variable = None;
            if port.is_none()
                && let Some((name, number)) = matching_port(variable, env)
            {
                port = Some(number);
                port_variable = Some(name.to_owned());
            }
            let origin = Origin::Variable {
                variable: variable.to_owned(),
                port_variable,
            };
            dependencies.push(Dependency::new(host, port, origin));
        }
    }
    dependencies
}

/// Finds `DB_PORT` for `DB_HOST`, and returns its name and its value.
fn matching_port<'a>(host_variable: &str, env: &[(&'a str, &str)]) -> Option<(&'a str, u16)> {
    let wanted = stem(host_variable)? + "PORT";
    for &(name, value) in env {
        if name.eq_ignore_ascii_case(&wanted)
            && let Ok(port) = value.trim().parse()
        {
            return Some((name, port));
        }
    }
    None
}

/// Whether the name of a variable says that it holds a host.
pub(super) fn names_host(variable: &str) -> bool {
    stem(variable).is_some()
}

/// Returns the part of a name before its word for a host, in upper case: `DB_` for `db_host`.
pub(super) fn stem(name: &str) -> Option<String> {
    let upper = name.to_ascii_uppercase();
    HOST_SUFFIXES
        .iter()
        .find_map(|suffix| upper.strip_suffix(suffix))
        .map(str::to_owned)
}

/// Whether a setting holds an address that the program does not connect to.
pub(super) fn is_inbound(name: &str) -> bool {
    let name = name.to_ascii_uppercase();
    INBOUND_WORDS.iter().any(|part| name.contains(part))
}

/// What the name of a setting suggests about its value.
#[derive(Clone, Copy, PartialEq)]
enum Expected {
    Host,
    Anything,
}

/// Finds the hosts and ports in a value. A plain word counts only if a host is expected and the value has no clearer address.
fn find_addresses(value: &str, expected: Expected) -> Vec<(&str, Option<u16>)> {
    // A connection string such as `host=db port=5432` names exactly one server.
    if let Some(host) = find_parameter(value, &["host", "server"])
        && is_host(host)
    {
        return vec![(
            host,
            find_parameter(value, &["port"]).and_then(|port| port.parse().ok()),
        )];
    }

    let mut candidates: Vec<Address<'_>> = words(value).filter_map(Address::parse).collect();
    let has_evident_address = candidates.iter().any(|address| address.is_evident);
    let accepts_plain_words = expected == Expected::Host && !has_evident_address;
    if !accepts_plain_words {
        candidates.retain(|address| address.is_evident);
    }
    candidates
        .iter()
        .map(|address| (address.host, address.port))
        .collect()
}

/// Reads a parameter of a connection string: `host=db port=5432` of libpq, or `Server=db;Port=3306` of ADO.NET.
fn find_parameter<'a>(text: &'a str, names: &[&str]) -> Option<&'a str> {
    for word in words(text) {
        if let Some((key, value)) = word.split_once('=')
            && names.iter().any(|name| key.eq_ignore_ascii_case(name))
        {
            return Some(value);
        }
    }
    None
}

fn words(value: &str) -> impl Iterator<Item = &str> {
    let is_separator = |char: char| char.is_whitespace() || ",;\"'`()|&".contains(char);
    value.split(is_separator).filter(|word| !word.is_empty())
}

#[cfg(test)]
mod tests {
    fn found(env: &[(&str, &str)], command: &str) -> String {
        let found =
            super::dependencies_in_settings(env.iter().copied(), [command.to_owned()].iter());
        found
            .iter()
            .map(ToString::to_string)
            .collect::<Vec<_>>()
            .join(" ")
    }

    #[test]
    fn addresses_are_found_in_the_ways_that_programs_write_them() {
        for (value, wanted) in [
            ("postgres://app:***@db/shop?sslmode=disable", "db:5432"),
            ("postgresql+psycopg2://app@db:5433/shop", "db:5433"),
            ("jdbc:mysql://db/shop", "db:3306"),
            ("app:***@tcp(db:3306)/shop", "db:3306"),
            ("host=db port=5432 user=app", "db:5432"),
            ("Server=db;Port=3306;Database=shop", "db:3306"),
            ("zk1:2181,zk2:2181/nifi", "zk1:2181 zk2:2181"),
            (
                "server.1=zk1:2888:3888;2181 server.2=zk2:2888:3888:observer",
                "zk1:3888 zk2:3888",
            ),
            ("http://[::1]:8080/", "[::1]:8080"),
        ] {
            assert_eq!(found(&[("SETTING", value)], ""), wanted);
        }
        assert_eq!(
            found(
                &[("DB_HOST", "db"), ("DB_PORT", "5433"), ("PORT", "80")],
                ""
            ),
            "db:5433"
        );
        assert_eq!(
            found(&[("PGHOST", "db")], "serve --upstream=http://api:81/v1"),
            "db api:81"
        );
    }

    #[test]
    fn other_values_are_no_addresses() {
        for setting in [
            ("MODE", "db"),
            ("TIME", "12:30"),
            ("HOSTNAME", "web"),
            ("LISTEN_ADDR", "web:80"),
            ("HOST", "0.0.0.0:80"),
            ("METRICS", "statsd:8125"),
            ("LOG_URL", "udp://logs:5000"),
            ("SOCKET_URL", "unix:///run/a.sock"),
            ("IMAGE", "redis:7.2"),
        ] {
            assert_eq!(
                found(&[setting], "--advertise-addr=web:80 run"),
                "",
                "{setting:?}"
            );
        }
    }
}
