//! The key that encrypts an installation's secrets, with HKDF-SHA-256 and AES-256-GCM from AWS-LC.

use std::fmt;
use std::str::FromStr;

use aws_lc_rs::aead::{AES_256_GCM, Aad, LessSafeKey, MAX_TAG_LEN, NONCE_LEN, Nonce};
use aws_lc_rs::digest::{SHA256, digest};
use aws_lc_rs::hkdf::{HKDF_SHA256, Salt};
use aws_lc_rs::hmac;

/// The file with a second key of this kind, which encrypts the log's signing key. Unlike the recovery key, nodes have it.
pub const WRAPPING_KEY_FILE: &str = "log-wrapping.key";

/// The number of bytes by which encryption lengthens its input: the nonce and the tag.
pub const OVERHEAD_BYTES: usize = NONCE_LEN + MAX_TAG_LEN;

const KEY_BYTES: usize = 20;
const CHECKSUM_BYTES: usize = 2;
const DIGITS: usize = (KEY_BYTES + CHECKSUM_BYTES) * 2;

/// 160 random bits. People copy them by hand, so the text form has a checksum.
#[derive(Clone)]
pub struct RecoveryKey([u8; KEY_BYTES]);

impl RecoveryKey {
    /// Creates a random key.
    pub fn generate() -> Self {
        Self(rand::random())
    }

    /// Encrypts `secret`, and authenticates it together with `context`. The result starts with its random nonce.
    pub fn encrypt(&self, secret: &[u8], context: &[u8]) -> Option<Vec<u8>> {
        let (nonce, mut buffer) = (rand::random::<[u8; NONCE_LEN]>(), secret.to_vec());
        self.cipher()?
            .seal_in_place_append_tag(Nonce::assume_unique_for_key(nonce), Aad::from(context), &mut buffer)
            .ok()?;
        Some([&nonce[..], &buffer[..]].concat())
    }

    /// Reverses [`RecoveryKey::encrypt`]. Returns `None` for another key, or if either input has been changed.
    pub fn decrypt(&self, encrypted: &[u8], context: &[u8]) -> Option<Vec<u8>> {
        let (nonce, rest) = encrypted.split_first_chunk::<NONCE_LEN>()?;
        let mut buffer = rest.to_vec();
        let secret = self
            .cipher()?
            .open_in_place(Nonce::assume_unique_for_key(*nonce), Aad::from(context), &mut buffer)
            .ok()?;
        Some(secret.to_vec())
    }

    fn cipher(&self) -> Option<LessSafeKey> {
        let extracted = Salt::new(HKDF_SHA256, b"portcullis recovery key").extract(&self.0);
        let purpose = [&b"installation"[..]];
        Some(LessSafeKey::new(extracted.expand(&purpose, &AES_256_GCM).ok()?.into()))
    }

    /// Derives a key from a random secret. It reveals nothing about that secret.
    pub fn from_secret(secret: &[u8], purpose: &str) -> Self {
        let digest = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, secret), purpose.as_bytes());
        Self(std::array::from_fn(|index| digest.as_ref()[index]))
    }

    /// Derives the key that full members keep instead of an installation's first recovery key.
    pub fn member_key(&self) -> Self {
        Self::from_secret(&self.0, "portcullis member key")
    }

    pub(crate) fn digest(&self, purpose: &str) -> hmac::Tag {
        hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &self.0), purpose.as_bytes())
    }

    fn with_checksum(&self) -> Vec<u8> {
        [&self.0[..], &digest(&SHA256, &self.0).as_ref()[..CHECKSUM_BYTES]].concat()
    }
}

impl fmt::Display for RecoveryKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, byte) in self.with_checksum().into_iter().enumerate() {
            let separator = if index > 0 && index % 2 == 0 { "-" } else { "" };
            write!(f, "{separator}{byte:02X}")?;
        }
        Ok(())
    }
}

impl fmt::Debug for RecoveryKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("RecoveryKey")
    }
}

impl FromStr for RecoveryKey {
    type Err = &'static str;

    /// Ignores case, spaces and punctuation, because word processors change hyphens into dashes.
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let characters = text.chars().filter(|c| c.is_alphanumeric());
        let digits: Option<Vec<u32>> = characters.map(|c| c.to_digit(16)).collect();
        let digits = digits.filter(|digits| digits.len() == DIGITS);
        let digits = digits.ok_or("a recovery key has 11 groups of four characters from 0-9 and A-F")?;
        let bytes = Vec::from_iter(digits.chunks(2).map(|pair| (pair[0] * 16 + pair[1]) as u8));
        let key = Self(std::array::from_fn(|index| bytes[index]));
        match key.with_checksum() == bytes {
            true => Ok(key),
            false => Err("the recovery key has a typing error; compare it with your copy"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_same_key_and_context_decrypt_a_secret() {
        let key = RecoveryKey::generate();
        let mut encrypted = key.encrypt(b"secret", b"settings").unwrap();
        assert_eq!(key.decrypt(&encrypted, b"settings").unwrap(), b"secret");
        assert_ne!(key.encrypt(b"secret", b"settings").unwrap(), encrypted);
        assert_eq!(key.decrypt(&encrypted, b"other settings"), None);
        assert_eq!(RecoveryKey::generate().decrypt(&encrypted, b"settings"), None);
        assert_eq!(key.decrypt(&encrypted[..5], b"settings"), None);
        encrypted[NONCE_LEN] ^= 1;
        assert_eq!(key.decrypt(&encrypted, b"settings"), None);
    }

    #[test]
    fn a_retyped_key_is_accepted_and_a_mistyped_one_is_refused() {
        let text = RecoveryKey([7; KEY_BYTES]).to_string();
        for retyped in [
            text.to_lowercase(),
            text.replace('-', " \u{2013} "),
            format!("\"{}\"\r\n", text.replace('-', "")),
        ] {
            assert_eq!(retyped.parse::<RecoveryKey>().unwrap().to_string(), text);
        }
        let error = |text: &str| text.parse::<RecoveryKey>().unwrap_err();
        assert!(error(&text.replacen('7', "1", 1)).contains("typing error"));
        assert!(error(&text[1..]).contains("11 groups"));
        assert!(error(&text.replacen('0', "O", 1)).contains("11 groups"));
    }
}
