//! Authenticates a submitted record, and stores it with the visit of each container for its lane to interpret.
//!
//! Submitting a record takes several commands. Each is deduplicated by content, so a retry applies only the remaining
//! commands.

use std::sync::Arc;

use ed25519_dalek::{Signature, VerifyingKey};
use portcullis_actors::block_in_place;
use portcullis_config::PortClock;
use portcullis_domain::command::{ExternalBody, ScanCommand};
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::id::{Digest, InspectionNo, RequestId, Timestamp};
use portcullis_domain::inspection::Inspection;
use portcullis_domain::outcome::{Applied, RefusalReason};
use portcullis_domain::scan::{FileKind, Scan, ScanFile, ScannerSpec, placeholder_number};
use portcullis_ledger::{Ledger, ScanTarget, Scope};
use portcullis_personal::Record;
use portcullis_proto::v1 as pb;
use portcullis_scans::health::inspect_files;
use portcullis_scans::originals::Originals;
use portcullis_wire::context::Context;
use portcullis_wire::scan::{ScanSalts, SignedRecord, Submission, decode_record, encode_record_part};
use portcullis_wire::{InvalidField, status};
use tokio::time::{Instant, timeout_at};
use tonic::{Code, Status};
use tonic_types::StatusExt as _;

use super::analysis::borrow_files;
use super::ids::{container_numbers, is_known};
use super::repair::may_have_former_id;
use super::stored::{OriginalFile, copy_files};
use super::{Scans, check_terminal};
use crate::access::methods::{CLERKS, SCAN_SUBMITTERS};
use crate::closed::readings_deletion;
use crate::personal::Kind;
use crate::services::targeting::invalid;
use crate::services::{READ_RETRY_DELAY, RpcContext};

/// The maximum number of attempts to record a scan with a visit. Opening the visit uses up one attempt. So does each
/// document that arrives during the analysis, because it makes the analysis stale.
const MAX_ATTEMPTS: usize = 5;
pub(super) const QUORUM: i32 = pb::Consistency::Quorum as i32;

/// The state of one scanner record while it is being committed to the log.
pub(super) struct ScanIntake<'a> {
    pub(super) scans: &'a Scans,
    pub(super) rpc: &'a RpcContext,
    pub(super) context: Context,
    /// The files to store alongside the raw readings.
    pub(super) files: Vec<OriginalFile>,
    pub(super) route: Route,
}

/// The kind of client that submits a record.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Submitter {
    Gateway,
    /// A person, who cannot sign with the gateway's key.
    Clerk,
}

/// Where a record is interpreted.
pub(super) enum Route {
    /// Queued in its lane's inbox and interpreted by the lane actor.
    Inbox {
        container_ids: Vec<EquipmentId>,
        same_plate_records: Vec<Digest>,
    },
    /// Interpreted on this node from these decoded files. Used for an officer's reassignment.
    Direct(Originals),
}

