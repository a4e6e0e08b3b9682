//! Joins the records of the lane's installed devices that have no container number.
//!
//! The records wait in the ledger, so a new owner of the lane continues where its predecessor stopped. One join runs at a time.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use portcullis_domain::command::ActorBody;
use portcullis_domain::id::{Digest, InspectionNo};
use portcullis_domain::ledger::Ledger;
use portcullis_domain::scan::{Analysis, Scan};
use tokio::time::{Instant, timeout};
use tracing::{info, warn};

use super::{LaneActor, LaneCommandTag, LaneMessage};
use crate::ports::BlobError;

const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// Covers fetching the files from another node, a busy decoder, and external algorithms.
const ANALYSIS_TIMEOUT: Duration = Duration::from_secs(60);
/// A join that failed or was refused is skipped for this long, and twice as long each time, so that it does not block the others.
const RETRY_DELAY: Duration = Duration::from_secs(2);
const RETRY_DELAY_MAX: Duration = Duration::from_secs(30 * 60);

#[derive(Default)]
pub(super) struct JoinState {
    /// The record and the inspection that are being analysed.
    running: Option<(Digest, InspectionNo)>,
    idle_until: Option<Instant>,
    /// When each recent attempt ended, and the delay before the next one.
    attempted: BTreeMap<(Digest, InspectionNo), (Instant, Duration)>,
}

impl LaneActor {
    /// Starts the analysis of the oldest record whose container is known.
    pub(super) fn reconcile_joins(&mut self, ledger: &Ledger) {
        let is_idle = self.joins.idle_until.is_some_and(|until| Instant::now() < until);
        if is_idle || self.joins.running.is_some() || self.is_pending(&[LaneCommandTag::Join]) {
            return;
        }
        self.joins
            .attempted
            .retain(|_, (ended, _)| ended.elapsed() < 2 * RETRY_DELAY_MAX);
        let is_ready = |key| {
            self.joins
                .attempted
                .get(&key)
                .is_none_or(|(ended, delay)| ended.elapsed() >= *delay)
        };
        let mut due = ledger.joins_due(self.id, self.context.now());
        let Some(join) = due.find(|join| is_ready((join.scan.id, join.inspection))) else {
            self.joins.idle_until = Some(Instant::now() + POLL_INTERVAL);
            return;
        };
        self.joins.running = Some((join.scan.id, join.inspection));
        let blobs = Arc::clone(&self.context.ports.blobs);
        self.context.spawn_task(async move {
            let result = timeout(ANALYSIS_TIMEOUT, blobs.copy_joined(join)).await;
            let result = result.unwrap_or_else(|elapsed| Err(BlobError(elapsed.to_string())));
            LaneMessage::JoinAnalysed(result.map(|(scan, analysis)| (Arc::new(scan), analysis)))
        });
    }

    pub(super) fn record_join(&mut self, result: Result<(Arc<Scan>, Analysis), BlobError>) {
        let Some((record, inspection)) = self.joins.running.take() else {
            return;
        };
        let earlier = self.joins.attempted.get(&(record, inspection));
        let delay = earlier.map_or(RETRY_DELAY, |(_, delay)| RETRY_DELAY_MAX.min(2 * *delay));
        self.joins
            .attempted
            .insert((record, inspection), (Instant::now(), delay));
        match result {
            Ok((scan, analysis)) => {
                info!(%inspection, "joining a record without a container number");
                self.context.submit(
                    ActorBody::JoinRecord {
                        inspection,
                        scan,
                        analysis,
                    },
                    LaneCommandTag::Join,
                );
            }
            Err(error) => warn!(%inspection, %error, "a record could not be joined; retrying"),
        }
    }
}
