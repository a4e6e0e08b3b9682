//! The release gate: the conditions (blockers) that prevent a container from leaving, and who can resolve each. A
//! container is released only if no blocker is open, apart from those that an emergency release may override (invariant
//! P19).
//!
//! A new kind of control adds a [`Blocker`] and its condition in `Inspection::is_blocked_by`.

use crate::base::detail::{Catalogue, Detail};
use crate::base::finding::{Finding, FindingCode};
use crate::freight::declarations::declares_goods;
use crate::freight::house_bills;
use crate::freight::routing::Direction;
use crate::screening::fusion::{FusionRule, Reason, Verdict};
use crate::screening::image_review::ImageVerdict;
use crate::screening::inspection::{Inspection, Ruling, Stage};
use crate::screening::policy::Tier;
use crate::screening::scans::RecordedScan;
use crate::screening::selection::{Ground, ListHit};
use crate::screening::visit::NqrStatus;

/// The party that can resolve a blocker.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum Closer {
    /// The carrier or declarant, by sending a document.
    Declarant,
    /// The cluster, automatically.
    System,
    /// A lane.
    Lane,
    /// One officer, unless the policy requires four-eyes approval.
    Officer,
    /// Two officers.
    TwoOfficers,
    /// Two members of the agency that placed the hold.
    Agency,
    /// The terminal, by sending a report.
    Terminal,
    /// An image analyst, by submitting a verdict.
    ImageAnalyst,
}

impl Closer {
    /// Returns the name used in the API.
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

/// How a blocker affects an officer's decision to release.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OnRelease {
    /// The release resolves the blocker.
    Closes,
    /// The release needs a second officer, except in an emergency.
    TakesTwo,
    /// The release is refused, except in an emergency.
    EmergencyOnly,
    /// The release is always refused.
    Refused,
}

macro_rules! blockers {
    ($($(#[$doc:meta])* $variant:ident $name:literal $closer:ident $on_release:ident $description:expr, $next_step:expr;)*) => {
        /// A condition that prevents a release. Variants are ordered by decreasing importance.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Blocker {
            $($(#[$doc])* $variant,)*
        }

        impl Blocker {
            /// Every kind, in order.
            pub const ALL: &'static [Self] = &[$(Self::$variant),*];

            /// Returns the name used in the API and in alarms.
            pub fn as_str(self) -> &'static str {
                match self { $(Self::$variant => $name,)* }
            }

            /// Returns a one-sentence description.
            pub fn description(self) -> &'static str {
                Catalogue::english().fixed_text(&self.sentences().0)
            }

            /// Returns a one-sentence instruction for resolving the blocker.
            pub fn next_step(self) -> &'static str {
                Catalogue::english().fixed_text(&self.sentences().1)
            }

            /// Returns the description and the next step, for a refusal.
            pub fn detail(self) -> Detail {
                let (condition, remedy) = self.sentences();
                detail!("release-condition", condition, remedy)
            }

            fn sentences(self) -> (Detail, Detail) {
                match self { $(Self::$variant => ($description, $next_step),)* }
            }

            /// Returns the party that can resolve the blocker.
            pub fn closed_by(self) -> Closer {
                match self { $(Self::$variant => Closer::$closer,)* }
            }

            /// Returns how this blocker affects an officer's decision to release.
            pub fn on_release(self) -> OnRelease {
                match self { $(Self::$variant => OnRelease::$on_release,)* }
            }
        }
    };
}

