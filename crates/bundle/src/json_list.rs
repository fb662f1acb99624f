//! Splits a list of JSON into its items. As one value, the tasks of a large swarm take ten times the memory of their text.

use serde::Deserialize;

/// Each item with its text. `None` if the text is no list of such items.
pub(crate) fn items<'a, T: Deserialize<'a>>(list: &'a [u8]) -> Option<Vec<(T, &'a [u8])>> {
    let mut rest = list.trim_ascii().strip_prefix(b"[")?.strip_suffix(b"]")?;
    let mut items = Vec::new();
    while !rest.trim_ascii_start().is_empty() {
        let mut values = serde_json::Deserializer::from_slice(rest).into_iter();
        let item = values.next()?.ok()?;
        let (text, after) = rest.split_at(values.byte_offset());
        items.push((item, text));
        rest = match after.trim_ascii_start() {
            [] => &[],
            more => more.strip_prefix(b",")?,
        };
    }
    Some(items)
}

pub(crate) fn joined<T: AsRef<[u8]>>(items: impl Iterator<Item = T>) -> Vec<u8> {
    let mut list = vec![b'['];
    for item in items {
        if list.len() > 1 {
            list.push(b',');
        }
        list.extend_from_slice(item.as_ref());
    }
    list.push(b']');
    list
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde::de::IgnoredAny;

    #[test]
    fn a_list_is_split_only_between_its_items() {
        let split = |text: &'static str| {
            Some(joined(
                items::<IgnoredAny>(text.as_bytes())?
                    .into_iter()
                    .map(|(_, it)| it),
            ))
        };
        assert_eq!(
            split(r#"[{"a":"],"} ,[1,2]]"#).unwrap(),
            br#"[{"a":"],"},[1,2]]"#
        );
        assert_eq!(split("[ ]\n").unwrap(), b"[]");
        assert_eq!(
            [split("{}"), split("[{} {}]"), split("[{]")],
            [None, None, None]
        );
    }
}
