//! Tests of names that match by coincidence (chance matches), of details that corroborate them, and of the curve of hit
//! rate by threshold.

use portcullis_watchlist::{DEFAULT_THRESHOLD, Index, ListError, read_list, threshold_curve};

fn official_list_index(name: &str, kind: &str) -> Index {
    let text = format!(
        "id,schema,name,aliases,countries,identifiers\n1,{kind},{name},,RUSSIAN FEDERATION,770123;7700000016;IMO9000003\n"
    );
    Index::new(vec![read_list(text.as_bytes()).unwrap()])
}

#[test]
fn chance_match_needs_shared_detail_or_lower_threshold_or_short_list() {
    for (declared, listed, kind) in [
        ("Zarko", "Zarvo", "Company"),
        ("Sarwo GmbH", "OOO Zarvo", "Company"),
        ("Quillon Inc", "QUILLON", "Vessel"),
        ("QXZ Ltd", "QXZ", "Company"),
        ("Zarvenka Systems", "Zarvenko", "Company"),
        ("Silver Falcon Systems", "Silver Falcon LLC", "Company"),
    ] {
        let index = official_list_index(listed, kind);
        let hits = |details: &[&str]| index.check_party(declared, details, DEFAULT_THRESHOLD).unwrap();
        assert_eq!(hits(&["1 Dock Road, Santos", "BR"]), [], "{declared}");
        for (detail, reason) in [
            ("RU", "same country RU"),
            ("Milden, Russia", "same country RU"),
            ("Reg. 770123", "same identifier 770123"),
        ] {
            assert!(hits(&[detail])[0].reason.ends_with(reason), "{declared}");
        }
        assert_eq!(index.check_name(declared, 60).unwrap().len(), 1, "{declared}");
        let local = Index::new(vec![
            read_list(format!("Name,Type\n{listed},{kind}\n").as_bytes()).unwrap(),
        ]);
        assert_eq!(
            local.check_name(declared, DEFAULT_THRESHOLD).unwrap().len(),
            1,
            "{declared}"
        );
    }
}

#[test]
fn exact_name_or_rare_word_matches_regardless_of_country() {
    for (declared, listed) in [
        ("QXZ", "QXZ LLC"),
        ("Falcon Ltd", "OOO Falcon"),
        ("Zarvo GmbH", "Zarvo"),
        ("Zarvo GmbH", "PJSC Zarvo"),
        ("Sarwo LLC", "OOO Zarvo"),
        ("Zarko LLC", "OOO Zarvo"),
        ("Zarvenka", "Zarvenko"),
        ("Brellik Trading", "Brellik"),
        ("Example GmbH c/o Silver Falcon", "Silver Falcon LLC"),
    ] {
        let index = official_list_index(listed, "Company");
        assert_eq!(
            index.check_party(declared, &["BR"], DEFAULT_THRESHOLD).unwrap().len(),
            1,
            "{declared}"
        );
    }
}

#[test]
fn long_identifier_is_found_in_free_text() {
    let index = official_list_index("Zarvo", "Company");
    for (text, hits) in [
        ("Dock Road 1, INN:7700000016", 1),
        ("7700000016 12 pumps", 1),
        ("spares for IMO 9000003", 1),
        ("770123 Milden", 0),
        ("9000003 bolts", 0),
    ] {
        assert_eq!(index.check_identifiers_in(text).len(), hits, "{text}");
    }
}

#[test]
fn curve_reports_hit_rate_and_recall_per_threshold() {
    let index = official_list_index("Zarvenko Brellik", "Company");
    let curve = threshold_curve(
        &index,
        b"Zarvenko Brellik\nZarvenka Brellik\n\nHonest Cocoa\nExample Tiles\n",
    )
    .unwrap();
    let point_at = |threshold| {
        let point = curve.iter().find(|point| point.threshold == threshold).unwrap();
        (
            point.hits_per_1000,
            [point.recall_wrapped, point.recall_misspelt, point.recall_in_sentence],
        )
    };
    assert_eq!(point_at(70), (500.0, [None, Some(1.0), Some(1.0)]));
    assert_eq!(point_at(80), (500.0, [None, Some(1.0), Some(0.0)]));
    assert_eq!(point_at(90), (250.0, [None, Some(0.0), Some(0.0)]));
    assert_eq!(threshold_curve(&index, b"\n"), Err(ListError::Empty));
    assert!(matches!(
        threshold_curve(&index, &[b'x'; 1_001]),
        Err(ListError::Row { line: 1, .. })
    ));
}

#[test]
fn short_word_after_long_legal_form_is_part_of_the_name() {
    let index = official_list_index(
        "Obshchestvo s ogranichennoy otvetstvennostyu QXZ Tekhnologii",
        "Company",
    );
    let hits = |name| index.check_name(name, DEFAULT_THRESHOLD).unwrap().len();
    assert_eq!([hits("OOO QXZ Tekhnologii"), hits("OOO Tekhnologii")], [1, 0]);
}

#[test]
fn address_words_hit_only_as_a_name_or_with_a_shared_detail() {
    for (declared, listed, country, hits) in [
        ("THIRD FLOOR, 12 MARKET ROAD, CHENNAI", "Third Floor", "IN", 0),
        ("Example Tiles\nTHIRD FLOOR, 12 MARKET ROAD", "Third Floor", "IN", 0),
        ("OFFICE 39, HARBOUR TOWER, DUBAI", "Office 39", "AE", 0),
        ("UNIT 110, 5 DOCK ROAD, LEEDS", "Unit 110", "GB", 0),
        ("Example Inc\nMAIN STREET 1095 DAYTON", "Main Street 1095", "US", 0),
        ("Third Floor", "Third Floor", "IN", 1),
        ("Example GmbH c/o Office 39", "Office 39", "DE", 1),
        ("Office 39, Milden Road, Kazan", "Office 39", "RU", 1),
        ("NORTH GATE, 5 Quay Road", "North Gate Ltd", "BR", 1),
        ("Market Square LLC, 1 Dock Road", "OOO Market Square", "BR", 1),
    ] {
        let index = official_list_index(listed, "Company");
        let found = index.check_party(declared, &[country], DEFAULT_THRESHOLD).unwrap();
        assert_eq!(found.len(), hits, "{declared}");
    }
}

#[test]
fn ordinary_word_with_another_number_is_no_hit_even_in_the_same_country() {
    for (declared, listed, hits) in [
        ("DEPT048", "Department 154", 0),
        ("DEPT048", "Department 140/14", 0),
        ("DEPARTMENT", "Department 154", 0),
        ("Division 12", "Division 39", 0),
        ("Platform 7", "Platform 21", 0),
        ("DEPT 154", "Department 154", 1),
        ("Department 140", "Department 140/14", 1),
        ("Zarvenko 2", "Zarvenko 7", 1),
    ] {
        let index = official_list_index(listed, "Company");
        let found = index.check_party(declared, &["RU"], DEFAULT_THRESHOLD).unwrap();
        assert_eq!(found.len(), hits, "{declared}");
    }
}
