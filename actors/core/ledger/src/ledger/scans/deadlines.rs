//! Determines how long a conclusion waits for records from a lane's devices. Applies from cluster version 6.
//!
//! [`Ledger::is_evidence_overdue`] is used to validate commands, so it depends only on logged state.
//! [`Ledger::awaits_records`] also depends on heartbeats, so it is used only to delay the proposals of the fusion
//! shards, the actors that propose conclusions.

use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::evidence::Modality;
use portcullis_domain::id::{LaneId, Timestamp};
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::lane::Lane;
use portcullis_domain::policy::{Policy, Tier};
use portcullis_domain::scan::PassTiming;

use super::{Scanner, ScannerState, can_store_repeat_pass};
use crate::ledger::Ledger;

/// A required record is overdue this long after the previous record of its pass.
const RECORD_DEADLINE_MS: u64 = 5 * 60 * 1000;
/// Replaces [`RECORD_DEADLINE_MS`] while the scanner's gateway is working through a backlog of records.
const EXTENDED_DEADLINE_MS: u64 = 30 * 60 * 1000;
/// Delivery time allowed for a gateway that sends no heartbeats, in addition to the time offset and the matching window
/// in its scanner's [`PassTiming`].
const DEFAULT_DELIVERY_MS: u64 = 60_000;

/// A record that is older than the latest by more than this is of an earlier pass.
const SAME_PASS_MS: u64 = 2 * 60 * 1000;

/// A container's latest drive-through.
#[derive(Clone, Copy)]
struct LatestPass {
    lane: LaneId,
    /// The time of the pass in lane time, that is, corrected for the scanner's offset.
    at: Timestamp,
    /// When the latest record of the pass was received.
    received_at: Timestamp,
}

impl Ledger {
    /// Whether the conclusion must wait until documents have arrived and been compared with the container's scans.
    pub(super) fn awaits_documents(&self, case: &Inspection) -> bool {
        self.awaits_selection(case)
            || case.scan_to_reanalyse().is_some()
            || self.is_undeclared_export(case)
            || self.awaits_goods(case)
    }

    /// Returns the required sensors that have not yet measured a container. If a rescan was ordered, only the rescan
    /// counts.
    pub(in crate::ledger) fn outstanding_sensors(&self, case: &Inspection, policy: &Policy) -> Vec<Modality> {
        let (mut sensors, evidence_indices) = match case.awaits_rescan() {
            true => (
                case.rescan_sensors(policy),
                case.completed_evidence_set(|scan| self.is_from_enforcing_lane(scan)),
            ),
            false => (case.required_modalities(policy), case.evidence_set()),
        };
        let evidence = case.evidence_at(&evidence_indices);
        sensors.retain(|sensor| sensor.is_measured() && evidence.iter().all(|item| item.modality != *sensor));
        sensors
    }

    /// Implements [`Self::is_evidence_overdue`].
    pub(in crate::ledger) fn is_evidence_overdue_ungated(&self, case: &Inspection, now: Timestamp) -> bool {
        // `second_look` is a rescan that the policy granted before the conclusion.
        let is_waiting = matches!(case.stage, Stage::Profiled | Stage::Queued) && case.second_look.is_none();
        let is_referred = case.stage == Stage::Queued && case.is_referred_for_examination();
        if !is_waiting || (case.scans.is_empty() && !is_referred) {
            return false;
        }
        let Some((_, policy)) = self.policy().filter(|_| !self.awaits_documents(case)) else {
            return false;
        };
        let missing = self.outstanding_sensors(case, policy);
        let is_unavailable_everywhere = |sensor: &Modality, is_out_of_service: &dyn Fn(&Lane) -> bool| {
            let lanes = self.lanes.values().filter(|lane| lane.spec.terminal == case.terminal);
            let mut equipped_lanes = lanes.filter(|lane| self.can_satisfy(lane, &[*sensor])).peekable();
            equipped_lanes.peek().is_some()
                && equipped_lanes.all(|lane| is_out_of_service(lane) || self.is_sensor_down(lane, sensor))
        };
        if is_referred
            && missing
                .iter()
                .any(|sensor| is_unavailable_everywhere(sensor, &|lane| !lane.open))
        {
            return true;
        }
        let is_partly_measured = case
            .required_modalities(policy)
            .iter()
            .any(|sensor| sensor.is_measured() && !missing.contains(sensor));
        let is_overdue = |pass: LatestPass| {
            let is_on_pass_lane = |sensor: &Modality| {
                self.lane(pass.lane)
                    .is_some_and(|lane| self.lane_has_sensors(lane, &[*sensor]))
            };
            now.millis_since(pass.received_at) >= RECORD_DEADLINE_MS
                && missing
                    .iter()
                    .all(|sensor| is_on_pass_lane(sensor) || is_unavailable_everywhere(sensor, &|_| false))
        };
        is_partly_measured && !missing.is_empty() && self.latest_pass(case).is_some_and(is_overdue)
    }

