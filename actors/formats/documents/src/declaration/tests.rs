//! Tests the parser on real declarations, individual deviations from the standard, and malicious input.

mod edge_cases;
mod parties_and_unread_text;
mod profiles;
mod references;
mod schema;

use std::time::{Duration, Instant};

use portcullis_domain::manifest::{Amount, FINDINGS_MAX, PartyDetails, Personal};
use proptest::prelude::*;

use super::*;
use crate::test_data;

/// Expected values: file name, trader's reference, kind, container, commodity code, description prefix, gross and net
/// mass in grams, packages, origin, amount in hundredths of GBP, importer, declarant, dispatch country, findings.
type ExpectedRow = (
    &'static str,
    &'static str,
    &'static str,
    &'static str,
    &'static str,
    &'static str,
    Option<u64>,
    Option<u64>,
    u32,
    &'static str,
    Option<i64>,
    &'static str,
    &'static str,
    &'static str,
    &'static [FindingCode],
);

use FindingCode::{
    ByteOrderMark as Bom, ElementMisplaced as Misplaced, ElementMissing as NoUnit, ElementUnused as Unused,
    LeadingWhitespace as LeadingSpace, XmlDeclarationMissing as NoXmlHeader,
};

/// Transcribed from the files, independently of the parser. Expect one finding per mass (all lack a unit) and one per
/// kind of unused element.
const EXPECTED: [ExpectedRow; 9] = [
    (
        "Step1_TT_IM002a.XML",
        "7849431OU9IZ",
        "IMZ",
        "DM1234",
        "1804000000",
        "Cocoa Butter",
        Some(15_000),
        Some(10_000),
        55,
        "BR",
        Some(100_000),
        "GB553202734852",
        "GB603202734852",
        "US",
        &[NoUnit, NoUnit, Unused],
    ),
    (
        "Step1_TT_IM008a.xml",
        "U.7849431FLA2T",
        "IMA",
        "AD12345",
        "9306210000",
        "12 gauge shotgun",
        Some(110_000),
        Some(100_000),
        200,
        "CN",
        Some(100_000),
        "GB896458895015",
        "GB896458895015",
        "CN",
        &[NoUnit, NoUnit, Unused, Unused],
    ),
    (
        "TT_IM002a.xml",
        "TT_IM02a_EIDR_1511_004",
        "IMZ",
        "DM1234",
        "1804000000",
        "Cocoa Butter",
        Some(15_000),
        Some(10_000),
        55,
        "BR",
        Some(100_000),
        "GB553202734852",
        "GB603202734852",
        "US",
        &[NoXmlHeader, NoUnit, NoUnit, Unused],
    ),
    (
        "TT_IM004a.xml",
        "IM04_080721_001",
        "IMA",
        "AD12345",
        "1604204005",
        "Curried Fish Balls",
        Some(600_000),
        Some(500_000),
        250,
        "ME",
        Some(40_000),
        "GB553202734852",
        "GB553202734852",
        "ME",
        &[Bom, NoXmlHeader, Misplaced, NoUnit, NoUnit, Unused],
    ),
    (
        "TT_IM006a.xml",
        "R260_E2E_TC13_1506_02",
        "IMA",
        "AD12345",
        "0207129000",
        "Plucked and Drawn",
        Some(1_100_000),
        Some(1_000_000),
        10,
        "AR",
        Some(150_000),
        "GB553202734852",
        "GB603202734852",
        "AR",
        &[NoXmlHeader, Misplaced, NoUnit, NoUnit, Unused],
    ),
    (
        "TT_IM008b.xml",
        "R280_E2E_TC03_1803_003",
        "IMA",
        "AD12345",
        "9306210000",
        "12 gauge shotgun",
        Some(110_000),
        Some(100_000),
        200,
        "CN",
        Some(1_000_000),
        "GB896458895015",
        "GB896458895015",
        "CN",
        &[NoXmlHeader, NoUnit, NoUnit, Unused, Unused, Unused],
    ),
    (
        "TT_IM012a.xml",
        "TT_IM12a_2402_01",
        "IMD",
        "AD12345",
        "42021219",
        "Vanity case",
        Some(150_000),
        None,
        50,
        "US",
        Some(500_000),
        "GB201909014000",
        "GB201909014000",
        "US",
        &[LeadingSpace, NoXmlHeader, NoUnit],
    ),
    (
        "TT_IM014a.xml",
        "TT_IM14a_v2.1_2306_01",
        "IMY",
        "AD12345",
        "0703200000",
        "Israel origin fresh",
        Some(1_080_000),
        Some(1_000_000),
        10,
        "IL",
        Some(100_000),
        "GB553202734852",
        "GB553202734852",
        "IL",
        &[NoXmlHeader, NoUnit, NoUnit, Unused],
    ),
    (
        "TT_IM016a.xml",
        "TT_IM16a_v1.3_06062023",
        "IMA",
        "AD12345",
        "8510900000",
        "ttimportdocblocking",
        Some(150_000),
        Some(100_000),
        80,
        "US",
        Some(100_000),
        "GB553202734852",
        "GB603202734852",
        "US",
        &[NoXmlHeader, NoUnit, NoUnit],
    ),
];

