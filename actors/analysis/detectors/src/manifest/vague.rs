//! Detects goods descriptions that are too vague to identify the goods.
//!
//! The check produces a finding and a risk indicator. Only the built-in terms also count as evidence, so a port's
//! custom terms never change a recommendation.

use std::collections::BTreeSet;

use portcullis_domain::detail;
use portcullis_domain::detail::Value;
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::goods_text::{GoodsText, singular};
use portcullis_domain::manifest::{GoodsItem, Manifest};

/// Words that apply to any goods or to a whole industry.
const GENERIC: &str = "accessory accessories adapter adaptor agricultural aid apparatus apparel appliance art article artwork \
    assorted assortment attached auto automotive baby baggage bathroom bazaar beauty belonging birthday business cargo catering \
    chemical christmas cleaning clothes clothing collection commercial commodity component consignment consol consolidated \
    consolidation construction consumable consumer content cosmetic courier craft dangerous decor decoration decorative default \
    delivery dental description device diverse diy documentation domestic donation edible effect electric electrical electronic \
    equipment eqpt everything fak fashion fitting fixing fluid food foodstuff freight gadget garment gear general generic gift \
    good granule grocery groupage handicraft hardware hazardous hazmat health healthcare home homeware household houseware \
    industrial ingredient instrument item kit kitchen line liquid luggage machine machinery mail material mechanical medical \
    medication medicine merchandise misc miscellaneous mix mixed novelty object office order ornament other part perishable \
    personal pharma pharmaceutical powder present private produce product promotional provision raw repair replacement retail \
    return returned sample sanitary scrap shipment solid souvenir spare sport sporting stock stuff substance sundry supply \
    technical test textile thing tool unknown unspecified various vehicle ware waste xmas \
    diverses ersatzteile geschenk muster sammelgut teile waren divers marchandise cadeau mercancia repuesto varios \
    carga detachee diversa diverso echantillon effet efecto geral mercaderia mercadoria muestra amostra peca personales \
    personnel pieza rechange generale varia";

/// Phrases that are vague even though they may contain a specific word.
const PHRASES: &str = "all kinds, car parts, car accessories, truck parts, motor parts, engine parts, fresh fruit, fruit products, \
    animal products, live animals, live plants, printed matter, printed material, white goods, dry goods, dry cargo, \
    bill of lading, packing list, load and count, load stow and count, not restricted, pet products, hair products";

/// Words that qualify goods without naming any.
const FILLER: &str = "according ambient an analysis and are as at brand by code contain containing declared details etc for free \
    fresh from frozen hs hscode in including invoice is list manifest manufactured may na new no non none nos not of on only or \
    per resale said sale see shipper stc tba tbc tbd the to type use used value with without \
    adult boy children childrens girl kid lady ladies men mens unisex women womens \
    big extra large long medium mini plus premium regular size small standard xl xs xxl \
    beige black blue brown burgundy color colour dark gray green grey khaki light navy pink purple red white yellow \
    cbm cl cm ft gr gram gross kg kgs kilo lb lbs liter litre ltr ml mm mt net one oz qty quantity three ton tonne total two \
    weight year";

/// Packaging terms. They identify goods only when preceded by a material, as in `steel drums`.
const PACKAGING: &str = "bag bale barrel bottle box bundle carton case colli container crate ctn drum each fcl ibc lcl lot pack \
    package packaging packed packet pair pallet parcel pc pcs piece pkg plt pouch roll sack set skid stillage tub unit";

const MATERIALS: &str = "iron leather metal plastic polyester rubber steel synthetic wood wooden";

/// These words say what packaging is made for, as in `steel food containers`.
const PURPOSES: [&str; 6] = ["cosmetic", "food", "gift", "kitchen", "tool", "waste"];

/// Maximum number of goods items listed in a finding.
const MAX_LISTED_ITEMS: usize = 10;

/// Finds goods descriptions in which nothing is left after vague terms, filler, quantities and packaging are removed.
#[derive(Debug, Clone)]
pub struct VagueGoods {
    terms: BTreeSet<Vec<String>>,
    max_term_words: usize,
    generic: BTreeSet<String>,
    packaging: BTreeSet<String>,
    materials: BTreeSet<String>,
}

/// The result of checking a manifest's descriptions.
#[derive(Default)]
pub(super) struct Vagueness {
    /// The indices of the vague items.
    pub(super) vague: Vec<usize>,
    pub(super) has_precise_item: bool,
}

