//! Decodes image files strictly. For a damaged file, recovers the rows before the damage.

use std::borrow::Cow;
use std::io::{Cursor, Read};
use std::ops::Range;

use flate2::read::{MultiGzDecoder, ZlibDecoder};
use image::{ColorType, DynamicImage, ImageBuffer, ImageDecoder, ImageError, ImageFormat, ImageReader, Limits};
use portcullis_detectors::file_type;
use portcullis_domain::detail;
use portcullis_domain::finding::Finding;

use super::{BYTES_MAX, PIXELS_MAX, SIDE_PIXELS_RANGE, ScanError, jpeg, pages};

pub(super) const GZIP_MAGIC: [u8; 2] = [0x1f, 0x8b];
/// The shortest run of zeros in compressed data that may be an unwritten block, as left by an interrupted copy.
const ZERO_RUN_BYTES_MIN: usize = 16;
/// LZW, PackBits and JPEG with standard tables never write this many zeros in a row.
const TIFF_ZERO_RUN_BYTES: usize = 256;

pub(super) struct Decoded {
    pub(super) image: DynamicImage,
    /// The error from strict decoding, if any. The missing rows of `image` are then a uniform grey.
    pub(super) damage: Option<ScanError>,
}

/// Decodes a file, recovering what it can if the file is damaged. Damage is an error only if no pixels can be
/// recovered.
pub(super) fn decode(file: &[u8], findings: &mut Vec<Finding>) -> Result<Decoded, ScanError> {
    let (bytes, damage) = decompress(file)?;
    match damage.map_or_else(|| decode_strict(&bytes, findings), Err) {
        Ok(image) => Ok(Decoded { image, damage: None }),
        Err(damage @ ScanError::Damaged(_)) => match recover(&bytes) {
            Some(image) => Ok(Decoded {
                image,
                damage: Some(damage),
            }),
            None => Err(damage),
        },
        Err(other) => Err(other),
    }
}

/// Returns the width and height from the header, without decoding the pixels.
pub(crate) fn dimensions(file: &[u8]) -> Result<(u32, u32), ScanError> {
    let (bytes, _) = decompress(file)?;
    Ok(open(&mut Cursor::new(&bytes[..]), format_of(&bytes)?)?.dimensions())
}

/// Removes gzip compression, if any. For a damaged stream, returns its beginning and the error.
pub(super) fn decompress(bytes: &[u8]) -> Result<(Cow<'_, [u8]>, Option<ScanError>), ScanError> {
    let (mut uncompressed, mut damage) = (Cow::Borrowed(bytes), None);
    if bytes.starts_with(&GZIP_MAGIC) {
        let mut inflated = Vec::new();
        let inflate = |from: &[u8], to: &mut Vec<u8>| MultiGzDecoder::new(from).take(BYTES_MAX + 1).read_to_end(to);
        if let Err(error) = inflate(bytes, &mut inflated) {
            damage = Some(ScanError::Damaged(format!("gzip: {error}")));
            inflated.clear();
            _ = inflate(truncate_at_zero_run(bytes), &mut inflated);
        }
        uncompressed = Cow::Owned(inflated);
    }
    if uncompressed.len() as u64 > BYTES_MAX {
        return Err(ScanError::TooLarge);
    }
    Ok((uncompressed, damage))
}

fn format_of(bytes: &[u8]) -> Result<ImageFormat, ScanError> {
    match image::guess_format(bytes) {
        // `guess_format` lacks the signature of BigTIFF.
        _ if pages::is_tiff(bytes) => Ok(ImageFormat::Tiff),
        Ok(format @ (ImageFormat::Png | ImageFormat::Jpeg | ImageFormat::Pnm)) => Ok(format),
        _ => Err(ScanError::OtherType(file_type::detect(bytes))),
    }
}

fn to_scan_error(error: ImageError) -> ScanError {
    match error {
        ImageError::Limits(_) => ScanError::TooLarge,
        other => ScanError::Damaged(other.to_string()),
    }
}

/// Reads the header and checks the limits.
fn open(cursor: &mut Cursor<&[u8]>, format: ImageFormat) -> Result<impl ImageDecoder, ScanError> {
    let mut limits = Limits::default();
    limits.max_alloc = Some(BYTES_MAX);
    let mut reader = ImageReader::with_format(cursor, format);
    reader.limits(limits);
    let decoder = reader.into_decoder().map_err(to_scan_error)?;
    let (width, height) = decoder.dimensions();
    if u64::from(width) * u64::from(height) > PIXELS_MAX || decoder.total_bytes() > BYTES_MAX {
        return Err(ScanError::TooLarge);
    }
    if !SIDE_PIXELS_RANGE.contains(&width) || !SIDE_PIXELS_RANGE.contains(&height) {
        return Err(ScanError::Size(width, height));
    }
    Ok(decoder)
}

