//! Lossless compression of raw readings. Images are delta-encoded: neighbouring columns are similar, so the high byte
//! of most 16-bit deltas is 0. The result is Huffman-coded. Decompression restores the exact bytes, so the digest of a
//! blob does not change.
//!
//! ```text
//! "PBLS"  u32 length  u16 pictures, each: u32 pixels per column  u32 strips, each: u32 offset  u32 length
//! DEFLATE of: all bytes outside strips, in order; then for each picture the high bytes of all its deltas, then the low bytes
//! ```
//! Integers are big-endian. A picture is an X-ray image at one beam energy, and consists of strips. A strip is a
//! sequence of 16-bit pixels, stored column after column. A delta is the difference between a pixel and the pixel in
//! the same row of the previous column, which may be in the previous strip. Deltas are zigzag-encoded: 0, -1, 1 and -2
//! become 0, 1, 2 and 3.

use std::ops::Range;

use bytes::{Buf, BufMut, Bytes};
use miniz_oxide::deflate::core::{
    CompressorOxide, TDEFLFlush, TDEFLStatus, compress_to_output, create_comp_flags_from_zip_params,
};
use miniz_oxide::inflate::decompress_to_vec_with_limit;
use portcullis_domain::codec::{Canonical as _, CodecError, Reader};
use portcullis_domain::id::Digest;
use portcullis_proto::v1::ReadingBody;
use portcullis_proto::v1::reading_body::Content;
use prost::Message as _;

use super::derived::blob_key;
use super::pack::MAX_BLOB_BYTES;

const MAGIC: &[u8; 4] = b"PBLS";
/// A negative value selects raw DEFLATE, without a zlib header.
const WINDOW_BITS: i32 = -15;
/// The DEFLATE strategy that does not search for repeated sequences. The deltas are noise, which does not repeat.
const HUFFMAN_ONLY: i32 = 2;

/// The strips of an image at one energy.
#[derive(Debug, Default, PartialEq, Eq)]
struct Picture {
    /// Pixels per column.
    height: usize,
    /// Byte ranges of the strips, in image order.
    strips: Vec<Range<usize>>,
}

/// Compresses `content`; `None` if it has no images or would not shrink.
pub(super) fn compress(content: &Bytes) -> Option<Vec<u8>> {
    let pictures = find_pictures(content).ok()?;
    if pictures.is_empty() {
        return None;
    }
    let mut bytes = Vec::with_capacity(content.len());
    let mut end = 0;
    for strip in sorted_strips(&pictures) {
        bytes.extend_from_slice(content.get(end..strip.start)?);
        end = strip.end;
    }
    bytes.extend_from_slice(&content[end..]);
    for picture in &pictures {
        encode_deltas(picture, content, &mut bytes);
    }
    let mut out = Vec::with_capacity(content.len() * 2 / 3);
    out.put_slice(MAGIC);
    out.put_u32(u32::try_from(content.len()).ok()?);
    out.put_u16(u16::try_from(pictures.len()).ok()?);
    for picture in &pictures {
        out.put_u32(u32::try_from(picture.height).ok()?);
        out.put_u32(u32::try_from(picture.strips.len()).ok()?);
        for strip in &picture.strips {
            out.put_u32(u32::try_from(strip.start).ok()?);
            out.put_u32(u32::try_from(strip.len()).ok()?);
        }
    }
    let flags = create_comp_flags_from_zip_params(1, WINDOW_BITS, HUFFMAN_ONLY);
    let (status, _) = compress_to_output(&mut CompressorOxide::new(flags), &bytes, TDEFLFlush::Finish, |coded| {
        out.extend_from_slice(coded);
        true
    });
    (status == TDEFLStatus::Done && out.len() < content.len()).then_some(out)
}

/// Decodes stored bytes, compressed or not, and verifies the digest; `None` if they are corrupt.
pub(super) fn decode_verified(stored: Vec<u8>, digest: Digest) -> Option<Bytes> {
    if stored.starts_with(MAGIC)
        && let Some(content) = decompress(&stored)
        && Digest::of(&content) == digest
    {
        return Some(content.into());
    }
    (blob_key(&stored) == digest).then(|| stored.into())
}

