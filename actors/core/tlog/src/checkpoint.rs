//! Checkpoints (c2sp.org/tlog-checkpoint): the signed size and root of a log.

use std::fmt;
use std::str::FromStr;

use portcullis_domain::id::{ClusterId, Digest};

use crate::error::Error;
use crate::note::{Note, Signature, Signer};
use crate::text;

/// Returns the origin (unique name) of a cluster's log, which is also the name of its keys. A restored cluster has a
/// new origin.
pub fn origin(cluster: ClusterId) -> String {
    format!("portcullis/{cluster}")
}

/// The state of a log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Checkpoint {
    /// The unique name of the log.
    pub origin: String,
    /// The number of entries.
    pub size: u64,
    /// The Merkle root of the entries.
    pub root: Digest,
}

/// A checkpoint with its signatures. Parsing does not verify them; [`TrustedKeys`](crate::TrustedKeys) does.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SignedCheckpoint {
    checkpoint: Checkpoint,
    note: Note,
}

impl Checkpoint {
    /// Signs the checkpoint.
    pub fn sign(self, signer: &Signer) -> SignedCheckpoint {
        let note = signer.sign(format!(
            "{}\n{}\n{}\n",
            self.origin,
            self.size,
            text::encode_base64(&self.root.0)
        ));
        SignedCheckpoint { checkpoint: self, note }
    }
}

impl SignedCheckpoint {
    /// Returns the checkpoint without its signatures.
    pub fn checkpoint(&self) -> &Checkpoint {
        &self.checkpoint
    }

    /// Returns the underlying signed note.
    pub fn note(&self) -> &Note {
        &self.note
    }

    /// Adds a cosignature.
    pub fn add_cosignature(&mut self, signature: Signature) {
        self.note.signatures.push(signature);
    }
}

impl fmt::Display for SignedCheckpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.note.fmt(f)
    }
}

impl FromStr for SignedCheckpoint {
    type Err = Error;

    fn from_str(input: &str) -> Result<Self, Error> {
        let malformed = |reason: &str| Error::malformed("checkpoint", reason);
        let note: Note = input.parse()?;
        let lines: Vec<&str> = note.text.split_terminator('\n').collect();
        // Further lines are extensions, which are signed and otherwise ignored.
        let [origin, size, root, ..] = lines[..] else {
            return Err(malformed("expected three lines: origin, size and root"));
        };
        if lines.contains(&"") {
            return Err(malformed("it has an empty line before the last one"));
        }
        let checkpoint = Checkpoint {
            origin: origin.to_owned(),
            size: text::parse_number(size).ok_or_else(|| malformed("line 2 is not a size"))?,
            root: text::parse_hash(root).ok_or_else(|| malformed("line 3 is not a hash in base64"))?,
        };
        Ok(Self { checkpoint, note })
    }
}
