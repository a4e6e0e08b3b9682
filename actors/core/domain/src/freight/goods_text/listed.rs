//! Recognises the names of dangerous and controlled goods.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use super::tokens::Token;
use super::vocabulary::Class;
use super::{GoodsText, Link, Word};

/// A term can span this many words, including the pieces of a word that a line break has split.
const TERM_WORDS_MAX: usize = 4;
/// A qualifier is at most this many words away from its term.
const QUALIFIER_DISTANCE: usize = 2;
/// Qualifiers of every term.
const COMMON_QUALIFIERS: &str = "empty imitation machine machinery toy";
/// The only qualifiers that also count before tobacco, arms and spirits.
const OTHER_PRODUCTS: &str =
    "airsoft allume electronic empty glue grease imitation papel papier replica spray toy water";
/// After these words, a term in the singular only describes them, as in `colour tobacco`.
const DESCRIBED_WORDS: &str = "color colour leather lighter microphone nozzle socket";

/// Dangerous or controlled goods that the reader knows by name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ListedGoods {
    /// Calcium hypochlorite.
    Hypochlorite,
    /// Charcoal.
    Charcoal,
    /// Lithium cells and batteries.
    LithiumBatteries,
    /// Fish and krill meal.
    Fishmeal,
    /// Residues of oil seeds.
    SeedCake,
    /// Fireworks.
    Fireworks,
    /// Ammonium, potassium and sodium nitrate.
    Nitrate,
    /// Tobacco and its products.
    Tobacco,
    /// Firearms and ammunition.
    Arms,
    /// Distilled drinks.
    Spirits,
}

impl ListedGoods {
    fn is_controlled(self) -> bool {
        matches!(self, Self::Tobacco | Self::Arms | Self::Spirits)
    }
}

/// Which qualifiers count before the name of controlled goods.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LeadingQualifiers {
    /// Those that name another product: `toy rifles`, but not `filter cigarettes` or `toy car and rifles`.
    OtherProducts,
    /// Also those that belong after the name. Used in cluster version 7.
    All,
}

struct Names {
    goods: ListedGoods,
    /// Separated by commas.
    terms: &'static str,
    /// Words that turn a term into other goods, as in `charcoal grill`.
    qualifiers: &'static str,
}

static NAMES: [Names; 10] = [
    Names {
        goods: ListedGoods::Hypochlorite,
        terms: "calcium hypochlorite, bleaching powder, chlorinated lime, hypochlorite de calcium, hipoclorito \
            de calcio, calciumhypochlorit, هيبوكلوريت الكالسيوم",
        qualifiers: "",
    },
    Names {
        goods: ListedGoods::Charcoal,
        terms: "charcoal, charbon de bois, carbón vegetal, carvão vegetal, holzkohle, فحم نباتي",
        qualifiers: "activated blanket burner carpet chair color colour cotton fabric filter gray grey grill heather \
            jacket mask pant pencil polyester rug shirt smoker soap sofa starter stove tile toothbrush \
            toothpaste towel",
    },
    Names {
        goods: ListedGoods::LithiumBatteries,
        terms: "lithium battery, lithium ion, lithium metal, lithium polymer, lithium cell, li-ion battery, li- \
            ion cell, batterie au lithium, batteries au lithium, batería de litio, baterías de litio, \
            lithiumbatterien, lithium-ionen, بطاريات الليثيوم",
        qualifiers: "charger separator",
    },
    Names {
        goods: ListedGoods::Fishmeal,
        terms: "fish meal, fish scrap, krill meal, farine de poisson, harina de pescado, farinha de peixe, \
            fischmehl",
        qualifiers: "",
    },
    Names {
        goods: ListedGoods::SeedCake,
        terms: "seed cake, oil cake, cottonseed cake, rapeseed cake, kernel cake, kernel expeller, seed \
            expeller, copra cake, sunflower cake, soybean cake, tourteaux, torta de soja, ölkuchen",
        qualifiers: "",
    },
    Names {
        goods: ListedGoods::Fireworks,
        terms: "firework, firecracker, feux d'artifice, fuegos artificiales, fogos de artifício, feuerwerk, \
            feuerwerkskörper, ألعاب نارية",
        qualifiers: "led light print",
    },
    Names {
        goods: ListedGoods::Nitrate,
        terms: "ammonium nitrate, potassium nitrate, sodium nitrate, nitrate d'ammonium, nitrato de amonio, \
            ammoniumnitrat, نترات الأمونيوم",
        qualifiers: "calcium urea",
    },
    Names {
        goods: ListedGoods::Tobacco,
        terms: "cigarette, cigar, cigarillo, tobacco, cigare, tabac, cigarrillo, cigarro, tabaco, zigaretten, \
            tabak, سجائر, تبغ",
        qualifiers: "allume case color colour cutter electronic filter flavor flavour holder leather lighter \
            packaging paper papel papier pipe plug socket tube",
    },
    Names {
        goods: ListedGoods::Arms,
        terms: "firearm, rifle, pistol, revolver, shotgun, handgun, machine gun, weapon, ammunition, armes à \
            feu, fusil, munition, armas de fuego, armas de fogo, municiones, munições, gewehre, \
            schusswaffen, أسلحة, ذخيرة",
        qualifiers: "airsoft bag box cabinet case cleaning glue grease grip holster microphone nozzle pouch replica \
            safe scope sling spray water",
    },
    Names {
        goods: ListedGoods::Spirits,
        terms: "whisky, whiskey, vodka, rum, brandy, tequila, liqueur, spirituosen, spiritueux, aguardiente",
        qualifiers: "barrel bottle cake cask chocolate color colour decanter flavor flavour glass glasse raisin sauce \
            stone tumbler wine",
    },
];

