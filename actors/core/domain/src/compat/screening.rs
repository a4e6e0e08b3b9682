//! Former method names of the types in `screening`.

use std::borrow::Cow;

use crate::base::finding::FindingCode;
use crate::base::id::{CommandNo, DeviceId, Digest, EntryNo, InspectionNo, ListName, Principal, Timestamp};
use crate::base::version::Version;
use crate::freight::equipment::EquipmentId;
use crate::freight::manifest::Manifest;
use crate::freight::manifest::packed::PackedManifest;
use crate::screening::air::{AirAssessment, CarbonDioxideResult};
use crate::screening::drift::{ActiveDriftAlarm, ChartKey, Charts, DriftAlarm, DriftObservation};
use crate::screening::fusion::{Contribution, FusionCase, FusionRule, Verdict};
use crate::screening::gate::Blocker;
use crate::screening::image_review::{ImageReview, Round};
use crate::screening::inspection::Inspection;
use crate::screening::policy::{DriftBaseline, Policy, SensorKind, Share, Tier, WeightBaseline};
use crate::screening::rescan::RescanPolicy;
use crate::screening::retention::{DeletionRule, Fate, Retention};
use crate::screening::rollout::{Canary, Comparison, Requirements, Tally};
use crate::screening::ruling::{Awaited, FourEyesRule, Reservation};
use crate::screening::scans::RecordedScan;
use crate::screening::search::Query;
use crate::screening::selection::draw::{Proof, PublicKey};
use crate::screening::selection::{
    Budget, BudgetCategory, Channel, Controls, DailyCounts, Draw, Selection, SelectionPolicy, Targeting,
};
use crate::screening::sharing::SharedList;
use crate::screening::targeting::Field;
use crate::sensing::evidence::{Evidence, Modality, ThreatFamily};
use crate::sensing::gas::GasReading;

#[doc(hidden)]
impl Inspection {
    pub fn air(&self, policy: &Policy, now: Timestamp) -> AirAssessment<'_> {
        self.assess_air(policy, now)
    }
    pub fn lacks_goods(&self) -> bool {
        self.lacks_goods_declaration()
    }
    pub fn judged(&self, policy: &Policy, evidence: &[u32], now: Timestamp, drifting: &[ChartKey]) -> Verdict {
        self.compute_legacy_verdict(policy, evidence, now, drifting)
    }
    pub fn judged_by(
        &self,
        rule: FusionRule,
        policy: &Policy,
        evidence: &[u32],
        now: Timestamp,
        drifting: &[ChartKey],
    ) -> Verdict {
        self.compute_verdict(rule, policy, evidence, now, drifting)
    }
    pub fn needs(&self, policy: &Policy) -> Vec<Modality> {
        self.required_modalities(policy)
    }
    pub fn as_case<'a>(
        &'a self,
        evidence: &'a [&'a Evidence],
        now: Timestamp,
        drifting: &'a [ChartKey],
    ) -> FusionCase<'a> {
        self.as_fusion_case(evidence, now, drifting)
    }
    pub fn is_simulated(&self) -> bool {
        self.is_exercise()
    }
    pub fn is_known_exercise(&self) -> bool {
        self.is_disclosed_exercise()
    }
    pub fn each_declaration(&self) -> &[PackedManifest] {
        self.individual_declarations()
    }
    pub fn facts(&self) -> CommandNo {
        self.facts_version()
    }
    pub fn reserved(&self, now: Timestamp) -> Option<&Reservation> {
        self.active_reservation(now)
    }
    pub fn decide_by(&self) -> Option<Timestamp> {
        self.ruling_deadline()
    }
    pub fn awaited(&self, now: Timestamp) -> Option<&Awaited> {
        self.pending_ruling(now)
    }
    pub fn as_judged_by(&self, policy: Digest) -> Cow<'_, Self> {
        self.with_evidence_for_policy(policy)
    }
    pub fn rests_on(&self, scan: &RecordedScan) -> bool {
        self.conclusion_uses_scan(scan)
    }
    pub fn sensors_lacking(&self, policy: &Policy) -> Vec<Modality> {
        self.missing_sensors(policy)
    }
    pub fn is_on_documents(&self) -> bool {
        self.is_decided_without_lane_or_officer()
    }
}

#[doc(hidden)]
impl CarbonDioxideResult {
    pub fn of(gases: &[GasReading], manifest: &Manifest) -> Self {
        Self::assess(gases, manifest)
    }
}

#[doc(hidden)]
impl Charts {
    pub fn observe_with(
        &mut self,
        baseline: &DriftBaseline,
        kinds: &[SensorKind],
        observation: &DriftObservation<'_>,
    ) -> Vec<DriftAlarm> {
        self.observe_with_sensor_kinds(baseline, kinds, observation)
    }
    pub fn stand(&mut self, alarm: DriftAlarm, entry: EntryNo, at: Timestamp) {
        self.activate_alarm(alarm, entry, at)
    }
    pub fn keep_devices(&mut self, keep: impl FnMut(&DeviceId) -> bool) {
        self.retain_devices(keep)
    }
    pub fn adrift(&self) -> Vec<ChartKey> {
        self.drifting()
    }
    pub fn standing(&self, key: &ChartKey) -> Option<&ActiveDriftAlarm> {
        self.active_alarm(key)
    }
}

#[doc(hidden)]
impl DriftBaseline {
    pub fn tier(&self, chart: &ChartKey) -> Tier {
        self.min_tier_for(chart)
    }
    pub fn weight(&self, modality: Modality) -> Option<&WeightBaseline> {
        self.weight_baseline(modality)
    }
}

