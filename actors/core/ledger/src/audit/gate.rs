//! Checks that no container is released while a release condition is unmet. `selections.rs` covers customs holds, and
//! the scans, document checks and examinations that a container was selected for.

use std::collections::{BTreeMap, BTreeSet};

use portcullis_domain::document::DocumentKind;
use portcullis_domain::event::{Event, Leaf};
use portcullis_domain::evidence::{Modality, ThreatFamily};
use portcullis_domain::finding::{Finding, FindingCode, is_exercise};
use portcullis_domain::fusion::Reason;
use portcullis_domain::gate::manifest_exemption;
use portcullis_domain::id::{Digest, InspectionNo, ListName};
use portcullis_domain::inspection::{Ruling, Stage};
use portcullis_domain::manifest::Manifest;
use portcullis_domain::policy::Tier;
use portcullis_domain::routing::Direction;
use portcullis_domain::targeting::Action;
use portcullis_domain::version::Rule;
use portcullis_domain::visit::{Cause, NqrStatus, StopKey};

/// An open inspection that was announced within the audited range.
#[derive(Debug, Default)]
struct Visit {
    /// A document has listed the goods or declared the container empty.
    contents_declared: bool,
    /// The office receives no manifests.
    is_exempt_from_manifest: bool,
    has_random_draw: bool,
    /// The matching watch-list records, each with the name of its list.
    hits: BTreeMap<Digest, ListName>,
    dismissed_hits: BTreeSet<Digest>,
    documents_conflict: bool,
    /// The latest physical examination found something, such as contraband.
    has_find: bool,
    examined: bool,
    rescan_ordered: bool,
    /// The required sensors that the conclusion lacks, until a later scan has supplied them.
    missing_sensors: Vec<Modality>,
    seized: bool,
    has_unread_text: bool,
    /// The fields of the findings that suspend the release.
    doubts: BTreeSet<String>,
    /// The fields of the findings that name missing input.
    awaited_inputs: BTreeSet<String>,
    has_find_on_same_bill: bool,
    left_unreleased: bool,
    remains_on_board: bool,
    neutron_alarm: bool,
    gamma_alarm: bool,
    /// The conclusion includes a radiation alarm.
    radiation_alarm: bool,
    /// A nuclear quadrupole resonance (NQR) check was ordered and has not cleared the container.
    nqr_ordered: bool,
    nqr_alarm: bool,
    exercise: bool,
    /// Holds on the container's bills, and holds on the container by agencies other than customs.
    agency_holds: BTreeSet<StopKey>,
    /// For each scan, true if it is suspicious and no officer has released the container since.
    scans: BTreeMap<Digest, bool>,
    unannounced: bool,
    /// Two officers disagreed, so the next ruling comes from a third officer.
    officers_disagreed: bool,
    released_by_officer: bool,
    /// The container may leave. Distinguishes a new release from a selection that only repeats the `Released` stage.
    cleared: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ReleasedBy {
    System,
    /// Like `System`, but two officers have waived the image.
    Waiver,
    OneOfficer,
    TwoOfficers,
}

#[derive(Debug, Default)]
pub(super) struct GateAudit {
    /// Whether the active cluster version enforces the release conditions.
    enforced: bool,
    visits: BTreeMap<InspectionNo, Visit>,
}

impl GateAudit {
    pub(super) fn apply(&mut self, leaf: &Leaf, report_violation: &mut impl FnMut(String)) {
        match &leaf.event {
            Event::VersionActivated { version } => self.enforced = *version >= Rule::ReleasesAreGated.since().number(),
            Event::Announced {
                inspection,
                announcement,
                findings,
            } => {
                let mut visit = Visit {
                    exercise: is_exercise(findings),
                    unannounced: findings.iter().any(|finding| finding.code == FindingCode::Unannounced),
                    remains_on_board: announcement.manifest.routing.direction == Some(Direction::RemainingOnBoard),
                    contents_declared: is_exercise(findings) || declares_contents(&announcement.manifest),
                    ..Visit::default()
                };
                visit.record_findings(findings);
                self.visits.insert(*inspection, visit);
            }
            Event::Departed { inspection, .. }
            | Event::Withdrawn { inspection, .. }
            | Event::VisitClosed { inspection, .. } => {
                self.visits.remove(inspection);
            }
            // After a restore, releases are suspended and later resumed. Neither event is a new release decision.
            Event::ReleaseSuspended { .. } | Event::ReleaseResumed { .. } => {}
            event => {
                let Some(inspection) = event.subjects().inspections.first().copied() else {
                    return;
                };
                let Some(visit) = self.visits.get_mut(&inspection) else {
                    return;
                };
                let unmet = visit
                    .apply(event)
                    .and_then(|released_by| visit.unmet_condition(released_by));
                if let Event::Adjudicated {
                    ruling: Ruling::Release,
                    ..
                }
                | Event::Ruled {
                    ruling: Ruling::Release,
                    ..
                } = event
                {
                    (visit.released_by_officer, visit.has_find_on_same_bill) = (true, false);
                    visit.missing_sensors.clear();
                    visit.scans.values_mut().for_each(|suspicious| *suspicious = false);
                }
                if let Event::Adjudicated { ruling, .. } | Event::Ruled { ruling, .. } = event {
                    visit.seized = *ruling == Ruling::Seize;
                    visit.rescan_ordered &= *ruling == Ruling::Hold;
                }
                visit.cleared = event.clearance_change().unwrap_or(visit.cleared);
                if let Some(condition) = unmet.filter(|_| self.enforced) {
                    report_violation(format!("it releases {inspection} {condition}"));
                }
            }
        }
    }
}

impl Visit {
    /// Applies the event and, if it is a release, returns who released the container. Returns `None` for an emergency
    /// release, in which one officer acts in place of two, because that raises an alarm instead.
    fn apply(&mut self, event: &Event) -> Option<ReleasedBy> {
        match event {
            Event::AnnouncedAgain { findings, .. } | Event::Disputed { findings, .. } => self.record_findings(findings),
            Event::Amended {
                declaration, findings, ..
            } => {
                self.remains_on_board = false;
                self.unannounced &= declaration.is_none();
                self.contents_declared |= declaration.as_ref().is_some_and(|item| declares_contents(item));
                self.record_findings(findings);
            }
            Event::Selected { selection, stage, .. } => {
                let hits = selection.hits().map(|hit| (hit.record, hit.list.clone())).collect();
                let repeats_release = self.cleared && hits == self.hits;
                (self.has_random_draw, self.hits) = (selection.draw.is_some(), hits);
                return (*stage == Stage::Released && !repeats_release).then_some(ReleasedBy::System);
            }
            Event::Approved { action, stage, .. } => {
                if let Action::DismissHit { hit, .. } = action {
                    self.dismissed_hits.insert(*hit);
                }
                self.seized &= !matches!(action, Action::ReverseSeizure { .. });
                return (*stage == Some(Stage::Released)).then_some(ReleasedBy::System);
            }
            Event::CauseRemoved { cause, stage, .. } => {
                match cause {
                    Cause::Find(_) => self.has_find_on_same_bill = false,
                    Cause::Alarm(name) => drop(self.doubts.remove(name)),
                    Cause::Scan(scan_id) => drop(self.scans.remove(scan_id)),
                    Cause::List(name) => self
                        .dismissed_hits
                        .extend(self.hits.iter().filter(|(_, list)| *list == name).map(|(hit, _)| *hit)),
                }
                return (*stage == Some(Stage::Released)).then_some(ReleasedBy::System);
            }
            Event::ExaminationRecorded { examination, .. } => {
                (self.examined, self.has_find) = (true, !examination.finds.is_empty())
            }
            Event::ScanWaived { .. } => return Some(ReleasedBy::Waiver),
            Event::SelectionCarriedOver { dismissed, .. } => self.dismissed_hits.extend(dismissed),
            Event::RescanOrdered { .. } => self.rescan_ordered = true,
            Event::EvidenceCompleted { released, .. } => {
                self.rescan_ordered = false;
                self.missing_sensors.clear();
                return released.then_some(ReleasedBy::System);
            }
            Event::ChecksChanged { released, .. } => return released.then_some(ReleasedBy::System),
            Event::EvidenceRecorded { evidence, .. } if !self.exercise => {
                let radiation_evidence = evidence.iter().filter(|item| item.modality == Modality::Radiation);
                for recorded in radiation_evidence.flat_map(|item| &item.findings) {
                    self.neutron_alarm |= recorded.finding.code == FindingCode::NeutronAlarm;
                    self.gamma_alarm |= recorded.finding.code == FindingCode::GammaAlarm;
                }
            }
            Event::ScanRecorded { scan, result, .. } => {
                // A scan can stop being suspicious: the container's first documents may explain it, or an officer may
                // have cleared an earlier revision of the scan. A new scan may also flag cargo that was already
                // examined and released, or repeat a mass that an officer accepted. Those cases are skipped here, because
                // the ledger's `Replay` checks them.
                let is_examined = self.examined && self.cleared && !self.has_find;
                let is_accepted =
                    self.released_by_officer && result.verdict.reasons.iter().all(Reason::is_mass_mismatch);
                let flagged = result.verdict.tier > Tier::Release && !is_examined && !is_accepted && !scan.clues.trial;
                let suspicious = self.scans.entry(scan.id).or_insert(flagged);
                *suspicious = (*suspicious && flagged) || result.suspicion > Tier::Release;
                let stays_cleared = matches!(result.stage, Some(Stage::Released | Stage::Observed));
                return (*suspicious && stays_cleared).then_some(ReleasedBy::System);
            }
            Event::ImageReviewSettled { stage, .. } => {
                return (*stage == Some(Stage::Released)).then_some(ReleasedBy::System);
            }
            Event::Moved { routing, .. } => self.remains_on_board &= routing.is_none(),
            Event::LeftUnreleased { .. } => self.left_unreleased = true,
            Event::RelatedFindNoted { .. } => self.has_find_on_same_bill = true,
            Event::NqrReported { status, .. } => match status {
                NqrStatus::Ordered => self.nqr_ordered = true,
                NqrStatus::NoAlarm => self.nqr_ordered = false,
                NqrStatus::Alarm => self.nqr_alarm = true,
                NqrStatus::Inconclusive => {}
            },
            Event::StopApplied { stop, .. } => drop(self.agency_holds.insert(stop.key.clone())),
            Event::StopRemoved { key, released, .. } => {
                self.agency_holds.remove(key);
                return released.then_some(ReleasedBy::System);
            }
            Event::Concluded { verdict, .. } => {
                let required = verdict.gaps.iter().filter(|gap| gap.required);
                self.missing_sensors = required.map(|gap| gap.modality).collect();
                let is_nuclear = |reason: &Reason| {
                    matches!(
                        reason,
                        Reason::Score {
                            family: ThreatFamily::Nuclear,
                            ..
                        }
                    )
                };
                self.radiation_alarm =
                    self.neutron_alarm || (self.gamma_alarm && verdict.reasons.iter().any(is_nuclear));
                return (verdict.tier == Tier::Release).then_some(ReleasedBy::System);
            }
            Event::Observed { .. } => return Some(ReleasedBy::System),
            Event::RulingsDiffer { .. } => self.officers_disagreed = true,
            Event::Adjudicated { ruling, .. } => {
                let is_tiebreak = std::mem::take(&mut self.officers_disagreed);
                return (*ruling == Ruling::Release).then_some(if is_tiebreak {
                    ReleasedBy::TwoOfficers
                } else {
                    ReleasedBy::OneOfficer
                });
            }
            Event::Ruled {
                ruling,
                first: first_ruling,
                ..
            } => {
                return (*ruling == Ruling::Release && first_ruling.is_some()).then_some(ReleasedBy::TwoOfficers);
            }
            _ => {}
        }
        None
    }

