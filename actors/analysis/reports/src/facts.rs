//! Fact rows: compact per-inspection summaries from which reports are computed. A row takes about 200 bytes and
//! contains no trader names or free text.

mod checks;
mod encoding;
mod image_readings;
mod lane_use;
mod revenue;
mod timeline;

use portcullis_domain::evidence::{DetectionCapability, Modality, ThreatFamily};
use portcullis_domain::finding::FindingCode;
use portcullis_domain::id::{InspectionNo, Principal, SourceId, TerminalId, Timestamp};
use portcullis_domain::inspection::{Inspection, Ruling, Stage};
use portcullis_domain::manifest::{GoodsItem, Manifest};
use portcullis_domain::policy::Tier;
use portcullis_domain::routing::{Direction, VesselCall, search_key};
use portcullis_domain::selection::{CERTAIN_PPM, Channel, Ground, Selection};
use portcullis_domain::visit::Closure;

pub use checks::MissedCheck;
pub use image_readings::AnalystReading;
pub use lane_use::{LaneUse, Pass, Wait};
pub use revenue::Revenue;
pub use timeline::{Timeline, TrackedInspection};

/// The fact row of one inspection. Exercises, which have no real container, have no fact row.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Facts {
    /// The inspection number.
    pub no: InspectionNo,
    /// The announcement time, which determines the reporting period.
    pub announced_at: Timestamp,
    /// The container's terminal.
    pub terminal: TerminalId,
    /// The system that first announced the container.
    pub source: SourceId,
    /// The current stage.
    pub stage: Stage,
    /// Stage transition times and lane use.
    pub timeline: Timeline,
    /// Its waits, call-ups and passes.
    pub lane_use: LaneUse,
    /// Whether it has an automatic assessment although no sensor gave a reading.
    pub lacks_readings: bool,
    /// Origin of the main goods item, which is the heaviest item (the first, if tied).
    pub origin: Option<Country>,
    /// The country of dispatch.
    pub dispatch: Option<Country>,
    /// The direction of trade, if a document states it.
    pub direction: Option<Direction>,
    /// The inbound vessel and voyage, or failing that the outbound ones, such as `NORDIC STAR 42W`. Empty if unknown.
    pub call: String,
    /// The four-digit HS heading of the main goods item; the chapter is `heading / 100`.
    pub heading: Option<u16>,
    /// Data quality problems in the documents.
    pub defects: Defects,
    /// The manifest's highest evidence weight, in milli-decibans. Used as the risk score if the selection has none.
    pub manifest_risk: i32,
    /// The selection result, or `None` if the container did not go through selection.
    pub selection: Option<SelectionSummary>,
    /// Whether the risk score alone was enough to select the container, through a threshold or the scan budget.
    pub selected_by_risk: bool,
    /// The automatic recommendation (release, review or examination) based on evidence alone, ignoring holds and
    /// selections. `None` if the automatic assessment, called the conclusion, has not been made.
    pub tier: Option<Tier>,
    /// Whether the documents needed an officer, for example because of unread text.
    pub flagged_by_documents: bool,
    /// The sensors used in the conclusion, and whether each had a clear view, a degraded view or no view of the load.
    pub sensors: Vec<(Modality, DetectionCapability)>,
    /// Officers' rulings, oldest first.
    pub rulings: Vec<OfficerRuling>,
    /// The latest examination record.
    pub examination: Option<ExaminationSummary>,
    /// The revenue results of all examinations, if there are any.
    pub revenue: Option<Box<Revenue>>,
    /// Image analysts' readings.
    pub image_readings: Vec<AnalystReading>,
    /// The checks that were not made.
    pub missed_checks: Vec<MissedCheck>,
    /// Whether the visit stands for a record without a container number.
    pub placeholder: bool,
}

/// A country code of two capital letters.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Country([u8; 2]);

/// Data quality problems in an announcement. The goods and mass checks do not apply to empty containers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Defects {
    /// The container number is malformed, or its check digit is wrong or missing.
    pub number: bool,
    /// There are no goods, or an item has no HS code of at least six digits.
    pub code: bool,
    /// There are no goods, or an item has no origin.
    pub origin: bool,
    /// No mass is declared.
    pub mass: bool,
    /// A later declaration contradicted the announcement or arrived too late.
    pub contradicted: bool,
}

