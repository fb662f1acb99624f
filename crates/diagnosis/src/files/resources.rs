//! The networks, volumes, secrets and configs in a block. It may be only a part of a stack, so no parser of stacks reads it.

use super::kind::is_significant;
use std::collections::BTreeSet;

const SECTIONS: [&str; 4] = ["networks:", "volumes:", "secrets:", "configs:"];

/// Each has its section and its name.
#[derive(Default)]
pub(super) struct Resources {
    pub(super) defined: BTreeSet<(&'static str, String)>,
    /// All words in such a section of a service. A path is one word.
    pub(super) used: BTreeSet<(&'static str, String)>,
}

impl Resources {
    pub(super) fn of(block: &str) -> Self {
        let mut found = Self::default();
        // The section that the line is in, with its indentation.
        let mut open = None;
        let mut indent_of_names = None;
        for line in block.lines().filter(|it| is_significant(it.trim())) {
            let text = line.trim_start();
            let indent = line.len() - text.len();
            if open.is_none_or(|(_, outer)| indent <= outer && !text.starts_with('-')) {
                let section = SECTIONS.into_iter().find(|it| text.starts_with(it));
                open = section.map(|section| (section, indent));
                indent_of_names = None;
            }
            match open {
                Some((section, 1..)) => {
                    let words = text.split([' ', ':', ',', '[', ']', '"', '\'']);
                    found.used.extend(words.map(|it| (section, it.to_owned())));
                }
                Some((section, 0))
                    if indent > 0 && indent == *indent_of_names.get_or_insert(indent) =>
                {
                    let name = text.split_once(':').map(|(name, _)| name.to_owned());
                    found.defined.extend(name.map(|name| (section, name)));
                }
                _ => {}
            }
        }
        found
    }
}
