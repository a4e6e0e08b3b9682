//! Checks whether the declared goods explain the carbon dioxide in a container.

use std::collections::BTreeSet;

use crate::freight::goods_text::{Class, GoodsText, Link, Word};
use crate::freight::manifest::Manifest;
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
        Self::assess_with(gases, &without_further_codes(manifest), NamedSources::read)
    }

    /// Like [`Self::assess`], with the given reader of descriptions.
    pub fn assess_with(gases: &[GasReading], manifest: &Manifest, read: fn(&str) -> NamedSources) -> Self {
        let Some(reading) = gases.iter().find(|reading| reading.gas.as_str() == "carbon_dioxide") else {
            return Self::Unknown;
        };
        let excess = match reading.detected() {
            Some(value) if reading.over_range => Score(value.0 - AMBIENT_CO2).max(PEOPLE_THRESHOLD),
            Some(value) => Score((value.0 - AMBIENT_CO2).max(0)),
            None => return Self::Unknown,
        };
        match excess.0 > 0 && explanation(manifest, read).is_some() {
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

/// What an item's description says about carbon dioxide.
#[derive(Default)]
pub struct NamedSources {
    /// The words that name dry ice, if any.
    pub dry_ice: Option<String>,
    /// The name of goods that emit the gas.
    pub emitter: Option<String>,
}

impl NamedSources {
    fn read(description: &str) -> Self {
        let words = GoodsText::read(description).words;
        // "Dry ice machines" contain none.
        let mut last_words = words
            .chunk_by(|_, next| next.link == Link::Adjacent)
            .filter_map(|name| name.iter().rfind(|word| !word.is(&[Class::Form])));
        let dry_ice = last_words.find(|word| word.is(&[Class::DryIce]) && word.link != Link::MaybeNegated);
        let mut phrases = words.chunk_by(|_, next| next.link < Link::Start).enumerate();
        // A lone ambiguous word may qualify other goods: "mug, coffee", or "coffee, tea and water mugs".
        let is_subject = |index, phrase: &[Word]| {
            phrase.len() == words.len() || (index == 0 && phrase.len() > 1) || phrase.len() > 2
        };
        Self {
            dry_ice: dry_ice.map(|word| word.text.clone()),
            emitter: phrases.find_map(|(index, phrase)| emitter_in(phrase, is_subject(index, phrase))),
        }
    }
}

/// Returns the name of the emitting goods if they are the subject of `phrase`, and not a colour, material or purpose.
fn emitter_in(phrase: &[Word], allows_ambiguous: bool) -> Option<String> {
    let is_emitter = |word: &Word| word.is(&[Class::Emitter, Class::AmbiguousEmitter]);
    let is_attribute = |word: &Word| word.is(&[Class::Form, Class::Fresh, Class::Package]);
    let mut names = phrase.chunk_by(|_, next| next.link == Link::Adjacent);
    let subject = names.find(|name| !name.iter().all(is_attribute))?;
    if phrase[0].link == Link::MaybeNegated
        || subject[0].link == Link::Dependent
        || subject.iter().any(|word| word.is(&[Class::Inert]))
    {
        return None;
    }
    // The last noun is the subject: "coffee mug" is a mug, and "flower bag" a bag.
    let is_part = |word: &&Word| is_emitter(word) || word.is(&[Class::Form, Class::Fresh]);
    let ending = &subject[subject.len() - subject.iter().rev().take_while(is_part).count()..];
    let is_named = ending.iter().any(|word| word.is(&[Class::Emitter]))
        || (ending.iter().any(is_emitter) && allows_ambiguous && ending.len() == subject.len());
    let fresh = subject
        .windows(2)
        .find(|pair| pair[0].is(&[Class::Fresh]) && pair[1].is(&[Class::Emitter]));
    let name = is_named.then_some(ending).or(fresh)?;
    Some(Vec::from_iter(name.iter().map(|word| word.text.as_str())).join(" "))
}

/// Returns the words that explain carbon dioxide in a container. Empty if codes explain it, or if nothing does.
pub fn words_explaining_carbon_dioxide(manifest: &Manifest) -> BTreeSet<String> {
    let manifest = &without_further_codes(manifest);
    match explanation(manifest, |_| NamedSources::default()) {
        Some(_) => BTreeSet::new(),
        None => explanation(manifest, NamedSources::read).unwrap_or_default(),
    }
}

/// Removes the items that only carry a further code of a description, such as that of the pallets. Their share of the
/// mass is unknown.
fn without_further_codes(manifest: &Manifest) -> Manifest {
    let mut main = manifest.clone();
    main.goods.dedup_by(|item, previous| {
        !item.description.is_empty() && *item == previous.with_further_code(&item.commodity_code, None)
    });
    main
}

/// If the goods explain carbon dioxide, returns the words that contributed. A commodity code overrules an emitter's name.
fn explanation(manifest: &Manifest, read: fn(&str) -> NamedSources) -> Option<BTreeSet<String>> {
    let (mut words, mut is_cargo, mut emitting_g) = (BTreeSet::new(), false, 0_u64);
    for item in manifest.certain_goods().filter(|_| !manifest.empty) {
        let NamedSources { dry_ice, emitter } = read(&item.description);
        let emitter = emitter.filter(|_| item.commodity_code.is_empty());
        is_cargo |= dry_ice.is_some()
            || item
                .dangerous_goods
                .is_some_and(|number| CARBON_DIOXIDE_UN_NUMBERS.contains(&number));
        if emitter.is_some()
            || EMITTING_CODES
                .split(' ')
                .any(|prefix| item.commodity_code.starts_with(prefix))
        {
            let stated_g = item.gross_mass_g.or(item.net_mass_g).filter(|grams| *grams > 0);
            emitting_g = emitting_g.saturating_add(stated_g.unwrap_or(EMITTING_MIN_G));
        }
        words.extend(dry_ice.into_iter().chain(emitter));
    }
    (is_cargo || emitting_g >= EMITTING_MIN_G).then_some(words)
}
