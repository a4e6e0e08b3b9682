//! Handles scans as standalone records: assigns each scan to a visit (one stay of a container in the port), computes
//! its verdict, and determines its effect on the container's release. An acknowledged scan is never discarded: it is
//! logged exactly once for each of its containers (invariant P22).

mod alignment;
mod alignment_input;
mod backgrounds;
mod candidates;
mod completion;
mod concerns;
mod deadlines;
mod due_checks;
mod evolve;
mod health;
mod inbox;
mod joining;
mod lanes;
pub(super) mod legacy;
mod live_passes;
mod notices;
mod plates;
mod registry;
mod shared_sensors;
mod suspensions;
pub(super) mod traffic;
mod trailers;
mod uploads;
mod visits;

use std::sync::Arc;

pub(super) use self::candidates::CandidateCheck;
pub(super) use self::concerns::TrafficChange;
pub use self::health::ScannerState;
pub use self::inbox::RecordTask;
pub(super) use self::notices::build_notice;
pub(super) use self::registry::Registry;
pub use self::registry::{Downtime, Scanner};
pub(super) use self::suspensions::DoubtChange;
pub(super) use self::visits::DOCUMENT_TIMEOUT_MS;
pub use self::visits::ScanTarget;
use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::checks::require_review_of_mismatches;
use portcullis_domain::command::ScanCommand;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::event::Event;
use portcullis_domain::evidence::Evidence;
use portcullis_domain::fusion::{FusionCase, Verdict};
use portcullis_domain::id::{DeviceId, Digest, InspectionNo, PassNo, Principal};
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::manifest::Manifest;
use portcullis_domain::other_number::other_numbers;
use portcullis_domain::outcome::{Answer, Refusal, RefusalReason};
use portcullis_domain::policy::Tier;
use portcullis_domain::scan::{Analysis, FILES_MAX, FINDINGS_MAX, NAMES_MAX, PassTiming, Scan};
use portcullis_domain::scans::{FIRST_SCAN_PASS, ScanResult, judge_scan, rank_reasons, require_review_of_number};
use portcullis_domain::visit::Closure;

use super::validation::{invalid_field, refuse};
use super::{Decision, Ledger};
use crate::ledger::alarms::alarm_raised;

/// The maximum number of scans per visit.
pub(super) const SCANS_MAX: usize = 32;
/// Scans may grow an inspection's evidence to this many items. The remaining capacity is reserved for the manifest and
/// lane passes.
const EVIDENCE_MAX: usize = 160;

impl Ledger {
    pub(super) fn decide_scan(&self, by: &Principal, command: ScanCommand) -> Result<Decision, Refusal> {
        match command {
            ScanCommand::Define(spec) => self.define_scanner(spec),
            ScanCommand::Install {
                spec,
                lane,
                sensors,
                offset_ms,
                window_ms,
            } => {
                let current = self.scanner(&spec.id).map(Scanner::timing).unwrap_or_default();
                let timing = PassTiming {
                    offset_ms: offset_ms.unwrap_or(current.offset_ms),
                    window_ms: window_ms.unwrap_or(current.window_ms),
                };
                self.install_scanner(spec, lane, sensors, timing)
            }
            ScanCommand::Remove(scanner) => {
                self.require_scanner(&scanner)?;
                if self.oldest_in_inbox(&scanner).is_some() {
                    let detail = detail!("scanner-records-pending", scanner);
                    return refuse(RefusalReason::LaneBusy, "scanner", detail);
                }
                Decision::event(Event::ScannerRemoved { scanner })
            }
            ScanCommand::OpenVisit { scanner, equipment } => {
                let terminal = self
                    .require_scanner(&scanner)
                    .map(|registered| &registered.spec.terminal);
                self.open_unannounced_visit(&scanner, terminal, equipment)
            }
            ScanCommand::Receive {
                inspection,
                equipment,
                scan,
                numbers,
                same_plate,
            } => self.receive_record(
                (inspection, equipment),
                uploads::with_uploader(scan, by),
                numbers,
                same_plate,
            ),
            ScanCommand::Record {
                inspection,
                equipment,
                scan,
                analysis,
            } => self.record_scan(inspection, equipment, scan, analysis),
            ScanCommand::Detach {
                inspection,
                equipment,
                scan,
            } => self.detach_scan(inspection, equipment, scan),
        }
    }

