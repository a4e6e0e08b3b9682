//! Tests generated manifests that have every segment group of the UN/EDIFACT directory, with every element at its
//! greatest length.

use portcullis_domain::routing::Direction;

use super::unread_content::has_unread;
use super::vessels::read_at_rotterdam;
use super::*;

/// The segment tables, with the members of a group in brackets after its first segment.
const TABLES: [(&str, &str); 4] = [
    (
        "CUSCAR:D:95B:UN",
        "BGM DTM RFF NAD FTX TDT(LOC DTM) GIS EQD(TSR MEA DIM SEL NAD GIS TMP(RNG)) CNT CNI(CNT RFF(CNT MOA LOC GIS \
         CUX CPI TDT(LOC DTM RFF) NAD(RFF CTA(COM)) QTY(FTX) GID(PAC HAN FTX MEA MOA SGP DGS PCI CST GIS(DOC) \
         QTY(FTX)))) AUT(DTM RFF)",
    ),
    (
        "CUSCAR:D:17B:UN",
        "BGM DTM LOC QTY RFF(DTM) NAD(DTM CTA(COM)) FTX TDT(LOC DTM) GEI EQD(TSR MEA DIM SEL NAD GEI LOC TMP(RNG)) \
         CNT CNI(CNT RFF(CNT MOA LOC GEI CUX CPI TDT(LOC DTM MEA RFF(TSR)) NAD(DTM RFF CTA(COM)) QTY(FTX) GID(PAC \
         HAN FTX MEA MOA SGP DGS PCI CST LOC TMD GEI(DTM DOC PAC MEA) QTY(FTX)))) AUT(DTM RFF)",
    ),
    (
        "IFCSUM:D:17B:UN",
        "BGM DTM MOA FTX CNT PCD GDS RFF(DTM) GOR(DTM LOC SEL FTX DOC(DTM)) NAD(CTA(COM) RFF(DTM)) TCC(CUX PRI EQN \
         PCD MOA QTY LOC) ICD(DTM FTX) TDT(DTM TSR(SCC) LOC(DTM) SEL FTX MEA(EQN) DIM(EQN) CTA(COM) TCC(MOA PCD) \
         ICD(DTM FTX) RFF(DTM) NAD(LOC CTA(COM) DOC(DTM) TCC(CUX PRI EQN PCD MOA QTY) RFF(DTM))) EQD(EQN TPL TMD \
         MEA DIM SEL NAD LOC HAN TMP FTX RFF PCD EQA(EQN) DGS(FTX CTA(COM)) EFI(CED COM RFF DTM QTY)) \
         CNI(SGP(MEA(EQN)) TPL(MEA(EQN)) CTA COM DTM CNT TSR CUX PCD MOA FTX GDS LOC(DTM) TOD(LOC) RFF(DTM) GOR(DTM \
         LOC SEL FTX DOC(DTM)) CPI(RFF CUX LOC MOA) TCC(LOC FTX CUX PRI EQN PCD MOA QTY) ICD(DTM FTX) TDT(DTM \
         TSR(SCC) LOC(DTM) RFF(DTM) TCC(MOA PCD) ICD(DTM FTX)) NAD(LOC MOA CTA(COM) DOC(DTM) TCC(CUX PRI EQN PCD \
         MOA QTY) RFF(DTM) CPI(RFF CUX LOC MOA) TSR(RFF LOC TPL FTX)) EFI(CED COM RFF DTM QTY) GID(HAN TMP RNG TMD \
         LOC MOA PIA GIN FTX NAD(DTM) GDS MEA(EQN) DIM(EQN) RFF(DTM) PCI(RFF DTM GIN MEA DIM FTX) DOC(DTM) GOR(DTM \
         LOC SEL FTX DOC(DTM)) TPL(MEA(EQN)) SGP(SEQ MEA(EQN)) TCC(CUX PRI EQN PCD MOA QTY LOC) ICD(DTM FTX) \
         DGS(FTX CTA(COM) MEA(EQN) SGP(MEA(EQN)))) EQD(EQN TMD MEA DIM SEL TPL HAN TMP FTX PCD TCC(CUX PRI EQN PCD \
         MOA QTY) NAD(DTM) EQA(EQN) DGS(FTX CTA(COM))))",
    ),
    (
        "IFTMCS:D:17B:UN",
        "BGM CTA COM DTM TSR CUX MOA FTX CNT GDS LOC(DTM) TOD(LOC) RFF(DTM) GOR(DTM LOC SEL FTX DOC(DTM)) CPI(RFF \
         CUX LOC MOA) TCC(LOC FTX CUX PRI EQN PCD MOA QTY) TDT(DTM TSR(SCC) LOC(DTM) RFF(DTM)) NAD(LOC MOA CTA(COM) \
         DOC(DTM) TCC(CUX PRI EQN PCD MOA QTY) RFF(DTM) CPI(RFF CUX LOC MOA) TSR(RFF LOC TPL FTX)) GID(HAN TMP RNG \
         TMD LOC MOA PIA FTX PCD NAD(DTM) GDS MEA(EQN) DIM(EQN) RFF(DTM) PCI(RFF DTM GIN) DOC(DTM) TPL(MEA(EQN)) \
         SGP(SEQ MEA(EQN)) TCC(CUX PRI EQN PCD MOA QTY LOC) DGS(FTX CTA(COM) MEA(EQN) SGP(MEA(EQN)))) EQD(EQN TMD \
         MEA DIM SEL TPL HAN TMP FTX RFF TCC(CUX PRI EQN PCD MOA QTY) NAD(DTM) EQA(EQN) DGS(FTX CTA(COM)))",
    ),
];
const CONTAINERS: [&str; 2] = ["MSKU1234565", "CSQU3054383"];

