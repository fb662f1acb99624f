//! The words of other programs that parsers look for, as rows in `words/*.toml`. A row has its `words`, their `source`, and `samples`.

use serde::Deserialize;
use serde::de::DeserializeOwned;

/// Several wordings of one thing.
#[derive(Debug, Deserialize)]
pub(crate) struct Words {
    pub(crate) words: Vec<String>,
    /// Texts with these words; a test gives them to the parser.
    #[cfg(test)]
    pub(crate) samples: Vec<String>,
}

impl Words {
    pub(crate) fn iter(&self) -> impl Iterator<Item = &str> {
        self.words.iter().map(String::as_str)
    }

    /// Whether a text has one of them.
    pub(crate) fn are_in(&self, text: &str) -> bool {
        self.words.iter().any(|words| text.contains(words.as_str()))
    }

    /// Whether a text begins with one of them. The first byte decides for nearly every text.
    pub(crate) fn begin(&self, text: &str) -> bool {
        let first = text.as_bytes().first();
        self.words.iter().any(|words| words.as_bytes().first() == first && text.starts_with(words.as_str()))
    }
}

/// Words with what they mean.
#[derive(Debug, Deserialize)]
pub(crate) struct Row<T> {
    pub(crate) means: T,
    #[serde(flatten)]
    pub(crate) words: Words,
}

/// The content of a file in `words`.
#[expect(clippy::panic, reason = "a test reads each of these files")]
pub(crate) fn embedded<T: DeserializeOwned>(text: &str) -> T {
    toml::from_str(text).unwrap_or_else(|error| panic!("a file in crates/facts/words is not valid: {error}"))
}

#[cfg(test)]
mod tests {
    use super::{Words, embedded};

    #[test]
    fn each_row_has_a_source_and_each_of_its_words_is_in_a_sample() {
        for file in std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/words")).unwrap() {
            let table: toml::Table = embedded(&std::fs::read_to_string(file.unwrap().path()).unwrap());
            for (name, rows) in &table {
                for row in rows.as_array().map_or(std::slice::from_ref(rows), Vec::as_slice) {
                    assert!(row.get("source").is_some(), "{name}");
                    let row: Words = row.clone().try_into().unwrap();
                    let has = |words: &str| {
                        row.samples.iter().any(|it| it.contains(words) || it.to_lowercase().contains(words))
                    };
                    assert!(!row.samples.is_empty(), "{name}");
                    assert_eq!(row.iter().find(|words| !has(words)), None, "{name}");
                }
            }
        }
    }
}
