//! Exports audit packs from running clusters and verifies them offline. Tests with forged packs are in
//! `portcullis-audit`.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use portcullis_audit::{Attachment, AttachmentKind};
use portcullis_config::policy_to_toml;
use portcullis_domain::codec::from_bytes;
use portcullis_domain::event::Leaf;
use portcullis_domain::id::Digest;
use portcullis_domain::policy::{Policy, SelectionPolicy};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::audit_service_client::AuditServiceClient;
use serde_json::{Value, json};

use crate::support::{Cluster, CommandOutput, Demo, eventually, portcullis, unpack_previous_release};
use crate::tls_cluster::{COMMAND_TIMEOUT, TestSeaport, assert_denied};

const CONTAINER: &str = "MSKU1234565";
const OTHER_CONTAINER: &str = "CSQU3054383";

/// Runs a command whose arguments have no spaces.
async fn run(line: &str) -> CommandOutput {
    portcullis(&Vec::from_iter(line.split(' ')), 3 * COMMAND_TIMEOUT).await
}

async fn run_as(port: &TestSeaport, identity: &str, line: &str) -> CommandOutput {
    port.run_as(identity, &Vec::from_iter(line.split(' '))).await
}

fn files_under(directory: &Path) -> Vec<PathBuf> {
    let paths = directory.read_dir().unwrap().map(|file| file.unwrap().path());
    paths
        .flat_map(|path| if path.is_dir() { files_under(&path) } else { vec![path] })
        .collect()
}

fn pack_contains(pack: &str, text: &str) -> bool {
    let mut contents = files_under(Path::new(pack))
        .into_iter()
        .map(|file| std::fs::read(file).unwrap());
    contents.any(|bytes| bytes.windows(text.len()).any(|part| part == text.as_bytes()))
}

