//! `$NAME` and `${NAME}` in a compose file, as `docker stack deploy` replaces them.

use crate::compose::stack::Variable;
use std::collections::BTreeMap;

/// A part of a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Piece<'a> {
    /// Text that stays; `$$` is the text `$`.
    Text(&'a str),
    Variable(Reference<'a>),
    /// A `$` that no name follows.
    InvalidDollar,
}

/// `$NAME`, or `${NAME:-operand}`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Reference<'a> {
    pub(super) name: &'a str,
    /// `-` or `:-` before a default, `?` or `:?` before an error message, or empty. With the colon, an empty value counts as unset.
    pub(super) operator: &'a str,
    pub(super) operand: &'a str,
    pub(super) braced: bool,
}

/// The parts of a value.
///
/// As in docker, a variable without braces can have a default too, which reaches to the next `}` or the end of the text. So
/// `$TAG-alpine` is the variable `TAG` with the default `alpine`.
pub(super) fn split_pieces(text: &str) -> Vec<Piece<'_>> {
    let mut pieces = Vec::new();
    let mut rest = text;
    while let Some((before, after)) = rest.split_once('$') {
        pieces.push(Piece::Text(before));
        let (piece, remainder) = parse_dollar(after);
        pieces.push(piece);
        rest = remainder;
    }
    pieces.push(Piece::Text(rest));
    pieces.retain(|piece| *piece != Piece::Text(""));
    pieces
}

/// Parses the text after a `$`, and returns the piece and the remaining text.
fn parse_dollar(text: &str) -> (Piece<'_>, &str) {
    if let Some(rest) = text.strip_prefix('$') {
        return (Piece::Text("$"), rest);
    }
    let Some((expression, rest)) = split_expression(text) else {
        return (Piece::InvalidDollar, text);
    };

    let (name, operator, operand) = split_at_operator(expression);
    let reference = Reference {
        name,
        operator,
        operand,
        braced: text.starts_with('{'),
    };
    (Piece::Variable(reference), rest)
}

/// Whether docker refuses the value. Docker silently drops an invalid `$` if a variable follows it.
pub(super) fn is_refused(pieces: &[Piece<'_>]) -> bool {
    pieces
        .iter()
        .rfind(|piece| !matches!(piece, Piece::Text(_)))
        == Some(&Piece::InvalidDollar)
}

/// Replaces the variables in a text, and adds each to `used_variables`. As in docker, an unset variable without a default is empty.
pub(super) fn interpolate(
    text: &str,
    line: u32,
    values: &BTreeMap<String, Option<String>>,
    used_variables: &mut Vec<Variable>,
) -> Result<String, String> {
    let pieces = split_pieces(text);
    if is_refused(&pieces) {
        let has_unclosed_brace = text
            .rsplit_once("${")
            .is_some_and(|(_, rest)| !rest.contains('}'));
        if has_unclosed_brace {
            return Err(format!("{text:?} lacks the }} that closes its variable"));
        }
        return Err(format!(
            "{text:?} has a $ that starts no variable; write $$ for a dollar sign"
        ));
    }

    let mut out = String::with_capacity(text.len());
    for (index, piece) in pieces.iter().enumerate() {
        match *piece {
            Piece::Text(text) => out.push_str(text),
            Piece::InvalidDollar => {}
            Piece::Variable(Reference {
                name,
                operator,
                operand,
                ..
            }) => {
                let has_default = operator.ends_with('-');
                let empty_is_unset = operator.starts_with(':');
                used_variables.push(Variable {
                    line,
                    name: name.to_owned(),
                    has_default,
                    required: operator.ends_with('?'),
                    empty_is_unset,
                    is_prefix: index == 0 && pieces.len() > 1,
                });

                let value = values.get(name).and_then(Option::as_deref);
                let value = value.filter(|value| !(empty_is_unset && value.is_empty()));
                out.push_str(value.unwrap_or(if has_default { operand } else { "" }));
            }
        }
    }
    Ok(out)
}

/// Splits the text after a `$` into the variable with its default, and the rest. Returns `None` if the name or a closing brace is
/// missing.
fn split_expression(text: &str) -> Option<(&str, &str)> {
    let braced = text.strip_prefix('{');
    let inner = braced.unwrap_or(text);
    let name_end = name_length(inner);
    let operator = inner[name_end..]
        .strip_prefix(':')
        .unwrap_or(&inner[name_end..]);
    let end = if operator.starts_with(['-', '?']) {
        inner.find('}').unwrap_or(inner.len())
    } else {
        name_end
    };

    let (expression, after) = inner.split_at(end);
    let after = if braced.is_some() {
        after.strip_prefix('}')?
    } else {
        after
    };
    (name_end > 0).then_some((expression, after))
}

/// Splits into name, operator and operand. Like docker, this tries the operators in a fixed order, regardless of their position.
fn split_at_operator(expression: &str) -> (&str, &str, &str) {
    [":-", "-", ":?", "?"]
        .into_iter()
        .find_map(|operator| {
            let (name, operand) = expression.split_once(operator)?;
            Some((name, operator, operand))
        })
        .unwrap_or((expression, "", ""))
}

/// The length of the variable name that begins the text, or 0 if there is none. A name cannot begin with a digit.
pub(super) fn name_length(text: &str) -> usize {
    if text.starts_with(|char: char| char.is_ascii_digit()) {
        return 0;
    }
    text.find(|char: char| !char.is_ascii_alphanumeric() && char != '_')
        .unwrap_or(text.len())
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
