//! Collects the compliance report's data in one pass over the log's administrative events and one over the period's
//! inspections.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::detail;
use portcullis_domain::detail::Detail;
use portcullis_domain::event::{Event, Leaf};
use portcullis_domain::evidence::Modality;
use portcullis_domain::id::{Digest, EntryNo, LaneId, SourceId, Timestamp};
use portcullis_domain::policy::{Policy, Tier};
use portcullis_domain::rollout::Evaluation;

use super::table::{actor_name, attribution, lane_mode, percent, short_digest};
use crate::facts::Facts;
use crate::period::Period;
use crate::source::{Error, Source};
use crate::stats::Rate;
use crate::texts::{keyword, verbatim};

/// Maximum length of the change and incident lists. Older items are dropped from the list but still counted.
pub(super) const LISTED_MAX: usize = 500;

#[derive(Default)]
pub(super) struct History {
    /// In the order of submission.
    pub(super) policies: Vec<PolicyRecord>,
    /// Each model's digest and size, and who added it.
    pub(super) models: Vec<(Digest, u64, Detail)>,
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
    pub(super) submitted_by: Detail,
    /// The latest evaluation and who submitted it.
    pub(super) evaluation: Option<(Evaluation, Detail)>,
    pub(super) fairness: Option<Detail>,
    pub(super) approvals: Vec<Detail>,
    pub(super) rollout_events: Vec<Detail>,
    pub(super) activations: Vec<Detail>,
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
    pub(super) description: Detail,
    pub(super) by: Detail,
    /// The reason for a change, or the acknowledgement of an incident.
    pub(super) remark: Detail,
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
                let share = canary.as_ref().map(|canary| percent(canary.share_ppm));
                let by = attribution_with(reason);
                record.rollout_events.push(match share {
                    Some(share) => detail!("report-canary-started", share, by),
                    None => detail!("report-shadow-run-started", by),
                });
            }
            Event::RolloutStopped { reason, .. } => record
                .rollout_events
                .push(detail!("report-rollout-stopped", by = attribution_with(reason))),
            Event::CanaryRolledBack { .. } => record
                .rollout_events
                .push(detail!("report-rollout-rolled-back", by = attribution_with(""))),
            Event::FairnessChecked { check, .. } => {
                let (by, disparities, containers) = (attribution_with(""), check.disparities, check.containers);
                record.fairness = Some(detail!("report-fairness-check-result", by, disparities, containers));
            }
            _ => {}
        }
    }

    fn record_incident(&mut self, entry: EntryNo, leaf: &Leaf, period: Period) {
        let mut policy = self.activations.last().map(|(_, index)| *index);
        let alarm_incident = |alarm: AlarmKey, description: Detail| (alarm.kind(), description, Some(alarm));
        let (kind, description, alarm) = match &leaf.event {
            Event::AlarmRaised { alarm, detail, facts } => {
                let value = Detail::from_fields(detail, facts.as_ref());
                alarm_incident(alarm.clone(), detail!("report-labelled", label = alarm, value))
            }
            Event::DriftAlarmed { alarm } => alarm_incident(
                AlarmKey::Drift(alarm.chart.clone()),
                detail!(
                    "report-incident-drift",
                    chart = alarm.chart,
                    trend = keyword(alarm.trend),
                    containers = alarm.after
                ),
            ),
            Event::LeftUnreleased { equipment, .. } => alarm_incident(
                AlarmKey::Exit(equipment.clone()),
                detail!("report-incident-exit", container = equipment),
            ),
            // A ruling that needs two officers was made by one alone: `first` would name the other officer.
            Event::Ruled {
                equipment, first: None, ..
            } => alarm_incident(
                AlarmKey::Alone(equipment.clone()),
                detail!(
                    "report-incident-decided-alone",
                    officer = actor_name(&leaf.actor),
                    container = equipment
                ),
            ),
            Event::NodeDown { node, .. } => {
                alarm_incident(AlarmKey::Node(*node), detail!("report-incident-node-down", node))
            }
            Event::CanaryRolledBack {
                policy: canary,
                held,
                containers,
                ..
            } => {
                policy = self.policy_index(canary);
                alarm_incident(
                    AlarmKey::Rollout(portcullis_domain::alarm::RolloutAlarm::Canary),
                    detail!(
                        "report-incident-canary",
                        policy = self.policy_label(canary),
                        held,
                        containers
                    ),
                )
            }
            Event::Restored { former, size, .. } => {
                let description = detail!("report-incident-restore", cluster = former, entries = size);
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
        let lane_id = |lane: &LaneId| detail!("report-lane-id", lane = lane.0);
        let (description, reason): (Detail, &str) = match &leaf.event {
            Event::Founded { cluster, .. } => (detail!("report-change-cluster", cluster), ""),
            Event::VersionActivated { version } => (detail!("report-change-version", version), ""),
            Event::PolicyActivated { policy } => (verbatim(self.policy_label(policy)), ""),
            Event::PolicyAdopted { policy, reason } => (verbatim(self.policy_label(&policy.digest())), reason),
            Event::ModelAdded { model, .. } => (verbatim(short_digest(model)), ""),
            Event::RolloutStarted { policy, reason, .. } => (verbatim(self.policy_label(policy)), reason),
            Event::RolloutRequirementsSet { reason, .. } => {
                (detail!("report-value-requirements-for-new-policies"), reason)
            }
            Event::LaneDefined { spec } => (lane_id(&spec.id), ""),
            Event::LaneRemoved { lane } => (lane_id(lane), ""),
            Event::ScannerInstalled { spec, lane, .. } => {
                (detail!("report-labelled", label = lane_id(lane), value = spec.id), "")
            }
            Event::LaneModeSet {
                lane,
                observe_only,
                reason,
            } => {
                let value = lane_mode(*observe_only);
                (detail!("report-labelled", label = lane_id(lane), value), reason)
            }
            Event::DeviceDutyChanged {
                device, change, reason, ..
            } => (verbatim(format!("{device}: {}", change.as_str())), reason),
            Event::RuleAdded { rule, spec } => (detail!("report-labelled", label = rule, value = spec.name), ""),
            Event::RuleRetired { rule, reason } => (verbatim(rule), reason),
            Event::ListRemoved { name, reason } => (verbatim(name), reason),
            Event::CauseWithdrawn { cause, reason, .. } => (verbatim(cause), reason),
            Event::StandingPermitSet {
                from,
                to,
                within_ms,
                reason,
            } => match within_ms {
                Some(_) => (detail!("report-change-permit-issued", from, to), reason),
                None => (detail!("report-change-permit-cancelled", from, to), reason),
            },
            Event::RoleGranted { grant, reason } | Event::RoleRevoked { grant, reason } => (verbatim(grant), reason),
            Event::RetentionSet { reason, .. } => (detail!("report-value-retention-of-raw-readings"), reason),
            Event::PrivacyRetentionSet { reason, .. } => (detail!("report-value-retention-of-personal-data"), reason),
            Event::CopiesSet { copies, reason } => (detail!("report-change-copies", copies), reason),
            Event::DrawKeySet { .. } => (detail!("report-value-key-of-the-random-draw"), ""),
            Event::LogKeyRetired { reason, .. } => (detail!("report-value-signing-key-of-the-log"), reason),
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
        self.rulings += facts.rulings.len() as u64;
        if facts.placeholder {
            return;
        }
        *self.sources.entry(facts.source.clone()).or_default() += 1;
        for sensor in std::collections::BTreeSet::from_iter(facts.sensors.iter().map(|(sensor, _)| *sensor)) {
            *self.sensors.entry(sensor).or_default() += 1;
        }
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
    fn new(digest: Digest, policy: &Arc<Policy>, submitted_by: Detail) -> Self {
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
    fn new(entry: EntryNo, leaf: &Leaf, kind: &'static str, description: Detail, remark: &str) -> Self {
        Self {
            entry,
            at: leaf.at,
            kind,
            description,
            by: actor_name(&leaf.actor),
            remark: verbatim(remark),
            alarm: None,
        }
    }
}