    fn record_scan(
        &self,
        no: InspectionNo,
        equipment: EquipmentId,
        scan: Arc<Scan>,
        analysis: Analysis,
    ) -> Result<Decision, Refusal> {
        let scanner = check_record(&scan)?;
        if self.scans.has_revision(&scan, no) {
            return Decision::no_change(Answer::Done);
        }
        let case = self.open_or_recent_visit(no, &equipment)?;
        if case.is_some_and(|case| !has_room_for_scan(case, scan.id, &analysis)) {
            return Decision::event(overflow_alarm(scanner, no, &equipment));
        }
        self.submitted_scan_event(no, equipment, self.with_lane(scan), analysis)
    }

    /// Like [`Self::scan_event`], but first merges the record's earlier revisions and checks whether its image
    /// duplicates another record's.
    fn submitted_scan_event(
        &self,
        no: InspectionNo,
        equipment: EquipmentId,
        scan: Arc<Scan>,
        analysis: Analysis,
    ) -> Result<Decision, Refusal> {
        // A scanner may deliver a bare image or a damaged record before the complete record. The unidentified
        // inspection that holds this incomplete version has the same image, but that does not make `scan` a copy.
        let holds_incomplete_version = |other: &Inspection| {
            let is_image_only = |earlier: &Scan| {
                earlier.files.len() == 1 && scan.files.len() > 1 && !self.may_belong_to_other_record(earlier, no)
            };
            let mut scans = other.scans.iter().map(|recorded| &*recorded.scan);
            let is_incomplete = |earlier: &Scan| is_image_only(earlier) || earlier.is_damaged();
            other.is_unidentified()
                && scans.all(|earlier| earlier.origin.scanner() == scan.origin.scanner() && is_incomplete(earlier))
        };
        let copy_of = self.scans.find_original(&scan, no);
        let copy_of = copy_of.filter(|other| {
            self.cases
                .get(*other)
                .is_none_or(|other| !holds_incomplete_version(other))
        });
        let scan = self.merge_revisions(scan);
        self.scan_event(no, equipment, scan, analysis, copy_of)
    }

    /// Copies the vendor's alarm from the record's earlier revisions into `scan`. If the image is unchanged, also keeps
    /// the earliest capture time. Rewriting a record thus cannot withdraw the alarm or make the image newer, even if
    /// the new revision names another container.
    fn merge_revisions(&self, mut scan: Arc<Scan>) -> Arc<Scan> {
        let id = scan.id;

        for earlier in self
            .inspections_with_scan(id)
            .filter_map(|no| self.cases.get(no)?.scan(id))
        {
            let (scan, earlier) = (Arc::make_mut(&mut scan), &earlier.scan);
            if scan.has_same_image_as(earlier) {
                scan.captured_at = scan.captured_at.min(earlier.captured_at);
            }
            for alarm in earlier.findings.iter().filter(|finding| finding.code.is_vendor_alarm()) {
                if !scan.has_finding(alarm.code) {
                    scan.findings.insert(0, alarm.clone());
                    scan.findings.truncate(FINDINGS_MAX);
                }
            }
        }
        scan
    }

    /// Returns the open inspection, or `None` if the visit ended recently. Fails if `no` is neither an open nor a
    /// recent visit of `equipment`.
    fn open_or_recent_visit(&self, no: InspectionNo, equipment: &EquipmentId) -> Result<Option<&Inspection>, Refusal> {
        match self.cases.get(no) {
            Some(case) if case.equipment == *equipment && !case.is_exercise() => Ok(Some(case)),
            None if self.departures_of(equipment).any(|(ended, ..)| ended == no) => Ok(None),
            _ => refuse(
                RefusalReason::StalePlan,
                "inspection",
                detail!("scan-visit-unknown", inspection = no, container = equipment),
            ),
        }
    }

