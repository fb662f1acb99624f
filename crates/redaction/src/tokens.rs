//! Finds tokens that can be recognized by their own shape, wherever they appear.

use super::scan::{begins, skip_while};
use super::search::Search;
use std::ops::Range;
use std::sync::LazyLock;

/// The prefix of each kind of token, and the minimum length of the rest.
const TOKENS: &[(&str, usize)] = &[
    ("AKIA", 16),
    ("ASIA", 16),
    ("ghp_", 20),
    ("gho_", 20),
    ("ghs_", 20),
    ("ghu_", 20),
    ("github_pat_", 20),
    ("glpat-", 16),
    ("dckr_pat_", 16),
    ("npm_", 30),
    ("hvs.", 20),
    ("sk_live_", 16),
    ("xoxb-", 10),
    ("xoxp-", 10),
    ("xoxa-", 10),
    ("xoxr-", 10),
    ("xapp-", 10),
    ("sk-", 20),
    ("sk_test_", 16),
    ("rk_live_", 16),
    ("AIza", 30),
    ("SG.", 20),
    ("pypi-", 16),
    ("shpat_", 16),
    ("hf_", 20),
    ("glrt-", 16),
    ("ATATT", 20),
    ("dop_v1_", 20),
    ("hvb.", 20),
    ("ya29.", 20),
    ("AGE-SECRET-KEY-1", 20),
    ("glsa_", 20),
    ("glc_", 20),
    ("lin_api_", 20),
    ("dapi", 32),
    ("dp.pt.", 20),
    ("pscale_tkn_", 20),
    ("figd_", 20),
    ("secret_", 40),
    ("sntrys_", 20),
    ("PMAK-", 40),
    ("NRAK-", 20),
    ("sq0csp-", 20),
];

/// The starts of webhook URLs. The rest of such a URL lets anyone post.
const WEBHOOKS: &[&str] = &[
    "hooks.slack.com/services/",
    "discord.com/api/webhooks/",
    "discordapp.com/api/webhooks/",
    "outlook.office.com/webhook/",
    "api.telegram.org/bot",
    "webhook.office.com/webhookb2/",
    "events.pagerduty.com/integration/",
    // Mattermost and others, on a host of their own.
    "hooks/",
];

pub(super) fn prefixes() -> impl Iterator<Item = &'static str> {
    TOKENS
        .iter()
        .map(|(prefix, _)| *prefix)
        .chain(WEBHOOKS.iter().copied())
}

/// Finds a token of a known kind, the secret part of a webhook URL, a bearer token or a JSON web token.
pub(super) fn token(text: &str, pos: usize) -> Option<Range<usize>> {
    static ANY_PREFIX: LazyLock<Search> =
        LazyLock::new(|| Search::new(prefixes().chain(["bearer ", "eyJ"]).collect()));
    const MIN_WEBHOOK_SECRET: usize = 8;

    let rest = &text[pos..];
    // A prefix counts only at the start of a word.
    if !ANY_PREFIX.begins(rest.as_bytes())
        || text[..pos].ends_with(|c: char| c.is_ascii_alphanumeric() || c == '_')
    {
        return None;
    }

    if let Some(address) = WEBHOOKS.iter().find(|address| begins(rest, address)) {
        let start = pos + address.len();
        let end = skip_while(text, start, |b| {
            b.is_ascii_alphanumeric() || b"-_/@.:".contains(&b)
        });
        return (end - start >= MIN_WEBHOOK_SECRET).then_some(start..end);
    }
    if begins(rest, "Bearer ") || begins(rest, "bearer ") {
        return bearer_token(text, pos + "Bearer ".len());
    }
    if rest.starts_with("eyJ") {
        return json_web_token(text, pos);
    }

    let (prefix, min_length) = TOKENS.iter().find(|(prefix, _)| begins(rest, prefix))?;
    let end = token_end(text, pos);
    (end - pos >= prefix.len() + min_length).then_some(pos..end)
}

fn token_end(text: &str, start: usize) -> usize {
    skip_while(text, start, |b| {
        b.is_ascii_alphanumeric() || b"-_.~+/=".contains(&b)
    })
}

