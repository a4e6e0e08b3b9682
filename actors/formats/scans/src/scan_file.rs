//! Decodes X-ray images in TIFF, PNG, JPEG and PGM files into strips (groups of adjacent columns) for the interpreter.
//!
//! Grey values are assumed to be proportional to transmission. The files include neither the open-beam level nor the
//! pixel size. The open-beam level is measured in the air around the vehicle, and the pixel size is derived from the
//! container's outline and its nominal size.

mod decode;
mod floor;
mod gaps;
mod jpeg;
mod margins;
mod outlines;
mod overlays;
mod pages;
mod quality;
mod scale;
mod shrink;

use std::ops::Range;

use portcullis_detectors::Trajectory;
use portcullis_detectors::radiography::ENDPOINTS_KEV;
use portcullis_domain::detail;
use portcullis_domain::detail::Detail;
use portcullis_domain::finding::Finding;
use portcullis_domain::id::Digest;
use portcullis_domain::reading::{
    EnergyImage, ImageStrip, ReadingContent, RowRange, STRIP_ROWS_MAX, STRIP_SAMPLES_MAX, SourceDocument,
    TRANSMISSION_FULL,
};

pub(crate) use self::decode::dimensions;
pub(crate) use self::outlines::OutlineCache;
use self::overlays::Edge;
pub(crate) use self::pages::split_two_pages;
pub(crate) use self::quality::Defect;
pub(crate) use self::shrink::{lost_findings, shrink};

/// The limit on both the decompressed file size and the pixel buffer, in bytes.
pub const BYTES_MAX: u64 = 256 << 20;
/// The maximum number of pixels in a file.
pub const PIXELS_MAX: u64 = 64_000_000;
/// The allowed width and height, in pixels.
const SIDE_PIXELS_RANGE: std::ops::RangeInclusive<u32> = 32..=65_535;
/// Larger images are binned (downsampled by averaging blocks of pixels) to fit into [`TARGET_STRIP_COUNT`] strips.
const BINNED_PIXELS_MAX: u64 = 12_000_000;
const TARGET_STRIP_COUNT: u32 = 30;
/// A dual-energy image with more pixels would not fit into one blob of the reading store.
const DUAL_ENERGY_PIXELS_MAX: usize = 8_000_000;
/// The typical beam energy of a cargo scanner.
const DEFAULT_ENDPOINT_KEV: u32 = 6_000;

/// Every image is assumed to show at least this share of air, so its brightest pixels give the open-beam level.
const AIR_SHARE_MIN: f64 = 0.005;
/// Pixels count as air down to this fraction of the brightest air. The walls of an empty container are darker.
const AIR_BRIGHTNESS_RATIO_MIN: f64 = 0.93;

/// An error converting an image file to strips.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{}", self.to_detail())]
#[non_exhaustive]
pub enum ScanError {
    /// The file is not in a supported image format.
    OtherType(Option<&'static str>),
    /// The file cannot be decoded.
    Damaged(String),
    /// The file exceeds the size or pixel limit.
    TooLarge,
    /// The width or height is out of range.
    Size(u32, u32),
    /// The file has multiple pages or frames, or another image is appended to it.
    SeveralImages,
    /// The image is in false colour.
    FalseColour,
    /// The air is dark, so the image is inverted or blank.
    Inverted,
    /// No container was found, so the pixel size cannot be derived.
    NoContainer,
    /// The pixel size cannot be derived from an image that the container fills from edge to edge.
    Cropped,
    /// The specified geometry is invalid.
    Geometry {
        /// The field of [`Geometry`].
        field: &'static str,
        /// Describes the problem and the valid values.
        why: String,
    },
}

impl ScanError {
    pub(crate) fn to_detail(&self) -> Detail {
        match self {
            Self::OtherType(None) => detail!("image-type-unknown"),
            Self::OtherType(Some(file_type)) => detail!("image-type-unsupported", file_type),
            Self::Damaged(cause) => match own_damage(cause) {
                Some(cause) => detail!("image-undecodable", cause),
                None => detail!("image-undecodable", cause),
            },
            Self::TooLarge => detail!("image-too-large", pixels = PIXELS_MAX, bytes = BYTES_MAX),
            Self::Size(width, height) => {
                let (min, max) = SIDE_PIXELS_RANGE.into_inner();
                detail!("image-size-unsupported", width, height, min, max)
            }
            Self::SeveralImages => detail!("image-several-in-file"),
            Self::FalseColour => detail!("image-false-colour"),
            Self::Inverted => detail!("image-inverted"),
            Self::NoContainer => detail!("image-scale-without-container"),
            Self::Cropped => detail!("image-scale-cropped"),
            Self::Geometry { field, why } => detail!("image-geometry-invalid", field, cause = why),
        }
    }
}

/// Returns the detail behind the text of a [`ScanError::Damaged`], or `None` if a decoder library wrote the text.
fn own_damage(cause: &str) -> Option<Detail> {
    let known = [
        detail!("image-damage-rows"),
        detail!("image-damage-jpeg-format"),
        detail!("image-damage-jpeg-truncated"),
        detail!("image-damage-jpeg-corrupt"),
        detail!("image-damage-jpeg-zeroed"),
        detail!("image-damage-tiff-zeroed"),
    ];
    known.into_iter().find(|damage| damage.to_string() == cause)
}

/// Optional metadata about a scan. Missing values are derived from the image.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Geometry {
    /// ISO 6346 size and type code, such as `45G1`.
    pub size_type: Option<String>,
    /// The column spacing in the file, in micrometres.
    pub column_um: Option<u32>,
    /// The row spacing in the file, in micrometres.
    pub row_um: Option<u32>,
    /// The rows of the file from the container's roof to its floor.
    pub container_rows: Option<RowRange>,
    /// The maximum beam energy, in keV. Defaults to 6,000.
    pub endpoint_kev: Option<u32>,
}

