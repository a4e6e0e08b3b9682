//! Finds dangerous and controlled goods that a description names and no code declares.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

use portcullis_domain::detail;
use portcullis_domain::detail::Detail;
use portcullis_domain::goods_text::GoodsText;
use portcullis_domain::manifest::GoodsItem;
use portcullis_domain::selection::Indicator;

use super::vague::singular;

const STRONG_WEIGHT: i32 = 7_000;
/// Some forms of these goods lawfully travel without a UN number.
const EXEMPTIBLE_WEIGHT: i32 = 4_500;
const COMMONLY_EXEMPT_WEIGHT: i32 = 3_000;
/// A term can span this many words, including the pieces of a word that a line break has split.
const TERM_WORDS_MAX: usize = 4;
/// A qualifier is at most this many words away from its term.
const QUALIFIER_DISTANCE: usize = 2;
/// Qualifiers of every term.
const COMMON_QUALIFIERS: &str = "empty imitation machine machinery toy";

/// The entry that declares goods as what they are.
enum Required {
    UnNumber(&'static [u16]),
    /// A commodity code in one of these chapters.
    Code(&'static [&'static str]),
    /// Like `Code`, for goods so common that only a different code is notable.
    CodeIfAny(&'static [&'static str]),
}

struct ListedGoods {
    name: fn() -> Detail,
    /// Separated by commas.
    terms: &'static str,
    /// Words that turn a term into other goods, as in `charcoal grill`.
    qualifiers: &'static str,
    required: Required,
    source: fn() -> Detail,
    weight: i32,
}

static LISTED: [ListedGoods; 10] = [
    ListedGoods {
        name: || detail!("indicator-named-hypochlorite"),
        terms: "calcium hypochlorite, bleaching powder, chlorinated lime, hypochlorite de calcium, hipoclorito \
            de calcio, calciumhypochlorit, هيبوكلوريت الكالسيوم",
        qualifiers: "",
        required: Required::UnNumber(&[1748, 2208, 2880, 3485, 3486, 3487]),
        source: || detail!("indicator-source-cargo-integrity"),
        weight: STRONG_WEIGHT,
    },
    ListedGoods {
        name: || detail!("indicator-named-charcoal"),
        terms: "charcoal, charbon de bois, carbón vegetal, carvão vegetal, holzkohle, فحم نباتي",
        qualifiers: "activated blanket burner carpet chair color colour cotton fabric filter gray grey grill heather \
            jacket mask pant pencil polyester rug shirt smoker soap sofa starter stove tile toothbrush \
            toothpaste towel",
        required: Required::UnNumber(&[1361, 1362, 3088]),
        source: || detail!("indicator-source-cargo-integrity"),
        weight: STRONG_WEIGHT,
    },
    ListedGoods {
        name: || detail!("indicator-named-lithium"),
        terms: "lithium battery, lithium ion, lithium metal, lithium polymer, lithium cell, li-ion battery, li- \
            ion cell, batterie au lithium, batteries au lithium, batería de litio, baterías de litio, \
            lithiumbatterien, lithium-ionen, بطاريات الليثيوم",
        qualifiers: "charger separator",
        required: Required::UnNumber(&[3090, 3091, 3171, 3480, 3481, 3536, 3556, 3557]),
        source: || detail!("indicator-source-cargo-integrity"),
        weight: EXEMPTIBLE_WEIGHT,
    },
    ListedGoods {
        name: || detail!("indicator-named-fishmeal"),
        terms: "fish meal, fish scrap, krill meal, farine de poisson, harina de pescado, farinha de peixe, \
            fischmehl",
        qualifiers: "",
        required: Required::UnNumber(&[1374, 2216, 3497]),
        source: || detail!("indicator-source-cargo-integrity"),
        weight: EXEMPTIBLE_WEIGHT,
    },
    ListedGoods {
        name: || detail!("indicator-named-seed-cake"),
        terms: "seed cake, oil cake, cottonseed cake, rapeseed cake, kernel cake, kernel expeller, seed \
            expeller, copra cake, sunflower cake, soybean cake, tourteaux, torta de soja, ölkuchen",
        qualifiers: "",
        required: Required::UnNumber(&[1386, 2217]),
        source: || detail!("indicator-source-cargo-integrity"),
        weight: COMMONLY_EXEMPT_WEIGHT,
    },
    ListedGoods {
        name: || detail!("indicator-named-fireworks"),
        terms: "firework, firecracker, feux d'artifice, fuegos artificiales, fogos de artifício, feuerwerk, \
            feuerwerkskörper, ألعاب نارية",
        qualifiers: "led light print",
        required: Required::UnNumber(&[333, 334, 335, 336, 337, 431, 432]),
        source: || detail!("indicator-source-imdg"),
        weight: STRONG_WEIGHT,
    },
    ListedGoods {
        name: || detail!("indicator-named-nitrate"),
        terms: "ammonium nitrate, potassium nitrate, sodium nitrate, nitrate d'ammonium, nitrato de amonio, \
            ammoniumnitrat, نترات الأمونيوم",
        qualifiers: "calcium urea",
        required: Required::UnNumber(&[222, 1486, 1498, 1499, 1942, 2067, 2071, 2426, 3375]),
        source: || detail!("indicator-source-imdg"),
        weight: EXEMPTIBLE_WEIGHT,
    },
    ListedGoods {
        name: || detail!("indicator-named-tobacco"),
        terms: "cigarette, cigar, cigarillo, tobacco, cigare, tabac, cigarrillo, cigarro, tabaco, zigaretten, \
            tabak, سجائر, تبغ",
        qualifiers: "allume case color colour cutter electronic filter flavor flavour holder leather lighter \
            packaging paper papel papier pipe plug socket tube",
        required: Required::Code(&["24"]),
        source: || detail!("indicator-source-wco"),
        weight: STRONG_WEIGHT,
    },
    ListedGoods {
        name: || detail!("indicator-named-arms"),
        terms: "firearm, rifle, pistol, revolver, shotgun, handgun, machine gun, weapon, ammunition, armes à \
            feu, fusil, munition, armas de fuego, armas de fogo, municiones, munições, gewehre, \
            schusswaffen, أسلحة, ذخيرة",
        qualifiers: "airsoft bag box cabinet case cleaning glue grease grip holster microphone nozzle pouch replica \
            safe scope sling spray water",
        required: Required::Code(&["93"]),
        source: || detail!("indicator-source-wco"),
        weight: STRONG_WEIGHT,
    },
    ListedGoods {
        name: || detail!("indicator-named-spirits"),
        terms: "whisky, whiskey, vodka, rum, brandy, tequila, liqueur, spirituosen, spiritueux, aguardiente",
        qualifiers: "barrel bottle cake cask chocolate color colour decanter flavor flavour glass glasse raisin sauce \
            stone tumbler",
        required: Required::CodeIfAny(&["22"]),
        source: || detail!("indicator-source-wco"),
        weight: STRONG_WEIGHT,
    },
];

