//! Reads scan and portal files from disk, with transparent gzip decompression.

use std::fs::File;
use std::io::{self, BufRead as _, BufReader, Read};
use std::path::Path;

use flate2::bufread::MultiGzDecoder;

/// Maximum file size, after decompression.
pub const BYTES_MAX: u64 = 512 << 20;

/// Reads a file, and decompresses it if it is gzipped.
///
/// # Errors
/// Fails if the file cannot be read or exceeds [`BYTES_MAX`].
pub fn read(path: &Path) -> io::Result<Vec<u8>> {
    let too_large = || {
        io::Error::other(format!(
            "the file is larger than {} MiB; split or downscale it",
            BYTES_MAX >> 20
        ))
    };
    let file = File::open(path)?;
    if file.metadata()?.len() > BYTES_MAX {
        return Err(too_large());
    }
    let mut file = BufReader::new(file);
    let content: Box<dyn Read> = match file.fill_buf()? {
        [0x1f, 0x8b, ..] => Box::new(MultiGzDecoder::new(file)),
        _ => Box::new(file),
    };
    let mut bytes = Vec::new();
    match content.take(BYTES_MAX + 1).read_to_end(&mut bytes)? as u64 {
        0..=BYTES_MAX => Ok(bytes),
        _ => Err(too_large()),
    }
}
