//! Faults of the stores in a node's data directory, and their remedies.

use crate::base::codec::canonical;
use crate::base::id::NodeId;

/// Chosen so that the cause and its remedy fit into an alarm's detail.
const CAUSE_MAX_BYTES: usize = 200;

/// One of a node's stores. Each store can be on a separate volume.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum StoreKind {
    /// Names, notes, photos, watch lists and keys.
    Personal,
    /// The search index.
    Search,
    /// Raw readings.
    Readings,
    /// The bundles of the decision log.
    DecisionLog,
    /// The index of the decision log.
    LogIndex,
    /// The Raft log.
    RaftLog,
    /// Snapshots of the ledger.
    Snapshots,
    /// The access log.
    AccessLog,
}

canonical!(enum StoreKind {
    1 => Personal, 2 => Search, 3 => Readings, 4 => DecisionLog, 5 => LogIndex, 6 => RaftLog, 7 => Snapshots, 8 => AccessLog
});

impl StoreKind {
    /// All stores.
    pub const ALL: [Self; 8] = [
        Self::Personal,
        Self::Search,
        Self::Readings,
        Self::DecisionLog,
        Self::LogIndex,
        Self::RaftLog,
        Self::Snapshots,
        Self::AccessLog,
    ];

    /// Returns the store's subdirectory of the data directory. Alarms, metrics and the API use this name.
    pub fn directory(self) -> &'static str {
        match self {
            Self::Personal => "personal",
            Self::Search => "search",
            Self::Readings => "blobs",
            Self::DecisionLog => "tlog",
            Self::LogIndex => "sled",
            Self::RaftLog => "raft",
            Self::Snapshots => "snap",
            Self::AccessLog => "looks",
        }
    }

    /// Returns the store with this [directory](Self::directory).
    pub fn from_directory(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|store| store.directory() == name)
    }

    fn title(self) -> &'static str {
        match self {
            Self::Personal => "personal data store",
            Self::Search => "search index",
            Self::Readings => "store of raw readings",
            Self::DecisionLog => "decision log",
            Self::LogIndex => "log index",
            Self::RaftLog => "Raft log",
            Self::Snapshots => "newest snapshot",
            Self::AccessLog => "access log",
        }
    }

    fn repair_advice(self) -> &'static str {
        match self {
            Self::Personal => {
                "Stop the node, move `personal` out of its data directory, and start it: it refills from the other nodes. Without \
                 other nodes, then run `portcullis cluster import` with the moved directory and with a backup"
            }
            Self::Search => "The node rebuilds it from the decision log; check the disk",
            Self::Readings => {
                "The node copies them from the other nodes; start those that are down, and check the disk"
            }
            Self::DecisionLog => {
                "Move that file out of `tlog` and restart the node: it fetches the file from another node. Without other nodes, \
                 copy the file from a backup"
            }
            Self::LogIndex => {
                "Stop the node, move `sled` out of its data directory, and start it: it rebuilds the index"
            }
            Self::RaftLog => "Remove the node from the cluster, and add a new one",
            Self::Snapshots => "The node writes a new one; do not restart it until then, and check the disk",
            Self::AccessLog => {
                "Move that file out of `looks` and keep it for the auditors, or replace it from a backup"
            }
        }
    }
}

/// The kinds of store fault, ordered from most to least severe.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum StoreCondition {
    /// Stored data is corrupt or missing.
    Damaged,
    /// The store's volume is full, read-only or failing.
    Unwritable,
    /// The store is on a separate volume that is almost full.
    AlmostFull,
}

/// A fault that a node has found in one of its stores.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoreFault {
    /// The store.
    pub store: StoreKind,
    /// The kind of fault.
    pub condition: StoreCondition,
    /// The error, without personal data.
    pub cause: String,
}

impl StoreFault {
    /// Creates a fault, reducing `cause` to a single line of at most 200 bytes.
    pub fn new(store: StoreKind, condition: StoreCondition, cause: &str) -> Self {
        let chars_within_limit = cause
            .char_indices()
            .take_while(|(offset, c)| offset + c.len_utf8() <= CAUSE_MAX_BYTES);
        let cause = chars_within_limit
            .map(|(_, c)| if c.is_control() { ' ' } else { c })
            .collect();
        Self {
            store,
            condition,
            cause,
        }
    }

    /// Returns a message with the node, store, cause and remedy.
    pub fn describe(&self, node: NodeId) -> String {
        let (title, directory, cause) = (self.store.title(), self.store.directory(), &self.cause);
        let space_advice =
            format!("Enlarge the volume of `{directory}` or free space on it, but delete none of the node's files");
        match self.condition {
            StoreCondition::Damaged => format!(
                "the {title} of {node} is damaged: {cause}. {}",
                self.store.repair_advice()
            ),
            StoreCondition::Unwritable => {
                format!(
                    "the {title} of {node} cannot be written: {cause}. {space_advice}. If it is not full, check permissions and disk"
                )
            }
            StoreCondition::AlmostFull => {
                format!("the {title} of {node} is running out of space: {cause}. {space_advice}")
            }
        }
    }

    /// Returns whether the fault prevents screening names against watch lists, in which case another node should become
    /// leader.
    pub fn impairs_screening(&self) -> bool {
        self.store == StoreKind::Personal && self.condition != StoreCondition::AlmostFull
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::freight::manifest::TEXT_MAX;

    #[test]
    fn descriptions_are_single_lines_within_the_alarm_limit() {
        for store in StoreKind::ALL {
            for condition in [
                StoreCondition::Damaged,
                StoreCondition::Unwritable,
                StoreCondition::AlmostFull,
            ] {
                let text = StoreFault::new(store, condition, &"ü\n".repeat(500)).describe(NodeId(u64::MAX));
                assert!(text.len() <= TEXT_MAX && !text.contains('\n'), "{text}");
            }
        }
    }
}
