//! Detects content beyond the first image in a file, which the decoders would silently ignore.

use image::ImageFormat;
use portcullis_domain::detail;
use portcullis_domain::finding::{Finding, FindingCode};

use super::decode::decompress;
use super::{ScanError, jpeg};

const PNG_MAGIC: &[u8] = b"\x89PNG\r\n\x1a\n";
const JPEG_MAGIC: &[u8] = b"\xff\xd8\xff";
/// A TIFF file with more image file directories (one per page or preview) is rejected.
const DIRECTORIES_MAX: usize = 64;

/// Rejects a file with an extra page, frame or appended image, and returns a finding for other unread content.
/// `decoded_len` is the number of bytes that the decoder consumed.
pub(super) fn check_extra_content(
    bytes: &[u8],
    format: ImageFormat,
    decoded_len: usize,
) -> Result<Option<Finding>, ScanError> {
    let end = match format {
        ImageFormat::Tiff => return check_tiff_pages(bytes),
        ImageFormat::Png => png_end(bytes)?,
        ImageFormat::Jpeg => jpeg::image_end(bytes).unwrap_or(decoded_len),
        _ => decoded_len,
    };
    let rest = bytes.get(end..).unwrap_or_default();
    if rest.iter().all(|byte| *byte == 0 || byte.is_ascii_whitespace()) {
        return Ok(None);
    }
    let is_pnm = matches!(rest.trim_ascii_start(), [b'P', b'1'..=b'7', ..]);
    if is_pnm || contains_image_header(rest) || rest.windows(JPEG_MAGIC.len()).any(|window| window == JPEG_MAGIC) {
        return Err(ScanError::SeveralImages);
    }
    let detail = detail!("image-trailing-bytes", bytes = rest.len());
    Ok(Some(Finding::typed(FindingCode::ElementUnused, "file", detail)))
}

/// Returns whether `bytes` contains a PNG or TIFF header at any offset. These headers are too long to occur in pixel
/// data by chance.
fn contains_image_header(bytes: &[u8]) -> bool {
    (0..bytes.len()).map(|at| &bytes[at..]).any(|rest| {
        let first_tag =
            |tiff: Tiff<'_>| tiff.read_uint(tiff.first_directory_offset()?.checked_add(tiff.entry_count_size())?, 2);
        rest.starts_with(PNG_MAGIC) || matches!(Tiff::parse(rest).and_then(first_tag), Some(254..=256))
    })
}

fn png_end(bytes: &[u8]) -> Result<usize, ScanError> {
    let mut offset = PNG_MAGIC.len();
    while let Some(&[a, b, c, d, ref kind @ ..]) = bytes.get(offset..).and_then(<[u8]>::first_chunk::<8>) {
        offset = offset
            .saturating_add(u32::from_be_bytes([a, b, c, d]) as usize)
            .saturating_add(12);
        match kind {
            b"fdAT" => return Err(ScanError::SeveralImages),
            b"IEND" => break,
            _ => {}
        }
    }
    Ok(offset)
}

pub(super) fn is_tiff(bytes: &[u8]) -> bool {
    Tiff::parse(bytes).is_some()
}

/// Returns the compression code of a TIFF file's first page, and its strips or tiles.
pub(super) fn tiff_chunks(bytes: &[u8]) -> Option<(usize, impl Iterator<Item = &[u8]>)> {
    let tiff = Tiff::parse(bytes)?;
    let (starts, sizes) = Tiff::CHUNK_TAGS
        .into_iter()
        .find_map(|(starts, sizes)| tiff.tag_values(starts).zip(tiff.tag_values(sizes)))?;
    let chunks = starts
        .into_iter()
        .zip(sizes)
        .filter_map(move |(start, size)| bytes.get(start..)?.get(..size));
    Some((*tiff.tag_values(Tiff::COMPRESSION)?.first()?, chunks))
}

/// Splits a two-page TIFF file into two single-page files. Returns `None` for any other file.
pub(crate) fn split_two_pages(bytes: &[u8]) -> Option<[Vec<u8>; 2]> {
    let (bytes, None) = decompress(bytes).ok()? else {
        return None;
    };
    let tiff = Tiff::parse(&bytes)?;
    let first = tiff.first_directory_offset()?;
    let (_, linked) = tiff.directory(first)?;
    let entries = tiff.read_uint(first, tiff.entry_count_size())?;
    let next_pointer_offset = first + tiff.entry_count_size() + entries * (4 + 2 * tiff.offset_size);
    let second = tiff
        .read_uint(next_pointer_offset, tiff.offset_size)
        .filter(|second| linked == [*second])?;
    if tiff.directory(second)? != (false, Vec::new()) {
        return None;
    }
    let (mut first_page, mut second_page) = (bytes.to_vec(), bytes.to_vec());
    first_page[next_pointer_offset..][..tiff.offset_size].fill(0);
    second_page.copy_within(
        next_pointer_offset..next_pointer_offset + tiff.offset_size,
        tiff.offset_size,
    );
    Some([first_page, second_page])
}