impl Scans {
    pub(super) async fn submit(
        &self,
        rpc: &RpcContext,
        mut request: pb::SubmitScanRequest,
        submitter: Submitter,
    ) -> Result<pb::SubmitScanResponse, Status> {
        let deadline = Instant::now() + rpc.timeout;
        let context = rpc.resolve_context(&mut request.context)?;
        let record = request.record.ok_or_else(|| invalid(InvalidField::missing("record")))?;
        let submission = block_in_place(|| decode_record(record)).map_err(|error| invalid(error.within("record")))?;
        let ledger = Arc::clone(&self.core.read_ledger(QUORUM, rpc).await?.view.ledger);
        let scanner = ledger.require_scanner(&submission.scanner);
        let spec = &scanner.map_err(|refusal| status::refused(&refusal))?.spec;
        let roles = if submitter == Submitter::Clerk {
            CLERKS
        } else {
            SCAN_SUBMITTERS
        };
        check_terminal(&ledger, rpc, roles, &spec.terminal)?;
        let signed = submitter == Submitter::Gateway && check_signature(spec, &submission, &request.signature)?;
        if let Err(status) = self.check_disk_space(&submission, submitter) {
            Box::pin(self.report_waiting_scan(&submission, &spec.terminal)).await;
            return Err(status);
        }

        let files = submission
            .files
            .iter()
            .enumerate()
            .filter(|(_, file)| !file.kind.is_personal());
        let files = Vec::from_iter(files.filter_map(|(index, file)| Some((index, file.kind, file.content.clone()?.0))));
        let captured_at = to_port_time(self.core.port_time.rate, submission.captured_at_ms);
        let salts = match Box::pin(self.salts_for(rpc, &ledger, &submission, captured_at)).await {
            Ok(salts) => salts,
            Err(status) => {
                Box::pin(
                    self.core
                        .personal
                        .report_refused_message(&submission.containers, &status),
                )
                .await;
                return Err(status);
            }
        };
        let container_ids = container_numbers(&submission, salts);
        let (mut scan, personal) = self.build_scan(&ledger, &submission, salts, signed, &request.signature);
        let usual_rate = ledger.usual_background_rate(&scan.origin);
        block_in_place(|| inspect_files(&mut scan, &borrow_files(&files), usual_rate, ledger.version()));
        scan.containers = container_ids.len() as u8;
        if submitter == Submitter::Clerk {
            scan.set_uploader(context.principal.as_str());
        }
        let is_limited_to_terminal = |name| {
            let has_grant = |scope| ledger.grant_for(name, roles, scope).is_some();
            has_grant(None) && !has_grant(Some(&Scope::Port))
        };
        scan.limited_to = rpc
            .caller
            .authenticated_name()
            .is_some_and(is_limited_to_terminal)
            .then(|| spec.terminal.clone());
        let is_known = is_known(&ledger, scan.id);
        let mut restored = 0;
        if is_known
            || submitter == Submitter::Clerk
            || ledger.may_have_evicted_scan(scan.captured_at)
            || may_have_former_id(&ledger, &scan, &container_ids)
        {
            let redated = request.may_be_redated.then_some(&submission);
            let repair = Box::pin(self.repair(&ledger, &scan, redated, &container_ids, &files)).await;
            let records = Box::pin(self.core.personal.restore_missing(personal.clone())).await;
            let is_repeat = matches!(
                ledger.scan_target((scan.id, scan.revision), 0, &container_ids[0], scan.captured_at),
                ScanTarget::Recorded(..)
            );
            // A failed repair must not delay a new revision, which may stop a container.
            let repair = if is_repeat { repair? } else { repair.unwrap_or_default() };
            // Ignore errors from the personal data store, which raises its own alarm.
            restored = repair.restored + records.unwrap_or(0);
            let parts = container_ids
                .iter()
                .map(|number| Some(encode_record_part(*repair.already_recorded.get(number)?, number, true)));
            if (!is_known || repair.is_redated)
                && let Some(parts) = parts.collect::<Option<Vec<_>>>()
            {
                return Ok(build_response(&ledger, &scan, parts, restored));
            }
        }
        let route = Route::Inbox {
            container_ids: container_ids.clone(),
            same_plate_records: self.records_with_same_plate(&ledger, &submission, &scan).await,
        };
        let intake = ScanIntake {
            scans: self,
            rpc,
            context,
            files,
            route,
        };

        let (mut parts, mut personal) = (Vec::new(), Some(personal));
        for (position, number) in (0..).zip(&container_ids) {
            // `named` is the container number as the scanner read it, or a placeholder.
            (scan.position, scan.named) = (position, number.clone());
            let target =
                |ledger: &Ledger| ledger.scan_target((scan.id, scan.revision), position, number, scan.captured_at);
            if !matches!(target(&ledger), ScanTarget::Recorded(..))
                && let Some(records) = personal.take()
                && let Err(status) = self.core.personal.store(records).await
            {
                Box::pin(self.core.personal.report_refused_message(&container_ids, &status)).await;
                return Err(status);
            }
            let neighbour = container_ids.iter().find(|other| *other != number);
            parts.push(intake.record_part(&scan, neighbour, &target).await?);
        }
        let ledger = intake.finish(scan.id, deadline).await?;
        // The lane may have found a second container in the image. `known` means that the scan was already recorded.
        if let [pb::submit_scan_response::Part { known, .. }] = parts[..]
            && let Some((no, equipment)) = ledger.unnamed_container_of(scan.id, scan.revision)
        {
            parts.push(encode_record_part(no, equipment, known));
        }
        Ok(build_response(&ledger, &scan, parts, restored))
    }