blockers! {
    /// The container is seized.
    Seizure "seizure" TwoOfficers Refused
        detail!("condition-seizure"), detail!("remedy-seizure");
    /// The examination made a find.
    Find "find" TwoOfficers TakesTwo
        detail!("condition-find"), detail!("remedy-find");
    /// The radiation portal raised an alarm.
    Radiation "radiation" TwoOfficers TakesTwo
        detail!("condition-radiation"), detail!("remedy-radiation");
    /// An NQR check of its goods raised an alarm.
    NqrAlarm "nqr_alarm" TwoOfficers TakesTwo
        detail!("condition-nqr-alarm"), detail!("remedy-nqr-alarm");
    /// The container is on hold.
    Hold "hold" TwoOfficers Refused
        detail!("condition-hold"), detail!("remedy-hold");
    /// An agency has a hold on the container or on its bill of lading.
    Stop "agency_hold" Agency Refused
        detail!("condition-agency-hold"), detail!("remedy-agency-hold");
    /// A watch-list hit is open.
    WatchlistHit "watchlist_hit" TwoOfficers EmergencyOnly
        detail!("condition-watchlist-hit"), detail!("remedy-watchlist-hit");
    /// A name was erased or unreadable, so the watch lists were not checked.
    Unscreened "unscreened" TwoOfficers TakesTwo
        detail!("condition-unscreened"), detail!("remedy-unscreened");
    /// A scanner saw it, and its number is missing or misread.
    Identity "identity" Officer Refused
        detail!("condition-identity"), detail!("remedy-identity");
    /// An analyst found its image suspicious.
    SuspiciousImage "suspicious_image" TwoOfficers TakesTwo
        detail!("condition-suspicious-image"), detail!("remedy-suspicious-image");
    /// An analyst could not read its image.
    UnreadableImage "unreadable_image" TwoOfficers TakesTwo
        detail!("condition-unreadable-image"), detail!("remedy-unreadable-image");
    /// One of its scans is suspicious.
    SuspiciousScan "suspicious_scan" Officer Closes
        detail!("condition-suspicious-scan"), detail!("remedy-suspicious-scan");
    /// Another container on its bill of lading had a find.
    RelatedFind "related_find" Officer Closes
        detail!("condition-related-find"), detail!("remedy-related-find");
    /// The container was reported leaving without a release.
    UnreleasedExit "unreleased_exit" Officer Closes
        detail!("condition-unreleased-exit"), detail!("remedy-unreleased-exit");
    /// Its documents contradict each other.
    Contradiction "contradiction" Officer Closes
        detail!("condition-contradiction"), detail!("remedy-contradiction");
    /// A document has text that may name a party or goods and was not screened.
    UnreadText "unread_text" Officer Closes
        detail!("condition-unread-text"), detail!("remedy-unread-text");
    /// Its cargo is declared for another port.
    OtherPort "other_port" Officer Closes
        detail!("condition-other-port"), detail!("remedy-other-port");
    /// Its goods are not declared.
    Manifest "manifest" Declarant EmergencyOnly
        detail!("condition-manifest"), detail!("remedy-manifest");
    /// It is an export, and is selected when it arrives.
    Arrival "arrival" Terminal Refused
        detail!("condition-arrival"), detail!("remedy-arrival");
    /// Its documents are not screened yet.
    Screening "screening" System Refused
        detail!("condition-screening"), detail!("remedy-screening");
    /// It has no scan with every sensor that the policy requires.
    Scan "scan" Lane Refused
        detail!("condition-scan"), detail!("remedy-scan");
    /// Its image waits for an analyst's verdict.
    ImageReview "image_review" ImageAnalyst EmergencyOnly
        detail!("condition-image-review"), detail!("remedy-image-review");
    /// An NQR check of its goods is ordered, and has no conclusive result.
    NqrCheck "nqr_check" Officer TakesTwo
        detail!("condition-nqr-check"), detail!("remedy-nqr-check");
    /// It is selected for an examination.
    Examination "examination" Officer Refused
        detail!("condition-examination"), detail!("remedy-examination");
    /// It is selected for a document check.
    DocumentCheck "document_check" Officer Closes
        detail!("condition-document-check"), detail!("remedy-document-check");
    /// It waits for an officer's decision.
    Decision "decision" Officer Closes
        detail!("condition-decision"), detail!("remedy-decision");
    /// The cluster was restored, and all releases are frozen.
    Frozen "frozen" TwoOfficers Refused
        detail!("condition-frozen"), detail!("remedy-frozen");
    /// An officer has ordered another scan, or the load has changed since its scan.
    Rescan "rescan" Lane TakesTwo
        detail!("condition-rescan"), detail!("remedy-rescan");
    /// The house bills of its consolidated master bill are missing or incomplete.
    HouseBills "house_bills" Officer Closes
        detail!("condition-house-bills"), detail!("remedy-house-bills");
    /// A required or due sensor has delivered no usable record.
    MissingEvidence "missing_evidence" Lane TakesTwo
        detail!("condition-missing-evidence"), detail!("remedy-missing-evidence");
    /// The beam did not penetrate its load, and no analyst can count as the first of two people.
    OpaqueLoad "opaque_load" TwoOfficers TakesTwo
        detail!("condition-opaque-load"), detail!("remedy-opaque-load");
    /// One of its scans was uploaded by a person.
    UploadedScan "uploaded_scan" Officer Closes
        detail!("condition-uploaded-scan"), detail!("remedy-uploaded-scan");
    /// A check depends on a declared value that could not be read.
    UnreadValue "unread_value" Officer Closes
        detail!("condition-unread-value"), detail!("remedy-unread-value");
    /// A report or scan that is not part of the visit casts doubt on its release.
    Doubt "doubt" Officer Closes
        detail!("condition-doubt"), detail!("remedy-doubt");
    /// A document or answer is known to be missing.
    AwaitedInput "awaited_input" Declarant Closes
        detail!("condition-awaited-input"), detail!("remedy-awaited-input");
}

