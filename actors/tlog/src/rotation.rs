//! Key rotation: each key endorses its successor, so that the holder of an old public key can find the current one.
//!
//! An endorsement is a signed note of three lines: [`HEADER`], the old key and the new key. Its second line is not a
//! number, so it cannot be mistaken for a checkpoint. A key chain is a concatenation of endorsements, oldest first.

use std::fmt;
use std::str::FromStr;

use crate::error::Error;
use crate::key::VerifierKey;
use crate::note::{Note, Signature, Signer};

/// The first line of an endorsement.
pub const HEADER: &str = "portcullis/key-rotation/v1";
const LINES: usize = 5;
const ENDORSEMENTS_MAX: usize = 10_000;

/// An old key's statement that a new key succeeds it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Endorsement {
    /// The outgoing key, which signs the endorsement.
    pub old: VerifierKey,
    /// The successor key. Its name differs from the old key's after a cluster restore.
    pub new: VerifierKey,
    /// The signature of the note.
    pub signature: [u8; 64],
}

/// The endorsements of a log, oldest first. The chain need not come from a trusted source.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct KeyChain(pub Vec<Endorsement>);

fn statement(old: &VerifierKey, new: &VerifierKey) -> String {
    format!("{HEADER}\n{old}\n{new}\n")
}

impl Endorsement {
    /// Endorses `new`.
    pub fn sign(signer: &Signer, new: VerifierKey) -> Self {
        let old = signer.verifier();
        let signature = signer.raw(&statement(&old, &new));
        Self { old, new, signature }
    }

    fn note(&self) -> Note {
        Note {
            text: statement(&self.old, &self.new),
            signatures: vec![Signature::by(&self.old, self.signature.to_vec())],
        }
    }

    fn parse(lines: &[&str]) -> Result<Self, Error> {
        let wrong = |why: &str| Error::malformed("key chain", why);
        let [HEADER, old, new, "", signature] = *lines else {
            return Err(wrong("expected the output of `portcullis log key --chain`"));
        };
        let (old, new, signature): (VerifierKey, _, Signature) = (old.parse()?, new.parse()?, signature.parse()?);
        match (signature.names(&old), signature.bytes.try_into()) {
            (true, Ok(signature)) => Ok(Self { old, new, signature }),
            _ => Err(wrong("an endorsement is not signed by its old key")),
        }
    }
}

impl KeyChain {
    /// Returns `trusted` and its successors, oldest first. Trust never extends to earlier keys.
    ///
    /// # Errors
    /// Fails if an endorsement by one of these keys has an invalid signature.
    pub fn follow(&self, trusted: &VerifierKey) -> Result<Vec<VerifierKey>, Error> {
        let mut keys = vec![trusted.clone()];
        for endorsement in &self.0 {
            if keys.last() == Some(&endorsement.old) && endorsement.note().is_signed_by(&endorsement.old)? {
                keys.push(endorsement.new.clone());
            }
        }
        Ok(keys)
    }
}

impl fmt::Display for KeyChain {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|endorsement| endorsement.note().fmt(f))
    }
}

impl FromStr for KeyChain {
    type Err = Error;

    fn from_str(written: &str) -> Result<Self, Error> {
        let lines: Vec<&str> = written.trim().lines().take(LINES * ENDORSEMENTS_MAX + 1).collect();
        if lines.len() > LINES * ENDORSEMENTS_MAX {
            let why = format!("it has more than {ENDORSEMENTS_MAX} endorsements");
            return Err(Error::malformed("key chain", why));
        }
        let endorsements = lines.chunks(LINES).map(Endorsement::parse);
        endorsements.collect::<Result<_, _>>().map(Self)
    }
}
