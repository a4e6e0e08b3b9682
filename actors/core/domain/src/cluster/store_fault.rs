//! Faults of the stores in a node's data directory, and their remedies.

use crate::base::codec::canonical;
use crate::base::detail::Detail;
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

    fn title(self) -> Detail {
        match self {
            Self::Personal => detail!("store-personal"),
            Self::Search => detail!("store-search"),
            Self::Readings => detail!("store-readings"),
            Self::DecisionLog => detail!("store-decision-log"),
            Self::LogIndex => detail!("store-log-index"),
            Self::RaftLog => detail!("store-raft-log"),
            Self::Snapshots => detail!("store-snapshots"),
            Self::AccessLog => detail!("store-access-log"),
        }
    }

    fn repair_advice(self) -> Detail {
        match self {
            Self::Personal => {
                detail!("store-repair-personal")
            }
            Self::Search => detail!("store-repair-search"),
            Self::Readings => {
                detail!("store-repair-readings")
            }
            Self::DecisionLog => {
                detail!("store-repair-decision-log")
            }
            Self::LogIndex => {
                detail!("store-repair-log-index")
            }
            Self::RaftLog => detail!("store-repair-raft-log"),
            Self::Snapshots => detail!("store-repair-snapshots"),
            Self::AccessLog => {
                detail!("store-repair-access-log")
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
        self.to_detail(node).to_string()
    }

    /// Returns the text of the alarm about this fault on `node`.
    pub fn to_detail(&self, node: NodeId) -> Detail {
        let (title, directory, cause) = (self.store.title(), self.store.directory(), &self.cause);
        let space_advice = detail!("store-enlarge-volume", directory);
        match self.condition {
            StoreCondition::Damaged => detail!(
                "store-damaged",
                store = title,
                node,
                cause,
                advice = self.store.repair_advice()
            ),
            StoreCondition::Unwritable => {
                detail!("store-unwritable", store = title, node, cause, advice = space_advice)
            }
            StoreCondition::AlmostFull => {
                detail!("store-almost-full", store = title, node, cause, advice = space_advice)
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
