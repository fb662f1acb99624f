//! Filters a single word: a flag, a URL, a host with its port, or a path.

use super::forms::{
    is_address, is_among, is_domain, is_file, is_identifier, is_number, is_ordinary, is_plain,
    is_port, is_switch, runs,
};
use super::kind::ValueKind;
use super::{ATOM, Harmless, WITHHELD};

/// User names, which must not be taken for the host in `admin:1234`.
const USERS: &str = "admin administrator guest root user";
/// Options of the JVM that have their value attached.
const JVM_OPTIONS: [&str; 5] = ["-Xms", "-Xmx", "-Xss", "-Xmn", "-XX:"];
/// One-letter options that take a password, as in `mysql -p` and `redis-cli -a`.
const PASSWORD_LETTERS: &str = "apPw";
/// The one-letter option that takes a login, as in `curl -u`.
const LOGIN_LETTER: char = 'u';
const MAX_SCHEME_LENGTH: usize = 32;

/// The test for the path segments of an internal server, which may be any plain words without digits.
fn is_plain_without_digits(part: &str) -> bool {
    is_plain(part) && !part.contains(char::is_numeric)
}

/// At most two ASCII punctuation characters, apart from any atoms.
fn is_operator(word: &str) -> bool {
    runs(word).next().is_none()
        && word.chars().filter(|char| *char != ATOM).count() <= 2
        && word.chars().all(|char| char.is_ascii() || char == ATOM)
}

fn is_file_path(word: &str) -> bool {
    let word = word.trim_start_matches(ATOM);
    ["/", "./", "../", "~/"]
        .iter()
        .any(|prefix| word.starts_with(prefix))
}

fn looks_generated(run: &str) -> bool {
    run.len() >= 6 && run.contains(char::is_numeric) && run.contains(char::is_alphabetic)
}

impl Harmless {
    /// Returns the harmless parts of a word, or `None` if it has none.
    pub(super) fn filter_word(&mut self, kind: ValueKind, word: &str) -> Option<String> {
        if is_switch(word) || is_operator(word) {
            return Some(word.to_owned());
        }
        if let Some((scheme, rest)) = word.split_once("://") {
            // A scheme may have several parts, as in `jdbc:postgresql` or `mongodb+srv`.
            let is_scheme =
                scheme.split([':', '+']).all(is_plain) && scheme.len() <= MAX_SCHEME_LENGTH;
            return is_scheme
                .then(|| format!("{scheme}://{}", self.filter_url(kind, scheme, rest)));
        }
        if kind == ValueKind::Secret {
            // Under a secret name, only the path of a mounted secret is kept.
            return word
                .starts_with("/run/secrets/")
                .then(|| self.filter_path(word, is_plain));
        }

        if is_address(word) || is_number(word, kind) || self.accept_name(kind, word) {
            return Some(word.to_owned());
        }
        if let Some((user, host)) = word.rsplit_once('@') {
            // A choice such as `office@file` names no user. Anywhere else, the part before `@` may be a login.
            let user_kind = match kind {
                ValueKind::Choice => ValueKind::Choice,
                _ => ValueKind::Other,
            };
            let user = self.filter_name(user_kind, user);
            return Some(format!("{user}@{}", self.filter_host_and_path(kind, host)?));
        }
        if is_file_path(word) {
            let paths: Vec<_> = word
                .split(':')
                .map(|path| self.filter_path(path, is_plain))
                .collect();
            return Some(paths.join(":"));
        }
        self.filter_host_and_path(kind, word)
    }

    /// Keeps an option, and filters a value that is attached to it, as in `-pSECRET`. Returns `None` if the word is not an option.
    pub(super) fn filter_flag(&mut self, word: &str, has_value: bool) -> Option<String> {
        let name = word.strip_prefix('-').filter(|name| !is_address(name))?;
        let first = name
            .trim_start_matches('-')
            .chars()
            .next()
            .filter(char::is_ascii_alphabetic)?;

        let is_long = name.starts_with('-')
            || has_value
            || JVM_OPTIONS.iter().any(|option| word.starts_with(option));
        let is_letters = name.chars().all(|char| char.is_ascii_alphabetic());
        // `-fsSL` is a group of short options, unless its first letter is one that takes a password.
        let is_short =
            name.len() <= 2 || (is_letters && name.len() <= 5 && !PASSWORD_LETTERS.contains(first));
        // `-retry-join` is a long option with one dash, but `-ptiger-lily` may be `-p` with a password.
        let is_words =
            name.contains(['-', '.']) && !name.contains(char::is_numeric) && first != 'p';
        if is_identifier(name) && (is_long || is_short || is_words || is_ordinary(name)) {
            return Some(word.to_owned());
        }

        let attached = name.strip_prefix(first)?;
        let kind = if PASSWORD_LETTERS.contains(first) || first == LOGIN_LETTER {
            ValueKind::Secret
        } else {
            ValueKind::Other
        };
        let value = self
            .filter_word(kind, attached)
            .unwrap_or_else(|| self.withhold(attached));
        Some(format!("-{first}{value}"))
    }

    /// Whether a word is a known name, or one that the kind expects. Host names are also recorded.
    fn accept_name(&mut self, kind: ValueKind, word: &str) -> bool {
        let is_host =
            (is_domain(word) && is_identifier(word)) || (kind == ValueKind::Host && is_plain(word));
        if is_host {
            self.hosts.insert(word.to_owned());
        }

        // Swarm resolves `tasks.SERVICE` to the tasks of a service.
        let is_tasks_name = word.strip_prefix("tasks.").is_some_and(is_plain);
        is_host
            || is_tasks_name
            || self.knows(word)
            || is_file(word)
            || (kind.takes_words() && is_plain(word))
    }

