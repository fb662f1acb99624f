//! Recognizes the forms of words that cannot be secrets: numbers, addresses, domains, file names and common words.

use super::ATOM;
use super::kind::ValueKind;
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::LazyLock;

/// Words of configuration and names of programs that are too common to be a secret.
static VOCABULARY: LazyLock<BTreeSet<&str>> =
    LazyLock::new(|| include_str!("vocabulary.txt").split_whitespace().collect());

/// Top-level domains, apart from those with two letters.
const TOP_LEVEL: &str = "app arpa biz cloud com company corp dev digital edu example gov home info internal intra intranet invalid \
                         lan local localdomain mil net network online org private site systems tech test xyz";
/// Two letters that more often end the name of a file or of a property than a domain.
const NO_COUNTRY: &str =
    "db fs go gz id ip js ko lb md ms ns on os pb py rb rs sh so to ts tx rx ui up xz";
const EXTENSIONS: &str = "cfg cnf conf crt env ini jar js json log pem php properties py rb sh sock sql toml txt xml yaml yml";
/// Units that may follow a number.
const UNITS: &str = "% b d g gb gi gib h k kb ki kib m mb mi mib min ms ns s t tb us";

/// Whether a space-separated list contains the word, ignoring case.
pub(super) fn is_among(list: &str, word: &str) -> bool {
    list.split_ascii_whitespace()
        .any(|other| other.eq_ignore_ascii_case(word))
}

/// The runs of letters and digits in a text.
pub(super) fn runs(text: &str) -> impl Iterator<Item = &str> {
    text.split(|char: char| !char.is_ascii_alphanumeric())
        .filter(|run| !run.is_empty())
}

/// How often a run changes between letters and digits, or from a small letter to a capital.
fn count_transitions(run: &str) -> usize {
    run.as_bytes()
        .windows(2)
        .filter(|pair| is_transition(pair[0], pair[1]))
        .count()
}

fn is_transition(left: u8, right: u8) -> bool {
    left.is_ascii_digit() != right.is_ascii_digit()
        || (left.is_ascii_lowercase() && right.is_ascii_uppercase())
}

/// Whether a run of letters and digits looks generated: it has at least four transitions, and more than one per four bytes.
pub(crate) fn is_random(run: &str) -> bool {
    let transitions = count_transitions(run);
    transitions >= 4 && transitions * 4 > run.len()
}

/// Whether a word consists of letters, digits, [`ATOM`]s and the given punctuation.
fn has_only(word: &str, punctuation: &str) -> bool {
    !word.is_empty()
        && word
            .chars()
            .all(|char| char.is_ascii_alphanumeric() || char == ATOM || punctuation.contains(char))
}

/// Whether a word looks like the name of a variable, a label or an option.
pub(super) fn is_identifier(word: &str) -> bool {
    const MAX_RUN_LENGTH: usize = 40;
    has_only(word, "-_./:+") && runs(word).all(|run| run.len() <= MAX_RUN_LENGTH && !is_random(run))
}

/// Whether a word looks like a host or file name that a person chose.
pub fn is_plain(word: &str) -> bool {
    has_only(word, "-_.") && runs(word).all(looks_handwritten)
}

/// Whether a run is short and has few transitions and digits, as `web01` or `myApp` has.
fn looks_handwritten(run: &str) -> bool {
    run.len() <= 24
        && count_transitions(run) <= 2
        && run.bytes().filter(u8::is_ascii_digit).count() <= 5
}

/// Whether a word consists of common configuration words and small numbers.
pub fn is_ordinary(word: &str) -> bool {
    // Each run of `a1-b2-c3` is ordinary alone, but together they could be a secret.
    let is_chain_of_tiny_runs = runs(word).all(|run| run.len() <= 2) && runs(word).count() > 2;
    has_only(word, "-_.") && !is_chain_of_tiny_runs && runs(word).all(is_ordinary_run)
}

/// A word of the vocabulary or at most one letter, followed by at most two digits.
fn is_ordinary_run(run: &str) -> bool {
    let letters = run.trim_end_matches(|char: char| char.is_ascii_digit());
    let digits = run.len() - letters.len();
    digits <= 2
        && (letters.len() <= 1 || VOCABULARY.contains(letters.to_ascii_lowercase().as_str()))
}

pub(super) fn is_switch(word: &str) -> bool {
    is_among("0 1 true false yes no on off none null ~", word)
}

/// Whether a word is a number, a version or a range that is too small or too round to be a secret. It may have a unit.
///
/// If the name of the value announces a quantity, a number of any size is harmless.
pub(super) fn is_number(word: &str, kind: ValueKind) -> bool {
    let word = word.strip_prefix(['-', 'v']).unwrap_or(word);
    let digits = word.trim_end_matches(|char: char| char.is_ascii_alphabetic() || char == '%');
    let unit = &word[digits.len()..];
    if !unit.is_empty() && !is_among(UNITS, unit) {
        return false;
    }

    // A range such as `80-90` has two parts, and a version such as `1.2.3.4` up to four.
    let max_parts = if digits.contains('-') { 2 } else { 4 };
    let mut parts = digits.split(['.', '-']);
    parts.clone().count() <= max_parts && parts.all(|part| is_harmless_integer(part, kind))
}

fn is_harmless_integer(digits: &str, kind: ValueKind) -> bool {
    if !digits.bytes().all(|byte| byte.is_ascii_digit()) {
        return false;
    }
    let Ok(number) = digits.parse::<u64>() else {
        return false;
    };

    // Sizes and limits are usually round, such as 1048576 or 250000.
    let is_round = number.is_multiple_of(1 << 16) || digits.trim_end_matches('0').len() <= 3;
    let may_be_port = number <= 65_535;
    kind == ValueKind::Quantity || may_be_port || is_round
}

/// Whether a word is a port, or a variable in its place.
pub(super) fn is_port(word: &str) -> bool {
    word.parse::<u16>().is_ok() || (!word.is_empty() && word.chars().all(|char| char == ATOM))
}

/// Whether a word is an IP address. After `--bind`, a leading minus marks the address as optional.
pub(super) fn is_address(word: &str) -> bool {
    word.trim_start_matches('-').parse::<IpAddr>().is_ok()
}

/// Whether a word is a DNS name with a widely used top-level domain.
pub fn is_domain(word: &str) -> bool {
    let Some((before, last)) = word.rsplit_once('.') else {
        return false;
    };
    let is_country = last.len() == 2 && last.bytes().all(|byte| byte.is_ascii_lowercase());
    has_only(before, "-_.")
        && !before.split('.').any(str::is_empty)
        && (is_among(TOP_LEVEL, last) || (is_country && !is_among(NO_COUNTRY, last)))
}

pub(super) fn is_file(word: &str) -> bool {
    is_plain(word)
        && word
            .rsplit_once('.')
            .is_some_and(|(_, end)| is_among(EXTENSIONS, end))
}
