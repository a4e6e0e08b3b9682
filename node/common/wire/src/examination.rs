//! Protobuf conversions for examination results, records and outcomes.

use std::collections::BTreeSet;

use portcullis_domain::examination::{Charges, Examination, ExaminationRecord, Find, Method, Quantity, Subcategory};
use portcullis_domain::id::Timestamp;
use portcullis_domain::inspection::Inspection;
use portcullis_domain::manifest::Amount;
use portcullis_domain::selection::{CERTAIN_PPM, Channel};
use portcullis_proto::v1 as pb;

use crate::audience::Audience;
use crate::inspection::{InspectionView, encode_inspection_for};
use crate::invalid::InvalidField;
use crate::search::encode_outcome;
use crate::vocabulary::{decode_any_family, encode_custom_family, encode_family};

/// Limits the size of notes so that all records of an inspection fit in one response.
const NOTES_MAX_BYTES: usize = 64 << 10;
/// Timestamps in this range were probably given in seconds by mistake. As milliseconds, they fall in the early 1970s.
const LIKELY_SECONDS_RANGE: std::ops::Range<u64> = 100_000_000..100_000_000_000;

fn encode_method(method: Method) -> pb::ExaminationMethod {
    match method {
        Method::Tailgate => pb::ExaminationMethod::Tailgate,
        Method::Partial => pb::ExaminationMethod::Partial,
        Method::Full => pb::ExaminationMethod::Full,
        Method::Dog => pb::ExaminationMethod::Dog,
        Method::Sampling => pb::ExaminationMethod::Sampling,
    }
}

/// Encodes the subcategory of a find.
pub fn encode_subcategory(subcategory: Option<Subcategory>) -> pb::FindSubcategory {
    match subcategory {
        None => pb::FindSubcategory::Unspecified,
        Some(Subcategory::Tobacco) => pb::FindSubcategory::Tobacco,
        Some(Subcategory::Counterfeits) => pb::FindSubcategory::Counterfeits,
        Some(Subcategory::Undervaluation) => pb::FindSubcategory::Undervaluation,
    }
}

pub(crate) fn encode_amount(amount: &Amount) -> pb::Amount {
    pb::Amount {
        hundredths: amount.hundredths,
        currency: amount.currency.to_string(),
    }
}

fn decode_amount(amount: pb::Amount) -> Amount {
    Amount {
        hundredths: amount.hundredths,
        currency: amount.currency.into(),
    }
}

/// Returns when the examination took place, defaulting to when it was recorded.
fn examined_at(record: &ExaminationRecord) -> Timestamp {
    record.examination.examined_at.unwrap_or(record.at)
}

/// Decodes an examination, and returns its notes separately for the caller to store. If the result corrects an earlier
/// record, `corrected` is that record, and supplies the defaults for the time, duration, seal, duty and fines.
///
/// # Errors
/// Fails on the first invalid field.
pub fn decode_result(
    result: Option<pb::ExaminationResult>,
    corrected: Option<&ExaminationRecord>,
) -> Result<(Examination, String), InvalidField> {
    let result = result.ok_or_else(|| InvalidField::missing("result"))?;
    let reject = |field: &str, reason: &str| Err(InvalidField::new(field, reason).within("result"));
    let mut methods = Method::ALL.into_iter();
    let Some(method) = methods.find(|method| encode_method(*method) == result.method()) else {
        return reject("method", "expected tailgate, partial, full, dog or sampling");
    };
    if result.nothing_found != result.finds.is_empty() {
        return reject("nothing_found", "either list finds or set nothing_found");
    }
    if result.notes.len() > NOTES_MAX_BYTES {
        return reject("notes", "the notes are longer than 64 KiB; shorten them");
    }
    if result
        .examined_at_ms
        .is_some_and(|ms| LIKELY_SECONDS_RANGE.contains(&ms))
    {
        return reject("examined_at_ms", "it looks like seconds; give milliseconds since 1970");
    }
    let finds = result.finds.into_iter().enumerate();
    let finds =
        finds.map(|(index, find)| decode_find(find).map_err(|error| error.within(format!("result.finds[{index}]"))));
    let previous = corrected.map(|record| &record.examination);
    let kept = previous.filter(|_| !result.nothing_found);
    let charge = |given: Option<pb::Amount>, kept: Option<&Amount>| {
        let amount = given.map(decode_amount).or_else(|| kept.cloned());
        amount.filter(|amount| amount.hundredths != 0)
    };
    let duty = charge(result.duty, kept.and_then(Examination::duty));
    let fines = charge(result.fines, kept.and_then(Examination::fines));
    let examination = Examination {
        method,
        examined_at: result.examined_at_ms.map(Timestamp).or(corrected.map(examined_at)),
        minutes: result.minutes.or(previous.and_then(|previous| previous.minutes)),
        finds: finds.collect::<Result<_, _>>()?,
        new_seal: result
            .new_seal
            .or_else(|| Some(previous?.new_seal.clone()))
            .unwrap_or_default(),
        notes: None,
        charges: (duty.is_some() || fines.is_some()).then(|| Box::new(Charges { duty, fines })),
    };
    Ok((examination, result.notes))
}

