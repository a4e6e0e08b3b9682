//! Validates photos uploaded through the API. The CLI runs the same checks before uploading.

use crate::invalid::InvalidField;

/// The maximum size of a photo, in bytes.
pub const PHOTO_BYTES_MAX: usize = 16 << 20;

/// The file format of a photo.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PhotoFormat {
    /// The media type, such as `image/jpeg`.
    pub media_type: &'static str,
    /// The file extension, such as `jpg`.
    pub extension: &'static str,
}

/// Detects a photo's format from its magic bytes, without decoding the image.
///
/// # Errors
/// Fails if the photo is too large or is not a JPEG, PNG or WebP file.
pub fn photo_format(bytes: &[u8]) -> Result<PhotoFormat, InvalidField> {
    let reject = |reason: &str| Err(InvalidField::new("photo", reason));
    let (media_type, extension) = match bytes {
        _ if bytes.len() > PHOTO_BYTES_MAX => return reject("the photo is larger than 16 MiB; scale it down"),
        [0xff, 0xd8, 0xff, _, ..] => ("image/jpeg", "jpg"),
        [0x89, b'P', b'N', b'G', b'\r', b'\n', 0x1a, b'\n', _, ..] => ("image/png", "png"),
        [b'R', b'I', b'F', b'F', _, _, _, _, b'W', b'E', b'B', b'P', _, ..] => ("image/webp", "webp"),
        _ => return reject("the photo is not a JPEG, PNG or WebP file; convert it to one of these formats"),
    };
    Ok(PhotoFormat { media_type, extension })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn detects_formats_and_enforces_the_size_limit() {
        let extension = |bytes: &[u8]| photo_format(bytes).ok().map(|format| format.extension);
        assert_eq!(extension(b"\x89PNG\r\n\x1a\n\0"), Some("png"));
        assert_eq!(extension(b"RIFF\0\0\0\0WEBPVP8 "), Some("webp"));
        for other in [&b""[..], b"\xff\xd8\xff", b"RIFF\0\0\0\0WAVEfmt ", b"<svg/>"] {
            assert_eq!(extension(other), None, "{other:?}");
        }
        let mut jpeg = b"\xff\xd8\xff\xe0".to_vec();
        jpeg.resize(PHOTO_BYTES_MAX, 0);
        assert_eq!(extension(&jpeg), Some("jpg"));
        jpeg.push(0);
        assert_eq!(extension(&jpeg), None);
    }
}
