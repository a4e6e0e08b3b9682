//! Records of physical examinations and their finds.

use crate::base::codec::canonical;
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

/// How a container was examined.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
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
        match self {
            Self::Tailgate => "tailgate",
            Self::Partial => "partial",
            Self::Full => "full",
            Self::Dog => "dog",
            Self::Sampling => "sampling",
        }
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
}

canonical!(struct Find { family, goods, quantity, value, hiding_place });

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
}

canonical!(struct Examination { method, examined_at, minutes, finds, new_seal, notes });

impl Examination {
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
        if self.finds.len() > FINDS_MAX {
            return invalid("finds".to_owned(), detail!("items-limit", max = FINDS_MAX));
        }
        for (index, find) in self.finds.iter().enumerate() {
            check_text(format!("finds[{index}].goods"), &find.goods, true)?;
            check_text(format!("finds[{index}].hiding_place"), &find.hiding_place, false)?;
            if let Some(quantity) = &find.quantity {
                check_text(format!("finds[{index}].unit"), &quantity.unit, true)?;
            }
            let is_currency_code = |code: &str| code.len() == 3 && code.bytes().all(|byte| byte.is_ascii_uppercase());
            if find
                .value
                .as_ref()
                .is_some_and(|amount| amount.hundredths < 0 || !is_currency_code(&amount.currency))
            {
                let detail = detail!("examination-value-invalid");
                return invalid(format!("finds[{index}].value"), detail);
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
