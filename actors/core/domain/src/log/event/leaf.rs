//! The encoding of an event as an entry of the decision log. Each entry is a leaf of the log's Merkle tree.

use super::Event;
use crate::auth::actor::Actor;
use crate::base::codec::{Canonical, CodecError, Reader, to_bytes};
use crate::base::id::{CommandNo, Timestamp};
use crate::base::version::{Version, version_decode_error};

/// The first byte of a leaf without a salt.
const UNSALTED: u8 = 1;
/// The first byte of a leaf whose salt follows.
const SALTED: u8 = 2;
/// The maximum leaf size in bytes, imposed by the entry bundles of the C2SP transparency log format.
pub const LEAF_MAX: usize = 65_535;

/// One leaf of the decision log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Leaf {
    /// The command that produced this leaf.
    pub number: CommandNo,
    /// The time on the port's clock. Never earlier than the previous leaf's.
    pub at: Timestamp,
    /// The issuer of the command.
    pub actor: Actor,
    /// The event.
    pub event: Event,
    /// Keeps a reader who gets only the leaf's hash from testing guesses at its content.
    pub salt: Option<[u8; 16]>,
}

impl Canonical for Leaf {
    fn put(&self, out: &mut Vec<u8>) {
        match self.salt {
            None => out.push(UNSALTED),
            Some(salt) => {
                out.push(SALTED);
                salt.put(out);
            }
        }
        self.number.put(out);
        self.at.put(out);
        self.actor.put(out);
        self.event.put(out);
    }

    fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
        let salt = take_salt(from)?;
        let leaf = Self {
            number: Canonical::take(from)?,
            at: Canonical::take(from)?,
            actor: Canonical::take(from)?,
            event: Canonical::take(from)?,
            salt,
        };
        match leaf.event {
            // Later entries were produced under rules that this binary does not implement.
            Event::VersionActivated { version } if version > Version::NEWEST.number() => {
                Err(version_decode_error(format!(
                    "{version} is newer than this program, which knows versions up to {}; install the newest portcullis",
                    Version::NEWEST.number()
                )))
            }
            _ => Ok(leaf),
        }
    }
}

fn take_salt(from: &mut Reader<'_>) -> Result<Option<[u8; 16]>, CodecError> {
    match u8::take(from)? {
        UNSALTED => Ok(None),
        SALTED => Canonical::take(from).map(Some),
        tag => Err(CodecError::UnknownTag {
            what: "leaf version",
            tag,
        }),
    }
}

impl Leaf {
    /// Advances to the event of an encoded leaf, and returns the leaf's time.
    pub fn skip_to_event(from: &mut Reader<'_>) -> Result<Timestamp, CodecError> {
        take_salt(from)?;
        CommandNo::skip(from)?;
        let at = Timestamp::take(from)?;
        Actor::skip(from)?;
        Ok(at)
    }

    /// Returns the canonical encoding, which is hashed and stored.
    pub fn bytes(&self) -> Vec<u8> {
        to_bytes(self)
    }
}
