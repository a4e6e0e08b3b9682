//! Loads public test data from outside the repository. Tests skip with a message if the data is missing.

use std::path::PathBuf;

/// Reads a test data file. Reports a skip and returns `None` if it is missing.
pub(crate) fn load(path: &str) -> Option<Vec<u8>> {
    let root = std::env::var_os("PORTCULLIS_TEST_DATA").map(PathBuf::from);
    let bytes = root.and_then(|root| std::fs::read(root.join(path)).ok());
    if bytes.is_none() {
        portcullis_test_support::Missing::OutsideData.skip(path);
    }
    bytes
}

/// Returns the sorted paths in a test data directory. Reports a skip and returns an empty list if it is missing.
pub(crate) fn list(dir: &str) -> Vec<String> {
    let root = std::env::var_os("PORTCULLIS_TEST_DATA").map(PathBuf::from);
    let entries = root.and_then(|root| std::fs::read_dir(root.join(dir)).ok());
    let Some(entries) = entries else {
        portcullis_test_support::Missing::OutsideData.skip(dir);
        return Vec::new();
    };
    let mut names: Vec<String> = entries
        .filter_map(|entry| entry.ok()?.file_name().into_string().ok())
        .map(|name| format!("{dir}/{name}"))
        .collect();
    names.sort();
    names
}