impl Blocker {
    /// Returns whether a single officer can override the blocker in an emergency. An override raises an alarm that
    /// names the blocker.
    pub fn is_overridable_in_emergency(self) -> bool {
        matches!(self.on_release(), OnRelease::TakesTwo | OnRelease::EmergencyOnly)
    }

    /// Returns whether this blocker is a routine step, such as a scan, that a selection or conclusion ordered. All
    /// other blockers are called persistent: they stay open after the routine steps are completed or waived.
    pub fn is_workflow_step(self) -> bool {
        use Blocker::{Decision, DocumentCheck, Examination, Hold, Scan, Screening, Unscreened};
        matches!(
            self,
            Screening | Unscreened | Scan | Examination | DocumentCheck | Hold | Decision
        )
    }
}

/// Whether a container awaits selection. Supplied by the ledger, because the inspection alone does not determine this.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PendingSelection {
    /// No selection is pending.
    Nothing,
    /// Selection is the next step.
    Selection,
    /// Selection is waiting for the goods to be declared.
    Manifest,
    /// Selection is waiting for the gate-in.
    Arrival,
}

/// Returns whether a finding reports contradictory documents.
pub fn is_contradiction(finding: &Finding) -> bool {
    matches!(
        finding.code,
        FindingCode::GoodsDiffer | FindingCode::GoodsLate | FindingCode::PlanDiffers
    )
}

/// Returns whether the last finding about the office's manifests exempts the visit, or `None` if there is none.
pub fn manifest_exemption(findings: &[Finding]) -> Option<bool> {
    findings.iter().rev().find_map(|finding| match finding.code {
        FindingCode::NoManifests => Some(true),
        FindingCode::ManifestDue => Some(false),
        _ => None,
    })
}

/// Returns whether a document finding prevents an automatic release.
pub fn needs_review(finding: &Finding) -> bool {
    is_contradiction(finding) || finding.code == FindingCode::TextUnread
}

/// For mutation testing: returns whether the active mutant (a deliberate bug) makes the gate ignore this blocker. The
/// mutants for holds, scans and missing manifests are instead in the code that evaluates those conditions.
#[cfg(feature = "mutants")]
fn is_overlooked(blocker: Blocker) -> bool {
    use crate::mutant::{Mutant, is_active};
    is_active(match blocker {
        Blocker::Find => Mutant::GateOverlooksFind,
        Blocker::Radiation => Mutant::GateOverlooksRadiation,
        Blocker::NqrAlarm => Mutant::GateOverlooksNqrAlarm,
        Blocker::NqrCheck => Mutant::GateOverlooksNqrCheck,
        Blocker::Stop => Mutant::GateOverlooksStop,
        Blocker::WatchlistHit => Mutant::GateOverlooksHit,
        Blocker::RelatedFind => Mutant::GateOverlooksRelatedFind,
        Blocker::UnreleasedExit => Mutant::GateOverlooksExit,
        Blocker::Contradiction => Mutant::GateOverlooksContradiction,
        Blocker::UnreadText => Mutant::GateOverlooksUnreadText,
        Blocker::OtherPort => Mutant::GateOverlooksOtherPort,
        Blocker::SuspiciousScan => Mutant::GateOverlooksSuspiciousScan,
        Blocker::ImageReview => Mutant::GateOverlooksImageReview,
        Blocker::Examination => Mutant::GateOverlooksExamination,
        _ => return false,
    })
}

impl Verdict {
    /// Changes a release to a review, because a blocker is open.
    pub fn block_release(&mut self) {
        if self.tier == Tier::Release {
            let (code, tier) = (FindingCode::ReleaseBlocked, Tier::Review);
            (self.tier, self.reasons) = (tier, vec![Reason::Found { code, tier }]);
        }
    }

