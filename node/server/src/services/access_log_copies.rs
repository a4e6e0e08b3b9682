//! Keeps a copy of each other node's access log, so that the record of who read what outlives its machine.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use portcullis_domain::id::NodeId;
use portcullis_proto::v1 as pb;
use tokio_util::sync::CancellationToken;

use super::access_log::AccessRecorder;
use crate::access_log::{AccessLogEntry, CopyProgress, QUERY_ENTRIES_MAX};

/// A machine that is lost takes the entries of at most this period with it.
const COPY_INTERVAL: Duration = Duration::from_secs(10);
/// Each update overlaps the previous one by this much, because entries can be written out of order.
const OVERLAP_MS: u64 = 60_000;

impl AccessRecorder {
    /// Copies the other members' logs. For a former member's log, it asks each of them once for their copy.
    pub(super) async fn copy_until_stopped(self: Arc<Self>, stop: CancellationToken) {
        let copy = async {
            let mut answered = BTreeSet::new();
            loop {
                tokio::time::sleep(COPY_INTERVAL).await;
                let former = self.former_members();
                for (member, address) in self.other_members() {
                    if self.update_copy(member, (member, &address)).await.is_none() {
                        continue;
                    }
                    for &node in &former {
                        if !answered.contains(&(member, node))
                            && self.update_copy(node, (member, &address)).await.is_some()
                        {
                            answered.insert((member, node));
                        }
                    }
                }
            }
        };
        stop.run_until_cancelled(copy).await;
    }

    /// Copies the new entries of `node` from `source`. Returns `None` if that has to be tried again.
    async fn update_copy(&self, node: NodeId, (source, address): (NodeId, &str)) -> Option<()> {
        let known = self.store.copy_progress(node).await;
        let mut request = pb::ListLooksRequest {
            // The two times come from different clocks, and either may be ahead.
            since_ms: known.until_ms.min(known.newest_ms).saturating_sub(OVERLAP_MS),
            here: true,
            copy_of: if node == source { 0 } else { node.0 },
            ..Default::default()
        };
        let (mut entries, mut until_ms) = (Vec::new(), self.core.port_time.unix_ms());
        loop {
            let page = self.ask(source, address, request.clone()).await?;
            if node != source {
                // A node before 0.8.0 has no copies, and answers with its own entries.
                until_ms = page.copies.first()?.until_ms.max(known.until_ms);
            }
            let oldest_ms = page.looks.get(QUERY_ENTRIES_MAX - 1).map(|oldest| oldest.at_ms);
            entries.extend(page.looks.into_iter().map(AccessLogEntry::from));
            match oldest_ms.filter(|at_ms| *at_ms > 0 && *at_ms != request.until_ms) {
                Some(at_ms) => request.until_ms = at_ms,
                None => break,
            }
        }
        let newest_ms = entries.iter().map(|entry| entry.at_ms).fold(known.newest_ms, u64::max);
        let extended = self
            .store
            .extend_copy(node, entries, CopyProgress { until_ms, newest_ms });
        let warn = |error: &std::io::Error| tracing::warn!(%node, %error, "the copy of an access log was not updated");
        extended.await.inspect_err(warn).ok()
    }
}
