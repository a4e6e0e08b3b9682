//! A port's past, made without a port: the domain's own ledger is led through whole inspections, from the announcement to the
//! departure, as honest actors would lead it.

use anyhow::bail;
use portcullis_domain::command::{ActorBody, CommandBody, ExternalBody};
use portcullis_domain::id::{ClusterId, LaneId, Timestamp};
use portcullis_domain::inspection::{Ruling, Stage};
use portcullis_domain::ledger::Ledger;
use portcullis_domain::manifest::GoodsItem;
use portcullis_domain::policy::Policy;
use portcullis_domain::version::Version;
use portcullis_driver::LedgerDriver;

use super::visits::{Visits, apply, refused};

/// Milliseconds between two commands, eight for each container: the pace of the busiest port, a container a second. It decides
/// how many answers are still kept, because that goes by time.
const STEP_MS: u64 = 125;
/// An inspection that needs more commands goes in a circle.
const STEPS_MOST: u32 = 24;
/// The lane that everything goes through.
const LANE: LaneId = LaneId(1);

/// What a container carries, where not all carry the same.
pub(super) struct Cargo {
    pub(super) goods: Vec<GoodsItem>,
    /// An officer seizes it.
    pub(super) seized: bool,
}

/// A ledger that is being written.
pub(super) struct Past {
    driver: LedgerDriver,
    visits: Visits,
}

impl Past {
    /// A cluster just founded, with one lane; its present is at `now`.
    pub(super) fn found(cluster: ClusterId, now: Timestamp, inspections: u64) -> anyhow::Result<Self> {
        // So that all of it is over by now.
        let long = inspections * u64::from(STEPS_MOST) * STEP_MS;
        let mut past = Self {
            driver: LedgerDriver::streaming(Timestamp(now.0.saturating_sub(long)), STEP_MS),
            // Nobody keeps them: the past is a log alone.
            visits: Visits::new(|number| number.to_le_bytes().to_vec().into())?,
        };
        past.driver
            .bootstrap(cluster, Policy::first(), Version::V1)
            .map_err(refused)?;
        for command in past.visits.equip(LANE.0)? {
            apply(&mut past.driver, command)?;
        }
        Ok(past)
    }

    /// Leads one container from its announcement to its departure, and gives the leaves that were written since the last call.
    pub(super) fn inspection(&mut self, number: u64, cargo: Option<Cargo>) -> anyhow::Result<Vec<Vec<u8>>> {
        let equipment = self.visits.container(number)?;
        let (announcement, seized) = match cargo {
            Some(cargo) => (
                self.visits.announce_goods(equipment.clone(), cargo.goods)?,
                cargo.seized,
            ),
            None => (self.visits.announce(equipment.clone())?, false),
        };
        apply(&mut self.driver, announcement)?;
        for _ in 0..STEPS_MOST {
            let Some(case) = self.driver.ledger.open_inspection(&equipment).cloned() else {
                return Ok(self.driver.take_leaves());
            };
            let mut rule = |ruling| {
                self.visits.external(ExternalBody::Adjudicate {
                    inspection: case.no,
                    ruling,
                    reason: "examined".to_owned(),
                })
            };
            let mut command = match case.stage {
                Stage::UnderReview if seized => rule(Ruling::Hold)?,
                Stage::Held if seized => rule(Ruling::Seize)?,
                _ => self.visits.next(&self.driver.ledger, &case, LANE, self.driver.now)?.0,
            };
            if seized
                && let CommandBody::Actor(actor) = &mut command
                && let ActorBody::RecordEvidence { evidence, .. } = &mut actor.body
            {
                // Missing evidence brings it before an officer.
                evidence.remove(0);
            }
            apply(&mut self.driver, command)?;
        }
        bail!("{equipment} does not leave the port")
    }

    /// The ledger after all of it.
    pub(super) fn ledger(&self) -> &Ledger {
        &self.driver.ledger
    }

    /// The leaves that no call has given yet.
    pub(super) fn leaves(&mut self) -> Vec<Vec<u8>> {
        self.driver.take_leaves()
    }
}
