//! Forms of single words.

use super::ATOM;
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::LazyLock;

/// Words of configuration and names of programs that are too common to be a secret.
static VOCABULARY: LazyLock<BTreeSet<&str>> =
    LazyLock::new(|| include_str!("vocabulary.txt").split_whitespace().collect());

/// The last labels of domains, beside those of two letters.
const TOP_LEVEL: &str = "app arpa biz cloud com company corp dev digital edu example gov home info internal intra intranet invalid \
                         lan local localdomain mil net network online org private site systems tech test xyz";
/// Two letters that more often end the name of a file or of a property than a domain.
const NO_COUNTRY: &str =
    "db fs go gz id ip js ko lb md ms ns on os pb py rb rs sh so to ts tx rx ui up xz";
/// How the names of files end.
const EXTENSIONS: &str = "cfg cnf conf crt env ini jar js json log pem php properties py rb sh sock sql toml txt xml yaml yml";
/// Units behind a number.
const UNITS: &str = "% b d g gb gi gib h k kb ki kib m mb mi mib min ms ns s t tb us";

/// Whether a list of words, separated by blanks, has this one in any case.
pub(super) fn is_among(list: &str, word: &str) -> bool {
    list.split_whitespace()
        .any(|other| other.eq_ignore_ascii_case(word))
}

/// The runs of letters and digits in a text.
pub(super) fn runs(text: &str) -> impl Iterator<Item = &str> {
    text.split(|char: char| !char.is_ascii_alphanumeric())
        .filter(|run| !run.is_empty())
}

/// How often a run changes between letters and digits, or from a small letter to a capital.
fn breaks(run: &str) -> usize {
    let is_break = |pair: &&[u8]| {
        pair[0].is_ascii_digit() != pair[1].is_ascii_digit()
            || pair[0].is_ascii_lowercase() && pair[1].is_ascii_uppercase()
    };
    run.as_bytes().windows(2).filter(is_break).count()
}

/// Whether a run of letters and digits looks generated rather than written.
pub(crate) fn is_random(run: &str) -> bool {
    let breaks = breaks(run);
    breaks >= 4 && breaks * 4 > run.len()
}

fn has_only(word: &str, marks: &str) -> bool {
    !word.is_empty()
        && word
            .chars()
            .all(|it| it.is_ascii_alphanumeric() || it == ATOM || marks.contains(it))
}

/// Whether it is written as the names of variables, labels and options are.
pub(super) fn is_identifier(word: &str) -> bool {
    has_only(word, "-_./:+") && runs(word).all(|run| run.len() <= 40 && !is_random(run))
}

/// Whether it is written as people write the names of hosts and files.
pub fn is_plain(word: &str) -> bool {
    let is_written = |run: &str| {
        run.len() <= 24 && breaks(run) <= 2 && run.bytes().filter(u8::is_ascii_digit).count() <= 5
    };
    has_only(word, "-_.") && runs(word).all(is_written)
}

/// Whether it is made of common words of configuration and of small numbers.
pub fn is_ordinary(word: &str) -> bool {
    let is_known = |run: &str| {
        let letters = run.trim_end_matches(|char: char| char.is_ascii_digit());
        run.len() - letters.len() <= 2
            && (letters.len() <= 1 || VOCABULARY.contains(letters.to_ascii_lowercase().as_str()))
    };
    let has_word = runs(word).any(|run| run.len() > 2) || runs(word).count() <= 2;
    has_only(word, "-_.") && has_word && runs(word).all(is_known)
}

/// Whether it switches something on or off.
pub(super) fn is_switch(word: &str) -> bool {
    is_among("0 1 true false yes no on off none null ~", word)
}

/// Whether it is a number that is too short or too round for a secret, with or without a unit; or a version or a range.
pub(super) fn is_number(word: &str, any_length: bool) -> bool {
    let word = word.strip_prefix(['-', 'v']).unwrap_or(word);
    let digits = word.trim_end_matches(|char: char| char.is_ascii_alphabetic() || char == '%');
    let is_small = |part: &str| {
        let is_round =
            |it: u64| it.is_multiple_of(1 << 16) || part.trim_end_matches('0').len() <= 3;
        part.bytes().all(|byte| byte.is_ascii_digit())
            && part
                .parse()
                .is_ok_and(|it| any_length || it <= 65_535 || is_round(it))
    };
    let most = if digits.contains('-') { 2 } else { 4 };
    (digits.len() == word.len() || is_among(UNITS, &word[digits.len()..]))
        && digits.split(['.', '-']).count() <= most
        && digits.split(['.', '-']).all(is_small)
}

/// Whether it is a port, or a variable in its place.
pub(super) fn is_port(word: &str) -> bool {
    word.parse::<u16>().is_ok() || !word.is_empty() && word.chars().all(|char| char == ATOM)
}

/// Whether it is an IP address. Behind `--bind` a minus makes it optional.
pub(super) fn is_address(word: &str) -> bool {
    word.trim_start_matches('-').parse::<IpAddr>().is_ok()
}

/// Whether it is a name in the DNS with a top-level domain that is in wide use.
pub fn is_domain(word: &str) -> bool {
    let Some((before, last)) = word.rsplit_once('.') else {
        return false;
    };
    let is_country = last.len() == 2 && last.bytes().all(|byte| byte.is_ascii_lowercase());
    has_only(before, "-_.")
        && !before.split('.').any(str::is_empty)
        && (is_among(TOP_LEVEL, last) || is_country && !is_among(NO_COUNTRY, last))
}

/// Whether it is the name of a file.
pub(super) fn is_file(word: &str) -> bool {
    is_plain(word)
        && word
            .rsplit_once('.')
            .is_some_and(|(_, end)| is_among(EXTENSIONS, end))
}
