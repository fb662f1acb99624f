//! Lookups that show which words of a text matter to the catalogue.

use super::{ErrorSource, Row};
use swarm_rows::Text;

impl ErrorSource {
    /// The rows for which a text may matter: it matches one of their `patterns`, which show the error, or of their `over`
    /// patterns, which show that it has ended. The further conditions of a row (`also`, `unless`) are not tested.
    pub fn rows_near(self, text: &str) -> impl Iterator<Item = &'static Row> {
        let text = Text::of(text);
        self.rows().iter().filter(move |row| {
            let mut patterns = row.patterns.iter().chain(&row.over);
            let accepts_any_text = row.patterns.is_empty();
            accepts_any_text || patterns.any(|pattern| pattern.is_in(&text))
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
