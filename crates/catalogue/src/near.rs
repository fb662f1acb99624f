//! Lookups that show which words of a text matter to the catalogue.

use super::{ErrorSource, Row};
use swarm_rows::Text;

impl ErrorSource {
    /// The rows that a text could affect: one of their `patterns` or `over` patterns matches, even if `also` or `unless` disagree.
    pub fn rows_near(self, text: &str) -> impl Iterator<Item = &'static Row> {
        let text = Text::of(text);
        self.rows().iter().filter(move |row| {
            let mut patterns = row.patterns.iter().chain(&row.over);
            row.patterns.is_empty() || patterns.any(|pattern| pattern.is_in(&text))
        })
    }
}

impl Row {
    /// Extracts the values of the row's placeholders. Returns `None` if the row does not match the text.
    pub fn values_in(&self, text: &str) -> Option<Vec<String>> {
        let text = Text::of(text);
        if !self.matches(&text) {
            return None;
        }

        let patterns = self.patterns.iter().chain(&self.also).chain(&self.values);
        let values = patterns
            .flat_map(|pattern| pattern.values(&text))
            .map(|(_, value)| value.to_owned());
        Some(values.collect())
    }
}
