//! Finds failed connections in the output of any program. This works because libc and the runtimes use few phrases for them.
//!
//! [`Line::failure`] recognises the phrase, `find_targets` extracts the hosts from that line, and [`add_failures`] attaches the
//! failure to the matching dependency, which is a server that the container is known to connect to.

use super::address::Address;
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
const MAX_NEW_DEPENDENCIES: usize = 4;
const DNS_PORT: u16 = 53;
/// The first port that the kernel gives to clients.
const FIRST_EPHEMERAL_PORT: u16 = 32768;

/// A line of a program's output.
#[derive(Clone, Copy, Debug)]
pub struct Line<'a> {
    /// When the line was written, if known.
    pub at: Option<Timestamp>,
    pub text: &'a str,
}

impl<'a> Line<'a> {
    /// Splits container output in which each line starts with the engine's timestamp.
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

    /// The kind of connection failure that this line reports, if any.
    pub fn failure(self) -> Option<Error> {
        let error = error_in(&self.text.to_ascii_lowercase())?;
        (!self.is_quotation()).then_some(error)
    }

    /// Whether the line only quotes something: a client's request, or source code in a Python traceback.
    pub(super) fn is_quotation(self) -> bool {
        const CODE: [&str; 8] = [
            "File \"", "for ", "raise ", "return ", "self.", "with ", "await ", "if ",
        ];
        let is_code = CODE
            .iter()
            .any(|start| self.text.trim_start().starts_with(start))
            && self.text.starts_with("  ");
        if is_code {
            return true;
        }

        let is_access_log_line = super::access::status(self.text).is_some();
        // A JSON entry may report an error in another field, beside the request.
        let is_json = self.text.starts_with('{');
        is_access_log_line && !is_json
    }

    /// Whether the line names a specific network failure. An unspecific one may also be a refused login.
    pub(super) fn is_network_error(self) -> bool {
        self.failure()
            .is_some_and(|error| error != Error::Unspecified)
    }

    /// The text, trimmed and cut to the length that is stored.
    pub fn kept(self) -> String {
        swarm_redaction::shorten(self.text.trim(), MAX_CHARS)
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
    let max_dependencies = dependencies.len() + MAX_NEW_DEPENDENCIES;
    let mut without_host = None;
    for line in newest_first {
        let Some(error) = line.failure() else {
            continue;
        };
        let failure = Failure {
            at: line.at,
            ..Failure::new(error, line.kept())
        };
        let lower = line.text.to_ascii_lowercase();
        let targets = find_targets(&lower, error);

        let is_known =
            record_at_named_dependencies(dependencies, &failure, &lower, &targets, &addresses_of);
        if is_known {
            // The line is accounted for, so it adds no dependency.
            continue;
        }

        if let Some(target) = targets.first() {
            // A connection needs a port, but a lookup does not.
            let can_be_probed = target.port.is_some() || error == Error::Unresolved;
            if can_be_probed && dependencies.len() < max_dependencies {
                dependencies.push(Dependency {
                    failure: Some(failure),
                    ..Dependency::new(target.host, target.port, Origin::Output)
                });
            }
        } else if error != Error::Unspecified {
            // A line with neither a host nor a specific error, such as "unable to connect to the printer", is ignored.
            record_failure(&mut without_host, &failure);
        }
    }

    attribute_to_swarm_dependencies(dependencies, without_host.as_ref(), &addresses_of);
}

/// Records the failure at each dependency that its line names, and returns whether there was any.
///
/// A dependency without a port also takes the port from the line.
fn record_at_named_dependencies(
    dependencies: &mut [Dependency],
    failure: &Failure,
    lowercase_line: &str,
    targets: &[Target<'_>],
    addresses_of: impl Fn(&str) -> Vec<IpAddr>,
) -> bool {
    let mut names_any = false;
    for dependency in dependencies {
        let target = targets
            .iter()
            .find(|target| target.matches(dependency, &addresses_of));
        if dependency.port.is_none()
            && let Some(port) = target.and_then(|target| target.port)
        {
            dependency.port = Some(port);
            dependency.port_is_logged = true;
        }

        let is_named = target.is_some()
            || (targets.is_empty() && mentions_host(lowercase_line, &dependency.host));
        if is_named {
            record_failure(&mut dependency.failure, failure);
            names_any = true;
        }
    }
    names_any
}

/// A failure that names no host may concern any dependency, but it is too weak a reason to probe hosts outside the swarm.
fn attribute_to_swarm_dependencies(
    dependencies: &mut [Dependency],
    failure: Option<&Failure>,
    addresses_of: impl Fn(&str) -> Vec<IpAddr>,
) {
    // A probe can confirm a refusal or a failed lookup. A server that hangs still accepts it, so a timeout would stay with each of them.
    let candidates = dependencies
        .iter()
        .filter(|dependency| is_in_swarm(dependency, &addresses_of));
    if failure.is_some_and(|failure| failure.error == Error::Unanswered) && candidates.count() > 1 {
        return;
    }

    for dependency in dependencies {
        let lacks_specific_failure = dependency
            .failure
            .as_ref()
            .is_none_or(|failure| failure.error == Error::Unspecified);
        if lacks_specific_failure
            && is_in_swarm(dependency, &addresses_of)
            && let Some(failure) = failure
        {
            dependency.failure = Some(failure.clone());
        }
    }
}

fn mentions_host(lower: &str, host: &str) -> bool {
    let host = host.to_ascii_lowercase();
    words(lower).any(|word| word.split(':').next() == Some(&host))
}

/// Whether the host looks like a service: its name has no dot, and it is known to have addresses or stands in a variable such as
/// `DB_HOST`.
fn is_in_swarm(dependency: &Dependency, addresses_of: impl Fn(&str) -> Vec<IpAddr>) -> bool {
    let is_host_variable = match &dependency.origin {
        Origin::Variable { variable, .. } => super::settings::names_host(variable),
        _ => false,
    };
    !dependency.host.contains('.')
        && (is_host_variable || !addresses_of(&dependency.host).is_empty())
}

/// A host that a program tried to reach, according to its output.
struct Target<'a> {
    host: &'a str,
    port: Option<u16>,
}

impl Target<'_> {
    fn matches(&self, dependency: &Dependency, addresses_of: impl Fn(&str) -> Vec<IpAddr>) -> bool {
        let is_same_host = dependency.host.eq_ignore_ascii_case(self.host)
            || self.host.parse().is_ok_and(|addr: IpAddr| {
                addresses_of(&dependency.host).contains(&addr)
                    || (addr.is_loopback() && dependency.is_loopback())
            });
        is_same_host
            && (self.port.is_none() || dependency.port.is_none() || self.port == dependency.port)
    }
}

