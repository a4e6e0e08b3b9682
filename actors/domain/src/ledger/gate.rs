//! Enforces the release gate (P19) on rulings, and raises the alarms about what passed it or came too late.

use super::{Decision, Ledger};
use crate::base::id::{CommandNo, InspectionNo, Principal};
use crate::base::refusal::{Refusal, RefusalReason};
use crate::base::version::Rule;
use crate::cluster::alarm::AlarmKey;
use crate::freight::equipment::EquipmentId;
use crate::freight::routing::Direction;
use crate::log::event::Event;
use crate::log::transitions::Spot;
use crate::screening::gate::{Blocker, OnRelease, Pending, is_contradiction};
use crate::screening::inspection::{Inspection, Ruling, Stage};
use crate::screening::policy::Tier;
use crate::screening::ruling::Awaited;

impl Ledger {
    /// What is still open before a container may leave, most important first. Before cluster version 4, only the entries
    /// that those versions enforce.
    pub fn release_gate(&self, case: &Inspection) -> Vec<Blocker> {
        let mut open = self.own_entries(case);
        open.extend(self.freezes(case.stage).then_some(Blocker::Frozen));
        open
    }

    /// The release gate without the freeze.
    pub(super) fn own_entries(&self, case: &Inspection) -> Vec<Blocker> {
        if case.stage == Stage::Released && self.reconciles() && !case.is_simulated() {
            return self.opened_since_release(case);
        }
        let pending = match self.awaits_selection(case) {
            _ if self.awaits_manifest(case) => Pending::Manifest,
            true if self.awaits_arrival(case) => Pending::Arrival,
            true => Pending::Selection,
            false => Pending::Nothing,
        };
        let mut open = case.blockers(pending);
        open.retain(|one| *one != Blocker::Unscreened || self.reconciles());
        if self.holds(Rule::EvidenceIsAwaited) && case.stage == Stage::UnderReview && case.awaits_late_evidence() {
            open.retain(|one| *one != Blocker::Decision);
            open.push(Blocker::MissingEvidence);
        }
        if !self.holds(Rule::ReleasesAreGated) && !open.is_empty() {
            open.retain(|one| !one.emergency_overrides());
            open.extend((open.is_empty() && case.stage != Stage::Observed).then_some(Blocker::Decision));
        }
        open
    }

    /// Whether customs lets a container go. Barriers, webhooks, CUSRES and the check at its departure all ask this.
    pub fn may_leave(&self, case: &Inspection) -> bool {
        self.is_released(case) && !self.is_frozen()
    }

    /// Whether a container's release stands, frozen or not.
    pub(super) fn is_released(&self, case: &Inspection) -> bool {
        case.stage == Stage::Released && self.own_entries(case).is_empty()
    }

    /// The entries that the release of a container did not close. There are none unless a revocation was missed.
    fn opened_since_release(&self, case: &Inspection) -> Vec<Blocker> {
        let accepted = self
            .reconciliation
            .accepted
            .get(&case.no)
            .map_or(&[][..], Vec::as_slice);
        let is_new = |(blocker, count): &(Blocker, u64)| {
            !accepted
                .iter()
                .any(|(name, known)| name == blocker.as_str() && known >= count)
        };
        case.causes().filter(is_new).map(|(blocker, _)| blocker).collect()
    }

    /// Records the entries that an officer's release has closed, or one under the rules of an earlier cluster version.
    pub(super) fn accept_causes(&mut self, no: InspectionNo) {
        let released = self
            .cases
            .get(no)
            .filter(|case| case.stage == Stage::Released && self.reconciles());
        let causes = released.into_iter().flat_map(|case| case.causes());
        let causes = Vec::from_iter(causes.map(|(blocker, count)| (blocker.as_str().to_owned(), count)));
        match causes.is_empty() {
            true => self.reconciliation.accepted.remove(&no),
            false => self.reconciliation.accepted.insert(no, causes),
        };
    }

    /// An inspection that has changed since a command, and is released although an entry of its gate is open.
    pub(super) fn missed_revocation(&self, since: CommandNo) -> Option<(InspectionNo, Vec<Blocker>)> {
        let mut released = self.changed_since(since).filter(|case| case.stage == Stage::Released);
        let case = released.find(|case| !self.is_released(case))?;
        Some((case.no, self.release_gate(case)))
    }

    /// Whether a container's selection waits for its goods to be declared, so that it is ranked by them. A hold does not wait.
    pub fn awaits_manifest(&self, case: &Inspection) -> bool {
        (self.may_defer(case) && case.lacks_goods())
            || (self.awaits_selection(case) && self.awaits_announcement(case))
            || self.is_undeclared_export(case)
            || self.awaits_house_bills(case)
    }

    /// Whether an export's scans wait for its declaration. Concluding on them would make that declaration a late change of goods.
    pub(super) fn is_undeclared_export(&self, case: &Inspection) -> bool {
        self.holds(Rule::ExportsAwaitDeclaration)
            && matches!(case.stage, Stage::Profiled | Stage::Queued)
            && case.passes.0 == 0
            && case.usable_scans().next().is_some()
            && case.lacks_goods()
            && case.routing().direction == Some(Direction::Export)
            && case.suspicion() < Tier::Exam
            && self.hold_on(&case.equipment).is_none()
    }

    /// Whether only a scan has opened its visit, and no hold asks for a selection without documents.
    pub(super) fn awaits_announcement(&self, case: &Inspection) -> bool {
        case.is_unannounced() && case.targeting.selection.is_none() && self.hold_on(&case.equipment).is_none()
    }

