//! State transitions: the effect of each event on its inspection. The ledger applies them live and
//! [`crate::rebuilding`] replays them later; both call this code, so they cannot diverge.

mod image_review;
mod lane_work;
mod reports;
mod scans;
mod targeting;
mod visit;

use std::sync::Arc;

use crate::base::detail::{Detail, legacy};
use crate::base::finding::{Finding, FindingCode};
use crate::base::id::{CommandNo, Digest, EntryNo, Epoch, InspectionNo, PassNo, SourceId, Timestamp};
use crate::freight::bill_cargo::mark_possible_goods;
use crate::freight::consignments::{REPEATED_BILL_FIELD, merge_load};
use crate::freight::declarations::{has_unchanged_content, merge_declarations, revise_declarations};
use crate::freight::manifest::Announcement;
use crate::freight::manifest::FINDINGS_MAX;
use crate::freight::manifest::packed::PackedManifest;
use crate::log::command::AbortCause;
use crate::log::event::{Actor, Amendment, Event, events_in};
use crate::screening::casework::Note;
use crate::screening::fusion::Verdict;
use crate::screening::inspection::{Adjudication, Conclusion, Inspection, RecordedEvidence, Ruling, Stage};
use crate::screening::policy::Tier;
use crate::screening::rescan::GrantedRescan;
use crate::screening::rollout::{CanaryAssessment, CaseRollout};
use crate::screening::ruling::{Awaited, Reservation, RulingState};
use crate::screening::selection::Targeting;
use crate::screening::visit::Visit;
use crate::sensing::evidence::Evidence;

/// The pause after a missed call-up up to cluster version 7, in milliseconds of log time.
const NO_SHOW_BACKOFF_MS: u64 = 15 * 60 * 1000;

/// An event's position and timestamp in the log.
#[derive(Debug, Clone, Copy)]
pub struct LogPosition {
    /// The event's entry.
    pub entry: EntryNo,
    /// The command that caused it.
    pub number: CommandNo,
    /// Its log time.
    pub at: Timestamp,
}

impl Inspection {
    /// Creates an inspection from its announcement.
    pub fn from_announcement(
        position: LogPosition,
        no: InspectionNo,
        source: SourceId,
        announcement: Announcement,
        findings: Vec<Finding>,
    ) -> Self {
        Self {
            no,
            version: position.number,
            equipment: announcement.equipment,
            terminal: announcement.terminal,
            source,
            other_sources: Vec::new(),
            announced_at: position.at,
            ready_at: announcement.ready_at.unwrap_or(position.at),
            due_at: announcement.due_at,
            priority: announcement.priority,
            manifest: announcement.manifest,
            findings,
            stage: Stage::Announced,
            passes: PassNo(0),
            pass_epoch: Epoch::NONE,
            live_passes: Default::default(),
            pass_complete: false,
            evidence: Vec::new(),
            conclusion: None,
            adjudications: Vec::new(),
            departed_at: None,
            declarations: Vec::new(),
            attention: RulingState::default(),
            second_look: None,
            targeting: Targeting::default(),
            rollout: CaseRollout::default(),
            visit: Visit::default(),
            scans: Vec::new(),
            reports: Vec::new(),
            image_reviews: Vec::new(),
        }
    }

    /// Requeues the inspection after its call-up or pass was aborted.
    pub fn requeue_aborted(&mut self, position: LogPosition) {
        self.version = position.number;
        self.stage = Stage::Queued;
        self.pass_epoch = Epoch::NONE;
        self.pass_complete = false;
        self.rollout.assessment = None;
    }

