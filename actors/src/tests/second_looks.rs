//! Containers that are looked at again on another lane before anybody decides.

use std::time::Duration;

use portcullis_domain::command::ExternalBody;
use portcullis_domain::evidence::Modality;
use portcullis_domain::id::LaneId;
use portcullis_domain::inspection::Stage;
use portcullis_domain::lane::{DeviceKind, LaneSpec};
use portcullis_domain::message::ToDevice;
use portcullis_domain::policy::Policy;
use portcullis_domain::rescan::LookAgain;

use super::port::*;

const OTHER: LaneId = LaneId(2);

/// A lane with the devices of a full one that are of these kinds.
fn lane_with(id: LaneId, kinds: &[DeviceKind]) -> LaneSpec {
    let mut lane = full_lane(id);
    lane.devices.retain(|device| kinds.contains(&device.kind));
    lane
}

/// Two lanes: one looks first, and one has the scale, by which the policy looks again at whatever it can.
async fn port_that_looks_again() -> (std::sync::Arc<Port>, Node) {
    let port = Port::new();
    let node = port.one_node().await;
    port.activate_newest_version();
    let [portal, scale, camera] = [Modality::Radiation, Modality::Weighbridge, Modality::Ocr].map(DeviceKind::Sensor);
    let first = lane_with(LANE, &[portal, camera, DeviceKind::Controller]);
    port.external(ExternalBody::DefineLane(first));
    let second = lane_with(OTHER, &[scale, DeviceKind::Controller]);
    port.external(ExternalBody::DefineLane(second));
    let mut policy = Policy::first();
    policy.required.retain(|one| one.modality != Modality::Weighbridge);
    policy.look_again = Some(LookAgain {
        with: Modality::Weighbridge,
        from: -900_000,
        lowers: 0,
        makes_up_for: Modality::Radiography,
        wait_s: 1_800,
    });
    port.external(ExternalBody::AdoptPolicy {
        policy: policy.into(),
        reason: "there are two kinds of lanes".to_owned(),
    });
    (port, node)
}

async fn equip_first(port: &std::sync::Arc<Port>) -> tokio::sync::mpsc::UnboundedReceiver<ToDevice> {
    for (name, modality) in [("portal-1", Modality::Radiation), ("camera-1", Modality::Ocr)] {
        sensor(TestDevice::attach(port, LANE, name).await, modality);
    }
    controller(TestDevice::attach(port, LANE, "controller-1").await)
}

#[tokio::test(start_paused = true)]
async fn a_container_that_is_to_be_looked_at_again_is_called_up_elsewhere_and_judged_by_both_looks() {
    let (port, _node) = port_that_looks_again().await;
    let mut first = equip_first(&port).await;
    sensor(TestDevice::attach(&port, OTHER, "scale-2").await, Modality::Weighbridge);
    let mut second = controller(TestDevice::attach(&port, OTHER, "controller-2").await);
    let no = port.announce(BOX);
    port.until_concluded(no).await;

    assert_eq!(
        port.story(no),
        [
            "announced",
            "profiled",
            "assigned",
            "pass_started",
            "evidence_recorded",
            "second_look_granted",
            "assigned",
            "pass_started",
            "evidence_recorded",
            "concluded",
        ]
    );
    let case = port.case(no);
    assert_eq!((case.stage, case.passes.0), (Stage::Released, 2));
    let seen: Vec<_> = case.evidence.iter().map(|one| one.evidence.modality).collect();
    assert!(seen.contains(&Modality::Radiation) && seen.contains(&Modality::Weighbridge));
    let conclusion = case.conclusion.as_ref().unwrap();
    assert_eq!(conclusion.evidence.len(), seen.len(), "both looks count");
    // The first barrier sends it on, the second one lets it go.
    let look = case.second_look.as_ref().unwrap();
    for (orders, goes, by) in [(&mut first, false, look.entry), (&mut second, true, conclusion.entry)] {
        let ToDevice::Barrier { open, entry, .. } = orders.recv().await.unwrap() else {
            panic!("controllers pass barrier orders on");
        };
        assert_eq!((open, entry), (goes, by));
    }
}

#[tokio::test(start_paused = true)]
async fn a_container_does_not_wait_for_ever_for_its_second_look() {
    let (port, _node) = port_that_looks_again().await;
    let _orders = equip_first(&port).await;
    let no = port.announce(BOX);
    port.until("it waits for the scale", |ledger| {
        let case = ledger.inspection(no).unwrap();
        case.stage == Stage::Queued && case.second_look.is_some()
    })
    .await;
    // A hundred seconds of the port: nobody gives up yet.
    tokio::time::sleep(Duration::from_secs(10)).await;
    assert_eq!(port.case(no).stage, Stage::Queued);
    port.until_concluded(no).await;
    let case = port.case(no);
    let ends = case.second_look.as_ref().unwrap().ends;
    assert!(case.conclusion.as_ref().unwrap().at >= ends);
    assert_eq!((case.stage, case.passes.0), (Stage::Released, 1));
}
