//! Security monitoring, certificate expiry, idle session timeouts, and the web console behind nginx.

use std::path::Path;
use std::time::Duration;

use portcullis_identity::authority::{Authority, replace_secret};
use portcullis_test_support::Missing;
use tokio::process::Command;

use crate::monitoring::http_get;
use crate::support::{eventually, free_port};
use crate::tls_cluster::{TestSeaport, assert_denied, run};

async fn wait_for_alarm(port: &TestSeaport, name: &str) {
    eventually(name, async || {
        let alarms = port.run_as("person-ana", &["alarm", "ls"]).await.stdout;
        alarms.contains(name).then_some(()).ok_or(alarms)
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: access"]
async fn repeated_refusals_and_bulk_reads_raise_alarms_and_structured_events() {
    let port = TestSeaport::launch_with_config("[log]\nformat = \"json\"\n[limits]\nbulk_reads = 5\n").await;
    for role in ["operator", "device", "auditor"] {
        port.grant("person/ana", role, &[]).await;
    }
    assert!(
        !port
            .run_as("person-ana", &["alarm", "ls"])
            .await
            .stdout
            .contains("security")
    );
    let run_as_ana = async |line: &str| port.run_as("person-ana", &line.split(' ').collect::<Vec<_>>()).await;

    for _ in 0..20 {
        assert_denied(&port.run_as("person-ben", &["access", "ls"]).await, "NOT_PERMITTED");
        assert_denied(
            &run(&["cluster", "status", "--endpoint", &port.addresses[0]]).await,
            "NO_CERTIFICATE",
        );
    }
    wait_for_alarm(&port, "security:denied").await;
    wait_for_alarm(&port, "security:authentication").await;
    let log = std::fs::read_to_string(port.path("log-1")).unwrap();
    let events = log
        .lines()
        .filter_map(|line| serde_json::from_str::<serde_json::Value>(line).ok());
    let security_events: Vec<String> = events
        .filter(|line| line["target"] == "portcullis::security")
        .map(|line| line.to_string())
        .collect();
    let is_denial_for_ben = |line: &&String| {
        line.contains(r#""event":"denied""#) && line.contains(r#""subject":"person/ben""#) && line.contains("127.0.0.1")
    };
    assert_eq!(
        security_events.iter().filter(is_denial_for_ben).count(),
        21,
        "one event per call, plus the alarm: {security_events:?}"
    );

    let (keys, scan) = (
        port.path(""),
        Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/samples/quiet.n42"),
    );
    run_as_ana(&format!(
        "lane add 1 --terminal T1 --device portal=radiation --unscheduled --keys {keys}"
    ))
    .await
    .ok_json();
    run_as_ana("announce --equipment MSKU1234565 --goods pipes --terminal T1")
        .await
        .ok_json();
    run_as_ana(&format!(
        "lane replay --lane 1 --container MSKU1234565 --key {keys} --fast --n42 {}",
        scan.display()
    ))
    .await
    .ok_json();
    run_as_ana(&format!("inspection readings MSKU1234565 --to {}", port.path("saved")))
        .await
        .ok_json();
    let number = run_as_ana("inspection ls").await.ok_json()["inspections"][0]["number"].clone();
    let access_log = port
        .access_log("person-ana", &["--inspection", &number.to_string()])
        .await
        .to_string();
    assert!(
        access_log.contains(r#""what":"readings""#),
        "a download by digest is listed under its inspection: {access_log}"
    );
    for _ in 0..5 {
        run_as_ana("inspection show MSKU1234565").await.ok_json();
    }
    wait_for_alarm(&port, "security:bulk-read").await;
    run_as_ana("alarm ack security:bulk-read --reason audit")
        .await
        .ok_json();
    assert!(!run_as_ana("alarm ls").await.stdout.contains("bulk-read"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: access"]
async fn leader_with_expired_certificate_steps_down_and_recovers_after_renewal() {
    let port = TestSeaport::launch().await;
    port.run_as("person-ana", &["cluster", "wait", "--timeout", "30s"])
        .await
        .ok_json();
    port.run_as("person-ana", &["cluster", "transfer-leader", "3"])
        .await
        .ok_json();
    let authority = Authority::open(Path::new(&port.path("pki"))).unwrap();
    let short_lived = authority
        .issue(&"node/3".parse().unwrap(), &[], Duration::from_secs(10))
        .unwrap();
    replace_secret(Path::new(&port.path("node-3.pem")), &short_lived.pem).unwrap();
    eventually("the expiry is reported, and another node leads", async || {
        let status = port.run_as("person-ana", &["cluster", "status"]).await;
        let is_reported = status.code == Some(11)
            && status
                .stdout
                .contains("node-3 is not ready: its certificate is expired");
        (is_reported && status.json()["leader"] != 3)
            .then_some(())
            .ok_or(format!("{status:?}"))
    })
    .await;
    assert_eq!(http_get(&port.addresses[2], "/readyz").await.unwrap().0, 503);
    // Retry, because the client still accepts a certificate during the last second of its validity.
    eventually("the client reports the expired certificate", async || {
        let direct = run(&[
            "cluster",
            "status",
            "--identity",
            &port.path("person-ana.pem"),
            "--endpoint",
            &port.addresses[2],
        ])
        .await;
        direct
            .stderr
            .contains("The node's certificate has expired")
            .then_some(())
            .ok_or(direct.stderr)
    })
    .await;
    let listed = run(&["pki", "ls", "--dir", &port.path("pki")]).await.ok_json();
    assert_eq!(
        (&listed["certificates"][0]["name"], &listed["certificates"][0]["state"]),
        (&"node/3".into(), &"expired".into())
    );

    run(&[
        "pki",
        "renew",
        "--dir",
        &port.path("pki"),
        &port.path("node-3.pem"),
        "--days",
        "30",
    ])
    .await
    .ok_json();
    port.run_as("person-ana", &["cluster", "wait", "--timeout", "30s"])
        .await
        .ok_json();
}

/// Runs curl with a cookie jar, and returns the response's status line, headers and body.
pub(crate) async fn curl(port: &TestSeaport, args: &[&str]) -> String {
    let jar = port.path("cookies");
    let options = [
        "--silent",
        "--include",
        "--noproxy",
        "*",
        "--max-time",
        "20",
        "--cookie",
        &jar,
        "--cookie-jar",
        &jar,
    ];
    let output = Command::new("curl")
        .args(options)
        .args(["--cacert", &port.path("authorities.pem")])
        .args(args)
        .output()
        .await
        .unwrap();
    String::from_utf8_lossy(&output.stdout).into_owned()
}

pub(crate) async fn has_program(program: &str) -> bool {
    let found = Command::new("sh")
        .args(["-c", &format!("command -v {program}")])
        .output()
        .await
        .unwrap()
        .status
        .success();
    if !found {
        Missing::Program(program).skip("not installed");
    }
    found
}

/// Logs a user in to the web console. Like an older browser, sends `Origin` but not `Sec-Fetch-Site`.
async fn log_in(port: &TestSeaport, name: &str, base: &str) -> String {
    let created = port
        .run_as(
            "person-ana",
            &["access", "link", name, "--reason", "test", "--base-url", base],
        )
        .await
        .ok_json();
    let secret = created["link"]
        .as_str()
        .unwrap()
        .strip_prefix(&format!("{base}/login?link="))
        .unwrap()
        .to_owned();
    curl(
        port,
        &[
            "--header",
            &format!("Origin: {base}"),
            "--data",
            &format!("link={secret}"),
            &format!("{base}/login"),
        ],
    )
    .await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: access"]
async fn the_console_works_behind_nginx_with_the_shipped_configuration() {
    if !has_program("nginx").await || !has_program("curl").await {
        return;
    }
    let mut port = TestSeaport::prepare().await;
    let authority = Authority::open(Path::new(&port.path("pki"))).unwrap();
    for node in [1, 2, 3, 9] {
        let hosts = ["127.0.0.1", "customs.port.example"].map(str::to_owned);
        let issued = authority
            .issue(
                &format!("node/{node}").parse().unwrap(),
                &hosts,
                Duration::from_secs(86_400),
            )
            .unwrap();
        replace_secret(Path::new(&port.path(&format!("node-{node}.pem"))), &issued.pem).unwrap();
    }
    port.extra_config = "[login]\ntrusted_proxies = [\"127.0.0.1\"]\n".to_owned();
    port.start(true);
    port.init(&["--identity", &port.path("person-ana.pem")]).await;
    port.wait_for_administrator().await;

    let proxy_address = free_port().unwrap();
    let mut site =
        std::fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("../deploy/nginx/portcullis.conf")).unwrap();
    for (shipped, local) in [
        ("10.0.0.1:7401", port.addresses[0].clone()),
        ("10.0.0.2:7401", port.addresses[1].clone()),
        ("10.0.0.3:7401", port.addresses[2].clone()),
        ("listen 443", format!("listen {proxy_address}")),
        ("/etc/nginx/customs.pem", port.path("node-9.pem")),
        ("/etc/nginx/customs.key", port.path("node-9.pem")),
        ("/etc/nginx/portcullis-authority.pem", port.path("authorities.pem")),
    ] {
        assert!(site.contains(shipped), "{shipped}");
        site = site.replace(shipped, &local);
    }
    let temp_paths: String = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
        .map(|kind| format!("{kind}_temp_path {};", port.path(kind)))
        .concat();
    let config = format!(
        "daemon off; master_process off; pid {}; events {{}} http {{ access_log off; {temp_paths} {site} }}",
        port.path("pid")
    );
    std::fs::write(port.path("nginx.conf"), config).unwrap();
    let _nginx = Command::new("nginx")
        .args(["-e", "stderr", "-c", &port.path("nginx.conf")])
        .kill_on_drop(true)
        .spawn()
        .unwrap();
    let base = format!("https://{proxy_address}");
    eventually("nginx serves the login", async || {
        Some(curl(&port, &[&format!("{base}/login")]).await)
            .filter(|page| page.starts_with("HTTP/1.1 200"))
            .ok_or("not yet".to_owned())
    })
    .await;

    port.grant("person/ben", "monitor", &[]).await;
    let logged_in = log_in(&port, "person/ben", &base).await;
    assert!(
        logged_in.starts_with("HTTP/1.1 303") && logged_in.contains("; Secure") && logged_in.contains("same-origin"),
        "{logged_in}"
    );
    let wait_for_queue_status = async |status: &str| {
        eventually(status, async || {
            let page = curl(&port, &[&format!("{base}/queue")]).await;
            page.starts_with(&format!("HTTP/1.1 {status}"))
                .then_some(())
                .ok_or(page)
        })
        .await;
    };
    wait_for_queue_status("403").await;
    port.grant("person/ben", "observer", &[]).await;
    wait_for_queue_status("200").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: access"]
async fn auto_refresh_does_not_extend_an_idle_session() {
    if !has_program("curl").await {
        return;
    }
    let port = TestSeaport::launch_with_config("[login]\nidle_minutes = 1\n").await;
    port.grant("person/ben", "viewer", &[]).await;
    let base = format!("https://{}", port.addresses[0]);
    log_in(&port, "person/ben", &base).await;
    let started = tokio::time::Instant::now();
    while curl(&port, &[&format!("{base}/live/queue")]).await.contains(" 200") {
        assert!(
            started.elapsed() < Duration::from_secs(120),
            "the session is still alive"
        );
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    assert!(
        started.elapsed() > Duration::from_secs(30),
        "the session expired too early"
    );
}
