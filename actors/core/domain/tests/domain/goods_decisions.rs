//! Tests the decisions that depend on goods descriptions: comparison, targeting rules and the warning of people.

use portcullis_domain::air::{AirCheck, words_explaining_carbon_dioxide};
use portcullis_domain::checks::CheckKind;
use portcullis_domain::command::{DocumentCommand, ExternalBody, Revision, TargetingCommand, VisitCommand};
use portcullis_domain::evidence::Score;
use portcullis_domain::gas::GasReading;
use portcullis_domain::inspection::Stage;
use portcullis_domain::manifest::Manifest;
use portcullis_domain::routing::{Bill, BillNo};
use portcullis_domain::selection::Channel;
use portcullis_domain::targeting::{BinaryOp, Condition, Expr, Field, Quantifier, RuleSpec};
use portcullis_domain::version::Version;
use proptest::prelude::*;
use proptest::sample::{Index, select, subsequence};

use crate::documents::{announcement, goods_document};
use crate::goods_text::seeded;
use crate::selection::port::{NOTE, Port};

const CONTAINER: &str = "MSKU1234565";
const CUSCAR: &str = "edifact/cuscar/d95b";
const DECLARATION: &str = "wco-dm/3.6";

fn document(format: &str, code: &str, text: &str) -> Manifest {
    let mut manifest = goods_document(format, &format[..3], code, 12, "BR");
    manifest.goods[0].description = text.into();
    manifest
}

/// Sends a document as a node does, and returns whether the container is then released.
fn submit(port: &mut Port, manifest: Manifest) -> bool {
    let (announcement, revision) = (announcement(manifest), Revision::Replacement);
    let mut body = ExternalBody::Document(DocumentCommand::Declare { announcement, revision });
    port.ledger.read_goods_text(&mut body, || [1; 16]);
    port.external("tos", body).unwrap();
    if port.stage(CONTAINER) == Stage::Announced {
        port.profile_and_select(CONTAINER);
    }
    port.stage(CONTAINER) == Stage::Released
}

fn submit_text(port: &mut Port, text: &str) -> bool {
    submit(port, document(CUSCAR, "", text))
}

fn is_held_for_carbon_dioxide(port: &mut Port) -> bool {
    let gases = vec![GasReading {
        gas: "carbon_dioxide".parse().unwrap(),
        concentration: Score::from_f64(4_000.0).ok(),
        detection_limit: Score::from_f64(50.0).unwrap(),
        over_range: false,
    }];
    let check = AirCheck {
        gases,
        vented: false,
        measured_at: None,
    }
    .into();
    let inspection = port.case(CONTAINER).no;
    port.external(
        "ana",
        ExternalBody::Visit(VisitCommand::RecordAir { inspection, check }),
    )
    .unwrap();
    port.stage(CONTAINER) == Stage::Held
}

fn add_rule(port: &mut Port, field: Field, term: &str) {
    let test = Expr::Binary(
        BinaryOp::Contains,
        Expr::Field(field).into(),
        Expr::String(term.to_owned()).into(),
    );
    let spec = RuleSpec {
        name: format!("has-{term}").parse().unwrap(),
        source: format!("goods.exists(item, {}.contains('{term}'))", field.name()),
        condition: Condition::new(Expr::Goods(Quantifier::Exists, test.into())).unwrap(),
        action: Channel::Scan,
        sensors: Vec::new(),
        review_unknown: false,
        urgency: Default::default(),
        owner: "analyst".parse().unwrap(),
        from: None,
        until: None,
        note: NOTE,
    };
    port.targeting("analyst", TargetingCommand::AddRule(spec.into()))
        .unwrap();
}

#[test]
fn a_packing_clause_or_qualifier_does_not_silence_the_warning_of_people() {
    for text in [
        "VACUUM FLASK THIS SHIPMENT CONTAINS NO WOOD PACKING MATERIAL",
        "STAINLESS STEEL COFFEE MUG",
        "VACUUM FLASK HS CODE 961700, WOOD PALLETS HS CODE 441520",
    ] {
        let mut port = Port::without_budget(Version::NEWEST);
        assert!(submit_text(&mut port, text));
        assert!(is_held_for_carbon_dioxide(&mut port), "{text}");
        port.assert_consistent();
    }
}

