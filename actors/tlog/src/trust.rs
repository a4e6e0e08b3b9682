//! Whose signatures make a checkpoint trusted.

use crate::checkpoint::SignedCheckpoint;
use crate::error::Error;
use crate::key::VerifierKey;
use crate::rotation::KeyChain;

/// The keys that a verifier obtained independently of what it verifies.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Trust {
    /// Keys of the log. One of them, or a successor, must have signed.
    pub keys: Vec<VerifierKey>,
    /// Keys of witnesses.
    pub witnesses: Vec<VerifierKey>,
    /// How many of them must have cosigned; all by default.
    pub quorum: Option<usize>,
}

/// Who vouches for a checkpoint.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Verified {
    /// The log's key that signed.
    pub key: VerifierKey,
    /// The trusted witnesses that cosigned, with the time in Unix seconds.
    pub cosignatures: Vec<(VerifierKey, u64)>,
}

impl Trust {
    /// Checks the signatures of a checkpoint. Those of unknown keys are ignored.
    ///
    /// # Errors
    /// No trusted key of that origin has signed (always so without keys), a signature is invalid, or cosignatures are missing.
    pub fn verify(&self, signed: &SignedCheckpoint, chain: &KeyChain) -> Result<Verified, Error> {
        let key = self.signer(signed, chain)?;
        let (mut cosignatures, mut missing) = (Vec::<(VerifierKey, u64)>::new(), Vec::new());
        for witness in &self.witnesses {
            // A key that is listed twice is one witness.
            if cosignatures.iter().any(|(seen, _)| seen.public() == witness.public()) {
                continue;
            }
            match signed.note().cosigned_at(witness)? {
                Some(time) => cosignatures.push((witness.clone(), time)),
                None => missing.push(witness.name()),
            }
        }
        let found = cosignatures.len();
        let required = self.quorum.unwrap_or(found + missing.len());
        if found < required {
            return Err(Error::TooFewCosignatures {
                found,
                required,
                missing: missing.join(", "),
            });
        }
        Ok(Verified { key, cosignatures })
    }

    fn signer(&self, signed: &SignedCheckpoint, chain: &KeyChain) -> Result<VerifierKey, Error> {
        let origin = &signed.checkpoint().origin;
        for trusted in &self.keys {
            for key in chain.follow(trusted)? {
                if key.name() == origin && signed.note().is_signed_by(&key)? {
                    return Ok(key);
                }
            }
        }
        Err(Error::UntrustedKey { origin: origin.clone() })
    }
}
