//! Texts with expressions in braces.

use super::expression::{Expression, ExpressionError};
use super::schema::Shape;
use cel::{Context, Value};
use std::collections::BTreeMap;

/// The most characters of one value in a text. The diagnosis cuts the text much shorter, once it has masked the secrets.
const MAX_VALUE_CHARS: usize = 4096;

/// A text with expressions in braces; `{{` and `}}` stand for braces.
pub(super) struct Message {
    parts: Vec<Part>,
}

enum Part {
    Text(String),
    Value(Expression),
}

impl Message {
    /// Parses a text over these variables.
    pub(super) fn parse(
        text: &str,
        variables: &BTreeMap<&'static str, Shape>,
    ) -> Result<Self, Vec<ExpressionError>> {
        let mut parts = Vec::new();
        let mut plain = String::new();
        let mut rest = text;
        while let Some(at) = rest.find(['{', '}']) {
            let (before, after) = rest.split_at(at);
            plain.push_str(before);
            if let Some(next) = after.strip_prefix("{{") {
                plain.push('{');
                rest = next;
            } else if let Some(next) = after.strip_prefix("}}") {
                plain.push('}');
                rest = next;
            } else {
                let brace_offset = text.len() - after.len();
                let (expression, next) = parse_braced(after, brace_offset, variables)?;
                parts.push(Part::Text(std::mem::take(&mut plain)));
                parts.push(Part::Value(expression));
                rest = next;
            }
        }

        plain.push_str(rest);
        parts.push(Part::Text(plain));
        Ok(Self { parts })
    }

    pub(super) fn expressions(&self) -> impl Iterator<Item = &Expression> {
        self.parts.iter().filter_map(|part| match part {
            Part::Value(expression) => Some(expression),
            Part::Text(_) => None,
        })
    }

    /// Fills in the values, each passed through `quote`. A value that cannot be evaluated becomes `?`.
    pub(super) fn render(
        &self,
        context: &Context<'_, '_>,
        quote: impl Fn(&str) -> String,
    ) -> String {
        let mut rendered = String::new();
        for part in &self.parts {
            match part {
                Part::Text(text) => rendered += text,
                Part::Value(expression) => match expression.evaluate(context) {
                    Ok(value) => rendered += &quote(&format_value(&value)),
                    Err(_) => rendered += &quote("?"),
                },
            }
        }
        rendered
    }
}

/// Parses the `{expression}` at the start of `text`, and returns the text after it. `offset` is where `text` starts in the message.
fn parse_braced<'a>(
    text: &'a str,
    offset: usize,
    variables: &BTreeMap<&'static str, Shape>,
) -> Result<(Expression, &'a str), Vec<ExpressionError>> {
    let Some((source, rest)) = text.strip_prefix('{').and_then(split_at_closing_brace) else {
        let what = "a brace is not closed; write {{ or }} for a brace".to_owned();
        return Err(vec![ExpressionError { at: offset, what }]);
    };

    match Expression::parse(source, variables) {
        Ok(expression) => Ok((expression, rest)),
        Err(mut errors) => {
            let expression_start = offset + "{".len();
            for error in &mut errors {
                error.at += expression_start;
            }
            Err(errors)
        }
    }
}

/// Returns the text before and after the closing brace. Braces in string literals and nested pairs of braces are skipped.
fn split_at_closing_brace(text: &str) -> Option<(&str, &str)> {
    let mut depth = 0_usize;
    let mut quote = None;
    for (at, char) in text.char_indices() {
        match (quote, char) {
            (Some(open), char) if open == char => quote = None,
            (Some(_), _) => {}
            (None, '\'' | '"') => quote = Some(char),
            (None, '{') => depth += 1,
            (None, '}') if depth == 0 => return Some((&text[..at], &text[at + 1..])),
            (None, '}') => depth -= 1,
            (None, _) => {}
        }
    }
    None
}

/// Formats a value for people, in whole words up to [`MAX_VALUE_CHARS`].
pub(super) fn format_value(value: &Value) -> String {
    let mut text = String::new();
    write_value(value, &mut text);
    if text.chars().nth(MAX_VALUE_CHARS).is_none() {
        return text;
    }
    format!("{}...", swarm_redaction::shorten(&text, MAX_VALUE_CHARS))
}

fn write_value(value: &Value, out: &mut String) {
    // A character has at most four bytes, so anything after this would be cut anyway.
    if out.len() > MAX_VALUE_CHARS * 4 {
        return;
    }

    match value {
        Value::Null => out.push_str("none"),
        Value::Bool(value) => out.push_str(&value.to_string()),
        Value::Int(value) => out.push_str(&value.to_string()),
        Value::UInt(value) => out.push_str(&value.to_string()),
        Value::Float(value) => out.push_str(&value.to_string()),
        Value::String(text) => out.push_str(text),
        Value::List(elements) => {
            for (at, element) in elements.iter().enumerate() {
                out.push_str(if at > 0 { ", " } else { "" });
                write_value(element, out);
            }
        }
        Value::Map(map) => {
            let mut entries: Vec<(String, &Value)> = map
                .map
                .iter()
                .map(|(key, value)| (key.to_string(), value))
                .collect();
            entries.sort_by(|(left, _), (right, _)| left.cmp(right));
            for (at, (key, value)) in entries.into_iter().enumerate() {
                out.push_str(if at > 0 { ", " } else { "" });
                out.push_str(&key);
                out.push('=');
                write_value(value, out);
            }
        }
        Value::Bytes(_) | Value::Function(..) | Value::Opaque(_) | Value::Struct(_) => {
            out.push('?')
        }
    }
}