#[test]
fn only_the_goods_themselves_explain_carbon_dioxide() {
    let words = |code, text| Vec::from_iter(words_explaining_carbon_dioxide(&document(CUSCAR, code, text))).join(", ");
    for (text, expected) in [
        ("300 BAGS OF BRAZILIAN GREEN COFFEE", "brazilian green coffee"),
        ("NO WOOD PACKING MATERIAL FRESH BANANAS SUNNY", "fresh bananas"),
        ("TOYS, YELLOW ONIONS IN BAGS", "yellow onions"),
        ("VACCINES PACKED WITH DRY ICE", "dry ice"),
        ("SACS DE CAFÉ VERT", "cafe vert"),
        ("موز طازج", "موز طازج"),
    ] {
        assert_eq!(words("", text), expected);
    }
    assert_eq!(words("080390", "BANANAS"), "");
    let others = "T-SHIRTS ORANGE|MUG, COFFEE|SOFA COLOUR: RED WINE|CHAIRS OF PINE WOOD|PUMPS IN PLYWOOD CASES|RICE COOKER|\
        BOXES FOR BANANAS|COFFEE 12 OZ MUG|FRUIT AND VEGETABLE PEELER|ARTIFICIAL FLOWERS|TOYS, NO MEAT, FRUITS OR SEEDS|\
        DRY ICE MACHINE|TOYS WITHOUT DRY ICE|TASSE À CAFÉ|WOOD FREE PAPER|PUMPS, PACKING: PLYWOOD|NON-WOOD PACKING|\
        PUMPS. PALLETS MADE OF TIMBER|CHAIRS, MATERIAL: PLYWOOD|COFFEE, TEA AND WATER MUGS|20 WOOD PALLETS|WINE SET 4 PCS";
    let explaining = Vec::from_iter(others.split('|').filter(|text| !words("", text).is_empty()));
    assert!(explaining.is_empty(), "{explaining:?}");
}

#[test]
fn a_manifest_of_cigarettes_contradicts_a_declaration_of_napkins() {
    let documents = [
        document(CUSCAR, "", "CIGARETTES HS CODE 240220"),
        document(DECLARATION, "48183000", "NAPKINS"),
    ];
    for first in [0, 1] {
        let mut port = Port::without_budget(Version::NEWEST);
        assert!(submit(&mut port, documents[first].clone()));
        assert!(!submit(&mut port, documents[1 - first].clone()));
        port.assert_consistent();
    }
}

fn manifest_with(items: &[(&str, &str)]) -> Manifest {
    let mut manifest = document(CUSCAR, "", "");
    manifest.goods = items
        .iter()
        .flat_map(|(code, text)| document(CUSCAR, code, text).goods)
        .collect();
    for item in &mut manifest.goods[1..] {
        item.gross_mass_g = Some(0);
    }
    manifest
}

#[test]
fn the_goods_check_passes_only_if_the_declaration_accounts_for_every_item() {
    for (items, expected) in [
        (&[("240220", "CIGARETTES"), ("", "TISSUES")][..], "failed"),
        (&[("481830", "NAPKINS"), ("240220", "")], "failed"),
        (&[("", "CIGARETTES")], "failed"),
        (&[("", "900 CARTONS FILTER CIGARETTES")], "failed"),
        (&[("", "CHERRY FLAVOUR CIGARETTES")], "failed"),
        (&[("", "PIPE TOBACCO")], "failed"),
        (&[("", "ELECTRONIC GOODS CIGARETTES")], "failed"),
        (&[("", "ELECTRONIC EQUIPMENT AND CIGARETTES")], "failed"),
        (&[("", "GLUE AND AMMUNITION")], "failed"),
        (&[("", "WATER PUMP & RIFLES")], "failed"),
        (&[("", "CHARGERS AND ELECTRONIC DISPOSABLE CIGARETTES")], "not_made"),
        (&[("", "CIGARETTE AND CIGAR CASES")], "not_made"),
        (&[("", "CIGARETTE FILTERS, TOY RIFLES")], "not_made"),
        (&[("481830", "NAPKINS AND RIFLES")], "failed"),
        (&[("", "SERVIETTES")], "not_made"),
        (&[("", "NAPKINS, NO ALCOHOL OR TOBACCO")], "not_made"),
        (&[("", "CIGAR BANDS, WIPES FOR RIFLES")], "not_made"),
        (&[("481830", "NAPKINS"), ("392410", "CUPS")], "not_made"),
        (&[("", "20 CARTONS OF NAPKINS")], "passed"),
        (&[("4818", "SERVIETTES"), ("", "FREIGHT PREPAID")], "passed"),
    ] {
        let documents = [manifest_with(items), document(DECLARATION, "48183000", "PAPER NAPKINS")];
        for first in [0, 1] {
            let mut port = Port::without_budget(Version::NEWEST);
            submit(&mut port, documents[first].clone());
            let is_released = submit(&mut port, documents[1 - first].clone());
            let checks = port.ledger.checks(&port.case(CONTAINER));
            let goods = checks.iter().find(|check| check.kind == CheckKind::Goods).unwrap();
            assert_eq!(
                (goods.state.as_str(), is_released),
                (expected, expected != "failed"),
                "{items:?}"
            );
        }
    }
}

