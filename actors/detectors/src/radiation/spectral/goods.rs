//! Goods that are known to be naturally radioactive.

use portcullis_domain::manifest::Manifest;

/// Harmonised System (HS) headings, which are four-digit commodity codes, whose goods often trigger radiation alarms,
/// with the usual nuclide (IAEA-TECDOC-1312, Detection of radioactive materials at borders, 2002, annex on innocent
/// alarms).
const RADIOACTIVE_HEADINGS: &[(&str, &str)] = &[
    ("0803", "potassium in bananas, weak"),
    ("2508", "uranium and thorium in bentonite and other clays"),
    ("2515", "uranium and thorium in stone"),
    ("2516", "uranium, thorium and potassium in granite"),
    ("2530", "thorium and uranium in mineral sands"),
    ("2612", "thorium and uranium in monazite"),
    ("2614", "thorium in titanium ores"),
    ("2615", "uranium and thorium in zircon, niobium and tantalum ores"),
    ("2834", "potassium nitrate"),
    ("3103", "uranium in phosphate fertiliser"),
    ("3104", "potash"),
    ("3105", "potassium and uranium in mixed fertiliser"),
    ("6802", "worked granite and other stone"),
    ("6804", "thorium and uranium in abrasives"),
    ("6902", "thorium and uranium in refractory bricks"),
    ("6903", "thorium and uranium in refractories"),
    ("6905", "clay in roof tiles"),
    ("6907", "zircon glaze on tiles"),
    ("6908", "zircon glaze on tiles"),
    ("6910", "zircon glaze on sanitary ware"),
    ("8311", "thorium in welding rods"),
];

/// Returns the HS heading and a description of the first naturally radioactive item in `manifest`, if any.
pub fn find_radioactive_goods(manifest: &Manifest) -> Option<(&'static str, &'static str)> {
    manifest.goods.iter().find_map(|item| {
        RADIOACTIVE_HEADINGS
            .iter()
            .copied()
            .find(|(heading, _)| item.commodity_code.starts_with(heading))
    })
}

// Former names, kept for compatibility with earlier releases.
#[doc(hidden)]
pub use self::find_radioactive_goods as radiating;

#[cfg(test)]
mod tests {
    use portcullis_domain::manifest::GoodsItem;

    use super::*;

    #[test]
    fn matches_only_radioactive_headings() {
        let manifest_with = |code: &str| Manifest {
            goods: vec![GoodsItem {
                commodity_code: code.into(),
                ..GoodsItem::default()
            }],
            ..Manifest::default()
        };
        assert_eq!(
            find_radioactive_goods(&manifest_with("31042090")).map(|(heading, _)| heading),
            Some("3104")
        );
        assert_eq!(
            find_radioactive_goods(&manifest_with("6907")).map(|(heading, _)| heading),
            Some("6907")
        );
        for code in ["610510", "", "31"] {
            assert_eq!(find_radioactive_goods(&manifest_with(code)), None);
        }
    }
}
