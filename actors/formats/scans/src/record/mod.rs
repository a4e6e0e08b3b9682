//! Parses a scanner's XML or JSON record. A [`Mapping`] gives the path of each value within the record. The mappings
//! for two record layouts are built in. [`LogReader`] reads files that contain many records.

mod coverage;
mod log;
mod measurement;
mod names;
mod salvage;
mod time;
mod tree;

use std::collections::BTreeSet;
use std::sync::LazyLock;

use encoding_rs::Encoding;
use jiff::tz::TimeZone;
use portcullis_detectors::file_type;
use portcullis_documents::decimal::ascii_digits;
use portcullis_documents::table::Locale;
use portcullis_documents::tree::{Node, Path};
use portcullis_domain::detail::Detail;
use portcullis_domain::scan::{CONTAINERS_MAX, FileKind, TimeSpan};
use serde::Deserialize;

pub use self::log::{LOG_HEAD_BYTES, LogReader, LogRecord};
use self::measurement::{DecimalMarkSetting, MassUnit};
pub use self::names::{
    completed_numbers_in, container_numbers_in, container_numbers_in_path, end_of_date_in, glob_matches,
    kind_from_extension,
};
use self::names::{is_valid_number, join_number_parts, parse_container_field};

/// The maximum size of a record, in bytes.
pub const RECORD_BYTES_MAX: usize = 1 << 20;

static BUILT_IN_LAYOUTS: LazyLock<[Mapping; 2]> = LazyLock::new(|| {
    let texts = [
        include_str!("../../layouts/dataform.toml"),
        include_str!("../../layouts/manifest.toml"),
    ];
    texts.map(|text| Mapping::parse(text).unwrap_or_else(|error| unreachable!("invalid built-in layout: {error}")))
});

/// An error reading a record. Messages never quote values, which may be personal data.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RecordError {
    /// The file exceeds `RECORD_BYTES_MAX`.
    #[error("the record is larger than {} MiB", RECORD_BYTES_MAX >> 20)]
    TooLarge,
    /// The file is truncated, or is neither XML nor JSON.
    #[error("the record cannot be parsed: {0}")]
    Malformed(String),
    /// Reading the file failed.
    #[error("the record cannot be opened: {0}")]
    Io(String),
    /// The file contains a portal's N42 measurement, regardless of its extension.
    #[error("the file is an N42 record")]
    N42,
    /// Neither the mapping nor a built-in layout matches the file.
    #[error("the record has an unknown layout; write a mapping for it, as in docs/scanners.md")]
    UnknownLayout,
}

/// The paths of the values in a record. The keys are documented in `docs/reference/scanner-records.md` and
/// `docs/reference/device-files.md`.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Mapping {
    root: Option<String>,
    id: Option<Path>,
    date: Option<Path>,
    time: Option<Path>,
    time_format: Option<String>,
    date_order: Option<String>,
    time_zone: Option<String>,
    containers: Vec<Path>,
    plates: Vec<Path>,
    staff: Vec<Path>,
    images: Vec<Path>,
    low_energy_images: Vec<Path>,
    backgrounds: Vec<Path>,
    files: Vec<Path>,
    alarms: Vec<Path>,
    failures: Vec<Path>,
    gross_mass: Option<Path>,
    vehicle_mass: Option<Path>,
    voided: Vec<Path>,
    mass_unit: Option<MassUnit>,
    decimal_mark: Option<DecimalMarkSetting>,
    camera: bool,
    gamma_only: bool,
    encoding: Option<String>,
}

/// A file generated from a record. It does not exist in the device's directory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GeneratedFile {
    /// A fixed name, so that renaming the source does not change the record.
    pub name: &'static str,
    /// The kind of content.
    pub kind: FileKind,
    /// The bytes.
    pub content: Vec<u8>,
}

/// The values extracted from a record. Each list is in document order, without duplicates.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Record {
    /// The scanner's own id of the scan.
    pub id: Option<String>,
    /// The capture time, in milliseconds since 1970.
    pub captured_at_ms: Option<u64>,
    /// The duration of a pass, or the interval that a coarse time stands for.
    pub span: TimeSpan,
    /// The container numbers, as written in the record.
    pub containers: Vec<String>,
    /// Licence plates.
    pub plates: Vec<String>,
    /// The names and logins of staff.
    pub staff: Vec<String>,
    /// The referenced files, by name or path as written in the record.
    pub files: Vec<(String, FileKind)>,
    /// The alarms raised by the device's own software.
    pub alarms: Vec<String>,
    /// The failures reported by the device's own software, such as a detection algorithm that failed.
    pub failures: Vec<String>,
    /// Signs that the device was not working, which it did not report as a failure before the record.
    pub faults: Vec<Detail>,
    /// Descriptions of values that could not be read.
    pub problems: Vec<String>,
    /// A weighbridge's masses and a camera's numbers, as normalised JSON.
    pub measurements: Vec<GeneratedFile>,
    /// Container numbers found in free text or a file path. They can cause a hold, but never a release.
    pub mentioned: Vec<String>,
    /// Whether the record was only partly readable, so that an alarm may be missing.
    pub is_damaged: bool,
    /// The entries of [`Mapping::paths`] that match nothing in the record, or `None` if no mapping was used.
    pub unmatched_paths: Option<Vec<String>>,
}

