//! A case's headline: its current status and the reason for it. The console, the queue, the CLI and the printed record
//! all get this reason from [`headline`].

use super::decisive::Cause;
use super::{Explanation, english};
use crate::checks::CheckKind;
use crate::evidence::Modality;
use crate::examination::Find;
use crate::finding::FindingCode;
use crate::fusion::Reason;
use crate::image_review::ImageVerdict;
use crate::inspection::{Inspection, Ruling, Stage};
use crate::policy::Tier;
use crate::screening::gate::is_contradiction;
use crate::selection::{Channel, Ground};

/// The status of a case and the reason for it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Headline {
    /// The case's current status.
    pub status: Status,
    /// The cause derived from the evidence, or `None` if there is no verdict to show.
    pub cause: Option<Cause>,
    /// The main circumstance other than the evidence, such as a hold.
    pub control: Option<Circumstance>,
    /// Why the container was selected for a check that is still outstanding, such as `rule` for a targeting rule. Empty
    /// for [`HeadlineAudience::Public`].
    pub grounds: Vec<&'static str>,
    /// The finds of the latest examination; empty for [`HeadlineAudience::Public`].
    pub finds: Vec<Find>,
    /// The checks that were due and not made, which replace "No risk indicators". Empty if the evidence raises a
    /// suspicion, and for [`HeadlineAudience::Public`].
    pub not_made: Vec<CheckKind>,
}

/// The status of a case as shown to officers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Status {
    /// Announced, and not due yet.
    Announced,
    /// Queued or called up for a scan.
    AwaitingScan,
    /// On a lane.
    Scanning,
    /// Released without an officer.
    Released,
    /// Released by a ruling.
    ReleasedByOfficer,
    /// Awaits an officer's review.
    Review,
    /// Held for an examination.
    Examination,
    /// Examined, and awaits a ruling.
    Examined,
    /// Stopped by a hold.
    OnHold,
    /// Seized.
    Seized,
    /// Left the port.
    Departed,
    /// Never arrived.
    Withdrawn,
    /// Scanned on an observe-only lane, which neither releases nor holds.
    Observed,
    /// The visit was closed without a release.
    Closed,
    /// Seized, and taken out of the port.
    Removed,
}

/// A circumstance, other than the evidence, that explains a case's status.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Circumstance {
    /// An officer placed a hold.
    Hold,
    /// An examination is due.
    Examination,
    /// A document check is due.
    DocumentCheck,
    /// The examination found something.
    Found,
    /// Another container on the same bill of lading had a find.
    RelatedFind,
    /// The examination found nothing.
    NothingFound,
    /// An officer referred the container for examination.
    Referred,
    /// The container's documents and reports contradict each other.
    GoodsChanged,
    /// The reason for stopping the container no longer applies, or its observation has ended, and a ruling is needed.
    Ended,
    /// The container was released on its documents, without a scan.
    NotScanned,
    /// A gate reported that the container left without a release.
    LeftUnreleased,
    /// Two officers reversed the seizure.
    SeizureReversed,
    /// The container was scanned, but appears in no document.
    Unannounced,
    /// The container was scanned, but its number is missing or misread.
    Unidentified,
    /// The scan behind the assessment turned out to show another container.
    ScanDetached,
    /// A scan was suspicious until its record or the documents changed, and no officer has cleared it.
    ScanRevised,
    /// The scan is waiting for an image analyst.
    AwaitsReading,
    /// An image analyst found the scan suspicious.
    ReadSuspicious,
    /// An image analyst could not read the scan.
    ReadUnreadable,
    /// The scan was uploaded manually, and no officer other than the uploader has decided yet.
    ScanUploaded,
    /// The container was released under a scan waiver.
    ScanWaived,
}

/// The audience of a headline, which determines how much is disclosed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HeadlineAudience {
    /// May see selection grounds and examination results.
    Customs,
    /// May see only the kind of check that the container was selected for (its channel), and any hold.
    Public,
}

