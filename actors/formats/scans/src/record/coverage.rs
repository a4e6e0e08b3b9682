//! Finds the paths in a mapping that match nothing in a record. Without this check, a misspelt alarm path would make
//! every record appear to have no alarm.

use portcullis_documents::tree::{Node, Path};

use super::Mapping;

impl Mapping {
    pub(super) fn keyed_paths(&self) -> impl Iterator<Item = (&'static str, &Path)> {
        let keys = [
            ("id", self.id.as_slice()),
            ("date", self.date.as_slice()),
            ("time", self.time.as_slice()),
            ("containers", self.containers.as_slice()),
            ("plates", self.plates.as_slice()),
            ("staff", self.staff.as_slice()),
            ("images", self.images.as_slice()),
            ("low_energy_images", self.low_energy_images.as_slice()),
            ("backgrounds", self.backgrounds.as_slice()),
            ("files", self.files.as_slice()),
            ("alarms", self.alarms.as_slice()),
            ("failures", self.failures.as_slice()),
            ("gross_mass", self.gross_mass.as_slice()),
            ("vehicle_mass", self.vehicle_mass.as_slice()),
            ("voided", self.voided.as_slice()),
        ];
        keys.into_iter()
            .flat_map(|(key, paths)| paths.iter().map(move |path| (key, path)))
    }

    /// Returns every path prefixed with its key, such as `alarms: Result[.=ALERT]`.
    pub fn paths(&self) -> Vec<String> {
        self.keyed_paths().map(label).collect()
    }

    pub(super) fn unmatched_paths(&self, root: &Node) -> Vec<String> {
        let is_matched = |key: &str, path: &Path| {
            // These paths may have a value condition, such as `[.=ALERT]`. A normal record does not meet that
            // condition, so only require the element to exist.
            let is_exceptional = matches!(key, "alarms" | "failures" | "voided");
            path.exists(root) || (is_exceptional && path.without_value_predicates().exists(root))
        };
        self.keyed_paths()
            .filter(|(key, path)| !self.accepts_root(root) || !is_matched(key, path))
            .map(label)
            .collect()
    }
}

fn label((key, path): (&str, &Path)) -> String {
    format!("{key}: {}", path.text)
}
