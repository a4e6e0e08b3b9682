//! Tests mTLS and role-based access control, using only CLI commands as an operator would.

use std::path::Path;

use portcullis_identity::authority::replace;
use serde_json::Value;
use tokio::io::{AsyncBufReadExt as _, BufReader};

use crate::certified::{Port, RUN, refused, run};
use crate::support::{Timeouts, eventually, free_port, program};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: access"]
async fn everybody_does_what_their_role_says_and_the_log_has_the_proved_name() {
    let port = Port::found().await;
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
    refused(
        &port.by("system-tos-1", &announce("T1", "MSKU1234565")).await,
        "NOT_PERMITTED",
    );
    port.grant("system/tos-1", "system", &["--terminal", "T1"]).await;
    let announced = port.by("system-tos-1", &announce("T1", "MSKU1234565")).await.good();
    refused(
        &port.by("system-tos-1", &announce("T2", "TEMU3412100")).await,
        "NOT_PERMITTED",
    );
    refused(&port.by("system-tos-1", &["access", "ls"]).await, "administrator");
    let entry = announced["announced"][0]["entry"].to_string();
    let logged = port.by("person-ana", &["log", "entry", &entry]).await;
    assert!(
        logged.stdout.contains("system/tos-1") && !logged.stdout.contains("the-minister"),
        "{logged:?}"
    );

    // Revoking a role takes effect on every node without a restart.
    port.grant("person/ben", "viewer", &[]).await;
    port.by("person-ben", &["lane", "ls"]).await.good();
    port.grant("person/ben", "officer", &["--terminal", "T2"]).await;
    let revoke = ["access", "revoke", "person/ben", "--reason", "has left"];
    port.by("person-ana", &revoke).await.good();
    eventually("ben is refused", async || {
        let seen = port.by("person-ben", &["lane", "ls"]).await;
        if seen.code == Some(4) {
            Ok(())
        } else {
            Err(format!("{seen:?}"))
        }
    })
    .await;
    let last = ["access", "revoke", "person/ana", "administrator", "--reason", "bored"];
    let last = port.by("person-ana", &last).await;
    assert!(
        last.code == Some(6) && last.stderr.contains("LAST_ADMINISTRATOR"),
        "{last:?}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: access"]
async fn strangers_and_those_who_lost_their_certificate_are_refused_and_the_honest_hear_why() {
    let port = Port::found().await;
    let endpoints = port.addresses.join(",");
    // Without a certificate, the command fails immediately, names the missing option and states that nothing was
    // written.
    let announce = ["announce", "--equipment", "TEMU3412100", "--goods", "steel"];
    let plain = run(&[&announce[..], &["--endpoint", &endpoints]].concat()).await;
    refused(&plain, "--identity FILE");
    assert!(plain.stderr.contains("without any effect"), "{plain:?}");

    let other = port.path("other");
    run(&["pki", "init", "--dir", &other, "--name", "north"]).await.good();
    std::fs::rename(port.path("person-ben.pem"), port.path("ben-before.pem")).unwrap();
    port.issue(&other, "person", "ben").await;
    let foreign = port.by("person-ben", &["cluster", "status"]).await;
    refused(&foreign, "cannot be verified with the CA in your identity file");

    port.grant("system/tos-1", "viewer", &[]).await;
    port.by("system-tos-1", &["lane", "ls"]).await.good();
    let endpoints = port.addresses.join(",");
    let identity = port.path("system-tos-1.pem");
    let mut following = program()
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
    let mut events = BufReader::new(following.stdout.take().unwrap());
    let mut remarks = BufReader::new(following.stderr.take().unwrap());
    assert!(events.read_line(&mut String::new()).await.unwrap() > 0);
    run(&["pki", "revoke", "--dir", &port.path("pki"), "system/tos-1"])
        .await
        .good();
    eventually("the certificate is rejected", async || {
        let seen = port.by("system-tos-1", &["lane", "ls"]).await;
        if seen.code == Some(0) { Err(seen.stdout) } else { Ok(()) }
    })
    .await;
    // Each node reloads the revocation list independently.
    let revoked = eventually("the leader refuses the certificate", async || {
        let seen = port.by("system-tos-1", &announce).await;
        if seen.stderr.contains("NOT_PERMITTED") {
            Err(seen.stderr)
        } else {
            Ok(seen)
        }
    })
    .await;
    refused(&revoked, "CERTIFICATE_REFUSED");

    // A node's certificate permits only the operations that nodes need.
    port.by("node-2", &["lane", "ls"]).await.good();
    let by_node = ["access", "grant", "person/eve", "officer", "--reason", "night"];
    refused(&port.by("node-2", &by_node).await, "NOT_PERMITTED");

    // The revocation also closes the event stream that was already open.
    let mut remark = String::new();
    let cut = remarks.read_line(&mut remark);
    tokio::time::timeout(RUN, cut).await.expect("the stream should be closed").unwrap();
    assert!(remark.contains("unavailable on all nodes"), "{remark}");
    following.kill().await.unwrap();

    // A node refuses to start with another node's certificate.
    let text = std::fs::read_to_string(port.path("node-2.toml")).unwrap();
    let swapped = text.replace("node-2.pem", "node-3.pem").replace("data-2", "data-9");
    std::fs::write(port.path("swapped.toml"), swapped).unwrap();
    let swapped = run_node(&port.path("swapped.toml")).await;
    assert!(
        swapped.contains("it belongs to node-3, but this is node-2"),
        "{swapped}"
    );
}

async fn run_node(config: &str) -> String {
    let ended = program().args(["node", "run", "--config", config]).output();
    let ended = tokio::time::timeout(RUN, ended).await.unwrap().unwrap();
    String::from_utf8_lossy(&ended.stderr).into_owned()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: access"]
async fn certificates_and_their_authority_are_exchanged_under_load_and_no_request_fails() {
    let port = Port::found().await;
    port.grant("system/tos-1", "system", &[]).await;
    let times = |node: usize| {
        let log = std::fs::read_to_string(port.path(&format!("log-{node}"))).unwrap();
        log.matches("new certificates hold").count()
    };
    let mut sent = 0;
    // Keeps announcing containers until all nodes have reloaded their certificates.
    let mut until_read = async |before: [usize; 3]| {
        let from = sent;
        while (1..=3).any(|node| times(node) == before[node - 1]) || sent < from + 5 {
            let equipment = format!("TESU{sent:07}");
            let announce = ["announce", "--equipment", &equipment, "--goods", "steel"];
            port.by("system-tos-1", &announce).await.good();
            sent += 1;
            assert!(sent < from + 200, "the nodes did not reload their certificates");
        }
    };
    let now = || [1, 2, 3].map(times);
    let everybody = ["node-1", "node-2", "node-3", "system-tos-1", "person-ana"];
    let read = |name: &str| std::fs::read_to_string(port.path(name)).unwrap();
    let write = |name: &str, content: &str| replace(Path::new(&port.path(name)), content).unwrap();

    let (pki, before) = (port.path("pki"), now());
    for node in &everybody[..3] {
        let file = port.path(&format!("{node}.pem"));
        let old = std::fs::read(&file).unwrap();
        run(&["pki", "renew", "--dir", &pki, &file]).await.good();
        assert_ne!(std::fs::read(&file).unwrap(), old);
    }
    until_read(before).await;

    // Rotate the CA: trust both CAs, issue certificates from the new one, then remove the old one.
    let next = port.path("next");
    run(&["pki", "init", "--dir", &next, "--name", "north"]).await.good();
    let (old, new) = (read("pki/authority.pem"), read("next/authority.pem"));
    let before = now();
    write("authorities.pem", &format!("{old}{new}"));
    for name in &everybody[3..] {
        let file = format!("{name}.pem");
        write(&file, &format!("{}{new}", read(&file)));
    }
    until_read(before).await;
    let before = now();
    for name in everybody {
        let (kind, id) = name.split_once('-').unwrap();
        let to = port.path(&format!("{name}.next"));
        run(&[
            "pki",
            "issue",
            "--dir",
            &next,
            kind,
            id,
            "--address",
            "127.0.0.1",
            "--to",
            &to,
        ])
        .await
        .good();
        let issued = std::fs::read_to_string(&to).unwrap();
        write(&format!("{name}.pem"), &format!("{issued}{old}"));
    }
    until_read(before).await;
    let before = now();
    write("authorities.pem", &new);
    until_read(before).await;
    // Ben's certificate is still from the old CA.
    refused(&port.by("person-ben", &["cluster", "status"]).await, "with the CA");
    let status = port.by("person-ana", &["cluster", "status"]).await.good();
    assert_eq!(status["health"], "healthy", "{status}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: access"]
async fn a_machine_joins_by_a_token_and_is_removed_under_the_name_of_who_asked() {
    let port = Port::found().await;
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
    run(&invite).await.good();
    let log = std::fs::File::create(port.path("log-4")).unwrap();
    let mut joining = program();
    joining.args(["node", "join", &token, "--dir", &dir]).stderr(log);
    // Use the same timeouts as the other nodes.
    joining.envs(Timeouts::Long.environment());
    let _joining = joining.spawn().unwrap();
    eventually("node 4 votes", async || {
        let status = port.by("person-ana", &["cluster", "status"]).await;
        let seen: Value = serde_json::from_str(&status.stdout).unwrap_or_default();
        let nodes = seen["nodes"].as_array().cloned().unwrap_or_default();
        match nodes.iter().any(|node| node["id"] == 4 && node["voter"] == true) {
            true => Ok(()),
            false => Err(format!(
                "{seen} {}",
                std::fs::read_to_string(port.path("log-4")).unwrap()
            )),
        }
    })
    .await;

    // Send the request to a follower, which must forward it to the leader.
    let status = port.by("person-ana", &["cluster", "status"]).await.good();
    let follower = (1..=3).find(|node| status["leader"] != *node).unwrap();
    let remove = ["cluster", "remove", "4", "--principal", "person/ben"];
    let identity = port.path("person-ana.pem");
    let asked = [
        &remove[..],
        &["--identity", &identity, "--endpoint", &port.addresses[follower - 1]],
    ]
    .concat();
    run(&asked).await.good();
    let events = ["events", "tail", "--from", "0", "--no-follow", "--kind", "node_removed"];
    let events = port.by("person-ana", &events).await.stdout;
    assert!(
        events.contains("person/ana") && !events.contains("person/ben"),
        "{events}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: access"]
async fn a_cluster_without_certificates_gets_them_and_keeps_all_that_it_has() {
    let mut port = Port::prepare_with_short_timeouts().await;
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
    let announced = run(&[&announce[..], &["--endpoint", &endpoints]].concat()).await.good();
    let entry = announced["announced"][0]["entry"].to_string();
    for mut node in std::mem::take(&mut port.nodes) {
        node.kill().await.unwrap();
    }

    port.start(true);
    port.administered().await;
    let kept = port.by("person-ana", &["inspection", "ls"]).await.good();
    assert!(kept.to_string().contains("MSKU1234565"), "{kept}");
    let logged = port.by("person-ana", &["log", "entry", &entry]).await.good();
    assert!(logged.to_string().contains("claimed/person/ana"), "{logged}");
    let plain = run(&["inspection", "ls", "--endpoint", &endpoints]).await;
    assert!(plain.code != Some(0) && plain.stdout.is_empty(), "{plain:?}");
}
