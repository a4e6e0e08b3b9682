//! Verifies checkpoint signatures against trusted log and witness keys.

use crate::checkpoint::SignedCheckpoint;
use crate::error::Error;
use crate::key::VerifierKey;
use crate::rotation::KeyChain;

/// A verifier's trusted keys, obtained independently of the data being verified.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct TrustedKeys {
    /// The trusted log keys. A checkpoint must be signed by one of them, or by a successor.
    pub keys: Vec<VerifierKey>,
    /// The trusted witness keys.
    pub witnesses: Vec<VerifierKey>,
    /// The number of witnesses that must have cosigned. Defaults to all.
    pub quorum: Option<usize>,
}

/// The verified signers of a checkpoint.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VerifiedSigners {
    /// The log key that signed the checkpoint.
    pub key: VerifierKey,
    /// The trusted witnesses that cosigned, with the time in Unix seconds.
    pub cosignatures: Vec<(VerifierKey, u64)>,
}

impl TrustedKeys {
    /// Verifies the signatures of a checkpoint. Signatures from unknown keys are ignored.
    ///
    /// # Errors
    /// Fails if no trusted key for the checkpoint's origin has signed it, a signature is invalid, or there are too few
    /// cosignatures. Always fails if `keys` is empty.
    pub fn verify(&self, signed: &SignedCheckpoint, chain: &KeyChain) -> Result<VerifiedSigners, Error> {
        let key = self.find_trusted_signer(signed, chain)?;
        let (mut cosignatures, mut missing) = (Vec::<(VerifierKey, u64)>::new(), Vec::new());
        for witness in &self.witnesses {
            // Count a duplicated witness key only once.
            if cosignatures
                .iter()
                .any(|(seen, _)| seen.public_key() == witness.public_key())
            {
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
        Ok(VerifiedSigners { key, cosignatures })
    }

    fn find_trusted_signer(&self, signed: &SignedCheckpoint, chain: &KeyChain) -> Result<VerifierKey, Error> {
        let origin = &signed.checkpoint().origin;
        for trusted in &self.keys {
            for key in chain.keys_trusted_from(trusted)? {
                if key.name() == origin && signed.note().is_signed_by(&key)? {
                    return Ok(key);
                }
            }
        }
        Err(Error::UntrustedKey { origin: origin.clone() })
    }
}