/// Maps each term, in the singular and without spaces, to its goods.
static TERMS: LazyLock<BTreeMap<String, &Names>> = LazyLock::new(|| {
    let key = |term: &str| singular(&String::from_iter(GoodsText::read(term).words()));
    NAMES
        .iter()
        .flat_map(|names| names.terms.split(',').map(move |term| (key(term), names)))
        .collect()
});

pub(super) fn one_word_terms() -> impl Iterator<Item = &'static str> {
    let terms = NAMES.iter().flat_map(|names| names.terms.split(", "));
    terms.filter(|term| !term.contains([' ', '-']))
}

/// Returns whether `tokens` begin with a term. Brandy is also a first name, and does not count.
pub(super) fn starts_with_term(tokens: &[Token<'_>]) -> bool {
    let mut term = String::new();
    let words = tokens.iter().take(TERM_WORDS_MAX);
    words
        .filter(|token| token.text.len() > 1 && !token.is(&[Class::Of, Class::Preposition]))
        .any(|token| {
            term.extend(token.text.split(' '));
            term != "brandy" && TERMS.contains_key(&singular(&term))
        })
}

impl GoodsText {
    /// Returns the listed goods that the description names, unless they are negated or qualified.
    pub fn listed_goods(&self) -> Vec<ListedGoods> {
        let leading = LeadingQualifiers::OtherProducts;
        let phrases = self.words.chunk_by(|_, next| next.link != Link::Start);
        let mut named = Vec::from_iter(phrases.flat_map(|phrase| named_by(phrase, leading)));
        named.retain(|(goods, _)| goods.is_controlled());
        // A colour often follows a comma, as in `shirt, charcoal`, so for dangerous goods a qualifier may be in another phrase.
        let anywhere = named_by(&self.words, leading).into_iter();
        named.extend(anywhere.filter(|(goods, _)| !goods.is_controlled()));
        named.into_iter().map(|(goods, _)| goods).collect()
    }

    /// Returns the HS chapters of the tobacco, fireworks and arms that are clearly the goods themselves, unlike those in
    /// `cigar humidors`, `cases for rifles` or `no alcohol or tobacco`.
    pub(crate) fn controlled_chapters(&self, leading: LeadingQualifiers) -> Vec<&'static str> {
        let names = self
            .words
            .chunk_by(|_, next| matches!(next.link, Link::Adjacent | Link::Content));
        let subjects = names.filter(|name| !matches!(name[0].link, Link::Dependent | Link::MaybeNegated));
        let named = subjects.flat_map(|name| named_by(name, leading));
        Vec::from_iter(named.filter_map(|named| match named {
            (ListedGoods::Tobacco, true) => Some("24"),
            (ListedGoods::Fireworks, true) => Some("36"),
            (ListedGoods::Arms, true) => Some("93"),
            _ => None,
        }))
    }
}

/// Returns the goods of each unqualified term, and whether the term is a plural or comes last.
fn named_by(phrase: &[Word], leading: LeadingQualifiers) -> Vec<(ListedGoods, bool)> {
    // For each word, the index of the first word after the latest conjunction.
    let (mut words, mut item_starts, mut item_start) = (Vec::new(), Vec::new(), 0);
    for word in phrase {
        if word.follows_conjunction {
            item_start = words.len();
        }
        words.extend(word.parts());
        item_starts.resize(words.len(), item_start);
    }
    let mut named = Vec::new();
    for start in 0..words.len() {
        for end in start + 1..=words.len().min(start + TERM_WORDS_MAX) {
            let term = words[start..end].concat();
            let Some(listed) = TERMS.get(&singular(&term)) else {
                continue;
            };
            let (is_plural, qualifiers) = (term.ends_with('s'), [COMMON_QUALIFIERS, listed.qualifiers]);
            let (leading_qualifiers, first) = match leading {
                LeadingQualifiers::OtherProducts if listed.goods.is_controlled() => {
                    let described = if is_plural { "" } else { DESCRIBED_WORDS };
                    ([OTHER_PRODUCTS, described], item_starts[start])
                }
                _ => (qualifiers, 0),
            };
            // A plural is the goods themselves, whatever follows: `cigarettes, paper`, unlike `cigarette paper`.
            let mut after = words[end..].iter().take(QUALIFIER_DISTANCE).filter(|_| !is_plural);
            // Likewise, a plural before the term is another kind of goods: `toys, rifles`, unlike `toy rifles`.
            let before = words[first..start].iter().rev().take(QUALIFIER_DISTANCE);
            let mut before = before.take_while(|word| singular(word) == **word);
            let is_qualified = after.any(|word| is_among(word, qualifiers))
                || before.any(|word| is_among(word, qualifiers) && is_among(word, leading_qualifiers));
            if !is_qualified {
                named.push((listed.goods, is_plural || end == words.len()));
            }
        }
    }
    named
}

fn is_among(word: &str, lists: [&str; 2]) -> bool {
    let word = singular(word);
    let mut listed = lists.into_iter().flat_map(str::split_whitespace);
    listed.any(|known| known == word)
}

/// Removes an English plural ending.
pub fn singular(word: &str) -> String {
    match (
        word.strip_suffix("ies"),
        word.strip_suffix("xes"),
        word.strip_suffix('s'),
    ) {
        (Some(stem), ..) if stem.len() > 1 => format!("{stem}y"),
        (_, Some(stem), _) => format!("{stem}x"),
        (.., Some(stem)) if stem.len() > 2 && !stem.ends_with('s') => stem.to_owned(),
        _ => word.to_owned(),
    }
}
