//! Restores lost files and readings from a record that is submitted again.
//!
//! Only bytes whose digest is in the log are stored, so a repair cannot change the evidence behind a decision.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use portcullis_actors::block_in_place;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::id::{Digest, InspectionNo, Timestamp};
use portcullis_domain::inspection::Inspection;
use portcullis_domain::scan::{FileKind, Scan, placeholder_number, sensor_device};
use portcullis_ledger::Ledger;
use portcullis_scans::originals::ScanSubject;
use portcullis_wire::scan::{SignedRecord, Submission};
use tonic::Status;

use super::Scans;
use super::analysis::{declaration_of, decode_originals};
use super::stored::{OriginalFile, ReadingOrigin};
use crate::closed::{InspectionEvents, load_events, logged_scans, readings_deletion, replay};
use crate::personal::Lookup;
use crate::services::closed::history_error_status;
use crate::services::read_error_status;

/// Maximum number of visits searched per container.
const VISITS_MAX: usize = 1_000;

#[derive(Default)]
pub(super) struct RepairOutcome {
    /// The number of restored blobs.
    pub(super) restored: usize,
    /// Maps the record's container numbers to visits that already contain everything in the submission.
    pub(super) already_recorded: BTreeMap<EquipmentId, InspectionNo>,
    /// The submission repeats a logged record with another capture time.
    pub(super) is_redated: bool,
}

impl Scans {
    /// Repairs every visit that has or had these files. `redated` is the submission, if its capture time may differ
    /// from that of an earlier one.
    pub(super) async fn repair(
        &self,
        ledger: &Ledger,
        submitted: &Scan,
        redated: Option<&Submission>,
        container_ids: &[EquipmentId],
        files: &[OriginalFile],
    ) -> Result<RepairOutcome, Status> {
        let mut visits = BTreeSet::from_iter(ledger.inspections_with_scan(submitted.id));
        visits.extend(self.visits_of_record(submitted.id, container_ids).await?);
        let mut repair = RepairOutcome::default();
        for no in visits {
            let events = load_events(&self.core.consensus, no)
                .await
                .map_err(|error| history_error_status(&error))?;
            let restored = Box::pin(self.repair_visit(ledger, no, &events, submitted.captured_at, files)).await?;
            repair.restored += restored;
            let scans = logged_scans(&events);
            let latest = BTreeMap::from_iter(scans.iter().map(|(_, scan, _)| (scan.id, scan)));
            let predates_key = |id| {
                let key = ledger.draw_key();
                let first = scans.iter().find(|(_, scan, _)| scan.id == id);
                first
                    .zip(key)
                    .is_some_and(|((index, ..), key)| events[*index].0 < key.entry.0)
            };
            for scan in latest.values() {
                // A manual upload counts as a copy of a logged scan only if it restored something. Otherwise it is
                // recorded as a new scan, and the ledger checks whether it reuses an earlier image.
                let is_copy = restored > 0 && submitted.uploader().is_some() && has_files(scan, no, files);
                // An id that was made with a lost key cannot be derived again, so compare the content.
                let has_former_id = scan.id != submitted.id
                    && submitted.uploader().is_none()
                    && predates_key(scan.id)
                    && is_same_capture(scan, submitted)
                    && has_files(scan, no, files);
                let is_redated = scan.id == submitted.id
                    && scan.revision != submitted.revision
                    && self.is_redated(scan, redated).await;
                let is_repeat = is_redated || scan.revision == submitted.revision;
                if (is_copy || has_former_id || is_repeat) && covers_submission(scan, submitted, is_repeat) {
                    repair.is_redated |= is_redated;
                    let container_number = scan.named.clone();
                    repair.already_recorded.insert(container_number, no);
                }
            }
        }
        Ok(repair)
    }