    /// Refuses a record with images if the disk is almost full. Other records are small, and may stop a container.
    fn check_disk_space(&self, submission: &Submission, submitter: Submitter) -> Result<(), Status> {
        use FileKind::{Image, LowEnergyImage, Photo, Raw};
        let mut sent = submission.files.iter().filter(|file| file.content.is_some());
        if !sent.any(|file| matches!(file.kind, Image | LowEnergyImage | Raw | Photo)) {
            return Ok(());
        }
        // After any other reason, gateways retry without the images, which would send the cargo to review.
        let reason = match submitter {
            Submitter::Gateway => "LANE_BUSY",
            Submitter::Clerk => "DISK_FULL",
        };
        self.core.heartbeats.disk_space().check_upload(reason)
    }

    /// Builds the scan for the submission's first container, without raw readings, and the records for the personal
    /// data store.
    fn build_scan(
        &self,
        ledger: &Ledger,
        submission: &Submission,
        salts: ScanSalts,
        signed: bool,
        signature: &[u8],
    ) -> (Scan, Vec<Arc<Record>>) {
        let mut personal = Vec::new();
        let mut add_personal_record = |kind, salt, content: &[u8]| {
            let record = Record::new(kind, salt, content);
            let id = record.id();
            personal.push(Arc::new(record));
            id
        };
        let files = Vec::from_iter(submission.files.iter().map(|file| {
            let content = file.content.as_ref().filter(|_| file.kind.is_personal());
            let stored = content.map(|(content, digest)| {
                // A photo's bytes cannot be guessed from their hash, so it needs no random salt, and the salt is
                // derived from its content. This deduplicates the photo across revisions of a record.
                // Audit packs disclose that salt, so it must not confirm a guess at the signed id.
                let derived = Digest::of(&[salts.id.unwrap_or(submission.id).0, digest.0].concat()).0;
                let salt = match file.kind {
                    FileKind::Photo => std::array::from_fn(|index| derived[index]),
                    _ => rand::random(),
                };
                add_personal_record(Kind::Photo, salt, content)
            });
            let (kind, size) = (file.kind, file.size);
            ScanFile { kind, size, stored }
        }));
        let names = submission.names.iter();
        let names = Vec::from_iter(
            names.map(|(role, name)| add_personal_record(Kind::Party(*role), rand::random(), name.as_bytes())),
        );
        let signed_record = SignedRecord {
            salts,
            ..SignedRecord::new(submission, signature)
        };
        let record = add_personal_record(Kind::Photo, rand::random(), &signed_record.into_bytes());

        let port_time = |unix_ms| to_port_time(self.core.port_time.rate, unix_ms);
        let scan = Scan {
            files,
            record: Some(record),
            names,
            ..submission.to_scan(salts, signed, ledger, port_time)
        };
        (scan, personal)
    }
}

/// Builds the response, hiding inspections at terminals that the sender does not serve.
fn build_response(
    ledger: &Ledger,
    scan: &Scan,
    mut parts: Vec<pb::submit_scan_response::Part>,
    restored: usize,
) -> pb::SubmitScanResponse {
    for part in &mut parts {
        if let Some(terminal) = &scan.limited_to
            && ledger
                .inspection(InspectionNo(part.inspection))
                .is_none_or(|case| case.terminal != *terminal)
        {
            part.inspection = 0;
        }
    }
    pb::SubmitScanResponse {
        scan: scan.id.0.to_vec().into(),
        parts,
        restored: restored as u32,
    }
}

