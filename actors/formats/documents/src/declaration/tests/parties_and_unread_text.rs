//! Tests for parties, routing and the reporting of text that the parser does not use.

use portcullis_domain::id::Timestamp;
use portcullis_domain::manifest::PARTIES_MAX;
use portcullis_domain::routing::Direction;
use proptest::test_runner::RngSeed;

use super::*;

pub(super) fn containers(text: &str) -> Vec<DeclaredContainer> {
    read(text.as_bytes()).unwrap().containers(|| [0; 16])
}

pub(super) fn has_unread_text(container: &DeclaredContainer) -> bool {
    container
        .findings
        .iter()
        .any(|finding| finding.code == FindingCode::TextUnread)
}

pub(super) fn parties(container: &DeclaredContainer) -> Vec<String> {
    let text = |party: &portcullis_domain::manifest::Party| match &party.identity {
        Personal::Open { value, .. } => format!("{:?} {}", party.role, value.replace('\u{1f}', "|")),
        Personal::Sealed(_) => panic!("sealed"),
    };
    container.manifest.parties.iter().map(text).collect()
}

/// Returns false if `injected` is silently dropped: the declaration is accepted, no unread text is reported, and no
/// value or finding contains it.
pub(super) fn is_used_or_reported(declaration: &str, injected: &str) -> bool {
    let Ok(parsed) = read(declaration.as_bytes()) else {
        return true;
    };
    let normalise = |text: &str| text.to_uppercase().replace(' ', "");
    has_unread_text(&parsed.containers(|| [0; 16])[0])
        || normalise(&format!("{parsed:?}")).contains(&normalise(injected))
}

#[test]
fn every_party_keeps_its_role_name_and_address() {
    let added_xml = "<Consignee><Name>Ostrava</Name><Name>Marine</Name><ID>C1</ID><Address><CityName>Santos</CityName>\
        <CountryCode>br</CountryCode><Line>1 Dock Road</Line></Address><Contact><Name>Ann Other</Name></Contact></Consignee>\
        <Consignee><Name>Second</Name></Consignee><Seller><Name>S</Name></Seller><Stevedore><Name>Cranes</Name></Stevedore><Origin>";
    let container = containers(&VALID_XML.replace("<Origin>", added_xml)).remove(0);
    assert_eq!(
        parties(&container),
        [
            "Declarant D1",
            "Consignee C1",
            "Consignee Ostrava Marine|Santos, 1 Dock Road|BR",
            "Consignee Second",
            "Seller S",
            "Other Ann Other",
            "Other Cranes"
        ]
    );
    assert_eq!(container.findings, []);
}

#[test]
fn goods_item_details_apply_only_to_its_containers() {
    let item_xml = "<TransportEquipment><ID>TTNU4873285</ID></TransportEquipment></Commodity><Buyer><Name>B</Name></Buyer>\
        <Note>and rifles</Note><PreviousDocument><ID>H-100</ID><TypeCode>N714</TypeCode></PreviousDocument>";
    let parsed = containers(&VALID_XML.replace("</Commodity>", item_xml));
    let summary = |container: &DeclaredContainer| {
        (
            has_unread_text(container),
            parties(container).len(),
            container.manifest.routing.bills.len(),
        )
    };
    assert_eq!(
        [summary(&parsed[0]), summary(&parsed[1])],
        [(false, 1, 0), (true, 2, 1)]
    );
}

#[test]
fn party_limits_are_reported_even_when_findings_overflow() {
    let buyers =
        |count: usize| String::from_iter((0..count).map(|index| format!("<Buyer><Name>B{index}</Name></Buyer>")));
    let empty_items = "<GovernmentAgencyGoodsItem/>".repeat(300);
    for (added_xml, expect_unread) in [
        (buyers(PARTIES_MAX - 1), false),
        (buyers(PARTIES_MAX), true),
        (format!("<Buyer><Name>{}</Name></Buyer>", "é".repeat(300)), true),
    ] {
        let parsed =
            containers(&VALID_XML.replace("</GoodsShipment>", &format!("{empty_items}{added_xml}</GoodsShipment>")));
        assert_eq!(
            (has_unread_text(&parsed[0]), parsed[0].manifest.check()),
            (expect_unread, Ok(()))
        );
    }
}

#[test]
fn vessel_is_inbound_for_imports_and_outbound_for_exports() {
    let added_xml = "<BorderTransportMeans><Name>Nordic Star</Name><ID>9000003</ID><IdentificationTypeCode>10</IdentificationTypeCode>\
        <JourneyID>042W</JourneyID><ArrivalDateTime><DateTimeString>20260301130000+01</DateTimeString></ArrivalDateTime>\
        </BorderTransportMeans><Consignment><LoadingLocation><ID>brssz</ID></LoadingLocation><TransportContractDocument>\
        <ID>EXL 26-1</ID><TypeCode>705</TypeCode></TransportContractDocument></Consignment><Declarant>";
    let text = VALID_XML.replace("<Declarant>", added_xml);
    let import = containers(&text).remove(0);
    assert_eq!(import.findings, []);
    let routing = import.manifest.routing;
    let call = routing.inbound.unwrap();
    assert_eq!(
        (call.vessel_id.as_str(), call.to_string().as_str()),
        ("9000003", "Nordic Star 042W")
    );
    assert_eq!(call.arrives_at, Some(Timestamp(1_772_366_400_000)));
    assert_eq!(
        (routing.direction, routing.loading_port.as_str()),
        (Some(Direction::Import), "BRSSZ")
    );
    assert_eq!(routing.bills[0].number.as_str(), "EXL261");
    let export = containers(&text.replace(">IMA<", ">EXA<")).remove(0).manifest.routing;
    assert_eq!(
        (export.direction, export.inbound, export.outbound.is_some()),
        (Some(Direction::Export), None, true)
    );
}

#[test]
fn no_public_declaration_has_unread_text() {
    for file in test_data::list("wco-dm/declarations") {
        let parsed = read(&test_data::load(&file).unwrap()).unwrap();
        let container = parsed.containers(|| [0; 16]).remove(0);
        assert!(!has_unread_text(&container), "{file}: {:?}", container.findings);
        assert_eq!(container.manifest.routing.direction, Some(Direction::Import), "{file}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 8, rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn name_injected_anywhere_is_used_or_reported(name in "[A-Z][a-z]{7,9} [A-Z][a-z]{3,9}") {
        let start = VALID_XML.find("<Declaration>").unwrap();
        for (at, _) in VALID_XML.match_indices("</").filter(|(at, _)| *at > start) {
            let (before, after) = VALID_XML.split_at(at);
            let (tag, rest) = after[2..].split_once('>').unwrap();
            let mut variants = ["Note", "Name", "ID", "Description", "TypeCode"].map(|element| format!("{before}<{element}>{name}</{element}>{after}")).to_vec();
            variants.push(format!("{before}<Extra note='{name}'/>{after}"));
            if before.ends_with('>') {
                variants.push(format!("{before}{name}{after}"));
            }
            if !rest.is_empty() && tag != "Declaration" {
                variants.push(format!("{before}</{tag}><{tag}>{name}</{tag}>{rest}"));
            }
            for variant in variants {
                prop_assert!(is_used_or_reported(&variant, &name), "{}", &variant[at.saturating_sub(40)..]);
            }
        }
    }
}
