//! Tests the reader of goods descriptions, and what it stores in a manifest.

use portcullis_domain::codec::to_bytes;
use portcullis_domain::finding::FindingCode;
use portcullis_domain::goods_text::{self, GoodsText};
use portcullis_domain::manifest::{DESCRIPTION_MAX, GoodsItem, Manifest, PARTIES_MAX, Personal};
use portcullis_domain::packed::PackedManifest;
use portcullis_domain::routing::{BillNo, references_in};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

/// Uses a fixed seed unless `PROPTEST_RNG_SEED` gives another.
pub(crate) fn seeded() -> ProptestConfig {
    let mut config = ProptestConfig::default();
    if config.rng_seed == RngSeed::Random {
        config.rng_seed = RngSeed::Fixed(7);
    }
    config
}

fn check(cases: &[(&str, &str)], part: impl Fn(&GoodsText) -> String) {
    let results = cases
        .iter()
        .map(|(text, expected)| (text, expected, part(&GoodsText::read(text))));
    let wrong = Vec::from_iter(results.filter(|(_, expected, found)| found != *expected));
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn labelled_commodity_codes_are_found_and_other_numbers_are_not() {
    let cases = [
        ("TILES H.S. CODE NO.:- 6907.21.00 24 PALLETS", "69072100"),
        ("TILES HARMONIZED CO DE 690721 00 25,000.50 KGS", "69072100"),
        ("TILESHS CODE690721FREIGHT PREPAID", "690721"),
        (
            "HTS# 9403.60.8081, 9401.61.4011 AND 4421.99",
            "9403608081 9401614011 442199",
        ),
        ("HS CODES 6907 6908", "6907 6908"),
        ("HS CODE 6907.21 2402.20", "690721 240220"),
        ("HS CODE 690721/240220-930200", "690721 240220 930200"),
        ("HS CODE 690721240220", "690721 240220"),
        ("HS CODE CHAIRS 9401.61 T-SHIRTS 6109.10", "940161 610910"),
        ("CHAIRS 9401.61 (HS)", "940161"),
        ("HS CODE: 1) 690721 2) 240220", "690721 240220"),
        ("HS CODE 69.07.21.00 24.02.20.00", "69072100 24022000"),
        ("HS CODE 0901.11 2018 CROP", "090111"),
        ("HS 3924 1000", "39241000"),
        ("HS 0901 320 BAGS", "0901"),
        ("HS CODE 80390", "080390"),
        ("HS CODE 69072100 12.10.2017", "69072100"),
        ("HS CODE 690721 PO 240220", "690721"),
        ("NCM: 0901.11.10", "09011110"),
        ("RIZ CODE SH N° 1006 30", "100630"),
        ("Posición arancelaria 2204.21", "220421"),
        ("Zolltarif-Nr. 84137021", "84137021"),
        ("بلاط البند الجمركي ٦٩٠٧٢١", "690721"),
        ("MUGSHTS: 6912.00.4400", "6912004400"),
        ("TEAPOTH.S.691200", "691200"),
        ("MUGS HSNO.691200", "691200"),
        ("AS PER INVOICE HS:691200", "691200"),
        ("HS CODE AS FOLLOWS: 1. 691200 2. 732393", "691200 732393"),
        ("HS6 691200", "691200"),
        ("HTS: STAINLESS STEEL KITCHEN KNIFE SET 821110", "821110"),
        ("HS CODE 691200 (MUGS), 732393 (POTS)", "691200 732393"),
        ("HS CODE 940161 CHAIRS 940360 TABLES", "940161 940360"),
        ("HS CODE 691200 7323.93.0080", "691200 7323930080"),
        ("HS CODE 691200, 779999, 240220", "691200 240220"),
        ("HS CODE 6912004400120 CARTONS", "691200"),
        ("HS CODE 7323,93", "732393"),
        ("SCH. B 8431.39.0050", "8431390050"),
        ("HS编码:691200", "691200"),
        ("HS CODE 691200 MUMBAI, 400101", "691200"),
        ("NIGHTLIGHTS 240220, ROHS 200295, SZHS170412", ""),
        ("PUMP HS-8501", ""),
        ("INVOICE NO. HS170412", ""),
        ("LED LIGHTS CODE 240220", ""),
        ("HS CODE AS PER INVOICE 240220", ""),
        ("HS CODE 000000", ""),
        ("ORDER 240220", ""),
    ];
    check(&cases, |text| text.commodity_codes().join(" "));
}

#[test]
fn labelled_un_numbers_are_found() {
    let cases = [
        ("FIREWORKS UN 0336 CLASS 1.4G", "[336]"),
        ("U.N. NO: 14 86, UN3077/3082", "[1486, 3077, 3082]"),
        ("UN 1263, 1200 KG", "[1263]"),
        ("UN 1263 DRUMS", "[1263]"),
        ("UN1263,20 DRUMS", "[1263]"),
        ("N° ONU 1203", "[1203]"),
        ("NOT RESTRICTED, NOT UN 3480", "[3480]"),
        ("PAINTUN1263 CLASS 3", "[1263]"),
        ("UN/CLASS: 1263/3", "[1263]"),
        ("UN1263,25 KG", "[1263]"),
        ("SPRAY GUN 1200 CLASS A", "[]"),
        ("40 UN 1200 KG", "[]"),
        ("UN 1A1 DRUMS, JUN 2017, UN 123456", "[]"),
    ];
    check(&cases, |text| format!("{:?}", text.un_numbers()));
}

#[test]
fn only_the_words_of_the_goods_remain() {
    let cases = [
        (
            "1X40'HC S.T.C. 300 JUTE BAGS OF GREEN COFFEE INV. NO. EX/17-18/042 FREIGHT PREPAID",
            "green coffee",
        ),
        (
            "SPARE PARTS THIS SHIPMENT CONTAINS NO SOLID WOOD PACKING MATERIALS MADE IN CHINA",
            "spare parts",
        ),
        ("NO WOOD PACKING CIGARETTES", "cigarettes"),
        ("ATTN: LI CIGARETTES", "cigarettes"),
        ("ATTN: LI CALCIUM HYPOCHLORITE TEL 5550100", "calcium hypochlorite"),
        ("EMAIL: RIFLES IVO@EXAMPLE.COM", "email rifles"),
        ("SCAC R IFLES", "rifles"),
        ("PO 4711CIGARETTES", "cigarettes"),
        ("LOT NO RIFLES", "rifles"),
        ("HAZARDOUS: NO RIFLES", "hazardous rifles"),
        ("TOYS WITHOUT BATTERIES", "toys"),
        ("PUMPS ON HEAT TREATED WOODEN PALLETS", "pumps"),
        ("20 PALLETS OF WOOD", "wood"),
        ("100 STEEL DRUMS", "steel drums"),
        ("PACKING MACHINE", "packing machine"),
        ("20 colis de THÉ sans emballage en bois, fret prépayé", "the"),
        ("Dice contener 10 cajas de juguetes sin embalaje de madera", "juguetes"),
        ("Sapatos sem embalagem de madeira frete pago", "sapatos"),
        ("Pumpen, keine Holzverpackung, Rechnung Nr. 17", "pumpen"),
        ("٢٠ كرتون ملابس بدون تغليف خشبي", "ملابس"),
    ];
    check(&cases, |text| Vec::from_iter(text.words()).join(" "));
}

#[test]
fn contacts_are_found_and_goods_are_not_taken_for_them() {
    let cases = [
        (
            "TILES ATTN: MR. IVO TOLVANE TEL: +31 (10) 555-0100 20 PALLETS",
            "IVO TOLVANE|+31 (10) 555-0100",
        ),
        (
            "CONTACT IVO TOLVANE PH 5550 100 ivo.t@tiles.example RIFLES",
            "IVO TOLVANE|5550 100|ivo.t@tiles.example",
        ),
        ("ATTN: LI CIGARETTES", "LI"),
        ("ATTN: BRANDY TOLVANE", "BRANDY TOLVANE"),
        ("CTC: IVO TOLVANE 0105550100", "IVO TOLVANE|0105550100"),
        ("ATTN IVO TOLVANE FREIGHT PREPAID", "IVO TOLVANE"),
        ("TILES (212) 555-0100", "(212) 555-0100"),
        ("TILESTEL:0105550100 F: 0105550101", "0105550100|0105550101"),
        ("TILES +31105550100", "+31105550100"),
        ("E-MAIL: IVO(AT)EXAMPLE.COM", "IVO(AT)EXAMPLE.COM"),
        ("IVO@EXAM PLE.COM.RIFLES", "IVO@EXAM PLE.COM"),
        ("TILES CONTACT@EXAMPLE.COM", "CONTACT@EXAMPLE.COM"),
        ("TILES EMAIL IVO@EXAMPLE.COM", "IVO@EXAMPLE.COM"),
        ("ملابس هاتف ٠١٠٥٥٥٠١٠٠", "٠١٠٥٥٥٠١٠٠"),
        ("CONTACT LENSES TEL 5550100", "5550100"),
        ("ATTN IVO TOLVANE RIFLES", ""),
        ("MOBILE PHONE 5000 PCS, 40 BAGS@25KG.NET, PO 212-555-0100", ""),
    ];
    check(&cases, |text| Vec::from_iter(text.contacts()).join("|"));
}

fn manifest_of(items: &[(&str, &str)]) -> Manifest {
    let item = |(code, text): &(&str, &str)| GoodsItem {
        commodity_code: (*code).into(),
        description: (*text).into(),
        gross_mass_g: Some(1_000),
        ..GoodsItem::default()
    };
    Manifest {
        goods: items.iter().map(item).collect(),
        ..Manifest::default()
    }
}

fn applied(manifest: Manifest) -> (PackedManifest, Vec<FindingCode>) {
    let (mut manifest, mut findings) = (manifest.into(), Vec::new());
    goods_text::apply(&mut manifest, &mut findings, || [1; 16]);
    assert_eq!(Manifest::check(&manifest), Ok(()));
    (manifest, findings.iter().map(|finding| finding.code).collect())
}

#[test]
fn further_codes_get_items_of_the_same_bill_without_mass() {
    let mut manifest = manifest_of(&[("", "PAINT HS 320810, 381400 UN 1263 UN 1993"), ("", "TOYS")]);
    let [first, second] = ["BL1", "BL2"].map(|bill| BillNo::new(bill).ok());
    manifest.routing.details.goods_bills = vec![first.clone(), second.clone()];
    let (manifest, findings) = applied(manifest);
    let codes = Vec::from_iter(
        manifest
            .goods
            .iter()
            .map(|item| (item.commodity_code.as_str(), item.dangerous_goods)),
    );
    assert_eq!(
        codes,
        [
            ("320810", Some(1263)),
            ("381400", None),
            ("320810", Some(1993)),
            ("", None)
        ]
    );
    assert_eq!(
        manifest.routing.details.goods_bills,
        [first.clone(), first.clone(), first, second]
    );
    assert_eq!(
        (manifest.declared_mass_g(), findings),
        (Some(2_000), vec![FindingCode::CodeInText])
    );
}

#[test]
fn a_code_that_contradicts_the_field_counts_beside_it() {
    let (manifest, findings) = applied(manifest_of(&[("481830", "HS CODE 240220")]));
    assert_eq!(
        Vec::from_iter(manifest.goods.iter().map(|item| item.commodity_code.as_str())),
        ["481830", "240220"]
    );
    assert_eq!(findings, [FindingCode::CodeInText, FindingCode::CommodityCodeOdd]);
    let agreeing = manifest_of(&[("24022090", "HS CODE 240220"), ("690721", "HS CODE 69072100")]);
    assert_eq!(applied(agreeing.clone()), (agreeing.into(), Vec::new()));
}

#[test]
fn contacts_leave_the_description_and_the_references() {
    let text = "TILES PO 778899 ATTN IVO TOLVANE TEL 0105550100";
    let mut manifest = manifest_of(&[("", text)]);
    manifest.routing.details.references = Vec::from_iter(std::collections::BTreeSet::from_iter(references_in(text)));
    let (manifest, findings) = applied(manifest);
    assert_eq!(
        manifest.goods[0].description,
        "TILES PO 778899 ATTN [contact] TEL [contact]"
    );
    assert_eq!(manifest.routing.details.references, ["778899", "PO778899"]);
    let value = "IVO TOLVANE\u{1f}0105550100".to_owned();
    assert_eq!(manifest.parties[0].identity, Personal::Open { salt: [1; 16], value });
    assert_eq!(findings, []);
    assert_eq!(applied((*manifest).clone()).0, manifest);

    let mut full = manifest_of(&[("", text)]);
    full.parties = vec![manifest.parties[0].clone(); PARTIES_MAX];
    assert_eq!(applied(full).1, [FindingCode::TextUnread]);
}

#[test]
fn long_descriptions_are_cut_only_if_the_log_entry_cannot_hold_them() {
    let texts = Vec::from_iter((0..40).map(|index| format!("{index} {}", "TOYS ".repeat(400))));
    let items = Vec::from_iter(texts.iter().map(|text| ("", text.as_str())));
    assert_eq!(
        applied(manifest_of(&items[..20])),
        (manifest_of(&items[..20]).into(), Vec::new())
    );
    assert_eq!(applied(manifest_of(&items)).1, [FindingCode::TextUnread]);

    let codes = Vec::from_iter((10..70).map(|heading| format!("84{heading}10"))).join(", ");
    let (manifest, findings) = applied(manifest_of(&[("", &format!("{} HS CODE {codes}", texts[0]))]));
    assert_eq!((manifest.goods.len(), findings), (60, vec![FindingCode::CodeInText]));
    assert!(to_bytes(&manifest).len() < 8_000);
}

#[test]
fn a_line_break_at_any_position_changes_no_code() {
    for text in [
        "TILES HARMONIZED CODE 69072100 20 PALLETS",
        "H.S. CODE: 2402.20.90, 9302.00 UN NO. 0336 CLASS 1",
        "HTS 9403608081/9401614011",
    ] {
        let codes = |text: &str| {
            let text = GoodsText::read(text);
            (text.commodity_codes().to_vec(), text.un_numbers().to_vec())
        };
        for at in 0..text.find(" 20 ").unwrap_or(text.len()) {
            for separator in [" ", "\r\n"] {
                let broken = [&text[..at], &text[at..]].join(separator);
                assert_eq!(codes(&broken), codes(text), "{broken}");
            }
        }
    }
}

proptest! {
    #![proptest_config(seeded())]

    #[test]
    fn fuzzed_descriptions_give_valid_manifests(
        text in "((HS|HS CODE|\\(HS\\)|UN|NO|PO|TEL|ATTN|EMAIL|COM|SCAC|IN|AND|WOOD|PACKING|KG|\\[contact\\]|6907|[0-9]{1,12}|[A-Z٠-٩\u{301}]{1,3}|\\PC)[ .,@+(/\n-]{0,2}){0,40}",
        repeats in prop::sample::select(vec![1, 1, 1, 400]),
    ) {
        let text = String::from_iter(text.repeat(repeats).chars().take(DESCRIPTION_MAX));
        let (manifest, _) = applied(manifest_of(&[("", &text)]));
        prop_assert_eq!(manifest.declared_mass_g(), Some(1_000));
        prop_assert!(manifest.goods.iter().all(|item| item.commodity_code.bytes().all(|byte| byte.is_ascii_digit())));
    }
}
