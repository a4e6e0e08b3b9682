//! Stores policies and their models, and validates and records policy activations.
//!
//! An inspection is assessed under the policy that is active when its conclusion is applied, unless it is assigned to a
//! canary policy, which is on trial with part of the traffic. A conclusion proposed under another policy is refused,
//! and the engine reassesses the inspection.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use portcullis_domain::codec::canonical;
use portcullis_domain::detail::{Detail, Value};
use portcullis_domain::event::{Actor, Event};
use portcullis_domain::evidence::Modality;
use portcullis_domain::id::{Digest, EntryNo, Principal, TerminalId, Timestamp};
use portcullis_domain::manifest::TEXT_MAX;
use portcullis_domain::model::{MODELS_MAX, Model};
use portcullis_domain::outcome::{Answer, Outcome, Refusal, RefusalReason};
use portcullis_domain::policy::{InvalidPolicy, Policy, Scope};
use portcullis_domain::transitions::LogPosition;

use super::{Decision, Ledger};

/// When and by whom a setting, such as a policy or cluster version, was last activated.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Activation {
    /// The log entry of the activation.
    pub entry: EntryNo,
    /// Log time.
    pub at: Timestamp,
    /// The actor responsible. At bootstrap, this is the cluster itself.
    pub by: Actor,
    /// A human-readable reason. Empty if none was given.
    pub reason: String,
}

canonical!(struct Activation { entry, at, by, reason });

impl Activation {
    pub(super) fn at(position: LogPosition, by: Actor, reason: String) -> Self {
        Self {
            entry: position.entry,
            at: position.at,
            by,
            reason,
        }
    }
}

impl Ledger {
    /// Returns the policy's latest activation, or `None` if it was never active.
    pub fn activation(&self, policy: &Digest) -> Option<&Activation> {
        self.policies.activations().get(policy)
    }

    pub(super) fn add_model(&self, model: &Model) -> Result<Decision, Refusal> {
        let digest = model.digest();
        if self.policies.models().contains_key(&digest) {
            return Decision::no_change(Answer::Done);
        }
        if self.policies.models().len() >= MODELS_MAX {
            return Err(Refusal::typed(
                RefusalReason::TooMany,
                "model",
                detail!("models-limit", max = MODELS_MAX),
            ));
        }
        Decision::event(Event::ModelAdded {
            model: digest,
            size: model.bytes().len() as u64,
        })
    }

    /// Stores the bytes of an accepted model. They are not in the log, so a replayed ledger does not have them.
    pub(super) fn store_model(&mut self, model: Option<Model>, outcome: &Outcome) {
        if let (Some(model), Outcome::Applied(_)) = (model, outcome) {
            self.policies.add_model(model.digest(), model);
        }
    }

    /// Checks that every model that the policy refers to has been added.
    pub(super) fn check_models(&self, policy: &Policy) -> Result<(), Refusal> {
        let manifest_models = policy.manifest_models.iter();
        let manifest_models = manifest_models.map(|entry| (format!("manifest_models.{}", entry.family), entry.model));
        let image_model = policy.image_model.map(|model| ("image_model".to_owned(), model));
        let mut referenced = manifest_models.chain(image_model);
        match referenced.find(|(_, model)| !self.policies.models().contains_key(model)) {
            None => Ok(()),
            Some((field, model)) => Err(Refusal::typed(
                RefusalReason::UnknownModel,
                format!("policy.{field}"),
                detail!("policy-model-unknown", model),
            )),
        }
    }

    pub(super) fn adopt_policy(
        &self,
        by: &Principal,
        policy: Arc<Policy>,
        reason: String,
    ) -> Result<Decision, Refusal> {
        policy.check().map_err(invalid_policy_refusal)?;
        if reason.len() > TEXT_MAX {
            return Err(Refusal::typed(
                RefusalReason::InvalidArgument,
                "reason",
                detail!("policy-reason-too-long", bytes = reason.len(), max_bytes = TEXT_MAX),
            ));
        }
        if self.policies.active() == Some(policy.digest()) {
            return Decision::no_change(Answer::Done);
        }
        self.check_lanes_support(&policy)?;
        self.check_models(&policy)?;
        self.check_review_rules(&policy)?;
        self.check_promotion_criteria(by, &policy)?;
        Decision::event(Event::PolicyAdopted { policy, reason })
    }

