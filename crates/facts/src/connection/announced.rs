//! Where a server says that it listens. Most write it when they start.

use super::address::Address;
use super::output::{Line, WORDS, words};
use crate::host::{Listener, Owner, Protocol};
use std::net::{IpAddr, Ipv4Addr};

/// The most sockets that are kept.
const MAX_SOCKETS: usize = 8;

/// The sockets that these lines name. A port alone, or with a name, stands for all addresses.
pub fn announced<'a>(lines: impl Iterator<Item = Line<'a>>) -> Vec<Listener> {
    let mut found: Vec<Listener> = Vec::new();
    for line in lines.filter(|line| !line.is_failure()) {
        let lower = line.text.to_ascii_lowercase();
        let Some(start) = WORDS
            .before_socket
            .words()
            .filter_map(|words| lower.find(words))
            .min()
        else {
            continue;
        };
        let Some((addr, port)) = socket(&lower[start..]) else {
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

fn socket(text: &str) -> Option<(IpAddr, u16)> {
    let words: Vec<&str> = words(text).collect();
    let port = words.iter().enumerate().find_map(|(at, word)| {
        match (&words[..at], word.trim_end_matches('/').rsplit_once(':')) {
            (_, Some((_, port))) if !word.starts_with("unix") => port.parse().ok(),
            ([.., "port" | "on"], None) => word.parse().ok(),
            _ => None,
        }
    })?;
    let local = |word: &&str| match Address::parse(word)?.host {
        "localhost" => Some(Ipv4Addr::LOCALHOST.into()),
        host => host.parse::<IpAddr>().ok().filter(IpAddr::is_loopback),
    };
    Some((
        words
            .iter()
            .find_map(local)
            .unwrap_or(Ipv4Addr::UNSPECIFIED.into()),
        port,
    ))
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
            let found = announced([Line { at: None, text }].into_iter());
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
            let found = announced([Line { at: None, text }].into_iter());
            assert_eq!(found.first().map(|it| it.port), Some(8080), "{text}");
        }
    }
}
