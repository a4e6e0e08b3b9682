//! Selects the files of a scan that are read as X-ray images.

use portcullis_domain::scan::FileKind;
use portcullis_scans::originals;
use portcullis_scans::scan_file::BYTES_MAX;

use crate::scanner::listing::Entry;

pub(super) fn is_image(kind: FileKind) -> bool {
    matches!(kind, FileKind::Image | FileKind::LowEnergyImage)
}

/// Returns whether an oversized file is a candidate for compression.
pub(super) fn can_shrink(kind: FileKind, size: u64) -> bool {
    is_image(kind) && size <= BYTES_MAX
}

/// Reclassifies photos that are really X-ray views. If the scan has no X-ray image yet, this only happens when
/// `expects_image` is set.
pub(super) fn find_views(files: &mut [(String, FileKind, Option<Entry>)], expects_image: bool) {
    let size = |entry: &Option<Entry>| entry.as_ref().map_or(0, |entry| entry.size);
    originals::find_views(files, expects_image, size, |entry| read(entry.as_ref()?));
}

/// Ignores errors, which are reported when the file is read again for submission.
fn read(entry: &Entry) -> Option<Vec<u8>> {
    (1..=BYTES_MAX).contains(&entry.size).then(|| entry.read().ok()?)?
}
