//! Former names, kept for compatibility with earlier releases. Do not use them in new code.

use crate::tile::{Tile, Tiler};
use crate::{Error, KeyChain, Signature, SignedCheckpoint, VerifierKey};

#[doc(hidden)]
pub use crate::{TrustedKeys as Trust, VerifiedSigners as Verified};

#[doc(hidden)]
impl SignedCheckpoint {
    pub fn add(&mut self, signature: Signature) {
        self.add_cosignature(signature)
    }
}

#[doc(hidden)]
impl VerifierKey {
    pub fn public(&self) -> [u8; 32] {
        self.public_key()
    }
}

#[doc(hidden)]
impl Signature {
    pub fn names(&self, key: &VerifierKey) -> bool {
        self.matches_key(key)
    }
}

#[doc(hidden)]
impl KeyChain {
    pub fn follow(&self, trusted: &VerifierKey) -> Result<Vec<VerifierKey>, Error> {
        self.keys_trusted_from(trusted)
    }
}

#[doc(hidden)]
impl Tile {
    pub fn partial(size: u64) -> Vec<Self> {
        Self::partial_tiles(size)
    }
}

#[doc(hidden)]
impl Tiler {
    pub fn partial(&self) -> Vec<(Tile, Vec<u8>)> {
        self.partial_tiles()
    }
}
