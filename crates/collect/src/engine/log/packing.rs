//! The formats in which logs and other texts are compressed.

use flate2::read::MultiGzDecoder;
use lzma_rust2::XzReader;
use std::io::{self, BufReader, Read};

/// Enough for `xz -9`, whose dictionary has 64 MiB.
const MAX_XZ_MEMORY_KIB: u32 = 66 << 10;

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Packing {
    Gzip,
    Zstd,
    Xz,
}

impl Packing {
    /// Recognises the format by the first bytes of a file.
    pub(super) fn of_content(start: &[u8]) -> Option<Self> {
        match start {
            [0x1f, 0x8b, ..] => Some(Self::Gzip),
            [0x28, 0xb5, 0x2f, 0xfd, ..] => Some(Self::Zstd),
            [0xfd, b'7', b'z', b'X', b'Z', 0, ..] => Some(Self::Xz),
            _ => None,
        }
    }

    pub(super) fn unpack<'a>(self, packed: impl Read + 'a) -> io::Result<Box<dyn Read + 'a>> {
        Ok(match self {
            Self::Gzip => Box::new(MultiGzDecoder::new(packed)),
            Self::Zstd => Box::new(zstd::Decoder::new(packed)?),
            Self::Xz => {
                let has_several_streams = true;
                let packed = BufReader::new(packed);
                Box::new(XzReader::new_mem_limit(
                    packed,
                    has_several_streams,
                    MAX_XZ_MEMORY_KIB,
                ))
            }
        })
    }
}