    /// Whether an export's selection waits for its gate-in, so that nobody learns of a control while the load can still be changed.
    pub fn awaits_arrival(&self, case: &Inspection) -> bool {
        mutant!(GateOverlooksArrival, return false);
        case.targeting.selection.is_none() && self.may_defer(case) && self.expects_gate_in(case) && !case.manifest.empty
    }

    /// Whether a container's selection waits for its manifest, its arrival, or the comparison of a scan with its documents.
    pub fn defers_selection(&self, case: &Inspection) -> bool {
        self.awaits_manifest(case)
            || self.awaits_arrival(case)
            || case.scan_to_reanalyse().is_some()
            || (self.has_record_in_inbox(case.no) && self.awaits_selection(case))
    }

    fn may_defer(&self, case: &Inspection) -> bool {
        self.holds(Rule::ReleasesAreGated)
            && self.awaits_selection(case)
            && self.policy().is_some_and(|(_, policy)| policy.selection.is_some())
            && self.hold_on(&case.equipment).is_none()
    }

    /// Refuses an officer's release while an entry is open that has to be closed first.
    pub(super) fn check_release(&self, case: &Inspection, emergency: bool) -> Result<(), Refusal> {
        let refusing = self
            .release_gate(case)
            .into_iter()
            .filter(|one| match one.on_release() {
                OnRelease::Closes | OnRelease::TakesTwo => false,
                OnRelease::EmergencyOnly => !emergency,
                OnRelease::Refused => true,
            });
        let refusing: Vec<Blocker> = refusing.collect();
        let why = match refusing.first() {
            None if self.has_record_in_inbox(case.no) && !emergency => {
                "has a new scanner record that is not interpreted yet; wait for its result, then decide".to_owned()
            }
            None => return Ok(()),
            Some(_) if self.holds(Rule::ReleasesAreGated) => {
                let each = refusing.iter().map(|one| [one.description(), one.next_step()]);
                format!("cannot be released. {}", Vec::from_iter(each.flatten()).join(" "))
            }
            // Snapshots hold these responses, so replicas of earlier versions have to word them alike.
            Some(Blocker::Hold) => "is on hold; two officers have to lift the hold first (`hold lift`)".to_owned(),
            Some(_) => {
                "is selected for an examination; record it (`inspection examine`), or have two officers waive it \
                        (`selection waive`)"
                    .to_owned()
            }
        };
        let why = format!("{} ({}) {why}", case.equipment, case.no);
        Err(Refusal::new(RefusalReason::ControlOutstanding, "ruling", why))
    }

    /// The entries that only two officers, or one in an emergency, can release a container past.
    pub(super) fn overridable(&self, case: &Inspection) -> Vec<Blocker> {
        let mut open = self.release_gate(case);
        open.retain(|one| one.emergency_overrides());
        open
    }

    /// An emergency release that overrides entries. It must not discard what another officer has decided.
    pub(super) fn override_gate(&self, by: &Principal, case: &Inspection, reason: String) -> Result<Decision, Refusal> {
        let own = |awaited: &Awaited| matches!(awaited, Awaited::Second { by: first, .. } if first == by);
        if case.awaited(self.now).is_some_and(|awaited| !own(awaited)) {
            let why = format!(
                "another officer has ruled on {} and awaits a colleague; decide without the emergency option",
                case.no
            );
            return Err(Refusal::new(RefusalReason::ControlOutstanding, "alone", why));
        }
        Decision::event(Event::Ruled {
            inspection: case.no,
            equipment: case.equipment.clone(),
            ruling: Ruling::Release,
            reason,
            first: None,
        })
    }

    /// Whether a new contradiction takes a container's clearance away, or the one that a clear verdict would give it.
    pub(super) fn is_revocable(&self, case: &Inspection) -> bool {
        case.stage == Stage::Released
            || case.awaits_only_analyst()
            || (case.stage == Stage::Observed && self.holds(Rule::ReleasesAreGated))
    }

    /// Raises an alarm if an event, which is not applied yet, brings a hit or a contradiction about a container that has left.
    /// A document that follows a departure, and is not filed with the ended visit, opens another inspection.
    pub(super) fn note_late(&mut self, spot: Spot, no: InspectionNo, event: &Event) {
        let Some(case) = self.cases.get(no).filter(|_| self.holds(Rule::ReleasesAreGated)) else {
            return;
        };
        let what = match event {
            Event::Selected { selection, .. } => {
                let known = case.targeting.selection.as_ref().map_or(0, |one| one.hits().count());
                (selection.hits().count() > known).then_some("a watch-list hit")
            }
            Event::AnnouncedAgain { findings, .. }
            | Event::Disputed { findings, .. }
            | Event::Amended { findings, .. } => findings
                .iter()
                .any(is_contradiction)
                .then_some("a contradicting document"),
            _ => None,
        };
        let added = match event {
            Event::Amended { declaration, .. } => declaration.as_slice(),
            _ => &[],
        };
        let has_left = || {
            case.left_unreleased()
                || (case.passes.0 == 0 && self.just_left(&case.equipment).is_some())
                || self.is_about_departed(&case.equipment, case.each_declaration())
                || self.is_about_departed(&case.equipment, added)
        };
        if let Some(what) = what.filter(|_| !case.is_simulated() && has_left()) {
            self.raise_late(spot, no, &case.equipment.clone(), what);
        }
    }

    pub(super) fn raise_late(&mut self, spot: Spot, no: InspectionNo, equipment: &EquipmentId, what: &str) {
        let detail = format!("{what} arrived after {equipment} had left; see {no}");
        let key = AlarmKey::Late(equipment.clone());
        self.raise(key, spot.entry, spot.at, detail);
    }
}
