//! The lifecycle of a pass (one attempt to scan a container): start, early stop, storing the readings, recording the
//! evidence, and abort.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use portcullis_detectors::{DeclaredContainer, algorithm};
use portcullis_domain::command::{AbortCause, ActorBody};
use portcullis_domain::detail;
use portcullis_domain::evidence::{Evidence, Modality};
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::id::{DeviceId, Digest, InspectionNo, PassNo, SampleNo};
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::lane::{DeviceKind, Lane};
use portcullis_domain::message::{Steer, ToDevice};
use portcullis_domain::scan::Origin;
use portcullis_domain::version::Rule;
use portcullis_ledger::Ledger;
use tokio::time::Instant;
use tracing::{debug, warn};

use super::{LaneActor, LaneCommandTag, LaneMessage};
use crate::algorithms::run_external_algorithms;
use crate::pass::{ActivePass, PassPhase};
use crate::sensor_session::SensorSession;
use crate::services::ReadingStore;

const STORE_RETRY_DELAY: Duration = Duration::from_millis(200);
/// If storing the readings takes longer than this in real time, the pass is aborted to free the lane.
const STORE_TIMEOUT: Duration = Duration::from_secs(20);
/// A finished sensor's readings are stored immediately if they reach this size, while other sensors are still
/// measuring. Smaller sets are stored together at the end, which is cheaper.
const EARLY_UPLOAD_BYTES: usize = 256 << 10;

/// Stores readings, retrying indefinitely. Callers apply the timeout.
async fn store_with_retries(
    blobs: Arc<dyn ReadingStore>,
    inspection: InspectionNo,
    readings: Vec<(Digest, Arc<[u8]>)>,
) {
    while let Err(error) = blobs.put(inspection, readings.clone()).await {
        warn!(%inspection, %error, "storing the readings failed, retrying");
        tokio::time::sleep(STORE_RETRY_DELAY).await;
    }
}

impl LaneActor {
    /// Opens a session for each attached sensor and sends the start signal. Aborts immediately if no sensor is attached
    /// or an expected sensor has detached.
    pub(super) fn begin_pass(&mut self, ledger: &Ledger, lane: &Lane, case: Arc<Inspection>, pass_no: PassNo) {
        let expected = std::mem::take(&mut self.expected_sensors);
        self.last_started_pass = Some((case.no, pass_no));
        self.arrival = self
            .arrival
            .take()
            .filter(|arrival| arrival.equipment != case.equipment);
        self.barrier_order = None;
        let mut sessions = BTreeMap::new();
        let attached_sensors: Vec<(DeviceId, u64, Modality)> = self
            .sensors()
            .map(|(id, device, modality)| (id.clone(), device.boot, modality))
            .collect();
        let policy = ledger.policy().map(|(_, policy)| &**policy);
        // All evidence of a pass, from sensors and from external algorithms, must fit in one log entry. Count the
        // pieces of evidence so that each session can limit itself to its share of the space.
        let algorithm_count = |modality: Modality| {
            let algorithms = policy.into_iter().flat_map(algorithm::configured_in);
            algorithms.filter(|algorithm| algorithm.input == modality).count()
        };
        let evidence_count = attached_sensors
            .iter()
            .map(|(_, _, modality)| 1 + algorithm_count(*modality))
            .sum();
        let image_scoring = &self.models.for_active_policy(ledger).images;
        for (id, boot, modality) in attached_sensors {
            let pre_pass = self.pre_pass_buffers.entry(id.clone()).or_default();
            if let Some(last_recorded) = ledger.device_mark(&id) {
                pre_pass.discard_through(last_recorded);
            }
            let mut session = SensorSession::new(id.clone(), boot, modality, evidence_count, pre_pass)
                .with_image_scoring(image_scoring);
            if let Some(policy) = policy {
                session = session.with_algorithms_of(policy);
            }
            sessions.insert(id, session);
        }
        let sensor_lost = sessions.is_empty() || expected.iter().any(|id| !sessions.contains_key(id));
        let absent = lane
            .spec
            .devices
            .iter()
            .filter(|device| matches!(device.kind, DeviceKind::Sensor(_)) && !sessions.contains_key(&device.id));
        let findings = absent
            .map(|device| {
                let detail = detail!("pass-device-absent", device = device.id);
                Finding::typed(FindingCode::DeviceLost, device.id.as_str(), detail)
            })
            .collect();
        debug!(inspection = %case.no, pass = pass_no.0, sensors = sessions.len(), "pass started");
        let start = ToDevice::Start {
            inspection: case.no,
            equipment: case.equipment.clone(),
            pass: pass_no,
            lane_epoch: self.context.epoch,
        };
        let ids: Vec<DeviceId> = sessions.keys().cloned().collect();
        // Detect gaps within a pass only: readings lost between passes do not degrade this one.
        for device in self.devices.values_mut() {
            device.last_sequence = None;
        }
        self.pass = Some(ActivePass {
            inspection: case.no,
            pass: pass_no,
            equipment: case.equipment.clone(),
            case,
            started_at: self.context.now(),
            started_instant: Instant::now(),
            sessions,
            stop_sent: false,
            phase: PassPhase::Measuring,
            awaits_algorithms: false,
            evidence_submitted: false,
            early_uploads: Vec::new(),
            findings,
        });
        if sensor_lost {
            self.abort_pass(AbortCause::DeviceLost);
        } else {
            self.send_all(&ids, &start);
        }
    }