    fn record_findings(&mut self, findings: &[Finding]) {
        use FindingCode::{GoodsDiffer, GoodsLate, PlanDiffers};
        self.is_exempt_from_manifest = manifest_exemption(findings).unwrap_or(self.is_exempt_from_manifest);
        self.has_unread_text |= findings.iter().any(|finding| finding.code == FindingCode::TextUnread);
        let doubts = findings
            .iter()
            .filter(|finding| finding.code == FindingCode::ReleaseInDoubt);
        self.doubts.extend(doubts.map(|finding| finding.field.to_string()));
        for finding in findings {
            match finding.code {
                FindingCode::InputAwaited => _ = self.awaited_inputs.insert(finding.field.clone()),
                FindingCode::InputReceived => _ = self.awaited_inputs.remove(&finding.field),
                _ => {}
            }
        }
        let mut codes = findings.iter().map(|finding| finding.code);
        self.documents_conflict |= codes.any(|code| matches!(code, GoodsDiffer | GoodsLate | PlanDiffers));
    }

    fn unmet_condition(&self, released_by: ReleasedBy) -> Option<&'static str> {
        let unreviewed = matches!(released_by, ReleasedBy::System | ReleasedBy::Waiver);
        let lacks_check = self
            .missing_sensors
            .iter()
            .filter(|sensor| released_by != ReleasedBy::Waiver || **sensor != Modality::Radiography)
            .any(|sensor| !self.examined || *sensor == Modality::Radiation);
        let conditions = [
            (self.seized, "although it is seized"),
            (!self.doubts.is_empty() && unreviewed, "while its release is in doubt"),
            (!self.awaited_inputs.is_empty() && unreviewed, "while input is missing"),
            (!self.agency_holds.is_empty(), "past an agency's hold"),
            (
                self.radiation_alarm && released_by != ReleasedBy::TwoOfficers,
                "after a radiation alarm, without two officers",
            ),
            (
                self.nqr_alarm && released_by != ReleasedBy::TwoOfficers,
                "after an NQR alarm, without two officers",
            ),
            (
                self.nqr_ordered && released_by != ReleasedBy::TwoOfficers,
                "before its NQR check, without two officers",
            ),
            (
                self.has_find_on_same_bill && unreviewed,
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
                self.rescan_ordered && released_by != ReleasedBy::TwoOfficers,
                "before its rescan, without two officers",
            ),
            (
                lacks_check && released_by != ReleasedBy::TwoOfficers,
                "with a required check not made, without two officers",
            ),
            (self.unannounced, "although no document has named it"),
            (
                self.has_unread_text && unreviewed,
                "without a review of its unread text",
            ),
            (
                self.remains_on_board && unreviewed,
                "although its cargo is for another port",
            ),
            (
                self.hits.keys().any(|hit| !self.dismissed_hits.contains(hit)),
                "past an open watch-list hit",
            ),
            (
                self.has_random_draw && !self.contents_declared && !self.is_exempt_from_manifest,
                "before its goods are declared",
            ),
            (
                self.has_find && released_by != ReleasedBy::TwoOfficers,
                "after a find, without two officers",
            ),
            (
                self.documents_conflict && unreviewed,
                "without a review of its contradicting documents",
            ),
        ];
        conditions
            .into_iter()
            .find_map(|(is_unmet, description)| is_unmet.then_some(description))
    }
}

fn declares_contents(manifest: &Manifest) -> bool {
    manifest.empty || (DocumentKind::of(manifest) != DocumentKind::Plan && !manifest.goods.is_empty())
}
