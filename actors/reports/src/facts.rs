//! The fact row of an inspection: what reports need of it, in about 140 bytes and without a trader's name or free text.

mod encoding;
mod image_readings;
mod timeline;

use portcullis_domain::evidence::{Ability, Modality, ThreatFamily};
use portcullis_domain::finding::FindingCode;
use portcullis_domain::id::{InspectionNo, Principal, SourceId, TerminalId, Timestamp};
use portcullis_domain::inspection::{Inspection, Ruling, Stage};
use portcullis_domain::manifest::{GoodsItem, Manifest};
use portcullis_domain::policy::Tier;
use portcullis_domain::routing::{Direction, VesselCall, search_key};
use portcullis_domain::selection::{CERTAIN_PPM, Channel, Ground, Selection};
use portcullis_domain::visit::Closure;

pub use image_readings::AnalystReading;
pub use timeline::{Timeline, Tracked};

/// One inspection. Exercises have no row.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Facts {
    /// Its number.
    pub no: InspectionNo,
    /// When it was announced. This puts it into a period.
    pub announced_at: Timestamp,
    /// Its terminal.
    pub terminal: TerminalId,
    /// The system that announced it first.
    pub source: SourceId,
    /// Its current stage.
    pub stage: Stage,
    /// When it moved on, and in which lane.
    pub timeline: Timeline,
    /// The origin of its main goods item: the heaviest, or the first of equals.
    pub origin: Option<Country>,
    /// The country of dispatch.
    pub dispatch: Option<Country>,
    /// Its direction, if a document states it.
    pub direction: Option<Direction>,
    /// The vessel and voyage that bring it, or else take it away, such as `NORDIC STAR 42W`; empty if unknown.
    pub call: String,
    /// The four-digit HS heading of the main goods item; the chapter is `heading / 100`.
    pub heading: Option<u16>,
    /// What is wrong with its documents.
    pub defects: Defects,
    /// The strongest weight of its manifest, in milli-decibans. It stands in for the risk where no selection has one.
    pub manifest_risk: i32,
    /// Its selection; none if nothing was selective.
    pub selection: Option<Selected>,
    /// Its risk score alone selected it, by a threshold or the budget.
    pub selected_by_risk: bool,
    /// The tier of the evidence alone, without holds and selections; none without a conclusion.
    pub tier: Option<Tier>,
    /// The sensors behind its conclusion, and how well each could see.
    pub sensors: Vec<(Modality, Ability)>,
    /// Officers' rulings, oldest first.
    pub rulings: Vec<OfficerRuling>,
    /// Its latest examination record.
    pub examination: Option<Examined>,
    /// Analysts' readings of its images.
    pub image_readings: Vec<AnalystReading>,
}

/// A country code of two capital letters.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Country([u8; 2]);

/// Data quality of an announcement. An empty container needs no goods.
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
    /// A later declaration contradicted it, or came too late.
    pub contradicted: bool,
}

/// What the selection decided, and from which inputs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Selected {
    /// The strictest control.
    pub channel: Channel,
    /// It is to be scanned.
    pub scan: bool,
    /// The random sample that it was drawn for.
    pub drawn: Option<Channel>,
    /// Something other than the random draw, or a policy that scans everything, requires a control.
    pub targeted: bool,
    /// A ground other than the random draw requires a document check or an examination.
    pub stop_required: bool,
    /// Its risk in milli-decibans; none under a policy without a selection section.
    pub risk: Option<i32>,
    /// The earlier visits of its trader.
    pub visits: u32,
    /// The probability of a scan, in millionths.
    pub scan_ppm: u32,
    /// The probability of being selected for an examination, in millionths.
    pub examine_ppm: u32,
    /// [`Inspection::examination_ppm`]: the probability of an examination, given what the scan showed.
    pub outcome_ppm: u32,
    /// The first bytes of the policy's digest.
    pub policy: u32,
}

/// Why a container is due for an examination, with the probability of that in millionths.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Due {
    /// Its selection or its scan demands one.
    Demanded(u32),
    /// It is in the random sample, which stands for all containers whose examination nothing demands.
    Random(u32),
}

/// One ruling of an officer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OfficerRuling {
    /// The officer.
    pub by: Principal,
    /// What was decided.
    pub ruling: Ruling,
    /// What the system proposed at the time; none once the container was examined, and for the reversal of a seizure.
    pub proposed: Option<Tier>,
}

/// The result of an examination.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Examined {
    /// When it took place.
    pub at: Timestamp,
    /// How long it took, if that was recorded.
    pub minutes: Option<u32>,
    /// The families of its finds, ascending and each once; empty if nothing was found.
    pub families: Vec<ThreatFamily>,
}

impl Country {
    /// The country with this code, in either case.
    pub fn new(code: &str) -> Option<Self> {
        let letters: [u8; 2] = code.as_bytes().try_into().ok()?;
        let letters = letters.map(|letter| letter.to_ascii_uppercase());
        letters.iter().all(u8::is_ascii_uppercase).then_some(Self(letters))
    }

