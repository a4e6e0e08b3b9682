//! Examinations through the command line, with certificates and roles: from referral to a correction after departure.

use portcullis_config::policy_to_toml;
use portcullis_domain::policy::{Policy, SelectionPolicy};
use serde_json::{Value, json};

use crate::support::{CommandOutput, eventually, portcullis};
use crate::tls_cluster::{TestSeaport, assert_denied};

const CONTAINER: &str = "MSKU1234565";

/// Runs a command whose arguments have no spaces.
async fn run_as(port: &TestSeaport, user: &str, line: &str) -> CommandOutput {
    port.run_as(user, &Vec::from_iter(line.split(' '))).await
}

fn assert_fails_with(output: &CommandOutput, message: &str) {
    assert!(output.code != Some(0) && output.stderr.contains(message), "{output:?}");
}

async fn outcomes(port: &TestSeaport) -> Value {
    run_as(port, "person-ben", "policy outcomes").await.ok_json()["outcomes"].clone()
}

/// Asserts that only customs staff can read a case's notes, and that reassigning the case takes a senior officer.
async fn assert_notes_and_reassignment(port: &TestSeaport) {
    let (ana, ben, terminal_system) = ("person-ana", "person-ben", "system-tos-1");
    let note = format!("inspection note {CONTAINER} broker-calls-back --request-id note-1");
    let entry = run_as(port, ben, &note).await.ok_json()["entry"].clone();
    assert_eq!(
        run_as(port, ben, &note).await.ok_json()["entry"],
        entry,
        "a retry adds nothing"
    );
    let notes = format!("inspection notes {CONTAINER}");
    assert_eq!(
        run_as(port, ana, &notes).await.ok_json()["notes"][0]["text"],
        "broker-calls-back"
    );
    assert_fails_with(&run_as(port, terminal_system, &notes).await, "NOT_PERMITTED");
    let other_terminal_note = format!("inspection note {CONTAINER} other-terminal");
    assert_fails_with(&run_as(port, "person-eve", &other_terminal_note).await, "NOT_PERMITTED");

    let reassign = |to: &str| format!("inspection reassign {CONTAINER} --to person/{to}");
    assert_fails_with(&run_as(port, ben, &reassign("ana")).await, "NOT_PERMITTED");
    port.grant("person/ana", "senior-officer", &[]).await;
    assert_fails_with(&run_as(port, ana, &reassign("eve")).await, "not an officer at T1");
    run_as(port, ana, &reassign("ben")).await.ok_json();
    let seize = format!("inspection adjudicate {CONTAINER} seize --reason test");
    assert_fails_with(&run_as(port, ana, &seize).await, "RESERVED");
    run_as(port, ana, &format!("inspection reassign {CONTAINER}"))
        .await
        .ok_json();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: screening"]
async fn correcting_an_examination_after_departure_updates_outcomes() {
    let port = TestSeaport::launch().await;
    let (ana, ben, eve, terminal_system) = ("person-ana", "person-ben", "person-eve", "system-tos-1");
    port.issue_certificate(&port.path("pki"), "person", "eve").await;
    port.grant("system/tos-1", "system", &[]).await;
    port.grant("person/ana", "officer", &[]).await;
    port.grant("person/ben", "officer", &["--terminal", "T1"]).await;
    port.grant("person/eve", "officer", &["--terminal", "T2"]).await;
    // Nothing is scanned, so no lane is needed.
    let policy = Policy {
        selection: Some(SelectionPolicy::with_budget(0)),
        ..Policy::initial()
    };
    let file = port.path("selective.toml");
    std::fs::write(&file, policy_to_toml(&policy).unwrap()).unwrap();
    port.run_as(ana, &["policy", "activate", &file]).await.ok_json();
    let announce = format!("announce --equipment {CONTAINER} --goods flour --terminal T1");
    run_as(&port, terminal_system, &announce).await.ok_json();

    let examine = format!("inspection examine {CONTAINER} --method full");
    assert_fails_with(
        &run_as(&port, ben, &format!("{examine} --nothing-found")).await,
        "inspection refer",
    );
    eventually("the container is profiled and can be referred", async || {
        let referred = run_as(&port, ben, &format!("inspection refer {CONTAINER} --reason tip-off")).await;
        (referred.code == Some(0)).then_some(()).ok_or(referred.stderr)
    })
    .await;
    assert_notes_and_reassignment(&port).await;
    let adjudicate = |ruling: &str| format!("inspection adjudicate {CONTAINER} {ruling} --reason examined");
    assert_fails_with(&run_as(&port, ben, &adjudicate("release")).await, "CONTROL_OUTSTANDING");

    // Larger than an ordinary gRPC message.
    let mut jpeg = b"\xff\xd8\xff\xe0".to_vec();
    jpeg.resize(5 << 20, 7);
    let (photo, fake) = (port.path("floor.jpg"), port.path("fake.jpg"));
    std::fs::write(&photo, &jpeg).unwrap();
    std::fs::write(&fake, "text").unwrap();
    let record_find = format!(
        "{examine} --found narcotics --goods cocaine --quantity 12.5 --unit kg --hiding-place floor --found undeclared --goods cigars \
         --new-seal CU1 --notes driver-Okonkwo --photo {photo}"
    );
    assert_fails_with(
        &run_as(&port, ben, &format!("{record_find} --photo {fake}")).await,
        "fake.jpg",
    );
    assert_eq!(outcomes(&port).await, json!([]), "a bad photo leaves no record");
    let record_find = format!("{record_find} --request-id exam-1");
    let entry = run_as(&port, ben, &record_find).await.ok_json()["entry"].clone();
    assert_eq!(
        run_as(&port, ben, &record_find).await.ok_json()["entry"],
        entry,
        "a retry adds nothing"
    );
    let logged = run_as(&port, ben, &format!("log entry {entry}"))
        .await
        .ok_json()
        .to_string();
    assert!(
        !logged.contains("Okonkwo") && !logged.contains(&hex::encode("Okonkwo")),
        "{logged}"
    );

    run_as(&port, ben, &adjudicate("seize")).await.ok_json();
    let seized = outcomes(&port).await;
    assert_eq!(seized[0]["found"], json!(["narcotics", "undeclared"]));
    assert_eq!(seized[0]["outcome"], "seized");
    let reverse = format!("inspection reverse-seizure {CONTAINER} --reason licence");
    assert_eq!(run_as(&port, ben, &reverse).await.ok_json()["awaits_officer"], true);
    assert_fails_with(&run_as(&port, ben, &reverse).await, "another officer");
    assert_eq!(run_as(&port, ana, &reverse).await.ok_json()["awaits_officer"], false);
    // Once an examination has found contraband, a release needs two officers.
    let depart = format!("inspection depart {CONTAINER}");
    run_as(&port, ben, &adjudicate("release")).await.ok_json();
    assert_fails_with(&run_as(&port, terminal_system, &depart).await, "NOT_RELEASED");
    run_as(&port, ana, &adjudicate("release")).await.ok_json();
    run_as(&port, terminal_system, &depart).await.ok_json();

    let record_correction = format!("{examine} --nothing-found --correct laboratory");
    assert_denied(&run_as(&port, eve, &record_correction).await, "NOT_PERMITTED");
    run_as(&port, ben, &record_correction).await.ok_json();
    let corrected = outcomes(&port).await;
    assert_eq!(corrected.as_array().unwrap().len(), 1);
    for (field, expected) in [
        ("found", json!([])),
        ("outcome", json!("released")),
        ("examination_ppm", json!(1_000_000)),
        ("random", json!(false)),
        ("examined_at_ms", seized[0]["examined_at_ms"].clone()),
    ] {
        assert_eq!(corrected[0][field], expected, "{field}");
    }

    let show = format!("inspection examination {CONTAINER} --photos-to {}", port.path("photos"));
    assert_denied(&run_as(&port, terminal_system, &show).await, "NOT_PERMITTED");
    let shown = run_as(&port, ben, &show).await.ok_json();
    let (first, second) = (&shown["records"][0], &shown["records"][1]);
    assert_eq!(first["result"]["notes"], "driver-Okonkwo");
    assert_eq!(
        (&second["correction"], &second["result"]["new_seal"]),
        (&json!("laboratory"), &json!("CU1"))
    );
    let [file] = shown["photo_files"].as_array().unwrap().as_slice() else {
        panic!("one photo is expected: {shown}");
    };
    assert!(std::fs::read(file.as_str().unwrap()).unwrap() == jpeg);
    let identity = port.path("person-ben.pem");
    let table = format!(
        "inspection examination {CONTAINER} -o table --identity {identity} --endpoint {}",
        port.addresses[2]
    );
    let table = portcullis(&Vec::from_iter(table.split(' ')), crate::tls_cluster::COMMAND_TIMEOUT)
        .await
        .stdout;
    for part in [
        "Record 1 (corrected)",
        "narcotics: cocaine, 12.5 kg; hiding place: floor",
        "Record 2 (current)",
    ] {
        assert!(table.contains(part), "{table}");
    }
    let access_log = port.access_log(ana, &[]).await.to_string();
    assert!(
        access_log.contains("\"examination\"") && access_log.contains("\"photo\""),
        "{access_log}"
    );

    let train = format!("risk train --from-cluster --to {}", port.path("risk.model"));
    assert_fails_with(
        &run_as(&port, ben, &train).await,
        "Examined goods items in this period: 1, with a find: 0",
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: screening"]
async fn nqr_alarm_is_recorded_and_requires_a_new_examination_and_two_officers() {
    let port = TestSeaport::launch().await;
    let (ana, ben, terminal_system) = ("person-ana", "person-ben", "system-tos-1");
    port.grant("system/tos-1", "system", &[]).await;
    port.grant("person/ana", "officer", &[]).await;
    port.grant("person/ben", "officer", &["--terminal", "T1"]).await;
    let policy = Policy {
        selection: Some(SelectionPolicy::with_budget(0)),
        ..Policy::initial()
    };
    let file = port.path("selective.toml");
    std::fs::write(&file, policy_to_toml(&policy).unwrap()).unwrap();
    port.run_as(ana, &["policy", "activate", &file]).await.ok_json();
    let announce = format!("announce --equipment {CONTAINER} --goods flour --terminal T1");
    run_as(&port, terminal_system, &announce).await.ok_json();
    eventually("the container is profiled and can be referred", async || {
        let ordered = run_as(&port, ben, &format!("inspection order-nqr {CONTAINER} --reason row-3")).await;
        (ordered.code == Some(0)).then_some(()).ok_or(ordered.stderr)
    })
    .await;

    // Generate sample measurements of nuclear quadrupole resonance (NQR), which identifies substances by their spectral
    // lines.
    let samples = port.path("samples");
    let write_samples = ["evaluate", "nqr", "--samples-to", &samples];
    portcullis(&write_samples, crate::tls_cluster::COMMAND_TIMEOUT)
        .await
        .ok_json();
    let record = |name: &str| format!("inspection record-nqr {CONTAINER} {samples}/{name}.jsonl --package {name}");
    let spectral_lines_file = port.path("lines.csv");
    let rows = "substance,family,khz,khz_tolerance,hz_per_k,hz_per_k_tolerance,width_hz,decay_ms,moles_per_kg,source
HMX,explosives,3737,1,-20,50,1380,125,6.75,NRL table";
    let record_with_spectral_lines = format!("{} --lines {spectral_lines_file}", record("empty"));
    std::fs::write(&spectral_lines_file, rows.replace("1380", "wide")).unwrap();
    let invalid = run_as(&port, ben, &record_with_spectral_lines).await;
    for part in ["lines.csv", "line 2", "width_hz", "leave out --lines"] {
        assert_fails_with(&invalid, part);
    }
    std::fs::write(format!("{samples}/broken.jsonl"), "{").unwrap();
    assert_fails_with(&run_as(&port, ben, &record("broken")).await, "--samples-to");
    let release_conditions = async || {
        let shown = run_as(&port, ana, &format!("inspection show {CONTAINER}"))
            .await
            .ok_json();
        let entries = shown["inspection"]["release_gate"]
            .as_array()
            .unwrap_or_else(|| panic!("{shown}"));
        Vec::from_iter(entries.iter().map(|entry| entry["kind"].as_str().unwrap())).join(" ")
    };
    assert_eq!(release_conditions().await, "nqr_check examination");
    std::fs::write(&spectral_lines_file, rows).unwrap();
    assert_eq!(
        run_as(&port, ben, &record_with_spectral_lines).await.ok_json()["result"],
        "no_alarm"
    );
    assert_eq!(release_conditions().await, "examination");
    let in_tin = run_as(&port, ben, &record("cocaine-in-tin")).await.ok_json();
    assert_eq!(in_tin["result"], "inconclusive");
    let release = format!("inspection adjudicate {CONTAINER} release --reason examined");
    assert_fails_with(&run_as(&port, ben, &release).await, "CONTROL_OUTSTANDING");
    let examine = format!("inspection examine {CONTAINER} --method partial");
    run_as(&port, ben, &format!("{examine} --nothing-found"))
        .await
        .ok_json();

    assert_fails_with(
        &run_as(&port, terminal_system, &record("cocaine")).await,
        "NOT_PERMITTED",
    );
    // The second request retries the first. The third is a separate alarm, which arrives while the examination ordered
    // by the first is still pending.
    for id in ["nqr-1", "nqr-1", "nqr-2"] {
        let alarm = run_as(&port, ben, &format!("{} --request-id {id}", record("cocaine"))).await;
        assert_eq!(alarm.ok_json()["result"], "alarm");
    }
    let notes = run_as(&port, ana, &format!("inspection notes {CONTAINER}"))
        .await
        .ok_json();
    let notes = notes["notes"].as_array().unwrap();
    assert_eq!(notes.len(), 5, "{notes:?}");
    for (note, part) in notes.iter().zip([
        "ordered: row-3",
        "HMX: not found; detection limit",
        "NQR_METAL_LOAD",
        "ALARM, cocaine base (narcotics).",
    ]) {
        assert!(note["text"].as_str().unwrap().contains(part), "{note}");
    }

    // The examination recorded before the alarm no longer satisfies the release conditions.
    assert_fails_with(&run_as(&port, ben, &release).await, "CONTROL_OUTSTANDING");
    run_as(&port, ben, &format!("{examine} --nothing-found"))
        .await
        .ok_json();
    run_as(&port, ben, &release).await.ok_json();
    assert_eq!(release_conditions().await, "nqr_alarm");
    let record_find = format!("{examine} --found narcotics --goods cocaine --correct laboratory");
    run_as(&port, ben, &record_find).await.ok_json();
    let seize = format!("inspection adjudicate {CONTAINER} seize --reason examined");
    run_as(&port, ben, &seize).await.ok_json();
    assert_eq!(
        run_as(&port, ben, &record("cocaine")).await.ok_json()["result"],
        "alarm"
    );
}