    /// Whether a word is one of the given names, with or without a number, or an ordinary word.
    pub(super) fn knows(&self, word: &str) -> bool {
        let lower = word.to_ascii_lowercase();
        let stem = lower.trim_end_matches(|char: char| char.is_ascii_digit() || char == ATOM);
        // The number is up to three digits, or one atom, as in `kafka-{{.Task.Slot}}`.
        let is_numbered =
            lower.len() - stem.len() <= 3 && self.names.contains(stem.trim_end_matches(['-', '.']));
        self.names.contains(&lower) || is_numbered || is_ordinary(word)
    }

    fn filter_name(&mut self, kind: ValueKind, word: &str) -> String {
        let has_only_atoms = word.chars().all(|char| char == ATOM);
        if has_only_atoms || self.accept_name(kind, word) {
            word.to_owned()
        } else {
            self.withhold(word)
        }
    }

    /// Filters the part of a URL after its scheme.
    fn filter_url(&mut self, kind: ValueKind, scheme: &str, rest: &str) -> String {
        let (user, rest) = match rest.rsplit_once('@') {
            // A known user name is kept, except with HTTP, where a user without a password may be a token.
            Some((user, rest)) if !scheme.starts_with("http") && self.knows(user) => {
                (format!("{user}@"), rest)
            }
            Some((user, rest)) => (format!("{}@", self.withhold(user)), rest),
            None => (String::new(), rest),
        };

        let (authority, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
        let host = authority.split(':').next().unwrap_or_default();
        // On a public server the path itself may be the secret, as with a webhook, so only ordinary words are kept.
        let path = match host {
            "" => self.filter_path(path, is_plain),
            _ if is_domain(host) || kind == ValueKind::Secret => {
                self.filter_path(path, is_ordinary)
            }
            _ => self.filter_path(path, is_plain_without_digits),
        };
        let authority = self
            .filter_authority(ValueKind::Host, authority)
            .unwrap_or_else(|| self.withhold(authority));
        format!("{user}{authority}{path}")
    }

    /// Filters `host:port/path`, of which each part is optional.
    fn filter_host_and_path(&mut self, kind: ValueKind, word: &str) -> Option<String> {
        let (authority, path) = word.split_at(word.find('/').unwrap_or(word.len()));
        let is_address = is_address(authority) || is_number(authority, ValueKind::Other);
        let authority = if is_address {
            authority.to_owned()
        } else {
            self.filter_authority(kind, authority)?
        };

        let is_harmless = match authority.split_once(':') {
            // A choice, such as `Europe/Berlin`.
            _ if kind == ValueKind::Choice => is_plain,
            // A path on a file server, such as `filer:/srv/assets`.
            Some((_, "")) => is_plain,
            // A path on an internal server, such as `orders:8080/api`.
            Some((host, _)) if !is_domain(host) => is_plain_without_digits,
            _ => is_ordinary,
        };
        Some(authority + &self.filter_path(path, is_harmless))
    }

    /// Filters a host and the colon-separated parts after it: ports, or words such as `participant`.
    fn filter_authority(&mut self, kind: ValueKind, word: &str) -> Option<String> {
        let mut parts = word.split(':');
        let host = parts.next()?;
        let rest: Vec<&str> = parts.collect();
        let is_login = !rest.is_empty() && self.starts_login(host);
        // What looks like `user:password` is withheld, unless a host is expected or the "user" is a known name.
        if is_login && kind != ValueKind::Host && !self.names.contains(host) {
            return None;
        }

        // A port shows that the word before it is a host, unless that word has capitals.
        let has_port =
            matches!(rest[..], [port] if is_port(port)) && !host.contains(char::is_uppercase);
        let is_host = host.chars().all(|char| char == ATOM || char == '*')
            || is_address(host)
            || self.accept_name(if has_port { ValueKind::Host } else { kind }, host);
        if !is_host {
            return None;
        }

        let mut kept = host.to_owned();
        for part in rest {
            let is_tag = kind == ValueKind::Choice && is_plain(part);
            let is_kept =
                part.is_empty() || is_port(part) || is_address(part) || is_tag || self.knows(part);
            kept.push(':');
            if is_kept {
                kept += part;
            } else {
                kept += &self.withhold(part);
            }
        }
        Some(kept)
    }

    /// Whether `word:...` is more likely a login than a host with a port.
    fn starts_login(&self, word: &str) -> bool {
        let is_user = is_among(USERS, word) && !self.knows(word);
        is_user || ValueKind::new(word, |_| false) == ValueKind::Secret
    }

    /// Keeps a path up to its first segment that is not harmless.
    fn filter_path(&mut self, path: &str, is_harmless: fn(&str) -> bool) -> String {
        let mut pos = 0;
        for part in path.split('/') {
            let is_wildcard = part.chars().all(|char| char == ATOM || "*~".contains(char));
            let is_kept = is_wildcard || is_harmless(part) || self.knows(part) || is_file(part);
            if !is_kept {
                return format!("{}{}", &path[..pos], self.withhold(&path[pos..]));
            }
            pos += part.len() + 1;
        }
        path.to_owned()
    }

    /// Replaces a text with a mark. Variables and templates are kept, and so are quotes, which have to stay in pairs.
    pub(super) fn withhold(&mut self, text: &str) -> String {
        for run in runs(text).filter(|run| looks_generated(run)) {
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
