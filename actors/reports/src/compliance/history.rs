//! Collects the compliance report's data in one pass over the log's administrative events and one over the period's
//! inspections.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::event::{Event, Leaf};
use portcullis_domain::evidence::Modality;
use portcullis_domain::id::{Digest, EntryNo, SourceId, Timestamp};
use portcullis_domain::policy::{Policy, Tier};
use portcullis_domain::rollout::{Evaluation, Percent};

use super::table::{actor_name, attribution, short_digest};
use crate::facts::Facts;
use crate::period::Period;
use crate::source::{Error, Source};
use crate::stats::Rate;

/// Maximum length of the change and incident lists. Older items are dropped from the list but still counted.
pub(super) const LISTED_MAX: usize = 500;

#[derive(Default)]
pub(super) struct History {
    /// In the order of submission.
    pub(super) policies: Vec<PolicyRecord>,
    /// Each model's digest and size, and who added it.
    pub(super) models: Vec<(Digest, u64, String)>,
    /// `(activation time, index into policies)`, in chronological order.
    pub(super) activations: Vec<(Timestamp, usize)>,
    pub(super) changes: EventList,
    pub(super) incidents: EventList,
    /// Number of announcements per sending system.
    pub(super) sources: BTreeMap<SourceId, u64>,
    /// Per modality, the number of inspections whose automatic assessment used it.
    pub(super) sensors: BTreeMap<Modality, u64>,
    pub(super) drills: BTreeMap<&'static str, u64>,
    pub(super) rulings: u64,
    pub(super) erased_records: u64,
    pub(super) readings_deleted: u64,
    pub(super) readings_archived: u64,
}

pub(super) struct PolicyRecord {
    pub(super) digest: Digest,
    pub(super) policy: Arc<Policy>,
    pub(super) submitted_by: String,
    /// The latest evaluation and who submitted it.
    pub(super) evaluation: Option<(Evaluation, String)>,
    pub(super) fairness: Option<String>,
    pub(super) approvals: Vec<String>,
    pub(super) rollout_events: Vec<String>,
    pub(super) activations: Vec<String>,
    /// Incident counts by kind while this policy was active or running as a canary.
    pub(super) incidents: BTreeMap<&'static str, u64>,
    /// Number of containers announced in the period while this policy was active. `hold_rate` and `hit_rate` cover the
    /// same containers.
    pub(super) announced: u64,
    pub(super) hold_rate: Rate,
    pub(super) hit_rate: Rate,
}

#[derive(Default)]
pub(super) struct EventList {
    pub(super) latest: VecDeque<ListedEvent>,
    pub(super) counts: BTreeMap<&'static str, u64>,
}

pub(super) struct ListedEvent {
    pub(super) entry: EntryNo,
    pub(super) at: Timestamp,
    pub(super) kind: &'static str,
    pub(super) description: String,
    pub(super) by: String,
    /// The reason for a change, or the acknowledgement of an incident.
    pub(super) remark: String,
    /// The alarm that an incident raised. Reset to `None` when the alarm is acknowledged.
    alarm: Option<AlarmKey>,
}

impl EventList {
    fn push(&mut self, event: ListedEvent) {
        *self.counts.entry(event.kind).or_default() += 1;
        if self.latest.len() == LISTED_MAX {
            self.latest.pop_front();
        }
        self.latest.push_back(event);
    }

    pub(super) fn total(&self) -> u64 {
        self.counts.values().sum()
    }
}

impl History {
    pub(super) fn read(source: &dyn Source, period: Period) -> Result<Self, Error> {
        let mut history = Self::default();
        source.events(period.until, &mut |entry, leaf| {
            history.record_policy_event(entry, leaf);
            history.record_incident(entry, leaf, period);
            if period.contains(leaf.at) {
                history.record_change(entry, leaf);
            }
        })?;
        source.inspections(period, &mut |facts| history.count_inspection(facts))?;
        Ok(history)
    }

