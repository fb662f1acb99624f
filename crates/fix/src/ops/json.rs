//! Changes one value in a JSON text, and keeps every other byte: the order, the indentation and the line endings.

use serde_json::Value;
use std::ops::Range;

const BYTE_ORDER_MARK: char = '\u{feff}';

/// A member of an object, with the byte ranges of its key and value.
struct Member {
    name: String,
    key: Range<usize>,
    value: Range<usize>,
}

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

    // Descend from the root to the object that holds the last key.
    let mut offset = text.len() - body.trim_start().len();
    for name in path {
        offset = find_member(text, offset, name)?
            .ok_or_else(|| format!("it has no object {name:?}"))?
            .value
            .start;
    }
    let changed = match (find_member(text, offset, last)?, to) {
        (Some(member), Some(to)) => splice(text, member.value, to),
        (Some(_), None) => remove_member(text, offset, last)?,
        (None, Some(to)) => add_member(text, offset, last, to)?,
        (None, None) => return Ok(text.to_owned()),
    };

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

fn splice(text: &str, span: Range<usize>, with: &str) -> String {
    format!("{}{with}{}", &text[..span.start], &text[span.end..])
}

/// Finds a member of the object that begins at `offset`.
fn find_member(text: &str, offset: usize, name: &str) -> Result<Option<Member>, String> {
    let mut named = parse_members(text, offset)?
        .into_iter()
        .filter(|member| member.name == name);
    match (named.next(), named.next()) {
        (_, Some(_)) => Err(format!("the key {name:?} occurs more than once")),
        (found, None) => Ok(found),
    }
}

/// Adds a member after the last one, in the same layout.
fn add_member(text: &str, offset: usize, name: &str, to: &str) -> Result<String, String> {
    let key = Value::from(name).to_string();
    let members = parse_members(text, offset)?;
    let Some(last) = members.last() else {
        let inside = between_braces(text, offset);
        return Ok(splice(text, inside, &format!("\n  {key}: {to}\n")));
    };

    // Copy the white space before the last key and around its colon.
    let lead_start = text[..last.key.start].trim_end().len();
    let lead = &text[lead_start..last.key.start];
    let colon = &text[last.key.end..last.value.start];
    Ok(splice(
        text,
        last.value.end..last.value.end,
        &format!(",{lead}{key}{colon}{to}"),
    ))
}

/// Removes a member together with one comma.
fn remove_member(text: &str, offset: usize, name: &str) -> Result<String, String> {
    let members = parse_members(text, offset)?;
    let Some(index) = members.iter().position(|member| member.name == name) else {
        return Ok(text.to_owned());
    };

    let removed = &members[index];
    let span = if let Some(next) = members.get(index + 1) {
        removed.key.start..next.key.start
    } else if let Some(previous) = members[..index].last() {
        previous.value.end..removed.value.end
    } else {
        between_braces(text, offset)
    };
    Ok(splice(text, span, ""))
}

fn between_braces(text: &str, object: usize) -> Range<usize> {
    object + 1..value_end(text, object) - 1
}

fn parse_members(text: &str, offset: usize) -> Result<Vec<Member>, String> {
    let bytes = text.as_bytes();
    if bytes.get(offset) != Some(&b'{') {
        return Err("it is not a JSON object".into());
    }

    let mut members = Vec::new();
    let mut offset = skip_whitespace(bytes, offset + 1);
    while bytes.get(offset) == Some(&b'"') {
        let key = offset..value_end(text, offset);
        let name = serde_json::from_str(&text[key.clone()]).map_err(|error| error.to_string())?;
        let colon = skip_whitespace(bytes, key.end);
        let start = skip_whitespace(bytes, colon + 1);
        let value = start..value_end(text, start);

        offset = skip_whitespace(bytes, value.end);
        if bytes.get(offset) == Some(&b',') {
            offset = skip_whitespace(bytes, offset + 1);
        }
        members.push(Member { name, key, value });
    }
    Ok(members)
}

fn skip_whitespace(bytes: &[u8], mut offset: usize) -> usize {
    while bytes
        .get(offset)
        .is_some_and(|byte| b" \t\r\n".contains(byte))
    {
        offset += 1;
    }
    offset
}

/// The offset after the value that begins at `start`. The text is valid JSON, so its brackets match.
fn value_end(text: &str, start: usize) -> usize {
    let bytes = text.as_bytes();
    let mut depth = 0_usize;
    let mut offset = start;
    while let Some(byte) = bytes.get(offset) {
        match byte {
            // A number, `true`, `false` or `null` ends before the next delimiter.
            b'}' | b']' | b',' | b' ' | b'\t' | b'\r' | b'\n' if depth == 0 => return offset,
            b'"' => offset = closing_quote(bytes, offset),
            b'{' | b'[' => depth += 1,
            b'}' | b']' => depth -= 1,
            _ => {}
        }
        offset += 1;

        // A string, an object or an array ends after its closing character.
        if depth == 0 && matches!(byte, b'"' | b'}' | b']') {
            return offset;
        }
    }
    bytes.len()
}

fn closing_quote(bytes: &[u8], opening: usize) -> usize {
    let mut offset = opening + 1;
    while let Some(byte) = bytes.get(offset) {
        match byte {
            b'"' => return offset,
            b'\\' => offset += 2,
            _ => offset += 1,
        }
    }
    bytes.len() - 1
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
