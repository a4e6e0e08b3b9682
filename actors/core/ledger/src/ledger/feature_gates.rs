//! Turns off the features that the active cluster version does not have yet.
//!
//! Before its version, each has an empty result and needs no code in `legacy`. A method named `…_ungated` holds the
//! rule itself, next to its subject, and is called only from here.

use std::collections::BTreeSet;

use portcullis_domain::command::ExternalBody;
use portcullis_domain::comparison::Baseline;
use portcullis_domain::declarations::declares_goods;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::event::Event;
use portcullis_domain::evidence::Modality;
use portcullis_domain::finding::Finding;
use portcullis_domain::id::{DeviceId, EntryNo, InspectionNo, LaneId, PassNo, Principal, Timestamp};
use portcullis_domain::inspection::{Inspection, Ruling};
use portcullis_domain::lane::Lane;
use portcullis_domain::manifest::packed::PackedManifest;
use portcullis_domain::manifest::{Announcement, Party};
use portcullis_domain::outcome::{Answer, Refusal};
use portcullis_domain::report::Report;
use portcullis_domain::routing::{ArrivalMode, BillNo};
use portcullis_domain::scan::{Analysis, Scan};
use portcullis_domain::scans::FIRST_SCAN_PASS;
use portcullis_domain::selection::{CERTAIN_PPM, Ground, ListHit, Selection};
use portcullis_domain::transitions::LogPosition;
use portcullis_domain::version::Rule;
use portcullis_domain::visit::StopTarget;

use crate::ledger::Ledger;
use crate::ledger::four_eyes::ROOT;
use crate::ledger::scans::Scanner;
use crate::ledger::visits::VisitMatch;

impl Ledger {
    /// Returns whether a case is seized without an authorized removal, so that its exit would raise an alarm.
    pub fn awaits_removal_order(&self, case: &Inspection) -> bool {
        self.is_rule_active(Rule::RemovalsAreAuthorized) && self.awaits_removal_order_ungated(case)
    }

    /// Returns whether a measuring device is due at log time: it is neither optional nor waived. `device` is a live
    /// sensor, a scanner, or one of [`Scanner::devices`]. The policy may require a sensor although its device is not due.
    pub fn is_device_due(&self, device: &DeviceId) -> bool {
        self.is_rule_active(Rule::DevicesAreDue) && self.is_device_due_ungated(device)
    }

    /// Returns the salt of a new entry, once the log has a draw key.
    pub(super) fn leaf_salt(&self, entry: EntryNo) -> Option<[u8; 16]> {
        let key = self.draw_key().filter(|_| self.is_rule_active(Rule::LeavesAreSalted));
        key.map(|key| key.leaf_salt(entry))
    }

    /// Returns the ground of a scan that the budget granted with this probability.
    pub(super) fn budget_ground(&self, probability_ppm: u32) -> Ground {
        match self.is_rule_active(Rule::IndicatorsRankCargo) && probability_ppm < CERTAIN_PPM {
            true => Ground::Tie,
            false => Ground::Budget,
        }
    }

    /// Returns the ground under which a visit inherits the controls of the visit `from`.
    pub(super) fn carried_ground(&self, from: InspectionNo, selection: &Selection) -> Ground {
        let is_only_scan = !selection.controls.review && !selection.controls.examine;
        match self.is_rule_active(Rule::ScansAreWaived) && is_only_scan && !selection.is_routine() {
            true => Ground::CarriedSuspicion(from),
            false => Ground::Carried(from),
        }
    }

    pub(super) fn retracts_exits(&self) -> bool {
        self.is_rule_active(Rule::ExitsAreRetracted)
    }

    /// Whether lanes log their alignments. Before that, the ledger joined records itself (`scans/legacy`).
    pub fn aligns_records(&self) -> bool {
        self.is_rule_active(Rule::LanesAlignRecords)
    }

    pub(super) fn counts_consignments_once(&self) -> bool {
        self.is_rule_active(Rule::ConsignmentsCountOnce)
    }

    pub(super) fn follows_loads(&self) -> bool {
        self.is_rule_active(Rule::ReleasesFollowLoads)
    }

    pub(super) fn awaits_missing_input(&self) -> bool {
        self.is_rule_active(Rule::MissingInputIsAwaited)
    }

