//! Remembers where the container was found in an image. Locating it takes longer than judging the image, and deriving the pixel size,
//! guessing the size type and counting the containers all need the same few results.

use std::sync::{Mutex, PoisonError};

use portcullis_detectors::radiography::{Outline, RadiographyInterpreter};
use portcullis_domain::manifest::Manifest;
use portcullis_domain::reading::RowRange;

use super::{ENDPOINT_KEV, Geometry, Pitch, Scan, ScanError};

/// Everything besides the pixels that the result of locating depends on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Key {
    pitch: Pitch,
    endpoint_kev: u32,
    container_rows: Option<RowRange>,
}

/// A cache for one image. It is not part of [`Scan`], whose pixels callers may change.
#[derive(Debug, Default)]
pub(crate) struct OutlineCache(Mutex<Vec<(Key, Option<Outline>)>>);

impl OutlineCache {
    /// Where the container is in `scan`, if its pixels have this size.
    pub(super) fn locate(&self, scan: &Scan, geometry: &Geometry, pitch: Pitch) -> Result<Outline, ScanError> {
        let key = Key {
            pitch,
            endpoint_kev: geometry.endpoint_kev.unwrap_or(ENDPOINT_KEV),
            container_rows: geometry.container_rows,
        };
        let mut entries = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((_, outline)) = entries.iter().find(|(known, _)| *known == key) {
            return outline.clone().ok_or(ScanError::NoContainer);
        }
        let mut interpreter = RadiographyInterpreter::new();
        for strip in scan.cut(geometry, pitch, None)? {
            interpreter.push_strip(&strip);
        }
        interpreter.finish();
        let outline = interpreter.outline(&Manifest::default());
        entries.push((key, outline.clone()));
        outline.ok_or(ScanError::NoContainer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shared_cache_gives_the_same_results_and_locates_once_for_each_scale() {
        let scan = Scan::read(include_bytes!("../../../../docs/samples/honest.png")).unwrap();
        let declared = Geometry {
            size_type: Some("45G1".to_owned()),
            ..Geometry::default()
        };
        let shared = OutlineCache::default();
        for geometry in [Geometry::default(), declared] {
            assert_eq!(scan.strips_with(&geometry, None, None, &shared), scan.strips(&geometry));
        }
        assert_eq!(scan.containers(&shared), 1);
        // Once at a rough scale, and once at that of a 40-foot high cube.
        assert_eq!(shared.0.lock().unwrap().len(), 2);
    }
}
