//! Applies events about scanners and scans, and raises their alarms.

use std::sync::Arc;

use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::event::{Actor, Event, events_outside};
use portcullis_domain::evidence::Modality;
use portcullis_domain::id::{DeviceId, Digest, InspectionNo};
use portcullis_domain::images::xray_views;
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::placement::ActorKey;
use portcullis_domain::policy::Tier;
use portcullis_domain::scan::{MISREAD_CHARS_MAX, Origin, Scan, edit_distance};
use portcullis_domain::scans::{ScanFlaw, ScanResult};
use portcullis_domain::transitions::LogPosition;
use portcullis_domain::version::Rule;

use super::Scanner;
use super::notices::reports_radiation;
use super::registry::LOST_REVISION;
use crate::ledger::Ledger;

impl Ledger {
    pub(in crate::ledger) fn evolve_scanner(&mut self, position: LogPosition, actor: &Actor, event: Event) {
        match &event {
            Event::ScannerDefined { spec } => {
                self.scans.upsert_scanner(spec.clone(), position.at);
                if self.is_rule_active(Rule::ScannersBelongToLanes) {
                    self.schedule_lane_check(None);
                }
            }
            Event::ScannerInstalled {
                spec,
                lane,
                sensors,
                timing,
            } => {
                self.recheck_deferred_rescans();
                self.evolve_scanner_installed(position, actor, spec, *lane, sensors, *timing);
            }
            Event::ScannerRemoved { scanner } => {
                self.recheck_deferred_rescans();
                let lane = self.scanner(scanner).and_then(Scanner::lane);
                self.scans.remove_scanner(scanner);
                self.prune_device_duties();
                self.alarms.remove(&AlarmKey::Scanner(scanner.clone()));
                if self.is_rule_active(Rule::ScannersBelongToLanes) {
                    self.schedule_lane_check(lane);
                }
                if lane.is_some() {
                    self.prune_charts();
                }
            }
            Event::RecordReceived {
                inspection,
                equipment,
                scan,
                numbers,
                same_plate,
            } => {
                self.scans
                    .traffic
                    .inbox
                    .push((*inspection, equipment), scan, numbers, position.at);
                // A manual upload does not prove that the scanner's connection works.
                match scan.uploader() {
                    Some(_) => self.record_upload(scan, position.at),
                    None => self.scans.record_delivery(scan, position.at),
                }
                self.store_plate_links(scan, same_plate);
                self.apply_to_inspection(position, *inspection, actor, event);
            }
            Event::ScanRecorded {
                inspection,
                equipment,
                scan,
                analysis,
                result,
            } => {
                let no = *inspection;
                let is_from_lane = matches!(
                    actor,
                    Actor::Placed {
                        key: ActorKey::Lane(_),
                        ..
                    }
                );
                let is_reanalysis = matches!(actor, Actor::Placed { .. }) && !is_from_lane;
                let live_lane = scan
                    .origin
                    .lane()
                    .filter(|_| is_from_lane && scan.origin.scanner().is_none());
                let inbox_part = is_from_lane.then(|| self.scans.traffic.inbox.take(scan)).flatten();
                self.queue_scan_review(
                    position,
                    (no, equipment),
                    scan,
                    (&analysis.evidence[..], result.verdict.scores),
                );
                let existing = self.cases.get(no).and_then(|case| case.scan(scan.id));
                let new_scan = scan
                    .origin
                    .scanner()
                    .or_else(|| super::live_passes::imager_of(scan, analysis))
                    .filter(|_| existing.is_none())
                    .map(|scanner| (scanner.clone(), scan.id));
                let suspicion_rose = result.suspicion > existing.map_or(Tier::Release, |existing| existing.suspicion);
                let has_radiation = analysis
                    .evidence
                    .iter()
                    .any(|item| item.modality == Modality::Radiation);
                let needs_radiation_alarm =
                    suspicion_rose && (has_radiation || scan.findings.iter().any(|item| reports_radiation(item.code)));
                // A sighting shows that a container passed the lane at a certain time. A joined record had no container
                // number and was matched to its container using the sightings, so it must not become a sighting itself.
                // Nor must a notice, which is only a placeholder that blocks a container.
                let counts_as_sighting = !scan.is_notice() && !scan.is_joined();
                let sighting = counts_as_sighting.then(|| (equipment.clone(), Arc::clone(scan)));
                match &scan.origin {
                    Origin::Lane(_) if is_from_lane => {
                        self.lanes.advance_device_marks(&analysis.evidence);
                        self.index_live_scan(no, scan, result);
                        if result.stage.is_none() && result.verdict.tier > Tier::Release {
                            self.raise_late_alarm(position, no, equipment, detail!("scan-suspicious"));
                        }
                    }
                    Origin::LaneScanner { lane, .. } if is_from_lane && inbox_part.is_none() => {
                        if self.has_left(no, equipment) && result.verdict.tier > Tier::Release {
                            self.raise_late_alarm(position, no, equipment, detail!("scan-suspicious"));
                        }
                        self.scans
                            .index_scan(scan, (no, equipment), result.verdict.tier, result.copy_of.is_some());
                        self.track_join(*lane, no, scan);
                    }
                    _ if is_from_lane || matches!(actor, Actor::External { .. }) => {
                        self.raise_scan_alarms(position, actor, (no, equipment), scan, result);
                        if !is_from_lane {
                            self.scans.record_delivery(scan, position.at);
                        }
                        self.scans.update_statistics(scan, &analysis.evidence, position.at);
                        // If a radiation portal's record is clean and has no container number, its visit may expire
                        // without an officer's review. The record may later be resubmitted with a number. Do not index
                        // it as an original, or the resubmission would look like a copy.
                        let is_unidentified = self.cases.get(no).is_some_and(|case| case.is_unidentified());
                        let will_lapse = self.is_rule_active(Rule::AlarmsAreJoined)
                            && is_unidentified
                            && matches!(result.stage, Some(Stage::Announced | Stage::Profiled));
                        // A trial image under a misread number must not make the enforcing lane's image a copy.
                        let may_be_misread_trial =
                            scan.clues.trial && self.cases.get(no).is_some_and(|case| case.is_unannounced());
                        let omit_fingerprint = result.copy_of.is_some() || will_lapse || may_be_misread_trial;
                        self.scans
                            .index_scan(scan, (no, equipment), result.verdict.tier, omit_fingerprint);
                    }
                    _ => {}
                }
                let received_at = inbox_part.as_ref().map_or(position.at, |part| part.received_at);
                if let Some(inbox_part) = inbox_part {
                    self.finish_part(inbox_part, scan);
                }
                if self.is_rule_active(Rule::EvidenceIsAwaited) {
                    self.recheck_completion(no);
                }
                self.apply_to_inspection(position, no, actor, event);
                if self.is_rule_active(Rule::BarriersFollowClearance) {
                    self.record_at_barrier(live_lane, no);
                }
                if let Some((scanner, id)) = new_scan {
                    self.alert_if_misconfigured(position, scanner, no, id);
                }
                if needs_radiation_alarm {
                    self.raise_radiation_alarm(position, no);
                }
                if let Some((equipment, scan)) = sighting.filter(|_| self.is_rule_active(Rule::AlarmsAreJoined)) {
                    self.track_scan(position, (no, &equipment), &scan);
                    if !is_reanalysis {
                        self.track_record((no, equipment), &scan, received_at);
                    }
                }
                self.resume_visit(no);
            }
            &Event::ScanDetached {
                inspection,
                ref equipment,
                scan,
                stage,
                ..
            } => {
                if stage.is_none() {
                    self.raise_late_alarm(position, inspection, equipment, detail!("late-scan-reassigned"));
                }
                self.scans.detach(scan, inspection);
                self.alert_if_orphaned(position, inspection, scan);
                let existing = self
                    .cases
                    .get(inspection)
                    .and_then(|case| case.scan(scan))
                    .map(|item| &*item.scan);
                // Other records may have been joined to this container because of the detached record, so recheck those
                // joins.
                if let Some(existing) = existing.filter(|existing| !existing.is_joined())
                    && let Some(lane) = existing.origin.lane()
                {
                    let (at, existing) = (self.timing_of(existing).lane_time(existing.captured_at), existing.id);
                    self.legacy_recheck_joins(lane, at);
                    self.require_alignment(lane, existing);
                }
                self.apply_to_inspection(position, inspection, actor, event);
            }
            Event::RecordsAligned { lane, alignment } => self.evolve_alignment(position, *lane, alignment),
            events_outside!(Scanner) => {}
        }
    }

