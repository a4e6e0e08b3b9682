//! Records: salted content, identified by its cryptographic commitment, the SHA-256 of the salt and the content.
//! Original documents have no salt.

use std::fmt;

use portcullis_domain::codec::{self, Canonical as _};
use portcullis_domain::id::Digest;
use portcullis_domain::manifest::{PartyDetails, PartyRole};

use crate::error::Error;

/// Length of the random salt that precedes the content. Without a salt, guessed names could be checked against a
/// commitment.
pub const SALT_BYTES: usize = 16;
/// Maximum size of a record's content, in bytes.
pub const CONTENT_MAX: usize = 128 << 20;

/// The type of a record's content.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// The name, and optionally the address and country, of a party that is named in a declaration or picks up the
    /// container. See [`PartyDetails`].
    Party(PartyRole),
    /// A watch-list hit.
    Hit,
    /// Free text, such as an officer's note.
    Note,
    /// A photo of an examination.
    Photo,
    /// A watch-list file.
    WatchList,
    /// An original document. It is unsalted, because its ID is its SHA-256, which the log already contains.
    Document,
    /// The names in a document, used to find the document for erasure.
    DocumentNames,
    /// The secret key used to select containers at random.
    DrawKey,
    /// The secret of a webhook.
    WebhookSecret,
    /// The secret key that signs checkpoints of the log.
    LogKey,
    /// The secret of a shared watch list.
    ShareKey,
    /// The password hash, TOTP key and recovery code hashes of a local account, or the e-mail settings.
    Credential,
}

const KIND_CODES: [(u8, Kind); 26] = [
    (1, Kind::Hit),
    (2, Kind::Note),
    (3, Kind::Photo),
    (4, Kind::WatchList),
    (5, Kind::DrawKey),
    (7, Kind::WebhookSecret),
    (9, Kind::ShareKey),
    (12, Kind::LogKey),
    (13, Kind::Credential),
    (14, Kind::Document),
    (15, Kind::DocumentNames),
    (17, Kind::Party(PartyRole::Importer)),
    (18, Kind::Party(PartyRole::Exporter)),
    (19, Kind::Party(PartyRole::Declarant)),
    (20, Kind::Party(PartyRole::Agent)),
    (21, Kind::Party(PartyRole::Carrier)),
    (22, Kind::Party(PartyRole::Consignor)),
    (23, Kind::Party(PartyRole::Consignee)),
    (24, Kind::Party(PartyRole::Notify)),
    (25, Kind::Party(PartyRole::Manufacturer)),
    (26, Kind::Party(PartyRole::Buyer)),
    (27, Kind::Party(PartyRole::Seller)),
    (28, Kind::Party(PartyRole::Other)),
    (29, Kind::Party(PartyRole::Haulier)),
    (30, Kind::Party(PartyRole::Driver)),
    (31, Kind::Party(PartyRole::Vehicle)),
];

impl Kind {
    /// Returns the numeric code used on disk and between nodes. Party codes are above 16.
    pub fn code(self) -> u8 {
        KIND_CODES
            .iter()
            .find(|(_, kind)| *kind == self)
            .map_or(0, |(code, _)| *code)
    }

    fn salt_bytes(self) -> usize {
        if self == Self::Document { 0 } else { SALT_BYTES }
    }

    /// Returns the kind with the given numeric code.
    pub fn from_code(code: u8) -> Option<Self> {
        KIND_CODES
            .iter()
            .find(|(known, _)| *known == code)
            .map(|(_, kind)| *kind)
    }
}

/// The result of a record lookup.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Lookup<T = Vec<u8>> {
    /// The record is stored.
    Found(T),
    /// The record was erased, on request or at the end of its retention period.
    Erased,
    /// The record is not available.
    Missing,
}

impl<T> Lookup<T> {
    /// Applies `convert` to a `Found` value.
    pub fn map<U>(self, convert: impl FnOnce(T) -> U) -> Lookup<U> {
        match self {
            Self::Found(found) => Lookup::Found(convert(found)),
            Self::Erased => Lookup::Erased,
            Self::Missing => Lookup::Missing,
        }
    }

