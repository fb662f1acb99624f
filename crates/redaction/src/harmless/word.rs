//! What is kept of one word.

use super::forms::{
    is_address, is_among, is_domain, is_file, is_identifier, is_number, is_ordinary, is_plain,
    is_port, is_switch, runs,
};
use super::kind::ValueKind;
use super::{ATOM, Harmless, WITHHELD};

/// Users, which are no hosts in `admin:1234`.
const USERS: &str = "admin administrator guest root user";
/// Options of the JVM that have their value attached.
const ATTACHED: [&str; 5] = ["-Xms", "-Xmx", "-Xss", "-Xmn", "-XX:"];

/// Whether a part of a path at an internal server is made of words.
fn is_worded(part: &str) -> bool {
    is_plain(part) && !part.contains(char::is_numeric)
}

impl Harmless {
    /// The harmless parts of a word; `None` where it has none.
    pub(super) fn word(&mut self, kind: ValueKind, word: &str) -> Option<String> {
        let is_operator =
            runs(word).next().is_none() && word.chars().filter(|it| *it != ATOM).count() <= 2;
        if is_switch(word)
            || is_operator && word.chars().all(|char| char.is_ascii() || char == ATOM)
        {
            return Some(word.to_owned());
        }
        if let Some((scheme, rest)) = word.split_once("://") {
            let is_scheme = scheme.split([':', '+']).all(is_plain) && scheme.len() <= 32;
            return is_scheme.then(|| format!("{scheme}://{}", self.url(kind, scheme, rest)));
        }
        if kind == ValueKind::Secret {
            return word
                .starts_with("/run/secrets/")
                .then(|| self.path(word, is_plain));
        }
        if is_address(word)
            || is_number(word, kind == ValueKind::Quantity)
            || self.is_name(kind, word)
        {
            return Some(word.to_owned());
        }
        if let Some((user, host)) = word.rsplit_once('@') {
            let user = self.name_or_mark(
                if kind == ValueKind::Choice {
                    kind
                } else {
                    ValueKind::Other
                },
                user,
            );
            return Some(format!("{user}@{}", self.located(kind, host)?));
        }
        if ["/", "./", "../", "~/"]
            .iter()
            .any(|start| word.trim_start_matches(ATOM).starts_with(start))
        {
            let paths: Vec<_> = word
                .split(':')
                .map(|path| self.path(path, is_plain))
                .collect();
            return Some(paths.join(":"));
        }
        self.located(kind, word)
    }

    /// An option without a value that is attached to it; `None` where the word is no option.
    pub(super) fn flag(&mut self, word: &str, has_value: bool) -> Option<String> {
        let name = word.strip_prefix('-').filter(|name| !is_address(name))?;
        let first = name
            .trim_start_matches('-')
            .chars()
            .next()
            .filter(char::is_ascii_alphabetic)?;
        let is_long =
            name.starts_with('-') || has_value || ATTACHED.iter().any(|it| word.starts_with(it));
        let is_letters = name.chars().all(|char| char.is_ascii_alphabetic());
        // `-fsSL` are several options, and `-retry-join` is one. These letters take passwords.
        let is_short = name.len() <= 2 || is_letters && name.len() <= 5 && !"apPw".contains(first);
        let is_words =
            name.contains(['-', '.']) && !name.contains(char::is_numeric) && first != 'p';
        if is_identifier(name) && (is_long || is_short || is_words || is_ordinary(name)) {
            return Some(word.to_owned());
        }
        let attached = name.strip_prefix(first)?;
        let kind = if "apPwu".contains(first) {
            ValueKind::Secret
        } else {
            ValueKind::Other
        };
        Some(format!(
            "-{first}{}",
            self.word(kind, attached)
                .unwrap_or_else(|| self.mark(attached))
        ))
    }

    /// Whether a word is a name that is known, or that the kind expects.
    fn is_name(&mut self, kind: ValueKind, word: &str) -> bool {
        let is_host =
            is_domain(word) && is_identifier(word) || kind == ValueKind::Host && is_plain(word);
        if is_host {
            self.hosts.insert(word.to_owned());
        }
        let of_tasks = word.strip_prefix("tasks.").is_some_and(is_plain);
        is_host
            || of_tasks
            || self.knows(word)
            || is_file(word)
            || kind.takes_words() && is_plain(word)
    }

    /// Whether a word is one of the given names, with or without a number, or an ordinary word.
    pub(super) fn knows(&self, word: &str) -> bool {
        let lower = word.to_ascii_lowercase();
        let stem = lower.trim_end_matches(|char: char| char.is_ascii_digit() || char == ATOM);
        let is_numbered =
            lower.len() - stem.len() <= 3 && self.names.contains(stem.trim_end_matches(['-', '.']));
        self.names.contains(&lower) || is_numbered || is_ordinary(word)
    }

