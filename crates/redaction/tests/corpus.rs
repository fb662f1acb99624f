//! Redaction against the samples in `corpus/`.

use swarm_fuzz::{Mutator, fuzz};
use swarm_redaction::redact;

const SECRETS: &str = include_str!("../corpus/secrets.txt");
const HARMLESS: &str = include_str!("../corpus/harmless.txt");

fn samples(text: &str) -> impl Iterator<Item = String> {
    let is_sample = |line: &&str| !line.is_empty() && !line.starts_with("## ");
    text.lines()
        .filter(is_sample)
        .map(|line| line.replace('⏎', "\n"))
}

/// Generates the secret for a placeholder such as `h32`: a letter for the alphabet, then the length. The samples hold only
/// placeholders, so the corpus cannot contain a real secret.
fn made_up(kind: &str, dice: &mut Mutator) -> String {
    let letters = match kind.chars().next() {
        Some('A') => "ABCDEFGHJKLMNPQRSTUVWXYZ23456789",
        Some('l') => "abcdefghijkmnopqrstuvwxyz0123456789",
        Some('h') => "0123456789abcdef",
        Some('b') => "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/",
        Some('d') => "123456789",
        Some('p') => "abcdefghijkmnopqrstuvwxyzABCDEFGHIJKLMN0123456789!*+-_.%^",
        _ => "abcdefghijkmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789",
    };
    let length = kind
        .get(1..)
        .and_then(|length| length.parse().ok())
        .unwrap_or(9);
    // The secret starts with a letter if its alphabet has one, so that it looks like neither a flag nor a number.
    let first = letters.chars().find(char::is_ascii_alphabetic);
    let rest = (1..length).map(|_| char::from(letters.as_bytes()[dice.below(letters.len())]));
    first.into_iter().chain(rest).collect()
}

/// Replaces each placeholder such as `§h32§` with a secret. Returns the text and the secrets.
fn filled(sample: &str, dice: &mut Mutator) -> (String, Vec<String>) {
    let mut secrets = Vec::new();
    let mut text = String::new();
    for (at, part) in sample.split('§').enumerate() {
        if at % 2 == 0 {
            text.push_str(part);
        } else {
            let secret = made_up(part, dice);
            text.push_str(&secret);
            secrets.push(secret);
        }
    }
    (text, secrets)
}

#[test]
fn takes_out_every_secret_of_the_corpus() {
    let mut dice = Mutator::new(16);
    let mut kept = Vec::new();
    let mut shapes = 0;
    for sample in samples(SECRETS) {
        let (text, secrets) = filled(&sample, &mut dice);
        let clean = redact(&text);
        shapes += 1;
        assert_eq!(redact(&clean), clean, "twice is as once");
        if secrets.is_empty() || secrets.iter().any(|secret| clean.contains(secret)) {
            kept.push(format!("{text}\n  -> {clean}"));
        }
    }
    assert!(shapes >= 300);
    assert!(
        kept.is_empty(),
        "{} of {shapes} shapes keep their secret:\n{}",
        kept.len(),
        kept.join("\n")
    );
}

#[test]
fn leaves_every_harmless_text_of_the_corpus() {
    let changed: Vec<_> = samples(HARMLESS)
        .filter(|text| redact(text) != *text)
        .collect();
    let shown: Vec<_> = changed
        .iter()
        .map(|text| format!("{text}\n  -> {}", redact(text)))
        .collect();
    assert!(
        changed.is_empty(),
        "{} are changed:\n{}",
        changed.len(),
        shown.join("\n")
    );
}

#[test]
fn fuzz_redaction() {
    let seeds: Vec<_> = samples(SECRETS).chain(samples(HARMLESS)).collect();
    fuzz("redaction", 5_000, &seeds, |bytes| {
        let clean = redact(&String::from_utf8_lossy(bytes)).into_owned();
        assert_eq!(redact(&clean), clean, "twice is as once");
    });
}