fn decode_find(find: pb::ExaminationFind) -> Result<Find, InvalidField> {
    if find.quantity_thousandths.is_none() && !find.unit.is_empty() {
        return Err(InvalidField::new("unit", "a unit needs a quantity"));
    }
    let mut subcategories = Subcategory::ALL.map(Some).into_iter().chain([None]);
    let subcategory = subcategories
        .find(|known| i32::from(encode_subcategory(*known)) == find.subcategory)
        .ok_or_else(|| InvalidField::new("subcategory", "expected tobacco, counterfeits or undervaluation"))?;
    Ok(Find {
        family: decode_any_family(find.family, &find.custom_family)?,
        goods: find.goods,
        quantity: find.quantity_thousandths.map(|thousandths| Quantity {
            thousandths,
            unit: find.unit,
        }),
        value: find.value.map(decode_amount),
        hiding_place: find.hiding_place,
        subcategory,
    })
}

/// Encodes one version of an examination record. `notes` come from the personal data store.
pub fn encode_record(record: &ExaminationRecord, notes: String) -> pb::ExaminationVersion {
    let examination = &record.examination;
    pb::ExaminationVersion {
        result: Some(pb::ExaminationResult {
            method: encode_method(examination.method).into(),
            examined_at_ms: Some(examined_at(record).0),
            minutes: examination.minutes,
            finds: examination.finds.iter().map(encode_find).collect(),
            nothing_found: examination.finds.is_empty(),
            new_seal: Some(examination.new_seal.clone()).filter(|seal| !seal.is_empty()),
            notes,
            duty: examination.duty().map(encode_amount),
            fines: examination.fines().map(encode_amount),
        }),
        correction: record.correction.clone(),
        by: record.by.to_string(),
        recorded_at_ms: record.at.0,
        entry: record.entry.0,
    }
}

fn encode_find(find: &Find) -> pb::ExaminationFind {
    let quantity = find.quantity.as_ref();
    pb::ExaminationFind {
        family: encode_family(find.family).into(),
        custom_family: encode_custom_family(find.family),
        goods: find.goods.clone(),
        quantity_thousandths: quantity.map(|quantity| quantity.thousandths),
        unit: quantity.map(|quantity| quantity.unit.clone()).unwrap_or_default(),
        value: find.value.as_ref().map(encode_amount),
        hiding_place: find.hiding_place.clone(),
        subcategory: encode_subcategory(find.subcategory).into(),
    }
}