    /// Refuses a policy that requires sensors which a terminal's scheduled lanes lack, because that terminal's
    /// containers would wait for ever. A scheduled lane is one to which the scheduler assigns containers.
    pub(super) fn check_lanes_support(&self, policy: &Policy) -> Result<(), Refusal> {
        let always_required = policy
            .required
            .iter()
            .filter(|entry| !matches!(entry.scope, Scope::Commodity(_)));
        let always_required: BTreeSet<Modality> =
            always_required.map(|entry| policy.sensor_for(entry.modality)).collect();
        // Passive sensors, such as a radiation portal, measure every container whether or not it is selected.
        if policy.selection.as_ref().is_some_and(|entry| !entry.passive.is_empty()) {
            self.check_sensors(policy, &[], "policy.selection.passive")?;
        }
        for (terminal, lane_sensors) in self.sensor_sets_by_terminal() {
            let can_measure = |wanted: &BTreeSet<Modality>| self.can_measure_all(&lane_sensors, wanted);
            let refuse_missing = |field: String, missing: Detail| {
                let detail = detail!("policy-lane-missing", terminal, missing);
                Err(Refusal::typed(RefusalReason::LaneUnable, field, detail))
            };
            for (index, entry) in policy.required.iter().enumerate() {
                let sensor = policy.sensor_for(entry.modality);
                if !can_measure(&BTreeSet::from([sensor])) {
                    return refuse_missing(format!("policy.required[{index}]"), detail!("policy-sensor", sensor));
                }
            }
            if !can_measure(&always_required) {
                return refuse_missing(
                    "policy.required".to_owned(),
                    detail!("policy-sensors-all", sensors = modality_names(&always_required)),
                );
            }
            for (index, entry) in policy.required.iter().enumerate() {
                let mut combined = always_required.clone();
                if combined.insert(policy.sensor_for(entry.modality)) && !can_measure(&combined) {
                    return refuse_missing(
                        format!("policy.required[{index}]"),
                        detail!(
                            "policy-sensors-together",
                            sensor = entry.modality,
                            sensors = modality_names(&always_required)
                        ),
                    );
                }
            }
        }
        Ok(())
    }

    /// Checks that every terminal's scheduled lanes have the `additional` sensors, as well as those that every scan
    /// needs.
    pub(super) fn check_sensors(&self, policy: &Policy, additional: &[Modality], field: &str) -> Result<(), Refusal> {
        let required = policy
            .required
            .iter()
            .filter(|entry| !matches!(entry.scope, Scope::Commodity(_)));
        let passive = policy.selection.iter().flat_map(|entry| &entry.passive);
        let wanted: BTreeSet<Modality> = required
            .map(|entry| &entry.modality)
            .chain(passive)
            .chain(additional)
            .map(|modality| policy.sensor_for(*modality))
            .collect();
        let mut lane_sensors = self.sensor_sets_by_terminal();
        // For a terminal without scheduled lanes, check the lanes that trucks use without an assignment instead.
        let scheduled: BTreeSet<&TerminalId> = lane_sensors.keys().copied().collect();
        for lane in self
            .lanes
            .values()
            .filter(|lane| !scheduled.contains(&lane.spec.terminal) && !self.has_only_scanners(lane))
        {
            lane_sensors
                .entry(&lane.spec.terminal)
                .or_default()
                .insert(self.sensors_of(lane).into_iter().collect());
        }
        match lane_sensors
            .into_iter()
            .find(|(_, lanes)| !self.can_measure_all(lanes, &wanted))
        {
            None => Ok(()),
            Some((terminal, _)) => Err(Refusal::typed(
                RefusalReason::LaneUnable,
                field,
                detail!(
                    "policy-selection-lane-missing",
                    terminal,
                    sensors = modality_names(&wanted)
                ),
            )),
        }
    }

    /// Returns whether the lanes together have all `wanted` sensors.
    fn can_measure_all(&self, lanes: &BTreeSet<BTreeSet<Modality>>, wanted: &BTreeSet<Modality>) -> bool {
        if let Some(can_measure) = self.legacy_can_measure_all(lanes, wanted) {
            return can_measure;
        }
        wanted
            .iter()
            .all(|sensor| lanes.iter().any(|sensors| sensors.contains(sensor)))
    }

    /// Returns the distinct sensor sets of each terminal's scheduled lanes.
    fn sensor_sets_by_terminal(&self) -> BTreeMap<&TerminalId, BTreeSet<BTreeSet<Modality>>> {
        let mut by_terminal: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
        // Scanners that deliver their scans as files need not declare their sensors, so a terminal with only such
        // scanners does not constrain the policy.
        let scheduled = || self.lanes.values().filter(|lane| lane.spec.scheduled);
        let lanes_with_devices = scheduled().filter(|lane| !self.has_only_scanners(lane));
        let terminals = BTreeSet::from_iter(lanes_with_devices.map(|lane| &lane.spec.terminal));
        for lane in scheduled().filter(|lane| terminals.contains(&lane.spec.terminal)) {
            let sensors = self.sensors_of(lane).into_iter().collect();
            by_terminal.entry(&lane.spec.terminal).or_default().insert(sensors);
        }
        by_terminal
    }

    /// Activates a stored policy.
    pub(super) fn set_active_policy(&mut self, position: LogPosition, policy: Digest, by: Actor, reason: String) {
        self.alert_if_coverage_drops(position, policy, &by);
        self.apply_review_policy(position, policy, &by);
        self.policies.set_active(policy);
        // The drift charts were relative to the previous policy's baselines.
        self.drift_charts.reset_all();
        self.prune_drift_alarms();
        let activation = Activation::at(position, by, reason);
        self.end_rollout(policy, &activation);
        self.policies.record_activation(policy, activation);
    }
}

fn modality_names(modalities: &BTreeSet<Modality>) -> Value {
    Value::names(modalities.iter().map(Modality::name))
}

/// Converts a policy validation error to a refusal, prefixing the field with `policy.`.
pub(super) fn invalid_policy_refusal(error: InvalidPolicy) -> Refusal {
    Refusal::typed(
        RefusalReason::InvalidArgument,
        format!("policy.{}", error.field),
        Detail::from_fields(&error.why, error.facts.as_ref()),
    )
}
