//! Assigns scans to visits, and manages unannounced visits, which are opened by a scan instead of a document.

use std::collections::BTreeSet;
use std::sync::Arc;

use portcullis_domain::command::{DocumentCommand, ExternalBody, VisitCommand};
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::event::{Amendment, Event};
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::fusion::MAX_DEVICE_CLOCK_SKEW_MS;
use portcullis_domain::id::{Digest, InspectionNo, TerminalId, Timestamp};
use portcullis_domain::inspection::Inspection;
use portcullis_domain::manifest::{Announcement, Manifest};
use portcullis_domain::outcome::{Answer, Refusal, RefusalReason};
use portcullis_domain::policy::Tier;
use portcullis_domain::scan::{MISREAD_CHARS_MAX, is_container_number, placeholder_number};
use portcullis_domain::scans::{MAX_SCAN_LEAD_MS, RecordedScan};
use portcullis_domain::visit::Closure;

use crate::ledger::announcements::AnnouncementChange;
use crate::ledger::validation::refuse;
use crate::ledger::{Decision, Ledger};

/// A scan up to 1 hour after departure still belongs to the visit, because the scanner may be located past the gate
/// that reports departures.
const DEPARTURE_GRACE_MS: u64 = 3600 * 1000;
/// How long an unannounced visit waits for documents: 7 days.
pub(in crate::ledger) const DOCUMENT_TIMEOUT_MS: u64 = 7 * 24 * 3600 * 1000;
/// The minimum lifetime of a visit without a valid container number, during which its record can still be matched to a
/// container by its lane, revised by its scanner, or assigned by an officer. Applies only if the record needs no
/// review. A misread number is kept for longer.
const UNIDENTIFIED_TIMEOUT_MS: u64 = 3600 * 1000;
const CANDIDATES_MAX: usize = 10;

/// The visit that a scan should be attached to, for one of its containers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ScanTarget {
    /// This revision is already recorded with this visit, or is queued in its lane's inbox.
    Recorded(InspectionNo, EquipmentId),
    /// An existing visit, open or ended.
    Visit(InspectionNo, EquipmentId),
    /// A new visit, to be opened under this container number.
    Unannounced(EquipmentId),
}

impl Ledger {
    /// Finds the visit for a scan: the visit of its previous revision, else the visit during which it was captured,
    /// else a new visit.
    pub fn scan_target(
        &self,
        (id, revision): (Digest, Digest),
        position: u8,
        scanned_number: &EquipmentId,
        captured_at: Timestamp,
    ) -> ScanTarget {
        if let Some((no, equipment)) = self.scans.traffic.inbox.visit_of(id, revision, scanned_number) {
            return ScanTarget::Recorded(no, equipment.clone());
        }
        match self.scans.slot(id, scanned_number) {
            Some(slot) if slot.revision == revision => {
                return ScanTarget::Recorded(slot.inspection, slot.equipment.clone());
            }
            Some(slot) if self.open_or_recent_visit(slot.inspection, &slot.equipment).is_ok() => {
                return ScanTarget::Visit(slot.inspection, slot.equipment.clone());
            }
            _ => {}
        }
        if let Some(slot) = self
            .scans
            .joined_slots(id)
            .find(|slot| slot.revision == revision && !scanned_number.findings().is_empty())
        {
            return ScanTarget::Recorded(slot.inspection, slot.equipment.clone());
        }
        self.visit_at(scanned_number, captured_at).unwrap_or_else(|| {
            // Use a placeholder if the text is not a container number (many containers would share the text "NOREAD"),
            // or if a training exercise is using the number.
            ScanTarget::Unannounced(
                match is_container_number(scanned_number) && self.open_inspection(scanned_number).is_none() {
                    true => scanned_number.clone(),
                    false => placeholder_number(id, position),
                },
            )
        })
    }

    /// Returns the container's open or recently ended visit that covers time `at`.
    pub fn visit_at(&self, equipment: &EquipmentId, at: Timestamp) -> Option<ScanTarget> {
        let open = self.open_inspection(equipment).filter(|case| !case.is_exercise());
        let ended = self
            .departures_of(equipment)
            .find(|(_, left_at, exit_was_reported)| match open {
                Some(_) => *exit_was_reported && at <= *left_at,
                None => at <= left_at.plus_millis(DEPARTURE_GRACE_MS),
            });
        let no = ended.map(|(no, ..)| no).or(open.map(|case| case.no))?;
        Some(ScanTarget::Visit(no, equipment.clone()))
    }

