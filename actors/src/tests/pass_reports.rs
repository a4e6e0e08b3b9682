//! A sensor hears after each pass what came of its readings.

use portcullis_domain::command::ExternalBody;
use portcullis_domain::evidence::{Ability, Modality};
use portcullis_domain::id::InspectionNo;
use portcullis_domain::message::{DeviceReason, FromDevice, PassReport, ToDevice};
use portcullis_domain::placement::ActorKey;
use portcullis_domain::reading::ReadingContent;

use super::port::*;

async fn report(device: &mut TestDevice) -> PassReport {
    let report = |message: &ToDevice| match message {
        ToDevice::PassReport(report) => Some(report.clone()),
        _ => None,
    };
    device.expect("a report", report).await
}

async fn measure(portal: &mut TestDevice, inspection: InspectionNo, samples: u32) {
    for sample in 1..=samples {
        let content = ReadingContent::Radiation(quiet(500));
        portal.measure(Some(inspection), sample, content).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_sensor_is_told_what_was_taken_and_refused_and_whether_the_pass_counts() {
    let port = Port::new();
    port.external(ExternalBody::DefineLane(full_lane(LANE)));
    let _node = port.one_node().await;
    port.until_placed(&ActorKey::Lane(LANE)).await;
    port.activate_newest_version();
    let mut scale = TestDevice::attach(&port, LANE, "scale-1").await;
    sensor(TestDevice::attach(&port, LANE, "camera-1").await, Modality::Ocr);
    let _orders = controller(TestDevice::attach(&port, LANE, "controller-1").await);
    let mut portal = TestDevice::attach(&port, LANE, "portal-1").await;
    let no = port.announce(BOX);

    let (inspection, _) = portal.expect_start().await;
    measure(&mut portal, inspection, 3).await;
    scale.leave();
    let first = report(&mut portal).await;
    assert_eq!((first.inspection, first.pass.0, first.taken), (no, 1, 3));
    assert!(first.broke_off, "a sensor was lost");

    scale.attach_again().await;
    sensor(scale, Modality::Weighbridge);
    let (inspection, pass) = portal.expect_start().await;
    measure(&mut portal, inspection, 12).await;
    let header = portal.header(Some(inspection), 13);
    let mut forged = portal.sign(header, ReadingContent::Radiation(quiet(500)));
    forged.signature[0] ^= 1;
    for _ in 0..2 {
        portal.say(FromDevice::Reading(forged.clone())).await;
    }
    portal.say(FromDevice::PassEnded { inspection, pass }).await;
    let second = report(&mut portal).await;
    assert_eq!((second.pass.0, second.broke_off, second.taken), (2, false, 12));
    assert_eq!(second.ability, Some(Ability::Degraded));
    let refused: Vec<_> = second
        .refused
        .iter()
        .map(|refused| (&refused.reason, refused.count))
        .collect();
    assert_eq!(refused, [(&DeviceReason::SignatureInvalid, 2)]);
    let about_the_container = second
        .findings
        .iter()
        .filter(|finding| finding.code.is_about_the_container());
    assert_eq!(about_the_container.count(), 0);
}
