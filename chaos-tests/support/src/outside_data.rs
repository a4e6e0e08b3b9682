//! Loads compressed test data that is stored outside the repository.

use std::path::PathBuf;
use std::process::Command;

use crate::Missing;

/// Decompresses an xz text file under `PORTCULLIS_TEST_DATA`. Reports a skip and returns `None` if the file or `xz` is
/// missing.
///
/// # Panics
/// Panics if the file is corrupt or is not UTF-8.
pub fn read_external_xz(name: &str) -> Option<String> {
    let path = std::env::var_os("PORTCULLIS_TEST_DATA").map(|root| PathBuf::from(root).join(name));
    let Some(path) = path.filter(|path| path.exists()) else {
        Missing::OutsideData.skip(name);
        return None;
    };
    let Ok(unpacked) = Command::new("xz").arg("-dc").arg(path).output() else {
        Missing::Program("xz").skip(name);
        return None;
    };
    let text = String::from_utf8(unpacked.stdout)
        .ok()
        .filter(|_| unpacked.status.success());
    assert!(text.is_some(), "{name} is damaged or is not UTF-8");
    text
}
