//! Tests mTLS and role-based access control, using only CLI commands as an operator would.

use std::path::Path;

use portcullis_identity::authority::replace_secret;
use serde_json::Value;
use tokio::io::{AsyncBufReadExt as _, BufReader};

use crate::support::{Timeouts, eventually, free_port, healthy_status, portcullis_process};
use crate::tls_cluster::{COMMAND_TIMEOUT, TestSeaport, assert_denied, run};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: access"]
async fn roles_are_enforced_and_the_log_records_the_authenticated_name() {
    let port = TestSeaport::launch().await;
    let announce = |terminal: &'static str, equipment: &'static str| {
        [
            "announce",
            "--equipment",
            equipment,
            "--goods",
            "steel",
            "--terminal",
            terminal,
            "--principal",
            "the-minister",
        ]
    };
    assert_denied(
        &port.run_as("system-tos-1", &announce("T1", "MSKU1234565")).await,
        "NOT_PERMITTED",
    );
    port.grant("system/tos-1", "system", &["--terminal", "T1"]).await;
    let announced = port
        .run_as("system-tos-1", &announce("T1", "MSKU1234565"))
        .await
        .ok_json();
    assert_denied(
        &port.run_as("system-tos-1", &announce("T2", "TEMU3412100")).await,
        "NOT_PERMITTED",
    );
    assert_denied(&port.run_as("system-tos-1", &["access", "ls"]).await, "administrator");
    let entry = announced["announced"][0]["entry"].to_string();
    let logged = port.run_as("person-ana", &["log", "entry", &entry]).await;
    assert!(
        logged.stdout.contains("system/tos-1") && !logged.stdout.contains("the-minister"),
        "{logged:?}"
    );

    // Revoking a role takes effect on every node without a restart.
    port.grant("person/ben", "viewer", &[]).await;
    port.run_as("person-ben", &["lane", "ls"]).await.ok_json();
    port.grant("person/ben", "officer", &["--terminal", "T2"]).await;
    let revoke = ["access", "revoke", "person/ben", "--reason", "has left"];
    port.run_as("person-ana", &revoke).await.ok_json();
    eventually("ben is refused", async || {
        let output = port.run_as("person-ben", &["lane", "ls"]).await;
        if output.code == Some(4) {
            Ok(())
        } else {
            Err(format!("{output:?}"))
        }
    })
    .await;
    let revoke_last_admin = ["access", "revoke", "person/ana", "administrator", "--reason", "bored"];
    let revoke_last_admin = port.run_as("person-ana", &revoke_last_admin).await;
    assert!(
        revoke_last_admin.code == Some(6) && revoke_last_admin.stderr.contains("LAST_ADMINISTRATOR"),
        "{revoke_last_admin:?}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: access"]
async fn missing_foreign_and_revoked_certificates_are_refused_with_a_reason() {
    let port = TestSeaport::launch().await;
    let endpoints = port.addresses.join(",");
    // Without a certificate, the command fails immediately, names the missing option and states that nothing was
    // written.
    let announce = ["announce", "--equipment", "TEMU3412100", "--goods", "steel"];
    let anonymous = run(&[&announce[..], &["--endpoint", &endpoints]].concat()).await;
    assert_denied(&anonymous, "--identity FILE");
    assert!(anonymous.stderr.contains("without any effect"), "{anonymous:?}");

    let foreign_ca = port.path("other");
    run(&["pki", "init", "--dir", &foreign_ca, "--name", "north"])
        .await
        .ok_json();
    std::fs::rename(port.path("person-ben.pem"), port.path("ben-before.pem")).unwrap();
    port.issue_certificate(&foreign_ca, "person", "ben").await;
    let foreign = port.run_as("person-ben", &["cluster", "status"]).await;
    assert_denied(&foreign, "cannot be verified with the CA in your identity file");

    port.grant("system/tos-1", "viewer", &[]).await;
    port.run_as("system-tos-1", &["lane", "ls"]).await.ok_json();
    let endpoints = port.addresses.join(",");
    let identity = port.path("system-tos-1.pem");
    let mut tail = portcullis_process()
        .args([
            "events",
            "tail",
            "--follow",
            "--endpoint",
            &endpoints,
            "--identity",
            &identity,
        ])
        .args(["--from", "0", "--timeout", "3s"])
        .stdout(std::process::Stdio::piped())
        .stderr(std::process::Stdio::piped())
        .spawn()
        .unwrap();
    let mut events = BufReader::new(tail.stdout.take().unwrap());
    let mut stderr = BufReader::new(tail.stderr.take().unwrap());
    assert!(events.read_line(&mut String::new()).await.unwrap() > 0);
    run(&["pki", "revoke", "--dir", &port.path("pki"), "system/tos-1"])
        .await
        .ok_json();
    eventually("the certificate is rejected", async || {
        let output = port.run_as("system-tos-1", &["lane", "ls"]).await;
        if output.code == Some(0) {
            Err(output.stdout)
        } else {
            Ok(())
        }
    })
    .await;
    // Each node reloads the revocation list independently.
    let revoked = eventually("the leader refuses the certificate", async || {
        let output = port.run_as("system-tos-1", &announce).await;
        if output.stderr.contains("NOT_PERMITTED") {
            Err(output.stderr)
        } else {
            Ok(output)
        }
    })
    .await;
    assert_denied(&revoked, "CERTIFICATE_REFUSED");

    // A node's certificate permits only the operations that nodes need.
    port.run_as("node-2", &["lane", "ls"]).await.ok_json();
    let grant_role = ["access", "grant", "person/eve", "officer", "--reason", "night"];
    assert_denied(&port.run_as("node-2", &grant_role).await, "NOT_PERMITTED");

    // Such a certificate works only for a member, and its reads are logged.
    port.issue_certificate(&port.path("pki"), "node", "8").await;
    assert_denied(&port.run_as("node-8", &["hold", "ls"]).await, "NOT_PERMITTED");
    port.run_as("node-2", &["hold", "ls"]).await.ok_json();
    port.grant("person/ana", "auditor", &[]).await;
    let looks = port.access_log("person-ana", &[]).await.to_string();
    assert!(looks.contains("node/2") && !looks.contains("node/8"), "{looks}");

    // The revocation also closes the event stream that was already open.
    let mut error_line = String::new();
    let read_error = stderr.read_line(&mut error_line);
    tokio::time::timeout(COMMAND_TIMEOUT, read_error)
        .await
        .expect("the stream should be closed")
        .unwrap();
    assert!(error_line.contains("unavailable on all nodes"), "{error_line}");
    tail.kill().await.unwrap();

    // A node refuses to start with another node's certificate.
    let text = std::fs::read_to_string(port.path("node-2.toml")).unwrap();
    let swapped = text.replace("node-2.pem", "node-3.pem").replace("data-2", "data-9");
    std::fs::write(port.path("swapped.toml"), swapped).unwrap();
    let swapped = node_startup_error(&port.path("swapped.toml")).await;
    assert!(
        swapped.contains("it belongs to node-3, but this is node-2"),
        "{swapped}"
    );
}

async fn node_startup_error(config: &str) -> String {
    let output = portcullis_process().args(["node", "run", "--config", config]).output();
    let output = tokio::time::timeout(COMMAND_TIMEOUT, output).await.unwrap().unwrap();
    String::from_utf8_lossy(&output.stderr).into_owned()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: access"]
async fn certificates_and_ca_rotate_under_load_without_failed_requests() {
    let port = TestSeaport::launch().await;
    port.grant("system/tos-1", "system", &[]).await;
    let reload_count = |node: usize| {
        let log = std::fs::read_to_string(port.path(&format!("log-{node}"))).unwrap();
        log.matches("new certificates are in effect").count()
    };
    let mut sent = 0;
    // Keeps announcing containers until all nodes have reloaded their certificates.
    let mut announce_until_reloaded = async |previous_reloads: [usize; 3]| {
        let sent_before = sent;
        while (1..=3).any(|node| reload_count(node) == previous_reloads[node - 1]) || sent < sent_before + 5 {
            let equipment = format!("TESU{sent:07}");
            let announce = ["announce", "--equipment", &equipment, "--goods", "steel"];
            port.run_as("system-tos-1", &announce).await.ok_json();
            sent += 1;
            assert!(sent < sent_before + 200, "the nodes did not reload their certificates");
        }
    };
    let reload_counts = || [1, 2, 3].map(reload_count);
    let identities = ["node-1", "node-2", "node-3", "system-tos-1", "person-ana"];
    let read = |name: &str| std::fs::read_to_string(port.path(name)).unwrap();
    let write = |name: &str, content: &str| replace_secret(Path::new(&port.path(name)), content).unwrap();

    let (pki, previous_reloads) = (port.path("pki"), reload_counts());
    for node in &identities[..3] {
        let file = port.path(&format!("{node}.pem"));
        let old = std::fs::read(&file).unwrap();
        run(&["pki", "renew", "--dir", &pki, &file]).await.ok_json();
        assert_ne!(std::fs::read(&file).unwrap(), old);
    }
    announce_until_reloaded(previous_reloads).await;

    // Rotate the CA: trust both CAs, issue certificates from the new one, then remove the old one.
    let new_ca_dir = port.path("next");
    run(&["pki", "init", "--dir", &new_ca_dir, "--name", "north"])
        .await
        .ok_json();
    let (old, new) = (read("pki/authority.pem"), read("next/authority.pem"));
    let previous_reloads = reload_counts();
    write("authorities.pem", &format!("{old}{new}"));
    for name in &identities[3..] {
        let file = format!("{name}.pem");
        write(&file, &format!("{}{new}", read(&file)));
    }
    announce_until_reloaded(previous_reloads).await;
    let previous_reloads = reload_counts();
    for name in identities {
        let (kind, id) = name.split_once('-').unwrap();
        let to = port.path(&format!("{name}.next"));
        run(&[
            "pki",
            "issue",
            "--dir",
            &new_ca_dir,
            kind,
            id,
            "--address",
            "127.0.0.1",
            "--to",
            &to,
        ])
        .await
        .ok_json();
        let issued = std::fs::read_to_string(&to).unwrap();
        write(&format!("{name}.pem"), &format!("{issued}{old}"));
    }
    announce_until_reloaded(previous_reloads).await;
    let previous_reloads = reload_counts();
    write("authorities.pem", &new);
    announce_until_reloaded(previous_reloads).await;
    // Ben's certificate is still from the old CA.
    assert_denied(&port.run_as("person-ben", &["cluster", "status"]).await, "with the CA");
    let status = healthy_status(async || port.run_as("person-ana", &["cluster", "status"]).await).await;
    assert_eq!(status["health"], "healthy", "{status}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: access"]
async fn node_joins_by_token_and_its_removal_logs_the_authenticated_caller() {
    let port = TestSeaport::launch().await;
    let (pki, token, dir) = (port.path("pki"), port.path("node-4.token"), port.path("node-4"));
    let (address, join) = (free_port().unwrap().to_string(), port.addresses.join(","));
    let invite = [
        "pki",
        "invite",
        "--dir",
        &pki,
        "4",
        "--address",
        &address,
        "--join",
        &join,
        "--to",
        &token,
    ];
    run(&invite).await.ok_json();
    let log = std::fs::File::create(port.path("log-4")).unwrap();
    let mut joining = portcullis_process();
    joining.args(["node", "join", &token, "--dir", &dir]).stderr(log);
    // Use the same timeouts as the other nodes.
    joining.envs(Timeouts::Long.environment());
    let _joining = joining.spawn().unwrap();
    eventually("node 4 votes", async || {
        let status = port.run_as("person-ana", &["cluster", "status"]).await;
        let json: Value = serde_json::from_str(&status.stdout).unwrap_or_default();
        let nodes = json["nodes"].as_array().cloned().unwrap_or_default();
        match nodes.iter().any(|node| node["id"] == 4 && node["voter"] == true) {
            true => Ok(()),
            false => Err(format!(
                "{json} {}",
                std::fs::read_to_string(port.path("log-4")).unwrap()
            )),
        }
    })
    .await;

    port.grant("person/ana", "auditor", &[]).await;
    let identity = port.path("person-ana.pem");
    eventually("node 4 serves a read", async || {
        let read = run(&["hold", "ls", "--identity", &identity, "--endpoint", &address]).await;
        (read.code == Some(0)).then_some(()).ok_or(read.stderr)
    })
    .await;
    eventually("the others have copied its access log", async || {
        let days = |node| std::fs::read_dir(port.path(&format!("data-{node}/backup-cache/looks/4")));
        let has_copy = |node| days(node).is_ok_and(|files| files.count() > 1);
        (1..=3).all(has_copy).then_some(()).ok_or(String::new())
    })
    .await;

    // Send the request to a follower, which must forward it to the leader.
    let status = healthy_status(async || port.run_as("person-ana", &["cluster", "status"]).await).await;
    let follower = (1..=3).find(|node| status["leader"] != *node).unwrap();
    let remove = ["cluster", "remove", "4", "--principal", "person/ben"];
    let args = [
        &remove[..],
        &["--identity", &identity, "--endpoint", &port.addresses[follower - 1]],
    ]
    .concat();
    run(&args).await.ok_json();
    let events = ["events", "tail", "--from", "0", "--no-follow", "--kind", "node_removed"];
    let events = port.run_as("person-ana", &events).await.stdout;
    assert!(
        events.contains("person/ana") && !events.contains("person/ben"),
        "{events}"
    );

    // Its reads stay on record, and its certificate allows no more.
    port.issue_certificate(&pki, "node", "4").await;
    eventually("node 4 is locked out", async || {
        let read = port.run_as("node-4", &["hold", "ls"]).await;
        read.stderr.contains("not a member").then_some(()).ok_or(read.stdout)
    })
    .await;
    let log = port.access_log("person-ana", &["--name", "person/ana"]).await;
    assert!(
        log["looks"].as_array().unwrap().iter().any(|look| look["node"] == 4),
        "{log}"
    );
    assert_eq!(log["copies"][0]["node"], 4, "{log}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: access"]
async fn enabling_tls_preserves_existing_data() {
    let mut port = TestSeaport::prepare().await;
    port.start(false);
    port.init(&[]).await;
    let endpoints = port.addresses.join(",");
    let announce = [
        "announce",
        "--equipment",
        "MSKU1234565",
        "--goods",
        "steel",
        "--principal",
        "person/ana",
    ];
    let announced = run(&[&announce[..], &["--endpoint", &endpoints]].concat())
        .await
        .ok_json();
    let entry = announced["announced"][0]["entry"].to_string();
    for mut node in std::mem::take(&mut port.nodes) {
        node.kill().await.unwrap();
    }

    port.start(true);
    port.wait_for_administrator().await;
    let inspections = port.run_as("person-ana", &["inspection", "ls"]).await.ok_json();
    assert!(inspections.to_string().contains("MSKU1234565"), "{inspections}");
    let logged = port.run_as("person-ana", &["log", "entry", &entry]).await.ok_json();
    assert!(logged.to_string().contains("claimed/person/ana"), "{logged}");
    let anonymous = run(&["inspection", "ls", "--endpoint", &endpoints]).await;
    assert!(
        anonymous.code != Some(0) && anonymous.stdout.is_empty(),
        "{anonymous:?}"
    );
}