fn bearer_token(text: &str, start: usize) -> Option<Range<usize>> {
    let end = token_end(text, start);
    // A lowercase word may be prose, as in "Bearer authentication".
    let is_word = text[start..end].bytes().all(|b| b.is_ascii_lowercase());
    let min_length = if is_word { 20 } else { 8 };
    (end - start >= min_length).then_some(start..end)
}

/// A JSON web token is `header.payload.signature`, and its first two parts start with `eyJ`.
fn json_web_token(text: &str, start: usize) -> Option<Range<usize>> {
    const MIN_HEADER_LENGTH: usize = 9;
    let header_end = skip_while(text, start, |b| {
        b.is_ascii_alphanumeric() || b"-_".contains(&b)
    });
    if header_end - start < MIN_HEADER_LENGTH || !text[header_end..].starts_with(".eyJ") {
        return None;
    }

    let end = token_end(text, start);
    let has_signature = text[header_end + 1..end].contains('.');
    has_signature.then_some(start..end)
}

/// Finds the token of a Telegram bot, `NUMBER:AA...`, from its colon.
pub(super) fn bot_token(text: &str, pos: usize) -> Option<Range<usize>> {
    /// The shortest token, counted from the colon.
    const LENGTH: usize = 35;
    const MIN_BOT_ID_DIGITS: usize = 8;

    let digits = text.as_bytes()[..pos]
        .iter()
        .rev()
        .take_while(|b| b.is_ascii_digit())
        .take(LENGTH)
        .count();
    if digits < MIN_BOT_ID_DIGITS || !text[pos + 1..].starts_with("AA") {
        return None;
    }

    let end = skip_while(text, pos + 1, |b| {
        b.is_ascii_alphanumeric() || b"-_".contains(&b)
    });
    (end - pos >= LENGTH).then_some(pos + 1..end)
}

/// Finds the salt and hash after a prefix such as `$6$` or `$apr1$`, or the token after `.atlasv1.`.
pub(super) fn password_hash(text: &str, pos: usize) -> Option<Range<usize>> {
    const KINDS: [&str; 10] = [
        "1$",
        "5$",
        "6$",
        "y$",
        "apr1$",
        "2a$",
        "2b$",
        "2y$",
        "argon2id$",
        "argon2i$",
    ];
    const MIN_LENGTH: usize = 20;

    let rest = &text[pos..];
    let start = match rest.strip_prefix(".atlasv1.") {
        Some(token) => text.len() - token.len(),
        None => {
            let kind = rest.strip_prefix('$')?;
            let start = pos + 1 + KINDS.iter().find(|name| kind.starts_with(**name))?.len();
            // A compose file doubles each dollar. The second dollar stays visible too, because a single `$` would be an error there.
            start + usize::from(text[start..].starts_with('$'))
        }
    };

    let end = skip_while(text, start, |b| {
        b.is_ascii_alphanumeric() || b"./$=,+-_".contains(&b)
    });
    (end - start >= MIN_LENGTH).then_some(start..end)
}

#[cfg(test)]
mod tests {
    use crate::redact;

    #[test]
    fn knows_tokens_by_their_looks() {
        for (text, wanted) in [
            (
                "the key AKIAIOSFODNN7EXAMPLE was used",
                "the key *** was used",
            ),
            (
                "cloned with ghp_0123456789abcdefghij0123456789abcdef",
                "cloned with ***",
            ),
            ("sent Bearer 0123456789abc to it", "sent Bearer *** to it"),
            (
                "u:$$apr1$$H6uskkkW$$IgXLP6ewTrSuBkTrqE8wj/",
                "u:$$apr1$$***",
            ),
            (
                "u:$$2y$$10$$sMzJfirKC75x/hVpiINeZOiSm.Jkity9cn4Kw",
                "u:$$2y$$***",
            ),
            (
                "got eyJhbGciOiJIUzI1NiJ9.eyJzdWIiOiJib2IifQ.c2lnbmF0dXJl.",
                "got ***",
            ),
        ] {
            assert_eq!(redact(text), wanted);
            assert_eq!(redact(wanted), wanted);
        }
    }

    #[test]
    fn leaves_words_that_only_begin_so() {
        for text in [
            "AKIA",
            "a Bearer token is missing",
            "Bearer authentication",
            "npm_config_cache",
            "eyJ.eyJ.x",
            "é",
        ] {
            assert_eq!(redact(text), text);
        }
    }
}
