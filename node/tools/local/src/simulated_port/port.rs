//! The state of a simulated port, which its devices, trucks, terminal and officer share.

use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use portcullis_client::call;
use portcullis_client::nodes::write_retry_delay;
use portcullis_config::PortClock;
use portcullis_domain::id::{InspectionNo, Timestamp};
use portcullis_domain::manifest::{Announcement, GoodsItem, Manifest};
use portcullis_proto::{Call, v1 as pb};
use portcullis_server::clock::PortTime;
use portcullis_simulator::{Arrivals, CargoModel, PortOptions, PortPlan, ReadingSource, SensorSet, Visit};
use tokio::sync::mpsc;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tonic::{Code, Status};

use super::TERMINAL;
use super::cluster_client::{CALL_TIMEOUT, Nodes};
use super::drill_coordinator::DrillCoordinator;
use super::trucks::Trucks;

const RETRY_DELAY: Duration = Duration::from_millis(50);

/// The state shared by all devices of a simulated port.
pub struct SimulatedPort {
    /// The visits, with their ground truth.
    pub plan: PortPlan,
    /// Generates the readings.
    pub source: ReadingSource,
    /// The port's clock.
    pub clock: PortTime,
    /// The cluster.
    pub nodes: Nodes,
    /// Number of barrier orders rejected because a newer order had already been seen.
    pub stale_orders: AtomicU64,
    /// Stops all devices.
    pub stop: CancellationToken,
    /// Without them, only the plan's containers come, each after its own travel time.
    pub(super) trucks: Option<Trucks>,
    /// Set if the lanes take part in a drill.
    pub(super) drill: Option<Arc<DrillCoordinator>>,
    /// Notified when a device has sent its last message for a pass.
    pub done: Option<mpsc::UnboundedSender<(InspectionNo, Instant)>>,
}

impl SimulatedPort {
    /// Creates a port with `containers` generated visits. `lanes` gives the number of lanes and their devices.
    pub fn new(
        seed: u64,
        containers: u32,
        lanes: (u32, SensorSet),
        clock: PortClock,
        nodes: Nodes,
        stop: CancellationToken,
    ) -> Self {
        let mut options = PortOptions::for_terminal(TERMINAL).unwrap_or_else(|_| unreachable!("a valid label"));
        // Slightly above the lanes' capacity, so that they stay busy and the scheduler has a queue.
        options.arrivals = Arrivals::Poisson { per_hour: lanes.0 * 56 };
        options.starts_at = clock.origin;
        Self::from_plan(PortPlan::new(seed, containers, options), lanes.1, clock, nodes, stop)
    }

    /// Creates a port with the visits in `plan`.
    pub fn from_plan(
        plan: PortPlan,
        sensor_set: SensorSet,
        clock: PortClock,
        nodes: Nodes,
        stop: CancellationToken,
    ) -> Self {
        Self {
            source: ReadingSource::new(plan.seed(), sensor_set),
            plan,
            clock: PortTime::new(clock),
            nodes,
            stale_orders: AtomicU64::new(0),
            stop,
            trucks: None,
            drill: None,
            done: None,
        }
    }

    /// Sets the model of the cargo shown in the X-ray images.
    pub fn with_cargo(self, cargo: CargoModel) -> Self {
        Self {
            source: self.source.with_cargo(cargo),
            ..self
        }
    }

    /// Makes trucks bring every container that is called up, whoever announced it, at the pace of each lane's definition.
    pub fn with_terminal_trucks(self, trucks: Trucks) -> Self {
        Self {
            trucks: Some(trucks),
            ..self
        }
    }

    /// Makes the lanes take part in a drill.
    pub fn with_drill(self, drill: Arc<DrillCoordinator>) -> Self {
        Self {
            drill: Some(drill),
            ..self
        }
    }

    /// Sends the inspection number and the time to `sender` whenever a device has sent its last message for a pass.
    pub fn with_pass_end_sender(mut self, sender: mpsc::UnboundedSender<(InspectionNo, Instant)>) -> Self {
        self.done = Some(sender);
        self
    }

