//! The input and the result of interpreting a record for one container.

use portcullis_detectors::Declared;
use portcullis_detectors::radiography::ImageWeighing;
use portcullis_domain::evidence::Evidence;
use portcullis_domain::id::Timestamp;
use portcullis_domain::policy::Policy;
use portcullis_domain::reading::ReadingContent;

/// One container of a record, and what its part is judged by.
#[derive(Debug, Clone, Copy)]
pub struct Subject<'a> {
    /// Its number and manifest.
    pub declared: Declared<'a>,
    /// The same for the other container on the trailer, if its goods are declared.
    pub neighbour: Option<Declared<'a>>,
    /// Its position in the record, from 0.
    pub position: u8,
    /// How many containers share the record.
    pub containers: u8,
    /// Decides which of several parts or files is the most suspicious.
    pub policy: &'a Policy,
    /// The policy's image model.
    pub images: &'a ImageWeighing,
    /// The capture time.
    pub at: Timestamp,
}

/// What one sensor says about a container.
#[derive(Debug)]
pub struct Measured {
    /// Its digest and reading range are still to be set.
    pub evidence: Evidence,
    /// What officers and external algorithms get to see.
    pub readings: Vec<ReadingContent>,
}
