//! Simulates a lane with installed scanners. Its X-ray scanner, radiation portal and weighbridge write files, which
//! gateways upload. Only the image carries a container number. Trucks arrive when the scheduler directs them to the
//! lane.
//!
//! The lane has its own terminal, so that the demo's prepared cases go only to the lanes that have every sensor.

use std::fs;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, anyhow};
use futures::future::try_join_all;
use portcullis_domain::evidence::Modality;
use portcullis_domain::id::LaneId;
use portcullis_domain::reading::ReadingContent;
use portcullis_gateway::scanner::watch;
use portcullis_learning::commission::sample::{image_file, portal_file};
use portcullis_proto::v1 as pb;
use portcullis_simulator::{PortOptions, PortPlan, ReadingSource, ScanCondition, SensorSet, Visit};
use tokio::sync::mpsc;

use crate::client::Cluster;
use crate::simulated_port::{CALL_TIMEOUT, SimulatedPort, WatchedEvent, announce, announcement, demo_context};
use crate::time;

const TERMINAL: &str = "T2";
const CONTAINERS: u32 = 1_000;
const X_RAY: &str = "x-ray";
const PORTAL: &str = "portal";
const WEIGHBRIDGE: &str = "weighbridge";
const DEVICES: [(&str, pb::Modality); 3] = [
    (X_RAY, pb::Modality::Radiography),
    (PORTAL, pb::Modality::Radiation),
    (WEIGHBRIDGE, pb::Modality::Weighbridge),
];
/// The file to which the weighbridge appends one line (a ticket) per weighing.
const TICKETS: &str = "tickets.csv";
const TICKET_HEADER: &str = "Time;Gross;Vehicle\n";
const TICKET_MAPPING: &str = "time = 'Time'\ngross_mass = 'Gross'\nvehicle_mass = 'Vehicle'\nmass_unit = 'kg'\n";
/// Interval between trucks, in port time.
const TRUCK_INTERVAL_MS: u64 = 4 * 60 * 1000;
/// Minimum real time between trucks. Gateways work at normal speed even when the simulated port's clock runs faster.
const MIN_TRUCK_INTERVAL: Duration = Duration::from_secs(20);

/// The lane's directory and its planned container visits.
pub(super) struct InstalledLane {
    pub(super) lane: LaneId,
    pub(super) folder: PathBuf,
    port: Arc<SimulatedPort>,
    visits: Vec<Visit>,
}

impl InstalledLane {
    /// Creates the folders and registers the devices.
    pub(super) async fn set_up(demo_dir: &Path, id: LaneId, port: Arc<SimulatedPort>) -> anyhow::Result<Self> {
        let plan = PortPlan::new(!port.plan.seed(), CONTAINERS, PortOptions::for_terminal(TERMINAL)?);
        let is_usable =
            |visit: &&Visit| visit.equipment.findings().is_empty() && port.plan.visit(&visit.equipment).is_none();
        let lane = Self {
            lane: id,
            folder: demo_dir.join(id.to_string()),
            visits: plan.visits().iter().filter(is_usable).cloned().collect(),
            port,
        };
        // The gateways would submit an earlier demo's files again.
        if lane.state_dir(X_RAY).is_dir() {
            fs::remove_dir_all(&lane.folder)?;
        }
        for (name, sensor) in DEVICES {
            fs::create_dir_all(lane.folder.join(name))?;
            fs::create_dir_all(lane.state_dir(name))?;
            let request = pb::DefineScannerRequest {
                context: Some(demo_context(name)),
                definition: Some(pb::ScannerDefinition {
                    name: name.to_owned(),
                    terminal: TERMINAL.to_owned(),
                    lane: Some(id.0),
                    sensors: vec![sensor.into()],
                    ..pb::ScannerDefinition::default()
                }),
            };
            lane.port.nodes.write(&request).await?;
        }
        fs::write(lane.state_dir(WEIGHBRIDGE).join("mapping.toml"), TICKET_MAPPING)?;
        fs::write(lane.folder.join(WEIGHBRIDGE).join(TICKETS), TICKET_HEADER)?;
        Ok(lane)
    }

    fn state_dir(&self, device: &str) -> PathBuf {
        self.folder.join("gateways").join(device)
    }

