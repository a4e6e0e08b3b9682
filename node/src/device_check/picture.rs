//! The X-ray phantom image, and detection of encoding mistakes in a driver's scan of it.

use portcullis_proto::v1 as pb;

/// Width of the phantom image, in pixels.
pub(super) const WIDTH: usize = 640;
pub(super) const HEIGHT: usize = 300;
pub(super) const PIXEL_UM: u32 = 10_000;
/// Rows from the roof to the floor of the container.
pub(super) const CONTAINER_ROWS: std::ops::Range<u32> = 20..280;
/// The corrected pixel value of the open (unattenuated) beam.
pub(super) const OPEN_BEAM: f64 = 60_000.0;
/// Columns and rows of the grid that images are downsampled to, so that comparisons are independent of resolution.
const GRID_SIZE: (usize, usize) = (40, 20);
/// An image with a lower correlation is not recognised as the phantom.
const MIN_CORRELATION: f32 = 0.85;
/// An alternative decoding is preferred only if it improves the correlation by more than this.
const CORRELATION_MARGIN: f32 = 0.03;

/// An image of X-ray transmission values from 0 to 1, in column-major order from top to bottom.
#[derive(Debug, Clone)]
pub(super) struct Picture {
    width: usize,
    height: usize,
    pixels: Vec<f32>,
}

/// A mistake in a driver's image encoding.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum EncodingMistake {
    /// 16-bit values are little-endian.
    LittleEndian,
    /// Pixels are in row-major order.
    RowMajor,
    /// The first column is the rear end.
    Mirrored,
    /// The first row is the floor.
    UpsideDown,
    /// Values are inverted, so dense material appears bright.
    Negative,
}

impl EncodingMistake {
    pub(super) const ALL: [Self; 5] = [
        Self::LittleEndian,
        Self::RowMajor,
        Self::Mirrored,
        Self::UpsideDown,
        Self::Negative,
    ];

    /// Returns a description of the mistake and a suggested fix.
    pub(super) fn description_and_fix(self) -> (&'static str, &'static str) {
        match self {
            Self::LittleEndian => (
                "the bytes of each pixel are swapped",
                "write `pixels` as 16-bit big-endian values, the high byte first",
            ),
            Self::RowMajor => (
                "pixels are in row-major order",
                "write `pixels` in column-major order, from top to bottom",
            ),
            Self::Mirrored => (
                "the picture is mirrored",
                "begin with the end of the container that passes the beam first: that is column 0",
            ),
            Self::UpsideDown => (
                "the picture is upside down",
                "begin each column at its top: row 0 is above the roof",
            ),
            Self::Negative => (
                "the picture is a negative",
                "send transmission values: 0 where the beam is blocked, 60,000 in open beam",
            ),
        }
    }
}

/// The result of comparing an image with the phantom.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum PhantomMatch {
    /// The image shows the phantom. Contains the encoding mistakes and the relative open-beam level (1 is correct).
    Recognised(Vec<EncodingMistake>, f32),
    Unrecognised,
}

/// Returns whether the strip is within the protocol's size limits and the maximum width of a container image.
pub(super) fn is_within_limits(strip: &pb::ImageStrip) -> bool {
    let pixels = u64::from(strip.width) * u64::from(strip.height) * strip.energies.len() as u64;
    let end = u64::from(strip.first_column) + u64::from(strip.width);
    pixels <= 500_000 && strip.height <= 4_096 && end <= 1 << 14
}

impl Picture {
    /// The phantom: an open steel box with a wedge of five steps on the floor at its front end, and a bar below the roof at its
    /// rear end.
    pub(super) fn phantom() -> Self {
        let mut pixels = Vec::with_capacity(WIDTH * HEIGHT);
        for column in 0..WIDTH {
            for row in 0..HEIGHT {
                pixels.push(match (column, row) {
                    (0..17 | 623.., _) | (_, 0..20) => 1.0,
                    // The frame of the trailer.
                    (_, 280..) => 0.45,
                    (40..=239, 190..) => 0.1 + 0.1 * ((column - 40) / 40) as f32,
                    (400..=599, 40..=69) => 0.3,
                    _ => 0.92,
                });
            }
        }
        Self {
            width: WIDTH,
            height: HEIGHT,
            pixels,
        }
    }

    /// Encodes the image as a 16-bit, row-major PGM file.
    pub(super) fn to_pgm(&self) -> Vec<u8> {
        let mut file = format!("P5\n{} {}\n65535\n", self.width, self.height).into_bytes();
        for row in 0..self.height {
            for column in 0..self.width {
                let value = (self.pixels[column * self.height + row] * OPEN_BEAM as f32).round() as u16;
                file.extend(value.to_be_bytes());
            }
        }
        file
    }

    /// Returns the mean transmission of each grid cell.
    fn downsampled(&self) -> Vec<f32> {
        let transmission = |column: usize, row: usize| Some(self.pixels[column * self.height + row]);
        downsample(self.width, self.height, transmission).unwrap_or_default()
    }

