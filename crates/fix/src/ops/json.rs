//! Changes one value in a JSON text, and keeps every other byte: the order, the indentation and the line endings.

use jsonc_parser::ast::{Object, ObjectProp};
use jsonc_parser::common::Ranged as _;
use jsonc_parser::parse_to_ast;
use serde_json::Value;
use std::ops::Range;

const BYTE_ORDER_MARK: char = '\u{feff}';

/// Sets the value at a JSON pointer to the JSON text `to`, or removes its key if `to` is `None`.
pub(super) fn set_or_remove(text: &str, pointer: &str, to: Option<&str>) -> Result<String, String> {
    let names: Vec<String> = pointer_keys(pointer).collect();
    let Some((last, path)) = names.split_last() else {
        return Err("the JSON pointer names no key".into());
    };
    let body = text.strip_prefix(BYTE_ORDER_MARK).unwrap_or(text);
    let bom_length = text.len() - body.len();
    let expected = expected_value(body, path, last, to)?;

    if is_empty_document(body) {
        let Some(to) = to else {
            return Ok(text.to_owned());
        };
        let bom = &text[..bom_length];
        let final_newline = if body.ends_with('\n') || body.is_empty() {
            "\n"
        } else {
            ""
        };
        return Ok(format!(
            "{bom}{{\n  {}: {to}\n}}{final_newline}",
            Value::from(last.as_str())
        ));
    }

    let parsed = parse_to_ast(body, &Default::default(), &Default::default())
        .map_err(|error| error.to_string())?;
    let mut object = parsed.value.as_ref().and_then(|root| root.as_object());
    for name in path {
        object = find_member(object, name)?.and_then(|(_, member)| member.value.as_object());
    }
    let member = find_member(object, last)?;
    let object = object.ok_or("it is not a JSON object")?;
    let (span, with) = match (member, to) {
        (Some((_, member)), Some(to)) => (member.value.start()..member.value.end(), to.to_owned()),
        (Some((index, _)), None) => (span_with_comma(object, index), String::new()),
        (None, Some(to)) => new_member(body, object, last, to),
        (None, None) => return Ok(text.to_owned()),
    };
    let mut changed = text.to_owned();
    changed.replace_range(bom_length + span.start..bom_length + span.end, &with);

    // serde_json has made the same change independently, so both results must be equal.
    let parsed: Value =
        serde_json::from_str(&changed[bom_length..]).map_err(|error| error.to_string())?;
    if parsed == expected {
        Ok(changed)
    } else {
        Err("the change would affect other values as well".into())
    }
}

fn is_empty_document(body: &str) -> bool {
    body.trim().is_empty() || body.trim() == "null"
}

/// Makes the change in the parsed document, which gives the value that the edited text must have.
fn expected_value(
    body: &str,
    path: &[String],
    key: &str,
    to: Option<&str>,
) -> Result<Value, String> {
    let text = if is_empty_document(body) { "{}" } else { body };
    let mut root: Value =
        serde_json::from_str(text).map_err(|error| format!("it is not valid JSON: {error}"))?;

    let mut object = &mut root;
    for name in path {
        object = object
            .get_mut(name)
            .ok_or_else(|| format!("it has no object {name:?}"))?;
    }
    let Some(object) = object.as_object_mut() else {
        return Err("it is not a JSON object".into());
    };

    match to {
        Some(to) => {
            let to = serde_json::from_str(to)
                .map_err(|error| format!("{to:?} is not valid JSON: {error}"))?;
            object.insert(key.to_owned(), to);
        }
        None => {
            object.remove(key);
        }
    }
    Ok(root)
}

/// The keys in a JSON pointer, the outermost first. A pointer begins with `/`, and writes `/` in a key as `~1` and `~` as `~0`.
pub(super) fn pointer_keys(pointer: &str) -> impl Iterator<Item = String> {
    pointer
        .split('/')
        .skip(1)
        .map(|name| name.replace("~1", "/").replace("~0", "~"))
}

/// A member of an object, with its position.
fn find_member<'o, 't>(
    object: Option<&'o Object<'t>>,
    name: &str,
) -> Result<Option<(usize, &'o ObjectProp<'t>)>, String> {
    let members = object.into_iter().flat_map(|it| &it.properties).enumerate();
    let mut named = members.filter(|(_, member)| member.name.as_str() == name);
    match (named.next(), named.next()) {
        (_, Some(_)) => Err(format!("the key {name:?} occurs more than once")),
        (found, None) => Ok(found),
    }
}

