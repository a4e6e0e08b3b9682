//! Tests for other national profiles, units, repeated elements, references, corrections, cancellations and wrong file
//! types.

use super::*;

const CLASS: &str =
    "<Classification><ID>18040000</ID><IdentificationTypeCode>TSP</IdentificationTypeCode></Classification>";
const INVOICE: &str = "<InvoiceLine><ItemChargeAmount currencyID='EUR'>12.345</ItemChargeAmount></InvoiceLine>";

fn unused(read: &Declaration) -> Vec<&str> {
    let unused = read
        .findings
        .iter()
        .filter(|one| one.code == FindingCode::ElementUnused);
    unused.map(|finding| finding.field.as_str()).collect()
}

#[test]
fn a_commodity_code_is_read_whole_or_from_its_parts() {
    for (parts, code, findings) in [
        ("HS 180400, CN 10, TRC 20", "1804001020", &[][..]),
        ("TRC 20, CN 10, HS 180400", "1804001020", &[]),
        ("HS 180400, CN 18040010", "18040010", &[]),
        ("hs 1804000000, GN VATZ", "1804000000", &[]),
        ("HS 180400000", "180400000", &[]),
        ("HTS 1804.00.0000", "1804000000", &[FindingCode::ValueSpelling]),
        ("ZZZ 180400", "180400", &[FindingCode::CommodityCodeOdd]),
        ("HS 180400, ZZZ 930200", "180400 930200", &[]),
        ("HS 180400, TRC 20", "180400", &[FindingCode::ElementUnused]),
        ("TSP 18040000, TSP 93020000", "18040000 93020000", &[]),
    ] {
        let classes = parts.split(", ").map(|part| {
            let (kind, id) = part.split_once(' ').unwrap();
            CLASS.replace("18040000", id).replace("TSP", kind)
        });
        let read = changed(CLASS, &classes.collect::<String>()).unwrap();
        let items = std::iter::once(&read.goods[0].item).chain(&read.goods[0].further);
        let found = Vec::from_iter(items.map(|item| item.commodity_code.as_str()));
        assert_eq!(found.join(" "), code, "{parts}");
        assert_eq!(codes(&read), findings, "{parts}");
    }
}

#[test]
fn masses_are_read_in_the_units_of_recommendation_20() {
    for (unit, grams) in [
        ("LBR", 9_071_847),
        ("ONZ", 566_990),
        ("APZ", 622_070),
        ("GRM", 20_000),
        ("DTN", 2_000_000_000),
        ("STN", 18_143_694_800),
        ("LTN", 20_320_938_176),
        ("kgm#G", 20_000_000),
    ] {
        let read = changed("'KGM'>15.5", &format!("'{unit}'>20000")).unwrap();
        assert_eq!(
            (read.goods[0].item.gross_mass_g, codes(&read)),
            (Some(grams), vec![]),
            "{unit}"
        );
    }
}

#[test]
fn the_price_is_the_invoice_amount_or_else_another_stated_value() {
    let price = |read: &Declaration| read.goods[0].item.amount.as_ref().map(|amount| amount.hundredths);
    let stating = |before: &str, name: &str, invoice: &str| {
        let text = SOUND.replace(before, &format!("<{name} currencyID='EUR'>50</{name}>{before}"));
        read(text.replace(INVOICE, invoice).as_bytes()).unwrap()
    };
    for (before, name) in [
        ("<Commodity>", "StatisticalValueAmount"),
        ("<Commodity>", "CustomsValueAmount"),
        ("<Description>", "ValueAmount"),
        ("<Declarant>", "InvoiceAmount"),
    ] {
        let alone = stating(before, name, "");
        assert_eq!((price(&alone), codes(&alone)), (Some(5_000), vec![]), "{name}");
        assert_eq!(
            price(&stating(before, name, &INVOICE.replace("12.345", "0"))),
            Some(5_000)
        );
        let beside = stating(before, name, INVOICE);
        assert_eq!((price(&beside), unused(&beside).len()), (Some(1_235), 1), "{name}");
    }
    assert_eq!(price(&changed(INVOICE, &INVOICE.repeat(2)).unwrap()), Some(2_470));
    let mixed = changed(INVOICE, &format!("{INVOICE}{}", INVOICE.replace("EUR", "USD"))).unwrap();
    assert_eq!(
        (price(&mixed), codes(&mixed)),
        (None, vec![FindingCode::ValueUnreadable])
    );
}

#[test]
fn repeats_are_used_or_reported() {
    let read = changed(
        "<Classification>",
        "<Description>and rifles</Description><Classification>",
    )
    .unwrap();
    assert_eq!(read.goods[0].item.description, "Cocoa; and rifles");

    let read = changed(
        "<GoodsMeasure>",
        "<DangerousGoods><UNDGID>0012</UNDGID></DangerousGoods><GoodsMeasure>",
    )
    .unwrap();
    assert_eq!(read.goods[0].item.dangerous_goods, Some(12), "cartridges (class 1) should take precedence over petrol");
    assert_eq!(
        (read.goods[0].further[0].dangerous_goods, codes(&read)),
        (Some(1203), vec![])
    );

    let again =
        "<TransportEquipment><ID>CBHU6192031</ID><Seal><ID>S1</ID></Seal><Seal><ID>S2</ID></Seal></TransportEquipment>";
    let read = changed("</Consignment>", &format!("{again}</Consignment>")).unwrap();
    assert_eq!(
        (read.equipment[0].seals.join(" ").as_str(), codes(&read)),
        ("S1 S2", vec![])
    );

    let read = changed(
        "<Origin>",
        "<Commodity><Description>Rifles</Description></Commodity><Origin>",
    )
    .unwrap();
    assert_eq!(codes(&read), [FindingCode::TextUnread]);
    assert_eq!(read.findings[0].field, "Commodity/Description");
}

