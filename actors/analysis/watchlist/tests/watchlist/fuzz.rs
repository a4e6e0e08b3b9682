//! Seeded fuzz tests: no input may cause a panic.

use portcullis_watchlist::{Index, evaluate_pairs, read_list, read_lists};

use crate::fixtures::*;

fn mutate(bytes: &[u8], random: &mut Random) -> Vec<u8> {
    const INSERTS: [&str; 16] = [
        "\"",
        ",",
        ";",
        "\n",
        "\r",
        "<",
        "&",
        "\u{1}",
        "\u{1a}",
        "é",
        "千",
        "IMO ",
        "99999999999",
        "(",
        "'",
        " x. ",
    ];
    let mut bytes = bytes.to_vec();
    for _ in 0..=random.below(4) {
        let start = random.below(bytes.len() + 1);
        let end = (start + random.below(30)).min(bytes.len());
        let (range, replacement) = match random.below(8) {
            0 => (start..bytes.len(), Vec::new()),
            1 | 2 => (start..end, Vec::new()),
            3 => (start..start, bytes[start..end].repeat(random.below(20))),
            4 => (start..end.min(start + 1), vec![random.below(256) as u8]),
            _ => (start..start, random.pick(&INSERTS).as_bytes().to_vec()),
        };
        bytes.splice(range, replacement);
    }
    bytes
}

fn parse_and_query(bytes: &[u8]) {
    let _ = evaluate_pairs(bytes, 70);
    let _ = read_lists(&[("sdn.csv", OFAC_CSV.as_bytes()), ("other", bytes)]);
    if let Ok(list) = read_list(bytes) {
        let index = Index::new(vec![list]);
        for entry in &index.lists()[0].entries {
            let _ = (
                index.check_name(entry.display_name(), 1),
                index.check_identifier(entry.display_name()),
            );
        }
    }
}

#[test]
fn mutated_files_never_cause_a_panic() {
    let mut random = Random(1);
    let pairs = "name1,name2,is_match\nZarvenko Ltd,Forty-two S.A.,true\n";
    let texts = [
        OFAC_CSV,
        OFAC_ALIASES,
        OFAC_XML,
        UN_XML,
        EU_XML,
        EU_CSV,
        OPEN_SANCTIONS,
        UK_CSV,
        UK_XML,
        US_CSV,
        PLAIN_CSV,
        pairs,
    ];
    let workbook = workbook(&["Name,IMO\nQuillon,9000003"]);
    for bytes in texts.map(str::as_bytes).into_iter().chain([workbook.as_slice()]) {
        (0..120).for_each(|_| parse_and_query(&mutate(bytes, &mut random)));
    }
}

#[test]
fn mutated_sheets_in_a_valid_archive_never_cause_a_panic() {
    let mut random = Random(2);
    let rows = br#"<row r="1"><c r="A1" t="inlineStr"><is><t>IMO</t></is></c></row><row r="2"><c r="A2"><v>9000003</v></c><c r="B2" t="s"><v>0</v></c></row>"#;
    (0..400).for_each(|_| parse_and_query(&workbook_of_xml(&[mutate(rows, &mut random)])));
}

#[test]
fn arbitrary_unicode_queries_never_cause_a_panic() {
    let mut random = Random(3);
    let long = "a b ".repeat(200);
    let index = Index::new(vec![read_list(format!("Name\n{long}\n").as_bytes()).unwrap()]);
    assert_eq!(index.check_name(&long, 100).unwrap().len(), 1);
    for _ in 0..600 {
        let bound = random.pick(&[0x80, 0x700, 0x2_0000]);
        let query =
            String::from_iter((0..random.below(120)).filter_map(|_| char::from_u32(random.below(bound) as u32)));
        let _ = (index.check_name(&query, 0), index.check_identifier(&query));
    }
}