fn finding_codes(declaration: &Declaration) -> Vec<FindingCode> {
    declaration.findings.iter().map(|finding| finding.code).collect()
}

#[test]
fn real_declarations_parse_to_expected_values() {
    for (
        file,
        local_reference,
        kind,
        equipment,
        code,
        description,
        gross,
        net,
        packages,
        origin,
        amount,
        importer,
        declarant,
        dispatch,
        findings,
    ) in EXPECTED
    {
        let Some(bytes) = test_data::load(&format!("wco-dm/declarations/{file}")) else {
            continue;
        };
        let parsed = read(&bytes).unwrap_or_else(|error| panic!("{file}: {error:?}"));
        assert_eq!(parsed.model_version.as_deref(), Some("3.6"), "{file}");
        assert_eq!(parsed.local_reference.as_deref(), Some(local_reference), "{file}");
        assert_eq!(parsed.kind.as_deref(), Some(kind), "{file}");
        assert_eq!(parsed.dispatch_country, dispatch, "{file}");
        let ids: Vec<&str> = parsed.equipment.iter().map(|equipment| equipment.id.as_str()).collect();
        assert_eq!(ids, [equipment], "{file}");
        assert_eq!(parsed.goods.len(), 1, "{file}");
        let item = &parsed.goods[0].item;
        assert_eq!(item.commodity_code, code, "{file}");
        assert!(
            item.description.starts_with(description),
            "{file}: {}",
            item.description
        );
        assert_eq!((item.gross_mass_g, item.net_mass_g), (gross, net), "{file}");
        assert_eq!(item.packages, Some(packages), "{file}");
        assert_eq!(item.origin, origin, "{file}");
        let money = item
            .amount
            .as_ref()
            .map(|amount| (amount.hundredths, amount.currency.as_str()));
        assert_eq!(money, amount.map(|hundredths| (hundredths, "GBP")), "{file}");
        let party = |role| {
            parsed
                .parties
                .iter()
                .find(|(r, _)| *r == role)
                .map(|(_, id)| id.as_str())
        };
        assert_eq!(party(PartyRole::Importer), Some(importer), "{file}");
        assert_eq!(party(PartyRole::Declarant), Some(declarant), "{file}");
        assert_eq!(finding_codes(&parsed), findings, "{file}: {:?}", parsed.findings);
        let containers = parsed.containers(|| [7; 16]);
        assert_eq!(containers.len(), 1, "{file}");
        assert_eq!(containers[0].equipment.as_str(), equipment, "{file}");
        assert_eq!(containers[0].manifest.check(), Ok(()), "{file}");
        assert_eq!(containers[0].manifest.declared_mass_g(), gross, "{file}");
        assert!(
            containers[0]
                .findings
                .iter()
                .any(|f| f.code == FindingCode::EquipmentIdShape)
        );
    }
}