impl Geometry {
    /// Returns the size code, unless it is only a length, which gives no scale for the rows.
    fn stated_size_type(&self) -> Option<&str> {
        self.size_type.as_deref().filter(|code| code.len() > 1)
    }
}

/// The column and row spacing, in micrometres.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Pitch {
    pub(crate) column_um: u32,
    pub(crate) row_um: u32,
}

/// A transmission image that was read from a file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Scan {
    /// The number of columns.
    pub width: u32,
    /// The number of rows.
    pub height: u32,
    /// The pixels in row-major order. 0 is dark and [`TRANSMISSION_FULL`] is open beam.
    pub pixels: Vec<u16>,
    /// The binning factor along each axis. It is 1 unless the file is too large for strips.
    binning: u32,
    /// The number of rows cropped from the top, after binning.
    cropped_rows: u32,
    /// The number of columns cropped from the left, after binning.
    cropped_columns: u32,
    /// The source file's digest and findings. Set only if there is a finding, such as a part of the file that was
    /// cropped, interpolated or ignored.
    pub(crate) document: Option<SourceDocument>,
    /// The defect that prevents the image from counting as clean. It is also a finding in `document`.
    pub(crate) defect: Option<Defect>,
}

impl Scan {
    /// Reads a TIFF, PNG, JPEG or PGM file of 8 or 16 bits, which may be gzipped.
    ///
    /// An image with gaps or an implausible grey range is still read. The reading that [`Self::prelude`] returns then
    /// has a finding that makes the evidence inconclusive.
    ///
    /// # Errors
    /// Fails if the file has an unsupported format, is damaged or too large, has several images, or has grey values
    /// that do not represent transmission.
    pub fn read(bytes: &[u8]) -> Result<Self, ScanError> {
        let scan = Self::read_with(bytes, false)?;
        match scan.defect {
            Some(Defect::Damaged(error)) => Err(error),
            _ => Ok(scan),
        }
    }

    /// Like [`Self::read`], but returns the readable part of a defective image, with missing rows filled and its black level restored.
    pub(crate) fn salvage(bytes: &[u8]) -> Result<Self, ScanError> {
        Self::read_with(bytes, true)
    }

    /// Returns the binned grey values of a file, and its dimensions before binning.
    fn decode(bytes: &[u8], findings: &mut Vec<Finding>) -> Result<(Self, (u32, u32)), ScanError> {
        let decode::Decoded { image, damage } = decode::decode(bytes, findings)?;
        let (width, height) = (image.width(), image.height());
        let scan = Self {
            width,
            height,
            pixels: overlays::to_greyscale(image, findings).map_err(|error| damage.clone().unwrap_or(error))?,
            binning: 1,
            cropped_rows: 0,
            cropped_columns: 0,
            document: None,
            defect: damage.map(Defect::Damaged),
        };
        Ok((scan.binned(), (width, height)))
    }