    /// Applies an event that concerns only this inspection; other events change only the version.
    pub fn apply_event_at(&mut self, position: LogPosition, actor: &Actor, event: Event) {
        // A canary (a policy on trial) assesses the evidence before the conclusion. Its assessment must be discarded if
        // the evidence changes in between. The evidence of a complete pass is fixed, but the set of usable scans can
        // still change.
        let evidence_may_change = !self.pass_complete || matches!(event, events_in!(Scanner));
        let assessed_evidence = (self.rollout.assessment.is_some() && evidence_may_change).then(|| self.evidence_set());
        self.dispatch_event(position, actor, event);
        if self.is_waiting() {
            self.visit.lane_work.waived_scan = None;
        }
        if !self.is_waiting() && !self.awaits_rescan() {
            self.visit.lane_work.advised_lane = None;
        }
        if !self.awaits_call_up() {
            self.visit.lane_work.window = None;
        }
        if assessed_evidence.is_some_and(|assessed_evidence| assessed_evidence != self.evidence_set()) {
            self.rollout.assessment = None;
        }
    }

    fn dispatch_event(&mut self, position: LogPosition, actor: &Actor, event: Event) {
        let facts_version = self.facts_version();
        self.version = position.number;
        if self.apply_casework(position, actor, &event) {
            // `attention.facts` is the last command that changed the facts that officers rule on, and `None` means the
            // latest command. Casework does not change those facts, so officers' signatures remain valid.
            self.attention.facts = Some(facts_version);
            return;
        }
        if visit::preserves_pending_ruling(&event) {
            self.attention.facts = Some(facts_version);
            return self.apply_visit_event(position, actor, event);
        }
        if image_review::preserves_pending_ruling(&event) {
            self.attention.facts = Some(facts_version);
            return self.apply_image_review_event(position, event);
        }
        if let Event::LaneAdvised { .. } | Event::CallUpWindowSet { .. } = event {
            self.attention.facts = Some(facts_version);
            return self.apply_lane_work_event(position, event);
        }
        if matches!(event, Event::RecordReceived { .. }) || self.is_immaterial_scan_revision(&event) {
            self.attention.facts = Some(facts_version);
            return self.apply_scan_event(position, event);
        }
        if let Event::Reported {
            selects_again: false, ..
        } = event
        {
            // Any consequences of the report are logged as separate entries.
            self.attention.facts = Some(facts_version);
            return self.apply_report_event(position, actor, event);
        }
        self.attention.facts = None;
        let pending_ruling = self
            .attention
            .awaited
            .take()
            .filter(|pending| position.at < pending.expires_at());
        if pending_ruling.is_some() {
            self.on_pending_ruling_discarded(&event);
        }
        match event {
            Event::AnnouncedAgain { findings, .. } => self.merge_announcement(position, actor, findings),
            Event::Disputed { findings, .. } => {
                self.merge_announcement(position, actor, findings);
                self.stage = Stage::UnderReview;
            }
            Event::Amended {
                amendment,
                declaration,
                replaces,
                findings,
                reopened,
                ..
            } => {
                let first_declaration = declaration.as_ref().filter(|_| self.is_unannounced());
                let needs_profiling = first_declaration.is_some_and(|first| self.apply_first_declaration(actor, first));
                self.merge_announcement(position, actor, findings);
                self.record_urgency_origin(*actor == Actor::Cluster, &amendment);
                self.amend(position, amendment);
                if declaration.is_some() || replaces.is_some() {
                    let same_content =
                        has_unchanged_content(self.individual_declarations(), declaration.as_ref(), replaces);
                    self.update_declarations(declaration, replaces);
                    if needs_profiling
                        || (!same_content && (self.is_waiting() || self.is_decided_without_lane_or_officer()))
                    {
                        // The manifest must be scored again.
                        self.stage = Stage::Announced;
                    }
                }
                if reopened && self.stage != Stage::Announced {
                    self.stage = Stage::UnderReview;
                }
            }
            Event::LeftUnreleased { gate, facts, .. } => self.record_unreleased_exit(position, &gate, facts.as_ref()),
            Event::Profiled { evidence, queued, .. } => {
                self.append_evidence(position, PassNo(0), [evidence]);
                self.targeting.stale = self.targeting.selection.is_some();
                self.stage = if queued { Stage::Queued } else { Stage::Profiled };
            }
            Event::Enqueued { .. } => self.stage = Stage::Queued,
            Event::Assigned { lane, .. } => self.stage = Stage::Assigned { lane },
            Event::PassStarted { lane, pass, .. } => {
                self.stage = Stage::InPass { lane };
                self.passes = pass;
                self.pass_epoch = match actor {
                    Actor::Placed { epoch, .. } => *epoch,
                    _ => Epoch::NONE,
                };
                self.pass_complete = false;
            }
            Event::EvidenceRecorded {
                pass,
                evidence,
                fingerprints,
                completes_pass,
                ..
            } => {
                self.append_evidence(position, pass, evidence);
                self.live_passes.record(fingerprints);
                self.pass_complete = completes_pass;
            }
            Event::Aborted { cause, .. } => {
                let called_up = matches!(self.stage, Stage::Assigned { .. });
                self.requeue_aborted(position);
                // A container that never came is the oldest in the queue, so it would be called up again at once and
                // block the lanes indefinitely. It pauses instead, and a lane can still accept it when it arrives.
                let pause_ms = match cause {
                    AbortCause::Absent => Some(self.record_absence(position.at)),
                    AbortCause::TimedOut if called_up => Some(NO_SHOW_BACKOFF_MS),
                    _ => None,
                };
                if let Some(pause_ms) = pause_ms {
                    self.stage = Stage::Profiled;
                    self.ready_at = position.at.plus_millis(pause_ms);
                }
            }
            Event::SecondLookGranted {
                with: rescan_modality,
                verdict,
                ends,
                ..
            } => {
                self.second_look = Some(GrantedRescan {
                    with: rescan_modality,
                    after: self.passes,
                    verdict,
                    at: position.at,
                    ends,
                    entry: position.entry,
                });
                self.stage = Stage::Queued;
                self.pass_epoch = Epoch::NONE;
            }
            Event::Concluded {
                policy,
                evidence,
                verdict,
                ..
            } => {
                self.stage = match verdict.tier {
                    Tier::Review if self.suspicion() == Tier::Exam => Stage::Held,
                    Tier::Release => Stage::Released,
                    Tier::Review => Stage::UnderReview,
                    Tier::Exam => Stage::Held,
                };
                self.conclude(position, policy, evidence, verdict);
            }
            Event::Observed {
                policy,
                evidence,
                verdict,
                ..
            } => {
                (self.stage, self.rollout.observed) = (Stage::Observed, true);
                self.conclude(position, policy, evidence, verdict);
            }
            Event::ObservationEnded { .. } => self.stage = Stage::UnderReview,
            Event::CanaryAssessed {
                run, policy, evidence, ..
            } => {
                self.rollout.assessment = Some(Arc::new(CanaryAssessment {
                    run,
                    policy,
                    entry: position.entry,
                    at: position.at,
                    evidence,
                }));
            }
            Event::EvidenceAfterConclusion { evidence, reopened, .. } => {
                self.findings.push(Finding::new(
                    FindingCode::EvidenceAfterConclusion,
                    "evidence",
                    format!("{} pieces came at entry {}", evidence.len(), position.entry),
                ));
                self.append_evidence(position, self.passes, evidence);
                if reopened {
                    self.stage = Stage::UnderReview;
                }
            }
            Event::Adjudicated { ruling, reason, .. } => {
                if let Some(Awaited::Third { first, second, .. }) = pending_ruling {
                    self.adjudications.extend([first, second]);
                }
                self.apply_ruling(position, actor, ruling, reason);
            }
            Event::Ruled {
                ruling, reason, first, ..
            } => {
                self.adjudications.extend(first.map(|first| first.adjudication));
                self.apply_ruling(position, actor, ruling, reason);
            }
            Event::Departed { .. } => {
                self.stage = Stage::Departed;
                self.departed_at = Some(position.at);
            }
            Event::Withdrawn { .. } => self.stage = Stage::Withdrawn,
            events_in!(Movement) | events_in!(Stop) => self.apply_visit_event(position, actor, event),
            events_in!(ImageReview) => self.apply_image_review_event(position, event),
            events_in!(Scanner) => self.apply_scan_event(position, event),
            events_in!(LaneWork) => self.apply_lane_work_event(position, event),
            events_in!(Reconciliation) => self.apply_report_event(position, actor, event),
            other => self.apply_targeting_event(position, actor, other),
        }
    }

