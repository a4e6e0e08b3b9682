//! The input and the result of interpreting a record for one container.

use portcullis_detectors::DeclaredContainer;
use portcullis_detectors::radiography::ImageScoring;
use portcullis_domain::evidence::Evidence;
use portcullis_domain::id::Timestamp;
use portcullis_domain::policy::Policy;
use portcullis_domain::reading::ReadingContent;

/// One container of a scan record, with the context needed to assess it.
#[derive(Debug, Clone, Copy)]
pub struct ScanSubject<'a> {
    /// The container's number and manifest.
    pub declared: DeclaredContainer<'a>,
    /// The number and manifest of the other container on the trailer, if its goods are declared.
    pub neighbour: Option<DeclaredContainer<'a>>,
    /// The container's 0-based position in the record.
    pub position: u8,
    /// The number of containers in the record.
    pub containers: u8,
    /// The policy used to pick the most suspicious of several image parts or files.
    pub policy: &'a Policy,
    /// The policy's image model.
    pub images: &'a ImageScoring,
    /// The capture time.
    pub at: Timestamp,
}

/// The evidence and readings from one sensor for one container.
#[derive(Debug)]
pub struct SensorResult {
    /// The evidence. The caller must still set its digest and reading range.
    pub evidence: Evidence,
    /// The readings shown to officers and passed to external algorithms.
    pub readings: Vec<ReadingContent>,
}
