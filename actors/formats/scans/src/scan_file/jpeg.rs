//! Strict JPEG decoding. The format has no checksum, and the `image` crate fills undecodable regions with grey, which
//! looks like cargo.

use std::cmp::Reverse;
use std::ops::Range;

use image::ColorType;
use portcullis_domain::detail;
use zune_jpeg::JpegDecoder;
use zune_jpeg::errors::DecodeErrors;
use zune_jpeg::zune_core::bytestream::ZCursor;
use zune_jpeg::zune_core::colorspace::ColorSpace;
use zune_jpeg::zune_core::options::DecoderOptions;

use super::ScanError;
use super::decode::longest_zero_run;

const PROGRESSIVE_FRAME: u8 = 0xc2;
const START_OF_SCAN: u8 = 0xda;
const END_OF_IMAGE: [u8; 2] = [0xff, 0xd9];
/// Encoders pad a pass with fewer bytes than this. If the decoder ignores this many bytes at the end of a pass, they
/// are surplus data, which indicates damage.
const SURPLUS_BYTES: usize = 4;
/// Arbitrary bytes that are spliced into a file to test whether the decoder reads that position. If it does, the
/// decoded image changes.
const FILLERS: [&[u8]; 2] = [&[0x55; 64], &[0xca; 64]];
/// Limits the tests for surplus data, because each test decodes the file again.
const SURPLUS_TESTS_MAX: usize = 3;
/// The decoder rejects files with more passes.
const PASSES_MAX: usize = 100;

/// One pass over the image, which the standard calls a scan.
struct Pass {
    /// The byte range of the entropy-coded data.
    data: Range<usize>,
    /// Whether the pass only adds a low-order bit to coefficients from earlier passes.
    is_refinement: bool,
}

/// The segments of the first image in a file.
#[derive(Default)]
struct Layout {
    passes: Vec<Pass>,
    is_progressive: bool,
    /// For a progressive file, a bitmask of the luminance coefficients that have not reached full precision.
    unfinished_coefficients: u64,
    /// The offset just past the image, or `None` if the end marker is missing.
    end: Option<usize>,
}

impl Layout {
    /// Parses the segment structure. Segments are skipped by length, because an embedded thumbnail has its own end
    /// marker.
    fn parse(bytes: &[u8]) -> Self {
        let (mut layout, mut offset, mut luminance_component) = (Self::default(), 2, None);
        loop {
            offset = next_marker(bytes, offset);
            match bytes[offset..] {
                [_, marker @ (0xd8 | 0xd9), ..] => {
                    layout.end = Some(if marker == 0xd9 { offset + 2 } else { offset });
                    return layout;
                }
                [_, marker, high, low, ..] => {
                    let end = offset + 2 + usize::from(u16::from_be_bytes([high, low]));
                    let header = bytes.get(offset + 4..end).unwrap_or_default();
                    offset = end;
                    match (marker, header) {
                        (PROGRESSIVE_FRAME, _) => {
                            (layout.is_progressive, layout.unfinished_coefficients) = (true, u64::MAX);
                            luminance_component = header.get(6);
                        }
                        (START_OF_SCAN, [_, component, .., first, last, bits]) if layout.passes.len() <= PASSES_MAX => {
                            offset = next_marker(bytes, end);
                            layout.passes.push(Pass {
                                data: end..offset,
                                is_refinement: bits >> 4 != 0,
                            });
                            if Some(component) == luminance_component && bits & 0x0f == 0 {
                                (*first..=(*last).min(63))
                                    .for_each(|index| layout.unfinished_coefficients &= !(1 << index));
                            }
                        }
                        _ => {}
                    }
                }
                _ => return layout,
            }
        }
    }
}

/// Returns the offset of the next marker other than a restart marker, or the file length if there is none.
fn next_marker(bytes: &[u8], from: usize) -> usize {
    let mut pairs = bytes.get(from..).unwrap_or_default().windows(2);
    let found = pairs.position(|pair| matches!(pair, [0xff, 0xc0..=0xcf | 0xd8..=0xfe]));
    found.map_or(bytes.len(), |offset| from + offset)
}

/// Returns the offset after the first image.
pub(super) fn image_end(bytes: &[u8]) -> Option<usize> {
    Layout::parse(bytes).end
}