    fn record_unreleased_exit(&mut self, position: LogPosition, gate: &str, facts: Option<&Detail>) {
        // The exit of a released container counts as unreleased only while releases are frozen after a restore.
        if self.stage == Stage::Released {
            self.stage = Stage::UnderReview;
        }
        let (stage, entry) = (self.stage, position.entry);
        let detail = match gate {
            "" => detail!("left-unreleased", stage, entry),
            _ => detail!(
                "left-unreleased-through",
                stage,
                entry,
                gate = Detail::from_fields(gate, facts)
            ),
        };
        let finding = Finding::typed(FindingCode::LeftUnreleased, "gate", detail);
        if facts.is_none() {
            self.findings.push(legacy::downgraded(&finding));
        } else if self.findings.len() < FINDINGS_MAX || !self.left_unreleased() {
            // Further exits are only in the log, so that reports cannot grow an inspection without limit.
            self.findings.push(finding);
        }
    }

    /// Records the conclusion. If a canary policy decided, its evidence is adopted so that the verdict can be explained
    /// and recomputed under that policy.
    fn conclude(&mut self, position: LogPosition, policy: Digest, evidence: Vec<u32>, verdict: Verdict) {
        if let Some(assessed) = self
            .rollout
            .assessment
            .take()
            .filter(|assessment| assessment.policy == policy)
        {
            *self = self.with_evidence(&assessed.evidence, assessed.entry, assessed.at);
        }
        self.targeting.snapshot_required_controls();
        self.conclusion = Some(Arc::new(Conclusion {
            verdict,
            policy,
            evidence,
            at: position.at,
            entry: position.entry,
        }));
    }