    /// Whether enforcing lanes with working sensors could make the checks that a container's conclusion lacks.
    pub(in crate::ledger) fn can_fill_gaps(&self, case: &Inspection) -> bool {
        self.can_fill_gaps_on(case, |_| true)
    }

    /// Like [`Self::can_fill_gaps`], with only the lanes that are `eligible`.
    pub(super) fn can_fill_gaps_on(&self, case: &Inspection, eligible: fn(&Lane) -> bool) -> bool {
        let is_available = |sensor: &Modality| {
            let mut lanes = self
                .lanes
                .values()
                .filter(|lane| lane.spec.terminal == case.terminal && !self.is_observe_only(lane.spec.id));
            lanes.any(|lane| {
                eligible(lane) && self.lane_has_sensors(lane, &[*sensor]) && !self.is_sensor_down(lane, sensor)
            })
        };
        can_store_repeat_pass(case)
            && self
                .policy()
                .is_some_and(|(_, policy)| case.rescan_sensors(policy).iter().all(is_available))
    }

    /// Whether every device that provides `sensor` on this lane is a scanner with an active alarm.
    fn is_sensor_down(&self, lane: &Lane, sensor: &Modality) -> bool {
        let mut scanners = self
            .scanners_of(lane.spec.id)
            .filter(|scanner| scanner.provides(sensor));
        !lane.spec.modalities().contains(sensor)
            && scanners.all(|scanner| {
                // A scanner with a fault or a wrong clock has this alarm too, but still delivers records.
                scanner.fault().is_none() && self.alarms.is_raised(&AlarmKey::Scanner(scanner.spec.id.clone()))
            })
    }

    /// Whether a fusion shard should propose a conclusion or a rescan for a container at `now`.
    ///
    /// A container is ready when its pass is complete, it has used up its passes, its rescan is no longer possible, its
    /// scans replace the pass, or its remaining evidence is overdue. In each case, records still expected from its lane
    /// are awaited first.
    pub fn is_ready_to_conclude(&self, case: &Inspection, now: Timestamp) -> bool {
        let is_measured = match case.stage {
            Stage::InPass { .. } => case.pass_complete,
            // `mutant!` injects a deliberate bug for mutation tests. Production builds evaluate only its last argument.
            Stage::UnderReview => mutant!(ConcludedTwice, true, false),
            Stage::Profiled | Stage::Queued | Stage::Assigned { .. } => {
                (case.stage == Stage::Queued
                    && self
                        .policy()
                        .is_some_and(|(_, policy)| case.passes.0 >= policy.passes_max))
                    || self.should_abandon_rescan(case, now)
                    || self.is_satisfied_by_scans(case)
                    || self.is_evidence_overdue(case, now)
            }
            _ => false,
        };
        is_measured && !self.awaits_records(case, now) && !self.awaits_lane_actor(case.no)
    }

    /// Implements [`Self::awaits_records`].
    pub(in crate::ledger) fn awaits_records_ungated(&self, case: &Inspection, now: Timestamp) -> bool {
        if self.has_record_in_inbox(case.no) || case.scan_to_reanalyse().is_some() {
            return true;
        } else if case.is_exercise()
            || (case.second_look.is_some() && case.is_before_pass() && !self.is_satisfied_by_scans(case))
        {
            return false;
        }
        let (Some(pass), Some((_, policy))) = (self.latest_pass(case), self.policy()) else {
            return false;
        };
        let waited_ms = now.millis_since(pass.received_at);
        // A delivered record must outlast a busy lane. The deadline is only for one whose files are lost.
        let is_being_joined = || {
            self.has_unnumbered_in_inbox(pass.lane, pass.at)
                || (waited_ms < EXTENDED_DEADLINE_MS && self.has_pending_join(pass.lane, pass.at, case.no))
        };
        let suspicion = case.lasting_suspicion();
        if suspicion == Tier::Release && is_being_joined() {
            return true;
        }
        if suspicion == Tier::Release && self.awaits_due_record(case, pass, now) {
            return true;
        }
        self.scanners_without_record(case, pass).any(|scanner| {
            let is_required = self
                .outstanding_sensors(case, policy)
                .iter()
                .any(|sensor| scanner.provides(sensor));
            let max_suspicion_to_wait = if is_required { Tier::Review } else { Tier::Release };
            // Do not wait until the deadline while the container occupies a lane. A record that arrives late can still
            // complete the evidence after the conclusion.
            let until_deadline = is_required && case.stage.lane().is_none();
            suspicion <= max_suspicion_to_wait && waited_ms < self.record_timeout_ms(scanner, pass, until_deadline, now)
        })
    }