    /// Returns whether `submission` differs from the `logged` record at most in its capture time.
    async fn is_redated(&self, logged: &Scan, submission: Option<&Submission>) -> bool {
        let Some((id, submission)) = logged.record.zip(submission) else {
            return false;
        };
        let Ok(Lookup::Found(stored)) = self.core.personal.get(id).await else {
            return false;
        };
        let signed = SignedRecord::decode(&stored).unwrap_or_default();
        signed.fields().is_some_and(|fields| {
            let as_logged = Submission {
                captured_at_ms: fields.captured_at_ms,
                ..submission.clone()
            };
            as_logged.signed_bytes() == signed.message
        })
    }

    /// Returns all visits of a record's containers and placeholders.
    pub(super) async fn visits_of_record(
        &self,
        id: Digest,
        container_ids: &[EquipmentId],
    ) -> Result<Vec<InspectionNo>, Status> {
        let mut visits = Vec::new();
        // A visit keeps its copies after a scan has moved to another container.
        let placeholders = [placeholder_number(id, 0), placeholder_number(id, 1)];
        for container in [container_ids, &placeholders[..]].concat() {
            let found = self
                .core
                .consensus
                .inspections_of_container(&container, 0, VISITS_MAX)
                .await;
            visits.extend(
                found
                    .map_err(|error| read_error_status(&error))?
                    .into_iter()
                    .map(InspectionNo),
            );
        }
        Ok(visits)
    }

    async fn repair_visit(
        &self,
        ledger: &Ledger,
        no: InspectionNo,
        events: &InspectionEvents,
        captured_at: Timestamp,
        files: &[OriginalFile],
    ) -> Result<usize, Status> {
        let consensus = &self.core.consensus;
        if readings_deletion(events).is_some() {
            return Ok(0);
        }
        let (mut checked, mut missing, mut restored) = (BTreeSet::new(), BTreeSet::new(), 0);
        for (event_index, scan, digests) in logged_scans(events) {
            if !files.iter().any(|file| may_contain_file(&scan, file)) {
                continue;
            }
            for &digest in &digests {
                // A lookup error does not count as a loss, because the blob may be on a node that is down.
                if checked.insert(digest) && matches!(consensus.reading(digest).await, Ok(None)) {
                    missing.insert(digest);
                }
            }
            // A blob's digest depends on its capture time, so try both the logged and the submitted time. They can
            // differ, because the ledger backdates a revised record to its first revision after the files have been
            // stored.
            for time in BTreeSet::from([scan.captured_at, captured_at]) {
                if scan.reading_digests().any(|digest| missing.contains(&digest)) {
                    let mut blobs = block_in_place(|| pack_originals(&scan, no, time, files));
                    blobs.retain(|(digest, _)| missing.remove(digest));
                    restored += blobs.len();
                    self.store_blobs(no, blobs).await?;
                }
            }
            if digests.iter().any(|digest| missing.contains(digest)) {
                // An image's readings depend on the container size declared at the time of the scan.
                let case = replay(no, &events[..=event_index]).map_err(|error| history_error_status(&error))?;
                let mut blobs = self
                    .rederive_readings(ledger, &case, &scan, captured_at, &missing)
                    .await?;
                blobs.retain(|(digest, _)| missing.remove(digest));
                restored += blobs.len();
                self.store_blobs(no, blobs).await?;
            }
        }
        if restored > 0 {
            tracing::info!(inspection = %no, restored, "restored lost readings from a resubmitted record");
        }
        Ok(restored)
    }