    /// Drops the current pass if the ledger shows it as over, aborts it on timeout, and begins a pass that the ledger
    /// has started.
    pub(super) fn reconcile_pass(&mut self, ledger: &Ledger, lane: &Lane) {
        let repeat_is_running =
            self.pass.as_ref().is_some_and(ActivePass::is_repeat) && self.reconcile_repeat_pass(ledger);
        if let Some(pass) = &self.pass {
            let is_running = repeat_is_running
                || ledger.inspection(pass.inspection).is_some_and(|case| {
                    case.stage == Stage::InPass { lane: self.id }
                        && case.passes == pass.pass
                        && case.pass_epoch == self.context.epoch
                        && !case.pass_complete
                });
            let aborting = match pass.phase {
                PassPhase::Aborting(cause) => Some(cause),
                PassPhase::Measuring | PassPhase::Recording => None,
            };
            let timed_out = aborting.is_none()
                && !pass.awaits_algorithms
                && !self.is_pending(&[LaneCommandTag::RecordEvidence])
                && self.has_timed_out(
                    pass.started_at,
                    pass.started_instant,
                    self.context.config.pass_factor * u64::from(lane.spec.usual_pass_s) * 1000,
                );
            if !is_running {
                if pass.phase == PassPhase::Measuring {
                    self.stop_sensors();
                }
                self.pass = None;
                self.idle_since = self.context.now();
            } else if timed_out {
                self.abort_pass(AbortCause::TimedOut);
            } else if let Some(cause) = aborting.filter(|_| self.may_abort()) {
                // The abort was refused, but the local replica still shows the pass as running.
                let inspection = pass.inspection;
                self.context
                    .submit(ActorBody::Abort { inspection, cause }, LaneCommandTag::Abort);
            }
        }
        if self.pass.is_some() {
            return;
        }
        let Some(case) = lane.current.and_then(|inspection_no| ledger.inspection(inspection_no)) else {
            return;
        };
        let started_by_this_actor =
            case.stage == Stage::InPass { lane: self.id } && case.pass_epoch == self.context.epoch;
        if started_by_this_actor && !case.pass_complete && self.last_started_pass != Some((case.no, case.passes)) {
            self.begin_pass(ledger, lane, Arc::clone(case), case.passes);
        }
    }

