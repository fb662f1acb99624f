//! Failed connections in the output of any program. The C library and the runtimes have few words for them.

use super::address::{Address, is_host};
use super::{Dependency, Error, Failure, Origin};
use crate::Timestamp;
use jiff::SignedDuration;
use serde::Deserialize;
use std::net::IpAddr;
use std::sync::LazyLock;
use swarm_rows::{Row, embedded};

/// The rows of `words/program-output.toml`, which describes them.
#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub(super) struct OutputWords {
    failure: Vec<Row<Error>>,
    before_name: Row,
    pub(super) before_socket: Row,
    pub(super) error: Row,
}

pub(super) static WORDS: LazyLock<OutputWords> =
    LazyLock::new(|| embedded(include_str!("../../words/program-output.toml")));

/// The longest line that is kept, in characters.
const MAX_CHARS: usize = 600;
/// The most dependencies that only the output names.
const MAX_NEW: usize = 4;
/// The first port that the kernel gives to clients.
const EPHEMERAL: u16 = 32768;

/// A line of a program's output.
#[derive(Clone, Copy, Debug)]
pub struct Line<'a> {
    /// When it was written, where that is known.
    pub at: Option<Timestamp>,
    /// Its text.
    pub text: &'a str,
}

impl<'a> Line<'a> {
    /// The lines of an output that the engine gave with timestamps.
    pub fn all(output: &'a str) -> impl DoubleEndedIterator<Item = Self> + Clone {
        output
            .lines()
            .filter_map(|line| line.split_once(' '))
            .map(|(at, text)| Self {
                at: at.parse().ok(),
                text,
            })
    }

    /// Whether it was written at most `max_age` ago.
    pub fn is_within(self, max_age: SignedDuration, now: Timestamp) -> bool {
        self.at
            .is_some_and(|at| now.duration_since(at).as_secs() <= max_age.as_secs())
    }

    /// Whether it reports that a connection failed.
    pub fn is_failure(self) -> bool {
        self.failure().is_some()
    }

    /// How the connection failed that it reports.
    pub fn failure(self) -> Option<Error> {
        let error = error_in(&self.text.to_ascii_lowercase())?;
        (!self.is_quotation()).then_some(error)
    }

    /// Whether its words are not the program's own: it logs a request, or a line of source code in a Python traceback.
    pub(super) fn is_quotation(self) -> bool {
        const CODE: [&str; 8] = [
            "File \"", "for ", "raise ", "return ", "self.", "with ", "await ", "if ",
        ];
        let is_code = CODE
            .iter()
            .any(|start| self.text.trim_start().starts_with(start))
            && self.text.starts_with("  ");
        is_code || super::access::status(self.text).is_some() && !self.text.starts_with('{')
    }

    /// Whether it also says how. Otherwise the server may have answered, and refused a login.
    pub(super) fn is_network_error(self) -> bool {
        self.failure()
            .is_some_and(|error| error != Error::Unspecified)
    }

    /// The part of it that is kept.
    pub fn kept(self) -> String {
        self.text.trim().chars().take(MAX_CHARS).collect()
    }
}

fn error_in(lower: &str) -> Option<Error> {
    // In lower case, FileNotFoundError and ModuleNotFoundError have the ENOTFOUND of a failed lookup in them.
    if lower
        .match_indices("enotfound")
        .any(|(at, _)| lower[..at].ends_with(char::is_alphabetic))
    {
        return None;
    }
    Row::first(&WORDS.failure, lower)?.kind
}

/// Whether a text reports that a connection failed in this way.
pub fn has_failure(text: &str, error: Error) -> bool {
    text.lines()
        .any(|line| error_in(&line.to_ascii_lowercase()) == Some(error))
}