    /// Re-evaluates a scan against documents that arrived after it.
    pub(super) fn reanalyse_scan(&self, no: InspectionNo, id: Digest, analysis: Analysis) -> Result<Decision, Refusal> {
        let case = self.require_inspection(no)?;
        let Some(existing) = case.scan_to_reanalyse().filter(|existing| existing.scan.id == id) else {
            return refuse(
                RefusalReason::StalePlan,
                "scan",
                detail!("scan-unknown", inspection = no),
            );
        };
        // In a live pass, the lane's devices stream signed readings. The signatures are verified only during the pass,
        // so a reanalysis must not introduce new readings.
        let recorded = case.scan_evidence(existing);
        let is_known = |new: &Evidence| {
            recorded
                .iter()
                .any(|old| (old.digest, &old.readings) == (new.digest, &new.readings))
        };
        if existing.scan.origin.scanner().is_none() && !analysis.evidence.iter().all(is_known) {
            return refuse(
                RefusalReason::InvalidArgument,
                "evidence",
                detail!("scan-other-readings"),
            );
        }
        let analysis = match has_room_for_scan(case, id, &analysis) {
            true => analysis,
            false => Analysis {
                evidence: Vec::new(),
                ..analysis
            },
        };
        self.scan_event(
            no,
            case.equipment.clone(),
            Arc::clone(&existing.scan),
            analysis,
            existing.copy_of,
        )
    }

    /// Whether a lane should scan an arriving container that is already decided or has no documents yet.
    pub fn accepts_repeat_pass(&self, case: &Inspection) -> bool {
        if let Some(accepts) = self.legacy_accepts_repeat_pass(case) {
            return accepts;
        }
        let is_undeclared =
            (case.is_waiting() && self.awaits_announcement(case)) || (case.is_before_pass() && self.awaits_goods(case));
        (has_result(case) || is_undeclared) && can_store_repeat_pass(case)
    }

    /// Returns the pass number to use when replaying the decision for a scan event.
    pub(super) fn scan_pass_of(&self, no: InspectionNo) -> PassNo {
        self.cases.get(no).map_or(FIRST_SCAN_PASS, |case| case.next_scan_pass())
    }

    /// Evaluates a scan and builds the event that records it with its verdict.
    pub(super) fn scan_event(
        &self,
        no: InspectionNo,
        equipment: EquipmentId,
        scan: Arc<Scan>,
        analysis: Analysis,
        copy_of: Option<InspectionNo>,
    ) -> Result<Decision, Refusal> {
        self.marked_scan_event(no, equipment, self.with_trial_mark(no, scan), analysis, copy_of)
    }

