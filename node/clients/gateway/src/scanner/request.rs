//! Builds a `ScanRecord` from the files of a scan, within the API's limits.

#[cfg(test)]
mod damage_tests;
mod images;

use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::id::Digest;
use portcullis_domain::scan::{CONTAINERS_MAX, FILES_MAX, FileKind, NAMES_MAX};
use portcullis_proto::v1;
use portcullis_scans::originals::{
    DecodeBudget, findings_lost_by_shrinking, is_incomplete, portal_start_ms, shrink_image,
};
use portcullis_scans::recording::Recording;
use portcullis_wire::scan::{
    FILE_BYTES_MAX, INTERPRETED_FILES_MAX, NAME_BYTES_MAX, REMARKS_MAX, REQUEST_BYTES_MAX, encode_file_kind,
    encode_setup,
};
use portcullis_wire::vocabulary::encode_finding;

use super::groups::ScanGroup;
use super::settings::Scanner;

/// Selects which files to upload. A scan that keeps failing is retried with fewer files, so that it does not block
/// other scans.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum UploadLevel {
    Everything,
    /// Without photos and vendors' raw files.
    Essentials,
    /// No file contents.
    MetadataOnly,
}

/// A scan that has been read from disk for submission.
pub(super) struct Prepared {
    pub(super) record: v1::ScanRecord,
    /// An image or portal record is truncated or cannot be opened.
    pub(super) is_truncated: bool,
    /// Reading a file failed, which may be temporary.
    pub(super) has_io_error: bool,
}

impl UploadLevel {
    fn includes(self, kind: FileKind) -> bool {
        match self {
            Self::Everything => true,
            Self::Essentials => !matches!(kind, FileKind::Photo | FileKind::Raw),
            Self::MetadataOnly => false,
        }
    }
}

fn truncate_name(text: &str) -> String {
    let mut ends = (0..=NAME_BYTES_MAX.min(text.len())).rev();
    ends.find_map(|end| text.get(..end)).unwrap_or_default().to_owned()
}

/// Returns the scan's ID. Scanners may reuse names and IDs, so it includes the capture time or, failing that, the image
/// digest.
fn scan_id(group: &ScanGroup) -> Option<String> {
    if group.log_part.is_some() {
        return group.record.id.clone();
    }
    let name = truncate_name(group.record.id.as_deref().unwrap_or(group.primary.split_path().1));
    if let Some(at) = group.record.captured_at_ms {
        return Some(format!("{name}@{at}"));
    }
    let mut interpreted = group.files.iter().filter(|(_, kind, _)| kind.is_interpreted());
    let file = interpreted
        .find_map(|(_, _, entry)| entry.as_ref())
        .unwrap_or(&group.primary);
    Some(match (file.size <= FILE_BYTES_MAX as u64).then(|| file.read()) {
        Some(Ok(content)) => format!("{name}#{}", Digest::of(&content?)),
        _ => format!("{name}@{}", file.modified_ms),
    })
}

/// Reads the scan's first portal record, if possible.
pub(super) fn portal_record(group: &ScanGroup) -> Option<Vec<u8>> {
    let (_, _, entry) = group.files.iter().find(|(_, kind, _)| *kind == FileKind::Portal)?;
    entry
        .as_ref()
        .filter(|entry| entry.size <= FILE_BYTES_MAX as u64)?
        .read()
        .ok()?
}

/// Returns the capture time. The mtime is the last resort, because copying a file can reset it.
pub(super) fn captured_at_ms(group: &ScanGroup) -> u64 {
    let stated = group
        .record
        .captured_at_ms
        .or_else(|| portal_start_ms(&portal_record(group)?));
    // Use the earliest file time, so that rewriting a record does not make its image appear newer.
    let written = group.entries().map(|entry| entry.corrected_mtime_ms);
    let at = stated.or_else(|| written.chain(group.path_date_ms).min());
    // Clamp to 1973, because the API takes a smaller timestamp to be in seconds rather than milliseconds.
    at.unwrap_or(0).max(100_000_000_000)
}

/// Returns whether the scan has a radiation portal record but no background radiation measurement of its own.
fn lacks_background(group: &ScanGroup) -> bool {
    let pass = || Recording::read(&portal_record(group)?).ok();
    group.files.iter().all(|(_, kind, _)| *kind != FileKind::Background)
        && pass().is_some_and(|pass| pass.background.is_none())
}

/// Returns the files that are generated from the record's contents instead of being read from disk. They are not
/// counted against the size limit, because they fit in the 1 MiB that `prepare` leaves free in each request.
fn generated_files(group: &ScanGroup, level: UploadLevel) -> Vec<v1::ScanFile> {
    let log_files = group.log_part.iter().flat_map(|part| part.source.files());
    let files = group.record.measurements.iter().cloned().chain(log_files);
    Vec::from_iter(files.map(|file| v1::ScanFile {
        name: file.name.to_owned(),
        kind: encode_file_kind(file.kind).into(),
        size: file.content.len() as u64,
        content: if level.includes(file.kind) {
            file.content.into()
        } else {
            Default::default()
        },
        stored: false,
    }))
}

/// Reads a scan for submission. Returns `None` if a file has changed since it was listed.
pub(super) fn prepare(group: &ScanGroup, scanner: &Scanner, level: UploadLevel) -> Option<Prepared> {
    prepare_with(group, scanner, level, &mut is_incomplete)
}

