//! Notes about a service's secret values, taken before redaction: which values are malformed, and which passwords are equal.

use crate::{Fact, Snapshot};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

pub use swarm_redaction::Withheld;

/// The words of a command, with asterisks for what may be a secret.
pub fn harmless_command(words: &[String]) -> Vec<String> {
    let mut harmless = swarm_redaction::Harmless::new([], |_| false);
    let mut masked = Vec::new();
    for (index, word) in words.iter().enumerate() {
        masked.push(match index {
            0 => harmless.command(word),
            _ => harmless.argument(&words[..index], word),
        });
    }
    masked
}

/// The key under which a stored service has its [`Hidden`] notes.
pub const KEY: &str = "Hidden";

/// What is known about values that are no longer visible.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Hidden {
    /// The variables and labels whose value is clearly a mistake.
    pub flaws: Vec<(String, ValueFlaw)>,
    /// The variables with a password, each with a number that is the same for the same password in this list of services.
    pub logins: Vec<(String, usize)>,
    /// Whether the last update changed a password.
    pub login_changed: bool,
    /// Whether the last update changed any value that has a secret, which the redacted specifications may not show.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub secret_changed: bool,
    /// The parts of its values that a live run sees and must not print.
    #[serde(skip)]
    pub withheld: Arc<Withheld>,
}

impl Snapshot {
    /// Notes what a bundle of this node would withhold, so that reports withhold it too.
    pub fn withhold(&mut self, withheld: Withheld) {
        let withheld = Arc::new(withheld);
        for host in &mut self.hosts {
            host.withheld = Arc::clone(&withheld);
        }
        if let Fact::Seen(services) = &mut self.services {
            for service in &mut services.value {
                service.hidden.withheld = Arc::clone(&withheld);
            }
        }
    }
}

/// What a report on these nodes withholds.
pub fn withheld_on(snapshots: &[&Snapshot]) -> Withheld {
    let mut withheld = Withheld::default();
    let mut names = Vec::new();
    for snapshot in snapshots {
        for host in &snapshot.hosts {
            withheld.extend(&host.withheld);
        }
        names.extend(
            snapshot
                .services
                .items()
                .iter()
                .map(|service| service.name.as_str()),
        );
        names.extend(snapshot.nodes.items().iter().map(|node| node.name.as_str()));
    }

    // A worker does not know the names of all services and nodes, so it may have taken such a name for a secret.
    withheld.forget_words_in(&names.join("\n"));
    withheld
}

/// Whether the name of a variable says that it holds a password.
pub fn is_password(variable: &str) -> bool {
    ["PASSWORD", "PASSWD", "PASS", "PWD"]
        .iter()
        .any(|end| variable.to_ascii_uppercase().ends_with(end))
}

/// The password in a variable: its value, or that in a URL.
pub(crate) fn password_in<'a>(variable: &str, value: &'a str) -> Option<&'a str> {
    let password = if is_password(variable) {
        value
    } else {
        // A percent-encoded password cannot be compared with others.
        url_password(value).filter(|password| !password.contains('%'))?
    };
    let is_path_of_secret = password.starts_with("/run/secrets/");
    if password.is_empty() || is_path_of_secret {
        return None;
    }
    Some(password)
}

fn url_password(url: &str) -> Option<&str> {
    let (_, rest) = url.split_once("://")?;
    let (login, _) = rest.rsplit_once('@')?;
    let (_, password) = login.split_once(':')?;
    Some(password)
}

/// What is wrong with the value of a variable or label.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum ValueFlaw {
    /// It begins and ends with quotes.
    Quoted,
    /// It ends with a space or a carriage return.
    TrailingBlank,
    /// It is a command for a shell that reads a secret, and no shell ran it.
    Unexpanded,
    /// It is a password hash whose parts were taken for variables.
    CutHash,
    /// It is a password hash with `$$`, which only a stack file turns into `$`.
    DoubledDollars,
}

impl ValueFlaw {
    /// The flaw of a value with this name.
    pub fn of(name: &str, value: &str) -> Option<Self> {
        const SECRET_COMMANDS: [&str; 2] = ["$(cat /run/secrets/", "`cat /run/secrets/"];
        const ESCAPED_HASHES: [&str; 5] = ["$$apr1$$", "$$2a$$", "$$2b$$", "$$2y$$", "$$argon2"];

        if is_wrapped_in(value, '"') || is_wrapped_in(value, '\'') {
            Some(Self::Quoted)
        } else if value.ends_with([' ', '\t', '\r']) && !value.trim().is_empty() {
            Some(Self::TrailingBlank)
        } else if SECRET_COMMANDS
            .iter()
            .any(|command| value.starts_with(command))
        {
            Some(Self::Unexpanded)
        } else if ESCAPED_HASHES.iter().any(|prefix| value.contains(prefix)) {
            Some(Self::DoubledDollars)
        } else if is_cut_hash(name, value) {
            Some(Self::CutHash)
        } else {
            None
        }
    }
}

/// Whether the value is one quoted string. A list such as `"a","b"` is not.
fn is_wrapped_in(value: &str, quote: char) -> bool {
    value
        .strip_prefix(quote)
        .and_then(|rest| rest.strip_suffix(quote))
        .is_some_and(|inner| !inner.contains(quote))
}

/// Whether interpolation has removed the `$name` parts of a password hash. Of `$argon2id$v=19$m=...`, it leaves `=19=...`.
///
/// Source: Apache's manual, "Password Formats"; the PHC string format, whose first field after the name is `v=19`.
fn is_cut_hash(name: &str, value: &str) -> bool {
    const CRYPT_LENGTH: usize = 13;
    let name = name.to_ascii_lowercase();
    // An intact hash is `$apr1$...`, `{SHA}...` or a crypt hash. One that starts with `*` was redacted.
    let is_intact_hash =
        |hash: &str| hash.starts_with(['$', '{', '*']) || hash.len() == CRYPT_LENGTH;
    let lists_users = name.ends_with("htpasswd")
        || name.ends_with("basicauth.users")
        || name.ends_with("auth.basic");

    // A list of users looks like `ann:HASH,bob:HASH`.
    let mut hashes = value
        .split(',')
        .filter_map(|user| Some(user.split_once(':')?.1));
    value.starts_with("=19=") || (lists_users && hashes.any(|hash| !is_intact_hash(hash)))
}

#[cfg(test)]
mod tests {
    use super::ValueFlaw::{self, *};

    #[test]
    fn only_a_value_that_cannot_be_meant_has_a_flaw() {
        for (name, value, flaw) in [
            ("TZ", "\"Europe/Rome\"", Some(Quoted)),
            ("LIST", "\"a\",\"b\"", None),
            ("HOST", "db\r", Some(TrailingBlank)),
            ("PASSWORD", "$(cat /run/secrets/db)", Some(Unexpanded)),
            ("HTPASSWD", "ann:.", Some(CutHash)),
            ("HTPASSWD", "ann:$apr1$salt$hash", None),
            ("HTPASSWD", "ann:***", None),
            ("HTPASSWD", "/etc/users", None),
            ("ADMIN_TOKEN", "=19=65540,t=3,p=4", Some(CutHash)),
            (
                "traefik.http.middlewares.a.basicauth.users",
                "ann:$$2y$$05$$hash",
                Some(DoubledDollars),
            ),
        ] {
            assert_eq!(ValueFlaw::of(name, value), flaw, "{name}={value}");
        }
    }
}
