//! Puts marks in place of parts of a text, and finds those parts again.

use std::ops::Range;

/// The text with one mark for each place. Places that touch or overlap share one.
pub(crate) fn marked(text: &str, mut places: Vec<Range<usize>>, mark: &str) -> String {
    places.sort_by_key(|place| place.start);
    let (mut clean, mut copied) = (String::new(), 0);
    for place in places {
        if place.start > copied || clean.is_empty() {
            clean.push_str(&text[copied..place.start]);
            clean.push_str(mark);
        }
        copied = copied.max(place.end);
    }
    clean + &text[copied..]
}

/// The places in `whole` for which `kept` has marks, in order.
pub(crate) fn removed(whole: &str, kept: &str) -> Vec<Range<usize>> {
    let mut pieces = kept.split("***");
    let first = pieces.next().filter(|first| whole.starts_with(first));
    let mut pieces: Vec<&str> = pieces.map(|piece| piece.trim_start_matches('*')).collect();
    let Some(last) = pieces.pop() else {
        return Vec::new();
    };
    let mut at = first.map_or(0, str::len);
    let end = at + whole[at..].strip_suffix(last).unwrap_or(&whole[at..]).len();
    let mut places = Vec::new();
    for piece in pieces {
        // Where the two texts no longer line up, all the rest counts as removed.
        let Some(length) = whole[at..end].find(piece) else {
            break;
        };
        places.push(at..at + length);
        at += length + piece.len();
    }
    places.push(at..end);
    places.retain(|place| whole[place.clone()].contains(|char| char != '*'));
    places
}