#[test]
fn a_declaration_need_not_list_the_goods_of_another_bill() {
    let bills = ["AAA111", "BBB222"].map(|number| Bill {
        number: BillNo::new(number).unwrap(),
        house: false,
    });
    let mut manifest = manifest_with(&[("481830", "NAPKINS"), ("240220", "CIGARETTES")]);
    manifest.routing.bills = bills.to_vec();
    manifest.routing.details.goods_bills = bills.iter().map(|bill| Some(bill.number.clone())).collect();
    for (bill, is_released) in bills.into_iter().zip([true, false]) {
        let mut declaration = document(DECLARATION, "48183000", "NAPKINS");
        declaration.routing.bills = vec![bill];
        let mut port = Port::without_budget(Version::NEWEST);
        assert!(submit(&mut port, manifest.clone()));
        assert_eq!(submit(&mut port, declaration), is_released);
    }
}

#[test]
fn revised_words_are_compared_wherever_the_code_is() {
    for (first, amended, is_released) in [
        ("TOYS", "TOYS AND IVORY", false),
        ("PUZZLES", "PUZLES FREIGHT PREPAID", true),
        ("", "TOYS", true),
        ("", "RIFLES", false),
    ] {
        for places in [[0, 0], [0, 1], [1, 0], [1, 1]] {
            let mut port = Port::without_budget(Version::NEWEST);
            let results = [(first, places[0]), (amended, places[1])].map(|(words, place)| {
                let (field, suffix) = [("950300", ""), ("", " HS CODE 950300")][place];
                submit(&mut port, document(CUSCAR, field, &format!("{words}{suffix}")))
            });
            assert_eq!(results, [true, is_released], "{amended} {places:?}");
        }
    }
}

#[test]
fn a_changed_code_in_the_text_is_no_typing_error() {
    for amended in ["CHEMICALS HS CODE 284440 UN 3077", "CHEMICALS HS CODE 283329 UN 2915"] {
        let mut port = Port::without_budget(Version::NEWEST);
        assert!(submit_text(&mut port, "CHEMICALS HS CODE 283329 UN 3077"));
        assert!(!submit_text(&mut port, amended), "{amended}");
        port.assert_consistent();
    }
}

#[test]
fn an_amendment_cannot_hide_other_goods_among_stock_phrases() {
    for (first, amended) in [
        ("TOYS", "TOYS NO WOOD PACKING RIFLES"),
        ("TOYS", "TOYS AK47"),
        ("TOYS HS CODE 950300", "TOYS AND RIFLES HS CODE 950300"),
        ("TOYS, NO BATTERIES", "TOYS, BATTERIES"),
        ("CIGARETTES", "FREIGHT PREPAID"),
        ("20 PALLETS", "20 PALLETS CIGARETTES"),
    ] {
        let mut port = Port::without_budget(Version::NEWEST);
        assert!(submit_text(&mut port, first));
        assert!(!submit_text(&mut port, amended), "{amended}");
    }
}

