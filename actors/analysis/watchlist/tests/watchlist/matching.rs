//! Tests of name and identifier matching, the index, and evaluation on labelled pairs.

use portcullis_watchlist::EntryKind::{Organisation, Party, Person, Vessel};
use portcullis_watchlist::{DEFAULT_THRESHOLD, Index, MatchedOn, QueryError, compare_names, evaluate_pairs, read_list};

use crate::fixtures::{OFAC_CSV, PLAIN_CSV, Random};

#[test]
fn variants_of_a_name_are_hits() {
    for (query, listed, kind) in [
        ("Zarvenko Shipping L.L.C.", "ООО «Зарвенко Шиппинг»", Organisation),
        (
            "Zarvenko Ltd",
            "Общество с ограниченной ответственностью Зарвенко",
            Organisation,
        ),
        ("Zarvenko AG", "Zarvenko GmbH", Organisation),
        (
            "Brellik Intl. Trdg Co",
            "The Brellik International Trading Company",
            Organisation,
        ),
        ("Brellik Consol. Freight", "Brellik Consolidated Freight", Organisation),
        ("Zarvenko Group", "Zarvenko", Organisation),
        ("Q.X.Z. Marine", "QXZ Marine", Party),
        ("NQT Brellik", "North Quillon Timber Brellik", Organisation),
        (
            "Zarvenko Brellik Quillon Consolidat",
            "Zarvenko Brellik Quillon Consolidators",
            Organisation,
        ),
        ("M/V Quillon Star II", "QUILLON STAR 2", Vessel),
        ("Mirko Tolvane", "TOLVANE, Mirko Andrev", Person),
        ("M. Tolvane", "Mirko Tolvane", Person),
        ("MirkoTolvane", "Mirko Tolvane", Party),
        ("Mirk0v T\u{43e}lvane", "Mirkov Tolvane", Person),
        ("Youssef Tolvane", "Jusuf Tolwane", Person),
        ("Abdulkarim Zarbuni", "Abd al-Karim al-Zarbouni", Person),
        ("Karim Zarbuni", "كريم زربوني", Person),
        ("Lou Qianzhe", "楼千哲", Person),
        ("VANTEK OIL COMP", "Vantek Oil Company", Organisation),
        ("ZARVENKO PRECIS INSTR", "Zarvenko Precision Instruments", Organisation),
        ("ZARVENKO MCHNRY CORPOR", "Zarvenko Machinery Corporation", Organisation),
        (
            "To the order of Zarvenko Shipping LLC",
            "Zarvenko Shipping LLC",
            Organisation,
        ),
        (
            "Zarvenko Shipping LLC c/o Example Forwarding GmbH",
            "Zarvenko Shipping LLC",
            Organisation,
        ),
        (
            "Example Forwarding as agents for Zarvo, 1 Dock Road",
            "OOO Zarvo",
            Organisation,
        ),
        (
            "Example Bank on behalf of Mirko Tolvane",
            "TOLVANE, Mirko Andrev",
            Person,
        ),
        (
            "held by Zarvenko Shipping until further notice",
            "Zarvenko Shipping LLC",
            Organisation,
        ),
        (
            "OSTRAVA BRELLIK MARINE SERVI\nCES CORP",
            "Ostrava Brellik Marine Services Corp",
            Organisation,
        ),
        (
            "LIMITED LIABILITY COMPANY ZARVENKO ",
            "Limited Liability Company Zarvenko Precision Optics",
            Organisation,
        ),
        (
            "ZARVENKO BRELLIK QUILLON MARINE INT",
            "Zarvenko Brellik Quillon Marine Integrated Pump Works",
            Organisation,
        ),
        (
            "ZARVENKO PRECISION OPTICS JOINT STO",
            "Zarvenko Precision Optics Joint Stock Company",
            Organisation,
        ),
    ] {
        let found = compare_names(query, listed, kind);
        assert!(
            found.as_ref().is_some_and(|found| found.score >= DEFAULT_THRESHOLD),
            "{query} / {listed}: {found:?}"
        );
    }
}