    /// Like [`Self::scan_event`], but trusts the scan's trial mark, because a log excerpt lacks the lanes' modes.
    pub(super) fn marked_scan_event(
        &self,
        inspection: InspectionNo,
        equipment: EquipmentId,
        scan: Arc<Scan>,
        analysis: Analysis,
        copy_of: Option<InspectionNo>,
    ) -> Result<Decision, Refusal> {
        for item in &analysis.evidence {
            item.check().map_err(|error| invalid_field("evidence", &error))?;
            if !item.modality.is_measured() {
                return refuse(
                    RefusalReason::InvalidArgument,
                    "evidence",
                    detail!("scan-evidence-not-measured"),
                );
            }
        }
        let case = self.cases.get(inspection);
        if case.is_some_and(|case| case.manifest_digest() != analysis.manifest) {
            let detail = detail!("scan-analysis-outdated", inspection);
            return refuse(RefusalReason::StalePlan, "manifest", detail);
        }
        let (policy_digest, policy) = self.require_policy()?;
        let manifest_evidence = case.and_then(|case| case.current_manifest_evidence());
        // A live pass is compared with the documents that were current when it started. If newer ones have arrived, the
        // container is waiting again, and the fusion shard must repeat the comparison.
        let may_be_outdated = scan.origin.scanner().is_none()
            && !scan.is_legacy_repeat_pass()
            && case.is_some_and(|case| case.is_before_pass() && case.scan(scan.id).is_none());
        let manifest_evidence = manifest_evidence.filter(|_| !analysis.evidence.is_empty() && !may_be_outdated);
        let (evidence, empty_manifest) = (
            Vec::from_iter(manifest_evidence.into_iter().chain(&analysis.evidence)),
            Manifest::default(),
        );
        let fusion_input = FusionCase {
            manifest: case.map_or(&empty_manifest, |case| &*case.manifest),
            evidence: &evidence,
            passes: 0,
            now: self.now,
            // No drift alarms are applied to the verdict on a single scan.
            adrift: &[],
            findings: &[],
        };
        let mut verdict = judge_scan(policy, &scan, &fusion_input, copy_of.is_some());
        // On a trailer, the other number may be that of the second container.
        let compares_number = self.legacy_compares_number().unwrap_or(scan.containers == 1);
        let compared = analysis.evidence.iter().filter(|_| compares_number);
        let others = Vec::from_iter(compared.flat_map(other_numbers));
        if !others.is_empty() {
            require_review_of_number(&mut verdict);
        }
        for evidence in analysis.evidence.iter().filter(|_| self.stops_failed_checks()) {
            require_review_of_mismatches(&mut verdict, evidence, scan.containers);
        }
        let verdict = self.with_scan_gaps(verdict, inspection, &scan, &analysis.evidence, copy_of.is_some());
        let mut suspicion = self.unsigned_suspicion(case.map(Arc::as_ref), &scan, &analysis, &verdict);
        // An officer who cleared an earlier mismatch has not seen this number.
        if case.is_some_and(|case| others.iter().any(|number| !case.has_read_other_number(number))) {
            suspicion = suspicion.max(Tier::Review);
        }
        let suspicion = suspicion.min(Self::suspicion_limit(case.map(Arc::as_ref), &scan, &analysis, &verdict));
        let needs_no_officer = suspicion == Tier::Release && self.can_skip_review(policy, &scan, &analysis);
        let stage = case.map(|case| {
            if case.meets_unread_value(&scan, &analysis.evidence) {
                stage_after_scan(case, suspicion.max(Tier::Review))
            } else if needs_no_officer {
                case.stage
            } else {
                stage_after_scan(case, suspicion)
            }
        });
        // When a scan opens a visit, the terminal is not notified. Stopping such a container while it waits therefore
        // also counts as a revocation.
        let is_waiting_and_identified = |case: &Inspection| case.is_waiting() && !case.is_unidentified();
        let result = ScanResult {
            policy: policy_digest,
            verdict,
            with_manifest: manifest_evidence.is_some(),
            copy_of,
            suspicion,
            stage,
            revokes: case.is_some_and(|case| {
                stage != Some(case.stage) && (self.is_revocable(case) || is_waiting_and_identified(case))
            }),
        };
        Decision::event(Event::ScanRecorded {
            inspection,
            equipment,
            scan,
            analysis,
            result,
        })
    }

    /// Returns the suspicion that a scan leaves on its visit, given the mass that officers have signed off.
    fn unsigned_suspicion(
        &self,
        case: Option<&Inspection>,
        scan: &Scan,
        analysis: &Analysis,
        verdict: &Verdict,
    ) -> Tier {
        let signed_case = case.filter(|_| self.stops_failed_checks() && !scan.is_notice());
        let Some(is_signed_off) = signed_case.and_then(|case| case.is_mass_signed_off(&analysis.evidence)) else {
            return self.scan_suspicion(case, scan, analysis, verdict);
        };
        let mut rest = verdict.clone();
        let of_mass = rest.reasons.extract_if(.., |reason| reason.is_mass_mismatch());
        let unsigned = of_mass.map(|reason| reason.tier()).max().filter(|_| !is_signed_off);
        rank_reasons(&mut rest);
        self.scan_suspicion(case, scan, analysis, &rest)
            .max(unsigned.unwrap_or(Tier::Release))
    }

