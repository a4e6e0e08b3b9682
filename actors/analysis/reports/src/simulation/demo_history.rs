//! Generates a simulated history for the demo, as a decision log that real nodes can append to.

use portcullis_domain::command::{ClusterCommand, ExternalBody};
use portcullis_domain::id::{ClusterId, Digest, EntryNo, LaneId, Timestamp};
use portcullis_domain::image_review::ImageReviewPolicy;
use portcullis_domain::policy::Policy;
use portcullis_domain::retention::{DELETION_BATCH_MAX, DeletionRule, Fate, Retention};
use portcullis_domain::selection::CERTAIN_PPM;
use portcullis_domain::selection::draw::SecretKey;
use portcullis_domain::version::Version;
use portcullis_ledger::Ledger;

use super::port::{LeafSink, SimulatedPort, SimulationError, selective_policy};
use super::traffic::{self, Container, HISTORY_LANE_OFFSET, LANE_COUNT};
use super::{Cargo, Scenario};
use crate::period::{DAY_MS, HOUR_MS, Period};

const CONTAINERS_PER_DAY: u64 = 120;
/// Far higher than in a real port, so that a few thousand containers are enough to produce finds.
const THREAT_ODDS: f64 = 0.04;
/// Scans within this window before the end of the history get an image.
const IMAGE_WINDOW_MS: u64 = 2 * DAY_MS;
const FREE_DISK_PERCENT: u8 = 10;
const PRINCIPAL: &str = "simulated-history";

/// Parameters of the simulated history that precedes a demo.
#[derive(Clone)]
pub struct DemoHistory {
    /// The random seed.
    pub seed: u64,
    /// The period to simulate.
    pub period: Period,
    /// The secret key used to select containers at random.
    pub key: SecretKey,
    /// The id of the record that holds `key` in the personal data store.
    pub key_record: Digest,
}

impl std::fmt::Debug for DemoHistory {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "the past of seed {}, {}", self.seed, self.period)
    }
}

/// Simulates the history and passes each encoded log entry (leaf) to `write`, in order. The returned ledger has the
/// initial policy and the newest cluster version, and no open inspections, lanes or readings.
///
/// With `cargo`, goods are realistic, and finds and recent scans have images, which the caller must store.
///
/// # Errors
/// Fails if the ledger refuses a step or `write` fails.
pub fn write_demo_history(
    history: DemoHistory,
    cluster: ClusterId,
    cargo: Option<&dyn Cargo>,
    write: &mut LeafSink<'_>,
) -> Result<Ledger, SimulationError> {
    let DemoHistory { seed, period, .. } = history;
    let scenario = Scenario {
        seed,
        period,
        containers: period.millis() / DAY_MS * CONTAINERS_PER_DAY,
        threat_odds: THREAT_ODDS,
        bias: None,
    };
    let lanes = (1..=LANE_COUNT).map(|lane| LaneId(HISTORY_LANE_OFFSET + lane));
    let mut port = SimulatedPort::new(period.from, history.key, write);
    if let Some(cargo) = cargo {
        port.cargo = Some((cargo, Timestamp(period.until.0.saturating_sub(IMAGE_WINDOW_MS))));
    }
    port.bootstrap(cluster, lanes.clone(), history.key_record)?;
    enable_image_review(&mut port)?;
    if cargo.is_some() {
        port.make_passive_sensors_optional()?;
    }
    let finished = traffic::containers(scenario).filter(|container| latest_departure(container) < period.until);
    port.run(finished.map(|mut container| {
        container.lane.0 += HISTORY_LANE_OFFSET;
        container
    }))?;
    port.driver.now = period.until;
    port.end_analyst_shifts()?;
    delete_readings(&mut port)?;
    let (reason, mut teardown) = ("the simulated history ends".to_owned(), Vec::new());
    for lane in lanes {
        let (open, reason) = (false, reason.clone());
        teardown.extend([
            ExternalBody::SwitchLane { lane, open, reason },
            ExternalBody::RemoveLane { lane },
        ]);
    }
    let policy = Policy::initial().into();
    teardown.push(ExternalBody::AdoptPolicy { policy, reason });
    teardown
        .into_iter()
        .try_for_each(|body| port.send_external(PRINCIPAL, body))?;
    // Open alarms would block drills. Adopting a policy without image review raises one, and a lane's sensor may have.
    let alarms = Vec::from_iter(port.driver.ledger.alarms().iter().map(|(key, _)| key.clone()));
    for alarm in alarms {
        let reason = "the demo has its own lanes and policy".to_owned();
        port.send_external("supervisor", ExternalBody::AcknowledgeAlarm { alarm, reason })?;
    }
    Ok(port.driver.ledger)
}