    fn read_with(bytes: &[u8], repair: bool) -> Result<Self, ScanError> {
        let mut findings = Vec::new();
        let (mut scan, _) = Self::decode(bytes, &mut findings)?;
        scan.crop_bar(Edge::Top, &mut findings);
        let air_level = estimate_air_level(&scan.pixels);
        let is_damaged = scan.defect.is_some();
        let gaps = scan.missing_rows(air_level, is_damaged);
        let top_fifth = &scan.pixels[..scan.pixels.len() / 5];
        if top_fifth.iter().filter(|pixel| **pixel <= air_level / 4).count() * 4 > top_fifth.len() * 3 {
            // The top of the image is dark, so the file is either inverted or mostly unwritten. The black air of an
            // inverted image can look like missing rows, but its vehicle extends into the lower half. Only an unwritten
            // file has a gap from the top fifth to the last row.
            let is_unwritten = |gap: &Range<usize>| gap.end == scan.height as usize && gap.start < gap.end / 5;
            return Err(match scan.defect {
                Some(Defect::Damaged(error)) => error,
                _ if gaps.iter().any(is_unwritten) => ScanError::Damaged(detail!("image-damage-rows").to_string()),
                _ => ScanError::Inverted,
            });
        }
        for gap in &gaps {
            let rows =
                scan.file_coordinate(gap.start, scan.cropped_rows)..scan.file_coordinate(gap.end, scan.cropped_rows);
            scan.defect.get_or_insert(Defect::MissingRows(rows));
            if repair {
                scan.fill_rows(gap, is_damaged);
            }
        }
        // Crop these edges only after the inversion check, because the air around an inverted vehicle looks like a
        // border.
        for edge in [Edge::Bottom, Edge::Left, Edge::Right] {
            scan.crop_bar(edge, &mut findings);
        }
        let air_level = if findings.is_empty() {
            air_level
        } else {
            estimate_air_level(&scan.pixels)
        };
        scan.defect = scan.defect.take().or_else(|| scan.pixel_defect(air_level));
        findings.extend(
            scan.defect
                .iter()
                .map(|defect| Trajectory::unusable_image(defect.to_string())),
        );
        findings
            .into_iter()
            .for_each(|finding| scan.add_finding(bytes, finding));
        let black = match scan.defect {
            Some(Defect::Pale { black, .. }) if repair => black,
            _ => 0,
        };
        let gain = f64::from(TRANSMISSION_FULL) / f64::from(air_level - black);
        let transmission_by_grey =
            Vec::from_iter((0..=u16::MAX).map(|grey| (f64::from(grey.saturating_sub(black)) * gain + 0.5) as u16));
        for pixel in &mut scan.pixels {
            *pixel = transmission_by_grey[usize::from(*pixel)];
        }
        Ok(scan)
    }

    /// Checks for missing columns, an implausible grey range and missing tiles. Caption bars must already be cropped.
    fn pixel_defect(&self, air_level: u16) -> Option<Defect> {
        let column = |index| self.file_coordinate(index, self.cropped_columns);
        if let Some(gap) = self.missing_columns(air_level) {
            return Some(Defect::MissingColumns(column(gap.start)..column(gap.end)));
        }
        self.grey_defect(air_level).or_else(|| {
            let (left, top) = self.missing_tile(air_level)?;
            Some(Defect::MissingTile(
                column(left),
                self.file_coordinate(top, self.cropped_rows),
            ))
        })
    }

    /// Converts a row or column index to file coordinates. `cropped` is the number of rows cropped from the top, or of
    /// columns cropped from the left.
    fn file_coordinate(&self, index: usize, cropped: u32) -> usize {
        (index + cropped as usize) * self.binning as usize
    }

    /// Adds a finding to the source document. The scan must have been read from `file`.
    pub(crate) fn add_finding(&mut self, file: &[u8], finding: Finding) {
        let document = self.document.get_or_insert_with(|| SourceDocument {
            digest: Digest::of(file),
            format: "image".to_owned(),
            findings: Vec::new(),
        });
        document.findings.push(finding);
    }

    /// Returns a reading that lists the parts of the file that were cropped, interpolated or ignored, if there are any.
    /// It precedes the strips.
    pub fn prelude(&self) -> Vec<ReadingContent> {
        Vec::from_iter(self.document.clone().map(ReadingContent::SourceDocument))
    }

    /// Splits the image into strips, as a live scanner would send them.
    ///
    /// # Errors
    /// Fails if the geometry is invalid, or if no pixel size is given and no container is found.
    pub fn strips(&self, geometry: &Geometry) -> Result<Vec<ImageStrip>, ScanError> {
        self.strips_with(geometry, None, None, &OutlineCache::default())
    }

