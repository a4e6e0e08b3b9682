//! Former method names of the types in `ledger`.

use std::borrow::Cow;
use std::sync::Arc;

use crate::auth::webhook::Webhook;
use crate::base::id::{
    ClusterId, CommandNo, DeviceId, Digest, EntryNo, Incarnation, InspectionNo, LaneId, NodeId, Principal, Timestamp,
    WebhookName,
};
use crate::base::refusal::Refusal;
use crate::base::version::{Rule, Version};
use crate::cluster::roster::Enrolment;
use crate::freight::equipment::EquipmentId;
use crate::freight::manifest::{Party, PartyRole};
use crate::ledger::{
    AgencyHoldRecord, CaseReplay, DrawVerifiedLeaf, Ledger, Replay, Scanner, UnmetCriterion, UpgradeBlocker,
};
use crate::log::command::CommandBody;
use crate::screening::drift::Charts;
use crate::screening::fusion::Verdict;
use crate::screening::gate::Blocker;
use crate::screening::image_review::Duty;
use crate::screening::inspection::{Inspection, Stage};
use crate::screening::policy::Policy;
use crate::screening::rescan::RescanPolicy;
use crate::screening::retention::Fate;
use crate::screening::selection::DailyCounts;
use crate::screening::visit::Cause;

#[doc(hidden)]
impl Ledger {
    pub fn administrators(&self) -> usize {
        self.administrator_count()
    }
    pub fn verdict_of(&self, case: &Inspection, policy: &Policy) -> Verdict {
        self.compute_verdict(case, policy)
    }
    pub fn keeps_from_drills(&self, now: Timestamp) -> Option<String> {
        self.drill_blocker(now)
    }
    pub fn approver(&self, leader: &Principal, plan: &str, now: Timestamp) -> Result<Option<Principal>, String> {
        self.drill_approver(leader, plan, now)
    }
    pub fn freezes(&self, stage: Stage) -> bool {
        self.is_blocked_by_freeze(stage)
    }
    pub fn shown_stage(&self, stage: Stage) -> Stage {
        self.stage_for_clients(stage)
    }
    pub fn shown<'a>(&self, case: &'a Inspection) -> Cow<'a, Inspection> {
        self.inspection_for_clients(case)
    }
    pub fn release_gate(&self, case: &Inspection) -> Vec<Blocker> {
        self.release_blockers(case)
    }
    pub fn duties(&self) -> impl Iterator<Item = (&Principal, &Duty)> {
        self.analysts_on_duty()
    }
    pub fn copies(&self) -> usize {
        self.replication_factor()
    }
    pub fn stopped_by(&self, cause: &Cause) -> impl Iterator<Item = &Arc<Inspection>> {
        self.inspections_stopped_by(cause)
    }
    pub fn second_look_due(&self, case: &Inspection, policy: &Policy, verdict: &Verdict) -> Option<RescanPolicy> {
        self.required_rescan(case, policy, verdict)
    }
    pub fn gave_up_second_look(&self, case: &Inspection, now: Timestamp) -> bool {
        self.should_abandon_rescan(case, now)
    }
    pub fn swept(&self, fate: Fate) -> EntryNo {
        self.deletion_cursor(fate)
    }
    pub fn awaits_assessment(&self, case: &Inspection) -> bool {
        self.awaits_canary_assessment(case)
    }
    pub fn unmet_checkpoints(&self, policy: &Digest, by: Option<&Principal>, now: Timestamp) -> Vec<UnmetCriterion> {
        self.unmet_promotion_criteria(policy, by, now)
    }
    pub fn carries_nothing(&self, node: NodeId) -> bool {
        self.is_excluded_from_placement(node)
    }
    pub fn gives_away(&self, node: NodeId) -> bool {
        self.should_hand_over_actors(node)
    }
    pub fn node_of(&self, incarnation: Incarnation) -> Option<(NodeId, &Enrolment)> {
        self.node_by_incarnation(incarnation)
    }
    pub fn takes_repeat_pass(&self, case: &Inspection) -> bool {
        self.accepts_repeat_pass(case)
    }
    pub fn known_scanner(&self, id: &DeviceId) -> Result<&Scanner, Refusal> {
        self.require_scanner(id)
    }
    pub fn sharing_scan(&self, id: Digest, no: InspectionNo) -> Option<&Arc<Inspection>> {
        self.other_inspection_in_scan(id, no)
    }
    pub fn misattached(&self, id: Digest, named: &[EquipmentId]) -> Vec<(InspectionNo, EquipmentId)> {
        self.misattached_visits(id, named)
    }
    pub fn former(&self) -> Option<ClusterId> {
        self.former_cluster()
    }
    pub fn detached(&self) -> Self {
        self.clone_for_restore()
    }
    pub fn number(&self) -> CommandNo {
        self.last_command_no()
    }
    pub fn fenced(&self) -> u64 {
        self.fenced_command_count()
    }
    pub fn policy_of(&self, digest: &Digest) -> Option<&Arc<Policy>> {
        self.policy_by_digest(digest)
    }
    pub fn charts(&self) -> &Charts {
        self.drift_charts()
    }
    pub fn answered_count(&self) -> (usize, usize) {
        self.response_and_tombstone_counts()
    }
    pub fn personal(&self, no: InspectionNo) -> &[Party] {
        self.legacy_parties(no)
    }
    pub fn lane_switched(&self, id: LaneId) -> Option<EntryNo> {
        self.lane_switch_entry(id)
    }
    pub fn selection_days(&self) -> [DailyCounts; 2] {
        self.daily_selection_stats()
    }
    pub fn holds(&self, rule: Rule) -> bool {
        self.is_rule_active(rule)
    }
    pub fn behind(&self, version: Version, others: impl IntoIterator<Item = NodeId>) -> Vec<UpgradeBlocker> {
        self.upgrade_blockers(version, others)
    }
    pub fn admits(&self, command: &CommandBody) -> Result<(), Refusal> {
        self.check_command_supported(command)
    }
    pub fn admits_version(&self, version: Version) -> Result<(), Refusal> {
        self.check_version_active(version)
    }
    pub fn stops(&self) -> impl Iterator<Item = &AgencyHoldRecord> {
        self.agency_holds()
    }
    pub fn known_webhook(&self, name: &WebhookName) -> Result<&Webhook, Refusal> {
        self.require_webhook(name)
    }
}

#[doc(hidden)]
impl Replay {
    pub fn follow(&mut self, leaf: DrawVerifiedLeaf, hash: Digest) -> Result<(), String> {
        self.verify_and_apply(leaf, hash)
    }
}

#[doc(hidden)]
impl CaseReplay {
    pub fn follow(&mut self, entry: EntryNo, leaf: DrawVerifiedLeaf) -> Result<(), String> {
        self.verify_and_apply(entry, leaf)
    }
}

#[doc(hidden)]
impl PartyRole {
    pub fn of_routine_text(role: Option<Self>, value: &str) -> Option<Self> {
        Self::for_routine_text(role, value)
    }
}

#[doc(hidden)]
impl Scanner {
    pub fn is_quiet(&self, now: Timestamp) -> bool {
        self.is_inactive(now)
    }
    pub fn volume(&self, from: Timestamp, until: Timestamp) -> u64 {
        self.scan_count(from, until)
    }
}