    /// Returns the value if it was found.
    pub fn found(self) -> Option<T> {
        match self {
            Self::Found(found) => Some(found),
            Self::Erased | Self::Missing => None,
        }
    }
}

/// A record whose bytes match its commitment.
#[derive(Clone, PartialEq, Eq)]
pub struct Record {
    id: Digest,
    kind: Kind,
    /// The salt, then the payload.
    bytes: Vec<u8>,
}

/// Omits the content, so that personal data cannot leak into logs.
impl fmt::Debug for Record {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Record({:?}, {})", self.kind, self.id)
    }
}

impl Record {
    /// Creates a record. Use [`Self::hit`] for watch-list hits.
    pub fn new(kind: Kind, salt: [u8; SALT_BYTES], content: &[u8]) -> Self {
        let bytes = [&salt, content].concat();
        let id = Digest::of(&bytes);
        Self { id, kind, bytes }
    }

    /// Creates the record of an original document.
    pub fn document(bytes: Vec<u8>) -> Self {
        let (id, kind) = (Digest::of(&bytes), Kind::Document);
        Self { id, kind, bytes }
    }

    /// Creates the record of a match between the party or container `name` and the watch-list entry `entry`. The
    /// commitment covers `name`, `entry` and `content`.
    pub fn hit(salt: [u8; SALT_BYTES], name: &str, entry: &str, content: &[u8]) -> Self {
        let mut payload = Vec::new();
        name.to_owned().put(&mut payload);
        entry.to_owned().put(&mut payload);
        payload.extend_from_slice(content);
        Self::new(Kind::Hit, salt, &payload)
    }

    /// Verifies a record read from disk or received from another node.
    ///
    /// # Errors
    /// Fails with [`Error::Mismatch`] if the record is malformed or `id` is not the commitment to `bytes`.
    pub fn verified(id: Digest, kind: u8, bytes: Vec<u8>) -> Result<Self, Error> {
        let kind = Kind::from_code(kind).filter(|kind| bytes.len() >= kind.salt_bytes() && Digest::of(&bytes) == id);
        kind.map(|kind| Self { id, kind, bytes }).ok_or(Error::Mismatch(id))
    }

    /// The commitment: SHA-256 of [`Self::bytes`].
    pub fn id(&self) -> Digest {
        self.id
    }

    /// Returns the record's kind.
    pub fn kind(&self) -> Kind {
        self.kind
    }

    /// The salt, then the payload.
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// Returns the content passed to the constructor.
    pub fn content(&self) -> &[u8] {
        self.hit_parts()
            .map_or(&self.bytes[self.kind.salt_bytes()..], |(_, _, content)| content)
    }

    /// Consumes the record and returns its [`Self::content`] without allocating.
    pub fn into_content(mut self) -> Vec<u8> {
        let header = self.bytes.len() - self.content().len();
        self.bytes.drain(..header);
        self.bytes
    }

    /// Returns the party or container name of a party record or a hit.
    pub fn subject(&self) -> Option<String> {
        match self.kind {
            Kind::Party(_) => Some(
                PartyDetails::parse(&String::from_utf8_lossy(self.content()))
                    .name
                    .to_owned(),
            ),
            _ => self.hit_parts().map(|(name, _, _)| name),
        }
    }

    /// The list entry of a hit.
    pub fn list_entry(&self) -> Option<String> {
        self.hit_parts().map(|(_, entry, _)| entry)
    }

    fn hit_parts(&self) -> Option<(String, String, &[u8])> {
        if self.kind != Kind::Hit {
            return None;
        }
        let mut reader = codec::Reader::new(&self.bytes[SALT_BYTES..]);
        let (name, entry) = (String::take(&mut reader).ok()?, String::take(&mut reader).ok()?);
        Some((name, entry, &self.bytes[self.bytes.len() - reader.remaining()..]))
    }
}
