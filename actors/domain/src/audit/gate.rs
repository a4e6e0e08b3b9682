//! Nothing is released past an open hit, a missing manifest, a contradiction or a find (P19). `selections.rs` covers holds and controls.

use std::collections::{BTreeMap, BTreeSet};

use crate::base::finding::{Finding, FindingCode, is_exercise};
use crate::base::id::{Digest, InspectionNo};
use crate::base::version::Rule;
use crate::freight::document::DocumentKind;
use crate::freight::manifest::Manifest;
use crate::log::event::{Event, Leaf};
use crate::screening::inspection::{Ruling, Stage};
use crate::screening::policy::Tier;
use crate::screening::targeting::Action;

/// An open inspection whose announcement was seen.
#[derive(Debug, Default)]
struct Visit {
    /// Some document has named its goods, or called it empty.
    declared: bool,
    drawn: bool,
    hits: BTreeSet<Digest>,
    dismissed: BTreeSet<Digest>,
    contradicted: bool,
    found: bool,
    /// Two officers have disagreed, so the next ruling is a third one's.
    disagreed: bool,
    /// It may leave. A selection that changes nothing about that repeats the stage.
    cleared: bool,
}

/// Who releases a container.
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
                let visit = Visit {
                    declared: is_exercise(findings) || declares(&announcement.manifest),
                    ..Visit::default()
                };
                self.visits.insert(*inspection, visit);
            }
            Event::Departed { inspection, .. } | Event::Withdrawn { inspection, .. } => {
                self.visits.remove(inspection);
            }
            event => {
                let Some(no) = event.subjects().inspections.first().copied() else {
                    return;
                };
                let Some(visit) = self.visits.get_mut(&no) else { return };
                let open = visit.follow(event).and_then(|by| visit.open(by));
                visit.cleared = event.clearance().unwrap_or(visit.cleared);
                if let Some(what) = open.filter(|_| self.enforced) {
                    found(format!("it releases {no} {what}"));
                }
            }
        }
    }
}

impl Visit {
    /// Some if the event releases the container. An emergency release raises an alarm instead.
    fn follow(&mut self, event: &Event) -> Option<By> {
        match event {
            Event::AnnouncedAgain { findings, .. } | Event::Disputed { findings, .. } => self.note(findings),
            Event::Amended {
                declaration, findings, ..
            } => {
                self.declared |= declaration.as_ref().is_some_and(|one| declares(one));
                self.note(findings);
            }
            Event::Selected { selection, stage, .. } => {
                let hits = selection.hits().map(|hit| hit.record).collect();
                let restated = self.cleared && hits == self.hits;
                (self.drawn, self.hits) = (selection.draw.is_some(), hits);
                return (*stage == Stage::Released && !restated).then_some(By::System);
            }
            Event::Approved { action, stage, .. } => {
                if let Action::DismissHit { hit, .. } = action {
                    self.dismissed.insert(*hit);
                }
                return (*stage == Some(Stage::Released)).then_some(By::System);
            }
            Event::ExaminationRecorded { examination, .. } => self.found = !examination.finds.is_empty(),
            Event::Concluded { verdict, .. } => return (verdict.tier == Tier::Release).then_some(By::System),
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
        let mut codes = findings.iter().map(|one| one.code);
        self.contradicted |= codes.any(|code| matches!(code, GoodsDiffer | GoodsLate | PlanDiffers));
    }

    fn open(&self, by: By) -> Option<&'static str> {
        let entries = [
            (!self.hits.is_subset(&self.dismissed), "past an open watch-list hit"),
            (self.drawn && !self.declared, "before its goods are declared"),
            (
                self.found && by != By::TwoOfficers,
                "after a find, without two officers",
            ),
            (
                self.contradicted && by == By::System,
                "without a review of its contradicting documents",
            ),
        ];
        entries.into_iter().find_map(|(open, what)| open.then_some(what))
    }
}

fn declares(manifest: &Manifest) -> bool {
    manifest.empty || (DocumentKind::of(manifest) != DocumentKind::Plan && !manifest.goods.is_empty())
}
