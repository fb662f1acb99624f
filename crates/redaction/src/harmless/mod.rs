//! Keeps the parts of a value that cannot be a secret, and withholds all others.
//!
//! A value is split into words. A word stays if its form is harmless (`forms`), or if the name before it expects a host or a
//! choice (`kind`). Nothing here knows what a secret looks like.

mod forms;
mod kind;
mod word;

pub(crate) use forms::is_random;
pub use forms::{is_domain, is_ordinary, is_plain};

use crate::Withheld;
use forms::{is_among, is_identifier, runs};
use kind::ValueKind;
use std::collections::BTreeSet;

/// What stands in the place of a value that may be a secret. That of a known secret has three asterisks.
pub const WITHHELD: &str = "****";

/// Stands for a variable, a template or a mark while the words around it are judged.
const ATOM: char = '\u{e000}';
/// What separates words, beside blanks.
const DELIMITERS: &str = "\"'`,;=()[]{}<>|&\\?#";
/// The longest variable with its default, and the longest template.
const LONGEST_ATOM: usize = 400;

/// Takes all but the harmless parts out of values, and remembers what it saw. Applying it twice gives the same as once.
pub struct Harmless {
    /// Names that are no secrets, in lower case.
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

/// What the words so far say about the next one.
struct Context {
    /// The kind of the whole value.
    outer: ValueKind,
    /// The kind that a name or an option gives to what follows it.
    named: Option<ValueKind>,
    /// The next word is a program or a directive.
    is_first: bool,
    /// How many bytes at the end of the line cannot be part of a value.
    tail_bytes: usize,
    syntax: Syntax,
}

impl Harmless {
    /// `names` are those of services, hosts and the like, which stay wherever they stand. `is_setting` tells the names whose
    /// values are plain words.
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

    /// The value of a variable, a label or an option.
    pub fn value(&mut self, name: &str, value: &str) -> String {
        let kind = ValueKind::new(name, self.is_setting);
        // A whole file is more than its name says.
        let is_file = kind != ValueKind::Secret && value.trim().contains('\n');
        self.learnt(
            name,
            if is_file { ValueKind::Other } else { kind },
            value,
            Syntax::Value,
        )
    }

    /// The name of a variable, a label or an option.
    pub fn name(&mut self, name: &str) -> String {
        if is_identifier(name.trim()) {
            name.to_owned()
        } else {
            self.value("", name)
        }
    }

    /// `NAME=value`, or a name alone.
    pub fn entry(&mut self, entry: &str) -> String {
        match entry.split_once('=') {
            // Base64 ends in equals signs.
            Some((name, value))
                if is_identifier(name.trim())
                    && (!value.trim_matches('=').is_empty() || is_variable(name)) =>
            {
                format!("{name}={}", self.value(name.trim(), value))
            }
            None if is_variable(entry) => entry.to_owned(),
            _ => self.value("", entry),
        }
    }

    /// A command line, or the first item of a command.
    pub fn command(&mut self, line: &str) -> String {
        self.learnt("", ValueKind::Other, line, Syntax::Command)
    }

    /// An argument, behind these other ones.
    pub fn argument(&mut self, before: &[String], argument: &str) -> String {
        let is_shell = |program: &str| {
            is_among(
                "sh bash ash dash zsh",
                program.rsplit('/').next().unwrap_or(""),
            )
        };
        match before {
            [first] if is_among("CMD CMD-SHELL", first) => self.command(argument),
            [.., shell, flag] if is_shell(shell) && flag.starts_with('-') => self.command(argument),
            [.., flag] if flag.starts_with('-') && !flag.contains(['=', ' ']) => {
                let kind = ValueKind::new(flag.trim_start_matches('-'), self.is_setting);
                let is_flag =
                    argument.starts_with("--") || argument.starts_with('-') && argument.len() == 2;
                self.learnt(
                    flag,
                    if is_flag { ValueKind::Other } else { kind },
                    argument,
                    Syntax::Value,
                )
            }
            _ => self.learnt(
                before.last().map_or("", String::as_str),
                ValueKind::Other,
                argument,
                Syntax::Value,
            ),
        }
    }

