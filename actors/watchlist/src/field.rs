//! The fields of a document that are screened, and which listed numbers count as a hit in each.

use portcullis_domain::manifest::PartyRole;

use crate::list::{Identifier, IdentifierKind};

/// A party's number with fewer digits is probably its sender's own customer number.
const OFFICIAL_DIGITS: usize = 9;
/// The fewest digits of a party's number that count on a port's own list, which has few numbers.
pub const LOCAL_DIGITS: usize = 7;

/// A field of a declaration that is screened.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Field {
    /// A party.
    Party(PartyRole),
    /// The container's number.
    Container,
    /// A seal number.
    Seal,
    /// The reference of the declaration, such as its MRN.
    Reference,
    /// A vessel's IMO number or call sign.
    Vessel,
    /// The name of a vessel whose IMO number is unknown.
    VesselName,
    /// A goods description.
    Goods,
    /// A number anywhere in a document.
    Mention,
}

impl Field {
    /// The word in the record of a hit.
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

    /// Whether a value of this field can be a number of that scheme. Short numbers are equal by chance in unrelated schemes.
    pub fn can_hold(self, value: &str, listed: &Identifier, is_local: bool) -> bool {
        let general = is_local && listed.kind == IdentifierKind::Other;
        let is_short = |least| value.chars().all(|c| !c.is_alphabetic()) && listed.value.len() < least;
        match (self, listed.kind) {
            (Self::Container, _) => true,
            (Self::Seal | Self::Reference, _) => general,
            (Self::Goods | Self::VesselName, _) => false,
            // A call sign, or an IMO number in a list that does not label its numbers.
            (Self::Vessel, kind) => matches!(kind, IdentifierKind::Imo | IdentifierKind::Other),
            (Self::Party(PartyRole::Carrier) | Self::Mention, IdentifierKind::Imo) => true,
            (Self::Party(_) | Self::Mention, IdentifierKind::Imo | IdentifierKind::Passport) => {
                !is_short(OFFICIAL_DIGITS)
            }
            (Self::Party(_) | Self::Mention, _) => {
                general || !is_short(if is_local { LOCAL_DIGITS } else { OFFICIAL_DIGITS })
            }
        }
    }
}
