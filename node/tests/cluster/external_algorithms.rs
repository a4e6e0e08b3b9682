//! Tests a lane whose external model server (`actors/network`) stalls and then crashes.

mod commissioned;
mod model_server;

use std::path::{Path, PathBuf};
use std::time::Duration;

use portcullis_config::policy_from_toml;
use portcullis_domain::codec::from_bytes;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::event::Leaf;
use portcullis_domain::evidence::{Evidence, Modality};
use portcullis_domain::explanation::Place;
use portcullis_domain::finding::FindingCode;
use portcullis_domain::id::{EntryNo, InspectionNo, SampleNo};
use portcullis_domain::inspection::Inspection;
use portcullis_domain::lane::{DeviceKind, LaneSpec};
use portcullis_domain::message::{FromDevice, ToDevice};
use portcullis_domain::policy::Tier;
use portcullis_domain::reading::ReadingContent;
use portcullis_domain::rebuilding::rebuild;
use portcullis_learning::scan_file::{Geometry, Scan};
use portcullis_proto::v1 as pb;
use rustix::process::Signal;

use self::model_server::ModelServer;
use crate::monitoring::get;
use crate::support::{Attached, Cluster, announce, device, eventually, full_lane, portcullis, sensor_of};

const WITHIN: Duration = Duration::from_secs(60);

fn docs(file: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs").join(file)
}

fn text(path: &Path) -> &str {
    path.to_str().unwrap()
}

/// Writes the example policy, calibrated on the neural network's scores for the two sample images.
async fn calibrated(dir: &Path, server: &ModelServer) -> PathBuf {
    let example = docs("../actors/network/policy.toml");
    let score = async |image: &str| {
        let image = docs("samples").join(image);
        let screen = [
            "screen",
            "--image",
            text(&image),
            "--policy",
            text(&example),
            "--model-server",
            &server.url,
        ];
        let said = portcullis(&screen, WITHIN).await.stdout;
        let mut scores = said
            .split('"')
            .filter_map(|one| one.strip_prefix("score ")?.parse::<f64>().ok());
        scores.next().expect(&said)
    };
    let (honest, hidden) = (score("honest.png").await, score("hidden.png").await);
    assert!(honest < hidden, "{honest} against {hidden}");
    let policy = std::fs::read_to_string(&example)
        .unwrap()
        .replace("= 0.0,", &format!("= {honest:.6},"))
        .replace("= 4.0,", &format!("= {hidden:.6},"));
    std::fs::write(dir.join("policy.toml"), policy).unwrap();
    dir.join("policy.toml")
}

struct Lane {
    controller: Attached,
    scanner: Attached,
}

impl Lane {
    /// Scans a container. `before_end` runs between the last strip and the end of the pass, and `after_end` afterwards.
    /// Returns the inspection number, and whether the barrier opened.
    async fn pass(
        &mut self,
        cluster: &Cluster,
        (container, image): (&str, &str),
        meanwhile: impl FnOnce(),
        then: impl AsyncFnOnce(),
    ) -> (InspectionNo, bool) {
        cluster.announce(&announce(container, container, "T1")).await;
        let equipment = EquipmentId::new(container).unwrap();
        let arrived = FromDevice::Arrived {
            equipment: equipment.clone(),
        };
        self.controller.say(arrived).await;
        let (inspection, pass) = self.scanner.start_of_pass().await;
        let scan = Scan::read(&std::fs::read(docs("samples").join(image)).unwrap()).unwrap();
        for (sample, strip) in (1..).zip(scan.strips(&Geometry::default()).unwrap()) {
            let about = Some(((inspection, pass), &equipment));
            let reading = self
                .scanner
                .reading(ReadingContent::ImageStrip(strip), about, SampleNo(sample));
            self.scanner.say(FromDevice::Reading(reading)).await;
        }
        meanwhile();
        self.scanner.say(FromDevice::PassEnded { inspection, pass }).await;
        then().await;
        let order = self
            .controller
            .expect("an order to the barrier", |message| match message {
                ToDevice::Barrier {
                    inspection: of, open, ..
                } if of == inspection => Some(open),
                _ => None,
            });
        (inspection, order.await)
    }
}

/// Rebuilds the inspections from the raw decision log alone.
async fn rebuilt(cluster: &Cluster, numbers: &[InspectionNo]) -> Vec<Inspection> {
    let mut leaves = Vec::new();
    for entry in 0..cluster.head().await.size {
        let answer = cluster.log(1).get_entry(pb::GetEntryRequest { entry }).await.unwrap();
        leaves.push((EntryNo(entry), from_bytes::<Leaf>(&answer.get_ref().leaf).unwrap()));
    }
    let of = |no: &InspectionNo| {
        let about = |(_, leaf): &&(EntryNo, Leaf)| leaf.event.subjects().inspections.contains(no);
        rebuild(leaves.iter().filter(about).cloned()).unwrap()
    };
    numbers.iter().map(of).collect()
}

