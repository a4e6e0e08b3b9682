//! Converts radiation portal recordings and X-ray image files given on the command line to readings.

use std::error::Error;
use std::path::Path;
use std::str::FromStr;

use portcullis_client::channel::error_chain;
use portcullis_domain::reading::ReadingContent;
use portcullis_learning::input_file;
use portcullis_learning::recording::{Background, Recording};
use portcullis_learning::scan_file::{Geometry, Scan};

use crate::cli::files;
use crate::failure::Failure;

/// An X-ray image, converted to the readings that a scanner would send.
pub(crate) struct Image {
    /// Readings that report which parts of the image were cropped, interpolated or not read.
    pub(crate) prelude: Vec<ReadingContent>,
    pub(crate) strips: Vec<ReadingContent>,
    /// The container size-type code assumed for scaling the image, if none was given.
    pub(crate) assumed_size_type: Option<&'static str>,
}

/// The size of a pixel at the middle of the container.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PixelSize {
    width_um: u32,
    height_um: u32,
}

impl FromStr for PixelSize {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let micrometres = |text: &str| match text.trim().parse::<f64>() {
            Ok(mm) if (0.5..=100.0).contains(&mm) => Ok((mm * 1_000.0).round() as u32),
            _ => Err("expected millimetres from 0.5 to 100, such as 4, or width and height, such as 5.5x4"),
        };
        let (width, height) = text.split_once(['x', 'X']).unwrap_or((text, text));
        Ok(Self {
            width_um: micrometres(width)?,
            height_um: micrometres(height)?,
        })
    }
}

/// Reads a radiation portal recording, optionally taking the background from a separate file.
pub(crate) fn read_portal(pass_file: &Path, background: Option<&Path>) -> Result<Recording, Failure> {
    let (mut recording, pass_bytes) = parse_file(pass_file, Recording::read)?;
    let mut background_bytes = None;
    if let Some(file) = background {
        let (combined, bytes) = parse_file(file, |bytes| recording.with_background(Background::read(bytes)?))?;
        (recording, background_bytes) = (combined, Some(bytes));
    }
    recording.add_portal_findings(&pass_bytes, background_bytes.as_deref());
    Ok(recording)
}

/// Reads an X-ray image. `size_type` is the container's ISO 6346 size-type code, or empty if unknown.
pub(crate) fn read_image(file: &Path, size_type: &str, pixel: Option<PixelSize>) -> Result<Image, Failure> {
    let (scan, _) = parse_file(file, Scan::read_requiring_floor)?;
    let geometry = Geometry {
        size_type: (!size_type.is_empty()).then(|| size_type.to_owned()),
        column_um: pixel.map(|pixel| pixel.width_um),
        row_um: pixel.map(|pixel| pixel.height_um),
        ..Geometry::default()
    };
    let strips = scan.strips(&geometry).map_err(|error| {
        files::failure(file, error_chain(&error)).with_hint("check --size-type, or give --pixel-size")
    })?;
    Ok(Image {
        prelude: scan.prelude(),
        strips: strips.into_iter().map(ReadingContent::ImageStrip).collect(),
        assumed_size_type: scan.size_type_assumed(&geometry),
    })
}

/// Parses the value of `--size-type`.
pub(crate) fn parse_size_type(text: &str) -> Result<String, String> {
    let code = text.trim().to_ascii_uppercase();
    match code.as_bytes() {
        [b'2' | b'4' | b'L' | b'M', rest @ ..] if rest.len() == 3 && rest.iter().all(u8::is_ascii_alphanumeric) => {
            Ok(code)
        }
        _ => Err(
            "expected the ISO 6346 code of a container of 20 to 48 feet, such as 22G1, 42G1, 45G1 or 45R1".to_owned(),
        ),
    }
}

/// Returns the parsed value and the file's content.
fn parse_file<T, E: Error + 'static>(
    file: &Path,
    parse: impl FnOnce(&[u8]) -> Result<T, E>,
) -> Result<(T, Vec<u8>), Failure> {
    let bytes =
        input_file::read(file).map_err(|error| files::failure(file, format!("cannot read the file: {error}")))?;
    let parsed = parse(&bytes).map_err(|error| files::failure(file, error_chain(&error)))?;
    Ok((parsed, bytes))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pixel_size_parses_one_or_two_dimensions() {
        let size = |width_um, height_um| Ok(PixelSize { width_um, height_um });
        assert_eq!(("4".parse(), "5.5x4".parse()), (size(4_000, 4_000), size(5_500, 4_000)));
        for invalid in ["", "0", "NaN", "4x", "4000", "4x4x4"] {
            assert!(invalid.parse::<PixelSize>().is_err(), "{invalid}");
        }
    }
}