    /// Looks up a planned visit by container number.
    fn visit(&self, equipment: &str) -> Option<&Visit> {
        self.visits.iter().find(|visit| visit.equipment.as_str() == equipment)
    }

    /// Returns whether `event` is about one of this lane's own containers, or directs another one here.
    pub(super) fn is_concerned(&self, event: &WatchedEvent) -> bool {
        self.visit(&event.equipment).is_some() || self.directs_here(event)
    }

    fn directs_here(&self, event: &WatchedEvent) -> bool {
        event.kind == "lane_advised" && event.lane == Some(self.lane.0)
    }

    /// Returns the load of an event's container, whoever announced it.
    async fn load(&self, event: &WatchedEvent) -> Option<Arc<Visit>> {
        match self.visit(&event.equipment) {
            Some(visit) => Some(Arc::new(visit.clone())),
            None => self.port.visit(*event.inspections.first()?).await,
        }
    }

    /// Runs the gateways and the truck traffic until any of them fails. `events` receives the events for this lane's
    /// containers.
    pub(super) async fn run(
        &self,
        addresses: &[String],
        events: mpsc::UnboundedReceiver<WatchedEvent>,
    ) -> anyhow::Result<()> {
        let gateway = async |name: &str| {
            let (cluster, folder) = (Cluster::new(addresses, CALL_TIMEOUT)?, self.folder.join(name));
            watch(cluster, (name, &folder), &self.state_dir(name), &|_, _| {}).await
        };
        let gateways = try_join_all(DEVICES.map(|(name, _)| Box::pin(gateway(name))));
        let gateways = async { gateways.await.map_err(|failure| anyhow!("{}", failure.what)) };
        tokio::try_join!(gateways, self.drive_trucks(events)).map(drop)
    }

    /// Announces containers one at a time, and simulates a drive-through whenever the scheduler directs a container to
    /// this lane, including for rescans.
    async fn drive_trucks(&self, mut events: mpsc::UnboundedReceiver<WatchedEvent>) -> anyhow::Result<()> {
        let interval = self
            .port
            .clock
            .rate
            .real_duration(TRUCK_INTERVAL_MS)
            .max(MIN_TRUCK_INTERVAL);
        for planned in &self.visits {
            let mut next = planned.clone();
            next.ready_after_ms = 0;
            let mut request = announcement(&next, self.port.clock.now());
            request.context = Some(demo_context(next.equipment.as_str()));
            announce(&self.port, request, 0).await;
            while let Some(event) = events.recv().await {
                let is_directed_here = self.directs_here(&event);
                if is_directed_here && let Some(visit) = self.load(&event).await {
                    let (folder, seed) = (self.folder.clone(), event.entry);
                    tokio::task::spawn_blocking(move || write_records(&folder, &visit, seed)).await??;
                }
                let is_done =
                    event.equipment == next.equipment.as_str() && (is_directed_here || event.decided.is_some());
                if is_directed_here || is_done {
                    tokio::time::sleep(interval).await;
                }
                if is_done {
                    break;
                }
            }
        }
        Ok(())
    }
}

/// Writes the device files for one drive-through. `pass` is used in the file names and seeds the sensor noise.
fn write_records(folder: &Path, visit: &Visit, pass: u64) -> anyhow::Result<()> {
    let source = ReadingSource::new(pass, SensorSet::Basic).with_condition(ScanCondition::Plain);
    let (image, counts) = (
        image_file(&source, visit).context("simulating an image")?,
        portal_file(&source, visit),
    );
    fs::write(
        folder.join(X_RAY).join(format!("{}_{pass}.png", visit.equipment)),
        image,
    )?;
    fs::write(folder.join(PORTAL).join(format!("pass-{pass}.n42")), counts)?;
    let mut tickets = fs::File::options()
        .append(true)
        .open(folder.join(WEIGHBRIDGE).join(TICKETS))?;
    for (_, reading) in source.readings(Modality::Weighbridge, visit) {
        if let ReadingContent::Weighing(weighing) = reading {
            let (gross, vehicle) = (weighing.gross_mass_kg, weighing.vehicle_mass_kg.unwrap_or(0));
            writeln!(tickets, "{};{gross};{vehicle}", time::format_rfc3339(time::now()))?;
        }
    }
    Ok(())
}