    /// Whether a due device may still deliver its record of `pass`, or have it credited.
    fn awaits_due_record(&self, case: &Inspection, pass: LatestPass, now: Timestamp) -> bool {
        let missing = case.missing_due_sensors();
        let has_delivered = |scanner: &Scanner| {
            let mut own = case
                .scans
                .iter()
                .filter(|item| item.scan.origin.scanner() == Some(&scanner.spec.id));
            own.any(|item| {
                !item.detached && !item.scan.is_notice() && pass.at.millis_since(item.scan.captured_at) <= SAME_PASS_MS
            })
        };
        self.scanners_of(pass.lane).any(|scanner| {
            missing.iter().any(|sensor| scanner.provides(sensor))
                && !has_delivered(scanner)
                && now.millis_since(pass.received_at)
                    < self.record_timeout_ms(scanner, pass, case.stage.lane().is_none(), now)
        })
    }

    /// Whether any scanner on the lane has no record of the container's latest drive-through. Depends only on logged
    /// state.
    pub(super) fn lacks_record_of_pass(&self, case: &Inspection) -> bool {
        self.latest_pass(case)
            .is_some_and(|pass| self.scanners_without_record(case, pass).next().is_some())
    }

    fn scanners_without_record<'a>(
        &'a self,
        case: &'a Inspection,
        pass: LatestPass,
    ) -> impl Iterator<Item = &'a Scanner> {
        let is_rescan = case.has_open_gaps()
            && case
                .conclusion
                .as_ref()
                .is_some_and(|conclusion| pass.at > conclusion.at);
        self.scanners_of(pass.lane).filter(move |scanner| {
            !case.scans.iter().any(|recorded| {
                recorded.scan.origin.scanner() == Some(&scanner.spec.id)
                    && recorded.scan.captured_at.0.abs_diff(pass.at.0) <= 2 * PassTiming::MAX_MS
                    && !recorded.before_referral
                    && (!is_rescan || case.is_after_conclusion(recorded))
                    && !recorded.scan.is_notice()
            })
        })
    }

    fn record_timeout_ms(&self, scanner: &Scanner, pass: LatestPass, until_deadline: bool, now: Timestamp) -> u64 {
        let PassTiming { offset_ms, window_ms } = scanner.timing();
        let usual_ms = offset_ms.max(0).unsigned_abs()
            + window_ms
            + scanner.heartbeat_validity_ms().unwrap_or(DEFAULT_DELIVERY_MS);
        let is_working = self.scanner_state(scanner, now) == ScannerState::Ok;
        let is_behind = scanner
            .delivered_until()
            .is_some_and(|until| until < pass.at.plus_millis(window_ms));
        // A record is credited only once the lane's slowest device has delivered, which may export in batches.
        let slowest_ms = || {
            let delays_ms = self
                .scanners_of(pass.lane)
                .map(|other| self.usual_delay_ms(pass.lane, &other.spec.id));
            delays_ms.max().unwrap_or(0)
        };
        match (until_deadline, is_working) {
            (true, true) if is_behind => usual_ms.max(EXTENDED_DEADLINE_MS),
            (true, _) => usual_ms.max(RECORD_DEADLINE_MS + slowest_ms()),
            (false, true) => usual_ms,
            (false, false) => 0,
        }
    }

    fn latest_pass(&self, case: &Inspection) -> Option<LatestPass> {
        if let Stage::InPass { lane } = case.stage {
            let at = case.evidence.iter().rfind(|recorded| recorded.pass == case.passes)?.at;
            return Some(LatestPass {
                lane,
                at,
                received_at: at,
            });
        }
        let scans = case.scans.iter().filter(|recorded| case.flaw_of(recorded).is_none());
        let latest = scans.max_by_key(|recorded| recorded.scan.captured_at)?;
        Some(LatestPass {
            lane: latest.scan.origin.lane()?,
            at: self.timing_of(&latest.scan).lane_time(latest.scan.captured_at),
            received_at: latest.at,
        })
    }
}
