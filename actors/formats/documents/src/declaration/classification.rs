//! Extracts the commodity code of a goods item. National profiles give it in full or in parts, each with its own type
//! codes.

use portcullis_domain::detail;
use portcullis_domain::finding::FindingCode;

use super::excerpt;
use super::reader::Reader;
use crate::goods_codes::{CODES_MAX, commodity_codes};
use crate::multi_value::digit_count;
use crate::xml::Element;

/// Types of codes that begin with the six digits of the Harmonized System.
const FULL_CODE_TYPES: [&str; 6] = ["TSP", "HS", "CN", "TRC", "TARIC", "HTS"];
/// Types of two-digit suffix, each with the length of the code that it extends. The EU's Combined Nomenclature (CN)
/// extends 6 digits to 8, and its tariff (TARIC) extends 8 digits to 10.
const SUFFIX_TYPES: [(usize, &str); 3] = [(6, "CN"), (8, "TRC"), (8, "TARIC")];
/// Additional codes select a duty or tax and do not identify the goods.
const ADDITIONAL_CODE_TYPES: [&str; 2] = ["TRA", "GN"];
/// The type code for a CUS number, which identifies a chemical. Such a number has eight digits, so it could be mistaken
/// for a commodity code.
const CUS_NUMBER_TYPE: &str = "CV";
/// The longest national code, in digits.
const DIGITS_MAX: usize = 12;

/// A parsed `Classification` element.
struct Classification<'e> {
    /// The upper-cased type code, or empty if absent.
    kind: String,
    element: &'e Element<'e>,
    /// The code without the points and spaces that group its digits.
    code: String,
}

impl Classification<'_> {
    fn is_numeric(&self) -> bool {
        self.code.bytes().all(|byte| byte.is_ascii_digit())
    }

    fn is_commodity_code(&self) -> bool {
        self.is_numeric() && matches!(self.code.len(), 6 | 8..=DIGITS_MAX)
    }

    fn has_known_type(&self) -> bool {
        FULL_CODE_TYPES.contains(&self.kind.as_str())
    }
}

impl Reader {
    /// Returns the digits of the commodity code, or an empty string if there is no usable code.
    pub(super) fn commodity_code(
        &mut self,
        commodity: Option<&Element<'_>>,
        field_path: &impl Fn(&str) -> String,
    ) -> String {
        let mut classifications = Vec::new();
        for class in commodity
            .into_iter()
            .flat_map(|parent| parent.children("Classification"))
        {
            let Some(element) = class.child("ID").filter(|id| !id.trimmed_text().is_empty()) else {
                continue;
            };
            let kind = class
                .text_at(&["IdentificationTypeCode"])
                .unwrap_or_default()
                .to_ascii_uppercase();
            if ADDITIONAL_CODE_TYPES.contains(&kind.as_str()) {
                self.mark_used(element);
                continue;
            }
            let (codes, _) = commodity_codes(element.trimmed_text());
            let first_of_several = codes.first().filter(|_| codes.len() > 1);
            let code = first_of_several
                .map_or(element.trimmed_text(), String::as_str)
                .replace(|c: char| c == '.' || c.is_whitespace(), "");
            classifications.push(Classification { kind, element, code });
        }
        let main = (classifications
            .iter()
            .find(|class| class.has_known_type() && class.is_commodity_code()))
        .or_else(|| {
            classifications
                .iter()
                .find(|class| class.has_known_type() && class.code.len() > 2)
        })
        .or_else(|| classifications.iter().find(|class| class.is_commodity_code()));
        let Some(main) = main else {
            self.add_finding(
                FindingCode::CommodityCodeOdd,
                &field_path("Classification"),
                detail!("declaration-commodity-code-missing"),
            );
            return String::new();
        };
        self.mark_used(main.element);
        self.report_irregular_code(main, &field_path("Classification/ID"));
        match main.is_numeric() && main.code.len() <= DIGITS_MAX {
            true => self.extend_code(main.code.clone(), &classifications),
            false => String::new(),
        }
    }

    /// Returns every full commodity code in a goods item.
    pub(super) fn all_commodity_codes(&mut self, item: &Element<'_>) -> Vec<String> {
        let mut item_codes = Vec::new();
        for class in item
            .self_and_descendants()
            .filter(|element| element.name == "Classification")
        {
            let kind = class
                .text_at(&["IdentificationTypeCode"])
                .unwrap_or("HS")
                .to_ascii_uppercase();
            // If the type is unknown, recognise codes by their format.
            let is_code = |text: &str| match kind.as_str() {
                kind if FULL_CODE_TYPES.contains(&kind) => text.len() > 2,
                kind if ADDITIONAL_CODE_TYPES.contains(&kind) || kind == CUS_NUMBER_TYPE => false,
                _ => {
                    let (codes, is_fully_parsed) = commodity_codes(text);
                    is_fully_parsed
                        && !codes.is_empty()
                        && codes.iter().all(|code| matches!(digit_count(code), 6 | 8 | 10))
                }
            };
            for id in class.children("ID").filter(|id| is_code(id.trimmed_text())) {
                let (raw_codes, mut is_fully_parsed) = commodity_codes(id.trimmed_text());
                for code in raw_codes.iter().map(|code| code.replace(['.', ','], "")) {
                    is_fully_parsed &= code.len() <= DIGITS_MAX;
                    item_codes.extend((code.len() <= DIGITS_MAX).then_some(code));
                }
                self.mark_used(id);
                self.unparsed_code_offsets
                    .extend((!is_fully_parsed || item_codes.len() > CODES_MAX).then_some(id.offset));
            }
        }
        item_codes
    }

    fn report_irregular_code(&mut self, main: &Classification<'_>, field: &str) {
        let raw = excerpt(main.element.trimmed_text());
        if !main.is_commodity_code() {
            let detail = detail!(
                "declaration-commodity-code-length",
                input = format!("{raw:?}"),
                max_digits = DIGITS_MAX
            );
            self.add_finding(FindingCode::CommodityCodeOdd, field, detail);
        } else if !main.has_known_type() {
            let detail = detail!(
                "declaration-commodity-code-type-unknown",
                input = format!("{raw:?}"),
                code_type = format!("{:?}", excerpt(&main.kind))
            );
            self.add_finding(FindingCode::CommodityCodeOdd, field, detail);
        } else if raw != main.code {
            self.add_finding(
                FindingCode::ValueSpelling,
                field,
                detail!(
                    "declaration-code-normalised",
                    input = format!("{raw:?}"),
                    code = main.code
                ),
            );
        }
    }

    /// Extends `code` with digits from other classifications, which hold either a longer code or just a suffix.
    fn extend_code(&mut self, mut code: String, classifications: &[Classification<'_>]) -> String {
        for class in classifications
            .iter()
            .filter(|class| class.has_known_type() && class.is_commodity_code())
        {
            if class.code.starts_with(&code) {
                code.clone_from(&class.code);
            }
            if code.starts_with(&class.code) {
                self.mark_used(class.element);
            }
        }
        for (length, kind) in SUFFIX_TYPES {
            let is_suffix =
                |class: &&Classification<'_>| class.kind == kind && class.code.len() == 2 && class.is_numeric();
            if let Some(class) = classifications.iter().find(is_suffix).filter(|_| code.len() == length) {
                code.push_str(&class.code);
                self.mark_used(class.element);
            }
        }
        code
    }
}
