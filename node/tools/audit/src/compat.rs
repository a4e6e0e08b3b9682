//! Former names, kept for compatibility with earlier releases. Do not use them in new code.

use std::collections::BTreeSet;

use portcullis_domain::event::{Event, Leaf};
use portcullis_tlog::{ConsistencyProof, Receipt};

use crate::{
    Attachment, AttachmentContent, AttachmentKind, ConfigurationSelector, FileError, Pack, PackManifest, Writer,
};

#[doc(hidden)]
pub use crate::{
    AttachmentContent as Content, AttachmentKind as Kind, ConfigurationSelector as Configuration,
    OmissionReason as Omission, PackManifest as Manifest, SUMMARY_FILE as SUMMARY, belongs_to_case as is_of_case,
    mentions_other_container as names_other_container,
};

#[doc(hidden)]
impl AttachmentKind {
    pub fn is_in(self, manifest: &PackManifest) -> bool {
        self.is_included_in(manifest)
    }
}

#[doc(hidden)]
impl Attachment {
    pub fn of(event: &Event) -> Vec<Self> {
        Self::referenced_by(event)
    }
}

#[doc(hidden)]
impl ConfigurationSelector {
    pub fn offer(&mut self, entry: u64, leaf: &Leaf) {
        self.consider_entry(entry, leaf)
    }
    pub fn entries(self) -> BTreeSet<u64> {
        self.into_selected_entries()
    }
}

#[doc(hidden)]
impl Pack {
    pub fn content(&self, attachment: Attachment) -> Result<AttachmentContent, String> {
        self.read_attachment(attachment)
    }
}

#[doc(hidden)]
impl Writer {
    pub fn entry(&self, leaf: &[u8], receipt: &Receipt) -> Result<(), FileError> {
        self.add_case_entry(leaf, receipt)
    }
    pub fn consistency(&self, proof: &ConsistencyProof) -> Result<(), FileError> {
        self.add_consistency_proof(proof)
    }
    pub fn has(&self, attachment: Attachment) -> bool {
        self.has_attachment(attachment)
    }
}