#[test]
fn every_sample_file_has_expected_values() {
    for file in test_data::list("wco-dm/declarations") {
        let name = file.rsplit('/').next().unwrap();
        assert!(EXPECTED.iter().any(|row| row.0 == name), "{file} has no row");
    }
}

#[test]
fn parses_transport_and_goods_location() {
    let Some(bytes) = test_data::load("wco-dm/declarations/TT_IM004a.xml") else {
        return;
    };
    let parsed = read(&bytes).unwrap();
    assert_eq!(parsed.arrival_transport, Some(("12345".to_owned(), "10".to_owned())));
    assert_eq!(parsed.goods_location.as_deref(), Some("CW1117770GB"));
    let exporter = parsed.parties.iter().find(|(role, _)| *role == PartyRole::Exporter);
    let exporter = PartyDetails::parse(&exporter.unwrap().1);
    assert_eq!((exporter.name, exporter.country), ("US Trading Commodities Inc.", "US"));
    assert!(exporter.address.contains("New York"), "{exporter:?}");
}

#[test]
fn rejects_customs_responses() {
    let mut files = test_data::list("wco-dm/notifications");
    files.extend(test_data::list("wco-dm/notification-sequences/im008a"));
    for file in files {
        let Some(bytes) = test_data::load(&file) else {
            continue;
        };
        let error = read(&bytes).unwrap_err();
        assert!(matches!(error, DeclarationError::Answer { .. }), "{file}: {error:?}");
    }
}

#[test]
fn truncated_file_is_rejected_with_an_offset() {
    let Some(bytes) = test_data::load("wco-dm/declarations/TT_IM004a.xml") else {
        return;
    };
    let end = bytes.iter().rposition(|byte| *byte == b'>').unwrap();
    for cut in (1..end).step_by(97) {
        let error = read(&bytes[..cut]).unwrap_err();
        let truncated = matches!(&error, DeclarationError::Xml(XmlError::Truncated { place }) if place.offset <= cut);
        let no_root = matches!(&error, DeclarationError::Xml(XmlError::NoRoot)) && cut < 5;
        assert!(truncated || no_root, "cut at {cut}: {error:?}");
    }
}

/// A valid declaration of one container and one goods item.
const VALID_XML: &str = "<?xml version='1.0'?><MetaData xmlns='urn:wco:datamodel:WCO:DocumentMetaData-DMS:2'><WCODataModelVersionCode>3.6</WCODataModelVersionCode>\
    <WCOTypeName>DEC</WCOTypeName><Declaration><FunctionCode>9</FunctionCode><FunctionalReferenceID>L1</FunctionalReferenceID>\
    <TypeCode>IMA</TypeCode><GoodsItemQuantity>1</GoodsItemQuantity><TotalPackageQuantity>5</TotalPackageQuantity><Declarant><ID>D1</ID></Declarant>\
    <GoodsShipment><Consignment><ContainerCode>1</ContainerCode>\
    <TransportEquipment><ID>CBHU6192031</ID><Seal><ID>S1</ID></Seal></TransportEquipment></Consignment><ExportCountry><ID>US</ID></ExportCountry>\
    <GovernmentAgencyGoodsItem><SequenceNumeric>1</SequenceNumeric><Commodity><Description>Cocoa</Description>\
    <Classification><ID>18040000</ID><IdentificationTypeCode>TSP</IdentificationTypeCode></Classification>\
    <DangerousGoods><UNDGID>1203</UNDGID></DangerousGoods>\
    <GoodsMeasure><GrossMassMeasure unitCode='KGM'>15.5</GrossMassMeasure><NetNetWeightMeasure unitCode='TNE'>0.0102504</NetNetWeightMeasure></GoodsMeasure>\
    <InvoiceLine><ItemChargeAmount currencyID='EUR'>12.345</ItemChargeAmount></InvoiceLine></Commodity>\
    <Origin><CountryCode>BR</CountryCode></Origin><Packaging><QuantityQuantity>5</QuantityQuantity></Packaging>\
    </GovernmentAgencyGoodsItem></GoodsShipment></Declaration></MetaData>";