    /// Returns whether the verdict would be a release if there were no blocker.
    pub fn is_held_only_by_gate(&self) -> bool {
        matches!(
            self.reasons[..],
            [Reason::Found {
                code: FindingCode::ReleaseBlocked,
                ..
            }]
        )
    }
}

impl Inspection {
    /// Returns the blockers whose condition is true, regardless of stage, each with its number of causes (for example,
    /// watch-list hits).
    ///
    /// A count never decreases while its blocker is open. The ledger stores the counts at a release, so a higher count
    /// later reveals a new cause, which blocks the container again.
    pub fn blocker_counts(&self) -> impl Iterator<Item = (Blocker, u64)> {
        let count_findings = |test: fn(&Finding) -> bool| self.findings.iter().filter(|item| test(item)).count();
        let open = Blocker::ALL
            .iter()
            .filter(|item| self.is_blocked_by(**item, PendingSelection::Nothing));
        open.map(move |blocker| {
            let count = match blocker {
                Blocker::WatchlistHit => self.targeting.selection.iter().flat_map(|item| item.hits()).count(),
                Blocker::Contradiction => count_findings(is_contradiction),
                Blocker::UnreadText => count_findings(|item| item.code == FindingCode::TextUnread),
                Blocker::AwaitedInput => count_findings(|item| item.code == FindingCode::InputAwaited),
                Blocker::UnreleasedExit => count_findings(|item| item.code == FindingCode::LeftUnreleased),
                Blocker::ImageReview => self
                    .image_reviews
                    .iter()
                    .filter(|item| self.release_depends_on(item))
                    .count(),
                _ => 1,
            };
            (*blocker, count as u64)
        })
    }

    /// Returns whether the container is seized or its latest examination made a find.
    pub fn has_find(&self) -> bool {
        self.stage == Stage::Seized || self.targeting.examination_has_finds() == Some(true)
    }

    /// Returns the open blockers of an unreleased container. The ledger tracks which blockers a release has resolved.
    pub fn blockers(&self, pending: PendingSelection) -> Vec<Blocker> {
        match self.stage {
            // A verdict from an observe-only lane does not release the container. The container leaves through the
            // port's existing process, unless there is a find.
            Stage::Observed if self.is_blocked_by(Blocker::Find, pending) => vec![Blocker::Find],
            Stage::Released | Stage::Observed | Stage::Departed | Stage::Withdrawn | Stage::Closed => Vec::new(),
            // Production builds use the last argument of `mutant!`.
            Stage::Seized => mutant!(GateOverlooksSeizure, Vec::new(), vec![Blocker::Seizure]),
            _ => {
                let all = Blocker::ALL.iter().copied();
                let mut open: Vec<Blocker> = all.filter(|blocker| self.is_blocked_by(*blocker, pending)).collect();
                if open.iter().all(|blocker| *blocker == Blocker::ImageReview)
                    && (open.is_empty() || !self.awaits_only_analyst())
                {
                    open.push(Blocker::Decision);
                }
                open
            }
        }
    }

    /// Returns whether a blocker would remain after all workflow steps. If so, no selection, waiver or conclusion may
    /// release the container.
    pub fn needs_officer(&self) -> bool {
        self.persistent_blockers().next().is_some()
    }

    /// Like `needs_officer`, but ignores pending image reviews.
    pub fn needs_officer_ignoring_image_review(&self) -> bool {
        self.persistent_blockers()
            .any(|blocker| blocker != Blocker::ImageReview)
    }

    /// Returns the case's blockers, apart from the steps of the workflow.
    pub fn persistent_blockers(&self) -> impl Iterator<Item = Blocker> {
        let persistent = Blocker::ALL
            .iter()
            .copied()
            .filter(|blocker| !blocker.is_workflow_step());
        persistent.filter(|blocker| self.is_blocked_by(*blocker, PendingSelection::Nothing))
    }