#[test]
fn non_latin_legal_forms_score_like_latin_ones() {
    for (listed, queries) in [
        ("주식회사 한빛정밀", "㈜한빛정밀|(주)한빛정밀|한빛정밀|한빛정밀(주)"),
        ("株式会社北斗精機", "(株)北斗精機|北斗精機（株）|㈱北斗精機|北斗精機"),
        ("北斗精机有限责任公司", "北斗精机有限公司|北斗精机公司|北斗精机"),
        ("บริษัท ซาร์เวนโก จำกัด", "บจก.ซาร์เวนโก|ซาร์เวนโก"),
        ("شركة زربوني ذ.م.م", "زربوني|زربوني المحدودة"),
        ("זרבנקו בע\"מ", "זרבנקו"),
        ("Ζαρβένκο Α.Ε.", "Ζαρβένκο|Ζαρβένκο Ανώνυμη Εταιρεία"),
        ("ПрАТ Зарвенко", "Zarvenko JSC|Приватне акціонерне товариство Зарвенко"),
        ("Công ty TNHH Zarvenko", "Zarvenko Co Ltd"),
    ] {
        let index = Index::new(vec![read_list(format!("Company\n{listed}\n").as_bytes()).unwrap()]);
        for query in queries.split('|') {
            assert_eq!(index.check_name(query, 98).unwrap().len(), 1, "{query}");
        }
    }
}

#[test]
fn a_name_is_found_among_many_with_the_same_generic_words() {
    let mut names = Vec::from_iter((0..200).map(|number| format!("Brenholm {number} General Trading Ltd")));
    let rare = [
        (0, "Quenzan General Trading Ltd"),
        (77, "Wexmek General Trading Ltd"),
        (199, "Jortash General Trading Ltd"),
    ];
    for (position, name) in rare {
        names[position] = name.to_owned();
    }
    let list = format!("Company\n{}\n", names.join("\n"));
    let index = Index::new(vec![read_list(list.as_bytes()).unwrap()]);
    for (_, name) in rare {
        let hits = index.check_name(name, 100).unwrap();
        assert_eq!(Vec::from_iter(hits.iter().map(|hit| hit.matched)), [name]);
    }
}

#[test]
fn partially_overlapping_names_do_not_match() {
    for (query, listed, kind) in [
        ("Zarvenko Shipping Ltd", "Brellik Shipping Ltd", Organisation),
        ("Zarvenko Oil", "Zarvenko Gas", Organisation),
        ("Global Trading", "Zarvenko Global Trading", Organisation),
        ("QXZ Ltd", "QXY Ltd", Organisation),
        ("Q7", "Q41", Organisation),
        ("Ltd", "Zarvenko Ltd", Organisation),
        ("Mirko Tolvane", "Sandra Tolvane", Person),
        ("Mirko", "Mirko Tolvane", Person),
        ("M. T.", "Mirko Tolvane", Person),
        ("", "", Person),
        (
            "To the order of Example Savings Bank",
            "Zarvenko Savings Bank",
            Organisation,
        ),
        ("Honest Bakery BV, 1 Dock Road, Santos, Brazil", "SANTOS", Vessel),
        (
            "Honest Global Trading Partners of Santos",
            "Global Trading LLC",
            Organisation,
        ),
        (
            "JOINT STOCK COMPANY SCIENTIFIC RESE",
            "Joint Stock Company Scientific Research Zarvenko",
            Organisation,
        ),
        (
            "ZARVENKO BRELLIK QUILLON MARINE GAS",
            "Zarvenko Brellik Quillon Marine Oil",
            Organisation,
        ),
    ] {
        let found = compare_names(query, listed, kind);
        assert!(
            found.as_ref().is_none_or(|found| found.score < DEFAULT_THRESHOLD),
            "{query} / {listed}: {found:?}"
        );
    }
}

#[test]
fn street_or_contact_does_not_match_a_one_word_name() {
    let index = Index::new(vec![
        read_list(b"Name\nVictoria\nMaria\nOOO Zarvo\nZarvenkobrellik\nMirko Tolvane\n").unwrap(),
    ]);
    for (text, hits) in [
        ("Via Victoria 12, Milano Italia", 0),
        ("Example SpA, Via Maria, Milano Italia", 0),
        ("Attn: Maria", 0),
        ("Example GmbH, attn. Ms Maria, 12 Dock Road", 0),
        ("Example GmbH, for the attention of Maria", 0),
        ("Example Ltd F/A/O Maria", 0),
        ("Attn: Mirko Tolvane", 1),
        ("Attn: Zarvenkobrellik", 1),
        ("Attn: Zarvo LLC", 1),
        ("To the order of Victoria", 1),
        ("Example GmbH c/o Zarvo, 12 Dock Road", 1),
        ("Attn: Maria c/o Zarvo", 1),
        ("Notify: Zarvo", 1),
    ] {
        let found = index.check_name(text, DEFAULT_THRESHOLD).unwrap();
        assert_eq!(found.len(), hits, "{text}: {found:?}");
    }
}

