//! Generates a simulated history for the demo, as a decision log that real nodes can append to.

use portcullis_domain::alarm::{AlarmKey, ReviewAlarm};
use portcullis_domain::command::{ClusterCommand, ExternalBody};
use portcullis_domain::id::{ClusterId, Digest, EntryNo, LaneId, Timestamp};
use portcullis_domain::image_review::ImageReviewPolicy;
use portcullis_domain::ledger::Ledger;
use portcullis_domain::policy::Policy;
use portcullis_domain::retention::{DELETED_MAX, DeletionRule, Fate, Retention};
use portcullis_domain::selection::CERTAIN_PPM;
use portcullis_domain::selection::draw::SecretKey;
use portcullis_domain::version::Version;

use super::port::{Port, Refused, Sink, selective_policy};
use super::traffic::{self, Container, LANES, PAST_LANES};
use super::{Cargo, Scenario};
use crate::period::{DAY_MS, HOUR_MS, Period};

const CONTAINERS_PER_DAY: u64 = 120;
/// Far higher than in a real port, so that a few thousand containers are enough to produce finds.
const THREAT_ODDS: f64 = 0.04;
/// Scans within this window before the end of the history get an image.
const IMAGES_MS: u64 = 2 * DAY_MS;
const FREE_PERCENT: u8 = 10;
const BY: &str = "simulated-history";

/// Parameters of the simulated history that precedes a demo.
#[derive(Clone)]
pub struct Past {
    /// The random seed.
    pub seed: u64,
    /// The period to simulate.
    pub period: Period,
    /// The key of the random draw.
    pub key: SecretKey,
    /// The id of the record that holds `key` in the personal data store.
    pub key_record: Digest,
}

impl std::fmt::Debug for Past {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "the past of seed {}, {}", self.seed, self.period)
    }
}

/// Simulates the history and passes each leaf to `write`, in order. The returned ledger has the initial policy and the
/// newest cluster version, and no open inspections, lanes or readings.
///
/// # Errors
/// Fails if the ledger refuses a step or `write` fails.
pub fn write_past(past: Past, cluster: ClusterId, write: &mut Sink<'_>) -> Result<Ledger, Refused> {
    write_past_with(past, cluster, None, write)
}

/// Like `write_demo_history`, but takes realistic goods from `cargo`. Finds and recent scans then have images, which
/// the caller must store.
///
/// # Errors
/// Fails if the ledger refuses a step or `write` fails.
pub fn write_past_with(
    past: Past,
    cluster: ClusterId,
    cargo: Option<&dyn Cargo>,
    write: &mut Sink<'_>,
) -> Result<Ledger, Refused> {
    let Past { seed, period, .. } = past;
    let scenario = Scenario {
        seed,
        period,
        containers: period.millis() / DAY_MS * CONTAINERS_PER_DAY,
        threat_odds: THREAT_ODDS,
        bias: None,
    };
    let lanes = (1..=LANES).map(|lane| LaneId(PAST_LANES + lane));
    let mut port = Port::new(period.from, past.key, write);
    if let Some(cargo) = cargo {
        port.cargo = Some((cargo, Timestamp(period.until.0.saturating_sub(IMAGES_MS))));
    }
    port.found(cluster, lanes.clone(), past.key_record)?;
    open_reading_room(&mut port)?;
    let finished = traffic::containers(scenario).filter(|one| latest_end(one) < period.until);
    port.run(finished.map(|mut one| {
        one.lane.0 += PAST_LANES;
        one
    }))?;
    port.driver.now = period.until;
    port.close_reading_room()?;
    delete_readings(&mut port)?;
    let (reason, mut closing) = ("the simulated history ends".to_owned(), Vec::new());
    for lane in lanes {
        let (open, reason) = (false, reason.clone());
        closing.extend([
            ExternalBody::SwitchLane { lane, open, reason },
            ExternalBody::RemoveLane { lane },
        ]);
    }
    let policy = Policy::first().into();
    closing.push(ExternalBody::AdoptPolicy { policy, reason });
    closing.into_iter().try_for_each(|body| port.external(BY, body))?;
    // The initial policy has no image review, so adopting it raises an alarm.
    let (alarm, reason) = (
        AlarmKey::ImageReview(ReviewAlarm::Lowered),
        "the demo sets its own policy".to_owned(),
    );
    port.external("supervisor", ExternalBody::AcknowledgeAlarm { alarm, reason })?;
    Ok(port.driver.ledger)
}

