//! A scan whose readings are all rejected must never end in a release, whichever sensor it claims to come from.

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

use super::harness::*;

const EXTRA_SENSOR: &str = "another-1";
const YEAR_MS: u64 = 365 * 24 * 3600 * 1000;

/// A defect applied to all readings of a sensor.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Defect {
    Forged,
    WrongModality,
    Replayed,
    OldBoot,
    ClockAhead,
    ClockBehind,
    WrongPass,
}

const DEFECTS_AND_REASONS: [(Defect, &str); 7] = [
    (Defect::Forged, "SIGNATURE_INVALID"),
    (Defect::WrongModality, "WRONG_MODALITY"),
    (Defect::Replayed, "READING_REPLAYED"),
    (Defect::OldBoot, "READING_REPLAYED"),
    (Defect::ClockAhead, "CLOCK_OFF"),
    (Defect::ClockBehind, "CLOCK_OFF"),
    (Defect::WrongPass, "READING_OF_ANOTHER_PASS"),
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
        Modality::Weighbridge => weighbridge_reading(),
        Modality::Ocr => ocr_reading(CONTAINER),
        Modality::Radiation | Modality::Manifest | Modality::Custom(_) => ReadingContent::Radiation(gamma_sample(500)),
    }
}

/// Returns the sensor's next reading with a defect. `earlier_reading` was accepted in an earlier pass.
fn defective_reading(
    device: &mut TestDevice,
    inspection: portcullis_domain::id::InspectionNo,
    (modality, defect): (Modality, Defect),
    earlier_reading: &SignedReading,
) -> SignedReading {
    let mut header = device.next_header(Some(inspection), 1);
    let kind = match (defect, modality) {
        (Defect::WrongModality, Modality::Ocr) => Modality::Weighbridge,
        (Defect::WrongModality, _) => Modality::Ocr,
        _ => modality,
    };
    match defect {
        Defect::OldBoot => header.boot -= 1,
        Defect::ClockAhead => header.captured_at.0 += YEAR_MS,
        Defect::ClockBehind => header.captured_at.0 -= YEAR_MS,
        Defect::WrongPass => header.pass = Some(PassNo(7)),
        Defect::Forged | Defect::WrongModality | Defect::Replayed => {}
    }
    let mut signed = device.sign(header, content(kind));
    match defect {
        Defect::Forged => signed.signature[3] ^= 1,
        Defect::Replayed => return earlier_reading.clone(),
        _ => {}
    }
    signed
}

/// Runs a lane with one more sensor than the policy requires. That sensor sends a valid reading for the first
/// container, then only defective ones, with one container per defect. Returns the tier, findings and rejection reasons
/// for each defect.
async fn scan_with_each_defect(modality: Modality) -> Vec<(Tier, Vec<Finding>, Vec<String>)> {
    let cluster = TestCluster::new();
    let mut lane = fully_equipped_lane(LANE);
    lane.devices
        .push(device_spec(EXTRA_SENSOR, DeviceKind::Sensor(modality)));
    cluster.apply_external(ExternalBody::DefineLane(lane));
    let _node = cluster.start_leader().await;
    cluster.wait_until_running(&ActorKey::Lane(LANE)).await;
    let mut device = TestDevice::attach(&cluster, LANE, EXTRA_SENSOR).await;
    let _barrier_orders = spawn_lane_devices(&cluster, LANE).await;

    let first = cluster.announce(CONTAINER);
    let (inspection, pass) = device.expect_start().await;
    let header = device.next_header(Some(inspection), 1);
    let genuine = device.sign(header, content(modality));
    device.send(FromDevice::Reading(genuine.clone())).await;
    device.send(FromDevice::PassEnded { inspection, pass }).await;
    cluster.wait_for_conclusion(first).await;

    let mut scans = Vec::new();
    for (number, (defect, _)) in DEFECTS_AND_REASONS.into_iter().enumerate() {
        let container = cluster.announce(&format!("TESU100000{number}"));
        let (inspection, pass) = device.expect_start().await;
        let mut refused = Vec::new();
        for _ in 0..3 {
            let reading = defective_reading(&mut device, inspection, (modality, defect), &genuine);
            device.send(FromDevice::Reading(reading)).await;
            refused.push(device.expect_refusal().await);
        }
        device.send(FromDevice::PassEnded { inspection, pass }).await;
        cluster.wait_for_conclusion(container).await;
        let case = cluster.case(container);
        let sample_findings = case.evidence.iter().flat_map(|recorded| &recorded.evidence.findings);
        let findings = sample_findings.map(|item| item.finding.clone()).collect();
        scans.push((case.conclusion.as_ref().unwrap().verdict.tier, findings, refused));
    }
    scans
}

#[tokio::test(start_paused = true)]
async fn fully_rejected_scan_is_never_released_for_any_defect_or_modality() {
    let is_v1_sensor = |modality: &Modality| modality.is_measured() && modality.min_version() == Version::V1;
    for modality in Modality::ALL.into_iter().filter(is_v1_sensor) {
        for ((defect, reason), (tier, findings, refused)) in DEFECTS_AND_REASONS
            .into_iter()
            .zip(scan_with_each_defect(modality).await)
        {
            let context = format!("{modality} {defect:?}: {findings:?}");
            assert_eq!(refused, [reason; 3], "{context}");
            let has_finding = |code| {
                findings
                    .iter()
                    .any(|finding| finding.code == code && finding.field == EXTRA_SENSOR)
            };
            assert!(has_finding(FindingCode::ReadingRefused), "{context}");
            assert_eq!(has_finding(FindingCode::ClockOff), reason == "CLOCK_OFF", "{context}");
            assert!(tier >= Tier::Review, "{context}");
        }
    }
}
