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

/// A digest that was computed in pieces.
pub fn hex(digest: Digest) -> String {
    let digest = digest.as_ref();
    let digits = |byte: &u8| [byte >> 4, byte & 15].map(|digit| char::from_digit(digit.into(), 16));
    let mut text = String::with_capacity(2 * digest.len());
    text.extend(digest.iter().flat_map(digits).flatten());
    text
}
