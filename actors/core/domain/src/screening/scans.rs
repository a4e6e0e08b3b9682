//! The scans of one container visit. Determines which scans can satisfy the visit's selection (count as the scan that
//! the container was selected for), and which raise a suspicion that an officer must clear.

use std::sync::Arc;

use crate::base::codec::canonical;
use crate::base::detail::{Catalogue, Detail};
use crate::base::finding::FindingCode;
use crate::base::id::{Digest, EntryNo, InspectionNo, PassNo, Timestamp};
use crate::freight::routing::Direction;
use crate::screening::fusion::{FusionCase, FusionRule, MAX_DEVICE_CLOCK_SKEW_MS, Reason, Verdict};
use crate::screening::gate::Blocker;
use crate::screening::image_review::ImageVerdict;
use crate::screening::inspection::{Inspection, Ruling, Stage};
use crate::screening::policy::{Policy, Tier};
use crate::screening::radiation_alarm::portal_alarm;
use crate::sensing::evidence::{DetectionCapability, Evidence, Modality};
use crate::sensing::scan::Scan;

/// The pass number assigned to the evidence of a visit's first scan. Lane passes are numbered from 1.
pub const FIRST_SCAN_PASS: PassNo = PassNo(1001);
/// The maximum time by which a scan may precede the arrival or ready time, in milliseconds. Allows for delays in
/// reports and scanner links.
pub const MAX_SCAN_LEAD_MS: u64 = 36 * 3600 * 1000;
/// No truck returns to a device for another pass within this time.
const SAME_PASS_MS: u64 = 30_000;
/// Like `MAX_SCAN_LEAD_MS`, for a scan made before an export's gate-in. It is stricter because the load can be changed
/// until the gate-in.
const MAX_EXPORT_SCAN_LEAD_MS: u64 = 6 * 3600 * 1000;
/// A new scan of an unchanged load may score this much higher through noise alone, in milli-decibans (a doubling of the
/// odds).
const SCORE_NOISE: i32 = 3_000;
/// These findings need an officer under every policy.
pub(super) const ALWAYS_SUSPICIOUS: [FindingCode; 6] = [
    FindingCode::PortalAlarm,
    FindingCode::ScanUnassigned,
    FindingCode::AlarmNearby,
    FindingCode::RecognitionAlarm,
    FindingCode::NeutronAlarm,
    FindingCode::ImageCopied,
];

/// The ledger's assessment of a scan.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ScanResult {
    /// The policy used for the verdict.
    pub policy: Digest,
    /// The verdict on this scan alone. Ignores required sensors, which apply only to a selection.
    pub verdict: Verdict,
    /// Whether the verdict includes the manifest's evidence.
    pub with_manifest: bool,
    /// The inspection that has the same image in another scan.
    pub copy_of: Option<InspectionNo>,
    /// The resulting uncleared suspicion; [`Tier::Release`] for none.
    pub suspicion: Tier,
    /// The resulting stage; `None` if the visit has ended.
    pub stage: Option<Stage>,
    /// Whether the scan revokes the container's permission to leave.
    pub revokes: bool,
}

canonical!(struct ScanResult { policy, verdict, with_manifest, copy_of, suspicion, stage, revokes });

/// The latest revision of a scan, as stored in its inspection.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecordedScan {
    /// The scan record.
    pub scan: Arc<Scan>,
    /// The entry of its latest analysis.
    pub entry: EntryNo,
    /// When it was first recorded.
    pub at: Timestamp,
    /// The pass number of its evidence.
    pub pass: PassNo,
    /// Indices of the scan's current evidence in [`Inspection::evidence`]. The manifest's evidence comes first, if it
    /// was used.
    pub evidence: Vec<u32>,
    /// The policy used for the verdict.
    pub policy: Digest,
    /// The verdict on this scan by itself.
    pub verdict: Verdict,
    /// The digest of the declarations used for the verdict; `None` if only the scan was used.
    pub manifest: Option<Digest>,
    /// The scan was assessed without declared goods, so the first declaration may still explain its findings.
    pub provisional: bool,
    /// The inspection that has the same image in another scan.
    pub copy_of: Option<InspectionNo>,
    /// The scan was found to belong to another container.
    pub detached: bool,
    /// This scan was captured before an officer requested a new scan.
    pub before_referral: bool,
    /// The suspicion that no officer has cleared; [`Tier::Release`] for none.
    pub suspicion: Tier,
}

