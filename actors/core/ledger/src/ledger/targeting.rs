//! State, queries and command dispatch for targeting: selecting the containers that get a *control*, that is, a
//! document check, a scan or an examination.

mod approvals;
pub(super) mod evolve;
mod examinations;
mod orders;
mod privacy;
mod registry;
mod select;
mod sharing;
mod urgency;

use std::sync::Arc;

use imbl::{OrdMap, OrdSet, Vector};
use portcullis_domain::codec::canonical;
use portcullis_domain::command::{InspectionSummary, TargetingCommand};
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::id::{EntryNo, InspectionNo, ListName, Principal, RuleNo, Timestamp};
use portcullis_domain::outcome::Refusal;
use portcullis_domain::privacy::PrivacyRetention;
use portcullis_domain::selection::{Budget, DailyCounts, Hold, Selection, SelectionPolicy};
use portcullis_domain::targeting::{Action, ApprovalRequest, DrawKey, RuleRecord, WatchList};
use portcullis_domain::visit::Agency;

use super::validation::refuse;
use super::{Decision, Ledger};

pub use orders::OrderEffect;
pub(super) use orders::ScanOrders;
pub(super) use select::empty_selection;
pub(super) use sharing::Sharing;

/// If a container's announcement is withdrawn, its next announcement inherits the controls and the result of random
/// sampling for this long, in milliseconds: 90 days.
pub const SELECTION_CARRY_OVER_MS: u64 = 90 * 24 * 3600 * 1000;

/// The maximum number of holds on containers. The same limit applies separately to legal holds, which protect personal
/// data from erasure.
pub const HOLDS_MAX: usize = 100_000;

/// The targeting state. Empty before cluster version 3. Cloning is O(1).
#[derive(Debug, Clone, PartialEq, Default)]
pub(super) struct TargetingState {
    rules: OrdMap<RuleNo, RuleRecord>,
    watch_lists: OrdMap<ListName, WatchList>,
    holds: OrdMap<EquipmentId, Arc<Hold>>,
    approval_requests: OrdMap<Action, ApprovalRequest>,
    draw_key: Option<DrawKey>,
    /// The selection section of the last policy that had one.
    last_selection_policy: Option<SelectionPolicy>,
    budget: Budget,
    today: DailyCounts,
    /// The counts of the last day before `today` that had selections.
    earlier_day: DailyCounts,
    carried_selections: OrdMap<EquipmentId, CarriedSelection>,
    /// The keys of `carried_selections`, in the order in which they expire.
    withdrawals: Vector<(Timestamp, EquipmentId)>,
    legal_holds: OrdMap<InspectionNo, EntryNo>,
    retention: PrivacyRetention,
    /// The inspections whose urgency must be checked before the next command.
    to_prioritize: OrdSet<InspectionNo>,
}

canonical!(struct TargetingState {
    rules, watch_lists, holds, approval_requests, draw_key, last_selection_policy, budget, today, earlier_day, carried_selections, withdrawals, legal_holds, retention
} besides { to_prioritize });

/// The selection of a withdrawn announcement, which the next announcement of the container inherits.
#[derive(Debug, Clone, PartialEq)]
struct CarriedSelection {
    inspection: InspectionNo,
    selection: Arc<Selection>,
    at: Timestamp,
}

canonical!(struct CarriedSelection { inspection, selection, at });

impl Ledger {
    /// Returns the targeting rules, oldest first. Of the ended rules, only the most recent are retained.
    pub fn rules(&self) -> impl Iterator<Item = (RuleNo, &RuleRecord)> {
        self.targeting.rules.iter().map(|(no, rule)| (*no, rule))
    }

    /// Like [`Self::rules`], without those that only set a priority or a deadline.
    pub fn selecting_rules(&self) -> impl Iterator<Item = (RuleNo, &RuleRecord)> {
        self.rules().filter(|(_, rule)| rule.spec.selects())
    }

    /// Returns the targeting rule with this number.
    pub fn rule(&self, no: RuleNo) -> Option<&RuleRecord> {
        self.targeting.rules.get(&no)
    }

    /// Returns the watch lists, sorted by name.
    pub fn watch_lists(&self) -> impl Iterator<Item = &WatchList> {
        self.targeting.watch_lists.values()
    }

    /// Returns the holds, sorted by container number.
    pub fn container_holds(&self) -> impl Iterator<Item = (&EquipmentId, &Arc<Hold>)> {
        self.targeting.holds.iter()
    }

    /// Returns the hold on a container, if any.
    pub fn hold_on(&self, equipment: &EquipmentId) -> Option<&Arc<Hold>> {
        self.targeting.holds.get(equipment)
    }

