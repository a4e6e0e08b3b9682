//! Readings that can be computed from other blobs. Only a recipe, the instructions for computing them, is stored.
//!
//! The recipe is stored, copied and deleted under the digest of the readings, and is opaque to this module. Its
//! checksum only detects corruption: code that computes readings from a recipe must verify their digest.
//!
//! ```text
//! u32 1   u32 length of the body   body: "\0PBLD"  32 bytes digest  recipe   u32 32   SHA-256 of the body
//! ```
//! This is also the encoding of a list with one `SignedReading`, so the API for readings can transfer a recipe to a
//! backup. A recipe cannot be confused with a device's reading, whose body is a protobuf message and therefore never
//! starts with a zero byte.

use bytes::Bytes;
use portcullis_domain::codec::{Canonical as _, Reader, to_bytes};
use portcullis_domain::id::Digest;
use portcullis_domain::reading::SignedReading;

const MAGIC: &[u8] = b"\0PBLD";

/// A blob that holds a recipe instead of the readings themselves. Only clusters at version 6 or later write such blobs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DerivedReadings<'a> {
    /// SHA-256 of the readings.
    pub digest: Digest,
    /// Opaque instructions for computing the readings.
    pub recipe: &'a [u8],
}

impl<'a> DerivedReadings<'a> {
    /// Returns the blob to store under [`Self::digest`].
    pub fn encode(&self) -> Bytes {
        let body = [MAGIC, &self.digest.0, self.recipe].concat();
        let signature = Digest::of(&body).0.to_vec();
        to_bytes(&vec![SignedReading { body, signature }]).into()
    }

    /// Returns `None` for any other kind of blob, and for a damaged one.
    pub fn decode(blob: &'a [u8]) -> Option<Self> {
        let mut reader = Reader::new(blob);
        let count = u32::take(&mut reader).ok()?;
        let mut next_field = || {
            let length = u32::take(&mut reader).ok()?;
            reader.take(length as usize, "derived readings").ok()
        };
        let (body, checksum) = (next_field()?, next_field()?);
        let (digest, recipe) = body.strip_prefix(MAGIC)?.split_first_chunk()?;
        let digest = Digest(*digest);
        (count == 1 && reader.remaining() == 0 && Digest::of(body).0 == checksum).then_some(Self { digest, recipe })
    }
}

/// Returns a blob's storage key: its SHA-256 or, for a recipe, the SHA-256 of the derived readings.
pub fn blob_key(blob: &[u8]) -> Digest {
    DerivedReadings::decode(blob).map_or_else(|| Digest::of(blob), |derived| derived.digest)
}