fn check_tiff_pages(bytes: &[u8]) -> Result<Option<Finding>, ScanError> {
    let Some(tiff) = Tiff::parse(bytes) else {
        return Ok(None);
    };
    let mut directories = Vec::from_iter(tiff.first_directory_offset());
    let mut visited = 0;
    while let Some(&offset) = directories.get(visited) {
        // An unreadable directory may be another page of a truncated file.
        let (is_preview, linked) = tiff.directory(offset).ok_or(ScanError::SeveralImages)?;
        directories.extend(linked);
        // With several directories, the first must be the full image and all others must be previews.
        if directories.len() > DIRECTORIES_MAX || (directories.len() > 1 && is_preview == (visited == 0)) {
            return Err(ScanError::SeveralImages);
        }
        visited += 1;
    }
    if contains_image_header(&bytes[1..]) {
        return Err(ScanError::SeveralImages);
    }
    Ok((visited > 1).then(|| {
        let detail = detail!("image-previews-ignored", pages = visited - 1);
        Finding::typed(FindingCode::ElementUnused, "pages", detail)
    }))
}

#[derive(Clone, Copy)]
struct Tiff<'a> {
    bytes: &'a [u8],
    little_endian: bool,
    /// The size of an offset in bytes: 4, or 8 in BigTIFF.
    offset_size: usize,
}

impl<'a> Tiff<'a> {
    const SUBFILE_TYPE: usize = 254;
    const SUB_DIRECTORIES: usize = 330;
    const COMPRESSION: usize = 259;
    /// The `(offsets, byte counts)` tags for strips and for tiles.
    const CHUNK_TAGS: [(usize, usize); 2] = [(273, 279), (324, 325)];

    fn parse(bytes: &'a [u8]) -> Option<Self> {
        let (little_endian, version) = match bytes {
            [b'I', b'I', version @ (42 | 43), 0, ..] => (true, version),
            [b'M', b'M', 0, version @ (42 | 43), ..] => (false, version),
            _ => return None,
        };
        let offset_size = if *version == 42 { 4 } else { 8 };
        Some(Self {
            bytes,
            little_endian,
            offset_size,
        })
    }

    fn read_uint(self, offset: usize, size: usize) -> Option<usize> {
        let digits = self.bytes.get(offset..)?.get(..size)?.iter();
        let append_byte = |number: u64, byte: &u8| number << 8 | u64::from(*byte);
        let number = match self.little_endian {
            true => digits.rev().fold(0, append_byte),
            false => digits.fold(0, append_byte),
        };
        number.try_into().ok()
    }

    fn first_directory_offset(self) -> Option<usize> {
        self.read_uint(self.offset_size, self.offset_size)
    }

    fn entry_count_size(self) -> usize {
        if self.offset_size == 4 { 2 } else { 8 }
    }

    /// Returns the integers of a tag in the first directory.
    fn tag_values(self, tag: usize) -> Option<Vec<usize>> {
        let first = self.first_directory_offset()?;
        let entries = self.read_uint(first, self.entry_count_size())?;
        let offsets = (first + self.entry_count_size()..self.bytes.len()).step_by(4 + 2 * self.offset_size);
        let entry = offsets.take(entries).find(|at| self.read_uint(*at, 2) == Some(tag))?;
        let size = match self.read_uint(entry + 2, 2)? {
            3 => 2,
            4 => 4,
            16 => 8,
            _ => return None,
        };
        let (count, value_offset) = (
            self.read_uint(entry + 4, self.offset_size)?,
            entry + 4 + self.offset_size,
        );
        let start = if count <= self.offset_size / size {
            value_offset
        } else {
            self.read_uint(value_offset, self.offset_size)?
        };
        (0..count)
            .map(|index| self.read_uint(start + index * size, size))
            .collect()
    }

    /// Parses the directory at `at`. Returns whether it describes a reduced-resolution preview, and the offsets of the
    /// directories that it links to.
    fn directory(self, at: usize) -> Option<(bool, Vec<usize>)> {
        let count = self.read_uint(at, self.entry_count_size())?;
        let (mut entry, mut is_preview, mut linked) = (at + self.entry_count_size(), false, Vec::new());
        for _ in 0..count {
            let value_offset = entry + 4 + self.offset_size;
            match self.read_uint(entry, 2)? {
                Self::SUBFILE_TYPE => is_preview = self.read_uint(value_offset, 4)? & 1 == 1,
                // Multiple sub-directories are not supported.
                Self::SUB_DIRECTORIES if self.read_uint(entry + 4, self.offset_size)? > 1 => return None,
                Self::SUB_DIRECTORIES => linked.push(self.read_uint(value_offset, self.offset_size)?),
                _ => {}
            }
            entry = value_offset + self.offset_size;
        }
        linked.extend(self.read_uint(entry, self.offset_size));
        linked.retain(|offset| *offset != 0);
        Some((is_preview, linked))
    }
}
