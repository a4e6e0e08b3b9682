//! Verifies a decision log by replay: converts each event back to its command, decides it again, and compares the
//! result.
//!
//! Replay uses the ledger's own decision code, so each entry is checked against the cluster version that was active
//! when it was written.

mod excerpt;
mod inverse;

use std::collections::VecDeque;

use portcullis_domain::event::{Actor, Event, Leaf};
use portcullis_domain::id::{Digest, EntryNo, InspectionNo};
use portcullis_domain::inspection::Stage;
use portcullis_domain::model::Model;
use portcullis_domain::outcome::{Refusal, RefusalReason};
use portcullis_domain::placement::ActorKey;
use portcullis_domain::ruling::{Awaited, FirstRuling, PENDING_RULING_TTL_MS};
use portcullis_domain::selection::{Draw, Selection};
use portcullis_domain::version::Rule;
use portcullis_domain::visit::Closure;

use super::announcements::is_changeable;
use super::{Decision, Ledger};

pub use excerpt::CaseReplay;

/// A log entry (a leaf of the Merkle tree) whose random draw, if any, has been verified against its proof. The draw
/// decides whether a container is sampled at random. Verifying it is the slowest check and is stateless, so callers can
/// run it in parallel.
#[derive(Debug, Clone)]
pub struct DrawVerifiedLeaf(Leaf);

impl DrawVerifiedLeaf {
    /// Verifies the draw of a leaf.
    ///
    /// # Errors
    /// Fails if the proof is invalid or yields a different draw.
    pub fn new(leaf: Leaf) -> Result<Self, String> {
        if let Event::Selected {
            equipment, selection, ..
        } = &leaf.event
            && let Some(draw) = &selection.draw
            && Draw::from_proof(draw.key, equipment, draw.visit, draw.proof).as_ref() != Some(draw)
        {
            return Err(format!("the random draw of {equipment} does not follow from its proof"));
        }
        Ok(Self(leaf))
    }

    /// Returns the verified leaf.
    pub fn leaf(&self) -> &Leaf {
        &self.0
    }
}

/// Replays and verifies a whole log from entry 0. Like a live ledger, it holds only open inspections in memory.
#[derive(Debug, Clone, Default)]
pub struct Replay {
    ledger: Ledger,
    /// Follow-up events of the last command, which must come next in the log.
    expected_events: VecDeque<Event>,
}

impl Replay {
    /// Returns the state after the entries replayed so far.
    pub fn ledger(&self) -> &Ledger {
        &self.ledger
    }

    /// Checks the next entry and applies it. `hash` is its [`leaf_hash`](portcullis_domain::merkle::leaf_hash).
    ///
    /// # Errors
    /// Fails if the ledger would not have written this entry. The replay cannot continue after an error.
    pub fn verify_and_apply(&mut self, DrawVerifiedLeaf(leaf): DrawVerifiedLeaf, hash: Digest) -> Result<(), String> {
        let ledger = &mut self.ledger;
        let entry = EntryNo(ledger.log.size());
        if let Some(expected) = self.expected_events.pop_front() {
            if (&leaf.event, &leaf.actor, leaf.number) != (&expected, &Actor::Cluster, ledger.command_no) {
                return Err(format!("the previous entry requires a {} entry here", expected.kind()));
            }
            ledger.log.append(hash);
            ledger.evolve(entry, leaf);
            return Ok(());
        }
        if let Some(expected) = ledger.next_follow_up_event().map(|event| ledger.in_stored_form(event)) {
            ledger.advance_command_number();
            if (&leaf.event, &leaf.actor, leaf.number) != (&expected, &Actor::Cluster, ledger.command_no) {
                return Err(format!("an earlier entry requires the entry {} here", expected.kind()));
            }
            ledger.log.append(hash);
            ledger.evolve(entry, leaf);
            return Ok(());
        }
        if leaf.number <= ledger.command_no {
            return Err(format!(
                "it is out of order: command {} follows command {}",
                leaf.number.0, ledger.command_no.0
            ));
        }
        (ledger.command_no, ledger.now) = (leaf.number, leaf.at);
        ledger.rederive(&leaf)?;
        ledger.log.append(hash);
        let alarms = ledger.evolve(entry, leaf).into_iter();
        self.expected_events
            .extend(alarms.map(|alarm| Event::DriftAlarmed { alarm }));
        self.expected_events.extend(ledger.rollback_due());
        Ok(())
    }
}

