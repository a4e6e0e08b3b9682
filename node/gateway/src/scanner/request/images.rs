//! Selects the files of a scan that are read as X-ray images.

use std::cmp::Reverse;

use portcullis_domain::scan::FileKind;
use portcullis_scans::originals::ViewFinder;
use portcullis_scans::scan_file::BYTES_MAX;

use crate::scanner::listing::Entry;

pub(super) fn is_image(kind: FileKind) -> bool {
    matches!(kind, FileKind::Image | FileKind::LowEnergyImage)
}

/// Whether a file that is too large for a request is worth reading in order to compress it.
pub(super) fn can_shrink(kind: FileKind, size: u64) -> bool {
    is_image(kind) && size <= BYTES_MAX
}

/// Reclassifies the photos that are X-ray views. If no file is an image yet, it does so only if the record `expects_image`.
pub(super) fn find_views(files: &mut [(String, FileKind, Option<Entry>)], expects_image: bool) {
    let mut photos = Vec::from_iter((0..files.len()).filter(|at| files[*at].1 == FileKind::Photo));
    let Some(&first_photo) = photos.first() else { return };
    // The largest X-ray picture is the main image, and the others may be its previews.
    photos.sort_by_key(|at| Reverse(files[*at].2.as_ref().map(|entry| entry.size)));
    photos.truncate(portcullis_domain::scan::FILES_MAX);
    let named = files.iter().position(|(_, kind, _)| *kind == FileKind::Image);
    let inferred = || {
        let mut finder = ViewFinder::new(&[]);
        photos
            .iter()
            .copied()
            .find(|at| expects_image && is_view(&mut finder, &files[*at]))
    };
    // No other picture may stand in for a named image that is missing.
    let Some((main_at, main)) = named
        .or_else(inferred)
        .and_then(|at| Some((at, read(files[at].2.as_ref()?)?)))
    else {
        return;
    };
    let mut finder = ViewFinder::new(&main);
    for at in photos {
        if at == main_at || is_view(&mut finder, &files[at]) {
            files[at].1 = FileKind::Image;
        }
    }
    // The main image has to be the first.
    files[first_photo.min(main_at)..=main_at].rotate_right(1);
}

fn is_view(finder: &mut ViewFinder<'_>, (name, _, entry): &(String, FileKind, Option<Entry>)) -> bool {
    entry
        .as_ref()
        .and_then(read)
        .is_some_and(|file| finder.is_view(name, &file))
}

/// Errors are reported when the file is read again for sending.
fn read(entry: &Entry) -> Option<Vec<u8>> {
    (1..=BYTES_MAX).contains(&entry.size).then(|| entry.read().ok()?)?
}
