//! The one reader for the encodings of text files.

/// How a text was stored. Callers that speak for docker or dockerd refuse what those refuse.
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
    let utf16 = |bytes: &[u8], unit: fn([u8; 2]) -> u16| {
        let units: Vec<u16> = bytes
            .chunks_exact(2)
            .map(|pair| unit([pair[0], pair[1]]))
            .collect();
        String::from_utf16_lossy(&units)
    };
    match bytes {
        [0xff, 0xfe, rest @ ..] => (utf16(rest, u16::from_le_bytes), Encoding::Unicode),
        [0xfe, 0xff, rest @ ..] => (utf16(rest, u16::from_be_bytes), Encoding::Unicode),
        [1..=255, 0, 1..=255, 0, ..] => (utf16(bytes, u16::from_le_bytes), Encoding::UnmarkedUtf16),
        [0, 1..=255, 0, 1..=255, ..] => (utf16(bytes, u16::from_be_bytes), Encoding::UnmarkedUtf16),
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