    /// Stops the sensors early at the fusion shard's request, if the policy's stopping rule finds the evidence
    /// sufficient.
    ///
    /// The shard may have missed interim results, so the lane, which has every reading, checks the rule again. Stopping
    /// too early could change the conclusion.
    pub(super) fn handle_early_stop(&mut self, request: Steer) {
        let Some(pass) = &self.pass else { return };
        let is_current_pass = (pass.inspection, pass.pass) == (request.inspection, request.pass);
        if !request.stop || !is_current_pass || pass.stop_sent || pass.phase != PassPhase::Measuring {
            return;
        }
        let ledger = self.context.ledger();
        let Some((_, policy)) = ledger.policy() else { return };
        let Some(sample) = pass.early_stop_sample(policy, self.context.now()) else {
            debug!(
                inspection = %request.inspection,
                sample = request.sample.0,
                "evidence is not yet sufficient, continuing"
            );
            return;
        };
        debug!(inspection = %request.inspection, sample = sample.0, "evidence is sufficient, stopping");
        let running: Vec<DeviceId> = pass
            .sessions
            .iter()
            .filter(|(_, session)| !session.ended)
            .map(|(id, _)| id.clone())
            .collect();
        if let Some(pass) = &mut self.pass {
            pass.stop_sent = true;
        }
        self.send_all(
            &running,
            &ToDevice::Stop {
                inspection: request.inspection,
                sample,
            },
        );
    }

    /// Ends a sensor's session. After the last sensor, starts storing the readings.
    pub(super) fn handle_sensor_end(&mut self, id: &DeviceId, inspection: InspectionNo, pass_no: PassNo) {
        let Some(pass) = self.pass.as_mut().filter(|pass| pass.phase == PassPhase::Measuring) else {
            return;
        };
        if (pass.inspection, pass.pass) != (inspection, pass_no) {
            return;
        }
        let sensor_count = u32::try_from(pass.sessions.len()).unwrap_or(u32::MAX);
        let case = Arc::clone(&pass.case);
        let declared = DeclaredContainer {
            manifest: &case.manifest,
            equipment: &case.equipment,
        };
        let Some(session) = pass.sessions.get_mut(id).filter(|session| !session.ended) else {
            return;
        };
        session.check_portal_health();
        let ledger = self.context.ledger();
        if ledger.is_rule_active(Rule::PortalsProveSensitivity) {
            session.check_portal_sensitivity(ledger.usual_background_rate(&Origin::Lane(self.id)));
        }
        session.end(declared);
        let complete = pass.is_complete();
        let large_session = pass
            .sessions
            .get_mut(id)
            .filter(|session| !complete && session.bytes() >= EARLY_UPLOAD_BYTES);
        if let Some(readings) = large_session.and_then(SensorSession::take_readings) {
            let blobs = Arc::clone(&self.context.services.blobs);
            let upload = tokio::time::timeout(STORE_TIMEOUT, store_with_retries(blobs, inspection, vec![readings]));
            pass.early_uploads.push(tokio::spawn(upload));
        }
        let interim_result = self.interim_result(inspection, pass_no, id, sensor_count, true);
        self.send_to_fusion(interim_result);
        if complete {
            self.store_and_score();
        }
    }

    /// Stores the readings and runs the external algorithms in the background. Readings must be stored before recorded
    /// evidence refers to them.
    fn store_and_score(&mut self) {
        let Some(pass) = &mut self.pass else { return };
        pass.phase = PassPhase::Recording;
        let (inspection, pass_no) = (pass.inspection, pass.pass);
        let readings = pass.take_readings();
        let early_uploads = std::mem::take(&mut pass.early_uploads);
        debug!(%inspection, pass = pass_no.0, sources = readings.len(), "storing readings");
        let blobs = Arc::clone(&self.context.services.blobs);
        let inputs = Vec::from_iter(
            pass.sessions
                .values_mut()
                .filter_map(SensorSession::take_algorithm_input),
        );
        pass.awaits_algorithms = !inputs.is_empty();
        let (servers, case) = (Arc::clone(&self.context.services.algorithms), Arc::clone(&pass.case));
        self.context.spawn_task(async move {
            let (stored, external_evidence) = tokio::join!(
                tokio::time::timeout(STORE_TIMEOUT, store_with_retries(blobs, inspection, readings)),
                run_external_algorithms(&*servers, &case.manifest, inputs),
            );
            let mut stored = stored.is_ok();
            for upload in early_uploads {
                stored &= matches!(upload.await, Ok(Ok(())));
            }
            match stored {
                true => LaneMessage::ReadingsStored {
                    inspection,
                    pass: pass_no,
                    external_evidence,
                },
                false => LaneMessage::StoreTimedOut {
                    inspection,
                    pass: pass_no,
                },
            }
        });
    }