    /// Applies casework: what officers do before a decision, such as reserving the case, adding notes or giving the
    /// first of two rulings. Returns false for every other event.
    fn apply_casework(&mut self, position: LogPosition, by: &Actor, event: &Event) -> bool {
        let Actor::External { principal, .. } = by else {
            return false;
        };
        let by = principal.clone();
        match event {
            Event::Reserved { ends, .. } => {
                let is_active = *ends > position.at;
                self.attention.reservation = is_active.then_some(Reservation { by, ends: *ends });
            }
            Event::Reassigned { to, ends, .. } => {
                self.attention.reservation = to.clone().map(|by| Reservation { by, ends: *ends });
            }
            &Event::NoteAdded { text, mark, .. } => self.targeting.notes.push(Note {
                entry: position.entry,
                by,
                at: position.at,
                text,
                mark,
                retracted: false,
            }),
            Event::NoteRetracted { note, .. } => {
                for existing in &mut self.targeting.notes {
                    existing.retracted |= existing.entry == *note;
                }
            }
            Event::RulingSealed { seal, ends, .. } => {
                self.attention.reservation = None;
                self.attention.awaited = Some(Awaited::Second {
                    by,
                    seal: *seal,
                    at: position.at,
                    ends: *ends,
                });
            }
            Event::RulingsDiffer {
                first,
                ruling,
                reason,
                ends,
                ..
            } => {
                self.attention.reservation = None;
                self.attention.awaited = Some(Awaited::Third {
                    first: first.adjudication.clone(),
                    second: Adjudication {
                        ruling: *ruling,
                        by,
                        reason: reason.clone(),
                        at: position.at,
                    },
                    ends: *ends,
                });
            }
            Event::ApprovalRequested { .. } | Event::RequestRejected { .. } | Event::ReferenceResultRecorded { .. } => {
            }
            _ => return false,
        }
        true
    }