/// Adopts a policy under which analysts read every scan, and a third of the scans twice.
fn enable_image_review(port: &mut SimulatedPort<'_>) -> Result<(), SimulationError> {
    port.send_external(
        PRINCIPAL,
        ExternalBody::FinishUpgrade {
            version: Version::NEWEST,
        },
    )?;
    let policy = Policy {
        name: "simulated-with-analysts".to_owned(),
        image_review: Some(ImageReviewPolicy {
            share_ppm: CERTAIN_PPM,
            second_read_ppm: CERTAIN_PPM / 3,
            ..ImageReviewPolicy::default()
        }),
        ..selective_policy()
    };
    let (policy, reason) = (policy.into(), "analysts read every scan".to_owned());
    port.send_external(PRINCIPAL, ExternalBody::AdoptPolicy { policy, reason })
}

/// Returns an upper bound on the container's departure time. Adds a day for threats, because a seized container's
/// readings cannot be deleted sooner.
fn latest_departure(container: &Container) -> Timestamp {
    let total_ms = container.wait_ms + container.pass_ms + container.review_ms + container.examine_ms;
    let margin = HOUR_MS / 4 + if container.threat { DAY_MS } else { 0 };
    container.announced_at.plus_millis(total_ms + margin)
}

/// Most simulated scans have no raw readings. Logs those readings as deleted, so that the nodes do not report them as
/// lost.
fn delete_readings(port: &mut SimulatedPort<'_>) -> Result<(), SimulationError> {
    let original_retention = port.driver.ledger.retention().0;
    let shortest_retention = Retention {
        seized: Some(1),
        free_percent: Some(FREE_DISK_PERCENT),
        ..original_retention
    };
    let set_retention = |rules| ExternalBody::SetRetention {
        rules,
        replaces: None,
        reason: "the simulated history keeps only finds and the latest images".to_owned(),
    };
    port.send_external(PRINCIPAL, set_retention(shortest_retention))?;
    for fate in Fate::ALL {
        let rule = match fate {
            Fate::Seized => DeletionRule::Age { days: 1 },
            Fate::Released | Fate::Held => DeletionRule::Space {
                percent: FREE_DISK_PERCENT,
            },
        };
        let scanned = port.without_readings.iter().filter(|(scan_fate, _)| *scan_fate == fate);
        for inspections in Vec::from_iter(scanned.map(|(_, no)| *no)).chunks(DELETION_BATCH_MAX) {
            port.send_cluster_command(ClusterCommand::DeleteReadings {
                fate,
                rule,
                from: port.driver.ledger.deletion_cursor(fate),
                until: EntryNo(port.driver.ledger.log().size()),
                inspections: inspections.to_vec(),
                archived: false,
            })?;
        }
    }
    port.send_external(PRINCIPAL, set_retention(original_retention))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use portcullis_domain::casework::ImageMark;
    use portcullis_domain::event::Leaf;
    use portcullis_domain::evidence::{Evidence, ThreatFamily};
    use portcullis_domain::examination::Find;
    use portcullis_domain::id::InspectionNo;
    use portcullis_domain::inspection::Inspection;
    use portcullis_domain::manifest::{GoodsItem, Manifest};
    use portcullis_ledger::replica_placement::{ReadingEvent, decode_reading_event};

    use super::*;

    #[test]
    fn history_ends_on_time_with_no_containers_lanes_or_readings() {
        let period = Period::last_days(5, Timestamp(20_000 * DAY_MS));
        let history = DemoHistory {
            seed: 7,
            period,
            key: SecretKey([1; 32]),
            key_record: Digest::of(b"key"),
        };
        let (mut recorded, mut deleted) = (BTreeSet::new(), BTreeSet::new());
        let mut leaves: Vec<Leaf> = Vec::new();
        let ledger = write_demo_history(history, ClusterId([2; 16]), None, &mut |leaf| {
            leaves.push(portcullis_domain::codec::from_bytes(&leaf)?);
            match decode_reading_event(&leaf)? {
                Some(ReadingEvent::Recorded(no, digests)) if !digests.is_empty() => recorded.extend([no]),
                Some(ReadingEvent::Deleted { inspections, .. }) => deleted.extend(inspections),
                _ => {}
            }
            Ok(())
        })
        .unwrap();
        assert!(recorded.len() > 30 && recorded == deleted);
        let settled = leaves.iter().filter(|leaf| leaf.event.kind() == "image_review_settled");
        assert_eq!(
            (settled.count(), ledger.analysts_on_duty().count()),
            (recorded.len(), 0)
        );
        for row in crate::source::MemorySource::from_log(leaves).rows.values() {
            // Waiting for an analyst does not set `stopped_at`.
            assert_eq!(row.timeline.stopped_at.is_some(), !row.rulings.is_empty(), "{row:?}");
        }
        assert_eq!(
            (ledger.now(), ledger.version()),
            (period.until, Version::NEWEST.number())
        );
        assert_eq!(ledger.inspections_from(InspectionNo(0)).count(), 0);
        assert!(ledger.lane(LaneId(HISTORY_LANE_OFFSET + 1)).is_none() && ledger.alarms().iter().next().is_none());
    }

    /// Scans with an image lack their lane's NQR, which then raises an alarm.
    struct PlainCargo;

    impl Cargo for PlainCargo {
        fn manifest(&self, _: u64) -> Manifest {
            let goods = vec![GoodsItem {
                sequence: 1,
                commodity_code: "090111".into(),
                description: "Coffee".into(),
                gross_mass_g: Some(12_000_000),
                ..GoodsItem::default()
            }];
            Manifest {
                goods,
                ..Manifest::default()
            }
        }

        fn find(&self, _: u64) -> Find {
            Find {
                family: ThreatFamily::Narcotics,
                goods: "cocaine".to_owned(),
                quantity: None,
                value: None,
                hiding_place: String::new(),
                subcategory: None,
            }
        }

        fn scanner_key(&self) -> [u8; 32] {
            SecretKey([1; 32]).public()
        }

        fn scan(&self, _: u64, _: bool, _: &Inspection, _: &mut Evidence) -> Option<ImageMark> {
            None
        }
    }

    #[test]
    fn history_leaves_no_alarm_of_a_sensor_open() {
        let has_sensor_alarm = |key: u8| {
            let history = DemoHistory {
                seed: 7,
                period: Period::last_days(36, Timestamp(20_458 * DAY_MS)),
                key: SecretKey([key; 32]),
                key_record: Digest::of(b"key"),
            };
            let mut acknowledged = 0;
            let ledger = write_demo_history(history, ClusterId([2; 16]), Some(&PlainCargo), &mut |leaf| {
                let leaf: Leaf = portcullis_domain::codec::from_bytes(&leaf)?;
                acknowledged += usize::from(leaf.event.kind() == "alarm_acknowledged");
                Ok(())
            });
            assert_eq!(ledger.unwrap().alarms().iter().count(), 0);
            // One is the policy's.
            acknowledged > 1
        };
        assert!((1..=8).any(has_sensor_alarm), "no history raised such an alarm");
    }
}
