//! Checks that no container is released while a release condition is unmet (P19). `selections.rs` covers customs holds
//! and controls.

use std::collections::{BTreeMap, BTreeSet};

use crate::base::finding::{Finding, FindingCode, is_exercise};
use crate::base::id::{Digest, InspectionNo, ListName};
use crate::base::version::Rule;
use crate::freight::document::DocumentKind;
use crate::freight::manifest::Manifest;
use crate::freight::routing::Direction;
use crate::log::event::{Event, Leaf};
use crate::screening::fusion::Reason;
use crate::screening::inspection::{Ruling, Stage};
use crate::screening::policy::Tier;
use crate::screening::targeting::Action;
use crate::screening::visit::{Cause, NqrStatus, StopKey};
use crate::sensing::evidence::{Modality, ThreatFamily};

/// An open inspection that was announced within the audited range.
#[derive(Debug, Default)]
struct Visit {
    /// A document has listed the goods or declared the container empty.
    declared: bool,
    drawn: bool,
    hits: BTreeMap<Digest, ListName>,
    dismissed: BTreeSet<Digest>,
    contradicted: bool,
    found: bool,
    examined: bool,
    rescan_ordered: bool,
    seized: bool,
    unread: bool,
    related_find: bool,
    left_unreleased: bool,
    on_board: bool,
    neutrons: bool,
    gamma: bool,
    /// The conclusion includes a radiation alarm.
    radiation: bool,
    nqr_ordered: bool,
    nqr_alarm: bool,
    exercise: bool,
    stops: BTreeSet<StopKey>,
    /// For each scan, true if it is suspicious and no officer has released the container since.
    scans: BTreeMap<Digest, bool>,
    unannounced: bool,
    /// Two officers disagreed, so the next ruling comes from a third officer.
    disagreed: bool,
    /// The container may leave. Distinguishes a new release from a selection that only repeats the `Released` stage.
    cleared: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum By {
    System,
    OneOfficer,
    TwoOfficers,
}

#[derive(Debug, Default)]
pub(super) struct Gate {
    enforced: bool,
    visits: BTreeMap<InspectionNo, Visit>,
}

impl Gate {
    pub(super) fn follow(&mut self, leaf: &Leaf, found: &mut impl FnMut(String)) {
        match &leaf.event {
            Event::VersionActivated { version } => self.enforced = *version >= Rule::ReleasesAreGated.since().number(),
            Event::Announced {
                inspection,
                announcement,
                findings,
            } => {
                let mut visit = Visit {
                    exercise: is_exercise(findings),
                    unannounced: findings.iter().any(|one| one.code == FindingCode::Unannounced),
                    on_board: announcement.manifest.routing.direction == Some(Direction::RemainingOnBoard),
                    declared: is_exercise(findings) || declares(&announcement.manifest),
                    ..Visit::default()
                };
                visit.note(findings);
                self.visits.insert(*inspection, visit);
            }
            Event::Departed { inspection, .. }
            | Event::Withdrawn { inspection, .. }
            | Event::VisitClosed { inspection, .. } => {
                self.visits.remove(inspection);
            }
            // A release freeze does not change decisions.
            Event::ReleaseSuspended { .. } | Event::ReleaseResumed { .. } => {}
            event => {
                let Some(no) = event.subjects().inspections.first().copied() else {
                    return;
                };
                let Some(visit) = self.visits.get_mut(&no) else { return };
                let open = visit.follow(event).and_then(|by| visit.open(by));
                if let Event::Adjudicated {
                    ruling: Ruling::Release,
                    ..
                }
                | Event::Ruled {
                    ruling: Ruling::Release,
                    ..
                } = event
                {
                    visit.related_find = false;
                    visit.scans.values_mut().for_each(|suspicious| *suspicious = false);
                }
                if let Event::Adjudicated { ruling, .. } | Event::Ruled { ruling, .. } = event {
                    visit.seized = *ruling == Ruling::Seize;
                    visit.rescan_ordered &= *ruling == Ruling::Hold;
                }
                visit.cleared = event.clearance().unwrap_or(visit.cleared);
                if let Some(what) = open.filter(|_| self.enforced) {
                    found(format!("it releases {no} {what}"));
                }
            }
        }
    }
}

impl Visit {
    /// Applies the event and, if it is a release, returns the releasing party. Emergency releases are exempt because
    /// they raise an alarm.
    fn follow(&mut self, event: &Event) -> Option<By> {
        match event {
            Event::AnnouncedAgain { findings, .. } | Event::Disputed { findings, .. } => self.note(findings),
            Event::Amended {
                declaration, findings, ..
            } => {
                self.on_board = false;
                self.unannounced &= declaration.is_none();
                self.declared |= declaration.as_ref().is_some_and(|one| declares(one));
                self.note(findings);
            }
            Event::Selected { selection, stage, .. } => {
                let hits = selection.hits().map(|hit| (hit.record, hit.list.clone())).collect();
                let restated = self.cleared && hits == self.hits;
                (self.drawn, self.hits) = (selection.draw.is_some(), hits);
                return (*stage == Stage::Released && !restated).then_some(By::System);
            }
            Event::Approved { action, stage, .. } => {
                if let Action::DismissHit { hit, .. } = action {
                    self.dismissed.insert(*hit);
                }
                self.seized &= !matches!(action, Action::ReverseSeizure { .. });
                return (*stage == Some(Stage::Released)).then_some(By::System);
            }
            Event::CauseRemoved { cause, stage, .. } => {
                match cause {
                    Cause::Find(_) => self.related_find = false,
                    Cause::Scan(notice) => drop(self.scans.remove(notice)),
                    Cause::List(name) => self
                        .dismissed
                        .extend(self.hits.iter().filter(|(_, list)| *list == name).map(|(hit, _)| *hit)),
                }
                return (*stage == Some(Stage::Released)).then_some(By::System);
            }
            Event::ExaminationRecorded { examination, .. } => {
                (self.examined, self.found) = (true, !examination.finds.is_empty())
            }
            Event::RescanOrdered { .. } => self.rescan_ordered = true,
            Event::EvidenceCompleted { released, .. } => {
                self.rescan_ordered = false;
                return released.then_some(By::System);
            }
            Event::EvidenceRecorded { evidence, .. } if !self.exercise => {
                let portal = evidence.iter().filter(|one| one.modality == Modality::Radiation);
                for noted in portal.flat_map(|one| &one.findings) {
                    self.neutrons |= noted.finding.code == FindingCode::NeutronAlarm;
                    self.gamma |= noted.finding.code == FindingCode::GammaAlarm;
                }
            }
            Event::ScanRecorded { scan, result, .. } => {
                // A suspicion can lapse: the first documents may explain the scan, or an officer may have cleared an
                // earlier revision. A scan after an examination may also flag the examined cargo again; `Replay` checks
                // that case.
                let is_examined = self.examined && self.cleared && !self.found;
                let flagged = result.verdict.tier > Tier::Release && !is_examined;
                let suspicious = self.scans.entry(scan.id).or_insert(flagged);
                *suspicious = (*suspicious && flagged) || result.suspicion > Tier::Release;
                let stays_cleared = matches!(result.stage, Some(Stage::Released | Stage::Observed));
                return (*suspicious && stays_cleared).then_some(By::System);
            }
            Event::ImageReviewSettled { stage, .. } => return (*stage == Some(Stage::Released)).then_some(By::System),
            Event::Moved { routing, .. } => self.on_board &= routing.is_none(),
            Event::LeftUnreleased { .. } => self.left_unreleased = true,
            Event::RelatedFindNoted { .. } => self.related_find = true,
            Event::NqrReported { status, .. } => match status {
                NqrStatus::Ordered => self.nqr_ordered = true,
                NqrStatus::NoAlarm => self.nqr_ordered = false,
                NqrStatus::Alarm => self.nqr_alarm = true,
                NqrStatus::Inconclusive => {}
            },
            Event::StopApplied { stop, .. } => drop(self.stops.insert(stop.key.clone())),
            Event::StopRemoved { key, released, .. } => {
                self.stops.remove(key);
                return released.then_some(By::System);
            }
            Event::Concluded { verdict, .. } => {
                let is_nuclear = |reason: &Reason| {
                    matches!(
                        reason,
                        Reason::Score {
                            family: ThreatFamily::Nuclear,
                            ..
                        }
                    )
                };
                self.radiation = self.neutrons || (self.gamma && verdict.reasons.iter().any(is_nuclear));
                return (verdict.tier == Tier::Release).then_some(By::System);
            }
            Event::Observed { .. } => return Some(By::System),
            Event::RulingsDiffer { .. } => self.disagreed = true,
            Event::Adjudicated { ruling, .. } => {
                let third = std::mem::take(&mut self.disagreed);
                return (*ruling == Ruling::Release).then_some(if third { By::TwoOfficers } else { By::OneOfficer });
            }
            Event::Ruled { ruling, first, .. } => {
                return (*ruling == Ruling::Release && first.is_some()).then_some(By::TwoOfficers);
            }
            _ => {}
        }
        None
    }

