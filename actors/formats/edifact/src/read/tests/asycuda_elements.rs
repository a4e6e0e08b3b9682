//! Tests generated ASYCUDA manifests with every element of UNCTAD's message descriptions for Barbados (A.1.0) and
//! St Vincent (1.60), and those that the Maldives' schema adds.

use portcullis_documents::tare;

use super::unread_content::has_unread;
use super::*;

// In these outlines, `Name(` opens an element, `Name=value` has a value, and `Name:35` has text of that length.
const KEY: &str = "Customs_office_code=NL001 Voyage_number=12345678901234567 Date_of_departure=2026-02-10";
const CARRIER: &str = "
    Carrier( Carrier_code:17 Carrier_name:35 Carrier_address:140 )
    Shipping_Agent( Shipping_Agent_code:17 Shipping_Agent_name:150 )";
const GENERAL: &str = "
    Transaction_details( User_login:35 User_name:35 transaction_date=2026-02-20 transaction_time=10:00:00 )
    General_segment(
      General_segment_id( KEY Time_of_departure=10:00:00 Date_of_arrival=2026-03-01 Time_of_arrival=08:15:00
        Date_of_last_discharge=2026-03-02 )
      Totals_segment( Total_number_of_bols=1 Total_number_of_packages=20 Total_number_of_containers=2
        Total_number_of_vehicles=1 Total_gross_mass=19000.000000000000 )
      Transport_information( CARRIER Mode_of_transport_code=1 Identity_of_transporter:35
        Nationality_of_transporter_code=LBR Place_of_transporter:35 Registration_number_of_transport_code:35
        Date_of_registration=2010-01-01 Master_information:70 )
      Load_unload_place( Place_of_departure_code=BRSSZ Place_of_destination_code=NLRTM )
      Tonnage( Tonnage_net_weight=4900 Tonnage_gross_weight=9990 ) Destination_customs_office_code:5
      Attached_Document( Attached_document_code:4 Attached_document_filename:255 Attached_document_content=JVBERi0x )
      Coloader( Coloader_code:17 Coloader_name:35 ) )";
const CONTAINER: &str = "
    Number_of_packages=10 Package_type:17 Type_of_container=22G1 Empty_Full=FCL Disposition:10 Marks1:10 Marks2:512
    Marks3:10 Sealing_Party=CAR Empty_weight=2200 Temp_min=-20 Temp_max=-18 Humidity=60 Dangerous_goods_code=UN1170
    Ctn_goods_description:2000 Ctn_hs_code=220710 Ctn_volume=20 Ctn_line_number:10";
const BILL: &str = "
    Bol_segment(
      Bol_id( Bol_reference=EXL1234567890123456789012 Line_number=1 Bol_nature=23 Bol_type_code=710 FAS_Liner_Cargo=L
        Master_bol_ref_number=EXL100 Unique_carrier_reference:35 )
      Transport_information( CARRIER Vessel_loading_code=BRSSZ Vessel_discharge_code=NLRTM )
      Load_unload_place( Port_of_origin_code=UYMVD Original_port_of_loading_code=UYMVD Place_of_delivery_code=DEDUI
        Place_of_ultimate_destination_code=DEDUI Place_of_loading_code=UYMVD Place_of_unloading_code=DEDUI )
      Traders_segment(
        Exporter( Exporter_code:17 Exporter_name:150 Exporter_address:255 ) FreightForwarder( FFName:70 FFId:50 )
        Notify( Notify_code:17 Notify_name:150 Notify_address:255 )
        Consignee( Consignee_code:17 Consignee_name:150 Consignee_address:255 ) )
      ctn_segment( Ctn_reference=MSKU1234565 Goods_weight=9000.0000000000000 CONTAINER )
      ctn_segment( Ctn_reference=CSQU3054383 Goods_weight=10000.000000000000 CONTAINER )
      Vehicles_segment( Chassis_number:30 Engine_number:30 Engine_capacity=1800 Odometer_reading=120000 Make_code:4
        Make_name:40 Manufacturing_year=2019 Color:30 Condition:20 )
      Goods_segment( Quantity=20 Quantity_type_code=NMB Number_of_packages=20 Package_type_code:17 Gross_mass=19000
        Shipping_marks:2000 Goods_description:2000 Place_of_origin:50 Place_of_destination:50
        Seals_segment( Number_of_seals=1 Marks_of_seals:20 Sealing_party_code=CAR )
        Container_item_references( Ctn_item_reference=MSKU1234565 )
        Container_item_references( Ctn_item_reference=CSQU3054383 )
        Volume_in_cubic_meters=40 Num_of_ctn_for_this_bol=2 Num_of_vehicles_for_this_bol=1 Goods_hs_code=220710
        Commodity_Segment( Commodity_Code( Container_Reference=MSKU1234565 HS_Code=220720 HS_Description:500
          Number_of_packages=5 Package_type_code=DR ) )
        Commodity_Segment( HS_Code=220890 HS_Description:500 ) Information:2000 )
      Split_segment( Number_of_packages=5 Package_type_code:17 Gross_mass=400 Shipping_marks:70 Goods_description:70 )
      Split_segment( Goods_description=Rifles Container( Reference=CSQU3054383 Unloaded=true ) )
      Sad_export( Customs_office:5 Registration_serial=C Registration_number=12 Registration_date=2026-02-01 )
      Value_segment( Freight_segment( PC_indicator=PP Freight_value=1800 Freight_currency=USD )
        Customs_segment( Customs_value=9000 Customs_currency=USD )
        Insurance_segment( Insurance_value=90 Insurance_currency=USD )
        Transport_segment( Transport_value=1800 Transport_currency=USD ) )
      Freight_Cost( Mode_Indicator=SP Code:6 Description:250 Payment_Method=PP Amount=1800 Currency=USD )
      Location( Location_code:17 Location_info:35 )
      Authorize( Company_code:17 Company_name:135 Declarant_code:17 Declarant_name:135 ) )";
