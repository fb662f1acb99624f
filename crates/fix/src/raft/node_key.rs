//! The key file of a manager, whose headers hold the keys of the raft log. With autolock it is encrypted.
//! `--force-new-cluster` takes no unlock key, so a restore decrypts the file itself; the
//! engine encrypts it again as soon as it has read the swarm's settings.
//!
//! Source: swarmkit `ca/keyreadwriter.go`, `manager/deks.go`.

use super::cipher::FERNET;
use super::messages::Encrypted;
use super::{RaftKeys, damaged};
use base64::Engine as _;
use base64::prelude::{BASE64_STANDARD, BASE64_STANDARD_NO_PAD};
use pem::{EncodeConfig, LineEnding, Pem};
use pkcs8::EncryptedPrivateKeyInfoRef;
use prost::Message;
use std::io;
use std::path::Path;

/// The file, below the swarm state.
pub(crate) const PATH: &str = "certificates/swarm-node.key";
/// The headers with the key of the raft log, and with the next one during a rotation.
const RAFT_KEY: &str = "raft-dek";
const NEXT_RAFT_KEY: &str = "raft-dek-pending";

/// Reads the key file of a swarm state.
pub(crate) fn read(state: &Path) -> io::Result<Vec<u8>> {
    let file = swarm_os::input::NODE_KEY.bytes(&state.join(PATH));
    file.map_err(|error| damaged(format!("{PATH}: {error}")))
}

/// Whether the file needs the unlock key. It then has a PEM label or header such as `ENCRYPTED PRIVATE KEY`.
pub(crate) fn is_locked(file: &[u8]) -> bool {
    String::from_utf8_lossy(file).contains("ENCRYPTED")
}

/// Decrypts a key file into the form that it has without autolock. `None` for a wrong unlock key, and in FIPS mode.
pub(crate) fn decrypt(file: &[u8], unlock_key: &str) -> Option<String> {
    // An unlock key is `SWMKEY-1-` followed by the secret in Base64.
    let secret = BASE64_STANDARD_NO_PAD
        .decode(unlock_key.trim().strip_prefix("SWMKEY-1-")?)
        .ok()?;
    let locked = pem::parse(file).ok()?;
    let key = EncryptedPrivateKeyInfoRef::try_from(locked.contents())
        .ok()?
        .decrypt(&secret)
        .ok()?;

    let mut decrypted = Pem::new("PRIVATE KEY", key.as_bytes());
    for (name, value) in locked.headers().iter() {
        let value = match name {
            // This is the version of the unlock key. With 0, the engine treats the swarm's key as newer, and encrypts the file.
            "kek-version" => "0".to_owned(),
            RAFT_KEY | NEXT_RAFT_KEY => decrypt_header(value, &secret)?,
            _ => value.to_owned(),
        };
        decrypted.headers_mut().add(name, &value).ok()?;
    }

    Some(pem::encode_config(
        &decrypted,
        EncodeConfig::new().set_line_ending(LineEnding::LF),
    ))
}

/// Whether a file with autolock uses the cipher of FIPS mode.
pub(crate) fn is_fips(file: &[u8]) -> bool {
    parse_header(file, RAFT_KEY).is_some_and(|key| key.algorithm == FERNET)
}

/// The keys of the raft log in a file without autolock.
pub(super) fn raft_keys(file: &[u8]) -> io::Result<RaftKeys> {
    let current = parse_header(file, RAFT_KEY)
        .ok_or_else(|| damaged(format!("{PATH} has no key for the raft log")))?;
    let mut keys = vec![current.data];
    keys.extend(parse_header(file, NEXT_RAFT_KEY).map(|next| next.data));
    Ok(RaftKeys(keys))
}

fn parse_header(file: &[u8], name: &str) -> Option<Encrypted> {
    let record = BASE64_STANDARD
        .decode(pem::parse(file).ok()?.headers().get(name)?)
        .ok()?;
    Encrypted::decode(record.as_slice()).ok()
}

fn decrypt_header(header: &str, secret: &[u8]) -> Option<String> {
    let encrypted = BASE64_STANDARD.decode(header).ok()?;
    let data = RaftKeys(vec![secret.to_vec()]).decrypt(&encrypted).ok()?;

    // The default algorithm stands for no encryption.
    let plain = Encrypted {
        data,
        ..Encrypted::default()
    };
    Some(BASE64_STANDARD.encode(plain.encode_to_vec()))
}
