//! Keeps the parts of a value that cannot be a secret, and withholds all others.
//!
//! A value is split into words. A word stays if its form is harmless (`forms`), or if the name before it expects a host or a
//! choice (`kind`). Nothing here knows what a secret looks like.

mod atoms;
mod chunk;
mod forms;
mod kind;
mod word;

pub(crate) use forms::is_random;
pub use forms::{is_domain, is_ordinary, is_plain};

use crate::Withheld;
use chunk::Context;
use forms::{is_among, is_identifier};
use kind::ValueKind;
use std::collections::BTreeSet;

/// The mark that replaces a possible secret. A known secret gets three asterisks instead.
pub const WITHHELD: &str = "****";

/// Stands for a variable, a template or a mark while the words around it are judged.
const ATOM: char = '\u{e000}';

/// Removes all but the harmless parts of values, and remembers what it removed. Applying it twice changes nothing more.
pub struct Harmless {
    /// Names that are not secret, in lower case.
    names: BTreeSet<String>,
    is_setting: fn(&str) -> bool,
    withheld: Withheld,
    hosts: BTreeSet<String>,
}

/// How a text is read.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Syntax {
    Value,
    /// A command line, which begins with a program.
    Command,
    /// A configuration file, in which a line may begin with a directive.
    File,
}

impl Harmless {
    /// `names` are those of services, hosts and the like, which are always kept. `is_setting` recognizes the names of settings
    /// whose values are plain words.
    pub fn new(names: impl IntoIterator<Item = String>, is_setting: fn(&str) -> bool) -> Self {
        let names = names
            .into_iter()
            .filter(|name| !name.is_empty())
            .map(|name| name.to_ascii_lowercase());
        Self {
            names: names.collect(),
            is_setting,
            withheld: Withheld::default(),
            hosts: BTreeSet::new(),
        }
    }

    /// Filters the value of a variable, a label or an option.
    pub fn value(&mut self, name: &str, value: &str) -> String {
        let kind = ValueKind::new(name, self.is_setting);
        // A value of several lines is a whole file, and its name does not describe all of it.
        let is_file = kind != ValueKind::Secret && value.trim().contains('\n');
        let kind = if is_file { ValueKind::Other } else { kind };
        self.filter_and_learn(name, kind, value, Syntax::Value)
    }

    /// Filters the name of a variable, a label or an option.
    pub fn name(&mut self, name: &str) -> String {
        if is_identifier(name.trim()) {
            name.to_owned()
        } else {
            self.value("", name)
        }
    }

    /// Filters `NAME=value`, or a name alone.
    pub fn entry(&mut self, entry: &str) -> String {
        match entry.split_once('=') {
            Some((name, value)) if is_assignment(name, value) => {
                format!("{name}={}", self.value(name.trim(), value))
            }
            None if is_variable(entry) => entry.to_owned(),
            _ => self.value("", entry),
        }
    }

    /// Filters a command line, or the first item of a command.
    pub fn command(&mut self, line: &str) -> String {
        self.filter_and_learn("", ValueKind::Other, line, Syntax::Command)
    }

    /// Filters an argument that follows the arguments in `before`.
    pub fn argument(&mut self, before: &[String], argument: &str) -> String {
        match before {
            // The argument is a command line in a health check, and after `sh -c`.
            [first] if is_among("CMD CMD-SHELL", first) => self.command(argument),
            [.., shell, flag] if is_shell(shell) && flag.starts_with('-') => self.command(argument),
            // A flag without a value of its own names this argument, unless the argument is the next flag.
            [.., flag] if flag.starts_with('-') && !flag.contains(['=', ' ']) => {
                let kind = ValueKind::new(flag.trim_start_matches('-'), self.is_setting);
                let is_flag = argument.starts_with("--")
                    || (argument.starts_with('-') && argument.len() == 2);
                let kind = if is_flag { ValueKind::Other } else { kind };
                self.filter_and_learn(flag, kind, argument, Syntax::Value)
            }
            _ => self.filter_and_learn(
                before.last().map_or("", String::as_str),
                ValueKind::Other,
                argument,
                Syntax::Value,
            ),
        }
    }

    /// Filters a configuration file of any format. Its lines keep their numbers.
    pub fn file(&mut self, text: &str) -> String {
        self.filter_and_learn("", ValueKind::Other, text, Syntax::File)
    }

    /// Removes the words that were withheld so far from a program's output, because programs repeat their arguments.
    pub fn output(&self, text: &str) -> String {
        self.withheld.mask(text)
    }

    /// The words that were withheld from values so far.
    pub fn withheld(&self) -> &Withheld {
        &self.withheld
    }

    /// The words that were kept as names of hosts.
    pub fn hosts(&self) -> impl Iterator<Item = &str> {
        self.hosts
            .iter()
            .map(String::as_str)
            .filter(|host| !host.contains(ATOM))
    }

    /// Filters a value, and remembers the withheld words together with the name or argument `before` them.
    fn filter_and_learn(
        &mut self,
        before: &str,
        outer: ValueKind,
        value: &str,
        syntax: Syntax,
    ) -> String {
        let kept = self.filter_text(outer, value, syntax);
        self.withheld.learn(before, value, &kept);
        kept
    }

    fn filter_text(&mut self, outer: ValueKind, text: &str, syntax: Syntax) -> String {
        let (text, atoms) = self.extract_atoms(outer, text);
        let mut context = Context::new(outer, syntax);
        let mut kept = String::with_capacity(text.len());
        for line in text.split_inclusive('\n') {
            self.filter_line(&mut context, line, &mut kept);
        }
        atoms::restore(&kept, atoms)
    }
}

fn is_assignment(name: &str, value: &str) -> bool {
    // Base64 ends in equals signs, so it can look like a name with an empty value.
    let has_value = !value.trim_matches('=').is_empty();
    is_identifier(name.trim()) && (has_value || is_variable(name))
}

fn is_shell(program: &str) -> bool {
    let name = program.rsplit('/').next().unwrap_or("");
    is_among("sh bash ash dash zsh", name)
}

/// Whether a word looks like the name of an environment variable.
fn is_variable(word: &str) -> bool {
    word.starts_with(|char: char| char.is_ascii_uppercase())
        && !word.contains(|char: char| char.is_ascii_lowercase())
        && is_plain(word)
}
