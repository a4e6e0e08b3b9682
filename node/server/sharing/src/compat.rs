//! Former names, kept for compatibility with earlier releases. Do not use them in new code.

use crate::{EditionKey, Error, Secret, VerifiedEdition};

#[doc(hidden)]
impl Secret {
    pub fn public(&self) -> [u8; 32] {
        self.public_key()
    }
}

#[doc(hidden)]
impl EditionKey {
    pub fn public(&self) -> [u8; 32] {
        self.public_key()
    }
    pub fn count(blinded: &[u8]) -> Result<u32, Error> {
        Self::count_identifiers(blinded)
    }
}

#[doc(hidden)]
impl VerifiedEdition {
    pub fn public(&self) -> [u8; 32] {
        self.public_key()
    }
}
