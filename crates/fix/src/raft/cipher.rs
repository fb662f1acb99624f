//! The encryption of raft entries, snapshots and their keys (swarmkit `manager/encryption`).

use super::damaged;
use super::messages::Encrypted;
use crypto_secretbox::aead::Aead;
use crypto_secretbox::{KeyInit, XSalsa20Poly1305};
use prost::Message;
use std::io;

const NONCE_BYTES: usize = 24;

/// The value of `Encrypted::algorithm` for the default cipher, NaCl's secretbox (XSalsa20-Poly1305).
const SECRETBOX: u64 = 1;
/// The cipher of FIPS mode.
pub(super) const FERNET: u64 = 2;

/// The key of a raft log, and the next one while that key is rotated.
pub(crate) struct RaftKeys(pub(super) Vec<Vec<u8>>);

impl RaftKeys {
    /// Decrypts a record. The error is `Unsupported` for the cipher of FIPS mode.
    pub(super) fn decrypt(&self, record: &[u8]) -> io::Result<Vec<u8>> {
        self.decrypt_with_any_key(record).map(|(plain, _)| plain)
    }

    /// Changes the message in a record, and encrypts it with the key that it had.
    pub(super) fn edit<M: Message + Default>(
        &self,
        record: &mut Vec<u8>,
        change: impl FnOnce(&mut M),
    ) -> io::Result<()> {
        let (plain, cipher) = self.decrypt_with_any_key(record)?;
        let mut message = M::decode(plain.as_slice())?;
        change(&mut message);

        let mut nonce = [0; NONCE_BYTES];
        getrandom::fill(&mut nonce).map_err(|error| io::Error::other(error.to_string()))?;
        let data = cipher.encrypt(&nonce.into(), message.encode_to_vec().as_slice());
        let data = data.map_err(|_| io::Error::other("a raft entry cannot be encrypted"))?;

        *record = Encrypted {
            algorithm: SECRETBOX,
            data,
            nonce: nonce.to_vec(),
        }
        .encode_to_vec();
        Ok(())
    }

    /// Returns the plain text of a record, and the cipher that decrypted it.
    fn decrypt_with_any_key(&self, record: &[u8]) -> io::Result<(Vec<u8>, XSalsa20Poly1305)> {
        let record = Encrypted::decode(record)?;
        if record.algorithm == FERNET {
            return Err(io::Error::new(
                io::ErrorKind::Unsupported,
                "the raft log is encrypted in FIPS mode",
            ));
        }

        let nonce: [u8; NONCE_BYTES] = record
            .nonce
            .try_into()
            .map_err(|_| damaged("a raft entry has no nonce"))?;

        for key in &self.0 {
            if let Ok(cipher) = XSalsa20Poly1305::new_from_slice(key)
                && let Ok(plain) = cipher.decrypt(&nonce.into(), record.data.as_slice())
            {
                return Ok((plain, cipher));
            }
        }
        Err(damaged(
            "the key in swarm-node.key does not decrypt the raft log",
        ))
    }
}
