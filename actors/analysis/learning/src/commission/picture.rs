//! Assembles X-ray strips into a single image, for duplicate detection and for the report.

use image::codecs::jpeg::JpegEncoder;
use image::codecs::png::PngEncoder;
use image::{GrayImage, ImageBuffer, Luma, imageops};
use portcullis_domain::reading::{ImageStrip, TRANSMISSION_FULL};

/// Size limit of an assembled image.
const PIXELS_MAX: u64 = 64_000_000;
/// Width of an image in the report, in pixels.
const REPORT_IMAGE_WIDTH: u32 = 720;
/// Columns and rows of a thumbnail.
const THUMBNAIL_SIZE: (u32, u32) = (32, 12);
/// Two thumbnails match if no pixel differs by more than this, out of 255. Errors from JPEG compression and rescaling
/// are smaller.
const PIXEL_TOLERANCE: u8 = 3;

/// X-ray transmission at the highest energy, in row-major order.
pub(super) struct Picture {
    pixels: ImageBuffer<Luma<u16>, Vec<u16>>,
    /// Pixel aspect ratio: width divided by height.
    aspect: f64,
}

/// A low-resolution fingerprint of an image that is robust to format conversion and resizing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Thumbnail(Vec<u8>);

impl Picture {
    /// Returns `None` if the strips are empty or the image would be too large.
    pub(super) fn from_strips(strips: &[ImageStrip]) -> Option<Self> {
        let first = strips.first()?;
        let ends = strips
            .iter()
            .map(|strip| strip.first_column.saturating_add(strip.width));
        let (width, height) = (ends.max()?, first.height);
        if !(1..=PIXELS_MAX).contains(&(u64::from(width) * u64::from(height))) {
            return None;
        }
        let mut pixels = vec![TRANSMISSION_FULL; width as usize * height as usize];
        for strip in strips.iter().filter(|strip| strip.height == height) {
            let energy = strip.energies.last()?;
            let columns = energy.pixels.chunks_exact(height as usize).take(strip.width as usize);
            for (x, column) in (strip.first_column as usize..).zip(columns) {
                for (y, raw) in column.iter().enumerate() {
                    let references = energy.references.as_ref();
                    let dark_and_air = references.and_then(|levels| levels.dark.get(y).zip(levels.air.get(y)));
                    pixels[y * width as usize + x] = dark_and_air.map_or(*raw, |(dark, air)| {
                        let transmission =
                            f32::from(raw.saturating_sub(*dark)) / f32::from(air.saturating_sub(*dark).max(1));
                        (transmission * f32::from(TRANSMISSION_FULL)) as u16
                    });
                }
            }
        }
        Some(Self {
            pixels: ImageBuffer::from_raw(width, height, pixels)?,
            aspect: f64::from(first.column_um.max(1)) / f64::from(first.row_um.max(1)),
        })
    }

    pub(super) fn size(&self) -> (u32, u32) {
        self.pixels.dimensions()
    }

    pub(super) fn pixels(&self) -> &[u16] {
        self.pixels.as_raw()
    }

    pub(super) fn thumbnail(&self) -> Thumbnail {
        Thumbnail(
            self.scaled(THUMBNAIL_SIZE.0, THUMBNAIL_SIZE.1, |transmission| transmission)
                .into_raw(),
        )
    }

    /// Encodes a JPEG for the report, with square pixels and brightened to show detail in dense loads.
    pub(super) fn report_jpeg(&self) -> Vec<u8> {
        let (width, height) = self.size();
        let scaled_height = f64::from(REPORT_IMAGE_WIDTH) * f64::from(height) / (f64::from(width) * self.aspect);
        self.jpeg(
            REPORT_IMAGE_WIDTH,
            (scaled_height as u32).clamp(1, REPORT_IMAGE_WIDTH),
            f32::sqrt,
        )
    }

    /// Encodes a JPEG of the given size. `tone_curve` maps transmission to grey level.
    pub(super) fn jpeg(&self, width: u32, height: u32, tone_curve: fn(f32) -> f32) -> Vec<u8> {
        let mut bytes = Vec::new();
        JpegEncoder::new_with_quality(&mut bytes, 85)
            .encode_image(&self.scaled(width, height, tone_curve))
            .expect("a small grey image fits into a JPEG in memory");
        bytes
    }

    /// Encodes a lossless PNG.
    pub(super) fn png(&self) -> Option<Vec<u8>> {
        let mut bytes = Vec::new();
        self.pixels.write_with_encoder(PngEncoder::new(&mut bytes)).ok()?;
        Some(bytes)
    }

    fn scaled(&self, width: u32, height: u32, tone_curve: fn(f32) -> f32) -> GrayImage {
        let small = imageops::resize(&self.pixels, width, height, imageops::FilterType::Triangle);
        let grey = |x, y| tone_curve(f32::from(small.get_pixel(x, y).0[0]) / f32::from(TRANSMISSION_FULL)) * 255.0;
        GrayImage::from_fn(width, height, |x, y| Luma([grey(x, y).round() as u8]))
    }
}

impl Thumbnail {
    /// Returns the sum of all pixels. The sums of matching thumbnails differ by at most [`Self::SUM_TOLERANCE`].
    pub(super) fn sum(&self) -> u32 {
        self.0.iter().map(|cell| u32::from(*cell)).sum()
    }

    pub(super) const SUM_TOLERANCE: u32 = THUMBNAIL_SIZE.0 * THUMBNAIL_SIZE.1 * PIXEL_TOLERANCE as u32;

    pub(super) fn is_similar_to(&self, other: &Self) -> bool {
        // Start in the middle to find a difference sooner, since the top rows show only air.
        let cells = || self.0.iter().zip(&other.0);
        let mut cells = cells().skip(self.0.len() / 2).chain(cells());
        cells.all(|(a, b)| a.abs_diff(*b) <= PIXEL_TOLERANCE)
    }
}
