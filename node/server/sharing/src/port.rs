//! The querying port's side of the protocol: verifies editions, blinds identifiers and finds the hits.

use ed25519_dalek::{Signature, VerifyingKey};
use rand_core_06::{CryptoRng, OsRng, RngCore};
use voprf::{EvaluationElement, Group, Proof, VoprfClient};

use crate::{BATCH_MAX, ELEMENT_BYTES, Error, Suite, TAG_BYTES, Tag, parse_elements, signed_message, tag_of};

/// A published version of a list, whose signature was verified against the owner's pinned public key.
pub struct VerifiedEdition {
    /// The serialized form of `key`.
    public: [u8; 32],
    /// The OPRF public key.
    key: <Suite as Group>::Elem,
    /// Sorted in ascending order.
    tags: Vec<Tag>,
}

/// Blinded identifiers, and the state needed to unblind the response. Each query uses fresh blinds, so the owner cannot
/// link queries.
pub struct Query {
    identifiers: Vec<Vec<u8>>,
    clients: Vec<VoprfClient<Suite>>,
    blinded: Vec<u8>,
}

impl VerifiedEdition {
    /// Checks the fields of an [`Edition`](crate::Edition).
    ///
    /// # Errors
    /// Fails with [`Error::Signature`] if `pinned_key` did not sign the edition, or with [`Error::Malformed`] if a
    /// field is invalid.
    pub fn new(pinned_key: &[u8; 32], public: &[u8], tags: &[u8], signature: &[u8]) -> Result<Self, Error> {
        let public: [u8; 32] = public.try_into().map_err(|_| Error::Malformed("edition"))?;
        let signature = Signature::from_slice(signature).map_err(|_| Error::Malformed("signature"))?;
        VerifyingKey::from_bytes(pinned_key)
            .and_then(|pinned_key| pinned_key.verify_strict(&signed_message(&public, tags), &signature))
            .map_err(|_| Error::Signature)?;
        let key = Suite::deserialize_elem(&public).map_err(|_| Error::Malformed("edition"))?;
        match tags.as_chunks::<TAG_BYTES>() {
            (tags, []) if !tags.is_empty() && tags.is_sorted() => Ok(Self {
                public,
                key,
                tags: tags.to_vec(),
            }),
            _ => Err(Error::Malformed("tags")),
        }
    }

    /// Returns the OPRF public key, which identifies the edition.
    pub fn public_key(&self) -> [u8; 32] {
        self.public
    }
}

impl Query {
    /// Blinds normalised identifiers.
    ///
    /// # Errors
    /// Fails with [`Error::BatchSize`] if the batch is empty or too large, or with [`Error::Identifier`] if an
    /// identifier's length is invalid.
    pub fn new(identifiers: &[impl AsRef<[u8]>]) -> Result<Self, Error> {
        Self::with_rng(identifiers, &mut OsRng)
    }

    pub(crate) fn with_rng(
        identifiers: &[impl AsRef<[u8]>],
        rng: &mut (impl RngCore + CryptoRng),
    ) -> Result<Self, Error> {
        if !(1..=BATCH_MAX).contains(&identifiers.len()) {
            return Err(Error::BatchSize);
        }
        let identifiers: Vec<Vec<u8>> = identifiers.iter().map(|id| id.as_ref().to_vec()).collect();
        let (mut clients, mut blinded) = (Vec::new(), Vec::new());
        for identifier in &identifiers {
            let result = VoprfClient::<Suite>::blind(identifier, rng).map_err(|_| Error::Identifier)?;
            blinded.extend(result.message.serialize());
            clients.push(result.state);
        }
        Ok(Self {
            identifiers,
            clients,
            blinded,
        })
    }

    /// Returns the blinded elements to send to the owner.
    pub fn blinded(&self) -> &[u8] {
        &self.blinded
    }

    /// Verifies the response, and returns whether each identifier is listed.
    ///
    /// # Errors
    /// Fails with [`Error::Proof`] or [`Error::Malformed`] if the response is invalid. There are no partial results.
    pub fn finish(&self, edition: &VerifiedEdition, evaluated: &[u8], proof: &[u8]) -> Result<Vec<bool>, Error> {
        let outputs = self.outputs(edition.key, evaluated, proof)?;
        let is_listed = |output: &Vec<u8>| edition.tags.binary_search(&tag_of(output)).is_ok();
        Ok(outputs.iter().map(is_listed).collect())
    }

    pub(crate) fn outputs(
        &self,
        key: <Suite as Group>::Elem,
        evaluated: &[u8],
        proof: &[u8],
    ) -> Result<Vec<Vec<u8>>, Error> {
        if evaluated.len() != self.blinded.len() {
            return Err(Error::Malformed("evaluated"));
        }
        let evaluated = parse_elements("evaluated", evaluated, EvaluationElement::<Suite>::deserialize)?;
        let proof = Proof::<Suite>::deserialize(proof)
            .ok()
            .filter(|_| proof.len() == 2 * ELEMENT_BYTES)
            .ok_or(Error::Malformed("proof"))?;
        let outputs = VoprfClient::batch_finalize(&self.identifiers, &self.clients, &evaluated, &proof, key);
        let outputs = outputs.map_err(|_| Error::Proof)?;
        outputs
            .map(|output| output.map(|output| output.to_vec()).map_err(|_| Error::Identifier))
            .collect()
    }
}