/// Builds a case's headline. Pass the `explanation` of its conclusion to have the reason cite a source.
pub fn headline(case: &Inspection, explanation: Option<&Explanation>, audience: HeadlineAudience) -> Headline {
    // The verdict of an observe-only lane is only advice. Hide it outside customs, so that a terminal's system cannot
    // act on it.
    let may_show_verdict = audience == HeadlineAudience::Customs || !case.rollout.observed;
    let is_opaque = explanation.is_some_and(|item| item.cause.opaque_percent.is_some());
    let scan = case
        .leading_scan()
        .filter(|scan| is_opaque || !case.is_inconclusive(scan));
    let verdict = scan.map(|scan| &scan.verdict);
    let verdict = verdict.or(case.conclusion.as_ref().map(|concluded| &concluded.verdict));
    let cause = verdict.filter(|_| may_show_verdict).map(|verdict| match explanation {
        Some(explanation) => explanation.cause.clone(),
        None => Cause::from_verdict(verdict, &[], &[], None),
    });
    let cause = cause.map(|cause| with_inherited_alarm(case, cause));
    // The waiver has settled a conclusion whose only reason was the missing image.
    let cause = cause
        .filter(|item| case.waived_scan().is_none() || item.reason.unmet_sensor().is_none() || case.has_open_gaps());
    let flagged = cause.as_ref().is_some_and(|item| item.reason != Reason::NothingAgainst);
    // If an image analyst objected to the scan, omit a cause that would only say "No risk indicators".
    let has_adverse_review =
        audience == HeadlineAudience::Customs && case.image_reviews.iter().any(|item| item.is_adverse());
    let cause = cause
        .filter(|item| flagged || !has_adverse_review || item.opaque_percent.is_some() || !item.nuclides.is_empty());
    // Earlier decisions keep the headline that they had.
    let mut not_made = if flagged || has_adverse_review || case.predates_checks() {
        Vec::new()
    } else {
        case.checks_not_made()
    };
    // "No risk indicators" would also contradict the indicators that customs sees beside it.
    let selection = case
        .targeting
        .selection
        .as_ref()
        .filter(|_| audience == HeadlineAudience::Customs);
    let keeps_cause = not_made.is_empty() && (flagged || selection.is_none_or(|item| item.indicators.is_empty()));
    let cause = cause.filter(|item| keeps_cause || item.opaque_percent.is_some() || !item.nuclides.is_empty());
    // Readers outside customs must not learn which device is out of order.
    not_made.retain(|_| audience == HeadlineAudience::Customs);
    let circumstance = main_circumstance(case, audience, flagged);
    let last_examination = case.targeting.examinations.last();
    let finds = last_examination.filter(|_| audience == HeadlineAudience::Customs);
    let finds = finds.map_or_else(Vec::new, |record| record.examination.finds.clone());
    let selected = matches!(
        circumstance,
        Some(Circumstance::Examination | Circumstance::DocumentCheck)
    );
    Headline {
        status: status(case, circumstance),
        cause,
        control: circumstance,
        grounds: match selected && audience == HeadlineAudience::Customs {
            true => ground_kinds(case),
            false => Vec::new(),
        },
        finds,
        not_made,
    }
}

impl Headline {
    /// Builds the headline for a verdict alone, before any officer has acted.
    pub fn from_verdict(tier: Tier, cause: Cause) -> Self {
        let flagged = cause.reason != Reason::NothingAgainst;
        let (status, circumstance) = match tier {
            Tier::Release => (Status::Released, None),
            Tier::Review => (Status::Review, (!flagged).then_some(Circumstance::DocumentCheck)),
            Tier::Exam => (Status::Examination, None),
        };
        Self {
            status,
            cause: Some(cause),
            control: circumstance,
            grounds: Vec::new(),
            finds: Vec::new(),
            not_made: Vec::new(),
        }
    }

    /// Returns the reason in English, without the status. Empty if there is no reason yet.
    pub fn reason(&self) -> String {
        let reason = english::reason_text(self);
        if self.not_made.is_empty() {
            return reason;
        }
        let names = Vec::from_iter(self.not_made.iter().map(|kind| match kind.name() {
            "nqr" => "NQR".to_owned(),
            name => name.replace('_', " "),
        }));
        format!("{reason} Not checked: {}.", names.join(", "))
            .trim_start()
            .to_owned()
    }