    /// Recomputes those `missing` readings that can be derived from the scan's stored originals.
    async fn rederive_readings(
        &self,
        ledger: &Ledger,
        case: &Inspection,
        scan: &Scan,
        submitted_capture_time: Timestamp,
        missing: &BTreeSet<Digest>,
    ) -> Result<Vec<(Digest, Bytes)>, Status> {
        let _slot = self.decode_slots.acquire().await;
        let files = self.load_originals(scan, FileKind::is_interpreted).await?;
        let (Some(files), Some((_, policy)), Some(scanner)) = (files, ledger.policy(), scan.origin.scanner()) else {
            return Ok(Vec::new());
        };
        let (originals, models) = (
            decode_originals(&files, scan.setup),
            self.models.for_active_policy(ledger),
        );
        let subject = ScanSubject {
            declared: declaration_of(case),
            neighbour: None,
            position: scan.position,
            containers: scan.containers,
            policy,
            images: &models.images,
            at: scan.captured_at,
        };
        let mut blobs = Vec::new();
        block_in_place(|| {
            for (mut measured, derivation) in originals.measure_each_file(&subject).into_iter().flatten() {
                measured.apply_device_fault(scan);
                let device = sensor_device(scanner, measured.evidence.modality);
                for captured_at in BTreeSet::from([scan.captured_at, submitted_capture_time]) {
                    let origin = ReadingOrigin {
                        device: &device,
                        inspection: case.no,
                        captured_at,
                    };
                    let (digest, bytes) = origin.pack(&measured.readings);
                    if missing.contains(&digest) {
                        let recipe = derivation
                            .clone()
                            .and_then(|source| origin.pack_recipe(digest, source, scan));
                        blobs.push((digest, recipe.unwrap_or(bytes)));
                    }
                }
            }
        });
        Ok(blobs)
    }
}

/// Returns whether an open visit may have this record under an id that was made with an earlier key.
pub(super) fn may_have_former_id(ledger: &Ledger, submitted: &Scan, container_ids: &[EquipmentId]) -> bool {
    let cases = container_ids.iter().filter_map(|number| ledger.open_inspection(number));
    cases
        .flat_map(|case| &case.scans)
        .any(|recorded| is_same_capture(&recorded.scan, submitted))
}

fn is_same_capture(logged: &Scan, submitted: &Scan) -> bool {
    logged.origin.scanner() == submitted.origin.scanner() && logged.captured_at == submitted.captured_at
}

/// Returns whether a logged scan has every finding and file of a submission, and its lane was able to read those files.
fn covers_submission(logged: &Scan, submitted: &Scan, is_repeat: bool) -> bool {
    let reports_lost_files = |finding: &Finding| {
        finding.code == FindingCode::ScanUnreadable && finding.field == "files" && !submitted.findings.contains(finding)
    };
    let is_logged = |finding: &Finding| finding.code == FindingCode::ScanUploaded || logged.findings.contains(finding);
    let sizes = |scan: &Scan| BTreeSet::from_iter(scan.files.iter().map(|file| file.size));
    !logged.findings.iter().any(reports_lost_files)
        // The findings of one revision differ with the cluster version and the gateway's observations.
        && (is_repeat || submitted.findings.iter().all(is_logged))
        && sizes(submitted).is_subset(&sizes(logged))
}

/// Returns whether each of `files` is byte-identical to an original of the scan.
fn has_files(scan: &Scan, no: InspectionNo, files: &[OriginalFile]) -> bool {
    let packed = block_in_place(|| pack_originals(scan, no, scan.captured_at, files));
    !packed.is_empty()
        && packed
            .iter()
            .all(|(digest, _)| scan.reading_digests().any(|stored| stored == *digest))
}

/// Returns whether the scan has a file of the same size. Record ids cannot be compared, because a manual upload of a
/// gateway's files gets a different id.
fn may_contain_file(scan: &Scan, (_, _, content): &OriginalFile) -> bool {
    scan.files.iter().any(|file| file.size == content.len() as u64)
}

fn pack_originals(
    scan: &Scan,
    inspection: InspectionNo,
    captured_at: Timestamp,
    files: &[OriginalFile],
) -> Vec<(Digest, Bytes)> {
    let Some(device) = scan.origin.scanner() else {
        return Vec::new();
    };
    let origin = ReadingOrigin {
        device,
        inspection,
        captured_at,
    };
    files.iter().map(|(_, _, content)| origin.pack_file(content)).collect()
}
