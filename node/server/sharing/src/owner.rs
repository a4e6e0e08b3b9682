//! The list owner's side of the protocol: derives keys, signs editions and evaluates queries. An edition is one
//! published version of a list, with a pseudorandom tag in place of each identifier.

use ed25519_dalek::{Signer as _, SigningKey};
use portcullis_domain::id::Digest;
use rand_core_06::{CryptoRng, OsRng, RngCore};
use voprf::{BlindedElement, Group as _, VoprfServer};

use crate::{
    BATCH_MAX, ELEMENT_BYTES, Edition, Error, IDENTIFIERS_MAX, Suite, TAGS_MIN, Tag, parse_elements, signed_message,
    tag_of,
};

/// The random secret from which all keys of a shared list are derived.
pub struct Secret(pub [u8; 32]);

/// The keys of one edition.
pub struct EditionKey {
    pub(crate) oprf: VoprfServer<Suite>,
    signing_key: SigningKey,
    /// Seeds the padding tags, which must be the same on every node and unpredictable to the partner.
    padding_seed: [u8; 32],
}

/// The response to a query.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Evaluation {
    /// The evaluated elements, concatenated.
    pub elements: Vec<u8>,
    /// A batch proof that covers all elements.
    pub proof: Vec<u8>,
}

impl Secret {
    /// Returns the public signing key, which the partner pins.
    pub fn public_key(&self) -> [u8; 32] {
        self.signing_key().verifying_key().to_bytes()
    }

    /// Derives the keys for `list_version` after `rotations` manual key rotations.
    ///
    /// # Panics
    /// Panics if 256 consecutive hashes are the zero scalar (RFC 9497, section 3.2.1).
    pub fn edition_key(&self, list_version: Digest, rotations: u32) -> EditionKey {
        let info = [&list_version.0[..], &rotations.to_be_bytes()].concat();
        EditionKey {
            oprf: VoprfServer::new_from_seed(&self.derive(b"oprf", &[]), &info)
                .expect("key derivation from a seed should succeed"),
            signing_key: self.signing_key(),
            padding_seed: self.derive(b"fill", &info),
        }
    }

    fn signing_key(&self) -> SigningKey {
        SigningKey::from_bytes(&self.derive(b"sign", &[]))
    }

    fn derive(&self, purpose: &[u8; 4], info: &[u8]) -> [u8; 32] {
        Digest::of(&[&self.0[..], purpose, info].concat()).0
    }
}

impl EditionKey {
    /// Returns the OPRF public key, which identifies the edition.
    pub fn public_key(&self) -> [u8; 32] {
        Suite::serialize_elem(self.oprf.get_public_key()).into()
    }

    /// The tag of a listed identifier.
    ///
    /// # Errors
    /// Fails with [`Error::Identifier`] if the identifier's length is invalid.
    pub fn tag(&self, identifier: &[u8]) -> Result<Tag, Error> {
        let output = self.oprf.evaluate(identifier).map_err(|_| Error::Identifier)?;
        Ok(tag_of(&output))
    }

    /// Pads, sorts and signs the tags of a list.
    ///
    /// # Errors
    /// Fails with [`Error::ListSize`] if there are too many distinct tags.
    pub fn publish(&self, mut tags: Vec<Tag>) -> Result<Edition, Error> {
        tags.sort_unstable();
        tags.dedup();
        if tags.len() > IDENTIFIERS_MAX {
            return Err(Error::ListSize);
        }
        let padding_count = tags.len().max(TAGS_MIN).next_power_of_two() - tags.len();
        let padding_tag = |index: u64| tag_of(&Digest::of(&[&self.padding_seed[..], &index.to_be_bytes()].concat()).0);
        tags.extend((0..padding_count as u64).map(padding_tag));
        tags.sort_unstable();
        let (public, tags) = (self.public_key(), tags.into_flattened());
        let signature = self.signing_key.sign(&signed_message(&public, &tags)).to_bytes();
        Ok(Edition {
            public,
            tags,
            signature,
        })
    }

    /// Evaluates concatenated blinded elements.
    ///
    /// # Errors
    /// Fails with [`Error::BatchSize`] if the query is empty or too large, or with [`Error::Malformed`] if an element
    /// is invalid.
    pub fn evaluate(&self, blinded: &[u8]) -> Result<Evaluation, Error> {
        self.evaluate_with_rng(blinded, &mut OsRng)
    }

    pub(crate) fn evaluate_with_rng(
        &self,
        blinded: &[u8],
        rng: &mut (impl RngCore + CryptoRng),
    ) -> Result<Evaluation, Error> {
        let blinded = parse(blinded)?;
        let result = self.oprf.batch_blind_evaluate(rng, &blinded);
        let result = result.map_err(|_| Error::BatchSize)?;
        Ok(Evaluation {
            elements: result.messages.iter().flat_map(|element| element.serialize()).collect(),
            proof: result.proof.serialize().to_vec(),
        })
    }

    /// Validates a query for [`Self::evaluate`] and returns its number of identifiers.
    ///
    /// # Errors
    /// Fails in the same cases as [`Self::evaluate`].
    pub fn count_identifiers(blinded: &[u8]) -> Result<u32, Error> {
        u32::try_from(parse(blinded)?.len()).map_err(|_| Error::BatchSize)
    }
}

fn parse(blinded: &[u8]) -> Result<Vec<BlindedElement<Suite>>, Error> {
    if !(1..=BATCH_MAX * ELEMENT_BYTES).contains(&blinded.len()) {
        return Err(Error::BatchSize);
    }
    parse_elements("blinded", blinded, BlindedElement::<Suite>::deserialize)
}
