//! Finds the sample in the catalogue that a message resembles, if no pattern matches the message.

use std::collections::BTreeSet;
use std::sync::LazyLock;
use swarm_catalogue::{ErrorSource, Row};

/// The places whose messages people retype: answers to their commands.
const PLACES: [ErrorSource; 5] = [
    ErrorSource::Output,
    ErrorSource::Request,
    ErrorSource::Deployment,
    ErrorSource::Join,
    ErrorSource::TaskStart,
];
/// The fewest words that a message shares with a sample.
const MIN_SHARED_WORDS: usize = 7;
/// The shared words must be at least this share of the message.
const MIN_PERCENT_OF_MESSAGE: usize = 80;
/// The share of the sample is lower, because people leave out the end of a message.
const MIN_PERCENT_OF_SAMPLE: usize = 50;

type Words = BTreeSet<String>;

static SAMPLES: LazyLock<Vec<(&Row, &str, Words)>> = LazyLock::new(|| {
    // A row that depends on a circumstance, or on facts that only a check has, cannot be chosen by its words alone.
    let rows = PLACES
        .into_iter()
        .flat_map(ErrorSource::rows)
        .filter(|row| row.when.is_none() && !row.checks_only);
    let samples = rows.flat_map(|row| row.samples.iter().map(move |sample| (row, sample.as_str())));
    samples
        .map(|(row, sample)| (row, sample, significant_words(sample)))
        .collect()
});

/// The words of the reason, without numbers, IDs and paths. The reason is what follows `Error response from daemon: ` and
/// `rpc error: code = Unknown desc = `.
fn significant_words(text: &str) -> Words {
    let reason = ["daemon: ", " desc = "]
        .iter()
        .fold(text, |text, lead| text.rsplit(lead).next().unwrap_or(text));
    let words = reason
        .split_whitespace()
        .map(|word| word.trim_matches(|char: char| char.is_ascii_punctuation()));
    words
        .filter(|word| word.len() > 1 && word.chars().all(char::is_alphabetic))
        .map(str::to_lowercase)
        .collect()
}

/// Finds the sample that shares the most words with the message, and its row. The first of equal samples wins.
pub(super) fn closest_sample(message: &str) -> Option<(&'static Row, &'static str)> {
    let message_words = significant_words(message);
    if message_words.len() < MIN_SHARED_WORDS {
        return None;
    }

    let mut closest = None;
    let mut most_shared = 0;
    for (row, sample, sample_words) in SAMPLES.iter() {
        let shared = message_words.intersection(sample_words).count();
        let is_similar = shared >= MIN_SHARED_WORDS
            && shared * 100 >= message_words.len() * MIN_PERCENT_OF_MESSAGE
            && shared * 100 >= sample_words.len() * MIN_PERCENT_OF_SAMPLE;
        if is_similar && shared > most_shared {
            most_shared = shared;
            closest = Some((*row, *sample));
        }
    }
    closest
}