fn decompress(stored: &[u8]) -> Option<Vec<u8>> {
    let mut input = stored.get(MAGIC.len()..)?;
    let length = input.try_get_u32().ok()? as usize;
    if length > MAX_BLOB_BYTES {
        return None;
    }
    let mut pictures = Vec::new();
    for _ in 0..input.try_get_u16().ok()? {
        let mut picture = Picture {
            height: input.try_get_u32().ok()? as usize,
            strips: Vec::new(),
        };
        if picture.height == 0 {
            return None;
        }
        for _ in 0..input.try_get_u32().ok()? {
            let start = input.try_get_u32().ok()? as usize;
            let end = start.checked_add(input.try_get_u32().ok()? as usize)?;
            picture.strips.push(start..end);
        }
        pictures.push(picture);
    }
    let bytes = decompress_to_vec_with_limit(input, length).ok()?;
    if bytes.len() != length {
        return None;
    }
    let mut content = vec![0; length];
    let (mut consumed, mut end) = (0, 0);
    for strip in sorted_strips(&pictures) {
        let gap = strip.start.checked_sub(end)?;
        content
            .get_mut(end..strip.start)?
            .copy_from_slice(bytes.get(consumed..consumed + gap)?);
        (consumed, end) = (consumed + gap, strip.end);
    }
    let gap = length.checked_sub(end)?;
    content[end..].copy_from_slice(bytes.get(consumed..consumed + gap)?);
    let mut deltas = bytes.get(consumed + gap..)?;
    for picture in &pictures {
        let (high, rest) = deltas.split_at_checked(picture.pixel_count())?;
        let (low, rest) = rest.split_at_checked(picture.pixel_count())?;
        decode_deltas(picture, high, low, &mut content)?;
        deltas = rest;
    }
    Some(content)
}

/// All strips, sorted by offset.
fn sorted_strips(pictures: &[Picture]) -> Vec<Range<usize>> {
    let mut strips: Vec<_> = pictures.iter().flat_map(|picture| picture.strips.clone()).collect();
    strips.sort_unstable_by_key(|strip| (strip.start, strip.end));
    strips
}

impl Picture {
    fn pixel_count(&self) -> usize {
        self.strips.iter().map(ExactSizeIterator::len).sum::<usize>() / 2
    }
}

fn encode_deltas(picture: &Picture, content: &[u8], out: &mut Vec<u8>) {
    let strips = picture.strips.iter().map(|strip| &content[strip.clone()]);
    let pixels: Vec<u16> = strips
        .flat_map(|strip| {
            strip
                .chunks_exact(2)
                .map(|pixel| u16::from_be_bytes([pixel[0], pixel[1]]))
        })
        .collect();
    let begin = out.len();
    out.resize(begin + pixels.len() * 2, 0);
    let (high, low) = out[begin..].split_at_mut(pixels.len());
    let previous = std::iter::repeat_n(&0, picture.height).chain(&pixels);
    for (((pixel, previous), high), low) in pixels.iter().zip(previous).zip(high).zip(low) {
        let delta = pixel.wrapping_sub(*previous).cast_signed();
        [*high, *low] = ((delta << 1) ^ (delta >> 15)).to_be_bytes();
    }
}

fn decode_deltas(picture: &Picture, high: &[u8], low: &[u8], content: &mut [u8]) -> Option<()> {
    let mut pixels: Vec<u16> = Vec::with_capacity(high.len());
    for (index, (high, low)) in high.iter().zip(low).enumerate() {
        let zigzag = u16::from_be_bytes([*high, *low]);
        let delta = (zigzag >> 1) ^ 0_u16.wrapping_sub(zigzag & 1);
        let previous = index.checked_sub(picture.height).map_or(0, |previous| pixels[previous]);
        pixels.push(previous.wrapping_add(delta));
    }
    let mut pixels = pixels.into_iter();
    for strip in &picture.strips {
        for (target, pixel) in content.get_mut(strip.clone())?.chunks_exact_mut(2).zip(&mut pixels) {
            target.copy_from_slice(&pixel.to_be_bytes());
        }
    }
    Some(())
}

/// Locates the images in `readings`, which one device produced during one pass of a container. The result is empty if
/// the device is not a scanner.
fn find_pictures(readings: &Bytes) -> Result<Vec<Picture>, CodecError> {
    let reader = &mut Reader::new(readings);
    let mut pictures: Vec<Picture> = Vec::new();
    for _ in 0..u32::take(reader)? {
        let length = u32::take(reader)? as usize;
        let body = readings.slice_ref(reader.take(length, "reading")?);
        let signature_length = u32::take(reader)? as usize;
        reader.take(signature_length, "signature")?;
        let Some(Content::ImageStrip(strip)) = ReadingBody::decode(body).ok().and_then(|body| body.content) else {
            return Ok(Vec::new());
        };
        let height = strip.height as usize;
        for (energy, image) in strip.energies.iter().enumerate() {
            // Decoding is zero-copy, so the pixels point into `readings`.
            let Some(start) = (image.pixels.as_ptr() as usize).checked_sub(readings.as_ptr() as usize) else {
                continue;
            };
            let end = start + image.pixels.len();
            if height == 0 || end > readings.len() || image.pixels.len() % 2 != 0 {
                continue;
            }
            if pictures.len() <= energy {
                pictures.resize_with(energy + 1, Picture::default);
            }
            let picture = &mut pictures[energy];
            picture.height = picture.height.max(height);
            picture.strips.push(start..end);
        }
    }
    pictures.retain(|picture| !picture.strips.is_empty());
    Ok(pictures)
}

