//! The revenue results of a container's examinations.

use std::sync::Arc;

use portcullis_domain::examination::{ExaminationRecord, Subcategory};
use portcullis_domain::manifest::Amount;

/// The revenue results of the examination records that no correction has replaced.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Revenue {
    /// The subcategory of each find that has one.
    pub subcategories: Vec<Subcategory>,
    /// The additional duty and taxes assessed.
    pub duty: Vec<Amount>,
    /// The fines assessed.
    pub fines: Vec<Amount>,
}

impl Revenue {
    pub(super) fn of(records: &[Arc<ExaminationRecord>]) -> Option<Box<Self>> {
        let mut revenue = Self::default();
        for (index, record) in records.iter().enumerate() {
            if records.get(index + 1).is_none_or(|next| next.correction.is_none()) {
                let examination = &record.examination;
                let subcategories = examination.finds.iter().filter_map(|find| find.subcategory);
                revenue.subcategories.extend(subcategories);
                revenue.duty.extend(examination.duty().cloned());
                revenue.fines.extend(examination.fines().cloned());
            }
        }
        (revenue != Self::default()).then(|| Box::new(revenue))
    }
}

#[cfg(test)]
mod tests {
    use portcullis_domain::examination::{Charges, Examination, Method};
    use portcullis_domain::id::{EntryNo, Timestamp};

    use super::*;

    #[test]
    fn a_correction_replaces_an_amount_and_a_second_examination_adds_one() {
        let records = [(100, false), (150, true), (30, false)].map(|(hundredths, corrects)| {
            let currency = "XOF".into();
            let duty = Some(Amount { hundredths, currency });
            Arc::new(ExaminationRecord {
                examination: Examination {
                    method: Method::Full,
                    examined_at: None,
                    minutes: None,
                    finds: Vec::new(),
                    new_seal: String::new(),
                    notes: None,
                    charges: Some(Box::new(Charges { duty, fines: None })),
                },
                correction: corrects.then(|| "recalculated".to_owned()),
                by: "ana".parse().unwrap(),
                at: Timestamp(1),
                entry: EntryNo(1),
            })
        });
        let duty = Revenue::of(&records).unwrap().duty;
        assert_eq!(Vec::from_iter(duty.iter().map(|amount| amount.hundredths)), [150, 30]);
        assert_eq!(Revenue::of(&[]), None);
    }
}
