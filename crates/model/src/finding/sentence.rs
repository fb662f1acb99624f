//! The headline and the clauses of a finding, and the summary that is written from them.
//!
//! Checks, explainers and the ranking only collect these parts. The diagnosis then calls [`Finding::write_summary`] once.

use super::{Finding, Subject};
use crate::phrase::because;
use crate::{Evidence, Headline};

/// Something that is known about a failure, beyond the headline.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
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
        let mut sentence = Sentence::new(headline.into());
        sentence.clauses = clauses;
        sentence.text()
    }
}

/// The parts of a summary.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Sentence {
    headline: Headline,
    clauses: Vec<Clause>,
    may_omit_subject: bool,
}

impl Sentence {
    pub(super) fn new(headline: Headline) -> Self {
        Self {
            headline,
            clauses: Vec::new(),
            may_omit_subject: false,
        }
    }

    fn text(&self) -> String {
        self.compose(|line| line.into()).text()
    }

    /// The causes come first, then the tally, and then the rest in its order. `quote` converts a line of output.
    fn compose(&self, quote: fn(&str) -> Headline) -> Headline {
        let mut causes = Vec::new();
        let mut tally = String::new();
        let mut rest = Headline::default();
        for clause in &self.clauses {
            match clause {
                Clause::Because(cause) => causes.push(cause.as_str()),
                Clause::Tally(text) => tally = format!(" ({text})"),
                Clause::Quote { source, line } => {
                    rest.push(headline!("; {source}: {}", quote(innermost_cause(line))))
                }
                Clause::Change { text, .. } | Clause::Also(text) => {
                    rest.push(headline!("; {text}"))
                }
                Clause::Aside(text) => rest.push(headline!(" ({text})")),
            }
        }

        let why = match causes[..] {
            [] => String::new(),
            [cause] => because(cause),
            _ => format!(": {}", causes.join(", because ")),
        };
        headline!("{}{why}{tally}{}", self.headline, rest)
    }

    /// Changes each of its texts.
    fn mask(&mut self, mask: impl Fn(&mut String)) {
        self.headline.mask(&mask);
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

/// The last cause in a chain of Java's exceptions, or else the whole line.
fn innermost_cause(line: &str) -> &str {
    let links = ["Caused by: ", "; nested exception is "];
    let causes = links.iter().filter_map(|link| line.rsplit_once(link));
    causes
        .map(|(_, cause)| cause)
        .min_by_key(|cause| cause.len())
        .unwrap_or(line)
}

#[doc(hidden)]
impl Finding {
    /// Adds what is known beyond the headline.
    pub fn add_clauses(&mut self, clauses: impl IntoIterator<Item = Clause>) -> &mut Self {
        self.sentence.clauses.extend(clauses);
        self
    }

    /// Adds a statement after a semicolon.
    pub fn also_say(&mut self, text: impl Into<String>) -> &mut Self {
        self.add_clauses([Clause::Also(text.into())])
    }

    /// Gives it another headline, and drops the clauses of the old one.
    pub fn restate(&mut self, headline: impl Into<Headline>) -> &mut Self {
        self.sentence = Sentence::new(headline.into());
        self
    }

    /// Says that the words may not name the service or network that is the subject, as those of a user's rule may not.
    pub fn may_omit_subject(&mut self) -> &mut Self {
        self.sentence.may_omit_subject = true;
        self
    }

    /// Names a node that the headline knows only by its address.
    pub fn name_address(&mut self, address: &str, name: &str) {
        self.sentence.headline.name_address(address, name);
    }

    pub(crate) fn mask_sentence(&mut self, mask: impl Fn(&mut String)) {
        self.sentence.mask(mask);
    }

    /// Writes [`Self::summary`], once nothing more will be added.
    pub fn write_summary(&mut self) {
        self.summary = self.sentence.text();
    }

    /// What is known so far, for quoting a finding whose summary may not be written yet.
    pub fn draft(&self) -> String {
        self.sentence.text()
    }

    /// The summary, with its names and IDs.
    pub fn wording(&self) -> Headline {
        self.sentence.compose(Headline::with_ids)
    }

    /// Whether the summary says what the subject is. It names a service or network unless its check says otherwise, but
    /// often leaves out the node.
    pub fn names_subject(&self) -> bool {
        let sentence = &self.sentence;
        let is_always_named = !sentence.may_omit_subject
            && matches!(self.subject, Subject::Service(_) | Subject::Network(_));
        let mut names = self.subject.names().into_iter();
        is_always_named || names.all(|name| sentence.headline.has_name(name))
    }

    /// Whether a clause already quotes the value of this evidence, which has the form `label: value`.
    pub fn quotes(&self, evidence: &Evidence) -> bool {
        let Evidence::Value { shown, .. } = evidence else {
            return false;
        };
        let value = shown.split_once(": ").map(|(_, value)| value);
        let mut clauses = self.clauses().iter();
        clauses.any(
            |clause| matches!(clause, Clause::Quote { line, .. } if Some(line.as_str()) == value),
        )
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
    fn a_chain_of_exceptions_is_quoted_by_its_innermost_cause() {
        for line in [
            "a.Bean: failed; nested exception is b.Io: no key",
            "a.Bean: failed; nested exception is c.X: y Caused by: b.Io: no key",
            "Caused by: a.Bean: failed; nested exception is b.Io: no key",
            "b.Io: no key",
        ] {
            assert_eq!(innermost_cause(line), "b.Io: no key");
        }
    }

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
        ] {
            assert_eq!(Clause::sentence(headline, clauses), expected);
        }
    }
}
