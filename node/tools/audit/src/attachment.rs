//! Attachments of an audit pack: the files that log entries reference by digest.

use portcullis_domain::event::Event;
use portcullis_domain::id::Digest;
use portcullis_wire::photo::photo_format;
use serde::Serialize;

use crate::layout::PackManifest;

/// All values that [`extension`] can return.
pub(crate) const EXTENSIONS: [&str; 5] = ["bin", "txt", "jpg", "png", "webp"];
pub(crate) const SALT_BYTES: usize = 16;
pub(crate) const SALT_EXTENSION: &str = "salt";
pub(crate) const OMITTED_EXTENSION: &str = "omitted";

/// The kind of content in an attachment.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum AttachmentKind {
    /// An original declaration or manifest.
    Documents,
    /// The signed readings of one device in one pass.
    Readings,
    /// A trained model.
    Models,
    /// A name, note, reason, photo or watch-list hit. Its digest is salted.
    Personal,
}

impl AttachmentKind {
    /// All kinds.
    pub const ALL: [Self; 4] = [Self::Documents, Self::Readings, Self::Models, Self::Personal];

    /// Returns the pack directory for this kind.
    pub fn directory(self) -> &'static str {
        match self {
            Self::Documents => "documents",
            Self::Readings => "readings",
            Self::Models => "models",
            Self::Personal => "personal",
        }
    }

    /// Returns a human-readable plural name.
    pub fn describe(self) -> &'static str {
        match self {
            Self::Documents => "original documents",
            Self::Readings => "sets of raw readings",
            Self::Models => "models",
            Self::Personal => "names, notes, photos or hits",
        }
    }

    /// Returns whether a pack with this manifest should contain files of this kind.
    pub fn is_included_in(self, manifest: &PackManifest) -> bool {
        match self {
            Self::Documents | Self::Personal => manifest.personal_data,
            Self::Readings => manifest.readings,
            Self::Models => true,
        }
    }
}

/// The reason why an attachment is missing from a pack.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum OmissionReason {
    /// The export excluded all files of this kind.
    LeftOut,
    /// Personal data was erased.
    Erased,
    /// No node stores the file.
    Unavailable,
    /// The file was deleted under the retention rules.
    Deleted,
    /// The file was withheld because it mentions containers outside the case.
    Shared,
}

impl OmissionReason {
    const ALL: [Self; 5] = [
        Self::LeftOut,
        Self::Erased,
        Self::Unavailable,
        Self::Deleted,
        Self::Shared,
    ];

    /// Returns the text that is written to the `.omitted` file.
    pub fn describe(self) -> &'static str {
        match self {
            Self::LeftOut => "left out of this export",
            Self::Erased => "erased on request or after the retention period",
            Self::Unavailable => "not stored in the cluster",
            Self::Deleted => "deleted under the retention rules",
            Self::Shared => "withheld for naming other containers",
        }
    }

    pub(crate) fn parse(text: &[u8]) -> Option<Self> {
        let mut all = Self::ALL.into_iter();
        all.find(|omission| omission.describe().as_bytes() == text.trim_ascii())
    }
}

/// A file referenced by a log entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Attachment {
    /// The kind of content.
    pub kind: AttachmentKind,
    /// The SHA-256 of the file. For [`AttachmentKind::Personal`], the SHA-256 of the salt followed by the file.
    pub digest: Digest,
}

impl Attachment {
    /// Returns the attachments that `event` references, without duplicates.
    pub fn referenced_by(event: &Event) -> Vec<Self> {
        let mut attachments = Vec::new();
        let mut add = |kind, digest| attachments.push(Self { kind, digest });
        if let Some(policy) = event.policy() {
            let models = policy.manifest_models.iter().map(|entry| entry.model);
            models
                .chain(policy.image_model)
                .for_each(|model| add(AttachmentKind::Models, model));
        }
        let manifest = match event {
            Event::Announced { announcement, .. } => Some(&announcement.manifest),
            Event::Amended { declaration, .. } => declaration.as_ref(),
            Event::Reported { report, .. } => Some(&report.content),
            _ => None,
        };
        if let Some(document) = manifest.and_then(|manifest| manifest.document.as_ref()) {
            add(AttachmentKind::Documents, document.digest);
        }
        for digest in event.readings() {
            add(AttachmentKind::Readings, digest);
        }
        for record in event.reason_records() {
            add(AttachmentKind::Personal, record);
        }
        match event {
            Event::DocumentStored(document) => add(AttachmentKind::Documents, document.digest),
            Event::Announced { .. }
            | Event::Amended { .. }
            | Event::Selected { .. }
            | Event::HoldPlaced { .. }
            | Event::StopPlaced { .. }
            | Event::Collected { .. }
            | Event::Reported { .. }
            | Event::ExaminationRecorded { .. }
            | Event::PhotoAdded { .. }
            | Event::RecordReceived { .. }
            | Event::ScanRecorded { .. }
            | Event::ImageRead { .. }
            | Event::NoteAdded { .. } => {
                for (_, record) in event.personal_records() {
                    add(AttachmentKind::Personal, record);
                }
            }
            // The personal records of other events are keys, watch lists and notes on rules, which are not attachments.
            _ => {}
        }
        attachments.sort_unstable();
        attachments.dedup();
        attachments
    }

    /// Returns the attachment's path within a pack.
    pub(crate) fn path(self, extension: &str) -> String {
        format!("{}/{}.{extension}", self.kind.directory(), self.digest)
    }
}

/// Returns the digest in the name of an attachment's file.
pub(crate) fn digest_of_file(name: &str) -> Option<Digest> {
    name.split_once('.')?.0.parse().ok()
}

/// Returns a file extension with which a viewer displays `content` rather than executing it.
pub(crate) fn extension(content: &[u8]) -> &'static str {
    let is_text = || !content.contains(&0) && std::str::from_utf8(content).is_ok();
    match photo_format(content) {
        Ok(format) => format.extension,
        Err(_) if is_text() => "txt",
        Err(_) => "bin",
    }
}
