//! What a library promises: all that can be reached from its entry points, and is not hidden.

use crate::items::{Declaration, Library, Member};
use std::collections::BTreeSet;

const ENTRY_CRATES: [&str; 6] = [
    "examine",
    "bundle",
    "report",
    "netfilter",
    "journald",
    "redaction",
];
/// Limits the re-exports that are followed for one name.
const MAX_REEXPORTS: usize = 4;

pub(crate) fn members(library: &Library) -> BTreeSet<Member> {
    let is_entry = |file: &str| ENTRY_CRATES.contains(&crate_of(file));
    let own = library
        .declarations
        .iter()
        .filter(|it| is_entry(&it.file) && it.is_item());
    let exports = library
        .imports
        .iter()
        .filter(|it| it.is_public && !it.is_hidden && is_entry(&it.file));
    let exported = exports.flat_map(|it| resolve(&it.name, &it.file, library, MAX_REEXPORTS));
    let mut waiting = Vec::from_iter(
        own.filter(|it| !is_exported_hidden(it, library))
            .chain(exported),
    );

    let mut seen = BTreeSet::new();
    let mut promised = BTreeSet::new();
    while let Some(item) = waiting.pop() {
        if item.is_hidden || !seen.insert((&item.file, &item.member)) {
            continue;
        }
        promised.insert(item.member.clone());
        let mentioned = item.mentions.iter();
        waiting
            .extend(mentioned.flat_map(|path| resolve(path, &item.file, library, MAX_REEXPORTS)));
        if item.member.name.is_empty() {
            waiting.extend(
                library
                    .declarations
                    .iter()
                    .filter(|it| belongs_to(it, item, library)),
            );
        }
    }
    promised
}

impl Declaration {
    /// Whether it is a type or a free function.
    fn is_item(&self) -> bool {
        self.member.owner.is_empty() || self.member.name.is_empty()
    }

    fn item_name(&self) -> String {
        format!("{}{}", self.member.owner, self.member.name)
    }
}

/// `crates/facts/src/lib.rs` is in `facts`.
fn crate_of(file: &str) -> &str {
    let path = file.strip_prefix("crates/").unwrap_or(file);
    path.split('/').next().unwrap_or_default()
}

fn is_exported_hidden(item: &Declaration, library: &Library) -> bool {
    let mut imports = library.imports.iter();
    imports.any(|it| {
        it.is_hidden && crate_of(&it.file) == crate_of(&item.file) && it.name == item.item_name()
    })
}

/// Methods may stand in another file than their type, and a crate may have several types of one name.
fn belongs_to(member: &Declaration, owner: &Declaration, library: &Library) -> bool {
    let name = &owner.member.owner;
    member.member.owner == *name
        && crate_of(&member.file) == crate_of(&owner.file)
        && resolve(name, &member.file, library, MAX_REEXPORTS)
            .iter()
            .any(|it| it.file == owner.file)
}

/// The items that a path may mean in a file. Those in a folder or file that the path names are preferred.
fn resolve<'a>(
    path: &str,
    file: &str,
    library: &'a Library,
    reexports: usize,
) -> Vec<&'a Declaration> {
    let mut segments = Vec::from_iter(path.split("::"));
    let mut imports = library.imports.iter();
    let import = imports.find(|it| it.file == file && it.name == segments[0]);
    if let Some(import) = import {
        segments.splice(..1, import.path.iter().map(String::as_str));
    }
    let name = segments.pop().unwrap_or_default();
    let home = match segments.first().copied() {
        Some("std" | "core" | "io" | "fmt") => return Vec::new(),
        Some(first) => first.strip_prefix("swarm_").unwrap_or(crate_of(file)),
        None => crate_of(file),
    };

    let is_candidate = |it: &&Declaration| {
        let is_named = it.member.owner == name || it.member.name == name;
        is_named && it.is_item() && crate_of(&it.file) == home
    };
    let mut found = Vec::from_iter(library.declarations.iter().filter(is_candidate));
    if segments.is_empty() {
        found.retain(|it| it.file == file);
        return found;
    }
    if found.is_empty() && reexports > 0 {
        let mut imports = library.imports.iter();
        let export =
            imports.find(|it| it.is_public && it.name == name && crate_of(&it.file) == home);
        return export.map_or(found, |it| resolve(name, &it.file, library, reexports - 1));
    }

    let closeness = |it: &Declaration| {
        let parts = Vec::from_iter(it.file.trim_end_matches(".rs").split('/'));
        let named = segments
            .iter()
            .filter(|segment| parts.contains(segment))
            .count();
        let shared = parts
            .iter()
            .zip(file.split('/'))
            .take_while(|(one, other)| *one == other)
            .count();
        (named, shared)
    };
    let best = found.iter().map(|it| closeness(it)).max();
    found.retain(|it| Some(closeness(it)) == best);
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    fn library(collect: &str) -> Library {
        let examine = "use swarm_collect::Endpoint; pub fn endpoint() -> Endpoint { todo!() }";
        let files = [
            ("crates/examine/src/lib.rs", examine),
            ("crates/collect/src/lib.rs", collect),
        ];
        Library::parse(&files.map(|(path, text)| (path.into(), text.into())).into()).unwrap()
    }

    fn gone(before: &str, after: &str) -> Vec<String> {
        let after = library(after);
        let promised = members(&library(before)).into_iter();
        promised
            .filter(|it| !after.offers(it))
            .map(|it| it.to_string())
            .collect()
    }

    const BEFORE: &str = "pub struct Endpoint; impl Endpoint { pub fn is_local(&self) {} #[doc(hidden)] pub fn dial(&self) {} }
        pub struct Internal;";

    #[test]
    fn only_what_can_be_reached_and_is_not_hidden_has_to_stay() {
        assert_eq!(
            gone(BEFORE, "pub struct Endpoint;"),
            ["Endpoint::is_local with 1 arguments"]
        );
    }

    #[test]
    fn an_alias_keeps_a_name_but_a_further_argument_does_not() {
        let renamed = "pub struct Address; impl Address { pub fn is_local(&self) {} } pub use self::Address as Endpoint;";
        assert_eq!(gone(BEFORE, renamed), [""; 0]);
        assert_eq!(
            gone(BEFORE, &renamed.replace("&self", "&self, port: u16")).len(),
            1
        );
    }
}
