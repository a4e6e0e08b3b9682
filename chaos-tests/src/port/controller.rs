//! A simulated lane controller: reports the arrival of trucks that the lane has called up (summoned for a scan), and
//! handles orders to open or shut the barrier.

use std::sync::Arc;

use portcullis_client::device::LaneSender;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::message::{FromDevice, ToDevice};
use rand::RngExt as _;
use tokio_util::task::AbortOnDropHandle;

use super::client::Client;
use super::device::Device;
use crate::history::{BarrierOrder, Moment};

/// Travel time, in port time, for a container that is not in the port's plan.
const DEFAULT_TRAVEL_MS: u64 = 5 * 60 * 1000;

/// The most recently called truck. Dropping this value cancels its trip.
#[derive(Default)]
pub(super) struct Truck {
    called: Option<CalledTruck>,
}

struct CalledTruck {
    equipment: EquipmentId,
    /// If set, the truck arrives only after the workload starts winding down or the lane calls it again.
    is_no_show: bool,
    trip_task: AbortOnDropHandle<()>,
}

impl CalledTruck {
    fn is_on_its_way(&self, equipment: &EquipmentId) -> bool {
        self.equipment == *equipment && !self.is_no_show && !self.trip_task.is_finished()
    }
}

impl Truck {
    /// Handles a call-up by starting the truck's trip to the lane.
    pub(super) fn call_up(
        &mut self,
        device: &Arc<Device>,
        client: &mut Client,
        equipment: EquipmentId,
        to_lane: LaneSender,
    ) {
        // Ignore the call-up only while the truck is en route. A truck that was turned away for being late must come
        // back.
        if self
            .called
            .as_ref()
            .is_some_and(|called| called.is_on_its_way(&equipment))
        {
            return;
        }
        let is_no_show = client.misbehaves(|rates| rates.no_show);
        if is_no_show {
            device.shared.counts().record_event("no_show");
        }
        let reports_twice = client.misbehaves(|rates| rates.repeat);
        let jitter_ms = client.rng.random_range(0..2_000);
        let (shared, lane) = (device.shared.clone(), device.lane);
        let called_equipment = equipment.clone();
        let trip_task = tokio::spawn(async move {
            if is_no_show {
                shared.wait_for_wind_down().await;
            }
            let visit = shared.plan.visit(&equipment);
            let travel_ms = visit.map_or(DEFAULT_TRAVEL_MS, portcullis_simulator::Visit::travel_ms);
            let time = shared.port_clock().await;
            tokio::time::sleep(time.real_duration(travel_ms + jitter_ms)).await;
            shared.counts().record_event("arrived");
            // Replaces any earlier position: a container is at one lane at a time.
            shared.containers().at_lane.insert(equipment.clone(), lane);
            for _ in 0..=u32::from(reports_twice) {
                let equipment = equipment.clone();
                to_lane.send(FromDevice::Arrived { equipment }).await;
            }
        });
        self.called = Some(CalledTruck {
            equipment: called_equipment,
            is_no_show,
            trip_task: AbortOnDropHandle::new(trip_task),
        });
    }
}

/// Obeys or refuses a barrier order, and records it in the history either way.
pub(super) fn handle_barrier_order(device: &Device, node: u64, order: ToDevice) {
    let ToDevice::Barrier {
        open,
        inspection,
        equipment,
        lane_epoch,
        entry,
    } = order
    else {
        return;
    };
    // Hold the lock until the order is recorded, so that the history lists orders in the sequence they were checked.
    let mut state = device.state();
    let obeyed = {
        let mut containers = device.shared.containers();
        let is_at_lane = containers.at_lane.get(&equipment) == Some(&device.lane);
        let verdict = state.barrier.validate_order(lane_epoch, entry, is_at_lane);
        verdict.is_ok() && containers.leave_lane(&equipment, device.lane)
    };
    device.shared.counts().record_event(match (obeyed, open) {
        (false, _) => "barrier_refused",
        (true, true) => "barrier_open",
        (true, false) => "barrier_shut",
    });
    device.shared.recorder.record_barrier_order(BarrierOrder {
        given: Moment {
            order: 0,
            at: device.shared.recorder.elapsed(),
        },
        node,
        device: device.id.clone(),
        lane: device.lane,
        epoch: lane_epoch,
        entry,
        inspection,
        equipment,
        open,
        obeyed,
    });
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests may panic")]

    use ed25519_dalek::SigningKey;
    use portcullis_domain::id::{DeviceId, LaneId};
    use portcullis_domain::lane::DeviceKind;
    use tokio::sync::mpsc;

    use super::super::clock::PortTime;
    use super::super::{Misbehaviour, Nodes, Port, PortOptions};
    use super::*;

    /// Creates a port and a lane controller. `no_show` is the no-show rate in permille.
    fn port_with_controller(no_show: u32) -> (Port, Arc<Device>) {
        let misbehaviour = Misbehaviour {
            no_show,
            ..Misbehaviour::NONE
        };
        let options = PortOptions {
            misbehaviour,
            containers: 10,
            ..PortOptions::default()
        };
        let port = Port::new(options, Nodes::default()).unwrap();
        port.shared.clock.send_replace(Some(PortTime::new(0, 60.0)));
        let id = DeviceId::new("controller-1").unwrap();
        let key = SigningKey::from_bytes(&[7; 32]);
        let device = Arc::new(Device::new(&port.shared, LaneId(1), id, DeviceKind::Controller, key));
        (port, device)
    }

    /// Calls up a truck `calls` times, with ample time for each trip, and returns the number of arrivals.
    async fn count_arrivals(calls: u32, no_show: u32) -> u32 {
        let (port, device) = port_with_controller(no_show);
        let mut client = Client::new(&port.shared, "controller-1");
        let (to_lane, mut received) = mpsc::channel(64);
        let to_lane = LaneSender::from(to_lane);
        let mut truck = Truck::default();
        let equipment = port.shared.plan.visits()[0].equipment.clone();
        for _ in 0..calls {
            for _ in 0..2 {
                // A repeated call-up while the truck is en route must not cause a second arrival.
                truck.call_up(&device, &mut client, equipment.clone(), to_lane.clone());
            }
            tokio::time::sleep(std::time::Duration::from_secs(3600)).await;
        }
        let mut arrived = 0;
        while received.try_recv().is_ok() {
            arrived += 1;
        }
        arrived
    }

    #[tokio::test(start_paused = true)]
    async fn no_show_arrives_during_wind_down() {
        let (port, device) = port_with_controller(1000);
        let mut client = Client::new(&port.shared, "controller-1");
        let (to_lane, mut received) = mpsc::channel(64);
        let to_lane = LaneSender::from(to_lane);
        let mut truck = Truck::default();
        let equipment = port.shared.plan.visits()[0].equipment.clone();
        truck.call_up(&device, &mut client, equipment, to_lane);
        let hour = std::time::Duration::from_secs(3600);
        assert!(tokio::time::timeout(hour, received.recv()).await.is_err());
        port.wind_down();
        assert!(tokio::time::timeout(hour, received.recv()).await.unwrap().is_some());
    }

    #[tokio::test(start_paused = true)]
    async fn truck_arrives_once_per_call_up() {
        assert_eq!(count_arrivals(3, 0).await, 3);
    }

    #[tokio::test(start_paused = true)]
    async fn no_show_can_arrive_on_later_call_up() {
        let arrived = count_arrivals(20, 500).await;
        assert!((5..20).contains(&arrived), "{arrived} of 20");
    }
}
