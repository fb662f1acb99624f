//! What is noted about the values of a service before its secrets are taken out: flaws of their form, and which are equal.

use crate::{Fact, Snapshot};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

pub use swarm_redaction::Withheld;

/// The words of a command, with asterisks for what may be a secret.
pub fn harmless_command(words: &[String]) -> Vec<String> {
    let mut harmless = swarm_redaction::Harmless::new([], |_| false);
    let kept = |(at, word): (usize, &String)| {
        if at == 0 {
            harmless.command(word)
        } else {
            harmless.argument(&words[..at], word)
        }
    };
    words.iter().enumerate().map(kept).collect()
}

/// The key of a stored service under which its [`Hidden`] is.
pub const KEY: &str = "Hidden";

/// What is known about values that are no longer visible.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Hidden {
    /// The variables and labels whose value cannot be meant.
    pub flaws: Vec<(String, ValueFlaw)>,
    /// The variables with a password, each with a number that is the same for the same password in this list of services.
    pub logins: Vec<(String, usize)>,
    /// Whether the last update changed one of them.
    pub login_changed: bool,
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
    let (mut withheld, mut names) = (Withheld::default(), Vec::new());
    for snapshot in snapshots {
        snapshot
            .hosts
            .iter()
            .for_each(|host| withheld.extend(&host.withheld));
        names.extend(
            snapshot
                .services
                .items()
                .iter()
                .map(|service| service.name.as_str()),
        );
        names.extend(snapshot.nodes.items().iter().map(|node| node.name.as_str()));
    }
    // A worker does not know all names, and may have taken one for a secret.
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
    let of_url = || {
        Some(
            value
                .split_once("://")?
                .1
                .rsplit_once('@')?
                .0
                .split_once(':')?
                .1,
        )
    };
    let password = if is_password(variable) {
        Some(value)
    } else {
        of_url()
    };
    // A URL may have it in percent-encoding, and then it cannot be compared.
    password.filter(|it| {
        !it.is_empty() && !it.starts_with("/run/secrets/") && (*it == value || !it.contains('%'))
    })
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
        let is_quoted = |quote: char| {
            value
                .strip_prefix(quote)
                .and_then(|it| it.strip_suffix(quote))
                .is_some_and(|it| !it.contains(quote))
        };
        match () {
            () if is_quoted('"') || is_quoted('\'') => Some(Self::Quoted),
            () if value.ends_with([' ', '\t', '\r']) && !value.trim().is_empty() => {
                Some(Self::TrailingBlank)
            }
            () if ["$(cat /run/secrets/", "`cat /run/secrets/"]
                .iter()
                .any(|it| value.starts_with(it)) =>
            {
                Some(Self::Unexpanded)
            }
            () if ["$$apr1$$", "$$2a$$", "$$2b$$", "$$2y$$", "$$argon2"]
                .iter()
                .any(|it| value.contains(it)) =>
            {
                Some(Self::DoubledDollars)
            }
            () => is_cut_hash(name, value).then_some(Self::CutHash),
        }
    }
}

/// Source: Apache's manual, "Password Formats"; the PHC string format, whose first field after the name is `v=19`.
fn is_cut_hash(name: &str, value: &str) -> bool {
    const CRYPT_LENGTH: usize = 13;
    let name = name.to_ascii_lowercase();
    let is_hash = |hash: &str| hash.starts_with(['$', '{', '*']) || hash.len() == CRYPT_LENGTH;
    let lists_users = name.ends_with("htpasswd")
        || name.ends_with("basicauth.users")
        || name.ends_with("auth.basic");
    let mut hashes = value
        .split(',')
        .filter_map(|user| Some(user.split_once(':')?.1));
    value.starts_with("=19=") || (lists_users && hashes.any(|hash| !is_hash(hash)))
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