fn parse_replacing(from: &str, to: &str) -> Result<Declaration, DeclarationError> {
    assert!(VALID_XML.contains(from), "{from}");
    read(VALID_XML.replace(from, to).as_bytes())
}

#[test]
fn valid_declaration_has_no_findings_and_exact_numbers() {
    let parsed = read(VALID_XML.as_bytes()).unwrap();
    assert_eq!(finding_codes(&parsed), []);
    let item = &parsed.goods[0].item;
    assert_eq!((item.gross_mass_g, item.net_mass_g), (Some(15_500), Some(10_250)));
    assert_eq!(
        item.amount,
        Some(Amount {
            hundredths: 1_235,
            currency: "EUR".into()
        })
    );
    assert_eq!(item.dangerous_goods, Some(1_203));
    let container = &parsed.containers(|| [1; 16])[0];
    assert!(container.findings.is_empty());
    assert_eq!(container.manifest.seals, ["S1"]);
    let document = container.manifest.document.as_ref().unwrap();
    assert_eq!(document.digest, Digest::of(VALID_XML.as_bytes()));
    assert_eq!(
        (document.format.as_str(), document.reference.as_deref()),
        ("wco-dm/3.6", Some("L1@36"))
    );
}

#[test]
fn words_in_a_code_field_are_flagged_unread() {
    for (from, to, code) in [
        ("<ID>18040000</ID>", "<ID>cocoa</ID>", FindingCode::CommodityCodeOdd),
        ("<UNDGID>1203<", "<UNDGID>petrol<", FindingCode::ValueUnreadable),
    ] {
        assert_eq!(
            finding_codes(&parse_replacing(from, to).unwrap()),
            [code, FindingCode::TextUnread]
        );
    }
}

#[test]
fn each_deviation_is_a_finding() {
    for (from, to, code) in [
        (
            " xmlns='urn:wco:datamodel:WCO:DocumentMetaData-DMS:2'",
            "",
            FindingCode::NamespaceUnexpected,
        ),
        ("<FunctionCode>9</FunctionCode>", "", FindingCode::ElementMissing),
        (
            "<FunctionalReferenceID>L1</FunctionalReferenceID>",
            "",
            FindingCode::ElementMissing,
        ),
        (
            "<GoodsItemQuantity>1<",
            "<GoodsItemQuantity>2<",
            FindingCode::CountDiffers,
        ),
        (
            "<GoodsItemQuantity>1<",
            "<GoodsItemQuantity>one<",
            FindingCode::CountDiffers,
        ),
        (
            "<TotalPackageQuantity>5<",
            "<TotalPackageQuantity>6<",
            FindingCode::CountDiffers,
        ),
        ("<ContainerCode>1<", "<ContainerCode>0<", FindingCode::NotContainerised),
        ("<ContainerCode>1<", "<ContainerCode>x<", FindingCode::ValueUnreadable),
        ("<ID>US</ID>", "<ID>ZZ</ID>", FindingCode::CountryUnknown),
        ("<CountryCode>BR<", "<CountryCode>Brazil<", FindingCode::CountryUnknown),
        (" unitCode='KGM'", "", FindingCode::ElementMissing),
        ("'KGM'", "'LTR'", FindingCode::CheckValueUnreadable),
        (">15.5<", ">-15.5<", FindingCode::CheckValueUnreadable),
        (">15.5<", ">9<", FindingCode::MassInconsistent),
        (">0.0102504<", ">0<", FindingCode::MassZero),
        ("<ID>18040000</ID>", "<ID>1804000</ID>", FindingCode::CommodityCodeOdd),
        (">TSP<", ">XXX<", FindingCode::CommodityCodeOdd),
        ("'EUR'", "'euro'", FindingCode::ValueUnreadable),
        ("<SequenceNumeric>1</SequenceNumeric>", "", FindingCode::ElementMissing),
    ] {
        let parsed = parse_replacing(from, to).unwrap_or_else(|error| panic!("{from} -> {to}: {error}"));
        assert_eq!(finding_codes(&parsed), [code], "{from} -> {to}: {:?}", parsed.findings);
    }
}

