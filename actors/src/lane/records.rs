//! Interprets records, the files that the lane's standalone scanners deliver for each scan. A record is either queued
//! in the lane's inbox, or the lane's alignment has credited it to a container, to which it is then *joined*.
//!
//! The ledger stores both kinds of records, so a new lane actor resumes where its predecessor stopped.

use std::sync::Arc;
use std::time::Duration;

use portcullis_domain::command::ActorBody;
use portcullis_domain::detail;
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::id::{Digest, InspectionNo};
use portcullis_domain::scan::{Analysis, Scan};
use portcullis_ledger::{Ledger, RecordTask};
use tokio::time::Instant;
use tracing::{debug, warn};

use super::{LaneActor, LaneCommandTag, LaneMessage};
use crate::analysis_jobs::{AnalysisJobs, run_guarded};
use crate::services::BlobError;

/// Alignments are polled, because they become due as time passes and heartbeats arrive.
const JOIN_POLL_INTERVAL: Duration = Duration::from_millis(500);
/// After this many attempts, which take at least 15 minutes, an inbox record is marked unreadable. That raises an
/// alarm.
const ATTEMPTS_MAX: u32 = 22;

/// A record's revision and the inspection for which it is interpreted.
pub(crate) type RecordKey = (Digest, InspectionNo);

pub(super) struct RecordState {
    jobs: AnalysisJobs<RecordKey>,
    next_join_poll: Instant,
}

impl RecordState {
    pub(super) fn new() -> Self {
        Self {
            jobs: AnalysisJobs::new(),
            next_join_poll: Instant::now(),
        }
    }
}

/// The result of a [`RecordTask`].
#[derive(Debug)]
pub(crate) struct RecordTaskResult {
    task: RecordTask,
    result: Result<(Scan, Analysis), BlobError>,
}

impl LaneActor {
    /// Starts interpreting the oldest pending records.
    pub(super) fn reconcile_records(&mut self, ledger: &Ledger) {
        if let Some(equipment) = ledger.visit_to_open(self.id) {
            self.open_visit(equipment.clone());
        }
        let should_poll = self.records.next_join_poll <= Instant::now();
        if should_poll {
            self.records.next_join_poll = Instant::now() + JOIN_POLL_INTERVAL;
        }
        if should_poll || ledger.has_unaligned_record(self.id) {
            self.align_records(ledger);
        }
        let should_join = self.records.jobs.has_capacity() && (should_poll || ledger.aligns_records());
        let joins = should_join.then(|| ledger.joins_due(self.id, self.context.now()));
        let mut tasks = ledger.records_to_interpret(self.id).chain(joins.into_iter().flatten());
        while self.records.jobs.has_capacity()
            && let Some(task) = tasks.next()
        {
            let key = (task.scan.revision, task.inspection);
            if !self.is_pending(&[LaneCommandTag::RecordPass(key)]) && self.records.jobs.try_start(key) {
                let blobs = Arc::clone(&self.context.services.blobs);
                self.context.spawn_task(async move {
                    let result = run_guarded(blobs.interpret(task.clone())).await;
                    LaneMessage::RecordInterpreted(Box::new(RecordTaskResult { task, result }))
                });
            }
        }
    }

    /// Proposes the lane's next alignment, unless a command in flight would make it outdated.
    fn align_records(&mut self, ledger: &Ledger) {
        let changes_records =
            |tag: &LaneCommandTag| matches!(tag, LaneCommandTag::Align | LaneCommandTag::RecordPass(_));
        if self.context.commands.pending().any(changes_records) {
            return;
        }
        if let Some(command) = ledger.alignment_due(self.id, self.context.now()) {
            self.context.submit(command, LaneCommandTag::Align);
        }
    }

    pub(super) fn record_pass(&mut self, RecordTaskResult { task, result }: RecordTaskResult) {
        let (inspection, key) = (task.inspection, (task.scan.revision, task.inspection));
        let attempts = self.records.jobs.finish(key);
        let ledger = self.context.ledger();
        if task.scan.is_joined() {
            self.records.next_join_poll = Instant::now();
        }
        let (scan, analysis) = match result {
            // This also covers a record that is interpreted successfully but refused by the ledger every time.
            _ if attempts > ATTEMPTS_MAX && ledger.is_in_inbox(task.scan.id) => mark_unreadable(&ledger, task),
            Ok(interpreted) => interpreted,
            Err(BlobError(error)) => {
                return warn!(%inspection, error, attempts, "a record could not be interpreted; retrying");
            }
        };
        debug!(%inspection, joined = scan.is_joined(), "recording a scan");
        let scan = Arc::new(scan);
        self.context.submit(
            ActorBody::RecordPass {
                inspection,
                scan,
                analysis,
            },
            LaneCommandTag::RecordPass(key),
        );
    }
}

/// Marks a scan as unreadable and pairs it with an empty analysis. The scanner's own alarms still apply.
fn mark_unreadable(ledger: &Ledger, mut task: RecordTask) -> (Scan, Analysis) {
    let detail = detail!("scan-lane-interpretation-failed");
    task.scan
        .findings
        .push(Finding::typed(FindingCode::ScanUnreadable, "files", detail));
    let manifest = ledger
        .inspection(task.inspection)
        .map_or(Digest([0; 32]), |case| case.manifest_digest());
    (
        task.scan,
        Analysis {
            evidence: Vec::new(),
            manifest,
        },
    )
}
