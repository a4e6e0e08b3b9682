//! Reports data files that belong to no scan, such as a portal log in an unknown format or a table without a mapping.
//! Operators would otherwise assume that these files are being screened.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use portcullis_scans::record::glob_matches;

use super::groups::ScanGroup;
use super::listing::{Entry, Listing};

/// Files that are not scans by themselves but may contain measurements.
const DATA_FILES: [&str; 2] = ["*.csv", "*.txt"];
/// The minimum interval between reports for one folder.
const REPORT_INTERVAL: Duration = Duration::from_secs(24 * 3600);
/// The maximum number of file names in a warning.
const NAMES_SHOWN: usize = 3;

pub(super) fn is_data_file(entry: &Entry) -> bool {
    DATA_FILES
        .iter()
        .any(|pattern| glob_matches(pattern, entry.split_path().1))
}

/// Returns the names of the data files that match `is_new` and belong to none of `groups`.
pub(super) fn find<'a>(listing: &'a Listing, groups: &[ScanGroup], is_new: &dyn Fn(&Entry) -> bool) -> Vec<&'a str> {
    let grouped = BTreeSet::from_iter(
        groups
            .iter()
            .flat_map(ScanGroup::entries)
            .map(|entry| entry.fingerprint),
    );
    let unread = listing
        .values()
        .filter(|entry| is_new(entry) && is_data_file(entry) && !grouped.contains(&entry.fingerprint));
    unread.map(|entry| entry.name.as_str()).collect()
}

/// Formats the warning about unread files. `names` must not be empty.
pub(super) fn message(names: &[&str]) -> String {
    let mut shown = names[..names.len().min(NAMES_SHOWN)].join(", ");
    if names.len() > NAMES_SHOWN {
        shown += &format!(" and {} more", names.len() - NAMES_SHOWN);
    }
    format!(
        "Not screened, because their format is not recognised: {shown}. A weighbridge's or camera's table needs a mapping with \
         `time` and either `gross_mass` or `camera`, and a header with the mapped columns. A portal must write N42 or Rapiscan \
         daily files. See docs/reference/device-files.md. Add files without measurements to `ignore`."
    )
}

/// Decides when a watched folder's unread files are reported.
#[derive(Debug, Default)]
pub(super) struct UnreadFiles {
    /// Keyed by name, because a growing file's size and mtime keep changing.
    first_seen: BTreeMap<String, Instant>,
    reported_at: Option<Instant>,
}

impl UnreadFiles {
    /// Takes the result of [`find`] and returns the files to report now. Files seen for less than `grace` are excluded,
    /// since their record may still arrive.
    pub(super) fn due<'a>(&mut self, names: &[&'a str], grace: Duration, now: Instant) -> Vec<&'a str> {
        let since = |name: &str| self.first_seen.get(name).copied().unwrap_or(now);
        let mut due = Vec::from_iter(names.iter().copied().filter(|name| now - since(name) >= grace));
        self.first_seen = names.iter().map(|name| ((*name).to_owned(), since(name))).collect();
        if self.reported_at.is_some_and(|at| now - at < REPORT_INTERVAL) {
            due.clear();
        } else if !due.is_empty() {
            self.reported_at = Some(now);
        }
        due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reports_after_grace_period_and_then_daily() {
        let (mut files, start) = (UnreadFiles::default(), Instant::now());
        let mut due = |names: &[&'static str], minutes: u64| {
            files.due(
                names,
                Duration::from_secs(120),
                start + Duration::from_secs(60 * minutes),
            )
        };
        assert_eq!(due(&["claimed.txt", "day.csv"], 0), [""; 0]);
        assert_eq!(due(&["day.csv", "new.txt"], 2), ["day.csv"]);
        assert_eq!(due(&["day.csv", "new.txt"], 60), [""; 0]);
        assert_eq!(due(&["day.csv", "new.txt"], 25 * 60), ["day.csv", "new.txt"]);
    }

    #[test]
    fn message_lists_first_files_and_counts_rest() {
        assert!(message(&["a", "b", "c", "d", "e"]).contains(": a, b, c and 2 more. "));
        assert!(message(&["a"]).contains(": a. "));
    }
}
