//! Caches container outlines. Locating the container is slower than analysing the image, and the same few results are
//! needed to derive the pixel size, infer the size type and count the containers.

use std::sync::{Mutex, PoisonError};

use portcullis_detectors::radiography::{Outline, RadiographyInterpreter};
use portcullis_domain::manifest::Manifest;
use portcullis_domain::reading::RowRange;

use super::{DEFAULT_ENDPOINT_KEV, Geometry, Pitch, Scan, ScanError};

/// The inputs, other than the pixels, that determine an outline.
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
    /// Returns the container's outline in `scan`, assuming the pixel size `pitch`.
    pub(super) fn locate(&self, scan: &Scan, geometry: &Geometry, pitch: Pitch) -> Result<Outline, ScanError> {
        let key = Key {
            pitch,
            endpoint_kev: geometry.endpoint_kev.unwrap_or(DEFAULT_ENDPOINT_KEV),
            container_rows: geometry.container_rows,
        };
        let mut entries = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((_, outline)) = entries.iter().find(|(cached_key, _)| *cached_key == key) {
            return outline.clone().ok_or(ScanError::NoContainer);
        }
        let mut interpreter = RadiographyInterpreter::new();
        for strip in scan.split_into_strips(geometry, pitch, None)? {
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
    fn shared_cache_preserves_results_and_has_one_entry_per_scale() {
        let scan = Scan::read(include_bytes!("../../../../../docs/samples/honest.png")).unwrap();
        let declared = Geometry {
            size_type: Some("45G1".to_owned()),
            ..Geometry::default()
        };
        let shared = OutlineCache::default();
        for geometry in [Geometry::default(), declared] {
            assert_eq!(scan.strips_with(&geometry, None, None, &shared), scan.strips(&geometry));
        }
        assert_eq!(scan.container_count(&shared), 1);
        // One entry for the initial guess of the pixel size, and one for the pixel size that the size code 45G1
        // implies.
        assert_eq!(shared.0.lock().unwrap().len(), 2);
    }
}