impl Ledger {
    fn rederive(&mut self, leaf: &Leaf) -> Result<(), String> {
        if self.cluster.is_none() && !matches!(leaf.event, Event::Founded { .. }) {
            return Err("the first log entry must bootstrap the cluster".to_owned());
        }
        match &leaf.event {
            // These events are valid only as follow-ups of an earlier entry, which the caller has already ruled out.
            Event::DriftAlarmed { .. } | Event::CanaryRolledBack { .. } => Err(NO_CAUSE_ERROR.to_owned()),
            Event::StopApplied { .. }
            | Event::StopRemoved { .. }
            | Event::RelatedFindNoted { .. }
            | Event::ReleaseSuspended { .. }
            | Event::ReleaseResumed { .. }
            | Event::ImageReviewOpened { .. }
            | Event::ChecksChanged { .. }
            | Event::ScanWaived { .. }
            | Event::ScanWaiverRevoked { .. }
            | Event::VisitClosed {
                closure: Closure::LeftEarly,
                cleared: false,
                ..
            }
            | Event::CauseRemoved { .. } => Err(NO_CAUSE_ERROR.to_owned()),
            Event::RolloutStopped { .. } | Event::EvidenceCompleted { .. } if leaf.actor == Actor::Cluster => {
                Err(NO_CAUSE_ERROR.to_owned())
            }
            Event::Amended { amendment, .. } if leaf.actor == Actor::Cluster && amendment.sets_urgency() => {
                Err(NO_CAUSE_ERROR.to_owned())
            }
            Event::SelectionCarriedOver { equipment, .. } => {
                match self.carry_over_event(equipment).as_ref() == Some(&leaf.event) {
                    true => Ok(()),
                    false => Err("it does not match the visit whose exit was retracted".to_owned()),
                }
            }
            Event::Restored { former, size, root, .. } => {
                match (Some(*former), *size, *root) == (self.cluster, self.log.size(), self.log.root()) {
                    true => Ok(()),
                    false => Err("the restore does not match the preceding log".to_owned()),
                }
            }
            Event::RecoveryStarted { size: 0, .. } if self.is_rule_active(Rule::ReplacedClustersFreeze) => {
                self.rederive_case_event(leaf)
            }
            // This event must directly follow the restore, or the version activation after the restore.
            Event::RecoveryStarted { size, .. }
                if leaf.actor != Actor::Cluster || !(1..=2).contains(&self.log.size().saturating_sub(*size)) =>
            {
                Err(NO_CAUSE_ERROR.to_owned())
            }
            Event::VersionActivated { version } if *version <= self.version => {
                Err(format!("cluster version {version} follows version {}", self.version))
            }
            // The model's bytes are not in the log. A placeholder suffices, because decisions only check that the model
            // exists.
            Event::ModelAdded { model, .. } => {
                if let Ok(placeholder) = Model::new([0].as_slice()) {
                    self.policies.add_model(*model, placeholder);
                }
                Ok(())
            }
            _ => self.rederive_case_event(leaf),
        }
    }

