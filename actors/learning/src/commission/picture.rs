//! An X-ray image as one array, for fingerprints and for the report.

use image::codecs::jpeg::JpegEncoder;
use image::codecs::png::PngEncoder;
use image::{GrayImage, ImageBuffer, Luma, imageops};
use portcullis_domain::reading::{ImageStrip, TRANSMISSION_FULL};

/// The most pixels of an image that is put together.
const PIXELS_MAX: u64 = 64_000_000;
/// Width of an image in the report.
const SHOWN_WIDTH: u32 = 720;
/// Columns and rows of a thumbnail.
const THUMBNAIL: (u32, u32) = (32, 12);
/// Thumbnails are of one image if no cell differs by more than this, of 255. JPEG compression and rescaling stay below it.
const ALIKE: u8 = 3;

/// Transmission at the highest energy, row after row.
pub(super) struct Picture {
    pixels: ImageBuffer<Luma<u16>, Vec<u16>>,
    /// Width of a pixel over its height.
    aspect: f64,
}

/// A coarse copy of an image, which survives saving it in another format or size.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Thumbnail(Vec<u8>);

impl Picture {
    /// None if the strips make no image.
    pub(super) fn of(strips: &[ImageStrip]) -> Option<Self> {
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
                    let levels = references.and_then(|levels| levels.dark.get(y).zip(levels.air.get(y)));
                    pixels[y * width as usize + x] = levels.map_or(*raw, |(dark, air)| {
                        let share = f32::from(raw.saturating_sub(*dark)) / f32::from(air.saturating_sub(*dark).max(1));
                        (share * f32::from(TRANSMISSION_FULL)) as u16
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
        Thumbnail(self.scaled(THUMBNAIL.0, THUMBNAIL.1, |share| share).into_raw())
    }

    /// With square pixels, and brightened so that dense loads show.
    pub(super) fn shown(&self) -> Vec<u8> {
        let (width, height) = self.size();
        let shown = f64::from(SHOWN_WIDTH) * f64::from(height) / (f64::from(width) * self.aspect);
        self.jpeg(SHOWN_WIDTH, (shown as u32).clamp(1, SHOWN_WIDTH), f32::sqrt)
    }

    /// At this size, with a curve from transmission to grey.
    pub(super) fn jpeg(&self, width: u32, height: u32, curve: fn(f32) -> f32) -> Vec<u8> {
        let mut bytes = Vec::new();
        JpegEncoder::new_with_quality(&mut bytes, 85)
            .encode_image(&self.scaled(width, height, curve))
            .expect("a small grey image fits into a JPEG in memory");
        bytes
    }

    /// Without loss.
    pub(super) fn png(&self) -> Option<Vec<u8>> {
        let mut bytes = Vec::new();
        self.pixels.write_with_encoder(PngEncoder::new(&mut bytes)).ok()?;
        Some(bytes)
    }

    fn scaled(&self, width: u32, height: u32, curve: fn(f32) -> f32) -> GrayImage {
        let small = imageops::resize(&self.pixels, width, height, imageops::FilterType::Triangle);
        let grey = |x, y| curve(f32::from(small.get_pixel(x, y).0[0]) / f32::from(TRANSMISSION_FULL)) * 255.0;
        GrayImage::from_fn(width, height, |x, y| Luma([grey(x, y).round() as u8]))
    }
}

impl Thumbnail {
    /// The sum of its cells. Those of alike thumbnails differ by at most [`Self::SUM_SLACK`].
    pub(super) fn sum(&self) -> u32 {
        self.0.iter().map(|cell| u32::from(*cell)).sum()
    }

    pub(super) const SUM_SLACK: u32 = THUMBNAIL.0 * THUMBNAIL.1 * ALIKE as u32;

    pub(super) fn is_like(&self, other: &Self) -> bool {
        // The middle rows differ soonest: the top ones are air.
        let cells = || self.0.iter().zip(&other.0);
        let mut cells = cells().skip(self.0.len() / 2).chain(cells());
        cells.all(|(a, b)| a.abs_diff(*b) <= ALIKE)
    }
}
