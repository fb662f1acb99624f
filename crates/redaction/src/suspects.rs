//! Which lines may hold a secret: all others, which are most of a log, are skipped.

use super::search::Search;
use super::{logins, names, tokens};
use memchr::{memchr, memrchr};
use std::ops::Range;
use std::sync::LazyLock;

/// What is in the line of every secret, or in one shortly before, beside the words of the other tables.
const MARKS: &[&str] = &[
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
    // What SQL takes for a password.
    "identified by",
    // The users of JAAS.
    "LoginModule",
    // Flags of any program, and what is piped into one.
    "-p",
    "-user",
    "echo ",
    "add_user ",
];

/// How far behind a mark its secret may begin, in bytes: the password of a list of arguments is on a line of its own.
const REACH: usize = 512;

static MARKED: LazyLock<Search> = LazyLock::new(|| {
    let words = names::STEMS.iter().copied().chain(MARKS.iter().copied());
    Search::new(
        words
            .chain(tokens::beginnings())
            .chain(logins::programs())
            .collect(),
    )
});

/// The parts of a text that may hold secrets, in order. Each begins at the start of a line, or where the one before ends.
pub(super) struct Suspects<'t> {
    text: &'t [u8],
    /// The next mark.
    mark: Option<Range<usize>>,
    /// Where the last part ends.
    end: usize,
}

impl<'t> Suspects<'t> {
    pub(super) fn new(text: &'t str) -> Self {
        let text = text.as_bytes();
        Self {
            text,
            mark: MARKED.find(text, 0),
            end: 0,
        }
    }
}

impl Iterator for Suspects<'_> {
    type Item = Range<usize>;

    fn next(&mut self) -> Option<Range<usize>> {
        // An answer of the engine is one line, so its first mark makes all of it suspect.
        while self.end < self.text.len() {
            let next = self
                .mark
                .as_ref()
                .map_or(self.text.len(), |mark| mark.start);
            let before = self.text.get(self.end..next).unwrap_or_default();
            if let Some(login) = login_line(before) {
                let part = self.end + login.start..self.end + login.end;
                self.end = part.end;
                return Some(part);
            }
            let found = self.mark.take()?;
            self.mark = MARKED.find(self.text, found.end);
            let reach = (found.end + REACH).min(self.text.len());
            if reach > self.end {
                // No byte is looked at twice, however long its line is.
                let start = memrchr(b'\n', before).map_or(self.end, |at| self.end + at + 1);
                self.end =
                    memchr(b'\n', &self.text[reach..]).map_or(self.text.len(), |at| reach + at + 1);
                return Some(start..self.end);
            }
        }
        None
    }
}

/// The first line of `.pgpass`, which has no mark: `host:port:database:user:password`.
fn login_line(text: &[u8]) -> Option<Range<usize>> {
    let mut start = 0;
    while start < text.len() {
        let end = memchr(b'\n', &text[start..]).map_or(text.len(), |at| start + at + 1);
        let line = &text[start..end];
        let host = line
            .iter()
            .position(|b| b.is_ascii_whitespace() || b"\"'{}[]/:".contains(b))
            .unwrap_or(0);
        let is_port = |b: Option<&u8>| b.is_some_and(|b| b.is_ascii_digit() || *b == b'*');
        if host > 0 && line[host] == b':' && is_port(line.get(host + 1)) {
            return Some(start..end);
        }
        start = end;
    }
    None
}
