//! Finds the lines that may hold a secret, so that the others, which are most of a log, can be skipped.

use super::search::Search;
use super::{logins, names, tokens};
use memchr::{memchr, memrchr};
use std::ops::Range;
use std::sync::LazyLock;

/// Every secret has a trigger on its line or shortly before it: one of these, a stem of a name, a token prefix or a program.
const TRIGGERS: &[&str] = &[
    // Swarm tokens and unlock keys, and private keys.
    "SWM",
    "-----BEGIN ",
    // Logins in URLs and before hosts.
    "@",
    // The token of a Telegram bot, a JSON web token, and hashes of passwords.
    ":AA",
    "eyJ",
    "$1$",
    "$5$",
    "$6$",
    "$y$",
    "$apr1$",
    "$2a$",
    "$2b$",
    "$2y$",
    "$argon2",
    ".atlasv1.",
    // Passwords in SQL.
    "identified by",
    // The users of JAAS.
    "LoginModule",
    // Flags of any program, and what is piped into one.
    "-p",
    "-user",
    "echo ",
    "printf ",
    "add_user ",
];

/// How many bytes after a trigger its secret may begin. In a list of arguments, the password is on a line of its own.
const REACH: usize = 512;

static TRIGGER_SEARCH: LazyLock<Search> = LazyLock::new(|| {
    let words = names::STEMS.iter().copied().chain(TRIGGERS.iter().copied());
    Search::new(
        words
            .chain(tokens::prefixes())
            .chain(logins::programs())
            .collect(),
    )
});

/// The parts of a text that may hold secrets, in order. Each begins at the start of a line, or where the one before ends.
pub(super) struct Suspects<'t> {
    text: &'t [u8],
    next_trigger: Option<Range<usize>>,
    /// Where the last part ends.
    end: usize,
}

impl<'t> Suspects<'t> {
    pub(super) fn new(text: &'t str) -> Self {
        let text = text.as_bytes();
        Self {
            text,
            next_trigger: TRIGGER_SEARCH.find(text, 0),
            end: 0,
        }
    }
}

impl Iterator for Suspects<'_> {
    type Item = Range<usize>;

    fn next(&mut self) -> Option<Range<usize>> {
        // An answer of the engine is one line, so its first trigger makes all of it suspect and ends the search.
        while self.end < self.text.len() {
            let next = self
                .next_trigger
                .as_ref()
                .map_or(self.text.len(), |next_trigger| next_trigger.start);
            let before = self.text.get(self.end..next).unwrap_or_default();
            if let Some(login) = find_pgpass_line(before) {
                let part = self.end + login.start..self.end + login.end;
                self.end = part.end;
                return Some(part);
            }

            let found = self.next_trigger.take()?;
            self.next_trigger = TRIGGER_SEARCH.find(self.text, found.end);
            let reach = (found.end + REACH).min(self.text.len());
            let is_in_last_part = reach <= self.end;
            if !is_in_last_part {
                // Extend the part to whole lines. Searching only `before` keeps the time linear, however long the line is.
                let start = memrchr(b'\n', before).map_or(self.end, |pos| self.end + pos + 1);
                self.end = memchr(b'\n', &self.text[reach..])
                    .map_or(self.text.len(), |pos| reach + pos + 1);
                return Some(start..self.end);
            }
        }
        None
    }
}

/// Finds the first line that starts like `host:port:database:user:password`. Such a line has no trigger.
fn find_pgpass_line(text: &[u8]) -> Option<Range<usize>> {
    let mut start = 0;
    while start < text.len() {
        let end = memchr(b'\n', &text[start..]).map_or(text.len(), |pos| start + pos + 1);
        if starts_with_host_and_port(&text[start..end]) {
            return Some(start..end);
        }
        start = end;
    }
    None
}

fn starts_with_host_and_port(line: &[u8]) -> bool {
    let host_length = line
        .iter()
        .position(|b| b.is_ascii_whitespace() || b"\"'{}[]/:".contains(b))
        .unwrap_or(0);
    host_length > 0 && matches!(line[host_length..], [b':', b'0'..=b'9' | b'*', ..])
}