    /// A configuration file of any format. Its lines keep their numbers.
    pub fn file(&mut self, text: &str) -> String {
        self.learnt("", ValueKind::Other, text, Syntax::File)
    }

    /// Output of a program, without the words that were withheld from values so far: programs repeat their arguments.
    pub fn output(&self, text: &str) -> String {
        self.withheld.mask(text)
    }

    /// What was withheld from values so far.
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

    /// What is kept of a value. The rest is remembered, with the name or the argument before it.
    fn learnt(&mut self, before: &str, outer: ValueKind, value: &str, syntax: Syntax) -> String {
        let kept = self.text(outer, value, syntax);
        self.withheld.learn(before, value, &kept);
        kept
    }

    fn text(&mut self, outer: ValueKind, text: &str, syntax: Syntax) -> String {
        let (text, atoms) = self.without_atoms(outer, text);
        let mut context = Context {
            outer,
            named: None,
            is_first: syntax == Syntax::Command,
            tail_bytes: 0,
            syntax,
        };
        let mut kept = String::with_capacity(text.len());
        for line in text.split_inclusive('\n') {
            if syntax == Syntax::File {
                let mut words = line.split_whitespace();
                context.is_first = words
                    .next()
                    .is_some_and(|it| it.starts_with(char::is_alphabetic))
                    && words.next().is_some();
            }
            let values =
                line.trim_end_matches(|char: char| !char.is_ascii_alphanumeric() && char != ATOM);
            context.tail_bytes = line.len() - values.len();
            let is_location = syntax == Syntax::File && line.trim_start().starts_with("location ");
            let mut rest = line;
            while let Some(start) = rest.find(|char: char| !char.is_whitespace()) {
                let end = rest[start..]
                    .find(char::is_whitespace)
                    .map_or(rest.len(), |length| start + length);
                let chunk = self.chunk(&mut context, &rest[start..end], &rest[end..]);
                // One mark for several words hides how many there are.
                if !(chunk == WITHHELD && kept.ends_with(WITHHELD)) {
                    kept.push_str(&rest[..start]);
                    kept.push_str(&chunk);
                }
                // A block of nginx on one line: `location / { proxy_pass http://api; }`.
                context.is_first |= is_location && chunk == "{";
                rest = &rest[end..];
            }
            kept.push_str(rest);
        }
        let mut atoms = atoms.into_iter();
        let mut parts = kept.split(ATOM);
        let first = parts.next().unwrap_or_default().to_owned();
        parts.fold(first, |whole, part| {
            whole + &atoms.next().unwrap_or_default() + part
        })
    }

