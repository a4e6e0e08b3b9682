//! The risk model's input record: one goods item of a customs declaration.

use std::borrow::Cow;

/// The declared attributes of one goods item. Identifiers and codes are strings, so leading zeros are significant. An
/// empty string means not declared.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DeclaredItem {
    /// Customs office that receives the declaration.
    pub office: String,
    /// How the declaration is processed.
    pub process_type: String,
    /// Kind of import.
    pub import_type: String,
    /// Intended use of the goods.
    pub import_use: String,
    /// How duties are paid.
    pub payment_type: String,
    /// Mode of transport.
    pub transport_mode: String,
    /// Identifier of the declarant.
    pub declarant: String,
    /// Identifier of the importer.
    pub importer: String,
    /// Identifier of the seller.
    pub seller: String,
    /// Express courier, if any.
    pub courier: String,
    /// Commodity code: six digits of the Harmonized System.
    pub hs6: String,
    /// Country of dispatch.
    pub departure: String,
    /// Country of origin.
    pub origin: String,
    /// Legal basis of the duty rate.
    pub tax_type: String,
    /// How the origin is marked on the goods or documents.
    pub origin_mark: String,
    /// Duty rate in thousandths of a percent.
    pub tax_rate: u32,
    /// Net mass in grams; 0 if not declared.
    pub net_mass_g: u64,
    /// Price of the item in thousandths of the currency unit; 0 if not declared.
    pub price: u64,
}

macro_rules! fields {
    ($($(#[$doc:meta])* $tag:literal $name:ident $label:literal),* $(,)?) => {
        /// A categorical field of a declared item.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Field {
            $($(#[$doc])* $name,)*
        }

        impl Field {
            /// All fields, in tag order.
            pub const ALL: &[Self] = &[$(Self::$name),*];

            pub(super) fn tag(self) -> u8 {
                match self { $(Self::$name => $tag,)* }
            }

            pub(super) fn from_tag(tag: u8) -> Option<Self> {
                match tag { $($tag => Some(Self::$name),)* _ => None }
            }

            /// Returns the field's name in explanations.
            pub fn words(self) -> &'static str {
                match self { $(Self::$name => $label,)* }
            }
        }
    };
}

fields! {
    /// Customs office.
    1 Office "office",
    /// How the declaration is processed.
    2 ProcessType "process type",
    /// Kind of import.
    3 ImportType "import type",
    /// Intended use of the goods.
    4 ImportUse "import use",
    /// How duties are paid.
    5 PaymentType "payment type",
    /// Mode of transport.
    6 TransportMode "transport mode",
    /// Identifier of the declarant.
    7 Declarant "declarant",
    /// Identifier of the importer.
    8 Importer "importer",
    /// Identifier of the seller.
    9 Seller "seller",
    /// Express courier.
    10 Courier "courier",
    /// Commodity code, six digits.
    11 Hs6 "HS code",
    /// First four digits of the commodity code.
    12 Heading "HS heading",
    /// First two digits of the commodity code.
    13 Chapter "HS chapter",
    /// Country of dispatch.
    14 Departure "departure",
    /// Country of origin.
    15 Origin "origin",
    /// Legal basis of the duty rate.
    16 TaxType "tax type",
    /// How the origin is marked.
    17 OriginMark "origin mark",
}

/// Separates the values of a composite key. No code list uses this character.
const KEY_SEPARATOR: char = '\u{1f}';

impl DeclaredItem {
    /// Returns a copy with only the manifest fields that the decision log stores in plain text: commodity code,
    /// countries, mass and price. Models that score manifests in a cluster are trained on these fields.
    #[must_use]
    pub fn manifest_fields_only(&self) -> Self {
        Self {
            hs6: self.hs6.clone(),
            departure: self.departure.clone(),
            origin: self.origin.clone(),
            net_mass_g: self.net_mass_g,
            price: self.price,
            ..Self::default()
        }
    }

    /// Returns the value of a field.
    pub fn field_value(&self, field: Field) -> &str {
        match field {
            Field::Office => &self.office,
            Field::ProcessType => &self.process_type,
            Field::ImportType => &self.import_type,
            Field::ImportUse => &self.import_use,
            Field::PaymentType => &self.payment_type,
            Field::TransportMode => &self.transport_mode,
            Field::Declarant => &self.declarant,
            Field::Importer => &self.importer,
            Field::Seller => &self.seller,
            Field::Courier => &self.courier,
            Field::Hs6 => &self.hs6,
            Field::Heading => self.hs6.get(..4).unwrap_or(&self.hs6),
            Field::Chapter => self.hs6.get(..2).unwrap_or(&self.hs6),
            Field::Departure => &self.departure,
            Field::Origin => &self.origin,
            Field::TaxType => &self.tax_type,
            Field::OriginMark => &self.origin_mark,
        }
    }

    /// Returns the table key formed by joining the values of `fields`.
    pub fn key(&self, fields: &[Field]) -> Cow<'_, str> {
        match fields {
            [] => Cow::Borrowed(""),
            [field] => Cow::Borrowed(self.field_value(*field)),
            [first, rest @ ..] => {
                let mut key = self.field_value(*first).to_owned();
                for field in rest {
                    key.push(KEY_SEPARATOR);
                    key.push_str(self.field_value(*field));
                }
                Cow::Owned(key)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn short_or_non_ascii_code_still_yields_heading_and_chapter() {
        for (hs6, heading, chapter) in [
            ("010129", "0101", "01"),
            ("9", "9", "9"),
            ("", "", ""),
            ("äöü", "äö", "ä"),
        ] {
            let item = DeclaredItem {
                hs6: hs6.to_owned(),
                ..Default::default()
            };
            assert_eq!(
                (item.field_value(Field::Heading), item.field_value(Field::Chapter)),
                (heading, chapter)
            );
        }
        let multibyte_code = DeclaredItem {
            hs6: "1€2".to_owned(),
            ..Default::default()
        };
        assert_eq!(
            multibyte_code.field_value(Field::Chapter),
            "1€2",
            "the cut would fall inside a character"
        );
    }

    #[test]
    fn field_tags_round_trip() {
        for field in Field::ALL {
            assert_eq!(Field::from_tag(field.tag()), Some(*field));
        }
        assert_eq!(Field::from_tag(0), None);
    }
}