/// Converts a capture time to the port's clock.
///
/// In a demo, the port's clock starts on an earlier date and runs faster. A scan captured five days before the demo
/// started is dated five days before that clock's start. A timestamp that is already in the demo's calendar is left
/// unchanged.
fn to_port_time(clock: PortClock, unix_ms: u64) -> Timestamp {
    let is_demo_time = unix_ms < clock.origin.0.saturating_add(24 * 3600 * 1000);
    match clock.epoch_ms.checked_sub(unix_ms) {
        None => clock.port_time(unix_ms),
        Some(_) if is_demo_time => Timestamp(unix_ms),
        Some(age_ms) => Timestamp(clock.origin.0.saturating_sub(age_ms)),
    }
}

/// Verifies the signature against the scanner's key, if it has one. Returns whether the record is signed.
fn check_signature(spec: &ScannerSpec, submission: &Submission, signature: &[u8]) -> Result<bool, Status> {
    let Some(key) = &spec.public_key else {
        let detail = format!(
            "{} has no key; register it with `scanner add --key`, or send no signature",
            spec.id
        );
        return signature
            .is_empty()
            .then_some(false)
            .ok_or_else(|| invalid(InvalidField::new("signature", detail)));
    };
    let verify = |key: VerifyingKey| {
        if let Some(message) = submission.signed_observations() {
            key.verify_strict(&message, &Signature::from_slice(&submission.observations.signature)?)?;
        }
        key.verify_strict(&submission.signed_bytes(), &Signature::from_slice(signature)?)
    };
    VerifyingKey::from_bytes(key)
        .and_then(verify)
        .map(|()| true)
        .map_err(|_| {
            let detail = format!(
                "the record is not signed with the key of {}; submit it through that scanner's gateway",
                spec.id
            );
            status::denied(Code::PermissionDenied, "NOT_PERMITTED", &detail)
        })
}