    pub(super) fn refusal_wait(&self, case: &Inspection, report: &Report, findings: &[Finding]) -> Option<Finding> {
        self.awaits_missing_input()
            .then(|| self.refusal_wait_ungated(case, report, findings))?
    }

    pub(super) fn lacks_partner_answer(&self, selection: &Selection) -> bool {
        self.awaits_missing_input() && self.lacks_partner_answer_ungated(selection)
    }

    pub(super) fn has_ways_out(&self) -> bool {
        self.is_rule_active(Rule::ReleasesHaveWayOut)
    }

    pub(super) fn diversion_event(&self, by: &Principal, body: &ExternalBody) -> Option<Event> {
        self.has_ways_out().then(|| self.diversion_event_ungated(by, body))?
    }

    pub(super) fn stops_failed_checks(&self) -> bool {
        self.is_rule_active(Rule::FailedChecksStop)
    }

    /// Whether a release takes two people, because the beam did not penetrate the load.
    pub(super) fn is_opaque_load(&self, case: &Inspection) -> bool {
        self.is_rule_active(Rule::OpaqueLoadsTakeTwo) && case.has_unseen_load()
    }

    /// Whether an opaque load rules out a release without an officer, also if its image came after the conclusion.
    pub(super) fn opaque_load_needs_officer(&self, case: &Inspection) -> bool {
        case.is_meant_for_scan() && self.is_opaque_load(case)
    }

    pub(super) fn is_scan_waivable(&self, case: &Inspection) -> bool {
        self.is_rule_active(Rule::ScansAreWaived) && self.is_scan_waivable_ungated(case)
    }

    pub(super) fn order_overrides_waiver(&self, case: &Inspection) -> bool {
        self.is_rule_active(Rule::WaiversCoverOneDevice) && self.order_overrides_waiver_ungated(case)
    }

    pub(super) fn exclude_from_waivers(&mut self, order: EntryNo, equipment: &EquipmentId) {
        if self.is_rule_active(Rule::WaiversCoverOneDevice) {
            self.exclude_from_waivers_ungated(order, equipment);
        }
    }

    pub(super) fn is_undeclared_export(&self, case: &Inspection) -> bool {
        self.is_rule_active(Rule::ExportsAwaitDeclaration) && self.is_undeclared_export_ungated(case)
    }

    /// Returns whether an announced container's selection and conclusion wait for its goods. It may be scanned
    /// meanwhile. A hold ends the wait, and so does a scan that calls for an examination.
    pub(super) fn awaits_goods(&self, case: &Inspection) -> bool {
        self.is_rule_active(Rule::GoodsAreDue) && self.awaits_goods_ungated(case)
    }

    /// Returns whether a container is not released yet, and needs its goods declared first.
    pub(super) fn is_stopped_without_goods(&self, case: &Inspection) -> bool {
        self.is_rule_active(Rule::GoodsAreDue) && self.is_stopped_without_goods_ungated(case)
    }

    pub(super) fn may_defer_selection(&self, case: &Inspection) -> bool {
        self.is_rule_active(Rule::ReleasesAreGated) && self.may_defer_selection_ungated(case)
    }

    pub(super) fn check_two_people(&self, first: &Principal, second: &Principal) -> Result<(), Refusal> {
        match self.is_rule_active(Rule::AccountsAreLocal) {
            true => self.check_two_people_ungated(first, second),
            false => Ok(()),
        }
    }

    /// Returns the TOTP time steps that count as waited since an attempt. A clock that was set back counts too, because
    /// attempts made while it was ahead would otherwise block codes until it catches up.
    pub(super) fn steps_since_attempt(&self, attempted_step: u64, step: u64) -> u64 {
        match self.is_rule_active(Rule::BackoffFollowsClock) {
            true => step.abs_diff(attempted_step),
            false => step.saturating_sub(attempted_step),
        }
    }

    pub(super) fn record_call_discharge(&mut self, no: InspectionNo) {
        if self.is_rule_active(Rule::ReportsAreReconciled) {
            self.record_call_discharge_ungated(no);
        }
    }

    /// Returns whether an announcement is only filed as a report, and leaves the open visit as it is.
    pub(super) fn bypasses_open_visit(&self, open: &Inspection, announcement: &Announcement) -> bool {
        self.is_rule_active(Rule::ReportsAreReconciled)
            && (self.is_for_ended_visit(announcement) || self.is_unrelated_arrival(open, announcement))
    }