    /// Compares the strips with the phantom, trying every combination of mistakes.
    pub(super) fn match_phantom(strips: &[&pb::ImageStrip]) -> PhantomMatch {
        let phantom = Self::phantom().downsampled();
        let decodings = [(false, false), (true, false), (false, true), (true, true)];
        let Some(decodings) = decodings
            .map(|(little_endian, row_major)| downsample_strips(strips, little_endian, row_major))
            .into_iter()
            .collect::<Option<Vec<_>>>()
        else {
            return PhantomMatch::Unrecognised;
        };
        let mut best: Option<(f32, Vec<EncodingMistake>, Vec<f32>)> = None;
        for mask in 0..1_u32 << EncodingMistake::ALL.len() {
            let mistakes: Vec<EncodingMistake> = (0..)
                .zip(EncodingMistake::ALL)
                .filter_map(|(bit, mistake)| (mask >> bit & 1 == 1).then_some(mistake))
                .collect();
            let has = |mistake| mistakes.contains(&mistake);
            let mut cells = decodings
                [usize::from(has(EncodingMistake::LittleEndian)) + 2 * usize::from(has(EncodingMistake::RowMajor))]
            .clone();
            if has(EncodingMistake::Mirrored) {
                cells = cells.chunks(GRID_SIZE.1).rev().flatten().copied().collect();
            }
            if has(EncodingMistake::UpsideDown) {
                cells = cells
                    .chunks(GRID_SIZE.1)
                    .flat_map(|column| column.iter().rev())
                    .copied()
                    .collect();
            }
            if has(EncodingMistake::Negative) {
                cells.iter_mut().for_each(|cell| *cell = 1.0 - *cell);
            }
            let similarity = correlation(&phantom, &cells);
            // Each set of mistakes is tried after its subsets and must beat the best match by a margin. A mistake is
            // therefore reported only if assuming it clearly improves the match.
            if best
                .as_ref()
                .is_none_or(|(best_similarity, ..)| similarity > best_similarity + CORRELATION_MARGIN)
            {
                best = Some((similarity, mistakes, cells));
            }
        }
        match best {
            Some((similarity, mistakes, cells)) if similarity >= MIN_CORRELATION => {
                let open_beam_cells = phantom.iter().zip(&cells).filter(|(phantom, _)| **phantom > 0.999);
                let open_beam_cells: Vec<f32> = open_beam_cells.map(|(_, cell)| *cell).collect();
                let level = open_beam_cells.iter().sum::<f32>() / open_beam_cells.len().max(1) as f32;
                PhantomMatch::Recognised(mistakes, level)
            }
            _ => PhantomMatch::Unrecognised,
        }
    }
}

/// Downsamples an image to `GRID_SIZE` cells in column-major order, averaging a few pixels per cell. Returns `None` if
/// a pixel is missing.
fn downsample(width: usize, height: usize, transmission: impl Fn(usize, usize) -> Option<f32>) -> Option<Vec<f32>> {
    const SAMPLES_PER_AXIS: usize = 4;
    let (columns, rows) = GRID_SIZE;
    // Splits `size` pixels into `count` equal intervals, and returns the middle pixel of interval `index`.
    let sample_position = |index: usize, count: usize, size: usize| (2 * index + 1) * size / (2 * count);
    let mut cells = Vec::with_capacity(columns * rows);
    for column in 0..columns {
        for row in 0..rows {
            let mut sum = 0.0;
            for sample in 0..SAMPLES_PER_AXIS * SAMPLES_PER_AXIS {
                let x = sample_position(
                    column * SAMPLES_PER_AXIS + sample / SAMPLES_PER_AXIS,
                    columns * SAMPLES_PER_AXIS,
                    width,
                );
                let y = sample_position(
                    row * SAMPLES_PER_AXIS + sample % SAMPLES_PER_AXIS,
                    rows * SAMPLES_PER_AXIS,
                    height,
                );
                sum += transmission(x, y)?;
            }
            cells.push(sum / (SAMPLES_PER_AXIS * SAMPLES_PER_AXIS) as f32);
        }
    }
    Some(cells)
}

/// Decodes the strips with the given byte and pixel order, and downsamples the combined image.
fn downsample_strips(strips: &[&pb::ImageStrip], little_endian: bool, row_major: bool) -> Option<Vec<f32>> {
    let mut strips = strips.to_vec();
    strips.sort_by_key(|strip| strip.first_column);
    let height = strips.first()?.height as usize;
    let end = |strip: &&pb::ImageStrip| strip.first_column as usize + strip.width as usize;
    let width = strips.iter().map(end).max()?;
    let read_u16 = |bytes: &[u8], index: usize| {
        let pair = [*bytes.get(2 * index)?, *bytes.get(2 * index + 1)?];
        Some(f32::from(match little_endian {
            true => u16::from_le_bytes(pair),
            false => u16::from_be_bytes(pair),
        }))
    };
    downsample(width, height, |column, row| {
        let next_strip_index = strips.partition_point(|strip| strip.first_column as usize <= column);
        let strip = strips.get(next_strip_index.checked_sub(1)?)?;
        let strip_column = column - strip.first_column as usize;
        if strip_column >= strip.width as usize {
            // Treat gaps between strips as open beam, which distorts the comparison least.
            return Some(1.0);
        }
        let image = strip.energies.first()?;
        let index = match row_major {
            true => row * strip.width as usize + strip_column,
            false => strip_column * height + row,
        };
        let raw = read_u16(&image.pixels, index)?;
        Some(match &image.references {
            Some(references) => {
                let (dark, air) = (read_u16(&references.dark, row)?, read_u16(&references.air, row)?);
                (raw - dark) / (air - dark).max(1.0)
            }
            None => raw / OPEN_BEAM as f32,
        })
    })
}