/// Returns the report's count of files of `kind` that were left out of the pack for `omission_reason`. With `None`,
/// returns the count of included files.
fn file_count(report: &Value, kind: &str, omission_reason: Option<&str>) -> u64 {
    let mut files = report["files"].as_array().unwrap().iter();
    let found = files.find(|file| file["kind"] == kind && file["omitted"] == json!(omission_reason));
    found.map_or(0, |file| file["count"].as_u64().unwrap())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: privacy"]
async fn evidence_pack_covers_one_case_lists_omissions_and_requires_a_role() {
    let mut port = TestSeaport::launch_with_short_timeouts().await;
    let (ana, ben, terminal_system) = ("person-ana", "person-ben", "system-tos-1");
    port.grant("system/tos-1", "system", &[]).await;
    port.grant("person/ben", "officer", &[]).await;
    let policy = Policy {
        selection: Some(SelectionPolicy::with_budget(0)),
        ..Policy::initial()
    };
    let [file, list, photo, key, checkpoint] =
        ["policy.toml", "list.csv", "floor.jpg", "key", "kept"].map(|name| port.path(name));
    std::fs::write(&file, policy_to_toml(&policy).unwrap()).unwrap();
    run_as(&port, ana, &format!("policy activate {file}")).await.ok_json();
    let rows = format!("container,goods,consignee\n{CONTAINER},flour,Okonkwo\n{OTHER_CONTAINER},tyres,Lindqvist\n");
    std::fs::write(&list, rows).unwrap();
    run_as(
        &port,
        terminal_system,
        &format!("announce --declaration {list} --terminal T1"),
    )
    .await
    .ok_json();
    std::fs::write(&key, run_as(&port, ana, "log key").await.stdout).unwrap();
    std::fs::write(&checkpoint, run_as(&port, ana, "log checkpoint").await.stdout).unwrap();
    eventually("the container is selected and can be referred", async || {
        let referred = run_as(
            &port,
            ben,
            &format!("inspection refer {CONTAINER} --reason anonymous-call"),
        )
        .await;
        (referred.code == Some(0)).then_some(()).ok_or(referred.stderr)
    })
    .await;
    std::fs::write(&photo, b"\xff\xd8\xff\xe0photo-of-the-floor").unwrap();
    let examine =
        format!("inspection examine {CONTAINER} --method full --found narcotics --goods <b>cocaine --photo {photo}");
    run_as(&port, ben, &format!("{examine} --notes driver-ran"))
        .await
        .ok_json();
    run_as(
        &port,
        ben,
        &format!("inspection adjudicate {CONTAINER} seize --reason found"),
    )
    .await
    .ok_json();

    let [full, shared, no_personal_data, erased] =
        ["full", "shared", "bare", "erased"].map(|name| port.path(&format!("packs/{name}")));
    let export = |to: &str| format!("audit export --case {CONTAINER} --checkpoint {checkpoint} --to {to}");
    let verify = async |pack: &str| {
        let report = run(&format!("audit verify {pack} --key {key} --checkpoint {checkpoint}"))
            .await
            .ok_json();
        assert_eq!((&report["verified"], &report["trusted"]), (&json!(true), &json!(true)));
        report
    };
    assert_denied(&run_as(&port, ben, &export(&full)).await, "NOT_PERMITTED");
    assert_eq!(files_under(Path::new(&port.path("packs"))), [""; 0].map(PathBuf::from));
    port.grant("person/ana", "auditor", &[]).await;
    port.grant("person/ana", "privacy-officer", &[]).await;

    run_as(&port, ana, &export(&full)).await.ok_json();
    let report = verify(&full).await;
    assert_eq!(
        (
            file_count(&report, "personal", None),
            file_count(&report, "documents", Some("shared"))
        ),
        (5, 1)
    );
    assert!(
        pack_contains(&full, "photo-of-the-floor")
            && !pack_contains(&full, OTHER_CONTAINER)
            && !pack_contains(&full, "Lindqvist")
    );
    let summary = std::fs::read_to_string(format!("{full}/summary.html")).unwrap();
    for part in [
        "Okonkwo",
        "driver-ran",
        "&lt;b&gt;cocaine",
        "data:image/jpeg",
        "anonymous-call",
    ] {
        assert!(summary.contains(part), "{part}");
    }
    // `access looks` prints the access log.
    assert!(run_as(&port, ana, "access looks").await.stdout.contains("audit-export"));
    run_as(&port, ana, &format!("{} --shared-documents", export(&shared)))
        .await
        .ok_json();
    assert_eq!(file_count(&verify(&shared).await, "documents", None), 1);
    run_as(&port, ana, &format!("{} --no-personal-data", export(&no_personal_data)))
        .await
        .ok_json();
    assert_eq!(
        file_count(&verify(&no_personal_data).await, "personal", Some("left_out")),
        5
    );
    assert!(
        !["Okonkwo", "driver-ran", "photo-of", "anonymous-call"]
            .iter()
            .any(|text| pack_contains(&no_personal_data, text))
    );

    let period_pack = port.path("packs/period");
    run_as(&port, ana, &format!("audit export --to {period_pack}"))
        .await
        .ok_json();
    assert_eq!(file_count(&verify(&period_pack).await, "documents", None), 1);
    assert!(pack_contains(&period_pack, "Lindqvist"));

    // Even after departure, a seizure protects the case's records from erasure. These records include the CSV container
    // list, although it also names the other container's consignee.
    for container in [CONTAINER, OTHER_CONTAINER] {
        eventually("the container leaves", async || {
            let departure = run_as(&port, terminal_system, &format!("inspection depart {container}")).await;
            (departure.code == Some(0)).then_some(()).ok_or(departure.stderr)
        })
        .await;
    }
    let parties = run_as(&port, ana, &format!("privacy parties {CONTAINER}"))
        .await
        .ok_json();
    let seized = json!([parties["inspection"]]);
    for (name, erased_parties) in [("Okonkwo", 0), ("Lindqvist", 1)] {
        let erasure = run_as(&port, ana, &format!("privacy erase {name} --reason request")).await;
        assert_eq!(erasure.code, Some(6), "{erasure:?}");
        let erasure = erasure.json();
        assert_eq!(erasure["erased"]["parties"], erased_parties, "{erasure}");
        assert_eq!(erasure["spared"]["documents"], 1, "{erasure}");
        assert_eq!(
            (&erasure["spared_seized"], &erasure["spared_open"]),
            (&seized, &json!([]))
        );
    }
    let forced = run_as(&port, ana, "privacy erase Okonkwo --force --reason request").await;
    assert_eq!(forced.ok_json()["forced"], seized);
    port.nodes[0].kill().await.unwrap();
    run_as(&port, ana, &format!("{} --timeout 30s", export(&erased)))
        .await
        .ok_json();
    assert_eq!(file_count(&verify(&erased).await, "personal", Some("erased")), 5);
    assert!(!pack_contains(&erased, "Okonkwo"));
}

/// Writes a container list with two names in each row.
fn write_list(path: &str, containers: usize) {
    let rows = (0..containers).map(|row| format!("TSTU{row:07},flour,Mill {row},Bakery {row}\n"));
    let list = format!("container,goods,shipper,consignee\n{}", rows.collect::<String>());
    std::fs::write(path, list).unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: privacy"]
async fn a_period_has_its_names_in_one_file_and_each_inspection_in_the_access_log() {
    // More names than one request takes.
    const CONTAINERS: usize = 600;
    let port = TestSeaport::launch().await;
    port.grant("system/tos-1", "system", &[]).await;
    port.grant("person/ben", "auditor", &[]).await;
    let [list, pack] = ["list.csv", "pack"].map(|name| port.path(name));
    write_list(&list, CONTAINERS);
    let announce = format!("announce --declaration {list} --timeout 60s");
    run_as(&port, "system-tos-1", &announce).await.ok_json();

    let export = format!("audit export --to {pack} --timeout 60s");
    run_as(&port, "person-ben", &export).await.ok_json();
    let report = run(&format!("audit verify {pack}")).await.ok_json();
    assert_eq!(file_count(&report, "personal", None), 2 * CONTAINERS as u64);
    assert_eq!(files_under(&Path::new(&pack).join("personal")).len(), 1);
    let access_log = port.access_log("person-ben", &["--name", "person/ben"]).await;
    let reads = access_log["looks"].as_array().unwrap().iter();
    let reads = reads.filter(|read| read["what"] == "audit-record");
    let inspections: BTreeSet<_> = reads.map(|read| read["inspection"].as_u64().unwrap()).collect();
    assert!(
        inspections.len() == CONTAINERS && !inspections.contains(&0),
        "{inspections:?}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: upgrade"]
async fn names_are_exported_from_the_previous_release() {
    let Some(old_release) = unpack_previous_release("the export from an older cluster").await else {
        return;
    };
    let cluster = Cluster::start_with_binary(&old_release.program, 1, Vec::new()).await;
    let folder = tempfile::tempdir().unwrap();
    let [list, pack] = ["list.csv", "pack"].map(|name| folder.path().join(name).display().to_string());
    write_list(&list, 5);
    let connection = format!("--endpoint {} --timeout 30s", cluster.endpoint(1));
    run(&format!("announce --declaration {list} {connection}"))
        .await
        .ok_json();
    run(&format!("audit export --to {pack} {connection}")).await.ok_json();
    let report = run(&format!("audit verify {pack}")).await.ok_json();
    assert_eq!(file_count(&report, "personal", None), 10);
}

/// Returns a request for each personal record in the log: first those that a pack holds, then the others.
async fn commitments_in_log(cluster: &Cluster) -> [Vec<pb::OpenCommitmentRequest>; 2] {
    let page = cluster
        .log_client(1)
        .get_entries(pb::GetEntriesRequest::default())
        .await;
    let mut requests = [Vec::new(), Vec::new()];
    for (entry, bytes) in (0..).zip(page.unwrap().into_inner().leaves) {
        let event = from_bytes::<Leaf>(&bytes).unwrap().event;
        for (_, digest) in event.personal_records() {
            let kind = AttachmentKind::Personal;
            let is_secret = !Attachment::referenced_by(&event).contains(&Attachment { kind, digest });
            let commitment = digest.0.to_vec().into();
            requests[usize::from(is_secret)].push(pb::OpenCommitmentRequest { entry, commitment });
        }
    }
    requests
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: privacy"]
async fn a_page_of_records_is_bounded_and_discloses_no_key() {
    let cluster = Cluster::start(1, Vec::new()).await;
    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| folder.path().join(name).display().to_string();
    let run = async |line: String| run(&format!("{line} --endpoint {} --timeout 30s", cluster.endpoint(1))).await;
    let policy = Policy {
        selection: Some(SelectionPolicy::with_budget(0)),
        ..Policy::initial()
    };
    std::fs::write(path("policy.toml"), policy_to_toml(&policy).unwrap()).unwrap();
    run(format!("policy activate {}", path("policy.toml"))).await.ok_json();
    write_list(&path("list.csv"), 1);
    run(format!("announce --declaration {}", path("list.csv")))
        .await
        .ok_json();
    eventually("the container is selected and can be referred", async || {
        let referred = run("inspection refer TSTU0000000 --reason tip".to_owned()).await;
        (referred.code == Some(0)).then_some(()).ok_or(referred.stderr)
    })
    .await;
    let mut examine = "inspection examine TSTU0000000 --method full --found narcotics --goods cocaine".to_owned();
    for name in ["a.jpg", "b.jpg"] {
        let photo = [&b"\xff\xd8\xff\xe0"[..], name.as_bytes(), &vec![0; 3 << 20]].concat();
        std::fs::write(path(name), photo).unwrap();
        examine = format!("{examine} --photo {}", path(name));
    }
    run(examine).await.ok_json();

    let client = AuditServiceClient::new(cluster.nodes[&1].channel.clone());
    let open = async |commitments: &[pb::OpenCommitmentRequest]| {
        let commitments = commitments.to_vec();
        let response = client
            .clone()
            .open_commitments(pb::OpenCommitmentsRequest { commitments })
            .await;
        response.map(|response| response.into_inner().records)
    };
    let [records, keys] = commitments_in_log(&cluster).await;
    let (mut remaining, mut page_sizes) = (&records[..], Vec::new());
    while !remaining.is_empty() {
        let page = open(remaining).await.unwrap();
        assert!(!page.is_empty());
        for (record, request) in page.iter().zip(remaining) {
            let digest = Digest::of(&[&record.salt[..], &record.content[..]].concat());
            assert_eq!(digest.0[..], request.commitment[..]);
            assert_eq!(
                client.clone().open_commitment(request.clone()).await.unwrap().get_ref(),
                record
            );
        }
        page_sizes.push(page.len());
        remaining = &remaining[page.len()..];
    }
    assert_eq!(
        page_sizes,
        [2, 1, 1],
        "the names share a page, and each photo has its own"
    );

    let name = records[0].clone();
    let elsewhere = pb::OpenCommitmentRequest {
        entry: 0,
        ..name.clone()
    };
    for (commitments, message) in [
        (vec![name.clone(), keys[0].clone()], "it is not a name"),
        (vec![name.clone(), elsewhere], "the entry does not hold it"),
        (vec![name; 1025], "at most 1024"),
    ] {
        let refusal = open(&commitments).await.unwrap_err();
        assert!(refusal.message().contains(message), "{refusal:?}");
    }
    run(format!("audit export --to {}", path("pack"))).await.ok_json();
    let files = files_under(&folder.path().join("pack/personal"));
    assert_eq!(
        files
            .iter()
            .filter(|file| file.extension() == Some("jpg".as_ref()))
            .count(),
        2
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: privacy"]
async fn demo_log_verifies_and_a_tampered_reading_fails_at_its_entry() {
    let directory = tempfile::tempdir().unwrap();
    let path = |name: &str| directory.path().join(name).display().to_string();
    let demo = Demo::start(&directory.path().join("demo"), &["--lanes", "2", "--containers", "6"]).await;
    let connection = format!("--endpoint {} --timeout 30s", demo.endpoints.join(","));
    let concluded = run(&format!("events tail --from 0 --kind concluded --max 3 {connection}")).await;
    assert_eq!(concluded.code, Some(0), "{concluded:?}");
    let first: Value = serde_json::from_str(concluded.stdout.lines().next().unwrap()).unwrap();
    let (key, period_pack, case) = (path("key"), path("period"), path("case"));
    std::fs::write(&key, run(&format!("log key {connection}")).await.stdout).unwrap();
    run(&format!("audit export --to {period_pack} {connection}"))
        .await
        .ok_json();
    let number = &first["inspections"][0];
    run(&format!("audit export --case {number} --to {case} {connection}"))
        .await
        .ok_json();
    let future_export = run(&format!(
        "audit export --since 2999-01-01 --to {} {connection}",
        path("none")
    ))
    .await;
    assert!(
        future_export.code == Some(5) && !Path::new(&path("none")).exists(),
        "{future_export:?}"
    );
    let without_witness = run(&format!("audit export --cosigned --to {} {connection}", path("none"))).await;
    assert!(
        without_witness.code != Some(0) && !Path::new(&path("none")).exists(),
        "{without_witness:?}"
    );
    demo.interrupt().await;

    let report = run(&format!("audit verify {period_pack} --key {key}")).await.ok_json();
    assert!(report["checked"]["conclusions"].as_u64() >= Some(3), "{report}");
    assert!(
        report["signed_readings"].as_u64() > Some(0) && file_count(&report, "models", None) > 0,
        "{report}"
    );
    let untrusted = run(&format!("audit verify {case}")).await;
    assert_eq!(untrusted.ok_json()["trusted"], false);
    assert!(untrusted.stderr.contains("proves nothing"), "{untrusted:?}");
    assert!(
        pack_contains(&case, "data:image/png"),
        "the summary shows the X-ray image"
    );

    let readings = files_under(&Path::new(&case).join("readings"));
    std::fs::copy(&readings[0], &readings[1]).unwrap();
    let swapped = run(&format!("audit verify {case} --key {key}")).await;
    assert_eq!(swapped.code, Some(12), "{swapped:?}");
    assert!(swapped.json()["first_wrong_entry"].as_u64() < first["entry"].as_u64());
    assert!(swapped.stderr.contains("evidence_recorded"), "{swapped:?}");
}