#[test]
fn what_is_unused_is_reported_however_many_other_findings_there_are() {
    let items = "<GovernmentAgencyGoodsItem><TareMeasure>1</TareMeasure></GovernmentAgencyGoodsItem>".repeat(300);
    let read = changed("</GoodsShipment>", &format!("{items}</GoodsShipment>")).unwrap();
    assert_eq!(read.findings.len(), FINDINGS_MAX);
    assert!(
        read.findings
            .last()
            .unwrap()
            .detail
            .ends_with("(and 299 more) was not used")
    );
}

fn reference(read: &Declaration) -> String {
    let document = read.containers(|| [0; 16]).remove(0).manifest.document.unwrap();
    document.reference.unwrap().to_string()
}

#[test]
fn a_reference_tells_declarants_apart_without_naming_them() {
    let of = |from, to| reference(&changed(from, to).unwrap());
    let first = of("D1", "D1");
    assert!(first.starts_with("L1@") && first.len() == 5, "{first}");
    assert_eq!(
        [first.as_str(), "L1", "sales@port"].map(crate::declaration::untagged),
        ["L1", "L1", "sales@port"]
    );
    assert_ne!(of("D1", "D2"), first);
    assert_eq!(of("D1", "d 1"), first);
    assert_eq!(of("<TypeCode>IMA", "<ID>26GB1</ID><TypeCode>IMA"), first);
    assert_ne!(
        of("L1", "L2")[2..],
        first[2..],
        "two declarations of one declarant cannot be linked"
    );
    assert_eq!(of("<Declarant><ID>D1</ID></Declarant>", ""), "L1");
    assert_eq!(
        of("<FunctionalReferenceID>L1</FunctionalReferenceID>", "<ID>26GB1</ID>"),
        "26GB1"
    );
    let long = reference(&changed("L1", &"é".repeat(600)).unwrap());
    assert!(long.len() <= 512, "{}", long.len());
}

fn message(function: &str, kind: &str) -> String {
    SOUND
        .replace("<FunctionCode>9<", &format!("<FunctionCode>{function}<"))
        .replace("IMA", kind)
}

#[test]
fn originals_corrections_and_cancellations_are_told_apart() {
    let original = read(SOUND.as_bytes()).unwrap();
    for function in ["9", "09", "7", "31"] {
        assert_eq!(read(message(function, "IMA").as_bytes()).unwrap().goods, original.goods);
    }
    for (function, kind) in [("4", "IMA"), ("5", "IMA"), ("13", "COR")] {
        let text = message(function, kind);
        assert_eq!(read(text.as_bytes()), Err(DeclarationError::Correction));
        let correction = read_amendment(text.as_bytes()).unwrap();
        assert_eq!(
            (reference(&correction), &correction.goods),
            (reference(&original), &original.goods)
        );
    }
    for (function, kind) in [("1", "IMA"), ("3", "IMA"), ("13", "INV")] {
        for reader in [read, read_amendment] {
            let error = reader(message(function, kind).as_bytes()).unwrap_err();
            assert!(matches!(error, DeclarationError::Cancellation { .. }), "{error}");
        }
    }
}

#[test]
fn a_correction_that_holds_only_what_changes_replaces_nothing() {
    let pointer = "<Amendment><Pointer><DocumentSectionCode>68A</DocumentSectionCode></Pointer></Amendment><Declarant>";
    let whole = message("13", "COR");
    let pointed = whole.replace("<Declarant>", pointer);
    assert!(read_amendment(pointed.as_bytes()).is_ok());
    for partial in [
        pointed.replace(CLASS, ""),
        pointed.replace("<GoodsItemQuantity>1</GoodsItemQuantity>", ""),
        whole.replace("<GoodsItemQuantity>1<", "<GoodsItemQuantity>2<"),
        whole.replace("GoodsShipment>", "Other>"),
        message("2", "IMA"),
    ] {
        assert_eq!(
            read_amendment(partial.as_bytes()),
            Err(DeclarationError::PartialCorrection)
        );
    }
}

#[test]
fn a_file_of_another_type_is_named() {
    for (bytes, name) in [
        (&b"Container,Goods\nFLDU0000504,coffee\n"[..], "a CSV table"),
        (b"%PDF-1.7\n%\xe2\xe3", "a PDF document"),
        (b"UNB+UNOA:2+A+B'", "an EDIFACT interchange"),
        (b"<RadInstrumentData/>", "an N42 radiation record"),
    ] {
        assert_eq!(read(bytes), Err(DeclarationError::FileType { found: name }));
    }
}