/// Returns whether `bytes` is a JPEG with all its passes and no run of zeros that could be unwritten space. Does not
/// decode the image.
pub(super) fn is_fully_written(bytes: &[u8]) -> bool {
    bytes.starts_with(&[0xff, 0xd8]) && {
        let Layout {
            passes,
            unfinished_coefficients,
            end,
            ..
        } = Layout::parse(bytes);
        let has_zeros = |pass: &Pass| longest_zero_run(&bytes[pass.data.clone()]).is_some();
        end.is_some() && unfinished_coefficients == 0 && !passes.is_empty() && !passes.iter().any(has_zeros)
    }
}

/// Decodes to the same samples as the `image` crate, but fails if the data is incomplete or corrupt.
pub(super) fn decode(bytes: &[u8], colour: ColorType) -> Result<Vec<u8>, ScanError> {
    let corrupt = || ScanError::Damaged(detail!("image-damage-jpeg-corrupt").to_string());
    let layout = Layout::parse(bytes);
    if layout.end.is_none() || layout.unfinished_coefficients != 0 {
        return Err(ScanError::Damaged(detail!("image-damage-jpeg-truncated").to_string()));
    }
    let samples = decode_samples(bytes, colour).map_err(|_| corrupt())?;
    let decodes_identically = |changed: &[u8]| decode_samples(changed, colour).is_ok_and(|other| other == samples);
    // Even in strict mode, the decoder accepts a progressive pass that ends early, by padding it. To detect that,
    // append filler to every pass. The image changes only if a pass was short of data.
    if layout.is_progressive {
        let mut extended = bytes.to_vec();
        for pass in layout.passes.iter().rev() {
            let fill_bytes = bytes[pass.data.clone()]
                .iter()
                .rev()
                .take_while(|byte| **byte == 0xff)
                .count();
            extended.splice(pass.data.end - fill_bytes..pass.data.end, FILLERS[0].iter().copied());
        }
        if !decodes_identically(&extended) {
            return Err(corrupt());
        }
    }
    // A run of zeros can be a valid encoding of blank blocks. But if the zeros overwrote other data, the decoder
    // completes the image before the end of the pass and ignores the rest. So the file is damaged if removing or
    // replacing the last bytes of such a pass leaves the image unchanged.
    let main_passes = layout.passes.iter().filter(|pass| !pass.is_refinement);
    let mut passes_with_zeros = Vec::from_iter(main_passes.map(|pass| &pass.data).filter_map(|pass| {
        let last = pass.start + bytes[pass.clone()].iter().rposition(|byte| !matches!(byte, 0 | 0xff))?;
        Some((
            longest_zero_run(&bytes[pass.start..last])?.len(),
            last - SURPLUS_BYTES..pass.end,
        ))
    }));
    passes_with_zeros.sort_by_key(|(zero_run_length, _)| Reverse(*zero_run_length));
    for (_, tail) in passes_with_zeros.into_iter().take(SURPLUS_TESTS_MAX) {
        let is_ignored =
            |filler: &[u8]| decodes_identically(&[&bytes[..tail.start], filler, &bytes[tail.end..]].concat());
        if is_ignored(&[]) && FILLERS.into_iter().all(is_ignored) {
            return Err(ScanError::Damaged(detail!("image-damage-jpeg-zeroed").to_string()));
        }
    }
    Ok(samples)
}

fn decode_samples(bytes: &[u8], colour: ColorType) -> Result<Vec<u8>, DecodeErrors> {
    let options = DecoderOptions::default()
        .set_max_width(usize::MAX)
        .set_max_height(usize::MAX)
        .jpeg_set_out_colorspace(match colour {
            ColorType::L8 => ColorSpace::Luma,
            ColorType::La8 => ColorSpace::LumaA,
            ColorType::Rgba8 => ColorSpace::RGBA,
            _ => ColorSpace::RGB,
        });
    // Parse headers leniently, because padding between header segments is harmless.
    let mut decoder = JpegDecoder::new_with_options(ZCursor::new(bytes), options.set_strict_mode(false));
    decoder.decode_headers()?;
    decoder.set_options(decoder.options().set_strict_mode(true));
    decoder.decode()
}

/// Returns a copy of a damaged file that ends before its unwritten block, if it has one.
pub(super) fn truncate_at_damage(bytes: &[u8]) -> Vec<u8> {
    let layout = Layout::parse(bytes);
    let image = &bytes[..layout.end.unwrap_or(bytes.len())];
    let zero_run_start = |first: &Pass| Some(first.data.start + longest_zero_run(&image[first.data.start..])?.start);
    [
        &image[..layout.passes.first().and_then(zero_run_start).unwrap_or(image.len())],
        &END_OF_IMAGE,
    ]
    .concat()
}