/// Like [`prepare`], with the caller's test for truncated files.
pub(super) fn prepare_with(
    group: &ScanGroup,
    scanner: &Scanner,
    level: UploadLevel,
    is_incomplete: &mut dyn FnMut(FileKind, &[u8]) -> bool,
) -> Option<Prepared> {
    let record = &group.record;
    let (mut problems, mut is_truncated) = (record.problems.clone(), false);
    let background = group.background.clone().filter(|_| lacks_background(group));
    let background = background.map(|entry| (entry.split_path().1.to_owned(), FileKind::Background, Some(entry)));
    let mut files = Vec::from_iter(group.files.iter().cloned().chain(background));
    if level.includes(FileKind::Image) {
        images::find_views(&mut files, record.measurements.is_empty());
    }
    let mut images_left = files.iter().filter(|(_, kind, _)| images::is_image(*kind)).count() as u64;
    let mut budget = DecodeBudget::default();
    files.sort_by_key(|(_, kind, _)| {
        (
            !kind.is_interpreted(),
            *kind != FileKind::Record,
            *kind == FileKind::Raw,
        )
    });
    let (mut bytes_left, mut has_io_error) = ((REQUEST_BYTES_MAX - (1 << 20)) as u64, false);
    let mut has_unanalysed_image = false;
    let mut findings = Vec::from_iter(
        record
            .faults
            .iter()
            .map(|fault| Finding::typed(FindingCode::DeviceFault, "device", fault.clone())),
    );
    let mut scan_files = generated_files(group, level);
    let files_max = FILES_MAX - scan_files.len();
    for (mut name, mut kind, entry) in files.into_iter().take(files_max) {
        let bytes_per_image = bytes_left / images_left.max(1);
        images_left -= u64::from(images::is_image(kind));
        if kind.is_interpreted()
            && scan_files
                .iter()
                .filter(|added| added.kind() == encode_file_kind(kind))
                .count()
                == INTERPRETED_FILES_MAX
        {
            problems.push(format!(
                "only the first {INTERPRETED_FILES_MAX} images or portal records were interpreted"
            ));
            has_unanalysed_image |= kind == FileKind::Image;
            kind = FileKind::Raw;
        }
        let is_wanted = level.includes(kind);
        let mut content = Vec::new();
        let mut size = entry.as_ref().map_or(0, |entry| entry.size);
        let limit = bytes_left.min(FILE_BYTES_MAX as u64);
        if let Some(entry) = entry.filter(|_| is_wanted && (size <= limit || images::can_shrink(kind, size))) {
            match entry.read() {
                Ok(bytes) => content = bytes?,
                Err(error) => {
                    problems.push(format!("a file cannot be opened: {error}"));
                    has_io_error = true;
                }
            }
            // Images over the decode budget are not checked here; the node reports them.
            let may_decode = !images::is_image(kind) || budget.charge(&content).is_ok();
            is_truncated = is_truncated || (may_decode && kind.is_interpreted() && is_incomplete(kind, &content));
            if content.len() as u64 > limit {
                let original = std::mem::take(&mut content);
                if may_decode
                    && let Some((suffix, smaller)) = shrink_image(&original, limit.min(bytes_per_image) as usize)
                {
                    name.push_str(suffix);
                    findings.extend(findings_lost_by_shrinking(&original, &smaller));
                    (size, content) = (smaller.len() as u64, smaller);
                }
            }
            bytes_left -= content.len() as u64;
        }
        if is_wanted && kind.is_interpreted() && size > limit {
            let (file_mib, total_mib) = (FILE_BYTES_MAX >> 20, REQUEST_BYTES_MAX >> 20);
            problems.push(format!(
                "an image or portal record is past the limit of {file_mib} MiB, or of {total_mib} MiB for all"
            ));
        }
        scan_files.push(v1::ScanFile {
            name: truncate_name(&name),
            kind: encode_file_kind(kind).into(),
            content: content.into(),
            size,
            stored: false,
        });
    }
    let name_count = record.plates.len() + record.staff.len();
    for (count, limit, label) in [
        (group.files.len(), files_max, "files"),
        (record.containers.len(), CONTAINERS_MAX, "containers"),
        (name_count, NAMES_MAX, "plates and names"),
    ] {
        problems.extend((count > limit).then(|| format!("the record has {count} {label}; only {limit} were read")));
    }
    problems.dedup();
    let record_id = scan_id(group)?;
    let truncate = |texts: &[String], limit| Vec::from_iter(texts.iter().take(limit).map(|text| truncate_name(text)));
    let plates = truncate(&record.plates, NAMES_MAX);
    let observations = v1::ScanObservations {
        clock_offset_ms: group.clock_offset_ms,
        before_ms: record.span.before_ms,
        after_ms: record.span.after_ms,
        findings: findings.iter().take(REMARKS_MAX).map(encode_finding).collect(),
        signature: Default::default(),
    };
    let record = v1::ScanRecord {
        scanner: scanner.name.clone(),
        record_id,
        captured_at_ms: captured_at_ms(group),
        containers: truncate(&record.containers, CONTAINERS_MAX),
        staff: truncate(&record.staff, NAMES_MAX - plates.len()),
        plates,
        files: scan_files,
        setup: Some(encode_setup(scanner.setup)),
        alarms: truncate(&record.alarms, REMARKS_MAX),
        failures: truncate(&record.failures, REMARKS_MAX),
        problems: truncate(&problems, REMARKS_MAX),
        mentioned_containers: record.mentioned.clone(),
        damaged: record.is_damaged || has_unanalysed_image,
        observations: (observations != v1::ScanObservations::default()).then_some(observations),
    };
    Some(Prepared {
        record,
        is_truncated,
        has_io_error,
    })
}
