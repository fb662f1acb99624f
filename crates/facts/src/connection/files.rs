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
    /// The path on the node, if the file is on a bind mount or a volume.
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

/// The greatest distance, in lines, between a host and its port.
const MAX_PORT_DISTANCE: u32 = 4;

/// The most addresses that are kept.
const MAX_ADDRESSES: usize = 64;

/// Whether a file of this name may hold settings.
pub fn is_settings_file(path: &str) -> bool {
    path.rsplit_once('.')
        .is_some_and(|(_, end)| EXTENSIONS.contains(&end))
}

/// A line of a file that is not a comment.
struct CodeLine<'a> {
    number: u32,
    words: Vec<&'a str>,
}

impl CodeLine<'_> {
    fn mentions(&self, keywords: &[&str]) -> bool {
        let mut words = self.words.iter().map(|word| word.to_ascii_lowercase());
        words.any(|word| keywords.iter().any(|keyword| word.contains(keyword)))
    }

    fn port_after(&self, key: &str) -> Option<u16> {
        let pair = self
            .words
            .windows(2)
            .find(|pair| pair[0].eq_ignore_ascii_case(key))?;
        pair[1].parse().ok()
    }
}

fn code_lines(text: &str) -> impl Iterator<Item = CodeLine<'_>> {
    let is_comment = |line: &str| line.starts_with(['#', ';', '*']) || line.starts_with("//");
    (1..)
        .zip(text.lines().map(str::trim_start))
        .filter(move |(_, line)| !is_comment(line))
        .map(|(number, line)| CodeLine {
            number,
            words: split_words(line),
        })
}

fn split_words(line: &str) -> Vec<&str> {
    let code = line.split(" #").next().unwrap_or(line);
    code.split(|char: char| char.is_whitespace() || "\"'`,;(){}[]<>=".contains(char))
        .map(|word| word.trim_matches(':'))
        .filter(|word| !word.is_empty())
        .collect()
}

/// Finds URLs, `host:port` and the values of keys such as `host`. Each file is a path and its text.
pub fn dependencies_in_files(files: &[(String, String)]) -> Vec<Dependency> {
    let mut found = Vec::new();
    for (path, text) in files {
        let file = File {
            path,
            text,
            lines: code_lines(text).collect(),
        };
        for line in &file.lines {
            // Skip lines that say where the program listens or which clients it admits, because they name no server.
            if line.words.iter().any(|word| is_inbound(word)) {
                continue;
            }

            for index in 0..line.words.len() {
                found.extend(file.dependency_at(line, index));
                if found.len() == MAX_ADDRESSES {
                    return found;
                }
            }
        }
    }
    found
}

struct File<'a> {
    path: &'a str,
    text: &'a str,
    lines: Vec<CodeLine<'a>>,
}

impl File<'_> {
    /// The dependency that the word at `index` names, if any.
    fn dependency_at(&self, line: &CodeLine<'_>, index: usize) -> Option<Dependency> {
        let word = line.words[index];
        let address = Address::parse(word)?;
        // The word before it, if that is a key such as `db_host`.
        let host_key = line.words[..index].last().filter(|key| names_host(key));
        // A capitalised word is part of a message, as in "Server Error".
        let is_host_value =
            host_key.is_some() && !word.starts_with(char::is_uppercase) && self.is_literal(word);
        if !address.is_evident && !is_host_value {
            return None;
        }

        let (port_line, port) = match (address.port, host_key) {
            (None, Some(key)) => self.find_port_near(line.number, key).unzip(),
            (port, _) => (None, port),
        };
        let origin = Origin::File {
            proxy: None,
            at: FileLine::new(self.path, line.number, address.written),
            port_line,
            sites: Vec::new(),
        };
        Some(Dependency::new(address.host, port, origin))
    }

    /// In source code, a word without quotes is a variable or a keyword, as in `for url in urls`.
    fn is_literal(&self, word: &str) -> bool {
        let is_source_code = [".js", ".mjs", ".php", ".py", ".rb"]
            .iter()
            .any(|extension| self.path.ends_with(extension));
        !is_source_code
            || ['"', '\'']
                .iter()
                .any(|quote| self.text.contains(&format!("{quote}{word}{quote}")))
    }

    /// For a key such as `db_host`, finds the line and value of the nearest `db_port`. A port after the host is preferred.
    fn find_port_near(&self, host_line: u32, host_key: &str) -> Option<(u32, u16)> {
        let port_key = format!("{}PORT", stem(host_key)?);
        self.lines
            .iter()
            .filter(|line| line.number.abs_diff(host_line) <= MAX_PORT_DISTANCE)
            .filter_map(|line| Some((line.number, line.port_after(&port_key)?)))
            .min_by_key(|(number, _)| (*number < host_line, number.abs_diff(host_line)))
    }
}

/// The signs that a line sets the listening address, strongest first.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
struct BindScore {
    mentions_listening: bool,
    has_port: bool,
    mentions_address: bool,
}

/// The line that makes a server listen on a loopback address, if one line fits better than all others.
///
/// `ports` are those on which it listens. An address with any other port is one that the program connects to.
pub fn loopback_line(files: &[(String, String)], ports: &[u16]) -> Option<FileLine> {
    let mut candidates = Vec::new();
    for (path, text) in files {
        candidates
            .extend(code_lines(text).filter_map(|line| score_loopback_line(path, &line, ports)));
    }

    let best = candidates.iter().map(|(score, _)| *score).max()?;
    candidates.retain(|(score, _)| *score == best);
    only(candidates).map(|(_, line)| line)
}

fn score_loopback_line(
    path: &str,
    line: &CodeLine<'_>,
    ports: &[u16],
) -> Option<(BindScore, FileLine)> {
    let address = line
        .words
        .iter()
        .filter_map(|word| Address::parse(word))
        .filter(|address| ["127.0.0.1", "localhost"].contains(&address.host))
        .find(|address| address.port.is_none_or(|port| ports.contains(&port)))?;
    // These directives may name localhost, but do not set the listening address.
    if line.mentions(&["server_name", "allow", "proxy_pass"]) {
        return None;
    }

    let mut numbers = line.words.iter().filter_map(|word| word.parse().ok());
    let score = BindScore {
        mentions_listening: line.mentions(&["bind", "listen"]),
        has_port: address.port.is_some() || numbers.any(|number| ports.contains(&number)),
        mentions_address: line.mentions(&["host", "addr", "interface"]),
    };
    let has_no_sign = score == BindScore::default();
    if has_no_sign {
        return None;
    }
    Some((score, FileLine::new(path, line.number, address.host)))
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
                dependencies_in_files(&file(text))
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
            dependencies_in_files(&program)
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