    /// Returns the held bills to search for in party fields, each with the time of its hold. Empty before cluster
    /// version 5.
    pub fn held_bills(&self) -> impl Iterator<Item = (&BillNo, Timestamp)> {
        self.agency_holds().filter_map(|record| match &record.stop.key.target {
            StopTarget::Bill(number) if self.is_rule_active(Rule::ReportsAreReconciled) => {
                Some((number, record.stop.at))
            }
            _ => None,
        })
    }

    /// Returns the parties of the ended visit that a request refers to. The request must reuse the salted hashes of
    /// their names, because otherwise a duplicate document would appear to have different parties.
    pub fn parties_of_ended_visit(&self, body: &ExternalBody) -> Vec<Party> {
        match self.is_rule_active(Rule::ReportsAreReconciled) {
            true => self.parties_of_ended_visit_ungated(body),
            false => Vec::new(),
        }
    }

    /// Returns the inspection's load baseline, or `None` before cluster version 6.
    pub(super) fn declared_load_baseline(&self, no: InspectionNo) -> Option<&Baseline> {
        self.is_rule_active(Rule::ReleasesCoverOneLoad)
            .then(|| self.load_baseline(no))
    }

    /// Whether a lane has no devices that attach over gRPC. Always false before cluster version 6.
    pub(super) fn has_only_scanners(&self, lane: &Lane) -> bool {
        self.is_rule_active(Rule::ScannersBelongToLanes) && lane.spec.devices.is_empty()
    }

    pub(super) fn is_unremarkable(&self, scan: &Scan, analysis: &Analysis) -> bool {
        self.is_rule_active(Rule::AlarmsAreJoined) && self.is_unremarkable_ungated(scan, analysis)
    }

    /// Whether a lane should scan a waiting container that was not called up to it. This applies if no single lane has
    /// all required sensors, so that the container has to pass several lanes. The pass is recorded as a scan, and the
    /// container continues to wait.
    pub fn accepts_partial_pass(&self, lane: &Lane, case: &Inspection) -> bool {
        self.is_rule_active(Rule::AllPassesCount) && self.accepts_partial_pass_ungated(lane, case)
    }

    pub(super) fn may_rescan_after_scans(&self, case: &Inspection) -> bool {
        self.is_rule_active(Rule::AllPassesCount) && self.may_rescan_after_scans_ungated(case)
    }

    /// Returns the scanners whose devices have drift charts.
    pub(super) fn scanners_with_charts(&self) -> impl Iterator<Item = &Scanner> {
        self.scanners()
            .filter(|_| self.is_rule_active(Rule::ScannersBelongToLanes))
    }

    /// Ordinary passes are numbered from 1. A repeat pass is stored as a scan, and scans have their own number range.
    pub(super) fn is_repeat_pass(&self, pass: PassNo) -> bool {
        pass >= FIRST_SCAN_PASS && self.is_rule_active(Rule::ScansAreRecorded)
    }

    /// Returns the observed containers that go under review if `lane` starts enforcing, because no other process would
    /// decide them afterwards. These are the containers that the lane scanned, or all observed containers at its
    /// terminal if no other observe-only lane remains there.
    pub fn inspections_to_review_if_enforcing(&self, lane: LaneId) -> Vec<&Inspection> {
        match self.is_rule_active(Rule::EnforcementEndsObservation) {
            true => self.inspections_to_review_if_enforcing_ungated(lane),
            false => Vec::new(),
        }
    }

    /// Whether all lanes only observe, and nothing casts suspicion on a container that leaves without a release.
    pub(super) fn is_ordinary_exit(&self, equipment: &EquipmentId) -> bool {
        self.is_rule_active(Rule::OrdinaryExitsEndVisits) && self.is_ordinary_exit_ungated(equipment)
    }

    /// Whether `principal` is root, which has a system's name but enters exits by hand.
    pub(super) fn is_root_resending_exits(&self, principal: &Principal) -> bool {
        self.is_rule_active(Rule::RootResendsExits) && principal.as_str() == ROOT
    }

    pub(super) fn has_trial_lanes(&self) -> bool {
        self.is_rule_active(Rule::TrialLanesSatisfyNothing)
    }

