//! Turns the bytes of a file into text.

/// The text of a file in UTF-8, or in UTF-16 with a byte order mark, and whether it has errors. Each error has become U+FFFD.
///
/// A zero counts as one, because UTF-16 without a mark is valid UTF-8.
pub fn decode(bytes: &[u8]) -> (String, bool) {
    let (text, _, has_errors) = encoding_rs::UTF_8.decode(bytes);
    let has_errors = has_errors || text.contains('\0');
    (text.into_owned(), has_errors)
}

/// The text with the line endings of Unix.
pub fn unix_lines(text: &str) -> String {
    text.replace("\r\n", "\n").replace('\r', "\n")
}

/// The number of the first line that could not be decoded.
pub fn undecoded_line(text: &str) -> u32 {
    (1..)
        .zip(text.lines())
        .find(|(_, line)| line.contains(['\u{fffd}', '\0']))
        .map_or(1, |(number, _)| number)
}
