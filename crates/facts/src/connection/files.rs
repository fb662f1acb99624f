//! Addresses in the configuration files and scripts of any program.

use super::address::Address;
use super::settings::{is_inbound, names_host, stem};
use super::{Dependency, Origin};
use crate::only;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// An address in a file of a container.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct FileLine {
    /// The path in the container.
    pub path: String,
    /// The path on the node, where the file is on a bind mount or a volume.
    pub source: Option<String>,
    /// The line, from 1.
    pub line: u32,
    /// The address as it is written, without its scheme and path.
    pub written: String,
}

impl FileLine {
    pub(super) fn new(path: &str, line: u32, written: &str) -> Self {
        Self {
            path: path.to_owned(),
            source: None,
            line,
            written: written.to_owned(),
        }
    }
}

/// The extensions of files that may hold addresses.
const EXTENSIONS: &[&str] = &[
    "cfg",
    "cnf",
    "conf",
    "config",
    "env",
    "hcl",
    "ini",
    "js",
    "json",
    "mjs",
    "php",
    "properties",
    "py",
    "rb",
    "sh",
    "toml",
    "xml",
    "yaml",
    "yml",
];

/// How many lines from a host its port may stand.
const NEAR: u32 = 4;

/// The most addresses that are kept.
const MAX_ADDRESSES: usize = 64;

/// Whether a file of this name may hold settings.
pub fn is_settings_file(path: &str) -> bool {
    path.rsplit_once('.')
        .is_some_and(|(_, end)| EXTENSIONS.contains(&end))
}

/// The lines that are no comments, each with its number and its words.
fn code(text: &str) -> impl Iterator<Item = (u32, Vec<&str>)> {
    let lines = (1..).zip(text.lines().map(str::trim_start));
    lines
        .filter(|(_, line)| !line.starts_with(['#', ';', '*']) && !line.starts_with("//"))
        .map(|(number, line)| {
            let line = line.split(" #").next().unwrap_or(line);
            let words =
                line.split(|char: char| char.is_whitespace() || "\"'`,;(){}[]<>=".contains(char));
            (
                number,
                words
                    .map(|word| word.trim_matches(':'))
                    .filter(|word| !word.is_empty())
                    .collect(),
            )
        })
}

/// The hosts in these files, each given with its path: URLs, `host:port`, and the values of keys such as `host`.
pub fn of_files(files: &[(String, String)]) -> Vec<Dependency> {
    let mut found = Vec::new();
    for (path, text) in files {
        let lines: Vec<_> = code(text).collect();
        // In a program, a word without quotes is a variable or a keyword, as in `for url in urls`.
        let is_program = [".js", ".mjs", ".php", ".py", ".rb"]
            .iter()
            .any(|end| path.ends_with(end));
        let is_literal = |word: &str| {
            !is_program
                || ['"', '\'']
                    .iter()
                    .any(|quote| text.contains(&format!("{quote}{word}{quote}")))
        };
        for (number, words) in lines
            .iter()
            .filter(|(_, words)| !words.iter().any(|word| is_inbound(word)))
        {
            for (at, word) in words.iter().enumerate() {
                let key = at
                    .checked_sub(1)
                    .map(|before| words[before])
                    .filter(|key| names_host(key));
                // A capital begins a word of a message, as in "Server Error".
                let is_value =
                    key.is_some() && !word.starts_with(char::is_uppercase) && is_literal(word);
                let Some(address) = Address::parse(word).filter(|it| it.is_evident || is_value)
                else {
                    continue;
                };
                let apart = if address.port.is_none() {
                    key.and_then(|key| port_near(&lines, *number, key))
                } else {
                    None
                };
                let origin = Origin::File {
                    proxy: None,
                    at: FileLine::new(path, *number, address.written),
                    port_line: apart.map(|(line, _)| line),
                    sites: Vec::new(),
                };
                found.push(Dependency::new(
                    address.host,
                    address.port.or(apart.map(|(_, port)| port)),
                    origin,
                ));
                if found.len() == MAX_ADDRESSES {
                    return found;
                }
            }
        }
    }
    found
}

