//! Finds the sockets that a server announces in its output, usually at startup.

use super::address::Address;
use super::output::{Line, WORDS, words};
use crate::system::host::{Listener, Owner, Protocol};
use std::net::{IpAddr, Ipv4Addr};

/// The most sockets that are kept.
const MAX_SOCKETS: usize = 8;

/// The sockets that these lines name. A port alone, or with a name, stands for all addresses.
pub fn find_announced_listeners<'a>(lines: impl Iterator<Item = Line<'a>>) -> Vec<Listener> {
    let mut found: Vec<Listener> = Vec::new();
    // An address in a failed connection is that of another server.
    for line in lines.filter(|line| !line.is_failure()) {
        let Some((addr, port)) = announced_socket(line.text) else {
            continue;
        };
        let listener = Listener {
            protocol: Protocol::Tcp,
            addr,
            port,
            owner: Owner::Unknown,
            queued: None,
            unread_seconds: None,
        };
        if found.len() < MAX_SOCKETS && !found.contains(&listener) {
            found.push(listener);
        }
    }
    found
}

/// The socket after a phrase such as `listening`. Any address other than a loopback one is returned as 0.0.0.0.
fn announced_socket(line: &str) -> Option<(IpAddr, u16)> {
    let line = line.to_ascii_lowercase();
    let start = WORDS
        .before_socket
        .words()
        .filter_map(|phrase| line.find(phrase))
        .min()?;
    let words: Vec<&str> = words(&line[start..]).collect();

    let port = find_port(&words)?;
    let loopback = words.iter().copied().find_map(parse_loopback);
    Some((loopback.unwrap_or(Ipv4Addr::UNSPECIFIED.into()), port))
}

/// Finds the port in `host:80`, `port 80` or `on 80`. A socket such as `unix:/run/app.sock` has none.
fn find_port(words: &[&str]) -> Option<u16> {
    let mut previous = "";
    for word in words {
        let port = match word.trim_end_matches('/').rsplit_once(':') {
            Some((_, port)) if !word.starts_with("unix") => port.parse().ok(),
            None if matches!(previous, "port" | "on") => word.parse().ok(),
            _ => None,
        };
        if port.is_some() {
            return port;
        }
        previous = word;
    }
    None
}

fn parse_loopback(word: &str) -> Option<IpAddr> {
    match Address::parse(word)?.host {
        "localhost" => Some(Ipv4Addr::LOCALHOST.into()),
        host => host.parse().ok().filter(IpAddr::is_loopback),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_usual_servers_name_their_socket() {
        for (text, wanted) in [
            (
                "[2026-01-01 10:00:00 +0000] [1] [INFO] Listening at: http://127.0.0.1:8000 (1)",
                "127.0.0.1:8000",
            ),
            (
                "LOG:  listening on IPv4 address \"0.0.0.0\", port 5432",
                "0.0.0.0:5432",
            ),
            (
                "LOG:  listening on IPv4 address \"127.0.0.1\", port 5432",
                "127.0.0.1:5432",
            ),
            (
                "LOG:  listening on Unix socket \"/var/run/postgresql/.s.PGSQL.5432\"",
                "",
            ),
            (
                "1:M 01 Jan 2026 10:00:00.000 * Running mode=standalone, port=6379.",
                "0.0.0.0:6379",
            ),
            ("Now listening on: http://[::]:8080", "0.0.0.0:8080"),
            (" * Running on http://localhost:5000/", "127.0.0.1:5000"),
            ("10:00:00 server listening on 3000", "0.0.0.0:3000"),
            ("10:00:00 GET /db:5432 200", ""),
        ] {
            let found = find_announced_listeners([Line { at: None, text }].into_iter());
            assert_eq!(
                found
                    .first()
                    .map(|it| format!("{}:{}", it.addr, it.port))
                    .unwrap_or_default(),
                wanted,
                "{text}"
            );
        }
    }

    #[test]
    fn each_sample_names_its_port() {
        for text in &WORDS.before_socket.samples {
            let found = find_announced_listeners([Line { at: None, text }].into_iter());
            assert_eq!(found.first().map(|it| it.port), Some(8080), "{text}");
        }
    }
}
