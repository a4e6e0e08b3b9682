//! Generates sample files for trying out commissioning. The simulated site has compliant containers with a few kinds of
//! goods. Its scanner differs from those used to train the shipped model: it exports low-resolution 8-bit JPEG with a
//! gamma curve.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::io;
use std::path::Path;

use portcullis_detectors::radiography::declared_heading;
use portcullis_domain::evidence::Modality;
use portcullis_domain::manifest::{GoodsItem, Manifest};
use portcullis_domain::reading::{RadiationKind, RadiationSample, ReadingContent};
use portcullis_simulator::{PortOptions, PortPlan, ReadingSource, ScanCondition, SensorSet, Visit};

use super::picture::Picture;
use super::source::strips_of;
use crate::parallel;

/// Maximum number of containers in a sample.
pub const CONTAINERS_MAX: u32 = 20_000;
/// Number of distinct HS headings at the site.
const HS_HEADING_COUNT: usize = 5;
/// Width of the scanner's pixels, in micrometres.
const PIXEL_WIDTH_UM: u32 = 18_000;
/// Height of the scanner's pixels, in micrometres.
const PIXEL_HEIGHT_UM: u32 = 15_000;
/// Grey values are transmission raised to this power, as in images exported for display.
const GAMMA: f32 = 0.5;
/// Number of containers generated per port plan.
const CONTAINERS_PER_PLAN: u32 = 500;

/// Writes `NUMBER.jpg`, `NUMBER.n42` and `NUMBER.xml` for each container into an existing directory. Different seeds
/// produce different containers for the same site.
///
/// # Errors
/// Fails if a file cannot be written.
pub fn write(directory: &Path, containers: u32, seed: u64, progress: &dyn Fn(u64, u64)) -> io::Result<()> {
    let source = ReadingSource::new(seed, SensorSet::Basic).with_condition(ScanCondition::Plain);
    let write = |visit: &Visit| {
        let readings = |modality| Vec::from_iter(source.readings(modality, visit).map(|(_, content)| content));
        let file = |extension: &str| directory.join(format!("{}.{extension}", visit.equipment));
        std::fs::write(
            file("jpg"),
            scan_jpeg(&readings(Modality::Radiography)).unwrap_or_default(),
        )?;
        std::fs::write(file("n42"), n42_xml(&readings(Modality::Radiation), true))?;
        std::fs::write(file("xml"), declaration(visit))
    };
    let visits = visits(containers.min(CONTAINERS_MAX) as usize, seed);
    parallel::map(&visits, &write, progress).into_iter().collect()
}

/// Encodes the X-ray image of a simulated visit as a 16-bit PNG.
pub fn image_file(source: &ReadingSource, visit: &Visit) -> Option<Vec<u8>> {
    let readings = Vec::from_iter(
        source
            .readings(Modality::Radiography, visit)
            .map(|(_, content)| content),
    );
    Picture::from_strips(&strips_of(&readings))?.png()
}

/// Encodes the portal pass of a simulated visit as N42, without a date or container number.
pub fn portal_file(source: &ReadingSource, visit: &Visit) -> String {
    let readings = source.readings(Modality::Radiation, visit);
    n42_xml(&Vec::from_iter(readings.map(|(_, content)| content)), false)
}

fn visits(count: usize, seed: u64) -> Vec<Visit> {
    let options = PortOptions {
        threat_permille: [0; 6],
        swapped_permille: 0,
        ..PortOptions::for_terminal("T1").expect("T1 is a valid terminal name")
    };
    let single_heading = |visit: &Visit| {
        declared_heading(&visit.announcement.manifest).filter(|_| visit.announcement.manifest.goods.len() == 1)
    };
    let mut site_headings = BTreeSet::new();
    for heading in PortPlan::new(0, CONTAINERS_PER_PLAN, options.clone())
        .visits()
        .iter()
        .filter_map(single_heading)
    {
        if site_headings.len() < HS_HEADING_COUNT {
            site_headings.insert(heading);
        }
    }
    let mut used_container_numbers = BTreeSet::new();
    let plans =
        (0..).map(|batch: u64| PortPlan::new(seed.rotate_left(20) ^ batch, CONTAINERS_PER_PLAN, options.clone()));
    plans
        .flat_map(|plan| plan.visits().to_vec())
        .filter(|visit| single_heading(visit).is_some_and(|heading| site_headings.contains(&heading)))
        .filter(|visit| visit.equipment.findings().is_empty() && used_container_numbers.insert(visit.equipment.clone()))
        .take(count)
        .collect()
}

fn scan_jpeg(readings: &[ReadingContent]) -> Option<Vec<u8>> {
    let strips = strips_of(readings);
    let (picture, first) = (Picture::from_strips(&strips)?, strips.first()?);
    let (width, height) = picture.size();
    let (width, height) = (
        width * first.column_um / PIXEL_WIDTH_UM,
        height * first.row_um / PIXEL_HEIGHT_UM,
    );
    Some(picture.jpeg(width, height, |transmission| libm::powf(transmission, GAMMA)))
}

