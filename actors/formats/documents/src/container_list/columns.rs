//! The meanings that a column of a container list can have, and their names.

use std::fmt;

use portcullis_domain::manifest::PartyRole;

use crate::vocabulary;

/// The kind of data in a column.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Column {
    Container,
    SizeType,
    Status,
    Seal,
    Reference,
    Bill,
    HouseBill,
    Goods,
    Remarks,
    HsCode,
    UnNumber,
    Packages,
    Origin,
    /// The country of dispatch.
    Dispatch,
    Gross,
    /// The gross mass of all the goods under the row's bill of lading.
    BillMass,
    Net,
    Tare,
    /// Verified gross mass: the certified mass of the container plus its cargo.
    Vgm,
    /// The mass of the container plus its cargo, as reported by a terminal.
    GrossWithTare,
    MassUnit,
    Vessel,
    Imo,
    Voyage,
    VesselAndVoyage,
    Eta,
    Etd,
    Priority,
    /// An appointment, or another time by which the container must leave.
    Deadline,
    Direction,
    LoadingPort,
    DischargePort,
    Party(PartyRole),
    /// Without a role, the address belongs to the preceding party column.
    Address(Option<PartyRole>),
    Country(Option<PartyRole>),
    /// Ignored, because the content cannot affect screening.
    Irrelevant,
    /// A column of numbers or codes that are irrelevant to screening. Words in it that may name a party or goods are
    /// reported as unread.
    IgnoredCodes,
    /// Not recognised. The content is reported as unread.
    Unknown,
}

/// A column's kind and, if the header specifies one, its unit of mass.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) struct ColumnMeaning {
    pub(crate) column: Column,
    pub(super) grams_per_unit: Option<f64>,
}

/// Each column, its term in the vocabulary's group `column`, and its name in mappings.
const NAMES: [(Column, &str, &str); 37] = [
    (Column::Container, "container", "container"),
    (Column::SizeType, "size-type", "size type"),
    (Column::Status, "status", "full/empty"),
    (Column::Seal, "seal", "seal"),
    (Column::Reference, "reference", "reference"),
    (Column::Bill, "bill", "bill of lading"),
    (Column::HouseBill, "house-bill", "house bill"),
    (Column::Goods, "goods", "goods"),
    (Column::Remarks, "remarks", "remarks"),
    (Column::HsCode, "hs-code", "HS code"),
    (Column::UnNumber, "un-number", "UN number"),
    (Column::Packages, "packages", "packages"),
    (Column::Origin, "origin", "origin"),
    (Column::Dispatch, "dispatch", "dispatch country"),
    (Column::Gross, "gross", "gross mass"),
    (Column::BillMass, "bill-mass", "bill mass"),
    (Column::Net, "net", "net mass"),
    (Column::Tare, "tare", "tare"),
    (Column::Vgm, "vgm", "VGM"),
    (Column::GrossWithTare, "gross-with-tare", "container gross mass"),
    (Column::MassUnit, "mass-unit", "mass unit"),
    (Column::Vessel, "vessel", "vessel"),
    (Column::Imo, "imo", "IMO number"),
    (Column::Voyage, "voyage", "voyage"),
    (Column::VesselAndVoyage, "vessel-and-voyage", "vessel/voyage"),
    (Column::Eta, "eta", "ETA"),
    (Column::Etd, "etd", "ETD"),
    (Column::Priority, "priority", "priority"),
    (Column::Deadline, "deadline", "deadline"),
    (Column::Direction, "direction", "direction"),
    (Column::LoadingPort, "loading-port", "port of loading"),
    (Column::DischargePort, "discharge-port", "port of discharge"),
    (Column::Address(None), "address", "address"),
    (Column::Country(None), "country", "country"),
    (Column::Irrelevant, "ignore", "ignore"),
    (Column::IgnoredCodes, "ignore-codes", "ignore codes"),
    (Column::Unknown, "unread", "unread"),
];

/// Each role and its name, both in mappings and in the vocabulary's group `party`.
const ROLES: [(PartyRole, &str); 12] = [
    (PartyRole::Importer, "importer"),
    (PartyRole::Exporter, "exporter"),
    (PartyRole::Declarant, "declarant"),
    (PartyRole::Agent, "agent"),
    (PartyRole::Carrier, "carrier"),
    (PartyRole::Consignor, "consignor"),
    (PartyRole::Consignee, "consignee"),
    (PartyRole::Notify, "notify"),
    (PartyRole::Manufacturer, "manufacturer"),
    (PartyRole::Buyer, "buyer"),
    (PartyRole::Seller, "seller"),
    (PartyRole::Other, "party"),
];

/// Each unit of mass and its size in grams.
const UNITS: [(&str, f64); 4] = [("g", 1.0), ("kg", 1e3), ("t", 1e6), ("lb", 453.592_37)];

