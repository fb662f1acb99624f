//! SHA-256 digests in hexadecimal.

use sha2::{Digest, Sha256};

/// The digest of these bytes.
pub fn of(bytes: impl AsRef<[u8]>) -> String {
    hex(&Sha256::digest(bytes))
}

/// A digest that was computed in pieces.
pub fn hex(digest: &[u8]) -> String {
    let digits = |byte: &u8| [byte >> 4, byte & 15].map(|digit| char::from_digit(digit.into(), 16));
    let mut text = String::with_capacity(2 * digest.len());
    text.extend(digest.iter().flat_map(digits).flatten());
    text
}
