//! Estimates from the declared goods how much iron a container is expected to hold.

use portcullis_domain::manifest::Manifest;

/// The amount of iron that is consistent with the declared goods.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ExpectedIron {
    /// Food, wood, paper, textiles, stone, or an empty container.
    Negligible,
    /// Goods with springs, fittings, belts, motors or drums, and unspecified goods.
    Moderate,
    /// Iron, steel, machines, vehicles and arms.
    Unlimited,
}

/// Chapters of the Harmonised System (the first two digits of a commodity code) whose goods may contain any amount of
/// iron: 72, 73 iron and steel; 82 tools; 83 articles of base metal; 84, 85 machines and electrical goods; 86 to 89
/// vehicles; 93 arms; 26 ores and slag.
const FERROUS_CHAPTERS: &[&str] = &["26", "72", "73", "82", "83", "84", "85", "86", "87", "88", "89", "93"];
/// Chapters with negligible iron: 01 to 24 food and tobacco; 25, 27 minerals; 31 fertilisers; 41, 43 hides; 44 wood;
/// 45, 46 cork and plaiting; 47 to 49 paper; 50 to 60 yarn and fabric; 61 to 63 clothing; 64 footwear; 68 to 70 stone,
/// ceramics, glass; 76 aluminium.
const NON_FERROUS_CHAPTERS: &[std::ops::RangeInclusive<u8>] =
    &[1..=25, 27..=27, 31..=31, 41..=41, 43..=64, 68..=70, 76..=76];

/// Returns the highest expected amount of iron among the manifest's goods items.
pub(super) fn expected_iron(manifest: &Manifest) -> ExpectedIron {
    if manifest.empty {
        return ExpectedIron::Negligible;
    }
    let classify = |code: &str| {
        let Some(chapter) = code.get(..2) else {
            return ExpectedIron::Moderate;
        };
        if FERROUS_CHAPTERS.contains(&chapter) {
            return ExpectedIron::Unlimited;
        }
        match chapter.parse::<u8>() {
            Ok(number) if NON_FERROUS_CHAPTERS.iter().any(|range| range.contains(&number)) => ExpectedIron::Negligible,
            _ => ExpectedIron::Moderate,
        }
    };
    let items = manifest.certain_goods().map(|item| classify(&item.commodity_code));
    items.max().unwrap_or(ExpectedIron::Moderate)
}
