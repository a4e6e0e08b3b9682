//! Installed scanners, through their gateways: real records and real scans on three nodes with TLS.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use portcullis_consensus::DerivedReadings;
use portcullis_domain::id::Digest;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::reading_service_client::ReadingServiceClient;
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, copy_bidirectional};
use tokio::net::{TcpListener, TcpStream};
use tokio::process::Child;
use tokio::task::{JoinHandle, JoinSet};

use crate::support::{Cluster, CommandOutput, eventually, free_port, portcullis, portcullis_process, test_data};
use crate::tls_cluster::{TestSeaport, assert_denied, run};

const ANA: &str = "person-ana";
const OFFICER: &str = "person-ben";
/// A text replacement for `Scan::edited_record` that matches nothing.
const NO_REPLACEMENT: (&str, &str) = ("\0", "");

/// A row of `expected.csv`, paired with a real image that shows the same number of containers.
struct Scan {
    record_path: PathBuf,
    time: String,
    containers: Vec<String>,
    image_name: String,
    image: Vec<u8>,
}

pub(crate) struct ScannerSite {
    name: &'static str,
    pub(crate) folder: PathBuf,
    pub(crate) config: String,
    metrics_address: String,
}

/// Runs a command whose arguments have no spaces.
pub(crate) async fn run_as(port: &TestSeaport, user: &str, line: &str) -> CommandOutput {
    port.run_as(user, &Vec::from_iter(line.split(' '))).await
}

pub(crate) fn load_images(data: &Path, set: &str) -> impl Iterator<Item = Vec<u8>> + use<> {
    let labels = fs::read_to_string(data.join("scans/labels.csv")).unwrap();
    let rows = labels
        .lines()
        .map(|row| Vec::from_iter(row.split(',')))
        .filter(|row| row[3] == set);
    Vec::from_iter(rows.map(|row| fs::read(data.join("scans").join(row[0])).unwrap())).into_iter()
}

fn load_scans(data: &Path) -> Vec<Scan> {
    let (mut one_container_images, mut two_container_images) = (load_images(data, "empty"), load_images(data, "two"));
    let expected = fs::read_to_string(data.join("scanner-xml/expected.csv")).unwrap();
    let scan = |row: &str| {
        let cells = Vec::from_iter(row.trim().split(','));
        let containers = Vec::from_iter(cells[4].split(' ').map(str::to_owned));
        Scan {
            record_path: data.join("scanner-xml").join(cells[0]),
            time: cells[3].to_owned(),
            image: if containers.len() == 2 {
                two_container_images.next()
            } else {
                one_container_images.next()
            }
            .unwrap(),
            containers,
            image_name: cells[5].to_owned(),
        }
    };
    expected.lines().skip(1).map(scan).collect()
}

impl Scan {
    /// Returns the record in its original encoding, with the capture time set to `at` and `from` replaced by `to`.
    fn edited_record(&self, at: &str, (from, to): (&str, &str)) -> Vec<u8> {
        let bytes = fs::read(&self.record_path).unwrap();
        let text = portcullis_domain::text_file::decode(&bytes).unwrap();
        let text = text.replace(&self.time, at).replace(from, to);
        match bytes.starts_with(&[0xff, 0xfe]) {
            true => [0xfeff]
                .into_iter()
                .chain(text.encode_utf16())
                .flat_map(u16::to_le_bytes)
                .collect(),
            false => text.into_bytes(),
        }
    }

    /// Writes the image and the record, each truncated to the given number of tenths (10 is the whole file).
    fn write(&self, site: &ScannerSite, record: &[u8], [image_tenths, record_tenths]: [usize; 2]) {
        fs::write(
            site.folder.join(&self.image_name),
            &self.image[..self.image.len() * image_tenths / 10],
        )
        .unwrap();
        fs::write(
            site.folder.join(self.record_path.file_name().unwrap()),
            &record[..record.len() * record_tenths / 10],
        )
        .unwrap();
    }
}