#[test]
fn missing_masses_and_containers_are_findings() {
    let from = VALID_XML.find("<GoodsMeasure>").unwrap();
    let to = VALID_XML.find("<InvoiceLine>").unwrap();
    let parsed = read(format!("{}{}", &VALID_XML[..from], &VALID_XML[to..]).as_bytes()).unwrap();
    assert_eq!(finding_codes(&parsed), [FindingCode::MassMissing]);
    let parsed = parse_replacing(
        "<TransportEquipment><ID>CBHU6192031</ID><Seal><ID>S1</ID></Seal></TransportEquipment>",
        "",
    )
    .unwrap();
    assert_eq!(finding_codes(&parsed), [FindingCode::EquipmentMissing]);
    assert!(parsed.containers(|| [0; 16]).is_empty());
    let parsed = parse_replacing("CBHU6192031", "box no. 1 on the left").unwrap();
    assert_eq!(
        finding_codes(&parsed),
        [FindingCode::ValueUnreadable, FindingCode::EquipmentMissing, Unused],
        "the ignored container's seal should be reported as unused"
    );
}

#[test]
fn wrong_check_digit_is_accepted_with_a_finding() {
    let parsed = parse_replacing("CBHU6192031", "CBHU6192032").unwrap();
    assert_eq!(finding_codes(&parsed), []);
    let container = &parsed.containers(|| [0; 16])[0];
    assert_eq!(container.findings[0].code, FindingCode::CheckDigitWrong);
}

#[test]
fn goods_are_assigned_to_their_listed_container() {
    let empty_equipment = "</Commodity><TransportEquipment/>";
    let parsed = parse_replacing(
        "</InvoiceLine></Commodity>",
        "</InvoiceLine><TransportEquipment><ID>TTNU4873285</ID></TransportEquipment></Commodity>",
    )
    .unwrap();
    assert!(!VALID_XML.contains(empty_equipment));
    let containers = parsed.containers(|| [0; 16]);
    assert_eq!(containers.len(), 2);
    assert_eq!(containers[0].manifest.goods.len(), 0);
    assert_eq!(containers[1].equipment.as_str(), "TTNU4873285");
    assert_eq!(containers[1].manifest.declared_mass_g(), Some(15_500));
}

#[test]
fn shared_goods_have_descriptions_but_no_masses() {
    let parsed = parse_replacing(
        "</Consignment>",
        "<TransportEquipment><ID>TTNU4873285</ID></TransportEquipment></Consignment>",
    )
    .unwrap();
    for container in parsed.containers(|| [0; 16]) {
        assert_eq!(container.findings.last().unwrap().code, FindingCode::SharedManifest);
        assert_eq!(container.manifest.goods[0].description, "Cocoa");
        assert_eq!(container.manifest.declared_mass_g(), None);
    }
}

#[test]
fn each_party_gets_its_own_salt() {
    let parsed = parse_replacing("<Declarant>", "<Exporter><Name>E</Name></Exporter><Declarant>").unwrap();
    let mut next = 0;
    let containers = parsed.containers(|| {
        next += 1;
        [next; 16]
    });
    let salts: Vec<_> = containers[0]
        .manifest
        .parties
        .iter()
        .map(|party| match &party.identity {
            Personal::Open { salt, .. } => salt[0],
            Personal::Sealed(_) => 0,
        })
        .collect();
    assert_eq!(salts, [1, 2]);
}