    /// Returns the suspicion that a scan with this verdict leaves on its visit.
    fn scan_suspicion(&self, case: Option<&Inspection>, scan: &Scan, analysis: &Analysis, verdict: &Verdict) -> Tier {
        if let Some(suspicion) = self.legacy_scan_suspicion(case, scan, verdict) {
            return suspicion;
        }
        // A notice may be withdrawn, so it holds nothing for an examination. Its verdict still recommends one.
        if let Some(case) = case.filter(|_| scan.is_notice()) {
            return self.legacy_notice_suspicion(case, verdict).unwrap_or(Tier::Review);
        }
        let suspicion = match case.and_then(|case| Some((case, case.scan(scan.id)?))) {
            Some((case, existing)) if self.is_trailer_reanalysis(case, existing, scan, analysis) => verdict.tier,
            Some((case, existing)) => existing.suspicion_after(scan, verdict, case.adjudications.is_empty()),
            None => case
                .filter(|case| case.is_released_after_examination())
                .map_or(verdict.tier, |case| {
                    case.suspicion_beyond_examination(&analysis.evidence, verdict)
                }),
        };
        // The unreadable part of a damaged record may have contained an alarm, so a container that is already decided
        // goes under review. An undecided container keeps waiting for a scan.
        let is_decided = |case: &Inspection| {
            case.conclusion.is_some() || (case.is_decided_without_lane_or_officer() && !case.is_unannounced())
        };
        let may_hide_alarm =
            scan.is_damaged() && case.is_some_and(|case| is_decided(case) && case.scan(scan.id).is_none());
        if may_hide_alarm || case.is_some_and(|case| self.is_undecided_upload(case, scan)) {
            suspicion.max(Tier::Review)
        } else {
            suspicion
        }
    }

    fn detach_scan(&self, inspection: InspectionNo, equipment: EquipmentId, id: Digest) -> Result<Decision, Refusal> {
        let Some(case) = self.cases.get(inspection) else {
            let has_left = self.departures_of(&equipment).any(|(ended, ..)| ended == inspection)
                || self.visit_after_retraction(&equipment).is_some();
            let is_attached = self.scans.slots_of(id).any(|(_, slot)| slot.inspection == inspection);
            let event = (has_left && is_attached).then_some(Event::ScanDetached {
                inspection,
                equipment,
                scan: id,
                stage: None,
                revokes: false,
            });
            let response = Answer::Done;
            return Ok(Decision { event, response });
        };
        // A notice is a placeholder scan that blocks a container, for example because a radiation portal alarmed at
        // about the time it passed. It cannot be detached: the original record must be assigned instead.
        let Some(scan) = case.scan(id).filter(|item| !item.detached && !item.scan.is_notice()) else {
            return Decision::no_change(Answer::Done);
        };
        if self.is_emptied(case, id) && self.is_scan_only_visit(case) && !self.has_record_in_inbox(inspection) {
            return Decision::event(self.close_unannounced_event(case, Closure::Identified));
        }
        let stage = stage_after_scan(
            case,
            if case.conclusion_uses_scan(scan) {
                Tier::Review
            } else {
                Tier::Release
            },
        );
        Decision::event(Event::ScanDetached {
            inspection,
            equipment: case.equipment.clone(),
            scan: id,
            stage: Some(stage),
            revokes: self.is_revocable(case) && stage != case.stage,
        })
    }