impl VagueGoods {
    /// Combines the built-in terms with a port's own. Matching ignores case, punctuation, numbers and English plurals.
    pub fn new(extra_terms: &[String]) -> Self {
        let single_words = [GENERIC, FILLER, PACKAGING, MATERIALS].map(str::split_whitespace);
        let single_words = single_words.into_iter().flatten().map(|word| vec![singular(word)]);
        let phrases = PHRASES.split(',').chain(extra_terms.iter().map(String::as_str));
        let terms: BTreeSet<_> = single_words.chain(phrases.map(normalised_words)).collect();
        let word_set = |list: &str| list.split_whitespace().map(singular).collect();
        Self {
            max_term_words: terms.iter().map(Vec::len).max().unwrap_or(0),
            terms,
            generic: word_set(GENERIC),
            packaging: word_set(PACKAGING),
            materials: word_set(MATERIALS),
        }
    }

    /// Returns at most one `GOODS_VAGUE` finding, which lists the vague items by position and never quotes a
    /// description.
    pub fn findings(&self, manifest: &Manifest) -> Vec<Finding> {
        let vague = Vec::from_iter(self.classify(manifest).vague.iter().map(|index| index + 1));
        let item_list = match vague.as_slice() {
            [] => return Vec::new(),
            [one] => detail!("goods-vague-item", item = one),
            few if few.len() <= MAX_LISTED_ITEMS => detail!("goods-vague-items", items = Value::list(", ", few)),
            many => detail!(
                "goods-vague-many-items",
                items = Value::list(", ", &many[..MAX_LISTED_ITEMS]),
                more = many.len() - MAX_LISTED_ITEMS
            ),
        };
        let detail = detail!("goods-vague", items = item_list);
        vec![Finding::typed(FindingCode::GoodsVague, "goods.description", detail)]
    }

    pub(super) fn classify(&self, manifest: &Manifest) -> Vagueness {
        let goods = manifest.goods.iter().filter(|_| !manifest.empty);
        let items = Vec::from_iter(goods.map(|item| (item, normalised_words(&item.description))));
        let bill_of = |index: usize| manifest.routing.details.goods_bills.get(index);
        let described_bills = BTreeSet::from_iter(
            (0..items.len())
                .filter(|index| !items[*index].1.is_empty())
                .map(bill_of),
        );
        let mut result = Vagueness::default();
        for (index, (item, words)) in items.iter().enumerate() {
            // Carriers continue a bill's description on further lines, some of which hold only stock phrases.
            if words.is_empty() && !item.description.trim().is_empty() && described_bills.contains(&bill_of(index)) {
                continue;
            }
            // Some sources send only codes.
            let is_code_only = words.is_empty() && (has_code_field(item) || item.dangerous_goods.is_some());
            match is_code_only || self.identifies_goods(words) {
                true => result.has_precise_item = true,
                false => result.vague.push(index),
            }
        }
        result
    }

    fn identifies_goods(&self, words: &[String]) -> bool {
        // `steel drums` identifies goods, but `steel parts in drums` and `general cargo on wooden pallets` do not.
        let before_packaging = match words {
            [rest @ .., purpose, last] if PURPOSES.contains(&purpose.as_str()) && self.packaging.contains(last) => rest,
            [rest @ .., last] if self.packaging.contains(last) => rest,
            _ => &[],
        };
        let is_packaging = before_packaging
            .last()
            .is_some_and(|word| self.materials.contains(word));
        (is_packaging && !before_packaging.iter().any(|word| self.generic.contains(word)))
            || self.specific_words(words).next().is_some()
    }

    /// Returns the words that are part of no listed term. Terms may span several words and may overlap.
    pub(super) fn specific_words<'a>(&'a self, words: &'a [String]) -> impl Iterator<Item = &'a String> {
        let mut covered_until = 0;
        words.iter().enumerate().filter_map(move |(start, word)| {
            let mut ends = (start + 1..=words.len().min(start + self.max_term_words)).rev();
            let end = ends.find(|end| self.terms.contains(&words[start..*end]));
            covered_until = covered_until.max(end.unwrap_or(0));
            (start >= covered_until).then_some(word)
        })
    }
}

/// Returns whether an item has a code that was not copied from its description. The sender can write anything there,
/// so such a code must lower no risk.
pub(super) fn has_code_field(item: &GoodsItem) -> bool {
    let code = item.commodity_code.as_str();
    if code.is_empty() || !item.description.contains(char::is_numeric) {
        return !code.is_empty();
    }
    let text = GoodsText::read(&item.description);
    text.commodity_codes().iter().all(|written| written != code)
}

