//! Extracts the commodity code of a goods item. National profiles give it in full or in parts, each with its own type
//! codes.

use portcullis_domain::finding::FindingCode;

use super::reader::Reader;
use super::shortened;
use crate::goods_codes::{CODES_MAX, commodity_codes};
use crate::several::digits;
use crate::xml::Element;

/// Types of codes that begin with the six digits of the Harmonized System.
const WHOLE: [&str; 6] = ["TSP", "HS", "CN", "TRC", "TARIC", "HTS"];
/// Two-digit suffixes, as (length of the code to extend, suffix type): the Combined Nomenclature, then TARIC.
const CONTINUATIONS: [(usize, &str); 3] = [(6, "CN"), (8, "TRC"), (8, "TARIC")];
/// Additional codes select a duty or tax and do not identify the goods.
const ADDITIONAL: [&str; 2] = ["TRA", "GN"];
/// The type of a chemical's CUS number, which has eight digits like a commodity code.
const CHEMICAL: &str = "CV";
/// The longest national code, in digits.
const DIGITS_MAX: usize = 12;

/// A parsed `Classification` element.
struct Class<'e> {
    /// The upper-cased type code, or empty if absent.
    kind: String,
    element: &'e Element<'e>,
    /// The code without the points and spaces that group its digits.
    code: String,
}

impl Class<'_> {
    fn is_numeric(&self) -> bool {
        self.code.bytes().all(|byte| byte.is_ascii_digit())
    }

    fn is_commodity_code(&self) -> bool {
        self.is_numeric() && matches!(self.code.len(), 6 | 8..=DIGITS_MAX)
    }

    fn is_known(&self) -> bool {
        WHOLE.contains(&self.kind.as_str())
    }
}

impl Reader {
    /// Returns the digits of the commodity code, or an empty string if there is no usable code.
    pub(super) fn commodity_code(&mut self, commodity: Option<&Element<'_>>, here: &impl Fn(&str) -> String) -> String {
        let mut classes = Vec::new();
        for class in commodity
            .into_iter()
            .flat_map(|parent| parent.children("Classification"))
        {
            let Some(element) = class.child("ID").filter(|id| !id.trimmed().is_empty()) else {
                continue;
            };
            let kind = class
                .text_at(&["IdentificationTypeCode"])
                .unwrap_or_default()
                .to_ascii_uppercase();
            if ADDITIONAL.contains(&kind.as_str()) {
                self.mark_used(element);
                continue;
            }
            let (codes, _) = commodity_codes(element.trimmed());
            let first = codes.first().filter(|_| codes.len() > 1);
            let code = first
                .map_or(element.trimmed(), String::as_str)
                .replace(|c: char| c == '.' || c.is_whitespace(), "");
            classes.push(Class { kind, element, code });
        }
        let main = (classes
            .iter()
            .find(|class| class.is_known() && class.is_commodity_code()))
        .or_else(|| classes.iter().find(|class| class.is_known() && class.code.len() > 2))
        .or_else(|| classes.iter().find(|class| class.is_commodity_code()));
        let Some(main) = main else {
            self.note(
                FindingCode::CommodityCodeOdd,
                &here("Classification"),
                "the commodity code is missing",
            );
            return String::new();
        };
        self.mark_used(main.element);
        self.note_oddities(main, &here("Classification/ID"));
        match main.is_numeric() && main.code.len() <= DIGITS_MAX {
            true => self.completed(main.code.clone(), &classes),
            false => String::new(),
        }
    }

    /// Returns every full commodity code in a goods item.
    pub(super) fn all_codes(&mut self, item: &Element<'_>) -> Vec<String> {
        let mut all = Vec::new();
        for class in item.all().filter(|element| element.name == "Classification") {
            let kind = class
                .text_at(&["IdentificationTypeCode"])
                .unwrap_or("HS")
                .to_ascii_uppercase();
            // If the type is unknown, recognise codes by their format.
            let is_code = |text: &str| match kind.as_str() {
                kind if WHOLE.contains(&kind) => text.len() > 2,
                kind if ADDITIONAL.contains(&kind) || kind == CHEMICAL => false,
                _ => {
                    let (codes, is_clear) = commodity_codes(text);
                    is_clear && !codes.is_empty() && codes.iter().all(|code| matches!(digits(code), 6 | 8 | 10))
                }
            };
            for id in class.children("ID").filter(|id| is_code(id.trimmed())) {
                let (written, mut is_clear) = commodity_codes(id.trimmed());
                for code in written.iter().map(|code| code.replace(['.', ','], "")) {
                    is_clear &= code.len() <= DIGITS_MAX;
                    all.extend((code.len() <= DIGITS_MAX).then_some(code));
                }
                self.mark_used(id);
                self.unreadable
                    .extend((!is_clear || all.len() > CODES_MAX).then_some(id.offset));
            }
        }
        all
    }

    fn note_oddities(&mut self, main: &Class<'_>, field: &str) {
        let written = shortened(main.element.trimmed());
        if !main.is_commodity_code() {
            let detail = format!("{written:?} is not 6 or 8 to {DIGITS_MAX} digits");
            self.note(FindingCode::CommodityCodeOdd, field, detail);
        } else if !main.is_known() {
            let detail = format!(
                "{written:?} of unknown type {:?} was used as the commodity code",
                shortened(&main.kind)
            );
            self.note(FindingCode::CommodityCodeOdd, field, detail);
        } else if written != main.code {
            self.note(
                FindingCode::ValueSpelling,
                field,
                format!("{written:?} was read as {}", main.code),
            );
        }
    }

    /// Extends `code` with digits from other classifications, which hold either a longer code or just a suffix.
    fn completed(&mut self, mut code: String, classes: &[Class<'_>]) -> String {
        for class in classes
            .iter()
            .filter(|class| class.is_known() && class.is_commodity_code())
        {
            if class.code.starts_with(&code) {
                code.clone_from(&class.code);
            }
            if code.starts_with(&class.code) {
                self.mark_used(class.element);
            }
        }
        for (length, kind) in CONTINUATIONS {
            let continues = |class: &&Class<'_>| class.kind == kind && class.code.len() == 2 && class.is_numeric();
            if let Some(class) = classes.iter().find(continues).filter(|_| code.len() == length) {
                code.push_str(&class.code);
                self.mark_used(class.element);
            }
        }
        code
    }
}