    /// Whether a container can be concluded from its scans without a lane pass.
    ///
    /// The scans must cover all required sensors. Covering only some of them is enough if no lane or other scanner can
    /// supply the missing sensors. A container that will be examined anyway does not wait for the missing sensors.
    pub fn is_satisfied_by_scans(&self, case: &Inspection) -> bool {
        let is_before_pass = case.is_before_pass();
        if let Some(rescan) = &case.second_look {
            let rescan_sensor = rescan.with;
            let scans = case
                .usable_scans()
                .filter(|item| !item.scan.is_legacy() && self.is_from_enforcing_lane(item));
            let mut evidence = scans.flat_map(|item| case.original_evidence(item));
            return is_before_pass
                && evidence.any(|item| item.modality == rescan_sensor && item.final_step().is_some())
                && !self.awaits_documents(case);
        }
        let Some((_, policy)) = self.policy() else { return false };
        let needs_examination = case.scans.iter().any(|item| case.calls_for_examination(item, policy));
        if !is_before_pass || (!needs_examination && case.usable_scans().next().is_none()) || case.conclusion.is_some()
        {
            return false;
        }
        if self.awaits_documents(case) {
            return false;
        }
        let (mut required, missing) = (case.required_modalities(policy), case.missing_sensors(policy));
        required.retain(|sensor| sensor.is_measured());
        let is_at_relevant_terminal = |scanner: &&Scanner| {
            let mut scanners_used = case
                .usable_scans()
                .filter_map(|item| self.scanner(item.scan.origin.scanner()?));
            scanner.spec.terminal == case.terminal
                || scanners_used.any(|item| item.spec.terminal == scanner.spec.terminal)
        };
        let is_available = |sensor: &_| {
            self.scanners()
                .filter(is_at_relevant_terminal)
                .filter(|item| item.lane().is_none_or(|lane| !self.is_trial_lane(lane)))
                .any(|item| item.provides(sensor))
                || self.can_add_pass_with(case, *sensor)
        };
        missing.is_empty()
            || needs_examination
            || (missing.len() < required.len()
                && !self.has_lane_with_sensors(case, &required)
                && !missing.iter().all(is_available))
    }
}

/// Checks the limits of a submitted record, and returns its scanner.
fn check_record(scan: &Scan) -> Result<&DeviceId, Refusal> {
    let Some(scanner) = scan.origin.scanner() else {
        return refuse(RefusalReason::InvalidArgument, "scanner", detail!("scan-from-lane"));
    };
    if scan.files.len() > FILES_MAX || scan.findings.len() > FINDINGS_MAX || scan.names.len() > NAMES_MAX {
        let detail = detail!(
            "scan-too-large",
            max_files = FILES_MAX,
            max_findings = FINDINGS_MAX,
            max_names = NAMES_MAX
        );
        return refuse(RefusalReason::TooMany, "record", detail);
    }
    Ok(scanner)
}

fn overflow_alarm(scanner: &DeviceId, no: InspectionNo, equipment: &EquipmentId) -> Event {
    alarm_raised(
        AlarmKey::Record(scanner.clone()),
        detail!("scan-not-recorded", container = equipment, inspection = no),
    )
}

pub(super) fn has_result(case: &Inspection) -> bool {
    matches!(
        case.stage,
        Stage::Released | Stage::Observed | Stage::UnderReview | Stage::Held
    )
}

pub(super) fn can_store_repeat_pass(case: &Inspection) -> bool {
    case.scans.len() < SCANS_MAX && case.evidence.len() < EVIDENCE_MAX && !case.is_exercise()
}

fn has_room_for_scan(case: &Inspection, id: Digest, analysis: &Analysis) -> bool {
    match case.scan(id) {
        Some(existing) if case.scan_evidence(existing).into_iter().eq(&analysis.evidence) => true,
        None if case.scans.len() >= SCANS_MAX => false,
        _ => case.evidence.len() + analysis.evidence.len() <= EVIDENCE_MAX,
    }
}

/// Returns a container's stage after a scan with the given suspicion. A container that still awaits selection or a scan
/// keeps its stage, because the release gate will block it later.
pub(super) fn stage_after_scan(case: &Inspection, suspicion: Tier) -> Stage {
    let is_decided = matches!(case.stage, Stage::Released | Stage::Observed | Stage::UnderReview);
    let is_known_only_from_scans = case.is_unannounced() && case.is_waiting() && case.targeting.selection.is_none();
    // A deliberate bug for mutation tests. Production builds omit this statement.
    mutant!(GateOverlooksSuspiciousScan, return case.stage);
    match suspicion {
        _ if !is_decided && !is_known_only_from_scans => case.stage,
        Tier::Exam => Stage::Held,
        Tier::Review => Stage::UnderReview,
        Tier::Release if is_known_only_from_scans && case.is_unidentified() => Stage::UnderReview,
        Tier::Release => case.stage,
    }
}
