//! Proposes what the lanes, the fusion shards, the selector, the scheduler and the analyst would.

use std::sync::Arc;

use anyhow::{Context as _, Error, Result};
use portcullis_detectors::manifest;
use portcullis_domain::casework::ImageMark;
use portcullis_domain::command::{ActorBody, ExternalBody, ImageReviewCommand};
use portcullis_domain::evidence::{Modality, SampleFinding};
use portcullis_domain::id::{Digest, InspectionNo, LaneId, SampleNo};
use portcullis_domain::image_review::{ImageReport, ImageSource, ImageVerdict};
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::placement::{ActorKey, shard_of};
use portcullis_domain::policy::CERTAIN_PPM;
use portcullis_domain::selection::{ListHit, SelectionInputs};
use portcullis_driver::build;
use portcullis_ledger::overdue::{Deadlines, alarm_changes};

use super::setup::{ANALYST, DRAW_KEY, LIST, STORED, TERMINAL};
use super::{Node, copy_files, find_submission};

impl Node<'_> {
    /// Lets every actor take one step. Returns whether any had work. Nothing runs concurrently, so a refusal is an error.
    pub(crate) fn step(&mut self, lanes: impl Iterator<Item = u32>) -> Result<bool> {
        let commands_before = self.driver.commands_sent();
        for lane in lanes {
            self.interpret_next(LaneId(lane)).context("recording a pass")?;
        }
        for no in Vec::from_iter(self.driver.ledger.inspections_from(InspectionNo(0)).map(|case| case.no)) {
            if let Some(case) = self.driver.ledger.inspection(no).cloned() {
                self.advance(&case)
                    .with_context(|| format!("advancing {}", case.equipment))?;
            }
        }
        self.read_images().context("reading an image")?;
        Ok(self.driver.commands_sent() > commands_before)
    }

    /// Advises lanes, and raises the alarms that depend on time.
    pub(crate) fn run_timers(&mut self) -> Result<()> {
        let (ledger, now, terminal) = (&self.driver.ledger, self.driver.now, TERMINAL.parse()?);
        let cases = ledger.inspections_from(InspectionNo(0)).map(AsRef::as_ref);
        let queued =
            Vec::from_iter(cases.filter(|case: &&Inspection| case.stage == Stage::Queued || case.awaits_rescan()));
        for advice in ledger.plan_lanes(&terminal, &queued, Vec::new(), now) {
            self.driver
                .send_as_actor(ActorKey::Scheduler(terminal.clone()), advice)
                .map_err(Error::msg)
                .context("advising a lane")?;
        }
        let deadlines = Deadlines {
            manifest_ms: u64::MAX,
            storage_ms: u64::MAX,
        };
        for change in alarm_changes(&self.driver.ledger, deadlines, now) {
            self.driver
                .send_as_leader(change)
                .map_err(Error::msg)
                .context("changing an alarm")?;
        }
        Ok(())
    }

    fn interpret_next(&mut self, lane: LaneId) -> Result<()> {
        if let Some(equipment) = self.driver.ledger.visit_to_open(lane).cloned() {
            self.driver
                .send_as_actor(ActorKey::Lane(lane), ActorBody::OpenVisit { equipment })
                .map_err(Error::msg)?;
        }
        if let Some(alignment) = self.driver.ledger.alignment_due(lane, self.driver.now) {
            self.driver
                .send_as_actor(ActorKey::Lane(lane), alignment)
                .map_err(Error::msg)?;
        }
        let (ledger, interpreter) = (&self.driver.ledger, &mut self.installation.interpreter);
        let Some(task) = ledger
            .records_to_interpret(lane)
            .chain(ledger.joins_due(lane, self.driver.now))
            .next()
        else {
            return Ok(());
        };
        let (inspection, mut scan) = (task.inspection, task.scan);
        let submission = find_submission(&self.submissions, &scan)?;
        if !scan.is_joined() {
            interpreter.complete(&mut scan, submission);
        }
        copy_files(&mut scan, submission, inspection);
        let case = self.last_seen(inspection).context("unknown visit")?;
        let neighbour = task.neighbour.and_then(|no| self.last_seen(no));
        let analysis =
            self.installation
                .interpreter
                .analyse(ledger, (&case, neighbour.as_deref()), &scan, submission)?;
        let record = ActorBody::RecordPass {
            inspection,
            scan: scan.into(),
            analysis,
        };
        self.driver
            .send_as_actor(ActorKey::Lane(lane), record)
            .map_err(Error::msg)?;
        Ok(())
    }

    /// Returns a visit, also if it has ended.
    fn last_seen(&self, no: InspectionNo) -> Option<Arc<Inspection>> {
        self.driver.ledger.inspection(no).or(self.selected.get(&no)).cloned()
    }

    fn advance(&mut self, case: &Arc<Inspection>) -> Result<()> {
        let (ledger, now, inspection) = (&self.driver.ledger, self.driver.now, case.no);
        let interpreter = &mut self.installation.interpreter;
        let body = if case.stage == Stage::Announced {
            let result = manifest::interpret_at(
                &case.manifest,
                &case.equipment,
                &interpreter.models.manifests,
                case.announced_at,
            );
            let mut evidence = build::evidence(Modality::Manifest, case.announced_at, result.weights);
            (evidence.digest, evidence.steps[0].ability) = (case.manifest_digest(), result.ability);
            let sample = SampleNo(0);
            evidence.findings.extend(
                result
                    .findings
                    .into_iter()
                    .map(|finding| SampleFinding { sample, finding }),
            );
            ActorBody::Profile { inspection, evidence }
        } else if let Some(recorded) = case.scan_to_reanalyse() {
            let submission = find_submission(&self.submissions, &recorded.scan)?;
            let neighbour = ledger
                .other_inspection_in_scan(recorded.scan.id, inspection)
                .map(AsRef::as_ref);
            let analysis = interpreter.analyse(ledger, (case, neighbour), &recorded.scan, submission)?;
            ActorBody::ReanalyseScan {
                inspection,
                scan: recorded.scan.id,
                analysis,
            }
        } else if self.select(case)? {
            return Ok(());
        } else if self.driver.ledger.is_ready_to_complete_rescan(case, now) {
            ActorBody::CompleteRescan { inspection }
        } else if self.driver.ledger.is_ready_to_conclude(case, now) {
            return self.driver.conclude(inspection).map(drop).map_err(Error::msg);
        } else {
            return Ok(());
        };
        self.driver
            .send_as_actor(ActorKey::Fusion(shard_of(inspection)), body)
            .map_err(Error::msg)?;
        Ok(())
    }

    /// Runs the selector if the visit has changed. Returns whether it sent a command.
    fn select(&mut self, case: &Arc<Inspection>) -> Result<bool> {
        let is_unchanged = self
            .selected
            .insert(case.no, case.clone())
            .is_some_and(|seen| seen.version == case.version);
        if is_unchanged || case.is_unannounced() {
            return Ok(false);
        }
        let (mut inputs, commands_before) = (SelectionInputs::default(), self.driver.commands_sent());
        let is_logged = case
            .targeting
            .selection
            .iter()
            .any(|selection| selection.hits().next().is_some());
        let mut parties = case.documents().flat_map(|document| &document.parties);
        if !is_logged && parties.any(|party| self.listed_parties.contains(&party.identity)) {
            let record = Digest::of(case.equipment.as_str().as_bytes());
            inputs.hits.push(ListHit {
                list: LIST.parse()?,
                version: STORED,
                record,
                score: 100,
                matcher: 1,
                exact: false,
            });
        }
        self.driver.select(case.no, &DRAW_KEY, inputs).map_err(Error::msg)?;
        Ok(self.driver.commands_sent() > commands_before)
    }

    fn read_images(&mut self) -> Result<()> {
        for allocation in self.driver.ledger.plan_allocation(self.driver.now, [0; 32]) {
            self.driver.send_as_leader(allocation).map_err(Error::msg)?;
        }
        let ledger = &self.driver.ledger;
        let current = ledger.analysts_on_duty().find_map(|(_, duty)| duty.held.first());
        let Some(open) = current.and_then(|id| ledger.open_review(*id)) else {
            return Ok(());
        };
        let task = &open.review.task;
        let is_suspicious = self.suspicious_readings.contains(&task.image)
            || self
                .submissions
                .iter()
                .any(|record| task.source == ImageSource::Scan(record.id) && self.shows_object(record));
        let mark = ImageMark {
            view: Modality::Radiography,
            left: 10,
            top: 20,
            right: 300,
            bottom: 400,
        };
        let report = ImageReport {
            verdict: if is_suspicious {
                ImageVerdict::Suspicious
            } else {
                ImageVerdict::Clear
            },
            marks: Vec::from_iter(is_suspicious.then_some(mark)),
            note: is_suspicious.then_some(STORED),
            viewing_ms: 4000,
        };
        // This lot never asks for a second reading.
        let read = ImageReviewCommand::Read {
            review: open.review.id,
            report,
            lot: CERTAIN_PPM - 1,
        };
        self.send(ANALYST, ExternalBody::ImageReview(read))?;
        Ok(())
    }
}
