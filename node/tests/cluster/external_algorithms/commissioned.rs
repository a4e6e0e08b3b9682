//! End-to-end test over TLS. Runs `commission` to calibrate a policy for a neural network from a directory of scans.
//! Then scores newly submitted scans with the network, and exports the regions that an analyst marked as training data.

use std::fs;

use rustix::process::Signal;
use serde_json::{Value, json};

use super::docs_path;
use super::model_server::{ModelServer, TRAINING_TIMEOUT, sample_site};
use crate::support::{eventually, portcullis};
use crate::tls_cluster::TestSeaport;

const ANA: &str = "person-ana";
const BEN: &str = "person-ben";

async fn run_as(port: &TestSeaport, user: &str, line: &str) -> Value {
    port.run_as(user, &Vec::from_iter(line.split(' '))).await.ok_json()
}

/// Labels the first scan as suspicious, the second as unreadable, the third as containing narcotics, and the rest as
/// clear. Returns the container numbers of the clear scans.
fn write_labels(samples_dir: &str) -> Vec<String> {
    let files = fs::read_dir(samples_dir)
        .unwrap()
        .map(|entry| entry.unwrap().file_name());
    let mut numbers = Vec::from_iter(files.filter_map(|file| Some(file.to_str()?.strip_suffix(".jpg")?.to_owned())));
    numbers.sort();
    let classes = ["suspicious,150 90 190 120", "unreadable,", "narcotics,150 90 190 120"];
    let classes = classes.into_iter().chain(std::iter::repeat("clear,"));
    let rows = numbers
        .iter()
        .zip(classes)
        .map(|(number, class)| format!("{number}.jpg,image,{class}\n"));
    fs::write(
        format!("{samples_dir}/labels.csv"),
        format!("file,kind,class,marks\n{}", String::from_iter(rows)),
    )
    .unwrap();
    numbers.split_off(3)
}

async fn commission(port: &TestSeaport, samples_dir: &str, server: &ModelServer) -> Value {
    let base = fs::read_to_string(docs_path("../cluster-config/policies/x-ray-only.toml")).unwrap();
    let [file, to, authorities] = ["base.toml", "result", "authorities.pem"].map(|name| port.path(name));
    fs::write(&file, base.replace("second_read = 5.0", "second_read = 0.0")).unwrap();
    let line = format!(
        "commission --quick --from {samples_dir} --to {to} --base {file} --algorithm cargo:1 --model-server {} \
         --model-server-ca {authorities}",
        server.url
    );
    portcullis(&Vec::from_iter(line.split(' ')), TRAINING_TIMEOUT)
        .await
        .ok_json()
}

/// Announces and scans a container, and gives the analyst's verdict. Returns its case.
async fn scan_and_review(port: &TestSeaport, samples_dir: &str, number: &str, verdict: &str) -> Value {
    run_as(
        port,
        "system-tos-1",
        &format!("announce --declaration {samples_dir}/{number}.xml --terminal T1"),
    )
    .await;
    let scan = port.path(&format!("{number}/{number}.jpg"));
    fs::create_dir(port.path(number)).unwrap();
    fs::write(&scan, fs::read(format!("{samples_dir}/{number}.jpg")).unwrap()).unwrap();
    run_as(port, "system-north", &format!("scanner submit {scan} --scanner north")).await;
    let review = eventually("the image is allocated", async || {
        let work = run_as(port, BEN, "images next").await;
        work["work"]["tasks"][0]["review"]
            .as_u64()
            .ok_or_else(|| work.to_string())
    });
    run_as(port, BEN, &format!("images verdict {} {verdict}", review.await)).await;
    eventually("the case is concluded", async || {
        let case = run_as(port, BEN, &format!("inspection show {number}")).await["inspection"].take();
        case["conclusion"]
            .is_object()
            .then(|| case.clone())
            .ok_or_else(|| case.to_string())
    })
    .await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: algorithms"]
async fn commissioned_model_scores_scans_and_verdicts_are_exported_as_labels() {
    let (dir, mut port) = (tempfile::tempdir().unwrap(), TestSeaport::prepare().await);
    let certificate = port.path("node-1.pem");
    let Some(server) = ModelServer::start(dir.path(), &["--cert", &certificate, "--key", &certificate]).await else {
        return;
    };
    let samples_dir = sample_site(dir.path()).await;
    let numbers = write_labels(&samples_dir);
    let report = commission(&port, &samples_dir, &server).await;
    for (field, count) in [
        ("/hold_rate/of", 21),
        ("/data/finds", 1),
        ("/data/read_as_suspicious", 1),
        ("/data/read_as_unreadable", 1),
        ("/image_model/finds", 1),
        ("/image_model/suspicious", 1),
    ] {
        assert_eq!(report.pointer(field), Some(&json!(count)), "{field} of {report}");
    }
    assert_eq!(report["real_finds"].as_array().unwrap().len(), 1);
    let last_calibration_point = report["algorithm"]["calibration"].as_array().unwrap().last().unwrap();
    assert!(last_calibration_point[1].as_f64() > Some(3.0), "{report}");

    port.extra_config = format!(
        "[[model_servers]]\nurl = {:?}\nauthorities = {:?}\n",
        server.url,
        port.path("authorities.pem")
    );
    port.start(true);
    port.init(&["--identity", &port.path("person-ana.pem")]).await;
    port.wait_for_administrator().await;
    port.issue_certificate(&port.path("pki"), "system", "north").await;
    for (name, role) in [
        ("system/tos-1", "system"),
        ("system/north", "device"),
        ("person/ana", "analyst"),
        ("person/ben", "officer"),
        ("person/ben", "image-analyst"),
    ] {
        port.grant(name, role, &[]).await;
    }
    run_as(
        &port,
        ANA,
        &format!("policy activate {} --reason test", port.path("result/policy.toml")),
    )
    .await;
    run_as(&port, ANA, "scanner add north --terminal T1").await;
    run_as(&port, BEN, "images start").await;

    // The calibrated policy holds two of the compliant containers as false positives, so scan three to get a release.
    let mut stages = Vec::new();
    for number in &numbers[..3] {
        let mut case = scan_and_review(&port, &samples_dir, number, "clear").await;
        assert!(case.to_string().contains("ALGORITHM_SCORED"), "{case}");
        stages.push(case["stage"].take());
    }
    assert!(stages.contains(&json!("released")), "{stages:?}");
    scan_and_review(&port, &samples_dir, &numbers[3], "suspicious --mark 0,0,50,50").await;
    scan_and_review(&port, &samples_dir, &numbers[4], "unreadable").await;
    server.signal(Signal::KILL);
    let unscored = scan_and_review(&port, &samples_dir, &numbers[5], "clear").await;
    assert!(
        unscored["stage"] != "released" && unscored.to_string().contains("ALGORITHM_FAILED"),
        "{unscored}"
    );

    let export = port.path("export");
    let index = run_as(&port, ANA, &format!("algorithm export --from-cluster --to {export}")).await;
    let scans = index["scans"].as_array().unwrap();
    let labels = Value::from_iter(scans.iter().map(|entry| entry["label"].clone()));
    assert_eq!(
        labels,
        json!(["honest", null, "suspicious", "honest", "honest", "honest"])
    );
    let image = format!("{samples_dir}/{}.jpg", numbers[3]);
    let scan = portcullis_learning::scan_file::Scan::read(&fs::read(image).unwrap()).unwrap();
    assert_eq!(
        scans[2]["marks"],
        json!([[0, 0, scan.width.div_ceil(2), scan.height.div_ceil(2)]])
    );
}