    /// Returns the inspections, open or closed, that a recent scan is attached to.
    pub fn inspections_with_scan(&self, id: Digest) -> impl Iterator<Item = InspectionNo> {
        self.scans.slots_of(id).map(|(_, slot)| slot.inspection)
    }

    /// Returns the open inspection of another container in the same scan.
    pub fn other_inspection_in_scan(&self, id: Digest, no: InspectionNo) -> Option<&Arc<Inspection>> {
        self.inspection(self.inspections_with_scan(id).find(|other| *other != no)?)
    }

    /// Returns the visits that scan `id` is attached to but that match none of `numbers`, the container numbers in its
    /// latest revision.
    pub fn misattached_visits(&self, id: Digest, numbers: &[EquipmentId]) -> Vec<(InspectionNo, EquipmentId)> {
        let (current, outdated): (Vec<_>, Vec<_>) = self
            .scans
            .slots_of(id)
            .partition(|(number, _)| numbers.contains(number));
        let outdated = outdated.into_iter().map(|(_, slot)| slot);
        // The lane may have matched (joined) a record without a container number to a visit. That match stands as long
        // as the latest revision still has no number.
        let joined = Vec::from_iter(
            self.scans
                .joined_slots(id)
                .filter(|_| !numbers.iter().any(|number| self.names_container(number))),
        );
        outdated
            .filter(|slot| !joined.contains(slot))
            .filter(|slot| {
                current
                    .iter()
                    .all(|(_, current_slot)| current_slot.inspection != slot.inspection)
            })
            .map(|slot| (slot.inspection, slot.equipment.clone()))
            .collect()
    }

    /// Whether a number is valid, or was announced despite its check digit.
    fn names_container(&self, number: &EquipmentId) -> bool {
        if let Some(names_container) = self.legacy_names_container(number) {
            return names_container;
        }
        number.findings().is_empty() || self.open_inspection(number).is_some_and(|case| !case.is_unannounced())
    }

    /// Returns the announced containers that an unannounced case's scans may show, each with the number of characters
    /// by which its container number differs.
    ///
    /// Containers blocked by the case's alarm come first. Next are containers whose number appears in a scan or
    /// resembles the scanned number, including those that have since left. Last are containers waiting for a scan at
    /// the same terminal.
    pub fn scan_candidates(&self, case: &Inspection) -> Vec<(InspectionNo, EquipmentId, Option<usize>)> {
        let captured_at = case.scans.iter().map(|recorded| recorded.scan.captured_at).min();
        let Some(captured_at) = captured_at.filter(|_| case.is_unannounced()) else {
            return Vec::new();
        };
        let distance = |other: &EquipmentId| {
            let distances = case.scans.iter().map(|recorded| recorded.scan.edit_distance_to(other));
            distances.min().filter(|count| *count <= MISREAD_CHARS_MAX)
        };
        let awaits_scan = |other: &Inspection| {
            let is_due = other.is_before_pass() && !self.awaits_selection(other);
            case.is_unidentified() && other.terminal == case.terminal && is_due
        };
        let open = self
            .cases
            .iter_from(InspectionNo(0))
            .filter(|other| !other.is_unannounced() && !other.is_exercise());
        let departed = self.containers_archived_since(Timestamp(captured_at.0.saturating_sub(DEPARTURE_GRACE_MS)));
        let mut candidates: Vec<_> = open
            .map(|other| (&other.equipment, awaits_scan(other).then_some(other.ready_at)))
            .chain(departed.map(|other| (other, None)))
            .map(|(other, scan_due_at)| (other, distance(other), scan_due_at))
            .filter(|(_, distance, scan_due_at)| distance.is_some() || scan_due_at.is_some())
            .collect();
        candidates.sort_by_key(|(_, distance, scan_due_at)| {
            (distance.unwrap_or(usize::MAX), scan_due_at.is_none(), *scan_due_at)
        });
        let mut listed = BTreeSet::from([case.no]);
        let visits =
            candidates
                .into_iter()
                .filter_map(|(other, distance, _)| match self.visit_at(other, captured_at)? {
                    ScanTarget::Visit(no, equipment) if listed.insert(no) => Some((no, equipment, distance)),
                    _ => None,
                });
        let blocked = self
            .cases
            .iter_from(InspectionNo(0))
            .filter(|other| other.has_nearby_alarm_of(case));
        let blocked =
            Vec::from_iter(blocked.map(|other| (other.no, other.equipment.clone(), distance(&other.equipment))));
        let others = visits.filter(|(no, ..)| blocked.iter().all(|(known, ..)| known != no));
        blocked.iter().cloned().chain(others).take(CANDIDATES_MAX).collect()
    }

