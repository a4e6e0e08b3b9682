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

/// Encodes a headline with the case's status and control, omitting the evidence.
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
        decisive: cause.and_then(|cause| cause.decisive.as_ref()).map(encode_decisive),
        key_facts: cause
            .iter()
            .flat_map(|item| &item.key_facts)
            .map(encode_decisive)
            .collect(),
        unmet: cause.iter().flat_map(|item| &item.unmet).map(encode_reason).collect(),
        opaque_percent: cause.and_then(|item| item.opaque_percent),
        also_flagged: other_families.map(flagged).collect(),
        nuclides: cause.map(|cause| cause.nuclides.clone()).unwrap_or_default(),
        control: headline.control.map_or(0, |control| encode_control(control).into()),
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

fn encode_decisive(decisive: &CitedEvidence) -> pb::DecisiveEvidence {
    let mut encoded = pb::DecisiveEvidence {
        sentence: decisive.sentence(),
        source: decisive.source.clone(),
        modality: encode_modality(decisive.modality) as i32,
        sensor_kind: encode_sensor_kind(decisive.modality),
        finding: decisive.finding.as_ref().map(encode_finding),
        ..pb::DecisiveEvidence::default()
    };
    match &decisive.observed {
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
    use pb::headline::Status as To;
    match status {
        Status::Announced => To::Announced,
        Status::AwaitingScan => To::AwaitingScan,
        Status::Scanning => To::Scanning,
        Status::Released => To::Released,
        Status::ReleasedByOfficer => To::ReleasedByOfficer,
        Status::Review => To::Review,
        Status::Examination => To::Examination,
        Status::Examined => To::Examined,
        Status::OnHold => To::OnHold,
        Status::Seized => To::Seized,
        Status::Departed => To::Departed,
        Status::Withdrawn => To::Withdrawn,
        Status::Observed => To::Observed,
        Status::Removed => To::Removed,
        Status::Closed => To::Closed,
    }
}

fn encode_control(control: Circumstance) -> pb::headline::Control {
    use pb::headline::Control as To;
    match control {
        Circumstance::Hold => To::Hold,
        Circumstance::Examination => To::Examination,
        Circumstance::DocumentCheck => To::DocumentCheck,
        Circumstance::Found => To::Found,
        Circumstance::RelatedFind => To::RelatedFind,
        Circumstance::NothingFound => To::NothingFound,
        Circumstance::Referred => To::Referred,
        Circumstance::GoodsChanged => To::GoodsChanged,
        Circumstance::Ended => To::Ended,
        Circumstance::NotScanned => To::NotScanned,
        Circumstance::LeftUnreleased => To::LeftUnreleased,
        Circumstance::SeizureReversed => To::SeizureReversed,
        Circumstance::Unannounced => To::Unannounced,
        Circumstance::Unidentified => To::Unidentified,
        Circumstance::ScanUploaded => To::ScanUploaded,
        Circumstance::ScanRevised => To::ScanRevised,
        Circumstance::AwaitsReading => To::AwaitsReading,
        Circumstance::ReadSuspicious => To::ReadSuspicious,
        Circumstance::ReadUnreadable => To::ReadUnreadable,
        Circumstance::ScanDetached => To::ScanDetached,
    }
}