/// Returns the words of a description that name its goods, in the singular.
pub(super) fn normalised_words(description: &str) -> Vec<String> {
    GoodsText::read(description).words().map(singular).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_data;

    impl VagueGoods {
        fn is_vague(&self, description: &str) -> bool {
            !self.identifies_goods(&normalised_words(description))
        }
    }

    #[test]
    fn a_description_is_vague_unless_something_specific_remains() {
        let checker = VagueGoods::new(&[]);
        for vague in [
            "General Cargo",
            "S.T.C. 12 PALLETS OF SPARE PARTS, 1,200 KGS",
            "said to contain: freight all kinds",
            "used household goods & personal effects",
            "CHEMICALS, N.O.S.",
            "car parts in 40 boxes",
            "machinery on wooden pallets",
            "as per attached invoice 4711",
            "---",
            "FAK",
            "PIÈCES DÉTACHÉES",
        ] {
            for phrase in [
                "",
                " FREIGHT PREPAID",
                " SHIPPER'S LOAD AND COUNT",
                " PO NO. AB4711",
                " NO WOOD PACKING MATERIAL",
            ] {
                assert!(checker.is_vague(&format!("{vague}{phrase}")), "{vague}{phrase}");
            }
        }
        for precise in [
            "said to contain 300 bags of green coffee",
            "spare parts: brake pads",
            "washing machines",
            "used cars",
            "200 steel drums",
            "oranges",
            "茶",
            "Шины",
        ] {
            assert!(!checker.is_vague(precise), "{precise}");
        }
    }

    #[test]
    fn supports_custom_terms() {
        let checker = VagueGoods::new(&["Stückgut".to_owned(), "project load".to_owned()]);
        assert!(checker.is_vague("3 pallets STÜCKGUT") && checker.is_vague("Project-Loads, various"));
        assert!(
            !checker.is_vague("load cells")
                && !checker.is_vague("project")
                && !VagueGoods::new(&[]).is_vague("Stückgut")
        );
    }

    #[test]
    fn finding_lists_vague_items_and_accepts_code_only_items() {
        let item = |(description, code): (&str, &str)| GoodsItem {
            description: description.into(),
            commodity_code: code.into(),
            ..GoodsItem::default()
        };
        let mut manifest = Manifest {
            goods: [("tea", ""), ("gifts", "950300"), ("", "090111"), (" ", "")]
                .map(item)
                .into(),
            ..Manifest::default()
        };
        let checker = VagueGoods::new(&[]);
        let [finding] = checker.findings(&manifest).try_into().unwrap();
        assert!(finding.code == FindingCode::GoodsVague && finding.detail.contains("items 2, 4 does"));
        manifest.goods = vec![item(("parts", "")); 999];
        assert!(checker.findings(&manifest)[0].detail.contains("10 and 989 more"));
        manifest.empty = true;
        assert_eq!(checker.findings(&manifest), []);
    }

    /// The term list was built from descriptions with an even CRC-32, so those with an odd one form the test set.
    fn is_held_out(description: &str) -> bool {
        let shift = |crc: u32, _| (crc >> 1) ^ ((crc & 1) * 0xedb8_8320);
        let bytes = description.trim().to_lowercase().into_bytes();
        let crc = !(bytes.into_iter()).fold(!0, |crc, byte| (0..8).fold(crc ^ u32::from(byte), shift));
        crc % 2 == 1
    }

    #[test]
    fn flag_rates_on_held_out_hmrc_descriptions() {
        let checker = VagueGoods::new(&[]);
        let flag_rate = |file: &str, has_codes: bool| {
            let text = String::from_utf8(test_data::load(&format!("goods-hmrc/{file}"))?).unwrap();
            let lines = text.trim_start_matches('\u{feff}').lines().skip(has_codes.into());
            let cells = lines.map(|line| {
                line.rsplit_once(',')
                    .filter(|_| has_codes)
                    .map_or(line, |(cell, _)| cell)
            });
            let unquoted = cells.map(
                |cell| match cell.strip_prefix('"').and_then(|cell| cell.strip_suffix('"')) {
                    Some(inner) => inner.replace("\"\"", "\""),
                    None => cell.to_owned(),
                },
            );
            let held_out = Vec::from_iter(unquoted.filter(|description| is_held_out(description)));
            let count = held_out
                .iter()
                .filter(|description| checker.is_vague(description))
                .count();
            println!("{file}: {count} of {} flagged", held_out.len());
            Some(count as f64 / held_out.len() as f64)
        };
        if let Some((vague, precise)) = flag_rate("vague_terms.csv", false).zip(flag_rate("extra_references.csv", true))
        {
            assert!(vague > 0.1 && precise < 0.02, "{vague} {precise}");
        }
    }
}
