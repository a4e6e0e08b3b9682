//! Coordinates a drill with its simulated lanes: pauses them for fault injection and records barrier orders.

use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Mutex, OnceLock, PoisonError};

use portcullis_config::{DetectorFault, FaultTrigger};
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::evidence::Modality;
use portcullis_domain::id::LaneId;
use tokio_util::sync::CancellationToken;

/// The state shared between a drill and its simulated lanes. The cancellation tokens are one-shot signals: cancelling a
/// token announces that its event has happened.
#[derive(Debug, Default)]
pub struct DrillCoordinator {
    /// The fault to inject into one detector of each lane.
    sensor_fault: Option<(Modality, DetectorFault)>,
    faulty_passes: AtomicU32,
    /// The first lane to scan. Set before `first_reading_sent` is cancelled.
    first_lane: OnceLock<LaneId>,
    first_reading_sent: CancellationToken,
    pause_point: OnceLock<FaultTrigger>,
    pause_reached: CancellationToken,
    resumed: CancellationToken,
    /// Cancelled when no more containers will arrive.
    pub over: CancellationToken,
    barrier_orders: Mutex<Vec<EquipmentId>>,
}

impl DrillCoordinator {
    /// Creates a coordinator, optionally with a fault for the sensors of one modality.
    pub fn new(sensor_fault: Option<(Modality, DetectorFault)>) -> Self {
        Self {
            sensor_fault,
            ..Self::default()
        }
    }

    /// Returns the fault, if any, to inject into a detector's next pass, and counts that pass as faulty.
    pub(super) fn fault_for_pass(&self, modality: Modality) -> Option<DetectorFault> {
        let (_, fault) = self.sensor_fault.filter(|(target, _)| *target == modality)?;
        self.faulty_passes.fetch_add(1, Ordering::Relaxed);
        Some(fault)
    }

    /// Returns the number of passes with an injected detector fault.
    pub fn faulty_passes(&self) -> u32 {
        self.faulty_passes.load(Ordering::Relaxed)
    }

    /// Waits until the simulation next reaches `trigger`, and pauses it there until [`DrillCoordinator::resume`].
    /// Returns `false` if the simulation finishes first.
    pub async fn pause_at(&self, trigger: FaultTrigger) -> bool {
        let _ = self.pause_point.set(trigger);
        self.over
            .run_until_cancelled(self.pause_reached.cancelled())
            .await
            .is_some()
    }

    /// Lets the lanes continue.
    pub fn resume(&self) {
        self.resumed.cancel();
    }

    /// Waits for the first lane to scan and returns its ID, or `None` if the simulation finishes first.
    pub async fn wait_for_first_lane(&self) -> Option<LaneId> {
        self.over
            .run_until_cancelled(self.first_reading_sent.cancelled())
            .await?;
        self.first_lane.get().copied()
    }

    /// Reports that the simulation has reached `trigger`. Returns immediately unless the drill has requested a pause
    /// there.
    pub async fn pause_if_requested(&self, trigger: FaultTrigger) {
        if self.pause_point.get() == Some(&trigger) {
            self.pause_reached.cancel();
            self.resumed.cancelled().await;
        }
    }

    /// Called after a detector of `lane` sends a reading, while its pass is still open.
    pub(super) async fn on_reading_sent(&self, lane: LaneId) {
        let first = *self.first_lane.get_or_init(|| lane);
        self.first_reading_sent.cancel();
        if first == lane {
            self.pause_if_requested(FaultTrigger::Scan).await;
        }
    }

    pub(super) fn record_barrier_order(&self, container: EquipmentId) {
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
