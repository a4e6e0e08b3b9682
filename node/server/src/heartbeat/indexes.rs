//! Reports the indexes that a node is still building from its decision log.

use portcullis_domain::id::NodeId;
use portcullis_proto::v1::IndexProgress;

use super::Heartbeats;

const PERSONAL_INDEX: &str = "personal";
/// An index that lags by more entries than a large vessel adds counts as being built.
const BUILDING_LAG: u64 = 100_000;

impl Heartbeats {
    /// Returns the indexes that `node` is still building. For a peer, this is as of its last heartbeat.
    pub(crate) fn building_indexes(&self, node: NodeId) -> Vec<IndexProgress> {
        let inner = &self.inner;
        if node != inner.node {
            return self
                .last_received(node)
                .map(|received| received.building_indexes)
                .unwrap_or_default();
        }
        let (tasks, log_size) = (inner.tasks.stats(), *inner.consensus.watch_log_size().borrow());
        let cursor = |task| tasks.get(task).map(|stats| stats.cursor.unwrap_or(0));
        let cursors = [
            ("history", Some(inner.consensus.indexed_count())),
            (PERSONAL_INDEX, cursor("personal-data")),
            ("search", cursor("search-index")),
        ];
        let required = inner.log_size_at_start.max(log_size.saturating_sub(BUILDING_LAG));
        Vec::from_iter(cursors.into_iter().filter_map(|(index, cursor)| {
            let indexed = cursor.filter(|indexed| *indexed < required)?;
            Some(IndexProgress {
                index: index.to_owned(),
                indexed,
                log_size,
            })
        }))
    }

    /// Whether the personal data store of `node` would let it select containers without a long delay, if it led.
    pub(super) fn can_screen(&self, node: NodeId) -> bool {
        let delays_selection = |progress: &IndexProgress| {
            // A leader that only lags under load keeps leading.
            let target = if node == self.inner.node {
                self.inner.log_size_at_start
            } else {
                progress.log_size
            };
            progress.index == PERSONAL_INDEX && target.saturating_sub(progress.indexed) > BUILDING_LAG
        };
        !self.has_impaired_personal_store(node) && !self.building_indexes(node).iter().any(delays_selection)
    }
}
