//! A port's past, made without a port: the domain's own ledger is led through whole inspections, from the announcement to the
//! departure, as honest actors would lead it.

use anyhow::bail;
use portcullis_domain::command::{ActorBody, ClusterCommand, Command, CommandBody, ExternalBody};
use portcullis_domain::id::{ClusterId, LaneId, Timestamp};
use portcullis_domain::inspection::{Ruling, Stage};
use portcullis_domain::ledger::Ledger;
use portcullis_domain::manifest::GoodsItem;
use portcullis_domain::policy::Policy;

use super::visits::{BOOT, NODE, Visits};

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
    ledger: Ledger,
    now: u64,
    visits: Visits,
    leaves: Vec<Vec<u8>>,
}

impl Past {
    /// A cluster just founded, with one lane; its present is at `now`.
    pub(super) fn found(cluster: ClusterId, now: Timestamp, inspections: u64) -> anyhow::Result<Self> {
        // So that all of it is over by now.
        let long = inspections * u64::from(STEPS_MOST) * STEP_MS;
        let mut past = Self {
            ledger: Ledger::new(),
            now: now.0.saturating_sub(long),
            // Nobody keeps them: the past is a log alone.
            visits: Visits::new(|number| number.to_le_bytes().to_vec().into())?,
            leaves: Vec::new(),
        };
        let policy = Policy::first().into();
        past.run(CommandBody::Cluster(ClusterCommand::Found { cluster, policy }))?;
        past.run(CommandBody::Cluster(ClusterCommand::NodeUp {
            node: NODE,
            boot: BOOT,
            expect: None,
            capacity: 100,
            version: 1,
        }))?;
        for command in past.visits.equip(LANE.0)? {
            past.run(command)?;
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
        self.run(announcement)?;
        for _ in 0..STEPS_MOST {
            let Some(case) = self.ledger.open_inspection(&equipment).cloned() else {
                return Ok(std::mem::take(&mut self.leaves));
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
                _ => self.visits.next(&self.ledger, &case, LANE, Timestamp(self.now))?.0,
            };
            if seized
                && let CommandBody::Actor(actor) = &mut command
                && let ActorBody::RecordEvidence { evidence, .. } = &mut actor.body
            {
                // Missing evidence brings it before an officer.
                evidence.remove(0);
            }
            self.run(command)?;
        }
        bail!("{equipment} does not leave the port")
    }

    /// The ledger after all of it.
    pub(super) fn ledger(&self) -> &Ledger {
        &self.ledger
    }

    /// The leaves that no call has given yet.
    pub(super) fn leaves(&mut self) -> Vec<Vec<u8>> {
        std::mem::take(&mut self.leaves)
    }

    fn run(&mut self, body: CommandBody) -> anyhow::Result<()> {
        self.now += STEP_MS;
        let application = self.ledger.apply(Command {
            at: Timestamp(self.now),
            traceparent: String::new(),
            body,
        });
        if application.entry.is_none() {
            bail!("the ledger refused a step: {:?}", application.outcome);
        }
        self.leaves.extend(application.into_entries().map(|entry| entry.bytes));
        Ok(())
    }
}