impl Mapping {
    /// Parses a mapping file.
    ///
    /// # Errors
    /// Fails if a key is unknown, or a path or the time zone is invalid.
    pub fn parse(text: &str) -> Result<Self, String> {
        let mapping: Self = toml::from_str(text).map_err(|error| error.to_string().trim_end().to_owned())?;
        if mapping.time.is_none() && (mapping.time_format.is_some() || mapping.date.is_some()) {
            return Err("time_format and date need the key time".to_owned());
        }
        Locale::new(None, mapping.date_order.as_deref()).map_err(|reason| format!("date_order: {reason}"))?;
        if mapping.date_order.is_some() && (mapping.time.is_none() || mapping.time_format.is_some()) {
            return Err("date_order needs the key time, and has no effect with time_format".to_owned());
        }
        mapping.time_zone.as_deref().map(check_time_zone).transpose()?;
        if mapping.encoding.is_some() && mapping.legacy_encoding().is_none() {
            return Err(
                "encoding: give a code page such as windows-1251 or gbk; UTF-8 and UTF-16 need no setting".to_owned(),
            );
        }
        mapping.check_measurement_keys()?;
        Ok(mapping)
    }

    /// Sets the time zone for times without a UTC offset, unless the mapping already has a zone.
    ///
    /// # Errors
    /// Fails if the zone is unknown.
    pub fn or_time_zone(mut self, zone: &str) -> Result<Self, String> {
        check_time_zone(zone)?;
        self.time_zone.get_or_insert_with(|| zone.to_owned());
        Ok(self)
    }

    fn zone(&self) -> Option<TimeZone> {
        TimeZone::get(self.time_zone.as_ref()?).ok()
    }

    /// Returns the code page of a device's files that are not Unicode.
    fn code_page(mapping: Option<&Self>) -> &'static Encoding {
        mapping
            .and_then(Self::legacy_encoding)
            .unwrap_or(encoding_rs::WINDOWS_1252)
    }

    fn legacy_encoding(&self) -> Option<&'static Encoding> {
        Encoding::for_label(self.encoding.as_ref()?.as_bytes()).filter(|encoding| encoding.is_ascii_compatible())
    }

    /// Returns the text of the capture time, prefixed with the date if that is a separate field.
    fn time_text(&self, root: &Node) -> Option<String> {
        let time = self.time.as_ref()?.first_text(root)?;
        Some(match &self.date {
            Some(date) => format!("{} {time}", date.first_text(root)?),
            None => time.to_owned(),
        })
    }

    fn accepts_root(&self, root: &Node) -> bool {
        self.root.as_ref().is_none_or(|name| glob_matches(name, &root.name))
    }

    /// Merges this mapping into a built-in layout. Path lists are concatenated, and this mapping's id and time take
    /// precedence if the record has them.
    fn merged_with(&self, layout: &Self, root: &Node) -> Self {
        if self.apply(root).is_none() {
            return Self {
                time_zone: self.time_zone.clone(),
                ..layout.clone()
            };
        }
        let concat = |list: fn(&Self) -> &Vec<Path>| list(self).iter().chain(list(layout)).cloned().collect();
        let time_source = if self.time_text(root).is_some() { self } else { layout };
        Self {
            id: self
                .id
                .iter()
                .chain(&layout.id)
                .find(|path| path.first_text(root).is_some())
                .cloned(),
            date: time_source.date.clone(),
            time: time_source.time.clone(),
            time_format: time_source.time_format.clone(),
            containers: concat(|mapping| &mapping.containers),
            plates: concat(|mapping| &mapping.plates),
            staff: concat(|mapping| &mapping.staff),
            // If this mapping's image paths match, they replace the layout's instead of extending them. A site may need
            // to exclude the layout's default image, if that image is in false colour.
            images: if self.images.iter().any(|path| path.first_text(root).is_some()) {
                self
            } else {
                layout
            }
            .images
            .clone(),
            low_energy_images: concat(|mapping| &mapping.low_energy_images),
            backgrounds: concat(|mapping| &mapping.backgrounds),
            files: concat(|mapping| &mapping.files),
            alarms: concat(|mapping| &mapping.alarms),
            failures: concat(|mapping| &mapping.failures),
            ..self.clone()
        }
    }

    /// Extracts the record's values. Returns `None` if the record has a different layout.
    fn apply(&self, root: &Node) -> Option<Record> {
        if !self.accepts_root(root) {
            return None;
        }
        let values = |paths: &[Path], text: fn(&Node) -> String| -> Vec<String> {
            let mut seen = BTreeSet::new();
            let all = paths.iter().flat_map(|path| path.select(root)).map(text);
            all.filter(|value| seen.insert(value.clone())).collect()
        };
        let texts = |paths: &[Path]| values(paths, |node| node.text.clone());
        // A bare flag such as "1" means nothing without its name.
        let labelled_texts = |paths: &[Path]| {
            values(paths, |node| {
                format!("{} {}", node.name.trim_start_matches('@'), node.text)
            })
        };
        let mut record = Record {
            id: texts(self.id.as_slice()).into_iter().next(),
            containers: join_number_parts(
                self.containers
                    .iter()
                    .flat_map(|path| path.select(root))
                    .map(|node| node.text.as_str()),
            )
            .into_iter()
            .flat_map(|text| parse_container_field(ascii_digits(&text).into_owned()))
            .collect(),
            plates: texts(&self.plates),
            staff: texts(&self.staff),
            alarms: labelled_texts(&self.alarms),
            failures: labelled_texts(&self.failures),
            ..Record::default()
        };
        let roles = [
            (&self.low_energy_images, Some(FileKind::LowEnergyImage)),
            (&self.images, Some(FileKind::Image)),
            (&self.backgrounds, Some(FileKind::Background)),
            (&self.files, None),
        ];
        let mut seen = BTreeSet::new();
        for (paths, role) in roles {
            for name in texts(paths).into_iter().filter(|name| seen.insert(name.clone())) {
                let kind = match (role, kind_from_extension(&name)) {
                    (Some(FileKind::Background), _) => FileKind::Background,
                    (Some(role), FileKind::Image) => role,
                    (None, FileKind::Image) => FileKind::Photo,
                    (_, kind) => kind,
                };
                record.files.push((name, kind));
            }
        }
        let time = self.time_text(root);
        if record == Record::default() && time.is_none() && texts(self.gross_mass.as_slice()).is_empty() {
            return None;
        }
        if self.time.is_some() {
            match time
                .ok_or("the record has no capture time")
                .and_then(|text| self.capture_time(&text))
            {
                Ok((at_ms, span_ms)) => (record.captured_at_ms, record.span.after_ms) = (Some(at_ms), span_ms),
                Err(problem) => record.problems.push(problem.to_owned()),
            }
        }
        if self.has_measurements() {
            self.add_measurements(root, &mut record);
        }
        if record.has_missing_or_invalid_number() {
            record.add_mentioned_numbers(tree::container_numbers(root));
        }
        Some(record)
    }
}

