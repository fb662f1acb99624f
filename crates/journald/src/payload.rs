//! Decompresses the payload of a data object. Journald compresses values that are longer than 512 bytes.

use std::borrow::Cow;
use std::io::{self, Read as _};

/// The limit for one decompressed value. A log line of dockerd has at most 48 KiB.
const MAX_VALUE_BYTES: usize = 1 << 20;

// The flags of an object name its compression.
const XZ: u8 = 1;
const LZ4: u8 = 2;
const ZSTD: u8 = 4;

/// Decompresses a value with the method that the `flags` of its object name.
pub(super) fn decompress(flags: u8, packed: &[u8]) -> io::Result<Cow<'_, [u8]>> {
    let invalid_data = |message| io::Error::new(io::ErrorKind::InvalidData, message);
    match flags & (XZ | LZ4 | ZSTD) {
        0 => Ok(packed.into()),
        LZ4 => decompress_lz4(packed)
            .map(Cow::from)
            .ok_or_else(|| invalid_data("a value cannot be unpacked")),
        ZSTD => {
            let mut value = Vec::new();
            zstd::Decoder::with_buffer(packed)?
                .take(MAX_VALUE_BYTES as u64)
                .read_to_end(&mut value)?;
            Ok(value.into())
        }
        // Either xz, or several flags at once in a damaged object.
        _ => Err(invalid_data(
            "a value is packed with xz, which this program does not read",
        )),
    }
}

/// Journald stores the decompressed size as a little-endian `u64`, followed by one LZ4 block.
fn decompress_lz4(packed: &[u8]) -> Option<Vec<u8>> {
    let (size, block) = packed.split_first_chunk()?;
    let size = usize::try_from(u64::from_le_bytes(*size)).ok()?;
    if size > MAX_VALUE_BYTES {
        return None;
    }

    let mut value = vec![0; size];
    let written = lz4_flex::block::decompress_into(block, &mut value).ok()?;
    (written == size).then_some(value)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unpacks_lz4_and_refuses_what_is_broken() {
        let packed = |size: u64, block: &[u8]| [&size.to_le_bytes(), block].concat();
        // Two literals, four and six more of them from two back, and one literal.
        let block = [0x26, b'a', b'b', 2, 0, 0x10, b'c'];
        assert_eq!(
            decompress(LZ4, &packed(13, &block)).unwrap(),
            &b"ababababababc"[..]
        );
        let long = [[0x1f, b'a', 1, 0, 255, 255, 0].as_slice(), &[0]].concat();
        assert_eq!(decompress(LZ4, &packed(530, &long)).unwrap().len(), 530);
        for (size, block) in [
            (12, &block[..]),
            (14, &block),
            (13, &block[..5]),
            (13, &[0x26, b'a', b'b', 3, 0, 0x10, b'c']),
            (13, &[0x26, b'a', b'b', 0, 0, 0x10, b'c']),
            (u64::MAX, &block),
            (13, &[0xff]),
            (1, &[]),
        ] {
            assert!(
                decompress(LZ4, &packed(size, block)).is_err(),
                "{size} {block:?}"
            );
        }
        assert!(decompress(LZ4, b"short").is_err());
        assert!(decompress(ZSTD, b"not zstd").is_err());
        assert!(decompress(LZ4 | ZSTD, b"both").is_err());
    }
}
