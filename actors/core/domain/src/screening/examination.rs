//! Records of physical examinations and their finds.

use crate::base::codec::{Canonical, CodecError, Reader, canonical};
use crate::base::detail::Detail;
use crate::base::id::{Digest, EntryNo, Principal, Timestamp};
use crate::base::refusal::{Refusal, RefusalReason};
use crate::freight::manifest::{Amount, TEXT_MAX};
use crate::sensing::evidence::ThreatFamily;

/// The maximum number of finds per record.
pub const FINDS_MAX: usize = 20;
/// The maximum number of records per inspection, including corrections.
pub const RECORDS_MAX: usize = 32;
/// The maximum number of photos per inspection.
pub const PHOTOS_MAX: usize = 64;
/// Precedes a field from cluster version 7 at the start of a record. No method or threat family has this tag.
const EXTENSION_TAG: u8 = 200;

/// How a container was examined.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum Method {
    /// The doors were opened, and nothing was unloaded.
    Tailgate,
    /// Part of the cargo was unloaded.
    Partial,
    /// All cargo was unloaded.
    Full,
    /// A detection dog searched the container.
    Dog,
    /// Samples were taken for a laboratory.
    Sampling,
}

canonical!(enum Method { 1 => Tailgate, 2 => Partial, 3 => Full, 4 => Dog, 5 => Sampling });

impl Method {
    /// All methods.
    pub const ALL: [Self; 5] = [Self::Tailgate, Self::Partial, Self::Full, Self::Dog, Self::Sampling];

    /// Returns the name used in the API and on the command line.
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

/// An amount of goods.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Quantity {
    /// Thousandths of the unit.
    pub thousandths: u64,
    /// The unit, such as `kg` or `pieces`.
    pub unit: String,
}

canonical!(struct Quantity { thousandths, unit });

/// A kind of undeclared or misdeclared goods. Needs cluster version 7.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum Subcategory {
    /// Smuggled tobacco products.
    Tobacco,
    /// Goods that infringe intellectual property rights.
    Counterfeits,
    /// Goods that were declared below their customs value.
    Undervaluation,
}

canonical!(enum Subcategory { 1 => Tobacco, 2 => Counterfeits, 3 => Undervaluation });

impl Subcategory {
    /// All subcategories.
    pub const ALL: [Self; 3] = [Self::Tobacco, Self::Counterfeits, Self::Undervaluation];

    /// Returns the name used in reports and on the command line.
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

/// The amounts that customs assessed because of an examination's finds. Needs cluster version 7.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Charges {
    /// The additional duty and taxes.
    pub duty: Option<Amount>,
    /// The fines.
    pub fines: Option<Amount>,
}

canonical!(struct Charges { duty, fines });

/// Something that an examination found.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Find {
    /// The kind of threat.
    pub family: ThreatFamily,
    /// The goods.
    pub goods: String,
    /// The quantity found.
    pub quantity: Option<Quantity>,
    /// The estimated value.
    pub value: Option<Amount>,
    /// Where it was hidden; may be empty.
    pub hiding_place: String,
    /// Narrows the family [`ThreatFamily::Undeclared`].
    pub subcategory: Option<Subcategory>,
}

impl Canonical for Find {
    fn put(&self, out: &mut Vec<u8>) {
        put_extension(self.subcategory.as_ref(), out);
        self.family.put(out);
        self.goods.put(out);
        self.quantity.put(out);
        self.value.put(out);
        self.hiding_place.put(out);
    }

    fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
        Ok(Self {
            subcategory: take_extension(from)?,
            family: Canonical::take(from)?,
            goods: Canonical::take(from)?,
            quantity: Canonical::take(from)?,
            value: Canonical::take(from)?,
            hiding_place: Canonical::take(from)?,
        })
    }
}

/// Writes nothing for `None`, so that a record without the field has the encoding of earlier cluster versions.
fn put_extension<T: Canonical>(field: Option<&T>, out: &mut Vec<u8>) {
    if let Some(value) = field {
        out.push(EXTENSION_TAG);
        value.put(out);
    }
}

fn take_extension<T: Canonical>(from: &mut Reader<'_>) -> Result<Option<T>, CodecError> {
    if from.rest().first() != Some(&EXTENSION_TAG) {
        return Ok(None);
    }
    u8::take(from)?;
    T::take(from).map(Some)
}

/// The result of an examination.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Examination {
    /// The method.
    pub method: Method,
    /// The time of the examination. Defaults to the time of recording.
    pub examined_at: Option<Timestamp>,
    /// The duration in minutes.
    pub minutes: Option<u32>,
    /// The finds; empty if nothing was found.
    pub finds: Vec<Find>,
    /// The number of the new seal; may be empty.
    pub new_seal: String,
    /// The salted hash that identifies the officer's notes in the personal data store.
    pub notes: Option<Digest>,
    /// The duty and fines assessed. Boxed, because most commands and events have none.
    pub charges: Option<Box<Charges>>,
}

impl Canonical for Examination {
    fn put(&self, out: &mut Vec<u8>) {
        put_extension(self.charges.as_ref(), out);
        self.method.put(out);
        self.examined_at.put(out);
        self.minutes.put(out);
        self.finds.put(out);
        self.new_seal.put(out);
        self.notes.put(out);
    }

    fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
        Ok(Self {
            charges: take_extension(from)?,
            method: Canonical::take(from)?,
            examined_at: Canonical::take(from)?,
            minutes: Canonical::take(from)?,
            finds: Canonical::take(from)?,
            new_seal: Canonical::take(from)?,
            notes: Canonical::take(from)?,
        })
    }
}

impl Examination {
    /// Returns the additional duty and taxes assessed.
    pub fn duty(&self) -> Option<&Amount> {
        self.charges.as_ref()?.duty.as_ref()
    }

    /// Returns the fines assessed.
    pub fn fines(&self) -> Option<&Amount> {
        self.charges.as_ref()?.fines.as_ref()
    }

    pub(crate) fn needs_version_7(&self) -> bool {
        self.charges.is_some() || self.finds.iter().any(|find| find.subcategory.is_some())
    }

    /// Validates the fields and their size limits.
    ///
    /// # Errors
    /// Fails with the name of the first invalid field.
    pub fn check(&self) -> Result<(), Refusal> {
        let invalid =
            |field: String, detail: Detail| Err(Refusal::typed(RefusalReason::InvalidArgument, field, detail));
        let check_text = |field: String, text: &str, required: bool| match text.trim().is_empty() {
            true if required => invalid(field, detail!("value-required")),
            _ if text.len() > TEXT_MAX => invalid(field, detail!("examination-text-too-long", max_bytes = TEXT_MAX)),
            _ => Ok(()),
        };
        let is_currency_code = |code: &str| code.len() == 3 && code.bytes().all(|byte| byte.is_ascii_uppercase());
        let check_amount = |field: String, amount: Option<&Amount>| match amount {
            Some(amount) if amount.hundredths < 0 || !is_currency_code(&amount.currency) => {
                invalid(field, detail!("examination-value-invalid"))
            }
            _ => Ok(()),
        };
        if self.finds.len() > FINDS_MAX {
            return invalid("finds".to_owned(), detail!("items-limit", max = FINDS_MAX));
        }
        for (index, find) in self.finds.iter().enumerate() {
            check_text(format!("finds[{index}].goods"), &find.goods, true)?;
            check_text(format!("finds[{index}].hiding_place"), &find.hiding_place, false)?;
            if let Some(quantity) = &find.quantity {
                check_text(format!("finds[{index}].unit"), &quantity.unit, true)?;
            }
            check_amount(format!("finds[{index}].value"), find.value.as_ref())?;
            if find.subcategory.is_some() && find.family != ThreatFamily::Undeclared {
                let detail = detail!("examination-subcategory-invalid");
                return invalid(format!("finds[{index}].subcategory"), detail);
            }
        }
        for (field, amount) in [("duty", self.duty()), ("fines", self.fines())] {
            check_amount(field.to_owned(), amount)?;
            if amount.is_some() && self.finds.is_empty() {
                return invalid(field.to_owned(), detail!("examination-charge-without-find"));
            }
        }
        check_text("new_seal".to_owned(), &self.new_seal, false)
    }
}

/// An examination as recorded in the log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExaminationRecord {
    /// The result.
    pub examination: Examination,
    /// The reason for correcting the previous record, or `None` for a new examination.
    pub correction: Option<String>,
    /// The officer.
    pub by: Principal,
    /// When it was recorded.
    pub at: Timestamp,
    /// The log entry.
    pub entry: EntryNo,
}

canonical!(struct ExaminationRecord { examination, correction, by, at, entry });

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::codec::{from_bytes, to_bytes};

    fn tobacco_with_duty() -> Examination {
        let find = Find {
            family: ThreatFamily::Undeclared,
            goods: "a".to_owned(),
            quantity: None,
            value: None,
            hiding_place: String::new(),
            subcategory: Some(Subcategory::Tobacco),
        };
        let duty = Some(Amount {
            hundredths: 100,
            currency: "XOF".into(),
        });
        Examination {
            method: Method::Full,
            examined_at: None,
            minutes: None,
            finds: vec![find],
            new_seal: String::new(),
            notes: None,
            charges: Some(Box::new(Charges { duty, fines: None })),
        }
    }

    #[test]
    fn a_record_without_the_new_fields_keeps_its_encoding() {
        let mut record = tobacco_with_duty();
        assert_eq!(from_bytes::<Examination>(&to_bytes(&record)).unwrap(), record);
        (record.charges, record.finds[0].subcategory) = (None, None);
        let old: [u8; 24] = [
            3, 0, 0, 0, 0, 0, 1, 5, 0, 0, 0, 1, b'a', 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0,
        ];
        assert_eq!(to_bytes(&record), old);
        assert_eq!(from_bytes::<Examination>(&old).unwrap(), record);
    }

    #[test]
    fn charges_need_a_find_and_a_currency_and_a_subcategory_needs_its_family() {
        assert!(tobacco_with_duty().check().is_ok());
        let changes: [fn(&mut Examination); 4] = [
            |record| record.finds.clear(),
            |record| record.finds[0].family = ThreatFamily::Weapons,
            |record| record.charges.as_mut().unwrap().duty.as_mut().unwrap().hundredths = -1,
            |record| record.charges.as_mut().unwrap().duty.as_mut().unwrap().currency = "F".into(),
        ];
        for change in changes {
            let mut record = tobacco_with_duty();
            change(&mut record);
            assert!(record.check().is_err(), "{record:?}");
        }
    }
}
