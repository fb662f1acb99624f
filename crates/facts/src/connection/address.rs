//! A host with a port, as settings and logs write it.

use std::net::IpAddr;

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
/// Schemes that name no TCP server.
const OTHER_SCHEMES: &[&str] = &[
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

/// One address.
pub(super) struct Address<'a> {
    pub(super) host: &'a str,
    /// The port that is written, else that of the scheme.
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
        // `jdbc:postgresql`, `--url=http`.
        let scheme = scheme.and_then(|scheme| scheme.rsplit([':', '=']).next());
        if scheme.is_some_and(|scheme| OTHER_SCHEMES.contains(&scheme)) {
            return None;
        }
        let authority = rest.split(['/', '?', '#']).next()?;
        let written = authority.rsplit(['@', '=']).next()?;
        let (host, port) = match written.strip_prefix('[') {
            Some(rest) => rest
                .split_once(']')
                .map(|(host, port)| (host, port.strip_prefix(':')))?,
            None => written
                .split_once(':')
                .map_or((written, None), |(host, port)| (host, Some(port))),
        };
        // ZooKeeper writes two ports. Only its leader listens on the first one.
        let last = |ports: &str| {
            ports
                .split(':')
                .take(2)
                .map_while(|port| port.parse::<u16>().ok())
                .last()
        };
        let port = match port {
            Some(ports) => Some(last(ports)?),
            None => None,
        };
        (is_host(host) && port != Some(0)).then(|| Self {
            host,
            port: port.or(scheme.and_then(usual_port)),
            written,
            is_evident: scheme.is_some() || port.is_some(),
        })
    }
}

fn usual_port(scheme: &str) -> Option<u16> {
    // `postgresql+psycopg2`.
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
        // What is copied from a setting need not be a URL: `jdbc:postgresql://db`, `server.1=zk1:2888:3888`.
        return Address::parse(text).map(|address| (address.host.to_owned(), address.port));
    };
    let host = url.host_str()?.trim_matches(['[', ']']);
    let is_name = host.parse::<IpAddr>().is_err()
        && host.contains(|char: char| char.is_ascii_alphabetic())
        && host
            .chars()
            .all(|char| char.is_ascii_alphanumeric() || "-_.".contains(char));
    let port = url.port_or_known_default().or(usual_port(url.scheme()));
    let is_tcp = !OTHER_SCHEMES.contains(&url.scheme()) && port != Some(0);
    (is_tcp && (is_name || is_host(host))).then(|| (host.to_owned(), port))
}

/// Whether the text is an address that can be connected to, or may be a host name.
pub(super) fn is_host(text: &str) -> bool {
    match text.parse::<IpAddr>() {
        Ok(addr) => !addr.is_unspecified() && !addr.is_multicast(),
        Err(_) => {
            text.len() <= 253
                && text.starts_with(|char: char| char.is_ascii_alphabetic())
                && text
                    .chars()
                    .all(|char| char.is_ascii_alphanumeric() || "-_.".contains(char))
        }
    }
}