/// The place and the text of a member after the last one, in the same layout.
fn new_member(text: &str, object: &Object<'_>, name: &str, to: &str) -> (Range<usize>, String) {
    let key = Value::from(name);
    let Some(last) = object.properties.last() else {
        return (between_braces(object), format!("\n  {key}: {to}\n"));
    };
    // Copy the white space before the last key and around its colon.
    let lead = &text[text[..last.start()].trim_end().len()..last.start()];
    let colon = &text[last.name.end()..last.value.start()];
    (last.end()..last.end(), format!(",{lead}{key}{colon}{to}"))
}

fn span_with_comma(object: &Object<'_>, index: usize) -> Range<usize> {
    let members = &object.properties;
    match (members[..index].last(), members.get(index + 1)) {
        (_, Some(next)) => members[index].start()..next.start(),
        (Some(previous), None) => previous.end()..members[index].end(),
        (None, None) => between_braces(object),
    }
}

fn between_braces(object: &Object<'_>) -> Range<usize> {
    object.start() + 1..object.end() - 1
}

#[cfg(test)]
mod tests {
    use super::set_or_remove;

    const TEXT: &str = "{\r\n\t\"debug\" : true,\r\n\t\"live-restore\": true ,\r\n\t\"log-opts\": {\"max-size\": \"1}\\\"m\", \"a\":[1, 2]}\r\n}";

    #[test]
    fn changes_a_value_and_nothing_else() {
        assert_eq!(
            set_or_remove(TEXT, "/live-restore", Some("false")).unwrap(),
            TEXT.replace("\"live-restore\": true", "\"live-restore\": false")
        );
        assert_eq!(
            set_or_remove(TEXT, "/log-opts/a", Some("3")).unwrap(),
            TEXT.replace("[1, 2]", "3")
        );
        assert_eq!(
            set_or_remove("\u{feff}{\"a\":1}", "/a", Some("2")).unwrap(),
            "\u{feff}{\"a\":2}"
        );
        assert_eq!(
            set_or_remove(r#"{"a~b/c": 1}"#, "/a~0b~1c", Some("2")).unwrap(),
            r#"{"a~b/c": 2}"#
        );
    }

    #[test]
    fn adds_a_member_in_the_layout_of_its_neighbours() {
        assert_eq!(
            set_or_remove("{\n    \"a\": 1,\n    \"b\": 2\n}\n", "/c", Some("3")).unwrap(),
            "{\n    \"a\": 1,\n    \"b\": 2,\n    \"c\": 3\n}\n"
        );
        assert_eq!(
            set_or_remove("{\"a\":1}", "/b", Some("[2]")).unwrap(),
            "{\"a\":1,\"b\":[2]}"
        );
        assert_eq!(
            set_or_remove("{}", "/a", Some("1")).unwrap(),
            "{\n  \"a\": 1\n}"
        );
        assert_eq!(
            set_or_remove("", "/a", Some("1")).unwrap(),
            "{\n  \"a\": 1\n}\n"
        );
        assert_eq!(
            set_or_remove("{\"o\": { }}", "/o/a", Some("1")).unwrap(),
            "{\"o\": {\n  \"a\": 1\n}}"
        );
    }

    #[test]
    fn removes_a_member_with_its_comma() {
        assert_eq!(
            set_or_remove("{\n \"a\": 1,\n \"b\": 2\n}", "/a", None).unwrap(),
            "{\n \"b\": 2\n}"
        );
        assert_eq!(
            set_or_remove("{\n \"a\": 1,\n \"b\": 2\n}", "/b", None).unwrap(),
            "{\n \"a\": 1\n}"
        );
        assert_eq!(set_or_remove("{ \"a\": 1 }", "/a", None).unwrap(), "{}");
        assert_eq!(set_or_remove("{\"a\":1}", "/b", None).unwrap(), "{\"a\":1}");
    }

    #[test]
    fn refuses_what_it_cannot_change_alone() {
        for (text, pointer, why) in [
            ("{\"a\":1,\"a\":2}", "/a", "more than once"),
            ("{\"a\":1", "/a", "not valid JSON"),
            ("[1]", "/a", "not a JSON object"),
            ("{\"a\":1}", "/a/b", "not a JSON object"),
            ("{\"a\":1}", "/b/c", "no object \"b\""),
            ("{}", "", "names no key"),
        ] {
            let error = set_or_remove(text, pointer, Some("1")).unwrap_err();
            assert!(error.contains(why), "{text}: {error}");
        }
    }
}
