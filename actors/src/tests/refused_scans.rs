//! A scan none of whose readings is taken never ends in a release, whichever sensor it claims to be from.

use portcullis_domain::command::ExternalBody;
use portcullis_domain::evidence::Modality;
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::id::PassNo;
use portcullis_domain::lane::DeviceKind;
use portcullis_domain::message::FromDevice;
use portcullis_domain::placement::ActorKey;
use portcullis_domain::policy::Tier;
use portcullis_domain::reading::{
    ImageStrip, IonMobility, MagneticProfile, NqrWaveform, Polarity, ReadingContent, SignedReading, SwabPurpose,
};

use portcullis_domain::version::Version;

use super::port::*;

const SENSOR: &str = "another-1";
const YEAR_MS: u64 = 365 * 24 * 3600 * 1000;

/// What is wrong with all readings of a sensor.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Spoiled {
    Forged,
    OfAnotherKind,
    Replayed,
    OfAnotherStart,
    OfAClockAhead,
    OfAClockBehind,
    OfAnotherPass,
}

const EVERY_WAY: [(Spoiled, &str); 7] = [
    (Spoiled::Forged, "SIGNATURE_INVALID"),
    (Spoiled::OfAnotherKind, "WRONG_MODALITY"),
    (Spoiled::Replayed, "READING_REPLAYED"),
    (Spoiled::OfAnotherStart, "READING_REPLAYED"),
    (Spoiled::OfAClockAhead, "CLOCK_OFF"),
    (Spoiled::OfAClockBehind, "CLOCK_OFF"),
    (Spoiled::OfAnotherPass, "READING_OF_ANOTHER_PASS"),
];

fn content(modality: Modality) -> ReadingContent {
    match modality {
        Modality::Radiography | Modality::RadiographyAbove => ReadingContent::ImageStrip(ImageStrip {
            first_column: 0,
            columns_planned: None,
            width: 1,
            height: 1,
            column_um: 5_000,
            row_um: 5_000,
            container_rows: None,
            energies: Vec::new(),
        }),
        Modality::Magnetometer => ReadingContent::MagneticProfile(MagneticProfile::default()),
        Modality::Nqr => ReadingContent::Nqr(NqrWaveform {
            carrier_hz: 3_410_000,
            sample_rate_hz: 100_000,
            femtovolts_per_count: 1,
            echoes: 0,
            echo_spacing_us: 1_000,
            window_start_us: 100,
            goods_temperature_mk: None,
            quality_factor: 100,
            quality_factor_empty: 100,
            picovolts_per_mole: 1,
            echo_train: Vec::new(),
            reference: Vec::new(),
        }),
        Modality::Trace => ReadingContent::IonMobility(IonMobility {
            swab: "s1".to_owned(),
            purpose: SwabPurpose::Sample,
            polarity: Polarity::Positive,
            spectrum: None,
            alarms: Vec::new(),
        }),
        Modality::Weighbridge => weighing(),
        Modality::Ocr => number(BOX),
        Modality::Radiation | Modality::Manifest | Modality::Custom(_) => ReadingContent::Radiation(quiet(500)),
    }
}

/// The next reading of a sensor, spoiled. `old` is one that was taken in an earlier pass.
fn reading(
    device: &mut TestDevice,
    inspection: portcullis_domain::id::InspectionNo,
    (modality, spoiled): (Modality, Spoiled),
    old: &SignedReading,
) -> SignedReading {
    let mut header = device.header(Some(inspection), 1);
    let kind = match (spoiled, modality) {
        (Spoiled::OfAnotherKind, Modality::Ocr) => Modality::Weighbridge,
        (Spoiled::OfAnotherKind, _) => Modality::Ocr,
        _ => modality,
    };
    match spoiled {
        Spoiled::OfAnotherStart => header.boot -= 1,
        Spoiled::OfAClockAhead => header.captured_at.0 += YEAR_MS,
        Spoiled::OfAClockBehind => header.captured_at.0 -= YEAR_MS,
        Spoiled::OfAnotherPass => header.pass = Some(PassNo(7)),
        Spoiled::Forged | Spoiled::OfAnotherKind | Spoiled::Replayed => {}
    }
    let mut signed = device.sign(header, content(kind));
    match spoiled {
        Spoiled::Forged => signed.signature[3] ^= 1,
        Spoiled::Replayed => return old.clone(),
        _ => {}
    }
    signed
}

/// A lane with one sensor more than the policy requires. Its readings of one container are taken, those of the next ones all
/// spoiled, each time in another way: what became of them, and why the readings were refused.
async fn scans(modality: Modality) -> Vec<(Tier, Vec<Finding>, Vec<String>)> {
    let port = Port::new();
    let mut lane = full_lane(LANE);
    lane.devices.push(device_spec(SENSOR, DeviceKind::Sensor(modality)));
    port.external(ExternalBody::DefineLane(lane));
    let _node = port.one_node().await;
    port.until_placed(&ActorKey::Lane(LANE)).await;
    let mut device = TestDevice::attach(&port, LANE, SENSOR).await;
    let _orders = equip(&port, LANE).await;

    let first = port.announce(BOX);
    let (inspection, pass) = device.expect_start().await;
    let header = device.header(Some(inspection), 1);
    let genuine = device.sign(header, content(modality));
    device.say(FromDevice::Reading(genuine.clone())).await;
    device.say(FromDevice::PassEnded { inspection, pass }).await;
    port.until_concluded(first).await;

    let mut scans = Vec::new();
    for (number, (spoiled, _)) in EVERY_WAY.into_iter().enumerate() {
        let container = port.announce(&format!("TESU100000{number}"));
        let (inspection, pass) = device.expect_start().await;
        let mut refused = Vec::new();
        for _ in 0..3 {
            let reading = reading(&mut device, inspection, (modality, spoiled), &genuine);
            device.say(FromDevice::Reading(reading)).await;
            refused.push(device.expect_refusal().await);
        }
        device.say(FromDevice::PassEnded { inspection, pass }).await;
        port.until_concluded(container).await;
        let case = port.case(container);
        let measured = case.evidence.iter().flat_map(|recorded| &recorded.evidence.findings);
        let findings = measured.map(|noted| noted.finding.clone()).collect();
        scans.push((case.conclusion.as_ref().unwrap().verdict.tier, findings, refused));
    }
    scans
}

#[tokio::test(start_paused = true)]
async fn a_scan_whose_readings_were_all_refused_is_reviewed_whatever_was_wrong_and_whichever_sensor_it_was() {
    let first_version = |one: &Modality| one.is_measured() && one.since() == Version::V1;
    for modality in Modality::ALL.into_iter().filter(first_version) {
        for ((spoiled, reason), (tier, findings, refused)) in EVERY_WAY.into_iter().zip(scans(modality).await) {
            let what = format!("{modality} {spoiled:?}: {findings:?}");
            assert_eq!(refused, [reason; 3], "{what}");
            let about = |code| {
                findings
                    .iter()
                    .any(|finding| finding.code == code && finding.field == SENSOR)
            };
            assert!(about(FindingCode::ReadingRefused), "{what}");
            assert_eq!(about(FindingCode::ClockOff), reason == "CLOCK_OFF", "{what}");
            assert!(tier >= Tier::Review, "{what}");
        }
    }
}
