//! Puts marks in place of parts of a text, and finds those parts again.

use std::ops::Range;

/// Replaces each range with a mark. Ranges that touch or overlap share one.
pub(crate) fn replace_ranges(text: &str, mut places: Vec<Range<usize>>, mark: &str) -> String {
    places.sort_by_key(|place| place.start);

    let mut clean = String::new();
    let mut copied = 0;
    for place in places {
        let is_first = clean.is_empty();
        if is_first || place.start > copied {
            clean.push_str(&text[copied..place.start]);
            clean.push_str(mark);
        }
        copied = copied.max(place.end);
    }
    clean + &text[copied..]
}

/// Finds the ranges of `whole` that were replaced with marks in `kept`, by lining up the pieces between the marks.
pub(crate) fn find_removed(whole: &str, kept: &str) -> Vec<Range<usize>> {
    let mut pieces = kept.split("***");
    let first = pieces.next().filter(|first| whole.starts_with(first));
    // A mark may have more than three asterisks.
    let mut pieces: Vec<&str> = pieces.map(|piece| piece.trim_start_matches('*')).collect();
    let Some(last) = pieces.pop() else {
        // There is no mark.
        return Vec::new();
    };

    // All removed ranges lie between the text before the first mark and the text after the last.
    let mut pos = first.map_or(0, str::len);
    let end = pos
        + whole[pos..]
            .strip_suffix(last)
            .unwrap_or(&whole[pos..])
            .len();
    let mut places = Vec::new();
    for piece in pieces {
        // If the two texts no longer line up, all the rest counts as removed.
        let Some(length) = whole[pos..end].find(piece) else {
            break;
        };
        places.push(pos..pos + length);
        pos += length + piece.len();
    }
    places.push(pos..end);

    // A mark that the original text already had hides nothing.
    places.retain(|place| whole[place.clone()].contains(|char| char != '*'));
    places
}
