//! Splits a list of JSON into its items. As one value, the tasks of a large swarm take ten times the memory of their text.

use serde::Deserialize;
use serde_json::value::RawValue;

/// Each item with its text. `None` if the text is no list of such items.
pub(crate) fn items<'a, T: Deserialize<'a>>(list: &'a [u8]) -> Option<Vec<(T, &'a [u8])>> {
    let items: Vec<&RawValue> = serde_json::from_slice(list).ok()?;
    let parse = |text: &'a str| Some((serde_json::from_str(text).ok()?, text.as_bytes()));
    items.into_iter().map(|item| parse(item.get())).collect()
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