    /// Runs the checks shared with [`CaseReplay`].
    fn rederive_case_event(&mut self, leaf: &Leaf) -> Result<(), String> {
        match &leaf.event {
            Event::Announced {
                inspection,
                announcement,
                ..
            } => {
                if let Actor::Placed {
                    key: ActorKey::Lane(id),
                    ..
                } = leaf.actor
                    && self.is_rule_active(Rule::AllPassesCount)
                {
                    // `CaseReplay` sees only an excerpt of the log, which may lack the lane's definition.
                    let terminal = self.lane(id).map_or(&announcement.terminal, |lane| &lane.spec.terminal);
                    return compare_with_logged(
                        self.open_unannounced_visit(id, Ok(terminal), announcement.equipment.clone()),
                        &leaf.event,
                    );
                }
                let checked = announcement.manifest.check();
                checked.map_err(|error| error.to_string())?;
                let external = matches!(leaf.actor, Actor::External { .. });
                let is_new = inspection.0 == leaf.number.0 && self.open_inspection(&announcement.equipment).is_none();
                return match external && is_new {
                    true => Ok(()),
                    false => Err(format!("it cannot open {inspection} for {}", announcement.equipment)),
                };
            }
            Event::RulingSealed { inspection, ends, .. } => {
                let case = self.require_inspection(*inspection).map_err(describe_refusal)?;
                return match case.pending_ruling(self.now).is_none()
                    && *ends == self.now.plus_millis(PENDING_RULING_TTL_MS)
                {
                    true => Ok(()),
                    false => Err("it replaces a pending ruling, or its deadline does not match the rules".to_owned()),
                };
            }
            // Without this check, a single entry could send any container to an officer, bypassing its selection or
            // seizure.
            Event::Disputed { inspection, .. }
            | Event::Amended {
                inspection,
                reopened: true,
                ..
            } => return self.check_reopened(*inspection),
            Event::VisitClosed {
                inspection,
                closure: Closure::LaterVisit,
                ..
            } => {
                let case = self.require_inspection(*inspection).map_err(describe_refusal)?;
                return match self.may_be_superseded(case) && self.superseded_event(case) == leaf.event {
                    true => Ok(()),
                    false => Err(format!("it ends the visit of a container that is {}", case.stage)),
                };
            }
            Event::VisitClosed {
                inspection,
                closure: closure @ (Closure::Unannounced | Closure::Identified),
                ..
            } => {
                let case = self.require_inspection(*inspection).map_err(describe_refusal)?;
                let may_close =
                    self.may_lapse(case) || (*closure == Closure::Identified && self.is_scan_only_visit(case));
                return match may_close && self.close_unannounced_event(case, closure.clone()) == leaf.event {
                    true => Ok(()),
                    false => Err("it ends a visit that has more than clean scans".to_owned()),
                };
            }
            // A recovery or an ordinary exit closed this visit. An excerpt includes neither recoveries nor lane modes.
            Event::VisitClosed {
                inspection,
                closure: Closure::LeftEarly,
                cleared: false,
                ..
            } if self.is_outside_port(*inspection) => return Ok(()),
            Event::VisitClosed {
                inspection,
                closure: Closure::LeftEarly,
                ..
            } => {
                let case = self.require_inspection(*inspection).map_err(describe_refusal)?;
                return match self.early_exit_closure_event(case).as_ref() == Some(&leaf.event) {
                    true => Ok(()),
                    false => Err("it ends the visit of a container that is not released, or has not left".to_owned()),
                };
            }
            Event::Moved {
                inspection, released, ..
            } => {
                let case = self.require_inspection(*inspection).map_err(describe_refusal)?;
                return match *released == (case.stage == Stage::Released) {
                    true => Ok(()),
                    false => Err(format!(
                        "it misstates the release of a container that is {}",
                        case.stage
                    )),
                };
            }
            Event::StopRemoved {
                inspection, released, ..
            } => {
                let case = self.require_inspection(*inspection).map_err(describe_refusal)?;
                // An excerpt lacks the lane's other records, which can defer a release.
                let may_be_deferred = !released && self.aligns_records();
                return match may_be_deferred || *released == self.is_blocked_only_by_one_agency_hold(case) {
                    true => Ok(()),
                    false => Err("the rules give another stage after the hold".to_owned()),
                };
            }
            Event::Reported {
                inspection: Some(no),
                selects_again: true,
                ..
            } => {
                let case = self.require_inspection(*no).map_err(describe_refusal)?;
                return match self.is_rule_active(Rule::ReportsAreReconciled) && self.may_reselect(case) {
                    true => Ok(()),
                    false => Err(format!("it selects a container again that is {}", case.stage)),
                };
            }
            Event::ObservationEnded { inspection, .. } => {
                return match self.require_inspection(*inspection).map_err(describe_refusal)?.stage {
                    Stage::Observed => Ok(()),
                    stage => Err(format!("it ends the observation of a container that is {stage}")),
                };
            }
            Event::Adjudicated { inspection, .. } => self.verify_sealed_ruling(*inspection, None)?,
            Event::Ruled { inspection, first, .. } => self.verify_sealed_ruling(*inspection, first.as_ref())?,
            Event::RulingsDiffer { inspection, first, .. } => self.verify_sealed_ruling(*inspection, Some(first))?,
            _ => {}
        }
        match self.decide_again(leaf)? {
            Some(decision) => compare_with_logged(decision, &leaf.event),
            None => Ok(()),
        }
    }

