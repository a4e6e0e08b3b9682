//! Writes and verifies audit packs: exports of the decision log that can be checked without a cluster. An auditor can
//! reproduce each decision from the log alone (invariant P8), and can detect a rewritten log with the public key and
//! one earlier checkpoint (invariant P16). `docs/reference/log.md` describes the format.
//!
//! Start with [`Writer`], which builds a pack, and [`verify`], which checks it: signatures and proofs with
//! `portcullis-tlog`, decisions by replaying them through the ledger, and invariants with the independent checks of
//! `portcullis_ledger::audit`.

mod attachment;
mod case;
mod checker;
mod disclosure;
mod gateways;
mod layout;
mod pack;
mod period;
mod readings;
mod records;
mod report;
#[cfg(test)]
mod tests;
mod verify;
mod writer;

pub use attachment::{Attachment, AttachmentKind, OmissionReason};
pub use case::Case;
pub use disclosure::{ConfigurationSelector, belongs_to_case, mentions_other_container};
pub use layout::{FORMAT, FileError, PackManifest, SUMMARY_FILE, Scope};
pub use pack::{AttachmentContent, Pack};
pub use report::{FileCount, Problem, Report, Tally};
pub use verify::verify;
pub use writer::Writer;
