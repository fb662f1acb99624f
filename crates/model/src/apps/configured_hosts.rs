//! The host names that a service is configured with in its environment.

use std::collections::BTreeSet;
use swarm_catalogue::programs::PROGRAMS;
use swarm_facts::service::Service;

/// Each host name in the environment, with its variable. Values may hold passwords, so nothing else of a value is
/// returned.
pub fn configured_hosts(service: &Service) -> impl Iterator<Item = (&str, &str)> {
    service.env.iter().flat_map(|(variable, value)| {
        hosts_in(variable, value)
            .into_iter()
            .map(move |host| (variable.as_str(), host))
    })
}

/// Whether `extra_hosts` of the service has an entry for the name.
pub fn has_host_entry(service: &Service, host: &str) -> bool {
    // A line has the address first, as in `192.0.2.1 db`.
    service
        .hosts
        .iter()
        .any(|line| line.split_whitespace().skip(1).any(|name| name == host))
}

/// Whether a command, an argument or a list contains a host of this name: as a word, in a URL, or with a port.
pub fn contains_host(text: &str, name: &str) -> bool {
    // These characters end a word in a shell command or a list.
    let is_separator = |char: char| char.is_whitespace() || "\"'`,;=()|&<>$[]{}".contains(char);
    text.split(is_separator).any(|word| {
        let host = host_and_port(word).split(':').next().unwrap_or_default();
        !host.is_empty() && host.eq_ignore_ascii_case(name)
    })
}

/// The hosts in a variable's value. A bare word counts only if the variable's name suggests a host, as `DB_HOST` does.
pub fn hosts_in<'a>(variable: &str, value: &'a str) -> BTreeSet<&'a str> {
    let is_host_variable = PROGRAMS
        .host_suffixes
        .iter()
        .any(|suffix| variable.to_ascii_uppercase().ends_with(suffix));

    let mut hosts = BTreeSet::new();
    for word in value.split([',', ' ', ';']) {
        let address = host_and_port(word.trim());
        let (host, port) = address.split_once(':').unwrap_or((address, ""));
        // ZooKeeper puts a key before the host, as in `server.1=zoo1:2888`.
        let host = host.rsplit('=').next().unwrap_or(host);

        let looks_like_address = word.contains("://") || port.parse::<u16>().is_ok();
        if !host.is_empty() && (looks_like_address || is_host_variable) {
            hosts.insert(host);
        }
    }
    hosts
}

/// Strips the scheme, user, path and query from a URL.
fn host_and_port(url: &str) -> &str {
    let without_scheme = url.split_once("://").map_or(url, |(_, rest)| rest);
    let authority = without_scheme.split(['/', '?']).next().unwrap_or_default();
    authority.rsplit('@').next().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::{contains_host, hosts_in};

    #[test]
    fn finds_a_host_in_a_command() {
        for text in [
            "nslookup zoo2 127.0.0.11",
            "curl -f http://zoo2:8080/ruok",
            "--join=zoo2",
            "nc user@zoo2:22",
        ] {
            assert!(contains_host(text, "zoo2"), "{text}");
        }
        for text in ["curl http://localhost/zoo2", "ls /zoo2", "zoo22", "a.zoo2"] {
            assert!(!contains_host(text, "zoo2"), "{text}");
        }
    }

    #[test]
    fn finds_hosts_and_ignores_other_values() {
        let all = |variable, value| hosts_in(variable, value).into_iter().collect::<Vec<_>>();
        assert_eq!(all("DB", "postgres://user:pw@db:5432/app"), ["db"]);
        assert_eq!(all("ZK", "zk1:2181,zk2:2181/nifi"), ["zk1", "zk2"]);
        assert_eq!(all("DB_HOST", "db"), ["db"]);
        for (variable, value) in [("MODE", "db"), ("TIME", "12:xx"), ("A_URL", "")] {
            assert!(all(variable, value).is_empty(), "{variable}={value}");
        }
    }
}