impl ScannerSite {
    pub(crate) async fn register(port: &TestSeaport, name: &'static str, terminal: &str) -> Self {
        let (folder, config, metrics_address) = (
            port.path(name),
            port.path(&format!("{name}.toml")),
            free_port().unwrap().to_string(),
        );
        fs::create_dir(&folder).unwrap();
        let text = format!(
            "state_dir = '{name}-state'\nmetrics = '{metrics_address}'\nsettle_ms = 100\n[scanners.{name}]\nfolder = '{name}'\n"
        );
        fs::write(&config, text).unwrap();
        port.issue_certificate(&port.path("pki"), "system", name).await;
        port.grant(&format!("system/{name}"), "device", &["--terminal", terminal])
            .await;
        let key = run(&["scanner", "key", "--config", &config]).await.stdout;
        run_as(
            port,
            ANA,
            &format!("scanner add {name} --terminal {terminal} --key {}", key.trim()),
        )
        .await
        .ok_json();
        // Updating the scanner without `--key` preserves its key.
        run_as(
            port,
            ANA,
            &format!("scanner add {name} --terminal {terminal} --quiet 9h"),
        )
        .await
        .ok_json();
        let folder = folder.into();
        Self {
            name,
            folder,
            config,
            metrics_address,
        }
    }

    pub(crate) fn start_gateway(&self, port: &TestSeaport, endpoints: &[String]) -> Child {
        let identity = port.path(&format!("system-{}.pem", self.name));
        let arguments = [
            "scanner",
            "run",
            "--config",
            &self.config,
            "--identity",
            &identity,
            "--timeout",
            "3s",
        ];
        let mut command = portcullis_process();
        command
            .args(arguments)
            .args(["--endpoint", &endpoints.join(",")])
            .stdout(Stdio::null())
            .spawn()
            .unwrap()
    }

    /// Waits until the gateway's metrics have these values.
    pub(crate) async fn wait_for_metrics(&self, values: &[(&str, u64)]) {
        eventually(&format!("{} reports {values:?}", self.name), async || {
            let (mut text, mut stream) = (
                String::new(),
                TcpStream::connect(&self.metrics_address)
                    .await
                    .map_err(|error| error.to_string())?,
            );
            stream.write_all(b"GET /metrics HTTP/1.1\r\n\r\n").await.unwrap();
            let _ = stream.read_to_string(&mut text).await;
            let has_metric =
                |(name, value): &(&str, u64)| text.contains(&format!("_{name}{{scanner=\"{}\"}} {value}\n", self.name));
            values.iter().all(has_metric).then_some(()).ok_or(text)
        })
        .await;
    }
}

/// Proxies each of `proxy_addresses` to one node. Aborting the task drops every connection.
async fn start_proxy(proxy_addresses: &[String], port: &TestSeaport) -> JoinHandle<()> {
    let mut listeners = JoinSet::new();
    for (address, node) in proxy_addresses.iter().zip(port.addresses.clone()) {
        let listener = TcpListener::bind(address).await.unwrap();
        listeners.spawn(async move {
            let mut connections = JoinSet::new();
            while let Ok((mut client, _)) = listener.accept().await {
                let node = TcpStream::connect(node.clone());
                connections.spawn(async move { copy_bidirectional(&mut client, &mut node.await?).await });
            }
        });
    }
    tokio::spawn(async move { drop(listeners.join_all().await) })
}

pub(crate) async fn announce_empty_containers(port: &TestSeaport, containers: &[&String], terminal: &str) {
    let (list, rows) = (
        port.path("empties.csv"),
        containers.iter().map(|number| format!("{number},yes\n")),
    );
    fs::write(&list, format!("container,empty\n{}", rows.collect::<String>())).unwrap();
    run_as(
        port,
        "system-tos-1",
        &format!("announce --declaration {list} --terminal {terminal}"),
    )
    .await
    .ok_json();
}

