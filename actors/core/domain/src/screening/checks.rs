//! The checks of a visit, derived from its state (invariant P26). See `docs/adr/checks.md`.

mod declared;
mod due;
mod gaps;
mod legacy;
mod mismatch;
mod sensors;

pub use self::declared::DeclaredValue;
pub use self::gaps::Gap;
pub use self::mismatch::require_review_of_mismatches;
pub use self::sensors::Measurements;
use crate::base::detail::Detail;
use crate::base::finding::FindingCode;
use crate::base::id::{DeviceId, LaneId, Principal};
use crate::freight::manifest::PartyRole;
use crate::screening::comparison::{Coverage, TextReading};
use crate::screening::fusion::{Reason, Verdict};
use crate::screening::gate::is_contradiction;
use crate::screening::image_review::{ImageReview, ImageVerdict};
use crate::screening::inspection::{Inspection, Stage};
use crate::screening::policy::{Policy, Tier};
use crate::screening::scans::rank_reasons;
use crate::screening::selection::Ground;
use crate::sensing::evidence::Modality;
use crate::sensing::scan::Scan;

/// What a check establishes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum CheckKind {
    /// The measured container is the announced one.
    Identity,
    /// The X-ray image shows no threat.
    Image,
    /// A container that is declared empty has no load, and a full one is not empty.
    FullOrEmpty,
    /// The weighed mass matches the declared one.
    Mass,
    /// The portal detects no unexplained radiation.
    Radiation,
    /// The goods are declared, and the documents agree.
    Goods,
    /// No party is on a watch list.
    Parties,
    /// A further sensor detects no threat.
    Sensor(Modality),
}

impl CheckKind {
    /// Returns the name used in the API and metrics.
    pub fn name(&self) -> &str {
        match self {
            Self::Identity => "identity",
            Self::Image => "image",
            Self::FullOrEmpty => "full_or_empty",
            Self::Mass => "mass",
            Self::Radiation => "radiation",
            Self::Goods => "goods",
            Self::Parties => "parties",
            Self::Sensor(modality) => modality.name(),
        }
    }

    fn of_sensor(modality: Modality) -> Self {
        match modality {
            Modality::Ocr => Self::Identity,
            Modality::Radiography => Self::Image,
            Modality::Weighbridge => Self::Mass,
            Modality::Radiation => Self::Radiation,
            other => Self::Sensor(other),
        }
    }
}

/// Why a check could not be made.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum NotMadeReason {
    /// No record arrived, or none could be matched to the container.
    NoRecord,
    /// The record is damaged or unusable.
    Unreadable,
    /// The device was not working properly.
    DeviceFault,
    /// The device worked, but could not observe this load well enough.
    Inconclusive,
    /// The record may belong to another container.
    Ambiguous,
    /// The record's time does not fit this visit.
    Outdated,
    /// The declared value could not be read.
    DeclarationUnreadable,
    /// No document has a value to compare with.
    NotDeclared,
    /// Two officers waived the scan.
    Waived,
}

impl NotMadeReason {
    /// Every reason.
    pub const ALL: [Self; 9] = [
        Self::NoRecord,
        Self::Unreadable,
        Self::DeviceFault,
        Self::Inconclusive,
        Self::Ambiguous,
        Self::Outdated,
        Self::DeclarationUnreadable,
        Self::NotDeclared,
        Self::Waived,
    ];

    /// Returns the name used in the API and metrics.
    pub fn as_str(self) -> &'static str {
        self.into()
    }

    /// Returns whether another scan can help, because neither the load nor its documents are the cause.
    pub(crate) fn is_caused_by_lane(self) -> bool {
        !matches!(
            self,
            Self::Inconclusive | Self::DeclarationUnreadable | Self::NotDeclared | Self::Waived
        )
    }

    fn detail(self) -> Detail {
        match self {
            Self::NoRecord => detail!("check-no-record"),
            Self::Unreadable => detail!("check-record-unusable"),
            Self::DeviceFault => detail!("check-device-fault"),
            Self::Inconclusive => detail!("check-inconclusive"),
            Self::Ambiguous => detail!("check-ambiguous"),
            Self::Outdated => detail!("check-outdated"),
            Self::DeclarationUnreadable => detail!("check-declaration-unreadable"),
            Self::NotDeclared => detail!("check-not-declared"),
            Self::Waived => detail!("check-waived"),
        }
    }
}