    /// Whether a container was withdrawn after its selection, and has not been selected since.
    pub(super) fn was_withdrawn(&self, equipment: &EquipmentId) -> bool {
        self.targeting.carried_selections.contains_key(equipment)
    }

    /// Returns the selection that a container's withdrawn visit left to its next one.
    pub(super) fn withdrawn_selection(&self, equipment: &EquipmentId) -> Option<&Selection> {
        Some(&self.targeting.carried_selections.get(equipment)?.selection)
    }

    /// Returns the key used for random sampling.
    pub fn draw_key(&self) -> Option<&DrawKey> {
        self.targeting.draw_key.as_ref()
    }

    /// Returns the statistics of the last two days that had selections under a policy that scans only some containers,
    /// newest first. If there were fewer such days, the remaining elements have a start time of 0.
    pub fn daily_selection_stats(&self) -> [DailyCounts; 2] {
        [self.targeting.today, self.targeting.earlier_day]
    }

    /// Returns the inspections under a legal hold, each with the entry that placed the hold.
    pub fn legal_holds(&self) -> impl Iterator<Item = (InspectionNo, EntryNo)> {
        self.targeting.legal_holds.iter().map(|(no, entry)| (*no, *entry))
    }

    /// Whether a legal hold protects the personal data of an inspection.
    pub fn is_under_legal_hold(&self, no: InspectionNo) -> bool {
        self.targeting.legal_holds.contains_key(&no)
    }

    /// Returns the retention periods for personal data.
    pub fn privacy_retention(&self) -> PrivacyRetention {
        self.targeting.retention
    }

    pub(super) fn decide_targeting(&self, by: &Principal, command: TargetingCommand) -> Result<Decision, Refusal> {
        use TargetingCommand as T;
        if let T::PlaceHold { .. } | T::Approve { .. } = command {
            self.check_agency(by, Agency::Customs)?;
        }
        match command {
            T::AddRule(spec) => self.add_rule(spec),
            T::RetireRule { rule, reason } => self.retire_rule(rule, reason),
            T::ImportList(list) => self.import_list(list),
            T::RemoveList { name, reason } => self.remove_list(name, reason),
            T::PlaceHold { equipment, note } => self.place_hold(equipment, note),
            T::OrderScans { containers, confirmed } => self.order_scans(containers, confirmed),
            T::Refer {
                inspection,
                channel,
                reason,
            } => self.decide_referral(inspection, channel, reason),
            T::Approve { action, reason, closed } => self.approve_action(by, action, reason, closed),
            T::RecordExamination {
                inspection,
                examination,
                correction,
                closed,
            } => self.record_examination(inspection, examination, correction, closed),
            T::AddPhoto {
                inspection,
                photo,
                closed,
            } => self.add_photo(inspection, photo, closed),
            T::Erase { records, reason } => {
                super::validation::check_reason(&reason)?;
                self.erase_personal_data(records, reason)
            }
            T::SetLegalHold {
                inspection,
                held,
                reason,
            } => self.set_legal_hold(inspection, held, reason),
            T::SetPrivacyRetention { retention, reason } => self.set_privacy_retention(retention, reason),
            T::AddNote { inspection, text, mark } => self.add_note(inspection, text, mark),
            T::RetractNote { inspection, note } => self.retract_note(by, inspection, note),
            T::Reassign { inspection, to } => self.reassign(by, inspection, to),
            T::ReplaceDrawKey { public, secret } => self.replace_draw_key(public, secret),
            T::SetOfficeName(name) => self.set_office_name(name),
            T::SetManifests { received } => self.decide_manifest_setting(received),
            T::SetSafetyInstruction(text) => self.set_safety_instruction(text),
            T::Reject { request, reason } => self.reject_request(by, request, reason),
            T::ChangeScanWaiver { change, reason } => self.change_scan_waiver(by, change, reason),
            T::ChangeDeviceDuty { device, change, reason } => self.change_device_duty(by, device, change, reason),
            T::Sharing(change) => self.change_sharing(change),
        }
    }

    /// Returns an inspection's summary. For a closed inspection, uses the `closed_summary` supplied with the command.
    fn inspection_summary(
        &self,
        no: InspectionNo,
        closed_summary: Option<InspectionSummary>,
    ) -> Result<InspectionSummary, Refusal> {
        match closed_summary.filter(|_| no.0 < self.command_no.0 && self.cases.get(no).is_none()) {
            Some(summary) => Ok(summary),
            None => self.require_inspection(no).map(InspectionSummary::of),
        }
    }
}
