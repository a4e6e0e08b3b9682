//! The effect of selections, holds, approvals and examinations on an inspection.

use std::sync::Arc;

use super::LogPosition;
use crate::base::id::Principal;
use crate::log::event::{Actor, Event};
use crate::screening::examination::ExaminationRecord;
use crate::screening::inspection::{Adjudication, Inspection, Ruling, Stage};
use crate::screening::selection::{Controls, Ground, Hold};
use crate::screening::targeting::Action;

impl Inspection {
    /// Applies a targeting or examination event. Ignores other events.
    pub(super) fn apply_targeting_event(&mut self, position: LogPosition, actor: &Actor, event: Event) {
        let was_referred = self.is_referred_for_scan();
        let targeting = &mut self.targeting;
        match (event, actor) {
            (
                Event::Selected {
                    selection,
                    added,
                    stage,
                    hold,
                    ..
                },
                _,
            ) => {
                targeting.selection = Some(selection);
                targeting.selected = Some((position.entry, position.at));
                // If the manifest was rescored since the last selection (`stale`), any waiver ends. `suspended` holds
                // the waived controls.
                if std::mem::take(&mut targeting.stale) {
                    (targeting.waived, targeting.suspended) = Default::default();
                }
                targeting.review_due |= added.review;
                targeting.examination_due |= added.examine;
                // A deliberate bug for mutation tests. Production builds omit this statement.
                mutant!(SelectionLowered, targeting.examination_due = added.examine);
                targeting.hold = hold.or(targeting.hold.take());
                self.stage = stage;
                if !was_referred && self.is_referred_for_scan() {
                    self.scans.iter_mut().for_each(|scan| scan.before_referral = true);
                }
            }
            (Event::HoldPlaced { note, .. }, Actor::External { principal, .. }) => {
                targeting.hold = Some(Arc::new(Hold {
                    by: principal.clone(),
                    at: position.at,
                    entry: position.entry,
                    note,
                }));
                targeting.selected = Some((position.entry, position.at));
                if matches!(self.stage, Stage::Released | Stage::Observed | Stage::UnderReview) {
                    self.stage = Stage::Held;
                }
                self.cancel_unused_permit();
            }
            (
                Event::Approved {
                    action,
                    first: requester,
                    reason,
                    stage,
                    ..
                },
                Actor::External { principal, .. },
            ) => {
                self.apply_approved_action(position, action, [requester, principal.clone()], &reason);
                self.stage = stage.unwrap_or(self.stage);
            }
            (
                Event::ExaminationRecorded {
                    examination,
                    correction,
                    ..
                },
                Actor::External { principal, .. },
            ) => {
                targeting.examination_due &= correction.is_some();
                let turned_into_find =
                    targeting.examination_has_finds() == Some(false) && !examination.finds.is_empty();
                if turned_into_find && matches!(self.stage, Stage::Released | Stage::Observed) {
                    self.stage = Stage::Held;
                }
                targeting.examinations.push(Arc::new(ExaminationRecord {
                    examination,
                    correction,
                    by: principal.clone(),
                    at: position.at,
                    entry: position.entry,
                }));
            }
            (Event::ScanWaived { waived, .. }, _) => {
                // Without a selection or conclusion, a later stop would have no deadline for its decision.
                targeting.selected.get_or_insert((position.entry, position.at));
                (self.stage, self.visit.lane_work.waived_scan) = (Stage::Released, Some(waived));
            }
            (Event::ScanWaiverRevoked { stage, .. }, _) => {
                (self.stage, self.visit.lane_work.waived_scan) = (stage, None)
            }
            (Event::PhotoAdded { photo, .. }, _) => targeting.photos.push(photo),
            _ => {}
        }
    }

    fn apply_approved_action(&mut self, position: LogPosition, action: Action, officers: [Principal; 2], reason: &str) {
        let targeting = &mut self.targeting;
        match action {
            Action::Waive { .. } => {
                if let Some(selection) = targeting.selection.as_mut().map(Arc::make_mut) {
                    targeting.suspended.add(&selection.controls);
                    selection.controls = Controls {
                        // The scan cannot be waived if the policy scans every container.
                        scan: selection.grounds.contains(&Ground::Everything),
                        ..Controls::default()
                    };
                }
                (targeting.review_due, targeting.examination_due, targeting.waived) = (false, false, true);
            }
            Action::LiftHold { .. } => targeting.hold = None,
            Action::ReverseSeizure { .. } => self.adjudications.extend(officers.map(|by| Adjudication {
                ruling: Ruling::Hold,
                by,
                reason: format!("seizure reversed: {reason}"),
                at: position.at,
            })),
            Action::DismissHit { hit, .. } => targeting.dismissed.push(hit),
        }
    }
}
