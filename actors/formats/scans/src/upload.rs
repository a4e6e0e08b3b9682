//! Reads the files that a user uploads for one vehicle. Incomplete or ambiguous uploads are rejected, because the user
//! can correct them. This is stricter than the scanner gateway, which must deliver every file that it finds.

use std::collections::BTreeSet;

use portcullis_domain::detail;
use portcullis_domain::detail::{Detail, Value};
use portcullis_domain::scan::FileKind;
use portcullis_domain::text_file;

use crate::originals::{find_views, portal_start_ms};
use crate::record::{Mapping, Record, RecordError, container_numbers_in, glob_matches, kind_from_extension};
use crate::scan_file::dimensions;

/// The contents of an upload.
#[derive(Debug)]
pub struct Upload {
    /// The scanner's record, supplemented with data from the other files and the container numbers that the user typed.
    pub record: Record,
    /// The index and kind of each file, with the main image before the other images.
    pub files: Vec<(usize, FileKind)>,
}

/// Reads an upload from `(name, content)` pairs. A TOML file is used as the record's mapping. Local times are
/// interpreted in `time_zone` unless the mapping sets a zone.
///
/// # Errors
/// Fails with a message for the user if a file is unreadable or missing, or if the container numbers are missing or
/// contradictory.
pub fn read(files: &[(&str, &[u8])], entered_numbers: &str, time_zone: &str) -> Result<Upload, String> {
    read_typed(files, entered_numbers, time_zone).map_err(|error| error.to_string())
}

/// Like [`read`], with an error that can be translated.
///
/// # Errors
/// Fails like [`read`]. The message about an unreadable record or mapping is verbatim.
pub fn read_typed(files: &[(&str, &[u8])], entered_numbers: &str, time_zone: &str) -> Result<Upload, Detail> {
    let mut kinds = Vec::from_iter(files.iter().map(|(name, _)| kind_from_extension(name)));
    let mut record = find_record(files, &mut kinds, time_zone)?;
    let mut classified: Vec<(usize, FileKind)> = Vec::new();
    for (path, kind) in &record.files {
        let file_name = path.rsplit(['/', '\\']).next().unwrap_or_default();
        match files.iter().position(|(name, _)| name.eq_ignore_ascii_case(file_name)) {
            Some(index) if classified.iter().all(|(seen, _)| *seen != index) => {
                classified.push((index, if *kind == FileKind::Record { kinds[index] } else { *kind }));
            }
            None if kind.is_interpreted() => return Err(detail!("upload-scan-file-missing", name = file_name)),
            _ => {}
        }
    }
    // If a record comes with several pictures, some may be photos or previews.
    let picture_count = kinds.iter().filter(|kind| **kind == FileKind::Image).count();
    let may_be_photos = !record.measurements.is_empty() || (picture_count > 1 && record != Record::default());
    for (index, kind) in kinds.into_iter().enumerate() {
        let kind = match kind {
            _ if classified.iter().any(|(seen, _)| *seen == index) => continue,
            FileKind::Image if may_be_photos => FileKind::Photo,
            FileKind::Portal if glob_matches("*background*", files[index].0) => FileKind::Background,
            kind => kind,
        };
        classified.push((index, kind));
    }
    let mut named = Vec::from_iter(
        classified
            .into_iter()
            .map(|(index, kind)| (files[index].0.to_owned(), kind, index)),
    );
    let size = |index: &usize| files[*index].1.len() as u64;
    find_views(&mut named, record.measurements.is_empty(), size, |index| {
        Some(files[*index].1)
    });
    let classified = Vec::from_iter(named.into_iter().map(|(_, kind, index)| (index, kind)));
    let mut file_name_numbers = BTreeSet::new();
    for (index, kind) in &classified {
        let (name, content) = files[*index];
        match *kind {
            FileKind::Image | FileKind::LowEnergyImage => {
                dimensions(content)
                    .map_err(|error| detail!("upload-scan-file-unusable", name, cause = error.to_detail()))?;
            }
            FileKind::Portal => record.captured_at_ms = record.captured_at_ms.or_else(|| portal_start_ms(content)),
            _ => {}
        }
        file_name_numbers
            .extend(Some(container_numbers_in(name)).filter(|numbers| kind.is_interpreted() && !numbers.is_empty()));
    }
    if record.measurements.is_empty() && !classified.iter().any(|(_, kind)| kind.is_interpreted()) {
        return Err(detail!("upload-scan-without-data"));
    } else if file_name_numbers.len() > 1 {
        return Err(detail!("upload-scan-numbers-differ"));
    }
    record.containers = choose_numbers(&record, entered_numbers, file_name_numbers.pop_first())?;
    Ok(Upload {
        record,
        files: classified,
    })
}