/// The result and inputs of a container's selection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SelectionSummary {
    /// The strictest customs control that the selection requires, such as a scan or an examination.
    pub channel: Channel,
    /// Whether a scan is required.
    pub scan: bool,
    /// The control for which the container was randomly sampled, if any.
    pub drawn: Option<Channel>,
    /// Whether a control is required for a reason other than random sampling or a scan-everything policy.
    pub targeted: bool,
    /// Whether a document check or examination is required for a reason other than random sampling.
    pub stop_required: bool,
    /// The risk score in milli-decibans. `None` if the policy has no selection section.
    pub risk: Option<i32>,
    /// Number of previous visits by the trader.
    pub visits: u32,
    /// The probability of a scan, in parts per million.
    pub scan_ppm: u32,
    /// The probability of being selected for an examination, in parts per million.
    pub examine_ppm: u32,
    /// The probability of an examination given the scan result. See [`Inspection::examination_ppm`].
    pub outcome_ppm: u32,
    /// The first four bytes of the policy's digest.
    pub policy: u32,
}

/// The reason a container is due for examination. Each variant holds the examination probability in parts per million.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ExaminationReason {
    /// The selection or the scan result requires an examination.
    Demanded(u32),
    /// The container is in the random sample. In estimates, that sample stands in for all containers that did not
    /// require an examination.
    Random(u32),
}

/// A ruling made by an officer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OfficerRuling {
    /// The officer.
    pub by: Principal,
    /// The officer's decision.
    pub ruling: Ruling,
    /// The system's recommendation at the time. `None` after an examination, and for the reversal of a seizure.
    pub proposed: Option<Tier>,
}

/// The result of an examination.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExaminationSummary {
    /// The time of the examination.
    pub at: Timestamp,
    /// The duration, if recorded.
    pub minutes: Option<u32>,
    /// The threat families found, sorted and deduplicated. Empty if nothing was found.
    pub families: Vec<ThreatFamily>,
}

impl Country {
    /// Parses a two-letter code, ignoring case.
    pub fn new(code: &str) -> Option<Self> {
        let letters: [u8; 2] = code.as_bytes().try_into().ok()?;
        let letters = letters.map(|letter| letter.to_ascii_uppercase());
        letters.iter().all(u8::is_ascii_uppercase).then_some(Self(letters))
    }

    /// Returns the uppercase code.
    pub fn as_str(&self) -> &str {
        std::str::from_utf8(&self.0).unwrap_or_default()
    }
}

impl Facts {
    /// Creates a row for a newly announced container with no declared data, as a starting point for simulations.
    pub fn new(no: InspectionNo, announced_at: Timestamp, terminal: TerminalId, source: SourceId) -> Self {
        Self {
            no,
            announced_at,
            terminal,
            source,
            stage: Stage::Announced,
            timeline: Timeline::new(announced_at),
            lane_use: LaneUse::default(),
            lacks_readings: false,
            origin: None,
            dispatch: None,
            direction: None,
            call: String::new(),
            heading: None,
            defects: Defects::default(),
            manifest_risk: 0,
            selection: None,
            selected_by_risk: false,
            tier: None,
            flagged_by_documents: false,
            sensors: Vec::new(),
            rulings: Vec::new(),
            examination: None,
            revenue: None,
            image_readings: Vec::new(),
            missed_checks: Vec::new(),
            placeholder: false,
        }
    }