#[derive(Default)]
struct Generator {
    is_one_bill: bool,
    body: String,
    serial: usize,
    /// The unique words that must reach the goods, each with its container unless it applies to both.
    goods_words: Vec<(Option<usize>, String)>,
    /// The unique words of other long texts, which must reach the watch lists.
    routine_words: Vec<(Option<usize>, String)>,
}

/// Splits the first entry off a segment table, and returns its tag, its members and the rest.
fn first_entry(table: &str) -> (&str, &str, &str) {
    let mut depth = 0;
    let end = table.find(|c| {
        depth += i32::from(c == '(') - i32::from(c == ')');
        c == ' ' && depth == 0
    });
    let (entry, rest) = table.split_at(end.unwrap_or(table.len()));
    (
        &entry[..3],
        entry.get(4..entry.len() - 1).unwrap_or_default(),
        rest.trim_start(),
    )
}

impl Generator {
    /// Writes the segments of `table`, inside the group that begins with the values `parent`.
    fn write_group(&mut self, mut table: &str, parent: &str, container: Option<usize>) {
        while !table.is_empty() {
            let (tag, members, rest) = first_entry(table);
            let is_per_container = container.is_none() && matches!(tag, "EQD" | "CNI" | "GID");
            for container in if is_per_container {
                vec![Some(0), Some(1)]
            } else {
                vec![container]
            } {
                for values in self.values(tag, parent, container).split('|') {
                    self.write_segment(tag, values, container);
                    self.write_group(members, &format!("{tag}+{values}"), container);
                }
            }
            table = rest;
        }
    }

    /// Returns the components that carry a meaning, with `|` between repetitions of the segment.
    fn values(&self, tag: &str, parent: &str, container: Option<usize>) -> String {
        let index = container.unwrap_or(0);
        let (number, kg) = (
            CONTAINERS[index],
            container.map_or(19_000, |index| 9_000 + 1_000 * index),
        );
        let bill = format!("EXL260060{}", if self.is_one_bill { 0 } else { index });
        match (tag, &parent[..3]) {
            ("BGM", _) => "785+EXL2600600+9".into(),
            ("DTM", _) => "137:202603010800:203".into(),
            ("CNI", _) => format!("+{bill}"),
            ("RFF", "CNI" | "GID") => format!("BM:{bill}"),
            ("CNT", _) => format!("7:{kg:018}:KGM"),
            ("TDT", _) => "10+007N+1|20+042W+1|30++3".into(),
            ("LOC", _) if parent.starts_with("TDT+20") => "9+BRSSZ|11+NLRTM".into(),
            ("LOC", _) if parent.starts_with("TDT+10") => "9+BRRIG|11+BRSSZ".into(),
            ("LOC", "UNH" | "CNI" | "RFF" | "GID" | "EQD") => "7+DEDUI".into(),
            ("LOC", _) => "9+NLRTM|11+DEDUI".into(),
            ("EQD", _) => format!("CN+{number}+22G1+++5"),
            ("EQA", _) => "CH+CH1234".into(),
            ("SGP", _) => number.into(),
            ("MEA", "GID" | "SGP") => format!("AAE+G+KGM:{kg:018}"),
            ("MEA", "EQD") => "AAE+T+KGM:2200".into(),
            ("MEA", _) => "AAE+G+KGM:25".into(),
            ("DGS", _) => "IMD+3+1170".into(),
            ("CST", _) => "1+220710+220710+220710+220710+220710".into(),
            ("PIA", _) => "5+220710:HS".into(),
            ("FTX", "GID") => "AAA|AAA|AAI".into(),
            ("FTX", "UNH" | "CNI") => "AAA|AAI".into(),
            ("FTX", "DGS") => "AAD".into(),
            ("NAD", _) => "CN".into(),
            _ => String::new(),
        }
    }