#[test]
fn goods_description_matches_party_names_but_not_commodity_words() {
    let list = "Name,Type\nZarvenko Shipping LLC,company\nOOO Zarvo,company\nGranite LLC,company\nGolden Wheat,vessel\n\
                Brellik Frozen Herring Fillets,company\nMirko Tolvane,person\n";
    let index = Index::new(vec![read_list(list.as_bytes()).unwrap()]);
    for (text, hits) in [
        ("Zarvenko Shipping LLC", 1),
        ("12 pumps for Sarwenko Shipping, on pallets", 1),
        ("Personal effects of Mirko Tolvane", 1),
        ("Pumps. Notify: Zarvo", 1),
        ("Granite", 0),
        ("Granite, polished slabs", 0),
        ("Golden wheat", 0),
        ("Frozen herring fillets", 0),
    ] {
        let found = index.check_prose(text, DEFAULT_THRESHOLD).unwrap();
        assert_eq!(found.len(), hits, "{text}: {found:?}");
    }
}

#[test]
fn local_list_splits_multi_name_cells() {
    let list = |row: &str| read_list(format!("Name,Aliases,Type\n{row}\n").as_bytes()).unwrap();
    for row in [
        "Brellik,\"Vantek Oil, #, Quillon Gas\",",
        "Brellik,Vantek Oil / #,",
        "Brellik Marine (a.k.a. #),,",
        "Brellik Marine formerly known as #,,",
        "Brellik Marine; #,,",
        "\"#, Dock Road, Santos, Brazil\",,",
        "\"#\nDock Road\",,",
        "<span class=x>#</span>,,",
    ] {
        let list = list(&row.replace('#', "Zarvenko Shipping LLC"));
        assert!(!list.warnings.is_empty(), "{row}");
        let index = Index::new(vec![list]);
        assert_eq!(
            index.check_name("Zarvenko Shipping LLC", 100).unwrap().len(),
            1,
            "{row}"
        );
        assert!(
            index.check_name("Dock Road, Santos, Brazil", 90).unwrap().is_empty(),
            "{row}"
        );
    }
    for row in [
        "\"Zarvenko Co., Ltd.\",\"Vantek Oil, Inc.\",",
        "Zarvenko (Hong Kong) Ltd,Brellik A/S,",
        "\"Tolvane, Mirko\",\"Tolwane, Mirko Andrev\",person",
    ] {
        assert_eq!((list(row).name_count(), list(row).warnings), (2, vec![]), "{row}");
    }
}

#[test]
fn vessel_name_variants_match_but_sister_ships_do_not() {
    let list = "Name,Type\nQuillon Star,vessel\nZarvo,vessel\nM/T Brellik 7,vessel\nKorvath,company\n";
    let index = Index::new(vec![read_list(list.as_bytes()).unwrap()]);
    let matched_names = |text: &str| Vec::from_iter(index.check_vessel(text).unwrap().iter().map(|hit| hit.matched));
    let templates = "#|M/V #|M.V.#|mv. \"#\"|MOTOR VESSEL #|S/S #|т/х «#»|# MV|# (20417)|# 20417|# 042W|#/12|#-0FL4KE1MA|# V.12|\
        # VOY NO. 7|# 12 W|042W #|V.42 #|# (EX DAWN)|# EX-DAWN|DAWN (EX #)|M/V DAWN EX M/V # V042|DAWN f/k/a #|# IMO 9000015";
    for (name, listed) in [
        ("QUILLON STAR", "Quillon Star"),
        ("ZARVO", "Zarvo"),
        ("BRELLIK VII", "M/T Brellik 7"),
    ] {
        for text in templates.split('|').map(|template| template.replace('#', name)) {
            assert_eq!(matched_names(&text), [listed], "{text}");
        }
    }
    let non_matching = "QUILLON STAR II|QUILLON STAR 2 042W|QUILLON STAR V|NEW QUILLON STAR|QUILLON STARS|STAR QUILLON|AS ZARVO|\
        AL ZARVO|ZARVO EXPRESS 042W|BRELLIK|BRELLIK 8|M/V KORVATH|M/V|EX";
    for text in non_matching.split('|') {
        assert!(matched_names(text).is_empty(), "{text}");
    }
}

