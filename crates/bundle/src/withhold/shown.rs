//! What a written bundle shows anyway. The name of a volume is not taken out of messages because a variable has it too.

use std::collections::BTreeSet;
use swarm_facts::json_strings::Editor;
use swarm_facts::messages::{OF_ENGINE, OF_PROGRAMS};
use swarm_redaction::Withheld;

#[derive(Default)]
pub(super) struct Shown {
    /// Names, paths, and the kept parts of values.
    strings: BTreeSet<String>,
    /// What programs wrote.
    output: BTreeSet<String>,
}

impl Shown {
    /// Notes a string of an artifact, with what is kept of it where that is less.
    pub(super) fn note(&mut self, path: &[String], text: &str, kept: Option<&str>) {
        // The value of one label for Traefik names what stands in the key of another.
        if let Some(name) = path
            .last()
            .and_then(|key| key.strip_prefix("traefik.")?.split('.').nth(2))
        {
            self.strings.insert(name.to_owned());
        }
        let (noted, text) = match path.last().map_or("", String::as_str) {
            key if OF_ENGINE.contains(&key) => return,
            key if OF_PROGRAMS.contains(&key) => (&mut self.output, text),
            _ => (&mut self.strings, kept.unwrap_or(text)),
        };
        if !noted.contains(text) {
            noted.insert(text.to_owned());
        }
    }

    /// What remains to be taken out of messages and reports.
    pub(super) fn remaining(self, mut withheld: Withheld) -> Withheld {
        self.strings
            .iter()
            .for_each(|text| withheld.forget_phrases_in(text));
        // A script prints the sentences that stand in it, and a diagnosis needs them.
        self.output
            .iter()
            .for_each(|text| withheld.forget_sentences_in(text));
        withheld.forget_words_in(&Vec::from_iter(self.strings).join("\n"));
        withheld
    }
}

/// Reads an artifact that has no values.
impl Editor for Shown {
    fn string(&mut self, path: &[String], _: &[String], text: &str) -> Option<String> {
        self.note(path, text, None);
        None
    }
}
