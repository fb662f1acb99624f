//! Reads tables in `/proc`, such as those of sockets and mounts.
//!
//! The kernel builds such a table again for each read, and finds its position by counting entries. So an entry can be lost if
//! the table changes between two reads. `fs::read_to_string` begins with reads of 32 bytes, while we read whole pages.

use std::fs::File;
use std::io::{self, ErrorKind, Read};
use std::path::Path;

/// The kernel offers one page at a time, and a page has at most this size.
const PAGE: usize = 64 << 10;

/// Reads the table at a path as text.
pub fn text(path: impl AsRef<Path>) -> io::Result<String> {
    Ok(String::from_utf8_lossy(&read(File::open(path)?)?).into_owned())
}

/// Reads an open table to its end.
pub fn read(mut table: impl Read) -> io::Result<Vec<u8>> {
    let mut content = Vec::new();
    let mut page = vec![0; PAGE];
    loop {
        match table.read(&mut page) {
            Ok(0) => return Ok(content),
            Ok(length) => content.extend_from_slice(&page[..length]),
            Err(error) if error.kind() == ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Gives one page to each read, and loses what does not fit.
    struct Pages(usize);

    impl Read for Pages {
        fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
            let length = if self.0 == 0 {
                0
            } else {
                buffer.len().min(4096)
            };
            self.0 = self.0.saturating_sub(1);
            Ok(length)
        }
    }

    #[test]
    fn each_read_has_room_for_a_whole_page() {
        assert_eq!(read(Pages(3)).unwrap().len(), 3 * 4096);
    }
}
