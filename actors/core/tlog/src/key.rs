//! Verifier keys (c2sp.org/signed-note).

use std::fmt;
use std::str::FromStr;

use ed25519_dalek::{Signature, VerifyingKey};
use portcullis_domain::id::Digest;

use crate::error::Error;
use crate::text;

const MAX_NAME_BYTES: usize = 255;

/// The role of a key. The discriminant is its signature type byte.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum KeyKind {
    /// Ed25519 signatures of notes: the key of a log.
    Log = 1,
    /// Timestamped Ed25519 cosignatures: the key of a witness.
    Witness = 4,
}

/// A named public key, formatted as `name+id+base64`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VerifierKey {
    name: String,
    kind: KeyKind,
    public_key: [u8; 32],
}

impl VerifierKey {
    /// Creates a key. `name` must not be empty or contain spaces or `+`.
    pub fn new(name: impl Into<String>, kind: KeyKind, public_key: [u8; 32]) -> Self {
        let name = name.into();
        Self { name, kind, public_key }
    }

    /// Returns the key name. For a log key, this is the log's origin (its unique name).
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the role of the key.
    pub fn kind(&self) -> KeyKind {
        self.kind
    }

    /// Returns the Ed25519 public key.
    pub fn public_key(&self) -> [u8; 32] {
        self.public_key
    }

    /// Returns the key id: the first four bytes of SHA-256(name, newline, type, key).
    pub fn id(&self) -> u32 {
        let hashed = [self.name.as_bytes(), &[b'\n', self.kind as u8], &self.public_key].concat();
        let Digest([a, b, c, d, ..]) = Digest::of(&hashed);
        u32::from_be_bytes([a, b, c, d])
    }

    /// Returns `name+id`, for use in messages.
    pub fn label(&self) -> String {
        format!("{}+{:08x}", self.name, self.id())
    }

    pub(crate) fn is_valid_signature(&self, message: &[u8], signature: &[u8]) -> bool {
        match (
            VerifyingKey::from_bytes(&self.public_key),
            Signature::from_slice(signature),
        ) {
            (Ok(key), Ok(signature)) => key.verify_strict(message, &signature).is_ok(),
            _ => false,
        }
    }
}

pub(crate) fn is_valid_key_name(name: &str) -> bool {
    let forbidden = |c: char| c.is_whitespace() || c.is_control() || c == '+';
    (1..=MAX_NAME_BYTES).contains(&name.len()) && !name.contains(forbidden)
}

impl fmt::Display for VerifierKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let key = [&[self.kind as u8][..], &self.public_key].concat();
        write!(f, "{}+{}", self.label(), text::encode_base64(&key))
    }
}

impl FromStr for VerifierKey {
    type Err = Error;

    fn from_str(input: &str) -> Result<Self, Error> {
        let malformed = |reason: &str| Error::malformed("verifier key", reason);
        if input.starts_with("PRIVATE+KEY+") {
            return Err(malformed("this is a private key; give the public one"));
        }
        let mut parts = input.splitn(3, '+');
        let (Some(name), Some(id), Some(key)) = (parts.next(), parts.next(), parts.next()) else {
            return Err(malformed("expected NAME+ID+BASE64"));
        };
        if !is_valid_key_name(name) {
            return Err(malformed("the name is empty, too long or contains spaces"));
        }
        let bytes = text::decode_base64(key).ok_or_else(|| malformed("its last part is not base64"))?;
        let (kind, public_key) = match bytes.split_first() {
            Some((1, public_key)) => (KeyKind::Log, public_key),
            Some((4, public_key)) => (KeyKind::Witness, public_key),
            _ => return Err(malformed("only Ed25519 keys, of type 1 or 4, are supported")),
        };
        let public_key = public_key
            .try_into()
            .map_err(|_| malformed("an Ed25519 key has 32 bytes"))?;
        let key = Self::new(name, kind, public_key);
        match id.eq_ignore_ascii_case(&format!("{:08x}", key.id())) {
            true => Ok(key),
            false => Err(malformed("the id does not match the name and key; copy it again")),
        }
    }
}
