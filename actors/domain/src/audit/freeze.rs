//! Checks that, after a restore, no container leaves until two officers have confirmed the recovery (P23).

use std::collections::BTreeSet;

use super::Coverage;
use crate::base::finding::is_exercise;
use crate::base::id::{InspectionNo, Principal, Timestamp};
use crate::base::version::Rule;
use crate::log::event::{Actor, Event, Leaf};
use crate::screening::approval::RequestKey;

#[derive(Debug, Default)]
pub(super) struct Freeze {
    enforced: bool,
    since: Option<Timestamp>,
    first: Option<Principal>,
    /// Exercises, and containers that had left before the restore.
    exempt: BTreeSet<InspectionNo>,
}

impl Freeze {
    pub(super) fn follow(&mut self, leaf: &Leaf, seen: Coverage, found: &mut impl FnMut(String)) {
        let exempt = leaf
            .event
            .closes()
            .is_some_and(|no| self.exempt.remove(&no) || !seen.all_of(no));
        match (&leaf.event, self.since) {
            (Event::VersionActivated { version }, _) => {
                self.enforced = *version >= Rule::RestoresFreeze.since().number()
            }
            (Event::Restored { .. }, _) if !self.enforced => {}
            (Event::Restored { .. } | Event::RecoveryStarted { .. }, _) => {
                (self.since, self.first) = (Some(leaf.at), None)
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
            ) => self.first = None,
            (Event::RecoveryConfirmed { first, .. }, Some(_)) => match &leaf.actor {
                Actor::External { principal, .. } if first.is_none() => self.first = Some(principal.clone()),
                Actor::External { principal, .. } if *first == self.first && first.as_ref() != Some(principal) => {
                    self.since = None
                }
                _ => found("it ends the freeze without two officers".to_owned()),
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
            ) if !exempt => found(format!("it lets {equipment} leave while releases are frozen")),
            _ => {}
        }
    }
}