    /// What stands between two blanks; `after` is the rest of its line.
    fn chunk(&mut self, context: &mut Context, chunk: &str, after: &str) -> String {
        let is_delimiter = |char: char| DELIMITERS.contains(char);
        let inner = chunk.trim_matches(is_delimiter);
        if context.syntax == Syntax::Command && is_among("&& || | ; exec", chunk) {
            (context.is_first, context.named) = (true, None);
            return chunk.to_owned();
        }
        let start = chunk.len() - chunk.trim_start_matches(is_delimiter).len();
        let (mut kept, mut rest) = (String::new(), &chunk[start..]);
        let (mut has_value, mut has_marks, mut has_meaning) = (false, false, false);
        let has_login = chunk.contains('@');
        while rest.len() > chunk.len() - start - inner.len() {
            let (word, behind) = rest.split_at(rest.find(is_delimiter).unwrap_or(rest.len()));
            let next = behind.trim_start_matches(is_delimiter);
            let is_tag = chunk[..chunk.len() - rest.len()].ends_with('<');
            let judged = match self.key(context, word, behind, after, is_tag) {
                Some(key) => Some(key),
                None => {
                    let kind = context.kind();
                    // The other members of `gcomm://db1,db2`.
                    if word.contains("://") && behind.starts_with(',') && !has_login {
                        context.named = Some(ValueKind::Host);
                    }
                    has_value |= runs(word).next().is_some() || word.contains(ATOM);
                    // The value of an attribute or an option ends here.
                    if behind[..behind.len() - next.len()].contains(['>', '&', '|', '}', ')']) {
                        context.named = None;
                    }
                    self.word(kind, word)
                }
            };
            has_marks |= judged.is_none();
            has_meaning |= judged.as_ref().is_some_and(|word| word.len() > 2);
            kept += &judged.unwrap_or_else(|| self.mark(word));
            if !next.is_empty() {
                kept.push_str(&behind[..behind.len() - next.len()]);
            }
            rest = next;
        }
        if has_value
            && !chunk.ends_with([',', '=', ':'])
            && !kept.split(is_delimiter).next_back().is_some_and(is_flag)
        {
            context.named = None;
        }
        // The marks and digits between withheld words are part of the same secret.
        let kept = if has_marks && !has_meaning {
            self.mark(inner)
        } else {
            kept
        };
        format!("{}{kept}{}", &chunk[..start], &chunk[start + inner.len()..])
    }

    /// A word that is not a value: a program, a directive, an option, or the name of the value that follows.
    fn key(
        &mut self,
        context: &mut Context,
        word: &str,
        behind: &str,
        after: &str,
        is_tag: bool,
    ) -> Option<String> {
        let is_first = std::mem::take(&mut context.is_first);
        let follows = if behind.is_empty() {
            after.trim_start()
        } else {
            behind.trim_start_matches(['"', '\'', '\\'])
        };
        let is_assigned = follows.starts_with('=');
        if context.kind() == ValueKind::Secret
            && (context.outer == ValueKind::Secret
                || !word.starts_with("--") && word.len() > 2 && !is_assigned)
        {
            return None;
        }
        if context.syntax == Syntax::File && word == "user" && begins_with_system_account(follows) {
            context.named = None;
            return Some(word.to_owned());
        }
        if let Some(flag) = self.flag(word, is_assigned) {
            let name = word.trim_start_matches('-');
            let name = name
                .strip_prefix(['D', 'E'])
                .filter(|name| name.contains('.'))
                .unwrap_or(name);
            context.named = Some(ValueKind::new(name, self.is_setting));
            return Some(flag);
        }
        let name = word.strip_suffix(':').unwrap_or(word);
        let has_value = behind.len() + after.len() > context.tail_bytes;
        let is_key = is_assigned && (has_value || is_variable(name))
            || !behind.is_empty() && follows.starts_with(':')
            || name.len() < word.len() && behind.is_empty()
            || behind.starts_with('(') && name.starts_with(char::is_uppercase)
            || behind.starts_with('>') && (is_tag || name.starts_with('/'));
        if !(is_key || is_first)
            || !is_identifier(name)
            || name.contains(':') && !is_assigned
            || name.contains("://")
        {
            return None;
        }
        if is_key || context.syntax == Syntax::File {
            context.named = Some(ValueKind::new(name, self.is_setting));
        }
        (is_key
            || name
                .split('/')
                .all(|part| part.is_empty() || is_plain(part)))
        .then(|| word.to_owned())
    }

    /// The text with [`ATOM`] for each variable, template and mark, and what each stands for.
    fn without_atoms(&mut self, kind: ValueKind, text: &str) -> (String, Vec<String>) {
        let (mut plain, mut atoms) = (String::with_capacity(text.len()), Vec::new());
        let mut rest = text;
        while let Some(at) = rest.find(['$', '{', '*', ATOM]) {
            plain.push_str(&rest[..at]);
            rest = &rest[at..];
            let in_word = plain.ends_with(|char: char| char.is_ascii_alphanumeric());
            let (length, atom) = self.atom(kind, rest, in_word).unzip();
            let length = length.unwrap_or(1);
            plain.push_str(
                &atom
                    .as_ref()
                    .map_or_else(|| rest[..length].to_owned(), |_| ATOM.to_string()),
            );
            atoms.extend(atom);
            rest = &rest[length..];
        }
        (plain + rest, atoms)
    }

