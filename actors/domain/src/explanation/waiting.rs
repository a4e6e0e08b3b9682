//! Why a container waits for an officer, where its conclusion does not say so.

use crate::finding::FindingCode;
use crate::inspection::Inspection;
use crate::policy::Tier;
use crate::selection::{Channel, Ground};

const ON_HOLD: &str = "On hold: two officers have to lift the hold before a release.";

/// What a container that is held or under review waits for, in one sentence; none if its conclusion is the only reason. This names
/// the kinds of grounds and the examination result, so it is for customs only.
pub fn why_waiting(case: &Inspection) -> Option<String> {
    let targeting = &case.targeting;
    Some(match targeting.found() {
        _ if targeting.hold.is_some() => ON_HOLD.to_owned(),
        _ if targeting.examination_due => format!(
            "Selected for an examination, which is not recorded yet{}.",
            grounds(case)
        ),
        Some(true) => "The examination found something; an officer has to decide.".to_owned(),
        _ if targeting.review_due => format!("Selected for a document check{}.", grounds(case)),
        Some(false) => "The examination found nothing; an officer has to decide.".to_owned(),
        None => return without_control(case),
    })
}

/// The same from channel and hold alone, for callers who must not learn more.
pub fn why_waiting_in_public(case: &Inspection) -> Option<String> {
    let sentence = match case.targeting.channel() {
        _ if case.targeting.hold.is_some() => ON_HOLD,
        Some(Channel::Examination) => "Selected for an examination.",
        Some(Channel::DocumentCheck) => "Selected for a document check.",
        Some(Channel::Release | Channel::Scan) | None => return without_control(case),
    };
    Some(sentence.to_owned())
}

/// For a container that no conclusion holds: its goods changed, an officer held it, or its hold or selection has ended.
fn without_control(case: &Inspection) -> Option<String> {
    let tier = case.conclusion.as_ref().map(|conclusion| conclusion.verdict.tier);
    if case.targeting.selected.is_none() || tier > Some(Tier::Release) {
        return None;
    }
    let disputed = [FindingCode::GoodsDiffer, FindingCode::GoodsLate];
    let sentence = match case.findings.iter().any(|one| disputed.contains(&one.code)) {
        true => "The declared goods have changed; an officer has to decide.",
        false => "It was stopped without suspicious scan results; an officer has to decide.",
    };
    Some(sentence.to_owned())
}

/// The kinds of grounds of its selection, in parentheses.
fn grounds(case: &Inspection) -> String {
    let mut kinds = Vec::new();
    for ground in case.targeting.selection.iter().flat_map(|one| &one.grounds) {
        let kind = match ground {
            Ground::Everything | Ground::Budget => continue,
            Ground::Rule(_) => "targeting rule",
            Ground::RuleUnknown(_) => "data missing for a targeting rule",
            Ground::List(_) => "watch-list hit",
            Ground::Unscreened => "watch lists not checked",
            Ground::Hold => "hold",
            Ground::Random(_) => "random sample",
            Ground::Risk(_) | Ground::Manifest => "risk of the declaration",
            Ground::Referral(_) => "officer's referral",
            Ground::Carried(_) => "earlier announcement",
        };
        if !kinds.contains(&kind) {
            kinds.push(kind);
        }
    }
    match kinds.is_empty() {
        true => String::new(),
        false => format!(" ({})", kinds.join(", ")),
    }
}

/// A finding about selection as the reason for a tier, and what would remove that reason.
pub(super) fn of_finding(code: FindingCode) -> Option<(&'static str, &'static str)> {
    match code {
        FindingCode::SelectedForCheck => Some((
            "it is selected for a document check, which a scan does not replace",
            "an officer's release completes the document check",
        )),
        FindingCode::SelectedForExamination => Some((
            "it is selected for a physical examination, which a scan does not replace",
            "an examination record, or a waiver by two officers, allows a release",
        )),
        FindingCode::OnHold => Some((
            "an officer has put it on hold",
            "two officers have to lift the hold before a release",
        )),
        _ => None,
    }
}