/// The line and the value of the key `db_port` for `db_host`: the nearest, and rather one that follows.
fn port_near(lines: &[(u32, Vec<&str>)], host_line: u32, host_key: &str) -> Option<(u32, u16)> {
    let wanted = format!("{}PORT", stem(host_key)?);
    let near = lines
        .iter()
        .filter(|(number, _)| number.abs_diff(host_line) <= NEAR);
    let ports = near.filter_map(|(number, words)| {
        let pair = words
            .windows(2)
            .find(|pair| pair[0].eq_ignore_ascii_case(&wanted))?;
        Some((*number, pair[1].parse().ok()?))
    });
    ports.min_by_key(|(number, _)| (*number < host_line, number.abs_diff(host_line)))
}

/// The line that makes a server listen on a loopback address, where one fits better than all others.
pub fn loopback_line(files: &[(String, String)], ports: &[u16]) -> Option<FileLine> {
    let mut found = Vec::new();
    for (path, text) in files {
        for (number, words) in code(text) {
            let addresses = words.iter().filter_map(|word| Address::parse(word));
            let mut local = addresses.filter(|it| ["127.0.0.1", "localhost"].contains(&it.host));
            let Some(address) = local.find(|it| it.port.is_none_or(|port| ports.contains(&port)))
            else {
                continue;
            };
            let has = |parts: &[&str]| {
                words.iter().any(|word| {
                    parts
                        .iter()
                        .any(|part| word.to_ascii_lowercase().contains(part))
                })
            };
            let has_port = address.port.is_some()
                || words
                    .iter()
                    .any(|it| it.parse().is_ok_and(|it| ports.contains(&it)));
            let fit = (
                has(&["bind", "listen"]),
                has_port,
                has(&["host", "addr", "interface"]),
            );
            if fit != (false, false, false) && !has(&["server_name", "allow", "proxy_pass"]) {
                found.push((fit, FileLine::new(path, number, address.host)));
            }
        }
    }
    let best = found.iter().map(|(fit, _)| *fit).max()?;
    found.retain(|(fit, _)| *fit == best);
    only(found).map(|(_, line)| line)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn file(text: &str) -> [(String, String); 1] {
        [("/a".to_owned(), text.to_owned())]
    }

    #[test]
    fn hosts_are_found_in_the_usual_formats() {
        let shown = |dependency: &Dependency| match &dependency.origin {
            Origin::File { at, port_line, .. } => format!("{} {dependency} {port_line:?}", at.line),
            _ => String::new(),
        };
        for (text, wanted) in [
            (
                "db:\n  user: postgres\n  host: localhost\n  port: 5433\n",
                "3 localhost:5433 Some(4)",
            ),
            (
                "{\"port\": 80,\n\"cache\": {\"host\": \"redis\", \"port\": 6379}}",
                "2 redis:6379 Some(2)",
            ),
            (
                "spring.datasource.url=jdbc:postgresql://db/shop",
                "1 db:5432 None",
            ),
            ("define('DB_HOST', 'mysql:3307');", "1 mysql:3307 None"),
            (
                "  - targets: ['localhost:9100']  # was node:9100",
                "1 localhost:9100 None",
            ),
            ("# host = old\nlisten = 127.0.0.1:80\nname = shop", ""),
        ] {
            assert_eq!(
                of_files(&file(text))
                    .iter()
                    .map(shown)
                    .collect::<Vec<_>>()
                    .join(", "),
                wanted,
                "{text}"
            );
        }
    }

    #[test]
    fn a_keyword_of_a_program_is_no_host() {
        let program = [(
            "/app.py".to_owned(),
            "for url in urls:\nconnect(host='db')".to_owned(),
        )];
        assert_eq!(
            of_files(&program)
                .iter()
                .map(ToString::to_string)
                .collect::<Vec<_>>(),
            ["db"]
        );
    }

    #[test]
    fn the_line_that_binds_is_told_from_those_that_connect() {
        let line = |text| loopback_line(&file(text), &[3000]).map(|it| it.line);
        assert_eq!(
            line("db = connect({host: 'localhost'})\napp.listen(3000, '127.0.0.1')"),
            Some(2)
        );
        assert_eq!(
            line("# bind 127.0.0.1\nbind 127.0.0.1 -::1\nreplicaof 127.0.0.1:6380"),
            Some(2)
        );
        assert_eq!(line("a_host: localhost\nb_host: localhost"), None);
    }
}