/// Returns whether a space-separated list contains `word`, ignoring ASCII case.
pub(super) fn contains_word(list: &str, word: &str) -> bool {
    list.split_ascii_whitespace()
        .any(|entry| entry.eq_ignore_ascii_case(word))
}

/// Returns the grams per unit for a unit name. "Ton" is excluded because it may be short, long or metric.
pub(crate) fn parse_mass_unit(name: &str) -> Option<f64> {
    let unit = vocabulary::find("unit", name)?;
    UNITS.iter().find(|(name, _)| *name == unit).map(|(_, grams)| *grams)
}

impl ColumnMeaning {
    pub(super) const UNKNOWN: Self = Self::new(Column::Unknown);

    pub(super) const fn new(column: Column) -> Self {
        Self {
            column,
            grams_per_unit: None,
        }
    }

    /// Yields every meaning that a mapping can assign, in the order of a menu.
    pub(super) fn all() -> impl Iterator<Item = Self> {
        let parties = ROLES.into_iter().flat_map(|(role, _)| {
            [
                Column::Party(role),
                Column::Address(Some(role)),
                Column::Country(Some(role)),
            ]
        });
        let mut columns = Vec::from_iter(NAMES.into_iter().map(|(column, ..)| column).chain(parties));
        columns.sort_by_key(|column| column.is_ignored() || *column == Column::Unknown);
        columns.into_iter().flat_map(|column| {
            let units = UNITS
                .into_iter()
                .filter(move |_| column.is_mass())
                .map(|(_, grams)| Some(grams));
            [None]
                .into_iter()
                .chain(units)
                .map(move |grams_per_unit| Self { column, grams_per_unit })
        })
    }
}

impl Column {
    /// Returns the column for which the vocabulary lists exactly this header.
    pub(super) fn from_spelling(text: &str) -> Option<Self> {
        if let Some(term) = vocabulary::find("column", text) {
            return NAMES.iter().find(|name| name.1 == term).map(|name| name.0);
        }
        let term = vocabulary::find("party", text)?;
        ROLES
            .iter()
            .find(|(_, name)| *name == term)
            .map(|(role, _)| Self::Party(*role))
    }

    pub(super) fn is_mass(self) -> bool {
        matches!(
            self,
            Self::Gross | Self::BillMass | Self::Net | Self::Tare | Self::Vgm | Self::GrossWithTare
        )
    }

    pub(super) fn is_ignored(self) -> bool {
        matches!(self, Self::Irrelevant | Self::IgnoredCodes)
    }

    /// Returns the role of the party that the column describes, if any.
    pub(super) fn role(self) -> Option<PartyRole> {
        match self {
            Self::Party(role) => Some(role),
            Self::Address(role) | Self::Country(role) => role,
            _ => None,
        }
    }

    /// Returns whether the column identifies parties or goods.
    pub(super) fn is_screened(self) -> bool {
        matches!(self, Self::Goods | Self::HsCode | Self::UnNumber | Self::Party(_))
    }

    /// Returns whether a list may have several columns of this kind, such as a consignee's number and name.
    pub(super) fn may_repeat(self) -> bool {
        use Column::{
            Address, Bill, Country, Goods, HouseBill, HsCode, IgnoredCodes, Irrelevant, Packages, Party, Remarks, Seal,
            SizeType, Status, UnNumber, Unknown,
        };
        matches!(
            self,
            Seal | Goods
                | Bill
                | HouseBill
                | HsCode
                | UnNumber
                | Remarks
                | SizeType
                | Status
                | Packages
                | Self::Priority
                | Self::Deadline
                | Party(_)
                | Address(_)
                | Country(_)
                | Irrelevant
                | IgnoredCodes
                | Unknown
        )
    }
}

/// Formats the canonical name used in mappings.
impl fmt::Display for ColumnMeaning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let role = |role| {
            let names = ROLES.iter().find(|(key, _)| *key == role);
            names.map_or("party", |(_, name)| name)
        };
        match self.column {
            Column::Party(key) => f.write_str(role(key))?,
            Column::Address(Some(key)) => write!(f, "{} address", role(key))?,
            Column::Country(Some(key)) => write!(f, "{} country", role(key))?,
            column => f.write_str(NAMES.iter().find(|(key, ..)| *key == column).map_or("", |name| name.2))?,
        }
        let unit = UNITS.iter().find(|(_, grams)| Some(*grams) == self.grams_per_unit);
        unit.map_or(Ok(()), |(name, _)| write!(f, " ({name})"))
    }
}

/// Returns the spreadsheet letters (A, B, ..., AA) for a zero-based column index.
pub(super) fn column_letters(column: usize) -> String {
    let prefix = (column / 26).checked_sub(1).map(column_letters).unwrap_or_default();
    format!("{prefix}{}", char::from(b'A' + (column % 26) as u8))
}