/// Returns the Pearson correlation, which ignores brightness and contrast. Identical images give 1.
fn correlation(a: &[f32], b: &[f32]) -> f32 {
    let mean = |values: &[f32]| values.iter().sum::<f32>() / values.len().max(1) as f32;
    let (mean_a, mean_b) = (mean(a), mean(b));
    let (mut ab, mut aa, mut bb) = (0.0, 0.0, 0.0);
    for (a, b) in a.iter().zip(b) {
        let (a, b) = (a - mean_a, b - mean_b);
        ab += a * b;
        aa += a * a;
        bb += b * b;
    }
    ab / (aa * bb).sqrt().max(f32::MIN_POSITIVE)
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    /// Encodes the phantom as a driver with the given mistakes would.
    pub(in super::super) fn phantom_strips(mistakes: &[EncodingMistake]) -> Vec<pb::ImageStrip> {
        let phantom = Picture::phantom();
        let has = |mistake| mistakes.contains(&mistake);
        let value = |column: usize, row: usize| {
            let column = if has(EncodingMistake::Mirrored) {
                WIDTH - 1 - column
            } else {
                column
            };
            let row = if has(EncodingMistake::UpsideDown) {
                HEIGHT - 1 - row
            } else {
                row
            };
            let transmission = phantom.pixels[column * HEIGHT + row];
            let transmission = if has(EncodingMistake::Negative) {
                1.0 - transmission
            } else {
                transmission
            };
            let value = (transmission * OPEN_BEAM as f32) as u16;
            if has(EncodingMistake::LittleEndian) {
                value.to_le_bytes()
            } else {
                value.to_be_bytes()
            }
        };
        let width = 64;
        let strip = |first: usize| {
            let pixels: Vec<u8> = match has(EncodingMistake::RowMajor) {
                true => (0..HEIGHT)
                    .flat_map(|row| (0..width).flat_map(move |x| value(first + x, row)))
                    .collect(),
                false => (0..width)
                    .flat_map(|x| (0..HEIGHT).flat_map(move |row| value(first + x, row)))
                    .collect(),
            };
            pb::ImageStrip {
                first_column: first as u32,
                width: width as u32,
                height: HEIGHT as u32,
                column_um: PIXEL_UM,
                row_um: PIXEL_UM,
                container_rows: Some(pb::RowRange {
                    first: CONTAINER_ROWS.start,
                    end: CONTAINER_ROWS.end,
                }),
                energies: vec![pb::EnergyImage {
                    endpoint_kev: 6_000,
                    references: None,
                    pixels: pixels.into(),
                }],
                ..pb::ImageStrip::default()
            }
        };
        (0..WIDTH).step_by(width).map(strip).collect()
    }

    #[test]
    fn detects_every_mistake_alone_and_in_pairs() {
        let match_with =
            |mistakes: &[EncodingMistake]| Picture::match_phantom(&phantom_strips(mistakes).iter().collect::<Vec<_>>());
        let PhantomMatch::Recognised(false_positives, level) = match_with(&[]) else {
            panic!("the phantom was not recognised");
        };
        assert!(
            false_positives.is_empty() && (level - 1.0).abs() < 0.01,
            "{false_positives:?} {level}"
        );
        for (index, first) in EncodingMistake::ALL.into_iter().enumerate() {
            for second in &EncodingMistake::ALL[index..] {
                let injected = if first == *second {
                    vec![first]
                } else {
                    vec![first, *second]
                };
                let PhantomMatch::Recognised(detected, _) = match_with(&injected) else {
                    panic!("{injected:?} hides the phantom");
                };
                assert_eq!(detected, injected);
            }
        }
    }

    #[test]
    fn empty_scan_does_not_match_the_phantom() {
        let mut strips = phantom_strips(&[]);
        for strip in &mut strips {
            strip.energies[0].pixels = vec![0xea; strip.energies[0].pixels.len()].into();
        }
        assert_eq!(
            Picture::match_phantom(&strips.iter().collect::<Vec<_>>()),
            PhantomMatch::Unrecognised
        );
        assert_eq!(Picture::match_phantom(&[]), PhantomMatch::Unrecognised);
    }
}