    /// Like `strips`, but `low_energy` can add a same-sized low-energy image with its energy in keV. That image is
    /// dropped if the pair would be too large to store. `pitch` is an optional precomputed result of
    /// [`Self::usable_pitch`].
    pub(crate) fn strips_with(
        &self,
        geometry: &Geometry,
        pitch: Option<Pitch>,
        low_energy: Option<(&Self, u32)>,
        outlines: &OutlineCache,
    ) -> Result<Vec<ImageStrip>, ScanError> {
        self.check_size()?;
        let low_energy = low_energy.filter(|_| self.pixels.len() <= DUAL_ENERGY_PIXELS_MAX);
        self.split_into_strips(
            geometry,
            pitch.map_or_else(|| self.pitch(geometry, outlines), Ok)?,
            low_energy,
        )
    }

    /// Returns the pixel size that [`Self::strips`] would use, or the error that it would return.
    pub(crate) fn usable_pitch(&self, geometry: &Geometry, outlines: &OutlineCache) -> Result<Pitch, ScanError> {
        self.check_size()?;
        let pitch = self.pitch(geometry, outlines)?;
        self.beam_and_rows(geometry).map(|_| pitch)
    }

    /// Converts a rectangle `[left, top, right, bottom]` from file to strip coordinates, for a column spacing of
    /// `column_um`. Returns `None` if the rectangle lies outside the strips.
    pub fn to_strip_coordinates(&self, [left, top, right, bottom]: [u32; 4], column_um: u32) -> Option<[u32; 4]> {
        self.check_size().ok()?;
        let analysed = self.analysed_columns(column_um);
        let span = |first: u32, end: u32, cropped: u32, size: u32| {
            let first = (first / self.binning).saturating_sub(cropped);
            let end = end.div_ceil(self.binning).saturating_sub(cropped).min(size);
            (first < end).then_some((first, end))
        };
        let (left, right) = span(
            left,
            right,
            self.cropped_columns + analysed.start as u32,
            analysed.len() as u32,
        )?;
        let (top, bottom) = span(top, bottom, self.cropped_rows, self.height)?;
        Some([left, top, right, bottom])
    }