canonical!(struct RecordedScan {
    scan, entry, at, pass, evidence, policy, verdict, manifest, provisional, copy_of, detached, before_referral, suspicion
});

/// Why a scan cannot satisfy a selection.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum ScanFlaw {
    /// The scan shows another container.
    Detached,
    /// The image or portal record is a copy of an earlier one.
    Copy,
    /// No file produced evidence, or an X-ray view is missing.
    Unreadable,
    /// The scan was captured before this visit, or before its load changed.
    TooOld,
    /// The capture time is in the future.
    Future,
    /// The sender is restricted to a different terminal.
    OtherTerminal,
    /// An officer requested a scan after this scan was captured.
    BeforeReferral,
    /// The record represents a portal alarm that was matched by time alone.
    Nearby,
    /// The record represents an unidentified scan that may show this container.
    Candidate,
    /// The record is only partly readable.
    Damaged,
    /// The scan was made on a trial lane.
    Trial,
}

impl ScanFlaw {
    /// Returns the name used in the API.
    pub fn as_str(self) -> &'static str {
        self.into()
    }

    /// Returns a one-sentence explanation for users.
    pub fn description(self) -> &'static str {
        Catalogue::english().fixed_text(&self.detail())
    }

    /// Returns the flaw's description.
    pub fn detail(self) -> Detail {
        match self {
            Self::Detached => detail!("scan-flaw-detached"),
            Self::Copy => detail!("scan-flaw-copy"),
            Self::Unreadable => detail!("scan-flaw-unreadable"),
            Self::TooOld => detail!("scan-flaw-too-old"),
            Self::Future => detail!("scan-flaw-future"),
            Self::OtherTerminal => detail!("scan-flaw-other-terminal"),
            Self::BeforeReferral => detail!("scan-flaw-before-referral"),
            Self::Nearby => detail!("scan-flaw-nearby"),
            Self::Candidate => detail!("scan-flaw-candidate"),
            Self::Damaged => detail!("scan-flaw-damaged"),
            Self::Trial => detail!("scan-flaw-trial"),
        }
    }
}

/// Computes the verdict on one scan. `case` contains the scan's evidence and optionally the manifest's.
pub fn judge_scan(policy: &Policy, scan: &Scan, case: &FusionCase<'_>, is_copy: bool) -> Verdict {
    let without_requirements = Policy {
        required: Vec::new(),
        ..policy.clone()
    };
    let mut verdict = FusionRule::AllEvidence.judge(&without_requirements, case);
    let measured = case.evidence.iter().filter(|evidence| evidence.modality.is_measured());
    let evidence_findings = measured
        .flat_map(|evidence| &evidence.findings)
        .map(|sample_finding| &sample_finding.finding);
    let codes: Vec<FindingCode> = evidence_findings
        .chain(&scan.findings)
        .map(|finding| finding.code)
        .chain(is_copy.then_some(FindingCode::ImageCopied))
        .collect();
    // Document findings were already applied during selection.
    verdict.reasons.retain(|reason| match reason {
        Reason::Found { code, .. } => codes.contains(code),
        _ => true,
    });
    let portal_alarm = portal_alarm(scan, || case.evidence.to_vec()).map(|finding| finding.code);
    let portal_alarm = portal_alarm.or_else(|| {
        case.evidence
            .iter()
            .find_map(|item| super::live_pass::streamed_portal_alarm(item))
    });
    for code in codes {
        let min_tier = match code {
            FindingCode::ScanUnassigned | FindingCode::AlarmNearby if scan.is_notice_for_examination() => {
                Some(Tier::Exam)
            }
            _ if portal_alarm == Some(code) => policy
                .tier_for_finding(FindingCode::RecognitionAlarm)
                .max(Some(Tier::Review)),
            _ => ALWAYS_SUSPICIOUS.contains(&code).then_some(Tier::Review),
        };
        let tier = policy.tier_for_finding(code).max(min_tier);
        verdict.reasons.extend(tier.map(|tier| Reason::Found { code, tier }));
    }
    rank_reasons(&mut verdict);
    verdict.stopped = false;
    verdict
}