    /// Its code.
    pub fn as_str(&self) -> &str {
        std::str::from_utf8(&self.0).unwrap_or_default()
    }
}

impl Facts {
    /// A container that was just announced and declares nothing: a starting point for simulations.
    pub fn new(no: InspectionNo, announced_at: Timestamp, terminal: TerminalId, source: SourceId) -> Self {
        Self {
            no,
            announced_at,
            terminal,
            source,
            stage: Stage::Announced,
            timeline: Timeline::new(announced_at),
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
            sensors: Vec::new(),
            rulings: Vec::new(),
            examination: None,
            image_readings: Vec::new(),
        }
    }

    fn of(tracked: &Tracked) -> Self {
        let (case, timeline) = (&tracked.case, tracked.timeline);
        let manifest: &Manifest = &case.manifest;
        let main = manifest.goods.iter().rev().max_by_key(|item| item.gross_mass_g);
        let conclusion = case.conclusion.as_deref();
        let tier = conclusion.map(|one| one.verdict.without_outstanding().tier);
        let evidence = case.evidence_at(conclusion.map_or(&[], |one| &one.evidence));
        let measured = evidence.into_iter().filter(|one| one.modality.is_measured());
        let selection = case.targeting.selection.as_deref();
        let mut grounds = selection.iter().flat_map(|one| &one.grounds);
        let weighed = case.manifest_evidence().and_then(|evidence| evidence.total());
        let routing = case.routing();
        let rulings = case.adjudications.iter().zip(&tracked.proposals);
        Self {
            no: case.no,
            announced_at: case.announced_at,
            terminal: case.terminal.clone(),
            source: case.source.clone(),
            stage: match case.visit.closure.as_deref() {
                // A misread number was never a container, and neither was a quiet record without one.
                Some(Closure::Identified) => Stage::Withdrawn,
                Some(Closure::Unannounced) if case.is_unidentified() => Stage::Withdrawn,
                _ => case.stage,
            },
            timeline,
            origin: main.and_then(|item| Country::new(&item.origin)),
            dispatch: Country::new(&manifest.dispatch_country),
            direction: routing.direction,
            call: routing.call().map(call_label).unwrap_or_default(),
            heading: main.and_then(|item| item.commodity_code.get(..4)?.parse().ok()),
            defects: Defects::of(case, manifest),
            manifest_risk: weighed.and_then(|step| step.weights.0.into_iter().max()).unwrap_or(0),
            selection: selection.map(|one| Selected::of(one, case.examination_ppm())),
            selected_by_risk: grounds.any(|ground| matches!(ground, Ground::Risk(_) | Ground::Budget)),
            tier,
            sensors: measured
                .filter_map(|one| Some((one.modality, one.total()?.ability)))
                .collect(),
            rulings: Vec::from_iter(rulings.map(|(one, proposed)| OfficerRuling {
                by: one.by.clone(),
                ruling: one.ruling,
                proposed: *proposed,
            })),
            image_readings: case.image_reviews.iter().flat_map(AnalystReading::of).collect(),
            examination: case.targeting.examinations.last().map(|record| {
                let mut families: Vec<_> = record.examination.finds.iter().map(|find| find.family).collect();
                families.sort_unstable();
                families.dedup();
                Examined {
                    at: record.examination.examined_at.unwrap_or(record.at),
                    minutes: record.examination.minutes,
                    families,
                }
            }),
        }
    }

    /// The latest of its arrival, its last change of stage, its image readings and its examination; the end of time while it waits for an officer.
    pub fn active_at(&self) -> Timestamp {
        let examined = self.examination.as_ref().map_or(Timestamp::ZERO, |one| one.at);
        let handled = self.image_readings.iter().map(|one| one.at).fold(examined, Ord::max);
        match self.stage {
            Stage::UnderReview | Stage::Held => crate::period::LATEST,
            _ => self.timeline.changed_at.max(self.timeline.ready_at).max(handled),
        }
    }

    /// The announcement was taken back. No rate counts it.
    pub fn is_withdrawn(&self) -> bool {
        self.stage == Stage::Withdrawn
    }

    /// Whether its latest examination found something; none without a record.
    pub fn found(&self) -> Option<bool> {
        self.examination.as_ref().map(|one| !one.families.is_empty())
    }

    /// Whether it is known to be a threat or not. A seizure without an examination record counts as a find.
    pub fn outcome(&self) -> Option<bool> {
        self.found().or(self.timeline.seized.then_some(true))
    }

    /// It has a conclusion, and not only from the passive sensors that every container passes.
    pub fn is_scanned(&self) -> bool {
        self.tier.is_some() && self.selection.is_none_or(|one| one.scan)
    }

