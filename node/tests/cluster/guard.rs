//! The limits of the role `guard`, over every API method and console route of three nodes with TLS.

use std::collections::BTreeSet;
use std::time::Duration;

use portcullis_server::access::methods::{Callers, METHODS};
use tokio::process::Command;

use crate::security::has_program;
use crate::support::eventually;
use crate::tls_cluster::TestSeaport;

const OWN: &str = "MSKU1234565";
const FOREIGN: &str = "TEMU3412100";
const RATE_LIMIT_REFILL: Duration = Duration::from_secs(1);

/// Sends a request as the guard, and returns the response with its headers and trailers.
async fn fetch(port: &TestSeaport, path: &str, arguments: &[&str]) -> String {
    let output = Command::new("curl")
        .args(["-sS", "--noproxy", "*", "--max-time", "60", "--dump-header", "-"])
        .args([
            "--cacert",
            &port.path("authorities.pem"),
            "--cert",
            &port.path("person-ben.pem"),
        ])
        .args(arguments)
        .arg(format!("https://{}{path}", port.addresses[0]))
        .output()
        .await
        .unwrap();
    String::from_utf8_lossy(&output.stdout).into_owned()
}

/// Returns the response unless it is a refusal. A node throttles a caller after 20 refusals a second, so any other
/// response counts only on a second attempt, with the caller's allowance refilled.
async fn fetch_unless_refused(port: &TestSeaport, path: &str, arguments: &[&str]) -> Option<String> {
    let attempt = async || {
        let response = fetch(port, path, arguments).await;
        assert!(!response.contains("MSKU"), "{path}: {response}");
        let is_refused = match path.starts_with("/portcullis.v1.") {
            true => response.contains("grpc-status: 7"),
            false => matches!(http_status(&response), "403" | "405") || response.contains("has none of the roles"),
        };
        (!is_refused).then_some(response)
    };
    attempt().await?;
    tokio::time::sleep(RATE_LIMIT_REFILL).await;
    attempt().await
}

fn http_status(response: &str) -> &str {
    response.split(' ').nth(1).unwrap_or_default()
}

/// Returns the paths of the real router, which axum lists only in its debug output.
fn console_routes() -> BTreeSet<String> {
    let router = portcullis_console::router(portcullis_console::Backend::new(tonic::service::Routes::default()));
    let text = format!("{router:?}");
    let paths = text
        .split('"')
        .filter(|path| path.starts_with('/') && !path.contains("{*"));
    let is_asset = |path: &&str| matches!(path.rsplit('.').next(), Some("js" | "css" | "svg"));
    paths.filter(|path| !is_asset(path)).map(str::to_owned).collect()
}

async fn assert_api_is_limited(port: &TestSeaport) {
    let mut allowed = Vec::new();
    for (method, _) in METHODS.iter().filter(|(_, callers)| *callers != Callers::Anybody) {
        // No body: over HTTP/2, curl can lose a refusal that arrives while it is still sending.
        let arguments = ["-Hcontent-type: application/grpc", "-XPOST"];
        let response = fetch_unless_refused(port, &format!("/portcullis.v1.{method}"), &arguments).await;
        if response.is_some() {
            allowed.push(*method);
        }
    }
    // All but the last two are open to a name without any role. Sharing then answers only its partners.
    let expected = [
        "AccessService/ExplainAccess",
        "LoginService/EndSessions",
        "LoginService/ListSessions",
        "RecoveryService/GetRecovery",
        "SharingService/EvaluateBlinded",
        "SharingService/GetEdition",
        "TerminalService/GetInstruction",
        "TerminalService/ReportExit",
    ];
    assert_eq!(allowed, expected);
}

async fn assert_console_is_limited(port: &TestSeaport) {
    let routes = console_routes();
    assert!(
        routes.len() > 100 && routes.contains("/case/{inspection}/slip"),
        "{routes:?}"
    );
    let is_for_login = |route: &&String| matches!(route.split('/').nth(1), Some("login" | "logout" | "enrol" | "me"));
    let mut allowed = Vec::new();
    for route in routes.iter().filter(|route| !is_for_login(route)) {
        let path = Vec::from_iter(
            route
                .split('/')
                .map(|part| if part.starts_with('{') { "1" } else { part }),
        )
        .join("/");
        // A malformed digest would be refused before the node checks the role.
        let path = match route.starts_with("/image") {
            true => format!("{path}?digest={}", "00".repeat(32)),
            false => path,
        };
        for arguments in [&[][..], &["--http1.1", "-drequest=1&verdict=IMAGE_VERDICT_CLEAR"]] {
            if let Some(response) = fetch_unless_refused(port, &path, arguments).await {
                allowed.push(format!("{route} {}", http_status(&response)));
            }
        }
    }
    let expected = [
        "/ 303",
        "/gate 200",
        "/gate/exit 422",
        "/help 200",
        "/language 303",
        "/live/frame 200",
        "/live/gate 422",
    ];
    assert_eq!(allowed, expected);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: access"]
async fn a_guard_only_looks_up_and_records_exits_at_their_terminal_and_needs_a_quorum() {
    if !has_program("curl").await {
        return;
    }
    let mut port = TestSeaport::launch().await;
    port.grant("person/ben", "guard", &["--terminal", "T1"]).await;
    port.grant("system/tos-1", "system", &[]).await;
    for (number, terminal) in [(OWN, "T1"), (FOREIGN, "T2")] {
        let announce = [
            "announce",
            "--equipment",
            number,
            "--goods",
            "steel",
            "--terminal",
            terminal,
        ];
        port.run_as("system-tos-1", &announce).await.ok_json();
    }
    let own_page = format!("/gate?container={OWN}");
    eventually("the guard sees the container", async || {
        let page = fetch(&port, &own_page, &[]).await;
        page.contains("Not released").then_some(()).ok_or(page)
    })
    .await;
    assert!(fetch(&port, "/", &[]).await.contains("location: /gate\r\n"));
    assert!(fetch(&port, "/me", &[]).await.contains("gate guard"));
    assert!(
        fetch(&port, &format!("/gate?container={FOREIGN}"), &[])
            .await
            .contains("not listed here")
    );

    let report = fetch(&port, "/gate/exit", &[&format!("-dcontainer={FOREIGN}&left=yes")]).await;
    assert!(report.contains("was not allowed"), "{report}");
    eventually("the exit at the wrong terminal raises an alarm", async || {
        let alarms = port.run_as("person-ana", &["alarm", "ls"]).await.stdout;
        alarms.contains("exit-from-other-terminal").then_some(()).ok_or(alarms)
    })
    .await;

    assert_api_is_limited(&port).await;
    assert_console_is_limited(&port).await;
    tokio::time::sleep(RATE_LIMIT_REFILL).await;

    for node in &mut port.nodes[1..] {
        node.kill().await.unwrap();
    }
    let page = eventually("the lease expires", async || {
        let page = fetch(&port, &own_page, &[]).await;
        if page.contains("cannot answer now") {
            Ok(page)
        } else {
            Err(page)
        }
    })
    .await;
    assert!(page.contains("data-signal=\"stop\""), "{page}");
    assert!(
        fetch(&port, &format!("/live{own_page}"), &[])
            .await
            .starts_with("HTTP/2 503")
    );
}