    /// Returns the time of the first policy activation, or zero if there was none by the end of the period.
    pub(super) fn bootstrapped_at(&self) -> Timestamp {
        self.activations.first().map_or(Timestamp::ZERO, |(at, _)| *at)
    }

    /// Returns the policy that was active at the end of the period.
    pub(super) fn active_policy(&self) -> Option<&PolicyRecord> {
        self.activations.last().map(|(_, index)| &self.policies[*index])
    }

    fn policy_index(&self, digest: &Digest) -> Option<usize> {
        self.policies.iter().position(|record| record.digest == *digest)
    }

    /// Returns the policy's name, if known, and its abbreviated digest.
    fn policy_label(&self, digest: &Digest) -> String {
        self.policy_index(digest)
            .map_or_else(|| short_digest(digest), |index| self.policies[index].label())
    }

    fn record_policy_event(&mut self, entry: EntryNo, leaf: &Leaf) {
        let attribution_with = |reason: &str| attribution(&leaf.actor, leaf.at, entry, reason);
        let digest = match &leaf.event {
            Event::ModelAdded { model, size } => return self.models.push((*model, *size, attribution_with(""))),
            Event::Founded { policy, .. }
            | Event::PolicyAdded { policy }
            | Event::PolicyAdopted { policy, .. }
            | Event::PolicyProposed { policy, .. } => {
                let digest = policy.digest();
                if self.policy_index(&digest).is_none() {
                    self.policies
                        .push(PolicyRecord::new(digest, policy, attribution_with("")));
                }
                digest
            }
            Event::PolicyActivated { policy }
            | Event::PolicyApproved { policy, .. }
            | Event::RolloutStarted { policy, .. }
            | Event::RolloutStopped { policy, .. }
            | Event::CanaryRolledBack { policy, .. }
            | Event::FairnessChecked { policy, .. } => *policy,
            _ => return,
        };
        let Some(index) = self.policy_index(&digest) else {
            return;
        };
        let record = &mut self.policies[index];
        let mut activate = |reason: &str| {
            record.activations.push(attribution_with(reason));
            self.activations.push((leaf.at, index));
        };
        match &leaf.event {
            Event::Founded { .. } | Event::PolicyActivated { .. } => activate(""),
            Event::PolicyAdopted { reason, .. } => activate(reason),
            Event::PolicyProposed {
                evaluation: Some(evaluation),
                ..
            } => record.evaluation = Some((*evaluation, attribution_with(""))),
            Event::PolicyApproved { reason, .. } => record.approvals.push(attribution_with(reason)),
            Event::RolloutStarted { canary, reason, .. } => {
                let share = canary.as_ref().map(|canary| Percent(canary.share_ppm));
                let run = share.map_or_else(|| "shadow run".to_owned(), |share| format!("canary on {share}"));
                record
                    .rollout_events
                    .push(format!("{run} started by {}", attribution_with(reason)));
            }
            Event::RolloutStopped { reason, .. } => record
                .rollout_events
                .push(format!("stopped by {}", attribution_with(reason))),
            Event::CanaryRolledBack { .. } => record
                .rollout_events
                .push(format!("rolled back by {}", attribution_with(""))),
            Event::FairnessChecked { check, .. } => {
                let (groups, containers) = (check.disparities, check.containers);
                let result = format!("{groups} disparities in {containers} containers");
                record.fairness = Some(attribution_with(&result));
            }
            _ => {}
        }
    }