/// Formats gross counts as an N42.42-2012 document.
fn n42_xml(readings: &[ReadingContent], is_dated: bool) -> String {
    let samples = readings.iter().filter_map(|content| match content {
        ReadingContent::RadiationBackground(sample) => Some(("Background", sample)),
        ReadingContent::Radiation(sample) => Some(("Foreground", sample)),
        _ => None,
    });
    let samples: Vec<(&str, &RadiationSample)> = samples.collect();
    let mut xml = String::from(
        "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n\
         <RadInstrumentData xmlns=\"http://physics.nist.gov/N42/2011/N42\">\n\
         <RadInstrumentInformation id=\"portal\"><RadInstrumentManufacturerName>Portcullis</RadInstrumentManufacturerName>\
         <RadInstrumentModelName>Simulator</RadInstrumentModelName>\
         <RadInstrumentClassCode>Portal Monitor</RadInstrumentClassCode></RadInstrumentInformation>\n",
    );
    for detector in samples.iter().take(1).flat_map(|(_, sample)| &sample.detectors) {
        let (category, kind) = match detector.kind {
            RadiationKind::Gamma => ("Gamma", "PVT"),
            RadiationKind::Neutron => ("Neutron", "He3"),
        };
        _ = writeln!(
            xml,
            "<RadDetectorInformation id=\"{}\"><RadDetectorCategoryCode>{category}</RadDetectorCategoryCode>\
             <RadDetectorKindCode>{kind}</RadDetectorKindCode></RadDetectorInformation>",
            detector.name
        );
    }
    let seconds = |us: u64| us as f64 / 1e6;
    let mut start_s = 0;
    for (number, (class, sample)) in samples.into_iter().enumerate() {
        let start = format!(
            "<StartDateTime>2026-03-02T09:{:02}:{:02}Z</StartDateTime>",
            start_s / 60,
            start_s % 60
        );
        _ = writeln!(
            xml,
            "<RadMeasurement id=\"m{number}\"><MeasurementClassCode>{class}</MeasurementClassCode>\
             {}<RealTimeDuration>PT{}S</RealTimeDuration>",
            if is_dated { start.as_str() } else { "" },
            seconds(sample.real_time_us)
        );
        start_s += sample.real_time_us.div_ceil(1_000_000);
        for detector in &sample.detectors {
            _ = writeln!(
                xml,
                "<GrossCounts id=\"m{number}-{0}\" radDetectorInformationReference=\"{0}\">\
                 <LiveTimeDuration>PT{1}S</LiveTimeDuration><CountData>{2}</CountData></GrossCounts>",
                detector.name,
                seconds(detector.live_time_us),
                detector.counts
            );
        }
        xml.push_str("</RadMeasurement>\n");
    }
    xml + "</RadInstrumentData>\n"
}

/// Formats the visit's declaration as WCO Data Model XML.
fn declaration(visit: &Visit) -> String {
    let Manifest {
        size_type,
        dispatch_country,
        goods,
        ..
    } = &*visit.announcement.manifest;
    let (number, items) = (&visit.equipment, String::from_iter(goods.iter().map(goods_item)));
    format!(
        r#"<?xml version="1.0" encoding="UTF-8"?>
<Declaration xmlns="urn:wco:datamodel:WCO:DEC-DMS:2">
  <FunctionCode>9</FunctionCode>
  <FunctionalReferenceID>SAMPLE-{number}</FunctionalReferenceID>
  <TypeCode>IMA</TypeCode>
  <Declarant><ID>XX000000001</ID></Declarant>
  <GoodsShipment>
    <Consignment>
      <ContainerCode>1</ContainerCode>
      <TransportEquipment>
        <SequenceNumeric>1</SequenceNumeric>
        <CharacteristicCode>{size_type}</CharacteristicCode>
        <ID>{number}</ID>
      </TransportEquipment>
    </Consignment>
    <ExportCountry><ID>{dispatch_country}</ID></ExportCountry>
{items}  </GoodsShipment>
</Declaration>
"#
    )
}

fn goods_item(item: &GoodsItem) -> String {
    let mass = |element: &str, grams: Option<u64>| {
        let kg = grams.map(|grams| format!(r#"<{element} unitCode="KGM">{}</{element}>"#, grams / 1_000));
        kg.unwrap_or_default()
    };
    let masses = mass("GrossMassMeasure", item.gross_mass_g) + &mass("NetNetWeightMeasure", item.net_mass_g);
    let invoice = item.amount.as_ref().map(|amount| {
        let (currency, units) = (&amount.currency, amount.hundredths / 100);
        format!(r#"<InvoiceLine><ItemChargeAmount currencyID="{currency}">{units}</ItemChargeAmount></InvoiceLine>"#)
    });
    format!(
        "    <GovernmentAgencyGoodsItem>
      <SequenceNumeric>{}</SequenceNumeric>
      <Commodity>
        <Description>{}</Description>
        <Classification><ID>{}</ID><IdentificationTypeCode>TSP</IdentificationTypeCode></Classification>
        <GoodsMeasure>{masses}</GoodsMeasure>
        {}
      </Commodity>
      <Origin><CountryCode>{}</CountryCode><TypeCode>1</TypeCode></Origin>
    </GovernmentAgencyGoodsItem>\n",
        item.sequence,
        item.description.replace('&', "&amp;").replace('<', "&lt;"),
        item.commodity_code,
        invoice.unwrap_or_default(),
        item.origin
    )
}