    /// Returns the size and type code assumed when deriving the pixel size. Returns `None` if the code or the pixel
    /// size was given, or if no container is found.
    pub fn size_type_assumed(&self, geometry: &Geometry) -> Option<&'static str> {
        if geometry.stated_size_type().is_some() || (geometry.column_um.is_some() && geometry.row_um.is_some()) {
            return None;
        }
        self.check_size().ok()?;
        self.likeliest_size_type(geometry)
    }

    /// Revalidates the dimensions, because the public fields may have changed since the file was read.
    fn check_size(&self) -> Result<(), ScanError> {
        let is_valid = (1..=*SIDE_PIXELS_RANGE.end()).contains(&self.width)
            && (1..=STRIP_ROWS_MAX).contains(&self.height)
            && self.pixels.len() == self.width as usize * self.height as usize;
        is_valid.then_some(()).ok_or(ScanError::Size(self.width, self.height))
    }

    /// Validates the geometry, and returns the maximum beam energy in keV and the container's rows in this image.
    fn beam_and_rows(&self, geometry: &Geometry) -> Result<(u32, Option<RowRange>), ScanError> {
        let endpoint_kev = geometry.endpoint_kev.unwrap_or(DEFAULT_ENDPOINT_KEV);
        if !ENDPOINTS_KEV.contains(&endpoint_kev) {
            return Err(ScanError::Geometry {
                field: "endpoint_kev",
                why: format!("{endpoint_kev} keV is outside {ENDPOINTS_KEV:?} keV; use 6000 for a 6 MV beam"),
            });
        }
        let container_rows = geometry.container_rows.map(|rows| RowRange {
            first: (rows.first / self.binning).saturating_sub(self.cropped_rows),
            end: (rows.end / self.binning).saturating_sub(self.cropped_rows),
        });
        if container_rows.is_some_and(|rows| rows.first >= rows.end || rows.end > self.height) {
            return Err(ScanError::Geometry {
                field: "container_rows",
                why: format!(
                    "specify a range within the {} rows of the image",
                    (self.cropped_rows + self.height) * self.binning
                ),
            });
        }
        Ok((endpoint_kev, container_rows))
    }

    fn split_into_strips(
        &self,
        geometry: &Geometry,
        pitch: Pitch,
        low_energy: Option<(&Self, u32)>,
    ) -> Result<Vec<ImageStrip>, ScanError> {
        let Pitch { column_um, row_um } = pitch;
        let (endpoint_kev, container_rows) = self.beam_and_rows(geometry)?;
        let analysed = self.analysed_columns(column_um);
        let length = analysed.len() as u32;
        let columns_per_strip = length.div_ceil(TARGET_STRIP_COUNT).max(32);
        let columns_per_strip =
            columns_per_strip.min(STRIP_SAMPLES_MAX as u32 / self.height / (1 + u32::from(low_energy.is_some())));
        let strip = |first_column: u32| {
            let width = columns_per_strip.min(length - first_column);
            let energy = |(scan, endpoint_kev): (&Self, u32)| EnergyImage {
                endpoint_kev,
                references: None,
                pixels: scan.transposed(analysed.start + first_column as usize, width as usize),
            };
            ImageStrip {
                first_column,
                columns_planned: Some(length),
                width,
                height: self.height,
                column_um,
                row_um,
                container_rows,
                energies: low_energy
                    .into_iter()
                    .chain([(self, endpoint_kev)])
                    .map(energy)
                    .collect(),
            }
        };
        Ok((0..length).step_by(columns_per_strip as usize).map(strip).collect())
    }

    /// Copies `columns` columns, starting at `first`, in column-major order. Iterates by row to read memory
    /// sequentially.
    fn transposed(&self, first: usize, columns: usize) -> Vec<u16> {
        let height = self.height as usize;
        let mut pixels = vec![0; columns * height];
        for (row, line) in self.pixels.chunks_exact(self.width as usize).enumerate() {
            for (column, pixel) in pixels.chunks_exact_mut(height).zip(&line[first..]) {
                column[row] = *pixel;
            }
        }
        pixels
    }

    /// Downsamples the image by averaging square blocks, using the smallest factor that makes it fit into strips.
    fn binned(self) -> Self {
        let fits = |side: &u32| {
            let (width, height) = (self.width / side, self.height / side);
            height <= STRIP_ROWS_MAX && u64::from(width) * u64::from(height) <= BINNED_PIXELS_MAX
        };
        let Some(binning) = (1..*SIDE_PIXELS_RANGE.start()).find(fits).filter(|side| *side > 1) else {
            return self;
        };
        let (width, height, side) = (self.width / binning, self.height / binning, binning as usize);
        let mut pixels = Vec::with_capacity(width as usize * height as usize);
        for rows in self.pixels.chunks_exact(self.width as usize * side) {
            let mut sums = vec![0; self.width as usize];
            for row in rows.chunks_exact(self.width as usize) {
                sums.iter_mut()
                    .zip(row)
                    .for_each(|(sum, pixel)| *sum += u32::from(*pixel));
            }
            let count = binning * binning;
            pixels.extend(
                sums.chunks_exact(side)
                    .map(|group| ((group.iter().sum::<u32>() + count / 2) / count) as u16),
            );
        }
        Self {
            width,
            height,
            pixels,
            binning,
            ..self
        }
    }
}

/// Returns whether an image file looks incomplete, for example because it is still being written.
pub(crate) fn is_partial(bytes: &[u8]) -> bool {
    let is_partial_page = |page: &[u8]| match Scan::read(page) {
        Ok(scan) => matches!(scan.defect, Some(Defect::MissingRows(_) | Defect::MissingTile(..))),
        Err(error) => matches!(error, ScanError::Damaged(_) | ScanError::OtherType(None)),
    };
    match split_two_pages(bytes) {
        Some(pages) => pages.iter().any(|page| is_partial_page(page)),
        None => !jpeg::is_fully_written(bytes) && is_partial_page(bytes),
    }
}

/// Estimates the grey value of air as the median of the brightest pixels. Returns at least 1.
fn estimate_air_level(pixels: &[u16]) -> u16 {
    let mut counts = vec![0_usize; 1 << 16];
    pixels.iter().for_each(|pixel| counts[usize::from(*pixel)] += 1);
    // Finds the highest grey value with more than `count` pixels at or above it.
    let level_at_rank = |count: usize| {
        let mut seen = 0;
        let level = counts.iter().rposition(|bin_count| {
            seen += bin_count;
            seen > count
        });
        level.unwrap_or(0)
    };
    let bright = level_at_rank((AIR_SHARE_MIN * pixels.len() as f64) as usize);
    let air_pixel_count: usize = counts[(AIR_BRIGHTNESS_RATIO_MIN * bright as f64) as usize..]
        .iter()
        .sum();
    level_at_rank(air_pixel_count / 2).max(1) as u16
}