    fn record_incident(&mut self, entry: EntryNo, leaf: &Leaf, period: Period) {
        let mut policy = self.activations.last().map(|(_, index)| *index);
        let alarm_incident = |alarm: AlarmKey, description: String| (alarm.kind(), description, Some(alarm));
        let (kind, description, alarm) = match &leaf.event {
            Event::AlarmRaised { alarm, detail } => alarm_incident(alarm.clone(), format!("{alarm}: {detail}")),
            Event::DriftAlarmed { alarm } => alarm_incident(
                AlarmKey::Drift(alarm.chart.clone()),
                format!("{} {} after {} containers", alarm.chart, alarm.trend, alarm.after),
            ),
            Event::LeftUnreleased { equipment, .. } => alarm_incident(
                AlarmKey::Exit(equipment.clone()),
                format!("{equipment} left without a release"),
            ),
            // A ruling that needs two officers was made by one alone: `first` would name the other officer.
            Event::Ruled {
                equipment, first: None, ..
            } => alarm_incident(
                AlarmKey::Alone(equipment.clone()),
                format!(
                    "{} decided {equipment} without the second officer",
                    actor_name(&leaf.actor)
                ),
            ),
            Event::NodeDown { node, .. } => alarm_incident(AlarmKey::Node(*node), format!("{node} went down")),
            Event::CanaryRolledBack {
                policy: canary,
                held,
                containers,
                ..
            } => {
                policy = self.policy_index(canary);
                alarm_incident(
                    AlarmKey::Rollout(portcullis_domain::alarm::RolloutAlarm::Canary),
                    format!(
                        "the canary {} held {held} of {containers} containers",
                        self.policy_label(canary)
                    ),
                )
            }
            Event::Restored { former, size, .. } => {
                let description = format!("restored from a backup of cluster {former} with {size} entries");
                ("restore", description, None)
            }
            Event::AlarmAcknowledged { alarm, reason } => return self.acknowledge(alarm, entry, leaf, reason),
            // Resetting a drift control chart acknowledges its alarm.
            Event::ChartReset { chart, reason, .. } => {
                return self.acknowledge(&AlarmKey::Drift(chart.clone()), entry, leaf, reason);
            }
            _ => return,
        };
        if let Some(index) = policy {
            *self.policies[index].incidents.entry(kind).or_default() += 1;
        }
        if period.contains(leaf.at) {
            self.incidents.push(ListedEvent {
                alarm,
                ..ListedEvent::new(entry, leaf, kind, description, "")
            });
        }
    }

    /// Marks every unacknowledged occurrence of `alarm` as acknowledged.
    fn acknowledge(&mut self, alarm: &AlarmKey, entry: EntryNo, leaf: &Leaf, reason: &str) {
        for incident in &mut self.incidents.latest {
            if incident.alarm.take_if(|key| key == alarm).is_some() {
                incident.remark = attribution(&leaf.actor, leaf.at, entry, reason);
            }
        }
    }

    fn record_change(&mut self, entry: EntryNo, leaf: &Leaf) {
        let (description, reason): (String, &str) = match &leaf.event {
            Event::Founded { cluster, .. } => (format!("cluster {cluster}"), ""),
            Event::VersionActivated { version } => (format!("cluster version {version}"), ""),
            Event::PolicyActivated { policy } => (self.policy_label(policy), ""),
            Event::PolicyAdopted { policy, reason } => (self.policy_label(&policy.digest()), reason),
            Event::ModelAdded { model, .. } => (short_digest(model), ""),
            Event::RolloutStarted { policy, reason, .. } => (self.policy_label(policy), reason),
            Event::RolloutRequirementsSet { reason, .. } => ("requirements for new policies".to_owned(), reason),
            Event::LaneDefined { spec } => (spec.id.to_string(), ""),
            Event::LaneRemoved { lane } => (lane.to_string(), ""),
            Event::ScannerInstalled { spec, lane, .. } => (format!("{lane}: {}", spec.id), ""),
            Event::LaneModeSet {
                lane,
                observe_only,
                reason,
            } => {
                let mode = if *observe_only { "observe-only" } else { "enforcing" };
                (format!("{lane}: {mode}"), reason)
            }
            Event::RuleAdded { rule, spec } => (format!("{rule}: {}", spec.name), ""),
            Event::RuleRetired { rule, reason } => (rule.to_string(), reason),
            Event::ListRemoved { name, reason } => (name.to_string(), reason),
            Event::CauseWithdrawn { cause, reason, .. } => (cause.to_string(), reason),
            Event::StandingPermitSet {
                from,
                to,
                within_ms,
                reason,
            } => {
                let state = if within_ms.is_some() { "issued" } else { "cancelled" };
                (format!("{from} to {to}: {state}"), reason)
            }
            Event::RoleGranted { grant, reason } | Event::RoleRevoked { grant, reason } => (grant.to_string(), reason),
            Event::RetentionSet { reason, .. } => ("retention of raw readings".to_owned(), reason),
            Event::PrivacyRetentionSet { reason, .. } => ("retention of personal data".to_owned(), reason),
            Event::CopiesSet { copies, reason } => (format!("{copies} copies of raw readings"), reason),
            Event::DrawKeySet { .. } => ("key of the random draw".to_owned(), ""),
            Event::LogKeyRetired { reason, .. } => ("signing key of the log".to_owned(), reason),
            other => return self.count_routine_event(other),
        };
        self.changes
            .push(ListedEvent::new(entry, leaf, leaf.event.kind(), description, reason));
    }

