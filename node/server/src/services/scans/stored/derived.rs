//! Derives image readings on demand from an installed scanner's original files.
//!
//! Decoded image strips take ten times the space of the file. From cluster version 6, a recipe for recomputing them is
//! stored under their digest instead. Clients receive the same bytes either way.

use bytes::Bytes;
use portcullis_actors::block_in_place;
use portcullis_consensus::DerivedReadings;
use portcullis_domain::codec::{from_bytes, to_bytes};
use portcullis_domain::id::{DeviceId, Digest, InspectionNo, Timestamp};
use portcullis_domain::reading::STRIP_ENERGIES_MAX;
use portcullis_domain::scan::Scan;
use portcullis_scans::originals::{Derivation, ImageRecipe};
use portcullis_wire::status;
use tonic::Status;

use super::{ReadingOrigin, Scans, unpack_file};
use crate::services::readings::LookupScope;

/// The image decoding parameters, the digests of the stored files, and the fields of the [`ReadingOrigin`].
type Recipe = ((ImageRecipe, Vec<Digest>), (DeviceId, (InspectionNo, Timestamp)));

impl ReadingOrigin<'_> {
    /// Returns the recipe blob to store in place of the readings with this digest, or `None` if a required file is not
    /// stored.
    pub(in crate::services::scans) fn pack_recipe(
        &self,
        digest: Digest,
        derivation: Derivation,
        scan: &Scan,
    ) -> Option<Bytes> {
        let files = derivation
            .files
            .iter()
            .map(|position| scan.files.get(*position)?.stored);
        let files = files.collect::<Option<_>>()?;
        let origin = (self.device.clone(), (self.inspection, self.captured_at));
        let recipe = &to_bytes::<Recipe>(&((derivation.recipe, files), origin));
        Some(DerivedReadings { digest, recipe }.encode())
    }
}

impl Scans {
    /// Returns whether the readings and all files that they derive from are stored. Does not decode any image.
    pub(in crate::services) async fn are_readings_available(&self, digest: Digest) -> Result<bool, Status> {
        let Some(blob) = self.readings.load_blob(digest).await? else {
            return Ok(false);
        };
        let Some(derived) = DerivedReadings::decode(&blob) else {
            return Ok(true);
        };
        let Ok(((_, originals), _)) = from_bytes::<Recipe>(derived.recipe) else {
            return Ok(false);
        };
        for original in originals {
            if self.readings.load_blob(original).await?.is_none() {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Returns the readings in a blob, recomputing them if the blob is a recipe. May wait for a decoding slot, so the
    /// caller must not hold one.
    ///
    /// Fails with `NOT_FOUND` if an original is gone, and with `INTERNAL` if the result does not have the recorded digest.
    pub(in crate::services) async fn expand(&self, blob: Bytes, scope: LookupScope) -> Result<Bytes, Status> {
        let Some(DerivedReadings { digest, recipe }) = DerivedReadings::decode(&blob) else {
            return Ok(blob);
        };
        let failed = |reason: String| {
            tracing::error!(%digest, why = reason, "cannot derive an image from its original file");
            status::internal(&format!(
                "readings {digest} cannot be derived from their original file: {reason}; try another node, or save the file with \
                 `scanner show --to`"
            ))
        };
        let ((image, originals), (device, (inspection, captured_at))) =
            from_bytes::<Recipe>(recipe).map_err(|error| failed(error.to_string()))?;
        if originals.len() > STRIP_ENERGIES_MAX {
            return Err(failed("the recipe names too many files".to_owned()));
        }
        let mut files = Vec::new();
        for original in originals {
            let Some(file_blob) = self.readings.load_blob_in(original, scope).await? else {
                let reason =
                    format!("readings {digest} are derived from the file {original}, which is lost or deleted");
                return Err(status::reading_missing("digest", &reason));
            };
            files.push(unpack_file(original, &file_blob)?);
        }
        let files = Vec::from_iter(files.iter().map(|file| &file[..]));
        let origin = ReadingOrigin {
            device: &device,
            inspection,
            captured_at,
        };
        let _slot = self.decode_slots.acquire().await;
        match block_in_place(|| image.derive(&files).map(|readings| origin.pack(&readings))) {
            Ok((derived, readings)) if derived == digest => Ok(readings),
            Ok(_) => Err(failed("the result differs from the image that was analysed".to_owned())),
            Err(error) => Err(failed(error.to_string())),
        }
    }
}

#[cfg(test)]
mod tests {
    use portcullis_consensus::blob_key;

    use super::*;

    /// Decoder version 1, default energies, pixels of 20 by 10 mm, columns 0 to 300, and no findings.
    const IMAGE_RECIPE: &[u8] = b"\x01\0\0\0\0\x4e\x20\0\0\x27\x10\0\0\0\0\0\0\x01\x2c\0";

    /// If this fails, images that ports have stored can no longer be shown. Do not update the digests.
    #[test]
    fn recipe_encoding_and_derived_readings_are_stable() {
        let file = include_bytes!("../../../../../../docs/samples/honest.png");
        let image: ImageRecipe = from_bytes(IMAGE_RECIPE).unwrap();
        let (device, inspection, captured_at) = (DeviceId::new("north").unwrap(), InspectionNo(7), Timestamp(9));
        let origin = ReadingOrigin {
            device: &device,
            inspection,
            captured_at,
        };
        let (digest, _) = origin.pack(&image.derive(&[file]).unwrap());
        let files = vec![origin.pack_file(file).0];
        let recipe = &to_bytes::<Recipe>(&((image, files), (device, (inspection, captured_at))));
        let blob = DerivedReadings { digest, recipe }.encode();
        assert_eq!(
            [digest, Digest::of(&blob)].map(|hash| hash.to_string()),
            [
                "280877f7621642472b0c88dd5a67004e65e0c2ca46dc06e1e1a455274e51d77b",
                "b8b8a76c3d624b7a23973a3a6baa4dfaf798c61ec9cdf6998d61e0edc23e40c1"
            ]
        );
    }

    #[test]
    fn a_damaged_recipe_no_longer_matches_its_key() {
        let (digest, recipe) = (Digest::of(b"readings"), IMAGE_RECIPE);
        let blob = DerivedReadings { digest, recipe }.encode();
        assert_eq!(blob_key(&blob), digest);
        assert_ne!(blob_key(&[&blob[..], &[0]].concat()), digest);
        for offset in 0..blob.len() {
            let mut damaged = blob.to_vec();
            damaged[offset] ^= 1;
            assert!(
                blob_key(&damaged) != digest && blob_key(&blob[..offset]) != digest,
                "{offset}"
            );
        }
    }
}
