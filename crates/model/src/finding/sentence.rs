//! Writes the summary of a finding from its headline and its clauses. Nothing else puts a summary together.

use super::Finding;
use crate::phrase::because;

/// Something that is known about a failure, beyond the headline.
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub enum Clause {
    /// A cause of the headline, or of the cause before it.
    Because(String),
    /// How and how often it has happened.
    Tally(String),
    /// A line of a program's output. `source` introduces it, as in "its last error".
    Quote { source: String, line: String },
    /// The last change of this workload.
    Change { of: String, text: String },
    /// Any further statement.
    Also(String),
    /// A detail of what stands before it.
    Aside(String),
}

impl Clause {
    /// Writes a sentence that belongs to no finding.
    pub fn sentence(headline: &str, clauses: Vec<Self>) -> String {
        let headline = headline.to_owned();
        Sentence { headline, clauses }.write()
    }
}

/// The parts of a summary that has clauses.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Sentence {
    headline: String,
    clauses: Vec<Clause>,
}

impl Sentence {
    /// The causes come first, then the tally, and then the rest in its order.
    fn write(&self) -> String {
        let mut causes = Vec::new();
        let mut tally = String::new();
        let mut rest = String::new();
        for clause in &self.clauses {
            match clause {
                Clause::Because(cause) => causes.push(cause.as_str()),
                Clause::Tally(text) => tally = format!(" ({text})"),
                Clause::Quote { source, line } => rest += &format!("; {source}: {line}"),
                Clause::Change { text, .. } | Clause::Also(text) => rest += &format!("; {text}"),
                Clause::Aside(text) => rest += &format!(" ({text})"),
            }
        }

        let headline = &self.headline;
        let why = match causes.join(", because ") {
            none if none.is_empty() => none,
            causes if headline.contains(" because ") => format!(": {causes}"),
            causes => because(&causes),
        };
        format!("{headline}{why}{tally}{rest}")
    }

    /// Changes each of its texts.
    pub(crate) fn mask(&mut self, mask: impl Fn(&mut String)) {
        mask(&mut self.headline);
        for clause in &mut self.clauses {
            let (Clause::Because(text)
            | Clause::Tally(text)
            | Clause::Quote { line: text, .. }
            | Clause::Change { text, .. }
            | Clause::Also(text)
            | Clause::Aside(text)) = clause;
            mask(text);
        }
    }
}

#[doc(hidden)]
impl Finding {
    /// Adds what is known beyond the headline.
    pub fn add_clauses(&mut self, clauses: impl IntoIterator<Item = Clause>) -> &mut Self {
        if self.sentence.clauses.is_empty() {
            self.sentence.headline.clone_from(&self.summary);
        }
        self.sentence.clauses.extend(clauses);
        self.summary = self.sentence.write();
        self
    }

    /// Adds a statement after a semicolon.
    pub fn also_say(&mut self, text: impl Into<String>) -> &mut Self {
        self.add_clauses([Clause::Also(text.into())])
    }

    /// Gives it another headline, and drops the clauses of the old one.
    pub fn restate(&mut self, headline: String) -> &mut Self {
        self.sentence = Sentence::default();
        self.summary = headline;
        self
    }

    pub fn clauses(&self) -> &[Clause] {
        &self.sentence.clauses
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use Clause::{Also, Aside, Because, Tally};

    #[test]
    fn causes_come_first_whenever_they_were_added() {
        let text = String::from;
        for (headline, clauses, expected) in [
            ("web fails", vec![], "web fails"),
            (
                "web fails",
                vec![Also(text("c")), Tally(text("twice")), Because(text("a"))],
                "web fails because a (twice); c",
            ),
            (
                "web fails",
                vec![Because(text("a")), Because(text("b")), Aside(text("c"))],
                "web fails: a, because b (c)",
            ),
            (
                "web fails because a",
                vec![Because(text("b"))],
                "web fails because a: b",
            ),
        ] {
            let headline = text(headline);
            assert_eq!(Sentence { headline, clauses }.write(), expected);
        }
    }
}