    fn check_reopened(&self, no: InspectionNo) -> Result<(), String> {
        let case = self.require_inspection(no).map_err(describe_refusal)?;
        match self.is_revocable(case) || (case.is_unannounced() && is_changeable(case)) {
            true => Ok(()),
            false => Err(format!("it revokes a release, but the container is {}", case.stage)),
        }
    }

    /// Verifies a revealed first ruling against its seal and stores it. The log has only the hash of that ruling until
    /// the second officer's entry reveals it.
    fn verify_sealed_ruling(&mut self, no: InspectionNo, revealed: Option<&FirstRuling>) -> Result<(), String> {
        let pending = self.cases.get(no).and_then(|case| case.pending_ruling(self.now));
        let first = match (pending, revealed) {
            (Some(Awaited::Second { by, seal, .. }), Some(first))
                if first.seal(no) == *seal && first.adjudication.by == *by =>
            {
                first.clone()
            }
            (_, Some(first)) => {
                let by = &first.adjudication.by;
                return Err(format!(
                    "the log has no pending sealed ruling of {by} that this one opens"
                ));
            }
            // A first ruling is pending, but this entry does not reveal it. Store a placeholder, so that deciding the
            // command again still takes the first officer into account. The placeholder's content does not matter.
            (Some(Awaited::Second { by, .. }), None) => {
                self.first_ruling(by, portcullis_domain::inspection::Ruling::Hold, String::new(), [0; 16])
            }
            _ => return Ok(()),
        };
        self.sealed_rulings.insert(no, first);
        Ok(())
    }
}

const NO_CAUSE_ERROR: &str = "the previous entry does not lead to it";

fn describe_refusal(refusal: Refusal) -> String {
    match (refusal.reason, refusal.field.as_str()) {
        (_, "inputs.proof") => {
            "its random draw is missing, or is not this visit's draw under the logged key".to_owned()
        }
        (RefusalReason::VerdictDiffers, _) => {
            format!(
                "its recommendation, scores or reasons do not follow from the evidence: {}",
                refusal.detail
            )
        }
        (RefusalReason::DriftChanged, _) => {
            "its recommendation ignores a drift alarm, or names one that was not raised".to_owned()
        }
        _ => format!("the rules refuse it: {}", refusal.detail),
    }
}

fn compare_with_logged(decision: Result<Decision, Refusal>, logged: &Event) -> Result<(), String> {
    let Some(derived) = decision.map_err(describe_refusal)?.event else {
        return Err("the rules write no entry here".to_owned());
    };
    let describe = |selection: &Selection| {
        let (channel, grounds) = (selection.channel().as_str(), selection.grounds.len());
        format!("{channel} (risk {}, grounds: {grounds})", selection.risk)
    };
    Err(match (&derived, logged) {
        _ if derived == *logged => return Ok(()),
        (
            Event::Selected {
                selection: expected, ..
            },
            Event::Selected { selection, .. },
        ) if describe(expected) != describe(selection) => {
            format!(
                "the rules select {}, and the log has {}",
                describe(expected),
                describe(selection)
            )
        }
        (Event::Profiled { queued: false, .. }, Event::Profiled { .. }) => {
            "it queues a container that is not due, or skips its selection".to_owned()
        }
        (Event::ApprovalRequested { action, .. }, Event::Approved { .. }) => {
            format!("no other officer has a current request to {action}")
        }
        (Event::RulingSealed { .. } | Event::Ruled { .. } | Event::RulingsDiffer { .. }, Event::Adjudicated { .. }) => {
            "one officer decides where four-eyes approval is required".to_owned()
        }
        _ if derived.kind() == logged.kind() => format!("the rules give a {} entry with other details", logged.kind()),
        _ => format!("the rules give a {} entry here", derived.kind()),
    })
}
