//! What the catalogue reads in a text, to find out which of its words matter.

use super::{ErrorSource, Row};
use swarm_rows::Text;

impl ErrorSource {
    /// The rows that match a text, that it ends, or that only another word in it rules out.
    pub fn rows_near(self, text: &str) -> impl Iterator<Item = &'static Row> {
        let text = Text::of(text);
        self.rows().iter().filter(move |row| {
            row.patterns.is_empty()
                || row
                    .patterns
                    .iter()
                    .chain(&row.over)
                    .any(|pattern| pattern.is_in(&text))
        })
    }
}

impl Row {
    /// The values of its placeholders in a text; `None` if it does not match.
    pub fn values_in(&self, text: &str) -> Option<Vec<String>> {
        let text = Text::of(text);
        let patterns = self.patterns.iter().chain(&self.also).chain(&self.values);
        let values = patterns
            .flat_map(|pattern| pattern.values(&text))
            .map(|(_, value)| value.to_owned());
        self.matches(&text).then(|| values.collect())
    }
}
