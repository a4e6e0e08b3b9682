//! Alarms for conditions detected by polling, such as clock skew, low disk space and lanes that are not running.

use std::collections::BTreeMap;

use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::command::ExternalBody;
use portcullis_domain::id::{LaneId, NodeId};
use portcullis_driver::{LedgerDriver, Version, build};
use portcullis_ledger::health_alarms::{HostHealth, alarm_changes, host_and_lane_conditions};

#[test]
fn persistent_condition_raises_one_alarm_and_recovery_clears_it() {
    let mut driver = LedgerDriver::at_version(Version::NEWEST);
    // No node runs this lane.
    let lane = ExternalBody::DefineLane(build::lane(LaneId(1), "T1", &[]));
    driver.send_external("operations", lane).unwrap();
    let unhealthy = |_| HostHealth {
        clock_error_ms: Some(-3_600_000),
        disk: Some((1_000_000, 100_000_000_000)),
    };
    let causes_now = host_and_lane_conditions(&driver.ledger, unhealthy);
    let names: Vec<String> = causes_now.keys().map(ToString::to_string).collect();
    assert_eq!(names, ["clock:1", "disk:1", "lane:1"]);
    assert!(
        causes_now[&AlarmKey::Clock(NodeId(1))]
            .to_string()
            .contains("3600 s behind")
    );
    assert_eq!(
        alarm_changes(&driver.ledger, &BTreeMap::new(), &causes_now),
        [],
        "a single observation must not raise an alarm"
    );
    let raised = alarm_changes(&driver.ledger, &causes_now, &causes_now);
    assert_eq!(raised.len(), 3);
    for command in raised {
        driver.send_as_leader(command).unwrap();
    }
    assert_eq!(alarm_changes(&driver.ledger, &causes_now, &causes_now), []);

    let healthy = host_and_lane_conditions(&driver.ledger, |_| HostHealth::default());
    assert_eq!(healthy.keys().collect::<Vec<_>>(), [&AlarmKey::Lane(LaneId(1))]);
    assert_eq!(
        alarm_changes(&driver.ledger, &causes_now, &healthy),
        [],
        "a single observation must not clear an alarm"
    );
    assert_eq!(alarm_changes(&driver.ledger, &healthy, &healthy).len(), 2);
}