impl ScanIntake<'_> {
    async fn write(&self, command: ScanCommand) -> Result<Applied, Status> {
        let request = RequestId::new(format!("scan-{:032x}", rand::random::<u128>()));
        let context = Context {
            request: request.map_err(|error| status::internal(&error.to_string()))?,
            ..self.context.clone()
        };
        self.scans
            .core
            .write(context.command(ExternalBody::Scan(command)), self.rpc)
            .await
    }

    /// Waits until the record is interpreted or the deadline passes, then returns the ledger. Call after all parts are
    /// committed.
    async fn finish(&self, id: Digest, deadline: Instant) -> Result<Arc<Ledger>, Status> {
        let core = &self.scans.core;
        let mut applied = core.consensus.watch_applied();
        // Catch up, so that the local inbox has the record.
        core.read_ledger(QUORUM, self.rpc).await?;
        let interpreted = async {
            while core.consensus.with_ledger(|ledger| ledger.is_in_inbox(id)) && applied.changed().await.is_ok() {}
        };
        // A timeout is not an error, because the record is stored. Errors would make the gateway resend it with fewer
        // files.
        let _ = timeout_at(deadline, core.stop.run_until_cancelled(interpreted)).await;
        Ok(Arc::clone(&core.consensus.view().ledger))
    }

    pub(super) async fn detach(
        &self,
        inspection: InspectionNo,
        equipment: EquipmentId,
        scan: Digest,
    ) -> Result<(), Status> {
        let command = ScanCommand::Detach {
            inspection,
            equipment,
            scan,
        };
        self.write(command).await.map(drop)
    }

    /// Records one container's part of the scan with the visit that `target` selects, opening the visit if necessary.
    pub(super) async fn record_part(
        &self,
        scan: &Scan,
        neighbour: Option<&EquipmentId>,
        target: &(dyn Fn(&Ledger) -> ScanTarget + Sync),
    ) -> Result<pb::submit_scan_response::Part, Status> {
        let core = &self.scans.core;
        for _ in 0..MAX_ATTEMPTS {
            let view = core.read_ledger(QUORUM, self.rpc).await?.view;
            let ledger = &view.ledger;
            let placeholder_id = || placeholder_number(scan.id, scan.position);
            let find_open_visit = |equipment: EquipmentId| match ledger.open_inspection(&equipment) {
                // Never attach a real scan to an exercise.
                Some(case) if case.is_exercise() => ledger
                    .open_inspection(&placeholder_id())
                    .cloned()
                    .ok_or_else(placeholder_id),
                case => case.cloned().ok_or(equipment),
            };
            let case = match target(ledger) {
                ScanTarget::Recorded(no, equipment) => return Ok(encode_record_part(no, &equipment, true)),
                ScanTarget::Unannounced(equipment) => find_open_visit(equipment),
                ScanTarget::Visit(no, _) => match ledger.inspection(no) {
                    Some(case) => Ok(Arc::clone(case)),
                    None => match core.closed_inspection(&view, no).await? {
                        Some((case, events)) if readings_deletion(&events).is_none() => Ok(Arc::new(case)),
                        // A visit whose readings were deleted cannot accept new ones, so use a placeholder visit for an
                        // officer to resolve.
                        _ => find_open_visit(placeholder_id()),
                    },
                },
            };
            let case = match (case, scan.origin.scanner()) {
                (Ok(case), _) => case,
                (Err(equipment), scanner) => {
                    let scanner = scanner
                        .cloned()
                        .ok_or_else(|| status::internal("a scan has no scanner"))?;
                    self.write(ScanCommand::OpenVisit { scanner, equipment }).await?;
                    continue;
                }
            };
            let neighbour = ledger
                .other_inspection_in_scan(scan.id, case.no)
                .or_else(|| ledger.open_inspection(neighbour?));
            match self
                .commit_to_visit(ledger, (&case, neighbour.map(AsRef::as_ref)), scan.clone())
                .await
            {
                Ok(applied) => return Ok(encode_record_part(case.no, &case.equipment, applied.entry.is_none())),
                Err(status) if is_stale(&status) => {}
                Err(status) => return Err(status),
            }
        }
        Err(status::not_applied(
            "STALE_PLAN",
            "the container's documents kept changing; retry",
            READ_RETRY_DELAY,
        ))
    }

    async fn commit_to_visit(
        &self,
        ledger: &Ledger,
        cases: (&Inspection, Option<&Inspection>),
        mut scan: Scan,
    ) -> Result<Applied, Status> {
        let (inspection, equipment) = (cases.0.no, cases.0.equipment.clone());
        let command = match &self.route {
            Route::Inbox {
                container_ids,
                same_plate_records,
            } => {
                self.scans
                    .store_blobs(inspection, copy_files(&mut scan, inspection, &self.files))
                    .await?;
                ScanCommand::Receive {
                    inspection,
                    equipment,
                    scan: Arc::new(scan),
                    numbers: container_ids.clone(),
                    same_plate: same_plate_records.clone(),
                }
            }
            Route::Direct(originals) => {
                let (scan, analysis) = self
                    .scans
                    .store_and_analyse(ledger, cases, scan, (&self.files, originals))
                    .await?;
                ScanCommand::Record {
                    inspection,
                    equipment,
                    scan: Arc::new(scan),
                    analysis,
                }
            }
        };
        self.write(command).await
    }
}

fn is_stale(status: &Status) -> bool {
    let info = status.get_details_error_info();
    info.is_some_and(|info| info.reason == RefusalReason::StalePlan.as_str())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scan_age_is_preserved_on_a_demo_clock() {
        let day = 24 * 3600 * 1000;
        let (origin, epoch_ms) = (Timestamp(100 * day), 400 * day);
        let demo = PortClock {
            origin,
            epoch_ms,
            speed: 6.0,
        };
        let days = |clock| [401, 395, 100, 50].map(|real| to_port_time(clock, real * day).0 / day);
        assert_eq!(
            (days(demo), days(PortClock::REAL)),
            ([106, 95, 100, 50], [401, 395, 100, 50])
        );
    }
}