    fn from_tracked(tracked: &TrackedInspection) -> Self {
        let (case, timeline) = (&tracked.case, tracked.timeline);
        let manifest: &Manifest = &case.manifest;
        let main_item = manifest.goods.iter().rev().max_by_key(|item| item.gross_mass_g);
        let conclusion = case.conclusion.as_deref();
        let tier = conclusion.map(|entry| entry.verdict.without_outstanding_controls().tier);
        let mut evidence = case.evidence_at(conclusion.map_or(&[], |entry| &entry.evidence));
        // Until an enforcing lane has scanned a selected container, the pilot's reports count its trial passes.
        let lacks_scan = tier.is_none()
            && !case.is_unannounced()
            && case.targeting.selection.as_ref().is_none_or(|entry| entry.needs_lane());
        let trials = case
            .scans
            .iter()
            .filter(|scan| lacks_scan && scan.scan.clues.trial && !scan.detached && !scan.evidence.is_empty());
        evidence.extend(trials.clone().flat_map(|scan| case.scan_evidence(scan)));
        let tier = tier.or(trials.map(|scan| scan.verdict.tier).max());
        let measured = evidence.into_iter().filter(|entry| entry.modality.is_measured());
        let lane_use = tracked.lane_use.completed_from(case);
        let has_readings = measured.clone().next().is_some() || lane_use.passes().any(|pass| pass.scanned_at.is_some());
        let selection = case.targeting.selection.as_deref();
        let mut grounds = selection.iter().flat_map(|entry| &entry.grounds);
        let manifest_final_step = case.manifest_evidence().and_then(|evidence| evidence.final_step());
        let routing = case.routing();
        let rulings = case.adjudications.iter().zip(&tracked.recommendations);
        Self {
            no: case.no,
            announced_at: case.announced_at,
            terminal: case.terminal.clone(),
            source: case.source.clone(),
            missed_checks: MissedCheck::all_of(case, timeline.lane),
            placeholder: case.equipment.is_placeholder(),
            stage: match case.visit.closure.as_deref() {
                // Two kinds of visit that a scan opened without an announcement do not count as containers: those whose
                // scan was later reassigned to another container (`Identified`), and those that were closed without
                // ever being identified.
                Some(Closure::Identified) => Stage::Withdrawn,
                Some(Closure::Unannounced) if case.is_unidentified() => Stage::Withdrawn,
                _ => case.stage,
            },
            timeline,
            lane_use,
            lacks_readings: tier.is_some() && !has_readings,
            origin: main_item.and_then(|item| Country::new(&item.origin)),
            dispatch: Country::new(&manifest.dispatch_country),
            direction: routing.direction,
            call: routing.call().map(call_label).unwrap_or_default(),
            heading: main_item.and_then(|item| item.commodity_code.get(..4)?.parse().ok()),
            defects: Defects::detect(case, manifest),
            manifest_risk: manifest_final_step
                .and_then(|step| step.weights.0.into_iter().max())
                .unwrap_or(0),
            selection: selection.map(|entry| SelectionSummary::from_selection(entry, case.examination_ppm())),
            selected_by_risk: grounds.any(|ground| matches!(ground, Ground::Risk(_) | Ground::Budget)),
            tier,
            flagged_by_documents: case.is_flagged_by_documents(),
            sensors: measured
                .filter_map(|entry| Some((entry.modality, entry.final_step()?.ability)))
                .collect(),
            rulings: Vec::from_iter(rulings.map(|(entry, proposed)| OfficerRuling {
                by: entry.by.clone(),
                ruling: entry.ruling,
                proposed: *proposed,
            })),
            image_readings: case
                .image_reviews
                .iter()
                .flat_map(AnalystReading::from_review)
                .collect(),
            revenue: Revenue::of(&case.targeting.examinations),
            examination: case.targeting.examinations.last().map(|record| {
                let mut families: Vec<_> = record.examination.finds.iter().map(|find| find.family).collect();
                families.sort_unstable();
                families.dedup();
                ExaminationSummary {
                    at: record.examination.examined_at.unwrap_or(record.at),
                    minutes: record.examination.minutes,
                    families,
                }
            }),
        }
    }

    /// Returns the time of the latest activity: arrival, stage change, scan, deadline, image reading or examination.
    /// Returns the maximum timestamp while the case awaits an officer or a lane.
    pub fn last_active_at(&self) -> Timestamp {
        let examined_at = self.examination.as_ref().map_or(Timestamp::ZERO, |record| record.at);
        let last_read_or_examined_at = self
            .image_readings
            .iter()
            .map(|record| record.at)
            .fold(examined_at, Ord::max);
        let scans = self.lane_use.passes().filter_map(|pass| pass.scanned_at);
        let last_lane_time = scans.chain(self.lane_use.due_at).fold(Timestamp::ZERO, Ord::max);
        match self.stage {
            Stage::UnderReview | Stage::Held => crate::period::MAX_TIMESTAMP,
            _ if self.is_before_result() && !self.lane_use.waits.is_empty() => crate::period::MAX_TIMESTAMP,
            _ => self
                .timeline
                .changed_at
                .max(self.timeline.ready_at)
                .max(last_lane_time)
                .max(last_read_or_examined_at),
        }
    }

