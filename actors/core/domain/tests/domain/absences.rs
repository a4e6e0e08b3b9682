//! Tests of the ledger's rule for a container that misses its call-up.

use portcullis_domain::command::{AbortCause, ActorBody};
use portcullis_domain::evidence::{Modality, Weights};
use portcullis_domain::id::LaneId;
use portcullis_domain::placement::ActorKey;
use portcullis_driver::{LedgerDriver, Version, build};

const LANE: LaneId = LaneId(1);

#[test]
fn absent_container_keeps_its_waiting_time_only_from_version_8() {
    for (version, pauses_minutes, keeps_waiting_time) in [(Version::V7, [15, 15], false), (Version::V8, [5, 10], true)]
    {
        let mut driver = LedgerDriver::at_version(version);
        let lane = build::lane(LANE, "T1", &[Modality::Radiation, Modality::Radiography]);
        driver.install_lanes([lane]).unwrap();
        let announcement = build::announcement("CBHU6192031".parse().unwrap(), "T1", build::coffee());
        let inspection = driver.announce(announcement).unwrap();
        driver.record_manifest_weights(inspection, Weights::ZERO).unwrap();
        let ready_at = driver.inspection(inspection).ready_at;
        for pause_minutes in pauses_minutes {
            let cause = AbortCause::TimedOut;
            for command in [ActorBody::Claim { inspection }, ActorBody::Abort { inspection, cause }] {
                driver.send_as_actor(ActorKey::Lane(LANE), command).unwrap();
            }
            let case = driver.inspection(inspection);
            assert_eq!(case.ready_at.millis_since(driver.ledger.now()), pause_minutes * 60_000);
            assert_eq!(case.waiting_since() == ready_at, keeps_waiting_time);
        }
    }
}