#[doc(hidden)]
impl Share {
    pub fn counts(self, evidence: &[&Evidence], verdict: &Verdict) -> bool {
        self.includes(evidence, verdict)
    }
}

#[doc(hidden)]
impl Contribution {
    pub fn adds_to(&self, family: ThreatFamily) -> i32 {
        self.amount_for(family)
    }
}

#[doc(hidden)]
impl Verdict {
    pub fn unseen(&self) -> bool {
        self.lacks_required_evidence()
    }
    pub fn agrees_with(&self, other: &Self) -> bool {
        self.eq_ignoring_age(other)
    }
    pub fn without_outstanding(&self) -> Self {
        self.without_outstanding_controls()
    }
}

#[doc(hidden)]
impl Blocker {
    pub fn emergency_overrides(self) -> bool {
        self.is_overridable_in_emergency()
    }
}

#[doc(hidden)]
impl ImageReview {
    pub fn awaits(&self) -> Option<Round> {
        self.pending_round()
    }
}

#[doc(hidden)]
impl Policy {
    pub fn since(&self) -> Version {
        self.min_version()
    }
    pub fn permille(&self, modality: Modality) -> i32 {
        self.coefficient_permille(modality)
    }
    pub fn tier_of(&self, code: FindingCode) -> Option<Tier> {
        self.tier_for_finding(code)
    }
    pub fn in_order(self) -> Self {
        self.normalized()
    }
    pub fn first() -> Self {
        Self::initial()
    }
    pub fn accepts(&self, evidence: &Evidence) -> bool {
        self.accepts_evidence(evidence)
    }
    pub fn with_custom_of(self, other: &Self) -> Self {
        self.with_custom_settings_from(other)
    }
}

#[doc(hidden)]
impl FourEyesRule {
    pub const LETTING_GO: Self = Self::RELEASE_DESPITE_EXAM;
}

#[doc(hidden)]
impl RescanPolicy {
    pub fn is_among(&self, evidence: &[&Evidence]) -> bool {
        self.has_rescan_in(evidence)
    }
}

#[doc(hidden)]
impl Retention {
    pub fn by_age(&self, fate: Fate, now: Timestamp) -> Option<(DeletionRule, Timestamp)> {
        self.age_rule(fate, now)
    }
    pub fn by_space(&self, fate: Fate, now: Timestamp) -> Option<(DeletionRule, Timestamp)> {
        self.low_space_rule(fate, now)
    }
    pub fn is_short(&self, free: u64, total: u64) -> bool {
        self.is_low_on_space(free, total)
    }
    pub fn fault(&self) -> Option<(&'static str, String)> {
        self.invalid_field()
    }
}

#[doc(hidden)]
impl Canary {
    pub fn takes(&self, run: EntryNo, case: &Inspection) -> bool {
        self.selects(run, case)
    }
}

#[doc(hidden)]
impl Requirements {
    pub fn lowers(&self, before: &Self) -> bool {
        self.is_weaker_than(before)
    }
}

#[doc(hidden)]
impl Comparison {
    pub fn of(
        case: &Inspection,
        entry: EntryNo,
        at: Timestamp,
        policy: &Policy,
        active: &Verdict,
        candidate: Option<&Verdict>,
    ) -> Self {
        Self::from_verdicts(case, entry, at, policy, active, candidate)
    }
}

#[doc(hidden)]
impl Tally {
    pub fn disagreed(&self) -> u64 {
        self.disagreement_count()
    }
}

#[doc(hidden)]
impl Awaited {
    pub fn ends(&self) -> Timestamp {
        self.expires_at()
    }
    pub fn has(&self, officer: &Principal) -> bool {
        self.has_ruling_by(officer)
    }
}

#[doc(hidden)]
impl Query {
    pub const CONTAINER_MIN: usize = Self::MIN_CONTAINER_FRAGMENT_LEN;
}

#[doc(hidden)]
impl Controls {
    pub fn of(channel: Channel) -> Self {
        Self::for_channel(channel)
    }
}

#[doc(hidden)]
impl Selection {
    pub fn drawn(&self) -> Option<Channel> {
        self.drawn_channel()
    }
    pub fn basis(&self) -> Option<BudgetCategory> {
        self.budget_category()
    }
    pub fn unchecked(&self) -> impl Iterator<Item = &ListName> {
        self.unchecked_partners()
    }
}

#[doc(hidden)]
impl Budget {
    pub fn count(&mut self, policy: &SelectionPolicy, risk: i32, category: Option<BudgetCategory>) {
        self.record_container(policy, risk, category)
    }
}

#[doc(hidden)]
impl DailyCounts {
    pub fn of(at: Timestamp) -> Self {
        Self::for_day(at)
    }
    pub fn is_exceeded(&self) -> bool {
        self.is_over_budget()
    }
}

#[doc(hidden)]
impl Draw {
    pub fn verified(key: PublicKey, equipment: &EquipmentId, visit: InspectionNo, proof: Proof) -> Option<Self> {
        Self::from_proof(key, equipment, visit, proof)
    }
}

#[doc(hidden)]
impl Targeting {
    pub fn found(&self) -> Option<bool> {
        self.examination_has_finds()
    }
}

#[doc(hidden)]
impl SharedList {
    pub fn remaining(&self, now: Timestamp) -> u32 {
        self.remaining_quota(now)
    }
}

#[doc(hidden)]
impl Field {
    pub fn is_of_item(self) -> bool {
        self.is_item_field()
    }
}