fn decode_strict(bytes: &[u8], findings: &mut Vec<Finding>) -> Result<DynamicImage, ScanError> {
    let (format, mut cursor) = (format_of(bytes)?, Cursor::new(bytes));
    let mut decoder = open(&mut cursor, format)?;
    let orientation = decoder.orientation().map_err(to_scan_error)?;
    let mut image = if format == ImageFormat::Jpeg {
        let (size, colour) = (decoder.dimensions(), decoder.color_type());
        drop(decoder);
        from_samples(size, colour, jpeg::decode(bytes, colour)?)
            .ok_or_else(|| ScanError::Damaged(detail!("image-damage-jpeg-format").to_string()))?
    } else {
        DynamicImage::from_decoder(decoder).map_err(to_scan_error)?
    };
    if has_zeroed_tiff_chunk(bytes) {
        return Err(ScanError::Damaged(detail!("image-damage-tiff-zeroed").to_string()));
    }
    findings.extend(pages::check_extra_content(bytes, format, cursor.position() as usize)?);
    image.apply_orientation(orientation);
    Ok(image)
}

/// Detects zeroed blocks in compressed TIFF data. The decoder misses them because it stops once a strip has enough
/// pixels and verifies no checksum.
fn has_zeroed_tiff_chunk(bytes: &[u8]) -> bool {
    const UNCOMPRESSED: usize = 1;
    const DEFLATE: [usize; 2] = [8, 32_946];
    let Some((compression, mut chunks)) = pages::tiff_chunks(bytes).filter(|(code, _)| *code != UNCOMPRESSED) else {
        return false;
    };
    // Limit the total bytes examined. Chunks (the TIFF's strips or tiles) may overlap, so the size of the file is not a
    // limit.
    let mut bytes_left = 3 * BYTES_MAX;
    chunks.any(|chunk| {
        bytes_left = bytes_left.saturating_sub(chunk.len() as u64);
        match longest_zero_run(chunk) {
            _ if bytes_left == 0 => true,
            Some(_) if DEFLATE.contains(&compression) => {
                let mut inflater = ZlibDecoder::new(chunk).take(bytes_left);
                let result = std::io::copy(&mut inflater, &mut std::io::sink());
                bytes_left = inflater.limit();
                result.is_err()
            }
            zeros => zeros.is_some_and(|run| run.len() >= TIFF_ZERO_RUN_BYTES),
        }
    })
}

fn recover(bytes: &[u8]) -> Option<DynamicImage> {
    let format = format_of(bytes).ok()?;
    let sample_bytes = open(&mut Cursor::new(bytes), format).ok()?.total_bytes() as usize;
    let repaired = match format {
        ImageFormat::Jpeg => jpeg::truncate_at_damage(bytes),
        ImageFormat::Png => truncate_at_zero_run(bytes).to_vec(),
        _ if has_zeroed_tiff_chunk(bytes) => return None,
        // The only way for uncompressed data to be undecodable is truncation, so pad it with zeros.
        _ => [bytes, &vec![0; sample_bytes]].concat(),
    };
    let mut cursor = Cursor::new(&repaired[..]);
    let mut decoder = open(&mut cursor, format).ok()?;
    let orientation = decoder.orientation().ok()?;
    let (size, colour) = (decoder.dimensions(), decoder.color_type());
    let mut samples = vec![0; decoder.total_bytes() as usize];
    if decoder.read_image(&mut samples).is_err() {
        // Only the PNG decoder leaves its finished rows in the buffer, still in the file's byte order.
        if format != ImageFormat::Png {
            return None;
        }
        if colour.bytes_per_pixel() > colour.channel_count() {
            for sample in samples.as_chunks_mut().0 {
                *sample = u16::from_be_bytes(*sample).to_ne_bytes();
            }
        }
    }
    let mut image = from_samples(size, colour, samples)?;
    image.apply_orientation(orientation);
    Some(image)
}

fn from_samples((width, height): (u32, u32), colour: ColorType, samples: Vec<u8>) -> Option<DynamicImage> {
    let to_u16_samples =
        |samples: &[u8]| Vec::from_iter(samples.as_chunks().0.iter().map(|pair| u16::from_ne_bytes(*pair)));
    match colour {
        ColorType::L8 => ImageBuffer::from_raw(width, height, samples).map(DynamicImage::ImageLuma8),
        ColorType::La8 => ImageBuffer::from_raw(width, height, samples).map(DynamicImage::ImageLumaA8),
        ColorType::Rgb8 => ImageBuffer::from_raw(width, height, samples).map(DynamicImage::ImageRgb8),
        ColorType::Rgba8 => ImageBuffer::from_raw(width, height, samples).map(DynamicImage::ImageRgba8),
        ColorType::L16 => ImageBuffer::from_raw(width, height, to_u16_samples(&samples)).map(DynamicImage::ImageLuma16),
        ColorType::Rgb16 => {
            ImageBuffer::from_raw(width, height, to_u16_samples(&samples)).map(DynamicImage::ImageRgb16)
        }
        _ => None,
    }
}

/// Truncates compressed data at an unwritten block, because the rest would decode to noise.
fn truncate_at_zero_run(bytes: &[u8]) -> &[u8] {
    &bytes[..longest_zero_run(bytes).map_or(bytes.len(), |run| run.start)]
}

/// Returns the longest run of zeros, if it could be an unwritten block.
pub(super) fn longest_zero_run(bytes: &[u8]) -> Option<Range<usize>> {
    let (mut start, mut longest) = (0, 0..0);
    for (index, byte) in bytes.iter().enumerate() {
        if *byte != 0 {
            start = index + 1;
        } else if index + 1 - start > longest.len() {
            longest = start..index + 1;
        }
    }
    (longest.len() >= ZERO_RUN_BYTES_MIN).then_some(longest)
}
