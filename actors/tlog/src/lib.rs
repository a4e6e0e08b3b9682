//! The C2SP formats of a transparency log: signed notes, checkpoints, cosignatures, proofs and tiles.
//!
//! Each text format is read with `FromStr` and written with `Display`. Nothing here does I/O.

mod checkpoint;
mod error;
mod key;
mod note;
pub mod proof;
mod receipt;
pub mod rotation;
#[cfg(test)]
mod tests;
mod text;
pub mod tile;
mod trust;

pub use checkpoint::{Checkpoint, SignedCheckpoint, origin};
pub use error::Error;
pub use key::{KeyKind, VerifierKey};
pub use note::{Note, Signature, Signer};
pub use receipt::{ConsistencyProof, Receipt};
pub use rotation::{Endorsement, KeyChain};
pub use trust::{Trust, Verified};
