//! Encodes the headline (one-sentence summary) of a case.

use portcullis_domain::evidence::ThreatFamily;
use portcullis_domain::explanation::{Control, Decisive, Explanation, Headline, Observed, Reader, Status, headline};
use portcullis_domain::inspection::Inspection;
use portcullis_proto::v1 as pb;

use super::encode_reason;
use crate::audience::Audience;
use crate::vocabulary::{encode_custom_family, encode_family, encode_finding, encode_modality, encode_sensor_kind};

/// Encodes the parts of a case's headline that `audience` may see. `explanation` must explain the case's conclusion.
pub fn encode_headline(audience: Audience, case: &Inspection, explanation: Option<&Explanation>) -> pb::Headline {
    let reader = match audience {
        Audience::Customs => Reader::Customs,
        Audience::Logistics => Reader::Public,
    };
    encode(&headline(case, explanation, reader))
}

/// Encodes a headline with the case's status and control, omitting the evidence.
pub(crate) fn encode_status_headline(case: &Inspection) -> pb::Headline {
    encode(&Headline {
        cause: None,
        ..headline(case, None, Reader::Public)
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
            .flat_map(|one| &one.key_facts)
            .map(encode_decisive)
            .collect(),
        unmet: cause.iter().flat_map(|one| &one.unmet).map(encode_reason).collect(),
        opaque_percent: cause.and_then(|one| one.opaque_percent),
        also_flagged: other_families.map(flagged).collect(),
        nuclides: cause.map(|cause| cause.nuclides.clone()).unwrap_or_default(),
        control: headline.control.map_or(0, |control| encode_control(control).into()),
        grounds: headline.grounds.iter().map(ToString::to_string).collect(),
        finds: Vec::from_iter(headline.finds.iter().map(|find| pb::headline::Find {
            family: encode_family(find.family) as i32,
            custom_family: encode_custom_family(find.family),
            goods: find.goods.clone(),
            quantity_thousandths: find.quantity.as_ref().map(|one| one.thousandths),
            unit: find.quantity.as_ref().map(|one| one.unit.clone()).unwrap_or_default(),
        })),
    }
}

fn encode_decisive(decisive: &Decisive) -> pb::DecisiveEvidence {
    let mut encoded = pb::DecisiveEvidence {
        sentence: decisive.sentence(),
        source: decisive.source.clone(),
        modality: encode_modality(decisive.modality) as i32,
        sensor_kind: encode_sensor_kind(decisive.modality),
        finding: decisive.finding.as_ref().map(encode_finding),
        ..pb::DecisiveEvidence::default()
    };
    match &decisive.observed {
        Observed::ExcessMass(kg) => encoded.excess_kg = Some(*kg),
        Observed::Nuclides(names) => encoded.nuclides.clone_from(names),
        Observed::Substances(names) => encoded.substances.clone_from(names),
        Observed::UnitPrice { per_kg, currency } => {
            (encoded.unit_price, encoded.currency) = (per_kg.clone(), currency.clone())
        }
        Observed::PastFinds => encoded.past_finds = true,
        Observed::Object(_) | Observed::Finding(_) | Observed::Score => {}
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

fn encode_control(control: Control) -> pb::headline::Control {
    use pb::headline::Control as To;
    match control {
        Control::Hold => To::Hold,
        Control::Examination => To::Examination,
        Control::DocumentCheck => To::DocumentCheck,
        Control::Found => To::Found,
        Control::RelatedFind => To::RelatedFind,
        Control::NothingFound => To::NothingFound,
        Control::Referred => To::Referred,
        Control::GoodsChanged => To::GoodsChanged,
        Control::Ended => To::Ended,
        Control::NotScanned => To::NotScanned,
        Control::LeftUnreleased => To::LeftUnreleased,
        Control::SeizureReversed => To::SeizureReversed,
        Control::Unannounced => To::Unannounced,
        Control::Unidentified => To::Unidentified,
        Control::ScanUploaded => To::ScanUploaded,
        Control::ScanRevised => To::ScanRevised,
        Control::AwaitsReading => To::AwaitsReading,
        Control::ReadSuspicious => To::ReadSuspicious,
        Control::ReadUnreadable => To::ReadUnreadable,
        Control::ScanDetached => To::ScanDetached,
    }
}