    /// Whether documents from different senders must share an HS heading in every chapter.
    pub(super) fn compares_headings(&self) -> bool {
        self.is_rule_active(Rule::DoubtsSuspendReleases)
    }

    pub(super) fn may_be_next_load(&self, open: &Inspection, new: &PackedManifest) -> bool {
        self.is_rule_active(Rule::DoubtsSuspendReleases) && self.may_be_next_load_ungated(open, new)
    }

    /// Whether a separate pass through a lane can add `sensor` to the container's scans.
    pub(super) fn can_add_pass_with(&self, case: &Inspection, sensor: Modality) -> bool {
        self.is_rule_active(Rule::AllPassesCount) && self.has_lane_with_sensors(case, &[sensor])
    }

    /// Whether a waiting container should be concluded without required evidence, which sends it to an officer. Such a
    /// container is not released automatically while that evidence is missing (invariant P7).
    ///
    /// Returns true in two situations. In the first, the deadline has passed, and each missing sensor either belongs to
    /// the lane that scanned the container or is down on all of the terminal's lanes. In the second, an officer has
    /// referred the container for examination and no open lane can scan it.
    pub fn is_evidence_overdue(&self, case: &Inspection, now: Timestamp) -> bool {
        self.is_rule_active(Rule::EvidenceIsAwaited) && self.is_evidence_overdue_ungated(case, now)
    }

    /// Whether records of a container's latest drive-through are still expected at `now`, or still need analysis.
    ///
    /// An optional device is awaited for its usual delivery time, unless it is down or the container is suspicious
    /// already.
    pub fn awaits_records(&self, case: &Inspection, now: Timestamp) -> bool {
        self.is_rule_active(Rule::EvidenceIsAwaited) && self.awaits_records_ungated(case, now)
    }

    /// Whether the container was examined and released, so that a further image does not stop it.
    pub(super) fn examination_stands(&self, case: &Inspection) -> bool {
        self.is_rule_active(Rule::ExaminationsStand) && case.is_released_after_examination()
    }

    pub(super) fn policy_requires_two_officers(&self, inspection: &Inspection, ruling: Ruling) -> bool {
        self.is_rule_active(Rule::OfficersConfirm) && self.policy_requires_two_officers_ungated(inspection, ruling)
    }

    pub(super) fn hold_response(&self, equipment: &EquipmentId) -> Answer {
        match self.is_rule_active(Rule::VisitsAreTracked) {
            true => self.hold_response_ungated(equipment),
            false => Answer::Done,
        }
    }

    /// Whether any source of selections is configured: a selective policy, a rule, a watch list, or a partner agency
    /// whose lists this port queries.
    pub fn is_selective(&self) -> bool {
        self.is_rule_active(Rule::ContainersAreSelected) && self.is_selective_ungated()
    }

    /// Returns the watch-list hits that the next visit inherits from a withdrawn visit's selection.
    pub(super) fn inherited_hits<'a>(&self, selection: &'a Selection) -> impl Iterator<Item = &'a ListHit> {
        selection.hits().filter(|_| self.is_rule_active(Rule::ReleasesAreGated))
    }

    pub(super) fn is_first_discharge(&self, case: &Inspection, mode: Option<ArrivalMode>) -> bool {
        self.is_rule_active(Rule::DischargesMoveVisits) && self.is_first_discharge_ungated(case, mode)
    }

    pub(super) fn match_announcement_to_visit(&self, open: &Inspection, announcement: &Announcement) -> VisitMatch {
        match self.is_rule_active(Rule::VisitsAreTracked) {
            true => self.match_announcement_to_visit_ungated(open, announcement),
            false => VisitMatch::Same,
        }
    }

    /// Returns the time to assume for a visit's vessel call that has none, when `manifest` names another call.
    pub(super) fn presumed_call_time(&self, open: &Inspection, manifest: &PackedManifest) -> Option<Timestamp> {
        (self.is_rule_active(Rule::ReportsAreReconciled) && declares_goods(manifest)).then_some(open.ready_at)
    }

    pub(super) fn keep_earlier_finds(
        &mut self,
        position: LogPosition,
        inspection: InspectionNo,
        numbers: &BTreeSet<BillNo>,
    ) {
        if self.is_rule_active(Rule::ReportsAreReconciled) {
            self.keep_earlier_finds_ungated(position, inspection, numbers);
        }
    }
}
