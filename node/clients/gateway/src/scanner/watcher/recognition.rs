//! Checks that a folder is the scanner's own, by looking for the cluster's last scan or a later one. An empty mount
//! point or another folder has nothing to deliver, and would otherwise count as caught up.
//!
//! The check applies while a restored cluster is frozen, and to a new journal, which has no mount state to compare with.

use std::fs;
use std::path::PathBuf;

use portcullis_command::failure::Failure;
use portcullis_command::{files, time};
use portcullis_domain::scan::FileKind;
use portcullis_proto::v1::Modality;
use portcullis_scans::record::kind_from_extension;

use super::Folder;
use crate::scanner::groups::ScanGroup;
use crate::scanner::listing::Entry;
use crate::scanner::sender::Registration;
use crate::scanner::settings::Scanner;
use crate::state::io_context;

/// The file of the cluster's last scan may have been written this long before the cluster recorded it.
const RECORDING_DELAY_MS: u64 = 3_600_000;

/// The state of the check for the current cluster.
#[derive(Debug, Default)]
pub(super) struct Recognition {
    /// Empty before the first contact.
    cluster_id: String,
    /// When the cluster had recorded the scanner's last scan at the first contact.
    last_scan_ms: Option<u64>,
    restored_until_ms: Option<u64>,
    /// As of the first contact, because the cluster may infer further sensors from the scans of a wrong folder.
    sensors: Vec<Modality>,
    is_frozen: bool,
    is_recognised: bool,
    /// The last listing may have been of another folder, so it says nothing about the backlog.
    pub(super) is_in_doubt: bool,
}

impl Recognition {
    /// Restarts the check if the cluster has changed.
    pub(super) fn set_cluster(&mut self, registration: &Registration, is_frozen: bool) {
        if self.cluster_id != registration.cluster_id {
            self.cluster_id.clone_from(&registration.cluster_id);
            self.last_scan_ms = registration.last_scan_at_ms;
            self.restored_until_ms = registration.restored_until_ms;
            self.sensors.clone_from(&registration.sensors);
            self.is_recognised = false;
        }
        self.is_frozen = is_frozen;
    }

    /// Returns whether the scanner's sensors could have written a file of this type.
    fn fits_sensors(&self, entry: &Entry) -> bool {
        let writers: &[Modality] = match kind_from_extension(&entry.name) {
            FileKind::Image => &[Modality::Radiography, Modality::RadiographyAbove, Modality::Ocr],
            FileKind::Portal => &[Modality::Radiation],
            _ => return true,
        };
        self.sensors.is_empty() || writers.iter().any(|sensor| self.sensors.contains(sensor))
    }
}

impl Folder {
    /// Returns the path of the file that exists from the journal's creation until the folder is recognised.
    pub(super) fn unrecognised_file(&self) -> PathBuf {
        self.journal.mount_file().with_extension("unrecognised")
    }

    /// Makes the check of a new journal survive restarts. Must be called before the listing.
    pub(super) fn mark_unrecognised_if_new(&self) -> Result<(), Failure> {
        if !self.journal.is_unused() {
            return Ok(());
        }
        let path = self.unrecognised_file();
        io_context(&path, "write the file", fs::write(&path, ""))
    }

    /// Returns a non-fatal error if the folder has yet to show that it is the scanner's. `pending` are its new scans.
    pub(super) fn recognise(&mut self, pending: &[ScanGroup], scanner: &Scanner) -> Result<Option<Failure>, Failure> {
        let marker = self.unrecognised_file();
        let (is_new, is_frozen) = (marker.exists(), self.recognition.is_frozen);
        self.recognition.is_in_doubt = is_new || (is_frozen && !self.recognition.is_recognised);
        if !self.recognition.is_in_doubt || self.recognition.cluster_id.is_empty() {
            return Ok(None);
        }
        let last_scan_ms = match is_frozen {
            true => self.recognition.restored_until_ms,
            false => self.recognition.last_scan_ms,
        };
        // A restored cluster may have lost all of a scanner's scans, so it expects one even if it knows of none.
        if (is_frozen || last_scan_ms.is_some()) && !self.shows_scan(last_scan_ms.unwrap_or(0), pending, scanner) {
            let problem = match last_scan_ms.map(time::format_date_time) {
                Some(at) => format!("the folder shows neither the scanner's last scan, of {at}, nor a later one"),
                None => "the folder shows no scan".to_owned(),
            };
            let otherwise = match is_frozen {
                true => "have officers check the scanner's scans and accept its entry in `recovery show`".to_owned(),
                false => format!("wait for the next scan, or delete {}", marker.display()),
            };
            let hint = format!("mount the share, or correct `folder`; if this is the right folder, {otherwise}");
            return Ok(Some(files::failure(&scanner.folder, problem).with_hint(hint)));
        }
        if is_new {
            io_context(&marker, "remove the file", fs::remove_file(&marker))?;
        }
        (self.recognition.is_recognised, self.recognition.is_in_doubt) = (true, false);
        Ok(None)
    }

    /// Returns whether the folder has an image, a readable record or a log that is recent enough to be the scan that
    /// was recorded at `last_scan_ms`.
    fn shows_scan(&mut self, last_scan_ms: u64, pending: &[ScanGroup], scanner: &Scanner) -> bool {
        let since_ms = last_scan_ms.min(time::now()).saturating_sub(RECORDING_DELAY_MS);
        let (is_frozen, restored_until_ms) = (self.recognition.is_frozen, self.recognition.restored_until_ms);
        let (logs, journal, records) = (&self.logs, &self.journal, &mut self.record_cache);
        let recognition = &self.recognition;
        // A retired log is known only to the journal.
        let mut is_scan = |entry: &Entry| {
            logs.contains(entry)
                || restored_until_ms.is_some_and(|until| journal.was_submitted_before(entry, until))
                || (recognition.fits_sensors(entry) && records.is_scan_file(entry, scanner))
        };
        // Outside a freeze any new scan counts, so that a device with a wrong clock does not stay out of service.
        pending
            .iter()
            .any(|group| (!is_frozen || group.primary.corrected_mtime_ms >= since_ms) && is_scan(&group.primary))
            || self.index.catalog.any_modified_since(since_ms, |entry| is_scan(&entry))
    }
}
