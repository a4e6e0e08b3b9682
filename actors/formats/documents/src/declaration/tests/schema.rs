//! Checks the parser against the declaration schema: every element must be used, reported, or listed here as
//! administrative.

use super::*;

/// Groups and elements unrelated to goods, mass, value or time. Measures, amounts, quantities and times nested in them
/// are still checked.
const ADMINISTRATIVE: &str = "\
    AEOMutualRecognitionParty AdditionalDocument AdditionalInformation Agent Amendment ArrivalTransportMeans Authentication \
    AuthorisationHolder BorderTransportMeans Buyer Carrier Consignee Consignor CurrencyTypeCode CustomsValuation Declarant \
    DeclarationOfficeID DepartureTransportMeans Destination DomesticDutyTaxParty DutyTaxFee ExitOffice Exporter Freight \
    FunctionCode FunctionalReferenceID GoodsLocation GovernmentProcedure IdentificationTypeCode Importer Invoice IssueLocationID \
    Itinerary LoadingLocation MarksNumbersID ObligationGuarantee PackingMaterialDescription Payer PresentationOffice \
    PreviousDocument RegionID Seller SequenceNumeric SpecificCircumstancesCodeCode Submitter SupervisingOffice Surety TradeTerms \
    TransactionNatureCode TypeCode UCR ValuationAdjustment Warehouse ContainerCode";

/// Collects the path and data type name of every leaf element under a complex type.
fn collect_leaves(complex_type: &Element<'_>, path: &[String], found: &mut Vec<(Vec<String>, String)>) {
    for element in complex_type.child("sequence").unwrap().children("element") {
        let path = [path, &[element.attribute("name").unwrap().to_owned()]].concat();
        match element.child("complexType") {
            Some(inner) => collect_leaves(inner, &path, found),
            None => found.push((path, element.attribute("type").unwrap().to_owned())),
        }
    }
}

/// Returns the valid declaration with an element inserted at `path`, as the last child of its deepest existing
/// ancestor.
fn with_element(path: &[String], value: &str) -> String {
    let closing_tag = |depth: usize| format!("</{}>", if depth == 0 { "Declaration" } else { &path[depth - 1] });
    let source = Source::decode(VALID_XML.as_bytes(), &Limits::DECLARATION).unwrap();
    let document = source.parse(&Limits::DECLARATION).unwrap();
    let (mut parent, mut depth) = (document.root.child("Declaration").unwrap(), 0);
    while let Some(child) = parent.child(&path[depth]).filter(|_| depth + 1 < path.len()) {
        (parent, depth) = (child, depth + 1);
    }
    let (leaf, groups) = path[depth..].split_last().unwrap();
    let value = match leaf.ends_with("DateTime") {
        true => format!("<DateTimeString formatCode='102'>{value}</DateTimeString>"),
        false => value.to_owned(),
    };
    let leaf = format!("<{leaf} unitCode='KGM' currencyID='EUR'>{value}</{leaf}>");
    let added = groups
        .iter()
        .rev()
        .fold(leaf, |inner, name| format!("<{name}>{inner}</{name}>"));
    let insert_offset = parent.offset + VALID_XML[parent.offset..].find(&closing_tag(depth)).unwrap();
    format!("{}{added}{}", &VALID_XML[..insert_offset], &VALID_XML[insert_offset..])
}

#[test]
fn non_administrative_schema_elements_are_used_or_reported() {
    let Some(bytes) = test_data::load("wco-dm/xsd/declaration/WCO_DEC_2_DMS.xsd") else {
        return;
    };
    let source = Source::decode(&bytes, &Limits::DECLARATION).unwrap();
    let schema = source.parse(&Limits::DECLARATION).unwrap();
    let mut elements = Vec::new();
    collect_leaves(schema.root.child("complexType").unwrap(), &[], &mut elements);
    let baseline = read(VALID_XML.as_bytes()).unwrap();
    let mut checked = 0;
    for (path, data_type) in &elements {
        let value_type_suffixes = ["MeasureType", "AmountType", "QuantityType", "DateTimeType"];
        let administrative = |name: &String| ADMINISTRATIVE.split(' ').any(|listed| listed == name);
        if !value_type_suffixes.iter().any(|kind| data_type.ends_with(kind)) && path.iter().any(administrative) {
            continue;
        }
        // If the valid declaration already has this element, this adds a second occurrence.
        let mut changed = read(with_element(path, "77").as_bytes()).unwrap();
        changed.digest = baseline.digest;
        assert_ne!(changed, baseline, "{} is silently ignored", path.join("/"));
        checked += 1;
    }
    assert!(elements.len() > 300 && checked > 40, "{checked} of {}", elements.len());
}

#[test]
fn a_name_in_any_element_of_the_schema_is_used_or_reported() {
    let Some(bytes) = test_data::load("wco-dm/xsd/declaration/WCO_DEC_2_DMS.xsd") else {
        return;
    };
    let source = Source::decode(&bytes, &Limits::DECLARATION).unwrap();
    let schema = source.parse(&Limits::DECLARATION).unwrap();
    let mut elements = Vec::new();
    collect_leaves(schema.root.child("complexType").unwrap(), &[], &mut elements);
    let exempt = [
        "Location",
        "Office",
        "TradeTerms",
        "TransportMeans",
        "Communication",
        "PackingMaterial",
    ];
    for (path, _) in &elements {
        let full_path = path.join("/");
        if !exempt.iter().any(|group| full_path.contains(group)) {
            let modified = with_element(path, "Zarvenko Shipping");
            assert!(
                parties_and_unread_text::is_used_or_reported(&modified, "Zarvenko Shipping"),
                "{full_path}"
            );
        }
    }
}