#[test]
fn accents_and_spaces_are_normalised() {
    let parsed = parse_replacing("Cocoa", "Cafe\u{301}\u{a0}cru").unwrap();
    assert_eq!(parsed.goods[0].item.description, "Caf\u{e9} cru");
}

#[test]
fn long_text_is_truncated_with_a_finding() {
    let parsed = parse_replacing("Cocoa", &"ä".repeat(4_096)).unwrap();
    assert_eq!(
        (parsed.goods[0].item.description.len(), finding_codes(&parsed)),
        (8_192, vec![])
    );
    let parsed = parse_replacing("Cocoa", &"ä".repeat(4_097)).unwrap();
    assert_eq!(parsed.goods[0].item.description, "ä".repeat(4_096));
    assert_eq!(finding_codes(&parsed), [FindingCode::TextUnread]);
}

#[test]
fn non_declarations_are_rejected_with_a_reason() {
    for (text, expected) in [
        (
            VALID_XML
                .replace("MetaData", "Invoice")
                .replace("Declaration>", "Bill>"),
            "Invoice",
        ),
        (VALID_XML.replace(">DEC<", ">RES<"), "customs response"),
        (VALID_XML.replace("Declaration>", "Other>"), "MetaData/Declaration"),
        (
            VALID_XML.replace("<FunctionCode>9<", "<FunctionCode>13<"),
            "\"13\" is not 9",
        ),
        (
            VALID_XML.replace("GoodsShipment>", "Shipment>"),
            "Declaration/GoodsShipment",
        ),
        (
            VALID_XML.replace("GovernmentAgencyGoodsItem>", "Item>"),
            "GovernmentAgencyGoodsItem",
        ),
    ] {
        let error = read(text.as_bytes()).unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn malicious_declarations_are_rejected_quickly() {
    let start = Instant::now();
    let item = "<GovernmentAgencyGoodsItem/>";
    let oversized = VALID_XML.replace("</GoodsShipment>", &format!("{}</GoodsShipment>", item.repeat(100_000)));
    assert!(matches!(
        read(oversized.as_bytes()),
        Err(DeclarationError::Limit {
            what: "goods items",
            ..
        })
    ));
    let equipment: String = (0..10_000)
        .map(|i| format!("<TransportEquipment><ID>A{i}</ID></TransportEquipment>"))
        .collect();
    let oversized = VALID_XML.replace("</Consignment>", &format!("{equipment}</Consignment>"));
    assert!(matches!(
        read(oversized.as_bytes()),
        Err(DeclarationError::Limit { what: "containers", .. })
    ));
    for bytes in ["<a>".repeat(100_000).into_bytes(), vec![b' '; 50 << 20]] {
        assert!(matches!(read(&bytes), Err(DeclarationError::Xml(_))));
    }
    let items = VALID_XML.replace("</GoodsShipment>", &format!("{}</GoodsShipment>", item.repeat(900)));
    assert_eq!(read(items.as_bytes()).unwrap().findings.len(), FINDINGS_MAX);
    assert!(start.elapsed() < Duration::from_secs(5), "{:?}", start.elapsed());
}

proptest! {
    #[test]
    fn arbitrary_bytes_never_panic(bytes in prop::collection::vec(any::<u8>(), 0..300)) {
        let _ = read(&bytes);
    }

    #[test]
    fn mutated_declarations_never_panic(at in 0..VALID_XML.len(), len in 0_usize..40, text in r#"[ -~]{0,12}"#) {
        let end = (at + len).min(VALID_XML.len());
        let changed = format!("{}{text}{}", &VALID_XML[..at], &VALID_XML[end..]);
        if let Ok(read) = read(changed.as_bytes()) {
            for container in read.containers(|| [0; 16]) {
                prop_assert_eq!(container.manifest.check(), Ok(()));
            }
        }
    }
}