/// Raises a scan's verdict to a review for a camera's mismatch, unless the policy has a rule for that.
pub fn require_review_of_number(verdict: &mut Verdict) {
    let (code, tier) = (FindingCode::OcrMismatch, Tier::Review);
    let is_known = |reason: &Reason| matches!(reason, Reason::Found { code: known, .. } if *known == code);
    if !verdict.reasons.iter().any(is_known) {
        verdict.reasons.push(Reason::Found { code, tier });
        rank_reasons(verdict);
    }
}

/// Sorts the reasons by descending severity and sets the verdict's tier from the first.
pub fn rank_reasons(verdict: &mut Verdict) {
    verdict.reasons.retain(|reason| *reason != Reason::NothingAgainst);
    let worst_first = |a: &Reason, b: &Reason| b.tier().cmp(&a.tier()).then_with(|| a.cmp(b));
    verdict.reasons.sort_by(worst_first);
    verdict.reasons.dedup();
    if verdict.reasons.is_empty() {
        verdict.reasons.push(Reason::NothingAgainst);
    }
    verdict.tier = verdict.reasons[0].tier();
}

/// Returns whether scan evidence replaces the same sensor's evidence from a pass through a lane. The scan must be
/// clearer, and nothing that the pass detected may be lost.
pub(super) fn supersedes(scan: &Evidence, pass: &Evidence) -> bool {
    let (Some(new), Some(old)) = (scan.final_step(), pass.final_step()) else {
        return false;
    };
    let is_preserved = |code: FindingCode| {
        !code.is_about_the_container()
            || scan
                .findings
                .iter()
                .any(|sample_finding| sample_finding.finding.code == code)
    };
    // `ability` is the quality of the observation, and lower is better.
    new.ability < old.ability
        && old
            .weights
            .0
            .into_iter()
            .zip(new.weights.0)
            .all(|(old, new)| old <= new.max(0))
        && pass.gases.is_empty()
        && pass
            .findings
            .iter()
            .all(|sample_finding| is_preserved(sample_finding.finding.code))
}

impl RecordedScan {
    /// Returns whether this is an uploaded scan with no other reason for review.
    pub fn is_clean_upload(&self) -> bool {
        self.scan.uploader().is_some() && self.verdict.tier == Tier::Release && self.suspicion <= Tier::Review
    }

    /// Returns the suspicion after a reanalysis. Only the first declaration of goods can lower it, and only a new
    /// reason can raise it.
    pub fn suspicion_after(&self, scan: &Scan, verdict: &Verdict, is_undecided: bool) -> Tier {
        let same_input = self.scan.reading_digests().eq(scan.reading_digests()) && self.scan.findings == scan.findings;
        if self.provisional && is_undecided && same_input && self.suspicion <= self.verdict.tier {
            return verdict.tier;
        }
        let is_known = |new: &Reason| {
            self.verdict.reasons.iter().any(|old| match (old, new) {
                (Reason::Score { family, tier, .. }, Reason::Score { family: new_family, .. }) => {
                    family == new_family && *tier >= new.tier() && self.scan.fingerprint == scan.fingerprint
                }
                _ => old == new,
            })
        };
        let new = verdict.reasons.iter().filter(|reason| !is_known(reason));
        new.map(Reason::tier).fold(self.suspicion, Tier::max)
    }
}

impl Inspection {
    /// Returns whether a scan opened this visit and no document has mentioned the container since.
    pub fn is_unannounced(&self) -> bool {
        self.findings
            .iter()
            .any(|finding| finding.code == FindingCode::Unannounced)
    }

    /// Returns whether a scan opened this visit with a missing or invalid container number.
    pub fn is_unidentified(&self) -> bool {
        self.is_unannounced() && !self.equipment.findings().is_empty()
    }

    /// Returns whether the manifest has been scored, but the container is neither in a pass nor decided. It may have
    /// been called up to a lane.
    pub fn is_before_pass(&self) -> bool {
        matches!(self.stage, Stage::Profiled | Stage::Queued | Stage::Assigned { .. })
    }

