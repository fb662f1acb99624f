//! Decodes text files from UTF-8 and UTF-16.

/// How a text was stored. Callers use this to reject the files that docker or dockerd would reject.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Encoding {
    /// UTF-8, or UTF-16 with a byte order mark.
    Unicode,
    /// UTF-16 without a byte order mark.
    UnmarkedUtf16,
    /// Something else, such as Latin-1. Each byte that is not UTF-8 has become U+FFFD.
    Other,
}

/// The text of a file, without its byte order mark.
pub fn decode(bytes: &[u8]) -> (String, Encoding) {
    match bytes {
        // The byte order marks of UTF-16.
        [0xff, 0xfe, rest @ ..] => (String::from_utf16le_lossy(rest), Encoding::Unicode),
        [0xfe, 0xff, rest @ ..] => (String::from_utf16be_lossy(rest), Encoding::Unicode),
        // Without a byte order mark, ASCII text in UTF-16 is recognised by its zero bytes.
        [1..=255, 0, 1..=255, 0, ..] => {
            (String::from_utf16le_lossy(bytes), Encoding::UnmarkedUtf16)
        }
        [0, 1..=255, 0, 1..=255, ..] => {
            (String::from_utf16be_lossy(bytes), Encoding::UnmarkedUtf16)
        }
        // UTF-8, with or without its byte order mark.
        [0xef, 0xbb, 0xbf, rest @ ..] | rest => match std::str::from_utf8(rest) {
            Ok(text) => (text.to_owned(), Encoding::Unicode),
            Err(_) => (String::from_utf8_lossy(rest).into_owned(), Encoding::Other),
        },
    }
}

/// The text with the line endings of Unix.
pub fn unix_lines(text: &str) -> String {
    text.replace("\r\n", "\n").replace('\r', "\n")
}

/// The number of the first line that could not be decoded.
pub fn undecoded_line(text: &str) -> u32 {
    (1..)
        .zip(text.lines())
        .find(|(_, line)| line.contains('\u{fffd}'))
        .map_or(1, |(number, _)| number)
}