fn check_time_zone(zone: &str) -> Result<(), String> {
    TimeZone::get(zone)
        .map(drop)
        .map_err(|_| format!("time_zone: {zone:?} is unknown; use a name such as Europe/Berlin"))
}

impl Record {
    /// Parses a record using the matching built-in layout, if any, and the optional `mapping`.
    ///
    /// # Errors
    /// Fails if the record is too large, is malformed or has an unknown layout.
    pub fn read(bytes: &[u8], mapping: Option<&Mapping>) -> Result<Self, RecordError> {
        if file_type::detect(bytes) == Some(file_type::N42_RECORD) {
            return Err(RecordError::N42);
        }
        let root = tree::read(bytes).or_else(|error| match error {
            RecordError::Malformed(_) => tree::read(&salvage::transcode(bytes, mapping).ok_or(error)?),
            other => Err(other),
        })?;
        Self::from_tree(&root, mapping).ok_or(RecordError::UnknownLayout)
    }

    fn from_tree(root: &Node, mapping: Option<&Mapping>) -> Option<Self> {
        let layout = BUILT_IN_LAYOUTS.iter().find(|layout| layout.accepts_root(root));
        let record = match mapping.zip(layout) {
            Some((mapping, layout)) => mapping.merged_with(layout, root).apply(root),
            None => mapping.or(layout)?.apply(root),
        };
        Some(Self {
            unmatched_paths: mapping.map(|mapping| mapping.unmatched_paths(root)),
            ..record?
        })
    }

    /// Returns whether the record has no container number or any invalid container number.
    pub fn has_missing_or_invalid_number(&self) -> bool {
        self.containers.is_empty() || !self.containers.iter().all(|text| is_valid_number(text))
    }

    /// Adds `numbers` to `mentioned`, which keeps at most [`CONTAINERS_MAX`]. Valid numbers take priority, then those
    /// added first.
    pub fn add_mentioned_numbers(&mut self, numbers: Vec<String>) {
        let mut seen = BTreeSet::from_iter(self.containers.iter().cloned());
        self.mentioned.extend(numbers);
        self.mentioned.retain(|number| seen.insert(number.clone()));
        self.mentioned.sort_by_cached_key(|number| !is_valid_number(number));
        self.mentioned.truncate(CONTAINERS_MAX);
    }
}

#[cfg(test)]
mod tests;
