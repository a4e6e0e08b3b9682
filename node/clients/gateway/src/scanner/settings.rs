//! The gateway's configuration file: its scanners, their folders, and how to read them.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use portcullis_command::failure::Failure;
use portcullis_command::files;
use portcullis_domain::scan::{ImageSetup, Order};
use portcullis_scans::record::Mapping;
use portcullis_wire::scan::decode_scanner_name;
use serde::Deserialize;

/// A validated configuration file.
#[derive(Debug)]
pub(super) struct Settings {
    pub(super) state_dir: PathBuf,
    pub(super) metrics: Option<SocketAddr>,
    /// On the first start for a scanner, files older than this are skipped.
    pub(super) backfill: Duration,
    /// Default for mappings without a time zone.
    pub(super) time_zone: Option<String>,
    pub(super) scanners: Vec<Scanner>,
}

/// The settings of one scanner.
#[derive(Debug, Clone)]
pub(super) struct Scanner {
    pub(super) name: String,
    pub(super) folder: PathBuf,
    /// Parent directories, each with a trailing slash, prepended to listed paths when extracting dates and container
    /// numbers.
    pub(super) path_prefix: String,
    /// Describes where to find each field in records with a custom layout.
    pub(super) mapping: Option<Mapping>,
    /// Set if no mapping is configured, and `mapping` was created only to carry the gateway's time zone. A configured
    /// mapping implies that images come with records, but this default one does not.
    pub(super) has_default_mapping: bool,
    pub(super) setup: ImageSetup,
    /// Identifies the low-energy image of a dual-energy scan that has no record: its file stem ends with this suffix,
    /// such as `_low`. Stored in lower case.
    pub(super) low_energy_suffix: Option<String>,
    pub(super) ignore: Vec<String>,
    /// A file is read once it has not changed for this long.
    pub(super) settle_time: Duration,
    /// An incomplete record is submitted anyway once it has not changed for this long.
    pub(super) incomplete_timeout: Duration,
    pub(super) correct_clock: bool,
    /// The measured clock offsets of all the gateway's scanners by name, in milliseconds, and whether each was
    /// measured on a portal's log.
    pub(super) clock_offsets: Arc<Mutex<BTreeMap<String, (i64, bool)>>>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RawSettings {
    state_dir: PathBuf,
    metrics: Option<SocketAddr>,
    settle_ms: Option<u32>,
    incomplete_timeout_s: Option<u32>,
    backfill_hours: Option<u32>,
    time_zone: Option<String>,
    scanners: BTreeMap<String, RawScanner>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RawScanner {
    folder: PathBuf,
    mapping: Option<PathBuf>,
    order: Option<RawOrder>,
    energies_mev: Option<Vec<f64>>,
    pixel_mm: Option<[f64; 2]>,
    low_energy_suffix: Option<String>,
    correct_clock: Option<bool>,
    #[serde(default)]
    ignore: Vec<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "kebab-case")]
enum RawOrder {
    Unknown,
    LeftToRight,
    RightToLeft,
}

impl Scanner {
    /// Returns whether the configuration implies that this scanner writes records alongside its images.
    pub(super) fn expects_records(&self) -> bool {
        self.mapping.is_some() && !self.has_default_mapping
    }

