//! The sample of the catalogue that a message resembles, for one that no pattern matches.

use std::collections::BTreeSet;
use std::sync::LazyLock;
use swarm_catalogue::{ErrorSource, Row};

/// The places whose texts people type again: answers to their commands.
const PLACES: [ErrorSource; 5] = [
    ErrorSource::Output,
    ErrorSource::Request,
    ErrorSource::Deployment,
    ErrorSource::Join,
    ErrorSource::TaskStart,
];
/// The fewest words that a message shares with a sample.
const SHARED: usize = 7;
/// The share of the words of the message that the sample has at least, in percent.
const OF_MESSAGE: usize = 80;
/// The same of the sample's words. People leave out the end of a message.
const OF_SAMPLE: usize = 50;

type Words = BTreeSet<String>;

static SAMPLES: LazyLock<Vec<(&Row, &str, Words)>> = LazyLock::new(|| {
    let rows = PLACES
        .into_iter()
        .flat_map(ErrorSource::rows)
        .filter(|row| row.when.is_none() && !row.checks_only);
    let samples = rows.flat_map(|row| row.samples.iter().map(move |sample| (row, sample.as_str())));
    samples
        .map(|(row, sample)| (row, sample, words(sample)))
        .collect()
});

/// The words of the reason, without values and without the wrappers that all answers have.
fn words(text: &str) -> Words {
    let reason = ["daemon: ", " desc = "]
        .iter()
        .fold(text, |text, lead| text.rsplit(lead).next().unwrap_or(text));
    let words = reason
        .split_whitespace()
        .map(|word| word.trim_matches(|it: char| it.is_ascii_punctuation()));
    words
        .filter(|word| word.len() > 1 && word.chars().all(char::is_alphabetic))
        .map(str::to_lowercase)
        .collect()
}

/// The sample that shares most words with the message, and its row; of equal ones the first.
pub(super) fn sample(message: &str) -> Option<(&'static Row, &'static str)> {
    let own = Some(words(message)).filter(|own| own.len() >= SHARED)?;
    let close = SAMPLES.iter().filter_map(|(row, sample, theirs)| {
        let shared = own.intersection(theirs).count();
        let least = (SHARED * 100)
            .max(own.len() * OF_MESSAGE)
            .max(theirs.len() * OF_SAMPLE);
        (shared * 100 >= least).then_some((shared, *row, *sample))
    });
    close
        .rev()
        .max_by_key(|(shared, ..)| *shared)
        .map(|(_, row, sample)| (row, sample))
}