    fn count_routine_event(&mut self, event: &Event) {
        match event {
            Event::DrillEnded { verdict, .. } => *self.drills.entry(verdict.as_str()).or_default() += 1,
            Event::PersonalDataErased { records, .. } => {
                let distinct = std::collections::BTreeSet::from_iter(records.iter().map(|(_, record)| record));
                self.erased_records += distinct.len() as u64;
            }
            Event::ReadingsDeleted {
                inspections, archived, ..
            } => match archived {
                true => self.readings_archived += inspections.len() as u64,
                false => self.readings_deleted += inspections.len() as u64,
            },
            _ => {}
        }
    }

    fn count_inspection(&mut self, facts: &Facts) {
        *self.sources.entry(facts.source.clone()).or_default() += 1;
        for sensor in std::collections::BTreeSet::from_iter(facts.sensors.iter().map(|(sensor, _)| *sensor)) {
            *self.sensors.entry(sensor).or_default() += 1;
        }
        self.rulings += facts.rulings.len() as u64;
        let first_later_activation = self
            .activations
            .partition_point(|(from, _)| *from <= facts.announced_at);
        let Some((_, index)) = self.activations[..first_later_activation].last() else {
            return;
        };
        let record = &mut self.policies[*index];
        record.announced += 1;
        if let Some(tier) = facts.tier {
            record.hold_rate.add(tier != Tier::Release);
        }
        if let Some(examination) = &facts.examination {
            record.hit_rate.add(!examination.families.is_empty());
        }
    }
}

impl PolicyRecord {
    fn new(digest: Digest, policy: &Arc<Policy>, submitted_by: String) -> Self {
        Self {
            digest,
            policy: Arc::clone(policy),
            submitted_by,
            evaluation: None,
            fairness: None,
            approvals: Vec::new(),
            rollout_events: Vec::new(),
            activations: Vec::new(),
            incidents: BTreeMap::new(),
            announced: 0,
            hold_rate: Rate::default(),
            hit_rate: Rate::default(),
        }
    }

    pub(super) fn label(&self) -> String {
        format!("{} ({})", self.policy.name, short_digest(&self.digest))
    }

    /// Returns the digests of the models that the policy references.
    pub(super) fn models(&self) -> impl Iterator<Item = Digest> {
        let manifest_models = self.policy.manifest_models.iter().map(|entry| entry.model);
        manifest_models.chain(self.policy.image_model)
    }
}

impl ListedEvent {
    fn new(entry: EntryNo, leaf: &Leaf, kind: &'static str, description: String, remark: &str) -> Self {
        Self {
            entry,
            at: leaf.at,
            kind,
            description,
            by: actor_name(&leaf.actor),
            remark: remark.to_owned(),
            alarm: None,
        }
    }
}