/// Adopts a policy under which analysts read every scan, and a third of the scans twice.
fn open_reading_room(port: &mut Port<'_>) -> Result<(), Refused> {
    port.external(
        BY,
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
    port.external(BY, ExternalBody::AdoptPolicy { policy, reason })
}

/// Returns an upper bound on the container's departure time. Adds a day for threats, because a seized container's
/// readings cannot be deleted sooner.
fn latest_end(one: &Container) -> Timestamp {
    let steps = one.wait_ms + one.pass_ms + one.review_ms + one.examine_ms;
    let margin = HOUR_MS / 4 + if one.threat { DAY_MS } else { 0 };
    one.announced_at.plus_millis(steps + margin)
}

/// Logs the deletion of raw readings that were never generated (those of most scans). Otherwise the nodes would report
/// them as lost.
fn delete_readings(port: &mut Port<'_>) -> Result<(), Refused> {
    let usual = port.driver.ledger.retention().0;
    let at_once = Retention {
        seized: Some(1),
        free_percent: Some(FREE_PERCENT),
        ..usual
    };
    let set = |rules| ExternalBody::SetRetention {
        rules,
        replaces: None,
        reason: "the simulated history keeps only finds and the latest images".to_owned(),
    };
    port.external(BY, set(at_once))?;
    for fate in Fate::ALL {
        let rule = match fate {
            Fate::Seized => DeletionRule::Age { days: 1 },
            Fate::Released | Fate::Held => DeletionRule::Space { percent: FREE_PERCENT },
        };
        let scanned = port.scanned.iter().filter(|(own, _)| *own == fate);
        for inspections in Vec::from_iter(scanned.map(|(_, no)| *no)).chunks(DELETED_MAX) {
            port.cluster(ClusterCommand::DeleteReadings {
                fate,
                rule,
                from: port.driver.ledger.swept(fate),
                until: EntryNo(port.driver.ledger.log().size()),
                inspections: inspections.to_vec(),
                archived: false,
            })?;
        }
    }
    port.external(BY, set(usual))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use portcullis_domain::event::Leaf;
    use portcullis_domain::id::InspectionNo;
    use portcullis_domain::replica_placement::{Mention, mentioned};

    use super::*;

    #[test]
    fn a_past_ends_in_time_and_leaves_no_container_lane_or_reading() {
        let period = Period::last_days(5, Timestamp(20_000 * DAY_MS));
        let past = Past {
            seed: 7,
            period,
            key: SecretKey([1; 32]),
            key_record: Digest::of(b"key"),
        };
        let (mut recorded, mut deleted) = (BTreeSet::new(), BTreeSet::new());
        let mut leaves: Vec<Leaf> = Vec::new();
        let ledger = write_past(past, ClusterId([2; 16]), &mut |leaf| {
            leaves.push(portcullis_domain::codec::from_bytes(&leaf)?);
            match mentioned(&leaf)? {
                Some(Mention::Recorded(no, digests)) if !digests.is_empty() => recorded.extend([no]),
                Some(Mention::Deleted { inspections, .. }) => deleted.extend(inspections),
                _ => {}
            }
            Ok(())
        })
        .unwrap();
        assert!(recorded.len() > 30 && recorded == deleted);
        let settled = leaves.iter().filter(|leaf| leaf.event.kind() == "image_review_settled");
        assert_eq!((settled.count(), ledger.duties().count()), (recorded.len(), 0));
        for row in crate::source::MemorySource::of_log(leaves).rows.values() {
            // Waiting for an analyst does not set `stopped_at`.
            assert_eq!(row.timeline.stopped_at.is_some(), !row.rulings.is_empty(), "{row:?}");
        }
        assert_eq!(
            (ledger.now(), ledger.version()),
            (period.until, Version::NEWEST.number())
        );
        assert_eq!(ledger.inspections_from(InspectionNo(0)).count(), 0);
        assert!(ledger.lane(LaneId(PAST_LANES + 1)).is_none() && ledger.alarms().iter().next().is_none());
    }
}