    /// Changes a release verdict to review if a blocker is open. If the inspection is already concluded, uses the
    /// gaps and the gate's result at that time instead of the current blockers, so that the verdict is reproducible.
    pub(crate) fn apply_release_gate(&self, rule: FusionRule, mut verdict: Verdict) -> Verdict {
        let (code, tier) = (FindingCode::ReleaseBlocked, Tier::Review);
        let reason = Reason::Found { code, tier };
        if let Some(conclusion) = &self.conclusion {
            verdict.gaps.clone_from(&conclusion.verdict.gaps);
        }
        let blocked = || match &self.conclusion {
            Some(conclusion) => conclusion.verdict.reasons.contains(&reason),
            None => rule >= FusionRule::Gated && self.needs_officer(),
        };
        if verdict.tier == Tier::Release && blocked() {
            verdict.block_release();
        }
        verdict
    }

    fn is_blocked_by(&self, blocker: Blocker, pending: PendingSelection) -> bool {
        let targeting = &self.targeting;
        let has_random_draw = targeting.selection.as_ref().is_some_and(|item| item.draw.is_some());
        let awaits_screening = self.stage == Stage::Announced || pending != PendingSelection::Nothing;
        #[cfg(feature = "mutants")]
        if is_overlooked(blocker) {
            return false;
        }
        match blocker {
            Blocker::Find => targeting.examination_has_finds() == Some(true),
            Blocker::Radiation => !self.is_exercise() && self.radiation_alarm().is_some(),
            Blocker::NqrAlarm => self.visit.nqr == Some(NqrStatus::Alarm),
            Blocker::NqrCheck => self.visit.nqr == Some(NqrStatus::Ordered),
            Blocker::Stop => !self.visit.stops.is_empty(),
            Blocker::Identity => self.is_unidentified(),
            Blocker::SuspiciousScan => {
                self.scans
                    .iter()
                    .any(|item| item.suspicion > Tier::Release && !item.is_clean_upload())
                    || self.has_followed_up_verdict()
                    || self.has_suspicious_pass()
            }
            Blocker::UploadedScan => self
                .scans
                .iter()
                .any(|item| item.suspicion > Tier::Release && item.scan.uploader().is_some()),
            Blocker::SuspiciousImage => {
                let examined = targeting
                    .examinations
                    .iter()
                    .rfind(|record| record.correction.is_none());
                let is_open = |notice: &RecordedScan| {
                    notice.suspicion > Tier::Release && examined.is_none_or(|record| record.entry < notice.entry)
                };
                self.needs_follow_up(ImageVerdict::Suspicious) || self.analyst_notices().any(is_open)
            }
            Blocker::UnreadableImage => self.needs_follow_up(ImageVerdict::Unreadable),
            Blocker::ImageReview => self.awaits_analyst(),
            Blocker::RelatedFind => self.has_related_find(),
            Blocker::Doubt => self
                .findings
                .iter()
                .any(|item| item.code == FindingCode::ReleaseInDoubt),
            Blocker::AwaitedInput => self.awaits_input(),
            Blocker::UnreadText => self.has_unread_text(),
            Blocker::UnreadValue => self.awaits_reading_of_value(),
            Blocker::OtherPort => self.routing().direction == Some(Direction::RemainingOnBoard),
            Blocker::Hold => targeting.is_on_hold(),
            Blocker::WatchlistHit => self.open_hits().next().is_some(),
            Blocker::UnreleasedExit => self.left_unreleased(),
            Blocker::Contradiction => self.findings.iter().any(is_contradiction),
            Blocker::Manifest => {
                (has_random_draw || pending == PendingSelection::Manifest || self.is_unannounced())
                    && self.lacks_due_goods()
            }
            Blocker::HouseBills => self.lacks_house_bills(),
            Blocker::Arrival => pending == PendingSelection::Arrival,
            Blocker::Screening => {
                awaits_screening && !matches!(pending, PendingSelection::Manifest | PendingSelection::Arrival)
            }
            Blocker::Scan => !awaits_screening && (self.is_waiting() || self.stage.lane().is_some()),
            Blocker::Rescan => self.has_rescan_order(),
            Blocker::Examination => targeting.examination_due,
            Blocker::DocumentCheck => targeting.review_due,
            Blocker::Unscreened => {
                let mut grounds = targeting.selection.iter().flat_map(|item| &item.grounds);
                targeting.review_due && grounds.any(|ground| *ground == Ground::Unscreened)
            }
            // The ledger adds this blocker for the sensors that the policy requires.
            Blocker::MissingEvidence => self.lacks_due_check(),
            // These blockers are derived from the stage or by the ledger.
            Blocker::Seizure | Blocker::Decision | Blocker::OpaqueLoad | Blocker::Frozen => false,
        }
    }