const XML: &str = include_str!("asycuda.xml");

fn read_xml(xml: &str) -> Message {
    let options = ReadOptions {
        ports: vec!["NLRTM".parse().unwrap()],
    };
    read_structured(xml.as_bytes(), None, None, &options, || [7; 16])
        .unwrap()
        .messages
        .remove(0)
}

#[test]
fn a_manifest_with_every_element_loses_nothing_and_stops_nothing() {
    for (root, header) in [
        ("Awmds", GENERAL),
        ("Awbolds", "Master_bol( KEY Reference_number=EXL100 )"),
        ("Awappend", "Manifest_identification( KEY )"),
        ("Awmcds", "Manifest_identification( KEY Coloader_code:17 )"),
    ] {
        let outline = format!("{root}( {header} {BILL} )")
            .replace("KEY", KEY)
            .replace("CARRIER", CARRIER)
            .replace("CONTAINER", CONTAINER);
        let (mut xml, mut open, mut texts, mut container) = (Vec::new(), Vec::new(), Vec::new(), None);
        for (serial, token) in outline.split_whitespace().enumerate() {
            if let Some(name) = token.strip_suffix('(') {
                open.push(name);
                xml.push(format!("<{name}>"));
            } else if let Some((name, value)) = token.split_once('=') {
                container = container.or(matches!(name, "Ctn_reference" | "Container_Reference").then_some(value));
                xml.push(format!("<{name}>{value}</{name}>"));
            } else if let Some((name, length)) = token.split_once(':') {
                texts.push((name, container, filler(serial, 4)));
                xml.push(format!("<{name}>{}</{name}>", filler(serial, length.parse().unwrap())));
            } else {
                container = None;
                xml.push(format!("</{}>", open.pop().unwrap()));
            }
        }
        let parsed = read_xml(&xml.concat());
        assert_eq!((parsed.items.len(), &parsed.findings), (2, &vec![]), "{root}");
        for (item, (grams, has_rifles)) in parsed.items.iter().zip([(9_000_000, false), (10_000_000, true)]) {
            let (goods, screened) = (goods_text(item), screened_text(&parsed, item));
            assert_eq!(finding_codes(&item.findings), ["ELEMENT_UNUSED amount"], "{root}");
            assert_eq!(
                (manifest(item).declared_mass_g(), goods.contains("Rifles")),
                (Some(grams), has_rifles)
            );
            for (name, container, word) in &texts {
                let text = if name.to_lowercase().ends_with("_description") {
                    &goods
                } else {
                    &screened
                };
                assert_eq!(
                    text.contains(word),
                    container.is_none_or(|number| number == item.equipment.as_str()),
                    "{root}: {name}"
                );
            }
        }
    }
}

#[test]
fn a_length_in_feet_gives_the_tare_and_any_other_size_is_reported() {
    for (size, tare_kg, findings) in [
        ("20", 2_300, 0),
        ("40 ft", 3_900, 0),
        ("45", 4_800, 0),
        ("45G1", 3_900, 0),
        ("7", 3_400, 1),
    ] {
        for parsed in [
            read_xml(&XML.replace("22G1", size)),
            message("CUSCAR", &format!("EQD+CN+A1+{size}'")),
        ] {
            let item = &parsed.items[0];
            assert_eq!(
                (tare::estimate(manifest(item)).mass_g / 1_000, item.findings.len()),
                (tare_kg, findings),
                "{size}"
            );
            assert!(!has_unread(&item.findings));
        }
    }
}

#[test]
fn a_manifest_without_a_departure_date_is_read_with_a_finding() {
    let parsed = read_xml(&XML.replace("2026-02-10", ""));
    assert_eq!(
        (parsed.items.len(), parsed.document_number.as_str(), parsed.voyage),
        (1, "NL01/12W", None)
    );
    assert_eq!(finding_codes(&parsed.findings), ["ELEMENT_MISSING key"]);
    assert!(parsed.findings[0].detail.contains("Date_of_departure"));
}
