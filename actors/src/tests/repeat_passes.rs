//! A container that comes to a lane after its decision.

use portcullis_domain::command::ExternalBody;
use portcullis_domain::evidence::Modality;
use portcullis_domain::id::InspectionNo;
use portcullis_domain::inspection::Stage;
use portcullis_domain::message::{FromDevice, ToDevice};
use portcullis_domain::placement::ActorKey;
use portcullis_domain::reading::ReadingContent;
use portcullis_domain::scans::FIRST_SCAN_PASS;

use super::port::*;

async fn measure(portal: &mut TestDevice, gamma: u64) {
    let (inspection, pass) = portal.expect_start().await;
    for _ in 0..4 {
        portal
            .measure(None, 0, ReadingContent::RadiationBackground(quiet(500)))
            .await;
    }
    for sample in 1..=SAMPLES {
        portal
            .measure(Some(inspection), sample, ReadingContent::Radiation(quiet(gamma)))
            .await;
    }
    portal.say(FromDevice::PassEnded { inspection, pass }).await;
}

async fn barrier(controller: &mut TestDevice) -> (InspectionNo, bool) {
    match controller.expect_barrier().await {
        ToDevice::Barrier { inspection, open, .. } => (inspection, open),
        other => unreachable!("{other:?}"),
    }
}

#[tokio::test(start_paused = true)]
async fn a_released_container_that_returns_is_scanned_again_and_one_that_has_not_moved_is_not() {
    for (gamma, stays_released) in [(500, true), (5_000, false)] {
        let port = Port::new();
        port.external(ExternalBody::DefineLane(full_lane(LANE)));
        let _node = port.one_node().await;
        port.until_placed(&ActorKey::Lane(LANE)).await;
        port.activate_newest_version();
        sensor(TestDevice::attach(&port, LANE, "scale-1").await, Modality::Weighbridge);
        sensor(TestDevice::attach(&port, LANE, "camera-1").await, Modality::Ocr);
        let mut portal = TestDevice::attach(&port, LANE, "portal-1").await;
        let mut controller = TestDevice::attach(&port, LANE, "controller-1").await;
        let mut cases = Vec::new();
        for container in [BOX, "TCLU7654320"] {
            let no = port.announce(container);
            let equipment = port.case(no).equipment.clone();
            controller.arrive(&equipment).await;
            measure(&mut portal, 500).await;
            assert_eq!(barrier(&mut controller).await, (no, true));
            controller.arrive(&equipment).await;
            assert_eq!(
                (barrier(&mut controller).await, port.case(no).scans.len()),
                ((no, true), 0)
            );
            cases.push((no, equipment));
        }

        let (no, equipment) = &cases[0];
        controller.arrive(equipment).await;
        measure(&mut portal, gamma).await;
        assert_eq!(barrier(&mut controller).await, (*no, stays_released));
        controller.arrive(equipment).await;
        assert_eq!(barrier(&mut controller).await, (*no, stays_released));
        let case = port.case(*no);
        assert_eq!(
            Vec::from_iter(case.scans.iter().map(|scan| scan.pass)),
            [FIRST_SCAN_PASS]
        );
        assert_eq!(case.stage == Stage::Released, stays_released);
    }
}