    /// Creates a scanner with default settings.
    pub(super) fn new(name: &str, folder: PathBuf) -> Self {
        Self {
            name: name.to_owned(),
            folder,
            path_prefix: String::new(),
            mapping: None,
            has_default_mapping: false,
            setup: ImageSetup::default(),
            low_energy_suffix: None,
            ignore: Vec::new(),
            settle_time: Duration::from_secs(1),
            incomplete_timeout: Duration::from_secs(120),
            correct_clock: true,
            clock_offsets: Arc::default(),
        }
    }
}

pub(super) fn read_mapping(file: &Path) -> Result<Mapping, Failure> {
    let invalid =
        |reason| files::failure(file, reason).with_hint("correct the mapping; see docs/reference/scanner-records.md");
    Mapping::parse(&files::read_text(file)?).map_err(invalid)
}

impl Settings {
    pub(super) fn load(file: &Path) -> Result<Self, Failure> {
        let invalid = |reason: String| {
            files::failure(file, reason).with_hint("correct the file; see docs/reference/scanner-records.md")
        };
        let raw = toml::from_str::<RawSettings>(&files::read_text(file)?);
        let raw = raw.map_err(|error| invalid(error.to_string().trim_end().to_owned()))?;
        let base = std::path::absolute(file)
            .map_err(|error| invalid(error.to_string()))?
            .with_file_name("");
        let state_dir = base.join(&raw.state_dir);
        let mut scanners: Vec<Scanner> = Vec::new();
        let clock_offsets = Arc::default();
        for (name, raw_scanner) in raw.scanners {
            let mut mapping = raw_scanner
                .mapping
                .as_ref()
                .map(|file| read_mapping(&base.join(file)))
                .transpose()?;
            if let Some(zone) = &raw.time_zone {
                mapping = Some(mapping.unwrap_or_default().or_time_zone(zone).map_err(invalid)?);
            }
            let invalid = |reason: String| invalid(format!("scanners.{name}: {reason}"));
            decode_scanner_name("name", &name).map_err(|error| invalid(error.to_string()))?;
            let defaults = Scanner::new(&name, base.join(&raw_scanner.folder));
            let overlaps = |other: &Path| other.starts_with(&defaults.folder) || defaults.folder.starts_with(other);
            if state_dir.starts_with(&defaults.folder) || scanners.iter().any(|other| overlaps(&other.folder)) {
                return Err(invalid(
                    "the folder contains state_dir, or overlaps that of another scanner".to_owned(),
                ));
            }
            scanners.push(Scanner {
                setup: parse_setup(&raw_scanner).map_err(|reason| invalid(reason.to_owned()))?,
                has_default_mapping: mapping.is_some() && raw_scanner.mapping.is_none(),
                mapping,
                low_energy_suffix: raw_scanner.low_energy_suffix.map(|suffix| suffix.to_lowercase()),
                ignore: raw_scanner.ignore,
                correct_clock: raw_scanner.correct_clock.unwrap_or(defaults.correct_clock),
                clock_offsets: Arc::clone(&clock_offsets),
                settle_time: raw
                    .settle_ms
                    .map_or(defaults.settle_time, |ms| Duration::from_millis(ms.into())),
                incomplete_timeout: (raw.incomplete_timeout_s)
                    .map_or(defaults.incomplete_timeout, |s| Duration::from_secs(s.into())),
                ..defaults
            });
        }
        if scanners.is_empty() {
            return Err(invalid(
                "no scanner is configured; add a table such as [scanners.north]".to_owned(),
            ));
        }
        Ok(Self {
            state_dir,
            metrics: raw.metrics,
            backfill: Duration::from_secs(3600) * raw.backfill_hours.unwrap_or(24),
            time_zone: raw.time_zone,
            scanners,
        })
    }
}

fn parse_setup(raw: &RawScanner) -> Result<ImageSetup, &'static str> {
    let thousandths = |value: f64| (value * 1000.0).round() as u32;
    let energies = raw.energies_mev.as_deref();
    let is_usable = energies.is_none_or(|all| all.iter().all(|mev| (2.0..=10.0).contains(mev)));
    let (low, high) = match energies {
        None => (None, None),
        Some([only]) if is_usable => (None, Some(thousandths(*only))),
        Some([low, high]) if is_usable && thousandths(*low) < thousandths(*high) => {
            (Some(thousandths(*low)), Some(thousandths(*high)))
        }
        Some(_) => return Err("energies_mev: give one energy from 2 to 10, or a low and a high one, such as [6, 9]"),
    };
    if raw
        .low_energy_suffix
        .as_ref()
        .is_some_and(|suffix| suffix.is_empty() || low.is_none())
    {
        return Err("low_energy_suffix: set a suffix such as \"_low\", and two energies in energies_mev");
    }
    if raw
        .pixel_mm
        .is_some_and(|size| size.iter().any(|mm| !(1.0..=50.0).contains(mm)))
    {
        return Err("pixel_mm: give the width and the height of a pixel, each from 1 to 50");
    }
    Ok(ImageSetup {
        order: match raw.order {
            None | Some(RawOrder::Unknown) => Order::Unknown,
            Some(RawOrder::LeftToRight) => Order::LeftToRight,
            Some(RawOrder::RightToLeft) => Order::RightToLeft,
        },
        column_um: raw.pixel_mm.map(|[width, _]| thousandths(width)),
        row_um: raw.pixel_mm.map(|[_, height]| thousandths(height)),
        endpoint_kev: high,
        low_endpoint_kev: low,
    })
}