    fn apply_ruling(&mut self, position: LogPosition, actor: &Actor, ruling: Ruling, reason: String) {
        let Actor::External { principal, .. } = actor else {
            return;
        };
        self.attention.reservation = None;
        self.targeting.review_due &= ruling != Ruling::Release;
        self.visit.lane_work.rescan_order.take_if(|_| ruling != Ruling::Hold);
        self.visit.lane_work.needs_ruling = false;
        if ruling == Ruling::Release {
            let missing = self.missing_due_sensors();
            self.visit.lane_work.signed_off.extend(missing);
            self.live_passes.clear_suspicion();
        }
        for scan in self.scans.iter_mut().filter(|_| ruling == Ruling::Release) {
            scan.suspicion = Tier::Release;
        }
        for review in self.image_reviews.iter_mut().filter(|_| ruling == Ruling::Release) {
            review.overruled |= review.is_adverse();
        }
        match (ruling, &mut self.visit.related_find) {
            (Ruling::Release, Some(related)) => Arc::make_mut(related).reviewed = Some(position.entry),
            (Ruling::Release, None) => {}
            (Ruling::Hold | Ruling::Seize, _) => self.cancel_unused_permit(),
        }
        self.stage = match ruling {
            Ruling::Release => Stage::Released,
            Ruling::Hold => Stage::Held,
            Ruling::Seize => Stage::Seized,
        };
        self.adjudications.push(Adjudication {
            ruling,
            by: principal.clone(),
            reason,
            at: position.at,
        });
    }

    fn merge_announcement(&mut self, position: LogPosition, actor: &Actor, findings: Vec<Finding>) {
        self.record_load_changes(&findings, position.at);
        self.findings.extend(findings);
        if let Actor::External { source, .. } = actor
            && *source != self.source
            && !self.other_sources.contains(source)
        {
            self.other_sources.push(source.clone());
        }
    }

    fn amend(&mut self, position: LogPosition, amendment: Amendment) {
        let Amendment {
            terminal,
            ready_at,
            due_at,
            priority,
        } = amendment;
        if terminal.is_some() {
            self.visit.lane_work.window = None;
        }
        self.terminal = terminal.unwrap_or_else(|| self.terminal.clone());
        self.due_at = due_at.or(self.due_at);
        self.priority = priority.unwrap_or(self.priority);
        if let Some(ready_at) = ready_at {
            self.ready_at = ready_at;
            if ready_at > position.at {
                // The container is booked for another time, so its wait starts again.
                self.visit.lane_work.absences = None;
            }
            if self.stage == Stage::Queued && ready_at > position.at {
                self.stage = Stage::Profiled;
            }
        }
    }

    /// Adds, replaces or removes a declaration.
    fn update_declarations(&mut self, declaration: Option<PackedManifest>, replaces: Option<u32>) {
        let declarations = revise_declarations(self.individual_declarations(), declaration, replaces);
        let same_loads = self.findings.iter().filter(|item| item.code == FindingCode::SameLoad);
        // The findings say how the ledger merged them, whatever the cluster version is now.
        self.manifest = match same_loads.map(|item| item.field == REPEATED_BILL_FIELD).max() {
            Some(counts_once) => merge_load(&declarations, counts_once),
            None => merge_declarations(&declarations),
        };
        mark_possible_goods(&mut self.manifest, &declarations);
        self.declarations = match declarations.len() {
            1 => Vec::new(),
            _ => declarations,
        };
    }

    fn append_evidence(&mut self, position: LogPosition, pass: PassNo, evidence: impl IntoIterator<Item = Evidence>) {
        self.evidence
            .extend(evidence.into_iter().map(|evidence| RecordedEvidence {
                entry: position.entry,
                pass,
                at: position.at,
                evidence: Arc::new(evidence),
            }));
    }
}
