//! File formats that bundle a proof with its checkpoint.

use std::fmt;
use std::str::FromStr;

use portcullis_domain::id::Digest;
use portcullis_domain::merkle::leaf_hash;

use crate::checkpoint::SignedCheckpoint;
use crate::error::Error;
use crate::proof::verify_inclusion;
use crate::text;

/// An offline inclusion proof (c2sp.org/tlog-proof).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Receipt {
    /// Unsigned data. Portcullis puts the leaf here, which the proof then authenticates.
    pub extra: Option<Vec<u8>>,
    /// The entry's position.
    pub index: u64,
    /// The inclusion proof.
    pub proof: Vec<Digest>,
    /// The checkpoint that the proof is verified against.
    pub checkpoint: SignedCheckpoint,
}

/// A consistency proof with the later checkpoint: the body of `add-checkpoint` (c2sp.org/tlog-witness).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConsistencyProof {
    /// The size of the earlier tree.
    pub old: u64,
    /// The proof hashes.
    pub proof: Vec<Digest>,
    /// The checkpoint of the later tree.
    pub checkpoint: SignedCheckpoint,
}

impl Receipt {
    /// The first line of a receipt.
    pub const HEADER: &str = "c2sp.org/tlog-proof@v1";

    /// Checks that `leaf` is in the checkpoint's tree. The checkpoint's signatures are not checked.
    ///
    /// # Errors
    /// Fails with [`Error::NotIncluded`] if the proof is invalid.
    pub fn verify(&self, leaf: &[u8]) -> Result<(), Error> {
        verify_inclusion(leaf_hash(leaf), self.index, &self.proof, self.checkpoint.checkpoint())
    }
}

fn split_off_checkpoint<'a>(format_name: &'static str, input: &'a str) -> Result<(&'a str, SignedCheckpoint), Error> {
    let (head, checkpoint) = input
        .split_once("\n\n")
        .ok_or_else(|| Error::malformed(format_name, "it has no blank line followed by a checkpoint"))?;
    Ok((head, checkpoint.parse()?))
}

impl fmt::Display for Receipt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}", Self::HEADER)?;
        if let Some(extra) = &self.extra {
            writeln!(f, "extra {}", text::encode_base64(extra))?;
        }
        let hashes = text::format_hashes(&self.proof);
        write!(f, "index {}\n{hashes}\n{}", self.index, self.checkpoint)
    }
}

impl FromStr for Receipt {
    type Err = Error;

    fn from_str(input: &str) -> Result<Self, Error> {
        const FORMAT_NAME: &str = "receipt";
        let malformed = |reason: &str| Error::malformed(FORMAT_NAME, reason);
        let (head, checkpoint) = split_off_checkpoint(FORMAT_NAME, input)?;
        let mut lines = head.split('\n').peekable();
        if lines.next() != Some(Self::HEADER) {
            return Err(malformed("the first line is not c2sp.org/tlog-proof@v1"));
        }
        let extra = lines.next_if(|line| line.starts_with("extra "));
        let extra = extra
            .map(|line| text::decode_base64(&line["extra ".len()..]).ok_or_else(|| malformed("`extra` is not base64")));
        let index = lines
            .next()
            .and_then(|line| text::parse_number(line.strip_prefix("index ")?));
        Ok(Self {
            extra: extra.transpose()?,
            index: index.ok_or_else(|| malformed("expected `index` and a number"))?,
            proof: text::parse_hashes(FORMAT_NAME, lines)?,
            checkpoint,
        })
    }
}

impl fmt::Display for ConsistencyProof {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let hashes = text::format_hashes(&self.proof);
        write!(f, "old {}\n{hashes}\n{}", self.old, self.checkpoint)
    }
}

impl FromStr for ConsistencyProof {
    type Err = Error;

    fn from_str(input: &str) -> Result<Self, Error> {
        const FORMAT_NAME: &str = "consistency proof";
        let (head, checkpoint) = split_off_checkpoint(FORMAT_NAME, input)?;
        let mut lines = head.split('\n');
        let old = lines
            .next()
            .and_then(|line| text::parse_number(line.strip_prefix("old ")?));
        Ok(Self {
            old: old.ok_or_else(|| Error::malformed(FORMAT_NAME, "the first line is not `old` and a size"))?,
            proof: text::parse_hashes(FORMAT_NAME, lines)?,
            checkpoint,
        })
    }
}