/// The result of a check.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum CheckState {
    /// Usable evidence was compared, and shows nothing.
    Passed,
    /// The evidence shows a threat or a mismatch. An officer's release does not change this.
    Failed,
    /// Its input is still expected.
    Pending,
    /// Its input was due or arrived, and could not be used.
    NotMade(NotMadeReason),
    /// The policy does not ask for it, and nothing could have supplied it.
    NotApplicable,
}

impl CheckState {
    /// Returns the name used in the API and metrics.
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

/// One check of a visit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Check {
    /// The subject of the check.
    pub kind: CheckKind,
    /// Its result.
    pub state: CheckState,
    /// Whether the container stays if the check is not made.
    pub required: bool,
    /// The lane that supplied the evidence, or should have.
    pub lane: Option<LaneId>,
    /// The device that supplied the evidence, or should have.
    pub source: Option<DeviceId>,
    /// Positions in [`Inspection::evidence`].
    pub evidence: Vec<u32>,
    /// One sentence: what was compared with what, or why not.
    pub detail: Detail,
}

impl Check {
    fn not_applicable(kind: CheckKind) -> Self {
        Self {
            kind,
            state: CheckState::NotApplicable,
            required: false,
            lane: None,
            source: None,
            evidence: Vec::new(),
            detail: detail!("check-not-applicable"),
        }
    }

    fn with(self, state: CheckState, detail: Detail) -> Self {
        Self { state, detail, ..self }
    }

    fn not_made(self, reason: NotMadeReason) -> Self {
        self.with(CheckState::NotMade(reason), reason.detail())
    }

    fn pending(self) -> Self {
        self.with(CheckState::Pending, detail!("check-pending"))
    }

    /// Whether the check was not made, for a reason that lies with the lane.
    pub fn is_missed_by_lane(&self) -> bool {
        matches!(self.state, CheckState::NotMade(reason) if reason.is_caused_by_lane())
    }
}

impl Inspection {
    /// Returns the checks in the order of [`CheckKind`]. Needs only the inspection, so it also works for closed visits
    /// and in audit packs.
    pub fn checks(&self, policy: &Policy) -> Vec<Check> {
        self.checks_under(Some(policy))
    }

    /// Returns the checks that were due and not made. Verdicts record what was due, so this needs no policy.
    pub(crate) fn checks_not_made(&self) -> Vec<CheckKind> {
        let checks = self.checks_under(None).into_iter();
        let not_made = checks.filter(|check| matches!(check.state, CheckState::NotMade(_)));
        not_made.map(|check| check.kind).collect()
    }

    /// Like [`Self::checks`]. Without a policy, only the verdicts tell which sensors were required.
    pub fn checks_under(&self, policy: Option<&Policy>) -> Vec<Check> {
        let measurements = Measurements::of(self, policy);
        let mut checks = Vec::from_iter(measurements.sensors().map(|sensor| measurements.check(sensor)));
        checks.extend([
            measurements.full_or_empty_check(),
            self.goods_check(),
            self.parties_check(),
        ]);
        checks.sort_by_key(|check| check.kind);
        checks
    }

    /// Returns whether the container is stopped with a required check that a lane failed to make.
    pub fn lacks_required_check(&self, policy: &Policy) -> bool {
        if self.has_rescan_order() {
            return false;
        } else if !self.must_complete_checks() {
            return self.has_unidentified_pass();
        }
        let measurements = Measurements::of(self, Some(policy));
        let mut checks = measurements
            .sensors()
            .filter(|sensor| !self.is_replaced_by_examination(*sensor))
            .map(|sensor| measurements.coverage(sensor));
        self.has_open_gaps()
            || (self.has_number_conflict() && !self.is_replaced_by_examination(Modality::Ocr))
            || (self.has_disputed_image() && !self.is_replaced_by_examination(Modality::Radiography))
            || checks.any(|check| check.required && check.is_missed_by_lane())
    }

    /// Returns whether a suspicion or a failed check has followed the waiver of the container's scan. A waiver covers
    /// only clean cargo.
    pub fn is_suspicious_without_image(&self) -> bool {
        let has_failed = |check: &Check| check.state == CheckState::Failed;
        self.waived_scan().is_some()
            && (self.suspicion() > Tier::Release || self.checks_under(None).iter().any(has_failed))
            && !self.is_replaced_by_examination(Modality::Radiography)
            && !Measurements::of(self, None).has_measured(Modality::Radiography)
    }