    fn name_or_mark(&mut self, kind: ValueKind, word: &str) -> String {
        let is_empty = word.chars().all(|char| char == ATOM);
        if is_empty || self.is_name(kind, word) {
            word.to_owned()
        } else {
            self.mark(word)
        }
    }

    /// What follows the scheme of a URL.
    fn url(&mut self, kind: ValueKind, scheme: &str, rest: &str) -> String {
        let (user, rest) = match rest.rsplit_once('@') {
            // With HTTP a user alone is a token.
            Some((user, rest)) if !scheme.starts_with("http") && self.knows(user) => {
                (format!("{user}@"), rest)
            }
            Some((user, rest)) => (format!("{}@", self.mark(user)), rest),
            None => (String::new(), rest),
        };
        let (authority, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
        let host = authority.split(':').next().unwrap_or_default();
        // The path at a public server may be all that a caller has to know, as that of a webhook.
        let path = match host {
            "" => self.path(path, is_plain),
            _ if is_domain(host) || kind == ValueKind::Secret => self.path(path, is_ordinary),
            _ => self.path(path, is_worded),
        };
        let authority = self
            .authority(ValueKind::Host, authority)
            .unwrap_or_else(|| self.mark(authority));
        format!("{user}{authority}{path}")
    }

    /// `host:port/path`, where each part is optional.
    fn located(&mut self, kind: ValueKind, word: &str) -> Option<String> {
        let (authority, path) = word.split_at(word.find('/').unwrap_or(word.len()));
        let is_address = is_address(authority) || is_number(authority, false);
        let authority = if is_address {
            authority.to_owned()
        } else {
            self.authority(kind, authority)?
        };
        let is_harmless = match authority.split_once(':') {
            _ if kind == ValueKind::Choice => is_plain,
            Some((_, "")) => is_plain,
            Some((host, _)) if !is_domain(host) => is_worded,
            _ => is_ordinary,
        };
        Some(authority + &self.path(path, is_harmless))
    }

    /// A host and what follows it behind colons: ports, or words such as `participant`.
    fn authority(&mut self, kind: ValueKind, word: &str) -> Option<String> {
        let mut parts = word.split(':');
        let host = parts.next()?;
        let rest: Vec<&str> = parts.collect();
        let is_login = !rest.is_empty()
            && (is_among(USERS, host) && !self.knows(host)
                || ValueKind::new(host, |_| false) == ValueKind::Secret);
        let has_port =
            matches!(rest[..], [port] if is_port(port)) && !host.contains(char::is_uppercase);
        if is_login && kind != ValueKind::Host && !self.names.contains(host) {
            return None;
        }
        let is_host = host.chars().all(|char| char == ATOM || char == '*')
            || is_address(host)
            || self.is_name(if has_port { ValueKind::Host } else { kind }, host);
        if !is_host {
            return None;
        }
        let mut kept = host.to_owned();
        for part in rest {
            let is_tag = kind == ValueKind::Choice && is_plain(part);
            let is_kept =
                part.is_empty() || is_port(part) || is_address(part) || is_tag || self.knows(part);
            kept.push(':');
            kept += &if is_kept {
                part.to_owned()
            } else {
                self.mark(part)
            };
        }
        Some(kept)
    }

    /// A path up to its first part that is not harmless.
    fn path(&mut self, path: &str, is_harmless: fn(&str) -> bool) -> String {
        let mut at = 0;
        for part in path.split('/') {
            let is_marks = part.chars().all(|char| char == ATOM || "*~".contains(char));
            if !(is_marks || is_harmless(part) || self.knows(part) || is_file(part)) {
                return format!("{}{}", &path[..at], self.mark(&path[at..]));
            }
            at += part.len() + 1;
        }
        path.to_owned()
    }

    /// The mark for a text. Variables and templates in it stay, and so do quotes, which have to stay in pairs.
    pub(super) fn mark(&mut self, text: &str) -> String {
        let is_generated = |run: &&str| {
            run.len() >= 6 && run.contains(char::is_numeric) && run.contains(char::is_alphabetic)
        };
        for run in runs(text).filter(is_generated) {
            self.withheld.learn_word(run);
        }
        let mut marked = String::new();
        for char in text.chars() {
            if char == ATOM || "\"'\\".contains(char) {
                marked.push(char);
            } else if !marked.ends_with(WITHHELD) {
                marked.push_str(WITHHELD);
            }
        }
        marked
    }
}