pub(crate) async fn wait_for_case(port: &TestSeaport, container: &str, predicate: impl Fn(&Value) -> bool) -> Value {
    eventually(&format!("{container} is as expected"), async || {
        let shown = run_as(port, OFFICER, &format!("inspection show {container}")).await;
        let case = serde_json::from_str::<Value>(&shown.stdout).map_err(|_| shown.stderr)?["inspection"].take();
        let summary = format!("{} {} {}", case["stage"], case["headline"], case["scans"]);
        predicate(&case).then_some(case).ok_or(summary)
    })
    .await
}

/// Has the analysts clear every image, including any second readings.
async fn clear_images(port: &TestSeaport, analysts: [&str; 2]) {
    for analyst in analysts {
        run_as(port, analyst, "images start").await.ok_json();
    }
    eventually("every image is read", async || {
        for analyst in analysts {
            while let Some(review) =
                run_as(port, analyst, "images next").await.ok_json()["work"]["tasks"][0]["review"].as_u64()
            {
                run_as(port, analyst, &format!("images verdict {review} clear"))
                    .await
                    .ok_json();
            }
        }
        let status = run_as(port, OFFICER, "images status").await.ok_json();
        (status["waiting"] == 0).then_some(()).ok_or(status.to_string())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: scanners"]
async fn two_sites_record_every_scan_once_and_decisions_are_reproducible() {
    let Some(data) = test_data("scanners") else { return };
    let mut port = TestSeaport::launch_with_short_timeouts().await;
    for (name, role) in [
        ("system/tos-1", "system"),
        ("person/ben", "officer"),
        ("person/ana", "auditor"),
        ("person/ben", "image-analyst"),
        ("person/ida", "image-analyst"),
    ] {
        port.grant(name, role, &[]).await;
    }
    port.issue_certificate(&port.path("pki"), "person", "ida").await;
    let policy = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../cluster-config/policies/x-ray-only.toml"
    );
    port.run_as(ANA, &["policy", "activate", policy, "--reason", "test"])
        .await
        .ok_json();
    let (north, south) = (
        ScannerSite::register(&port, "north", "T1").await,
        ScannerSite::register(&port, "south", "T2").await,
    );
    let (scans, now) = (
        load_scans(&data),
        portcullis_command::time::format_rfc3339(portcullis_command::time::now()),
    );
    let (north_scans, south_scans) = scans.split_at(8);
    let deliver = |scans: &[Scan], site| {
        scans
            .iter()
            .for_each(|scan| scan.write(site, &scan.edited_record(&now, NO_REPLACEMENT), [10; 2]))
    };
    let container_numbers = |scans| Vec::from_iter(<[Scan]>::iter(scans).flat_map(|scan| &scan.containers));
    announce_empty_containers(&port, &container_numbers(north_scans), "T1").await;

    // Half-written files wait, and do not block the scans after them.
    north_scans[0].write(&north, &north_scans[0].edited_record(&now, NO_REPLACEMENT), [5, 10]);
    north_scans[1].write(&north, &north_scans[1].edited_record(&now, NO_REPLACEMENT), [10, 5]);
    deliver(&north_scans[2..3], &north);
    let mut gateway = north.start_gateway(&port, &port.addresses);
    north
        .wait_for_metrics(&[("submissions_total", 1), ("pending_scans", 2)])
        .await;

    // The gateway is killed while it works, and its journal is lost.
    deliver(&north_scans[..2], &north);
    deliver(&north_scans[3..7], &north);
    wait_for_case(&port, &north_scans[3].containers[0], |case| {
        case["scans"][0].is_object()
    })
    .await;
    gateway.kill().await.unwrap();
    let state = fs::read_dir(port.path("north-state"))
        .unwrap()
        .map(|file| file.unwrap().path());
    state
        .filter(|file| file.extension().is_some_and(|extension| extension == "journal"))
        .for_each(|file| fs::remove_file(file).unwrap());
    let _north_gateway = north.start_gateway(&port, &port.addresses);

    // The remote site loses its connection. The leader crashes while the site catches up, and the site's containers are
    // announced only afterwards.
    let proxy_addresses = Vec::from_iter((0..3).map(|_| free_port().unwrap().to_string()));
    let (proxy, _south_gateway) = (
        start_proxy(&proxy_addresses, &port).await,
        south.start_gateway(&port, &proxy_addresses),
    );
    deliver(&south_scans[..1], &south);
    south.wait_for_metrics(&[("submissions_total", 1)]).await;
    proxy.abort();
    deliver(&south_scans[1..], &south);
    south
        .wait_for_metrics(&[("submissions_total", 1), ("pending_scans", 7), ("failing", 1)])
        .await;
    let leader = run_as(&port, ANA, "cluster status").await.json()["leader"]
        .as_u64()
        .unwrap() as usize;
    let _proxy = start_proxy(&proxy_addresses, &port).await;
    wait_for_case(&port, &south_scans[1].containers[0], |case| {
        case["scans"][0].is_object()
    })
    .await;
    port.nodes[leader - 1].kill().await.unwrap();
    south.wait_for_metrics(&[("pending_scans", 0), ("failing", 0)]).await;
    port.nodes[leader - 1] = port.spawn_node(leader, true);
    announce_empty_containers(&port, &container_numbers(south_scans), "T2").await;

    // A misread container number goes to an officer, with the correct number as a suggestion.
    let (misread, correct) = ("TSTU1000887", &north_scans[7].containers[0]);
    north_scans[7].write(&north, &north_scans[7].edited_record(&now, (correct, misread)), [10; 2]);
    wait_for_case(&port, misread, |case| {
        case["headline"]["control"] == "unidentified" && case["scans"][0].is_object()
    })
    .await;
    let shown = run_as(&port, OFFICER, &format!("scanner show {misread}"))
        .await
        .ok_json();
    assert_eq!(shown["candidates"][0]["equipment_id"], json!(correct));
    run_as(&port, OFFICER, &format!("scanner identify {misread} {correct}"))
        .await
        .ok_json();

    for number in container_numbers(&scans) {
        let case = wait_for_case(&port, number, |case| case["conclusion"].is_object()).await;
        assert_eq!(case["may_leave"], false, "{number} is unread");
    }
    clear_images(&port, [OFFICER, "person-ida"]).await;
    let mut stages: BTreeMap<String, Vec<&String>> = BTreeMap::new();
    for number in container_numbers(&scans) {
        let case = wait_for_case(&port, number, |case| case["conclusion"].is_object()).await;
        assert!(
            case["scans"][1].is_null() && case["scans"][0]["signed_by_gateway"] == true,
            "{}",
            case["scans"]
        );
        stages
            .entry(case["stage"].as_str().unwrap().to_owned())
            .or_default()
            .push(number);
    }
    assert!(
        stages["released"].len() >= 14,
        "ordinary empty containers are stopped: {stages:?}"
    );

    // A rewritten record with a vendor's alarm, and a second scan that shows a load, each revoke a release.
    let alarmed = south_scans
        .iter()
        .rfind(|scan| scan.containers.len() == 1 && stages["released"].contains(&&scan.containers[0]))
        .unwrap();
    alarmed.write(
        &south,
        &alarmed.edited_record(&now, ("<Result>None<", "<Result>Alarm<")),
        [10; 2],
    );
    wait_for_case(&port, &alarmed.containers[0], |case| {
        case["stage"] == "under_review" && case["scans"][1].is_null()
    })
    .await;
    let (laden_container, file) = (
        stages["released"][0],
        port.path(&format!("{}.jpg", stages["released"][0])),
    );
    fs::write(&file, load_images(&data, "laden").next().unwrap()).unwrap();
    assert_denied(
        &run_as(&port, "system-north", &format!("scanner submit {file} --scanner north")).await,
        "have to be signed",
    );
    let submit = format!("scanner submit {file} --config {}", north.config);
    assert_eq!(
        run_as(&port, "system-south", &submit).await.code,
        Some(5),
        "this gateway belongs to another terminal"
    );
    for result in ["recorded", "known"] {
        assert_eq!(run_as(&port, "system-north", &submit).await.ok_json()["result"], result);
    }
    // `leading` marks the scan that the case's headline and explanation describe.
    wait_for_case(&port, laden_container, |case| {
        case["stage"] != "released" && case["scans"][1]["leading"] == true
    })
    .await;

    let listed = run_as(&port, ANA, "scanner ls").await.ok_json();
    assert_eq!(
        [0, 1].map(|index| listed["scanners"][index]["scans_last_day"].clone()),
        [9, 8]
    );
    let (originals, two_container_scan) = (port.path("originals"), &scans[13]);
    let shown = run_as(
        &port,
        OFFICER,
        &format!("scanner show {} --to {originals}", two_container_scan.containers[1]),
    )
    .await
    .ok_json();
    assert_eq!(shown["records"][0]["plates"], json!(["ZZZ0Z06"]));
    assert!(
        fs::read(format!("{originals}/1-1-{}", two_container_scan.image_name)).unwrap() == two_container_scan.image
    );

    let [key, log, case] = ["key", "log-pack", "case-pack"].map(|name| port.path(name));
    fs::write(&key, run_as(&port, ANA, "log key").await.stdout).unwrap();
    for (scope, pack) in [(String::new(), &log), (format!(" --case {laden_container}"), &case)] {
        run_as(&port, ANA, &format!("audit export{scope} --to {pack}"))
            .await
            .ok_json();
        assert_eq!(
            run(&["audit", "verify", pack, "--key", &key]).await.ok_json()["verified"],
            true
        );
    }
    let events = run_as(&port, ANA, "events tail --no-follow").await.stdout;
    let count_external_events = |kind: &str| {
        events
            .lines()
            .filter(|line| line.contains(&format!("\"{kind}\"")) && line.contains("\"external\""))
            .count()
    };
    // `record_received` is logged for each of the 18 containers, the rewritten record and the second scan. Only the
    // officer's correction of the misread number bypasses the lane, and is logged directly as `scan_recorded`.
    assert_eq!(
        (
            count_external_events("record_received"),
            count_external_events("scan_recorded")
        ),
        (18 + 2, 1)
    );
    assert!(
        !events.contains("ZZZ0Z06") && !events.contains("OP.10"),
        "plates and logins are not in the log"
    );
}

fn files_below(directory: &Path) -> Vec<PathBuf> {
    let paths = fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
    paths
        .flat_map(|path| if path.is_dir() { files_below(&path) } else { vec![path] })
        .collect()
}

async fn run_at(cluster: &Cluster, node: u64, line: &str) -> CommandOutput {
    let line = format!("{line} --endpoint {} -o json", cluster.endpoint(node));
    portcullis(&Vec::from_iter(line.split(' ')), Duration::from_secs(120)).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: scanners"]
async fn an_image_is_stored_once_and_its_readings_survive_backup_and_import() {
    const CONTAINER: &str = "MSKU1234565";
    let Some(data) = test_data("scanners") else { return };
    let mut cluster = Cluster::start_with_short_timeouts(3, Vec::new()).await;
    let scratch = tempfile::tempdir().unwrap();
    let (directory, image) = (scratch.path().display(), load_images(&data, "laden").next().unwrap());
    let file = format!("{directory}/{CONTAINER}.jpg");
    fs::write(&file, &image).unwrap();
    run_at(&cluster, 1, "scanner add north --terminal T1").await.ok_json();
    run_at(&cluster, 1, &format!("scanner submit {file} --scanner north"))
        .await
        .ok_json();
    let assert_copies = |files: &[PathBuf], copies: usize| {
        let bytes: u64 = files.iter().map(|file| file.metadata().unwrap().len()).sum();
        let ratio = bytes as f64 / (copies * image.len()) as f64;
        assert!((1.0..1.1).contains(&ratio), "{ratio}");
    };
    let stores = [1, 2, 3].map(|node| cluster.nodes[&node].data_dir().join("blobs"));
    assert_copies(&Vec::from_iter(stores.iter().flat_map(|store| files_below(store))), 2);

    // The readings are strips of the image, derived on demand. `inspection readings` checks them against the digest
    // that was logged when the image was analysed. The command must also work on the one node that has no replica.
    let save = format!("inspection readings {CONTAINER} --to {directory}/saved");
    let saved = run_at(&cluster, 1, &save).await.ok_json();
    assert!(saved["saved"][0]["bytes"].as_u64().unwrap() > 5 * image.len() as u64);
    for node in [2, 3] {
        assert_eq!(run_at(&cluster, node, &save).await.ok_json(), saved);
    }

    let backup = scratch.path().join("backup");
    fs::create_dir(&backup).unwrap();
    let (url, data_dir) = (format!("file://{}", backup.display()), cluster.nodes[&1].data_dir());
    run_at(
        &cluster,
        1,
        &format!("cluster backup --data-dir {} --to {url}", data_dir.display()),
    )
    .await
    .ok_json();
    let mut objects = files_below(&backup);
    objects.retain(|path| path.iter().any(|part| part == "readings"));
    assert_copies(&objects, 1);

    // A recipe holds the parameters for deriving readings from the image. An imported recipe is rejected if its
    // readings do not match the digest. To cause a mismatch, change the last byte of the recipe, which is part of the
    // capture time.
    let digest: Digest = saved["saved"][0]["sha256"].as_str().unwrap().parse().unwrap();
    let blob = fs::read(objects.iter().find(|path| path.ends_with(digest.to_string())).unwrap()).unwrap();
    let recipe = &mut DerivedReadings::decode(&blob).unwrap().recipe.to_vec();
    *recipe.last_mut().unwrap() ^= 1;
    let request = pb::ImportReadingRequest {
        inspection: saved["inspection"].as_u64().unwrap(),
        data: DerivedReadings { digest, recipe }.encode(),
    };
    let mut client = ReadingServiceClient::new(cluster.nodes[&1].channel.clone());
    let refusal = client
        .import_reading(futures::stream::iter([request]))
        .await
        .unwrap_err();
    assert!(refusal.message().contains("differs from the image"), "{refusal}");

    // Lose and repair one replica at a time. Then lose all replicas and import them from the backup.
    for lost in [&[1][..], &[2], &[3], &[1, 2, 3]] {
        let has_replica = |store: &&PathBuf| {
            let is_larger_than_image =
                |file: &PathBuf| file.metadata().is_ok_and(|file| file.len() > image.len() as u64);
            files_below(store).iter().any(is_larger_than_image)
        };
        eventually("there are two replicas", async || {
            let copies = run_at(&cluster, 1, "cluster status").await.json()["readings"].take();
            let repaired = stores.iter().filter(has_replica).count() >= 2 && copies["missing"] == 0;
            repaired.then_some(()).ok_or(copies.to_string())
        })
        .await;
        assert_eq!(run_at(&cluster, 1, &save).await.ok_json(), saved);
        for node in lost {
            cluster.node(*node).stop().await;
            fs::remove_dir_all(cluster.node(*node).data_dir().join("blobs")).unwrap();
            // Delete the replication checkpoint, so that the node immediately checks the whole log for missing
            // readings.
            let _ = fs::remove_file(cluster.node(*node).data_dir().join("meta/copies"));
        }
        lost.iter().for_each(|node| cluster.node(*node).start());
        eventually("every node serves again", async || {
            for node in [1, 2, 3] {
                let shown = run_at(&cluster, node, &format!("inspection show {CONTAINER}")).await;
                (shown.code == Some(0)).then_some(()).ok_or(shown.stderr)?;
            }
            Ok(())
        })
        .await;
    }
    eventually("the original and the recipe are reported as lost", async || {
        let copies = run_at(&cluster, 1, "cluster status").await.json()["readings"].take();
        (copies["lost"] == 2).then_some(()).ok_or(copies.to_string())
    })
    .await;
    let imported = run_at(&cluster, 1, &format!("cluster import --from {url}")).await;
    assert_eq!(imported.json()["imported"], 2, "{imported:?}");
    assert_eq!(run_at(&cluster, 2, &save).await.ok_json(), saved);
}
