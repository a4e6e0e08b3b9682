//! Plays seeds of the mishap campaign against real nodes: over gRPC, through a gateway's folders, and mixed (invariant
//! P24). `PORTCULLIS_TRANSPORT_SEEDS=7,8` replaces the default seeds.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::process::Stdio;
use std::time::{Duration, Instant};

use futures::future::join_all;
use portcullis_command::time;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::evidence::Modality::{self, Ocr, Radiation, Radiography, Weighbridge};
use portcullis_domain::id::SampleNo;
use portcullis_domain::lane::{DeviceKind, LaneSpec};
use portcullis_domain::message::FromDevice;
use portcullis_mishaps::TransportStory;
use portcullis_proto::v1 as pb;
use portcullis_test_support::take_all_cluster_slots;
use tempfile::TempDir;
use tokio::process::Child;
use tokio::time::sleep;

use crate::support::{
    Cluster, TestDevice, device_spec, eventually, portal_only_lane, portcullis, portcullis_process, sensor_spec,
};

/// The sensors that stream in each run. The others write files.
const LIVE_SENSORS: [&[Modality]; 4] = [
    &[],
    &[Radiation, Ocr, Weighbridge, Radiography],
    &[Radiation],
    &[Radiography],
];
const CONTROLLER: &str = "lane-1-controller";
/// The devices are up to 10 s apart. A narrow window shortens the wait for each join.
const WINDOW_S: u64 = 15;
/// Exceeds the longest wait for a record.
const OUTCOME_DEADLINE: Duration = Duration::from_secs(420);
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// One node with one lane, for one run of a story.
struct Port<'a> {
    story: &'a TransportStory,
    live: &'static [Modality],
    scanners: BTreeMap<String, Modality>,
    inspections: BTreeMap<String, u64>,
    gateway: Option<Child>,
    cluster: Cluster,
    folder: TempDir,
}

impl<'a> Port<'a> {
    async fn start(story: &'a TransportStory, live: &'static [Modality]) -> Self {
        let mut devices = Vec::from_iter(live.iter().map(|sensor| sensor_spec(1, *sensor)));
        devices.push(device_spec(CONTROLLER, DeviceKind::Controller));
        // The lane is unscheduled, because the story decides which truck comes next.
        let lane = LaneSpec {
            devices,
            ..portal_only_lane()
        };
        let cluster = Cluster::start(1, Vec::from_iter((!live.is_empty()).then_some(lane))).await;
        let folder = tempfile::tempdir().unwrap();
        let (config, scanners) = story.configure_gateway(live, folder.path()).unwrap();
        let mut port = Self {
            story,
            live,
            scanners,
            inspections: BTreeMap::new(),
            gateway: None,
            cluster,
            folder,
        };
        port.install().await;
        port.gateway = (!port.scanners.is_empty()).then(|| {
            portcullis_process()
                .args(["scanner", "run", "--endpoint", &port.cluster.endpoint(1), "--config"])
                .arg(config)
                .stdout(Stdio::null())
                .spawn()
                .unwrap()
        });
        for document in &story.documents {
            let list = port.write("list.csv", document);
            let answer = port.run(&format!("announce --declaration {list} --terminal T1")).await;
            let [number, inspection] =
                ["equipment_id", "inspection"].map(|key| answer["announced"][0][key].to_string().replace('"', ""));
            port.inspections
                .insert(number, inspection.parse().unwrap_or_else(|_| panic!("{answer}")));
        }
        port
    }

    async fn install(&self) {
        for (name, kind) in &self.scanners {
            self.run(&format!(
                "scanner add {name} --terminal T1 --lane 1 --kind {kind} --window {WINDOW_S}s"
            ))
            .await;
        }
        // The shipped policy brings the image model that the story's policy names.
        let shipped = format!(
            "{}/../cluster-config/policies/x-ray-only.toml",
            env!("CARGO_MANIFEST_DIR")
        );
        for policy in [shipped, self.write("policy.toml", &self.story.policy)] {
            self.run(&format!("policy activate {policy} --reason test")).await;
        }
        if let Some(rule) = &self.story.rule {
            self.run(&format!("rule add targeted {rule} --action scan --reason test"))
                .await;
        }
        let names = self.write("names.csv", format!("Name\n{}\n", TransportStory::LISTED_PARTY));
        self.run(&format!("watchlist import own {names}")).await;
        let bill = TransportStory::HELD_BILL;
        self.run(&format!("hold place --bill {bill} --agency police --reason test"))
            .await;
    }

    fn write(&self, name: &str, content: impl AsRef<[u8]>) -> String {
        let path = self.folder.path().join(name);
        fs::write(&path, content).unwrap();
        path.display().to_string()
    }

    async fn run(&self, line: &str) -> serde_json::Value {
        let line = format!("{line} --endpoint {} -o json --timeout 120s", self.cluster.endpoint(1));
        portcullis(&Vec::from_iter(line.split(' ')), OUTCOME_DEADLINE)
            .await
            .ok_json()
    }

    async fn case(&self, container: &str) -> pb::Inspection {
        self.cluster
            .inspection(1, self.inspections[container])
            .await
            .inspection
            .unwrap()
    }

