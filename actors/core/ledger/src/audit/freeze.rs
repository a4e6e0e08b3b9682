//! Checks the release freeze: after a restore from a backup, no container leaves until two officers have confirmed the
//! recovery.

use std::collections::BTreeSet;

use portcullis_domain::approval::RequestKey;
use portcullis_domain::event::{Actor, Event, Leaf};
use portcullis_domain::finding::is_exercise;
use portcullis_domain::id::{InspectionNo, Principal, Timestamp};
use portcullis_domain::version::Rule;

use super::Coverage;

#[derive(Debug, Default)]
pub(super) struct FreezeAudit {
    /// Whether the active cluster version freezes releases after a restore.
    enforced: bool,
    frozen_since: Option<Timestamp>,
    first_officer: Option<Principal>,
    /// Exercises, and containers that had left before the restore.
    exempt: BTreeSet<InspectionNo>,
}

impl FreezeAudit {
    pub(super) fn apply(&mut self, leaf: &Leaf, coverage: Coverage, report_violation: &mut impl FnMut(String)) {
        let exempt = leaf
            .event
            .closed_inspection()
            .is_some_and(|inspection| self.exempt.remove(&inspection) || !coverage.covers(inspection));
        match (&leaf.event, self.frozen_since) {
            (Event::VersionActivated { version }, _) => {
                self.enforced = *version >= Rule::RestoresFreeze.since().number()
            }
            (Event::Restored { .. }, _) if !self.enforced => {}
            (Event::Restored { .. } | Event::RecoveryStarted { .. }, _) => {
                (self.frozen_since, self.first_officer) = (Some(leaf.at), None)
            }
            (
                Event::Announced {
                    inspection, findings, ..
                },
                _,
            ) if is_exercise(findings) => {
                self.exempt.insert(*inspection);
            }
            (Event::Reported { inspection, report, .. }, Some(since))
                if report.kind.is_exit() && report.moved_at().is_some_and(|at| at < since) =>
            {
                self.exempt.extend(*inspection)
            }
            (
                Event::RequestRejected {
                    request: RequestKey::Recovery,
                    ..
                },
                _,
            ) => self.first_officer = None,
            (
                Event::RecoveryConfirmed {
                    first: first_confirmer, ..
                },
                Some(_),
            ) => match &leaf.actor {
                Actor::External { principal, .. } if first_confirmer.is_none() => {
                    self.first_officer = Some(principal.clone())
                }
                Actor::External { principal, .. }
                    if *first_confirmer == self.first_officer && first_confirmer.as_ref() != Some(principal) =>
                {
                    self.frozen_since = None
                }
                _ => report_violation("it ends the freeze without two officers".to_owned()),
            },
            (
                Event::Departed { equipment, .. }
                | Event::VisitClosed {
                    equipment,
                    cleared: true,
                    ..
                }
                | Event::MovePermitted { equipment, .. }
                | Event::MoveStarted { equipment, .. }
                | Event::RemovalAuthorized { equipment, .. }
                | Event::ReleaseResumed { equipment, .. },
                Some(_),
            ) if !exempt => report_violation(format!("it lets {equipment} leave while releases are frozen")),
            _ => {}
        }
    }
}