    fn note(&mut self, findings: &[Finding]) {
        use FindingCode::{GoodsDiffer, GoodsLate, PlanDiffers};
        self.unread |= findings.iter().any(|one| one.code == FindingCode::TextUnread);
        let mut codes = findings.iter().map(|one| one.code);
        self.contradicted |= codes.any(|code| matches!(code, GoodsDiffer | GoodsLate | PlanDiffers));
    }

    fn open(&self, by: By) -> Option<&'static str> {
        let unreviewed = by == By::System;
        let entries = [
            (self.seized, "although it is seized"),
            (!self.stops.is_empty(), "past an agency's hold"),
            (
                self.radiation && by != By::TwoOfficers,
                "after a radiation alarm, without two officers",
            ),
            (
                self.nqr_alarm && by != By::TwoOfficers,
                "after an NQR alarm, without two officers",
            ),
            (
                self.nqr_ordered && by != By::TwoOfficers,
                "before its NQR check, without two officers",
            ),
            (
                self.related_find && unreviewed,
                "without a review after a find on its bill",
            ),
            (
                self.left_unreleased && unreviewed,
                "without a review of its unreleased exit",
            ),
            (
                self.scans.values().any(|suspicious| *suspicious) && unreviewed,
                "without a review of its suspicious scan",
            ),
            (
                self.rescan_ordered && by != By::TwoOfficers,
                "before its rescan, without two officers",
            ),
            (self.unannounced, "although no document has named it"),
            (self.unread && unreviewed, "without a review of its unread text"),
            (self.on_board && unreviewed, "although its cargo is for another port"),
            (
                self.hits.keys().any(|hit| !self.dismissed.contains(hit)),
                "past an open watch-list hit",
            ),
            (self.drawn && !self.declared, "before its goods are declared"),
            (
                self.found && by != By::TwoOfficers,
                "after a find, without two officers",
            ),
            (
                self.contradicted && unreviewed,
                "without a review of its contradicting documents",
            ),
        ];
        entries.into_iter().find_map(|(open, what)| open.then_some(what))
    }
}

fn declares(manifest: &Manifest) -> bool {
    manifest.empty || (DocumentKind::of(manifest) != DocumentKind::Plan && !manifest.goods.is_empty())
}
