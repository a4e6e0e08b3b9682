//! The source of manifests, finds and images for the demo history.

use portcullis_domain::casework::ImageMark;
use portcullis_domain::evidence::Evidence;
use portcullis_domain::examination::Find;
use portcullis_domain::inspection::Inspection;
use portcullis_domain::manifest::Manifest;

/// Supplies goods and images for the containers of a simulated history, which are numbered from 0. The cargo has no
/// effect on risks or outcomes.
pub trait Cargo {
    /// Returns the container's manifest, which lists no parties.
    fn manifest(&self, container: u64) -> Manifest;

    /// Returns the contraband that an examination finds, if the container carries a threat.
    fn find(&self, container: u64) -> Find;

    /// Returns the public key that verifies the image signatures.
    fn scanner_key(&self) -> [u8; 32];

    /// Generates and stores an X-ray image for the case's pass, and writes its digest, readings and findings to
    /// `evidence`. If `has_find` is set, the image shows the contraband, and its location is returned.
    fn scan(&self, container: u64, has_find: bool, case: &Inspection, evidence: &mut Evidence) -> Option<ImageMark>;
}