    /// Raises an alarm if retracting a join leaves an image or a suspicious record without any container or case.
    fn alert_if_orphaned(&mut self, position: LogPosition, no: InspectionNo, id: Digest) {
        let Some((case, recorded)) = self.cases.get(no).and_then(|case| Some((case, case.scan(id)?))) else {
            return;
        };
        let needs_attention =
            recorded.verdict.tier > Tier::Release || !xray_views(case.scan_evidence(recorded)).is_empty();
        if let Some(scanner) = recorded
            .scan
            .origin
            .scanner()
            .filter(|_| needs_attention && recorded.scan.is_joined())
            && self.inspections_with_scan(id).next().is_none()
        {
            let detail = detail!("scan-orphaned", scanner, inspection = no);
            self.raise_or_renew_alarm(AlarmKey::Record(scanner.clone()), position.entry, position.at, detail);
        }
    }

    /// Raises an alarm if a scan is unusable because of the scanner's clock or permissions. Such a fault would leave
    /// every selected container waiting while the scanner appears healthy.
    fn alert_if_misconfigured(&mut self, position: LogPosition, scanner: DeviceId, no: InspectionNo, id: Digest) {
        let waiting = self
            .cases
            .get(no)
            .filter(|case| case.is_waiting() || case.is_before_pass() || self.scans.pass_to_abort.is_some());
        let flaw = waiting.and_then(|case| case.flaw_of(case.scan(id)?));
        let key = AlarmKey::Record(scanner.clone());
        // Raise the alarm only for a new flaw. If every scan renewed it, operators could not shelve (temporarily hide)
        // it.
        if let Some(flaw @ (ScanFlaw::TooOld | ScanFlaw::Future | ScanFlaw::OtherTerminal | ScanFlaw::BeforeReferral)) =
            flaw
            && self
                .alarms
                .get(&key)
                .is_none_or(|alarm| !alarm.has_cause(&flaw.detail()))
        {
            let detail = detail!("scan-does-not-count", scanner, inspection = no, flaw = flaw.detail());
            self.raise_or_renew_alarm(key, position.entry, position.at, detail);
        }
    }