    /// Returns the scan with this id.
    pub fn scan(&self, id: Digest) -> Option<&RecordedScan> {
        self.scans.iter().find(|recorded| recorded.scan.id == id)
    }

    /// Returns whether this container was stopped by a record of the `unidentified` inspection.
    pub fn has_nearby_alarm_of(&self, unidentified: &Self) -> bool {
        let mut nearby = self.scans.iter().filter(|recorded| {
            recorded.scan.has_finding(FindingCode::AlarmNearby) || recorded.scan.is_notice_by_time()
        });
        nearby.any(|recorded| unidentified.scan(recorded.scan.revision).is_some())
    }

    /// Returns whether officers released the container after an examination that found nothing.
    pub fn is_released_after_examination(&self) -> bool {
        let last = self.adjudications.last().zip(self.targeting.examinations.last());
        self.stage == Stage::Released
            && self.targeting.examination_has_finds() == Some(false)
            && last.is_some_and(|(ruling, examination)| ruling.at >= examination.at)
    }

    /// Returns the suspicion from a new scan, ignoring reasons already known at the last examination. Radiation and
    /// `ALWAYS_SUSPICIOUS` findings are never ignored.
    pub fn suspicion_beyond_examination(&self, evidence: &[Evidence], verdict: &Verdict) -> Tier {
        let mut codes = evidence
            .iter()
            .flat_map(|source| &source.findings)
            .map(|sample_finding| sample_finding.finding.code);
        let has_gamma_finding =
            codes.any(|code| matches!(code, FindingCode::GammaAlarm | FindingCode::GammaUnexplained));
        let examination = self
            .targeting
            .examinations
            .iter()
            .rfind(|record| record.correction.is_none());
        let Some(examination) = examination.filter(|_| !has_gamma_finding) else {
            return verdict.tier;
        };
        let scan_verdicts = self
            .scans
            .iter()
            .filter(|scan| !scan.detached)
            .map(|scan| (scan.entry, &scan.verdict));
        let earlier = scan_verdicts.chain(
            self.conclusion
                .iter()
                .map(|conclusion| (conclusion.entry, &conclusion.verdict)),
        );
        let known_reasons = earlier
            .filter(|(entry, _)| *entry < examination.entry)
            .flat_map(|(_, verdict)| &verdict.reasons);
        let is_known = |new: &Reason| {
            known_reasons.clone().any(|old| match (old, new) {
                (
                    Reason::Score { family, score, .. },
                    Reason::Score {
                        family: new_family,
                        score: new_score,
                        ..
                    },
                ) => family == new_family && *new_score <= score.saturating_add(SCORE_NOISE),
                (Reason::Found { code, .. }, _) => {
                    old == new && !ALWAYS_SUSPICIOUS.contains(code) && !code.is_vendor_alarm()
                }
                _ => false,
            })
        };
        let new = verdict.reasons.iter().filter(|reason| !is_known(reason));
        new.map(Reason::tier).fold(Tier::Release, Tier::max)
    }

    /// Returns the pass number for the next scan's evidence.
    pub fn next_scan_pass(&self) -> PassNo {
        self.scans
            .last()
            .map_or(FIRST_SCAN_PASS, |last| PassNo(last.pass.0 + 1))
    }

    /// Returns the highest uncleared suspicion from scans and image reviews, or [`Tier::Release`] if there is none.
    pub fn suspicion(&self) -> Tier {
        let suspicions = self.scans.iter().map(|scan| scan.suspicion);
        let has_adverse_review = self.image_reviews.iter().any(|review| review.is_adverse());
        suspicions
            .chain(has_adverse_review.then_some(Tier::Review))
            .max()
            .unwrap_or(Tier::Release)
    }

    /// Returns whether at least one scan needs review, and the only reason in each case is that a person uploaded it.
    pub fn has_only_clean_uploads_open(&self) -> bool {
        let mut open = self
            .scans
            .iter()
            .filter(|scan| scan.suspicion > Tier::Release)
            .peekable();
        open.peek().is_some()
            && open.all(RecordedScan::is_clean_upload)
            && !self.image_reviews.iter().any(|review| review.is_adverse())
    }