    /// Opens a visit at the terminal of the scanner or lane that saw a container. An error in `terminal` is ignored if
    /// the container already has an open visit.
    pub(in crate::ledger) fn open_unannounced_visit(
        &self,
        seen_by: impl std::fmt::Display,
        terminal: Result<&TerminalId, Refusal>,
        equipment: EquipmentId,
    ) -> Result<Decision, Refusal> {
        if let Some(open) = self.open_inspection(&equipment) {
            let (inspection, known) = (open.no, true);
            return Decision::no_change(Answer::Inspection { inspection, known });
        }
        let terminal = terminal?.clone();
        let (inspection, known) = (InspectionNo(self.command_no.0), false);
        let mut findings = equipment.findings();
        findings.push(Finding::typed(
            FindingCode::Unannounced,
            "announcement",
            detail!("scanned-unannounced", seen_by),
        ));
        let announcement = Announcement {
            equipment,
            terminal,
            ready_at: None,
            due_at: None,
            priority: 0,
            manifest: Manifest::default().into(),
            findings: Vec::new(),
        };
        let event = Event::Announced {
            inspection,
            announcement,
            findings,
        };
        Decision::with_response(event, Answer::Inspection { inspection, known })
    }

    /// Applies the first document for an unannounced visit as its announcement.
    pub(in crate::ledger) fn announce_scanned_visit(
        &self,
        open: &Inspection,
        announcement: Announcement,
    ) -> Result<Decision, Refusal> {
        let findings = Vec::from_iter(self.conflict_with_history(&announcement));
        let change = AnnouncementChange {
            amendment: Amendment {
                terminal: Some(announcement.terminal).filter(|terminal| *terminal != open.terminal),
                ready_at: announcement.ready_at,
                due_at: announcement.due_at,
                priority: Some(announcement.priority),
            },
            declaration: Some(announcement.manifest.sealed()),
            replaces: Some(0),
            document_findings: announcement.findings,
            unchanged: Vec::new(),
        };
        self.change_announcement(open, change, findings)
    }

    /// Whether a visit consists only of scans, so that ending it cannot exempt a container from a control.
    pub(in crate::ledger) fn is_scan_only_visit(&self, case: &Inspection) -> bool {
        let targeting = &case.targeting;
        let has_no_officer_action = case.adjudications.is_empty() && targeting.examinations.is_empty();
        let has_selection_or_hold =
            targeting.selection.is_some() || targeting.hold.is_some() || !case.visit.stops.is_empty();
        case.is_unannounced() && has_no_officer_action && !has_selection_or_hold && !case.left_unreleased()
    }

    /// Whether detaching scan `id` leaves nothing in a visit that an officer must see.
    pub(super) fn is_emptied(&self, case: &Inspection, id: Digest) -> bool {
        if let Some(is_emptied) = self.legacy_is_emptied(case, id) {
            return is_emptied;
        }
        // Notices follow the vehicle, so the container that gets the scans gets them too.
        let mut scans = case.scans.iter().filter(|item| !item.scan.is_notice());
        scans.all(|item| (item.detached || item.scan.id == id) && self.leaves_no_suspicion(case, item))
            && self.are_reviews_inherited(case)
    }

    /// Whether a scan is clean or has moved to another visit. If its record was rewritten with a different image, the
    /// suspicious original has not moved.
    pub(in crate::ledger) fn leaves_no_suspicion(&self, case: &Inspection, scan: &RecordedScan) -> bool {
        let mut others = self
            .scans
            .slots_of(scan.scan.id)
            .filter(|(_, slot)| slot.inspection != case.no);
        scan.suspicion == Tier::Release
            || others.any(|(_, slot)| slot.tier >= scan.suspicion || slot.matches_scan(&scan.scan))
    }