    /// Whether the container has already left, so that the release gate can no longer stop it.
    pub(in crate::ledger) fn has_left(&self, no: InspectionNo, equipment: &EquipmentId) -> bool {
        self.cases.get(no).is_none_or(|case| {
            let has_exit =
                || self.recent_departure(equipment).is_some() || self.undeclared_exit_gate(equipment).is_some();
            case.left_unreleased() || (case.is_unannounced() && has_exit())
        })
    }

    /// Raises the alarms for a submitted scan. Must be called before the scan is applied.
    fn raise_scan_alarms(
        &mut self,
        position: LogPosition,
        by: &Actor,
        (no, equipment): (InspectionNo, &EquipmentId),
        scan: &Scan,
        result: &ScanResult,
    ) {
        let index_slot = self.scans.slot(scan.id, &scan.named).cloned();
        let case = self.cases.get(no).cloned();
        let has_left = self.has_left(no, equipment);
        let attached_slot = index_slot.as_ref().filter(|slot| slot.inspection == no);
        if has_left && result.verdict.tier > attached_slot.map_or(Tier::Release, |slot| slot.tier) {
            self.raise_late_alarm(position, no, equipment, detail!("scan-suspicious"));
        }
        let existing = case.as_ref().and_then(|case| case.scan(scan.id));
        if let (Some(scanner), Some(finding)) = (scan.origin.scanner(), scan.unreadable_finding())
            && existing.is_none_or(|existing| {
                existing.scan.unreadable_finding() != Some(finding) || existing.scan.files.len() < scan.files.len()
            })
        {
            let detail = detail!("scan-partly-unreadable", scanner, inspection = no);
            self.raise_or_renew_alarm(AlarmKey::Record(scanner.clone()), position.entry, position.at, detail);
        }
        // Moving a scan to another visit can raise an alarm. Otherwise a single officer could, unnoticed, clear a
        // suspicious container or pass off another container's clean scan as a required scan. Waiving a control takes
        // two officers (invariant P15).
        let reassigned =
            index_slot.filter(|slot| slot.inspection != no && [scan.revision, LOST_REVISION].contains(&slot.revision));
        let (Actor::External { principal, .. }, Some(previous_slot)) = (by, reassigned) else {
            return;
        };
        let is_adverse = |case: &Inspection| case.image_reviews.iter().any(|review| review.is_adverse());
        let is_suspicious = previous_slot.tier > Tier::Release
            || self
                .cases
                .get(previous_slot.inspection)
                .is_some_and(|case| is_adverse(case));
        if is_suspicious && previous_slot.equipment.findings().is_empty() {
            let message = detail!(
                "scan-suspicious-moved",
                principal,
                previous = previous_slot.inspection,
                inspection = no
            );
            self.raise_single_officer_alarm(position, &previous_slot.equipment, &[principal], message);
        }
        let may_satisfy_selection = case.is_some_and(|case| case.conclusion.is_none() && case.stage != Stage::Released);
        // A joined record moves along with the number that its pass was filed under.
        let follows_its_pass = scan.is_joined() && self.is_rule_active(Rule::PassesFollowVehicles);
        let read_number = if follows_its_pass {
            &previous_slot.equipment
        } else {
            &scan.named
        };
        if edit_distance(read_number, equipment) > MISREAD_CHARS_MAX
            && (may_satisfy_selection
                || self.frees_other_owner(scan, no)
                || self.is_assigned_outside_candidates(previous_slot.inspection, no))
        {
            let message = detail!("scan-assigned-without-number", principal, inspection = no);
            self.raise_single_officer_alarm(position, equipment, &[principal], message);
        }
    }
}