impl Failure {
    /// The address at which the program says that it failed.
    pub fn address(&self) -> Option<IpAddr> {
        find_targets(&self.line.to_ascii_lowercase(), self.error)
            .iter()
            .find_map(|target| target.host.parse().ok())
    }
}

/// Keeps the newest failure, unless an older one is more specific, and counts the others.
fn record_failure(newest: &mut Option<Failure>, failure: &Failure) {
    match newest {
        Some(newest)
            if newest.error == Error::Unspecified && failure.error != Error::Unspecified =>
        {
            *newest = Failure {
                earlier: newest.earlier + 1,
                first_at: failure.at,
                ..failure.clone()
            };
        }
        Some(newest) => {
            newest.earlier += 1;
            newest.first_at = failure.at;
        }
        None => *newest = Some(failure.clone()),
    }
}

pub(super) fn words(line: &str) -> impl Iterator<Item = &str> {
    let words = line.split(|char: char| char.is_whitespace() || "\"'`,;(){}<>=\\".contains(char));
    words
        .map(|word| word.trim_end_matches([':', '.']))
        .filter(|word| !word.is_empty())
}

/// The names that follow a phrase about a failed lookup.
fn unresolved_targets(line: &str) -> impl Iterator<Item = Target<'_>> {
    WORDS.before_name.words().filter_map(move |phrase| {
        let (_, rest) = line.split_once(phrase)?;
        // NATS writes `lookup for host "db"`.
        let rest = rest.trim_start().strip_prefix("for host ").unwrap_or(rest);
        let Address { host, port, .. } = Address::parse(words(rest).next()?.trim_end_matches(']'))?;
        Some(Target { host, port })
    })
}

/// The end of an nginx error line describes nginx's own client, not the upstream.
fn strip_nginx_client_fields(line: &str) -> &str {
    let end = [", host: ", ", referrer: "]
        .iter()
        .filter_map(|field| line.find(field))
        .min();
    &line[..end.unwrap_or(line.len())]
}

/// Finds the hosts that the program tried. `line` must be in lower case.
fn find_targets(line: &str, error: Error) -> Vec<Target<'_>> {
    let mut targets = Vec::new();
    if error == Error::Unresolved {
        targets.extend(unresolved_targets(line));
    }

    let is_nginx = line.contains(", request: ");
    let line = if is_nginx {
        strip_nginx_client_fields(line)
    } else {
        line
    };
    let words: Vec<&str> = words(line).collect();

    // The port may follow separately: `server at "db" (10.0.1.2), port 5432`, `connect to db port 80`, `host='db', port=80`.
    let port_index = words.iter().position(|word| *word == "port");
    let separate_port = port_index.and_then(|index| words.get(index + 1)?.parse::<u16>().ok());

    for (index, word) in words.iter().enumerate() {
        // Java writes `db/10.0.1.2:5432`.
        let word = if word.contains("://") {
            word
        } else {
            word.rsplit('/').next().unwrap_or(word)
        };
        let Some(Address { host, port, .. }) = Address::parse(word) else {
            continue;
        };

        // The address in a failed lookup belongs to the DNS server.
        let is_ip = host.parse::<IpAddr>().is_ok();
        let is_dns_server = port == Some(DNS_PORT) || (error == Error::Unresolved && is_ip);
        if is_dns_server {
            continue;
        }

        let precedes_port = separate_port.is_some() && port_index > Some(index);
        // In `to db` the word is a host, but not in `failed to connect` or `to server`.
        let is_introduced_as_host = matches!(words[..index], [.., "at" | "to" | "host"])
            && !matches!(word, "connect" | "server" | "host");
        // `main.go:12` is a place in the source code.
        let is_source_location = !is_ip && !word.contains("://") && host.contains('.');
        match port {
            // A higher port is the program's own end of the connection, as in `10.0.1.5:43210->10.0.1.2:5432`.
            Some(..FIRST_EPHEMERAL_PORT) if !is_source_location => {
                targets.push(Target { host, port })
            }
            None if precedes_port && (is_ip || is_introduced_as_host) => targets.push(Target {
                host,
                port: separate_port,
            }),
            // In a line of nginx, an address without a port is that of its client, as in `client: 172.18.0.1`.
            None if is_ip && !is_nginx => targets.push(Target { host, port }),
            _ => {}
        }
    }
    targets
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
                r#"lookup for host "db": lookup db on 127.0.0.11:53: server misbehaving"#,
                "db Unresolved",
            ),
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