    /// Whether other visits have inherited all reviews in which an analyst gave an adverse verdict.
    pub(in crate::ledger) fn are_reviews_inherited(&self, case: &Inspection) -> bool {
        case.image_reviews
            .iter()
            .filter(|review| review.is_adverse())
            .all(|review| {
                let holders = case
                    .scans
                    .iter()
                    .flat_map(|item| self.inspections_with_scan(item.scan.id));
                let others = holders
                    .filter(|other| *other != case.no)
                    .filter_map(|other| self.cases.get(other));
                others
                    .flat_map(|other| &other.image_reviews)
                    .any(|item| item.task.image == review.task.image)
            })
    }

    /// Whether a scan-only visit may end without an officer's decision.
    pub(in crate::ledger) fn may_lapse(&self, case: &Inspection) -> bool {
        self.is_scan_only_visit(case) && case.is_waiting() && case.suspicion() == Tier::Release
    }

    /// Whether a scan-only visit has timed out waiting for documents.
    pub fn has_lapsed(&self, case: &Inspection, now: Timestamp) -> bool {
        if let Some(has_lapsed) = self.legacy_has_lapsed(case, now) {
            return has_lapsed;
        }
        let is_older_than = |limit_ms| now.millis_since(case.announced_at) > limit_ms;
        let is_clean_record = || !case.scans.is_empty() && case.is_unidentified();
        // A misread pass must still stop its container if the documents are late.
        let unidentified_ms = match self.awaits_comparison(&case.equipment) {
            true => MAX_SCAN_LEAD_MS,
            false => UNIDENTIFIED_TIMEOUT_MS,
        };
        (is_older_than(DOCUMENT_TIMEOUT_MS) || (is_older_than(unidentified_ms) && is_clean_record()))
            && self.may_lapse(case)
            && !self.has_record_in_inbox(case.no)
    }

    pub(in crate::ledger) fn lapse_visit(&self, no: InspectionNo) -> Result<Decision, Refusal> {
        let case = self.require_inspection(no)?;
        match self.has_lapsed(case, self.now) {
            true => Decision::event(self.close_unannounced_event(case, Closure::Unannounced)),
            false => refuse(
                RefusalReason::StalePlan,
                "inspection",
                detail!("visit-not-lapsed", inspection = no),
            ),
        }
    }

    /// Returns the event that ends a scan-only visit when its container leaves, so that the exit is handled like that
    /// of any unannounced container.
    pub(in crate::ledger) fn lapse_at_exit(&self, body: &ExternalBody) -> Option<Event> {
        let (equipment, latest_exit_at) = match body {
            ExternalBody::RecordExit { equipment, .. }
            | ExternalBody::Visit(VisitCommand::RecordExit { equipment, .. }) => (equipment, None),
            ExternalBody::Document(
                DocumentCommand::Exit { equipment, latest, .. } | DocumentCommand::GateOut { equipment, latest, .. },
            ) => (equipment, *latest),
            _ => return None,
        };
        self.lapse_if_left(equipment, latest_exit_at)
    }

    /// Like `lapse_at_exit`, for an exit no later than `latest_exit_at`. Returns `None` if the exit predates one of the
    /// scans.
    pub(in crate::ledger) fn lapse_if_left(
        &self,
        equipment: &EquipmentId,
        latest_exit_at: Option<Timestamp>,
    ) -> Option<Event> {
        let case = self.open_inspection(equipment).filter(|case| self.may_lapse(case))?;
        let recorded = case.scans.iter().map(|attached| &*attached.scan);
        let mut capture_times = recorded
            .chain(self.scans.traffic.inbox.records_of(case.no))
            .map(|scan| scan.captured_at);
        let exit_predates_scan = latest_exit_at
            .is_some_and(|left_at| capture_times.any(|at| at.millis_since(left_at) > MAX_DEVICE_CLOCK_SKEW_MS));
        (!exit_predates_scan).then(|| self.close_unannounced_event(case, Closure::Unannounced))
    }

    pub(in crate::ledger) fn close_unannounced_event(&self, case: &Inspection, closure: Closure) -> Event {
        Event::VisitClosed {
            inspection: case.no,
            equipment: case.equipment.clone(),
            closure,
            cleared: false,
        }
    }
}