/// Notes the newest failure of each dependency, and adds those that only the output names. `addresses_of` gives the addresses
/// behind a name, because programs often log these. A line without any host is the failure of each dependency.
pub fn add_failures<'a>(
    dependencies: &mut Vec<Dependency>,
    newest_first: impl Iterator<Item = Line<'a>>,
    addresses_of: impl Fn(&str) -> Vec<IpAddr>,
) {
    let known = dependencies.len();
    let mut without_host = None;
    for line in newest_first {
        let lower = line.text.to_ascii_lowercase();
        let Some(error) = error_in(&lower) else {
            continue;
        };
        if line.is_quotation() {
            continue;
        }
        let failure = Failure {
            at: line.at,
            ..Failure::new(error, line.kept())
        };
        let named = named_in(&lower, error);
        let is_mentioned = |host: &str| {
            words(&lower).any(|word| word.split(':').next() == Some(&host.to_ascii_lowercase()))
        };
        let is_it = |it: &Dependency, (host, port): &(&str, Option<u16>)| {
            let same_host = it.host.eq_ignore_ascii_case(host)
                || host.parse().is_ok_and(|addr: IpAddr| {
                    addresses_of(&it.host).contains(&addr)
                        || (addr.is_loopback() && it.is_loopback())
                });
            same_host && (port.is_none() || it.port.is_none() || it.port == *port)
        };
        let mut is_known = false;
        for dependency in dependencies.iter_mut() {
            let same = named.iter().find(|address| is_it(dependency, address));
            if same.is_some() || (named.is_empty() && is_mentioned(&dependency.host)) {
                if let (None, Some((_, Some(port)))) = (dependency.port, same) {
                    dependency.port = Some(*port);
                    dependency.port_is_logged = true;
                }
                count(&mut dependency.failure, &failure);
                is_known = true;
            }
        }
        match named.first() {
            _ if is_known => {}
            None if error == Error::Unspecified => {}
            None => count(&mut without_host, &failure),
            Some(_) if dependencies.len() - known >= MAX_NEW => {}
            Some((host, port)) if port.is_some() || error == Error::Unresolved => {
                dependencies.push(Dependency {
                    failure: Some(failure),
                    ..Dependency::new(host, *port, Origin::Output)
                });
            }
            Some(_) => {}
        }
    }
    // Hosts outside the swarm are not probed on such weak grounds.
    let of_swarm = |dependency: &&mut Dependency| {
        let is_host = matches!(&dependency.origin, Origin::Variable { variable, .. } if super::settings::names_host(variable));
        dependency
            .failure
            .as_ref()
            .is_none_or(|failure| failure.error == Error::Unspecified)
            && !dependency.host.contains('.')
            && (is_host || !addresses_of(&dependency.host).is_empty())
    };
    dependencies
        .iter_mut()
        .filter(of_swarm)
        .for_each(|dependency| {
            dependency.failure = without_host.clone().or(dependency.failure.take())
        });
}

impl Failure {
    /// The address at which the program says that it failed.
    pub fn address(&self) -> Option<IpAddr> {
        named_in(&self.line.to_ascii_lowercase(), self.error)
            .iter()
            .find_map(|(host, _)| host.parse().ok())
    }
}

/// Keeps the newest failure that says most, and counts the others.
fn count(newest: &mut Option<Failure>, failure: &Failure) {
    match newest {
        Some(newest)
            if newest.error == Error::Unspecified && failure.error != Error::Unspecified =>
        {
            *newest = Failure {
                earlier: newest.earlier + 1,
                ..failure.clone()
            };
        }
        Some(newest) => newest.earlier += 1,
        None => *newest = Some(failure.clone()),
    }
}

pub(super) fn words(line: &str) -> impl Iterator<Item = &str> {
    let words = line.split(|char: char| char.is_whitespace() || "\"'`,;(){}<>=\\".contains(char));
    words
        .map(|word| word.trim_end_matches([':', '.']))
        .filter(|word| !word.is_empty())
}

/// The hosts that a line says the program tried, each with its port.
fn named_in(line: &str, error: Error) -> Vec<(&str, Option<u16>)> {
    let after = |words_before: &str| {
        Some(
            words(line.split_once(words_before)?.1)
                .next()?
                .trim_end_matches(']'),
        )
    };
    let unresolved = if error == Error::Unresolved {
        WORDS.before_name.words().filter_map(after).collect()
    } else {
        Vec::new()
    };
    let mut named: Vec<_> = unresolved
        .into_iter()
        .filter_map(Address::parse)
        .map(|it| (it.host, it.port))
        .collect();
    // What follows these in a line of nginx is about its own client.
    let of_nginx = line.contains(", request: ");
    let end = if of_nginx {
        [", host: ", ", referrer: "]
            .iter()
            .filter_map(|it| line.find(it))
            .min()
    } else {
        None
    };
    let all: Vec<&str> = words(&line[..end.unwrap_or(line.len())]).collect();
    // `server at "db" (10.0.1.2), port 5432`, `connect to db port 80`, `host='db', port=80`.
    let port_at = all.iter().position(|word| *word == "port");
    let port = port_at.and_then(|at| all.get(at + 1)?.parse::<u16>().ok());
    for (at, word) in all.iter().enumerate() {
        // Java writes `db/10.0.1.2:5432`.
        let word = if word.contains("://") {
            word
        } else {
            word.rsplit('/').next().unwrap_or(word)
        };
        let Some(address) = Address::parse(word) else {
            continue;
        };
        let is_addr = address.host.parse::<IpAddr>().is_ok();
        let leads_port = port.is_some()
            && port_at > Some(at)
            && (is_addr
                || at > 0
                    && ["at", "to", "host"].contains(&all[at - 1])
                    && !["connect", "server", "host"].contains(&word));
        // `main.go:12` is a place in the source.
        let is_place = !is_addr && !word.contains("://") && address.host.contains('.');
        let is_dns = address.port == Some(53);
        match address.port {
            _ if is_dns || (error == Error::Unresolved && is_addr) => {}
            Some(port) if port < EPHEMERAL && !is_place => named.push((address.host, Some(port))),
            None if leads_port && is_host(address.host) => named.push((address.host, port)),
            None if is_addr && !of_nginx => named.push((address.host, None)),
            _ => {}
        }
    }
    named
}

#[cfg(test)]
mod tests {
    use super::*;

