//! The encoding of an event as a leaf of the decision log.

use super::Event;
use crate::auth::actor::Actor;
use crate::base::codec::{Canonical, CodecError, Reader, to_bytes};
use crate::base::id::{CommandNo, Timestamp};
use crate::base::version::{Version, unreadable};

/// The version byte that leaves start with.
pub const LEAF_VERSION: u8 = 1;
/// The longest leaf that may be written: the limit of C2SP entry bundles.
pub const LEAF_MAX: usize = 65_535;

/// One leaf of the decision log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Leaf {
    /// The command that made it.
    pub number: CommandNo,
    /// When, on the port's clock, never earlier than the leaf before.
    pub at: Timestamp,
    /// Who.
    pub actor: Actor,
    /// What.
    pub event: Event,
}

impl Canonical for Leaf {
    fn put(&self, out: &mut Vec<u8>) {
        out.push(LEAF_VERSION);
        self.number.put(out);
        self.at.put(out);
        self.actor.put(out);
        self.event.put(out);
    }

    fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
        match u8::take(from)? {
            LEAF_VERSION => {}
            tag => {
                return Err(CodecError::UnknownTag {
                    what: "leaf version",
                    tag,
                });
            }
        }
        let leaf = Self {
            number: Canonical::take(from)?,
            at: Canonical::take(from)?,
            actor: Canonical::take(from)?,
            event: Canonical::take(from)?,
        };
        match leaf.event {
            // What follows in the log came about by rules that this program does not have.
            Event::VersionActivated { version } if version > Version::NEWEST.number() => Err(unreadable(format!(
                "{version} is newer than this program, which knows versions up to {}; install the newest portcullis",
                Version::NEWEST.number()
            ))),
            _ => Ok(leaf),
        }
    }
}

impl Leaf {
    /// The bytes that are hashed and kept.
    pub fn bytes(&self) -> Vec<u8> {
        to_bytes(self)
    }
}
