//! Splits a stream into numbered lines of text.

use encoding_rs_io::DecodeReaderBytesBuilder;
use std::io::{self, BufRead, BufReader, Read};

/// The most bytes of a line that are read. The journal cuts a message at 48 KiB.
pub(super) const MAX_LINE_BYTES: usize = 64 << 10;

/// Visits each line of UTF-8, or of UTF-16 with a byte order mark, whatever its ending. Returns the first line that was too long.
pub(super) fn for_each_line(
    from: impl Read,
    mut visit: impl FnMut(u32, &str),
) -> io::Result<Option<u32>> {
    let decoded = DecodeReaderBytesBuilder::new()
        .encoding(Some(encoding_rs::UTF_8))
        .bom_override(true)
        .build(from);
    let mut from = BufReader::new(decoded);
    let (mut line, mut number, mut first_cut) = (Vec::new(), 1_u32, None);
    let mut is_after_return = false;

    loop {
        let buffer = from.fill_buf()?;
        if buffer.is_empty() {
            visit(number, &String::from_utf8_lossy(&line));
            return Ok(first_cut);
        }
        if std::mem::take(&mut is_after_return) && buffer[0] == b'\n' {
            from.consume(1);
            continue;
        }

        let end = memchr::memchr2(b'\n', b'\r', buffer);
        let mut piece = &buffer[..end.unwrap_or(buffer.len())];
        if line.is_empty() {
            // After a power loss, a log has zeros in place of the lines that never reached the disk.
            piece = &piece[piece.iter().take_while(|byte| **byte == 0).count()..];
        }
        let room = MAX_LINE_BYTES - line.len();
        if piece.len() > room {
            first_cut.get_or_insert(number);
        }
        line.extend_from_slice(&piece[..piece.len().min(room)]);

        let length = end.map_or(buffer.len(), |end| end + 1);
        if let Some(end) = end {
            is_after_return = buffer[end] == b'\r';
            visit(number, &String::from_utf8_lossy(&line));
            line.clear();
            number = number.saturating_add(1);
        }
        from.consume(length);
    }
}