    fn failed(known: &[(&str, Option<u16>)], line: &str) -> String {
        let mut all = known
            .iter()
            .map(|(host, port)| Dependency::new(host, *port, Origin::Argument))
            .collect();
        add_failures(
            &mut all,
            [Line {
                at: None,
                text: line,
            }]
            .into_iter(),
            |host| {
                if host == "db" {
                    vec![[10, 0, 1, 2].into()]
                } else {
                    vec![]
                }
            },
        );
        let shown = |dependency: &Dependency| {
            Some(format!(
                "{dependency} {:?}",
                dependency.failure.as_ref()?.error
            ))
        };
        all.iter().filter_map(shown).collect::<Vec<_>>().join(", ")
    }

    #[test]
    fn a_missing_file_is_no_failed_lookup() {
        assert!(!super::has_failure(
            "FileNotFoundError: [Errno 2] No such file or directory: '/a'",
            super::Error::Unresolved
        ));
        assert!(super::has_failure(
            "Error: getaddrinfo ENOTFOUND db",
            super::Error::Unresolved
        ));
    }

    #[test]
    fn a_line_of_any_program_names_the_host_and_the_error() {
        for (line, wanted) in [
            (
                "Error: connect ECONNREFUSED 127.0.0.1:6379",
                "127.0.0.1:6379 Refused",
            ),
            ("Error: getaddrinfo ENOTFOUND cache", "cache Unresolved"),
            (
                "main.go:12: dial tcp: lookup db on 127.0.0.11:53: no such host",
                "db Unresolved",
            ),
            (
                "read tcp 10.0.1.5:43210->10.0.1.2:5432: i/o timeout",
                "10.0.1.2:5432 Unanswered",
            ),
            (
                "psql: error: connection to server at \"db\" (10.0.1.2), port 5432 failed: Connection refused",
                "db:5432 Refused",
            ),
            (
                "could not translate host name \"db\" to address: Name or service not known",
                "db Unresolved",
            ),
            (
                "Could not connect to Redis at cache:6379: Temporary failure in name resolution",
                "cache:6379 Unresolved",
            ),
            (
                "curl: (7) Failed to connect to api port 80 after 1 ms: Could not connect to server",
                "api:80 Refused",
            ),
            (
                "HTTPConnectionPool(host='api', port=80): Max retries exceeded: [Errno 111] Connection refused",
                "api:80 Refused",
            ),
            (
                "connect() failed (113: No route to host) while connecting to upstream, client: 172.18.0.1, server: , \
                 request: \"GET / HTTP/1.1\", upstream: \"http://10.0.1.9:3000/\", host: \"shop:8080\"",
                "10.0.1.9:3000 Unanswered",
            ),
            (
                "java.net.ConnectException: Connection refused: db/10.0.1.2:5432",
                "10.0.1.2:5432 Refused",
            ),
            ("wget: bad address 'api:81'", "api:81 Unresolved"),
            (
                "Main Server Error [Error: getaddrinfo ENOTFOUND panel-db] {",
                "panel-db Unresolved",
            ),
            (
                "Error: P1001: Can't reach database server at `localhost:5432`",
                "localhost:5432 Unspecified",
            ),
            (
                "Connection to node -1 (kafka/10.0.1.4:9092) could not be established.",
                "10.0.1.4:9092 Unspecified",
            ),
            (
                "    for res in _socket.getaddrinfo(host, port, family, type, proto, flags):",
                "",
            ),
            ("12:00:01 GET /db:5432 200", ""),
        ] {
            assert_eq!(failed(&[], line), wanted, "{line}");
        }
    }

    #[test]
    fn a_failure_belongs_to_the_dependency_with_its_name_or_address() {
        let known = [
            ("db", Some(80)),
            ("cache", None),
            ("mail.example", Some(25)),
        ];
        let nginx = "[error] 7#7: *1 connect() failed (111: Connection refused) while connecting to upstream, client: 10.0.0.2, \
            server: , request: \"GET / HTTP/1.1\", upstream: \"http://10.0.1.2:80/\", host: \"127.0.0.1:8080\"";
        assert_eq!(failed(&known, nginx), "db:80 Refused");
        assert_eq!(
            failed(
                &known,
                "wget: can't connect to remote host (10.0.1.2): Connection refused"
            ),
            "db:80 Refused"
        );
        assert_eq!(
            failed(
                &known,
                "Error 111 connecting to cache:6379. Connection refused."
            ),
            "cache:6379 Refused"
        );
        assert_eq!(
            failed(&known, "(2002, \"Can't connect to server on 'db' (115)\")"),
            "db:80 Unspecified"
        );
        assert_eq!(failed(&known, "unable to connect to the printer"), "");
        assert_eq!(
            failed(&known, "gaierror: Name or service not known"),
            "db:80 Unresolved"
        );
    }

    #[test]
    fn each_sample_is_its_failure_and_names_its_host() {
        for row in &WORDS.failure {
            for sample in &row.samples {
                assert!(has_failure(sample, row.kind.unwrap()), "{sample}");
            }
        }
        for sample in &WORDS.before_name.samples {
            assert_eq!(failed(&[], sample), "db Unresolved", "{sample}");
        }
    }
}
