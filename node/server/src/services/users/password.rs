//! Password rules (NIST SP 800-63B, 3.1.1.2) and Argon2id hashes.

use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use argon2::{Algorithm, Argon2, Params, Version};
use aws_lc_rs::constant_time::verify_slices_are_equal;
use portcullis_consensus::Blocking;
use portcullis_personal::to_nfc;
use portcullis_wire::status;
use serde::{Deserialize, Serialize};
use tokio::sync::Semaphore;
use tonic::{Code, Status};

/// The minimum for a password that is one of two factors.
const CHARACTERS_MIN: usize = 8;
const CHARACTERS_MAX: usize = 256;
/// The cost that OWASP's Password Storage Cheat Sheet recommends.
const MEMORY_KIB: u32 = 19 * 1024;
const PASSES: u32 = 2;
/// Bounds the memory and CPU that logins can take away from container screening.
const CONCURRENT_HASHES: usize = 2;
const QUEUE_TIMEOUT: Duration = Duration::from_secs(3);

/// A password is rejected if it is one of these words, even when the word is repeated or surrounded by digits and
/// punctuation.
const COMMON_WORDS: &str = "password passwort passw0rd p@ssw0rd p@ssword kennwort geheim secret welcome willkommen letmein changeme \
    iloveyou sunshine princess football fussball baseball superman starwars whatever trustno dragon monkey master computer internet \
    hello hallo test admin administrator qwerty qwertz abc abcd asdf summer sommer winter portcullis customs zoll zollamt officer \
    container scanner terminal hafen";
/// Any substring of these sequences is rejected.
const SEQUENCES: &str = "012345678901234567890 09876543210 abcdefghijklmnopqrstuvwxyz qwertyuiopasdfghjklzxcvbnm \
    qwertzuiopasdfghjklyxcvbnm 1q2w3e4r5t6y 1qaz2wsx3edc q1w2e3r4t5y6";

/// Refuses a new password that is too short, too long or easily guessed.
pub(super) fn check_strength(password: &str, user: &str) -> Result<(), Status> {
    let lower = to_nfc(password).to_lowercase();
    let stem = lower.trim_matches(|c: char| !c.is_alphabetic());
    let is_repetition_of = |word: &str| {
        [stem, lower.as_str()]
            .iter()
            .any(|text| !text.is_empty() && text.trim_start_matches(word).is_empty())
    };
    let detail = if !(CHARACTERS_MIN..=CHARACTERS_MAX).contains(&lower.chars().count()) {
        format!("a password needs {CHARACTERS_MIN} to {CHARACTERS_MAX} characters")
    } else if BTreeSet::from_iter(lower.chars()).len() <= 4
        || SEQUENCES.contains(lower.as_str())
        || is_repetition_of(&user.to_lowercase())
        || COMMON_WORDS.split(' ').any(is_repetition_of)
    {
        "this password is easy to guess; choose another, such as three unrelated words".to_owned()
    } else {
        return Ok(());
    };
    Err(status::denied(Code::InvalidArgument, "WEAK_PASSWORD", &detail))
}

/// An Argon2id hash with its cost parameters, so that a later release can raise them.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(super) struct PasswordHash {
    memory_kib: u32,
    passes: u32,
    salt: [u8; 16],
    hash: [u8; 32],
}

impl PasswordHash {
    /// Matches no password, and takes as long to check as a real one.
    pub(super) fn random() -> Self {
        Self {
            memory_kib: MEMORY_KIB,
            passes: PASSES,
            salt: rand::random(),
            hash: rand::random(),
        }
    }

    fn derive(&self, password: &str) -> Result<[u8; 32], argon2::Error> {
        let params = Params::new(self.memory_kib, self.passes, 1, None)?;
        let mut hash = [0_u8; 32];
        Argon2::new(Algorithm::Argon2id, Version::V0x13, params).hash_password_into(
            password.as_bytes(),
            &self.salt,
            &mut hash,
        )?;
        Ok(hash)
    }
}

/// Hashes passwords on blocking threads, a few at a time.
pub(super) struct PasswordHasher(Arc<Semaphore>);

impl PasswordHasher {
    pub(super) fn new() -> Self {
        Self(Arc::new(Semaphore::new(CONCURRENT_HASHES)))
    }

    pub(super) async fn hash(&self, password: &str) -> Result<PasswordHash, Status> {
        let salted = PasswordHash::random();
        let hash = self.derive(salted, password).await?;
        Ok(PasswordHash { hash, ..salted })
    }

    pub(super) async fn verify(&self, stored: PasswordHash, password: &str) -> Result<bool, Status> {
        let hash = self.derive(stored, password).await?;
        Ok(verify_slices_are_equal(&hash, &stored.hash).is_ok())
    }

    async fn derive(&self, parameters: PasswordHash, password: &str) -> Result<[u8; 32], Status> {
        let Ok(Ok(permit)) = tokio::time::timeout(QUEUE_TIMEOUT, Arc::clone(&self.0).acquire_owned()).await else {
            return Err(status::not_applied(
                "OVERLOADED",
                "too many logins at once; try again",
                QUEUE_TIMEOUT,
            ));
        };
        let password = to_nfc(password);
        let derived = Blocking::Threads.run(move || {
            // The thread holds the permit, because it outlives a cancelled call.
            let _permit = permit;
            parameters
                .derive(&password)
                .map_err(|error| io::Error::other(error.to_string()))
        });
        derived
            .await
            .map_err(|error| status::internal(&format!("cannot hash the password: {error}")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn guessable_passwords_are_refused_without_composition_rules() {
        for weak in [
            "",
            "kq7-x",
            "Password123!",
            "123456789",
            "abababab",
            "Ana.Berg2026",
            "qwertzuiop",
        ] {
            assert!(check_strength(weak, "ana.berg").is_err(), "{weak}");
        }
        assert!(check_strength(&"crane ".repeat(50), "ana").is_err());
        for good in ["gulls over the quay", "840271956302", "港口的起重机很高大"] {
            assert!(check_strength(good, "ana").is_ok(), "{good}");
        }
    }

    #[tokio::test]
    async fn hashes_are_salted_and_match_either_unicode_form() {
        let hasher = PasswordHasher::new();
        let stored = hasher.hash("m\u{f6}wen am kai").await.unwrap();
        assert!(hasher.verify(stored, "mo\u{308}wen am kai").await.unwrap());
        assert!(!hasher.verify(stored, "mowen am kai").await.unwrap());
        assert_ne!(stored.hash, hasher.hash("m\u{f6}wen am kai").await.unwrap().hash);
    }

    #[tokio::test(start_paused = true)]
    async fn a_busy_hasher_refuses_further_work() {
        let hasher = PasswordHasher::new();
        let _busy = hasher.0.acquire_many(CONCURRENT_HASHES as u32).await.unwrap();
        let refused = hasher.verify(PasswordHash::random(), "any").await.unwrap_err();
        assert!(refused.message().contains("too many logins"));
    }
}
