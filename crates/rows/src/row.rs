//! The keys that all rows have.

use crate::{Pattern, Text};
use serde::Deserialize;

/// The patterns for one message, in all its wordings.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Row<Kind = ()> {
    /// What the text means to the code that reads the row.
    pub kind: Option<Kind>,
    /// One of these has to match.
    pub patterns: Vec<Pattern>,
    /// All of these have to match, too.
    #[serde(default)]
    pub also: Vec<Pattern>,
    /// None of these may match.
    #[serde(default)]
    pub unless: Vec<Pattern>,
    /// What the text means to a person, as a clause.
    pub cause: Option<String>,
    /// Where the wording of the message comes from.
    pub source: String,
    /// Texts that must select this row.
    pub samples: Vec<String>,
}

/// Whether a text matches one of `patterns`, all of `also` and none of `unless`.
///
/// Empty `patterns` accept any text. A known error that takes the place of other rows needs none, because theirs have
/// matched already.
pub fn selects(text: &Text, patterns: &[Pattern], also: &[Pattern], unless: &[Pattern]) -> bool {
    let is_in = |pattern: &Pattern| pattern.is_in(text);
    (patterns.is_empty() || patterns.iter().any(is_in))
        && also.iter().all(is_in)
        && !unless.iter().any(is_in)
}

impl<Kind> Row<Kind> {
    /// The first of the rows that a line selects.
    pub fn first<'a>(rows: &'a [Self], line: &str) -> Option<&'a Self> {
        let text = Text::line(line);
        rows.iter()
            .find(|row| selects(&text, &row.patterns, &row.also, &row.unless))
    }

    pub fn matches(&self, line: &str) -> bool {
        selects(&Text::line(line), &self.patterns, &self.also, &self.unless)
    }

    /// The words of the literal patterns, for searching a whole log at once.
    pub fn words(&self) -> impl Iterator<Item = &str> {
        self.patterns.iter().filter_map(Pattern::words)
    }
}

#[cfg(test)]
mod tests {
    use super::Row;

    #[test]
    fn each_sample_selects_its_row_and_each_pattern_has_a_sample() {
        let crates = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
        let of_parsers = std::fs::read_dir(crates.join("facts/words"))
            .unwrap()
            .map(|file| file.unwrap().path());
        for path in of_parsers.chain([crates.join("diagnosis/src/timeline/signs.toml")]) {
            let file: toml::Table = crate::embedded(&std::fs::read_to_string(&path).unwrap());
            for row in file
                .values()
                .flat_map(|rows| rows.as_array().cloned().unwrap_or(vec![rows.clone()]))
            {
                let row: Row<String> = row.try_into().unwrap();
                assert!(!row.patterns.is_empty(), "{row:?}");
                assert_eq!(row.samples.iter().find(|sample| !row.matches(sample)), None);
                for pattern in &row.patterns {
                    assert!(
                        row.samples.iter().any(|sample| pattern.matches(sample)),
                        "{}",
                        pattern.written
                    );
                    // Parsers search whole logs for the words, and would miss an expression.
                    assert!(
                        pattern.words().is_some() || path.ends_with("signs.toml"),
                        "{}",
                        pattern.written
                    );
                }
            }
        }
    }
}
