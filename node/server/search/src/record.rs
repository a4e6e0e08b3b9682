//! Serialises an inspection for storage in its row.

use portcullis_domain::codec::{self, Canonical, CodecError, Reader};
use portcullis_domain::inspection::Inspection;

use crate::error::Error;
use crate::facts::{verified, with_checksum};

pub(crate) fn encode(case: &Inspection) -> Vec<u8> {
    let mut bytes = codec::to_bytes(case);
    // `codec::to_bytes` omits the following fields of an inspection, so append them.
    case.declarations.put(&mut bytes);
    // An officer's lock on the case, and any ruling that awaits a second officer.
    case.attention.put(&mut bytes);
    // The rescan that was granted, if any.
    case.second_look.put(&mut bytes);
    case.targeting.put(&mut bytes);
    case.rollout.observed.put(&mut bytes);
    case.visit.put(&mut bytes);
    case.scans.put(&mut bytes);
    case.reports.put(&mut bytes);
    case.image_reviews.put(&mut bytes);
    // Rows from before cluster version 6 end here.
    if case.visit.lane_work != Default::default() {
        case.visit.lane_work.put(&mut bytes);
    }
    with_checksum(bytes)
}

pub(crate) fn decode(bytes: &[u8]) -> Result<Inspection, Error> {
    decode_fields(&mut Reader::new(verified(bytes)?)).map_err(|error| Error::Damaged(error.to_string()))
}

fn decode_fields(reader: &mut Reader<'_>) -> Result<Inspection, CodecError> {
    let mut case = Inspection::take(reader)?;
    case.declarations = Canonical::take(reader)?;
    case.attention = Canonical::take(reader)?;
    case.second_look = Canonical::take(reader)?;
    case.targeting = Canonical::take(reader)?;
    case.rollout.observed = Canonical::take(reader)?;
    case.visit = Canonical::take(reader)?;
    case.scans = Canonical::take(reader)?;
    case.reports = Canonical::take(reader)?;
    case.image_reviews = Canonical::take(reader)?;
    if reader.remaining() > 0 {
        case.visit.lane_work = Canonical::take(reader)?;
    }
    Ok(case)
}