    pub(super) fn has_unread_text(&self) -> bool {
        self.findings.iter().any(|item| item.code == FindingCode::TextUnread)
    }

    /// Returns the notices of images that an analyst found suspicious, and that may show this container.
    pub(super) fn analyst_notices(&self) -> impl Iterator<Item = &RecordedScan> {
        self.scans
            .iter()
            .filter(|item| !item.detached && item.scan.has_finding(FindingCode::AnalystSuspicion))
    }

    /// Returns whether an adverse image verdict has been followed up and now only needs an officer's decision.
    fn has_followed_up_verdict(&self) -> bool {
        let mut adverse = self.image_reviews.iter().filter(|review| review.is_adverse());
        adverse.any(|review| review.outcome.is_some_and(|verdict| !self.needs_follow_up(verdict)))
    }

    /// Returns whether the last ruling (or, without one, the evidence) supports a release, and no evidence arrived
    /// after the conclusion.
    pub fn is_approved_for_release(&self) -> bool {
        let approved = match (self.adjudications.last(), &self.conclusion) {
            (Some(last), _) => last.ruling == Ruling::Release,
            (None, Some(_))
                if self.completed_evidence_tier().is_some() && self.was_held_only_for_missing_evidence() =>
            {
                true
            }
            (None, Some(conclusion)) => conclusion.verdict.without_outstanding_controls().tier == Tier::Release,
            (None, None) => self.is_decided_without_lane_or_officer(),
        };
        let late_evidence = self
            .findings
            .iter()
            .any(|finding| finding.code == FindingCode::EvidenceAfterConclusion);
        approved
            && !late_evidence
            && !self.rollout.observed
            && self.completed_evidence_tier() <= Some(Tier::Release)
            && !self.visit.lane_work.needs_ruling
    }

    /// Returns whether a conclusion since the last ruling found evidence against a release.
    pub fn has_adverse_conclusion_since_ruling(&self) -> bool {
        let ruling_and_conclusion = self.adjudications.last().zip(self.conclusion.as_ref());
        let is_made_up_for = self.required_gaps().next().is_some()
            && self.completed_evidence_tier().is_some()
            && self.was_held_only_for_missing_evidence();
        !is_made_up_for
            && ruling_and_conclusion.is_some_and(|(ruling, conclusion)| {
                conclusion.at >= ruling.at && conclusion.verdict.without_outstanding_controls().tier > Tier::Release
            })
    }

    /// The watch-list hits that are not dismissed.
    pub fn open_hits(&self) -> impl Iterator<Item = &ListHit> {
        let hits = self.targeting.selection.iter().flat_map(|selection| selection.hits());
        hits.filter(|hit| !self.targeting.dismissed.contains(&hit.record))
    }

    /// Returns whether the container may be laden but no manifest or declaration lists its goods. Always false for
    /// exercises (simulated containers), which have no carrier.
    pub fn lacks_goods_declaration(&self) -> bool {
        // This early return exists only in mutation tests.
        mutant!(GateOverlooksManifest, return false);
        !self.manifest.empty
            && !self.is_exercise()
            && !self
                .individual_declarations()
                .iter()
                .any(|declaration| declares_goods(declaration))
    }

    /// Returns whether the visit has recorded that its office receives no manifests.
    pub fn is_exempt_from_manifest(&self) -> bool {
        manifest_exemption(&self.findings).unwrap_or(false)
    }

    /// Like [`Self::lacks_goods_declaration`], but false if the visit needs no manifest.
    pub fn lacks_due_goods(&self) -> bool {
        self.lacks_goods_declaration() && !self.is_exempt_from_manifest()
    }

    /// Whether the house bills of a consolidated load are still missing.
    pub fn lacks_house_bills(&self) -> bool {
        house_bills::are_missing(self.individual_declarations()) && !self.is_exercise()
    }

    /// Whether a find in a related container awaits an officer's review.
    pub fn has_related_find(&self) -> bool {
        self.visit
            .related_find
            .as_ref()
            .is_some_and(|find| find.reviewed.is_none())
    }

    /// Whether the container has left without a release.
    pub fn left_unreleased(&self) -> bool {
        self.findings
            .iter()
            .any(|finding| finding.code == FindingCode::LeftUnreleased)
    }
}
