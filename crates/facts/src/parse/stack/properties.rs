//! Masks the anchors and tags of a YAML file. Without quotes, a password that begins with `&` or `!` is read as one of them.

use super::rewrite::value_start;
use super::yaml::byte_offsets;
use saphyr_parser::{Event, Parser, ScalarStyle};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// The tags of YAML and of Compose.
const KNOWN_TAGS: &str = "! !!binary !!bool !!float !!int !!map !!merge !!null !!omap !!pairs !!seq !!set !!str !!timestamp \
    !override !reset";

/// Which anchors lose their names.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Anchors {
    /// Those that no alias refers to.
    Unused,
    All,
}

/// Replaces unknown tags with `!withheld` and unused anchors with `&withheld`. Other anchors are numbered, if they are masked.
///
/// A text that is not valid YAML stays as it is.
pub(super) fn mask_properties(text: &str, anchors: Anchors) -> String {
    if !text.contains(['&', '!']) {
        return text.to_owned();
    }

    let places = find_properties(text).unwrap_or_default();
    let words = places.iter().map(|place| &text[place.clone()]);
    let used: BTreeSet<&str> = words.filter_map(|word| word.strip_prefix('*')).collect();

    let mut numbers = BTreeMap::new();
    let mut clean = String::new();
    let mut copied = 0;
    for place in places {
        let word = &text[place.clone()];
        let (sign, name) = word.split_at(1);
        let new_name = if sign == "!" {
            let is_known = KNOWN_TAGS.split_whitespace().any(|tag| tag == word);
            (!is_known).then(|| "withheld".to_owned())
        } else if !used.contains(name) {
            Some("withheld".to_owned())
        } else {
            let next = numbers.len() + 1;
            let number = numbers.entry(name).or_insert(next);
            (anchors == Anchors::All).then(|| format!("anchor{number}"))
        };
        if let Some(new_name) = new_name {
            clean.extend([&text[copied..place.start], sign, &new_name]);
            copied = place.end;
        }
    }
    clean + &text[copied..]
}

/// The anchors, aliases and tags with their signs. They lie between the scalars.
fn find_properties(text: &str) -> Option<Vec<Range<usize>>> {
    let byte_offset = byte_offsets(text);
    let mut places = Vec::new();
    let mut previous_end = 0;
    for event in Parser::new_from_str(text) {
        let (Event::Scalar(value, style, ..), span) = event.ok()? else {
            continue;
        };
        // A missing value has no text, and the parser gives it the place of a neighbour.
        if style == ScalarStyle::Plain && matches!(&*value, "" | "~") {
            continue;
        }
        let start = value_start(text, previous_end, byte_offset(span.start.index()), style);
        find_between(text, previous_end..start, &mut places);
        previous_end = byte_offset(span.end.index());
    }
    find_between(text, previous_end..text.len(), &mut places);
    Some(places)
}

fn find_between(text: &str, gap: Range<usize>, places: &mut Vec<Range<usize>>) {
    let mut rest = text.get(gap.clone()).unwrap_or_default();
    while let Some(start) = rest.find(['&', '*', '!', '#']) {
        rest = &rest[start..];
        let is_comment = rest.starts_with('#');
        let length = if is_comment {
            rest.find('\n')
        } else {
            rest.find(|char: char| char.is_whitespace() || ",[]{}".contains(char))
        };
        let length = length.unwrap_or(rest.len());
        if !is_comment {
            let start = gap.end - rest.len();
            places.push(start..start + length);
        }
        rest = &rest[length..];
    }
}

#[cfg(test)]
mod tests {
    use super::{Anchors, mask_properties};

    #[test]
    fn a_password_that_yaml_takes_for_an_anchor_or_a_tag_is_masked() {
        for (text, masked) in [
            ("A: &tulip\nB: c\n", "A: &withheld\nB: c\n"),
            ("A: !tulip\n", "A: !withheld\n"),
            ("A: !!tulip x # R&D\n", "A: !withheld x # R&D\n"),
            ("- &tulip#1\n- !crocus\n", "- &withheld\n- !withheld\n"),
            ("a: {B: &tulip , C: d}\n", "a: {B: &withheld , C: d}\n"),
            ("a: &tulip b\nc: *tulip\n", "a: &anchor1 b\nc: *anchor1\n"),
        ] {
            assert_eq!(mask_properties(text, Anchors::All), masked);
            assert_eq!(mask_properties(masked, Anchors::All), masked);
        }
    }

    #[test]
    fn values_known_tags_and_anchors_in_use_stay() {
        let text = "a: &b !!str x && !y\nc: *b\nd: '&e'\nf: |\n  &g !h\ni: !reset []\n";
        assert_eq!(mask_properties(text, Anchors::Unused), text);
    }
}
