//! Examinations through the command line, with certificates and roles: from referral to a correction after departure.

use portcullis_config::policy_to_toml;
use portcullis_domain::policy::{Policy, SelectionPolicy};
use serde_json::{Value, json};

use crate::certified::{Port, refused};
use crate::support::{Finished, eventually, portcullis};

const CONTAINER: &str = "MSKU1234565";

/// Runs a command whose arguments have no spaces.
async fn by(port: &Port, who: &str, line: &str) -> Finished {
    port.by(who, &Vec::from_iter(line.split(' '))).await
}

fn failed(finished: &Finished, with: &str) {
    assert!(
        finished.code != Some(0) && finished.stderr.contains(with),
        "{finished:?}"
    );
}

async fn outcomes(port: &Port) -> Value {
    by(port, "person-ben", "policy outcomes").await.good()["outcomes"].clone()
}

/// A senior officer reassigns the case, which has a note that only customs can read.
async fn hand_over(port: &Port) {
    let (ana, ben, tos) = ("person-ana", "person-ben", "system-tos-1");
    let note = format!("inspection note {CONTAINER} broker-calls-back --request-id note-1");
    let entry = by(port, ben, &note).await.good()["entry"].clone();
    assert_eq!(
        by(port, ben, &note).await.good()["entry"],
        entry,
        "a retry adds nothing"
    );
    let notes = format!("inspection notes {CONTAINER}");
    assert_eq!(
        by(port, ana, &notes).await.good()["notes"][0]["text"],
        "broker-calls-back"
    );
    failed(&by(port, tos, &notes).await, "NOT_PERMITTED");
    let foreign = format!("inspection note {CONTAINER} other-terminal");
    failed(&by(port, "person-eve", &foreign).await, "NOT_PERMITTED");

    let reassign = |to: &str| format!("inspection reassign {CONTAINER} --to person/{to}");
    failed(&by(port, ben, &reassign("ana")).await, "NOT_PERMITTED");
    port.grant("person/ana", "senior-officer", &[]).await;
    failed(&by(port, ana, &reassign("eve")).await, "no officer at T1");
    by(port, ana, &reassign("ben")).await.good();
    let seize = format!("inspection adjudicate {CONTAINER} seize --reason test");
    failed(&by(port, ana, &seize).await, "RESERVED");
    by(port, ana, &format!("inspection reassign {CONTAINER}")).await.good();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: screening"]
async fn an_examination_is_recorded_and_corrected_after_departure_and_outcomes_follow() {
    let port = Port::found().await;
    let (ana, ben, eve, tos) = ("person-ana", "person-ben", "person-eve", "system-tos-1");
    port.issue(&port.path("pki"), "person", "eve").await;
    port.grant("system/tos-1", "system", &[]).await;
    port.grant("person/ana", "officer", &[]).await;
    port.grant("person/ben", "officer", &["--terminal", "T1"]).await;
    port.grant("person/eve", "officer", &["--terminal", "T2"]).await;
    // Nothing is scanned, so no lane is needed.
    let policy = Policy {
        selection: Some(SelectionPolicy::with_budget(0)),
        ..Policy::first()
    };
    let file = port.path("selective.toml");
    std::fs::write(&file, policy_to_toml(&policy).unwrap()).unwrap();
    port.by(ana, &["policy", "activate", &file]).await.good();
    let announce = format!("announce --equipment {CONTAINER} --goods flour --terminal T1");
    by(&port, tos, &announce).await.good();

    let examine = format!("inspection examine {CONTAINER} --method full");
    failed(
        &by(&port, ben, &format!("{examine} --nothing-found")).await,
        "inspection refer",
    );
    eventually("the container is profiled and can be referred", async || {
        let referred = by(&port, ben, &format!("inspection refer {CONTAINER} --reason tip-off")).await;
        (referred.code == Some(0)).then_some(()).ok_or(referred.stderr)
    })
    .await;
    hand_over(&port).await;
    let adjudicate = |ruling: &str| format!("inspection adjudicate {CONTAINER} {ruling} --reason examined");
    failed(&by(&port, ben, &adjudicate("release")).await, "CONTROL_OUTSTANDING");

    // Larger than an ordinary gRPC message.
    let mut jpeg = b"\xff\xd8\xff\xe0".to_vec();
    jpeg.resize(5 << 20, 7);
    let (photo, fake) = (port.path("floor.jpg"), port.path("fake.jpg"));
    std::fs::write(&photo, &jpeg).unwrap();
    std::fs::write(&fake, "text").unwrap();
    let found = format!(
        "{examine} --found narcotics --goods cocaine --quantity 12.5 --unit kg --hiding-place floor --found undeclared --goods cigars \
         --new-seal CU1 --notes driver-Okonkwo --photo {photo}"
    );
    failed(&by(&port, ben, &format!("{found} --photo {fake}")).await, "fake.jpg");
    assert_eq!(outcomes(&port).await, json!([]), "a bad photo leaves no record");
    let found = format!("{found} --request-id exam-1");
    let entry = by(&port, ben, &found).await.good()["entry"].clone();
    assert_eq!(
        by(&port, ben, &found).await.good()["entry"],
        entry,
        "a retry adds nothing"
    );
    let logged = by(&port, ben, &format!("log entry {entry}")).await.good().to_string();
    assert!(
        !logged.contains("Okonkwo") && !logged.contains(&hex::encode("Okonkwo")),
        "{logged}"
    );

    by(&port, ben, &adjudicate("seize")).await.good();
    let seized = outcomes(&port).await;
    assert_eq!(seized[0]["found"], json!(["narcotics", "undeclared"]));
    assert_eq!(seized[0]["outcome"], "seized");
    let reverse = format!("inspection reverse-seizure {CONTAINER} --reason licence");
    assert_eq!(by(&port, ben, &reverse).await.good()["awaits_officer"], true);
    failed(&by(&port, ben, &reverse).await, "another officer");
    assert_eq!(by(&port, ana, &reverse).await.good()["awaits_officer"], false);
    // After a find, one officer's release is not enough.
    let depart = format!("inspection depart {CONTAINER}");
    by(&port, ben, &adjudicate("release")).await.good();
    failed(&by(&port, tos, &depart).await, "NOT_RELEASED");
    by(&port, ana, &adjudicate("release")).await.good();
    by(&port, tos, &depart).await.good();

    let correct = format!("{examine} --nothing-found --correct laboratory");
    refused(&by(&port, eve, &correct).await, "NOT_PERMITTED");
    by(&port, ben, &correct).await.good();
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
    refused(&by(&port, tos, &show).await, "NOT_PERMITTED");
    let shown = by(&port, ben, &show).await.good();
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
    let table = portcullis(&Vec::from_iter(table.split(' ')), crate::certified::RUN)
        .await
        .stdout;
    for part in [
        "Record 1 (corrected)",
        "narcotics: cocaine, 12.5 kg; hiding place: floor",
        "Record 2 (current)",
    ] {
        assert!(table.contains(part), "{table}");
    }
    let looks = by(&port, ana, "access looks").await.good().to_string();
    assert!(
        looks.contains("\"examination\"") && looks.contains("\"photo\""),
        "{looks}"
    );

    let train = format!("risk train --from-cluster --to {}", port.path("risk.model"));
    failed(
        &by(&port, ben, &train).await,
        "Examined goods items in this period: 1, with a find: 0",
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: screening"]
async fn an_nqr_check_stands_in_the_case_and_its_alarm_requires_a_new_examination_and_two_officers() {
    let port = Port::found().await;
    let (ana, ben, tos) = ("person-ana", "person-ben", "system-tos-1");
    port.grant("system/tos-1", "system", &[]).await;
    port.grant("person/ana", "officer", &[]).await;
    port.grant("person/ben", "officer", &["--terminal", "T1"]).await;
    let policy = Policy {
        selection: Some(SelectionPolicy::with_budget(0)),
        ..Policy::first()
    };
    let file = port.path("selective.toml");
    std::fs::write(&file, policy_to_toml(&policy).unwrap()).unwrap();
    port.by(ana, &["policy", "activate", &file]).await.good();
    let announce = format!("announce --equipment {CONTAINER} --goods flour --terminal T1");
    by(&port, tos, &announce).await.good();
    eventually("the container is profiled and can be referred", async || {
        let ordered = by(&port, ben, &format!("inspection order-nqr {CONTAINER} --reason row-3")).await;
        (ordered.code == Some(0)).then_some(()).ok_or(ordered.stderr)
    })
    .await;

    let samples = port.path("samples");
    let write = ["evaluate", "nqr", "--samples-to", &samples];
    portcullis(&write, crate::certified::RUN).await.good();
    let record = |name: &str| format!("inspection record-nqr {CONTAINER} {samples}/{name}.jsonl --package {name}");
    let lines = port.path("lines.csv");
    let rows = "substance,family,khz,khz_tolerance,hz_per_k,hz_per_k_tolerance,width_hz,decay_ms,moles_per_kg,source
HMX,explosives,3737,1,-20,50,1380,125,6.75,NRL table";
    let with_lines = format!("{} --lines {lines}", record("empty"));
    std::fs::write(&lines, rows.replace("1380", "wide")).unwrap();
    let invalid = by(&port, ben, &with_lines).await;
    for part in ["lines.csv", "line 2", "width_hz", "leave out --lines"] {
        failed(&invalid, part);
    }
    std::fs::write(format!("{samples}/broken.jsonl"), "{").unwrap();
    failed(&by(&port, ben, &record("broken")).await, "--samples-to");
    let gate = async || {
        let shown = by(&port, ana, &format!("inspection show {CONTAINER}")).await.good();
        let entries = shown["inspection"]["release_gate"]
            .as_array()
            .unwrap_or_else(|| panic!("{shown}"));
        Vec::from_iter(entries.iter().map(|entry| entry["kind"].as_str().unwrap())).join(" ")
    };
    assert_eq!(gate().await, "nqr_check examination");
    std::fs::write(&lines, rows).unwrap();
    assert_eq!(by(&port, ben, &with_lines).await.good()["result"], "no_alarm");
    assert_eq!(gate().await, "examination");
    let in_tin = by(&port, ben, &record("cocaine-in-tin")).await.good();
    assert_eq!(in_tin["result"], "inconclusive");
    let release = format!("inspection adjudicate {CONTAINER} release --reason examined");
    failed(&by(&port, ben, &release).await, "CONTROL_OUTSTANDING");
    let examine = format!("inspection examine {CONTAINER} --method partial");
    by(&port, ben, &format!("{examine} --nothing-found")).await.good();

    failed(&by(&port, tos, &record("cocaine")).await, "NOT_PERMITTED");
    // The second request is a retry. By the third, a new examination is already pending.
    for id in ["nqr-1", "nqr-1", "nqr-2"] {
        let alarm = by(&port, ben, &format!("{} --request-id {id}", record("cocaine"))).await;
        assert_eq!(alarm.good()["result"], "alarm");
    }
    let notes = by(&port, ana, &format!("inspection notes {CONTAINER}")).await.good();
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
    failed(&by(&port, ben, &release).await, "CONTROL_OUTSTANDING");
    by(&port, ben, &format!("{examine} --nothing-found")).await.good();
    by(&port, ben, &release).await.good();
    assert_eq!(gate().await, "nqr_alarm");
    let found = format!("{examine} --found narcotics --goods cocaine --correct laboratory");
    by(&port, ben, &found).await.good();
    let seize = format!("inspection adjudicate {CONTAINER} seize --reason examined");
    by(&port, ben, &seize).await.good();
    assert_eq!(by(&port, ben, &record("cocaine")).await.good()["result"], "alarm");
}
