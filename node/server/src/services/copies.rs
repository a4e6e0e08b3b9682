//! Protects raw readings and personal data against loss: counts replicas, refuses node removals that could lose data,
//! and imports lost data.

use std::time::Duration;

use bytes::BytesMut;
use futures::TryStreamExt as _;
use futures::future::join_all;
use portcullis_consensus::{MAX_BLOB_BYTES, blob_key};
use portcullis_domain::detail;
use portcullis_domain::detail::{Detail, Value};
use portcullis_domain::id::{Digest, InspectionNo, NodeId};
use portcullis_domain::inspection::Inspection;
use portcullis_domain::outcome::{Refusal, RefusalReason};
use portcullis_ledger::replica_placement::readings_of;
use portcullis_proto::internal::v1::PersonalPiece;
use portcullis_proto::v1 as pb;
use portcullis_wire::{InvalidField, status};
use tokio::time::{Instant, sleep};
use tonic::{Status, Streaming};

use super::closed::history_error_status;
use super::{Core, READ_RETRY_DELAY, ReadingExpander, read_error_status, refusal_status};
use crate::access::Caller;
use crate::closed::{self, load_events, logged_scans, readings_deletion};

/// Timeout for another node to report its replication progress.
const PEER_TIMEOUT: Duration = Duration::from_secs(1);
/// Interval between checks on nodes that are still copying.
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// Each node scans the log for readings that it should store. A node whose scan lags by at most this many entries
/// counts as up to date, because new readings are fully replicated before they are logged.
const MAX_CHECK_LAG: u64 = 2_048;
/// Page size for listing missing personal records.
const MISSING_RECORDS_PAGE_SIZE: u32 = 1_024;
/// Page size for listing lost readings with descriptions. Each description reads an inspection from the log.
const DESCRIBED_READINGS_PAGE_SIZE: usize = 100;