    /// Returns whether the container is stopped with a load that the beam did not penetrate, and was not examined.
    pub fn has_unseen_load(&self) -> bool {
        self.must_complete_checks()
            && !self.is_replaced_by_examination(Modality::Radiography)
            && Measurements::of(self, None).coverage(Modality::Radiography).state
                == CheckState::NotMade(NotMadeReason::Inconclusive)
    }

    /// Raises `verdict` to a review if the evidence at `positions` has an opaque image and no conclusive one. A policy
    /// that requires the X-ray has done so already.
    pub(crate) fn require_review_of_opaque_load(&self, verdict: &mut Verdict, positions: &[u32]) {
        let (code, tier) = (FindingCode::NotPenetrated, Tier::Review);
        let (mut is_opaque, mut is_seen) = (false, false);
        for &position in positions {
            if let Some(recorded) = self.evidence.get(position as usize)
                && matches!(
                    recorded.evidence.modality,
                    Modality::Radiography | Modality::RadiographyAbove
                )
            {
                let limitation = self.limitation_of(position);
                is_seen |= limitation.is_none();
                is_opaque |= limitation == Some(NotMadeReason::Inconclusive)
                    && recorded.evidence.findings.iter().any(|item| item.finding.code == code);
            }
        }
        let mut unmet = verdict.reasons.iter().filter_map(Reason::unmet_sensor);
        let is_required = unmet.any(|sensor| sensor == Modality::Radiography);
        if is_opaque && !is_seen && !is_required && self.is_meant_for_scan() {
            verdict.reasons.push(Reason::Found { code, tier });
            rank_reasons(verdict);
        }
    }

    /// Returns the analysts who can be the first of the two people who release an unseen load: those who cleared its
    /// latest image, provided that no other check has failed or was missed.
    pub fn vouching_analysts(&self) -> impl Iterator<Item = &Principal> {
        let is_open = |check: &Check| check.state == CheckState::Failed || check.is_missed_by_lane();
        let checks = self.checks_under(None);
        let is_image_alone = !checks
            .iter()
            .any(|check| check.kind != CheckKind::Image && is_open(check));
        let latest = self.image_reviews.last();
        let cleared = latest.filter(|review| is_image_alone && review.outcome == Some(ImageVerdict::Clear));
        let readings = cleared.into_iter().flat_map(ImageReview::all_readings);
        readings
            .filter(|reading| reading.report.verdict == ImageVerdict::Clear)
            .map(|reading| &reading.by)
    }

    /// Returns whether an open notice says that the container's pass may never have been compared with its documents.
    /// This counts even if it needs no scan, or officers released it before.
    fn has_unidentified_pass(&self) -> bool {
        let is_unresolved = |notice: &Scan| {
            if notice.has_finding(FindingCode::NumberConflict) {
                self.has_number_conflict()
            } else if notice.has_finding(FindingCode::ImageCopied) {
                self.has_disputed_image()
            } else {
                // A misread image may show a load.
                notice.is_candidate_notice() && self.manifest.empty && self.usable_scans().next().is_none()
            }
        };
        matches!(self.stage, Stage::UnderReview | Stage::Held)
            && !self.is_unannounced()
            && !self.is_replaced_by_examination(Modality::Ocr)
            && self
                .scans
                .iter()
                .any(|item| item.suspicion > Tier::Release && is_unresolved(&item.scan))
    }

    /// Returns whether devices read different valid numbers on the container's truck, and no rescan has followed.
    fn has_number_conflict(&self) -> bool {
        self.has_notice_since_rescan(FindingCode::NumberConflict)
    }

    /// Returns whether another container's earlier image equals this one's, and no rescan has followed.
    pub fn has_disputed_image(&self) -> bool {
        self.has_notice_since_rescan(FindingCode::ImageCopied)
    }

    fn has_notice_since_rescan(&self, code: FindingCode) -> bool {
        let rescanned = self.usable_scans().next().is_some() && !self.has_rescan_order();
        let mut current = self
            .scans
            .iter()
            .filter(|item| !(item.detached || (item.before_referral && rescanned)));
        current.any(|item| item.scan.is_notice() && item.scan.has_finding(code) && !item.scan.clues.trial)
    }

    fn awaits_conclusion(&self) -> bool {
        self.conclusion.is_none() && self.is_undecided()
    }

    fn goes_without_manifest(&self) -> bool {
        self.is_exempt_from_manifest() && self.lacks_goods_declaration()
    }

