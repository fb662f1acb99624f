//! `$NAME` and `${NAME}` in a compose file, as `docker stack deploy` replaces them.

use crate::stack::Variable;
use std::collections::BTreeMap;

/// A part of a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Piece<'a> {
    /// Text that stays; `$$` is the text `$`.
    Text(&'a str),
    Variable(Reference<'a>),
    /// A `$` that no name follows.
    Wrong,
}

/// `$NAME`, or `${NAME:-operand}`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Reference<'a> {
    pub(super) name: &'a str,
    pub(super) operator: &'a str,
    pub(super) operand: &'a str,
    pub(super) braced: bool,
}

/// The parts of a value.
///
/// Docker's template has a quirk that is kept here. A default belongs to a variable without braces, too, and reaches
/// to the next `}` or the end: of `$TAG-alpine` only the tag remains.
pub(super) fn pieces(text: &str) -> Vec<Piece<'_>> {
    let mut pieces = Vec::new();
    let mut rest = text;
    while let Some((before, after)) = rest.split_once('$') {
        pieces.push(Piece::Text(before));
        let (piece, after) = match (after.strip_prefix('$'), expression(after)) {
            (Some(literal), _) => (Piece::Text("$"), literal),
            (None, Some((expression, behind))) => {
                let (name, operator, operand) = parts(expression);
                (
                    Piece::Variable(Reference {
                        name,
                        operator,
                        operand,
                        braced: after.starts_with('{'),
                    }),
                    behind,
                )
            }
            (None, None) => (Piece::Wrong, after),
        };
        pieces.push(piece);
        rest = after;
    }
    pieces.push(Piece::Text(rest));
    pieces.retain(|piece| *piece != Piece::Text(""));
    pieces
}

/// Whether docker refuses the value. It forgets a wrong `$`, with the `$` itself, once another variable follows.
pub(super) fn is_refused(pieces: &[Piece<'_>]) -> bool {
    pieces
        .iter()
        .rfind(|piece| !matches!(piece, Piece::Text(_)))
        == Some(&Piece::Wrong)
}

/// The text with its variables replaced; what is not set and has no default is empty, as docker takes it.
/// Each variable met is added to `met`.
pub(super) fn interpolate(
    text: &str,
    line: u32,
    values: &BTreeMap<String, Option<String>>,
    met: &mut Vec<Variable>,
) -> Result<String, String> {
    let pieces = pieces(text);
    if is_refused(&pieces) {
        if text
            .rsplit_once("${")
            .is_some_and(|(_, rest)| !rest.contains('}'))
        {
            return Err(format!("{text:?} lacks the }} that closes its variable"));
        }
        return Err(format!(
            "{text:?} has a $ that starts no variable; write $$ for a dollar sign"
        ));
    }
    let mut out = String::with_capacity(text.len());
    for (at, piece) in pieces.iter().enumerate() {
        match *piece {
            Piece::Text(text) => out.push_str(text),
            Piece::Wrong => {}
            Piece::Variable(Reference {
                name,
                operator,
                operand,
                ..
            }) => {
                let (has_default, empty_is_unset) =
                    (operator.ends_with('-'), operator.starts_with(':'));
                met.push(Variable {
                    line,
                    name: name.to_owned(),
                    has_default,
                    required: operator.ends_with('?'),
                    empty_is_unset,
                    is_prefix: at == 0 && pieces.len() > 1,
                });
                let value = values.get(name).and_then(Option::as_deref);
                let value = value.filter(|value| !(empty_is_unset && value.is_empty()));
                out.push_str(value.unwrap_or(if has_default { operand } else { "" }));
            }
        }
    }
    Ok(out)
}

/// The variable behind a `$`, with its default, and the text after it.
fn expression(text: &str) -> Option<(&str, &str)> {
    let braced = text.strip_prefix('{');
    let inner = braced.unwrap_or(text);
    let name = name_length(inner);
    let operator = inner[name..].strip_prefix(':').unwrap_or(&inner[name..]);
    let end = if operator.starts_with(['-', '?']) {
        inner.find('}').unwrap_or(inner.len())
    } else {
        name
    };
    let (expression, after) = inner.split_at(end);
    let after = if braced.is_some() {
        after.strip_prefix('}')?
    } else {
        after
    };
    (name > 0).then_some((expression, after))
}

/// The name, the operator and what follows it. The operators are tried in docker's order, wherever they stand.
fn parts(expression: &str) -> (&str, &str, &str) {
    [":-", "-", ":?", "?"]
        .into_iter()
        .find_map(|operator| {
            let (name, operand) = expression.split_once(operator)?;
            Some((name, operator, operand))
        })
        .unwrap_or((expression, "", ""))
}

pub(super) fn name_length(text: &str) -> usize {
    let of_name = |(at, char): (usize, char)| {
        let letter = char.is_ascii_alphabetic() || char == '_';
        !(letter || (at > 0 && char.is_ascii_digit()))
    };
    text.char_indices().position(of_name).unwrap_or(text.len())
}

#[cfg(test)]
mod tests {
    use super::interpolate;
    use std::collections::BTreeMap;

    fn of(text: &str) -> Result<String, String> {
        let values = BTreeMap::from([
            ("A".to_owned(), Some("1".to_owned())),
            ("E".to_owned(), Some(String::new())),
        ]);
        interpolate(text, 1, &values, &mut Vec::new())
    }

    #[test]
    fn replaces_as_docker_does() {
        assert_eq!(of("x$A/${A}.$$A").as_deref(), Ok("x1/1.$A"));
        assert_eq!(of("${N:-d}${E:-e}${E-e}${N}").as_deref(), Ok("de"));
        assert!(of("${A").is_err() && of("$ 1").is_err() && of("${A!x}").is_err());
    }

    #[test]
    fn keeps_the_quirks_of_docker() {
        assert_eq!(of("app:$A-alpine").as_deref(), Ok("app:1"));
        assert_eq!(of("app:$N-alpine").as_deref(), Ok("app:alpine"));
        assert_eq!(of("x$A-${A}.$$A").as_deref(), Ok("x1}.$A"));
        assert_eq!(
            of("if [ $? -eq 2 ]; then $A").as_deref(),
            Ok("if [ ? -eq 2 ]; then 1")
        );
        assert!(of("$A; if [ $? -eq 2 ]").is_err());
    }
}