#[test]
fn two_shared_rare_words_match_a_company_below_the_default_threshold() {
    let list = "Name,Type\nJSC Concern Korvath-Brellik,company\nZarvenko Quillon Heavy Pump Works,company\n\
        Golden Eagle Oil,company\nMirko Andrev Tolvane,person\n";
    let index = Index::new(vec![read_list(list.as_bytes()).unwrap()]);
    for (name, score) in [
        ("Korvath Brellik Telecom", Some(66)),
        ("Korwath Brellik Telecom", Some(61)),
        ("Example GmbH c/o Korvath Brellik Telecom", Some(60)),
        ("Zarvenko Quillon", Some(66)),
        ("Korvath Telecom", None),
        ("Golden Eagle Gas", None),
        ("Mirko Andrev Dorvath", None),
        ("Example Tiles\nKorvath Brellik Street", None),
    ] {
        assert_eq!(
            index.check_name(name, 50).unwrap().first().map(|hit| hit.score),
            score,
            "{name}"
        );
    }
}

#[test]
fn name_matches_with_truncated_word_and_omitted_vowels() {
    for (declared, listed) in [
        ("Zarvenko Precis Machnry", "Zarvenko Precision Machinery"),
        ("Zarvo Industr Equpmnt", "Zarvo Industrial Equipment LLC"),
        ("Zarvo Petrochem Refinry", "Zarvo Petrochemical Refinery LLC"),
        ("Brellik Tech Instrmnts", "Brellik Technical Instruments"),
        ("Brellik Petrol Corporatn", "Brellik Petroleum Corporation"),
        ("Brellik Electr Systms", "Brellik Electronic Systems"),
        ("Brellik Marit Technlgies", "Brellik Maritime Technologies"),
        ("Brellik Ind. Manufactrng", "Brellik Industrial Manufacturing"),
        ("Brellik Internat Shipng", "Brellik International Shipping"),
    ] {
        let index = Index::new(vec![read_list(format!("Name\n{listed}\n").as_bytes()).unwrap()]);
        let hits = |name: &str| index.check_name(name, DEFAULT_THRESHOLD).unwrap().len();
        let other = format!("Dorvath {}", declared.split_once(' ').unwrap().1);
        assert_eq!([hits(declared), hits(&other)], [1, 0], "{declared}");
        let found = compare_names(declared, listed, Organisation).unwrap();
        assert!(found.score >= DEFAULT_THRESHOLD, "{declared}: {found:?}");
    }
}

/// Changing this score needs a new `MATCHER_VERSION`.
#[test]
fn reason_explains_every_deduction() {
    let found = compare_names("Sarwenko Shipping Group", "ZARVENKO SHIPPING LLC", Organisation).unwrap();
    let reason = r#""sarwenko" sounds like "zarvenko" (-5); "group" is not in the listed name (-12); legal form none, listed "llc" (-2)"#;
    assert_eq!((found.score, found.reason.as_str()), (81, reason));
}

#[test]
fn identifiers_match_exactly_and_weak_aliases_score_less() {
    let index = Index::new(vec![
        read_list(OFAC_CSV.as_bytes()).unwrap(),
        read_list(PLAIN_CSV.as_bytes()).unwrap(),
    ]);
    let matching_lists = |id| Vec::from_iter(index.check_identifier(id).unwrap().iter().map(|hit| hit.list));
    assert_eq!(matching_lists("imo 9000003"), [0, 1]);
    assert_eq!(matching_lists("FLDU0000504"), [1]);
    assert!(matching_lists("FLDU0000505").is_empty() && matching_lists("900000").is_empty());
    let hits = index.check_name("zarvo", DEFAULT_THRESHOLD).unwrap();
    let hits = Vec::from_iter(hits.iter().map(|hit| (hit.list, hit.matched_on, hit.score)));
    assert_eq!(hits, [(1, MatchedOn::Alias, 100), (0, MatchedOn::WeakAlias, 80)]);
    assert_eq!(index.check_name(" - ", 1), Err(QueryError::Empty));
    assert_eq!(index.check_identifier(&"1".repeat(1_001)), Err(QueryError::TooLong));
}

