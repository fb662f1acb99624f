//! Tracks the strings that a written bundle shows anyway, so that they are not masked in messages.
//!
//! For example, the name of a volume stays readable even if a withheld variable has the same value.

use std::collections::BTreeSet;
use swarm_facts::json_strings::Editor;
use swarm_facts::messages;
use swarm_redaction::Withheld;

/// The position of `NAME` among the parts of `http.routers.NAME.rule`.
const NAME_INDEX_IN_TRAEFIK_LABEL: usize = 2;

#[derive(Default)]
pub(super) struct Shown {
    /// Names, paths, and the kept parts of values.
    strings: BTreeSet<String>,
    /// The output of programs.
    output: BTreeSet<String>,
}

impl Shown {
    /// Records the whole text of a file, as the bundle will show it.
    pub(super) fn note_file(&mut self, text: &str) {
        self.strings.insert(text.to_owned());
    }

    /// Records the string at a JSON path. `kept` is its harmless part, if some of it was withheld.
    pub(super) fn note(&mut self, path: &[String], text: &str, kept: Option<&str>) {
        // The value of one Traefik label can refer to a name in the key of another, such as `traefik.http.routers.NAME.rule`.
        let key = path.last().map_or("", String::as_str);
        if let Some(label) = key.strip_prefix("traefik.")
            && let Some(name) = label.split('.').nth(NAME_INDEX_IN_TRAEFIK_LABEL)
        {
            self.strings.insert(name.to_owned());
        }

        // A message of the engine may quote a withheld value and will be masked itself, so its words do not count as shown.
        let is_engine_message = messages::OF_ENGINE.contains(&key);
        if is_engine_message {
            return;
        }

        let is_program_output = messages::OF_PROGRAMS.contains(&key);
        let (recorded, text) = if is_program_output {
            (&mut self.output, text)
        } else {
            (&mut self.strings, kept.unwrap_or(text))
        };
        // Looking first saves the copy of a string that is already recorded.
        if !recorded.contains(text) {
            recorded.insert(text.to_owned());
        }
    }

    /// The strings other than the output of programs.
    pub(super) fn strings(&self) -> impl Iterator<Item = &String> {
        self.strings.iter()
    }

    /// Returns the withheld words that are not shown anyway, and so must be masked in messages and reports.
    pub(super) fn remaining(self, mut withheld: Withheld) -> Withheld {
        // `Withheld` stores phrases and single words separately, so each needs its own pass. A phrase counts as shown only if one
        // string has all of it.
        for text in &self.strings {
            withheld.forget_phrases_in(text);
        }
        // A script prints sentences from its own source, and the diagnosis needs them.
        for text in &self.output {
            withheld.forget_sentences_in(text);
        }
        // Single words can be looked for in all strings at once.
        withheld.forget_words_in(&Vec::from_iter(self.strings).join("\n"));
        withheld
    }
}

/// Records the strings of an artifact without changing them.
impl Editor for Shown {
    fn string(&mut self, path: &[String], _: &[String], text: &str) -> Option<String> {
        self.note(path, text, None);
        None
    }
}
