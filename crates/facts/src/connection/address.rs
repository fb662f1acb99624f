//! Parses a host and a port from settings, logs and the command line.

use std::net::IpAddr;

/// The longest name that DNS allows.
const MAX_HOSTNAME_LENGTH: usize = 253;

/// The TCP ports of URL schemes.
const SCHEMES: &[(&[&str], u16)] = &[
    (&["http", "ws", "h2c"], 80),
    (&["https", "wss"], 443),
    (&["postgres", "postgresql", "postgis", "pgsql"], 5432),
    (&["mysql", "mysql2", "mariadb"], 3306),
    (&["redis", "rediss", "valkey"], 6379),
    (&["mongodb"], 27017),
    (&["amqp"], 5672),
    (&["amqps"], 5671),
    (&["mqtt"], 1883),
    (&["nats"], 4222),
    (&["ldap"], 389),
    (&["memcached"], 11211),
    (&["sqlserver"], 1433),
];
/// Schemes that do not name a TCP server.
const NON_TCP_SCHEMES: &[&str] = &[
    "udp",
    "unix",
    "file",
    "sqlite",
    "s3",
    "gs",
    "statsd",
    "mongodb+srv",
    "dns",
];

pub(super) struct Address<'a> {
    pub(super) host: &'a str,
    /// The explicit port, or else the scheme's default.
    pub(super) port: Option<u16>,
    /// The host and the port as they are written.
    pub(super) written: &'a str,
    /// Whether a scheme or a port shows that it is an address and not just a word.
    pub(super) is_evident: bool,
}

impl<'a> Address<'a> {
    /// Reads `[scheme://][user@]host[:port][/path]`.
    pub(super) fn parse(text: &'a str) -> Option<Self> {
        let (scheme, rest) = text
            .split_once("://")
            .map_or((None, text), |(scheme, rest)| (Some(scheme), rest));
        // The scheme may have a prefix, as in `jdbc:postgresql` or `--url=http`.
        let scheme = scheme.and_then(|scheme| scheme.rsplit([':', '=']).next());
        if scheme.is_some_and(|scheme| NON_TCP_SCHEMES.contains(&scheme)) {
            return None;
        }

        let authority = rest.split(['/', '?', '#']).next()?;
        // The host follows a user, as in `app@db`, or the name of a setting, as in `--server=db`.
        let written = authority.rsplit(['@', '=']).next()?;
        let (host, port) = split_host_and_port(written)?;
        let port = match port {
            Some(ports) => Some(parse_port(ports)?),
            None => None,
        };
        if !is_host(host) || port == Some(0) {
            return None;
        }

        Some(Self {
            host,
            port: port.or(scheme.and_then(usual_port)),
            written,
            is_evident: scheme.is_some() || port.is_some(),
        })
    }
}

fn split_host_and_port(text: &str) -> Option<(&str, Option<&str>)> {
    if let Some(ipv6) = text.strip_prefix('[') {
        let (host, rest) = ipv6.split_once(']')?;
        return Some((host, rest.strip_prefix(':')));
    }
    match text.split_once(':') {
        Some((host, port)) => Some((host, Some(port))),
        None => Some((text, None)),
    }
}

/// ZooKeeper writes two ports, as in `2888:3888`. Only its leader listens on the first, so the second is preferred.
fn parse_port(text: &str) -> Option<u16> {
    text.split(':')
        .take(2)
        .map_while(|port| port.parse().ok())
        .last()
}

fn usual_port(scheme: &str) -> Option<u16> {
    // The scheme may name a driver, as in `postgresql+psycopg2`.
    let name = scheme.split('+').next()?;
    SCHEMES
        .iter()
        .find(|(names, _)| names.contains(&name))
        .map(|(_, port)| *port)
}

/// The host and the port of an address that the user typed, such as `db:5432` or `postgres://db`.
pub fn typed_address(text: &str) -> Option<(String, Option<u16>)> {
    let with_scheme = if text.contains("://") {
        text.to_owned()
    } else {
        format!("tcp://{text}")
    };

    let Some(url) = url::Url::parse(&with_scheme)
        .ok()
        .filter(|url| url.has_host() && !url.authority().contains('='))
    else {
        // Text that was copied from a setting may not be a URL: `jdbc:postgresql://db`, `server.1=zk1:2888:3888`.
        return Address::parse(text).map(|address| (address.host.to_owned(), address.port));
    };

    let host = url.host_str()?.trim_matches(['[', ']']);
    // Unlike `is_host`, this accepts a name that begins with a digit, such as `3scale`.
    let is_name = host.parse::<IpAddr>().is_err()
        && host.contains(|char: char| char.is_ascii_alphabetic())
        && host.chars().all(is_hostname_char);
    let port = url.port_or_known_default().or(usual_port(url.scheme()));
    let is_tcp = !NON_TCP_SCHEMES.contains(&url.scheme()) && port != Some(0);
    (is_tcp && (is_name || is_host(host))).then(|| (host.to_owned(), port))
}

/// Whether the text is an address that can be connected to, or may be a host name.
pub(super) fn is_host(text: &str) -> bool {
    match text.parse::<IpAddr>() {
        Ok(addr) => !addr.is_unspecified() && !addr.is_multicast(),
        Err(_) => {
            text.len() <= MAX_HOSTNAME_LENGTH
                && text.starts_with(|char: char| char.is_ascii_alphabetic())
                && text.chars().all(is_hostname_char)
        }
    }
}

fn is_hostname_char(char: char) -> bool {
    char.is_ascii_alphanumeric() || "-_.".contains(char)
}
