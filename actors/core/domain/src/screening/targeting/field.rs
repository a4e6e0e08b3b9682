//! The fields and findings that a rule can read. Rules cannot read the parties, the results of a scan, or the findings
//! that mark a container as a simulated exercise.

use super::expr::Type;
use crate::base::codec::canonical;
use crate::base::finding::FindingCode;

/// Declares the fields with their tag, name, type and description, in one table.
macro_rules! fields {
    ($($tag:literal $variant:ident $name:literal $type:ident $doc:literal),* $(,)?) => {
        /// A single value that is declared about a container or a goods item.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Field {
            $(#[doc = $doc] $variant,)*
        }

        canonical!(enum Field { $($tag => $variant),* });

        impl Field {
            /// Every field, in order of its tag.
            pub const ALL: &'static [Self] = &[$(Self::$variant),*];

            /// Returns the stable name. Goods item fields start with `item.`, which a rule replaces with its loop
            /// variable.
            pub fn name(self) -> &'static str {
                match self { $(Self::$variant => $name,)* }
            }

            /// The type of its value.
            pub fn value_type(self) -> Type {
                match self { $(Self::$variant => Type::$type,)* }
            }

            /// Returns a one-sentence description.
            pub fn description(self) -> &'static str {
                match self { $(Self::$variant => $doc,)* }
            }
        }
    };
}

fields! {
    1 Number "container.number" String "Container number in capitals, without separators.",
    2 Owner "container.owner" String "The four letters of an ISO 6346 number, such as MSKU.",
    3 Terminal "container.terminal" String "Terminal named in the announcement.",
    4 SizeType "container.size_type" String "ISO 6346 size and type code in capitals, such as 45G1.",
    5 Empty "container.empty" Bool "Whether the container is declared empty.",
    6 DispatchCountry "container.dispatch_country" String "Country of dispatch, two capital letters.",
    7 GrossKg "container.gross_kg" Int "Gross mass of the cargo in kg: the declared total, or else the sum of all items.",
    8 TareKg "container.tare_kg" Int "Declared mass of the empty container in kg.",
    9 Direction "container.direction" String "import, export, transhipment or remaining_on_board.",
    10 Vessel "container.vessel" String "Name of the vessel that brings it, or else of the one that takes it away, in capitals.",
    11 VesselId "container.vessel_id" String "IMO number of that vessel, or else its call sign.",
    12 Voyage "container.voyage" String "Number of that voyage: its letters and digits, in capitals.",
    13 LoadingPort "container.loading_port" String "UN/LOCODE of the port of loading, such as ECGYE.",
    14 DischargePort "container.discharge_port" String "UN/LOCODE of the port of discharge.",
    32 HsCode "item.hs_code" String "Commodity code, digits only.",
    33 Description "item.description" String "Goods description as declared.",
    34 Origin "item.origin" String "Country of origin, two capital letters.",
    35 ItemGrossKg "item.gross_kg" Int "Gross mass in kg.",
    36 ItemNetKg "item.net_kg" Int "Net mass in kg.",
    37 Packages "item.packages" Int "Number of packages.",
    38 Value "item.value" Int "Invoice amount in whole units of its currency, not converted.",
    39 Currency "item.currency" String "ISO 4217 currency code of the invoice amount, in capitals.",
    40 UnNumber "item.un_number" Int "UN number of dangerous goods.",
    41 Words "item.words" String "The words of the description that name goods, in lower case and without accents, stock phrases or negated words.",
}

impl Field {
    /// Returns whether the field belongs to a goods item, and so is valid only in a loop over the goods.
    pub fn is_item_field(self) -> bool {
        self.name().starts_with("item.")
    }

    /// Returns whether this is a routing field. These require cluster version 4.
    pub(super) fn is_routing_field(self) -> bool {
        (Self::Direction..=Self::DischargePort).contains(&self)
    }

    /// Returns whether a declaration may omit the field.
    pub fn is_optional(self) -> bool {
        !matches!(self, Self::Number | Self::Terminal | Self::Empty)
    }
}

/// The findings that a rule can test: those about the container number, the announcement and its documents.
///
/// Exercise markers are excluded so that a rule cannot reveal an exercise. Findings that depend on the scan or on the
/// departure are excluded so that testing a rule on past containers cannot use facts that were unknown at selection
/// time. Stored conditions must stay valid: never remove a code.
pub const VISIBLE_FINDINGS: &[FindingCode] = &[
    FindingCode::EquipmentIdShape,
    FindingCode::EquipmentCategory,
    FindingCode::CheckDigitWrong,
    FindingCode::CheckDigitMissing,
    FindingCode::AnnouncedByAnother,
    FindingCode::ManifestDiffers,
    FindingCode::GoodsDiffer,
    FindingCode::TerminalUnknown,
    FindingCode::XmlDeclarationMissing,
    FindingCode::ByteOrderMark,
    FindingCode::LeadingWhitespace,
    FindingCode::PrefixUndeclared,
    FindingCode::NamespaceUnexpected,
    FindingCode::ValueUnreadable,
    FindingCode::ElementMissing,
    FindingCode::ElementMisplaced,
    FindingCode::ValueSpelling,
    FindingCode::ElementUnused,
    FindingCode::CountDiffers,
    FindingCode::MassMissing,
    FindingCode::MassZero,
    FindingCode::MassInconsistent,
    FindingCode::CommodityCodeOdd,
    FindingCode::CountryUnknown,
    FindingCode::NotContainerised,
    FindingCode::EquipmentMissing,
    FindingCode::SharedManifest,
    FindingCode::DocumentUnverified,
    FindingCode::PlanDiffers,
    FindingCode::TextUnread,
    FindingCode::GoodsVague,
    FindingCode::DepartureUnreported,
    FindingCode::SealChanged,
    FindingCode::MassChanged,
    FindingCode::GoodsCorrected,
    FindingCode::RouteChanged,
    FindingCode::DocumentRefused,
];
