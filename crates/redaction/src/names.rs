//! Decides by its name whether a value is a secret.

use super::search::Search;
use std::sync::LazyLock;

/// Words that make a name secret wherever they stand in it.
const SECRET: &[&str] = &[
    "pass",
    "passphrase",
    "passwords",
    "passin",
    "passout",
    "credential",
    "credentials",
    "auth",
    "authorization",
    "cookie",
    "signature",
    "sig",
    "webhook",
    "pw",
    "psk",
    "jwt",
    "bearer",
];

/// These also count at the end of a word: `PGPASSWORD`, `identitytoken`.
const ENDINGS: &[&str] = &[
    "password",
    "passwd",
    "token",
    "secret",
    "apikey",
    "accesskey",
    "secretkey",
    "privatekey",
    "requirepass",
    "masterauth",
    "storepass",
    "keypass",
    "encryptionkey",
    "signingkey",
    "sshkey",
    "privkey",
    "setcookie",
];

/// Each of the words above contains one of these stems. Most names have none, and need no closer look.
pub(super) const STEMS: &[&str] = &[
    "pass",
    "credential",
    "auth",
    "cookie",
    "sig",
    "webhook",
    "pw",
    "psk",
    "jwt",
    "bearer",
    "token",
    "secret",
    "key",
    "encrypt",
    "etcdctl_user",
];

/// Words that end in `pass` but do not mean a password.
const NO_PASSWORDS: &[&str] = &[
    "bypass",
    "compass",
    "encompass",
    "overpass",
    "surpass",
    "trespass",
    "underpass",
];

/// A name that ends in one of these words holds an address or a route: `AUTH_HOST`, `routers.auth.rule`.
const ADDRESSES: &str = "addr address certresolver domain endpoint entrypoints host hostname hosts issuer method middlewares port rule \
                         sourcerange";
/// Last words that make a name harmless, unless it also names a credential: `AUTH_SERVER`, but not `PASSWORD_SERVER`.
const SETTINGS: &str = "mode network provider scheme server servers service type";

/// Whether the value under this name is to be kept secret.
///
/// The name is judged word by word, whether it is spelled `DB_PASSWORD`, `registry-auth`, `spec.secret` or `SecretKey`.
pub fn is_secret(name: &str) -> bool {
    static ANY_STEM: LazyLock<Search> = LazyLock::new(|| Search::new(STEMS.to_vec()));
    if ANY_STEM.find(name.as_bytes(), 0).is_none() {
        return false;
    }

    let words: Vec<String> = words(name);
    let Some(last) = words.last() else {
        return false;
    };
    if only_refers_to_secret(name, last) {
        return false;
    }

    let has = |wanted: &str| words.iter().any(|word| word == wanted);
    // `key` alone can be any key, and `PWD` alone is the working directory.
    let is_compound = words.len() > 1;
    let is_private_key = is_compound && has("key") && !has("public") && !has("pub");
    let is_password = is_compound && has("pwd");
    is_private_key
        || is_password
        || is_program_secret(name)
        || words.iter().any(|word| is_secret_word(word))
}

/// Whether the last word shows that the value is a location, a setting or a reference, as in `DB_PASSWORD_FILE`.
fn only_refers_to_secret(name: &str, last_word: &str) -> bool {
    let ends_in = |list: &str| list.split_whitespace().any(|word| word == last_word);
    match last_word {
        "file" | "path" | "dir" => true,
        // The engine's own `SecretID`, `SecretName` and `secret.id` are references, but a `VAULT_SECRET_ID` is not.
        "id" | "name" => is_engine_field(name),
        _ => ends_in(ADDRESSES) || (ends_in(SETTINGS) && !names_credential(name)),
    }
}

fn names_credential(name: &str) -> bool {
    ["pass", "secret", "key", "token"]
        .iter()
        .any(|stem| contains_ignore_case(name, stem))
}

/// Consul's gossip key, etcd's user with a password, and ZooKeeper's user with a password hash.
fn is_program_secret(name: &str) -> bool {
    name.trim_start_matches('-') == "encrypt"
        || name == "ETCDCTL_USER"
        || name.ends_with(".superDigest")
}

