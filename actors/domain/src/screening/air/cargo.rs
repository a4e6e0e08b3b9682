//! Checks whether the declared goods explain the carbon dioxide in a container.

use crate::freight::manifest::{GoodsItem, Manifest};
use crate::sensing::evidence::Score;
use crate::sensing::gas::{GasReading, PPM};

/// Carbon dioxide in outdoor air.
const AMBIENT_CO2: i64 = 450 * PPM;
/// The excess over outdoor air that suggests people inside. One person at rest, exhaling 15 l per hour, reaches it in
/// 3.3 hours in an airtight 33 m³ container.
const PEOPLE_THRESHOLD: Score = Score(1_500 * PPM);

/// Harmonised System prefixes of goods that respire, ferment, oxidise or are packed in carbon dioxide: animals, plants
/// and fresh food, cocoa, yeast, drinks, feed, tobacco, coal and peat, manure, natural rubber, raw hides, wood, waste
/// paper, raw fibres.
const EMITTING_CODES: &str = "01 02 03 04 05 06 07 08 09 10 11 12 14 1801 1802 2102 2201 2202 2203 2204 2206 23 2401 \
    2701 2702 2703 2704 281121 3101 4001 4101 4102 4103 44 4501 46 4707 5101 5201 53";
/// Description keywords for the same goods, used for items without a commodity code.
const EMITTING_WORDS: &str = "fresh fruit vegetable produce banana plantain apple pear grape citrus orange lemon lime mandarin \
    mango avocado pineapple melon kiwi berries blueberries cherries potato tomato onion garlic ginger carrot flower seed grain wheat \
    maize corn rice barley malt bean soybean lentil pea peanut cashew almond coffee cocoa tobacco hay alfalfa fishmeal cheese meat \
    yeast beer wine timber lumber log wood plywood firewood charcoal coal peat livestock";
/// The minimum mass of emitting goods, in grams. A few cartons cannot explain a raised level.
const EMITTING_MIN_G: u64 = 200_000;
/// UN numbers of carbon dioxide: compressed, dry ice and liquid.
const CARBON_DIOXIDE_UN_NUMBERS: [u16; 3] = [1013, 1845, 2187];

/// A carbon dioxide reading, interpreted as evidence of people in the container.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CarbonDioxideResult {
    /// Not measured, or inconclusive given the instrument's range.
    Unknown,
    /// The level is raised, but the declared goods emit carbon dioxide. Evidence neither for nor against people.
    Explained,
    /// The unexplained excess over outdoor air, in ppm.
    Excess(Score),
}

impl CarbonDioxideResult {
    /// Compares a measurement with the declared goods.
    pub fn assess(gases: &[GasReading], manifest: &Manifest) -> Self {
        let Some(reading) = gases.iter().find(|reading| reading.gas.as_str() == "carbon_dioxide") else {
            return Self::Unknown;
        };
        let excess = match reading.detected() {
            Some(value) if reading.over_range => Score(value.0 - AMBIENT_CO2).max(PEOPLE_THRESHOLD),
            Some(value) => Score((value.0 - AMBIENT_CO2).max(0)),
            None => return Self::Unknown,
        };
        match excess.0 > 0 && !manifest.empty && explains_carbon_dioxide(&manifest.goods) {
            true => Self::Explained,
            false => Self::Excess(excess),
        }
    }

    /// The unexplained excess in ppm, which also serves as the score in a gas analyser's evidence.
    pub fn excess(self) -> Option<Score> {
        match self {
            Self::Excess(excess) => Some(excess),
            Self::Unknown | Self::Explained => None,
        }
    }

    /// Returns whether the container must be searched for people.
    pub fn suggests_people(self) -> bool {
        self.excess() >= Some(PEOPLE_THRESHOLD)
    }
}

pub(super) fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|letter: char| !letter.is_alphanumeric())
        .filter(|word| !word.is_empty())
}

fn explains_carbon_dioxide(goods: &[GoodsItem]) -> bool {
    let is_carbon_dioxide = |item: &GoodsItem| {
        item.dangerous_goods
            .is_some_and(|number| CARBON_DIOXIDE_UN_NUMBERS.contains(&number))
            || item.description.to_lowercase().contains("dry ice")
    };
    let masses = goods.iter().filter(|item| emits_carbon_dioxide(item)).map(|item| {
        let stated = item.gross_mass_g.or(item.net_mass_g);
        stated.filter(|grams| *grams > 0).unwrap_or(EMITTING_MIN_G)
    });
    goods.iter().any(is_carbon_dioxide) || masses.fold(0, u64::saturating_add) >= EMITTING_MIN_G
}

fn emits_carbon_dioxide(item: &GoodsItem) -> bool {
    let text = item.description.to_lowercase();
    let is_listed =
        |word: &str| words(EMITTING_WORDS).any(|keyword| matches!(word.strip_prefix(keyword), Some("" | "s" | "es")));
    words(EMITTING_CODES).any(|prefix| item.commodity_code.starts_with(prefix))
        || (item.commodity_code.is_empty() && words(&text).any(is_listed))
}