#[test]
fn name_is_found_anywhere_in_a_long_text() {
    let index = Index::new(vec![read_list(b"Name\nZarvenko Shipping LLC\n").unwrap()]);
    for words_before in 0..70 {
        let text = format!(
            "{}Zarvenko Shipping LLC{}",
            "pump ".repeat(words_before),
            " valve".repeat(70 - words_before)
        );
        assert_eq!(
            index.check_name(&text, DEFAULT_THRESHOLD).unwrap().len(),
            1,
            "{words_before}"
        );
    }
}

/// Returns a random name from a small vocabulary, so that every matching rule applies often.
fn random_name(random: &mut Random) -> String {
    const WORDS: &str = "zarvenko sarwenko zarvenka zarvnko zarv. Зарвенко zar venko mirko merku mirk m. m z t tolvane \
        tolvanesi tolvnaesi mt zmt mz karim كريم krim al the ltd s.a. co joint stock company group trading trading. \
        intl 2 ii x two bin ben 千 qian zarvenkoltd a.b.c. abc abd c/o attn zarvenko: tlvn tolv comp arvenko azrvenko \
        tech nology marine marit global \
        marne systems systms technical tolvne";
    let words = Vec::from_iter(WORDS.split_whitespace());
    Vec::from_iter((0..=random.below(7)).map(|_| random.pick(&words))).join(" ")
}

#[test]
fn index_agrees_with_exhaustive_search() {
    let mut random = Random(7);
    let mut text = "Name,Kind,Weak aliases\n".to_owned();
    for _ in 0..200 {
        let kind = random.pick(&["person", "company", "party"]);
        text += &format!("{},{kind},{}\n", random_name(&mut random), random_name(&mut random));
    }
    let index = Index::new(vec![read_list(text.as_bytes()).unwrap()]);
    let mut hits = 0;
    for _ in 0..200 {
        let query = random_name(&mut random);
        let mut expected = index.check_name_exhaustively(&query, 1).unwrap();
        for threshold in [random.pick(&[1, 40, 60]), DEFAULT_THRESHOLD, 78, 90, 100] {
            expected.retain(|hit| hit.score >= threshold);
            assert!(
                index.check_name(&query, threshold).unwrap() == expected,
                "{query} at {threshold}"
            );
            hits += if threshold == DEFAULT_THRESHOLD {
                expected.len()
            } else {
                0
            };
        }
    }
    assert!(hits > 100, "{hits}");
}

#[test]
fn every_name_scores_100_against_itself() {
    let mut random = Random(11);
    for _ in 0..3_000 {
        let name = random_name(&mut random);
        assert_eq!(
            compare_names(&name, &name, Party).map(|found| found.score),
            Some(100),
            "{name}"
        );
    }
}

#[test]
fn pairs_are_counted_and_bad_files_are_rejected() {
    let pairs =
        "name1;name2;is_match\nZarvenko;Zarvenko;true\nBrellik;Brellik;no\nA;Quillon;1\nB;Quillon;1\nC;Quillon;0\n";
    let report = evaluate_pairs(pairs.as_bytes(), DEFAULT_THRESHOLD).unwrap();
    assert_eq!((report.pairs, report.true_negatives), (5, 1));
    assert_eq!((report.precision, report.recall, report.f1), (0.5, 1.0 / 3.0, 0.4));
    for (text, cause) in [
        ("name1,name2,is_match\n", "empty"),
        ("name1,name2\na,b\n", "is_match"),
        ("name1,name2,is_match\na,b,maybe\n", "line 2: is_match is \"maybe\""),
    ] {
        assert!(
            evaluate_pairs(text.as_bytes(), 70)
                .unwrap_err()
                .to_string()
                .contains(cause),
            "{text}"
        );
    }
}

#[test]
fn f1_on_the_public_pairs_is_at_least_the_target() {
    let root = std::env::var_os("PORTCULLIS_TEST_DATA").map(std::path::PathBuf::from);
    let Some(bytes) = root.and_then(|root| std::fs::read(root.join("names/pairs.csv")).ok()) else {
        portcullis_test_support::Missing::OutsideData.skip("names/pairs.csv");
        return;
    };
    let report = evaluate_pairs(&bytes, DEFAULT_THRESHOLD).unwrap();
    assert!(report.f1 >= 0.87, "{report:?}");
}