    /// Returns the status and reason in English.
    pub fn sentence(&self) -> String {
        format!("{}. {}", english::status_label(self.status), self.reason())
            .trim_end()
            .to_owned()
    }
}

/// Makes the radiation alarm of an open notice the leading reason, unless `cause` is already about radiation.
fn with_inherited_alarm(case: &Inspection, mut cause: Cause) -> Cause {
    let shows_radiation = matches!(
        cause.reason,
        Reason::Found {
            code: FindingCode::AlarmNearby,
            ..
        }
    ) || cause
        .decisive
        .as_ref()
        .is_some_and(|item| item.modality == Modality::Radiation);
    if shows_radiation {
        return cause;
    }
    // Notices from before cluster version 7 have no facts, and their cases keep the headline that they had.
    let mut notices = case.scans.iter().filter(|item| {
        item.suspicion > Tier::Release
            && item.scan.is_notice()
            && item.scan.findings.iter().any(|finding| finding.facts.is_some())
    });
    if let Some(alarm) = notices.find_map(|notice| case.radiation_findings(notice).into_iter().next()) {
        if let Some(family) = cause.family() {
            cause.also.insert(0, family);
        }
        let (code, tier) = (alarm.code, cause.reason.tier().max(Tier::Review));
        cause.reason = Reason::Found { code, tier };
        cause.decisive = None;
    }
    cause
}

fn last_ruling(case: &Inspection) -> Option<Ruling> {
    case.adjudications.last().map(|adjudication| adjudication.ruling)
}

/// Returns whether a seizure was reversed. A reversal is recorded as `Hold` rulings after the `Seize` ruling, and no
/// other action can produce that sequence.
fn is_seizure_reversed(case: &Inspection) -> bool {
    let last = case.adjudications.iter().rfind(|record| record.ruling != Ruling::Hold);
    let seizure = last.filter(|record| case.stage == Stage::Held && record.ruling == Ruling::Seize);
    // The result of a later examination takes precedence.
    let mut records = case.targeting.examinations.iter();
    seizure.is_some_and(|seizure| !records.any(|record| record.correction.is_none() && record.at > seizure.at))
}

fn status(case: &Inspection, circumstance: Option<Circumstance>) -> Status {
    match (case.stage, circumstance) {
        (Stage::Announced | Stage::Profiled, _) => Status::Announced,
        (Stage::Queued | Stage::Assigned { .. }, _) => Status::AwaitingScan,
        (Stage::InPass { .. }, _) => Status::Scanning,
        (Stage::Released, _) if last_ruling(case) == Some(Ruling::Release) => Status::ReleasedByOfficer,
        (Stage::Released, _) => Status::Released,
        (Stage::UnderReview | Stage::Held, Some(Circumstance::Hold)) => Status::OnHold,
        (Stage::UnderReview, None) if case.awaits_only_due_checks() && case.needs_pass_for_due_check() => {
            Status::AwaitingScan
        }
        (Stage::UnderReview, _) => Status::Review,
        (Stage::Held, Some(Circumstance::Found | Circumstance::NothingFound)) => Status::Examined,
        (Stage::Held, _) => Status::Examination,
        (Stage::Seized, _) => Status::Seized,
        (Stage::Departed, _) if last_ruling(case) == Some(Ruling::Seize) => Status::Removed,
        (Stage::Departed, _) => Status::Departed,
        (Stage::Withdrawn, _) => Status::Withdrawn,
        (Stage::Closed, _) => Status::Closed,
        (Stage::Observed, _) => Status::Observed,
    }
}

