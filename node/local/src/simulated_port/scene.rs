//! What a drill and its simulated lanes tell each other: the moment for a fault, and what barriers were told.

use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Mutex, OnceLock, PoisonError};

use portcullis_config::{Moment, Wrong};
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::evidence::Modality;
use portcullis_domain::id::LaneId;
use tokio_util::sync::CancellationToken;

/// The simulated lanes of one drill.
#[derive(Debug, Default)]
pub struct Scene {
    /// What a detector of each lane does wrong.
    wrong: Option<(Modality, Wrong)>,
    spoiled: AtomicU32,
    /// The lane that scanned first, once `scanned`.
    lane: OnceLock<LaneId>,
    scanned: CancellationToken,
    awaited: OnceLock<Moment>,
    reached: CancellationToken,
    goes_on: CancellationToken,
    /// No container comes any more.
    pub over: CancellationToken,
    barrier_orders: Mutex<Vec<EquipmentId>>,
}

impl Scene {
    /// A scene in which one sensor may be faulty.
    pub fn new(wrong: Option<(Modality, Wrong)>) -> Self {
        Self {
            wrong,
            ..Self::default()
        }
    }

    /// What a detector is to do wrong in the pass that begins now.
    pub(super) fn wrong_in_pass(&self, modality: Modality) -> Option<Wrong> {
        let (_, wrong) = self.wrong.filter(|(of, _)| *of == modality)?;
        self.spoiled.fetch_add(1, Ordering::Relaxed);
        Some(wrong)
    }

    /// In how many passes a detector did something wrong.
    pub fn spoiled(&self) -> u32 {
        self.spoiled.load(Ordering::Relaxed)
    }

    /// Waits for the next such moment, which then lasts until [`Scene::go_on`]. False if it never comes.
    pub async fn hold(&self, moment: Moment) -> bool {
        let _ = self.awaited.set(moment);
        self.over.run_until_cancelled(self.reached.cancelled()).await.is_some()
    }

    /// Lets the lanes continue.
    pub fn go_on(&self) {
        self.goes_on.cancel();
    }

    /// A simulated lane that scans, as soon as there is one.
    pub async fn lane(&self) -> Option<LaneId> {
        self.over.run_until_cancelled(self.scanned.cancelled()).await?;
        self.lane.get().copied()
    }

    /// Such a moment has come. Returns at once unless a fault waits for it.
    pub async fn reach(&self, moment: Moment) {
        if self.awaited.get() == Some(&moment) {
            self.reached.cancel();
            self.goes_on.cancelled().await;
        }
    }

    /// A detector of this lane has sent a reading, and has not ended its pass.
    pub(super) async fn scans(&self, lane: LaneId) {
        let first = *self.lane.get_or_init(|| lane);
        self.scanned.cancel();
        if first == lane {
            self.reach(Moment::Scan).await;
        }
    }

    pub(super) fn barrier_ordered(&self, container: EquipmentId) {
        self.barrier_orders
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .push(container);
    }

    /// The containers for which a barrier got an order. Simulated ones must never cause one.
    pub fn barrier_orders(&self) -> Vec<EquipmentId> {
        self.barrier_orders
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone()
    }
}