#[test]
fn nothing_hides_goods_from_a_rule_on_the_description() {
    for (text, is_released) in [
        ("TOYS NO RIFLES", false),
        ("TOYS ATTN: RIFLES", false),
        ("TOYS ATTN: LI RIFLESCOPES", false),
        ("TOYS RIF LES", false),
        ("TARIF LESSONS ATTN: IVO TOLVANE", true),
    ] {
        let mut port = Port::without_budget(Version::NEWEST);
        add_rule(&mut port, Field::Description, "RIFLE");
        assert_eq!(submit_text(&mut port, text), is_released, "{text}");
    }
}

#[test]
fn a_description_of_2000_characters_is_ordinary() {
    let mut port = Port::without_budget(Version::NEWEST);
    assert!(submit_text(&mut port, &"TOYS ".repeat(400)));
    let stored = port.case(CONTAINER).manifest.goods[0].description.len();
    assert_eq!(stored, 2_000);
}

#[test]
fn a_document_from_before_the_upgrade_can_be_resent_and_is_still_compared() {
    let text = "PAINT HS CODE 320810 UN 1263 TEL 0105550100";
    let upgraded = || {
        let mut port = Port::without_budget(Version::V6);
        assert!(submit_text(&mut port, text));
        port.external("admin", ExternalBody::FinishUpgrade { version: Version::V7 })
            .unwrap();
        port
    };
    let mut port = upgraded();
    let before = port.case(CONTAINER);
    assert!(submit_text(&mut port, text));
    assert_eq!(port.case(CONTAINER), before);
    assert!(submit_text(&mut port, &format!("{text} FREIGHT PREPAID")));
    assert!(!submit(&mut upgraded(), document(DECLARATION, "48183000", "NAPKINS")));
}

const GOODS: &[(&str, &str)] = &[
    ("CIGARETTES", "240220"),
    ("PAPER NAPKINS", "48183000"),
    ("FRESH BANANAS", "080390"),
    ("COFFEE MUG", "691200"),
    ("PINE WOOD", "440711"),
    ("RIFLES", "930330"),
];
const STOCK_PHRASES: &[&str] = &[
    "FREIGHT PREPAID",
    "SHIPPER'S LOAD, STOW & COUNT",
    "SAID TO CONTAIN 120 CARTONS",
    "THIS SHIPMENT CONTAINS NO WOOD PACKING MATERIAL",
    "ON WOODEN PALLETS",
    "INVOICE NO. 2402/17",
    "FRET PRÉPAYÉ",
    "SIN EMBALAJE DE MADERA",
    "KEINE HOLZVERPACKUNG",
];