/// Encodes an examined inspection as training data. Returns `None` for an exercise or if there was no examination.
pub fn encode_examination_outcome(case: &Inspection, now: Timestamp) -> Option<pb::ExaminationOutcome> {
    let record = case.targeting.examinations.last().filter(|_| !case.is_exercise())?;
    let selection = case.targeting.selection.as_deref();
    let finds = record.examination.finds.iter();
    let custom_found: BTreeSet<_> = finds.clone().filter_map(|find| find.family.custom_name()).collect();
    let found: BTreeSet<i32> = finds.map(|find| encode_family(find.family).into()).collect();
    Some(pb::ExaminationOutcome {
        air: case
            .air_measurements()
            .iter()
            .map(crate::air::encode_measurement)
            .collect(),
        inspection: Some(encode_inspection_for(
            Audience::Customs,
            case,
            None,
            InspectionView::Full,
            now,
        )),
        outcome: encode_outcome(case).into(),
        method: encode_method(record.examination.method).into(),
        examined_at_ms: examined_at(record).0,
        found: found.into_iter().collect(),
        custom_found: custom_found.iter().map(ToString::to_string).collect(),
        scan_ppm: selection.map_or(CERTAIN_PPM, |selection| selection.scan_ppm),
        examination_ppm: case.examination_ppm(),
        random: selection.is_some_and(|selection| selection.drawn_channel() == Some(Channel::Examination)),
        scanned: case.conclusion.is_some() && selection.is_none_or(|selection| selection.controls.scan),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_result_is_rejected_with_field_path() {
        type Mutation = fn(&mut pb::ExaminationResult);
        let good = pb::ExaminationResult {
            method: pb::ExaminationMethod::Dog.into(),
            finds: vec![pb::ExaminationFind {
                family: pb::ThreatFamily::Narcotics.into(),
                goods: "cocaine".to_owned(),
                ..Default::default()
            }],
            ..Default::default()
        };
        assert_eq!(decode_result(Some(good.clone()), None).unwrap().0.method, Method::Dog);
        let cases: [(&str, Mutation); 8] = [
            ("method", |result| result.method = 9),
            ("nothing_found", |result| result.nothing_found = true),
            ("nothing_found", |result| result.finds.clear()),
            ("notes", |result| result.notes = "x".repeat(NOTES_MAX_BYTES + 1)),
            ("examined_at_ms", |result| result.examined_at_ms = Some(1_800_000_000)),
            ("finds[0].family", |result| result.finds[0].family = 0),
            ("finds[0].subcategory", |result| result.finds[0].subcategory = 9),
            ("finds[0].unit", |result| result.finds[0].unit = "kg".to_owned()),
        ];
        for (field, mutate) in cases {
            let mut result = good.clone();
            mutate(&mut result);
            assert_eq!(
                decode_result(Some(result), None).unwrap_err().field,
                format!("result.{field}")
            );
        }
    }

    #[test]
    fn a_correction_keeps_the_charges_unless_it_changes_them_or_withdraws_the_finds() {
        let amount = |hundredths| pb::Amount {
            hundredths,
            currency: "XOF".to_owned(),
        };
        let result = |duty: Option<i64>, fines: Option<i64>| pb::ExaminationResult {
            method: pb::ExaminationMethod::Full.into(),
            finds: vec![pb::ExaminationFind {
                family: pb::ThreatFamily::Undeclared.into(),
                subcategory: pb::FindSubcategory::Tobacco.into(),
                goods: "cigarettes".to_owned(),
                ..Default::default()
            }],
            duty: duty.map(amount),
            fines: fines.map(amount),
            ..Default::default()
        };
        let first = ExaminationRecord {
            examination: decode_result(Some(result(Some(700), None)), None).unwrap().0,
            correction: None,
            by: "ana".parse().unwrap(),
            at: Timestamp(1),
            entry: portcullis_domain::id::EntryNo(1),
        };
        let shown = encode_record(&first, String::new()).result.unwrap();
        assert_eq!((shown.finds, shown.duty), (result(None, None).finds, Some(amount(700))));
        let corrected = |result: pb::ExaminationResult| {
            let (examination, _) = decode_result(Some(result), Some(&first)).unwrap();
            [examination.duty(), examination.fines()].map(|charge| charge.map(|amount| amount.hundredths))
        };
        assert_eq!(corrected(result(None, Some(90))), [Some(700), Some(90)]);
        assert_eq!(corrected(result(Some(0), None)), [None, None]);
        let mut withdrawn = result(None, None);
        (withdrawn.finds, withdrawn.nothing_found) = (Vec::new(), true);
        assert_eq!(corrected(withdrawn), [None, None]);
    }
}