fn of_algorithm(case: &Inspection) -> &Evidence {
    let mut all = case.evidence.iter().map(|recorded| &*recorded.evidence);
    all.find(|one| one.interpreter == "cargo/1").unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: algorithms"]
async fn a_model_server_that_stalls_or_dies_releases_nothing_and_decisions_are_rederived_without_it() {
    let dir = tempfile::tempdir().unwrap();
    let Some(server) = ModelServer::start(dir.path(), &[]).await else {
        return;
    };
    let devices = vec![
        device("lane-1-controller", DeviceKind::Controller),
        sensor_of(1, Modality::Radiography),
    ];
    let mut cluster = Cluster::start_with_short_timeouts(1, vec![LaneSpec { devices, ..full_lane() }]).await;
    let node = cluster.node(1);
    node.stop().await;
    node.configure(&format!("[[model_servers]]\nurl = \"{}\"", server.url));
    node.start();
    cluster.ready().await;
    let (endpoint, policy) = (cluster.endpoint(1), calibrated(dir.path(), &server).await);
    let activate = [
        "policy",
        "activate",
        text(&policy),
        "--reason",
        "trial",
        "--endpoint",
        &endpoint,
    ];
    portcullis(&activate, WITHIN).await.good();
    let channel = &cluster.nodes[&1].channel;
    let mut lane = Lane {
        controller: Attached::attach(channel, 1, "lane-1-controller", 1).await,
        scanner: Attached::attach(channel, 1, "lane-1-radiography", 1).await,
    };
    let address = cluster.nodes[&1].address.to_string();
    let metric = async |line: &str| {
        let scrape = async || {
            let (_, page) = get(&address, "/metrics").await?;
            page.contains(line).then_some(()).ok_or(page)
        };
        eventually(line, scrape).await;
    };
    let up = "portcullis_algorithm_up{model=\"cargo\",version=\"1\"}";
    let (stall, kill) = (|| server.signal(Signal::STOP), async || server.signal(Signal::KILL));
    let honest = |container| (container, "honest.png");

    let mut passes = vec![
        lane.pass(&cluster, ("CSQU3054383", "hidden.png"), || (), async || ())
            .await,
    ];
    passes.push(lane.pass(&cluster, honest("TGHU7654322"), stall, async || ()).await);
    server.signal(Signal::CONT);
    metric(&format!("{up} 1")).await;
    passes.push(lane.pass(&cluster, honest("MSKU1234565"), || (), async || ()).await);
    // Suspend the server first, so that it cannot respond before it is killed.
    passes.push(lane.pass(&cluster, honest("CBHU6192031"), stall, kill).await);
    metric(&format!("{up} 0")).await;
    metric("outcome=\"ok\"} 2").await;
    eventually("the alarm", async || {
        let alarms = portcullis(&["alarm", "ls", "--endpoint", &endpoint], WITHIN)
            .await
            .stdout;
        alarms.contains("algorithm:1").then_some(()).ok_or(alarms)
    })
    .await;
    let doctor = portcullis(&["doctor", "--config", text(&cluster.nodes[&1].config)], WITHIN).await;
    assert!(
        doctor.stdout.contains(&format!("{}: unreachable", server.url)),
        "{doctor:?}"
    );

    let (numbers, opened): (Vec<InspectionNo>, Vec<bool>) = passes.into_iter().unzip();
    assert_eq!(opened, [false, false, true, false]);
    let cases = rebuilt(&cluster, &numbers).await;
    let policy = policy_from_toml(&std::fs::read(&policy).unwrap()).unwrap();
    for (case, failure) in cases.iter().zip([None, Some("timeout"), None, Some("unreachable")]) {
        let (conclusion, evidence) = (case.conclusion.as_ref().unwrap(), of_algorithm(case));
        assert_eq!(
            case.judged(&policy, &case.evidence_set(), conclusion.at, &[]),
            conclusion.verdict
        );
        let mut findings = evidence.findings.iter().map(|noted| &noted.finding);
        let failed = findings.find(|finding| finding.code == FindingCode::AlgorithmFailed);
        assert_eq!(failed.map(|finding| finding.field.as_str()), failure, "{evidence:?}");
        assert_eq!((case.passes.0, evidence.score.is_some()), (1, failure.is_none()));
        assert!(failure.is_none() || conclusion.verdict.tier == Tier::Review);
    }
    let mut findings = of_algorithm(&cases[0]).findings.iter();
    assert!(findings.any(|noted| Place::of(&noted.finding.detail).is_some_and(|place| place.pixels.is_some())));
}