    /// Returns the state of the goods or parties check while its input is missing, or `None` if it is not.
    fn check_during_wait(&self, check: &Check) -> Option<Check> {
        let mut waits = self.open_waits();
        let wait = waits.find(|wait| wait.input.concerns_parties() == (check.kind == CheckKind::Parties))?;
        let is_expected = wait.since.is_some() && self.is_open() && self.stage != Stage::Released;
        let state = match is_expected {
            true => CheckState::Pending,
            false => CheckState::NotMade(NotMadeReason::NotDeclared),
        };
        let required = Check {
            required: true,
            ..check.clone()
        };
        Some(required.with(state, detail!("check-awaits-input", input = wait.input.detail())))
    }

    fn goods_check(&self) -> Check {
        let scored = self
            .evidence
            .iter()
            .rposition(|item| !item.evidence.modality.is_measured());
        let check = Check {
            required: self.is_unannounced() || self.targeting.selection.iter().any(|item| item.draw.is_some()),
            evidence: Vec::from_iter(scored.map(|index| index as u32)),
            ..Check::not_applicable(CheckKind::Goods)
        };
        let is_undeclared = self.lacks_goods_declaration() || self.lacks_house_bills();
        if self.has_find() {
            check.with(CheckState::Failed, detail!("condition-find"))
        } else if self.findings.iter().any(is_contradiction) {
            check.with(CheckState::Failed, detail!("condition-contradiction"))
        } else if let Some(waiting) = self.check_during_wait(&check) {
            waiting
        } else if self.goes_without_manifest() {
            Check::not_applicable(check.kind).with(CheckState::NotApplicable, detail!("check-no-manifests"))
        } else if self.stage == Stage::Announced || (is_undeclared && self.awaits_conclusion()) {
            check.pending()
        } else if is_undeclared || scored.is_none() {
            check.not_made(NotMadeReason::NotDeclared)
        } else if self.has_unread_text() {
            Check {
                required: true,
                ..check.not_made(NotMadeReason::DeclarationUnreadable)
            }
        } else if Coverage::of(self.individual_declarations(), TextReading::Parsed).has_unmatched_item {
            Check {
                required: false,
                ..check.with(
                    CheckState::NotMade(NotMadeReason::NotDeclared),
                    detail!("check-goods-unmatched"),
                )
            }
        } else {
            check.with(CheckState::Passed, detail!("check-goods-passed"))
        }
    }

    fn parties_check(&self) -> Check {
        let check = Check::not_applicable(CheckKind::Parties);
        if let Some(waiting) = self
            .check_during_wait(&check)
            .filter(|_| self.open_hits().next().is_none())
        {
            return waiting;
        }
        let Some(selection) = &self.targeting.selection else {
            // A port without rules, watch lists or a selective policy selects nothing.
            return match self.stage {
                Stage::Announced | Stage::Profiled => check.pending(),
                _ => check,
            };
        };
        let required = Check {
            required: true,
            ..check.clone()
        };
        if self.open_hits().next().is_some() {
            required.with(CheckState::Failed, detail!("condition-watchlist-hit"))
        } else if self.is_open() && (self.stage == Stage::Announced || self.targeting.stale) {
            required.pending()
        } else if self.has_unread_text() || selection.grounds.contains(&Ground::Unscreened) {
            required.not_made(NotMadeReason::DeclarationUnreadable)
        } else if selection
            .grounds
            .iter()
            .any(|ground| matches!(ground, Ground::NotChecked(_)))
        {
            check.with(
                CheckState::NotMade(NotMadeReason::NoRecord),
                detail!("check-partner-unavailable"),
            )
        } else {
            let parties = self.manifest.parties();
            let is_receiver = |role| matches!(role, PartyRole::Consignee | PartyRole::Importer | PartyRole::Buyer);
            match parties.len() {
                0 if self.goes_without_manifest() => {
                    check.with(CheckState::NotApplicable, detail!("check-no-manifests"))
                }
                _ if !self.manifest.empty && !parties.iter().any(|party| is_receiver(party.role)) => check.with(
                    CheckState::NotMade(NotMadeReason::NotDeclared),
                    detail!("check-no-consignee"),
                ),
                0 => check.with(CheckState::NotApplicable, detail!("check-no-parties")),
                count => required.with(CheckState::Passed, detail!("check-parties-passed", count)),
            }
        }
    }
}