    /// Returns the visit of an announced container: the planned one, or else an honest load that fits its declaration.
    pub async fn visit(&self, inspection: u64) -> Option<Arc<Visit>> {
        self.visit_of(self.inspection(inspection, pb::InspectionView::Full).await?)
    }

    /// Like [`SimulatedPort::visit`]. `case` needs the full view, unless its container is in the plan.
    pub(super) fn visit_of(&self, case: pb::Inspection) -> Option<Arc<Visit>> {
        let equipment = case.equipment_id.parse().ok()?;
        if let Some(planned) = self.plan.visit(&equipment) {
            return Some(Arc::new(planned.clone()));
        }
        let announcement = Announcement {
            equipment,
            terminal: case.terminal.parse().ok()?,
            ready_at: None,
            due_at: None,
            priority: 0,
            manifest: declared_load(case.manifest?).into(),
            findings: Vec::new(),
        };
        // Each visit needs its own index, or its image would be a copy. The plan uses the low ones.
        let index = !(case.number as u32);
        Some(Arc::new(Visit::for_declaration(self.plan.seed(), index, announcement)))
    }

    pub(super) async fn inspection(&self, inspection: u64, view: pb::InspectionView) -> Option<pb::Inspection> {
        self.read_inspection(inspection, view).await?.inspection
    }

    /// Retries until a node responds. Returns `None` if the inspection does not exist, or the port stops.
    pub(super) async fn read_inspection(
        &self,
        inspection: u64,
        view: pb::InspectionView,
    ) -> Option<pb::GetInspectionResponse> {
        let request = pb::GetInspectionRequest {
            target: Some(pb::get_inspection_request::Target::Inspection(inspection)),
            consistency: pb::Consistency::Lease.into(),
            view: view.into(),
        };
        while !self.stop.is_cancelled() {
            match self.nodes.read(&request).await {
                Ok(response) => return Some(response),
                Err(status) if status.code() == Code::NotFound => break,
                Err(_) => tokio::time::sleep(RETRY_DELAY).await,
            }
        }
        None
    }

    /// Sends a write, retrying on each node in turn until it is accepted or refused, or the port stops.
    pub(super) async fn write<R: Call>(&self, request: &R, mut node_index: usize) -> Result<(), Status> {
        while !self.stop.is_cancelled() {
            let Err(status) = call(&self.nodes.nth(node_index), request, CALL_TIMEOUT).await else {
                break;
            };
            let retry_delay = write_retry_delay(&status).ok_or(status)?;
            node_index += 1;
            tokio::time::sleep(retry_delay.max(RETRY_DELAY)).await;
        }
        Ok(())
    }

    /// Sleeps until `at` on the port's clock.
    pub(super) async fn sleep_until(&self, at: Timestamp) {
        if let wait_ms @ 1.. = at.millis_since(self.clock.now()) {
            tokio::time::sleep(self.clock.rate.real_duration(wait_ms)).await;
        }
    }

    pub(super) fn notify_pass_ended(&self, inspection: InspectionNo) {
        if let Some(pass_end_sender) = &self.done {
            let _ = pass_end_sender.send((inspection, Instant::now()));
        }
    }
}

/// Returns the parts of a declaration that determine the readings.
fn declared_load(declared: pb::Manifest) -> Manifest {
    let goods = declared.goods.into_iter().map(|item| GoodsItem {
        commodity_code: item.commodity_code.into(),
        gross_mass_g: item.gross_mass_g,
        net_mass_g: item.net_mass_g,
        dangerous_goods: item.dangerous_goods.and_then(|number| number.try_into().ok()),
        ..GoodsItem::default()
    });
    let mut manifest = Manifest {
        goods: goods.collect(),
        gross_mass_g: declared.gross_mass_g,
        tare_mass_g: declared.tare_mass_g,
        size_type: declared.size_type.into(),
        empty: declared.empty,
        seals: declared.seals.into_iter().map(Into::into).collect(),
        ..Manifest::default()
    };
    let shared_masses = declared.routing.iter().flat_map(|routing| &routing.shared_masses);
    if let Some(mass_g) = shared_masses.map(|shared| shared.mass_g).min() {
        manifest.share_mass(None, mass_g);
    }
    manifest
}
