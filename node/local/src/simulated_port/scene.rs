//! Coordinates a drill with its simulated lanes: pauses them for fault injection and records barrier orders.

use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Mutex, OnceLock, PoisonError};

use portcullis_config::{Moment, Wrong};
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::evidence::Modality;
use portcullis_domain::id::LaneId;
use tokio_util::sync::CancellationToken;

/// The state shared between a drill and its simulated lanes.
#[derive(Debug, Default)]
pub struct Scene {
    /// The fault to inject into one detector of each lane.
    wrong: Option<(Modality, Wrong)>,
    spoiled: AtomicU32,
    /// The first lane to scan. Set before `scanned` fires.
    lane: OnceLock<LaneId>,
    scanned: CancellationToken,
    awaited: OnceLock<Moment>,
    reached: CancellationToken,
    goes_on: CancellationToken,
    /// Cancelled when no more containers will arrive.
    pub over: CancellationToken,
    barrier_orders: Mutex<Vec<EquipmentId>>,
}

impl Scene {
    /// Creates a coordinator, optionally with a fault for the sensors of one modality.
    pub fn new(wrong: Option<(Modality, Wrong)>) -> Self {
        Self {
            wrong,
            ..Self::default()
        }
    }

    /// Returns the fault, if any, to inject into a detector's next pass, and counts that pass as faulty.
    pub(super) fn wrong_in_pass(&self, modality: Modality) -> Option<Wrong> {
        let (_, wrong) = self.wrong.filter(|(of, _)| *of == modality)?;
        self.spoiled.fetch_add(1, Ordering::Relaxed);
        Some(wrong)
    }

    /// Returns the number of passes with an injected detector fault.
    pub fn spoiled(&self) -> u32 {
        self.spoiled.load(Ordering::Relaxed)
    }

    /// Waits until the simulation next reaches `moment`, and pauses it there until [`DrillCoordinator::resume`].
    /// Returns `false` if the simulation finishes first.
    pub async fn hold(&self, moment: Moment) -> bool {
        let _ = self.awaited.set(moment);
        self.over.run_until_cancelled(self.reached.cancelled()).await.is_some()
    }

    /// Lets the lanes continue.
    pub fn go_on(&self) {
        self.goes_on.cancel();
    }

    /// Waits for the first lane to scan and returns its ID, or `None` if the simulation finishes first.
    pub async fn lane(&self) -> Option<LaneId> {
        self.over.run_until_cancelled(self.scanned.cancelled()).await?;
        self.lane.get().copied()
    }

    /// Reports that the simulation has reached `moment`. Returns immediately unless the drill has requested a pause
    /// there.
    pub async fn reach(&self, moment: Moment) {
        if self.awaited.get() == Some(&moment) {
            self.reached.cancel();
            self.goes_on.cancelled().await;
        }
    }

    /// Called after a detector of `lane` sends a reading, while its pass is still open.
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

    /// Returns the containers for which a barrier order was received. A drill's simulated containers must never cause a
    /// barrier order.
    pub fn barrier_orders(&self) -> Vec<EquipmentId> {
        self.barrier_orders
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone()
    }
}
