//! Tokens that are known by their looks, wherever they stand.

use super::scan::{begins, run};
use super::search::Search;
use std::ops::Range;
use std::sync::LazyLock;

/// How a token begins that tells of nothing else, and how long the rest of it is at least.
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

/// Addresses of webhooks: what follows lets anyone post.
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

/// How each of these tokens and addresses begins.
pub(super) fn beginnings() -> impl Iterator<Item = &'static str> {
    TOKENS
        .iter()
        .map(|(begin, _)| *begin)
        .chain(WEBHOOKS.iter().copied())
}

/// A token of a known kind, a JSON web token, or what bears one in a header.
pub(super) fn token(text: &str, at: usize) -> Option<Range<usize>> {
    static ANY: LazyLock<Search> =
        LazyLock::new(|| Search::new(beginnings().chain(["bearer ", "eyJ"]).collect()));
    let rest = &text[at..];
    if !ANY.begins(rest.as_bytes())
        || text[..at].ends_with(|c: char| c.is_ascii_alphanumeric() || c == '_')
    {
        return None;
    }
    let of_token = |from: usize| {
        let is_of_token = |b: u8| b.is_ascii_alphanumeric() || b"-_.~+/=".contains(&b);
        run(text, from, is_of_token)
    };
    if let Some(address) = WEBHOOKS.iter().find(|address| begins(rest, address)) {
        let start = at + address.len();
        let end = run(text, start, |b| {
            b.is_ascii_alphanumeric() || b"-_/@.:".contains(&b)
        });
        return (end - start >= 8).then_some(start..end);
    }
    if let Some(word) = ["Bearer ", "bearer "]
        .iter()
        .find(|word| begins(rest, word))
    {
        let start = at + word.len();
        let end = of_token(start);
        let is_word = text[start..end].bytes().all(|b| b.is_ascii_lowercase());
        return (end - start >= 8 && !is_word || end - start >= 20).then_some(start..end);
    }
    if rest.starts_with("eyJ") {
        // The head ends at the first dot; only where a body follows is the rest read.
        let head = run(text, at, |b| {
            b.is_ascii_alphanumeric() || b"-_".contains(&b)
        });
        if head - at <= 8 || !text[head..].starts_with(".eyJ") {
            return None;
        }
        let end = of_token(at);
        let parts: Vec<&str> = text[at..end].splitn(3, '.').collect();
        return matches!(parts[..], [head, body, _] if head.len() > 8 && body.starts_with("eyJ"))
            .then_some(at..end);
    }
    let (begin, least) = TOKENS.iter().find(|(begin, _)| begins(rest, begin))?;
    let end = of_token(at);
    (end - at >= begin.len() + least).then_some(at..end)
}

/// The token of a Telegram bot, from the colon behind its number.
pub(super) fn bot_token(text: &str, at: usize) -> Option<Range<usize>> {
    const LENGTH: usize = 35;
    let number = text.as_bytes()[..at]
        .iter()
        .rev()
        .take_while(|b| b.is_ascii_digit())
        .take(LENGTH)
        .count();
    if number < 8 || !text[at + 1..].starts_with("AA") {
        return None;
    }
    let end = run(text, at + 1, |b| {
        b.is_ascii_alphanumeric() || b"-_".contains(&b)
    });
    (end - at > LENGTH - 1).then_some(at + 1..end)
}

/// The salt and hash behind `$6$`, `$apr1$` or `$2y$`, in a compose file with doubled dollars; a token behind `.atlasv1.`.
pub(super) fn password_hash(text: &str, at: usize) -> Option<Range<usize>> {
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
    const SHORTEST: usize = 20;
    let rest = &text[at..];
    let start = match rest.strip_prefix(".atlasv1.") {
        Some(token) => text.len() - token.len(),
        None => {
            let kind = rest.strip_prefix('$')?;
            let start = at + 1 + KINDS.iter().find(|name| kind.starts_with(**name))?.len();
            // Of a doubled dollar both stay: one alone is an error in a compose file.
            start + usize::from(text[start..].starts_with('$'))
        }
    };
    let end = run(text, start, |b| {
        b.is_ascii_alphanumeric() || b"./$=,+-_".contains(&b)
    });
    (end - start >= SHORTEST).then_some(start..end)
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
