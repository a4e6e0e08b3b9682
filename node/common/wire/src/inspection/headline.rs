//! Encodes the headline (one-sentence summary) of a case.

use portcullis_domain::evidence::ThreatFamily;
use portcullis_domain::explanation::{
    Circumstance, CitedEvidence, Explanation, Headline, HeadlineAudience, SourceObservation, Status, headline,
};
use portcullis_domain::inspection::Inspection;
use portcullis_proto::v1 as pb;

use super::encode_reason;
use crate::audience::Audience;
use crate::vocabulary::{encode_custom_family, encode_family, encode_finding, encode_modality, encode_sensor_kind};

/// Encodes the parts of a case's headline that `audience` may see. `explanation` must explain the case's conclusion.
pub fn encode_headline(audience: Audience, case: &Inspection, explanation: Option<&Explanation>) -> pb::Headline {
    let reader = match audience {
        Audience::Customs => HeadlineAudience::Customs,
        Audience::Logistics => HeadlineAudience::Public,
    };
    encode(&headline(case, explanation, reader))
}

/// Encodes a headline with the case's status and circumstance (such as a hold or a referral), omitting the evidence.
pub(crate) fn encode_status_headline(case: &Inspection) -> pb::Headline {
    encode(&Headline {
        cause: None,
        ..headline(case, None, HeadlineAudience::Public)
    })
}

pub(super) fn encode(headline: &Headline) -> pb::Headline {
    let cause = headline.cause.as_ref();
    let other_families = cause.iter().flat_map(|cause| &cause.also);
    let flagged = |family: &ThreatFamily| pb::headline::Flagged {
        family: encode_family(*family) as i32,
        custom_family: encode_custom_family(*family),
    };
    pb::Headline {
        sentence: headline.sentence(),
        reason: headline.reason(),
        status: encode_status(headline.status).into(),
        cause: cause.map(|cause| encode_reason(&cause.reason)),
        decisive: cause
            .and_then(|cause| cause.decisive.as_ref())
            .map(encode_cited_evidence),
        key_facts: cause
            .iter()
            .flat_map(|item| &item.key_facts)
            .map(encode_cited_evidence)
            .collect(),
        unmet: cause.iter().flat_map(|item| &item.unmet).map(encode_reason).collect(),
        opaque_percent: cause.and_then(|item| item.opaque_percent),
        not_checked: Vec::from_iter(headline.not_made.iter().map(|kind| kind.name().to_owned())),
        also_flagged: other_families.map(flagged).collect(),
        nuclides: cause.map(|cause| cause.nuclides.clone()).unwrap_or_default(),
        control: headline
            .control
            .map_or(0, |circumstance| encode_circumstance(circumstance).into()),
        grounds: headline.grounds.iter().map(ToString::to_string).collect(),
        finds: Vec::from_iter(headline.finds.iter().map(|find| pb::headline::Find {
            family: encode_family(find.family) as i32,
            custom_family: encode_custom_family(find.family),
            goods: find.goods.clone(),
            quantity_thousandths: find.quantity.as_ref().map(|item| item.thousandths),
            unit: find.quantity.as_ref().map(|item| item.unit.clone()).unwrap_or_default(),
        })),
    }
}

fn encode_cited_evidence(evidence: &CitedEvidence) -> pb::DecisiveEvidence {
    let mut encoded = pb::DecisiveEvidence {
        sentence: evidence.sentence(),
        source: evidence.source.clone(),
        modality: encode_modality(evidence.modality) as i32,
        sensor_kind: encode_sensor_kind(evidence.modality),
        finding: evidence.finding.as_ref().map(encode_finding),
        ..pb::DecisiveEvidence::default()
    };
    match &evidence.observed {
        SourceObservation::ExcessMass(kg) => encoded.excess_kg = Some(*kg),
        SourceObservation::Nuclides(names) => encoded.nuclides.clone_from(names),
        SourceObservation::Substances(names) => encoded.substances.clone_from(names),
        SourceObservation::UnitPrice { per_kg, currency } => {
            (encoded.unit_price, encoded.currency) = (per_kg.clone(), currency.clone())
        }
        SourceObservation::PastFinds => encoded.past_finds = true,
        SourceObservation::Object(_) | SourceObservation::Finding(_) | SourceObservation::Score => {}
    }
    encoded
}

fn encode_status(status: Status) -> pb::headline::Status {
    use pb::headline::Status as Proto;
    match status {
        Status::Announced => Proto::Announced,
        Status::AwaitingScan => Proto::AwaitingScan,
        Status::Scanning => Proto::Scanning,
        Status::Released => Proto::Released,
        Status::ReleasedByOfficer => Proto::ReleasedByOfficer,
        Status::Review => Proto::Review,
        Status::Examination => Proto::Examination,
        Status::Examined => Proto::Examined,
        Status::OnHold => Proto::OnHold,
        Status::Seized => Proto::Seized,
        Status::Departed => Proto::Departed,
        Status::Withdrawn => Proto::Withdrawn,
        Status::Observed => Proto::Observed,
        Status::Removed => Proto::Removed,
        Status::Closed => Proto::Closed,
    }
}

fn encode_circumstance(circumstance: Circumstance) -> pb::headline::Control {
    use pb::headline::Control as Proto;
    match circumstance {
        Circumstance::Hold => Proto::Hold,
        Circumstance::Examination => Proto::Examination,
        Circumstance::DocumentCheck => Proto::DocumentCheck,
        Circumstance::Found => Proto::Found,
        Circumstance::RelatedFind => Proto::RelatedFind,
        Circumstance::NothingFound => Proto::NothingFound,
        Circumstance::Referred => Proto::Referred,
        Circumstance::GoodsChanged => Proto::GoodsChanged,
        // The reason for stopping the container no longer applies, but the case still needs a decision.
        Circumstance::Ended => Proto::Ended,
        Circumstance::NotScanned => Proto::NotScanned,
        Circumstance::ScanWaived => Proto::ScanWaived,
        Circumstance::LeftUnreleased => Proto::LeftUnreleased,
        Circumstance::SeizureReversed => Proto::SeizureReversed,
        Circumstance::Unannounced => Proto::Unannounced,
        Circumstance::Unidentified => Proto::Unidentified,
        Circumstance::ScanUploaded => Proto::ScanUploaded,
        Circumstance::ScanRevised => Proto::ScanRevised,
        Circumstance::AwaitsReading => Proto::AwaitsReading,
        Circumstance::ReadSuspicious => Proto::ReadSuspicious,
        Circumstance::ReadUnreadable => Proto::ReadUnreadable,
        Circumstance::ScanDetached => Proto::ScanDetached,
    }
}
