//! Opens a file that the user names, plain or compressed.

use super::packing::Packing;
use super::tail::MAX_UNPACKED;
use std::fs::File;
use std::io::{self, Cursor, Read};
use std::path::Path;

/// Enough to recognise each kind of compression.
const MAGIC_BYTES: u64 = 6;

/// The unpacked bytes of a file.
pub struct NamedFile {
    from: Box<dyn Read>,
    /// How many more bytes may come. Only a plain file has a known end.
    room: u64,
    /// Whether the file itself is compressed, so that docker could not read it.
    pub is_packed: bool,
}

impl NamedFile {
    /// Opens a file, or standard input for `-`.
    pub fn open(path: &Path) -> io::Result<Self> {
        let mut file: Box<dyn Read> = if path == Path::new("-") {
            Box::new(io::stdin().lock())
        } else {
            Box::new(File::open(path)?)
        };
        let mut start = Vec::new();
        file.by_ref().take(MAGIC_BYTES).read_to_end(&mut start)?;

        let packing = Packing::of_content(&start);
        let raw = Cursor::new(start).chain(file);
        let is_plain = packing.is_none() && path != Path::new("-") && path.is_file();
        Ok(Self {
            from: match packing {
                Some(packing) => packing.unpack(raw)?,
                None => Box::new(raw),
            },
            room: if is_plain { u64::MAX } else { MAX_UNPACKED },
            is_packed: packing.is_some(),
        })
    }
}

impl Read for NamedFile {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.from.read(buffer)?;
        self.room = self.room.checked_sub(count as u64).ok_or_else(|| {
            io::Error::other(format!(
                "larger than {} MiB, the limit for a stream or an unpacked file; pass it as a plain file",
                MAX_UNPACKED >> 20
            ))
        })?;
        Ok(count)
    }
}
