//! Tracks each open visit's load and exits, so that a release covers only one load and one exit. Applies from cluster
//! version 6.
//!
//! A visit's *baseline* is the declared load that later documents are compared with. An *early exit* is an exit without
//! a release.

use std::sync::Arc;

use imbl::{OrdMap, OrdSet};
use portcullis_domain::codec::canonical;
use portcullis_domain::comparison::Baseline;
use portcullis_domain::detail::legacy;
use portcullis_domain::event::Event;
use portcullis_domain::evidence::Modality;
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::id::{InspectionNo, Timestamp};
use portcullis_domain::images::is_defective;
use portcullis_domain::inspection::{Inspection, Ruling, Stage};
use portcullis_domain::routing::ArrivalMode;
use portcullis_domain::scans::RecordedScan;
use portcullis_domain::visit::Closure;

use crate::ledger::Ledger;
use crate::ledger::announcements::is_changeable;
use crate::ledger::exits::{DUPLICATE_EXIT_WINDOW_MS, is_cleared};
use crate::ledger::unreleased_exits::is_reported_exit;

/// Part of a log entry that replays derive again, so it must never change.
const RESCAN_REASON: &str = "the load may have changed since its scan";

/// The load baselines and early exits of open visits. Cloning is O(1).
#[derive(Debug, Clone, PartialEq, Default)]
pub(in crate::ledger) struct Releases {
    /// Baselines equal to [`Baseline::UNCHANGED`] are omitted.
    baselines: OrdMap<InspectionNo, Arc<Baseline>>,
    early_exits: OrdMap<InspectionNo, EarlyExit>,
    /// The inspections that have an early exit and have just changed, so they may now be released. Empty between
    /// commands.
    to_recheck: OrdSet<InspectionNo>,
    /// The inspections whose load has changed since their decision. Empty between commands.
    outdated: OrdSet<InspectionNo>,
}

canonical!(struct Releases { baselines, early_exits } besides { to_recheck, outdated });

/// A reported exit without a release. It is tracked until the container has returned and been scanned or examined
/// again.
#[derive(Debug, Clone, Copy, PartialEq)]
struct EarlyExit {
    at: Timestamp,
    has_returned: bool,
}

canonical!(struct EarlyExit { at, has_returned });

impl Releases {
    pub(in crate::ledger) fn end_visit(&mut self, no: InspectionNo) {
        self.baselines.remove(&no);
        self.early_exits.remove(&no);
    }

    pub(in crate::ledger) fn set_baseline(&mut self, no: InspectionNo, baseline: Baseline) {
        match baseline == *Baseline::UNCHANGED {
            true => self.baselines.remove(&no),
            false => self.baselines.insert(no, Arc::new(baseline)),
        };
    }
}

impl Ledger {
    pub(in crate::ledger) fn load_baseline(&self, no: InspectionNo) -> &Baseline {
        let stored = self.reconciliation.releases.baselines.get(&no);
        stored.map_or(Baseline::UNCHANGED, Arc::as_ref)
    }

    /// Returns when the open visit's early exit was reported, if it has one. A later release then applies to that exit,
    /// and does not allow the container to leave again.
    pub(in crate::ledger) fn early_exit_at(&self, no: InspectionNo) -> Option<Timestamp> {
        self.reconciliation.releases.early_exits.get(&no).map(|exit| exit.at)
    }

    /// Returns whether a container has left without a release and has not been reported as returned.
    pub(in crate::ledger) fn is_outside_port(&self, no: InspectionNo) -> bool {
        self.reconciliation
            .releases
            .early_exits
            .get(&no)
            .is_some_and(|exit| !exit.has_returned)
    }

    /// Returns whether a container left without a release so recently that another exit report is a duplicate.
    pub(in crate::ledger) fn is_duplicate_exit(&self, no: InspectionNo) -> bool {
        let exit = self.reconciliation.releases.early_exits.get(&no);
        exit.is_some_and(|exit| !exit.has_returned && self.now.millis_since(exit.at) <= DUPLICATE_EXIT_WINDOW_MS)
    }

    /// Initialises tracking from the current state of the open visits when cluster version 6 is activated.
    pub(in crate::ledger) fn start_tracking_releases(&mut self) {
        for case in Vec::from_iter(self.cases.iter_from(InspectionNo(0)).cloned()) {
            let baseline = self.comparison_context(&case).baseline_accepting_all();
            let releases = &mut self.reconciliation.releases;
            releases.set_baseline(case.no, baseline);
            if case.findings.iter().any(legacy::ledger::is_reported_exit) {
                releases.early_exits.insert(
                    case.no,
                    EarlyExit {
                        at: self.now,
                        has_returned: false,
                    },
                );
                releases.to_recheck.insert(case.no);
            }
        }
    }

