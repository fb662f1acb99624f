//! The key of a manager with autolock. `--force-new-cluster` takes no unlock key, so a restore decrypts the file itself; the
//! engine encrypts it again as soon as it has read the swarm's settings.
//!
//! Source: swarmkit `ca/keyreadwriter.go`, `manager/deks.go`.

use base64::Engine as _;
use base64::prelude::{BASE64_STANDARD, BASE64_STANDARD_NO_PAD};
use crypto_secretbox::aead::Aead;
use crypto_secretbox::{KeyInit, XSalsa20Poly1305};
use pem::{EncodeConfig, LineEnding, Pem};
use pkcs8::EncryptedPrivateKeyInfo;

/// The file, below the swarm state.
pub(super) const PATH: &str = "certificates/swarm-node.key";

/// Whether the file needs the unlock key.
pub(super) fn is_locked(file: &[u8]) -> bool {
    String::from_utf8_lossy(file).contains("ENCRYPTED")
}

/// The file as it is without autolock; `None` for a wrong unlock key, and for the ciphers of FIPS mode.
pub(super) fn unlocked(file: &[u8], unlock_key: &str) -> Option<String> {
    let secret = BASE64_STANDARD_NO_PAD.decode(unlock_key.trim().strip_prefix("SWMKEY-1-")?).ok()?;
    let locked = pem::parse(file).ok()?;
    let key = EncryptedPrivateKeyInfo::try_from(locked.contents()).ok()?.decrypt(&secret).ok()?;
    let mut open = Pem::new("PRIVATE KEY", key.as_bytes());
    for (name, value) in locked.headers().iter() {
        match name {
            // Version 0 makes the engine take the unlock key of the swarm as a newer one.
            "kek-version" => open.headers_mut().add(name, "0").ok()?,
            "raft-dek" | "raft-dek-pending" => {
                open.headers_mut().add(name, &raft_key(value, &secret)?).ok()?
            }
            _ => open.headers_mut().add(name, value).ok()?,
        }
    }
    Some(pem::encode_config(&open, EncodeConfig::new().set_line_ending(LineEnding::LF)))
}

/// A key of the raft log: a `MaybeEncryptedRecord` of protocol buffers with the algorithm, the data and the nonce.
fn raft_key(header: &str, secret: &[u8]) -> Option<String> {
    let record = BASE64_STANDARD.decode(header).ok()?;
    let [0x08, 1, 0x12, length, rest @ ..] = record.as_slice() else { return None };
    let (sealed, [0x1a, 24, nonce @ ..]) = rest.split_at_checked((*length).into())? else { return None };
    let nonce: [u8; 24] = nonce.try_into().ok()?;
    let key = XSalsa20Poly1305::new_from_slice(secret).ok()?.decrypt(&nonce.into(), sealed).ok()?;
    Some(BASE64_STANDARD.encode([&[0x12, u8::try_from(key.len()).ok()?], key.as_slice()].concat()))
}