    /// The length of the variable, template or mark that a text begins with, and what is kept of it.
    fn atom(&mut self, kind: ValueKind, text: &str, in_word: bool) -> Option<(usize, String)> {
        let whole = |length: usize| Some((length, text[..length].to_owned()));
        let near = &text[..crate::scan::floor(text, LONGEST_ATOM)];
        if text.starts_with(ATOM) {
            return whole(ATOM.len_utf8());
        }
        if text.starts_with("***") {
            return whole(text.len() - text.trim_start_matches('*').len());
        }
        if let Some(template) = near.strip_prefix("{{") {
            let inner = template.split_once("}}")?.0;
            let is_harmless = !inner.contains('\n')
                && runs(inner).all(|run| is_identifier(run) && run.len() < 24);
            return if is_harmless {
                whole(inner.len() + 4)
            } else {
                None
            };
        }
        let name = near.strip_prefix("$$").or_else(|| near.strip_prefix('$'))?;
        let length = |text: &str| {
            text.find(|it: char| !it.is_ascii_alphanumeric() && it != '_')
                .unwrap_or(text.len())
        };
        let Some(braced) = name.strip_prefix('{') else {
            let variable = &name[..length(name)];
            let is_harmless =
                is_variable(variable) || !in_word && variable.len() > 2 && is_ordinary(variable);
            return if is_harmless {
                whole(near.len() - name.len() + variable.len())
            } else {
                None
            };
        };
        let inner = braced.split_once('}')?.0;
        let (variable, default) = inner.split_at(length(inner));
        let operator = [":-", ":?", "-", "?"]
            .into_iter()
            .find(|it| default.starts_with(it))
            .unwrap_or("");
        let start = near.len() - braced.len() + variable.len() + operator.len();
        let default = &default[operator.len()..];
        if !is_identifier(variable) {
            return None;
        }
        // A sentence after `?` is an error message, and never becomes a value.
        let is_word = |run: &str| {
            run.len() < 16
                && run
                    .chars()
                    .all(|char| char.is_ascii_alphabetic() || char == '_')
        };
        if operator.ends_with('?') && default.contains(' ') && runs(default).all(is_word) {
            return whole(start + default.len() + 1);
        }
        let kind = match (kind, ValueKind::new(variable, self.is_setting)) {
            (ValueKind::Secret, _) | (_, ValueKind::Other) => kind,
            (_, own) => own,
        };
        Some((
            start + default.len() + 1,
            format!(
                "{}{}}}",
                &text[..start],
                self.text(kind, default, Syntax::Value)
            ),
        ))
    }
}

impl Context {
    fn kind(&self) -> ValueKind {
        if self.outer != ValueKind::Secret {
            self.named.unwrap_or(self.outer)
        } else {
            self.outer
        }
    }
}

/// Whether the first word is an account under which a server runs. Nobody logs in with it.
fn begins_with_system_account(text: &str) -> bool {
    let mut rests = ["nginx", "nobody", "www-data"]
        .into_iter()
        .filter_map(|account| text.strip_prefix(account));
    rests.any(|rest| rest.starts_with([' ', ';', '\n']))
}

fn is_flag(word: &str) -> bool {
    word.starts_with('-')
}

/// Whether it is written as the variables of an environment are.
fn is_variable(word: &str) -> bool {
    word.starts_with(|char: char| char.is_ascii_uppercase())
        && !word.contains(|char: char| char.is_ascii_lowercase())
        && is_plain(word)
}
