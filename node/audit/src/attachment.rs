//! The files that log entries name by their digest.

use portcullis_domain::event::Event;
use portcullis_domain::id::Digest;
use portcullis_wire::photo::photo_format;
use serde::Serialize;

use crate::layout::Manifest;

/// Every extension that [`extension`] gives.
pub(crate) const EXTENSIONS: [&str; 5] = ["bin", "txt", "jpg", "png", "webp"];
pub(crate) const SALT: &str = "salt";
pub(crate) const OMITTED: &str = "omitted";

/// What a file holds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Kind {
    /// An original declaration or manifest.
    Documents,
    /// The signed readings of one device in one pass.
    Readings,
    /// A trained model.
    Models,
    /// A name, note, photo or watch-list hit. Its digest is salted.
    Personal,
}

impl Kind {
    /// All kinds.
    pub const ALL: [Self; 4] = [Self::Documents, Self::Readings, Self::Models, Self::Personal];

    /// Its directory in a pack.
    pub fn directory(self) -> &'static str {
        match self {
            Self::Documents => "documents",
            Self::Readings => "readings",
            Self::Models => "models",
            Self::Personal => "personal",
        }
    }

    /// Its name for people, in the plural.
    pub fn describe(self) -> &'static str {
        match self {
            Self::Documents => "original documents",
            Self::Readings => "sets of raw readings",
            Self::Models => "models",
            Self::Personal => "names, notes, photos or hits",
        }
    }

    /// Whether a pack is meant to have files of this kind.
    pub fn is_in(self, manifest: &Manifest) -> bool {
        match self {
            Self::Documents | Self::Personal => manifest.personal_data,
            Self::Readings => manifest.readings,
            Self::Models => true,
        }
    }
}

/// Why a pack lacks a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Omission {
    /// The exporter left out all files of its kind.
    LeftOut,
    /// Personal data was erased.
    Erased,
    /// No node has it.
    Unavailable,
    /// The retention rules deleted it.
    Deleted,
    /// It names other containers than that of the case.
    Shared,
}

impl Omission {
    const ALL: [Self; 5] = [
        Self::LeftOut,
        Self::Erased,
        Self::Unavailable,
        Self::Deleted,
        Self::Shared,
    ];

    /// The content of an `.omitted` file.
    pub fn describe(self) -> &'static str {
        match self {
            Self::LeftOut => "left out of this export",
            Self::Erased => "erased on request or after the retention period",
            Self::Unavailable => "not stored in the cluster",
            Self::Deleted => "deleted under the retention rules",
            Self::Shared => "withheld for naming other containers",
        }
    }

    pub(crate) fn of(text: &[u8]) -> Option<Self> {
        let mut all = Self::ALL.into_iter();
        all.find(|one| one.describe().as_bytes() == text.trim_ascii())
    }
}

/// A file that an entry names.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Attachment {
    /// What it holds.
    pub kind: Kind,
    /// SHA-256 of the file; for [`Kind::Personal`], of the salt and the file.
    pub digest: Digest,
}

impl Attachment {
    /// The files that an event names, each once.
    pub fn of(event: &Event) -> Vec<Self> {
        let mut all = Vec::new();
        let mut add = |kind, digest| all.push(Self { kind, digest });
        if let Some(policy) = event.policy() {
            let models = policy.manifest_models.iter().map(|one| one.model);
            models
                .chain(policy.image_model)
                .for_each(|model| add(Kind::Models, model));
        }
        let manifest = match event {
            Event::Announced { announcement, .. } => Some(&announcement.manifest),
            Event::Amended { declaration, .. } => declaration.as_ref(),
            Event::Reported { report, .. } => Some(&report.content),
            _ => None,
        };
        if let Some(document) = manifest.and_then(|manifest| manifest.document.as_ref()) {
            add(Kind::Documents, document.digest);
        }
        for digest in event.readings() {
            add(Kind::Readings, digest);
        }
        match event {
            Event::DocumentStored(document) => add(Kind::Documents, document.digest),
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
                    add(Kind::Personal, record);
                }
            }
            // The records of other events are keys, watch lists and notes on rules.
            _ => {}
        }
        all.sort_unstable();
        all.dedup();
        all
    }

    /// Its path in a pack.
    pub(crate) fn file(self, extension: &str) -> String {
        format!("{}/{}.{extension}", self.kind.directory(), self.digest)
    }
}

/// An extension under which a viewer opens the content without running it.
pub(crate) fn extension(content: &[u8]) -> &'static str {
    let is_text = || !content.contains(&0) && std::str::from_utf8(content).is_ok();
    match photo_format(content) {
        Ok(format) => format.extension,
        Err(_) if is_text() => "txt",
        Err(_) => "bin",
    }
}