    pub(super) fn handle_store_timeout(&mut self, inspection: InspectionNo, pass_no: PassNo) {
        let is_current_pass = self.pass.as_ref().is_some_and(|pass| {
            pass.phase == PassPhase::Recording && (pass.inspection, pass.pass) == (inspection, pass_no)
        });
        if is_current_pass {
            warn!(
                %inspection,
                pass = pass_no.0,
                "the readings of the pass could not be stored within {STORE_TIMEOUT:?}"
            );
            self.abort_pass(AbortCause::TimedOut);
        }
    }

    /// Submits the pass's evidence, merged with the evidence from the external algorithms.
    pub(super) fn record_evidence(
        &mut self,
        inspection: InspectionNo,
        pass_no: PassNo,
        external_evidence: Vec<Evidence>,
    ) {
        let Some(pass) = self.pass.as_mut().filter(|pass| pass.phase == PassPhase::Recording) else {
            return;
        };
        if (pass.inspection, pass.pass) != (inspection, pass_no) {
            return;
        }
        (pass.awaits_algorithms, pass.evidence_submitted) = (false, true);
        let mut evidence = pass.evidence();
        algorithm::merge(&mut evidence, external_evidence);
        let was_refused = pass
            .sessions
            .values()
            .any(|session| !session.findings_if_all_rejected().is_empty());
        if evidence.is_empty() && (was_refused || pass.is_repeat()) {
            // Rejected readings may be forged, so they are not evidence about the container. A repeat pass without
            // evidence has nothing to record.
            return self.abort_pass(AbortCause::DeviceLost);
        }
        debug!(%inspection, pass = pass_no.0, sources = evidence.len(), "pass complete");
        let body = pass.final_command(self.id, evidence);
        self.context.submit(body, LaneCommandTag::RecordEvidence);
        self.send_pass_reports(false);
    }

    /// Reports to each sensor which of its readings were accepted and rejected.
    fn send_pass_reports(&self, aborted: bool) {
        let Some(pass) = &self.pass else { return };
        for (id, session) in &pass.sessions {
            let report = session.pass_report(pass.inspection, pass.pass, aborted);
            self.send_best_effort(id, ToDevice::PassReport(report));
        }
    }

    /// Stops the sensors and reports the abort to the ledger, which requeues the container. A repeat pass (such as a
    /// scan of an already decided container) is unknown to the ledger while it runs, so its abort is recorded as a pass
    /// without evidence.
    pub(super) fn abort_pass(&mut self, cause: AbortCause) {
        let Some(pass) = &mut self.pass else { return };
        if matches!(pass.phase, PassPhase::Aborting(_)) {
            return;
        }
        pass.phase = PassPhase::Aborting(cause);
        let inspection = pass.inspection;
        let body = match pass.is_repeat() {
            true => pass.final_command(self.id, Vec::new()),
            false => ActorBody::Abort { inspection, cause },
        };
        warn!(%inspection, pass = pass.pass.0, cause = cause.as_str(), "aborting the pass");
        self.stop_sensors();
        self.send_pass_reports(true);
        self.context.submit(body, LaneCommandTag::Abort);
    }

    fn stop_sensors(&mut self) {
        let Some(pass) = &self.pass else { return };
        let stop = ToDevice::Stop {
            inspection: pass.inspection,
            sample: SampleNo(0),
        };
        let ids: Vec<DeviceId> = pass.sessions.keys().cloned().collect();
        self.send_all(&ids, &stop);
    }
}