    fn write_segment(&mut self, tag: &str, values: &str, container: Option<usize>) {
        let definition = include_str!("../cuscar/segments.txt")
            .lines()
            .find(|line| line.starts_with(tag));
        self.body.push_str(tag);
        for (element, lengths) in definition.unwrap().split('+').skip(1).enumerate() {
            for (component, length) in lengths.split(':').enumerate() {
                let given = values
                    .split('+')
                    .nth(element)
                    .and_then(|values| values.split(':').nth(component));
                let text = match (given.filter(|text| !text.is_empty()), length.parse::<usize>()) {
                    (Some(text), _) => text.to_owned(),
                    (None, Err(_)) => "1".repeat(length[1..].parse().unwrap()),
                    (None, Ok(3)) => "ZZZ".to_owned(),
                    (None, Ok(length)) => {
                        self.serial += 1;
                        let word = (container, filler(self.serial, 4));
                        match (tag, element, component) {
                            ("FTX", 3, _) if matches!(values, "AAA" | "AAD") => self.goods_words.push(word),
                            ("GDS", 1, 0 | 3) | ("PIA", _, 0) => self.goods_words.push(word),
                            // Places and telephone numbers are not names; seals and vessels have their own fields.
                            ("LOC" | "COM", ..) | ("SEL", 0, _) | ("TDT", 7, _) => {}
                            _ => self.routine_words.extend((length >= 17).then_some(word)),
                        }
                        filler(self.serial, length)
                    }
                };
                self.body.extend([if component == 0 { "+" } else { ":" }, &text]);
            }
        }
        self.body.push('\'');
    }
}

#[test]
fn a_manifest_with_every_group_and_element_loses_nothing_and_stops_nothing() {
    for (name, table) in TABLES {
        let mut generator = Generator {
            is_one_bill: name.starts_with("IFTMCS"),
            ..Generator::default()
        };
        generator.write_group(table, "UNH", None);
        let parsed = read_at_rotterdam(name, &generator.body);
        assert_eq!((parsed.items.len(), &parsed.skipped), (2, &vec![]), "{name}");
        assert!(
            !has_unread(&parsed.findings),
            "{name}: {:?}",
            finding_codes(&parsed.findings)
        );
        for (index, (item, grams)) in parsed.items.iter().zip([9_000_000, 10_000_000]).enumerate() {
            assert!(
                !has_unread(&item.findings),
                "{name}: {:?}",
                finding_codes(&item.findings)
            );
            assert_eq!(
                (item.equipment.as_str(), manifest(item).declared_mass_g()),
                (CONTAINERS[index], Some(grams)),
                "{name}"
            );
            let routing = &manifest(item).routing;
            assert_eq!(
                (routing.direction, routing.bills.len()),
                (Some(Direction::Import), 1),
                "{name}"
            );
            assert_eq!(
                [
                    &routing.loading_port,
                    &routing.discharge_port,
                    &routing.call().unwrap().voyage
                ],
                ["BRSSZ", "NLRTM", "042W"],
                "{name}"
            );
            let (goods, screened) = (goods_text(item), screened_text(&parsed, item));
            let segment_of = |word: &str| generator.body.split('\'').find(|segment| segment.contains(word));
            for (container, word) in &generator.goods_words {
                assert_eq!(
                    goods.contains(word),
                    container.unwrap_or(index) == index,
                    "{name}: {word} in {:?}",
                    segment_of(word)
                );
            }
            for (container, word) in &generator.routine_words {
                assert!(
                    container.unwrap_or(index) != index || screened.contains(word),
                    "{name}: {word} in {:?}",
                    segment_of(word)
                );
            }
        }
    }
}

#[test]
fn a_name_is_screened_whole_wherever_it_stands_in_a_long_remark() {
    const NAME: &str = "Ostrava Brellik Marine Services Corporation";
    for word in ["word ", "слово ", "字"] {
        for count in (0..300).step_by(3) {
            let remark = format!("{}{NAME} {}", word.repeat(count), word.repeat(300 - count));
            let parsed = message("CUSCAR", &format!("BGM+85+M+9'EQD+CN+A1'GID+1'FTX+AAI+++{remark}'"));
            assert!(screened_text(&parsed, &parsed.items[0]).contains(NAME), "{remark}");
            assert_eq!(parsed.items[0].findings, []);
        }
    }
}

#[test]
fn words_are_routine_only_where_the_directory_has_room_for_them() {
    for (segment, is_routine) in [
        ("TCC+101021:::", true),
        ("TOD+6++CIF:::", true),
        ("TCC+1::", false),
        ("MOA+64:", false),
        ("IMD+F++:::", false),
    ] {
        for text in ["OCEAN FREIGHT", "DEMURRAGE"] {
            let parsed = message("IFTMCS", &format!("BGM+705+M+9'{segment}{text}'GID+1'EQD+CN+A1'"));
            assert_eq!(has_unread(&parsed.findings), !is_routine, "{segment}");
            assert_eq!(
                screened_text(&parsed, &parsed.items[0]) == text,
                is_routine,
                "{segment}"
            );
        }
    }
}