    fn is_before_result(&self) -> bool {
        use Stage::{Announced, Assigned, InPass, Profiled, Queued};
        matches!(
            self.stage,
            Announced | Profiled | Queued | Assigned { .. } | InPass { .. }
        )
    }

    /// Returns whether the container had neither been scanned nor had another result by `at`.
    pub(crate) fn needs_lane_at(&self, at: Timestamp) -> bool {
        let times = &self.timeline;
        let results = [times.stopped_at, times.released_at].into_iter().flatten();
        let result_at = results.fold(times.changed_at, Ord::min);
        let is_open = self.is_before_result() && times.released_at.is_none();
        (is_open || at < result_at) && self.lane_use.served_at.is_none_or(|served_at| at < served_at)
    }

    /// Returns the pass in progress.
    pub(crate) fn running_pass(&self) -> Option<&Pass> {
        let is_in_pass = matches!(self.stage, Stage::InPass { .. });
        self.lane_use.live_passes.last().filter(|_| is_in_pass)
    }

    /// Returns whether the announcement was withdrawn. Withdrawn inspections are excluded from all rates.
    pub fn is_withdrawn(&self) -> bool {
        self.stage == Stage::Withdrawn
    }

    /// Returns whether the visit counts as a container: it is neither withdrawn nor a placeholder.
    pub(crate) fn is_container(&self) -> bool {
        !self.is_withdrawn() && !self.placeholder
    }

    /// Returns whether the latest examination had a find, or `None` if there is no examination record.
    pub fn examination_had_find(&self) -> Option<bool> {
        self.examination
            .as_ref()
            .map(|examination| !examination.families.is_empty())
    }

    /// Returns whether the container held a threat, or `None` if unknown. A seizure without an examination record
    /// counts as a find.
    pub(crate) fn had_threat(&self) -> Option<bool> {
        self.examination_had_find().or(self.timeline.seized.then_some(true))
    }

    /// Returns whether the container was scanned and has a conclusion. Passing only the passive sensors, as every
    /// container does, is no scan, and neither is a pass without a reading.
    pub fn is_scanned(&self) -> bool {
        self.tier.is_some() && !self.lacks_readings && self.selection.is_none_or(|selection| selection.scan)
    }

    /// Returns the reason an examination is due, if any. Ignores examinations ordered at an officer's discretion, whose
    /// probability is unknown.
    pub fn examination_reason(&self) -> Option<ExaminationReason> {
        let selection = self.selection?;
        if selection.examine_ppm == CERTAIN_PPM {
            Some(ExaminationReason::Demanded(CERTAIN_PPM))
        } else if self.tier == Some(Tier::Exam) && !self.timeline.observed {
            Some(ExaminationReason::Demanded(selection.outcome_ppm))
        } else {
            (selection.drawn == Some(Channel::Examination)).then_some(ExaminationReason::Random(selection.examine_ppm))
        }
    }

    /// Returns whether the container was released or seized.
    pub fn is_decided(&self) -> bool {
        self.timeline.released_at.is_some() || self.timeline.seized
    }

    /// Returns whether the container was reviewed or held for a reason other than random sampling.
    pub fn is_held_for_cause(&self) -> bool {
        let is_random_only =
            |selection: SelectionSummary| selection.drawn == Some(Channel::Examination) && !selection.stop_required;
        self.timeline.stopped_at.is_some()
            && (self.tier > Some(Tier::Release) || !self.selection.is_some_and(is_random_only))
    }

    /// Like `time_to_release_ms`, but only for containers that were scanned, reviewed or held.
    pub(crate) fn controlled_time_to_release_ms(&self) -> Option<u64> {
        self.time_to_release_ms()
            .filter(|_| self.is_scanned() || self.timeline.stopped_at.is_some())
    }

    /// Returns the milliseconds from arrival ([`Timeline::ready_at`]) to release, or 0 if the release came first.
    pub(crate) fn time_to_release_ms(&self) -> Option<u64> {
        Some(self.timeline.released_at?.millis_since(self.timeline.ready_at))
    }
}