impl Core {
    /// Checks that removing `node` cannot lose readings.
    ///
    /// Refuses to remove a down node while any reading may have no replica on a live node. A live node transfers its
    /// readings before it leaves. Only one node may leave at a time, because shutting down two nodes before their
    /// transfers finish could lose both copies of a reading.
    pub(super) async fn check_removal_preserves_readings(&self, node: NodeId, deadline: Instant) -> Result<(), Status> {
        let (consensus, heartbeats) = (&self.consensus, &self.heartbeats);
        let refuse = |cause: Detail| {
            Err(status::refused(&Refusal::typed(
                RefusalReason::ReadingsAtRisk,
                "node",
                detail!("removal-loses-readings", cause),
            )))
        };
        let leaving_node = || {
            let members = consensus.membership().borrow().clone();
            consensus.with_ledger(|ledger| {
                let mut removed = ledger.roster().filter(|(_, enrolment)| enrolment.removed);
                removed.find_map(|(other, _)| members.get(other.0).map(|_| other))
            })
        };
        while let Some(other) = leaving_node() {
            if Instant::now() + PEER_TIMEOUT + POLL_INTERVAL >= deadline {
                return refuse(detail!("removal-in-progress", node = other));
            }
            sleep(POLL_INTERVAL).await;
        }
        // A node that has never started has no readings.
        while consensus.with_ledger(|ledger| ledger.node(node).is_some()) {
            // A node counts as up for some time after it has died, so it must also respond.
            let status = consensus.reading_replication_status_of(node, PEER_TIMEOUT);
            if heartbeats.is_up(node) && status.await.is_ok() {
                break;
            }
            let layout = consensus.replica_layout();
            let is_up = |other: &NodeId| *other != node && heartbeats.is_up(*other);
            let (up, down): (Vec<NodeId>, Vec<NodeId>) = layout.nodes().into_iter().partition(is_up);
            if layout.can_hold_all_copies(&down) {
                let copies = layout.copies();
                return refuse(detail!("readings-replicas-down", nodes = Value::names(&down), copies));
            }
            let min_checked = consensus
                .with_ledger(|ledger| ledger.log().size())
                .saturating_sub(MAX_CHECK_LAG);
            let reports = join_all(
                up.iter()
                    .map(|node| consensus.reading_replication_status_of(*node, PEER_TIMEOUT)),
            )
            .await;
            let (mut missing, mut all_up_to_date) = (0, true);
            for report in reports {
                match report {
                    // `keepers` are the nodes that store readings, according to the reporting node.
                    Ok(copies) if copies.keepers == layout.nodes() && copies.checked >= min_checked => {
                        missing += copies.missing
                    }
                    _ => all_up_to_date = false,
                }
            }
            if all_up_to_date && missing == 0 {
                break;
            }
            if Instant::now() + PEER_TIMEOUT + POLL_INTERVAL >= deadline {
                return refuse(match missing {
                    0 => detail!("readings-check-pending"),
                    _ => {
                        detail!("readings-copies-missing", count = missing, node)
                    }
                });
            }
            sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }

    pub(super) async fn personal_copies(&self, timeout: Duration) -> pb::GetPersonalDataCopiesResponse {
        let log_size = *self.consensus.watch_log_size().borrow();
        let replication = self.personal.replica_status(log_size, timeout).await;
        let lost = replication.lost();
        let nodes = replication.members.iter().map(|(node, report)| pb::NodeCopies {
            node: node.0,
            answered: report.is_some(),
            checked: report.map_or(0, |progress| progress.checked_log_size),
            missing: report.map_or(0, |progress| progress.missing.saturating_sub(lost)),
        });
        pb::GetPersonalDataCopiesResponse {
            nodes: nodes.collect(),
            lost,
            log_size,
        }
    }

    pub(super) async fn missing_personal_data(
        &self,
        after: i64,
    ) -> Result<pb::ListMissingPersonalDataResponse, Status> {
        let log_size = *self.consensus.watch_log_size().borrow();
        self.personal.wait_caught_up(log_size).await?;
        let page = self
            .personal
            .read(move |store| store.missing_records(after, MISSING_RECORDS_PAGE_SIZE))
            .await?;
        Ok(pb::ListMissingPersonalDataResponse {
            next: page.last().map_or(after, |(position, _)| *position),
            commitments: page.iter().map(|(_, id)| id.0.to_vec().into()).collect(),
        })
    }

    pub(super) async fn import_personal_data(
        &self,
        parts: Streaming<pb::ImportPersonalDataRequest>,
    ) -> Result<u64, Status> {
        let pieces = parts.map_ok(|part| PersonalPiece {
            id: part.commitment,
            kind: part.kind,
            length: part.size,
            data: part.data,
        });
        Box::pin(self.personal.import(pieces)).await
    }

    pub(super) async fn lost_readings(
        &self,
        caller: &Caller,
        request: pb::ListLostReadingsRequest,
    ) -> Result<pb::ListLostReadingsResponse, Status> {
        let after = match request.after[..].try_into() {
            Ok(digest) => Some(Digest(digest)),
            Err(_) if request.after.is_empty() => None,
            Err(_) => {
                return Err(status::invalid(&InvalidField::new(
                    "after",
                    "expected 32 bytes, or none",
                )));
            }
        };
        let lost = self.consensus.lost_readings(after, PEER_TIMEOUT).await;
        let lost = lost.map_err(|error| status::unavailable("READING_AWAY", &error, READ_RETRY_DELAY))?;
        let encode = |(digest, inspection): (Digest, InspectionNo)| pb::LostReading {
            digest: digest.0.to_vec().into(),
            inspection: inspection.0,
            ..Default::default()
        };
        let mut readings = Vec::from_iter(lost.into_iter().map(encode));
        if request.describe {
            readings.truncate(DESCRIBED_READINGS_PAGE_SIZE);
            for reading in &mut readings {
                self.describe_lost_reading(caller, reading).await?;
            }
        }
        Ok(pb::ListLostReadingsResponse { readings })
    }

    async fn describe_lost_reading(&self, caller: &Caller, lost: &mut pb::LostReading) -> Result<(), Status> {
        let read = closed::load_inspection(&self.consensus, InspectionNo(lost.inspection)).await;
        let read = read.map_err(|error| history_error_status(&error))?;
        let Some((case, events)) = read.filter(|(case, _)| self.reader(caller).covers_terminal(&case.terminal)) else {
            return Ok(());
        };
        let digest = Digest(lost.digest[..].try_into().unwrap_or_default());
        lost.equipment_id = case.equipment.to_string();
        if let Some(record) = case.evidence.iter().find(|record| record.evidence.digest == digest)
            && let Some(range) = &record.evidence.readings
        {
            (lost.device, lost.captured_at_ms) = (range.device.to_string(), record.evidence.captured_at.0);
        }
        if let Some((_, scan, _)) = logged_scans(&events)
            .into_iter()
            .find(|(_, _, digests)| digests.contains(&digest))
            && let Some(scanner) = scan.origin.scanner()
        {
            lost.scan = scan.id.0.to_vec().into();
            (lost.device, lost.captured_at_ms) = (scanner.to_string(), scan.captured_at.0);
        }
        Ok(())
    }

    /// Returns whether any event of the inspection references this blob, including the original files of every scan
    /// revision.
    async fn is_logged(&self, no: InspectionNo, digest: Digest) -> Result<bool, Status> {
        let events = load_events(&self.consensus, no)
            .await
            .map_err(|error| history_error_status(&error))?;
        let mut references = events.iter().filter_map(|(_, leaf)| readings_of(leaf).ok().flatten());
        Ok(references.any(|(_, digests)| digests.contains(&digest)))
    }

    pub(super) async fn import_reading_blob(
        &self,
        mut parts: Streaming<pb::ImportReadingRequest>,
        expander: &ReadingExpander,
    ) -> Result<pb::ImportReadingResponse, Status> {
        let invalid = |field: &str, detail: String| status::invalid(&InvalidField::new(field, detail));
        let (mut inspection, mut content) = (None, BytesMut::new());
        while let Some(part) = parts.message().await? {
            inspection.get_or_insert(InspectionNo(part.inspection));
            if content.len() + part.data.len() > MAX_BLOB_BYTES {
                return Err(invalid("data", format!("a reading has at most {MAX_BLOB_BYTES} bytes")));
            }
            content.extend_from_slice(&part.data);
        }
        let no = inspection.ok_or_else(|| status::invalid(&InvalidField::missing("inspection")))?;
        let content = content.freeze();
        let digest = blob_key(&content);
        let references_digest = |case: &Inspection| {
            case.evidence
                .iter()
                .any(|record| record.evidence.digest == digest && record.evidence.readings.is_some())
        };
        let view = self.consensus.view();
        let is_referenced = match view.ledger.inspection(no) {
            Some(open) => references_digest(open),
            None => match self.closed_inspection(&view, no).await? {
                Some((_, events)) if readings_deletion(&events).is_some() => {
                    return Err(invalid(
                        "inspection",
                        format!("the port's retention rules have deleted the readings of {no}"),
                    ));
                }
                Some((closed, _)) => references_digest(&closed),
                None => {
                    return Err(refusal_status(
                        RefusalReason::UnknownInspection,
                        "inspection",
                        detail!("inspection-not-found", inspection = no),
                    ));
                }
            },
        };
        if !is_referenced && !self.is_logged(no, digest).await? {
            return Err(invalid("data", format!("no evidence of {no} has the digest {digest}")));
        }
        // The blob may be a recipe: instructions for regenerating the readings. A recipe only claims the digest of its
        // output, so expand it to verify the claim.
        expander.expand(content.clone()).await?;
        let stored = self.consensus.store_readings(no, vec![(digest, content)]).await;
        stored.map_err(|error| read_error_status(&error))?;
        Ok(pb::ImportReadingResponse {
            digest: digest.0.to_vec().into(),
        })
    }
}
