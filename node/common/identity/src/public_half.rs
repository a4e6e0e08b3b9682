//! The public half of a recovery key. With it, a machine creates keys that only it and the recovery key's holder know.
//!
//! A key's *ID* is a fresh X25519 public key. The key is derived from the secret that this shares with the public half,
//! so the recovery key and the ID give it back, and there is no stored key that could be lost.

use std::fmt;
use std::str::FromStr;

use aws_lc_rs::agreement::{PrivateKey, UnparsedPublicKey, X25519, agree};

use crate::recovery_key::RecoveryKey;

const KEY_BYTES: usize = 32;
/// An ID starts with this much of the public half, to tell a wrong recovery key from a damaged object.
const PREFIX_BYTES: usize = 4;

/// An X25519 public key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct PublicHalf([u8; KEY_BYTES]);

fn private_key(seed: &[u8]) -> PrivateKey {
    PrivateKey::from_private_key(&X25519, seed).expect("any 32 bytes are an X25519 key")
}

fn public_key(private: &PrivateKey) -> [u8; KEY_BYTES] {
    let public = private.compute_public_key().expect("an X25519 key has a public half");
    std::array::from_fn(|index| public.as_ref()[index])
}

/// Derives the key with this `id` from either side of the exchange.
fn agree_on(id: &str, own: &PrivateKey, other: &[u8]) -> Option<RecoveryKey> {
    let derive = |shared: &[u8]| Ok(RecoveryKey::from_secret(shared, &format!("portcullis key {id}")));
    agree(own, UnparsedPublicKey::new(&X25519, other), (), derive).ok()
}

impl PublicHalf {
    /// Creates a key, and returns it after its ID. Returns `None` if this is not a usable public key.
    pub fn new_key(&self) -> Option<(String, RecoveryKey)> {
        let fresh = private_key(&rand::random::<[u8; KEY_BYTES]>());
        let id = format!("{}{}", self.prefix(), hex::encode(public_key(&fresh)));
        agree_on(&id, &fresh, &self.0).map(|key| (id, key))
    }

    /// Returns whether the key with this ID was created for this public half.
    pub fn has_key(&self, id: &str) -> bool {
        id.starts_with(&self.prefix())
    }

    fn prefix(&self) -> String {
        hex::encode(&self.0[..PREFIX_BYTES])
    }
}

impl RecoveryKey {
    fn private_half(&self) -> PrivateKey {
        private_key(self.digest("portcullis private half").as_ref())
    }

    /// Returns the half that machines keep.
    pub fn public_half(&self) -> PublicHalf {
        PublicHalf(public_key(&self.private_half()))
    }

    /// Returns the key that [`PublicHalf::new_key`] has created with this ID, unless that was for another recovery key.
    pub fn key_named(&self, id: &str) -> Option<Self> {
        let fresh = hex::decode(id.strip_prefix(&self.public_half().prefix())?).ok()?;
        agree_on(id, &self.private_half(), &fresh)
    }
}

impl fmt::Display for PublicHalf {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&hex::encode(self.0))
    }
}

impl FromStr for PublicHalf {
    type Err = hex::FromHexError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        hex::FromHex::from_hex(text).map(Self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Stored backups depend on the derivations and the cipher. The values come from Python's `cryptography`.
    #[test]
    fn a_recovery_key_and_an_id_always_give_the_same_key() {
        let key: RecoveryKey = "0707-0707-0707-0707-0707-0707-0707-0707-0707-0707-0B1F"
            .parse()
            .unwrap();
        assert_eq!(
            key.public_half().to_string(),
            "5e8bd621bc56137cda2a67346893795cbb5a8e69924998a9f9acdd42be3a4a15"
        );
        let id = "5e8bd6218f40c5adb68f25624ae5b214ea767a6ec94d829d3d7b5e1ad1ba6f3e2138285f";
        let stored = hex::decode("000102030405060708090a0b7a188e5aa347f48bbcce43ace8bec72475fc6677").unwrap();
        assert_eq!(key.key_named(id).unwrap().decrypt(&stored, b"object").unwrap(), b"held");
    }

    #[test]
    fn only_the_recovery_key_finds_a_key_from_its_id() {
        let recovery_key = RecoveryKey::generate();
        let half: PublicHalf = recovery_key.public_half().to_string().parse().unwrap();
        let ((id, key), (other_id, other_key)) = (half.new_key().unwrap(), half.new_key().unwrap());
        assert!(id != other_id && key.to_string() != other_key.to_string());
        assert_eq!(recovery_key.key_named(&id).unwrap().to_string(), key.to_string());
        assert!(RecoveryKey::generate().key_named(&id).is_none());
        assert!(recovery_key.key_named(&id[..20]).is_none());
        assert!(PublicHalf([0; KEY_BYTES]).new_key().is_none());
    }
}