#[cfg(test)]
pub(super) mod tests {
    use portcullis_domain::codec::to_bytes;
    use portcullis_domain::reading::SignedReading;
    use portcullis_proto::v1::{EnergyImage, ImageStrip, Weighing};
    use proptest::prelude::*;

    use super::*;

    fn encode_readings(contents: Vec<Content>) -> Bytes {
        let signed = |content| SignedReading {
            body: ReadingBody {
                device: "l1-xray".to_owned(),
                content: Some(content),
                ..ReadingBody::default()
            }
            .encode_to_vec(),
            signature: vec![7; 64],
        };
        to_bytes(&contents.into_iter().map(signed).collect::<Vec<_>>()).into()
    }

    /// Strips of a scan, in which neighbouring columns differ only by noise.
    fn strips(height: u32, widths: &[u32], energies: usize, noise: u16, seed: u64) -> Bytes {
        let mut state = seed;
        let mut random = move || {
            state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            (state >> 33) as u16 % noise.max(1)
        };
        let mut image = |width: u32| EnergyImage {
            pixels: (0..width * height)
                .flat_map(|index| {
                    ((index % height) as u16)
                        .wrapping_mul(300)
                        .wrapping_add(random())
                        .to_be_bytes()
                })
                .collect::<Vec<_>>()
                .into(),
            ..EnergyImage::default()
        };
        let strip = |width: &u32| {
            Content::ImageStrip(ImageStrip {
                width: *width,
                height,
                energies: (0..energies).map(|_| image(*width)).collect(),
                ..ImageStrip::default()
            })
        };
        encode_readings(widths.iter().map(strip).collect())
    }

    /// A scanner's readings of one pass.
    pub(in crate::blobs) fn scanner_readings(seed: u64) -> Bytes {
        strips(200, &[6, 6, 3], 2, 60, seed)
    }

    #[test]
    fn image_shrinks_and_round_trips() {
        let content = strips(400, &[20, 20, 1, 9], 2, 60, 3);
        let compressed = compress(&content).unwrap();
        assert!(
            compressed.len() * 5 < content.len() * 3,
            "{} of {}",
            compressed.len(),
            content.len()
        );
        assert_eq!(decode_verified(compressed, Digest::of(&content)), Some(content));
    }

    #[test]
    fn corrupt_header_never_yields_wrong_content() {
        let content = scanner_readings(5);
        let (compressed, digest) = (compress(&content).unwrap(), Digest::of(&content));
        for index in 0..60 {
            for damage in 1..=u8::MAX {
                let mut damaged = compressed.clone();
                damaged[index] ^= damage;
                assert!(
                    decode_verified(damaged, digest).is_none_or(|decoded| decoded == content),
                    "{index}: {damage}"
                );
            }
        }
    }

    #[test]
    fn content_without_images_is_not_compressed() {
        let weighing = Content::Weighing(Weighing::default());
        for content in [
            encode_readings(vec![weighing]),
            encode_readings(Vec::new()),
            Bytes::from_static(b"PBLSthing"),
            Bytes::new(),
        ] {
            assert_eq!(compress(&content), None);
            assert_eq!(decode_verified(content.to_vec(), Digest::of(&content)), Some(content));
        }
    }

    proptest! {
        #[test]
        fn any_scan_round_trips_and_corruption_is_detected(
            height in 1_u32..60, widths in prop::collection::vec(0_u32..9, 1..6), energies in 1_usize..3,
            noise in any::<u16>(), seed in any::<u64>(), damage in any::<(u32, u8)>()
        ) {
            let content = strips(height, &widths, energies, noise, seed);
            let digest = Digest::of(&content);
            if let Some(mut compressed) = compress(&content) {
                prop_assert_eq!(decode_verified(compressed.clone(), digest), Some(content.clone()));
                let index = damage.0 as usize % compressed.len();
                compressed[index] ^= damage.1.max(1);
                // Decoding may still succeed if the damage hit the trailing padding bits, which carry no data.
                prop_assert!(decode_verified(compressed, digest).is_none_or(|decoded| decoded == content));
            }
        }
    }
}
