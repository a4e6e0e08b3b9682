//! Recomputes an image's readings from its original files.
//!
//! A recipe stores the results of image analysis (the pixel size and the container's columns) and the text of the
//! findings. The code that produces those values may therefore change between releases. Decoding and splitting into
//! strips must not change, because stored recipes must keep producing the same bytes. To change one of those two steps,
//! add a decoder version and keep the old code for old recipes. Golden tests pin the output.

use std::ops::Range;

use portcullis_domain::codec::{Canonical, CodecError, Reader};
use portcullis_domain::detail::legacy;
use portcullis_domain::reading::{ImageStrip, ReadingContent, SourceDocument};
use portcullis_domain::scan::ImageSetup;

use super::{Image, read_energies};
use crate::scan_file::{Geometry, OutlineCache, Pitch, Scan, ScanError};
use crate::trailer;

const DECODER_VERSION: u8 = 1;

/// The inputs needed to recompute an image's readings.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Derivation {
    /// Indices in the record of the files to pass to [`ImageRecipe::derive`].
    pub files: Vec<usize>,
    /// The parameters used to decode those files.
    pub recipe: ImageRecipe,
}

/// The parameters that, together with the files, determine an image's readings.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ImageRecipe {
    endpoint_kev: Option<u32>,
    low_endpoint_kev: Option<u32>,
    pub(super) pitch: Pitch,
    /// The columns that show the container. All other columns are blanked to look like air.
    pub(super) columns: Range<u32>,
    document: Option<SourceDocument>,
}

impl ImageRecipe {
    pub(super) fn for_whole_image(image: &Image, setup: ImageSetup) -> Self {
        Self {
            endpoint_kev: setup.endpoint_kev,
            low_endpoint_kev: setup.low_endpoint_kev,
            pitch: image.pitch,
            columns: 0..u32::MAX,
            document: image.scan.document.clone(),
        }
    }

    /// Decodes the files and returns the readings, without locating the container.
    ///
    /// # Errors
    /// Fails unless `files` is one image, optionally followed by a low-energy image of the same size.
    pub fn derive(&self, files: &[&[u8]]) -> Result<Vec<ReadingContent>, ScanError> {
        let (high, low) = match files {
            [file] => read_energies(file, self.low_endpoint_kev, Scan::read)?,
            [high, low] => (Scan::read(high)?, Some(Scan::read(low)?)),
            _ => return Err(ScanError::SeveralImages),
        };
        match &low {
            Some(low) if (low.width, low.height) != (high.width, high.height) => Err(ScanError::SeveralImages),
            low => Ok(self.readings(self.strips(&high, low.as_ref())?)),
        }
    }

    /// Cuts the whole image into strips.
    pub(super) fn strips(&self, high: &Scan, low: Option<&Scan>) -> Result<Vec<ImageStrip>, ScanError> {
        let geometry = Geometry {
            endpoint_kev: self.endpoint_kev,
            ..Geometry::default()
        };
        high.strips_with(
            &geometry,
            Some(self.pitch),
            low.zip(self.low_endpoint_kev),
            &OutlineCache::default(),
        )
    }

    /// Returns the readings of the container's part of `strips`.
    pub(super) fn readings(&self, strips: Vec<ImageStrip>) -> Vec<ReadingContent> {
        let document_reading = self.document.clone().map(ReadingContent::SourceDocument);
        let strips = trailer::mask_outside(strips, &self.columns).into_iter();
        document_reading
            .into_iter()
            .chain(strips.map(ReadingContent::ImageStrip))
            .collect()
    }
}

impl Canonical for ImageRecipe {
    fn put(&self, out: &mut Vec<u8>) {
        DECODER_VERSION.put(out);
        (self.endpoint_kev, self.low_endpoint_kev).put(out);
        (self.pitch.column_um, self.pitch.row_um).put(out);
        (self.columns.start, self.columns.end).put(out);
        let document = self.document.clone();
        document
            .map(|source| (source.digest, (source.format, legacy::downgraded(&source.findings))))
            .put(out);
    }

    fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
        let tag = u8::take(from)?;
        if tag != DECODER_VERSION {
            return Err(CodecError::UnknownTag {
                what: "image decoder version",
                tag,
            });
        }
        let (endpoint_kev, low_endpoint_kev) = Canonical::take(from)?;
        let (column_um, row_um) = Canonical::take(from)?;
        let (start, end) = Canonical::take(from)?;
        let document: Option<_> = Canonical::take(from)?;
        Ok(Self {
            endpoint_kev,
            low_endpoint_kev,
            pitch: Pitch { column_um, row_um },
            columns: start..end,
            document: document.map(|(digest, (format, findings))| SourceDocument {
                digest,
                format,
                findings,
            }),
        })
    }
}