    /// Updates the load baseline. Must be called before `event` is applied.
    pub(in crate::ledger) fn track_load(&mut self, no: InspectionNo, event: &Event) {
        let context = || Some(self.comparison_context(self.cases.get(no)?));
        let baseline = match event {
            Event::Amended {
                declaration, replaces, ..
            } if declaration.is_some() || replaces.is_some() => {
                context().and_then(|context| context.baseline_after(declaration.as_ref(), *replaces))
            }
            Event::Concluded { .. }
            | Event::Observed { .. }
            | Event::Adjudicated {
                ruling: Ruling::Release,
                ..
            }
            | Event::Ruled {
                ruling: Ruling::Release,
                ..
            } => context().map(|context| context.baseline_accepting_all()),
            _ => None,
        };
        if let Some(baseline) = baseline {
            self.reconciliation.releases.set_baseline(no, baseline);
        }
    }

    /// Queues an inspection for [`Self::next_load_change_event`] if it was decided on an earlier load. An arrival changes
    /// no load, and only shows that a scan was too early.
    pub(in crate::ledger) fn track_load_change(&mut self, no: InspectionNo, is_arrival: bool) {
        let is_outdated = |case: &Inspection| match case.conclusion {
            Some(_) => case.was_decided_on_earlier_load(),
            None => !is_arrival && case.stage == Stage::Released && !is_changeable(case),
        };
        let case = self
            .cases
            .get(no)
            .filter(|case| case.visit.lane_work.load_since.is_some());
        if case.is_some_and(|case| is_outdated(case)) {
            self.reconciliation.releases.outdated.insert(no);
        }
    }

    /// Returns the next event that sends a changed load back to the lane, or to the officer, that had decided on it. An
    /// observe-only lane's result was no release, and an exercise has no truck.
    pub(in crate::ledger) fn next_load_change_event(&mut self) -> Option<Event> {
        while let Some(no) = self.reconciliation.releases.outdated.remove_min() {
            let is_exempt = |case: &Inspection| {
                case.has_rescan_order() || case.rollout.observed || case.is_exercise() || case.stage == Stage::Seized
            };
            let Some(case) = self.cases.get(no).filter(|case| !is_exempt(case)) else {
                continue;
            };
            let (inspection, equipment) = (no, case.equipment.clone());
            return Some(match case.conclusion {
                Some(_) => Event::RescanOrdered {
                    inspection,
                    equipment,
                    reason: RESCAN_REASON.to_owned(),
                },
                None => Event::Disputed {
                    inspection,
                    equipment,
                    findings: vec![Finding::typed(
                        FindingCode::PlanDiffers,
                        "visit",
                        detail!("load-changed-after-release"),
                    )],
                },
            });
        }
        None
    }

    /// Updates the early exit state. Must be called before `event` is applied.
    pub(in crate::ledger) fn track_exit(&mut self, no: InspectionNo, event: &Event) {
        let Releases {
            early_exits,
            to_recheck,
            ..
        } = &mut self.reconciliation.releases;
        if is_reported_exit(event) {
            early_exits.insert(
                no,
                EarlyExit {
                    at: self.now,
                    has_returned: false,
                },
            );
        }
        let Some(exit) = early_exits.get(&no).copied() else {
            return;
        };
        to_recheck.insert(no);
        match event {
            Event::PassStarted { .. }
            | Event::Moved {
                arrived: Some(ArrivalMode::GateIn),
                ..
            } => {
                early_exits.insert(
                    no,
                    EarlyExit {
                        has_returned: true,
                        ..exit
                    },
                );
            }
            Event::EvidenceRecorded {
                completes_pass: true, ..
            }
            | Event::ExaminationRecorded { .. }
                if exit.has_returned =>
            {
                early_exits.remove(&no);
            }
            _ => {}
        }
    }

    pub(in crate::ledger) fn next_early_exit_closure(&mut self) -> Option<Event> {
        while let Some(no) = self.reconciliation.releases.to_recheck.get_min().copied() {
            if let Some(case) = self.cases.get(no)
                && let due @ Some(_) = self
                    .early_exit_closure_event(case)
                    .or_else(|| self.ordinary_exit_closure(case))
            {
                return due;
            }
            self.reconciliation.releases.to_recheck.remove(&no);
        }
        None
    }

    /// Returns the event that closes the visit, if its container is now cleared but has already left.
    pub(in crate::ledger) fn early_exit_closure_event(&self, case: &Inspection) -> Option<Event> {
        let exit = self.reconciliation.releases.early_exits.get(&case.no)?;
        let may_leave =
            matches!(case.stage, Stage::Released | Stage::Observed) && is_cleared(self, case) && !self.is_frozen();
        let was_rescanned = exit.has_returned && has_image_since(case, exit.at);
        (may_leave && !was_rescanned).then(|| Event::VisitClosed {
            inspection: case.no,
            equipment: case.equipment.clone(),
            closure: Closure::LeftEarly,
            cleared: true,
        })
    }
}

fn has_image_since(case: &Inspection, since: Timestamp) -> bool {
    let is_image = |scan: &RecordedScan| {
        let mut pass_evidence = case.evidence.iter().filter(|recorded| recorded.pass == scan.pass);
        pass_evidence
            .any(|recorded| recorded.evidence.modality == Modality::Radiography && !is_defective(&recorded.evidence))
    };
    case.usable_scans()
        .any(|recorded| recorded.at > since && recorded.scan.captured_at > since && is_image(recorded))
}