    /// None if it is not due, or only because an officer chose it: such a choice has no known probability.
    pub fn due_for_examination(&self) -> Option<Due> {
        let selection = self.selection?;
        if selection.examine_ppm == CERTAIN_PPM {
            Some(Due::Demanded(CERTAIN_PPM))
        } else if self.tier == Some(Tier::Exam) && !self.timeline.observed {
            Some(Due::Demanded(selection.outcome_ppm))
        } else {
            (selection.drawn == Some(Channel::Examination)).then_some(Due::Random(selection.examine_ppm))
        }
    }

    /// It is released or seized.
    pub fn is_decided(&self) -> bool {
        self.timeline.released_at.is_some() || self.timeline.seized
    }

    /// It was under review or held, and not only because it was drawn at random.
    pub fn is_held_for_cause(&self) -> bool {
        let drawn = |one: Selected| one.drawn == Some(Channel::Examination) && !one.stop_required;
        self.timeline.stopped_at.is_some() && (self.tier > Some(Tier::Release) || !self.selection.is_some_and(drawn))
    }

    /// It was held for cause, and then released with nothing found.
    pub fn is_false_hold(&self) -> bool {
        self.is_held_for_cause() && self.timeline.released_at.is_some() && self.found() != Some(true)
    }

    /// The release time of a container that was scanned, reviewed or held.
    pub(crate) fn controlled_release_ms(&self) -> Option<u64> {
        self.release_ms()
            .filter(|_| self.is_scanned() || self.timeline.stopped_at.is_some())
    }

    /// Milliseconds from when it was ready to its release; 0 if it was released before that.
    pub fn release_ms(&self) -> Option<u64> {
        Some(self.timeline.released_at?.millis_since(self.timeline.ready_at))
    }
}

impl Defects {
    fn of(case: &Inspection, manifest: &Manifest) -> Self {
        use FindingCode::{CheckDigitMissing, CheckDigitWrong, EquipmentIdShape, GoodsDiffer, GoodsLate};
        let has = |codes: &[FindingCode]| case.findings.iter().any(|finding| codes.contains(&finding.code));
        let lacks = |missing: fn(&GoodsItem) -> bool| {
            !manifest.empty && (manifest.goods.is_empty() || manifest.goods.iter().any(missing))
        };
        Self {
            number: has(&[EquipmentIdShape, CheckDigitWrong, CheckDigitMissing]),
            code: lacks(|item| item.commodity_code.len() < 6),
            origin: lacks(|item| Country::new(&item.origin).is_none()),
            mass: !manifest.empty && manifest.declared_mass_g().is_none(),
            contradicted: has(&[GoodsDiffer, GoodsLate, FindingCode::PlanDiffers]),
        }
    }

    /// Whether anything is wrong.
    pub fn any(self) -> bool {
        self != Self::default()
    }
}

impl Selected {
    fn of(selection: &Selection, outcome_ppm: u32) -> Self {
        let neutral =
            |ground: &Ground| matches!(ground, Ground::Random(_) | Ground::Everything | Ground::NotChecked(_));
        let [a, b, c, d, ..] = selection.policy.0;
        Self {
            channel: selection.channel(),
            scan: selection.controls.scan,
            drawn: selection.drawn(),
            targeted: !selection.grounds.iter().all(neutral),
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

/// Without case and punctuation, so that most spellings of a call are equal and none is a formula in a spreadsheet.
pub fn call_label(call: &VesselCall) -> String {
    let vessel = match call.vessel_name.is_empty() {
        true => &call.vessel_id,
        false => &call.vessel_name,
    };
    let words = vessel.split_whitespace().map(search_key).chain([call.voyage_key()]);
    Vec::from_iter(words.filter(|word| !word.is_empty())).join(" ")
}

/// What the system proposes to an officer now; none once the container was examined.
fn proposal(case: &Inspection) -> Option<Tier> {
    let tier = case
        .conclusion
        .as_ref()
        .map(|one| one.verdict.without_outstanding().tier);
    let required = case.targeting.selection.as_ref().map(|one| match &one.controls {
        controls if controls.examine => Tier::Exam,
        controls if controls.review => Tier::Review,
        _ => Tier::Release,
    });
    // A contradiction, an unreleased exit, late evidence or a find on its bill leads to review.
    let reopened = case.findings.iter().any(|finding| {
        use FindingCode::{EvidenceAfterConclusion, GoodsDiffer, GoodsLate, LeftUnreleased, PlanDiffers};
        matches!(
            finding.code,
            GoodsDiffer | GoodsLate | PlanDiffers | LeftUnreleased | EvidenceAfterConclusion
        )
    });
    let related = case.visit.related_find.as_ref();
    let reopened = reopened || related.is_some_and(|find| find.reviewed.is_none());
    let reopened = reopened || case.image_reviews.iter().any(|review| review.is_adverse());
    let suspected = Some(case.suspicion()).filter(|tier| *tier > Tier::Release && !case.has_only_clean_uploads_open());
    let proposed = tier.max(suspected).max(required).max(reopened.then_some(Tier::Review));
    proposed.filter(|_| case.targeting.examinations.is_empty())
}
