//! File and directory names to skip when listing a scanner's folder.

use portcullis_scans::record::glob_matches;

/// Hidden files, lock files and partial transfers.
const TEMPORARY_FILES: [&str; 7] = [".*", "~$*", "*.tmp", "*.temp", "*.part", "*.partial", "*.filepart"];
/// Snapshots, recycle bins, thumbnails and other metadata of file servers and their clients. The patterns are narrow on
/// purpose: `#*`, for example, would also hide a lane's directory named `#1`.
const SERVER_FILES: [&str; 30] = [
    "#recycle",
    "#snapshot",
    "$recycle.bin",
    "@eadir",
    "@gmt-*",
    "@recently-snapshot",
    "@recycle",
    "@sharebin",
    "@sharesnap",
    "@snapshots",
    "@syno*",
    "@tmp",
    "@transcode",
    "@__thumb",
    "__macosx",
    "__dfsr_diagnostics_test_folder__",
    "dfsrprivate",
    "lost+found",
    "network recycle bin*",
    "network trash folder",
    "recycle bin",
    "recycled",
    "recycler",
    "system volume information",
    "temporary items",
    "thevolumesettingsfolder",
    "trashbox",
    "~snapshot",
    "~snapsht",
    "*:zone.identifier",
];

/// Returns whether to skip a file or directory. `name` is the last path component only.
pub(super) fn is_skipped(name: &str, ignore: &[String]) -> bool {
    let is_match = |pattern: &&str| glob_matches(pattern, name);
    TEMPORARY_FILES.iter().any(is_match)
        || SERVER_FILES.iter().any(is_match)
        || ignore.iter().any(|pattern| glob_matches(pattern, name))
}