/// Returns the same goods twice, as a code and a description: first plainly, then as a carrier might write them.
fn spellings() -> impl Strategy<Value = [(&'static str, String); 2]> {
    let label = select(&["HS CODE ", "H.S.CODE:", "HTS# ", "NCM "][..]);
    let choices = (
        select(GOODS),
        any::<bool>(),
        prop::option::of(label),
        subsequence(STOCK_PHRASES, 0..4),
        any::<[Index; 2]>(),
    );
    choices.prop_map(|((name, code), has_code, label, mut parts, [position, line_end])| {
        let (code, label) = if has_code { (code, label) } else { ("", None) };
        let goods = label.map_or(name.to_owned(), |label| format!("{name} {label}{code}"));
        parts.insert(position.index(parts.len() + 1), &goods);
        let mut text = Vec::from_iter(parts.join(" ").chars());
        text.insert(line_end.index(text.len()), '\n');
        [
            (code, name.to_owned()),
            (if label.is_some() { "" } else { code }, String::from_iter(text)),
        ]
    })
}

proptest! {
    #![proptest_config(seeded())]

    #[test]
    fn stock_phrases_line_breaks_and_the_place_of_a_code_change_no_decision(
        first in spellings(),
        second in spellings(),
        second_format in select(&[CUSCAR, DECLARATION][..]),
    ) {
        let [plain, written] = [0, 1].map(|at| {
            let mut port = Port::without_budget(Version::NEWEST);
            add_rule(&mut port, Field::HsCode, "2402");
            add_rule(&mut port, Field::Description, "RIFLES");
            add_rule(&mut port, Field::Words, "wood");
            submit(&mut port, document(CUSCAR, first[at].0, &first[at].1));
            let first_stage = port.stage(CONTAINER);
            submit(&mut port, document(second_format, second[at].0, &second[at].1));
            (first_stage, port.stage(CONTAINER), is_held_for_carbon_dioxide(&mut port))
        });
        prop_assert_eq!(plain, written);
    }
}

/// Returns a CUSCAR with this number, and 12 t for each bill.
fn cuscar_of_bills(number: usize, bills: &[&str], code: &str, text: &str) -> Manifest {
    let mut manifest = goods_document(CUSCAR, &format!("M{number}"), code, 12, "BR");
    manifest.goods[0].description = text.into();
    manifest.goods = vec![manifest.goods[0].clone(); bills.len()];
    let numbers = bills.iter().map(|bill| bill.parse::<BillNo>().unwrap());
    manifest.routing.details.goods_bills = numbers.clone().map(Some).collect();
    manifest.routing.bills = numbers.map(|number| Bill { number, house: false }).collect();
    manifest
}

#[test]
fn either_copy_of_a_consignment_can_be_cancelled() {
    for (cancelled, tonnes) in [(0, 12), (1, 24)] {
        let mut port = Port::without_budget(Version::NEWEST);
        let documents = [
            cuscar_of_bills(1, &["B1", "B2"], "090111", "COFFEE"),
            cuscar_of_bills(2, &["B1"], "090111", "COFFEE JUTE"),
        ];
        let reference = documents[cancelled].document.clone().unwrap().reference.unwrap();
        for document in documents {
            submit(&mut port, document);
        }
        let equipment = CONTAINER.parse().unwrap();
        let cancel = DocumentCommand::Cancel { equipment, reference };
        port.external("tos", ExternalBody::Document(cancel)).unwrap();
        assert_eq!(
            port.case(CONTAINER).manifest.declared_mass_g(),
            Some(tonnes * 1_000_000)
        );
        port.assert_consistent();
    }
}

#[test]
fn other_goods_under_the_same_bill_add_their_mass() {
    let mut port = Port::without_budget(Version::NEWEST);
    submit(&mut port, cuscar_of_bills(1, &["B1"], "090111", "COFFEE"));
    submit(&mut port, cuscar_of_bills(2, &["B1"], "180100", "COCOA"));
    assert_eq!(port.case(CONTAINER).manifest.declared_mass_g(), Some(24_000_000));
}

proptest! {
    #![proptest_config(seeded())]

    #[test]
    fn resending_or_rewording_a_manifest_never_raises_the_allowed_mass(
        documents in proptest::collection::vec(
            (
                subsequence(&["B1", "B2", "B3"], 1..=3),
                select(&["090111", "0901", ""]),
                select(&["GREEN COFFEE", "GREEN COFFEE JUTE", "COFFEE HS CODE 090111", "ARABICA"]),
            ),
            2..5,
        ),
    ) {
        let (mut port, mut declared) = (Port::without_budget(Version::NEWEST), std::collections::BTreeSet::new());
        for (number, (bills, code, text)) in documents.into_iter().enumerate() {
            submit(&mut port, cuscar_of_bills(number, &bills, code, text));
            declared.extend(bills);
            let allowed_g = port.case(CONTAINER).manifest.declared_mass_g();
            prop_assert_eq!(allowed_g, Some(declared.len() as u64 * 12_000_000));
        }
        port.assert_consistent();
    }

    #[test]
    fn a_word_before_a_controlled_good_hides_it_only_if_it_names_another_product(
        word in prop_oneof![
            select(&["FILTER", "FLAVOUR", "PIPE", "PAPER", "TUBE", "MACHINE", "SAFE", "SCOPE", "CASK", "COLOUR", "HUNTING"])
                .prop_map(str::to_owned),
            "Q[A-Z]{3,8}",
        ],
        goods in select(&["CIGARETTES", "CIGARS", "RIFLES", "PISTOLS"]),
    ) {
        for (word, is_released) in [(word.as_str(), false), ("TOY", true)] {
            let mut port = Port::without_budget(Version::NEWEST);
            submit(&mut port, document(DECLARATION, "09011100", "COFFEE"));
            prop_assert_eq!(submit_text(&mut port, &format!("900 CARTONS {word} {goods}")), is_released);
        }
    }
}
