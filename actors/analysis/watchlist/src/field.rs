//! The screened fields of a document, and the kinds of listed identifiers that each can match.

use portcullis_domain::manifest::PartyRole;

use crate::list::{Identifier, IdentifierKind};

/// A numeric party identifier shorter than this is probably the sender's internal customer number.
const MIN_OFFICIAL_ID_DIGITS: usize = 9;
/// The minimum length of a numeric party identifier for a match on a port's local list. Local lists have few
/// identifiers, so chance matches are rarer.
pub const MIN_LOCAL_ID_DIGITS: usize = 7;

/// A field of a declaration that is screened.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Field {
    /// A party.
    Party(PartyRole),
    /// The container's number.
    Container,
    /// A seal number.
    Seal,
    /// The reference of the declaration, such as its movement reference number (MRN).
    Reference,
    /// A vessel's IMO number or call sign.
    Vessel,
    /// The name of a vessel whose IMO number is unknown.
    VesselName,
    /// A goods description.
    Goods,
    /// An identifier anywhere in a document.
    Mention,
}

impl Field {
    /// Returns the field name that is recorded with a hit.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Party(PartyRole::Importer) => "importer",
            Self::Party(PartyRole::Exporter) => "exporter",
            Self::Party(PartyRole::Declarant) => "declarant",
            Self::Party(PartyRole::Agent) => "agent",
            Self::Party(PartyRole::Carrier) => "carrier",
            Self::Party(PartyRole::Consignor) => "consignor",
            Self::Party(PartyRole::Consignee) => "consignee",
            Self::Party(PartyRole::Notify) => "notify",
            Self::Party(PartyRole::Manufacturer) => "manufacturer",
            Self::Party(PartyRole::Buyer) => "buyer",
            Self::Party(PartyRole::Seller) => "seller",
            Self::Party(PartyRole::Other) => "other",
            Self::Party(PartyRole::Haulier) => "haulier",
            Self::Party(PartyRole::Driver) => "driver",
            Self::Party(PartyRole::Vehicle) => "vehicle",
            Self::Container => "container",
            Self::Seal => "seal",
            Self::Reference => "reference",
            Self::Vessel | Self::VesselName => "vessel",
            Self::Goods => "goods",
            Self::Mention => "document",
        }
    }

    /// Returns whether `value` in this field can be an identifier of the same kind as `listed`. This filters out short
    /// numbers from unrelated schemes that are equal by chance. `is_local` means that `listed` is on the port's own
    /// list.
    pub fn can_match_identifier(self, value: &str, listed: &Identifier, is_local: bool) -> bool {
        let is_untyped_local = is_local && listed.kind == IdentifierKind::Other;
        let is_short_number = |min_len| value.chars().all(|c| !c.is_alphabetic()) && listed.value.len() < min_len;
        match (self, listed.kind) {
            (Self::Container, _) => true,
            (Self::Seal | Self::Reference, _) => is_untyped_local,
            (Self::Goods | Self::VesselName, _) => false,
            // A call sign, or an IMO number in a list that does not label its numbers.
            (Self::Vessel, kind) => matches!(kind, IdentifierKind::Imo | IdentifierKind::Other),
            (Self::Party(PartyRole::Carrier) | Self::Mention, IdentifierKind::Imo) => true,
            (Self::Party(_) | Self::Mention, IdentifierKind::Imo | IdentifierKind::Passport) => {
                !is_short_number(MIN_OFFICIAL_ID_DIGITS)
            }
            (Self::Party(_) | Self::Mention, _) => {
                is_untyped_local
                    || !is_short_number(if is_local {
                        MIN_LOCAL_ID_DIGITS
                    } else {
                        MIN_OFFICIAL_ID_DIGITS
                    })
            }
        }
    }
}
