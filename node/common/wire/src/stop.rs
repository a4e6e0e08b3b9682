//! Conversions for stops: holds on bills of lading, and holds by agencies other than customs.

use portcullis_domain::routing::BillNo;
use portcullis_domain::visit::{Agency, Stop, StopKey, StopTarget};
use portcullis_ledger::{AgencyHoldRecord, Ledger};
use portcullis_proto::v1 as pb;

use crate::announcement::decode_equipment;
use crate::invalid::{self, InvalidField};
use crate::vocabulary::encode_stage;

/// Marks a pagination cursor as a bill number. This is unambiguous because container numbers contain no colon.
const BILL_PREFIX: &str = "bill:";

/// Decodes the `agency` field. Returns `None` if it is unspecified.
///
/// # Errors
/// Fails if the value is unknown.
pub fn decode_agency(value: i32) -> Result<Option<Agency>, InvalidField> {
    let find = |encoded: pb::Agency| Agency::ALL.into_iter().find(|agency| encode_agency(*agency) == encoded);
    (value != 0)
        .then(|| invalid::known_enum("agency", value, find))
        .transpose()
}

/// Encodes an agency.
pub fn encode_agency(agency: Agency) -> pb::Agency {
    match agency {
        Agency::Customs => pb::Agency::Customs,
        Agency::FoodSafety => pb::Agency::FoodSafety,
        Agency::Police => pb::Agency::Police,
    }
}

/// Decodes the field `bill`.
///
/// # Errors
/// Fails if the number is too long or has no letter or digit.
pub fn decode_bill(text: &str) -> Result<BillNo, InvalidField> {
    invalid::parse("bill", text)
}

/// Decodes the key of the hold that a request refers to. The agency defaults to customs.
///
/// # Errors
/// Fails if the agency is unknown, or the request does not specify exactly one valid container or bill.
pub fn decode_stop_key(equipment_id: &str, bill: &str, agency: i32) -> Result<StopKey, InvalidField> {
    let target = match (equipment_id, bill) {
        (_, "") => StopTarget::Container(decode_equipment("equipment_id", equipment_id)?),
        ("", _) => StopTarget::Bill(decode_bill(bill)?),
        _ => return Err(InvalidField::new("bill", "give a container or a bill, not both")),
    };
    let agency = decode_agency(agency)?.unwrap_or(Agency::Customs);
    Ok(StopKey { target, agency })
}

/// Decodes the pagination cursor `after` of a request to list holds. Returns `None` for the first page.
///
/// # Errors
/// Fails if `after` is neither a container number nor a result of [`encode_cursor`].
pub fn decode_cursor(after: &str) -> Result<Option<StopTarget>, InvalidField> {
    Ok(match after.strip_prefix(BILL_PREFIX) {
        Some(bill) => Some(StopTarget::Bill(invalid::parse("after", bill)?)),
        None if after.is_empty() => None,
        None => Some(StopTarget::Container(decode_equipment("after", after)?)),
    })
}

/// Encodes the last target on a page of holds as a pagination cursor.
pub fn encode_cursor(last: &StopTarget) -> String {
    match last {
        StopTarget::Container(equipment) => equipment.to_string(),
        StopTarget::Bill(number) => format!("{BILL_PREFIX}{number}"),
    }
}

pub(crate) fn encode_stop_key(key: &StopKey) -> pb::AgencyHold {
    let (equipment_id, bill) = match &key.target {
        StopTarget::Container(equipment) => (equipment.to_string(), String::new()),
        StopTarget::Bill(number) => (String::new(), number.to_string()),
    };
    pb::AgencyHold {
        agency: encode_agency(key.agency).into(),
        equipment_id,
        bill,
        ..Default::default()
    }
}

pub(crate) fn encode_stop(stop: &Stop) -> pb::AgencyHold {
    pb::AgencyHold {
        placed_by: stop.by.to_string(),
        placed_at_ms: stop.at.0,
        ..encode_stop_key(&stop.key)
    }
}

/// Encodes an active hold. `reason` comes from the personal data store.
pub fn encode_stop_record(ledger: &Ledger, record: &AgencyHoldRecord, reason: String) -> pb::ContainerHold {
    let hold = encode_stop(&record.stop);
    let case = match &record.stop.key.target {
        StopTarget::Container(equipment) => ledger.open_inspection(equipment),
        StopTarget::Bill(_) => None,
    };
    pb::ContainerHold {
        equipment_id: hold.equipment_id,
        inspection: case.map(|case| case.no.0),
        stage: case.map_or(0, |case| encode_stage(case.stage).into()),
        reason,
        placed_by: hold.placed_by,
        placed_at_ms: hold.placed_at_ms,
        entry: 0,
        agency: hold.agency,
        bill: hold.bill,
        lift_request: encode_lift_request(ledger, record),
    }
}

/// Encodes the pending request to lift a hold, unless the request has expired.
pub(crate) fn encode_lift_request(ledger: &Ledger, record: &AgencyHoldRecord) -> Option<pb::PendingApproval> {
    let request = record.lift.as_ref().filter(|request| ledger.now() < request.ends)?;
    let hold = encode_stop_key(&record.stop.key);
    Some(pb::PendingApproval {
        action: "lift_hold".to_owned(),
        equipment_id: hold.equipment_id,
        requested_by: request.by.to_string(),
        reason: request.reason.clone(),
        expires_at_ms: request.ends.0,
        agency: hold.agency,
        bill: hold.bill,
        ..Default::default()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stop_key_requires_one_target_and_defaults_to_customs() {
        let key = |container, bill, agency| match decode_stop_key(container, bill, agency) {
            Ok(key) => {
                let cursor = decode_cursor(&encode_cursor(&key.target));
                assert_eq!(cursor, Ok(Some(key.target.clone())));
                key.to_string()
            }
            Err(invalid) => invalid.field,
        };
        assert_eq!(key("MSKU1234565", "", 0), "customs hold on MSKU1234565");
        assert_eq!(key("", "maeu 12-3", 3), "police hold on bill MAEU123");
        assert_eq!(key("MSKU1234565", "MAEU123", 0), "bill");
        assert_eq!(key("", "", 0), "equipment_id");
        assert_eq!(key("", "MAEU123", 9), "agency");
    }
}
