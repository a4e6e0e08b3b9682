//! Encodes the rows of the officers' case lists.

use portcullis_domain::explanation::explain;
use portcullis_domain::id::Timestamp;
use portcullis_domain::inspection::Inspection;
use portcullis_ledger::Ledger;
use portcullis_proto::v1 as pb;
use portcullis_reports::facts::call_label;

use crate::audience::Audience;
use crate::casework::encode_radiation_alarm;
use crate::inspection::{InspectionView, encode_family_explanation, encode_headline, encode_with_policy};

const GOODS_SUMMARY_MAX_CHARS: usize = 60;

/// Encodes a case that is waiting for an officer.
pub fn encode_waiting_case(
    ledger: &Ledger,
    now: Timestamp,
    deadline: Option<Timestamp>,
    case: &Inspection,
    audience: Audience,
) -> pb::WaitingCase {
    let policy = case
        .explained_policy()
        .and_then(|digest| ledger.policy_by_digest(digest));
    let explanation = policy.and_then(|policy| explain(policy, case));
    let headline = encode_headline(audience, case, explanation.as_ref());
    pb::WaitingCase {
        // One sentence on why the case is waiting.
        because: headline.sentence.clone(),
        inspection: Some(pb::Inspection {
            headline: Some(headline),
            ..encode_with_policy(ledger, now, case, InspectionView::Basic, audience)
        }),
        decide_by_ms: deadline.map_or(0, |at| at.0),
        // The score breakdown of the threat family that is furthest above its review threshold, or closest to it.
        worst: explanation
            .as_ref()
            .and_then(|explanation| Some(encode_family_explanation(explanation.sums.first()?))),
        goods: goods_summary(case),
        radiation: case.radiation_alarm().map(encode_radiation_alarm),
        images_cleared: audience == Audience::Customs && case.are_image_reviews_clear(),
        call: call_name(case),
        notes: match audience {
            Audience::Customs => case.targeting.notes.iter().filter(|note| !note.retracted).count() as u32,
            Audience::Logistics => 0,
        },
    }
}

/// The vessel and voyage of a case; empty if they are unknown.
pub fn call_name(case: &Inspection) -> String {
    case.routing().call().map(call_label).unwrap_or_default()
}

/// The declared goods in one line.
pub fn goods_summary(case: &Inspection) -> String {
    match case.manifest.goods.first() {
        _ if case.manifest.empty => "empty".to_owned(),
        Some(item) => item.description.chars().take(GOODS_SUMMARY_MAX_CHARS).collect(),
        None => String::new(),
    }
}
