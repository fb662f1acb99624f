//! SHA-256 digests in hexadecimal.

pub use ring::digest::Context;

use ring::digest::{Digest, SHA256, digest};

/// Begins a digest that is computed in pieces.
pub fn start() -> Context {
    Context::new(&SHA256)
}

/// The digest of these bytes.
pub fn of(bytes: impl AsRef<[u8]>) -> String {
    hex(digest(&SHA256, bytes.as_ref()))
}

/// Formats a finished digest.
pub fn hex(digest: Digest) -> String {
    const DIGITS: &[u8; 16] = b"0123456789abcdef";

    let digest = digest.as_ref();
    let mut text = String::with_capacity(2 * digest.len());
    for byte in digest {
        text.push(DIGITS[usize::from(byte >> 4)].into());
        text.push(DIGITS[usize::from(byte & 15)].into());
    }
    text
}