    /// Drives the trucks through the lane, and waits for the expected outcome until the deadline.
    async fn play(&self) {
        let (channel, mut sensors) = (&self.cluster.nodes[&1].channel, Vec::new());
        for sensor in self.live {
            sensors.push(TestDevice::attach(channel, 1, &format!("lane-1-{sensor}"), 1).await);
        }
        let controller = match self.live {
            [] => None,
            _ => Some(TestDevice::attach(channel, 1, CONTROLLER, 1).await),
        };
        let deadline = Instant::now() + OUTCOME_DEADLINE;
        for (truck, (container, readings)) in self.story.trucks.iter().enumerate() {
            if let Some((previous, _)) = self.story.trucks[..truck].last() {
                // Keeps each truck's records out of the other's window.
                sleep(Duration::from_secs(WINDOW_S + 10)).await;
                while self.case(previous).await.stage() == pb::Stage::InPass && Instant::now() < deadline {
                    sleep(POLL_INTERVAL).await;
                }
            }
            let equipment: EquipmentId = container.parse().unwrap();
            if let Some(controller) = &controller {
                let equipment = equipment.clone();
                controller.send(FromDevice::Arrived { equipment }).await;
            }
            let passes = join_all(sensors.iter_mut().map(TestDevice::wait_for_pass_start)).await;
            let stream = async {
                for ((device, sensor), (inspection, pass)) in sensors.iter_mut().zip(self.live).zip(passes) {
                    let mut sample = SampleNo(0);
                    for content in readings.get(sensor).into_iter().flatten() {
                        sample.0 += u32::from(!content.precedes_pass());
                        let subject = (!content.precedes_pass()).then_some(((inspection, pass), &equipment));
                        let reading = device.signed_reading(content.clone(), subject, sample);
                        device.send(FromDevice::Reading(reading)).await;
                    }
                    device.send(FromDevice::PassEnded { inspection, pass }).await;
                }
            };
            tokio::join!(self.write_files(truck), stream);
        }
        while self.outcome().await != self.story.outcome && Instant::now() < deadline {
            sleep(POLL_INTERVAL).await;
        }
    }

    async fn write_files(&self, truck: usize) {
        for write in self.story.files(truck, time::now()).unwrap() {
            sleep(Duration::from_millis(write.at_ms.saturating_sub(time::now()))).await;
            if let Some(scanner) = write.scanner.as_ref().filter(|name| self.scanners.contains_key(*name)) {
                write.apply(&self.folder.path().join(scanner)).unwrap();
            }
        }
    }

    /// Returns the containers' stages, checks and raised alarms, in the form of [`TransportStory::outcome`].
    async fn outcome(&self) -> BTreeSet<String> {
        let mut alarms = eventually("the alarms are listed", async || {
            let listed = self
                .cluster
                .alarm_client(1)
                .list_alarms(pb::ListAlarmsRequest::default())
                .await;
            Ok(listed.map_err(|status| status.to_string())?.into_inner().alarms)
        })
        .await;
        alarms.retain(|alarm| alarm.returned_at_ms.is_none());
        let mut lines = BTreeSet::new();
        for number in self.inspections.keys() {
            let case = self.case(number).await;
            let stage = match case.stage() {
                // An unscheduled lane has no queue.
                pb::Stage::Profiled => pb::Stage::Queued,
                stage => stage,
            };
            lines.insert(format!("{number} {stage:?}"));
            lines.insert(format!("{number} may leave: {}", case.may_leave()));
            lines.extend(
                case.checks
                    .iter()
                    .map(|check| format!("{number} {} {}", check.name, check.state)),
            );
            lines.extend(
                alarms
                    .iter()
                    .map(|alarm| alarm.name.clone())
                    .filter(|name| name.ends_with(number)),
            );
        }
        lines
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: image-review"]
async fn a_seed_ends_alike_over_grpc_by_files_and_mixed() {
    take_all_cluster_slots();
    let chosen = std::env::var("PORTCULLIS_TRANSPORT_SEEDS").ok();
    let seeds = chosen.as_ref().map_or_else(TransportStory::default_seeds, |list| {
        Vec::from_iter(
            list.split(',')
                .map(|seed| seed.trim().parse().expect("a seed is a number")),
        )
    });
    let stories = Vec::from_iter(seeds.into_iter().map(|seed| TransportStory::prepare(seed).unwrap()));
    let mut ports = Vec::new();
    for story in &stories {
        println!("{}    {:?}", story.description, story.outcome);
        ports.extend(join_all(LIVE_SENSORS.map(|live| Port::start(story, live))).await);
    }
    join_all(ports.iter().map(Port::play)).await;

    let mut differences = Vec::new();
    for port in &ports {
        let (story, live, outcome) = (port.story, port.live, port.outcome().await);
        if outcome != story.outcome {
            let (found, expected) = (&outcome - &story.outcome, &story.outcome - &outcome);
            differences.push(format!(
                "{}    live {live:?}: {found:?} instead of {expected:?}",
                story.description
            ));
        } else if chosen.is_none() {
            // The mishaps of other seeds may hide the threat, or stop the ordinary truck.
            assert!(port.case(&story.trucks[0].0).await.may_leave(), "{outcome:?}");
            assert!(!port.case(&story.trucks[1].0).await.may_leave(), "{outcome:?}");
        }
    }
    assert!(differences.is_empty(), "{}", differences.join("\n"));
}