/// Maps each term, in the singular and without spaces, to its goods.
static TERMS: LazyLock<BTreeMap<String, &ListedGoods>> = LazyLock::new(|| {
    let key = |term: &str| singular(&String::from_iter(GoodsText::read(term).words()));
    LISTED
        .iter()
        .flat_map(|goods| goods.terms.split(',').map(move |term| (key(term), goods)))
        .collect()
});

/// Returns the strongest indicator for dangerous goods, and that for controlled goods. `items` are those of all
/// documents, because one may declare what another names.
pub(super) fn indicators(items: &[&GoodsItem], contradicted_codes: &[&str]) -> Vec<Indicator> {
    let un_numbers = BTreeSet::from_iter(items.iter().filter_map(|item| item.dangerous_goods));
    let codes = items.iter().map(|item| item.commodity_code.as_str());
    let chapters = BTreeSet::from_iter(
        codes
            .filter(|code| !contradicted_codes.contains(code))
            .filter_map(|code| code.get(..2)),
    );
    let (mut dangerous, mut controlled) = (None::<Indicator>, None);
    for item in items {
        for listed in named_in(&item.description) {
            let goods = (listed.name)();
            let (strongest, reason) = match listed.required {
                Required::UnNumber(fitting) if fitting.iter().any(|number| un_numbers.contains(number)) => continue,
                Required::UnNumber(_) => (&mut dangerous, detail!("indicator-dangerous-undeclared", goods)),
                Required::CodeIfAny(_) if item.commodity_code.is_empty() => continue,
                Required::Code(fitting) | Required::CodeIfAny(fitting) => {
                    if fitting.iter().any(|chapter| chapters.contains(chapter)) {
                        continue;
                    }
                    (&mut controlled, detail!("indicator-controlled-undeclared", goods))
                }
            };
            if strongest.as_ref().is_none_or(|known| known.weight < listed.weight) {
                let (source, weight) = ((listed.source)(), listed.weight);
                *strongest = Some(Indicator { reason, source, weight });
            }
        }
    }
    dangerous.into_iter().chain(controlled).collect()
}

fn named_in(description: &str) -> Vec<&'static ListedGoods> {
    let text = GoodsText::read(description);
    let mut named = Vec::from_iter(text.phrases().iter().flat_map(|phrase| named_by(phrase)));
    // A colour often follows a comma, as in `shirt, charcoal`, so for dangerous goods a qualifier may be in another phrase.
    let is_dangerous = |listed: &&ListedGoods| matches!(listed.required, Required::UnNumber(_));
    named.retain(|listed| !is_dangerous(listed));
    named.extend(named_by(&Vec::from_iter(text.words())).into_iter().filter(is_dangerous));
    named
}

fn named_by(words: &[&str]) -> Vec<&'static ListedGoods> {
    let mut named = Vec::new();
    for start in 0..words.len() {
        for end in start + 1..=words.len().min(start + TERM_WORDS_MAX) {
            let term = words[start..end].concat();
            let Some(listed) = TERMS.get(&singular(&term)) else {
                continue;
            };
            let before = words[..start].iter().rev().take(QUALIFIER_DISTANCE);
            // A plural is the goods themselves, whatever follows: `cigarettes, paper`, unlike `cigarette paper`.
            let after = words[end..]
                .iter()
                .take(QUALIFIER_DISTANCE)
                .filter(|_| !term.ends_with('s'));
            // Likewise, a plural before the term is another kind of goods: `toys, rifles`, unlike `toy rifles`.
            let mut neighbours = before
                .take_while(|word| singular(word) == **word)
                .chain(after)
                .map(|word| singular(word));
            let qualifiers = || {
                [COMMON_QUALIFIERS, listed.qualifiers]
                    .into_iter()
                    .flat_map(str::split_whitespace)
            };
            if !neighbours.any(|word| qualifiers().any(|qualifier| qualifier == word)) {
                named.push(*listed);
            }
        }
    }
    named
}
