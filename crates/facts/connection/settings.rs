//! The dependencies in the environment and on the command line.

use super::address::{Address, is_host};
use super::{Dependency, Origin};
use crate::service::Service;

/// The ends of variables that hold a host without a scheme or a port.
const OF_HOST: &[&str] = &[
    "HOST", "HOSTS", "HOSTNAME", "SERVER", "SERVERS", "ADDR", "ADDRESS", "ENDPOINT", "URL", "URI", "BROKERS",
];
/// Parts of the names of settings with an address of the program itself, or one that only browsers use.
const OF_OTHERS: &[&str] = &[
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
const UDP: &[u16] = &[53, 69, 123, 161, 162, 514, 2000, 5775, 6831, 6832, 8089, 8094, 8125, 9125, 12201];

impl Service {
    /// The servers that its settings name.
    pub fn named_servers(&self) -> Vec<Dependency> {
        let env = self.env.iter().map(|(name, value)| (name.as_str(), value.as_str()));
        of_settings(env, self.command.iter().chain(&self.args))
    }
}

/// The dependencies in these settings, each host and port once.
pub fn of_settings<'a>(
    env: impl Iterator<Item = (&'a str, &'a str)> + Clone,
    arguments: impl Iterator<Item = &'a String>,
) -> Vec<Dependency> {
    let mut found: Vec<Dependency> = Vec::new();
    for (variable, value) in env.clone().filter(|(name, _)| *name != "HOSTNAME" && !is_of_others(name)) {
        let stem = stem(variable);
        for (host, port) in addresses(value, stem.is_some()) {
            let has_port = |(name, value): (&'a str, &str)| {
                let is_sibling =
                    name.to_ascii_uppercase().strip_suffix("PORT") == stem.as_deref() && stem.is_some();
                Some((name, value.trim().parse::<u16>().ok()?)).filter(|_| is_sibling)
            };
            let sibling = env.clone().find_map(has_port).filter(|_| port.is_none());
            let port_variable = sibling.map(|(name, _)| name.to_owned());
            let origin = Origin::Variable { variable: variable.to_owned(), port_variable };
            found.push(Dependency::new(host, port.or(sibling.map(|(_, port)| port)), origin));
        }
    }
    let words = arguments.flat_map(|argument| argument.split_whitespace());
    for word in words.filter(|word| !is_of_others(word.split('=').next().unwrap_or_default())) {
        found.extend(
            addresses(word, false)
                .into_iter()
                .map(|(host, port)| Dependency::new(host, port, Origin::Argument)),
        );
    }
    let mut seen = std::collections::BTreeSet::new();
    found.retain(|it| {
        it.port.is_none_or(|port| !UDP.contains(&port)) && seen.insert((it.host.clone(), it.port))
    });
    found
}

/// Whether the name of a variable says that it holds a host.
pub(super) fn names_host(variable: &str) -> bool {
    stem(variable).is_some()
}

/// What stands before the word for a host in the name of a setting, in upper case: `DB_` in `db_host`.
pub(super) fn stem(name: &str) -> Option<String> {
    let upper = name.to_ascii_uppercase();
    OF_HOST.iter().find_map(|end| upper.strip_suffix(end)).map(str::to_owned)
}

pub(super) fn is_of_others(name: &str) -> bool {
    let name = name.to_ascii_uppercase();
    OF_OTHERS.iter().any(|part| name.contains(part))
}

/// The addresses in a value. A plain word is one only with `bare`.
fn addresses(value: &str, bare: bool) -> Vec<(&str, Option<u16>)> {
    let is_separator = |char: char| char.is_whitespace() || ",;\"'`()|&".contains(char);
    let words = || value.split(is_separator).filter(|word| !word.is_empty());
    // `host=db port=5432` of libpq, `Server=db;Port=3306` of ADO.NET.
    let keyed = |keys: &[&str]| {
        let mut pairs = words().filter_map(|word| word.split_once('='));
        pairs.find(|(key, _)| keys.iter().any(|it| key.eq_ignore_ascii_case(it))).map(|(_, value)| value)
    };
    if let Some(host) = keyed(&["host", "server"]).filter(|host| is_host(host)) {
        return vec![(host, keyed(&["port"]).and_then(|port| port.parse().ok()))];
    }
    let has_evident = words().filter_map(Address::of).any(|address| address.is_evident);
    let counts = |address: &Address<'_>| address.is_evident || (bare && !has_evident);
    words().filter_map(Address::of).filter(counts).map(|address| (address.host, address.port)).collect()
}

#[cfg(test)]
mod tests {
    fn found(env: &[(&str, &str)], command: &str) -> String {
        let found = super::of_settings(env.iter().copied(), [command.to_owned()].iter());
        found.iter().map(ToString::to_string).collect::<Vec<_>>().join(" ")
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
            ("server.1=zk1:2888:3888;2181 server.2=zk2:2888:3888:observer", "zk1:3888 zk2:3888"),
            ("http://[::1]:8080/", "[::1]:8080"),
        ] {
            assert_eq!(found(&[("SETTING", value)], ""), wanted);
        }
        assert_eq!(found(&[("DB_HOST", "db"), ("DB_PORT", "5433"), ("PORT", "80")], ""), "db:5433");
        assert_eq!(found(&[("PGHOST", "db")], "serve --upstream=http://api:81/v1"), "db api:81");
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
            assert_eq!(found(&[setting], "--advertise-addr=web:80 run"), "", "{setting:?}");
        }
    }
}
