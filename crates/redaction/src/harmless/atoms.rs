//! Sets variables, templates and existing marks aside while the words around them are filtered.
//!
//! Each such atom, for example `${HOST}`, `{{.Node.ID}}` or `***`, is replaced with the character [`ATOM`] and restored later.

use super::forms::{is_identifier, is_ordinary, runs};
use super::kind::ValueKind;
use super::{ATOM, Harmless, Syntax, is_variable};

/// The limit for a template, or for a variable with its default.
const MAX_ATOM_BYTES: usize = 400;
/// A run of this length in a template could be a token rather than the name of a field.
const LONG_TEMPLATE_RUN: usize = 24;

struct Atom {
    /// The number of bytes in the original text.
    length: usize,
    kept: String,
}

impl Atom {
    fn unchanged(text: &str) -> Self {
        Self {
            length: text.len(),
            kept: text.to_owned(),
        }
    }
}

impl Harmless {
    /// Returns the text with [`ATOM`] in place of each atom, and the texts to restore.
    pub(super) fn extract_atoms(&mut self, kind: ValueKind, text: &str) -> (String, Vec<String>) {
        let mut plain = String::with_capacity(text.len());
        let mut atoms = Vec::new();
        let mut rest = text;
        while let Some(start) = rest.find(['$', '{', '*', ATOM]) {
            plain.push_str(&rest[..start]);
            rest = &rest[start..];

            if let Some(atom) = self.parse_atom(kind, rest, &plain) {
                plain.push(ATOM);
                atoms.push(atom.kept);
                rest = &rest[atom.length..];
            } else {
                plain.push_str(&rest[..1]);
                rest = &rest[1..];
            }
        }
        (plain + rest, atoms)
    }

    /// Parses the atom at the start of `text`, if there is a harmless one.
    fn parse_atom(&mut self, kind: ValueKind, text: &str, preceding: &str) -> Option<Atom> {
        if text.starts_with(ATOM) {
            return Some(Atom::unchanged(&text[..ATOM.len_utf8()]));
        }
        if text.starts_with("***") {
            let length = text.len() - text.trim_start_matches('*').len();
            return Some(Atom::unchanged(&text[..length]));
        }

        let text = &text[..text.floor_char_boundary(MAX_ATOM_BYTES)];
        if let Some(template) = text.strip_prefix("{{") {
            let (inner, _) = template.split_once("}}")?;
            let is_harmless = !inner.contains('\n')
                && runs(inner).all(|run| is_identifier(run) && run.len() < LONG_TEMPLATE_RUN);
            return is_harmless.then(|| Atom::unchanged(&text[..inner.len() + "{{}}".len()]));
        }

        // A compose file writes a literal dollar as `$$`.
        let after_dollar = text.strip_prefix("$$").or_else(|| text.strip_prefix('$'))?;
        if let Some(braced) = after_dollar.strip_prefix('{') {
            return self.parse_braced_variable(kind, text, text.len() - braced.len());
        }

        let (variable, rest) = split_variable_name(after_dollar);
        let is_inside_word = preceding.ends_with(|char: char| char.is_ascii_alphanumeric());
        // A password may contain a dollar, so a name that is not in capitals counts only if it is a common word of its own.
        let is_harmless = is_variable(variable)
            || (!is_inside_word && variable.len() > 2 && is_ordinary(variable));
        is_harmless.then(|| Atom::unchanged(&text[..text.len() - rest.len()]))
    }

    /// Parses `${NAME}` or `${NAME:-default}`, and filters the default like any other value.
    fn parse_braced_variable(
        &mut self,
        kind: ValueKind,
        text: &str,
        name_start: usize,
    ) -> Option<Atom> {
        let (inner, _) = text[name_start..].split_once('}')?;
        let (variable, rest) = split_variable_name(inner);
        if !is_identifier(variable) {
            return None;
        }

        let operator = [":-", ":?", "-", "?"]
            .into_iter()
            .find(|operator| rest.starts_with(operator))
            .unwrap_or("");
        let default = &rest[operator.len()..];
        let head = &text[..name_start + variable.len() + operator.len()];
        let length = name_start + inner.len() + 1;

        // A sentence after `?` is an error message, and never becomes a value.
        if operator.ends_with('?') && is_sentence(default) {
            return Some(Atom::unchanged(&text[..length]));
        }

        // The variable's name decides the kind of its default, unless the whole value is secret or the name says nothing.
        let default_kind = match (kind, ValueKind::new(variable, self.is_setting)) {
            (ValueKind::Secret, _) | (_, ValueKind::Other) => kind,
            (_, variable_kind) => variable_kind,
        };
        let kept = format!(
            "{head}{}}}",
            self.filter_text(default_kind, default, Syntax::Value)
        );
        Some(Atom { length, kept })
    }
}

/// Replaces each [`ATOM`] with the next of `atoms`.
pub(super) fn restore(text: &str, atoms: Vec<String>) -> String {
    let mut atoms = atoms.into_iter();
    let mut parts = text.split(ATOM);
    let mut restored = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        restored += &atoms.next().unwrap_or_default();
        restored += part;
    }
    restored
}

fn split_variable_name(text: &str) -> (&str, &str) {
    let end = text.find(|char: char| !char.is_ascii_alphanumeric() && char != '_');
    text.split_at(end.unwrap_or(text.len()))
}

fn is_sentence(text: &str) -> bool {
    const LONG_WORD: usize = 16;
    text.contains(' ')
        && runs(text)
            .all(|run| run.len() < LONG_WORD && run.chars().all(|char| char.is_ascii_alphabetic()))
}