/// Returns the most important circumstance that `audience` may see. `flagged` is true if the evidence itself raises
/// suspicion.
fn main_circumstance(case: &Inspection, audience: HeadlineAudience, flagged: bool) -> Option<Circumstance> {
    let targeting = &case.targeting;
    let cleared = matches!(case.stage, Stage::Released | Stage::Departed);
    let pending = !cleared && !matches!(case.stage, Stage::Seized | Stage::Withdrawn | Stage::Closed);
    let is_stopped = matches!(case.stage, Stage::UnderReview | Stage::Held);
    let (examination_due, document_check_due, examination_has_finds) = match audience {
        HeadlineAudience::Customs => (
            targeting.examination_due,
            targeting.review_due,
            targeting.examination_has_finds(),
        ),
        HeadlineAudience::Public => {
            let channel = targeting.channel();
            let is_channel = |wanted| channel == Some(wanted);
            (
                is_channel(Channel::Examination),
                is_channel(Channel::DocumentCheck),
                None,
            )
        }
    };
    let adverse_reviews = case.image_reviews.iter().filter(|item| item.is_adverse());
    let adverse_verdict = adverse_reviews
        .filter_map(|item| item.outcome)
        .max()
        .filter(|_| pending);
    let is_customs = audience == HeadlineAudience::Customs;
    Some(match examination_has_finds {
        _ if (is_stopped || case.stage == Stage::Seized) && case.left_unreleased() => Circumstance::LeftUnreleased,
        _ if pending && (targeting.hold.is_some() || !case.visit.stops.is_empty()) => Circumstance::Hold,
        _ if pending && examination_due => Circumstance::Examination,
        _ if is_seizure_reversed(case) => Circumstance::SeizureReversed,
        Some(true) => Circumstance::Found,
        _ if pending && document_check_due => Circumstance::DocumentCheck,
        Some(false) => Circumstance::NothingFound,
        None if case.stage == Stage::Held && last_ruling(case) == Some(Ruling::Hold) => Circumstance::Referred,
        None if is_customs && adverse_verdict == Some(ImageVerdict::Suspicious) => Circumstance::ReadSuspicious,
        None if is_customs && adverse_verdict == Some(ImageVerdict::Unreadable) => Circumstance::ReadUnreadable,
        None if pending && case.is_unidentified() => Circumstance::Unidentified,
        None if pending && case.is_unannounced() => Circumstance::Unannounced,
        None if is_stopped
            && case
                .scans
                .iter()
                .any(|item| item.detached && item.suspicion > Tier::Release) =>
        {
            Circumstance::ScanDetached
        }
        None if is_stopped && case.findings.iter().any(is_contradiction) => Circumstance::GoodsChanged,
        None if is_stopped && audience == HeadlineAudience::Customs && case.has_related_find() => {
            Circumstance::RelatedFind
        }
        None if is_stopped && is_customs && !flagged && case.has_only_clean_uploads_open() => {
            Circumstance::ScanUploaded
        }
        None if is_stopped && audience == HeadlineAudience::Customs && case.suspicion() > Tier::Release && !flagged => {
            Circumstance::ScanRevised
        }
        // Readers outside customs must not be able to distinguish an adverse image verdict from a pending review.
        None if is_stopped && (adverse_verdict.is_some() || case.awaits_analyst()) => {
            return (is_customs && !flagged).then_some(Circumstance::AwaitsReading);
        }
        None if is_stopped && !flagged && case.lacks_due_check() => return None,
        None if is_stopped && case.needs_officer() && !flagged => Circumstance::DocumentCheck,
        None if is_stopped && !flagged => Circumstance::Ended,
        None if cleared && case.waived_scan().is_some() && case.adjudications.is_empty() => {
            return is_customs.then_some(Circumstance::ScanWaived);
        }
        None if cleared && case.conclusion.is_none() && case.adjudications.is_empty() => Circumstance::NotScanned,
        None => return None,
    })
}

fn ground_kinds(case: &Inspection) -> Vec<&'static str> {
    let mut kinds = Vec::new();
    for ground in case.targeting.selection.iter().flat_map(|selection| &selection.grounds) {
        let kind = match ground {
            Ground::Everything | Ground::Order(_) | Ground::Budget | Ground::Tie | Ground::NotChecked(_) => continue,
            Ground::Rule(_) => "rule",
            Ground::RuleUnknown(_) => "rule_unknown",
            Ground::List(hit) if case.targeting.dismissed.contains(&hit.record) => "list_dismissed",
            Ground::List(_) => "list",
            Ground::Unscreened => "unscreened",
            Ground::Hold => "hold",
            Ground::Random(_) => "random",
            Ground::Risk(_) | Ground::Manifest => "risk",
            Ground::Referral(_) => "referral",
            Ground::Carried(_) | Ground::CarriedSuspicion(_) => "carried",
        };
        if !kinds.contains(&kind) {
            kinds.push(kind);
        }
    }
    kinds
}