    /// Returns a scan's sensor evidence, except what a copy has made void.
    pub fn original_evidence<'a>(&'a self, scan: &RecordedScan) -> Vec<&'a Evidence> {
        let mut evidence = self.scan_evidence(scan);
        evidence.retain(|item| !scan.is_copied(item.modality));
        evidence
    }

    /// Returns why a scan's evidence from `sensor` does not count, if it does not.
    pub(crate) fn sensor_flaw(&self, scan: &RecordedScan, sensor: Modality) -> Option<ScanFlaw> {
        self.flaw_of(scan).or(scan.is_copied(sensor).then_some(ScanFlaw::Copy))
    }

    /// Returns whether a scan calls for an examination for a reason that does not rest on a copy.
    pub fn calls_for_examination(&self, scan: &RecordedScan, policy: &Policy) -> bool {
        let is_open = scan.suspicion == Tier::Exam && !scan.detached && !scan.before_referral;
        if !is_open || scan.copy_of.is_none() {
            return is_open;
        }
        let mut evidence = self.evidence_at(&scan.evidence);
        evidence.retain(|item| !scan.is_copied(item.modality));
        let original = FusionCase {
            manifest: &self.manifest,
            evidence: &evidence,
            passes: 0,
            now: scan.at,
            adrift: &[],
            findings: &[],
        };
        evidence.iter().any(|item| item.modality.is_measured())
            && judge_scan(policy, &scan.scan, &original, false).tier == Tier::Exam
    }

    /// Returns a scan's sensor evidence, excluding the manifest's.
    pub fn scan_evidence<'a>(&'a self, scan: &RecordedScan) -> Vec<&'a Evidence> {
        let mut evidence = self.evidence_at(&scan.evidence);
        evidence.retain(|item| item.modality.is_measured());
        evidence
    }

    /// Returns whether a scan raises no suspicion but one of its sensors could not see the whole load.
    pub fn is_inconclusive(&self, scan: &RecordedScan) -> bool {
        let mut final_steps = self.scan_evidence(scan).into_iter().filter_map(Evidence::final_step);
        scan.verdict.tier == Tier::Release && final_steps.any(|step| step.ability == DetectionCapability::Shielded)
    }

    /// Returns the earliest scan with the same image, so that resubmitting an image cannot make it look recent. A
    /// rescan that an officer requested shows the same load, so it is expected to resemble the earlier scans. It counts
    /// as a resubmission only if it is an exact copy.
    fn first_submission<'a>(&'a self, recorded: &'a RecordedScan) -> &'a RecordedScan {
        let may_be_rescan = self.awaits_required_rescan() || self.visit.lane_work.completion.is_some();
        let file_sizes = |record: &'a RecordedScan| {
            record
                .scan
                .files
                .iter()
                .filter(|file| !file.kind.is_personal())
                .map(|file| file.size)
        };
        let is_exact_copy = |other: &'a RecordedScan| {
            // A live pass has no files.
            let is_live = [other, recorded]
                .iter()
                .any(|item| item.scan.origin.scanner().is_none());
            other.scan.fingerprint == recorded.scan.fingerprint
                && (is_live || file_sizes(other).eq(file_sizes(recorded)))
        };
        let similar = self
            .scans
            .iter()
            .filter(|other| other.scan.has_same_image_as(&recorded.scan));
        let is_replaced = |other: &RecordedScan| (may_be_rescan && other.before_referral) || self.precedes_load(other);
        let same_image = similar.filter(|other| !is_replaced(other) || is_exact_copy(other));
        same_image
            .min_by_key(|other| other.scan.captured_at)
            .unwrap_or(recorded)
    }

    /// Returns the reason why a scan cannot satisfy this visit's selection, if any. A live pass is a copy only if all
    /// its evidence is.
    pub fn flaw_of(&self, recorded: &RecordedScan) -> Option<ScanFlaw> {
        let reported_at = self.visit.arrival.map_or(self.ready_at, |arrival| arrival.at);
        let visit_start = self.visit.lane_work.stated_arrival.unwrap_or(reported_at);
        let first = self.first_submission(recorded);
        let lead_ms = visit_start.millis_since(first.scan.captured_at);
        let has_gated_in = || {
            let arrived = self.visit.arrival.is_some() && self.visit.transferred.is_none();
            arrived && self.routing().direction == Some(Direction::Export)
        };
        let is_early = lead_ms > MAX_SCAN_LEAD_MS || (lead_ms > MAX_EXPORT_SCAN_LEAD_MS && has_gated_in());
        let mut terminals = [
            Some(&self.terminal),
            self.visit.permit.as_ref().map(|permit| &permit.destination),
            self.visit.transferred.as_ref().map(|(_, from)| from),
        ]
        .into_iter()
        .flatten();
        let is_other_terminal = recorded
            .scan
            .limited_to
            .as_ref()
            .is_some_and(|allowed| terminals.all(|terminal| terminal != allowed));
        let flaws = [
            (recorded.detached, ScanFlaw::Detached),
            (recorded.scan.is_candidate_notice(), ScanFlaw::Candidate),
            (recorded.scan.is_notice(), ScanFlaw::Nearby),
            (
                recorded.scan.has_finding(FindingCode::JoinUncertain) || self.has_faulty_twin(&recorded.scan),
                ScanFlaw::Candidate,
            ),
            (recorded.scan.clues.trial, ScanFlaw::Trial),
            (
                recorded.copy_of.is_some() && self.original_evidence(recorded).is_empty(),
                ScanFlaw::Copy,
            ),
            (
                self.scan_evidence(recorded).is_empty() || recorded.scan.lacks_view(),
                ScanFlaw::Unreadable,
            ),
            (is_other_terminal, ScanFlaw::OtherTerminal),
            (recorded.scan.is_damaged(), ScanFlaw::Damaged),
            (is_early || self.precedes_load(first), ScanFlaw::TooOld),
            (first.before_referral, ScanFlaw::BeforeReferral),
            (
                recorded.scan.captured_at.millis_since(recorded.at) > MAX_DEVICE_CLOCK_SKEW_MS,
                ScanFlaw::Future,
            ),
        ];
        flaws.into_iter().find_map(|(applies, flaw)| applies.then_some(flaw))
    }

    /// Whether a sound record and a faulty one of the same device were joined to one pass. The sound one may be a
    /// neighbour's.
    fn has_faulty_twin(&self, scan: &Scan) -> bool {
        let is_faulty = |scan: &Scan| scan.has_finding(FindingCode::DeviceFault);
        let mut faulty = self
            .scans
            .iter()
            .filter(|other| is_faulty(&other.scan) && !other.detached);
        faulty.any(|other| {
            other.scan.origin.scanner() == scan.origin.scanner()
                && other.scan.captured_at.0.abs_diff(scan.captured_at.0) <= SAME_PASS_MS
                && scan.is_joined()
                && !is_faulty(scan)
        })
    }

    /// Returns the scans that can satisfy the selection.
    pub fn usable_scans(&self) -> impl Iterator<Item = &RecordedScan> {
        self.scans
            .iter()
            .filter(|recorded| !recorded.scan.is_legacy_repeat_pass() && self.flaw_of(recorded).is_none())
    }

    /// Returns the index of the best evidence per sensor among usable scans: the clearest, then the latest.
    pub(crate) fn usable_evidence(&self) -> Vec<u32> {
        self.best_evidence(self.usable_scans())
    }

    /// Adds the best evidence from `scans` for each sensor that `set` lacks.
    pub(crate) fn supplement_evidence_set<'a>(
        &'a self,
        mut set: Vec<u32>,
        scans: impl Iterator<Item = &'a RecordedScan>,
    ) -> Vec<u32> {
        let modality = |index: &u32| self.evidence[*index as usize].evidence.modality;
        let mut added = self.best_evidence(scans);
        added.retain(|new| set.iter().all(|known| modality(known) != modality(new)));
        set.extend(added);
        set.sort_unstable();
        set
    }

    pub(super) fn best_evidence<'a>(&'a self, scans: impl Iterator<Item = &'a RecordedScan>) -> Vec<u32> {
        let mut candidates: Vec<(&RecordedScan, u32, &Evidence)> = Vec::new();
        for scan in scans {
            let indexed = scan.evidence.iter().copied().zip(self.evidence_at(&scan.evidence));
            let measured = indexed.filter(|(_, item)| item.modality.is_measured() && !scan.is_copied(item.modality));
            candidates.extend(measured.map(|(index, evidence)| (scan, index, evidence)));
        }
        candidates.sort_by_key(|(scan, _, evidence)| {
            let latest = std::cmp::Reverse((scan.scan.captured_at, scan.scan.id));
            (
                evidence.modality,
                evidence.final_step().map(|step| step.ability),
                latest,
            )
        });
        candidates.dedup_by_key(|(_, _, evidence)| evidence.modality);
        let mut positions = Vec::from_iter(candidates.into_iter().map(|(_, index, _)| index));
        positions.sort_unstable();
        positions
    }

    /// Returns the scans that contribute to the [evidence set](Self::evidence_set), in recording order.
    pub fn contributing_scans(&self) -> impl Iterator<Item = &RecordedScan> {
        let positions = if self.scans.is_empty() {
            Vec::new()
        } else {
            self.evidence_set()
        };
        let contributes = move |scan: &&RecordedScan| {
            positions
                .iter()
                .any(|index| self.evidence[*index as usize].pass == scan.pass)
        };
        self.scans.iter().filter(contributes)
    }

    /// Returns whether the conclusion, or the later scoring of late evidence or a rescan, uses `scan`.
    pub fn conclusion_uses_scan(&self, scan: &RecordedScan) -> bool {
        let late_evidence = self
            .visit
            .lane_work
            .completion
            .iter()
            .flat_map(|completion| &completion.evidence);
        let mut used = self
            .conclusion
            .iter()
            .flat_map(|conclusion| &conclusion.evidence)
            .chain(late_evidence);
        used.any(|index| {
            self.evidence
                .get(*index as usize)
                .is_some_and(|recorded| recorded.pass == scan.pass)
        })
    }

    /// Returns whether an automatic release used a scan that is too old for the arrival time reported later.
    pub fn is_released_on_outdated_scan(&self) -> bool {
        let is_automatic = self.stage == Stage::Released && self.adjudications.is_empty();
        // A scan of an earlier load has been repeated, or the container would not be released.
        let is_old = |scan| {
            self.conclusion_uses_scan(scan) && self.flaw_of(scan) == Some(ScanFlaw::TooOld) && !self.precedes_load(scan)
        };
        is_automatic
            && self.visit.arrival.is_some()
            && self.visit.transferred.is_none()
            && self.scans.iter().any(is_old)
    }

    /// Returns the manifest's evidence, or `None` if it is outdated or no document has arrived.
    pub fn current_manifest_evidence(&self) -> Option<&Evidence> {
        let evidence = self.manifest_evidence().filter(|_| !self.is_unannounced())?;
        (evidence.digest == self.manifest_digest()).then_some(evidence)
    }

    /// Returns the next scan that needs reanalysis because new documents or the trailer's second container have
    /// arrived. Selection and conclusion wait for the reanalysis.
    pub fn scan_to_reanalyse(&self) -> Option<&RecordedScan> {
        let is_in_pass = matches!(self.stage, Stage::InPass { .. });
        let is_pending = (self.is_before_pass() || is_in_pass) && self.conclusion.is_none();
        if self.scans.is_empty() || !is_pending {
            return None;
        }
        let current_manifest = self.current_manifest_evidence()?.digest;
        self.scans.iter().find(|recorded| {
            let is_readable = !recorded.scan.is_legacy_repeat_pass() && !self.scan_evidence(recorded).is_empty();
            let is_eligible = !recorded.detached && (!is_in_pass || !recorded.scan.is_legacy_scanner_record());
            is_readable
                && is_eligible
                && (recorded.manifest != Some(current_manifest) || self.may_be_trailer_excess(recorded))
        })
    }

    /// Returns whether excess mass may be due to a second container on the trailer: `recorded` is an overweight
    /// weighing attributed to one container, and the same lane later recorded two containers.
    pub fn may_be_trailer_excess(&self, recorded: &RecordedScan) -> bool {
        let shows_trailer = |other: &RecordedScan| {
            other.scan.containers == 2
                && other
                    .scan
                    .origin
                    .lane()
                    .is_some_and(|lane| recorded.scan.origin.lane() == Some(lane))
                && other.entry > recorded.entry
        };
        recorded.scan.containers == 1
            && self.scans.iter().any(shows_trailer)
            && matches!(self.scan_evidence(recorded)[..], [only] if only.modality == Modality::Weighbridge
                && only.findings.iter().any(|sample_finding| sample_finding.finding.code == FindingCode::MassOverDeclared))
    }

    /// Returns the most suspicious scan (the latest, on a tie) if it explains the case better than the conclusion.
    pub fn leading_scan(&self) -> Option<&RecordedScan> {
        let rank = |recorded: &&RecordedScan| {
            (
                recorded.verdict.tier,
                !recorded.evidence.is_empty(),
                recorded.scan.captured_at,
            )
        };
        let scan = self
            .scans
            .iter()
            .filter(|recorded| !recorded.detached)
            .filter(|recorded| !self.is_advisory_scan(recorded))
            .max_by_key(rank)?;
        let Some(conclusion) = &self.conclusion else {
            // A clean scan is irrelevant while the container still has to pass through a lane.
            let awaits_lane = (self.is_waiting() || self.stage.lane().is_some()) && !self.is_unannounced();
            return (scan.verdict.tier > Tier::Release || !(awaits_lane || scan.evidence.is_empty())).then_some(scan);
        };
        let conclusion_tier = conclusion.verdict.without_outstanding_controls().tier;
        let has_separate_suspicion = scan.suspicion > Tier::Release && !self.conclusion_uses_scan(scan);
        (scan.verdict.tier > conclusion_tier || (has_separate_suspicion && scan.verdict.tier == conclusion_tier))
            .then_some(scan)
    }

    /// Returns the policy used to explain the case: that of the leading scan, or else of the conclusion.
    pub fn explained_policy(&self) -> Option<&Digest> {
        let conclusion_policy = self.conclusion.as_ref().map(|conclusion| &conclusion.policy);
        self.leading_scan().map(|scan| &scan.policy).or(conclusion_policy)
    }

    /// Returns the tier of the conclusion, or of a more suspicious scan.
    pub fn proposed_tier(&self) -> Option<Tier> {
        let scan_tier = self
            .leading_scan()
            .map(|scan| scan.verdict.tier)
            .filter(|tier| *tier > Tier::Release);
        let flagged_by_analyst = self
            .image_reviews
            .iter()
            .any(|review| review.outcome > Some(ImageVerdict::Clear));
        // Neither waiting for an analyst nor an early exit accepted by an officer counts as a recommendation to stop
        // the container.
        let is_accepted_exit = |blocker: Blocker| blocker == Blocker::UnreleasedExit && !self.adjudications.is_empty();
        let only_awaited_analyst = !self.image_reviews.is_empty()
            && self
                .adjudications
                .iter()
                .all(|adjudication| adjudication.ruling == Ruling::Release)
            && self
                .blocker_counts()
                .all(|(blocker, _)| blocker == Blocker::ImageReview || is_accepted_exit(blocker));
        let late_evidence_tier = self
            .visit
            .lane_work
            .completion
            .as_ref()
            .map(|completion| completion.tier);
        let conclusion_tier = self
            .conclusion
            .as_ref()
            .filter(|_| late_evidence_tier.is_none() || !self.was_held_only_for_missing_evidence())
            .map(
                |conclusion| match only_awaited_analyst && conclusion.verdict.is_held_only_by_gate() {
                    true => Tier::Release,
                    false => self.tier_without_lifted_hold(&conclusion.verdict),
                },
            );
        scan_tier
            .max(conclusion_tier)
            .max(late_evidence_tier)
            .max(flagged_by_analyst.then_some(Tier::Review))
    }

    /// Returns the sensors that the next scan requires and that no usable scan covers.
    pub fn missing_sensors(&self, policy: &Policy) -> Vec<Modality> {
        let available = self.evidence_at(&self.usable_evidence());
        let mut missing = self.required_modalities(policy);
        missing.retain(|sensor| sensor.is_measured() && available.iter().all(|evidence| evidence.modality != *sensor));
        missing
    }
}