/// Parses the upload's record, or returns an empty record if there is none. If a file with a record's extension turns
/// out to be an N42 file, corrects its entry in `kinds`.
fn find_record(files: &[(&str, &[u8])], kinds: &mut [FileKind], time_zone: &str) -> Result<Record, Detail> {
    let mapping = match files.iter().find(|(name, _)| glob_matches("*.toml", name)) {
        Some((name, content)) => {
            let text = text_file::decode(content).map_err(|error| Detail::verbatim(format!("{name}: {error}")))?;
            Mapping::parse(&text).map_err(|error| Detail::verbatim(format!("{name}: {error}")))?
        }
        None => Mapping::default(),
    };
    let mapping = mapping.or_time_zone(time_zone).map_err(Detail::verbatim)?;
    let (mut found, mut unknown_layout_file) = (None, None);
    for ((name, content), kind) in files.iter().zip(kinds) {
        if !glob_matches("*.xml", name) && !glob_matches("*.json", name) {
            continue;
        }
        match Record::read(content, Some(&mapping)) {
            Ok(_) if found.is_some() => return Err(detail!("upload-scan-second-record", name)),
            Ok(record) => found = Some(record),
            Err(RecordError::N42) => *kind = FileKind::Portal,
            Err(RecordError::UnknownLayout) => unknown_layout_file = Some(name),
            Err(error) => return Err(Detail::verbatim(format!("{name}: {error}; export it again"))),
        }
    }
    match (found, unknown_layout_file) {
        (None, Some(name)) => Err(detail!("upload-scan-layout-unknown", name)),
        (found, _) => Ok(found.unwrap_or_default()),
    }
}

fn choose_numbers(
    record: &Record,
    entered_text: &str,
    file_name_numbers: Option<Vec<String>>,
) -> Result<Vec<String>, Detail> {
    let (entered, recorded) = (
        container_numbers_in(entered_text),
        container_numbers_in(&record.containers.join(",")),
    );
    if entered_text.chars().filter(|c| c.is_alphanumeric()).count() != entered.concat().len() {
        Err(detail!("upload-scan-number-incomplete"))
    } else if entered.is_empty() {
        let from_record = Some(record.containers.clone()).filter(|numbers| !numbers.is_empty());
        from_record
            .or(file_name_numbers)
            .ok_or_else(|| detail!("upload-scan-number-missing"))
    } else if record.has_missing_or_invalid_number() && entered.len() >= record.containers.len() {
        Ok(entered)
    } else if BTreeSet::from_iter(&entered) == BTreeSet::from_iter(&recorded) {
        Ok(record.containers.clone())
    } else {
        let containers = Value::list(" and ", &record.containers);
        Err(detail!("upload-scan-number-contradicted", containers))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const IMAGE: &[u8] = include_bytes!("../../../../docs/samples/honest.png");
    const RECORD: &[u8] = br#"<manifest><accession>7</accession><createdate>2026-03-01T13:00:00</createdate>
        <attribute name="Container1">MSKU1234565</attribute><file type="XRAYJPEG">D:\scans\A.PNG</file>
        <searchfound>1</searchfound></manifest>"#;

    #[test]
    fn reads_number_local_time_and_vendor_alarm_from_record() {
        let Upload { record, files } = read(&[("7.xml", RECORD), ("a.png", IMAGE)], "", "Europe/Berlin").unwrap();
        assert_eq!(files, [(1, FileKind::Image), (0, FileKind::Record)]);
        assert_eq!(record.containers, ["MSKU1234565"]);
        assert_eq!(
            (record.captured_at_ms, record.alarms.len()),
            (Some(1_772_366_400_000), 1)
        );
    }

    #[test]
    fn image_without_record_uses_entered_number_or_file_name() {
        for (name, entered) in [("a.png", "msku 123456-5"), ("MSKU1234565.png", "")] {
            assert_eq!(
                read(&[(name, IMAGE)], entered, "UTC").unwrap().record.containers,
                ["MSKU1234565"]
            );
        }
    }

    #[test]
    fn rejects_incomplete_or_ambiguous_upload() {
        let error_for = |files: &[(&str, &[u8])], entered: &str| read(files, entered, "UTC").unwrap_err();
        assert!(error_for(&[("7.xml", RECORD)], "").contains("A.PNG"));
        assert!(error_for(&[("7.xml", RECORD), ("a.png", IMAGE)], "TCLU7654320").contains("is of MSKU1234565"));
        assert!(error_for(&[("a.png", IMAGE)], "").contains("type it"));
        assert!(error_for(&[("a.png", IMAGE)], "MSKU1234565, TCLU76").contains("incomplete"));
        assert!(error_for(&[("a.png", RECORD)], "MSKU1234565").starts_with("a.png: "));
        assert!(error_for(&[("MSKU1234565.png", IMAGE), ("TCLU7654320.png", IMAGE)], "").contains("one vehicle"));
    }
}