fn is_secret_word(word: &str) -> bool {
    SECRET.contains(&word)
        || ENDINGS.iter().any(|ending| word.ends_with(ending))
        || (word.ends_with("pass") && !NO_PASSWORDS.contains(&word))
}

fn contains_ignore_case(name: &str, stem: &str) -> bool {
    name.as_bytes()
        .windows(stem.len())
        .any(|part| part.eq_ignore_ascii_case(stem.as_bytes()))
}

/// Whether the name is spelled like a Go field, or like a field in swarmkit's log.
fn is_engine_field(name: &str) -> bool {
    let is_go_field = name.starts_with(|c: char| c.is_ascii_uppercase())
        && name.contains(|c: char| c.is_ascii_lowercase())
        && !name.contains(['_', '-']);
    is_go_field || name.contains('.')
}

/// Splits a name into lowercase words: at punctuation, at capitals and after digits.
pub(crate) fn words(name: &str) -> Vec<String> {
    let mut words = Vec::new();
    let mut word = String::new();
    let mut chars = name.chars().peekable();
    let mut previous = '_';
    while let Some(char) = chars.next() {
        let next_is_lowercase = chars.peek().is_some_and(char::is_ascii_lowercase);
        // In `CAKey`, the last capital of the acronym starts the next word.
        let is_initial =
            char.is_ascii_uppercase() && (!previous.is_ascii_uppercase() || next_is_lowercase);
        let follows_digit = char.is_ascii_alphabetic() && previous.is_ascii_digit();
        let starts_word = is_initial || follows_digit;

        if (starts_word || !char.is_ascii_alphanumeric()) && !word.is_empty() {
            words.push(std::mem::take(&mut word));
        }
        if char.is_ascii_alphanumeric() {
            word.push(char.to_ascii_lowercase());
        }
        previous = char;
    }

    if !word.is_empty() {
        words.push(word);
    }
    words
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_secret_word_has_a_stem() {
        for word in SECRET
            .iter()
            .chain(ENDINGS)
            .chain(&["key", "pwd", "encrypt"])
        {
            assert!(STEMS.iter().any(|stem| word.contains(stem)), "{word}");
        }
    }

    #[test]
    fn splits_names_into_words() {
        assert_eq!(words("DB_PASSWORD"), ["db", "password"]);
        assert_eq!(words("SigningCAKey"), ["signing", "ca", "key"]);
        assert_eq!(words("x-registry.auth"), ["x", "registry", "auth"]);
        assert_eq!(words("s3secret"), ["s3", "secret"]);
        assert_eq!(words("--"), [""; 0]);
    }

    #[test]
    fn knows_secrets() {
        for name in [
            "password",
            "PASSWORD",
            "DB_PASSWORD",
            "DB_PASS",
            "PGPASSWORD",
            "MYSQL_PWD",
            "token",
            "GH_TOKEN",
            "accessToken",
            "identitytoken",
            "secret",
            "CLIENT_SECRET",
            "SecretKey",
            "API_KEY",
            "APIKEY",
            "auth",
            "REGISTRY_AUTH",
            "X-Registry-Auth",
            "Authorization",
            "AWS_SECRET_ACCESS_KEY",
            "VAULT_SECRET_ID",
            "CREDENTIALS",
            "SigningCAKey",
            "passphrase",
            "DB_PW",
            "DBPASS",
            "encrypt",
        ] {
            assert!(is_secret(name), "{name}");
        }
    }

    #[test]
    fn knows_what_is_none() {
        for name in [
            "",
            "key",
            "KEYS",
            "keys",
            "PWD",
            "PATH",
            "node.id",
            "session.id",
            "PUBLIC_KEY",
            "PublicKey",
            "CertIssuerPublicKey",
            "SecretID",
            "SecretName",
            "secret.id",
            "DB_PASSWORD_FILE",
            "SECRET_PATH",
            "author",
            "keyboard",
            "MONKEY",
            "BYPASS",
            "compass",
            "secretary",
            "level",
            "error",
            "tokenizer",
        ] {
            assert!(!is_secret(name), "{name}");
        }
    }
}