impl Defects {
    fn detect(case: &Inspection, manifest: &Manifest) -> Self {
        use FindingCode::{CheckDigitMissing, CheckDigitWrong, EquipmentIdShape, GoodsDiffer, GoodsLate};
        let has_finding = |codes: &[FindingCode]| case.findings.iter().any(|finding| codes.contains(&finding.code));
        let goods_lack = |missing: fn(&GoodsItem) -> bool| {
            !manifest.empty && (manifest.goods.is_empty() || manifest.goods.iter().any(missing))
        };
        Self {
            number: has_finding(&[EquipmentIdShape, CheckDigitWrong, CheckDigitMissing]),
            code: goods_lack(|item| item.commodity_code.len() < 6),
            origin: goods_lack(|item| Country::new(&item.origin).is_none()),
            mass: !manifest.empty && manifest.declared_mass_g().is_none(),
            contradicted: has_finding(&[GoodsDiffer, GoodsLate, FindingCode::PlanDiffers]),
        }
    }

    /// Returns whether there is any defect.
    pub fn any(self) -> bool {
        self != Self::default()
    }
}

impl SelectionSummary {
    fn from_selection(selection: &Selection, outcome_ppm: u32) -> Self {
        let is_untargeted = |ground: &Ground| {
            matches!(
                ground,
                Ground::Random(_) | Ground::Tie | Ground::Everything | Ground::NotChecked(_)
            )
        };
        let [a, b, c, d, ..] = selection.policy.0;
        Self {
            channel: selection.channel(),
            scan: selection.controls.scan,
            drawn: selection.drawn_channel(),
            targeted: !selection.grounds.iter().all(is_untargeted),
            stop_required: selection.controls.review
                || selection.examine_ppm == CERTAIN_PPM
                || selection.grounds.contains(&Ground::Referral(Channel::Examination)),
            risk: selection.draw.as_ref().map(|_| selection.risk),
            visits: selection.history.visits,
            scan_ppm: selection.scan_ppm,
            examine_ppm: selection.examine_ppm,
            outcome_ppm,
            policy: u32::from_be_bytes([a, b, c, d]),
        }
    }
}

/// Formats a vessel call with normalised case and no punctuation. This unifies most spelling variants and prevents
/// spreadsheet formula injection.
pub fn call_label(call: &VesselCall) -> String {
    let vessel = match call.vessel_name.is_empty() {
        true => &call.vessel_id,
        false => &call.vessel_name,
    };
    let words = vessel.split_whitespace().map(search_key).chain([call.voyage_key()]);
    Vec::from_iter(words.filter(|word| !word.is_empty())).join(" ")
}

/// Returns the system's current recommendation to an officer, or `None` once the container has been examined.
fn recommended_tier(case: &Inspection) -> Option<Tier> {
    let tier = case
        .conclusion
        .as_ref()
        .map(|record| record.verdict.without_outstanding_controls().tier);
    let required = case.targeting.selection.as_ref().map(|record| match &record.controls {
        controls if controls.examine => Tier::Exam,
        controls if controls.review => Tier::Review,
        _ => Tier::Release,
    });
    // Review is triggered by a contradicting declaration, an exit without release, late evidence, or a find on the same
    // bill of lading.
    let needs_review = case.findings.iter().any(|finding| {
        use FindingCode::{EvidenceAfterConclusion, GoodsDiffer, GoodsLate, LeftUnreleased, PlanDiffers};
        matches!(
            finding.code,
            GoodsDiffer | GoodsLate | PlanDiffers | LeftUnreleased | EvidenceAfterConclusion
        )
    });
    let related = case.visit.related_find.as_ref();
    let needs_review = needs_review || related.is_some_and(|find| find.reviewed.is_none());
    let needs_review = needs_review || case.image_reviews.iter().any(|review| review.is_adverse());
    let suspected = Some(case.suspicion()).filter(|tier| *tier > Tier::Release && !case.has_only_clean_uploads_open());
    let recommended = tier
        .max(suspected)
        .max(required)
        .max(needs_review.then_some(Tier::Review));
    recommended.filter(|_| case.targeting.examinations.is_empty())
}
